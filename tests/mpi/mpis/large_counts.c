/* Calls each large-count function of messages, collectives and windows once, with small counts, on
 * 3 ranks. A line for each has a digest of what every rank got: it must be the same with MPICH
 * alone. */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define RANKS 3
#define CELLS 64
#define LINES 160
#define WORLD MPI_COMM_WORLD

static int rank, next, previous;
static int in[CELLS], out[CELLS];
static MPI_Request request;
static const char *names[LINES];
static uint64_t digests[LINES];
static int lines;

static void reset(void)
{
    for (int i = 0; i < CELLS; i++) {
        in[i] = (1000 * (rank + 1)) + i;
        out[i] = -rank - i;
    }
}

static void record(const char *name)
{
    for (int i = 0; i < CELLS; i++) {
        digests[lines] = (digests[lines] ^ (uint32_t)out[i]) * UINT64_C(0x100000001b3);
    }
    names[lines++] = name;
    reset();
}

static void await(void)
{
    MPI_Wait(&request, MPI_STATUS_IGNORE);
}

static void start_once(void)
{
    MPI_Start(&request);
    await();
    MPI_Request_free(&request);
}

#define NOW(function, ...)        (function(__VA_ARGS__), record(#function))
#define LATER(function, ...)      (function(__VA_ARGS__, &request), await(), record(#function))
#define PERSISTENT(function, ...) (function(__VA_ARGS__, &request), start_once(), record(#function))

/* ---------------------------------------------------------------- messages */

