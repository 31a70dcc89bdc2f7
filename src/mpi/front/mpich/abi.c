/* The functions of abi.h for MPICH's family and the standard ABI. */
#include "mpi/front/abi.h"

#include "foundation/os/rank/loaded.h"
#include "mpi/front/memory.h"

#include <stdio.h>

/* The local half has these (mpi/local/local.h). libcairnmpi has MPICH itself in its place. */
extern void local_begin(void (*end)(int code, const char *call), MPI_Comm (*fallback)(void)) __attribute__((weak));
extern int local_call_handler(MPI_Errhandler handler, void *handle, int code, const char *call) __attribute__((weak));

handle_table abi_requests, abi_groups, abi_messages;
static void (*end_run)(int code, const char *call);

int abi_new_handle(handle_table *table, handle_kind kind, void *object)
{
    const int handle = handle_new(table, kind, object);

    memory_require(handle != 0);
    return handle;
}

void abi_begin(void (*end)(int code, const char *call), MPI_Comm (*fallback)(void))
{
    end_run = end;
    if (local_begin != NULL) {
        local_begin(end, fallback);
        /* MPICH's own MPI_Init does this, since its launchers give the ranks pipes. */
        (void)setvbuf(stdout, NULL, _IONBF, 0);
    }
}

void abi_invoke_on_comm(MPI_Errhandler handler, MPI_Comm comm, int code, const char *call)
{
    if (handler == MPI_ERRORS_ABORT) { /* `cairn run` would take MPICH's own for a failure */
        end_run(code, call);
    }
    (void)(local_call_handler != NULL ? local_call_handler(handler, &comm, code, call)
                                      : PMPI_Comm_call_errhandler(comm, code));
}

void abi_invoke_on_file(MPI_Errhandler handler, MPI_File file, int code, const char *call)
{
    (void)(local_call_handler != NULL ? local_call_handler(handler, (void *)&file, code, call)
                                      : PMPI_File_call_errhandler(file, code));
}

/* The local half must be able to tell this from the program's MPI_Win_call_errhandler. */
void abi_invoke_on_window(MPI_Win handle, int code, const char *call)
{
    MPI_Errhandler handler;

    if (local_call_handler == NULL) {
        (void)PMPI_Win_call_errhandler(handle, code);
    } else if (PMPI_Win_get_errhandler(handle, &handler) == MPI_SUCCESS) {
        (void)PMPI_Errhandler_free(&(MPI_Errhandler){handler}); /* the handler may not return */
        (void)local_call_handler(handler, &handle, code, call);
    }
}

/* MPICH itself passes no name. */
const char *abi_failing_call(va_list more)
{
    return local_call_handler != NULL ? va_arg(more, const char *) : NULL;
}

bool abi_can_swap(MPI_Datatype type)
{
    return type != MPI_FLOAT && type != MPI_DOUBLE && type != MPI_LONG_DOUBLE;
}

/* In MPICH's family that is a variable of the program's libmpi, which need not be in the global
 * scope. */
bool abi_is_unweighted(const int *weights)
{
#if ABI_IS_STANDARD
    return weights == MPI_UNWEIGHTED;
#else
    static int *const *unweighted;

    if (unweighted == NULL) {
        unweighted = cairn_loaded_symbol("MPI_UNWEIGHTED");
    }
    return unweighted != NULL && weights == *unweighted;
#endif
}

/* MPIX_COMM_TYPE_NEIGHBORHOOD follows the standard's types, so older releases give it one of their
 * numbers. Its hints tell it from them. */
locality abi_locality(int split_type)
{
    switch (split_type) {
    case MPI_COMM_TYPE_SHARED:
        return LOCALITY_HOST;
    case MPI_COMM_TYPE_HW_UNGUIDED:
        return LOCALITY_UNGUIDED;
    case MPI_COMM_TYPE_HW_GUIDED:
    case MPI_COMM_TYPE_RESOURCE_GUIDED:
        return LOCALITY_GUIDED;
    default:
        return !ABI_IS_STANDARD && split_type == MPI_COMM_TYPE_RESOURCE_GUIDED + 1 ? LOCALITY_GUIDED : LOCALITY_INVALID;
    }
}
