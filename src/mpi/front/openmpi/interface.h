/* Open MPI's part of abi.h. A handle is the address of its object. */
#ifndef CAIRN_MPI_OPENMPI_INTERFACE_H
#define CAIRN_MPI_OPENMPI_INTERFACE_H

#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>

#define HANDLE_OF(kind, object)   ((void *)(object))
#define OBJECT_OF(kind, handle)   ((void *)(handle))
#define HANDLE_DROP(kind, object) ((void)(object))
#define HANDLE_HASH(handle)       ((uintptr_t)(handle) / 16)

#define ABI_HAS_NULL_CALLBACKS         false
#define ABI_REFUSES_ALIASES            false
#define ABI_REFUSES_NULL_BUFFERS       false
#define ABI_CLASS_OF_NULL(code)        (code)
#define ABI_CHECKS_UNUSED_TYPE         true
#define ABI_ABSENT_ATTRIBUTE           MPI_ERR_KEYVAL /* the result of deleting one that is not set */
#define ABI_ERRORS_FALL_BACK           false
#define ABI_COMPARES_ACCUMULATED_TYPES true
#define ABI_EMPTY_GRID_IS_ONE_RANK     false
#define ABI_POINTER_PASSES_END         true
#define ABI_MOVES_WHOLE_ETYPES         false
#define ABI_BUFFER_AUTOMATIC           ((void *)-2) /* Open MPI 4 and 5 have none, so it is MPICH's */

static inline void status_set(MPI_Status *status, size_t bytes, bool is_cancelled)
{
    status->_ucount = bytes;
    status->_cancelled = is_cancelled;
}

static inline size_t status_bytes(const MPI_Status *status)
{
    return status->_ucount;
}

#endif
