/* The main program of private.F90. */
#include <mpi.h>
#include <stdio.h>

void fortran_part(int *key);

int main(int argc, char **argv)
{
    MPI_Aint *value = NULL;
    int found = 0;
    int key;

    MPI_Init(&argc, &argv);
    MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, MPI_COMM_NULL_DELETE_FN, &key, NULL);
    MPI_Comm_set_attr(MPI_COMM_WORLD, key, (void *)42);
    fortran_part(&key);
    MPI_Comm_get_attr(MPI_COMM_WORLD, key, (void *)&value, &found);
    printf("from Fortran %ld\n", found ? (long)*value : 0);
    return MPI_Finalize();
}
