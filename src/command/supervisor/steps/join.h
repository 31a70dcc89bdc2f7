/* In a step's supervisor: hands the ranks over to the stand-in, which then runs them within the script
 * (docs/internals/connected-parts.md). To all else such a step has ended, with the result 0. */
#ifndef CAIRN_SUPERVISOR_STEPS_JOIN_H
#define CAIRN_SUPERVISOR_STEPS_JOIN_H

#include "command/supervisor/options.h"
#include "foundation/rundir/steps/step.h"

/* Whether a step that has just been translated for the first time is to join its script. */
bool cairn_join_is_due(const cairn_run_options *options, const cairn_step_request *request);
/* Writes RUNDIR_STEP_JOINED, which the result must follow. */
cairn_status cairn_join(const cairn_run_options *options, cairn_error *error);
/* Keeps the processors that srun has reserved, until the stand-in is gone or the run stops. */
void cairn_join_hold(const cairn_run_options *options);

#endif
