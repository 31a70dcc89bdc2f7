/* A plain MPI program that computes without a pause. In each step the ranks mix their cells and
 * pass one around a ring, and rank 0 writes a checksum to a file and to standard output.
 *
 *   solver FILE STEPS
 *
 * With 0 steps it continues until the file ../enough exists, so no machine is too fast for a test
 * to disturb it. It refuses to begin if the file ../saved exists, since a run that starts over
 * would have the right result too. With -DNAMED it names its state. */
#include <mpi.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CELLS  4096
#define SWEEPS 1024 /* of all ranks together, in one step */

static uint64_t cells[CELLS];
static uint64_t step;

static uint64_t advance(int rank, int ranks)
{
    uint64_t carried = 0;

    MPI_Sendrecv(&cells[CELLS - 1], 1, MPI_UINT64_T, (rank + 1) % ranks, 0, &carried, 1, MPI_UINT64_T,
                 (rank + ranks - 1) % ranks, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    for (int sweep = rank; sweep < SWEEPS; sweep += ranks) {
        for (int i = 0; i < CELLS; i++) {
            carried = ((cells[i] ^ carried) * 6364136223846793005U) + (carried >> 33) + (uint64_t)sweep;
            cells[i] = carried;
        }
    }
    MPI_Allreduce(MPI_IN_PLACE, &carried, 1, MPI_UINT64_T, MPI_BXOR, MPI_COMM_WORLD);
    return carried;
}

static void write_step(FILE *file, uint64_t checksum)
{
    if (file == NULL || fprintf(file, "step %" PRIu64 " %016" PRIx64 "\n", step, checksum) < 0 || fflush(file) != 0) {
        perror("solver");
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

int main(int argc, char **argv)
{
    int rank;
    int ranks;

    if (argc != 3) {
        return 2;
    }
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
#ifdef NAMED
    const uint64_t count = CELLS;
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_array(process, "cells", CAIRN_U64, 1, &count, cells, 0));
    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, 0));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    const uint64_t steps = strtoull(argv[2], NULL, 10);
    FILE *file = rank == 0 ? fopen(argv[1], "a") : NULL;

    if (step == 0 && access("../saved", F_OK) == 0) {
        (void)fputs("solver: the saved work is lost\n", stderr);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
    for (int is_enough = 0; !is_enough;) {
#ifdef NAMED
        cairn_mpi_check(cairn_safepoint(process, step));
#endif
        const uint64_t checksum = advance(rank, ranks);

        step++;
        if (rank == 0) {
            write_step(file, checksum);
            write_step(stdout, checksum);
            is_enough = steps == 0 ? access("../enough", F_OK) == 0 : step == steps;
        }
        MPI_Bcast(&is_enough, 1, MPI_INT, 0, MPI_COMM_WORLD);
    }
    MPI_Finalize();
    return file != NULL && fclose(file) != 0;
}
