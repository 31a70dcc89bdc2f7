/* A script that has asked for its own requeue (foundation/rundir/steps/requeued.h) is ended as Slurm
 * would end it. Its job is then requeued like that of any stopped run. */
#ifndef CAIRN_CLI_SBATCH_JOB_AGAIN_H
#define CAIRN_CLI_SBATCH_JOB_AGAIN_H

#include <stdbool.h>
#include <sys/types.h>

/* It starts as all zeros. */
typedef struct job_again {
    double asked_at; /* cairn_monotonic */
    bool is_signalled, is_stopped;
} job_again;

/* Call it after each wake-up. Returns when to call it again at the latest (cairn_monotonic). */
double job_again_follow(job_again *again, const char *dir, pid_t supervisor);
/* Whether the job is to be held when it is requeued. */
bool job_again_holds(const char *dir);

#endif
