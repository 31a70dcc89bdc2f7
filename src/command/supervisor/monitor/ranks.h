/* The ranks of a launch, as their heartbeats show them. Spares are not among them; a replacement
 * has the number of the rank that it replaces.
 *
 * While all is well, the supervisor needs the root's summary of all ranks (heartbeat/beat_relay.h),
 * and the heartbeats of this host. A root on this host sends the first (heartbeat/line.h), and the
 * second are read after a ring. Those of other hosts are read only when something is amiss, and
 * always before a verdict. */
#ifndef CAIRN_SUPERVISOR_MONITOR_RANKS_H
#define CAIRN_SUPERVISOR_MONITOR_RANKS_H

#include "foundation/rundir/requests/news.h"
#include "protocols/heartbeat/line.h"

/* The heartbeat of a rank that has not joined the job: it has done and reported nothing. */
#define CAIRN_NO_HEARTBEAT ((cairn_heartbeat){.pid = -1, .step = UINT64_MAX, .result = -1, .rank = -1, .exit = -1})

typedef struct cairn_ranks {
    uint32_t launch;
    uint32_t count;
    uint32_t joined;          /* those that are known to have written a heartbeat */
    beat_summary summary;     /* of all ranks that are heard */
    uint64_t newest_snapshot; /* committed, in this launch or before; 0: none */
    double active_at;         /* when any rank last did something */

    /* The heartbeats that have been read. Those of other hosts may be old, or missing. */
    cairn_heartbeat *of;
    uint32_t read;  /* how many there are */
    uint32_t ended; /* of those: they have finished or exited */
    uint32_t *near; /* the ranks that are or were on this host */
    uint32_t near_count, near_capacity;
    uint64_t replaced_messages, replaced_bytes; /* sent by processes that have been replaced */
    beat_publication published;                 /* by the root; all zeros: nothing yet */

    /* The rest is private. */
    uint32_t timeout_ticks;
    beat_source root;
    beat_source *detached; /* by descending rank */
    uint32_t detached_count;
    double complete_at;     /* when a new summary last had every rank */
    double next_survey;     /* of the other files */
    uint32_t surveyed_lost; /* summary.lost when all heartbeats were last read */
    beat_line line;
    beat_message message; /* the last one on the line */
    double message_at;    /* 0: there was none */
    cairn_look look;      /* at the root's file */
} cairn_ranks;

/* Returns false if there is no memory. */
bool cairn_ranks_init(cairn_ranks *ranks, uint32_t launch, uint32_t count, uint64_t newest_snapshot,
                      double hang_timeout);
/* Opens the line for a root on this host. */
void cairn_ranks_listen(cairn_ranks *ranks, const char *dir, const char *run);
void cairn_ranks_free(cairn_ranks *ranks);

/* What the caller needs to know of other hosts beyond the summary. */
typedef enum cairn_ranks_interest {
    CAIRN_RANKS_SUMMARY,
    CAIRN_RANKS_IF_AMISS, /* their heartbeats, if a rank is silent, lost or finished */
    CAIRN_RANKS_ALL       /* their heartbeats in any case */
} cairn_ranks_interest;

/* Whether the root has just been heard on the line. */
bool cairn_ranks_is_root_here(const cairn_ranks *ranks, double now);
/* Call it on every tick. It updates if that is due, and otherwise reads no file. */
void cairn_ranks_follow(cairn_ranks *ranks, const char *dir, cairn_ranks_interest interest, bool has_news, double now);
/* Files of other hosts are read at a limited rate, and may be skipped. */
void cairn_ranks_update(cairn_ranks *ranks, const char *dir, cairn_ranks_interest interest, double now);
/* Reads everything now. */
void cairn_ranks_read_all(cairn_ranks *ranks, const char *dir, double now);

static inline bool cairn_rank_has_joined(const cairn_heartbeat *rank)
{
    return rank->pid >= 0;
}

/* Whether the rank ran on this host and has ended without recording an exit status. */
bool cairn_rank_is_dead(const cairn_heartbeat *rank);

/* The time of these three does not grow with the ranks of other hosts. */
uint32_t cairn_ranks_dead(const cairn_ranks *ranks);    /* at least as many as there are */
bool cairn_ranks_any_blocked(const cairn_ranks *ranks); /* true if that is unknown */
/* The ranks that have not been lost, and yet do not report. */
uint32_t cairn_ranks_unheard(const cairn_ranks *ranks);

/* The number of ranks whose phase is between `first` and `last`, inclusive. */
uint32_t cairn_ranks_in_phases(const cairn_ranks *ranks, cairn_phase first, cairn_phase last);
/* Whether all are between cairn_init and the end of cairn_finalize, and so act on requests. */
bool cairn_ranks_are_listening(const cairn_ranks *ranks);
/* Whether the acceptors' disks are full or have failed. Then no snapshot can be committed, and no
 * rank can be declared lost. */
bool cairn_ranks_lack_consensus(const cairn_ranks *ranks);

#endif
