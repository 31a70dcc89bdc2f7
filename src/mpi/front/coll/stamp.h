/* Every message of a collective call has a stamp in its tag, which names the call. The receiver
 * compares it with its own, so that different calls never exchange data unnoticed. A tag has
 *
 *     bit 31   bits 20-30   bits 15-19   bits 11-14           bits 0-10
 *     1        first_tag    the kind     root and operation   the call's number on its communicator
 *
 * Matching ignores the stamp (MATCH_STAMP). Messages in snapshots of earlier releases have none. */
#ifndef CAIRN_MPI_STAMP_H
#define CAIRN_MPI_STAMP_H

#include "mpi/front/front.h"

#define STAMP_NUMBERS    2048U
#define STAMP_PERSISTENT 1024U /* the numbers from here on are those of persistent calls */
#define STAMP_DETAILS    16U
#define STAMP_KIND_SHIFT 15

/* Which ranks send data to which. */
typedef enum collective_flow {
    FLOW_NONE,
    FLOW_FROM_ROOT,
    FLOW_TO_ROOT,
    FLOW_ALL,       /* each to each */
    FLOW_COMBINED,  /* all have operands of one signature */
    FLOW_NEIGHBOURS /* along the edges of the topology */
} collective_flow;

/* Snapshots may hold these numbers, so new kinds go at the end. */
#define COLLECTIVE_KINDS(X)                                                                                            \
    X(OTHER, "a call that creates or synchronises a communicator, window or file", NONE)                               \
    X(BARRIER, "MPI_Barrier", NONE)                                                                                    \
    X(BCAST, "MPI_Bcast", FROM_ROOT)                                                                                   \
    X(GATHER, "MPI_Gather", TO_ROOT)                                                                                   \
    X(GATHERV, "MPI_Gatherv", TO_ROOT)                                                                                 \
    X(SCATTER, "MPI_Scatter", FROM_ROOT)                                                                               \
    X(SCATTERV, "MPI_Scatterv", FROM_ROOT)                                                                             \
    X(ALLGATHER, "MPI_Allgather", ALL)                                                                                 \
    X(ALLGATHERV, "MPI_Allgatherv", ALL)                                                                               \
    X(ALLTOALL, "MPI_Alltoall", ALL)                                                                                   \
    X(ALLTOALLV, "MPI_Alltoallv", ALL)                                                                                 \
    X(ALLTOALLW, "MPI_Alltoallw", ALL)                                                                                 \
    X(REDUCE, "MPI_Reduce", TO_ROOT)                                                                                   \
    X(ALLREDUCE, "MPI_Allreduce", COMBINED)                                                                            \
    X(SCAN, "MPI_Scan", COMBINED)                                                                                      \
    X(EXSCAN, "MPI_Exscan", COMBINED)                                                                                  \
    X(REDUCE_SCATTER, "MPI_Reduce_scatter", ALL)                                                                       \
    X(REDUCE_SCATTER_BLOCK, "MPI_Reduce_scatter_block", ALL)                                                           \
    X(NEIGHBOR_ALLGATHER, "MPI_Neighbor_allgather", NEIGHBOURS)                                                        \
    X(NEIGHBOR_ALLGATHERV, "MPI_Neighbor_allgatherv", NEIGHBOURS)                                                      \
    X(NEIGHBOR_ALLTOALL, "MPI_Neighbor_alltoall", NEIGHBOURS)                                                          \
    X(NEIGHBOR_ALLTOALLV, "MPI_Neighbor_alltoallv", NEIGHBOURS)                                                        \
    X(NEIGHBOR_ALLTOALLW, "MPI_Neighbor_alltoallw", NEIGHBOURS)

typedef enum collective_kind {
#define COLLECTIVE_KIND(id, name, flow) KIND_##id,
    COLLECTIVE_KINDS(COLLECTIVE_KIND)
#undef COLLECTIVE_KIND
} collective_kind;

collective_flow stamp_flow(collective_kind kind);

/* A number for a predefined operation, or one for all of the program's own; 0 for NULL. */
uint32_t stamp_operation(MPI_Op op);
const char *stamp_operation_name(uint32_t operation);

/* To be ORed into a tag. `root` is 0 and `op` NULL if the call has none. */
static inline uint32_t stamp_of(collective_kind kind, int root, MPI_Op op)
{
    const uint32_t detail = ((uint32_t)root + (op == 0 ? 0 : stamp_operation(op))) % STAMP_DETAILS;

    return (uint32_t)kind << STAMP_KIND_SHIFT | detail * STAMP_NUMBERS;
}

static inline bool stamp_differs(uint32_t own_tag, uint32_t got_tag)
{
    return __builtin_expect(own_tag != got_tag, 0) && (got_tag & MATCH_STAMPED) != 0;
}

/* Reports that, and ends the job. `from` is a rank of MPI_COMM_WORLD. `is_in_call`: this thread is in
 * the call that has `own_tag`. */
_Noreturn void stamp_refuse(const communicator *c, uint32_t own_tag, uint32_t got_tag, uint32_t from, bool is_in_call);

#endif
