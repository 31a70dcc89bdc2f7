/* A repeated command line gives a pipe all output again, unless the earlier lines are still where
 * the pipe leads. They are if it is the same pipe as before, if it goes to systemd's journal, or if
 * a command appends to a file that has them, as `tee -a` does.
 *
 * Where that cannot be told, as when the reader is outside a container, the pipe gets only the new
 * lines, and the user is warned. Another terminal than before is such a case. `cairn resume` always
 * prints only the new lines. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_PIPE_H
#define CAIRN_SUPERVISOR_OUTPUT_PIPE_H

#include "command/supervisor/output/destination.h"

/* Takes the place of cairn_rewind_begin for a destination that is no regular file. */
cairn_status cairn_pipe_begin(cairn_destination *d, bool is_resume, cairn_error *error);

#endif
