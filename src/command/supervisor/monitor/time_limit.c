#include "command/supervisor/monitor/time_limit.h"

#include "foundation/scheduler/scheduler.h"

#include <math.h>

#define STOP_SNAPSHOTS    2     /* one that is under way, and the last one */
#define ESTIMATE_ERROR    3     /* a file system may be so much slower than the ranks guess */
#define REQUEUE_SECONDS   10.0  /* for the ranks to exit, and the script to requeue the job */
#define SHORT_JOB_SECONDS 60.0  /* so long a job runs before its end is looked up to measure */
#define REREAD_SECONDS    600.0 /* an administrator may change the limit */

double cairn_time_limit_advice(double snapshot_seconds)
{
    return ceil((CAIRN_GRACE_SNAPSHOTS * snapshot_seconds) + CAIRN_GRACE_STEP_SECONDS);
}

/* Faster snapshots fit after the signal that announces the end, so such a job waits for that. Where
 * none can be relied on, a step gets the signal from its script's supervisor. */
static bool is_slow(const cairn_time_limit_facts *facts)
{
    const double kill_wait = cairn_scheduler_current()->kill_wait;

    return facts->grace > 0 && STOP_SNAPSHOTS * facts->snapshot_seconds >
                                   fmin(facts->grace, kill_wait > 0 ? kill_wait : CAIRN_GRACE_STEP_SECONDS);
}

static bool gets_no_signal(const cairn_time_limit_facts *facts)
{
    return facts->grace > 0 && !facts->is_step && (cairn_scheduler_current()->kill_wait <= 0 || facts->is_interactive);
}

/* Where the ranks outlive the limit for long enough, the stop only stands in for the signal. In a
 * short allocation the job computes for half of the time that one snapshot leaves. Otherwise each
 * of its starts would stop at once. */
static double stop_time(const cairn_time_limit *limit, const cairn_time_limit_facts *facts)
{
    const double early = limit->end - REQUEUE_SECONDS - cairn_time_limit_advice(facts->snapshot_seconds);
    const double latest = limit->end - REQUEUE_SECONDS - facts->snapshot_seconds;

    return facts->is_interactive && !is_slow(facts) ? latest : fmax(early, (limit->began + latest) / 2);
}

static void read_end(cairn_time_limit *limit, double now)
{
    limit->end = now + limit->read_seconds_left();
    limit->read_at = now;
}

static bool is_time_to_stop(cairn_time_limit *limit, const cairn_time_limit_facts *facts)
{
    if (limit->read_at <= 0 || facts->now - limit->read_at > REREAD_SECONDS || facts->now >= stop_time(limit, facts)) {
        read_end(limit, facts->now);
    }
    return facts->now >= stop_time(limit, facts);
}

static bool is_time_to_measure(cairn_time_limit *limit, const cairn_time_limit_facts *facts)
{
    if (limit->has_measured || !facts->is_periodic || facts->now - limit->began < SHORT_JOB_SECONDS) {
        return false;
    }
    if (limit->read_at <= 0) {
        read_end(limit, facts->now);
    }
    limit->has_measured = facts->now >= (limit->began + limit->end) / 2;
    return limit->has_measured;
}

cairn_time_limit_action cairn_time_limit_check(cairn_time_limit *limit, const cairn_time_limit_facts *facts)
{
    const double seconds = facts->snapshot_seconds;

    limit->began = limit->began > 0 ? limit->began : facts->now;
    if (facts->is_estimated && is_time_to_measure(limit, facts)) {
        return CAIRN_TIME_LIMIT_MEASURE;
    }
    if (!is_slow(facts) && !gets_no_signal(facts)) {
        return CAIRN_TIME_LIMIT_WAIT;
    }
    if (is_time_to_stop(limit, facts)) {
        return CAIRN_TIME_LIMIT_STOP;
    }
    if (!facts->is_default && !facts->is_estimated && STOP_SNAPSHOTS * seconds > facts->grace &&
        seconds > 2 * limit->warned_of) {
        limit->warned_of = seconds;
        return CAIRN_TIME_LIMIT_WARN;
    }
    return CAIRN_TIME_LIMIT_WAIT;
}

double cairn_time_limit_grace(const cairn_time_limit *limit, const cairn_time_limit_facts *facts)
{
    const bool has_end = limit->read_at > 0 && isfinite(limit->end);
    const double left = has_end ? floor(limit->end - REQUEUE_SECONDS - facts->now) : HUGE_VAL;
    const double seconds = facts->snapshot_seconds * (facts->is_estimated ? ESTIMATE_ERROR : 1);
    const double ample = floor(CAIRN_GRACE_SNAPSHOTS * seconds) + CAIRN_GRACE_STEP_SECONDS;

    return facts->is_default || (is_slow(facts) && has_end) ? fmax(facts->grace, fmin(ample, left)) : facts->grace;
}
