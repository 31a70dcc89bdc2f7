/* Starting a rank inside the job step of the script's srun.
 *
 * Slurm limits, binds and books the descendants of a step's tasks, and gives them its devices. No
 * user can move a process there. So the reporter, which is such a task, stays as the *holder* and
 * starts the rank. The carrier starts a *proxy* in the rank's place. The proxy sends its command,
 * environment and descriptors to the holder, passes signals on, and ends as the rank does. If
 * either of the two is killed, so is the rank. */
#ifndef CAIRN_TASK_HOLDER_H
#define CAIRN_TASK_HOLDER_H

#include "foundation/rundir/steps/task.h"

/* Adds TASK_HOLDER. Returns the listening socket, or -1. */
int holder_listen(cairn_step_task *task);
/* Starts ranks until standard input ends, and returns when they have ended. The result is the last
 * byte of that input, which is the status of the step, or 0. */
int holder_serve(int listener);
/* Becomes the proxy of a program. Returns only if the task's holder has not started that. */
void holder_enter(const cairn_step_task *task, const char *program, char *const *command);

#endif
