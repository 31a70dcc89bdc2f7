#include "mpi/front/comm/roster.h"

#include "mpi/front/abi.h"
#include "mpi/front/memory.h"

roster *roster_new(int capacity)
{
    roster *r = memory_alloc(sizeof *r + (size_t)capacity * sizeof *r->members);

    *r = (roster){.magic = ROSTER_MAGIC, .users = 1};
    return r;
}

roster *roster_of(roster *like, int size, const uint32_t *members)
{
    const size_t bytes = (size_t)size * sizeof *members;

    if (like != NULL && like->size == size &&
        (like->members == members || memcmp(like->members, members, bytes) == 0)) {
        return roster_hold(like);
    }
    roster *r = roster_new(size);

    r->size = size;
    memcpy(r->members, members, bytes);
    return r;
}

roster *roster_hold(roster *r)
{
    r->users++;
    return r;
}

void roster_drop(roster *r)
{
    if (--r->users == 0) {
        HANDLE_DROP(GROUP, r);
        free(r->by_process);
        free(r->placement);
        free(r);
    }
}

static int compare_processes(const void *left, const void *right, void *members)
{
    const uint32_t a = ((const uint32_t *)members)[*(const int *)left];
    const uint32_t b = ((const uint32_t *)members)[*(const int *)right];

    return (a > b) - (a < b);
}

static void make_index(roster *r)
{
    r->stride = r->size > 1 ? (int64_t)r->members[1] - r->members[0] : 1;
    for (int i = 2; i < r->size && r->stride != 0; i++) {
        r->stride = (int64_t)r->members[i] - r->members[i - 1] == r->stride ? r->stride : 0;
    }
    if (r->stride == 0) {
        r->by_process = memory_alloc((size_t)r->size * sizeof *r->by_process);
        for (int i = 0; i < r->size; i++) {
            r->by_process[i] = i;
        }
        qsort_r(r->by_process, (size_t)r->size, sizeof *r->by_process, compare_processes, r->members);
    }
}

static int search(const roster *r, uint32_t process)
{
    int low = 0;

    for (int high = r->size - 1; low < high;) {
        const int middle = low + (high - low) / 2;

        if (r->members[r->by_process[middle]] < process) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return r->by_process[low];
}

int roster_rank(roster *r, uint32_t process)
{
    if (r->size == 0) {
        return MPI_UNDEFINED;
    }
    int64_t rank = (int64_t)process - r->members[0];

    if (r->stride != 1) {
        if (r->stride == 0 && r->by_process == NULL) {
            make_index(r);
        }
        rank = r->stride != 0 ? rank / r->stride : search(r, process);
    }
    return rank >= 0 && rank < r->size && r->members[rank] == process ? (int)rank : MPI_UNDEFINED;
}
