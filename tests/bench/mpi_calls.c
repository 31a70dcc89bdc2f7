/* Times single calls. Each figure is the median of many short batches after a warm-up, so that
 * neither the first use of a connection nor a pause of the machine counts.
 *
 *   mpi_calls NAME...     the rows of `cases` with these names, or in these groups
 *   mpi_calls start       prints the time of day at which its first barrier returns
 *
 * The collective calls run on any number of ranks, the others on two. */
#include "mpi.h"

#include <stdbool.h>
#include <time.h>

enum { BATCHES = 31, MIN_CALLS = 3, WINDOW = 64, KIB = 1024, MIB = 1024 * KIB };
#define WARM_UP_SECONDS 0.05
#define BATCH_SECONDS   0.003

/* The largest case needs this many doubles, on up to 4,096 ranks. */
#define CAPACITY ((size_t)8 * MIB / sizeof(double))

static int rank, size;
static double *out, *in; /* out[i] is i on every rank */
static MPI_Datatype vector;
static int vector_end; /* the index behind its last double */

static void ping_pong(int count, MPI_Datatype type)
{
    if (rank == 0) {
        MPI_Send(out, count, type, 1, 0, MPI_COMM_WORLD);
    }
    MPI_Recv(in, count, type, 1 - rank, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    if (rank == 1) {
        MPI_Send(out, count, type, 0, 0, MPI_COMM_WORLD);
    }
}

/* Each call moves `count` doubles, and returns whether the last one is right. */

static bool round_trip(int count)
{
    ping_pong(count, MPI_DOUBLE);
    return in[count - 1] == count - 1;
}

static bool strided(int count)
{
    (void)count;
    ping_pong(1, vector);
    return in[vector_end - 1] == vector_end - 1 && in[vector_end] < 0;
}

static bool window(int count)
{
    MPI_Request requests[WINDOW];

    for (int i = 0; i < WINDOW; i++) {
        const int first = i * count;

        if (rank == 0) {
            MPI_Isend(&out[first], count, MPI_DOUBLE, 1, 0, MPI_COMM_WORLD, &requests[i]);
        } else {
            MPI_Irecv(&in[first], count, MPI_DOUBLE, 0, 0, MPI_COMM_WORLD, &requests[i]);
        }
    }
    MPI_Waitall(WINDOW, requests, MPI_STATUSES_IGNORE);
    if (rank == 0) {
        MPI_Recv(in, 0, MPI_DOUBLE, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        return true;
    }
    MPI_Send(out, 0, MPI_DOUBLE, 0, 0, MPI_COMM_WORLD);
    return in[(WINDOW * count) - 1] == (WINDOW * count) - 1;
}

static bool allreduce(int count)
{
    MPI_Allreduce(out + 1, in, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    return in[count - 1] == (double)count * size;
}

static bool broadcast(int count)
{
    MPI_Bcast(rank == 0 ? out : in, count, MPI_DOUBLE, 0, MPI_COMM_WORLD);
    return rank == 0 || in[count - 1] == count - 1;
}

static bool alltoall(int count)
{
    MPI_Alltoall(out, count, MPI_DOUBLE, in, count, MPI_DOUBLE, MPI_COMM_WORLD);
    return in[(size * count) - 1] == ((rank + 1) * count) - 1;
}

typedef struct bench_case {
    const char *name, *group;
    bool (*call)(int count);
    int bytes;
    int block, stride; /* of a strided message, in bytes */
} bench_case;

static const bench_case cases[] = {
    {"round trip of 8 B", "pingpong", round_trip, 8, 0, 0},
    {"round trip of 8 KiB", "", round_trip, 8 * KIB, 0, 0},
    {"round trip of 64 KiB", "pingpong", round_trip, 64 * KIB, 0, 0},
    {"round trip of 4 MiB", "pingpong", round_trip, 4 * MIB, 0, 0},
    {"strided round trip of 8 KiB", "", strided, 8 * KIB, 8, 16},
    {"strided round trip of 512 KiB", "", strided, 512 * KIB, 8, 16},
    {"1 MiB in blocks of 8 B, 16 B apart", "", strided, MIB, 8, 16},
    {"8 KiB in blocks of 8 B, 8 KiB apart", "", strided, 8 * KIB, 8, 8 * KIB},
    {"128 KiB in blocks of 128 B, 256 B apart", "", strided, 128 * KIB, 128, 256},
    {"512 KiB in blocks of 1 KiB, 2 KiB apart", "", strided, 512 * KIB, KIB, 2 * KIB},
    {"64 messages of 8 B at a time", "", window, 8, 0, 0},
    {"Allreduce 8 B", "collective", allreduce, 8, 0, 0},
    {"Allreduce 1 MiB", "collective", allreduce, MIB, 0, 0},
    {"Bcast 1 MiB", "", broadcast, MIB, 0, 0},
    {"Alltoall 1 KiB", "collective", alltoall, KIB, 0, 0},
};

/* The seconds of one call, by the clock of rank 0, until all ranks have completed the last one. */
static double time_batch(const bench_case *which, int calls)
{
    MPI_Barrier(MPI_COMM_WORLD);
    double seconds = -MPI_Wtime();

    for (int i = 0; i < calls; i++) {
        mpi_must(which->call(which->bytes / (int)sizeof *out), which->name);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    seconds += MPI_Wtime();
    MPI_Bcast(&seconds, 1, MPI_DOUBLE, 0, MPI_COMM_WORLD);
    return seconds / calls;
}

static int compare(const void *left, const void *right)
{
    const double a = *(const double *)left;
    const double b = *(const double *)right;

    return (a > b) - (a < b);
}

static void measure(const bench_case *which)
{
    double took[BATCHES];
    int calls = MIN_CALLS;

    for (size_t i = 0; i < CAPACITY; i++) {
        out[i] = (double)i;
        in[i] = -1;
    }
    const int blocks = which->block > 0 ? which->bytes / which->block : 1;
    const int block = which->block / (int)sizeof *out;
    const int stride = which->stride / (int)sizeof *out;

    vector_end = ((blocks - 1) * stride) + block;
    MPI_Type_vector(blocks, block, stride, MPI_DOUBLE, &vector);
    MPI_Type_commit(&vector);
    (void)time_batch(which, 1); /* makes the connections */
    for (double warm = 0; warm < WARM_UP_SECONDS;) {
        const double seconds = time_batch(which, calls);

        warm += seconds * calls;
        calls = MIN_CALLS + (int)(BATCH_SECONDS / seconds);
    }
    for (int batch = 0; batch < BATCHES; batch++) {
        took[batch] = time_batch(which, calls);
    }
    MPI_Type_free(&vector);
    qsort(took, BATCHES, sizeof *took, compare);
    mpi_took(which->name, took[BATCHES / 2]);
}

static void measure_named(const char *name)
{
    bool is_known = false;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(name, cases[i].name) == 0 || strcmp(name, cases[i].group) == 0) {
            measure(&cases[i]);
            is_known = true;
        }
    }
    mpi_must(is_known, name);
}

static void print_start(void)
{
    struct timespec now;

    MPI_Barrier(MPI_COMM_WORLD);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (rank == 0) {
        printf("%lld.%09ld\n", (long long)now.tv_sec, now.tv_nsec);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    out = mpi_memory(CAPACITY * sizeof *out);
    in = mpi_memory(CAPACITY * sizeof *in);
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "start") == 0) {
            print_start();
        } else {
            measure_named(argv[i]);
        }
    }
    free(out);
    free(in);
    MPI_Finalize();
    return 0;
}
