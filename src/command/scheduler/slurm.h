/* Slurm's driver, and what `cairn sbatch` and srun need of Slurm beyond job.h. */
#ifndef CAIRN_SCHEDULER_SLURM_H
#define CAIRN_SCHEDULER_SLURM_H

#include "command/scheduler/driver.h"

#define SLURM_CALL_SECONDS 30

extern const cairn_scheduler_driver cairn_slurm_driver;

/* Runs a command, and returns whether it has succeeded. *output, which the caller frees, has its
 * errors too, and is NULL if it has not ended in time. `output` may be NULL. */
bool slurm_call(const char *const *argv, char **output);
/* Copies a value of slurm.conf. Returns false, with the value "", if Slurm does not answer. */
bool slurm_setting(const char *name, char value[CAIRN_JOB_WORD_BYTES]);
/* Whether this process is in a Slurm job, but is no part of its batch script, as under salloc. It
 * then gets no signal at the allocation's end, and may outlive that. */
bool slurm_is_interactive(void);
/* Whether a text has the form "123" or "123_4". */
bool slurm_is_id(const char *text);

/* Parses the output of `scontrol show job`. */
void slurm_parse_job(const char *text, cairn_scheduler_job *job);
bool slurm_job_is(const cairn_scheduler_job *job, const char *state);
/* Whether the job is in the queue, or running. A job that is leaving its nodes counts. */
bool slurm_job_is_active(const cairn_scheduler_job *job);

/* Parses a line of `sinfo --format='%N %T'`. Returns true if it describes a failed node. */
#define CAIRN_NODE_STATE_BYTES 64
bool cairn_slurm_parse_failed_node(const char *line, char name[CAIRN_HOST_NAME_BYTES],
                                   char state[CAIRN_NODE_STATE_BYTES]);
/* Parses the output of `squeue --format=%L`: [[DAYS-]HOURS:]MINUTES:SECONDS, or UNLIMITED. */
bool cairn_slurm_parse_time_left(const char *text, double *seconds);
/* Whether the output of `srun --mpi=list` offers this plugin. */
bool cairn_slurm_lists_plugin(const char *text, const char *plugin);

#endif
