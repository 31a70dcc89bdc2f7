#include "command/supervisor/monitor/shutdown.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"

#include <signal.h>
#include <string.h>

#define RESTORE_SECONDS 5.0 /* a stop waits for a restore that ends sooner */
/* One failure proves nothing: it may be that of an earlier attempt, or have made the ranks remove an
 * old snapshot. */
#define MISSES_TO_BELIEVE 2
#define STEPS_SHARE       0.5 /* of the grace period; the rest is for the script's own snapshot */
#define TOO_SLOW          "the last snapshot has not ended within the grace period"

void cairn_shutdown_announce(const cairn_monitor_control *control, cairn_evidence *evidence)
{
    cairn_ranks *const ranks = &evidence->ranks;
    const char *plan = "stopping after a last snapshot";

    /* Ranks may have joined since the last tick. */
    cairn_ranks_update(ranks, control->options->dir, CAIRN_RANKS_SUMMARY, cairn_monotonic());
    if (evidence->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        plan = "stopping without a snapshot, since the program protects no state";
    } else if (control->options->own_restart) {
        plan = "stopping without a snapshot, since the run has --own-restart";
    } else if (ranks->joined == 0 && cairn_program_is_native(evidence->plan->program)) {
        plan = "stopping"; /* they may yet join, and be saved */
    } else if (ranks->joined == 0) {
        plan = "stopping without a snapshot, since no rank has joined the job";
    } else if (cairn_ranks_lack_consensus(ranks)) {
        plan = "stopping without a last snapshot, since the ranks' disks are full or have failed";
    }
    cairn_monitor_control_announce(control, plan);
}

bool cairn_shutdown_awaits_steps(const cairn_monitor_control *control, double now)
{
    const cairn_shutdown *const shutdown = &control->shutdown;

    return cairn_steps_are_running(control->steps) && now - shutdown->requested_at < STEPS_SHARE * shutdown->grace;
}

void cairn_shutdown_send(cairn_shutdown *shutdown, const cairn_evidence *evidence, cairn_requests *requests)
{
    const bool must_save =
        shutdown->on_failure == CAIRN_ON_FAILURE_ASK && evidence->plan->options->kind.saves_processes;

    CAIRN_DEBUG(DEBUG_LAUNCH, "asking the ranks to stop after a last snapshot");
    shutdown->phase = CAIRN_SHUTDOWN_SENT;
    shutdown->earlier_misses = evidence->ranks.published.history.misses.count;
    (void)cairn_requests_send(requests, must_save ? CAIRN_REQUEST_SAVED_STOP : CAIRN_REQUEST_STOP);
}

/* The programs run meanwhile, but none can be saved until the hook has given back what it took. */
static bool awaits_hook(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_LONG_WAIT_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_WAITING, NULL);
    return cairn_file_read_line(path, text, sizeof text) && strstr(text, CAIRN_LONG_WAIT_FOR_HOOK) != NULL;
}

/* Ranks that are still being restored have nothing to save. That the supervisor has not heard of
 * their start does not prove it, since they may just have begun. A wait that one of them reports
 * does, and so does a restore that is far from its end. */
static bool is_restore_slow(const cairn_evidence *evidence, const cairn_run_transfer *transfer)
{
    const cairn_run_options *const options = evidence->plan->options;
    const cairn_ranks *const ranks = &evidence->ranks;
    const bool is_reading = transfer->kind == RUN_TRANSFER_CHECKING || transfer->kind == RUN_TRANSFER_RESTORING;

    if (options->hook != NULL && awaits_hook(options->dir)) {
        return true;
    }
    if (!options->kind.saves_processes || ranks->joined < ranks->count || ranks->published.history.first.at > 0) {
        return false;
    }
    return (is_reading && transfer->left > RESTORE_SECONDS) || cairn_rundir_has(options->dir, RUNDIR_WAITING);
}

static bool has_snapshot_failed(cairn_shutdown *shutdown, const cairn_evidence *evidence, double now)
{
    const uint64_t misses = evidence->ranks.published.history.misses.count;

    if (misses < shutdown->earlier_misses) { /* an earlier attempt has succeeded */
        shutdown->earlier_misses = 0;
    }
    const uint64_t failures = misses - shutdown->earlier_misses;

    if (now - shutdown->requested_at <= shutdown->grace) {
        return failures >= MISSES_TO_BELIEVE;
    }
    /* Saved processes can be told to go on, so `cairn stop` does not kill them for being late. */
    return failures > 0 ||
           (shutdown->by_command && !shutdown->is_saved && evidence->plan->options->kind.saves_processes);
}

/* Whether `cairn stop --force` has replaced the request. */
static bool is_insisted_on(const char *dir)
{
    char by[128];

    return !cairn_stop_must_save(dir) && cairn_stop_read(dir, by, sizeof by) != CAIRN_STOP_NONE;
}

