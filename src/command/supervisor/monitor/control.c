#include "command/supervisor/monitor/control.h"

#include "command/client/stop_loss.h"
#include "command/scheduler/slurm.h"
#include "command/supervisor/build_tool.h"
#include "command/supervisor/launcher/allocation_state.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/waiter.h"
#include "foundation/base/duration.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stacks_request.h"
#include "foundation/rundir/requests/stop_request.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUESTER_BYTES 128
#define GROWTH_SECONDS  1.0  /* less than this leaves a measured duration valid */
#define REPEAT_SECONDS  0.05 /* one press of Ctrl-C may arrive as two signals */
#define INSIST_SECONDS  60.0
#define ASK_SECONDS     10.0 /* between two questions of an interactive job, */
#define ASK_FACTOR      20   /* and at least this many times the duration of one */
#define QUEUED_SECONDS  2.0  /* between two looks for steps that wait */
#define HOW_TO_INSIST   "The run goes on; to stop it anyway, press Ctrl-C again within a minute"

void cairn_monitor_control_prepare(void)
{
    sigset_t held;

    (void)sigemptyset(&held);
    (void)sigaddset(&held, SIGUSR2);
    (void)sigaddset(&held, SIGRTMIN);
    (void)sigprocmask(SIG_BLOCK, &held, NULL);
}

/* A request to yield was made for this very supervisor. A request of `cairn stop` applies to a job
 * that was queued or requeued at the time: one that Slurm has restarted, or one whose batch script
 * says so with --obey-stop. Any other start is deliberate. */
bool cairn_monitor_control_forbids_start(const cairn_run_options *options, cairn_console *console)
{
    char by[REQUESTER_BYTES];
    const cairn_stop_kind kind = cairn_stop_read(options->dir, by, sizeof by);

    if (kind == CAIRN_STOP_NONE) {
        return false;
    }
    if (kind == CAIRN_STOP_FOR_GOOD && (options->obey_stop || cairn_scheduler_was_requeued())) {
        cairn_console_print(console, CAIRN_ERROR, "%s has a stop request from `cairn stop` (%s): not started",
                            options->dir, by);
        return true;
    }
    if (!cairn_stop_clear(options->dir)) {
        cairn_console_print(console, CAIRN_ERROR, "the stop request in %s cannot be removed: not started",
                            options->dir);
        return true;
    }
    if (kind == CAIRN_STOP_FOR_GOOD && !console->is_terse) {
        cairn_console_print(console, CAIRN_NOTE, "cleared an earlier stop request from `cairn stop` (%s)", by);
    }
    return false;
}

/* The grace period of a stop waits too. */
static void suspend(cairn_monitor_control *control)
{
    control->shutdown.requested_at +=
        cairn_suspend(&control->suspension, control->options->dir, control->steps, control->console);
    cairn_waiter_continue();
}

static cairn_monitor_control *control_of_handler;

/* It interrupts nothing but a write of the console, and so may call any function. */
static void suspend_in_write(int signal)
{
    const int saved = errno;

    (void)signal;
    suspend(control_of_handler);
    errno = saved;
}

static void add_unless_ignored(sigset_t *set, int signal)
{
    struct sigaction action;

    if (sigaction(signal, NULL, &action) != 0 || action.sa_handler != SIG_IGN) {
        (void)sigaddset(set, signal);
    }
}

