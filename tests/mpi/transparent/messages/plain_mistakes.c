/* plain_mistakes CASE: programs for transparent_mistakes.sh, on two ranks. A comment with "@" names
 * the line that a report must give. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <mpi.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define WORLD  MPI_COMM_WORLD
#define IGNORE MPI_STATUS_IGNORE
#define COUNT  100

static const char *wanted;
static int rank;
static int data[COUNT], other[COUNT], exposed[COUNT];

static int is(const char *name)
{
    return strcmp(wanted, name) == 0;
}

/* An abort flushes this stream, so snapshots become due between the error and the end. */
static ssize_t write_slowly(void *cookie, const char *text, size_t bytes)
{
    (void)cookie;
    (void)text;
    (void)sleep(2);
    return (ssize_t)bytes;
}

static MPI_Datatype every_other(void)
{
    MPI_Datatype type = MPI_DATATYPE_NULL;

    MPI_Type_vector(COUNT / 2, 1, 2, MPI_INT, &type);
    MPI_Type_commit(&type);
    return type;
}

static MPI_Win open_window(void)
{
    MPI_Win window = MPI_WIN_NULL;

    MPI_Win_create(exposed, sizeof exposed, sizeof *exposed, MPI_INFO_NULL, WORLD, &window);
    MPI_Win_fence(0, window);
    return window;
}

// NOLINTBEGIN(clang-analyzer-optin.mpi.MPI-Checker): the mistakes are intended
/* Rank 1 makes an error that ends the job. */
static void make_error(void)
{
    MPI_Win window = is("range") ? open_window() : MPI_WIN_NULL;
    MPI_Datatype type = every_other();
    MPI_Datatype copy = type;

    if (rank == 0) {
        MPI_Bsend(data, 3, MPI_INT, 1, 0, WORLD);
    } else if (is("rank") || is("slow")) {
        if (is("slow")) {
            (void)fputs("last words", fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_slowly}));
        }
        while (is("slow") && access("go", F_OK) != 0) {
            (void)usleep(10000);
        }
        MPI_Send(data, 1, MPI_INT, 2, 0, WORLD); /* @rank */
    } else if (is("count")) {
        MPI_Bcast(data, -7, MPI_INT, 0, WORLD); /* @count */
    } else if (is("operation")) {
        MPI_Allreduce(data, other, 1, MPI_FLOAT, MPI_BXOR, WORLD); /* @operation */
    } else if (is("alias")) {
        MPI_Allreduce(data, data, 2, MPI_INT, MPI_SUM, WORLD); /* @alias */
    } else if (is("short")) {
        MPI_Recv(data, 2, MPI_INT, 0, 0, WORLD, IGNORE); /* @short */
    } else if (is("range")) {
        MPI_Put(data, 2, MPI_INT, 0, COUNT - 1, 2, MPI_INT, window); /* @range */
    } else if (is("null")) {
        MPI_Allgather(data, 1, MPI_INT, NULL, 1, MPI_INT, WORLD); /* @null */
    } else if (is("uncommitted")) {
        MPI_Type_contiguous(2, MPI_INT, &type);
        MPI_Send(data, 1, type, 0, 0, WORLD); /* @uncommitted */
    } else if (is("stale")) {                 /* the values of an error that has passed do not explain the next one */
        MPI_Comm_set_errhandler(MPI_COMM_SELF, MPI_ERRORS_RETURN);
        MPI_Send(data, -7, MPI_INT, 0, 0, MPI_COMM_SELF);
        MPI_Type_create_hvector(-1, 1, 1, MPI_INT, &type); /* @stale */
    } else if (is("block")) {
        MPI_Type_vector(2, -3, 4, MPI_INT, &type); /* @block */
    } else {
        MPI_Type_free(&type); /* @free */
        type = every_other(); /* it must not get the same handle */
        if (is("twice")) {
            MPI_Type_free(&copy); /* @twice */
        }
        MPI_Send(data, 1, copy, 0, 0, WORLD); /* @freed */
    }
}

