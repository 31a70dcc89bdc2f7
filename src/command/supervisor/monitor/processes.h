/* The processes of a run on this host. A process belongs to the run if its environment has the
 * run's random id, so the ranks' own children are included. On other hosts the launcher's daemons
 * end their ranks when they lose the launcher. */
#ifndef CAIRN_SUPERVISOR_MONITOR_PROCESSES_H
#define CAIRN_SUPERVISOR_MONITOR_PROCESSES_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Whether the run has any process here. */
bool cairn_processes_exist(const char *run_id);
/* Kills them all, and waits until they have ended. A rank that has lost its launcher would
 * otherwise keep writing into DIR beside the next launch. */
void cairn_processes_kill(const char *run_id);

/* These three concern the ranks and their children, but not the launcher. */

/* Returns the number of processes. Signal 0 only counts them. */
unsigned cairn_processes_signal_ranks(const char *run_id, int signal);
/* Whether there are ranks, and all of them have a handler for the signal. */
bool cairn_processes_ranks_catch(const char *run_id, int signal);
/* Ends the ranks that the suspended launcher was still starting when the others got SIGTERM. */
void cairn_processes_end_late_ranks(const char *run_id);

/* What has been loaded into the processes other than the launcher. */
typedef struct cairn_survey {
    bool any;
    bool any_with_cairn;
    bool any_with_mpi_alone; /* may be true for a moment while a program is being loaded */
} cairn_survey;

cairn_survey cairn_processes_survey(const char *run_id, pid_t launcher);
/* Sets pids[r] for each rank r below `count` that has a process. Returns whether any of them has
 * loaded Cairn. */
bool cairn_processes_find_ranks(const char *run_id, pid_t launcher, pid_t *pids, uint32_t count);

#endif