cairn_status cairn_monitor_control_open(cairn_monitor_control *control, cairn_error *error)
{
    sigset_t handled;

    (void)sigemptyset(&handled);
    (void)sigaddset(&handled, SIGCHLD);
    (void)sigaddset(&handled, SIGINT);
    (void)sigaddset(&handled, SIGTERM);
    (void)sigaddset(&handled, SIGUSR1);
    (void)sigaddset(&handled, SIGUSR2);
    if (control->options->kind.is_step) {
        (void)sigaddset(&handled, CAIRN_STEP_FORCE);
    }
    for (int signal = 1; control->options->kind.is_script && signal < NSIG; signal++) {
        if (cairn_waiter_is_for_program(signal)) {
            (void)sigaddset(&handled, signal);
        }
    }
    add_unless_ignored(&handled, SIGHUP); /* as under nohup */
    add_unless_ignored(&handled, SIGTSTP);
    (void)signal(SIGPIPE, SIG_IGN);
    control->time_limit.read_seconds_left = cairn_allocation_seconds_left;
    /* Ranks that lose their launcher become children of the supervisor, which reaps them. */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    control->signals =
        sigprocmask(SIG_BLOCK, &handled, NULL) == 0 ? signalfd(-1, &handled, SFD_CLOEXEC | SFD_NONBLOCK) : -1;
    if (control->signals < 0) {
        return cairn_fail(error, CAIRN_E_IO, "signalfd: %s", strerror(errno));
    }
    control_of_handler = control;
    control->console->has_pause_handler =
        sigismember(&handled, SIGTSTP) == 1 &&
        sigaction(SIGTSTP, &(struct sigaction){.sa_handler = suspend_in_write, .sa_flags = SA_RESTART}, NULL) == 0;
    return CAIRN_OK;
}

void cairn_monitor_control_close(const char *dir, cairn_lock *lease)
{
    char path[CAIRN_PATH_BYTES];

    if (lease != NULL && !cairn_lock_is_lost(lease)) {
        (void)cairn_stacks_request_take(dir);
        (void)cairn_rundir_path(path, dir, RUNDIR_SNAPSHOT_REQUESTS, NULL);
        (void)rmdir(path);
    }
}

/* Nothing tells an interactive job of its allocation's end. What runs on the login node does not
 * need the allocation, and a step leaves the watching to its script's supervisor. */
static bool watches_allocation(const cairn_monitor_control *control)
{
    return !control->options->kind.is_step && slurm_is_interactive() &&
           (cairn_scheduler_getenv(SCHEDULER_THIS_HOST) != NULL || !control->suspension.is_local ||
            cairn_steps_need_allocation(control->steps));
}

static cairn_time_limit_facts facts_at(const cairn_monitor_control *control, double now)
{
    const cairn_run_options *const options = control->options;
    const cairn_run_events *const events = &control->console->record.events;
    const double measured = cairn_snapshot_seconds(events);
    const bool has_grown = control->schedule.is_estimated != 0 && control->schedule.cost > measured + GROWTH_SECONDS;

    return (cairn_time_limit_facts){.now = now,
                                    .grace = options->grace < 0 ? options->base_grace : options->grace,
                                    .is_default = options->grace < 0,
                                    .snapshot_seconds = cairn_snapshot_estimate(events, control->schedule.cost),
                                    .is_estimated = measured <= 0 || has_grown,
                                    .is_step = options->kind.is_step,
                                    .is_interactive = watches_allocation(control)};
}

/* `signal` is 0 if the request has come in another way. */
static void request_shutdown(cairn_monitor_control *control, int signal, double now)
{
    const cairn_time_limit_facts facts = facts_at(control, now);

    control->shutdown.phase = CAIRN_SHUTDOWN_REQUESTED;
    control->shutdown.requested_at = now;
    control->shutdown.grace = cairn_time_limit_grace(&control->time_limit, &facts);
    cairn_build_tool_note_stop(control->options->dir, signal);
    cairn_steps_stop(control->steps, false);
}

/* Whether a signal during a stop ends it at once. A script's run is stopped by its batch script,
 * and Slurm's own signal may follow at any time. */
static bool is_forcing(const cairn_monitor_control *control, uint32_t signal, double now)
{
    const cairn_shutdown *const shutdown = &control->shutdown;
    const bool is_expected = control->options->kind.is_part ? (shutdown->received & UINT64_C(1) << signal) == 0
                                                            : shutdown->by_time_limit && !shutdown->by_signal;

    if (control->options->kind.is_step) {
        return signal == CAIRN_STEP_FORCE;
    }
    return !is_expected && signal != SIGUSR2 && now - shutdown->requested_at > REPEAT_SECONDS;
}

static bool is_pipe(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
}

