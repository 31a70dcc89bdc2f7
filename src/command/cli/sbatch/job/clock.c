#include "command/cli/sbatch/job/clock.h"

#include <math.h>

#define LEAD_SHARE      0.25 /* of a short allocation */
#define HANDLER_SECONDS 30.0

double job_clock_stop(const job_clock *clock)
{
    return clock->end - fmin(clock->lead, LEAD_SHARE * fmax(clock->end - clock->began, 0));
}

/* The handler gets some time before the stop, and the script some time to install it. */
double job_clock_signal(const job_clock *clock)
{
    const double stop = job_clock_stop(clock);
    const double due = fmin(clock->end - clock->signal_seconds, stop - fmin(clock->signal_seconds, HANDLER_SECONDS));

    return fmax(due, clock->began + fmin(HANDLER_SECONDS, (stop - clock->began) / 2));
}
