/* When a start stops before its time limit or the end of the run's total time, and when the script
 * gets the user's --signal. Times are those of cairn_monotonic, and HUGE_VAL means never. */
#ifndef CAIRN_CLI_SBATCH_JOB_CLOCK_H
#define CAIRN_CLI_SBATCH_JOB_CLOCK_H

#include <stdbool.h>

typedef struct job_clock {
    double began, end;     /* of the allocation */
    double length;         /* the most seconds that it was ever to last */
    double total_end;      /* of the run's total time */
    double lead;           /* seconds for the last snapshot and the requeue, in a long job */
    double signal_seconds; /* the time of --signal */
} job_clock;

/* The seconds by which the stop precedes the end. */
double job_clock_lead(const job_clock *clock);
/* Whether the total time leaves nothing for another start. */
bool job_clock_is_last(const job_clock *clock);
double job_clock_stop(const job_clock *clock);
/* One long job would get the signal only once, so it is due only in the last start. */
double job_clock_signal(const job_clock *clock);

#endif