/* Ctrl-C also ends the other commands of a pipeline, without which the run cannot go on. */
static bool may_decline(const struct signalfd_siginfo *info)
{
    return info->ssi_signo == SIGINT && info->ssi_code == SI_KERNEL && !is_pipe(STDIN_FILENO) &&
           !is_pipe(STDOUT_FILENO) && !is_pipe(STDERR_FILENO);
}

/* Returns -1 unless a user has typed the command. Its messages may be going to a file. */
static int open_users_terminal(void)
{
    int terminal = open("/dev/tty", O_WRONLY | O_NONBLOCK | O_CLOEXEC);

    if (!cairn_stop_is_typed(terminal, cairn_waiter_command())) {
        cairn_close(&terminal);
    }
    return terminal;
}

static bool has_user(void)
{
    int terminal = open_users_terminal();
    const bool exists = terminal >= 0;

    cairn_close(&terminal);
    return exists || cairn_stop_is_typed(STDERR_FILENO, cairn_waiter_command());
}

/* Returns false if there is no user to tell. */
static bool ask_user(cairn_monitor_control *control, const char *loss, double now)
{
    if (cairn_stop_is_typed(STDERR_FILENO, cairn_waiter_command())) {
        cairn_console_print(control->console, CAIRN_WARNING, "%s. " HOW_TO_INSIST, loss);
        control->asked_at = now;
        return true;
    }
    int terminal = open_users_terminal();
    const bool is_told = terminal >= 0 && dprintf(terminal, "\ncairn: warning: %s. " HOW_TO_INSIST "\n", loss) > 0;

    cairn_close(&terminal);
    control->asked_at = is_told ? now : control->asked_at;
    return is_told;
}

static bool has_just_asked(const cairn_monitor_control *control, double now)
{
    return control->asked_at > 0 && now < control->asked_at + INSIST_SECONDS;
}

/* Returns whether the signal is a first Ctrl-C that would lose work, and then tells the user so. */
static bool asks_first(cairn_monitor_control *control, const struct signalfd_siginfo *info, double now)
{
    char loss[CAIRN_STOP_LOSS_BYTES];

    if (control->shutdown.phase != CAIRN_SHUTDOWN_NONE || !may_decline(info) || has_just_asked(control, now)) {
        return false;
    }
    return cairn_stop_would_lose(control->options->dir, loss) && ask_user(control, loss, now);
}

/* A step that runs stops by itself, so the script could not go on with it. */
static cairn_on_failure on_failure_of(const cairn_monitor_control *control, const struct signalfd_siginfo *info,
                                      double now)
{
    if (!may_decline(info) || cairn_steps_are_running(control->steps) || !has_user()) {
        return CAIRN_ON_FAILURE_RETRY;
    }
    return has_just_asked(control, now) ? CAIRN_ON_FAILURE_KILL : CAIRN_ON_FAILURE_ASK;
}

bool cairn_monitor_control_withdraw(cairn_monitor_control *control, const char *cause, double now)
{
    char loss[CAIRN_STOP_LOSS_BYTES];

    CAIRN_ASSERT(control->shutdown.on_failure == CAIRN_ON_FAILURE_ASK);
    cairn_stop_describe_loss(&control->console->record.events, 0, cause, loss);
    if (!control->shutdown.by_command && !ask_user(control, loss, now)) {
        return false;
    }
    CAIRN_DEBUG(DEBUG_LAUNCH, "the stop is withdrawn: %s", cause);
    cairn_event_log_add(&control->console->record, &(cairn_run_event){.kind = RUN_EVENT_WENT_ON, .text = loss});
    if (control->shutdown.by_command) { /* the command then looks for that event */
        cairn_console_print(control->console, CAIRN_WARNING, "`cairn stop` is declined, since %s", loss);
        (void)cairn_stop_clear(control->options->dir);
    }
    control->shutdown = (cairn_shutdown){.phase = CAIRN_SHUTDOWN_NONE};
    cairn_steps_go_on(control->steps);
    return true;
}

