/* A call may return while a send waits for space, or for its receiver's request. A thread continues
 * such sends while the program computes. It is started when that first happens, and only from then
 * on do the calls take a lock. */
#include "transparent/remote/remote.h"

#include "foundation/os/thread.h"
#include "foundation/os/time.h"

/* The pause is short after progress, and doubles from there. */
#define PAUSE_MIN_SECONDS 30e-6
#define PAUSE_MAX_SECONDS 0.004

static pthread_t thread;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t is_needed = PTHREAD_COND_INITIALIZER;
static bool is_started, is_parked, has_ended;

static bool has_work(void)
{
    return !outbox_is_empty() || flow_has_offers();
}

static void *run(void *unused)
{
    double pause = PAUSE_MAX_SECONDS;

    (void)unused;
    for (bool ends = false; !ends;) {
        cairn_sleep(pause);
        pause = 2 * pause < PAUSE_MAX_SECONDS ? 2 * pause : PAUSE_MAX_SECONDS;
        if (pthread_mutex_trylock(&lock) != 0) {
            continue;
        }
        if (!has_ended && has_work()) {
            if (remote_port.header->needs_polling) {
                remote_ring_companion();
            }
            const bool has_taken = inbox_poll(NULL);

            pause = outbox_push() || has_taken ? PAUSE_MIN_SECONDS : pause;
            routes_settle(false);
        } else if (!has_ended) {
            is_parked = true;
            (void)pthread_cond_wait(&is_needed, &lock);
            pause = PAUSE_MAX_SECONDS;
        }
        ends = has_ended;
        (void)pthread_mutex_unlock(&lock);
    }
    return NULL;
}

void remote_enter(void)
{
    if (__builtin_expect(remote_port.header == NULL, 0)) {
        back_abort(CAIRN_EXIT_FAILURE,
                   "a forked child cannot communicate by MPI, nor can a process after MPI_Finalize");
    }
    if (is_started) {
        (void)pthread_mutex_lock(&lock);
    }
}

void remote_leave(void)
{
    if (is_started) {
        if (is_parked && has_work()) {
            is_parked = false;
            (void)pthread_cond_signal(&is_needed);
        }
        (void)pthread_mutex_unlock(&lock);
    } else if (has_work()) {
        const int error = cairn_thread_start(&thread, run, NULL);

        if (error != 0) {
            remote_fail("cannot start the thread that continues sends", error);
        }
        is_started = true;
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
