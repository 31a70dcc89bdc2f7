#include "supervisor/monitor/monitor.h"

#include "client/txn/log.h"
#include "os/file.h"
#include "os/time.h"
#include "rundir/ending.h"
#include "supervisor/launcher/filter.h"
#include "supervisor/monitor/deadlock.h"
#include "supervisor/monitor/failures.h"
#include "supervisor/monitor/judge.h"
#include "supervisor/monitor/processes.h"
#include "supervisor/monitor/stall.h"
#include "supervisor/monitor/startup.h"
#include "supervisor/output.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILL_SECONDS   2.0  /* from asking the launcher to end until SIGKILL */
#define DRAIN_SECONDS  0.5  /* for the last output, after the launcher has ended */
#define REPORT_SECONDS 10.0 /* the same while the end of a wrapper has not been reported */
#define CHUNK_BYTES    65536

struct cairn_monitor {
    cairn_control *control;
    cairn_console *console;
    cairn_progress_display *progress;
    cairn_launch *launch;

    cairn_evidence evidence;
    cairn_filter filter;
    cairn_requests requests;
    cairn_startup_watch startup;
    cairn_failure_watch failures;
    cairn_stall_watch stall;
    cairn_deadlock_watch *deadlock; /* NULL without --watch */

    bool has_ended;        /* the launcher has */
    double aborted_at;     /* when the launcher was asked to end; 0: it was not */
    cairn_verdict verdict; /* for which it was */
    bool output_has_failed;
    pid_t transaction_resolver; /* 0: none is running */
};

cairn_monitor *cairn_monitor_new(const cairn_launch_plan *plan, uint64_t newest_snapshot, cairn_control *control,
                                 cairn_progress_display *progress)
{
    const cairn_run_options *const options = plan->options;
    cairn_monitor *const m = calloc(1, sizeof *m);

    if (m == NULL) {
        return NULL;
    }
    m->control = control;
    m->console = control->console;
    m->progress = progress;
    m->evidence.plan = plan;
    m->evidence.shutdown = &control->shutdown;
    m->filter.console = m->console;
    m->filter.report = &m->evidence.report;
    m->requests = (cairn_requests){.dir = options->dir, .console = m->console, .sent.launch = plan->number};
    if (!cairn_ranks_init(&m->evidence.ranks, plan->number, options->ranks, newest_snapshot) ||
        !cairn_report_init(&m->evidence.report, cairn_plan_ranks(plan), options->launcher->tasks_are_ranks) ||
        (options->watch != NULL && (m->deadlock = cairn_deadlock_watch_new(&m->evidence, &m->requests)) == NULL)) {
        cairn_monitor_free(m);
        return NULL;
    }
    (void)cairn_requests_send(&m->requests, CAIRN_REQUEST_NOTHING);
    return m;
}

void cairn_monitor_free(cairn_monitor *monitor)
{
    if (monitor != NULL) {
        cairn_deadlock_watch_free(monitor->deadlock);
        cairn_startup_free(&monitor->startup);
        cairn_report_free(&monitor->evidence.report);
        cairn_ranks_free(&monitor->evidence.ranks);
        free(monitor);
    }
}

const cairn_evidence *cairn_monitor_evidence(const cairn_monitor *monitor)
{
    return &monitor->evidence;
}

const cairn_deadlock *cairn_monitor_deadlock(const cairn_monitor *monitor)
{
    return cairn_deadlock_found(monitor->deadlock);
}

/* ---------------------------------------------------------------- ending the launch */

/* The launcher is asked first, because it reaches the other hosts. */
static void abort_launch(cairn_monitor *m, double now)
{
    if (m->aborted_at <= 0 && !m->has_ended) {
        m->aborted_at = now;
        (void)kill(m->launch->pid, m->launch->end_signal);
        (void)kill(m->launch->pid, SIGCONT);
    }
}

static void kill_launch(const cairn_monitor *m)
{
    (void)kill(-m->launch->pid, SIGKILL);
    (void)kill(m->launch->pid, SIGKILL);
    cairn_processes_kill(m->evidence.plan->run_id);
}

