/* The part of interface.h for the standard ABI of MPI 5, whose mpi.h is in standard/. */
#ifndef CAIRN_MPI_HANDLES_STANDARD_H
#define CAIRN_MPI_HANDLES_STANDARD_H

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define ABI_IS_STANDARD        true
#define ABI_TYPE(name, number) MPI_##name
#define ABI_TYPE_ROW(handle)   ((uint32_t)(handle)-MPI_DATATYPE_NULL)
#define ABI_TYPE_ROWS          (ABI_TYPE_ROW(MPI_COMPLEX32) + 1)
#define ABI_FIRST_OP           MPI_SUM
#define ABI_ERRORS_THROW       MPI_ERRORS_RETURN

/* The first two of the internal ints have the bytes, and the third says whether it is cancelled. */
static inline void status_set(MPI_Status *status, size_t bytes, bool is_cancelled)
{
    memcpy(status->MPI_internal, &bytes, sizeof bytes);
    status->MPI_internal[2] = is_cancelled;
}

static inline size_t status_bytes(const MPI_Status *status)
{
    size_t bytes;

    memcpy(&bytes, status->MPI_internal, sizeof bytes);
    return bytes;
}

static inline bool status_is_cancelled(const MPI_Status *status)
{
    return status->MPI_internal[2] != 0;
}

#endif
