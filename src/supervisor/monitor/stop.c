/* What becomes of a request in DIR/stop (stop.h).
 *
 * While a launch runs it is a stop like SIGTERM. On start: this is the run that a "yield" made room
 * for, so it is done with. An old "stop" was meant for a job that was queued or requeued when it
 * was said, and counts for such a one: it is one when Slurm has restarted it, or when the batch
 * script says so (--obey-stop, slurm/cairn.sh compares times). Any other start was meant, and
 * clears it. */
#include "rundir/stop_request.h"
#include "supervisor/run.h"

#include <stdlib.h>

static bool was_requeued(void)
{
    const char *count = getenv("SLURM_RESTART_COUNT");

    return getenv("SLURM_JOB_ID") != NULL && count != NULL && strtoul(count, NULL, 10) > 0;
}

bool cairn_run_stop_at_start(cairn_run *run)
{
    char by[128];

    switch (cairn_stop_read(run->options.dir, by, sizeof by)) {
    case CAIRN_STOP_NONE:
        return false;
    case CAIRN_STOP_FOR_GOOD:
        if (run->options.obey_stop || was_requeued()) {
            cairn_run_say(run, "%s was told to stop for good, by `cairn stop` (%s): not started", run->options.dir, by);
            return true;
        }
        cairn_run_say(run, "an old request of `cairn stop` (%s) is cleared: this start was meant", by);
        break;
    case CAIRN_STOP_YIELD:
        break;
    }
    if (!cairn_stop_clear(run->options.dir)) {
        cairn_run_say(run, "%s/stop cannot be removed: stopping", run->options.dir);
        return true;
    }
    return false;
}

void cairn_run_stop_want(cairn_run *run, double now)
{
    run->stop.is = CAIRN_RUN_STOP_WANTED;
    run->stop.at = now;
}

void cairn_run_stop_sent(cairn_run *run)
{
    run->stop.is = CAIRN_RUN_STOP_SENT;
}

void cairn_run_stop_now(cairn_run *run)
{
    run->stop.is = CAIRN_RUN_STOP_NOW;
}

void cairn_run_stop_unjoined(cairn_run *run)
{
    run->stop.nobody_joined = true;
}

void cairn_run_say_stopping(cairn_run *run, const char *by, const char *behind)
{
    cairn_run_read_beats(run); /* the last ones may be of before anybody joined */
    const char *how =
        run->launch.seen_count == 0 ? "stopping; nobody has joined the job, so there is no snapshot to take"
        : run->layer[0] != '\0'     ? "stopping; the program names no state, so there is no snapshot to take"
        : cairn_run_votes_are_over(&run->launch) ? "stopping without a last snapshot, which cannot be taken any more"
                                                 : "stopping after a last snapshot";

    cairn_run_say(run, "%s%s; %.0f s are granted for it%s", by, how, run->options.grace, behind);
}

void cairn_run_stop_look(cairn_run *run, double now)
{
    char by[128], who[256];
    cairn_stop_kind kind;

    if (run->stop.is != CAIRN_RUN_GO || (kind = cairn_stop_read(run->options.dir, by, sizeof by)) == CAIRN_STOP_NONE) {
        return;
    }
    cairn_run_stop_want(run, now);
    run->stop.for_good = kind == CAIRN_STOP_FOR_GOOD;
    (void)snprintf(
        who, sizeof who, "%s (%s); ",
        run->stop.for_good ? "told to stop for good, by `cairn stop`" : "another `cairn run` wants to go on here", by);
    cairn_run_say_stopping(run, who, "");
}
