/* The mpi.h of MPICH's family, with the constants that its older releases lack. Cairn serves
 * programs of all releases, whichever it was compiled with. */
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

#ifndef MPI_ERR_ABI /* MPICH 5.0 */
#define MPI_ERR_ABI 81
#endif

/* The head of the definition of a private function of libmpi. No mpi.h declares them. */
#define BINDING(result, name, ...)                                                                                     \
    __attribute__((visibility("default"))) result name(__VA_ARGS__);                                                   \
    result name(__VA_ARGS__)

static inline void status_set(MPI_Status *status, size_t bytes, bool is_cancelled)
{
    status->count_lo = (int)(uint32_t)bytes;
    status->count_hi_and_cancelled = (int)((bytes >> 32) << 1 | is_cancelled);
}

static inline size_t status_bytes(const MPI_Status *status)
{
    return (size_t)((uint32_t)status->count_hi_and_cancelled >> 1) << 32 | (uint32_t)status->count_lo;
}

#endif
