/* When a job gets the user's --signal, and when it stops before its time limit. Times are those of
 * cairn_monotonic. */
#ifndef CAIRN_CLI_SBATCH_JOB_CLOCK_H
#define CAIRN_CLI_SBATCH_JOB_CLOCK_H

typedef struct job_clock {
    double began, end;     /* of the allocation; HUGE_VAL: it has no end */
    double lead;           /* seconds for the last snapshot and the requeue, in a long job */
    double signal_seconds; /* the time of --signal */
} job_clock;

double job_clock_stop(const job_clock *clock);
double job_clock_signal(const job_clock *clock);

#endif
