/* Single calls: `mpi_calls pingpong` on 2 ranks, `mpi_calls collective` on any number. Each figure
 * is the median of many short batches, so that a pause of the machine does not count.
 * `mpi_calls start` prints the time of day at which its first barrier returns. */
#include "mpi.h"

#include <time.h>

#define BATCHES 41

typedef void (*call)(char *out, char *in, int bytes);

static int rank, size;

static void ping_pong(char *out, char *in, int bytes)
{
    if (rank == 0) {
        MPI_Send(out, bytes, MPI_BYTE, 1, 0, MPI_COMM_WORLD);
        MPI_Recv(in, bytes, MPI_BYTE, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    } else if (rank == 1) {
        MPI_Recv(in, bytes, MPI_BYTE, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Send(out, bytes, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
    }
}

static void all_reduce(char *out, char *in, int bytes)
{
    MPI_Allreduce(out, in, bytes / (int)sizeof(double), MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
}

static void all_to_all(char *out, char *in, int bytes)
{
    MPI_Alltoall(out, bytes, MPI_BYTE, in, bytes, MPI_BYTE, MPI_COMM_WORLD);
}

static int compare(const void *left, const void *right)
{
    const double a = *(const double *)left;
    const double b = *(const double *)right;

    return (a > b) - (a < b);
}

/* The median seconds of one call. */
static void measure(const char *what, call one, int bytes, int rounds)
{
    const size_t room = (size_t)bytes * (size_t)size;
    char *out = mpi_memory(room);
    char *in = mpi_memory(room);
    double took[BATCHES];

    for (size_t i = 0; i < room / sizeof(double); i++) {
        ((double *)(void *)out)[i] = (double)i;
    }
    for (int batch = -1; batch < BATCHES; batch++) { /* the first is to warm up */
        double begun;

        MPI_Barrier(MPI_COMM_WORLD);
        begun = MPI_Wtime();
        for (int i = 0; i < rounds; i++) {
            one(out, in, bytes);
        }
        if (batch >= 0) {
            took[batch] = (MPI_Wtime() - begun) / rounds;
        }
    }
    if (one == all_reduce) {
        const size_t last = (size_t)bytes / sizeof(double) - 1;

        mpi_must(((double *)(void *)in)[last] == (double)last * size, what);
    } else if (one == ping_pong) {
        mpi_must(memcmp(in, out, (size_t)bytes) == 0, what);
    } else {
        mpi_must(memcmp(in, out + (size_t)rank * (size_t)bytes, (size_t)bytes) == 0, what);
    }
    qsort(took, BATCHES, sizeof *took, compare);
    mpi_took(what, took[BATCHES / 2]);
    free(out);
    free(in);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (argc > 1 && strcmp(argv[1], "start") == 0) {
        struct timespec now;

        MPI_Barrier(MPI_COMM_WORLD);
        (void)clock_gettime(CLOCK_REALTIME, &now);
        if (rank == 0) {
            printf("%lld.%09ld\n", (long long)now.tv_sec, now.tv_nsec);
        }
    } else if (argc > 1 && strcmp(argv[1], "pingpong") == 0) {
        measure("round trip of 8 B", ping_pong, 8, 2000);
        measure("round trip of 64 KiB", ping_pong, 65536, 100);
        measure("round trip of 4 MiB", ping_pong, 4 << 20, 3);
    } else {
        measure("Allreduce 8 B", all_reduce, 8, 200);
        measure("Allreduce 1 MiB", all_reduce, 1 << 20, 3);
        measure("Alltoall 1 KiB", all_to_all, 1024, 100);
    }
    MPI_Finalize();
    return 0;
}
