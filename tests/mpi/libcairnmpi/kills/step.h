/* A step of the programs that are killed, in C and C++: messages to neighbours, and each kind of
 * collective call, blocking and not. All numbers are whole, and each result is part of the next
 * call. step.f90 is the same in Fortran. */
#ifndef KILLS_STEP_H
#define KILLS_STEP_H

#include "moment.h"

#include <mpi.h>
#include <stdint.h>
#include <string.h>

#define MEMBERS 8    /* at most */
#define LONG    1000 /* numbers of a long message */
#define PRIME   1000003

static int rank, size;
static MPI_Comm ring; /* a grid: each has two neighbours */

static int64_t given[MEMBERS * LONG], got[MEMBERS * LONG];

static int64_t mixed(int64_t value, int64_t more)
{
    return (value * 31 + more + 7) % PRIME;
}

static int64_t digest(int64_t value, const int64_t *numbers, int count)
{
    for (int i = 0; i < count; i++) {
        value = mixed(value, numbers[i]);
    }
    return value;
}

/* What is given to a call, and a place for what comes of it. */
static void fill(int64_t value, int count)
{
    for (int i = 0; i < count; i++) {
        given[i] = (value + i) % PRIME;
    }
    memset(got, 0, sizeof got);
}

/* One call: MPI_Bcast, or MPI_Ibcast and MPI_Wait. */
#define CALL(now, later, ...)                                                                                          \
    do {                                                                                                               \
        moment(rank);                                                                                                  \
        if (step % 2 == 0) {                                                                                           \
            MPI_##now(__VA_ARGS__);                                                                                    \
        } else {                                                                                                       \
            MPI_Request request;                                                                                       \
            MPI_I##later(__VA_ARGS__, &request);                                                                       \
            moment(rank);                                                                                              \
            MPI_Wait(&request, MPI_STATUS_IGNORE);                                                                     \
        }                                                                                                              \
    } while (0)

static int left(void)
{
    return (rank + size - 1) % size;
}

static int right(void)
{
    return (rank + 1) % size;
}

/* A message that is on its way at the safe point. */
static void send_gift(int64_t value)
{
    moment(rank);
    MPI_Send(&value, 1, MPI_INT64_T, right(), 9, ring);
}

static int64_t receive_gift(void)
{
    int64_t gift;

    moment(rank);
    MPI_Recv(&gift, 1, MPI_INT64_T, left(), 9, ring, MPI_STATUS_IGNORE);
    return gift;
}

static int64_t neighbours(int64_t value)
{
    MPI_Request requests[6];

    fill(value, 3 * LONG);
    moment(rank);
    MPI_Irecv(&got[0], LONG, MPI_INT64_T, left(), 1, ring, &requests[0]);
    MPI_Irecv(&got[LONG], 1, MPI_INT64_T, right(), 2, ring, &requests[1]);
    MPI_Irecv(&got[LONG + 1], LONG, MPI_INT64_T, left(), 3, ring, &requests[2]);
    MPI_Isend(&given[0], LONG, MPI_INT64_T, right(), 1, ring, &requests[3]);
    MPI_Isend(&given[LONG], 1, MPI_INT64_T, left(), 2, ring, &requests[4]);
    MPI_Issend(&given[2 * LONG], LONG, MPI_INT64_T, right(), 3, ring, &requests[5]);
    moment(rank);
    MPI_Waitall(6, requests, MPI_STATUSES_IGNORE);
    return digest(value, got, 2 * LONG + 1);
}

static int64_t reductions(int64_t value, uint64_t step)
{
    const int root = (int)(step % (uint64_t)size);
    int counts[MEMBERS];

    fill(value, LONG);
    CALL(Allreduce, allreduce, given, got, LONG, MPI_INT64_T, MPI_SUM, ring);
    value = digest(value, got, LONG);
    fill(value, LONG);
    CALL(Reduce, reduce, given, got, LONG, MPI_INT64_T, MPI_MAX, root, ring);
    value = digest(value, got, rank == root ? LONG : 0);
    fill(value, 5);
    CALL(Scan, scan, given, got, 5, MPI_INT64_T, MPI_SUM, ring);
    value = digest(value, got, 5);
    fill(value, 5);
    CALL(Exscan, exscan, given, got, 5, MPI_INT64_T, MPI_SUM, ring);
    value = digest(value, got, rank == 0 ? 0 : 5);
    fill(value, 5 * size);
    CALL(Reduce_scatter_block, reduce_scatter_block, given, got, 5, MPI_INT64_T, MPI_SUM, ring);
    value = digest(value, got, 5);
    for (int i = 0; i < size; i++) {
        counts[i] = i + 1;
    }
    fill(value, MEMBERS * MEMBERS);
    CALL(Reduce_scatter, reduce_scatter, given, got, counts, MPI_INT64_T, MPI_MIN, ring);
    return digest(value, got, rank + 1);
}

