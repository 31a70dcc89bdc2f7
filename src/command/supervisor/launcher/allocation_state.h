/* What has become of a Slurm allocation, for ../cores/idle.h. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_ALLOCATION_STATE_H
#define CAIRN_SUPERVISOR_LAUNCHER_ALLOCATION_STATE_H

#include "command/scheduler/job.h"
#include "command/supervisor/cores/idle.h"

/* Asks Slurm about job `id`, which has begun with `nodes` nodes. `script_host` is NULL in a process
 * that runs there itself. *job gets Slurm's answer. */
cairn_allocation_state cairn_allocation_ask_state(const char *id, uint32_t nodes, const char *script_host,
                                                  cairn_scheduler_job *job);
/* Returns why this process must give up its allocation, or NULL. Slurm ends a batch script together
 * with its job, so only an interactive job is asked about. */
const char *cairn_allocation_why_give_up(void);

#endif
