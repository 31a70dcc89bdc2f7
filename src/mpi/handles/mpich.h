/* The part of interface.h for MPICH's family, with the constants that the mpi.h of its older
 * releases lacks. Cairn serves programs of all releases, whichever it was compiled with. */
#ifndef CAIRN_MPI_HANDLES_MPICH_H
#define CAIRN_MPI_HANDLES_MPICH_H

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifndef MPI_ERRORS_ABORT /* MPICH 4.0 */
#define MPI_ERRORS_ABORT          ((MPI_Errhandler)0x54000003)
#define MPI_COMM_TYPE_HW_GUIDED   2
#define MPI_COMM_TYPE_HW_UNGUIDED 3
#define MPI_ERR_SESSION           75
#define MPI_ERR_PROC_ABORTED      76
#define MPI_ERR_VALUE_TOO_LARGE   77
#endif

#ifndef MPI_BUFFER_AUTOMATIC /* MPICH 4.2 */
#define MPI_BUFFER_AUTOMATIC          ((void *)-2)
#define MPI_COMM_TYPE_RESOURCE_GUIDED 4
#define MPI_ERR_ERRHANDLER            80
#endif

#ifndef MPI_T_ERR_NOT_SUPPORTED
#define MPI_T_ERR_NOT_SUPPORTED 78
#endif

#ifndef MPI_T_ERR_NOT_ACCESSIBLE
#define MPI_T_ERR_NOT_ACCESSIBLE 79
#endif

#ifndef MPI_ERR_ABI /* MPICH 5.0 */
#define MPI_ERR_ABI 81
#endif

#define ABI_IS_STANDARD        false
#define ABI_TYPE(name, number) (number) /* the mpi.h of the build may lack the name */
#define ABI_FIRST_OP           MPI_MAX
#define ABI_ERRORS_THROW       ((MPI_Errhandler)0x54000002)

/* The last byte of a handle is its row. The C pairs have handles from 0x8c000000 on and come behind
 * the others. A type of Intel MPI has the last byte of MPI_LOGICAL1, and gets the unused row 0. */
#define INTEL_BFLOAT16 0x4c000247
#define ABI_TYPE_ROWS  0x55
#define ABI_TYPE_ROW(handle)                                                                                           \
    ((handle) == INTEL_BFLOAT16 ? 0 : ((uint32_t)(handle)&0xffU) + ((uint32_t)(handle) >> 31) * 0x50)

static inline void status_set(MPI_Status *status, size_t bytes, bool is_cancelled)
{
    status->count_lo = (int)(uint32_t)bytes;
    status->count_hi_and_cancelled = (int)((bytes >> 32) << 1 | is_cancelled);
}

static inline size_t status_bytes(const MPI_Status *status)
{
    return (size_t)((uint32_t)status->count_hi_and_cancelled >> 1) << 32 | (uint32_t)status->count_lo;
}

static inline bool status_is_cancelled(const MPI_Status *status)
{
    return (status->count_hi_and_cancelled & 1) != 0;
}

#endif
