/* The memory of shared windows, as programs (window.c) and companions (companion/windows.h) see it.
 *
 * The ranks of a host have one sparse memfd. It begins with a window_host. After that each rank has
 * a region, at an offset that does not depend on the placement of ranks. A region holds the rank's
 * table, and then the windows whose first sharer it is. So a program creates a window without
 * asking its companion, and no request can be open at a cut. */
#ifndef CAIRN_MPI_REMOTE_WINDOW_MEMORY_H
#define CAIRN_MPI_REMOTE_WINDOW_MEMORY_H

#include "foundation/arch/core.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define WINDOW_EXTERNAL 256   /* the memfd's id in an image */
#define WINDOW_ENTRIES  65536 /* of a table; Open MPI has fewer communicators */

typedef struct window_rank {
    /* The companion's. */
    _Atomic uint64_t held;   /* the last attempt for which its program stayed stopped */
    _Atomic uint64_t copied; /* the last attempt whose slices it has copied */
    _Atomic uint32_t is_here;
    uint32_t first_host; /* the lowest rank of its host when the run began; set for all ranks */
    /* The program's. */
    _Atomic uint32_t is_in_use; /* set before it reads region_bytes, which then never changes */
    _Atomic uint32_t entries;   /* the rest of its table is free */
    _Atomic uint32_t missed;    /* it aborts, because the rank before this number has left its host */
} window_rank;

typedef struct window_host {
    uint64_t region_bytes;
    window_rank ranks[];
} window_host;

/* A barrier of the sharers lies between JOINED and LIVE, between LIVE and the first use, and
 * between RESERVED and FREE. Therefore, in a consistent cut:
 *  - if one sharer is LIVE, no other one writes after its own cut, because it stays stopped;
 *  - if the contents matter, all sharers are LIVE, so all slices are saved;
 *  - the LIVE entries of different windows do not overlap.
 *
 * A segment (mpi/back.h) has one sharer, so it is restored on any host. Yet the other ranks of its
 * window access it, each of which has a LIVE segment itself. Two rounds of messages lie between
 * LIVE and the first access, and a barrier between the last one and RESERVED. So if a segment is
 * saved, any other rank stays stopped until that is done, or waits for a message that its owner
 * sends afterwards. The saved contents have exactly the accesses from before their origins'
 * cuts. */
typedef enum window_state {
    WINDOW_FREE,
    WINDOW_RESERVED, /* the range is taken, but its contents do not matter */
    WINDOW_JOINED,   /* the program stays stopped at a cut, and must be on the first sharer's host */
    WINDOW_LIVE      /* the same, and its companion saves a slice */
} window_state;

typedef struct window_entry {
    _Atomic uint32_t state; /* written last */
    uint32_t own, count;    /* this rank's index among the sharers, and their number */
    uint64_t offset, bytes; /* in the memfd; whole pages */
    uint64_t address;       /* in the program */
} window_entry;

#define WINDOW_TABLE_BYTES (WINDOW_ENTRIES * sizeof(window_entry))

static inline size_t window_host_bytes(uint32_t ranks)
{
    return sizeof(window_host) + (ranks * sizeof(window_rank));
}

static inline uint64_t window_region(const window_host *host, uint32_t rank)
{
    return ((uint64_t)rank + 1) * host->region_bytes;
}

#endif