/* Returns whether that has begun a stop. */
static bool take_stop_signal(cairn_monitor_control *control, const struct signalfd_siginfo *info, double now)
{
    cairn_shutdown *const shutdown = &control->shutdown;
    const bool is_new = shutdown->phase == CAIRN_SHUTDOWN_NONE;
    const bool is_from_step = cairn_steps_has_child(control->steps, (pid_t)info->ssi_pid);

    if (is_new) {
        request_shutdown(control, (int)info->ssi_signo, now);
        shutdown->on_failure = on_failure_of(control, info, now);
        shutdown->by_time_limit = is_from_step;
        (void)snprintf(shutdown->requester, sizeof shutdown->requester, "%s",
                       is_from_step ? "a step needs the rest of the allocation for its last snapshot; " : "");
    } else if (info->ssi_signo != SIGINT || shutdown->by_command) { /* its sender cannot be asked */
        shutdown->on_failure = CAIRN_ON_FAILURE_RETRY;
    }
    if (!cairn_waiter_is_echo(info) && is_forcing(control, info->ssi_signo, now)) {
        CAIRN_DEBUG(DEBUG_LAUNCH, "that signal forces the stop, %.2f s after its request",
                    now - shutdown->requested_at);
        shutdown->phase = CAIRN_SHUTDOWN_FORCED;
        cairn_steps_stop(control->steps, true);
    }
    shutdown->by_signal = shutdown->by_signal || !is_from_step;
    shutdown->received |= UINT64_C(1) << info->ssi_signo;
    return is_new;
}

/* After the command has returned, Ctrl-C is meant for its caller, and may share a group with it. */
static bool is_doubtful(const cairn_monitor_control *control, const struct signalfd_siginfo *info)
{
    return control->options->kind.is_script &&
           (info->ssi_signo == SIGHUP ||
            (info->ssi_signo == SIGINT && info->ssi_code == SI_KERNEL && cairn_waiter_is_dismissed()));
}

/* A terminal that closes sends several signals, so none of them forces a stop. */
bool cairn_monitor_control_obey(cairn_monitor_control *control, double now)
{
    const struct signalfd_siginfo info = {.ssi_signo = (uint32_t)control->doubtful_signal,
                                          .ssi_pid = (uint32_t)getpid()};

    return control->shutdown.phase == CAIRN_SHUTDOWN_NONE && take_stop_signal(control, &info, now);
}

static bool is_for_steps(const struct signalfd_siginfo *info)
{
    return (int)info->ssi_signo == SIGRTMIN && info->ssi_code == SI_QUEUE && cairn_config_is_set(CONFIG_SUBMISSION);
}

/* The waiter stands for the program. So a signal that reaches the supervisor directly was sent to
 * the process group, and the program's own copy comes by way of the waiter. */
static void pass_to_program(const struct signalfd_siginfo *info)
{
    const uint32_t signal = info->ssi_signo;
    const uint64_t value = info->ssi_code == SI_QUEUE ? (uint32_t)info->ssi_int : 0;
    const bool is_of_kernel = info->ssi_code == SI_KERNEL;
    const bool is_of_own_write = (pid_t)info->ssi_pid == getpid();

    if (is_of_own_write || (is_of_kernel && (signal == SIGWINCH || signal == SIGXCPU))) {
        return;
    }
    if (cairn_waiter_is_echo(info) || !cairn_waiter_has_begun()) {
        (void)cairn_given_ring(CAIRN_GIVEN_SIGNAL, value << 32 | signal);
    }
    if (cairn_waiter_has_begun() ? !cairn_waiter_is_echo(info) : is_of_kernel && signal == SIGQUIT) {
        (void)cairn_given_ring(CAIRN_GIVEN_GROUP_SIGNAL, value << 32 | signal);
    }
}

