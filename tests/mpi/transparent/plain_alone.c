/* A plain MPI program for one process, which uses files and windows. A rank with a companion
 * keeps parts of both with that. */
#include <mpi.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    int value = 42;
    int *memory = NULL;
    int count = 0;
    MPI_File file;
    MPI_Win window;

    MPI_Init(&argc, &argv);
    MPI_Comm_size(MPI_COMM_WORLD, &count);
    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
    MPI_File_open(MPI_COMM_WORLD, "alone", MPI_MODE_CREATE | MPI_MODE_WRONLY, MPI_INFO_NULL, &file);
    MPI_File_write_shared(file, &value, 1, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_write_ordered(file, &count, 1, MPI_INT, MPI_STATUS_IGNORE);
    MPI_File_close(&file);
    MPI_Win_allocate(sizeof value, sizeof value, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&memory, &window);
    MPI_Win_fence(0, window);
    MPI_Put(&value, 1, MPI_INT, 0, 0, 1, MPI_INT, window);
    MPI_Win_fence(0, window);
    printf("%d of %d\n", *memory, count);
    MPI_Win_free(&window);
    MPI_Win_allocate_shared(sizeof value, sizeof value, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&memory, &window);
    *memory = value;
    MPI_Win_free(&window);
    MPI_Finalize();
    return 0;
}
