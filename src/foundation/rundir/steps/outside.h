/* Telling the user of a rank that runs outside the job step of its srun
 * (transparent/task/holder.h). */
#ifndef CAIRN_RUNDIR_STEPS_OUTSIDE_H
#define CAIRN_RUNDIR_STEPS_OUTSIDE_H

#include "foundation/rundir/steps/task.h"

/* If the task was given devices, this warns once for each step. Otherwise it warns once for each
 * start of the script, and only if the rank was to run inside. */
void cairn_outside_warn(const char *step, const cairn_step_task *task, bool is_unexpected);

#endif
