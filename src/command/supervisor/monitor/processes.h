/* The processes of a run on this host. A process belongs to the run if its environment has the
 * run's random id, so the ranks' own children are included. On other hosts the launcher's daemons
 * end their ranks when they lose the launcher. */
#ifndef CAIRN_SUPERVISOR_MONITOR_PROCESSES_H
#define CAIRN_SUPERVISOR_MONITOR_PROCESSES_H

#include "command/supervisor/launcher/launcher.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct cairn_run_key {
    const char *id;
    const char *dir; /* tells the run from its copies; NULL: they count too */
} cairn_run_key;

static inline cairn_run_key cairn_run_key_of(const cairn_launch_plan *plan)
{
    return (cairn_run_key){plan->run_id, plan->options->dir};
}

/* Whether the run has any process here. */
bool cairn_processes_exist(cairn_run_key run);
/* Kills them all, and waits until they have ended. A rank that has lost its launcher would
 * otherwise keep writing into DIR beside the next launch. */
void cairn_processes_kill(cairn_run_key run);

/* These concern the ranks and their children, but not the launcher. */

/* Returns the number of processes. Signal 0 only counts them. */
unsigned cairn_processes_signal_ranks(cairn_run_key run, int signal);
/* Whether there are ranks, and all of them have a handler for the signal. */
bool cairn_processes_ranks_catch(cairn_run_key run, int signal);
/* Ends the ranks that the suspended launcher was still starting when the others got SIGTERM. */
void cairn_processes_end_late_ranks(cairn_run_key run);
/* Whether there are ranks, and each has a request that the suspended mpirun has not answered. */
bool cairn_processes_ranks_await_launcher(cairn_run_key run);

/* What has been loaded into the processes other than the launcher. */
typedef struct cairn_survey {
    bool any;
    bool any_with_cairn;
    bool any_with_mpi_alone; /* may be true for a moment while a program is being loaded */
} cairn_survey;

cairn_survey cairn_processes_survey(cairn_run_key run, pid_t launcher);
/* Sets pids[r] for each rank r below `count` that has a process. Returns whether any of them has
 * loaded Cairn. */
bool cairn_processes_find_ranks(cairn_run_key run, pid_t launcher, pid_t *pids, uint32_t count);

#endif
