/* cairn/transfer.h on a structure that grows. With the argument "more" it transfers one element
 * more than otherwise, and with "less" one less. */
#include <cairn/mpi.h>
#include <cairn/transfer.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STEPS = 100 };

static const char *mode = "";
static int step, count, capacity, sums[3], tail[4];
static double time_passed, *weights;
static long total, *ids;

static void transfer(void *context, cairn_stream *stream)
{
    CAIRN_TRANSFER(stream, count, capacity, sums);
    CAIRN_TRANSFER_ALLOCATED(stream, count, capacity, weights, ids);
    CAIRN_TRANSFER_ARRAYS(stream, 3 + (strcmp(mode, "more") == 0) - (strcmp(mode, "less") == 0), tail);
    *(int *)context += cairn_stream_loading(stream);
}

static void *grown(void *old, size_t size)
{
    void *more = realloc(old, (size_t)capacity * size);

    if (more == NULL) {
        abort();
    }
    return more;
}

int main(int argc, char **argv)
{
    static int rank, loads;

    mode = argc > 1 ? argv[1] : "";
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    cairn_mpi_check(CAIRN_PROTECT_SCALARS(cairn_mpi_process(), step, time_passed, total));
    cairn_mpi_check(cairn_protect_transfer(cairn_mpi_process(), "lists", transfer, &loads, NULL));
    cairn_mpi_check(cairn_mpi_restore(cairn_mpi_process(), NULL));
    if (loads != (step > 0)) {
        printf("wrong: %d loads\n", loads);
    }
    for (; step < STEPS; step++) {
        long mine, all;

        cairn_mpi_check(cairn_safepoint(cairn_mpi_process(), (uint64_t)step));
        cairn_progress(cairn_mpi_process(), (uint64_t)step, STEPS);
        if (step == 20) {
            (void)cairn_snapshot(cairn_mpi_process());
        }
        if (++count > capacity) {
            capacity = 2 * count;
            weights = grown(weights, sizeof *weights);
            ids = grown(ids, sizeof *ids);
        }
        weights[count - 1] = time_passed += 1.5;
        ids[count - 1] = step + rank;
        mine = (sums[step % 3] += step) + (tail[step % 3] += 2);
        for (int i = 0; i < count; i++) {
            mine += (long)weights[i] * ids[i];
        }
        MPI_Allreduce(&mine, &all, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
        total = (total * 31 + all) % 1000000007;
    }
    if (rank == 0) {
        printf("result %ld\n", total);
    }
    MPI_Finalize();
    return 0;
}