static void act_on_failure(cairn_monitor_control *control, cairn_requests *requests, const char *cause, double now)
{
    cairn_shutdown *const shutdown = &control->shutdown;

    if (shutdown->on_failure == CAIRN_ON_FAILURE_KILL) {
        CAIRN_DEBUG(DEBUG_LAUNCH, "the stop is forced: its snapshot has failed, and the user has insisted");
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
    } else if (cairn_monitor_control_withdraw(control, cause, now)) {
        (void)cairn_requests_send(requests, CAIRN_REQUEST_GO_ON);
    } else {
        shutdown->on_failure = CAIRN_ON_FAILURE_RETRY;
    }
}

void cairn_shutdown_review(cairn_monitor_control *control, const cairn_evidence *evidence, cairn_requests *requests,
                           const cairn_progress_display *progress, double now)
{
    cairn_shutdown *const shutdown = &control->shutdown;

    if (shutdown->phase == CAIRN_SHUTDOWN_NONE || shutdown->nothing_to_save) {
        return;
    }
    if (is_restore_slow(evidence, &progress->latest.transfer)) {
        cairn_console_print(control->console, CAIRN_NOTE,
                            "the program is not restored yet, so there is nothing to save");
        shutdown->nothing_to_save = true;
        shutdown->is_unrestored = true;
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
    }
    if (shutdown->phase != CAIRN_SHUTDOWN_SENT) {
        return;
    }
    if (shutdown->by_command && shutdown->on_failure == CAIRN_ON_FAILURE_ASK && is_insisted_on(control->options->dir)) {
        shutdown->on_failure = CAIRN_ON_FAILURE_RETRY;
    }
    if (shutdown->on_failure != CAIRN_ON_FAILURE_RETRY && has_snapshot_failed(shutdown, evidence, now)) {
        act_on_failure(control, requests, progress->warning[0] != '\0' ? progress->warning : TOO_SLOW, now);
    }
    if (requests->sent.stop_must_save && shutdown->on_failure == CAIRN_ON_FAILURE_RETRY) {
        (void)cairn_requests_send(requests, CAIRN_REQUEST_STOP);
    }
}

/* Stops ranks that have nothing to save like any program: with SIGTERM and time to clean up. mpirun
 * would give them none, and would kill the others as soon as one has ended. So it is suspended
 * until no rank is left on this host, and then ends those on other hosts. It continues earlier if
 * all that are left wait for it, as they do in MPI_Finalize. */
void cairn_shutdown_terminate(cairn_shutdown *shutdown, const cairn_evidence *evidence)
{
    const cairn_launch_plan *const plan = evidence->plan;

    CAIRN_DEBUG(DEBUG_LAUNCH, "the ranks have nothing to save, and are terminated; %u have joined",
                evidence->ranks.joined);
    shutdown->nothing_to_save = true;
    if (plan->options->launcher->terminates_gently || plan->options->launcher->is_the_rank ||
        plan->options->own_restart) {
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        return;
    }
    shutdown->phase = CAIRN_SHUTDOWN_SENT;
    if (plan->options->launcher->wraps_ranks) {
        (void)kill(evidence->launcher, SIGTERM);
        return;
    }
    (void)kill(evidence->launcher, SIGSTOP);
    (void)cairn_processes_signal_ranks(cairn_run_key_of(plan), SIGTERM);
    (void)cairn_processes_signal_ranks(cairn_run_key_of(plan), SIGCONT);
}

void cairn_shutdown_advance(cairn_shutdown *shutdown, const cairn_evidence *evidence, double now)
{
    const cairn_launch_plan *const plan = evidence->plan;

    if (shutdown->phase == CAIRN_SHUTDOWN_SENT && shutdown->nothing_to_save) {
        if (plan->options->launcher->wraps_ranks ? evidence->report.ended_count >= cairn_plan_ranks(plan)
                                                 : cairn_processes_signal_ranks(cairn_run_key_of(plan), 0) == 0) {
            shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        } else if (cairn_processes_ranks_await_launcher(cairn_run_key_of(plan))) {
            CAIRN_DEBUG(DEBUG_LAUNCH, "the launcher continues, since all ranks of this host wait for it");
            (void)kill(evidence->launcher, SIGCONT);
        } else if (evidence->ranks.joined == 0) {
            cairn_processes_end_late_ranks(cairn_run_key_of(plan));
        }
    }
    if (shutdown->phase != CAIRN_SHUTDOWN_NONE && now - shutdown->requested_at > shutdown->grace) {
        if (shutdown->phase != CAIRN_SHUTDOWN_FORCED) {
            CAIRN_DEBUG(DEBUG_LAUNCH, "the stop is forced: its grace period of %g s is over", shutdown->grace);
        }
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
    }
}
