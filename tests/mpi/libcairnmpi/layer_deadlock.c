/* layer_deadlock cross|end|late|collective: an MPI program for deadlock.sh.
 *
 *     cross       each of the first two processes waits for the other one's message; Cairn knows of `value`
 *     end         process 0 waits for a message of process 1, which is done
 *     collective  process 0 is in a barrier that process 1 never comes to, since it waits for 0
 *     late        the same as cross, but process 1 sends after a while: no deadlock */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

int main(int argc, char **argv)
{
    const char *what = argc > 1 ? argv[1] : "";
    const struct timespec moment = {1, 500000000};
    int rank;
    int value = 7;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (strcmp(what, "cross") == 0 &&
        cairn_protect_array(cairn_mpi_process(), "value", CAIRN_I32, 0, NULL, &value, NULL) != CAIRN_OK) {
        return 1;
    }
    if (strcmp(what, "late") == 0 && rank == 1) {
        (void)nanosleep(&moment, NULL);
        MPI_Send(&value, 1, MPI_INT, 0, 0, MPI_COMM_WORLD);
    }
    if (strcmp(what, "collective") == 0 && rank == 0) {
        MPI_Barrier(MPI_COMM_WORLD);
    }
    if (rank == 0 || (rank == 1 && strcmp(what, "end") != 0)) {
        MPI_Recv(&value, 1, MPI_INT, 1 - rank, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    if (rank == 0) {
        MPI_Send(&value, 1, MPI_INT, 1, 0, MPI_COMM_WORLD);
        printf("received %d\n", value);
    }
    MPI_Finalize();
    return 0;
}
