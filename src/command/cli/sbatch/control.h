/* Submitting jobs to Slurm, and the lines that `cairn sbatch` adds to their logs. */
#ifndef CAIRN_CLI_SBATCH_CONTROL_H
#define CAIRN_CLI_SBATCH_CONTROL_H

#include "command/scheduler/slurm.h"
#include "foundation/os/child.h"

#include <stdio.h>

/* The names that job/ and chain.c use for those of command/scheduler/job.h. */
#define SLURM_ID_BYTES    CAIRN_JOB_ID_BYTES
#define SLURM_NAME_BYTES  CAIRN_JOB_WORD_BYTES
#define SLURM_LIST_BYTES  CAIRN_JOB_LIST_BYTES
#define SLURM_SILENT      FATE_SILENT
#define SLURM_RUNNING     FATE_RUNNING
#define SLURM_REQUEUED    FATE_REQUEUED
#define SLURM_INTERRUPTED FATE_INTERRUPTED
#define SLURM_CANCELLED   FATE_CANCELLED
#define slurm_this_start  cairn_scheduler_this_start
#define slurm_read_job    cairn_scheduler_read_job
#define slurm_fate_of     cairn_scheduler_fate_of
#define slurm_requeue     cairn_scheduler_requeue
typedef cairn_scheduler_start slurm_start;
typedef cairn_scheduler_job slurm_job;
typedef cairn_scheduler_fate slurm_fate;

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
