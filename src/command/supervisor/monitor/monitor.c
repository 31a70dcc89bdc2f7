#include "command/supervisor/monitor/monitor.h"

#include "command/supervisor/input_files/outputs.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/filter.h"
#include "command/supervisor/launcher/hydra/messages.h"
#include "command/supervisor/launcher/preload.h"
#include "command/supervisor/modules.h"
#include "command/supervisor/monitor/background.h"
#include "command/supervisor/monitor/deadlock.h"
#include "command/supervisor/monitor/failures.h"
#include "command/supervisor/monitor/hydra_watch.h"
#include "command/supervisor/monitor/input.h"
#include "command/supervisor/monitor/judge.h"
#include "command/supervisor/monitor/launch_events.h"
#include "command/supervisor/monitor/lookout.h"
#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/monitor/shutdown.h"
#include "command/supervisor/monitor/stall.h"
#include "command/supervisor/monitor/startup.h"
#include "command/supervisor/monitor/waits.h"
#include "command/supervisor/output.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/restart/crashes.h"
#include "command/supervisor/stdin/further.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/steps/signals.h"
#include "command/supervisor/steps/standin.h"
#include "command/supervisor/substitute.h"
#include "command/supervisor/terminal/relay.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/memory_kill.h"
#include "foundation/rundir/steps/ties.h"

#include <errno.h>
#include <math.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KILL_SECONDS   2.0   /* from asking the launcher to end until SIGKILL */
#define DRAIN_SECONDS  0.5   /* for the last output, after the launcher has ended */
#define REPORT_SECONDS 10.0  /* the same while the end of a wrapper has not been reported */
#define SCRIPT_SECONDS 10.0  /* until a script whose ranks do not join counts as computing */
#define GUARD_SECONDS  3.0   /* between two reads of its refusal */
#define SIGNAL_SECONDS 10.0  /* for the companions to end a step, before it is killed */
#define RUNG_SECONDS   0.002 /* from a tick until the next one that a ring brings about, */
#define RUNG_FACTOR    3     /* and at least this many times the tick's duration */
#define CHUNK_BYTES    65536

struct cairn_monitor {
    cairn_monitor_control *control;
    cairn_console *console;
    cairn_progress_display *progress;
    cairn_launch *launch;

    cairn_lookout lookout;
    cairn_evidence evidence;
    cairn_filter filter;
    cairn_requests requests;
    cairn_startup_watch startup;
    cairn_failure_watch failures;
    cairn_hydra_watch hydra;
    cairn_crash_watch crashes;
    cairn_hangup_watch hangup;
    cairn_stall_watch stall;
    cairn_long_wait for_launcher;
    cairn_launch_events_watch history;
    cairn_deadlock_watch *deadlock; /* with --watch, for ranks that record their waits; or NULL */
    cairn_waits_watch *waits;       /* for transparent programs; or NULL */

    bool has_ended;        /* the launcher has */
    double aborted_at;     /* when the launcher was asked to end; 0: it was not */
    cairn_verdict verdict; /* for which it was */
    cairn_look for_guard;
    int ending_signal; /* by which the script ends this step; 0: none */
    double signalled_at;
    uint64_t memory_kills; /* on this host, before the launch */
    bool output_has_failed, input_has_failed, has_warned_of_watch, has_warned_of_locking;
    pid_t module_child; /* 0: none is running */
};

/* Returns false if there is no memory. A script has no waits, and each of its steps has a monitor. */
static bool watch_waits(cairn_monitor *m, const cairn_run_options *options)
{
    if (options->kind.saves_processes) {
        return options->kind.is_script || (m->waits = cairn_waits_watch_new(&m->evidence, &m->requests)) != NULL;
    }
    return options->watch == NULL || (m->deadlock = cairn_deadlock_watch_new(&m->evidence, &m->requests)) != NULL;
}

