/* Memory that all processes of a host have. Its name is gone as soon as all have mapped it, so that
 * nothing is left behind when they die. */
#include "mpi/front/rma/window.h"

#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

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

static bool all_have(communicator *c, bool mine)
{
    schedule *s = schedule_new(c);
    int have = mine;

    collective_allreduce(s, MPI_IN_PLACE, &have, 1, MPI_INT, MPI_MIN);
    (void)schedule_do(s, "MPI_Win_allocate_shared");
    return have != 0;
}

/* NULL: this process cannot have it. */
static char *map(const char *name, size_t size, bool makes)
{
    const int descriptor = shm_open(name, makes ? O_RDWR | O_CREAT | O_EXCL : O_RDWR, 0600);
    char *all = NULL;

    if (descriptor >= 0) {
        if (!makes || posix_fallocate(descriptor, 0, (off_t)size) == 0) {
            all = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
        }
        (void)close(descriptor);
    }
    return all == MAP_FAILED ? NULL : all;
}

/* In turn: the first process makes it, and the others open it. */
static char *map_in_turn(communicator *c, size_t size)
{
    static unsigned made;
    uint64_t unique = (uint64_t)time(NULL) << 32 ^ (uint64_t)getpid() << 10 ^ made++;
    char name[60];
    char *all = NULL;
    schedule *s = schedule_new(c);
    bool have;

    collective_broadcast(s, &unique, 1, MPI_UINT64_T, 0);
    (void)schedule_do(s, "MPI_Win_allocate_shared");
    (void)snprintf(name, sizeof name, "/cairn-window-%016llx", (unsigned long long)unique);
    if (c->rank == 0) {
        all = map(name, size, true);
    }
    if (all_have(c, c->rank != 0 || all != NULL) && c->rank != 0) {
        all = map(name, size, false);
    }
    have = all_have(c, all != NULL);
    if (c->rank == 0) {
        (void)shm_unlink(name);
    }
    if (!have && all != NULL) {
        (void)munmap(all, size);
    }
    return have ? all : NULL;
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
    const segment mine = {.size = (uint64_t)w->size, .unit = (uint64_t)w->unit};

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
    s->all = map_in_turn(all, s->size);
    if (s->all == NULL) {
        free(s);
        return NULL;
    }
    *own = address_of(s, &s->segments[all->rank]);
    return s;
}

void shared_free(struct shared_memory *s)
{
    (void)munmap(s->all, s->size);
    free(s);
}

int MPI_Win_shared_query(MPI_Win handle, int rank, MPI_Aint *size, int *unit, void *base)
{
    ENTER;
    const window *w = window_of(handle, __func__);
    const segment *found;
    char *at;

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    if (w->shared == NULL || (rank != MPI_PROC_NULL && (rank < 0 || rank >= w->shared->count))) {
        return window_error(w, w->shared == NULL ? MPI_ERR_RMA_FLAVOR : MPI_ERR_RANK, __func__);
    }
    found = &w->shared->segments[rank == MPI_PROC_NULL ? 0 : rank];
    for (int i = 0; rank == MPI_PROC_NULL && i < w->shared->count; i++) { /* the first that has any */
        if (w->shared->segments[i].size > 0) {
            found = &w->shared->segments[i];
            break;
        }
    }
    at = address_of(w->shared, found);
    *size = (MPI_Aint)found->size;
    *unit = (int)found->unit;
    memcpy(base, &at, sizeof at);
    return MPI_SUCCESS;
}
