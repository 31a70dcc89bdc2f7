/* What wakes the driver thread, or a spare that sleeps: whoever wants it, and a kernel that says
 * that a process has ended. */
#include "rank/runtime/runtime_parts.h"

#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

void cairn_driver_wake(cairn_process *p)
{
    const runtime *own = runtime_of(p);
    uint64_t one = 1;

    if (own->wake_fd >= 0) {
        (void)!write(own->wake_fd, &one, sizeof one);
    }
}

/* The driver thread sets is_slow before it reads is_needed, so one of the two sees the other. */
void cairn_note_need(cairn_process *p)
{
    runtime *own = runtime_of(p);

    if (!atomic_load(&own->is_needed)) {
        atomic_store(&own->is_needed, true);
    }
    if (atomic_load(&own->is_slow) && atomic_exchange(&own->is_slow, false)) {
        cairn_driver_wake(p);
    }
}

/* The job's thread drives inside a call, and may sleep there. */
void cairn_wake(cairn_process *p)
{
    cairn_note_need(p);
    if (atomic_load(&p->gate.inside) != 0) {
        cairn_link_rouse(p->link);
    }
    if (atomic_load(&p->gate.inside) == 0) { /* or it has just left */
        cairn_driver_wake(p);
    }
}

void cairn_watch_ends(cairn_process *p, int fd)
{
    atomic_store_explicit(&runtime_of(p)->ends_fd, fd, memory_order_release);
}

/* The relaxed load only spares the exchange, and the next call repeats it. */
bool cairn_has_seen_end(cairn_process *p)
{
    runtime *own = runtime_of(p);

    return atomic_load_explicit(&own->has_seen_end, memory_order_relaxed) && atomic_exchange(&own->has_seen_end, false);
}

bool cairn_poll_with_ends(cairn_process *p, int milliseconds, struct pollfd *fds, size_t count)
{
    runtime *own = runtime_of(p);
    int ends = atomic_load_explicit(&own->ends_fd, memory_order_acquire);
    struct epoll_event event;

    fds[0] = (struct pollfd){.fd = ends > 0 ? ends : -1, .events = POLLIN};
    if (poll(fds, count, milliseconds) <= 0) {
        for (size_t i = 0; i < count; i++) {
            fds[i].revents = 0;
        }
    }
    /* An edge: said once, whether or not it is heard out at once. */
    if (fds[0].revents != 0 && epoll_wait(ends, &event, 1, 0) > 0) {
        atomic_store(&own->end_seen_at, cairn_monotonic());
        atomic_store(&own->has_seen_end, true);
        return true;
    }
    return false;
}

bool cairn_wait_for_ends(cairn_process *p, int milliseconds, struct pollfd *other)
{
    struct pollfd fds[2] = {{.fd = -1}, {.fd = -1}};

    if (other != NULL) {
        fds[1] = *other;
    }
    const bool has_end = cairn_poll_with_ends(p, milliseconds, fds, 2);

    if (other != NULL) {
        other->revents = fds[1].revents;
    }
    return has_end;
}
