/* One-sided calls between two ranks, in a window that MPI allocates. Rank 0 prints the time of
 * MPI_Get, of MPI_Put and of MPI_Fetch_and_op, each with its flush. */
#include "bench.h"

#include <mpi.h>

enum { BATCHES = 31, CALLS = 5000, LONG_COUNT = 8192 };

static MPI_Win window;
static long values[LONG_COUNT];

static void get_short(void)
{
    MPI_Get(values, 1, MPI_LONG, 1, 0, 1, MPI_LONG, window);
}

static void get_long(void)
{
    MPI_Get(values, LONG_COUNT, MPI_LONG, 1, 0, LONG_COUNT, MPI_LONG, window);
}

static void put_short(void)
{
    MPI_Put(values, 1, MPI_LONG, 1, 0, 1, MPI_LONG, window);
}

static void add(void)
{
    MPI_Fetch_and_op(&values[0], &values[1], MPI_LONG, 1, 0, MPI_SUM, window);
}

static void measure(const char *name, void (*call)(void), int calls)
{
    double seconds[BATCHES + 1]; /* the first is the warm-up */

    for (int batch = 0; batch <= BATCHES; batch++) {
        const double begin = bench_now();

        for (int i = 0; i < calls; i++) {
            call();
            MPI_Win_flush(1, window);
        }
        seconds[batch] = (bench_now() - begin) / calls;
    }
    bench_sample(name, bench_quantile(seconds + 1, BATCHES, 0.5));
}

int main(int argc, char **argv)
{
    int rank;
    void *memory;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Win_allocate(sizeof values, sizeof *values, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&memory, &window);
    memset(memory, 0, sizeof values);
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        MPI_Win_lock_all(0, window);
        measure("MPI_Get of 8 B", get_short, CALLS);
        measure("MPI_Get of 64 KiB", get_long, CALLS / 50);
        measure("MPI_Put of 8 B", put_short, CALLS);
        measure("MPI_Fetch_and_op", add, CALLS);
        MPI_Win_unlock_all(window);
    }
    MPI_Win_free(&window);
    return MPI_Finalize();
}
