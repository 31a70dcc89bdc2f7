/* MPI_Isendrecv, and what MPI 4.1 adds for requests and buffers, on 2 ranks. Rank 0 prints "ok".
 * With an argument, it waits for a request that was never set. */
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>

#define WORLD MPI_COMM_WORLD
#define LONG  (3 << 20) /* ints; more than flow control lets a rank buffer */

#ifndef MPI_BUFFER_AUTOMATIC
#define MPI_BUFFER_AUTOMATIC ((void *)-2)
/* Cairn has these, whatever mpi.h declares. They are weak so that the plain build links with an MPI
 * that lacks them. */
#define WEAK __attribute__((weak))
WEAK int MPI_Isendrecv(const void *, int, MPI_Datatype, int, int, void *, int, MPI_Datatype, int, int, MPI_Comm,
                       MPI_Request *);
WEAK int MPI_Isendrecv_replace(void *, int, MPI_Datatype, int, int, int, int, MPI_Comm, MPI_Request *);
WEAK int MPI_Request_get_status_all(int, const MPI_Request *, int *, MPI_Status *);
WEAK int MPI_Request_get_status_any(int, const MPI_Request *, int *, int *, MPI_Status *);
WEAK int MPI_Request_get_status_some(int, const MPI_Request *, int *, int *, MPI_Status *);
WEAK int MPI_Bcast_c(void *, MPI_Count, MPI_Datatype, int, MPI_Comm);
WEAK int MPI_Buffer_flush(void);
WEAK int MPI_Buffer_iflush(MPI_Request *);
WEAK int MPI_Comm_attach_buffer(MPI_Comm, void *, int);
WEAK int MPI_Comm_attach_buffer_c(MPI_Comm, void *, MPI_Count);
WEAK int MPI_Comm_detach_buffer(MPI_Comm, void *, int *);
WEAK int MPI_Comm_detach_buffer_c(MPI_Comm, void *, MPI_Count *);
WEAK int MPI_Comm_flush_buffer(MPI_Comm);
WEAK int MPI_Comm_iflush_buffer(MPI_Comm, MPI_Request *);
#endif

#define CHECK(condition) check(condition, #condition, __LINE__)

static int rank, other;
static int in[LONG], out[LONG];

static void check(int holds, const char *text, int line)
{
    if (!holds) {
        fprintf(stderr, "rank %d: line %d: %s\n", rank, line, text);
        MPI_Abort(WORLD, 1);
    }
}

static void fill(int *numbers, int of)
{
    for (int i = 0; i < LONG; i++) {
        numbers[i] = (2 * i) + of;
    }
}

static void expect(const MPI_Status *status, int tag, int count)
{
    int received = 0;

    MPI_Get_count(status, MPI_INT, &received);
    CHECK(status->MPI_SOURCE == other && status->MPI_TAG == tag && received == count);
    for (int i = 0; i < count; i++) {
        CHECK(out[i] == (2 * i) + other);
    }
}

/* The send buffer is overwritten as soon as the request is complete. */
static void exchange(int count)
{
    MPI_Request request;
    MPI_Status status;
    int flag = 0;

    fill(in, rank);
    fill(out, -1);
    MPI_Isendrecv(in, count, MPI_INT, other, 5, out, LONG, MPI_INT, MPI_ANY_SOURCE, MPI_ANY_TAG, WORLD, &request);
    while (!flag) {
        MPI_Test(&request, &flag, &status);
    }
    fill(in, -1);
    expect(&status, 5, count);

    fill(out, rank);
    MPI_Isendrecv_replace(out, count, MPI_INT, other, 6, other, 6, WORLD, &request);
    MPI_Waitany(1, &request, &flag, &status);
    expect(&status, 6, count);

    fill(in, rank);
    fill(out, -1);
    if (rank == 0) { /* its receive is complete long before its send */
        MPI_Isendrecv(in, count, MPI_INT, 1, 7, out, 1, MPI_INT, 1, 7, WORLD, &request);
        MPI_Wait(&request, &status);
        fill(in, -1);
        expect(&status, 7, 1);
    } else {
        MPI_Ssend(in, 1, MPI_INT, 0, 7, WORLD);
        fill(in, -1);
        MPI_Recv(out, count, MPI_INT, 0, 7, WORLD, &status);
        expect(&status, 7, count);
    }
}

