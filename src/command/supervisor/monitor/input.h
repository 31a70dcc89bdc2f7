/* What the verdict on a launch means for the job's input, and the reverse. */
#ifndef CAIRN_SUPERVISOR_MONITOR_INPUT_H
#define CAIRN_SUPERVISOR_MONITOR_INPUT_H

#include "command/supervisor/launcher/input.h"
#include "command/supervisor/monitor/verdict.h"

/* Ends the run because its input is another run's, or because the copy has failed. */
cairn_verdict cairn_verdict_on_input(const cairn_error *error);
/* Leaves the caller's pipes and files as the plain command would if the job has ended, and ready for
 * a repeated command if it has stopped. A failure replaces the verdict. */
void cairn_verdict_end_input(const cairn_job_input *input, cairn_verdict *verdict);

#endif
