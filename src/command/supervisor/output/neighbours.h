/* Other jobs may append to the file that a stream goes to, and may print the very same lines. These
 * functions keep their bytes safe. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_NEIGHBOURS_H
#define CAIRN_SUPERVISOR_OUTPUT_NEIGHBOURS_H

#include "command/supervisor/output/pieces.h"
#include "foundation/os/host/appenders.h"

#include <sys/types.h>

/* Declares that Slurm has opened standard output and standard error for this job alone. */
void cairn_neighbours_declare_own_log(void);
/* Whether a regular file is open for appending, and is not known to be this job's own log. */
bool cairn_neighbours_may_append(int fd);
bool cairn_neighbours_is_self_or_ancestor(pid_t pid);
/* Whether a process of this host, other than this one, its children and its ancestors, has the file
 * as its standard output or standard error. */
bool cairn_neighbours_print_to(int fd);

/* Keeps others from appending until cairn_appenders_admit, so that the file can be shortened.
 * False: that is impossible, and nothing is held. The file must not be open twice in this process,
 * and must not be opened in between. */
bool cairn_neighbours_exclude(int fd);

/* Whether a text has only lines in which Slurm or Cairn report on a job. */
bool cairn_neighbours_are_notices(const char *text, size_t bytes);

/* Text that was found where a batch in doubt may have gone. */
typedef struct cairn_found_text {
    uint64_t recorded; /* the size of the file when the batch was recorded */
    uint64_t offset, bytes;
    bool was_written; /* the write is known to have returned with this offset */
    bool is_shared;   /* cairn_neighbours_may_append */
} cairn_found_text;

/* Whether the file, which is open for reading, shows that no other job has printed this text. */
bool cairn_neighbours_rule_out(int fd, cairn_piece_list *pieces, const cairn_found_text *found);

#endif
