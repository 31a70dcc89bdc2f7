/* The end of a step, in its own supervisor. */
#ifndef CAIRN_SUPERVISOR_STEPS_END_H
#define CAIRN_SUPERVISOR_STEPS_END_H

#include "command/supervisor/monitor/verdict.h"
#include "command/supervisor/record.h"

/* CAIRN_E_STATE: the user has given the directory of a step as DIR. */
cairn_status cairn_step_refuse_alone(const cairn_run_options *options, cairn_error *error);
bool cairn_step_has_ended(const char *step);
/* Whether a failure that is not the program's own goes to the script nevertheless, as it would
 * without Cairn: the program cannot be started. */
bool cairn_step_is_failure_final(const cairn_run *run, const cairn_verdict *verdict);
/* Whether a failure of the program leaves the step without a result, so that it can be resumed: its
 * script is only a wrapper, as in `cairn nice mpirun ...`, and it has a snapshot. */
bool cairn_step_outlasts_failure(const cairn_run *run);
/* For such a step and for `cairn mpirun`: adds the tasks that have failed alone to the verdict. */
cairn_verdict cairn_step_judge_tasks(const cairn_run *run, cairn_verdict verdict);
/* The script has ended the step with this signal. */
cairn_verdict cairn_step_verdict_on_signal(const char *step, int signal);
/* Tells the script of the program's failure, on the step's standard error. */
void cairn_step_report(const cairn_run *run, const char *failure);
/* Writes the result. The files and the output of the step must be durable. Returns
 * the exit status of `cairn step`. */
int cairn_step_end(cairn_run *run, int result);
/* For a step or a launcher's run whose files have been rolled back to its start. */
cairn_status cairn_step_discard_snapshots(const char *dir, const cairn_run_record *record, cairn_error *error);

#endif
