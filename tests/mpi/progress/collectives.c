/* Blocking collective calls, and the calls that create communicators.
 *
 * All ranks of the operation's communicator make the same call, each as soon as its role allows.
 * The results are not checked here. They enter the digest, so the other MPI checks them. */
#include "progress.h"

#include <string.h>

enum { BARRIER, BCAST, GATHER, GATHERV, SCATTER, SCATTERV, ALLGATHER, ALLGATHERV, ALLTOALL, ALLTOALLV, ALLTOALLW };
enum { REDUCE, ALLREDUCE, IN_PLACE, REDUCE_SCATTER, REDUCE_SCATTER_BLOCK, SCAN, EXSCAN };
enum { INTER_BARRIER, INTER_BCAST, INTER_REDUCE, INTER_ALLREDUCE, INTER_ALLGATHER, INTER_ALLTOALL };
enum { DUP, SPLIT, CREATE, CREATE_GROUP, CART, DIST_GRAPH, INTERCOMM, MERGE };

/* The arguments of the calls whose blocks may differ. The blocks lie in reverse order. */
typedef struct {
    int counts[RANKS_MAX];
    int places[RANKS_MAX];
    int byte_places[RANKS_MAX];
    MPI_Datatype types[RANKS_MAX];
} blocks;

static blocks blocks_of(const operation *op, int count)
{
    blocks b = {0};

    for (int i = 0; i < count; i++) {
        b.counts[i] = op->count;
        b.places[i] = (count - 1 - i) * op->count;
        b.byte_places[i] = (count - 1 - i) * op->span * (int)sizeof(uint32_t);
        b.types[i] = op->type;
    }
    return b;
}

static void fill_with_own(operation *op)
{
    memcpy(op->in, data_out(op), (size_t)op->span * sizeof(uint32_t));
}

/* ---------------------------------------------------------------- within a communicator */

static void move_once(operation *op)
{
    const blocks b = blocks_of(op, op->size);
    const uint32_t *out = data_out(op);
    const int count = op->count;
    MPI_Datatype type = op->type;

    switch (op->variant) {
    case BARRIER:
        MPI_Barrier(op->comm);
        break;
    case BCAST:
        fill_with_own(op);
        MPI_Bcast(op->in, count, type, op->root, op->comm);
        break;
    case GATHER:
        MPI_Gather(out, count, type, op->in, count, type, op->root, op->comm);
        break;
    case GATHERV:
        MPI_Gatherv(out, count, type, op->in, b.counts, b.places, type, op->root, op->comm);
        break;
    case SCATTER:
        MPI_Scatter(out, count, type, op->in, count, type, op->root, op->comm);
        break;
    case SCATTERV:
        MPI_Scatterv(out, b.counts, b.places, type, op->in, count, type, op->root, op->comm);
        break;
    case ALLGATHER:
        MPI_Allgather(out, count, type, op->in, count, type, op->comm);
        break;
    case ALLGATHERV:
        MPI_Allgatherv(out, count, type, op->in, b.counts, b.places, type, op->comm);
        break;
    case ALLTOALL:
        MPI_Alltoall(out, count, type, op->in, count, type, op->comm);
        break;
    case ALLTOALLV:
        MPI_Alltoallv(out, b.counts, b.places, type, op->in, b.counts, b.places, type, op->comm);
        break;
    default:
        MPI_Alltoallw(out, b.counts, b.byte_places, b.types, op->in, b.counts, b.byte_places, b.types, op->comm);
    }
}

static void call_move(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        move_once(op);
        data_absorb(op->in, op->in_words);
    }
}

/* Returns whether the standard defines this rank's result. */
static bool reduce_once(operation *op)
{
    const blocks b = blocks_of(op, op->size);
    const uint32_t *out = data_out(op);

    switch (op->variant) {
    case REDUCE:
        MPI_Reduce(out, op->in, op->count, op->type, MPI_SUM, op->root, op->comm);
        return op->rank == op->root;
    case ALLREDUCE:
        MPI_Allreduce(out, op->in, op->count, op->type, MPI_SUM, op->comm);
        return true;
    case IN_PLACE:
        fill_with_own(op);
        MPI_Allreduce(MPI_IN_PLACE, op->in, op->count, op->type, MPI_BXOR, op->comm);
        return true;
    case REDUCE_SCATTER:
        MPI_Reduce_scatter(out, op->in, b.counts, op->type, MPI_SUM, op->comm);
        return true;
    case REDUCE_SCATTER_BLOCK:
        MPI_Reduce_scatter_block(out, op->in, op->count, op->type, MPI_SUM, op->comm);
        return true;
    case SCAN:
        MPI_Scan(out, op->in, op->count, op->type, MPI_SUM, op->comm);
        return true;
    default:
        MPI_Exscan(out, op->in, op->count, op->type, MPI_SUM, op->comm);
        return op->rank > 0;
    }
}

