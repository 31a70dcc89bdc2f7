/* The supervisors of the steps: their start, signals to them, and what follows from their end. */
#include "command/supervisor/steps/parts.h"

#include "command/supervisor/display/bar.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/lost.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/signals.h"

#include <inttypes.h>
#include <sys/wait.h>
#include <unistd.h>

#define STABLE_SECONDS 60.0 /* a child that has lived so long does not count against --restarts */

static void fail(cairn_steps *steps, uint64_t number, int exit_status)
{
    cairn_steps_outcome *const outcome = &steps->outcome;

    outcome->stopper = outcome->stopper > 0 ? outcome->stopper : number;
    if (outcome->failed == 0 && exit_status != CAIRN_EXIT_STOPPED) {
        outcome->failed = number;
        outcome->exit_status = exit_status;
    }
}

static void start(cairn_steps *steps, step *s, const char *path)
{
    const bool is_first = !steps->has_started_one;
    cairn_error error;

    steps->has_started_one = true;
    s->started = cairn_monotonic();
    if (cairn_step_start(steps->options, path, s->started - steps->started, is_first, steps->notices[1], &s->child,
                         &error) == CAIRN_OK) {
        s->state = STEP_RUNNING;
    } else {
        cairn_console_print(steps->console, CAIRN_ERROR, "step %" PRIu64 ": %s", s->number, error.text);
        fail(steps, s->number, CAIRN_EXIT_GAVE_UP);
    }
}

/* Returns whether any of them has yet to get its processors, after which it locks its directory. */
static bool resume_begun(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];
    cairn_rundir_holder holder;
    bool is_any_queued = false;

    for (size_t i = 0; i < steps->count && steps->outcome.stopper == 0; i++) {
        step *const s = &steps->of[i];

        (void)cairn_steps_path(path, steps, s->number);
        if (s->state == STEP_WAITING && cairn_rundir_has(path, RUNDIR_RECORD)) {
            s->is_resuming = true;
            start(steps, s, path);
        }
        s->is_resuming = s->is_resuming && s->state == STEP_RUNNING &&
                         !(cairn_rundir_is_held(path, false, &holder) && holder.is_local && holder.pid == s->child);
        is_any_queued = is_any_queued || s->is_resuming;
    }
    return is_any_queued;
}

/* A new step could take the processors of one that has begun, and then wait for that one's
 * files. */
void cairn_steps_start_children(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    if (resume_begun(steps)) {
        return;
    }
    for (size_t i = 0; i < steps->count && steps->outcome.stopper == 0; i++) {
        if (steps->of[i].state == STEP_WAITING) {
            start(steps, &steps->of[i], cairn_steps_path(path, steps, steps->of[i].number));
        }
    }
}

/* Children write whole lines, and the buffer holds all of a pipe. */
void cairn_steps_pass_notices(const cairn_steps *steps)
{
    char data[1 << 16];

    for (ssize_t bytes; (bytes = read(steps->notices[0], data, sizeof data)) > 0;) {
        cairn_bar_take_notices(steps->console, steps->options->quiet, data, (size_t)bytes);
    }
}

/* The child has told the user already. */
static void note_loss(cairn_steps *steps, const step *s)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    if (cairn_run_record_read(cairn_steps_path(path, steps, s->number), &record, NULL) == CAIRN_OK &&
        cairn_run_events_read(path, record->run, &events, NULL) == CAIRN_OK) {
        const cairn_run_event *const end = cairn_run_events_last(&events, RUN_EVENT_END);

        if (end != NULL && end->warning != NULL) {
            (void)snprintf(steps->outcome.loss, sizeof steps->outcome.loss, "step %" PRIu64 ": %s", s->number,
                           end->warning);
        }
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
}