/* With one root, or to all. */
static int64_t spreads(int64_t value, uint64_t step)
{
    const int root = (int)(step % (uint64_t)size);
    int counts[MEMBERS], places[MEMBERS];

    for (int i = 0; i < size; i++) {
        counts[i] = i + 1;
        places[i] = i * MEMBERS;
    }
    fill(value, LONG);
    CALL(Bcast, bcast, given, LONG, MPI_INT64_T, root, ring);
    value = digest(value, given, LONG);
    fill(value, 7);
    CALL(Gather, gather, given, 7, MPI_INT64_T, got, 7, MPI_INT64_T, root, ring);
    value = digest(value, got, rank == root ? 7 * size : 0);
    fill(value, MEMBERS);
    CALL(Gatherv, gatherv, given, rank + 1, MPI_INT64_T, got, counts, places, MPI_INT64_T, root, ring);
    value = digest(value, got, rank == root ? MEMBERS * size : 0);
    fill(value, 7 * size);
    CALL(Scatter, scatter, given, 7, MPI_INT64_T, got, 7, MPI_INT64_T, root, ring);
    value = digest(value, got, 7);
    fill(value, MEMBERS * size);
    CALL(Scatterv, scatterv, given, counts, places, MPI_INT64_T, got, rank + 1, MPI_INT64_T, root, ring);
    value = digest(value, got, rank + 1);
    fill(value, LONG);
    CALL(Allgather, allgather, given, LONG, MPI_INT64_T, got, LONG, MPI_INT64_T, ring);
    value = digest(value, got, LONG * size);
    fill(value, MEMBERS);
    CALL(Allgatherv, allgatherv, given, rank + 1, MPI_INT64_T, got, counts, places, MPI_INT64_T, ring);
    return digest(value, got, MEMBERS * size);
}

static int64_t exchanges(int64_t value, uint64_t step)
{
    int counts[MEMBERS], places[MEMBERS], bytes[MEMBERS];
    MPI_Datatype types[MEMBERS];

    for (int i = 0; i < size; i++) {
        counts[i] = 1 + (rank + i) % 3; /* the same in both directions */
        places[i] = i * MEMBERS;
        bytes[i] = places[i] * (int)sizeof(int64_t);
        types[i] = MPI_INT64_T;
    }
    fill(value, LONG * size);
    CALL(Alltoall, alltoall, given, LONG, MPI_INT64_T, got, LONG, MPI_INT64_T, ring);
    value = digest(value, got, LONG * size);
    fill(value, MEMBERS * size);
    CALL(Alltoallv, alltoallv, given, counts, places, MPI_INT64_T, got, counts, places, MPI_INT64_T, ring);
    value = digest(value, got, MEMBERS * size);
    fill(value, MEMBERS * size);
    CALL(Alltoallw, alltoallw, given, counts, bytes, types, got, counts, bytes, types, ring);
    value = digest(value, got, MEMBERS * size);
    fill(value, 5);
    CALL(Neighbor_allgather, neighbor_allgather, given, 5, MPI_INT64_T, got, 5, MPI_INT64_T, ring);
    value = digest(value, got, 10);
    fill(value, 10);
    CALL(Neighbor_alltoall, neighbor_alltoall, given, 5, MPI_INT64_T, got, 5, MPI_INT64_T, ring);
    return digest(value, got, 10);
}

/* A communicator that lives for this step alone. */
static int64_t halves(int64_t value, uint64_t step)
{
    MPI_Comm half;

    moment(rank);
    MPI_Comm_split(ring, rank % 2, (int)(step % 2) * -rank, &half);
    fill(value, 1);
    CALL(Allreduce, allreduce, given, got, 1, MPI_INT64_T, MPI_SUM, half);
    moment(rank);
    MPI_Comm_free(&half);
    CALL(Barrier, barrier, ring);
    return mixed(value, got[0]);
}

static int64_t advance(int64_t value, uint64_t step)
{
    if (step > 0) {
        value = mixed(value, receive_gift());
    }
    value = neighbours(value);
    value = reductions(value, step);
    value = spreads(value, step);
    value = exchanges(value, step);
    value = halves(value, step);
    send_gift(value);
    return value;
}

/* From MPI_Init to the loop: the value that a process begins with. */
static int64_t begin(int *argc, char ***argv)
{
    const int ends = 1;
    int64_t value = 5;

    moment(launched_as());
    MPI_Init(argc, argv);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    moment(rank);
    MPI_Cart_create(MPI_COMM_WORLD, 1, &size, &ends, 0, &ring);
    moment(rank);
    MPI_Bcast(&value, 1, MPI_INT64_T, size - 1, ring);
    return value + rank;
}

/* The answer: process 0 knows it. */
static int64_t sum_of_all(int64_t value)
{
    int64_t sum = 0;

    value = mixed(value, receive_gift());
    MPI_Reduce(&value, &sum, 1, MPI_INT64_T, MPI_SUM, 0, ring);
    return sum;
}

#endif