bool cairn_monitor_control_read_signals(cairn_monitor_control *control, double now)
{
    struct signalfd_siginfo info;
    bool is_new = false;
    bool is_suspended = false;

    while (read(control->signals, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo != SIGCHLD) {
            CAIRN_DEBUG(DEBUG_LAUNCH, "received signal %u (%s) from process %u of user %u", info.ssi_signo,
                        strsignal((int)info.ssi_signo), info.ssi_pid, info.ssi_uid);
        }
        if (info.ssi_signo == SIGUSR1) {
            control->snapshot_requested = true;
            cairn_steps_snapshot(control->steps);
        } else if (is_for_steps(&info)) {
            cairn_steps_signal(control->steps, info.ssi_int & UINT8_MAX);
        } else if (control->options->kind.is_script && cairn_waiter_is_for_program((int)info.ssi_signo)) {
            pass_to_program(&info);
        } else if (info.ssi_signo == SIGTSTP) {
            is_suspended = true;
        } else if (is_doubtful(control, &info)) {
            control->doubtful_signal = (int)info.ssi_signo;
        } else if (info.ssi_signo != SIGCHLD && !asks_first(control, &info, now)) {
            is_new = take_stop_signal(control, &info, now) || is_new;
        }
    }
    if (is_suspended) {
        suspend(control);
    }
    return is_new;
}

bool cairn_monitor_control_poll(cairn_monitor_control *control, bool reads_file, double now)
{
    cairn_shutdown *const shutdown = &control->shutdown;
    char by[REQUESTER_BYTES];

    if (shutdown->phase != CAIRN_SHUTDOWN_NONE) {
        return false;
    }
    const cairn_steps_outcome steps = cairn_steps_get_outcome(control->steps);
    if (steps.stopper > 0) {
        request_shutdown(control, 0, now);
        shutdown->by_step = true;
        (void)snprintf(shutdown->requester, sizeof shutdown->requester, "step %" PRIu64 " %s; ", steps.stopper,
                       steps.failed > 0 ? "cannot continue" : "has stopped");
        return true;
    }
    const cairn_stop_kind kind = reads_file ? cairn_stop_read(control->options->dir, by, sizeof by) : CAIRN_STOP_NONE;
    if (kind == CAIRN_STOP_NONE) {
        return false;
    }
    request_shutdown(control, 0, now);
    shutdown->by_command = kind == CAIRN_STOP_FOR_GOOD;
    if (cairn_stop_must_save(control->options->dir) && !cairn_steps_are_running(control->steps)) {
        shutdown->on_failure = CAIRN_ON_FAILURE_ASK;
    }
    (void)snprintf(shutdown->requester, sizeof shutdown->requester, "%s (%s); ",
                   shutdown->by_command ? "stop requested by `cairn stop`" : "another `cairn run` is taking over", by);
    return true;
}

static void warn_of_grace(const cairn_monitor_control *control, double snapshot_seconds)
{
    char took[CAIRN_DURATION_BYTES];

    cairn_console_print(control->console, CAIRN_WARNING,
                        "a snapshot has taken %s, so the last one may not fit into the grace period of %g s; "
                        "give --grace %.0f%s",
                        cairn_format_duration(took, snapshot_seconds), control->options->grace,
                        cairn_time_limit_advice(snapshot_seconds),
                        isfinite(control->time_limit.end) ? ". Before the time limit it will begin early enough" : "");
}

static void warn_of_unknown_end(cairn_monitor_control *control)
{
    const cairn_scheduler *const system = cairn_scheduler_current();

    if (control->has_warned_of_end || control->options->kind.is_step || system->kill_wait > 0 ||
        !isinf(control->time_limit.end) || cairn_allocation_end_was_reported()) {
        return;
    }
    control->has_warned_of_end = true;
    cairn_console_print(control->console, CAIRN_WARNING,
                        "%s does not tell when this job ends, so there may be no last snapshot before its time "
                        "limit. Set %s to that time",
                        system->name, cairn_config_name(CONFIG_END_TIME));
}

