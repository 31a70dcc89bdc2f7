/* An MPI program for trace.sh, on 3 processes. Process 0 is in a barrier of its own, BARRIERS times,
 * which are equal local events. Then it receives from anybody what 1 and 2 send by
 * themselves; then again, and 2 sends only when 0 has the message of 1. So one receive could have
 * got another message: the first. */
#include <mpi.h>

#define BARRIERS 5

int main(int argc, char **argv)
{
    int rank;
    int value = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    for (int i = 0; i < BARRIERS && rank == 0; i++) {
        MPI_Barrier(MPI_COMM_SELF);
    }
    for (int tag = 1; tag <= 2; tag++) {
        if (rank == 0) {
            MPI_Recv(&value, 1, MPI_INT, MPI_ANY_SOURCE, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
            MPI_Send(&value, 1, MPI_INT, 2, 0, MPI_COMM_WORLD);
            MPI_Recv(&value, 1, MPI_INT, MPI_ANY_SOURCE, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        } else {
            if (rank == 2 && tag == 2) {
                MPI_Recv(&value, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
                MPI_Recv(&value, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
            }
            MPI_Send(&value, 1, MPI_INT, 0, tag, MPI_COMM_WORLD);
        }
    }
    MPI_Finalize();
    return 0;
}
