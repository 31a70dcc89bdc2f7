/* The supervisors of the steps: signals to them, their messages, and their end. */
#include "command/supervisor/steps/parts.h"

#include "command/supervisor/display/bar.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/lost.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/arch/core.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/ties.h"

#include <inttypes.h>
#include <sys/wait.h>
#include <unistd.h>

/* Children write whole lines, and the buffer holds all of a pipe. */
void cairn_steps_pass_notices(const cairn_steps *steps)
{
    char data[16 * CAIRN_MOST_PAGE_BYTES];

    for (ssize_t bytes; (bytes = read(steps->notices[0], data, sizeof data)) > 0;) {
        cairn_bar_take_notices(steps->console, steps->options->quiet, data, (size_t)bytes);
    }
}

static step *find_child(const cairn_steps *steps, pid_t pid)
{
    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].life.state == CAIRN_STEP_RUNNING && (pid < 0 || steps->of[i].child == pid)) {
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
    cairn_standin_wake(s->life.number, steps->launcher, &s->standin, CAIRN_NEWS_OF_STEP);
    s->is_tied = cairn_tie_read(cairn_steps_path(path, steps, s->life.number)) != 0;
    const cairn_step_event event = {.kind = CAIRN_STEP_ON_CHILD_ENDED,
                                    .is_tied = s->is_tied || steps->options->own_restart, /* it ends the script */
                                    .has_result = cairn_steps_has_file(steps, s->life.number, RUNDIR_STEP_RESULT),
                                    .signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0,
                                    .exit_status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 0,
                                    .seconds = cairn_monotonic() - s->started};

    CAIRN_DEBUG(DEBUG_STEPS, "step %" PRIu64 ": its supervisor has ended with signal %d and status %d, %s a result",
                s->life.number, event.signal, event.exit_status, event.has_result ? "with" : "without");
    if (event.has_result) {
        cairn_steps_warn_if_rolled_back(steps, s->life.number);
    }
    cairn_steps_tell(steps, (size_t)(s - steps->of), event);
    cairn_steps_record_lost(steps->options->dir, steps->set.stopper > 0, &steps->lost_hosts, steps->console);
}

bool cairn_steps_has_child(const cairn_steps *steps, pid_t pid)
{
    return find_child(steps, pid) != NULL;
}

bool cairn_steps_are_running(const cairn_steps *steps)
{
    return find_child(steps, -1) != NULL;
}

bool cairn_steps_need_allocation(const cairn_steps *steps)
{
    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].life.state == CAIRN_STEP_RUNNING && steps->of[i].needs_allocation) {
            return true;
        }
    }
    return false;
}

static bool is_queued(const cairn_steps *steps, uint64_t number)
{
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_LONG_WAIT_BYTES];

    (void)cairn_rundir_path(path, cairn_steps_path(dir, steps, number), RUNDIR_WAITING, NULL);
    return cairn_file_read_line(path, text, sizeof text) && strstr(text, CAIRN_STEP_QUEUED) != NULL;
}

uint64_t cairn_steps_find_queued(const cairn_steps *steps)
{
    uint64_t first = 0;

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        const cairn_step_life *const life = &steps->of[i].life;

        if (life->state == CAIRN_STEP_RUNNING) {
            if (!is_queued(steps, life->number)) {
                return 0;
            }
            first = first > 0 ? first : life->number;
        }
    }
    return first;
}

void cairn_steps_ask_anew(const cairn_steps *steps, uint64_t number)
{
    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].life.number == number && steps->of[i].life.state == CAIRN_STEP_RUNNING) {
            (void)kill(steps->of[i].child, CAIRN_STEP_ASK_ANEW);
        }
    }
}

static void signal_children(const cairn_steps *steps, int signal)
{
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->life.state == CAIRN_STEP_RUNNING) {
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
        if (steps->of[steps->turn].life.state == CAIRN_STEP_RUNNING) {
            (void)cairn_news_ring(cairn_steps_path(path, steps, steps->of[steps->turn].life.number));
            is_done = !rings_all;
        }
    }
}

void cairn_steps_signal(const cairn_steps *steps, int signal)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].life.state == CAIRN_STEP_RUNNING &&
            cairn_part_signals_append(cairn_steps_path(path, steps, steps->of[i].life.number),
                                      (cairn_part_signal){CAIRN_SIGNAL_FROM_OUTSIDE, signal}, &error) != CAIRN_OK) {
            cairn_console_print(steps->console, CAIRN_WARNING, "signal %d is lost: %s", signal, error.text);
        }
    }
}

void cairn_steps_go_on(cairn_steps *steps)
{
    if (steps != NULL) {
        steps->set.is_stopping = false;
    }
}

void cairn_steps_stop(cairn_steps *steps, bool is_forced)
{
    if (steps != NULL && (!steps->set.is_stopping || is_forced)) {
        steps->set.is_stopping = true;
        signal_children(steps, is_forced ? CAIRN_STEP_FORCE : SIGUSR2);
    }
}
