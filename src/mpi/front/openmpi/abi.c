/* The functions of abi.h for Open MPI. */
#include "mpi/front/abi.h"

/* Open MPI exports this for its language bindings. */
extern int ompi_errhandler_invoke(MPI_Errhandler handler, void *object, int kind, int code, const char *call);

enum { INVOKE_COMMUNICATOR = 1, INVOKE_FILE = 3 }; /* Open MPI's ompi_errhandler_type_t */

void abi_begin(void (*end)(int code, const char *call), MPI_Comm (*fallback)(void))
{
    (void)end;
    (void)fallback;
}

void abi_invoke_on_comm(MPI_Errhandler handler, MPI_Comm comm, int code, const char *call)
{
    (void)ompi_errhandler_invoke(handler, comm, INVOKE_COMMUNICATOR, code, call);
}

void abi_invoke_on_file(MPI_Errhandler handler, MPI_File file, int code, const char *call)
{
    (void)ompi_errhandler_invoke(handler, file, INVOKE_FILE, code, call);
}

void abi_invoke_on_window(MPI_Win handle, int code, const char *call)
{
    (void)call;
    (void)PMPI_Win_call_errhandler(handle, code);
}

const char *abi_failing_call(va_list more)
{
    return va_arg(more, const char *);
}

bool abi_can_swap(MPI_Datatype type)
{
    (void)type;
    return true;
}

bool abi_is_unweighted(const int *weights)
{
    return weights == MPI_UNWEIGHTED;
}

locality abi_locality(int split_type)
{
    switch (split_type) {
    case OMPI_COMM_TYPE_HWTHREAD:
        return LOCALITY_HWTHREAD;
    case OMPI_COMM_TYPE_CORE:
        return LOCALITY_CORE;
    case OMPI_COMM_TYPE_L1CACHE:
        return LOCALITY_L1CACHE;
    case OMPI_COMM_TYPE_L2CACHE:
        return LOCALITY_L2CACHE;
    case OMPI_COMM_TYPE_L3CACHE:
        return LOCALITY_L3CACHE;
    case OMPI_COMM_TYPE_SOCKET:
        return LOCALITY_SOCKET;
    case OMPI_COMM_TYPE_NUMA:
        return LOCALITY_NUMA;
    case MPI_COMM_TYPE_SHARED:
    case OMPI_COMM_TYPE_BOARD:
    case OMPI_COMM_TYPE_HOST:
        return LOCALITY_HOST;
    case OMPI_COMM_TYPE_CU:
    case OMPI_COMM_TYPE_CLUSTER:
        return LOCALITY_CLUSTER;
    case OMPI_COMM_TYPE_CLUSTER + 1: /* MPI_COMM_TYPE_HW_UNGUIDED of Open MPI 5 */
        return LOCALITY_UNGUIDED;
    case OMPI_COMM_TYPE_CLUSTER + 2: /* MPI_COMM_TYPE_HW_GUIDED */
        return LOCALITY_GUIDED;
    default:
        return LOCALITY_INVALID;
    }
}
