/* A repeated command line gives a pipe all output again, unless the earlier lines are still where
 * the pipe leads. They are if it is the same pipe as before, if it goes to systemd's journal, or if
 * a command appends to a file that has them, as `tee -a` does.
 *
 * That cannot be told of an unknown reader (consumers.h), so the user is asked, or else the start is
 * refused. A batch job would lose its allocation, so it gets only the new lines, and is not exact.
 * Another terminal than before gets the new lines and a note. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_PIPE_H
#define CAIRN_SUPERVISOR_OUTPUT_PIPE_H

#include "command/supervisor/output/destination.h"

typedef enum cairn_pipe_wish {
    CAIRN_PIPE_ALL_LINES, /* of a repeated command line, whose reader must end up with each line once */
    CAIRN_PIPE_NEW_LINES, /* of `cairn resume` */
    CAIRN_PIPE_AGAIN,     /* of --all-lines: the reader has none of the earlier ones */
    CAIRN_PIPE_LOG        /* of --new-lines, which also accepts that a crash repeats the last ones */
} cairn_pipe_wish;

/* Takes the place of cairn_rewind_begin for a destination that is no regular file.
 * CAIRN_E_CORRUPT: it is refused. */
cairn_status cairn_pipe_begin(cairn_destination *d, cairn_pipe_wish wish, cairn_error *error);

#endif
