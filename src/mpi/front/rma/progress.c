/* The progress thread. It carries out the orders of other ranks while the program computes, or
 * polls its window without a call of MPI. It starts with the first window, and sleeps while there
 * is none.
 *
 * It works only while no thread of the program is in a call of MPI or of Cairn. A safe point is
 * such a call, so a snapshot never sees half an order, and what arrives behind a marker is held
 * back from this thread like from any other. */
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "mpi/front/rma/window.h"

#include <pthread.h>
#include <string.h>

/* One order is usually followed by more, so the pause is short after each, and grows from there. */
#define PAUSE_MIN_SECONDS 20e-6
#define PAUSE_MAX_SECONDS 2e-3
/* When neither orders nor calls of the program come, the thread dozes until a message wakes it.
 * Those of other hosts cannot, and an origin may visit many ranks in turn, so they are polled for. */
#define DOZE_MAX_SECONDS 0.02

static pthread_t thread;
static bool is_started;
static pthread_mutex_t state_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t state_changed = PTHREAD_COND_INITIALIZER;
static enum progress_state { PROGRESS_IDLE, PROGRESS_NEEDED, PROGRESS_ENDED } state;

static void set_state(enum progress_state next)
{
    (void)pthread_mutex_lock(&state_lock);
    state = next;
    (void)pthread_cond_signal(&state_changed);
    (void)pthread_mutex_unlock(&state_lock);
}

/* false: the thread is to end. */
static bool await_need(void)
{
    bool is_needed;

    (void)pthread_mutex_lock(&state_lock);
    while (state == PROGRESS_IDLE) {
        (void)pthread_cond_wait(&state_changed, &state_lock);
    }
    is_needed = state == PROGRESS_NEEDED;
    (void)pthread_mutex_unlock(&state_lock);
    return is_needed;
}

typedef enum outcome { HAS_SERVED, IS_BUSY, MAY_DOZE } outcome;

static outcome serve(bool is_quiet)
{
    if (!threads_background_enter()) {
        return IS_BUSY;
    }
    const bool has_schedule = schedule_under_way(); /* it also advances when a send is complete */
    const bool will_doze = is_quiet && !has_schedule && !threads_have_called();
    const bool served = back_serve_in_background(will_doze);

    threads_background_leave(will_doze && !served);
    if (served) {
        return HAS_SERVED;
    }
    return will_doze ? MAY_DOZE : IS_BUSY;
}

static void *run(void *unused)
{
    double pause = PAUSE_MAX_SECONDS;
    double busy_at = cairn_monotonic();

    (void)unused;
    while (await_need()) {
        const outcome found = serve(pause >= PAUSE_MAX_SECONDS);

        if (found == MAY_DOZE) {
            back_doze(cairn_pause_after(cairn_monotonic() - busy_at, PAUSE_MAX_SECONDS, DOZE_MAX_SECONDS));
            continue;
        }
        pause = found == HAS_SERVED ? PAUSE_MIN_SECONDS : 1.25 * pause;
        pause = pause < PAUSE_MAX_SECONDS ? pause : PAUSE_MAX_SECONDS;
        busy_at = cairn_monotonic();
        cairn_sleep(pause);
    }
    return NULL;
}

static void start(void)
{
    int error;

    back_thread_begins();
    threads_background_begins();
    error = cairn_thread_start(&thread, run, NULL);
    if (error != 0) {
        back_abort(CAIRN_EXIT_FAILURE, "cannot start the thread that serves one-sided calls: %s", strerror(error));
    }
    is_started = true;
}

void progress_needed(bool needed)
{
    set_state(needed ? PROGRESS_NEEDED : PROGRESS_IDLE);
    if (needed && !is_started) {
        start();
    }
}

void progress_end(void)
{
    if (is_started) {
        set_state(PROGRESS_ENDED);
        (void)pthread_join(thread, NULL);
        is_started = false;
    }
}
