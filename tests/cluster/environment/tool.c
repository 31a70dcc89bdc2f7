/* A profiler such as Darshan. Each program that loads it leaves a directory of its name in LOADED. */
#include <errno.h>
#include <mpi.h>
#include <stdio.h>
#include <sys/stat.h>

__attribute__((constructor)) static void load(void)
{
    char path[500];

    (void)snprintf(path, sizeof path, LOADED "/%s", program_invocation_short_name);
    (void)mkdir(path, 0777);
}

int MPI_Finalize(void)
{
    int rank = 0;

    PMPI_Comm_rank(MPI_COMM_WORLD, &rank);
    printf("tool in rank %d\n", rank);
    return PMPI_Finalize();
}