/* ---------------------------------------------------------------- requests from outside */

static void announce_shutdown(cairn_monitor *m)
{
    cairn_ranks *const ranks = &m->evidence.ranks;
    const char *plan = "stopping after a last snapshot";

    cairn_ranks_update(ranks, m->requests.dir); /* ranks may have joined since the last tick */
    if (m->evidence.plan->program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        plan = "stopping without a snapshot, since the program protects no state";
    } else if (ranks->joined == 0) {
        plan = "stopping without a snapshot, since no rank has joined the job";
    } else if (cairn_ranks_lack_consensus(ranks)) {
        plan = "stopping without a last snapshot, since the ranks' disks are full or have failed";
    }
    cairn_control_announce(m->control, plan);
}

/* An unmodified program has no snapshots, so it gets SIGUSR1 as it would without Cairn. */
static void forward_sigusr1(const cairn_monitor *m)
{
    const cairn_launch_plan *const plan = m->evidence.plan;

    if (cairn_processes_ranks_catch(plan->run_id, SIGUSR1)) {
        (void)kill(m->launch->pid, SIGUSR1);
    } else {
        cairn_console_print(m->console,
                            "SIGUSR1: %s has no snapshots; to signal its ranks, send the signal to %s (pid %d)",
                            plan->program->name, plan->options->launcher->name, (int)m->launch->pid);
    }
}

/* Stops ranks that have nothing to save like any program: with SIGTERM and time to clean up. mpirun
 * would give them none, and would kill the others as soon as one has ended. So it is suspended
 * until no rank is left on this host, and then ends those on other hosts. */
static void terminate_ranks(cairn_monitor *m)
{
    const cairn_launch_plan *const plan = m->evidence.plan;
    cairn_shutdown *const shutdown = &m->control->shutdown;

    shutdown->nothing_to_save = true;
    if (plan->options->launcher->terminates_gently) {
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        return;
    }
    shutdown->phase = CAIRN_SHUTDOWN_SENT;
    (void)kill(m->launch->pid, SIGSTOP);
    (void)cairn_processes_signal_ranks(plan->run_id, SIGTERM);
    (void)cairn_processes_signal_ranks(plan->run_id, SIGCONT);
}

static void forward_requests(cairn_monitor *m)
{
    const cairn_program *const program = m->evidence.plan->program;
    const cairn_ranks *const ranks = &m->evidence.ranks;
    cairn_control *const control = m->control;

    if (control->snapshot_requested && program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        control->snapshot_requested = false;
        forward_sigusr1(m);
    }
    if (control->shutdown.phase == CAIRN_SHUTDOWN_REQUESTED && (ranks->joined == 0 || program->is_preloaded)) {
        terminate_ranks(m);
        return;
    }
    if (cairn_ranks_in_phases(ranks, CAIRN_PHASE_RUNNING, CAIRN_PHASE_FINISHING) < ranks->count) {
        return; /* not all are listening */
    }
    if (control->snapshot_requested) {
        control->snapshot_requested = false;
        (void)cairn_requests_send(&m->requests, CAIRN_REQUEST_SNAPSHOT);
    }
    if (control->shutdown.phase == CAIRN_SHUTDOWN_REQUESTED) {
        control->shutdown.phase = CAIRN_SHUTDOWN_SENT;
        (void)cairn_requests_send(&m->requests, CAIRN_REQUEST_STOP);
    }
}

/* Forces a shutdown once there is nothing more to wait for. */
static void advance_shutdown(cairn_monitor *m, double now)
{
    const cairn_launch_plan *const plan = m->evidence.plan;
    cairn_shutdown *const shutdown = &m->control->shutdown;

    if (shutdown->phase == CAIRN_SHUTDOWN_SENT && shutdown->nothing_to_save) {
        if (cairn_processes_signal_ranks(plan->run_id, 0) == 0) {
            shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        } else if (m->evidence.ranks.joined == 0) {
            cairn_processes_end_late_ranks(plan->run_id);
        }
    }
    if (shutdown->phase != CAIRN_SHUTDOWN_NONE && now - shutdown->requested_at > plan->options->grace) {
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
    }
}

