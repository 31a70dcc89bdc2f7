/* CONFIG_INPUT names rank 0's standard input for a process that no launcher gives it to. It is
 * "OFFSET:INODE:PATH"; the inode tells the file from another host's at the same path. For a copy
 * that may grow (copy.h) it is "copy:DIRECTORY". */
#ifndef CAIRN_RUNDIR_STDIN_REFERENCE_H
#define CAIRN_RUNDIR_STDIN_REFERENCE_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_INPUT_REFERENCE_BYTES (CAIRN_PATH_BYTES + 48)

void cairn_input_reference_make(char reference[CAIRN_INPUT_REFERENCE_BYTES], int64_t offset, uint64_t inode,
                                const char *path);
void cairn_input_reference_to_copy(char reference[CAIRN_INPUT_REFERENCE_BYTES], const char *dir);
/* Returns a descriptor that gives the input from its beginning, or -1 if this host does not have
 * it. */
int cairn_input_reference_open(const char *reference);
/* For a replacement of rank 0: makes the run's input, if there is one, the standard input of this
 * process. Returns false if that fails. Later calls do nothing. */
bool cairn_input_reference_adopt(void);

#endif