static void note_death(cairn_steps *steps, step *s, int signal)
{
    char *const loss = steps->outcome.loss;

    s->deaths = cairn_monotonic() - s->started > STABLE_SECONDS ? 1 : s->deaths + 1;
    if (steps->stop_signal != 0) {
        (void)snprintf(loss, sizeof steps->outcome.loss,
                       "step %" PRIu64 ": its supervisor was killed (signal %d), so the last snapshot may be missing",
                       s->number, signal);
        cairn_console_print(steps->console, CAIRN_WARNING, "%s", loss);
        return;
    }
    cairn_console_print(steps->console, CAIRN_NOTE, "the supervisor of step %" PRIu64 " was killed (signal %d)",
                        s->number, signal);
    if (s->deaths > steps->options->restarts) {
        fail(steps, s->number, CAIRN_EXIT_GAVE_UP);
    }
}

static step *find_child(const cairn_steps *steps, pid_t pid)
{
    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].state == STEP_RUNNING && (pid < 0 || steps->of[i].child == pid)) {
            return &steps->of[i];
        }
    }
    return NULL;
}

void cairn_steps_reaped(cairn_steps *steps, pid_t pid, int wait_status)
{
    step *const s = find_child(steps, pid);
    char path[CAIRN_PATH_BYTES];

    if (s == NULL) {
        return;
    }
    cairn_steps_pass_notices(steps);
    cairn_standin_wake(s->number, steps->launcher, &s->standin, CAIRN_NEWS_OF_STEP);
    s->state = cairn_steps_has_file(steps, s->number, RUNDIR_STEP_RESULT) ? STEP_ENDED : STEP_WAITING;
    if (s->state == STEP_ENDED && wait_status != 0) {
        cairn_step_discard_state(cairn_steps_path(path, steps, s->number));
    } else if (s->state == STEP_WAITING && WIFSIGNALED(wait_status)) {
        note_death(steps, s, WTERMSIG(wait_status));
    } else if (s->state == STEP_WAITING) {
        note_loss(steps, s);
        fail(steps, s->number, wait_status != 0 ? WEXITSTATUS(wait_status) : CAIRN_EXIT_FAILURE);
    }
    cairn_steps_record_lost(steps->options->dir, steps->outcome.stopper > 0, &steps->lost_hosts, steps->console);
}

bool cairn_steps_has_child(const cairn_steps *steps, pid_t pid)
{
    return find_child(steps, pid) != NULL;
}

bool cairn_steps_are_running(const cairn_steps *steps)
{
    return find_child(steps, -1) != NULL;
}

static void signal_children(const cairn_steps *steps, int signal)
{
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state == STEP_RUNNING) {
            (void)kill(s->child, signal);
        }
    }
}

void cairn_steps_snapshot(const cairn_steps *steps)
{
    if (steps != NULL) {
        signal_children(steps, SIGUSR1);
    }
}

void cairn_steps_suspend(const cairn_steps *steps, bool is_suspended)
{
    if (steps != NULL) {
        signal_children(steps, is_suspended ? SIGTSTP : SIGCONT);
    }
}

void cairn_steps_ring(cairn_steps *steps, bool rings_all)
{
    char path[CAIRN_PATH_BYTES];
    bool is_done = false;

    for (size_t i = 0; steps != NULL && i < steps->count && !is_done; i++) {
        steps->turn = (steps->turn + 1) % steps->count;
        if (steps->of[steps->turn].state == STEP_RUNNING) {
            (void)cairn_news_ring(cairn_steps_path(path, steps, steps->of[steps->turn].number));
            is_done = !rings_all;
        }
    }
}

void cairn_steps_signal(const cairn_steps *steps, int signal)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].state == STEP_RUNNING &&
            cairn_part_signals_append(cairn_steps_path(path, steps, steps->of[i].number),
                                      (cairn_part_signal){CAIRN_SIGNAL_FROM_OUTSIDE, signal}, &error) != CAIRN_OK) {
            cairn_console_print(steps->console, CAIRN_WARNING, "signal %d is lost: %s", signal, error.text);
        }
    }
}

void cairn_steps_stop(cairn_steps *steps, bool is_forced)
{
    if (steps != NULL && (steps->stop_signal == 0 || is_forced)) {
        steps->stop_signal = is_forced ? CAIRN_STEP_FORCE : SIGUSR2;
        signal_children(steps, steps->stop_signal);
    }
}
