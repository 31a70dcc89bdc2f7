/* Cartesian grids of processes, numbered row by row. */
#include "mpi/front/coll/check.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/comm/topology.h"

#include <stdlib.h>
#include <string.h>

struct grid {
    int count; /* of dimensions */
    struct dimension {
        int size, periodic;
    } dimensions[];
};

typedef struct grid grid;

static grid *room(int count)
{
    grid *g = memory_alloc(sizeof *g + (size_t)count * sizeof g->dimensions[0]);

    g->count = count;
    return g;
}

grid *grid_copy(const grid *g)
{
    grid *copy = g == NULL ? NULL : room(g->count);

    if (copy != NULL) {
        memcpy(copy->dimensions, g->dimensions, (size_t)g->count * sizeof g->dimensions[0]);
    }
    return copy;
}

/* NULL: *code is what the program gets. */
static communicator *check(const char *call, MPI_Comm comm, int *code)
{
    communicator *c = communicator_of(comm, call);

    *code = c == NULL ? MPI_ERR_COMM : MPI_SUCCESS;
    if (c != NULL && c->grid == NULL) {
        *code = communicator_error(c, MPI_ERR_TOPOLOGY, call);
        return NULL;
    }
    return c;
}

/* The rank at these coordinates; outside of a dimension that is not periodic: MPI_PROC_NULL. */
static int rank_at(const grid *g, const int *at)
{
    int rank = 0;

    for (int i = 0; i < g->count; i++) {
        const int size = g->dimensions[i].size;

        if (!g->dimensions[i].periodic && (at[i] < 0 || at[i] >= size)) {
            return MPI_PROC_NULL;
        }
        rank = rank * size + (at[i] % size + size) % size;
    }
    return rank;
}

static void coordinates_of(const grid *g, int rank, int count, int *at)
{
    for (int i = g->count - 1; i >= 0; i--) {
        if (i < count) {
            at[i] = rank % g->dimensions[i].size;
        }
        rank /= g->dimensions[i].size;
    }
}

int grid_room(const grid *g)
{
    return 2 * g->count;
}

/* The ranks one step before and behind in a dimension. */
static void shift(const communicator *c, int dimension, int distance, int *before, int *behind)
{
    int *at = memory_alloc((size_t)c->grid->count * sizeof *at);

    coordinates_of(c->grid, c->rank, c->grid->count, at);
    at[dimension] += distance;
    *behind = rank_at(c->grid, at);
    at[dimension] -= 2 * distance;
    *before = rank_at(c->grid, at);
    free(at);
}

void grid_neighbours(const communicator *c, int *ranks)
{
    for (int i = 0; i < c->grid->count; i++) {
        shift(c, i, 1, &ranks[2 * i], &ranks[2 * i + 1]);
    }
}

/* ---------------------------------------------------------------- making one */

/* Of a grid; -1: there are not so many. */
static int64_t processes_of(const communicator *c, int count, const int *sizes)
{
    int64_t total = 1;

    for (int i = 0; i < count && total <= c->size; i++) {
        total = sizes[i] > 0 ? total * sizes[i] : INT64_MAX;
    }
    return count < 0 || total > c->size ? -1 : total;
}

int MPI_Cart_create(MPI_Comm comm, int count, const int *sizes, const int *periodic, int reorder, MPI_Comm *out)
{
    ENTER;
    communicator *c = communicator_within(comm, "MPI_Cart_create");
    int64_t total;
    grid *g;
    int code;

    (void)reorder;
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL || LACKS_ARRAY(sizes, count) || LACKS_ARRAY(periodic, count)) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    total = processes_of(c, count, sizes);
    if (total < 0) {
        *out = MPI_COMM_NULL;
        return communicator_error(c, MPI_ERR_DIMS, "MPI_Cart_create");
    }
    check_arguments(c, count, sizes, periodic);
    code = communicator_create("MPI_Cart_create", c, c->rank < total ? (int)total : 0, c->members, out);
    if (*out != MPI_COMM_NULL) {
        g = room(count);
        for (int i = 0; i < count; i++) {
            g->dimensions[i] = (struct dimension){.size = sizes[i], .periodic = periodic[i] != 0};
        }
        communicator_of(*out, "MPI_Cart_create")->grid = g;
    }
    return code;
}

