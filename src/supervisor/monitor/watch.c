/* The poll loop over one launch. Its events: the job's output, a child that ended, a signal for us, a tick (5 a second)
 * at which the beats are read. */
#include "supervisor/run.h"

#include <errno.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK_NANOSECONDS 200000000L

#define TERM_SECONDS   2.0  /* from SIGTERM to SIGKILL for mpirun                             */
#define ORPHAN_SECONDS 3.0  /* mpirun notices a dead process within milliseconds, if it does  */
#define LEFT_SECONDS   30.0 /* when the answer is out: the next launch prints it again      */
#define TELL_SECONDS   1.0  /* until it is said that a death is waited out                   */
#define START_SECONDS  60.0 /* survive mode, several hosts: all have shown a sign of life by then */
#define PLAIN_SECONDS  30.0 /* without a sign of life, until it is asked whether there can be one */
#define RAW_SECONDS    1.0  /* from one look to the next whether a program takes spares for its own */
#define DRAIN_SECONDS  0.5  /* for what mpirun wrote last                                     */
#define REPORT_SECONDS 10.0 /* the same, while the end of a script has not been reported */

/* End the launch: first through mpirun, which reaches other hosts too. */
static void kill_launch(cairn_run *run, double now)
{
    if (run->launch.killed_at <= 0) {
        run->launch.killed_at = now;
        (void)kill(run->launch.mpirun, cairn_run_end_signal(run));
        (void)kill(run->launch.mpirun, SIGCONT);
    }
}

static void kill_hung(cairn_run *run, double now)
{
    run->launch.hung = true;
    kill_launch(run, now);
}

/* Without its output a job is not done: end it now rather than let it compute for nobody. */
static void output_failed(cairn_run *run, double now)
{
    run->launch.output_error = errno;
    kill_launch(run, now);
}

/* As write does; a pipe that does not block, as some programs leave theirs, is waited for. */
static ssize_t write_output(const char *data, size_t bytes)
{
    ssize_t done = write(STDOUT_FILENO, data, bytes);

    while (done < 0 && (errno == EAGAIN || errno == EINTR)) {
        struct pollfd room = {.fd = STDOUT_FILENO, .events = POLLOUT};

        (void)poll(&room, 1, -1);
        done = write(STDOUT_FILENO, data, bytes);
    }
    return done;
}

static void pump_output(cairn_run *run, double now)
{
    char data[65536];
    ssize_t got;

    while ((got = read(run->launch.output_fd, data, sizeof data)) > 0) {
        cairn_run_bar_clear(run);
        for (ssize_t done = 0, part; done < got; done += part) {
            part = run->launch.output_error != 0 ? got - done : write_output(data + done, (size_t)(got - done));
            if (part < 0) {
                output_failed(run, now);
                part = got - done;
            }
        }
        run->launch.output_middle = data[got - 1] != '\n';
    }
    if (got == 0) {
        close(run->launch.output_fd);
        run->launch.output_fd = -1;
    }
}

static void pump_errors(cairn_run *run, double now)
{
    char data[65536];
    ssize_t got;

    while ((got = read(run->launch.error_fd, data, sizeof data)) > 0) {
        cairn_run_bar_clear(run);
        cairn_run_filter_feed(&run->launch.filter, data, (size_t)got, now);
    }
    if (got == 0) {
        close(run->launch.error_fd);
        run->launch.error_fd = -1;
    }
}

static void pass_requests(cairn_run *run)
{
    if (run->launch.ended || (!run->snapshot_wanted && run->stop.is != CAIRN_RUN_STOP_WANTED)) {
        return;
    }
    if (run->snapshot_wanted && run->kind == CAIRN_RUN_UNMODIFIED) {
        run->snapshot_wanted = false;
        cairn_run_requests_forward(run);
    }
    /* What was computed before anybody joined, or by a program that does not use Cairn, is in no snapshot. */
    if (run->stop.is == CAIRN_RUN_STOP_WANTED && (run->launch.seen_count == 0 || run->layer[0] != '\0')) {
        cairn_run_plain_end(run);
        return;
    }
    if (!cairn_run_all_listen(&run->launch)) {
        return;
    }
    if (run->snapshot_wanted) {
        run->snapshot_wanted = false;
        cairn_run_requests_pass(run, false);
    }
    if (run->stop.is == CAIRN_RUN_STOP_WANTED) {
        cairn_run_stop_sent(run);
        cairn_run_requests_pass(run, true);
    }
}

