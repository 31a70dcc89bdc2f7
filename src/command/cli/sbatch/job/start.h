/* One start of a job of `cairn sbatch`, as job.c, begin.c and drive.c share it. */
#ifndef CAIRN_CLI_SBATCH_JOB_START_H
#define CAIRN_CLI_SBATCH_JOB_START_H

#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/job/course.h"

#define NOTE(...) slurm_log(j->log, j->start.id, __VA_ARGS__)

typedef struct job {
    cairn_strings submission, state;
    cairn_scheduler_start start;
    char dir[CAIRN_PATH_BYTES], log[CAIRN_PATH_BYTES];
    bool is_first_start; /* of this submission */
    sigset_t signals;
    pid_t supervisor;
    bool is_stopping;
    int run_status; /* of that supervisor */
    job_course course;
} job;

/* --- begin.c --- */
/* Finds DIR, and reads the state. */
cairn_status job_enter_dir(job *j, cairn_error *error);
cairn_status job_store_submission(job *j, cairn_error *error);
/* Adds this start to the state, in memory. */
void job_note_start(job *j);

/* --- drive.c --- */
/* Gives the event to the job's course, and carries out what that decides. */
void job_drive(job *j, job_event event);

#endif