static void call_reduce(operation *op)
{
    for (op->round = 0; op->round < op->choice->rounds; op->round++) {
        if (reduce_once(op)) {
            data_absorb(op->in, (size_t)op->span);
        }
    }
}

/* ---------------------------------------------------------------- between neighbours */

/* The line is not periodic, since two ranks would then be each other's neighbour twice. */
static void make_line(operation *op)
{
    const int is_periodic = 0;

    MPI_Cart_create(op->comm, 1, &op->size, &is_periodic, 0, &op->inner);
}

static void call_neighbours(operation *op)
{
    const blocks b = blocks_of(op, 2);
    const uint32_t *out = data_out(op);

    switch (op->variant) {
    case ALLGATHER:
        MPI_Neighbor_allgather(out, op->count, op->type, op->in, op->count, op->type, op->inner);
        break;
    case ALLGATHERV:
        MPI_Neighbor_allgatherv(out, op->count, op->type, op->in, b.counts, b.places, op->type, op->inner);
        break;
    case ALLTOALL:
        MPI_Neighbor_alltoall(out, op->count, op->type, op->in, op->count, op->type, op->inner);
        break;
    case ALLTOALLV:
        MPI_Neighbor_alltoallv(out, b.counts, b.places, op->type, op->in, b.counts, b.places, op->type, op->inner);
        break;
    default: {
        const MPI_Aint places[2] = {b.byte_places[0], b.byte_places[1]};

        MPI_Neighbor_alltoallw(out, b.counts, places, b.types, op->in, b.counts, places, b.types, op->inner);
    }
    }
    data_absorb(op->in, op->in_words);
}

/* ---------------------------------------------------------------- between two groups */

static bool is_on_late_side(const operation *op)
{
    return world_rank == op->scenario->partner || world_rank == op->scenario->companion;
}

static bool is_leader(const operation *op)
{
    return world_rank == op->scenario->subject || world_rank == op->scenario->partner;
}

/* The subject and the partner lead the two groups, and have rank 0 in them. */
static void make_side(operation *op)
{
    MPI_Comm_split(op->comm, is_on_late_side(op), !is_leader(op), &op->inner);
}

static void connect_sides(const operation *op, MPI_Comm *both)
{
    const int other_leader = is_on_late_side(op) ? op->scenario->subject : op->scenario->partner;

    MPI_Intercomm_create(op->inner, 0, MPI_COMM_WORLD, other_leader, op->tag, both);
}

static void make_intercommunicator(operation *op)
{
    MPI_Comm both;

    make_side(op);
    connect_sides(op, &both);
    MPI_Comm_free(&op->inner);
    op->inner = both;
}

static int root_between_groups(const operation *op)
{
    if (is_on_late_side(op) == op->scenario->is_subject_root) {
        return 0;
    }
    return is_leader(op) ? MPI_ROOT : MPI_PROC_NULL;
}

static void call_between_groups(operation *op)
{
    const uint32_t *out = data_out(op);
    const int root = root_between_groups(op);

    switch (op->variant) {
    case INTER_BARRIER:
        MPI_Barrier(op->inner);
        break;
    case INTER_BCAST:
        fill_with_own(op);
        MPI_Bcast(op->in, op->count, op->type, root, op->inner);
        break;
    case INTER_REDUCE:
        MPI_Reduce(out, op->in, op->count, op->type, MPI_SUM, root, op->inner);
        break;
    case INTER_ALLREDUCE:
        MPI_Allreduce(out, op->in, op->count, op->type, MPI_SUM, op->inner);
        break;
    case INTER_ALLGATHER:
        MPI_Allgather(out, op->count, op->type, op->in, op->count, op->type, op->inner);
        break;
    default:
        MPI_Alltoall(out, op->count, op->type, op->in, op->count, op->type, op->inner);
    }
    data_absorb(op->in, op->in_words);
}

/* ---------------------------------------------------------------- new communicators */

static MPI_Comm create_communicator(operation *op)
{
    const int next = (op->rank + 1) % op->size, one = 1;
    MPI_Comm made;
    MPI_Group group;

    MPI_Comm_group(op->comm, &group);
    switch (op->variant) {
    case DUP:
        MPI_Comm_dup(op->comm, &made);
        break;
    case SPLIT:
        MPI_Comm_split(op->comm, op->rank % 2, -op->rank, &made);
        break;
    case CREATE:
        MPI_Comm_create(op->comm, group, &made);
        break;
    case CREATE_GROUP:
        MPI_Comm_create_group(op->comm, group, op->tag, &made);
        break;
    case CART:
        MPI_Cart_create(op->comm, 1, &op->size, &one, 0, &made);
        break;
    case DIST_GRAPH:
        MPI_Dist_graph_create(op->comm, 1, &op->rank, &one, &next, &one, MPI_INFO_NULL, 0, &made);
        break;
    case INTERCOMM:
        connect_sides(op, &made);
        break;
    default:
        MPI_Intercomm_merge(op->inner, is_on_late_side(op), &made);
    }
    MPI_Group_free(&group);
    return made;
}

