/* Finds out through /proc where a pipe or a socket leads: who reads it, who reads their pipes in
 * turn, and which files these commands write.
 *
 * That tells what the readers have kept only if all of them are standard filters, which keep nothing
 * but their output and the files that they have open. Any other reader is *unknown*, and so is one
 * that cannot be seen, because it is another user's or lies outside this PID namespace. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_CONSUMERS_H
#define CAIRN_SUPERVISOR_OUTPUT_CONSUMERS_H

#include "foundation/base/pack.h"

typedef enum cairn_earlier_lines { CAIRN_LINES_KEPT, CAIRN_LINES_MISSING, CAIRN_LINES_IN_DOUBT } cairn_earlier_lines;

/* Whether the readers have the earlier output, which ends with `lines`. A file that was last written
 * before `since`, a time of day, has these only from an earlier run. The commands of a pipeline
 * start together, so this waits until they are at rest. */
cairn_earlier_lines cairn_consumers_find(int fd, const cairn_pack *lines, double since);
/* Whether no reader is unknown. It waits likewise. */
bool cairn_consumers_are_known(int fd);
/* Only waits, so that the readers have dealt with what they have got. */
void cairn_consumers_await_rest(int fd);

typedef enum cairn_file_writers {
    CAIRN_WRITERS_APPEND,        /* so further lines can be appended */
    CAIRN_WRITERS_MAY_OVERWRITE, /* one has a position of its own, or none can be seen */
    CAIRN_WRITERS_READ_PIPE      /* the pipe leads to one that appends, as to `tee -a` */
} cairn_file_writers;

/* Examines the processes that are known to have the file open for writing. */
cairn_file_writers cairn_consumers_find_writers(int pipe, const char *path);

/* A number that tells this pipe, socket or terminal from all others, on any host and after any
 * boot. It is not 0. One that has a name becomes another one when its oldest reader changes. */
uint64_t cairn_consumers_identify(int fd);

#endif
