#include "transparent/companion/part.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/long_wait.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"
#include "rank/membership/membership.h"
#include "rank/runtime/idle.h"
#include "transparent/companion/native.h"
#include "transparent/companion/task.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define JOIN_ADVICE "if all ranks are on the script's host, set CAIRN_JOIN=1 for the launcher to save them together"

#define HELD_SECONDS  0.05 /* between two looks at the reopened steps */
#define NUMBER_MASK   0xff
#define ENDS_STEP     0x100
#define IS_EARLY      0x200 /* it was sent before this start or rollback */
#define SETUP_SECONDS 1.0   /* for a program to install its handlers */

cairn_status part_check_floor(const companion *c, cairn_error *error)
{
    char which[48] = "its start";
    uint64_t floor = 0;
    const cairn_status status =
        c->is_script || c->is_step ? cairn_provisional_floor(c->process->dir, &floor, error) : CAIRN_OK;

    if (status != CAIRN_OK || c->snapshot >= floor) {
        return status;
    }
    if (c->snapshot > 0) {
        (void)snprintf(which, sizeof which, "snapshot %" PRIu64, c->snapshot);
    }
    return cairn_fail(error, CAIRN_E_CORRUPT,
                      "the %s cannot go back to %s, since %s on what it did later, and no newer snapshot can be used. "
                      "Nothing was changed; to discard the run: --start-over",
                      c->is_script ? "script" : "step", which,
                      c->is_script ? "its steps rely" : "the script or another step relies");
}

cairn_status part_check_ties(const companion *c, uint64_t attempt, cairn_error *error)
{
    uint64_t step = 0;

    if (native_is_on()) {
        return cairn_fail(error, CAIRN_E_STATE, "it runs with its own launcher and MPI (%s)", task_field(TASK_NATIVE));
    }
    if (c->is_step && cairn_tie_read(c->process->dir) != 0) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "its step talks to the script or to another step through a FIFO or a socket; " JOIN_ADVICE);
    }
    if (c->is_script && cairn_ties_close(c->process->dir, attempt, &step, error) != CAIRN_OK) {
        return error->status;
    }
    if (step == 0) {
        return CAIRN_OK;
    }
    return cairn_fail(
        error, CAIRN_E_STATE,
        "step %" PRIu64 " talks to the script or to another step through a FIFO or a socket; " JOIN_ADVICE, step);
}

cairn_status step_end_if_reopened(companion *c)
{
    const char *const step = c->process->dir;
    char mark[CAIRN_PATH_BYTES];

    if (!c->is_step) {
        return CAIRN_OK;
    }
    uint64_t is_reopened = c->rank == 0 && unlink(cairn_step_path(mark, step, RUNDIR_STEP_REOPENED)) == 0;

    if (is_reopened != 0) {
        (void)cairn_sync_directory(step, NULL); /* otherwise it only rolls back once more */
        ending_declare(c, &(cairn_ending){.status = CAIRN_EXIT_USAGE, .text = "the step has rolled back"});
    }
    const cairn_status status = cairn_broadcast(c->process, 0, &is_reopened, sizeof is_reopened);

    if (is_reopened != 0) {
        ending_join(c, CAIRN_EXIT_USAGE);
    }
    return status;
}

/* The supervisor starts those steps when it finds the mark, and removes the mark if the run stops. */
void script_await_reopened(companion *c)
{
    const char *const dir = c->process->dir;
    cairn_long_wait wait = {.is_quiet = true};
    char mark[CAIRN_PATH_BYTES];
    cairn_error error;

    if (!c->is_script || !cairn_ties_have_reopened(dir)) {
        return;
    }
    (void)cairn_rundir_path(mark, dir, RUNDIR_HELD, NULL);
    if (cairn_replace_file(mark, "", 0, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", error.text);
    }
    (void)cairn_news_ring(dir);
    while (cairn_ties_have_reopened(dir)) {
        if (access(mark, F_OK) != 0) {
            ending_abort(c);
        }
        cairn_long_wait_in_resume(&wait, "the script's steps to roll their files back");
        cairn_sleep(HELD_SECONDS);
    }
    cairn_long_wait_end(&wait);
    (void)unlink(mark);
    (void)cairn_news_ring(dir);
}

void part_read_requests(companion *c)
{
    cairn_enter(c->process);
    cairn_beat_read_request(c->process);
    cairn_idle_make_due(c->process);
    cairn_exit_call(c->process);
}

/* ---------------------------------------------------------------- signals */

static void send_signal(const companion *c, int signal)
{
    if (c->program.tree != NULL && native_is_on()) {
        cairn_tree_signal(c->program.tree, signal);
    } else if (c->program.tree != NULL) {
        cairn_tree_signal_all(c->program.tree, signal); /* as mpirun does */
    }
}

static void end_step(companion *c, int signal)
{
    cairn_ending ending = {.status = task_status_on_signal(signal), .is_own = true};

    (void)snprintf(ending.text, sizeof ending.text, "rank %u was ended by signal %d (%s)", c->rank, signal,
                   strsignal(signal));
    ending_declare(c, &ending);
}

void step_add_signal(companion *c, step_signals *signals, uint16_t signal)
{
    const int number = signal & NUMBER_MASK;

    /* The script may be answering the death of a tied step, which must then not count as ended. */
    const bool has_failed = cairn_tie_read(c->process->dir) != 0 && program_observe(c) == PROGRAM_KILLED;

    if (has_failed) {
        return;
    }
    if ((signal & ENDS_STEP) != 0 && !c->is_ending) {
        send_signal(c, number == SIGKILL ? SIGKILL : SIGTERM);
        end_step(c, number);
    }
    if (CAIRN_RESERVE(signals->known, signals->capacity, signals->count + 1)) {
        signals->known[signals->count++] = signal;
    }
}

void step_read_signals(companion *c, step_signals *signals)
{
    size_t count = 0;
    cairn_part_signal *const list = cairn_part_signals_read(c->process->dir, &count);

    for (size_t i = signals->count; i < count; i++) {
        step_add_signal(c, signals,
                        (uint16_t)(list[i].number | (list[i].kind == CAIRN_SIGNAL_ENDS ? ENDS_STEP : 0) |
                                   (signals->has_read ? 0 : IS_EARLY)));
    }
    signals->has_read = true;
    free(list);
}

void step_deliver_signals(companion *c, step_signals *signals)
{
    const bool is_young = cairn_monotonic() - c->program.born_at < SETUP_SECONDS;

    while (c->signals_delivered < signals->count && !c->is_stopped_for_it && !c->is_ending &&
           !(is_young && (signals->known[c->signals_delivered] & IS_EARLY) != 0)) {
        const int number = signals->known[c->signals_delivered++] & NUMBER_MASK;

        signals->sent |= UINT64_C(1) << (number - 1);
        send_signal(c, number);
    }
}

bool step_has_died_of_signal(companion *c, const step_signals *signals)
{
    const bool has_died = c->program.signal > 0 && (signals->sent & UINT64_C(1) << (c->program.signal - 1)) != 0;

    if (has_died) {
        end_step(c, c->program.signal);
    }
    return has_died;
}