static void misuse_messages(void)
{
    MPI_Datatype crowded = MPI_DATATYPE_NULL;
    MPI_Request requests[2];

    MPI_Irecv(data, COUNT, MPI_INT, rank, 0, WORLD, &requests[0]);   /* @whole */
    MPI_Irecv(data + 90, 10, MPI_INT, rank, 1, WORLD, &requests[1]); /* @part */
    MPI_Send(other, COUNT, MPI_INT, rank, 0, WORLD);
    MPI_Send(other, 10, MPI_INT, rank, 1, WORLD);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);

    MPI_Sendrecv(data, 2, MPI_INT, rank, 0, data + 1, 2, MPI_INT, rank, 0, WORLD, IGNORE); /* @both */

    MPI_Isend(data, 1, every_other(), rank, 0, WORLD, &requests[0]); /* @isend */
    data[COUNT - 2]++;
    MPI_Recv(other, COUNT, MPI_INT, rank, 0, WORLD, IGNORE);
    MPI_Wait(&requests[0], IGNORE); /* @wait */

    MPI_Send_init(data, 3, MPI_INT, rank, 0, WORLD, &requests[0]); /* @persistent */
    MPI_Start(&requests[0]);
    data[2]++;
    MPI_Recv(other, 3, MPI_INT, rank, 0, WORLD, IGNORE);
    MPI_Wait(&requests[0], IGNORE);

    MPI_Type_create_hvector(2, 1, 3, MPI_INT, &crowded);
    MPI_Type_commit(&crowded);
    MPI_Sendrecv(other, 2, MPI_INT, rank, 0, data, 1, crowded, rank, 0, WORLD, IGNORE); /* @crowded */
}

static void misuse_window(void)
{
    MPI_Win window = open_window();

    MPI_Put(data, 4, MPI_INT, 1 - rank, 0, 4, MPI_INT, window);  /* @put */
    MPI_Get(other, 5, MPI_INT, 1 - rank, 4, 5, MPI_INT, window); /* @get */
    data[0]++;
    other[0]++;
    MPI_Win_fence(0, window);
    MPI_Put(data, 1, MPI_INT, 1 - rank, 0, 1, MPI_INT, window); /* @open */
    MPI_Win_free(&window);
}

/* Uses of buffers that come close to those mistakes. */
static void use_buffers(void)
{
    MPI_Datatype type = every_other();
    MPI_Win window = open_window();
    MPI_Request requests[4];
    int is_complete = 0;

    MPI_Irecv(data, 1, type, rank, 0, WORLD, &requests[0]);
    MPI_Irecv(data + 1, 1, type, rank, 0, WORLD, &requests[1]);
    MPI_Isend(other, 1, type, rank, 0, WORLD, &requests[2]);
    MPI_Isend(other, 1, type, rank, 0, WORLD, &requests[3]);
    MPI_Recv(data, COUNT, MPI_INT, MPI_PROC_NULL, 0, WORLD, IGNORE);
    MPI_Type_free(&type);
    other[1]++;
    MPI_Waitall(4, requests, MPI_STATUSES_IGNORE);
    MPI_Sendrecv(data, 2, MPI_INT, rank, 0, data + 2, 2, MPI_INT, rank, 0, WORLD, IGNORE);
    MPI_Sendrecv_replace(data, COUNT, MPI_INT, 1 - rank, 0, 1 - rank, 0, WORLD, IGNORE);

    MPI_Send_init(data, 1, MPI_INT, rank, 0, WORLD, &requests[0]);
    for (int i = 0; i < 3; i++) {
        data[0]++;
        MPI_Start(&requests[0]);
        MPI_Recv(other, 1, MPI_INT, rank, 0, WORLD, IGNORE);
        for (is_complete = 0; i == 1 && !is_complete; data[0] += is_complete) {
            MPI_Request_get_status(requests[0], &is_complete, IGNORE);
        }
        (void)(i < 2 ? MPI_Wait(&requests[0], IGNORE) : MPI_Request_free(&requests[0]));
    }
    data[0]++;

    MPI_Get(data, 1, MPI_INT, 1 - rank, 0, 1, MPI_INT, window);
    MPI_Win_fence(MPI_MODE_NOSUCCEED, window);
    MPI_Win_lock(MPI_LOCK_SHARED, 1 - rank, 0, window);
    MPI_Put(data, 1, MPI_INT, 1 - rank, 1, 1, MPI_INT, window);
    MPI_Win_flush_local(1 - rank, window);
    data[0]++;
    MPI_Put(data, 1, MPI_INT, 1 - rank, 2, 1, MPI_INT, window);
    MPI_Win_unlock(1 - rank, window);
    data[0]++;
    MPI_Win_free(&window);

    for (int i = 0; i < 600; i++) { /* more than are remembered as freed */
        type = every_other();
        MPI_Sendrecv(data, 1, type, rank, 0, other, 1, type, rank, 0, WORLD, IGNORE);
        MPI_Type_free(&type);
    }
}
// NOLINTEND(clang-analyzer-optin.mpi.MPI-Checker)

