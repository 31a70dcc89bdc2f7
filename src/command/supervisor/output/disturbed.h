/* Cairn also rolls a job back by its own choice, to give a program its own MPI. Lines may differ after
 * that too, but only a run that has had a failure or a stop counts as inexact. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_DISTURBED_H
#define CAIRN_SUPERVISOR_OUTPUT_DISTURBED_H

#include "command/supervisor/console.h"

/* Whether the run or one of its steps has had one. A run without a record of events may have. */
bool cairn_run_was_disturbed(const cairn_console *console);

#endif