bool cairn_monitor_control_check_time(cairn_monitor_control *control, const launch_history *history, double now)
{
    cairn_shutdown *const shutdown = &control->shutdown;

    control->schedule = history->schedule;
    cairn_time_limit_facts facts = facts_at(control, now);
    char times[2][CAIRN_DURATION_BYTES];

    facts.is_periodic = history->period > 0;
    switch (shutdown->phase == CAIRN_SHUTDOWN_NONE ? cairn_time_limit_check(&control->time_limit, &facts)
                                                   : CAIRN_TIME_LIMIT_WAIT) {
    case CAIRN_TIME_LIMIT_WAIT:
        warn_of_unknown_end(control);
        break;
    case CAIRN_TIME_LIMIT_WARN:
        warn_of_grace(control, facts.snapshot_seconds);
        break;
    case CAIRN_TIME_LIMIT_MEASURE:
        cairn_console_print(control->console, CAIRN_NOTE,
                            "half of the allocation is over: taking a snapshot, to measure "
                            "how early the last one must begin");
        control->snapshot_requested = true;
        break;
    case CAIRN_TIME_LIMIT_STOP:
        request_shutdown(control, 0, now);
        shutdown->by_time_limit = true;
        if (control->options->kind.is_step) {
            (void)kill(getppid(), SIGUSR2);
        }
        (void)snprintf(
            shutdown->requester, sizeof shutdown->requester, "the allocation ends in %s, and a snapshot %s %s; ",
            cairn_format_duration(times[0], fmax(control->time_limit.end - now, 0)),
            facts.is_estimated ? "may take" : "has taken", cairn_format_duration(times[1], facts.snapshot_seconds));
        return true;
    }
    return false;
}

/* A script's log omits notes, so this is a warning. */
static bool give_up(cairn_monitor_control *control, const char *why)
{
    cairn_shutdown *const shutdown = &control->shutdown;
    const bool is_new = shutdown->phase == CAIRN_SHUTDOWN_NONE;

    shutdown->idleness = why;
    if (is_new) {
        cairn_console_print(control->console, CAIRN_WARNING, "%s, so the run stops", why);
        request_shutdown(control, 0, cairn_monotonic());
    }
    return is_new;
}

static cairn_allocation_state ask_state(const cairn_run_options *options)
{
    cairn_scheduler_job job;
    const cairn_allocation_state state =
        cairn_allocation_ask_state(cairn_scheduler_this_start().id, options->allocation.nodes.count, NULL, &job);

    /* Slurm keeps a host in the allocation for a while after it has failed. */
    return state == CAIRN_ALLOCATION_WHOLE && cairn_rundir_has(options->dir, RUNDIR_LOST_HOSTS)
               ? CAIRN_ALLOCATION_SHRUNK
               : state;
}

static bool check_steps(cairn_monitor_control *control, double now)
{
    cairn_idle *const idle = &control->idle;
    const bool is_first = idle->asked == 0;

    if (control->steps == NULL || control->options->allocation.nodes.count < 2 ||
        !cairn_look_is_due(&control->for_queued, QUEUED_SECONDS) ||
        !cairn_idle_note(idle, cairn_steps_find_queued(control->steps), now)) {
        return false;
    }
    const cairn_allocation_state state = ask_state(control->options);
    const cairn_idle_action action = cairn_idle_decide(idle, state, now);

    CAIRN_DEBUG(DEBUG_STEPS, "step %" PRIu64 " and all others wait for resources, and the allocation %s", idle->queued,
                state == CAIRN_ALLOCATION_WHOLE ? "is whole" : "may have lost hosts");
    if (action == CAIRN_IDLE_ASK_ANEW) {
        cairn_console_print(control->console, is_first ? CAIRN_WARNING : CAIRN_NOTE,
                            "%s, so they start one at a time, now step %" PRIu64, idle->why, idle->queued);
        cairn_steps_ask_anew(control->steps, idle->queued);
    }
    return action == CAIRN_IDLE_GIVE_UP && give_up(control, idle->why);
}

/* After a scancel or a preemption, the ranks have until Slurm kills them for a last snapshot. */
static bool check_allocation(cairn_monitor_control *control, double now)
{
    control->ask_at = control->ask_at > 0 ? control->ask_at : now + ASK_SECONDS;
    if (now < control->ask_at || !watches_allocation(control)) {
        return false;
    }
    const char *const why = cairn_allocation_why_give_up();

    control->ask_at = now + fmax(ASK_SECONDS, ASK_FACTOR * (cairn_monotonic() - now));
    return why != NULL && give_up(control, why);
}

