/* MPI's own calls in a job of Cairn's, and in a program without: seconds of an MPI_Allreduce.
 *
 *   bench_between cairn|raw */
#include "bench.h"

#include <mpi.h>
#include <string.h>

#define CALLS 2000

int main(int argc, char **argv)
{
    const bool raw = argc == 2 && strcmp(argv[1], "raw") == 0;
    cairn_process *process = NULL;
    double begun;
    int sum = 0;
    int rank;

    if (raw) {
        MPI_Init(&argc, &argv);
    } else if (cairn_init(&process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    begun = MPI_Wtime();
    for (int i = 0; i < CALLS; i++) {
        if (!raw) {
            cairn_mpi_begin(process);
        }
        MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
        if (!raw) {
            cairn_mpi_end(process);
        }
    }
    if (rank == 0) {
        bench_sample("time", (MPI_Wtime() - begun) / CALLS);
    }
    if (raw) {
        MPI_Finalize();
        return 0;
    }
    return cairn_leave(process, CAIRN_OK, NULL);
}