static void call_create(operation *op)
{
    MPI_Comm made = create_communicator(op);
    int rank, size;

    MPI_Comm_rank(made, &rank);
    MPI_Comm_size(made, &size);
    data_absorb((const uint32_t[]){(uint32_t)rank, (uint32_t)size}, 2);
    MPI_Comm_free(&made);
}

#define REDUCES        (COLLECTIVE | CONTIGUOUS)
#define ON_A_LINE      .open = make_line, .begin = call_neighbours
#define BETWEEN_GROUPS .open = make_intercommunicator, .begin = call_between_groups

const kind collective_calls[] = {
    {"MPI_Barrier", COLLECTIVE, BARRIER, .begin = call_move},
    {"MPI_Bcast", COLLECTIVE | SERIES, BCAST, .begin = call_move},
    {"MPI_Gather", COLLECTIVE | BLOCKS | SERIES, GATHER, .begin = call_move},
    {"MPI_Gatherv", COLLECTIVE | BLOCKS, GATHERV, .begin = call_move},
    {"MPI_Scatter", COLLECTIVE | BLOCKS | SERIES, SCATTER, .begin = call_move},
    {"MPI_Scatterv", COLLECTIVE | BLOCKS, SCATTERV, .begin = call_move},
    {"MPI_Allgather", COLLECTIVE | BLOCKS, ALLGATHER, .begin = call_move},
    {"MPI_Allgatherv", COLLECTIVE | BLOCKS, ALLGATHERV, .begin = call_move},
    {"MPI_Alltoall", COLLECTIVE | BLOCKS, ALLTOALL, .begin = call_move},
    {"MPI_Alltoallv", COLLECTIVE | BLOCKS, ALLTOALLV, .begin = call_move},
    {"MPI_Alltoallw", COLLECTIVE | BLOCKS, ALLTOALLW, .begin = call_move},
    {"MPI_Reduce", REDUCES | SERIES, REDUCE, .begin = call_reduce},
    {"MPI_Allreduce", REDUCES, ALLREDUCE, .begin = call_reduce},
    {"MPI_Allreduce in place", REDUCES, IN_PLACE, .begin = call_reduce},
    {"MPI_Reduce_scatter", REDUCES | BLOCKS, REDUCE_SCATTER, .begin = call_reduce},
    {"MPI_Reduce_scatter_block", REDUCES | BLOCKS, REDUCE_SCATTER_BLOCK, .begin = call_reduce},
    {"MPI_Scan", REDUCES | SERIES, SCAN, .begin = call_reduce},
    {"MPI_Exscan", REDUCES, EXSCAN, .begin = call_reduce},
    {"MPI_Neighbor_allgather", COLLECTIVE | BLOCKS, ALLGATHER, ON_A_LINE},
    {"MPI_Neighbor_allgatherv", COLLECTIVE | BLOCKS, ALLGATHERV, ON_A_LINE},
    {"MPI_Neighbor_alltoall", COLLECTIVE | BLOCKS, ALLTOALL, ON_A_LINE},
    {"MPI_Neighbor_alltoallv", COLLECTIVE | BLOCKS, ALLTOALLV, ON_A_LINE},
    {"MPI_Neighbor_alltoallw", COLLECTIVE | BLOCKS, ALLTOALLW, ON_A_LINE},
    {"MPI_Barrier between groups", COLLECTIVE, INTER_BARRIER, BETWEEN_GROUPS},
    {"MPI_Bcast between groups", COLLECTIVE, INTER_BCAST, BETWEEN_GROUPS},
    {"MPI_Reduce between groups", REDUCES, INTER_REDUCE, BETWEEN_GROUPS},
    {"MPI_Allreduce between groups", REDUCES, INTER_ALLREDUCE, BETWEEN_GROUPS},
    {"MPI_Allgather between groups", COLLECTIVE | BLOCKS, INTER_ALLGATHER, BETWEEN_GROUPS},
    {"MPI_Alltoall between groups", COLLECTIVE | BLOCKS, INTER_ALLTOALL, BETWEEN_GROUPS},
    {"MPI_Comm_dup", COLLECTIVE | CREATES, DUP, .begin = call_create},
    {"MPI_Comm_split", COLLECTIVE | CREATES, SPLIT, .begin = call_create},
    {"MPI_Comm_create", COLLECTIVE | CREATES, CREATE, .begin = call_create},
    {"MPI_Comm_create_group", COLLECTIVE | CREATES, CREATE_GROUP, .begin = call_create},
    {"MPI_Cart_create", COLLECTIVE | CREATES, CART, .begin = call_create},
    {"MPI_Dist_graph_create", COLLECTIVE | CREATES, DIST_GRAPH, .begin = call_create},
    {"MPI_Intercomm_create", COLLECTIVE | CREATES, INTERCOMM, .open = make_side, .begin = call_create},
    {"MPI_Intercomm_merge", COLLECTIVE | CREATES, MERGE, .open = make_intercommunicator, .begin = call_create},
    {0},
};
