/* While the script runs, the wrapper's process waits in one loop for a signal or for the next thing
 * that is due. It stops the supervisor early enough for a last snapshot (clock.h), passes other
 * signals on to the script, and shows the newest snapshot in the job's comment in the queue.
 *
 * The time limit may change, so it is asked for again at intervals, and when Slurm sends
 * SUBMISSION_WAKE_SIGNAL. After SIGTERM the snapshot is requested before the cause is asked for,
 * since SIGKILL may come before the snapshot is done. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/request.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/script_signal.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <sys/wait.h>

#define REREAD_MIN    10.0 /* seconds between two looks at the time limit, which may change */
#define REREAD_MAX    600.0
#define COMMENT_MAX   300.0 /* the same for the comment */
#define COMMENT_BYTES 128

typedef struct watch {
    batch_signal user;    /* its number is 0 unless it is still to be sent */
    double preempted_end; /* the end of a preemption's grace time, or HUGE_VAL */
    double reread_at, comment_at;
    char comment[COMMENT_BYTES];
} watch;

/* ---------------------------------------------------------------- signals */

static void stop(job *j, const char *why)
{
    if (!j->is_stopping) {
        (void)kill(j->supervisor, SIGUSR2); /* a second SIGTERM would kill at once */
        NOTE("%s: taking a last snapshot", why);
    }
    j->is_stopping = true;
}

static void forward(job *j, int number, bool is_for_script)
{
    cairn_error error;

    NOTE("sending signal %d to %s", number, is_for_script ? "the script" : "the steps");
    if (!is_for_script) {
        (void)sigqueue(j->supervisor, SIGRTMIN, (union sigval){number});
    } else if (cairn_script_signal_request(j->dir, number, &error) != CAIRN_OK) {
        NOTE("the signal is lost: %s", error.text);
    }
}

static volatile sig_atomic_t supervisor_of_handler, has_caught_sigterm;

static void stop_at_once(int number)
{
    const int saved = errno;

    (void)number;
    (void)kill(supervisor_of_handler, SIGUSR2);
    has_caught_sigterm = 1;
    errno = saved;
}

/* Runs `queries`, which may wait for the batch system. A SIGTERM meanwhile has the last snapshot
 * requested at once, and is pending afterwards. */
static void stay_alert(job *j, watch *w, void (*queries)(job *j, watch *w))
{
    sigset_t term;

    (void)sigemptyset(&term);
    (void)sigaddset(&term, SIGTERM);
    supervisor_of_handler = j->supervisor;
    has_caught_sigterm = 0;
    (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = stop_at_once, .sa_flags = SA_RESTART}, NULL);
    (void)sigprocmask(SIG_UNBLOCK, &term, NULL);
    queries(j, w);
    (void)sigprocmask(SIG_BLOCK, &term, NULL);
    if (has_caught_sigterm) {
        (void)raise(SIGTERM);
    }
}

/* ---------------------------------------------------------------- the time */

/* An end that the batch system has named stays while it is away. */
static void read_end(job *j, watch *w)
{
    job_clock *const clock = &j->clock;
    double left = 0;

    if (cairn_allocation_ask_seconds_left(&left)) {
        const double length = cairn_monotonic() + left - clock->began;

        clock->end = fmin(clock->began + length, w->preempted_end);
        clock->length = isfinite(clock->length) ? fmax(clock->length, length) : length;
        job_set_total_end(j);
    }
    /* Jobs that were submitted since must not take the loss of this one for the run's end. */
    if (j->state.next != NULL && job_clock_stop(clock) - cairn_monotonic() > REREAD_MIN) {
        chain_hand_over(j->dir, &j->state);
    }
}

/* A preemption brings the job's end forward, but leaves its time limit as it is. */
static void read_preemption(job *j, watch *w)
{
    cairn_scheduler_job said;

    if (cairn_scheduler_fate_of(&j->start, &said) == FATE_RUNNING && said.is_interrupted && said.end_time > 0) {
        w->preempted_end = cairn_monotonic() + said.end_time - cairn_clock_seconds(CLOCK_REALTIME);
        j->clock.end = fmin(j->clock.end, w->preempted_end);
    }
}

/* The last look comes shortly before the stop, which thus sees an extension and waits for no
 * reply. */
