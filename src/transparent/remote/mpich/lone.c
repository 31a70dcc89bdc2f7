/* The local half (mpi/local), for datatypes, attributes and files. The program's own MPI is never
 * initialised. */
#include "foundation/os/rank/loaded.h"
#include "mpi/local/local.h"
#include "transparent/remote/remote.h"

#include <mpi.h>

void lone_begin(int *argc, char ***argv, bool threads)
{
    int provided;

    /* That library changes the meaning of datatypes and callbacks inside libmpi. */
    if (cairn_loaded_symbol("MPIR_FILP64_NeedInit") != NULL) {
        back_refuse("Intel MPI's libmpi_ilp64 (8-byte INTEGER) is not supported");
    }
    local_begin_bindings();
    (void)PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided);
}

void lone_end(void)
{
    (void)PMPI_Finalize();
}
