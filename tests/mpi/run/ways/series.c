/* series GATE: writes a header and a line for each step, to series.txt and to standard output. Each step
 * is slow until the file GATE exists. -DPARALLEL makes it an MPI program, and -DNAMED names its state too. */
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif
#ifdef PARALLEL
#include <mpi.h>
#endif

#define STEPS 3000

static uint64_t step;

int main(int argc, char **argv)
{
    int rank = 0;
    int ranks = 1;

#ifdef PARALLEL
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
#endif
    FILE *const series = fopen(rank == 0 ? "series.txt" : "/dev/null", "we");

    if (argc != 2 || series == NULL || fprintf(series, "# %d ranks\n", ranks) < 0) {
        return 1;
    }
#ifdef NAMED
    cairn_process *const process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    for (; step < STEPS; step++) {
#ifdef NAMED
        cairn_mpi_check(cairn_safepoint(process, step));
#endif
#ifdef PARALLEL
        MPI_Barrier(MPI_COMM_WORLD);
#endif
        if (rank == 0) {
            (void)fprintf(series, "step %d\n", (int)step);
            (void)fflush(series);
            printf("step %d\n", (int)step);
        }
        if (access(argv[1], F_OK) != 0) {
            (void)usleep(100000);
        }
    }
#ifdef PARALLEL
    MPI_Finalize();
#endif
    return fclose(series) != 0;
}
