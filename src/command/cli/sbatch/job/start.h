/* One start of a job of `cairn sbatch`, as begin.c, job.c and end.c share it. */
#ifndef CAIRN_CLI_SBATCH_JOB_START_H
#define CAIRN_CLI_SBATCH_JOB_START_H

#include "command/cli/sbatch/chain.h"

#define CONTINUE  (-1) /* instead of an exit status */
#define NOTE(...) slurm_log(j->log, j->start.id, __VA_ARGS__)

typedef struct job {
    cairn_strings submission, state;
    slurm_start start;
    char dir[CAIRN_PATH_BYTES], log[CAIRN_PATH_BYTES];
    bool is_first_start; /* of this submission */
    sigset_t signals;
    pid_t supervisor;
    bool is_stopping;
    int exit_status; /* CONTINUE until it is decided what becomes of the run */
} job;

/* Prepares DIR, and records this start. Sets `exit_status` if the script is not to run. */
cairn_status job_begin(job *j, cairn_error *error);
/* Writes the state. */
cairn_status job_save(job *j, cairn_error *error);
/* Ends the run before the script has ended, and tells the user why. Returns `status`. */
int job_abandon(job *j, int status, const char *why);
/* Sets `exit_status` if Slurm is ending the job, or another start has the run. */
void job_follow_slurm(job *j);
/* Acts on the exit status of `cairn run`, and returns that of the job. */
int job_conclude(job *j, int status);

#endif
