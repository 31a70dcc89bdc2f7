/* A script that has asked for its own requeue (foundation/rundir/steps/requeued.h) is ended as
 * Slurm would end it. Its job is then requeued like that of any stopped run. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/job/log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/script_signal.h"
#include "foundation/rundir/steps/requeued.h"

#include <math.h>

/* Under sbatch a script gets through a few quick commands before SIGTERM arrives, but not through a
 * `sleep 1`. */
#define SIGNAL_SECONDS 0.5

/* The request of an earlier start is pending until the supervisor has begun the new run. */
static cairn_requeued read_request(const job *j)
{
    cairn_requeued requeued;

    (void)cairn_requeued_read(j->dir, &requeued, NULL);
    requeued.is_pending = requeued.is_pending && requeued.count > j->state.requeued;
    return requeued;
}

bool job_again_is_asked(const job *j)
{
    return read_request(j).is_pending;
}

bool job_again_holds(const job *j)
{
    const cairn_requeued requeued = read_request(j);

    return requeued.is_pending && requeued.holds;
}

bool job_again_begin(job *j)
{
    const cairn_requeued requeued = read_request(j);

    if (requeued.is_pending) {
        NOTE("the script has requeued its job, and begins again");
        job_log_begin_again(&j->submission);
        j->state.began = 0; /* each beginning has the whole total time */
        j->state.requeued = requeued.count;
    }
    return requeued.is_pending;
}

double job_again_follow(job *j)
{
    const double now = cairn_monotonic();

    if (j->is_stopping || !job_again_is_asked(j)) {
        j->asked_at = 0;
        return HUGE_VAL;
    }
    j->asked_at = j->asked_at > 0 ? j->asked_at : now;
    const double due = j->asked_at + SIGNAL_SECONDS + (j->is_script_signalled ? cairn_slurm.kill_wait : 0);

    if (now < due) {
        return due;
    }
    NOTE("the script has requeued its job: %s", j->is_script_signalled ? "stopping it" : "sending it SIGTERM");
    if (j->is_script_signalled) {
        j->is_stopping = true;
        (void)kill(j->supervisor, SIGUSR2);
    } else {
        j->is_script_signalled = true;
        (void)cairn_script_signal_request(j->dir, SIGTERM, NULL);
    }
    return now;
}
