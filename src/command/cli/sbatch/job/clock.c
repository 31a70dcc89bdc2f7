#include "command/cli/sbatch/job/clock.h"

#include <math.h>

#define LEAD_SHARE      0.25 /* of a short allocation */
#define HANDLER_SECONDS 30.0

static double earlier_end(const job_clock *clock)
{
    return fmin(clock->end, clock->total_end);
}

double job_clock_lead(const job_clock *clock)
{
    return fmin(clock->lead, LEAD_SHARE * fmax(fmin(clock->length, clock->total_end - clock->began), 0));
}

bool job_clock_is_last(const job_clock *clock)
{
    return isfinite(clock->total_end) && clock->total_end <= clock->end + job_clock_lead(clock);
}

double job_clock_stop(const job_clock *clock)
{
    return earlier_end(clock) - job_clock_lead(clock);
}

/* The handler gets some time before the stop, and the script some time to install it. */
double job_clock_signal(const job_clock *clock)
{
    if (!job_clock_is_last(clock)) {
        return HUGE_VAL;
    }
    const double stop = job_clock_stop(clock);
    const double due =
        fmin(earlier_end(clock) - clock->signal_seconds, stop - fmin(clock->signal_seconds, HANDLER_SECONDS));

    return fmax(due, clock->began + fmin(HANDLER_SECONDS, (stop - clock->began) / 2));
}
