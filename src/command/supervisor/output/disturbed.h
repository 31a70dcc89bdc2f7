/* What the record of events says about failures. Cairn also rolls a job back by its own choice, to
 * give a program its own MPI. Results may differ after that too, but only a run that has had a
 * failure, a stop or a second start counts as inexact. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_DISTURBED_H
#define CAIRN_SUPERVISOR_OUTPUT_DISTURBED_H

#include "command/supervisor/console.h"

/* Whether the run or one of its steps has had one. A run without a record of events may have. */
bool cairn_run_was_disturbed(const cairn_console *console);
/* Whether a supervisor has recorded no end since the last one that did, and ran on another
 * host or before the last boot. What it had not synced may then be lost. */
bool cairn_run_has_lost_supervisor_host(const cairn_console *console);

#endif