int MPI_Cart_map(MPI_Comm comm, int count, const int *sizes, const int *periodic, int *rank)
{
    ENTER;
    const communicator *c = communicator_within(comm, "MPI_Cart_map");
    int64_t total;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (rank == NULL || LACKS_ARRAY(sizes, count) || LACKS_ARRAY(periodic, count)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    total = processes_of(c, count, sizes);
    if (total < 0) {
        return communicator_error(c, MPI_ERR_DIMS, "MPI_Cart_map");
    }
    *rank = c->rank < total ? c->rank : MPI_UNDEFINED;
    return MPI_SUCCESS;
}

/* The processes whose coordinates differ from this one's only in the dimensions that stay. */
static roster *slice_of(const communicator *c, const int *stays, int size)
{
    roster *slice = roster_new(size);
    int *at = memory_alloc((size_t)c->grid->count * sizeof *at);

    coordinates_of(c->grid, c->rank, c->grid->count, at);
    for (int rank = 0; rank < size; rank++) {
        for (int i = c->grid->count - 1, rest = rank; i >= 0; i--) {
            if (stays[i]) {
                at[i] = rest % c->grid->dimensions[i].size;
                rest /= c->grid->dimensions[i].size;
            }
        }
        slice->members[slice->size++] = c->members[rank_at(c->grid, at)];
    }
    free(at);
    return slice;
}

int MPI_Cart_sub(MPI_Comm comm, const int *stays, MPI_Comm *out)
{
    ENTER;
    int code;
    communicator *c = check("MPI_Cart_sub", comm, &code);
    int size = 1;
    roster *slice;
    grid *kept;

    if (c == NULL) {
        return code;
    }
    if (out == NULL || LACKS_ARRAY(stays, c->grid->count)) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    check_arguments(c, c->grid->count, NULL, stays);
    kept = room(c->grid->count);
    kept->count = 0;
    for (int i = 0; i < c->grid->count; i++) {
        if (stays[i]) {
            kept->dimensions[kept->count++] = c->grid->dimensions[i];
            size *= c->grid->dimensions[i].size;
        }
    }
    slice = slice_of(c, stays, ABI_EMPTY_GRID_IS_ONE_RANK && kept->count == 0 && c->rank != 0 ? 0 : size);
    code = communicator_create("MPI_Cart_sub", c, slice->size, slice->members, out);
    roster_drop(slice);
    if (*out == MPI_COMM_NULL) {
        free(kept);
        return code;
    }
    communicator_of(*out, "MPI_Cart_sub")->grid = kept;
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- asking one */

int MPI_Cartdim_get(MPI_Comm comm, int *count)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Cartdim_get", comm, &code);

    if (c != NULL && count == NULL) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (c != NULL) {
        *count = c->grid->count;
    }
    return code;
}

int MPI_Cart_get(MPI_Comm comm, int count, int *sizes, int *periodic, int *at)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Cart_get", comm, &code);

    if (c != NULL && count > 0 && c->grid->count > 0 && (sizes == NULL || periodic == NULL || at == NULL)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (c != NULL) {
        for (int i = 0; i < count && i < c->grid->count; i++) {
            sizes[i] = c->grid->dimensions[i].size;
            periodic[i] = c->grid->dimensions[i].periodic;
        }
        coordinates_of(c->grid, c->rank, count, at);
    }
    return code;
}

int MPI_Cart_coords(MPI_Comm comm, int rank, int count, int *at)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Cart_coords", comm, &code);

    if (c != NULL && count > 0 && LACKS_ARRAY(at, c->grid->count)) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (c != NULL && (rank < 0 || rank >= c->size)) {
        return communicator_error(c, fault_rank(MPI_ERR_RANK, rank, c), "MPI_Cart_coords");
    }
    if (c != NULL) {
        coordinates_of(c->grid, rank, count, at);
    }
    return code;
}

int MPI_Cart_rank(MPI_Comm comm, const int *at, int *rank)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Cart_rank", comm, &code);

    if (c != NULL && (rank == NULL || LACKS_ARRAY(at, c->grid->count))) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (c != NULL) {
        *rank = rank_at(c->grid, at);
        if (*rank == MPI_PROC_NULL) {
            return communicator_error(c, MPI_ERR_ARG, "MPI_Cart_rank");
        }
    }
    return code;
}

int MPI_Cart_shift(MPI_Comm comm, int dimension, int distance, int *from, int *to)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Cart_shift", comm, &code);

    if (c == NULL) {
        return code;
    }
    if (from == NULL || to == NULL) {
        return fault_null_on(comm, MPI_ERR_ARG);
    }
    if (dimension < 0 || dimension >= c->grid->count) {
        return communicator_error(c, MPI_ERR_DIMS, "MPI_Cart_shift");
    }
    shift(c, dimension, distance, from, to);
    return MPI_SUCCESS;
}