/* ---------------------------------------------------------------- a tick */

static cairn_verdict run_watchdogs(cairn_monitor *m, double now)
{
    cairn_evidence *const evidence = &m->evidence;
    cairn_verdict verdict = cairn_startup_check(&m->startup, evidence, now);

    if (verdict.outcome == CAIRN_OUTCOME_NONE) {
        verdict = cairn_failures_check(&m->failures, evidence, m->console, now);
    }
    if (verdict.outcome == CAIRN_OUTCOME_NONE && m->deadlock != NULL) {
        /* Ranks that wait for a dead one are about to hear of its failure. */
        if (m->failures.since <= 0 && evidence->shutdown->phase == CAIRN_SHUTDOWN_NONE) {
            verdict = cairn_deadlock_check(m->deadlock, now);
            if (cairn_deadlock_is_saving(m->deadlock)) {
                evidence->ranks.active_at = now; /* this is not a hang */
            }
        }
        cairn_stall_check_livelock(&m->stall, &evidence->ranks, m->console, now);
    }
    return verdict.outcome != CAIRN_OUTCOME_NONE ? verdict
                                                 : cairn_stall_check_hang(&m->stall, evidence, m->console, now);
}

/* Ends the transactions of coordinators that have died. A table may be slow to respond and this
 * loop must not block, so a child does the work. The next tick retries a failed start. */
static void resolve_transactions(cairn_monitor *m)
{
    const cairn_child resolver = {
        .program = "/proc/self/exe",
        .argv = CAIRN_ARGV("cairn", "kv", "transactions", "--dir", m->requests.dir, "--timeout", "10"),
        .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}}};

    if (m->transaction_resolver == 0 && cairn_txn_has_orphans(m->requests.dir)) {
        (void)cairn_child_start(&resolver, &m->transaction_resolver, NULL);
    }
}

static void tick(cairn_monitor *m, double now)
{
    cairn_ranks_update(&m->evidence.ranks, m->requests.dir);
    if (cairn_control_poll(m->control, now)) {
        announce_shutdown(m);
    }
    forward_requests(m);
    if (m->aborted_at <= 0) {
        m->verdict = run_watchdogs(m, now);
        if (m->verdict.outcome != CAIRN_OUTCOME_NONE) {
            abort_launch(m, now);
        } else {
            resolve_transactions(m);
        }
    } else if (now - m->aborted_at > KILL_SECONDS) {
        kill_launch(m);
    }
    advance_shutdown(m, now);
    cairn_filter_poll(&m->filter, now);
    if (m->progress != NULL) {
        cairn_progress_display_update(m->progress, &m->evidence.ranks, now);
    }
}

/* ---------------------------------------------------------------- the loop */

/* Returns the number of bytes, which is 0 if there are none now. Closes the pipe at its end. */
static size_t read_pipe(int *pipe, char data[CHUNK_BYTES])
{
    const ssize_t bytes = *pipe < 0 ? -1 : read(*pipe, data, CHUNK_BYTES);

    if (bytes == 0) {
        cairn_close(pipe);
    }
    return bytes > 0 ? (size_t)bytes : 0;
}

/* A full disk, or `cairn run ... | head`: this launch is in vain, and so is another. */
static void fail_output(cairn_monitor *m, const cairn_error *error, double now)
{
    m->output_has_failed = true;
    m->verdict = cairn_verdict_failed(CAIRN_EXIT_IO, "%s", error->text);
    abort_launch(m, now);
}

static void pass_output(cairn_monitor *m, double now)
{
    cairn_output *const output = m->evidence.plan->output;
    char data[CHUNK_BYTES];
    cairn_error error;
    size_t bytes;

    while ((bytes = read_pipe(&m->launch->err, data)) > 0) {
        cairn_filter_feed(&m->filter, data, bytes, now);
    }
    while ((bytes = read_pipe(&m->launch->out, data)) > 0) {
        if (output != NULL) {
            cairn_output_take_notices(output, data, bytes);
        } else if (!m->output_has_failed && !cairn_console_write_out(m->console, data, bytes)) {
            (void)cairn_fail(&error, CAIRN_E_IO, "standard output: %s", strerror(errno));
            fail_output(m, &error, now);
        }
    }
}

