/* Where each message would otherwise cost another call of MPI, Open MPI's own structures are read.
 * Any other MPI gets the standard's calls. */
#ifndef CAIRN_CHANNEL_LINK_SHORTCUTS_H
#define CAIRN_CHANNEL_LINK_SHORTCUTS_H

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>

#ifdef OPEN_MPI

/* All sends that are done at once get the same request, which need not be completed. */
#define LINK_SHARES_COMPLETE_REQUEST true

static inline size_t link_received_bytes(const MPI_Status *status)
{
    return status->_ucount;
}

static inline bool link_was_cancelled(const MPI_Status *status)
{
    return status->_cancelled != 0;
}

#else

#define LINK_SHARES_COMPLETE_REQUEST false

static inline size_t link_received_bytes(const MPI_Status *status)
{
    int bytes = 0;

    return MPI_Get_count(status, MPI_BYTE, &bytes) == MPI_SUCCESS && bytes > 0 ? (size_t)bytes : 0;
}

static inline bool link_was_cancelled(const MPI_Status *status)
{
    int is_cancelled = 0;

    return MPI_Test_cancelled(status, &is_cancelled) == MPI_SUCCESS && is_cancelled;
}

#endif
#endif
