/* libcairnmpi in a job script, where its program is saved whole.
 *
 * The front of process images has replaced all of this library's functions of MPI
 * (transparent/chooser/bind.c). The rest becomes a libcairn without a DIR, whose channels use that
 * front beside the program. */
#include "mpi/back/parts.h"

#include <cairn/cairn.h>
#include <mpi.h>
#include <stdlib.h>

/* The front finds it by this name (transparent/remote/job.c). */
__attribute__((visibility("default"))) back_library_join cairn_mpi_join_whole;

/* MPI_Finalize deletes this attribute after those of the program. */
static int leave(MPI_Comm comm, int key, void *value, void *context)
{
    (void)comm;
    (void)key;
    (void)value;
    (void)context;
    if (!back.process->has_left) {
        require(cairn_finalize(back.process), "MPI_Finalize");
    }
    return MPI_SUCCESS;
}

/* A program that has called cairn_leave need not call MPI_Finalize. */
static void end_mpi(void)
{
    int is_finalized = 0;

    if (back.process->has_left && PMPI_Finalized(&is_finalized) == MPI_SUCCESS && !is_finalized) {
        (void)PMPI_Finalize();
    }
}

void cairn_mpi_join_whole(int *argc, char ***argv)
{
    int key = MPI_KEYVAL_INVALID;

    libraries_load();
    const cairn_status status = cairn_init(&back.process, argc, argv);

    if (status != CAIRN_OK) {
        exit(cairn_exit_code(status));
    }
    if (PMPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, leave, &key, nullptr) != MPI_SUCCESS ||
        PMPI_Comm_set_attr(MPI_COMM_SELF, key, nullptr) != MPI_SUCCESS || atexit(end_mpi) != 0) {
        back_out_of_memory();
    }
}
