/* Before each of its safe points rank 0 needs a message that rank 2 sends after its own, and that a
 * snapshot therefore holds back. The attempt must be abandoned, or the job hangs. Three ranks.
 *
 *   layer_held waitany|iprobe   runs until three attempts are abandoned */
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The first request is for rank 1, which sends only when rank 2's message is here. */
static int receive_from_second(const char *how)
{
    MPI_Request requests[2];
    int last = 0;
    int found = 0;

    while (strcmp(how, "iprobe") == 0 && !found) {
        MPI_Iprobe(MPI_ANY_SOURCE, 0, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
    }
    MPI_Irecv(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD, &requests[0]);
    MPI_Irecv(&last, 1, MPI_INT, 2, 0, MPI_COMM_WORLD, &requests[1]);
    MPI_Waitany(2, requests, &found, MPI_STATUS_IGNORE);
    MPI_Send(&last, 1, MPI_INT, 1, 0, MPI_COMM_WORLD);
    MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
    return last;
}

static void pass_safe_point(cairn_process *process, uint64_t step)
{
    const cairn_status status = cairn_safepoint(process, step);

    if (status != CAIRN_OK) {
        exit(cairn_leave(process, status, "computing"));
    }
}

int main(int argc, char **argv)
{
    static uint64_t step;
    cairn_process *process;
    int rank;
    int last = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    process = cairn_mpi_process();
    if (argc != 2 || cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL) != CAIRN_OK ||
        cairn_restore(process, NULL) != CAIRN_OK) {
        MPI_Abort(MPI_COMM_WORLD, 3);
    }
    for (; !last; step++) {
        if (rank == 0) {
            last = receive_from_second(argv[1]);
        } else if (rank == 1) {
            MPI_Recv(&last, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
            MPI_Send(NULL, 0, MPI_INT, 0, 0, MPI_COMM_WORLD);
        }
        pass_safe_point(process, step);
        if (rank == 2) {
            cairn_snapshot_stats stats;

            cairn_snapshot_get_stats(process, &stats);
            last = stats.abandoned >= 3;
            MPI_Ssend(&last, 1, MPI_INT, 0, 0, MPI_COMM_WORLD);
        }
    }
    return MPI_Finalize();
}