bool cairn_monitor_control_check_idleness(cairn_monitor_control *control, double now)
{
    return control->shutdown.phase == CAIRN_SHUTDOWN_NONE &&
           (check_allocation(control, now) || check_steps(control, now));
}

bool cairn_monitor_control_has_lost_allocation(cairn_monitor_control *control)
{
    const cairn_run_kind *const kind = &control->options->kind;
    const char *why = control->shutdown.idleness;

    if (why == NULL && (kind->is_step || kind->is_native || watches_allocation(control)) &&
        (why = cairn_allocation_why_give_up()) != NULL) {
        (void)give_up(control, why);
    }
    return why != NULL;
}

const char *cairn_shutdown_cause(const cairn_shutdown *shutdown)
{
    if (shutdown->by_time_limit) {
        return "the time limit was near";
    }
    if (shutdown->idleness != NULL) {
        return shutdown->idleness;
    }
    if (shutdown->by_step) {
        return "a step has stopped";
    }
    if (shutdown->requester[0] != '\0') {
        return shutdown->by_command ? "requested by `cairn stop`" : "another `cairn run` has taken over";
    }
    return shutdown->by_signal ? "requested by a signal" : "requested by the job";
}

void cairn_monitor_control_announce(const cairn_monitor_control *control, const char *plan)
{
    const char *const requester = control->shutdown.requester;
    const cairn_run_event stop = {
        .kind = RUN_EVENT_STOP, .duration = control->shutdown.grace, .text = cairn_shutdown_cause(&control->shutdown)};

    CAIRN_DEBUG(DEBUG_LAUNCH, "the run stops (%s): %s%s, within %g s", stop.text, requester, plan, stop.duration);
    cairn_console_event(control->console, &stop, "%s%s (grace period %g s%s)", requester, plan, control->shutdown.grace,
                        requester[0] == '\0' ? "; a second signal kills the job" : "");
}

pid_t cairn_monitor_control_reap(cairn_monitor_control *control, int *wait_status)
{
    const pid_t pid = waitpid(-1, wait_status, WNOHANG);

    if (pid > 0) {
        cairn_steps_reaped(control->steps, pid, *wait_status);
    }
    return pid > 0 ? pid : 0;
}

/* Each step enforces its own grace period. */
void cairn_monitor_control_await_steps(cairn_monitor_control *control, bool is_finished)
{
    if (is_finished) {
        cairn_steps_end(control->steps);
    } else {
        cairn_steps_stop(control->steps, false);
    }
    while (cairn_steps_are_running(control->steps)) {
        struct pollfd fds[] = {{.fd = control->signals, .events = POLLIN}, cairn_steps_poll(control->steps)};

        (void)poll(fds, sizeof fds / sizeof fds[0], (int)(CAIRN_TICK_SECONDS * 1000));
        (void)cairn_monitor_control_read_signals(control, cairn_monotonic());
        cairn_steps_serve(control->steps, false);
        while (cairn_monitor_control_reap(control, &(int){0}) > 0) {
        }
    }
}

void cairn_monitor_control_pause(cairn_monitor_control *control, double seconds)
{
    const double end = cairn_monotonic() + seconds;

    while (control->shutdown.phase == CAIRN_SHUTDOWN_NONE && cairn_monotonic() < end) {
        struct pollfd signals = {.fd = control->signals, .events = POLLIN};

        (void)poll(&signals, 1, (int)(CAIRN_TICK_SECONDS * 1000));
        const double now = cairn_monotonic();
        if (cairn_monitor_control_read_signals(control, now) || cairn_monitor_control_poll(control, true, now)) {
            const cairn_run_event stop = {.kind = RUN_EVENT_STOP, .text = cairn_shutdown_cause(&control->shutdown)};

            cairn_console_event(control->console, &stop, "%sstopping instead of restarting",
                                control->shutdown.requester);
        }
    }
}
