/* The program's own Open MPI, for datatypes, attributes and files. */
#include "transparent/remote/remote.h"

#include "transparent/serial/lone_settings.h"

#include <mpi.h>

void lone_begin(int *argc, char ***argv, bool threads)
{
    char **const removed = lone_settings_apply(LONE_SHARED_WINDOWS);
    int provided = MPI_THREAD_SINGLE;

    memory_require(removed != NULL);
    const int code = PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided);

    memory_require(lone_settings_undo(removed));
    if (code != MPI_SUCCESS) {
        remote_fail("MPI_Init: Open MPI does not start as a lone rank", 0);
    }
}

void lone_end(void)
{
    (void)PMPI_Finalize();
}
