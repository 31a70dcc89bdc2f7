/* A profiler that says whether it has seen both calls. It finds one PMPI function by dlsym, as
 * Darshan does. */
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>

static int has_seen_init;

int MPI_Init(int *argc, char ***argv)
{
    has_seen_init = 1;
    return PMPI_Init(argc, argv);
}

int MPI_Allreduce(const void *in, void *out, int count, MPI_Datatype type, MPI_Op operation, MPI_Comm comm)
{
    __typeof__(PMPI_Allreduce) *next = NULL;

    *(void **)&next = dlsym(RTLD_NEXT, "PMPI_Allreduce");
    printf("the profiler has seen %d calls\n", has_seen_init + 1);
    return next(in, out, count, type, operation, comm);
}
