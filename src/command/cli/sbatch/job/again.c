#include "command/cli/sbatch/job/again.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/script_signal.h"
#include "foundation/rundir/steps/requeued.h"
#include "foundation/scheduler/scheduler.h"

#include <math.h>
#include <signal.h>

/* Under sbatch a script gets through a few quick commands before SIGTERM arrives, but not through a
 * `sleep 1`. */
#define SIGNAL_SECONDS 0.5

double job_again_follow(job_again *again, const char *dir, pid_t supervisor)
{
    const double now = cairn_monotonic();

    if (again->is_stopped || !cairn_requeued_is_pending(dir)) {
        again->asked_at = 0;
        return HUGE_VAL;
    }
    again->asked_at = again->asked_at > 0 ? again->asked_at : now;
    const double due = again->asked_at + SIGNAL_SECONDS + (again->is_signalled ? cairn_slurm.kill_wait : 0);

    if (now < due) {
        return due;
    }
    CAIRN_DEBUG(DEBUG_BATCH, "the script has requeued its job, and is still running: %s it",
                again->is_signalled ? "stopping" : "signalling");
    if (again->is_signalled) {
        again->is_stopped = true;
        (void)kill(supervisor, SIGUSR2);
    } else {
        again->is_signalled = true;
        (void)cairn_script_signal_request(dir, SIGTERM, NULL);
    }
    return now;
}

bool job_again_holds(const char *dir)
{
    cairn_requeued requeued;

    (void)cairn_requeued_read(dir, &requeued, NULL);
    return requeued.is_pending && requeued.holds;
}
