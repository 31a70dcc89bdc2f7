/* A call may return while a send waits for space, or for its receiver's request. A thread continues
 * such sends while the program computes, and repeats kept pieces after a restore. It is started
 * when there first are any, and only from then on do the calls take a lock. */
#include "transparent/remote/remote.h"

#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "transparent/remote/direct.h"

#include <signal.h>

/* The pause is short after progress, and doubles from there. */
#define PAUSE_MIN_SECONDS 30e-6
#define PAUSE_MAX_SECONDS 0.004
#define KEPT_SECONDS      0.05 /* between two looks at pieces that have left, and are only kept */

static pthread_t thread;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t is_needed;
static bool is_started, has_ended;

typedef enum work { WORK_NONE, WORK_KEPT, WORK_URGENT } work;

static work parked_with = WORK_URGENT; /* the thread waits for the condition unless it is that */

static inline work present_work(void)
{
    if (!outbox_is_empty() || flow_has_offers()) {
        return WORK_URGENT;
    }
    if (!direct_is_in_use()) {
        return WORK_NONE;
    }
    if (direct_is_busy()) {
        return WORK_URGENT;
    }
    return direct_keeps_pieces() ? WORK_KEPT : WORK_NONE;
}

static bool make_progress(void)
{
    if (routes_are_relayed(BACK_ANY)) {
        remote_ring_companion();
    }
    const bool has_taken = inbox_poll(NULL);
    const bool has_put = outbox_push();

    routes_settle(false);
    return has_taken || has_put;
}

static void park(work left)
{
    parked_with = left;
    if (left == WORK_NONE) {
        (void)pthread_cond_wait(&is_needed, &lock);
    } else {
        const struct timespec until = cairn_timespec(cairn_monotonic() + KEPT_SECONDS);

        if (pthread_cond_timedwait(&is_needed, &lock, &until) != 0 && !has_ended) {
            (void)make_progress();
        }
    }
    parked_with = WORK_URGENT;
}

static void *run(void *unused)
{
    double pause = PAUSE_MAX_SECONDS;
    sigset_t fault;

    (void)unused;
    (void)sigemptyset(&fault);
    (void)sigaddset(&fault, SIGSEGV);
    (void)pthread_sigmask(SIG_UNBLOCK, &fault, NULL); /* or a crash of the guest would end the program */
    for (bool ends = false; !ends;) {
        cairn_sleep(pause);
        pause = 2 * pause < PAUSE_MAX_SECONDS ? 2 * pause : PAUSE_MAX_SECONDS;
        if (pthread_mutex_trylock(&lock) != 0) {
            continue;
        }
        if (!has_ended && present_work() == WORK_URGENT) {
            pause = make_progress() ? PAUSE_MIN_SECONDS : pause;
        } else if (!has_ended) {
            park(present_work());
            pause = PAUSE_MAX_SECONDS;
        }
        ends = has_ended;
        (void)pthread_mutex_unlock(&lock);
    }
    return NULL;
}

inline void remote_enter(void)
{
    if (__builtin_expect(remote_port.header == NULL, 0)) {
        back_abort(CAIRN_EXIT_FAILURE,
                   "a forked child cannot communicate by MPI, nor can a process after MPI_Finalize");
    }
    if (is_started) {
        (void)pthread_mutex_lock(&lock);
    }
}

static __attribute__((noinline)) void leave_with_work(void)
{
    if (is_started) {
        if (present_work() > parked_with) {
            parked_with = WORK_URGENT;
            (void)pthread_cond_signal(&is_needed);
        }
        (void)pthread_mutex_unlock(&lock);
    } else {
        cairn_condition_init(&is_needed);
        const int error = cairn_thread_start(&thread, run, NULL);

        if (error != 0) {
            remote_fail("cannot start the thread that continues sends", error);
        }
        is_started = true;
    }
}

inline void remote_leave(void)
{
    if (is_started || present_work() != WORK_NONE) {
        leave_with_work();
    }
}

void background_end(void)
{
    if (is_started) {
        (void)pthread_mutex_lock(&lock);
        has_ended = true;
        (void)pthread_cond_signal(&is_needed);
        (void)pthread_mutex_unlock(&lock);
        (void)pthread_join(thread, NULL);
        is_started = false;
    }
}