static void plan_reread(const job *j, watch *w)
{
    const double now = cairn_monotonic();
    const double last = job_clock_stop(&j->clock) - REREAD_MIN;
    const double usual = now + fmax(REREAD_MIN, fmin((j->clock.end - now) / 4, REREAD_MAX));

    w->reread_at = now < last ? fmin(usual, last) : HUGE_VAL;
}

static const char *cause_of_stop(const job *j, const watch *w)
{
    if (job_clock_is_last(&j->clock)) {
        return "the total time is nearly used up";
    }
    return isfinite(w->preempted_end) ? "the job is being preempted" : "the time limit is near";
}

/* Acts on the time, and returns when to do so again. */
static double keep_time(job *j, watch *w)
{
    const job_clock *const clock = &j->clock;

    if (!j->is_stopping && cairn_monotonic() >= w->reread_at && cairn_monotonic() < job_clock_stop(clock)) {
        stay_alert(j, w, read_end);
        plan_reread(j, w);
    }
    if (j->is_stopping) {
        return HUGE_VAL;
    }
    if (cairn_monotonic() >= job_clock_stop(clock)) {
        stop(j, cause_of_stop(j, w));
        return HUGE_VAL;
    }
    if (w->user.number != 0 && cairn_monotonic() >= job_clock_signal(clock)) {
        forward(j, w->user.number, w->user.is_for_script);
        w->user.number = 0;
    }
    return fmin(fmin(w->reread_at, job_clock_stop(clock)), w->user.number != 0 ? job_clock_signal(clock) : HUGE_VAL);
}

/* ---------------------------------------------------------------- the comment */

static void describe(const job *j, char text[COMMENT_BYTES])
{
    text[0] = '\0';
    (void)cairn_text_append(text, COMMENT_BYTES, "round %" PRIu64 ", ", j->state.starts);
    contents_describe_newest(j->dir, text, COMMENT_BYTES);
}

/* Changes are looked for at doubling intervals. Returns when to do so again. */
static double keep_comment(const job *j, watch *w)
{
    const double now = cairn_monotonic();
    char text[COMMENT_BYTES];

    if (now < w->comment_at) {
        return w->comment_at;
    }
    describe(j, text);
    if (strcmp(text, w->comment) != 0) {
        (void)cairn_scheduler_set_comment(text);
        memcpy(w->comment, text, sizeof text);
    }
    w->comment_at = now + fmin(now - j->clock.began, COMMENT_MAX);
    return w->comment_at;
}

void job_leave_comment(const job *j)
{
    char text[COMMENT_BYTES];

    describe(j, text);
    const pid_t child = cairn_scheduler_set_comment(text);

    if (child > 0) {
        (void)cairn_child_wait(child);
    }
}

/* ---------------------------------------------------------------- the loop */

/* The other children have set the comment, or kept the guard. */
static bool has_supervisor_ended(const job *j, int *status)
{
    pid_t pid;

    while ((pid = waitpid(-1, status, WNOHANG)) > 0 && pid != j->supervisor) {
    }
    return pid == j->supervisor;
}

int job_watch(job *j)
{
    watch w = {.preempted_end = HUGE_VAL, .comment_at = j->clock.began + REREAD_MIN};
    int status = 0;

    /* A script may take the signal for its end, so the default of the total time must not send
     * it. */
    if (j->submission.signal != NULL && j->submission.total_time != NULL) {
        (void)request_parse_signal(j->submission.signal, &w.user);
    }
    j->clock.signal_seconds = w.user.seconds;
    plan_reread(j, &w);
    while (!has_supervisor_ended(j, &status)) {
        const double again = job_again_follow(j);
        const double due = fmin(again, keep_time(j, &w));
        const struct timespec timeout = cairn_timespec(fmin(due, keep_comment(j, &w)) - cairn_monotonic());
        const int number = sigtimedwait(&j->signals, NULL, &timeout);

        if (number > 0 && (submitter()->stop_signals & 1U << number) != 0) {
            stop(j, "asked to stop");
            job_drive(j, JOB_ON_SIGTERM);
        } else if (number == SUBMISSION_WAKE_SIGNAL && !j->is_stopping && !job_again_is_asked(j)) {
            stay_alert(j, &w, read_preemption);
            w.reread_at = 0;
        } else if (number > 0 && number != SIGCHLD && number != SUBMISSION_WAKE_SIGNAL) {
            forward(j, number, true);
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
