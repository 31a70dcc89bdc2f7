/* Windows in memory that all their ranks map. The back provides it, and this file divides it. */
#include "mpi/front/large.h"
#include "mpi/front/rma/window.h"

#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"

#include <stdlib.h>
#include <string.h>

#define LINE 64 /* bytes of the processor's cache that two processes better do not share */

typedef struct segment {
    uint64_t at, size, unit;
} segment;

struct shared_memory {
    char *all;
    size_t size;
    int count;
    bool apart;         /* alloc_shared_noncontig */
    segment segments[]; /* of each rank */
};

static uint64_t maximum(void *context, uint64_t value)
{
    schedule *s = schedule_new(context);

    collective_allreduce(s, MPI_IN_PLACE, &value, 1, MPI_UINT64_T, MPI_MAX);
    (void)schedule_do(s, "MPI_Win_allocate_shared");
    return value;
}

static back_sharers sharers_of(communicator *all)
{
    return (back_sharers){.ranks = all->members,
                          .count = (uint32_t)all->size,
                          .own = (uint32_t)all->rank,
                          .maximum = all->is_void ? NULL : maximum,
                          .context = all};
}

/* Among segments that do not adjoin, an empty one has no address. */
static char *address_of(const struct shared_memory *s, const segment *one)
{
    return s->apart && one->size == 0 ? NULL : s->all + one->at;
}

struct shared_memory *shared_make(const window *w, bool apart, char **own)
{
    communicator *all = w->all;
    struct shared_memory *s = memory_alloc(sizeof *s + (size_t)all->size * sizeof *s->segments);
    const segment mine = {.size = (uint64_t)w->size, .unit = (uint64_t)w->whole_unit};
    const back_sharers sharers = sharers_of(all);

    if (back_is_replaying()) {
        back_abort(
            CAIRN_EXIT_AGAIN,
            "MPI_Win_allocate_shared: a replacement rank cannot get the failed rank's memory: the job is relaunched");
    }
    collective_tell(all, (const int *)(const void *)&mine, sizeof mine / sizeof(int), (int *)(void *)s->segments);
    s->count = all->size;
    s->apart = apart;
    s->size = 0;
    for (int i = 0; i < s->count; i++) {
        s->segments[i].at = s->size;
        s->size += s->segments[i].size;
        if (apart) {
            s->size = (s->size + LINE - 1) / LINE * LINE;
        }
    }
    s->size += s->size == 0;
    s->all = back_shared_map(&sharers, s->size);
    if (s->all == NULL) {
        free(s);
        return NULL;
    }
    *own = address_of(s, &s->segments[all->rank]);
    return s;
}

void shared_free(const window *w)
{
    const back_sharers sharers = sharers_of(w->all);

    back_shared_unmap(&sharers, w->shared->all, w->shared->size);
    free(w->shared);
}

char *shared_base(const window *w, int rank)
{
    return address_of(w->shared, &w->shared->segments[rank]);
}

/* The rank that MPI_PROC_NULL stands for in a query. */
static int first_with_memory(const window *w)
{
    for (int rank = 0; rank < w->all->size; rank++) {
        if (w->memories[rank].size > 0) {
            return rank;
        }
    }
    return 0;
}

static int query(const char *call, MPI_Win handle, int rank, MPI_Aint *size, void *unit, size_t unit_bytes, void *base)
{
    const window *w = window_of(handle, call);
    const segment *found;
    char *at;

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    if (size == NULL || unit == NULL || base == NULL) {
        return window_null(handle);
    }
    if (w->flavor == MPI_WIN_FLAVOR_DYNAMIC || (rank != MPI_PROC_NULL && (rank < 0 || rank >= w->all->size))) {
        return window_error(w, w->flavor == MPI_WIN_FLAVOR_DYNAMIC ? MPI_ERR_RMA_FLAVOR : MPI_ERR_RANK, call);
    }
    const int meant = rank == MPI_PROC_NULL ? first_with_memory(w) : rank;

    if (w->shared == NULL) { /* MPI 4.1: memory that this rank cannot reach has the size 0 */
        const bool is_own = meant == w->all->rank;

        *size = is_own ? w->size : 0;
        large_store(unit, unit_bytes, w->memories[meant].unit);
        *(void **)base = is_own ? w->base : NULL;
        return MPI_SUCCESS;
    }
    found = &w->shared->segments[meant];
    at = address_of(w->shared, found);
    *size = (MPI_Aint)found->size;
    large_store(unit, unit_bytes, (int64_t)found->unit);
    memcpy(base, &at, sizeof at);
    return MPI_SUCCESS;
}

// NOLINTNEXTLINE(bugprone-macro-parentheses): PLACE is a type
#define SHARED_QUERY(COUNT, PLACE) MPI_Win handle, int rank, MPI_Aint *size, PLACE *unit, void *base
BOTH_COUNTS(MPI_Win_shared_query, SHARED_QUERY, query(__func__, handle, rank, size, unit, sizeof *unit, base))