static void take_signals(cairn_run *run, double now)
{
    struct signalfd_siginfo info;

    while (read(run->events.signals, &info, sizeof info) == (ssize_t)sizeof info) {
        int status;
        pid_t pid;

        switch ((int)info.ssi_signo) {
        case SIGCHLD:
            while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
                if (pid == run->launch.mpirun) {
                    run->launch.ended = true;
                    run->launch.status = status;
                }
            }
            break;
        case SIGUSR1:
            run->snapshot_wanted = true;
            break;
        default:
            run->stop.by_signal = true;
            if (run->stop.is == CAIRN_RUN_GO) {
                cairn_run_stop_want(run, now);
                cairn_run_say_stopping(run, "", ", once more kills at once");
            } else if (info.ssi_signo != SIGUSR2 &&
                       now - run->stop.at > 0.05) { /* one key press may come as two signals */
                cairn_run_stop_now(run);
            }
        }
    }
}

static void look_for_survivors(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;
    double patience = 0;
    int32_t dead;
    cairn_run_waits waits = cairn_run_look(run, &patience, &dead);
    if (waits == CAIRN_RUN_FOR_NOBODY && cairn_run_spokesman(run) >= 0 && cairn_run_wrapper_pending(run) >= 0) {
        waits = CAIRN_RUN_FOR_THE_JOB; /* a script continues after the program, and may still fail */
    }
    int32_t early = launch->killed_at > 0 ? -1 : cairn_run_ended_early(run, now);

    /* Who dies while MPI starts leaves no sign of life, and mpirun lets the others wait for it. */
    if (early >= 0) {
        cairn_run_describe_early(run, early, launch->hung_text, sizeof launch->hung_text);
        kill_hung(run, now);
    }
    const bool late = !launch->is_local && now - launch->started > START_SECONDS;
    for (uint32_t i = 0; i < launch->count && late && launch->killed_at <= 0; i++) {
        if (!launch->seen[i]) {
            (void)snprintf(launch->hung_text, sizeof launch->hung_text, "process %u has not joined within %g s", i,
                           START_SECONDS);
            kill_hung(run, now);
        }
    }
    /* Each death has its own time, also when one comes soon after the other. */
    const int64_t pid = waits == CAIRN_RUN_FOR_THE_DEAD && dead >= 0 ? launch->beats[dead].pid : launch->orphaned_pid;

    if (waits == CAIRN_RUN_FOR_THE_JOB) {
        launch->orphaned_at = 0;
    } else if (launch->orphaned_at <= 0 || pid != launch->orphaned_pid) {
        launch->orphaned_at = now;
        launch->orphaned_pid = pid;
        launch->told_dead = false;
    } else if (launch->killed_at > 0) {
        return;
    } else if (now - launch->orphaned_at <= patience) {
        if (waits == CAIRN_RUN_FOR_THE_DEAD && !launch->told_dead && now - launch->orphaned_at > TELL_SECONDS) {
            launch->told_dead = true;
            cairn_run_say(run, "process %d died; the others are given %.0f s to agree on it, then comes a new launch",
                          dead, patience);
        }
    } else if (waits == CAIRN_RUN_FOR_NOBODY) {
        kill_launch(run, now);
    } else {
        (void)snprintf(launch->hung_text, sizeof launch->hung_text,
                       cairn_run_votes_are_over(launch)
                           ? "process %d died, and the others cannot agree on it: their disks are full or have failed"
                           : "process %d died, and too few are left to agree on it",
                       dead);
        kill_hung(run, now);
    }
}

/* A process of this host is dead, and mpirun does not end. */
static void look_for_orphans(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;
    double patience = cairn_run_has_left(run) ? LEFT_SECONDS : ORPHAN_SECONDS;
    int32_t dead = -1;

    for (uint32_t i = 0; i < launch->count && dead < 0; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (launch->seen[i] && beat->exit < 0 && beat->phase != CAIRN_PHASE_FINISHED && cairn_heartbeat_is_near(beat) &&
            cairn_run_is_dead(beat->pid)) {
            dead = (int32_t)i;
        }
    }
    if (dead < 0) {
        launch->orphaned_at = 0;
    } else if (launch->orphaned_at <= 0) {
        launch->orphaned_at = now;
    } else if (now - launch->orphaned_at > patience && launch->killed_at <= 0) {
        (void)snprintf(launch->hung_text, sizeof launch->hung_text, "process %d died and mpirun did not notice", dead);
        kill_hung(run, now);
    }
}

