/* pingpong GATE TRIPS [BYTES]: two ranks make batches of so many round trips, of 8 bytes by default,
 * until the file GATE exists. Each begins with a call of sched_getscheduler, which marks it in a
 * trace. */
#include <mpi.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static uint64_t words[1 << 17];

static void round_trip(int rank, uint64_t number, int count)
{
    words[count - 1] = rank == 0 ? number : 0;
    if (rank == 0) {
        MPI_Send(words, count, MPI_UINT64_T, 1, 0, MPI_COMM_WORLD);
    }
    MPI_Recv(words, count, MPI_UINT64_T, 1 - rank, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    if (words[count - 1] != number) {
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
    if (rank == 1) {
        MPI_Send(words, count, MPI_UINT64_T, 0, 0, MPI_COMM_WORLD);
    }
}

int main(int argc, char **argv)
{
    int rank = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    const uint64_t trips = argc >= 3 ? strtoull(argv[2], NULL, 10) : 0;
    const size_t bytes = argc >= 4 ? strtoull(argv[3], NULL, 10) : sizeof *words;

    for (int ends = trips == 0 || bytes < sizeof *words || bytes > sizeof words; !ends;) {
        (void)sched_getscheduler(0);
        for (uint64_t i = 1; i <= trips; i++) {
            round_trip(rank, i, (int)(bytes / sizeof *words));
        }
        if (rank == 0) {
            puts("batch");
            (void)fflush(stdout);
            ends = access(argv[1], F_OK) == 0;
        }
        MPI_Bcast(&ends, 1, MPI_INT, 0, MPI_COMM_WORLD);
    }
    return MPI_Finalize();
}
