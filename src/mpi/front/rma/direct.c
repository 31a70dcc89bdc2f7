/* Access to the windows of ranks on the same host, without their help.
 *
 * In a window whose memory MPI allocates, each rank has a segment that its neighbours map on first
 * use. It begins with a lock, which makes accumulations atomic, whether the origin or the target
 * carries them out. The rank's memory follows, unless the window is a shared one anyway. */
#include "mpi/front/rma/window.h"

#include <sched.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define HEAD_BYTES  4096U
#define SERVE_EVERY 64U /* direct accesses */

struct segment_head {
    uint64_t key;
    atomic_bool is_locked;
};

static size_t segment_bytes(const window *w, int64_t size)
{
    return HEAD_BYTES + (w->flavor == MPI_WIN_FLAVOR_ALLOCATE ? (size_t)size + 1 : 0);
}

/* A program may have thousands of windows, and needs descriptors of its own. */
static bool is_affordable(int fd)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)fd < limit.rlim_cur / 2;
}

char *direct_create(window *w)
{
    const size_t bytes = segment_bytes(w, w->size);

    w->head = back_has_direct_access() ? cairn_shared_create("cairn-window", bytes, &w->segment) : NULL;
    if (w->head != NULL && !is_affordable(w->segment.fd)) {
        direct_free(w);
    }
    return w->head == NULL ? NULL : (char *)w->head + HEAD_BYTES;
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
    (void)munmap(w->head, segment_bytes(w, w->size));
    (void)close(w->segment.fd);
    w->head = NULL;
    w->segment = (cairn_shared_id){0};
}

static void map_peer(window *w, int rank)
{
    const window_memory *memory = &w->memories[rank];
    window_peer *peer = &w->peers[rank];

    if (rank == w->all->rank) {
        peer->head = w->head;
    } else if (memory->place == w->memories[w->all->rank].place) {
        peer->head = cairn_shared_map(&memory->segment, segment_bytes(w, memory->size));
    }
    if (peer->head == NULL) {
        peer->is_unmappable = true;
    } else {
        peer->base = w->shared != NULL ? shared_base(w, rank) : (char *)peer->head + HEAD_BYTES;
    }
}

/* An access must not overtake the orders that were sent to the same rank. */
bool direct_begin(window *w, int rank)
{
    const window_peer *peer = &w->peers[rank];

    if (w->head == NULL || peer->is_unmappable || peer->unconfirmed || peer->first != NULL) {
        return false;
    }
    if (peer->head == NULL) {
        map_peer(w, rank);
    }
    w->is_direct = peer->head != NULL && back_direct_begin();
    return w->is_direct;
}

/* A program may poll by direct accesses, and keep the progress thread out meanwhile. */
void direct_end(void)
{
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
    while (head != NULL && atomic_exchange_explicit(&head->is_locked, true, memory_order_acquire)) {
        (void)sched_yield();
    }
}

void direct_unlock(segment_head *head)
{
    if (head != NULL) {
        atomic_store_explicit(&head->is_locked, false, memory_order_release);
    }
}