/* The receive is posted first, as a ready send needs. */
#define SEND(function, finish, ...)                                                                                    \
    do {                                                                                                               \
        MPI_Request receive;                                                                                           \
                                                                                                                       \
        MPI_Irecv_c(out, 9, MPI_INT, previous, 1, WORLD, &receive);                                                    \
        MPI_Barrier(WORLD);                                                                                            \
        function(in, 5 + rank, MPI_INT, next, 1, __VA_ARGS__);                                                         \
        (finish);                                                                                                      \
        MPI_Wait(&receive, MPI_STATUS_IGNORE);                                                                         \
        record(#function);                                                                                             \
    } while (0)

#define SENDS(blocking, nonblocking, persistent)                                                                       \
    SEND(blocking, (void)0, WORLD);                                                                                    \
    SEND(nonblocking, await(), WORLD, &request);                                                                       \
    SEND(persistent, start_once(), WORLD, &request)

static void send_messages(void)
{
    static char space[4096];
    void *detached = NULL;
    MPI_Count size = 0;

    SENDS(MPI_Send_c, MPI_Isend_c, MPI_Send_init_c);
    SENDS(MPI_Ssend_c, MPI_Issend_c, MPI_Ssend_init_c);
    SENDS(MPI_Rsend_c, MPI_Irsend_c, MPI_Rsend_init_c);
    MPI_Buffer_attach_c(space, sizeof space);
    SENDS(MPI_Bsend_c, MPI_Ibsend_c, MPI_Bsend_init_c);
    MPI_Buffer_detach_c((void *)&detached, &size);
    out[0] = detached == space;
    out[1] = (int)size;
    record("MPI_Buffer_detach_c");
}

static void receive_messages(void)
{
    MPI_Request sends[4];
    MPI_Message message;

    for (int i = 0; i < 4; i++) {
        static const int numbers[] = {3, 1, 4, 1, 5, 9};

        MPI_Isend(numbers, 1 + i + rank, MPI_INT, next, 2, WORLD, &sends[i]);
    }
    NOW(MPI_Recv_c, out, 6, MPI_INT, previous, 2, WORLD, MPI_STATUS_IGNORE);
    PERSISTENT(MPI_Recv_init_c, out, 6, MPI_INT, previous, 2, WORLD);
    MPI_Mprobe(previous, 2, WORLD, &message, MPI_STATUS_IGNORE);
    NOW(MPI_Mrecv_c, out, 6, MPI_INT, &message, MPI_STATUS_IGNORE);
    MPI_Mprobe(previous, 2, WORLD, &message, MPI_STATUS_IGNORE);
    LATER(MPI_Imrecv_c, out, 6, MPI_INT, &message);
    MPI_Waitall(4, sends, (MPI_Status[4]){0});

    NOW(MPI_Sendrecv_c, in, 3, MPI_INT, next, 3, out, 4, MPI_INT, previous, 3, WORLD, MPI_STATUS_IGNORE);
    NOW(MPI_Sendrecv_replace_c, out, 3, MPI_INT, next, 3, previous, 3, WORLD, MPI_STATUS_IGNORE);
    /* MPICH does not look at the datatype of an empty buffer. */
    NOW(MPI_Sendrecv_c, NULL, 0, MPI_DATATYPE_NULL, next, 3, NULL, 0, MPI_DATATYPE_NULL, previous, 3, WORLD,
        MPI_STATUS_IGNORE);
    NOW(MPI_Recv_c, NULL, 0, MPI_DATATYPE_NULL, MPI_PROC_NULL, 3, WORLD, MPI_STATUS_IGNORE);
    LATER(MPI_Isendrecv_c, in, 3, MPI_INT, next, 3, out, 4, MPI_INT, previous, 3, WORLD);
    LATER(MPI_Isendrecv_replace_c, out, 3, MPI_INT, next, 3, previous, 3, WORLD);
}

/* ---------------------------------------------------------------- collectives */

#define COLLECTIVE(blocking, nonblocking, ...)                                                                         \
    (NOW(blocking##_c, __VA_ARGS__), LATER(nonblocking##_c, __VA_ARGS__),                                              \
     PERSISTENT(blocking##_init_c, __VA_ARGS__, MPI_INFO_NULL))

static const MPI_Aint places[RANKS] = {20, 1, 10};
static const MPI_Aint offsets[RANKS] = {8, 80, 40};
static const MPI_Datatype types[RANKS] = {MPI_INT, MPI_INT, MPI_INT};

static void collectives(void)
{
    const MPI_Count counts[RANKS] = {1, 2, 3};
    const MPI_Count own[RANKS] = {counts[rank], counts[rank], counts[rank]};

    COLLECTIVE(MPI_Bcast, MPI_Ibcast, out, 3, MPI_INT, 1, WORLD);
    COLLECTIVE(MPI_Gather, MPI_Igather, in, 2, MPI_INT, out, 1, MPI_2INT, 1, WORLD);
    COLLECTIVE(MPI_Gatherv, MPI_Igatherv, in, own[0], MPI_INT, out, counts, places, MPI_INT, 2, WORLD);
    COLLECTIVE(MPI_Scatter, MPI_Iscatter, in, 2, MPI_INT, out, 2, MPI_INT, 1, WORLD);
    COLLECTIVE(MPI_Scatterv, MPI_Iscatterv, in, counts, places, MPI_INT, out, own[0], MPI_INT, 2, WORLD);
    COLLECTIVE(MPI_Allgather, MPI_Iallgather, in, 2, MPI_INT, out, 2, MPI_INT, WORLD);
    COLLECTIVE(MPI_Allgatherv, MPI_Iallgatherv, in, own[0], MPI_INT, out, counts, places, MPI_INT, WORLD);
    COLLECTIVE(MPI_Alltoall, MPI_Ialltoall, in, 2, MPI_INT, out, 2, MPI_INT, WORLD);
    COLLECTIVE(MPI_Alltoallv, MPI_Ialltoallv, in, counts, places, MPI_INT, out, own, places, MPI_INT, WORLD);
    COLLECTIVE(MPI_Alltoallw, MPI_Ialltoallw, in, counts, offsets, types, out, own, offsets, types, WORLD);
    COLLECTIVE(MPI_Reduce, MPI_Ireduce, in, out, 3, MPI_INT, MPI_SUM, 1, WORLD);
    COLLECTIVE(MPI_Allreduce, MPI_Iallreduce, in, out, 3, MPI_INT, MPI_SUM, WORLD);
    COLLECTIVE(MPI_Scan, MPI_Iscan, in, out, 3, MPI_INT, MPI_SUM, WORLD);
    COLLECTIVE(MPI_Exscan, MPI_Iexscan, in, rank == 0 ? in + 9 : out, 3, MPI_INT, MPI_SUM, WORLD);
    COLLECTIVE(MPI_Reduce_scatter, MPI_Ireduce_scatter, in, out, counts, MPI_INT, MPI_SUM, WORLD);
    COLLECTIVE(MPI_Reduce_scatter_block, MPI_Ireduce_scatter_block, in, out, 2, MPI_INT, MPI_SUM, WORLD);
    /* The two forms match each other. */
    (void)(rank == 1 ? MPI_Bcast_c(out, 3, MPI_INT, 1, WORLD) : MPI_Bcast(out, 3, MPI_INT, 1, WORLD));
    record("MPI_Bcast with MPI_Bcast_c");
}

/* One buffer for data and result is an error. In a gather only the root has it, and repeats its
 * call. */
static void aliases(void)
{
    MPI_Comm_set_errhandler(WORLD, MPI_ERRORS_RETURN);
    MPI_Error_class(MPI_Allreduce_c(in, in, 1, MPI_INT, MPI_SUM, WORLD), &out[10]);
    MPI_Error_class(MPI_Allgather_c(in + rank, 1, MPI_INT, in, 1, MPI_INT, WORLD), &out[11]);
    if (rank == 0) {
        MPI_Error_class(MPI_Gather_c(in, 1, MPI_INT, in, 1, MPI_INT, 0, WORLD), &out[12]);
    }
    NOW(MPI_Gather_c, in, 1, MPI_INT, out, 1, MPI_INT, 0, WORLD);
    MPI_Comm_set_errhandler(WORLD, MPI_ERRORS_ARE_FATAL);
}

static void neighbourhood_collectives(void)
{
    const MPI_Count theirs[2] = {previous + 1, next + 1};
    const MPI_Count own[2] = {rank + 1, rank + 1};
    MPI_Comm ring;

    MPI_Cart_create(WORLD, 1, (int[]){RANKS}, (int[]){1}, 0, &ring);
    COLLECTIVE(MPI_Neighbor_allgather, MPI_Ineighbor_allgather, in, 2, MPI_INT, out, 2, MPI_INT, ring);
    COLLECTIVE(MPI_Neighbor_allgatherv, MPI_Ineighbor_allgatherv, in, own[0], MPI_INT, out, theirs, places, MPI_INT,
               ring);
    COLLECTIVE(MPI_Neighbor_alltoall, MPI_Ineighbor_alltoall, in, 2, MPI_INT, out, 2, MPI_INT, ring);
    COLLECTIVE(MPI_Neighbor_alltoallv, MPI_Ineighbor_alltoallv, in, own, places, MPI_INT, out, theirs, places, MPI_INT,
               ring);
    COLLECTIVE(MPI_Neighbor_alltoallw, MPI_Ineighbor_alltoallw, in, own, offsets, types, out, theirs, offsets, types,
               ring);
    MPI_Comm_free(&ring);
}

/* ---------------------------------------------------------------- windows */

#define ACCESS(function, finish, ...)                                                                                  \
    (MPI_Barrier(WORLD), MPI_Win_lock_all(0, window), function(__VA_ARGS__), (finish), MPI_Win_unlock_all(window),     \
     MPI_Barrier(WORLD), record(#function))
#define ACCESSES(plain, with_request, ...)                                                                             \
    (ACCESS(plain, (void)0, __VA_ARGS__, window), ACCESS(with_request, await(), __VA_ARGS__, window, &request))

/* The target's datatype is taken apart by the arguments of its constructor. */
#define PUT_AS(constructor, ...)                                                                                       \
    do {                                                                                                               \
        MPI_Datatype type;                                                                                             \
        MPI_Count bytes;                                                                                               \
                                                                                                                       \
        constructor(__VA_ARGS__, &type);                                                                               \
        MPI_Type_commit(&type);                                                                                        \
        MPI_Type_size_c(type, &bytes);                                                                                 \
        const MPI_Count count = 2 * bytes / (MPI_Count)sizeof(int);                                                    \
                                                                                                                       \
        ACCESS(MPI_Put_c, (void)0, in, count, MPI_INT, next, 1, 2, type, window);                                      \
        names[lines - 1] = #constructor;                                                                               \
        NOW(MPI_Sendrecv_c, in, 2, type, next, 4, out, count, MPI_INT, previous, 4, WORLD, MPI_STATUS_IGNORE);         \
        MPI_Type_free(&type);                                                                                          \
    } while (0)

static void put_with_datatypes(MPI_Win window)
{
    const MPI_Count lengths[] = {2, 1};
    const MPI_Count starts[] = {4, 1};
    const MPI_Count sizes[] = {6, 4};
    const MPI_Count bytes_in[] = {24, 4};
    const int distributions[] = {MPI_DISTRIBUTE_CYCLIC, MPI_DISTRIBUTE_BLOCK};

    PUT_AS(MPI_Type_contiguous_c, 3, MPI_INT);
    PUT_AS(MPI_Type_vector_c, 3, 2, 4, MPI_INT);
    PUT_AS(MPI_Type_create_hvector_c, 3, 2, 20, MPI_INT);
    PUT_AS(MPI_Type_indexed_c, 2, lengths, starts, MPI_INT);
    PUT_AS(MPI_Type_create_hindexed_c, 2, lengths, bytes_in, MPI_INT);
    PUT_AS(MPI_Type_create_indexed_block_c, 2, 2, starts, MPI_INT);
    PUT_AS(MPI_Type_create_hindexed_block_c, 2, 3, bytes_in, MPI_INT);
    PUT_AS(MPI_Type_create_struct_c, 2, lengths, bytes_in, types);
    PUT_AS(MPI_Type_create_subarray_c, 2, sizes, lengths, starts, MPI_ORDER_FORTRAN, MPI_INT);
    PUT_AS(MPI_Type_create_darray_c, 4, 1, 2, sizes, distributions, ((int[]){2, MPI_DISTRIBUTE_DFLT_DARG}),
           ((int[]){2, 2}), MPI_ORDER_C, MPI_INT);
    PUT_AS(MPI_Type_create_resized_c, MPI_INT, 0, 12);
}

static void windows(void)
{
    MPI_Win window;
    MPI_Aint size = 0;
    MPI_Aint unit = 0;
    int *base;

    MPI_Win_create_c(out, sizeof out, sizeof *out, MPI_INFO_NULL, WORLD, &window);
    ACCESSES(MPI_Put_c, MPI_Rput_c, in, 4, MPI_INT, next, 3, 2, MPI_2INT);
    ACCESSES(MPI_Get_c, MPI_Rget_c, out + 20, 4, MPI_INT, next, 3, 4, MPI_INT);
    ACCESSES(MPI_Accumulate_c, MPI_Raccumulate_c, in, 4, MPI_INT, next, 3, 4, MPI_INT, MPI_SUM);
    ACCESSES(MPI_Get_accumulate_c, MPI_Rget_accumulate_c, in, 4, MPI_INT, out + 20, 4, MPI_INT, next, 3, 4, MPI_INT,
             MPI_SUM);
    put_with_datatypes(window);
    MPI_Win_free(&window);

    MPI_Win_allocate_c(sizeof out, 2 * sizeof *out, MPI_INFO_NULL, WORLD, (void *)&base, &window);
    memcpy(base, in, sizeof in);
    ACCESS(MPI_Get_c, (void)0, out, 4, MPI_INT, next, 3, 4, MPI_INT, window);
    MPI_Win_free(&window);

    MPI_Win_allocate_shared_c(8L * (rank + 1), 1L << rank, MPI_INFO_NULL, MPI_COMM_SELF, (void *)&base, &window);
    MPI_Win_shared_query_c(window, 0, &size, &unit, (void *)&base);
    out[0] = (int)size;
    out[1] = (int)unit;
    record("MPI_Win_shared_query_c");
    MPI_Win_free(&window);
}

int main(int argc, char **argv)
{
    static uint64_t all[RANKS][LINES];

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(WORLD, &rank);
    next = (rank + 1) % RANKS;
    previous = (rank + RANKS - 1) % RANKS;
    reset();
    send_messages();
    receive_messages();
    collectives();
    aliases();
    neighbourhood_collectives();
    windows();
    MPI_Gather(digests, LINES, MPI_UINT64_T, all, LINES, MPI_UINT64_T, 0, WORLD);
    for (int i = 0; rank == 0 && i < lines; i++) {
        printf("%s %016lx %016lx %016lx\n", names[i], all[0][i], all[1][i], all[2][i]);
    }
    return MPI_Finalize();
}