/* Reaps orphaned ranks and helpers too. */
static void reap_children(cairn_monitor *m)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid == m->launch->pid) {
            m->has_ended = true;
            m->evidence.wait_status = status;
        } else if (pid == m->transaction_resolver) {
            m->transaction_resolver = 0;
        }
    }
}

/* Waits for output or a signal, at most until the deadline, and handles it. */
static void handle_events(cairn_monitor *m, double deadline)
{
    cairn_output *const output = m->evidence.plan->output;
    const bool has_output =
        output != NULL && !m->output_has_failed && cairn_output_is_pending(output, cairn_monotonic());
    struct pollfd fds[] = {{.fd = m->control->signals, .events = POLLIN},
                           {.fd = m->launch->err, .events = POLLIN},
                           {.fd = m->launch->out, .events = POLLIN},
                           {.fd = has_output ? m->console->out : -1, .events = POLLOUT}};
    cairn_error error;

    (void)poll(fds, sizeof fds / sizeof fds[0], cairn_ms_until(deadline));
    const double now = cairn_monotonic();
    if (fds[1].revents != 0 || fds[2].revents != 0) {
        pass_output(m, now);
    }
    if (fds[3].revents != 0 && cairn_output_show(output, now, &error) != CAIRN_OK) {
        fail_output(m, &error, now);
    }
    if (fds[0].revents != 0) {
        if (cairn_control_read_signals(m->control, now)) {
            announce_shutdown(m);
        }
        reap_children(m);
    }
}

/* Reads the output that is left. A rank that has outlived the launcher may keep the pipes open, so
 * there is a timeout. The daemons of other hosts report the ends of their ranks through connections
 * of their own, which may lag behind the launcher. */
static void drain(cairn_monitor *m)
{
    const double ended = cairn_monotonic();

    cairn_ranks_update(&m->evidence.ranks, m->requests.dir);
    while (m->launch->err >= 0 || m->launch->out >= 0) {
        handle_events(m, cairn_monotonic() + CAIRN_TICK_SECONDS / 4);
        const bool awaits_report = m->aborted_at <= 0 && cairn_evidence_pending_wrapper(&m->evidence) >= 0;
        if (cairn_monotonic() - ended >= (awaits_report ? REPORT_SECONDS : DRAIN_SECONDS)) {
            break;
        }
    }
    cairn_filter_finish(&m->filter);
    cairn_ranks_update(&m->evidence.ranks, m->requests.dir);
    cairn_console_erase_bar(m->console);
}

cairn_verdict cairn_monitor_watch(cairn_monitor *monitor, cairn_launch *launch)
{
    double next_tick = launch->started + CAIRN_TICK_SECONDS;

    monitor->launch = launch;
    monitor->evidence.launcher = launch->pid;
    monitor->evidence.started = launch->started;
    while (!monitor->has_ended) {
        handle_events(monitor, next_tick);
        const double now = cairn_monotonic();
        if (now >= next_tick && !monitor->has_ended) {
            tick(monitor, now);
            next_tick = now + CAIRN_TICK_SECONDS;
        }
        if (monitor->control->shutdown.phase == CAIRN_SHUTDOWN_FORCED) {
            abort_launch(monitor, now);
        }
    }
    drain(monitor);

    const cairn_launch_plan *const plan = monitor->evidence.plan;
    cairn_ending ending;
    if (plan->options->transparent && cairn_ending_read(plan->options->dir, plan->number, &ending)) {
        cairn_verdict verdict = cairn_verdict_failed(ending.status, "%s", ending.text);

        verdict.outcome = CAIRN_OUTCOME_ENDED;
        verdict.is_own = ending.is_own;
        return ending.status == 0 ? CAIRN_VERDICT(DONE) : verdict;
    }
    const cairn_outcome outcome = monitor->verdict.outcome;
    return outcome == CAIRN_OUTCOME_NONE || outcome == CAIRN_OUTCOME_LINGERING ? cairn_judge(&monitor->evidence)
                                                                               : monitor->verdict;
}
