/* The job's thread sleeps on a futex, which cannot watch descriptors. The driver thread polls those,
 * and rings the bell. */
#include "process/runtime/idle.h"

#include "base/array.h"
#include "process/runtime/runtime_parts.h"

#include <sched.h>

#define ACTIVE_SECONDS   0.001  /* the longest sleep during a snapshot */
#define TRANSFER_SECONDS 0.0001 /* and while a long payload is under way */

static bool is_same_set(const watched_set *set, const cairn_idling *idling)
{
    if (set->count != idling->count) {
        return false;
    }
    for (size_t i = 0; i < set->count; i++) {
        if (set->fds[i].fd != idling->fds[i].fd || set->fds[i].events != idling->fds[i].events) {
            return false;
        }
    }
    return true;
}

/* Only this thread changes the set, so it reads it without the lock. */
static void watch(cairn_process *p, const cairn_idling *idling)
{
    watched_set *set = &runtime_of(p)->watched;

    if (is_same_set(set, idling)) {
        return;
    }
    (void)pthread_mutex_lock(&set->lock);
    if (CAIRN_RESERVE(set->fds, set->capacity, idling->count)) {
        for (size_t i = 0; i < idling->count; i++) {
            set->fds[i] = idling->fds[i];
        }
        set->count = idling->count;
    } else {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "watching %zu descriptors", idling->count);
    }
    (void)pthread_mutex_unlock(&set->lock);
    cairn_driver_wake(p);
}

/* After an event the next call polls again, since a stream often has more at once. */
static bool has_event(watched_set *set, const cairn_idling *idling)
{
    if (atomic_load_explicit(&set->has_event, memory_order_relaxed) && atomic_exchange(&set->has_event, false) &&
        poll(idling->fds, idling->count, 0) > 0) {
        atomic_store(&set->has_event, true);
        return true;
    }
    return false;
}

static double sleep_seconds(const cairn_process *p, double poll_seconds)
{
    const bool has_transfers = runtime_of(p)->incoming_count > 0 || cairn_link_has_transfers(p->link);
    const double longest = has_transfers ? TRANSFER_SECONDS : p->is_active ? ACTIVE_SECONDS : CAIRN_IDLE_SECONDS;

    return poll_seconds < longest && !cairn_link_may_rest(p->link, p->count) ? poll_seconds : longest;
}

static void sleep_once(cairn_process *p, double seconds)
{
    if (seconds > 0) {
        cairn_link_rest(p->link, (long)(seconds * 1e9));
    } else {
        (void)sched_yield();
    }
}

bool cairn_idle(cairn_process *p, const cairn_idling *idling)
{
    runtime *own = runtime_of(p);

    for (size_t i = 0; i < idling->count; i++) {
        idling->fds[i].revents = 0;
    }
    cairn_enter(p);
    const uint64_t progress = own->progress;
    const bool was_active = p->is_active;

    watch(p, idling);
    cairn_drive(p);
    bool returns = has_event(&own->watched, idling) || own->progress != progress || p->is_active != was_active ||
                   p->fatal != CAIRN_OK || p->stopped || cairn_has_message(p);

    if (!returns) {
        atomic_store_explicit(&own->is_idle, true, memory_order_relaxed);
        sleep_once(p, sleep_seconds(p, idling->poll_seconds));
        atomic_store_explicit(&own->is_idle, false, memory_order_relaxed);
        returns = p->is_active; /* the snapshot may be waiting for a safe point */
    }
    cairn_exit_call(p);
    return returns;
}

int cairn_idle_bell(cairn_process *p)
{
    cairn_enter(p);
    const int fd = cairn_link_share_bell(p->link);

    cairn_exit_call(p);
    return fd;
}

bool cairn_idle_needs_polling(cairn_process *p)
{
    cairn_enter(p);
    const bool may_rest = cairn_link_may_rest(p->link, p->count);

    cairn_exit_call(p);
    return !may_rest;
}
