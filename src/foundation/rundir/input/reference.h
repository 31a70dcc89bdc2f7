/* CONFIG_INPUT names rank 0's standard input for a process that no launcher gives it to. It is
 * "OFFSET:INODE:PATH"; the inode tells the file from another host's at the same path. */
#ifndef CAIRN_RUNDIR_INPUT_REFERENCE_H
#define CAIRN_RUNDIR_INPUT_REFERENCE_H

#include "foundation/base/limits.h"

#include <stdint.h>

#define CAIRN_INPUT_REFERENCE_BYTES (CAIRN_PATH_BYTES + 48)

void cairn_input_reference_make(char reference[CAIRN_INPUT_REFERENCE_BYTES], int64_t offset, uint64_t inode,
                                const char *path);
/* Returns a descriptor at the offset, or -1 if this host does not have the file. */
int cairn_input_reference_open(const char *reference);

#endif
