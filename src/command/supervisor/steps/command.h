/* A step that is a command of the batch system, such as sbatch. Its effect lies outside the run and
 * cannot be rolled back, so it is executed at most once, without snapshots. */
#ifndef CAIRN_SUPERVISOR_STEPS_COMMAND_H
#define CAIRN_SUPERVISOR_STEPS_COMMAND_H

#include "foundation/rundir/steps/step.h"

/* Call it in `cairn step` (child.h), with descriptors 1 and 2 on the step's files. It sets the
 * step's result. If an earlier attempt was interrupted, it only warns and sets a failure.
 * CAIRN_E_STOPPED: the run is stopping, and the step has not ended. */
cairn_status cairn_step_execute(const char *step, const cairn_step_request *request, int *result, cairn_error *error);

#endif