cairn_monitor *cairn_monitor_new(const cairn_launch_plan *plan, uint64_t newest_snapshot,
                                 cairn_monitor_control *control, cairn_progress_display *progress)
{
    const cairn_run_options *const options = plan->options;
    cairn_monitor *const m = calloc(1, sizeof *m);

    if (m == NULL) {
        return NULL;
    }
    m->control = control;
    m->lookout = cairn_lookout_open(options);
    m->console = control->console;
    m->console->record.is_of_step = options->kind.is_step;
    m->console->leave_terminal = options->kind.is_script ? cairn_background_leave_terminal : NULL;
    m->progress = progress;
    m->progress->is_unmodified = plan->program->kind == CAIRN_PROGRAM_UNMODIFIED;
    m->history = (cairn_launch_events_watch){.log = &m->console->record, .snapshot = newest_snapshot};
    m->evidence.plan = plan;
    m->evidence.shutdown = &control->shutdown;
    m->filter.console = m->console;
    m->filter.report = &m->evidence.report;
    m->requests = (cairn_requests){.dir = options->dir, .console = m->console, .sent.launch = plan->number};
    if (!cairn_ranks_init(&m->evidence.ranks, plan->number, options->ranks, newest_snapshot, options->hang_timeout) ||
        !cairn_report_init(&m->evidence.report, cairn_plan_ranks(plan), options->launcher->tasks_are_ranks) ||
        !watch_waits(m, options)) {
        cairn_monitor_free(m);
        return NULL;
    }
    m->evidence.report.is_mpich = cairn_carrier.is_mpich;
    beat_file_prepare(options->dir);
    cairn_ranks_listen(&m->evidence.ranks, options->dir, plan->run_id);
    cairn_memory_kill_ignore(options->dir);
    m->memory_kills = cairn_memory_kills_read("").count;
    (void)cairn_requests_send(&m->requests, CAIRN_REQUEST_NOTHING);
    return m;
}

