/* The local half (mpi/local), for datatypes, attributes and files. The program's own MPI is never
 * initialised. */
#include "transparent/remote/remote.h"

#include <mpi.h>

void lone_begin(int *argc, char ***argv, bool threads)
{
    int provided;

    (void)PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided);
}

void lone_end(void)
{
    (void)PMPI_Finalize();
}
