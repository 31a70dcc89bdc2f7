#include "rank/runtime/log_thread.h"

#include "foundation/os/thread.h"
#include "rank/runtime/runtime.h"

#include <sched.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A group of up to HERE_BYTES is written without the thread, unless SLOW_WRITES of the last 64 were
 * slow. A fast disk has slow ones, too: they begin a new file, or meet somebody else's writes. */
#define HERE_BYTES    1024
#define SLOW_WRITES   8
#define SLOW_SECONDS  0.005
#define STUCK_SECONDS 0.05 /* one such write is enough */

#define URGENT_SLICE_NS 100000 /* the shortest that Linux gives */

/* Of sched_setattr(2), which the C library does not declare. */
typedef struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime, deadline, period;
} scheduling;

/* A write wakes its thread three times. With a short time slice the thread gets a busy core at once
 * (Linux 6.12), and no larger share of it. Older kernels ignore the wish. */
static void set_urgent(bool urgent)
{
    scheduling wish = {0};

    if (syscall(SYS_sched_getattr, 0, &wish, sizeof wish, 0) == 0 && wish.policy == SCHED_OTHER) {
        wish.runtime = urgent ? URGENT_SLICE_NS : 0;
        (void)syscall(SYS_sched_setattr, 0, &wish, 0);
    }
}

static void write_group(cairn_log_thread *l)
{
    double begin = cairn_monotonic();
    double seconds;

    l->status = l->write(l->context, &l->error);
    seconds = cairn_monotonic() - begin;
    l->slow_writes = l->slow_writes << 1 | (seconds >= SLOW_SECONDS);
    if (seconds >= STUCK_SECONDS) {
        l->slow_writes |= (1U << SLOW_WRITES) - 1;
    }
    atomic_store_explicit(&l->done, true, memory_order_release);
}

static void *log_main(void *argument)
{
    cairn_log_thread *l = argument;
    bool is_urgent = false;

    pthread_mutex_lock(&l->mutex);
    while (!l->stop) {
        if (!l->wanted) {
            pthread_cond_wait(&l->wake, &l->mutex);
            continue;
        }
        l->wanted = false;
        pthread_mutex_unlock(&l->mutex);
        if (l->urgent != is_urgent) {
            is_urgent = l->urgent;
            set_urgent(is_urgent);
        }
        write_group(l);
        cairn_wake(l->process);
        pthread_mutex_lock(&l->mutex);
    }
    pthread_mutex_unlock(&l->mutex);
    return NULL;
}

cairn_status cairn_log_thread_start(cairn_process *p, cairn_log_thread *l, cairn_log_write_group write, void *context,
                                    cairn_error *error)
{
    int failed;

    l->process = p;
    l->write = write;
    l->context = context;
    pthread_mutex_init(&l->mutex, NULL);
    pthread_cond_init(&l->wake, NULL);
    failed = cairn_thread_start(&l->thread, log_main, l);
    l->started = failed == 0;
    return failed == 0 ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "a log's thread: %s", strerror(failed));
}

void cairn_log_thread_end(cairn_log_thread *l)
{
    if (!l->started) {
        return;
    }
    pthread_mutex_lock(&l->mutex);
    l->stop = true;
    pthread_cond_signal(&l->wake);
    pthread_mutex_unlock(&l->mutex);
    pthread_join(l->thread, NULL);
    pthread_mutex_destroy(&l->mutex);
    pthread_cond_destroy(&l->wake);
    memset(l, 0, sizeof *l);
}

bool cairn_log_thread_is_spared(const cairn_log_thread *l, size_t bytes)
{
    return cairn_is_waiting(l->process) && __builtin_popcountll(l->slow_writes) < SLOW_WRITES && bytes <= HERE_BYTES;
}

void cairn_log_thread_write(cairn_log_thread *l, size_t bytes)
{
    if (cairn_log_thread_is_spared(l, bytes)) {
        write_group(l);
        return;
    }
    pthread_mutex_lock(&l->mutex);
    l->wanted = true;
    pthread_mutex_unlock(&l->mutex);
    pthread_cond_signal(&l->wake); /* not before: it would wake up only to wait for the mutex */
}

/* The store is relaxed, since the next write is requested under the mutex. */
bool cairn_log_thread_has_written(cairn_log_thread *l)
{
    if (!atomic_load_explicit(&l->done, memory_order_acquire)) {
        return false;
    }
    atomic_store_explicit(&l->done, false, memory_order_relaxed);
    return true;
}
