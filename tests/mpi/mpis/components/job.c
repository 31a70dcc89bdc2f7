/* Makes Open MPI open its frameworks before, in and after MPI_Init. With an argument it waits in the
 * middle until that file exists. */
#include <mpi.h>
#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    int provided = 0;
    int rank = 0;
    int size = 0;
    int first = -1;
    int *memory = NULL;
    MPI_Comm line;
    MPI_File file;
    MPI_Win window;

    MPI_T_init_thread(MPI_THREAD_SINGLE, &provided);
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Cart_create(MPI_COMM_WORLD, 1, &size, &(int){0}, 0, &line);
    MPI_Win_allocate(sizeof *memory, 1, MPI_INFO_NULL, line, (void *)&memory, &window);
    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
    MPI_File_open(line, "data", MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_File_write_at_all(file, rank * (MPI_Offset)sizeof size, &size, 1, MPI_INT, MPI_STATUS_IGNORE);
    printf("ready\n");
    (void)fflush(stdout);
    while (argc > 1 && access(argv[1], F_OK) != 0) {
        usleep(10000);
    }
    MPI_File_read_at(file, rank * (MPI_Offset)sizeof size, &first, 1, MPI_INT, MPI_STATUS_IGNORE);
    printf("read %d\n", first);
    MPI_File_close(&file);
    MPI_Win_free(&window);
    return MPI_Finalize();
}
