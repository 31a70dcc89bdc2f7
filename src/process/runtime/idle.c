/* The job's thread sleeps on a futex, which cannot watch descriptors. The driver thread polls those,
 * and rings the bell. */
#include "process/runtime/idle.h"

#include "base/array.h"
#include "process/runtime/runtime_parts.h"

#define ACTIVE_SECONDS 0.001 /* the longest sleep during a snapshot */
#define SPIN_SECONDS   0.001
#define PAUSE_SECONDS  50e-6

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

/* Long payloads move only while both sides poll. The other side may take long, so the pauses grow. */
static double sleep_seconds(cairn_process *p, const cairn_idling *idling)
{
    runtime *own = runtime_of(p);
    double seconds = p->is_active ? ACTIVE_SECONDS : CAIRN_IDLE_SECONDS;

    if (own->incoming_count > 0 || cairn_link_has_transfers(p->link)) {
        const double now = cairn_monotonic();

        if (own->idle_progress != own->progress + p->sent) {
            own->idle_progress = own->progress + p->sent;
            own->idle_since = now;
        }
        const double quiet = now - own->idle_since;
        const double pause = idling->has_core && quiet < SPIN_SECONDS ? 0 : PAUSE_SECONDS + (quiet / 2);

        seconds = pause < seconds ? pause : seconds;
    }
    return idling->seconds < seconds ? idling->seconds : seconds;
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

    const double seconds = returns ? 0 : sleep_seconds(p, idling);

    if (seconds > 0) {
        atomic_store_explicit(&own->is_idle, true, memory_order_relaxed);
        cairn_link_rest(p->link, (long)(seconds * 1e9));
        atomic_store_explicit(&own->is_idle, false, memory_order_relaxed);
    }
    returns = returns || p->is_active; /* the snapshot may be waiting for a safe point */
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
