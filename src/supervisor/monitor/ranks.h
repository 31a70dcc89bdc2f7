/* The ranks of a launch, as their latest heartbeats show them (rundir/heartbeat.h). Spares and the
 * anchor are not among them; a replacement has the number of the rank that it replaces. */
#ifndef CAIRN_SUPERVISOR_MONITOR_RANKS_H
#define CAIRN_SUPERVISOR_MONITOR_RANKS_H

#include "rundir/heartbeat.h"

/* The heartbeat of a rank that has not joined the job: it has done and reported nothing. */
#define CAIRN_NO_HEARTBEAT ((cairn_heartbeat){.pid = -1, .step = UINT64_MAX, .result = -1, .rank = -1, .exit = -1})

typedef struct cairn_ranks {
    uint32_t launch;
    uint32_t count;
    uint32_t joined; /* those that have sent a heartbeat */
    cairn_heartbeat *of;
    uint64_t newest_snapshot;                   /* committed, in this launch or before; 0: none */
    double active_at;                           /* when any rank last did something */
    uint64_t replaced_messages, replaced_bytes; /* sent by processes that have been replaced */
} cairn_ranks;

/* Returns false if there is no memory. */
bool cairn_ranks_init(cairn_ranks *ranks, uint32_t launch, uint32_t count, uint64_t newest_snapshot);
void cairn_ranks_free(cairn_ranks *ranks);
void cairn_ranks_update(cairn_ranks *ranks, const char *dir);

static inline bool cairn_rank_has_joined(const cairn_heartbeat *rank)
{
    return rank->pid >= 0;
}

/* Whether the rank ran on this host and has ended without recording an exit status. */
bool cairn_rank_is_dead(const cairn_heartbeat *rank);
/* The number of ranks whose phase is between `first` and `last`, inclusive. */
uint32_t cairn_ranks_in_phases(const cairn_ranks *ranks, cairn_phase first, cairn_phase last);
/* Whether the acceptors' disks are full or have failed. Then no snapshot can be committed, and no
 * rank can be declared lost. */
bool cairn_ranks_lack_consensus(const cairn_ranks *ranks);

#endif
