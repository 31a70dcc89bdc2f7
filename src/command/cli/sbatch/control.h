/* Submitting jobs to Slurm, and the lines that `cairn sbatch` adds to their logs. */
#ifndef CAIRN_CLI_SBATCH_CONTROL_H
#define CAIRN_CLI_SBATCH_CONTROL_H

#include "command/scheduler/slurm.h"
#include "foundation/os/child.h"

#include <stdio.h>

/* Submits a job of one processor that runs `cairn slurm-job ARGUMENTS`, with the partition and the
 * account of `like`. `option` is one more for sbatch. */
bool slurm_submit_helper(const cairn_scheduler_job *like, const char *name, const char *option,
                         const char *const *arguments, char id[CAIRN_JOB_ID_BYTES]);
/* Finds the id in the output of sbatch, and the cluster if it names one. */
bool slurm_parse_submitted(const char *output, char id[CAIRN_JOB_ID_BYTES], char cluster[CAIRN_JOB_WORD_BYTES]);
/* Adds the changes of the environment that keep the variables of this job from a new one. */
void slurm_leave_job(cairn_strings *environment);

/* Appends a line with the time and the job's id to a file, or with NULL to standard error. */
void slurm_log(const char *path, const char *id, const char *format, ...) CAIRN_PRINTF(3, 4);

#endif
