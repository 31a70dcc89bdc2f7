/* What only the files of recovery/ know. A file calls only those above it. partner/parts.h has the
 * copies in memory.
 *
 *   stand_in.c       a rank acts for an acceptor that died
 *   announce.c       the message that tells the user of a recovery
 *   view.c           views: read from the log, proposed and carried out
 *   leader.c         the leader's survey, and the end of a launch that cannot recover
 *   recover.c        begin and end
 *   go_back.c        the job's thread rolls back to a snapshot
 *   spare.c          a spare waits, and takes the place of a process */
#ifndef CAIRN_PROCESS_RECOVER_PARTS_H
#define CAIRN_PROCESS_RECOVER_PARTS_H

#include "foundation/base/array.h"
#include "protocols/recovery/recovery.h"
#include "rank/recovery/recover.h"

typedef struct rank_list {
    uint32_t *ranks;
    uint32_t count, capacity;
} rank_list;

typedef struct recovery {
    rc core;
    uint32_t capacity;       /* of the two arrays of moves */
    rc_move *moves;          /* of the newest view that was read */
    rc_move *proposed_moves; /* of a proposal */
    uint32_t moved;          /* how many moves are carried out in the links */
    uint64_t sent;           /* READY and RESUME */

    /* The snapshot that this launch resumed from, as far as this rank knows; 0: none. */
    uint64_t begun_from;
    uint64_t described; /* the snapshot whose layouts a replacement has asked for; 0: none */
    uint64_t before;    /* snapshots up to here are of earlier launches */
    uint64_t revision;  /* of the replicated state that was looked at */
    uint64_t latest;    /* snapshot attempt that any rank has met */
    bool taking;        /* this spare is to take a process's place */

    /* leader.c */
    bool leads, answered;
    rank_list suspects;
    rc_obstacle obstacle;
    double end_at;      /* the launch ends if the obstacle remains until then; 0: there is none */
    bool asking;        /* whether a majority still hears this leader, before it ends the launch */
    double heard;       /* when the first lost process was last heard; 0: unknown */
    double noticed;     /* when it was suspected */
    uint32_t announced; /* the newest view whose recovery this rank has announced */
    uint32_t ended;     /* ranks whose end is known */
    double early;       /* since when a process is known to have ended before it was ready; 0: none */

    /* stand_in.c */
    bool stands_in;      /* this rank acts for an acceptor that died */
    double steps_back;   /* when it stops; 0: not known yet */
    double led_at;       /* when a leader was last heard */
    double needed_since; /* a stand-in; 0: none is needed */
    uint32_t substitute; /* the rank that stands in for the process that this one takes, or RC_NONE */
} recovery;

/* If there is no memory, this sets p->fatal. */
static inline void rank_list_add(cairn_process *p, rank_list *list, uint32_t rank)
{
    uint32_t *added = CAIRN_APPEND(list->ranks, list->count, list->capacity);

    if (added == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "recovery in place");
    } else {
        *added = rank;
    }
}

static inline uint32_t recovery_own_rank(const cairn_process *p)
{
    return p->ranks[p->self];
}

/* RC_NONE: this rank is no peer any more. */
static inline uint32_t recovery_peer_of(const cairn_process *p, uint32_t rank)
{
    if (rank >= p->peers) {
        return RC_NONE;
    }
    return p->ranks[rank] == rank ? rank : rc_carried(rc_current(&p->recovery->core), rank);
}

/* --- stand_in.c --- */
/* After each look of the detector. */
void stand_in_drive(cairn_process *p, double now);
/* Another rank carries this process now. */
void stand_in_moved(cairn_process *p, uint32_t process);
/* This rank knows which process it carries, and is about to wait for its log. */
void stand_in_relieve(cairn_process *p);

/* --- announce.c --- */
/* At process 0: all have restored the current view's snapshot. */
void recovery_announce(cairn_process *p, const rc_message *all);

/* --- view.c --- */
/* Steps the core, and carries out what it says. */
void recovery_act(cairn_process *p, const rc_event *event);
void recovery_read_view(cairn_process *p); /* if the log has a newer one */
/* A carrier cannot get its part of the current view's snapshot. */
bool recovery_is_voided(const cairn_process *p);

#endif
