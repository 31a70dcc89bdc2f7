/* A job that prints its name, the number of ranks and a sum. It is built as a program and as a
 * module. With IN_CONSTRUCTOR, MPI starts before main. */
#include <mpi.h>
#include <stdio.h>

/* The loader fills these in, not the PLT. */
static int (*volatile comm_size)(MPI_Comm, int *) = MPI_Comm_size;
static int (*volatile comm_rank)(MPI_Comm, int *) = PMPI_Comm_rank;

static void begin(void)
{
    int is_begun = 1;

    if (MPI_Initialized(&is_begun) == MPI_SUCCESS && !is_begun) {
#ifndef OPEN_MPI /* Open MPI 4 does not allow this */
        MPI_Info info;

        (void)MPI_Info_create(&info);
        (void)MPI_Info_free(&info);
#endif
        (void)MPI_Init(NULL, NULL);
    }
}

#ifdef IN_CONSTRUCTOR
__attribute__((constructor)) static void begin_early(void)
{
    begin();
}
#endif

int main(int argc, char **argv)
{
    int rank = 0;
    int size = 0;
    int sum = 0;

    begin();
    (void)comm_size(MPI_COMM_WORLD, &size);
    (void)comm_rank(MPI_COMM_WORLD, &rank);
    (void)MPI_Allreduce(&(int){rank + 1}, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    printf("%s: %d ranks, sum %d\n", argv[argc - 1], size, sum);
    return MPI_Finalize();
}
