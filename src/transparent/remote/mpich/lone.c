/* The local half (mpi/local), for datatypes, attributes and files. The program's own MPI is never
 * initialised. */
#include "foundation/os/rank/loaded.h"
#include "mpi/local/local.h"
#include "transparent/remote/remote.h"

#include <mpi.h>

/* A later major version of the standard ABI has the same symbols, but need not have the same
 * values. The standard allows this call before MPI_Init. */
static void check_abi_version(void)
{
#if ABI_IS_STANDARD
    int (*get_version)(int *, int *) = NULL;
    int major = 0;
    int minor = 0;

    *(void **)&get_version = cairn_loaded_symbol("PMPI_Abi_get_version");
    if (get_version == NULL || get_version(&major, &minor) != MPI_SUCCESS || major != MPI_ABI_VERSION) {
        back_abort(CAIRN_EXIT_JOB_USAGE,
                   "the program's MPI has version %d.%d of the standard ABI, and Cairn only version %d", major, minor,
                   MPI_ABI_VERSION);
    }
#endif
}

void lone_begin(int *argc, char ***argv, bool threads)
{
    int provided;

    /* That library changes the meaning of datatypes and callbacks inside libmpi. */
    if (cairn_loaded_symbol("MPIR_FILP64_NeedInit") != NULL) {
        back_report_missing("libmpi_ilp64");
        back_refuse("Intel MPI's libmpi_ilp64 (8-byte INTEGER) is not supported");
    }
    check_abi_version();
    local_begin_bindings();
    (void)PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided);
}

void lone_end(void)
{
    (void)PMPI_Finalize();
}