/* A program that does not use Cairn is left alone, however long it takes. */
static void look_for_plain(cairn_run *run, double still)
{
    cairn_run_launch *launch = &run->launch;
    double patience = run->options.hang_timeout > 0 ? fmin(run->options.hang_timeout, PLAIN_SECONDS) : PLAIN_SECONDS;

    launch->plain = launch->plain || (run->kind == CAIRN_RUN_UNMODIFIED && run->layer[0] == '\0');
    if (launch->seen_count > 0 || launch->plain || run->kind == CAIRN_RUN_UNMODIFIED || still <= patience ||
        !cairn_run_is_plain(run)) {
        return;
    }
    launch->plain = true;
    cairn_run_say(run, "%s does not use Cairn: there are no snapshots of it, and nobody sees whether it hangs",
                  run->options.job[0]);
}

/* Behind a script it is seen only now that a program of MPI alone was started beside spares. Its
 * MPI_COMM_WORLD has them as well, so its answer would be that of another job. */
static void look_for_raw_mpi(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;

    if (!run->options.in_place || launch->seen_count > 0 || launch->killed_at > 0 || run->stop.is != CAIRN_RUN_GO ||
        now - fmax(launch->raw_at, launch->started) < RAW_SECONDS) {
        return;
    }
    launch->raw_at = now;
    launch->raw_looks = cairn_run_is_raw_mpi(run) ? launch->raw_looks + 1 : 0;
    if (launch->raw_looks == CAIRN_RUN_RAW_LOOKS) {
        (void)snprintf(launch->hung_text, sizeof launch->hung_text,
                       "%s uses MPI without Cairn, and would see the spares as well: say --mpi=yes",
                       run->options.job[0]);
        kill_hung(run, now);
    }
}

/* Processes without the layer are not among those that wait for them. */
static void look_for_layer(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;

    if (launch->filter.not_preloaded && launch->killed_at <= 0 && run->stop.is == CAIRN_RUN_GO &&
        cairn_run_layer_is_missing(run, launch->hung_text, sizeof launch->hung_text)) {
        launch->lacks_layer = true;
        kill_hung(run, now);
    }
}

static void tick(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;
    double still;

    cairn_run_read_beats(run);
    if (run->stop.is != CAIRN_RUN_STOP_NOW && cairn_lock_is_lost(run->lock.lease)) {
        cairn_run_say(run, "this host was away for long, and another `cairn run` has taken over %s: ending here",
                      run->options.dir);
        cairn_run_stop_now(run);
    }
    cairn_run_stop_look(run, now);
    pass_requests(run);
    if (cairn_run_outlives(&run->options)) {
        look_for_survivors(run, now);
    } else {
        look_for_orphans(run, now);
    }
    if (run->options.watch != NULL && launch->killed_at <= 0 && run->stop.is == CAIRN_RUN_GO &&
        cairn_run_is_deadlocked(run)) {
        launch->deadlocked = true;
        kill_hung(run, now);
    }
    if (run->options.watch != NULL && launch->killed_at <= 0) {
        cairn_run_look_for_livelock(run, now);
    }
    still = now - launch->last_change;
    look_for_plain(run, still);
    look_for_raw_mpi(run, now);
    look_for_layer(run, now);
    if (run->options.hang_timeout > 0 && still > run->options.hang_timeout && launch->killed_at <= 0 &&
        (!launch->plain || launch->seen_count > 0)) {
        cairn_run_describe_hang(run, still);
        kill_hung(run, now);
    }
    if (run->stop.is == CAIRN_RUN_STOP_SENT && run->stop.nobody_joined) {
        if (cairn_run_plain_has_ended(run)) {
            cairn_run_stop_now(run);
        } else if (launch->seen_count == 0) {
            cairn_run_end_late_ranks(run->record->run);
        }
    }
    if (run->stop.is != CAIRN_RUN_GO && run->stop.is != CAIRN_RUN_STOP_NOW && now - run->stop.at > run->options.grace) {
        cairn_run_stop_now(run);
    }
    if (run->stop.is == CAIRN_RUN_STOP_NOW) {
        kill_launch(run, now);
    }
    if (launch->killed_at > 0 && now - launch->killed_at > TERM_SECONDS) {
        (void)kill(-launch->mpirun, SIGKILL);
        (void)kill(launch->mpirun, SIGKILL);
        (void)cairn_run_sweep(run->record->run);
    }
    if (launch->killed_at <= 0) {
        cairn_run_end_transactions(run);
    }
    cairn_run_filter_flush(&launch->filter, now, false);
    cairn_run_bar_draw(run, now);
}

