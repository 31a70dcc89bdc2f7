/* An MPI program that may call a function which libcairnmpi does not have.
 *
 *   plain_lacks [join | type]
 *
 * join: it does. type: it calls one that MPI does itself, with a datatype that there is not. */
#include <mpi.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    int rank, size;
    MPI_Comm other;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (argc > 1 && strcmp(argv[1], "join") == 0) {
        MPI_Comm_join(0, &other);
    }
    if (argc > 1 && strcmp(argv[1], "type") == 0) {
        MPI_Type_size(MPI_DATATYPE_NULL, &size);
    }
    if (rank == 0) {
        printf("%d processes\n", size);
    }
    MPI_Finalize();
    return 0;
}
