/* Finds out through /proc where a pipe or a socket leads: who reads it, who reads their pipes in
 * turn, and which files these commands write. Only processes of this user in this PID namespace can
 * be seen. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_CONSUMERS_H
#define CAIRN_SUPERVISOR_OUTPUT_CONSUMERS_H

#include "foundation/base/pack.h"

typedef struct cairn_consumers {
    bool is_seen;          /* a reader of the pipe itself was found */
    bool is_journal;       /* it is a socket of systemd's journal */
    bool has_lines;        /* a command appends to a file that has the given lines near its end */
    bool has_other_text;   /* a command appends to a file that has only something else there */
    bool has_renewed_file; /* a command writes a file from its beginning */
} cairn_consumers;

/* The commands of a pipeline start together, so this waits until they have opened their files. A
 * file that was last written before `since`, a time of day, has the lines only from an earlier run. */
cairn_consumers cairn_consumers_find(int fd, const cairn_pack *lines, double since);

typedef enum cairn_file_writers {
    CAIRN_WRITERS_APPEND,        /* so further lines can be appended */
    CAIRN_WRITERS_MAY_OVERWRITE, /* one has a position of its own, or none can be seen */
    CAIRN_WRITERS_READ_PIPE      /* the pipe leads to one of them, as to `tee -a` */
} cairn_file_writers;

/* Examines the processes that are known to have the file open for writing. */
cairn_file_writers cairn_consumers_find_writers(int pipe, const char *path);

/* A number that tells this pipe, socket or terminal from all others, on any host and after any
 * boot. It is not 0. One that has a name becomes another one when its oldest reader changes. */
uint64_t cairn_consumers_identify(int fd);

#endif
