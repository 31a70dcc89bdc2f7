/* Access to the windows of ranks on the same host, without their help.
 *
 * In a window whose memory MPI allocates, each rank has a segment that its neighbours map on first
 * use. It begins with a lock, which makes accumulations atomic, whether the origin or the target
 * carries them out. The rank's memory follows, unless the window is a shared one anyway. */
#include "mpi/front/rma/window.h"

#include <sched.h>
#include <stdatomic.h>
#include <sys/mman.h>

#define HEAD_BYTES  4096U
#define SERVE_EVERY 64U /* direct accesses */

struct segment_head {
    uint64_t reserved; /* for the back */
    atomic_bool is_locked;
};

static size_t segment_bytes(const window *w, int64_t size)
{
    return HEAD_BYTES + (w->flavor == MPI_WIN_FLAVOR_ALLOCATE ? (size_t)size + 1 : 0);
}

char *direct_create(window *w)
{
    w->head = back_segment_create(w->all->members, (uint32_t)w->all->size, segment_bytes(w, w->size), &w->segment);
    return w->head == NULL ? NULL : (char *)w->head + HEAD_BYTES;
}

bool direct_is_possible(const window *w)
{
    for (int i = 0; i < w->all->size; i++) {
        if (w->memories[i].segment.words[0] != 0) {
            return true;
        }
    }
    return false;
}

void direct_free(window *w)
{
    if (w->head == NULL) {
        return;
    }
    for (int i = 0; i < w->all->size; i++) {
        if (w->peers[i].head != NULL && w->peers[i].head != w->head) {
            (void)munmap(w->peers[i].head, segment_bytes(w, w->memories[i].size));
        }
    }
    back_segment_free(&w->segment, w->head, segment_bytes(w, w->size));
}

static __attribute__((noinline)) void map_peer(window *w, int rank)
{
    const window_memory *memory = &w->memories[rank];
    window_peer *peer = &w->peers[rank];

    if (rank == w->all->rank) {
        peer->head = w->head;
    } else if (memory->segment.words[0] != 0) {
        peer->head = back_segment_map(w->all->members[rank], &memory->segment, segment_bytes(w, memory->size));
    }
    if (peer->head == NULL) {
        peer->is_unmappable = true;
    } else {
        peer->base = w->shared != NULL ? shared_base(w, rank) : (char *)peer->head + HEAD_BYTES;
    }
}

static bool try_lock(segment_head *head)
{
    return !atomic_exchange_explicit(&head->is_locked, true, memory_order_acquire);
}

/* An access must not overtake the orders that were sent to the same rank. The lock is awaited
 * outside of the access, since its holder may be stopped until this rank has recorded for a
 * snapshot. */
inline bool direct_begin(window *w, int rank, bool locks)
{
    const window_peer *peer = &w->peers[rank];

    if (w->head == NULL || peer->is_unmappable || peer->unconfirmed || peer->first != NULL) {
        return false;
    }
    if (peer->head == NULL) {
        map_peer(w, rank);
    }
    for (;;) {
        w->is_direct = peer->head != NULL && back_direct_begin(w->all->members[rank]);
        if (!w->is_direct || !locks || try_lock(peer->head)) {
            return w->is_direct;
        }
        back_direct_end();
        (void)sched_yield();
    }
}

/* A program may poll by direct accesses, and keep the progress thread out meanwhile. */
void direct_end(segment_head *locked)
{
    direct_unlock(locked);
    back_direct_end();
    direct_serve();
}

void direct_serve(void)
{
    static unsigned calls;

    if (++calls % SERVE_EVERY == 0) {
        (void)back_serve();
    }
}

void direct_lock(segment_head *head)
{
    while (head != NULL && !try_lock(head)) {
        (void)sched_yield();
    }
}

void direct_unlock(segment_head *head)
{
    if (head != NULL) {
        atomic_store_explicit(&head->is_locked, false, memory_order_release);
    }
}