static void *second_thread(void *unused)
{
    if (is("finalize")) {
        MPI_Finalize(); /* @finalize */
    } else {
        MPI_Barrier(WORLD); /* @second */
    }
    return unused;
}

/* If both threads of rank 0 call, rank 1 stays away, so neither returns before the other has
 * called. */
static void use_threads(int both_call)
{
    pthread_t thread;

    if (rank == 1 && both_call) {
        MPI_Recv(data, 1, MPI_INT, 0, 0, WORLD, IGNORE);
    }
    if (pthread_create(&thread, NULL, second_thread, NULL) != 0) {
        MPI_Abort(WORLD, 2);
    }
    if (both_call) {
        MPI_Barrier(WORLD); /* @first */
    }
    (void)pthread_join(thread, NULL);
}

int main(int argc, char **argv)
{
    static char attached[1024];
    int level = MPI_THREAD_SERIALIZED;

    wanted = argc == 2 ? argv[1] : "";
    if (is("early")) {
        MPI_Comm_rank(WORLD, &rank); /* @early */
    }
    level = is("funneled") ? MPI_THREAD_FUNNELED : level;
    level = is("openmp") ? MPI_THREAD_SINGLE : level;
    MPI_Init_thread(&argc, &argv, is("collectives") || is("finalize") ? MPI_THREAD_MULTIPLE : level, &level);
    MPI_Comm_rank(WORLD, &rank);
    MPI_Buffer_attach(attached, sizeof attached);
    if (is("buffers")) {
        misuse_messages();
        misuse_window();
    } else if (is("right")) {
        use_threads(0);
        use_buffers();
    } else if (is("funneled") || is("finalize") || is("serialized") || is("collectives")) {
        use_threads(is("serialized") || is("collectives"));
    } else if (is("mismatch")) {
        MPI_Allreduce(data, other, 1, MPI_INT, rank == 0 ? MPI_SUM : MPI_MAX, WORLD); /* @mismatch */
    } else if (is("shared")) {
        MPI_Sendrecv(data, 2, MPI_INT, 1 - rank, 0, data, 2, MPI_INT, 1 - rank, 0, WORLD, IGNORE); /* @shared */
    } else if (is("openmp")) {
#ifdef _OPENMP
#pragma omp parallel num_threads(2)
#pragma omp masked
#endif
        MPI_Barrier(WORLD); /* @openmp */
    } else if (is("abort")) {
        MPI_Abort(WORLD, 6);
    } else if (!is("late")) {
        make_error();
    }
    MPI_Finalize();
    if (is("late")) {
        MPI_Barrier(WORLD); /* @late */
    }
    return 0;
}