void cairn_monitor_free(cairn_monitor *monitor)
{
    if (monitor != NULL) {
        cairn_deadlock_watch_free(monitor->deadlock);
        cairn_waits_watch_free(monitor->waits);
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
    return monitor->waits != NULL ? cairn_waits_deadlock(monitor->waits) : cairn_deadlock_found(monitor->deadlock);
}

/* ---------------------------------------------------------------- ending the launch */

/* The launcher is asked first, because it reaches the other hosts. */
static void abort_launch(cairn_monitor *m, double now, const char *why)
{
    if (m->aborted_at <= 0 && !m->has_ended) {
        CAIRN_DEBUG(DEBUG_LAUNCH, "ending the launcher (process %d) by signal %d: %s", (int)m->launch->pid,
                    m->launch->end_signal, why[0] != '\0' ? why : "it has outlived its ranks");
        m->aborted_at = now;
        cairn_report_confirm_daemons(&m->evidence.report);
        (void)kill(m->launch->pid, m->launch->end_signal);
        (void)kill(m->launch->pid, SIGCONT);
    }
}

static void kill_launch(const cairn_monitor *m)
{
    (void)kill(-m->launch->pid, SIGKILL);
    (void)kill(m->launch->pid, SIGKILL);
    cairn_processes_kill(cairn_run_key_of(m->evidence.plan));
}

/* ---------------------------------------------------------------- requests from outside */

static void announce_shutdown(cairn_monitor *m)
{
    cairn_shutdown_announce(m->control, &m->evidence);
    m->lookout.has_rung = true; /* the request need not wait for the next tick */
}

/* An unmodified program has no snapshots, so it gets SIGUSR1 as it would without Cairn. */
static void forward_sigusr1(const cairn_monitor *m)
{
    const cairn_launch_plan *const plan = m->evidence.plan;

    if (cairn_processes_ranks_catch(cairn_run_key_of(plan), SIGUSR1)) {
        (void)kill(m->launch->pid, SIGUSR1);
    } else {
        cairn_console_print(m->console, CAIRN_NOTE,
                            "SIGUSR1: %s has no snapshots; to signal its ranks, send the signal to %s (pid %d)",
                            plan->program->name, plan->options->launcher->name, (int)m->launch->pid);
    }
}

static bool has_requests(const cairn_monitor *m)
{
    return m->control->snapshot_requested || (m->requests.waiting_count > 0 && m->requests.awaited == 0) ||
           m->control->shutdown.phase == CAIRN_SHUTDOWN_REQUESTED;
}

static void forward_requests(cairn_monitor *m)
{
    const cairn_program *const program = m->evidence.plan->program;
    const cairn_ranks *const ranks = &m->evidence.ranks;
    cairn_monitor_control *const control = m->control;

    if (control->snapshot_requested && program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        control->snapshot_requested = false;
        forward_sigusr1(m);
    }
    const bool has_nothing_to_save = ranks->joined == 0 || control->options->own_restart;

    if (control->shutdown.phase == CAIRN_SHUTDOWN_REQUESTED && has_nothing_to_save) {
        cairn_shutdown_terminate(&control->shutdown, &m->evidence);
        return;
    }
    if (!has_requests(m) || !cairn_ranks_are_listening(ranks)) {
        return;
    }
    if (control->snapshot_requested) {
        control->snapshot_requested = false;
        (void)cairn_requests_send(&m->requests, CAIRN_REQUEST_SNAPSHOT);
    }
    if (control->shutdown.phase == CAIRN_SHUTDOWN_REQUESTED &&
        !cairn_shutdown_awaits_steps(control, cairn_monotonic())) {
        cairn_shutdown_send(&control->shutdown, &m->evidence, &m->requests);
    }
}

/* ---------------------------------------------------------------- a tick */

static cairn_verdict check_failures(cairn_monitor *m, double now)
{
    const cairn_verdict verdict = cairn_startup_check(&m->startup, &m->evidence, now);

    return verdict.outcome != CAIRN_OUTCOME_NONE ? verdict
                                                 : cairn_failures_check(&m->failures, &m->evidence, m->console, now);
}

static cairn_verdict check_hang(cairn_monitor *m, double now)
{
    return cairn_stall_check_hang(&m->stall, &m->evidence, m->console, now);
}

/* A verdict must hold with the current heartbeats of all hosts, which a tick does not read. */
static cairn_verdict confirmed(cairn_monitor *m, cairn_verdict (*check)(cairn_monitor *, double), double now)
{
    if (check(m, now).outcome == CAIRN_OUTCOME_NONE) {
        return CAIRN_VERDICT(NONE);
    }
    cairn_ranks_read_all(&m->evidence.ranks, m->requests.dir, now);
    return check(m, now);
}

/* A script may ignore the refusal, and exit with 0. */
static cairn_verdict check_other_mpi(cairn_monitor *m, bool is_final)
{
    const cairn_launch_plan *const plan = m->evidence.plan;
    cairn_report *const report = &m->evidence.report;

    if (plan->program->has_guard && report->other_mpi[0] == '\0' &&
        (is_final || cairn_look_is_due(&m->for_guard, GUARD_SECONDS))) {
        cairn_guard_read(plan->options->dir, report->other_mpi, sizeof report->other_mpi);
    }
    cairn_verdict verdict = cairn_verdict_failed(CAIRN_EXIT_USAGE, "%s", report->other_mpi);

    verdict.outcome = verdict.text[0] != '\0' ? CAIRN_OUTCOME_ENDED : CAIRN_OUTCOME_NONE;
    return verdict;
}

static cairn_verdict run_watchdogs(cairn_monitor *m, double now)
{
    cairn_evidence *const evidence = &m->evidence;
    cairn_verdict verdict = check_other_mpi(m, false);

    if (verdict.outcome == CAIRN_OUTCOME_NONE && evidence->plan->traits->rank_program[0] != '\0') {
        verdict = cairn_hydra_watch_check(&m->hydra, evidence, now);
    }
    verdict = verdict.outcome != CAIRN_OUTCOME_NONE ? verdict : cairn_crashes_check(&m->crashes, evidence);
    verdict = verdict.outcome != CAIRN_OUTCOME_NONE ? verdict : confirmed(m, check_failures, now);
    /* Ranks that wait for a dead one are about to hear of its failure. */
    const bool is_undisturbed = m->failures.since <= 0 && evidence->shutdown->phase == CAIRN_SHUTDOWN_NONE;

    if (verdict.outcome == CAIRN_OUTCOME_NONE && m->waits != NULL && is_undisturbed) {
        verdict = cairn_waits_check(m->waits, now);
    }
    if (verdict.outcome == CAIRN_OUTCOME_NONE && m->deadlock != NULL) {
        if (is_undisturbed) {
            verdict = cairn_deadlock_check(m->deadlock, now);
            if (cairn_deadlock_is_saving(m->deadlock)) {
                evidence->ranks.active_at = now; /* this is not a hang */
            }
        }
        cairn_stall_check_livelock(&m->stall, &evidence->ranks, m->console, now);
    }
    return verdict.outcome != CAIRN_OUTCOME_NONE ? verdict : confirmed(m, check_hang, now);
}

/* One child at a time does such work. The next look retries a failed start. */
static void maintain_modules(cairn_monitor *m)
{
    for (const cairn_command_module *const *module = cairn_command_modules; *module != NULL; module++) {
        if ((*module)->maintain != NULL && m->module_child == 0) {
            (*module)->maintain(m->requests.dir, &m->module_child);
        }
    }
}

/* Unless failures are tolerated, the launcher ends the job when a rank on another host fails. */
static cairn_ranks_interest interest_in_ranks(const cairn_monitor *m)
{
    const bool tolerates_failures = cairn_run_tolerates_failures(m->evidence.plan->options);

    if (tolerates_failures && m->failures.since > 0) { /* a replacement may begin on any host */
        return CAIRN_RANKS_ALL;
    }
    return tolerates_failures || has_requests(m) ? CAIRN_RANKS_IF_AMISS : CAIRN_RANKS_SUMMARY;
}

static void warn_if_unwatched(cairn_monitor *m, bool is_due)
{
    const cairn_launch_plan *const plan = m->evidence.plan;

    if (is_due && !m->has_warned_of_watch && m->deadlock != NULL && plan->program->kind == CAIRN_PROGRAM_UNKNOWN &&
        m->evidence.ranks.joined == 0) {
        m->has_warned_of_watch = true;
        cairn_console_print(m->console, CAIRN_WARNING,
                            "--watch has seen no rank: if %s starts an MPI program that does not link Cairn, "
                            "leave out --named-state and --resume-with",
                            plan->program->name);
    }
}

static bool is_out_of_time(cairn_monitor *m, double now)
{
    return m->history.is_computing &&
           cairn_monitor_control_check_time(m->control, &m->evidence.ranks.published.history, now);
}

/* Ranks that compute end the step themselves, and sync its files. */
static void pass_signals(cairn_monitor *m, double now)
{
    if (m->lookout.has_news) {
        cairn_standin_tell(m->evidence.plan->options->step, CAIRN_NEWS_OF_STEP);
    }
    if (m->ending_signal == 0 && m->lookout.has_news) {
        m->ending_signal = cairn_step_pass_signals(m->requests.dir, 0);
        m->signalled_at = now;
    }
    if (m->ending_signal != 0 && (m->evidence.ranks.joined == 0 || now - m->signalled_at > SIGNAL_SECONDS)) {
        abort_launch(m, now, "the script has sent it a signal");
    }
}

/* The script may have ended a tied step because that had failed already. */
static bool may_have_caused_signal(const cairn_monitor *m, const cairn_verdict *verdict)
{
    const bool was_aborted = m->evidence.ranks.joined == 0 || cairn_monotonic() - m->signalled_at > SIGNAL_SECONDS;

    return verdict->outcome != CAIRN_OUTCOME_ENDED && !was_aborted && cairn_tie_read(m->requests.dir) != 0;
}

/* Companions join at once, and exit with their programs. Other ranks may work for any time before
 * they join and after they finish. */
static void report_slow_launcher(cairn_monitor *m)
{
    const cairn_run_options *const options = m->evidence.plan->options;
    const cairn_ranks *const ranks = &m->evidence.ranks;
    const bool is_starting = ranks->joined < ranks->count && !m->history.is_computing;

    if (options->kind.saves_processes && (is_starting || ranks->ended >= ranks->count)) {
        cairn_long_wait_tick(&m->for_launcher, options->launcher->name, m->launch->pid,
                             is_starting ? "to start the ranks" : "to exit after its ranks");
    } else {
        cairn_long_wait_end(&m->for_launcher);
    }
}

static void tick(cairn_monitor *m, double now)
{
    const cairn_lookout *const lookout = &m->lookout;
    const cairn_input_stream *const input = m->evidence.plan->input->stream;

    if (input != NULL) {
        m->lookout.input = input->copy.bytes + input->copy.is_complete;
    }
    cairn_lookout_tick(&m->lookout, cairn_ranks_is_root_here(&m->evidence.ranks, now), now);
    (void)cairn_substitute_review(m->console, lookout->has_far_news);
    cairn_ranks_follow(&m->evidence.ranks, m->requests.dir, interest_in_ranks(m), lookout->has_news || has_requests(m),
                       now);
    cairn_launch_events_update(&m->history, &m->evidence, false);
    if (cairn_monitor_control_poll(m->control, lookout->checks_unasked, now) || is_out_of_time(m, now) ||
        cairn_monitor_control_check_idleness(m->control, now)) {
        announce_shutdown(m);
    }
    if (cairn_background_obey_hangup(&m->hangup, m->control, &m->evidence, now)) {
        announce_shutdown(m);
    }
    forward_requests(m);
    if (lookout->has_far_news || lookout->is_round) {
        cairn_steps_ring(m->control->steps, lookout->has_far_news);
    }
    cairn_steps_serve(m->control->steps, lookout->checks_unasked);
    cairn_requests_serve(&m->requests, &m->evidence, m->history.snapshot, lookout->has_news);
    if (m->evidence.plan->options->kind.is_step) {
        pass_signals(m, now);
    }
    beat_line_reply(&m->evidence.ranks.line); /* only now, so that the root finds what this tick has written */
    if (m->aborted_at <= 0) {
        m->verdict = run_watchdogs(m, now);
        if (m->verdict.outcome != CAIRN_OUTCOME_NONE) {
            abort_launch(m, now, m->verdict.text);
        } else if (lookout->checks_unasked) {
            maintain_modules(m);
        }
    } else if (now - m->aborted_at > KILL_SECONDS) {
        CAIRN_DEBUG(DEBUG_LAUNCH, "killing the launch: the launcher is still there after %.1f s", now - m->aborted_at);
        kill_launch(m);
    }
    report_slow_launcher(m);
    cairn_filter_poll(&m->filter, now);
    if (m->evidence.plan->program->kind == CAIRN_PROGRAM_UNKNOWN) { /* a script need not run a job of Cairn's */
        m->progress->is_unmodified = m->evidence.ranks.joined == 0 && now - m->launch->started > SCRIPT_SECONDS;
        warn_if_unwatched(m, m->progress->is_unmodified);
    }
    cairn_progress_assess(m->progress, &m->evidence, false);
    cairn_progress_display_update(m->progress, &m->evidence.ranks, now);
    cairn_shutdown_review(m->control, &m->evidence, &m->requests, m->progress, now);
    cairn_shutdown_advance(&m->control->shutdown, &m->evidence, now);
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

/* Reaps orphaned ranks and helpers too. */
static void reap_children(cairn_monitor *m)
{
    int status;

    for (pid_t pid; (pid = cairn_monitor_control_reap(m->control, &status)) > 0;) {
        if (pid == m->launch->pid) {
            m->has_ended = true;
            m->evidence.wait_status = status;
            m->control->suspension.launcher = 0;
            cairn_steps_set_script(m->control->steps, 0);
        } else if (pid == m->module_child) {
            m->module_child = 0;
        }
    }
}

/* A full disk, or `cairn run ... | head`: this launch is in vain, and so is another. But Ctrl-C also
 * ends the reader of a pipe, and a terminal may be gone before its SIGHUP arrives. Such a stop keeps
 * its last snapshot. */
static void fail_output(cairn_monitor *m, const cairn_error *error, double now)
{
    m->output_has_failed = true;
    if (cairn_console_has_hung_up(m->console)) {
        (void)kill(getpid(), SIGUSR2);
    }
    if (cairn_monitor_control_read_signals(m->control, now)) {
        announce_shutdown(m);
    }
    reap_children(m);
    if (m->control->shutdown.phase == CAIRN_SHUTDOWN_NONE && cairn_output_break_pipe(m->evidence.plan->output)) {
        m->output_has_failed = false;
        return;
    }
    if (m->control->shutdown.phase != CAIRN_SHUTDOWN_NONE &&
        (!cairn_output_fd_is_file(m->console->out) || cairn_output_has_lost_reader(m->evidence.plan->output))) {
        cairn_console_print(m->console, m->evidence.plan->output != NULL ? CAIRN_NOTE : CAIRN_WARNING,
                            "%s; what the job prints until it has stopped is not shown", error->text);
        return;
    }
    m->verdict = cairn_verdict_failed(CAIRN_EXIT_IO, "%s", error->text);
    m->verdict.is_of_output = true;
    abort_launch(m, now, m->verdict.text);
}

/* The input is not the run's, or its copy is damaged or cannot be written. Rank 0 must not find the
 * end of its input instead, so it is left waiting. */
static void pass_input(cairn_monitor *m, const struct pollfd fds[static CAIRN_INPUT_FDS], double now)
{
    cairn_error error;

    if (!m->input_has_failed &&
        cairn_further_serve(m->evidence.plan->input, fds,
                            m->control->shutdown.by_signal || m->control->doubtful_signal != 0, &error) != CAIRN_OK) {
        m->input_has_failed = true;
        m->verdict = cairn_verdict_on_input(&error);
        abort_launch(m, now, m->verdict.text);
    }
}

static void pass_output(cairn_monitor *m, double now)
{
    cairn_job_output *const output = m->evidence.plan->output;
    char data[CHUNK_BYTES];
    cairn_error error;
    size_t bytes;

    while ((bytes = read_pipe(&m->launch->err, data)) > 0) {
        cairn_filter_feed(&m->filter, data, bytes, now);
    }
    /* The filter hides UCX's own message. */
    if (m->evidence.report.lock_failures > 0 && !m->has_warned_of_locking) {
        m->has_warned_of_locking = true;
        cairn_console_print(m->console, CAIRN_WARNING,
                            "UCX cannot register memory for RDMA, so the job may fail or use a "
                            "slower network: `ulimit -l` should be unlimited on all hosts");
    }
    while ((bytes = read_pipe(&m->launch->out, data)) > 0) {
        bytes = cairn_filter_output(&m->filter, data, bytes);
        if (output != NULL) {
            cairn_output_take_notices(output, data, bytes);
        } else if (bytes > 0 && !m->output_has_failed && !cairn_console_write_out(m->console, data, bytes)) {
            (void)cairn_fail(&error, CAIRN_E_IO, "standard output: %s", strerror(errno));
            fail_output(m, &error, now);
        }
    }
}

static void follow_script(cairn_monitor *m, double now)
{
    cairn_error error;

    if (m->aborted_at <= 0 &&
        cairn_background_follow(m->control, m->evidence.plan, m->lookout.has_news, &error) != CAIRN_OK) {
        fail_output(m, &error, now);
    }
}

/* No timeout counts the time for which the job was suspended. */
static void discount_suspension(cairn_monitor *m)
{
    double *const times[] = {
        &m->evidence.ranks.active_at, &m->evidence.started,        &m->failures.since, &m->hydra.over_since,
        &m->stall.changed_at,         &m->startup.abnormal_end_at, &m->aborted_at,     &m->signalled_at,
        &m->for_launcher.since};

    for (size_t i = 0; i < CAIRN_COUNT_OF(times); i++) {
        *times[i] += *times[i] > 0 ? m->control->suspension.seconds : 0;
    }
    m->control->suspension.seconds = 0;
}

/* Waits for input, output, a ring or a signal, at most until the deadline, and handles it. */
static void handle_events(cairn_monitor *m, double deadline)
{
    cairn_job_output *const output = m->evidence.plan->output;
    struct pollfd fds[6 + CAIRN_OUTPUT_STREAMS + CAIRN_INPUT_FDS] = {{.fd = m->control->signals, .events = POLLIN},
                                                                     {.fd = m->launch->err, .events = POLLIN},
                                                                     {.fd = m->launch->out, .events = POLLIN},
                                                                     cairn_steps_poll(m->control->steps)};
    struct pollfd *const input = &fds[4 + CAIRN_OUTPUT_STREAMS];
    struct pollfd *const bell = &input[CAIRN_INPUT_FDS];
    const double input_due = cairn_further_watch(m->input_has_failed ? NULL : m->evidence.plan->input, input);
    cairn_error error;

    *bell = (struct pollfd){.fd = m->lookout.bell, .events = POLLIN};
    bell[1] = (struct pollfd){.fd = cairn_terminal_descriptor(), .events = POLLIN};
    (void)cairn_output_watch(m->output_has_failed ? NULL : output, cairn_monotonic(), &fds[4]);
    (void)poll(fds, sizeof fds / sizeof fds[0], cairn_ms_until(fmin(deadline, input_due)));
    cairn_terminal_serve();
    cairn_output_tend(output);
    const double now = cairn_monotonic();
    if (fds[1].revents != 0 || fds[2].revents != 0) {
        pass_output(m, now);
    }
    if ((fds[4].revents | fds[5].revents) != 0 && cairn_output_show(output, now, &error) != CAIRN_OK) {
        fail_output(m, &error, now);
    }
    if (fds[0].revents != 0) {
        if (cairn_monitor_control_read_signals(m->control, now)) {
            announce_shutdown(m);
        }
        reap_children(m);
    }
    pass_input(m, input, now);
    if (fds[3].revents != 0) {
        cairn_steps_serve(m->control->steps, false);
    }
    if (bell->revents != 0) {
        cairn_lookout_listen(&m->lookout);
    }
    if (m->evidence.plan->options->kind.is_step) {
        cairn_standin_tell_of_output(m->evidence.plan->options->step);
    }
}

/* Reads the output that is left. A rank that has outlived the launcher may keep the pipes open, so
 * there is a timeout. The daemons of other hosts report the ends of their ranks through connections
 * of their own, which may lag behind the launcher. */
static void drain(cairn_monitor *m)
{
    if (cairn_run_tolerates_failures(m->evidence.plan->options)) { /* for the wrappers */
        cairn_ranks_read_all(&m->evidence.ranks, m->requests.dir, cairn_monotonic());
    }
    const double ended = cairn_monotonic();

    while (m->launch->err >= 0 || m->launch->out >= 0) {
        handle_events(m, cairn_monotonic() + CAIRN_TICK_SECONDS / 4);
        const bool awaits_report = m->aborted_at <= 0 && cairn_evidence_pending_wrapper(&m->evidence) >= 0;
        if (cairn_monotonic() - ended >= (awaits_report ? REPORT_SECONDS : DRAIN_SECONDS)) {
            break;
        }
    }
    cairn_filter_finish(&m->filter);
    cairn_ranks_read_all(&m->evidence.ranks, m->requests.dir, cairn_monotonic());
    cairn_launch_events_update(&m->history, &m->evidence, true);
    m->control->shutdown.is_saved = m->evidence.ranks.published.history.stop_snapshot > 0;
    cairn_progress_assess(m->progress, &m->evidence, true);
    cairn_progress_record(m->progress, &m->evidence.ranks, cairn_monotonic());
    cairn_console_erase_bar(m->console);
}

static bool read_ending(const cairn_launch_plan *plan, cairn_ending *ending)
{
    if (plan->program->notes_opens && cairn_outputs_read_refusal(plan->options->dir, plan->run_id, ending)) {
        return true;
    }
    return plan->output != NULL && cairn_ending_read(plan->options->dir, plan->number, ending);
}

static cairn_verdict final_verdict(cairn_monitor *monitor)
{
    const cairn_launch_plan *const plan = monitor->evidence.plan;
    const cairn_verdict refusal = check_other_mpi(monitor, true);
    cairn_ending ending;

    if (refusal.outcome != CAIRN_OUTCOME_NONE) {
        return refusal;
    }
    if (monitor->input_has_failed) {
        return monitor->verdict;
    }
    if (read_ending(plan, &ending)) {
        cairn_verdict verdict = cairn_verdict_failed(ending.status, "%s", ending.text);

        verdict.outcome = CAIRN_OUTCOME_ENDED;
        verdict.is_own = ending.is_own;
        return ending.status == 0 ? CAIRN_VERDICT(DONE) : verdict;
    }
    const cairn_outcome outcome = monitor->verdict.outcome;
    return outcome == CAIRN_OUTCOME_NONE || outcome == CAIRN_OUTCOME_LINGERING ? cairn_judge(&monitor->evidence)
                                                                               : monitor->verdict;
}

/* A rank may have reported the kill already. The verdict names it too, for `cairn status`. */
static void report_memory_kill(cairn_monitor *monitor, cairn_verdict *verdict)
{
    const char *const dir = monitor->requests.dir;
    const char *const run = monitor->evidence.plan->run_id;
    char text[CAIRN_MEMORY_KILL_BYTES] = "";

    if (!cairn_memory_kill_claim(dir, run, text) && monitor->evidence.report.memory_kill) {
        cairn_memory_kill_adopt(dir, run, text);
    }
    if (text[0] != '\0') {
        cairn_console_print(monitor->console, CAIRN_NOTE, "%s", text);
    }
    if (verdict->outcome == CAIRN_OUTCOME_RESTART &&
        (text[0] != '\0' || cairn_memory_kills_read("").count > monitor->memory_kills)) {
        (void)cairn_text_append(verdict->text, sizeof verdict->text, ", after the job ran out of memory");
    }
}

cairn_verdict cairn_monitor_watch(cairn_monitor *monitor, cairn_launch *launch)
{
    double next_tick = launch->started + CAIRN_TICK_SECONDS;
    double rested_at = launch->started;

    monitor->launch = launch;
    monitor->evidence.launcher = launch->pid;
    monitor->evidence.started = launch->started;
    monitor->control->suspension.launcher = launch->pid;
    monitor->control->suspension.seconds = 0;
    monitor->control->suspension.is_local = monitor->evidence.plan->traits->is_local;
    cairn_steps_set_script(monitor->control->steps, launch->pid);
    while (!monitor->has_ended) {
        next_tick = monitor->lookout.has_rung ? fmin(next_tick, rested_at) : next_tick;
        handle_events(monitor, next_tick);
        discount_suspension(monitor);
        const double now = cairn_monotonic();
        if (now >= next_tick && !monitor->has_ended) {
            tick(monitor, now);
            follow_script(monitor, now);
            cairn_output_copy_save(&monitor->console->copy, now);
            next_tick = now + CAIRN_TICK_SECONDS;
            rested_at = now + fmax(RUNG_SECONDS, (1 + RUNG_FACTOR) * (cairn_monotonic() - now));
        }
        if (monitor->control->shutdown.phase == CAIRN_SHUTDOWN_FORCED) {
            abort_launch(monitor, now, "the stop is forced, or has nothing more to wait for");
        }
    }
    cairn_long_wait_end(&monitor->for_launcher);
    monitor->evidence.ended = (double)cairn_wall_ms() / 1000;
    (void)cairn_substitute_review(monitor->console, true); /* the ranks' last words may be in the substitute */
    drain(monitor);
    if (monitor->evidence.plan->options->launcher->is_the_rank) {
        cairn_report_only_rank(&monitor->evidence.report, monitor->evidence.wait_status);
    } else if (monitor->evidence.report.is_mpich) {
        monitor->evidence.wait_status =
            cairn_hydra_wait_status(&monitor->evidence.report, monitor->evidence.wait_status);
    }

    cairn_verdict verdict = final_verdict(monitor);
    if (monitor->ending_signal != 0 && verdict.outcome != CAIRN_OUTCOME_DONE &&
        !may_have_caused_signal(monitor, &verdict)) {
        verdict = cairn_step_verdict_on_signal(monitor->requests.dir, monitor->ending_signal);
    }
    cairn_verdict_end_input(monitor->evidence.plan->input, &verdict);
    report_memory_kill(monitor, &verdict);
    cairn_evidence_debug(&monitor->evidence, &verdict);
    warn_if_unwatched(monitor, verdict.outcome == CAIRN_OUTCOME_DONE);
    cairn_requests_close(&monitor->requests, &monitor->evidence, &verdict);
    return verdict;
}
