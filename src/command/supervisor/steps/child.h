/* The process `cairn step STEPDIR OPTIONS`, which supervises one step. It obeys its parent's
 * signals: SIGUSR1 for a snapshot, SIGUSR2 to stop, and CAIRN_STEP_FORCE. If it begins a stop by
 * itself, before the time limit, it sends SIGUSR2 to its parent. */
#ifndef CAIRN_SUPERVISOR_STEPS_CHILD_H
#define CAIRN_SUPERVISOR_STEPS_CHILD_H

#include "command/supervisor/options.h"

#include <signal.h>

#define CAIRN_STEP_COMMAND "step"
/* A pipe for the lines that the user must see. Descriptors 1 and 2 belong to the script. */
#define CAIRN_STEP_NOTICES 3
/* Ends a stop at once. No other signal does, since Slurm's may arrive after the parent's. */
#define CAIRN_STEP_FORCE SIGQUIT
/* The end of the step's RUNDIR_WAITING while its srun waits, and the signal that has it ask anew. */
#define CAIRN_STEP_QUEUED   "to get the resources"
#define CAIRN_STEP_ASK_ANEW SIGRTMIN

/* Whether the step's request is a call of a launcher. */
bool cairn_step_has_ranks(const char *step);
/* `options` are the script's, whose supervisor has run for `elapsed` seconds. The first step
 * with ranks also gets the orders of --kill that are overdue. */
cairn_status cairn_step_start(const cairn_run_options *options, const char *step, double elapsed, int notices,
                              pid_t *pid, cairn_error *error);

#endif