/* Wait for one event, at most `seconds`. */
static void wait_event(cairn_run *run, double seconds)
{
    struct pollfd fds[4] = {{.fd = run->events.signals, .events = POLLIN},
                            {.fd = run->launch.error_fd, .events = POLLIN},
                            {.fd = run->launch.output_fd, .events = POLLIN},
                            {.fd = run->events.ticks, .events = POLLIN}};
    uint64_t ticks;
    double now;

    if (poll(fds, 4, (int)(seconds * 1000) + 1) < 0 && errno != EINTR) {
        return;
    }
    now = cairn_run_now();
    if (fds[1].revents != 0) {
        pump_errors(run, now);
    }
    if (fds[2].revents != 0) {
        pump_output(run, now);
    }
    if (fds[0].revents != 0) {
        take_signals(run, now);
        if (run->stop.is == CAIRN_RUN_STOP_NOW && !run->launch.ended) {
            kill_launch(run, now);
        }
    }
    if (fds[3].revents != 0 && read(run->events.ticks, &ticks, sizeof ticks) == (ssize_t)sizeof ticks &&
        !run->launch.ended) {
        tick(run, now);
    }
}

void cairn_run_pause(cairn_run *run, double seconds)
{
    double end = cairn_run_now() + seconds, now;

    while ((now = cairn_run_now()) < end && run->stop.is == CAIRN_RUN_GO) {
        struct pollfd fds[2] = {{.fd = run->events.signals, .events = POLLIN},
                                {.fd = run->events.ticks, .events = POLLIN}};
        uint64_t ticks;

        if (poll(fds, 2, 1000) > 0 && fds[0].revents != 0) {
            take_signals(run, now);
        }
        if (fds[1].revents != 0 && read(run->events.ticks, &ticks, sizeof ticks) == (ssize_t)sizeof ticks) {
            cairn_run_stop_look(run, now);
        }
    }
}

void cairn_run_watch(cairn_run *run)
{
    cairn_run_launch *launch = &run->launch;

    while (!launch->ended) {
        wait_event(run, 1.0);
    }
    /* A rank that outlived mpirun must not hold the pipes open. The daemons of other hosts report the
     * ends of their ranks through connections of their own, which may lag behind mpirun. */
    const double ended = cairn_run_now();
    double limit;
    cairn_run_read_beats(run);
    do {
        wait_event(run, launch->error_fd >= 0 || launch->output_fd >= 0 ? 0.05 : 0);
        limit = launch->killed_at <= 0 && cairn_run_wrapper_pending(run) >= 0 ? REPORT_SECONDS : DRAIN_SECONDS;
    } while ((launch->error_fd >= 0 || launch->output_fd >= 0) && cairn_run_now() < ended + limit);
    cairn_run_filter_flush(&launch->filter, cairn_run_now(), true);
    cairn_run_read_beats(run);
    cairn_run_bar_clear(run);
}

cairn_status cairn_run_watch_open(cairn_run *run, cairn_error *error)
{
    static const int caught[] = {SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2};
    const struct itimerspec tick = {{0, TICK_NANOSECONDS}, {0, TICK_NANOSECONDS}};
    struct sigaction hangup;
    sigset_t set;

    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof caught / sizeof caught[0]; i++) {
        (void)sigaddset(&set, caught[i]);
    }
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler == SIG_IGN) { /* nohup: it is to go on */
        (void)sigdelset(&set, SIGHUP);
    }
    (void)signal(SIGPIPE, SIG_IGN);
    if (sigprocmask(SIG_BLOCK, &set, NULL) != 0 ||
        (run->events.signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK)) < 0 ||
        (run->events.ticks = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) < 0 ||
        timerfd_settime(run->events.ticks, 0, &tick, NULL) != 0) {
        return cairn_fail(error, CAIRN_E_IO, "signals and timer: %s", strerror(errno));
    }
    /* Ranks that lose their mpirun become our children, and leave no zombies. */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    return CAIRN_OK;
}
