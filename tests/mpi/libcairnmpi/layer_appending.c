/* layer_appending GATE: writes the file of run/ways/series.c, and keeps it whole by itself, as a program
 * with named state must under a plain mpirun. */
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#define STEPS 3000

static uint64_t step;
static int64_t length;

int main(int argc, char **argv)
{
    int rank = 0;
    int ranks = 1;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    FILE *const series = fopen(rank == 0 ? "series.txt" : "/dev/null", "ae");
    cairn_process *const process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_array(process, "length", CAIRN_I64, 0, NULL, &length, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
    if (argc != 2 || series == NULL || (rank == 0 && ftruncate(fileno(series), length) != 0)) {
        return 1;
    }
    for (; step < STEPS; step++) {
        cairn_mpi_check(cairn_safepoint(process, step));
        MPI_Barrier(MPI_COMM_WORLD);
        if (step == 0) {
            length += fprintf(series, "# %d ranks\n", ranks);
        }
        length += fprintf(series, "step %d\n", (int)step);
        (void)fflush(series);
        if (access(argv[1], F_OK) != 0) {
            (void)usleep(100000);
        }
    }
    MPI_Finalize();
    return fclose(series) != 0;
}
