/* The Slurm job in which the supervisor runs, whichever launcher it uses. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_SLURM_H
#define CAIRN_SUPERVISOR_LAUNCHER_SLURM_H

#include "command/supervisor/console.h"
#include "command/supervisor/launcher/hosts.h"

/* Slurm's commands wait for a long time while slurmctld is down. */
#define CAIRN_SLURM_TIMEOUT 8

typedef struct cairn_allocation {
    cairn_nodelist nodes; /* empty: there is no allocation */
    uint32_t *tasks;      /* on each node, at least 1 */
    uint32_t ranks;       /* the number that was asked of Slurm */
} cairn_allocation;

/* Reads the allocation from the environment; outside one it is empty. CAIRN_E_INVALID names a
 * malformed variable. Free the allocation in either case. */
cairn_status cairn_allocation_read(cairn_allocation *allocation, cairn_error *error);
void cairn_allocation_free(cairn_allocation *allocation);
cairn_status cairn_allocation_write_hostfile(const cairn_allocation *allocation, const char *path, cairn_error *error);
/* The reverse, into an empty allocation. A line without "slots=" has `slots`. Returns false without
 * memory. */
bool cairn_allocation_parse_hostfile(cairn_allocation *allocation, const char *text, uint32_t slots);
/* Asks Slurm which nodes have left the allocation or do not respond, and marks them as lost.
 * Returns whether any of them is new. */
bool cairn_allocation_find_lost(const cairn_allocation *allocation, cairn_hosts *hosts, cairn_console *console);

/* The seconds until the allocation ends, as Slurm says now, or else as the environment does.
 * HUGE_VAL: there is no limit, or it is unknown. */
double cairn_allocation_seconds_left(void);

/* Whether Slurm responds, and says that this start of the job is running. */
bool cairn_slurm_job_runs(void);
/* Whether Slurm has requeued this job at least once. */
bool cairn_slurm_was_requeued(void);
/* Sets the job's comment, which squeue shows, unless the user has set one. Does not wait for Slurm:
 * the caller reaps a child later. */
void cairn_slurm_set_comment(const char *text);

/* Parses a line of `sinfo --format='%N %T'`. Returns true if it describes a failed node. */
#define CAIRN_NODE_STATE_BYTES 64
bool cairn_slurm_parse_failed_node(const char *line, char name[CAIRN_HOST_NAME_BYTES],
                                   char state[CAIRN_NODE_STATE_BYTES]);
/* Parses the output of `squeue --format=%L`: [[DAYS-]HOURS:]MINUTES:SECONDS, or UNLIMITED. */
bool cairn_slurm_parse_time_left(const char *text, double *seconds);
/* Whether the output of `srun --mpi=list` offers this plugin. */
bool cairn_slurm_lists_plugin(const char *text, const char *plugin);

#endif