static void inspect_requests(void)
{
    MPI_Request requests[3] = {MPI_REQUEST_NULL};
    MPI_Status statuses[3];
    int indices[3];
    int flag = 0;
    int count = 0;

    MPI_Request_get_status_some(1, requests, &count, indices, statuses);
    CHECK(count == MPI_UNDEFINED);
    MPI_Irecv(out, 1, MPI_INT, other, 1, WORLD, &requests[1]);
    MPI_Irecv(out + 1, 1, MPI_INT, other, 2, WORLD, &requests[2]);
    MPI_Request_get_status_any(3, requests, indices, &flag, statuses);
    CHECK(!flag && indices[0] == MPI_UNDEFINED);
    MPI_Barrier(WORLD);

    MPI_Send(&rank, 1, MPI_INT, other, 2, WORLD);
    while (!flag) {
        MPI_Request_get_status_any(3, requests, indices, &flag, statuses);
    }
    CHECK(indices[0] == 2 && statuses[0].MPI_TAG == 2);
    MPI_Request_get_status_some(3, requests, &count, indices, statuses);
    CHECK(count == 1 && indices[0] == 2);
    MPI_Request_get_status_all(3, requests, &flag, statuses);
    CHECK(!flag);
    MPI_Barrier(WORLD);

    MPI_Send(&rank, 1, MPI_INT, other, 1, WORLD);
    while (!flag) {
        MPI_Request_get_status_all(3, requests, &flag, statuses);
    }
    CHECK(statuses[0].MPI_TAG == MPI_ANY_TAG && statuses[1].MPI_TAG == 1 && statuses[2].MPI_TAG == 2);
    MPI_Waitsome(3, requests, &count, indices, statuses); /* the requests are still there */
    CHECK(count == 2 && statuses[0].MPI_TAG == 1 && statuses[1].MPI_SOURCE == other);
}

static void use_buffers(void)
{
    static char space[1000];
    MPI_Comm copy;
    MPI_Request flushes[2];
    MPI_Status statuses[2];
    MPI_Count large = 0;
    int size = 0;
    void *address;

    MPI_Comm_dup(WORLD, &copy);
    MPI_Comm_set_errhandler(copy, MPI_ERRORS_RETURN);
    MPI_Buffer_attach(MPI_BUFFER_AUTOMATIC, -1);
    CHECK(MPI_Comm_attach_buffer(copy, space, sizeof space) == MPI_SUCCESS);
    CHECK(MPI_Comm_attach_buffer(copy, space, sizeof space) == MPI_ERR_BUFFER);
    fill(in, rank);
    MPI_Bsend(in, LONG, MPI_INT, other, 8, WORLD);
    MPI_Bsend(in, 3, MPI_INT, other, 9, copy);
    fill(in, -1);
    MPI_Buffer_iflush(&flushes[0]);
    CHECK(MPI_Comm_iflush_buffer(copy, &flushes[1]) == MPI_SUCCESS);
    MPI_Recv(out, LONG, MPI_INT, other, 9, copy, statuses);
    expect(statuses, 9, 3);
    MPI_Recv(out, LONG, MPI_INT, other, 8, WORLD, statuses);
    expect(statuses, 8, LONG);
    MPI_Waitall(2, flushes, statuses);
    CHECK(MPI_Buffer_flush() == MPI_SUCCESS && MPI_Comm_flush_buffer(copy) == MPI_SUCCESS);

    MPI_Comm_detach_buffer_c(copy, (void *)&address, &large);
    CHECK(address == space && large == sizeof space);
    MPI_Comm_attach_buffer_c(copy, space, 1L << 31); /* no message uses it */
    MPI_Comm_detach_buffer(copy, (void *)&address, &size);
    CHECK(address == space && size == MPI_UNDEFINED);
    MPI_Buffer_detach((void *)&address, &size);
    CHECK(address == MPI_BUFFER_AUTOMATIC);
    MPI_Comm_free(&copy);
}

/* MPI_PROC_NULL stands for the lowest rank that has memory, which only that rank can reach. */
static void query_private_window(void)
{
    MPI_Win window;
    MPI_Aint bytes = -1;
    int unit = 0;
    void *own, *found;

    MPI_Win_allocate(100 + rank, 1, MPI_INFO_NULL, WORLD, (void *)&own, &window);
    MPI_Win_shared_query(window, MPI_PROC_NULL, &bytes, &unit, (void *)&found);
    CHECK(rank == 0 ? bytes == 100 && found == own : bytes == 0 && found == NULL);
    MPI_Win_free(&window);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(WORLD, &rank);
    other = 1 - rank;
    if (argc > 1) {
        MPI_Wait(&(MPI_Request){0}, MPI_STATUS_IGNORE);
    }
    exchange(3);
    exchange(100000);
    exchange(LONG);
    inspect_requests();
    use_buffers();
    query_private_window();
    in[0] = rank; /* the two forms of a collective call match each other */
    (void)(rank == 0 ? MPI_Bcast(in, 1, MPI_INT, 1, WORLD) : MPI_Bcast_c(in, 1, MPI_INT, 1, WORLD));
    CHECK(in[0] == 1);
    if (rank == 0) {
        printf("ok\n");
    }
    return MPI_Finalize();
}
