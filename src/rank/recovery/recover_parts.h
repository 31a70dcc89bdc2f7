/* What only the files of recovery/ know. A file calls only those above it. partner/parts.h has the
 * copies in memory.
 *
 *   spawn.c          places for ranks that are started while the job runs
 *   spawn_order.c    the leader: when one is started, and by which rank
 *   spawn_connect.c  starting one, and connecting to it
 *   stand_in.c       a rank acts for an acceptor that died
 *   announce.c       the message that tells the user of a recovery
 *   view.c           views: read from the log, proposed and carried out
 *   leader.c         the leader's survey, and the end of a launch that cannot recover
 *   recover.c        begin and end
 *   spawned.c        what a spawned rank learns from its parent
 *   go_back.c        the job's thread rolls back to a snapshot
 *   spare.c          a spare waits, and takes the place of a process */
#ifndef CAIRN_PROCESS_RECOVER_PARTS_H
#define CAIRN_PROCESS_RECOVER_PARTS_H

#include "protocols/recovery/recovery.h"
#include "rank/recovery/recover.h"

#define SPAWN_SECONDS  10.0 /* before another place is tried */
#define SPAWN_FORGIVEN 5.0  /* seconds that a rank may be silent while it spawns or connects */
#define DOUBT_SECONDS  1.0  /* for a spare that seems lost to speak again */

typedef struct rank_list {
    uint32_t *ranks;
    uint32_t count, capacity;
} rank_list;

/* The payload of CONTROL_PORT. */
typedef struct port_offer {
    uint32_t place, host;
    char port[CAIRN_PORT_BYTES];
} port_offer;

/* A rank number for a spawned rank. Each is used once. */
typedef struct spawn_place {
    bool is_abandoned; /* there will be no rank in it */
    double born_at;    /* when its parent said that no more ranks connect to it; 0: not yet */
    rank_list missing; /* ranks that had no connection to it then */
} spawn_place;

/* A rank that this one has spawned, until the others have connected to it. */
typedef struct spawn_child {
    uint32_t place;
    bool is_due;                     /* it is still to be spawned */
    rank_list skipped;               /* ranks that do not connect to it */
    rank_list others;                /* those that do, in turn */
    char (*ports)[CAIRN_PORT_BYTES]; /* one for each of the others; NULL: none is being invited */
    uint32_t turn;
    bool has_connected; /* the rank whose turn it is */
    double invited_at;
} spawn_child;

typedef struct spawning {
    uint32_t first;      /* place: the number of ranks of the launch */
    uint32_t next;       /* the lowest place that was never used, as far as is known here */
    spawn_place *places; /* [peers - first] */
    double until;        /* a rank is being spawned until then */
    uint32_t parent;     /* the rank that was told to spawn the newest one, or RC_NONE */
    uint32_t forgiven;   /* this rank may be silent until forgiven_until; RC_NONE: all may */
    double forgiven_until;
    uint32_t anchor;     /* a rank, or RC_NONE */
    bool is_anchor_free; /* spawning did not help: the anchor may carry a process */
    spawn_child child;
    port_offer offer;
    uint32_t offered_by; /* the parent that waits for this rank to connect, or RC_NONE */
} spawning;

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

    spawning spawn;

    /* stand_in.c */
    bool stands_in;      /* this rank acts for an acceptor that died */
    double steps_back;   /* when it stops; 0: not known yet */
    double led_at;       /* when a leader was last heard */
    double needed_since; /* a stand-in; 0: none is needed */
    uint32_t substitute; /* the rank that stands in for the process that this one takes, or RC_NONE */
} recovery;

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

/* --- spawn.c --- */
/* If there is no memory, this sets p->fatal. */
void rank_list_add(cairn_process *p, rank_list *list, uint32_t rank);
bool rank_list_has(const rank_list *list, uint32_t rank);
cairn_status spawn_start(cairn_process *p);
void spawn_free(const cairn_process *p);
spawn_place *spawn_place_of(const cairn_process *p, uint32_t rank);
/* The detector suspects this peer, and neither leaving nor spawning explains its silence. */
bool spawn_is_silent(const cairn_process *p, uint32_t peer, double now);
/* This spare has a connection to every rank that it would need as a carrier. */
bool spawn_is_usable(const cairn_process *p, uint32_t rank, double now);
/* Adds the spares that are not usable, and the empty places. */
void spawn_list_unusable(cairn_process *p, rank_list *list, double now);
/* A rank is being started, and may be a spare soon. */
bool spawn_is_under_way(const cairn_process *p, double now);
/* The connections to this rank are made, and it has had the time to speak. */
bool spawn_had_time(const cairn_process *p, uint32_t rank, double now);
/* This spawned rank lacks a connection to a live rank that has had the time to speak: to another
 * spawned spare if `spares`, and otherwise to a carrier or a rank of the launch. */
bool spawn_misses(const cairn_process *p, uint32_t rank, bool spares, double now);
bool spawn_is_possible(const cairn_process *p);
/* The anchor is to carry no process. */
bool spawn_needs_anchor(const cairn_process *p);
/* Nothing could be spawned: the anchor may carry a process. false: there is none, or it may
 * already. */
bool spawn_frees_anchor(cairn_process *p);
/* There will be no rank in this place: it was given up, none could be started, or it has died as a
 * spare. spawn_abandon also tells all ranks. */
void spawn_forget(cairn_process *p, uint32_t place);
void spawn_abandon(cairn_process *p, uint32_t place);
/* The leader has ordered a rank to be spawned. `skipped`: count ranks that are silent. */
void spawn_note_order(cairn_process *p, uint32_t place, uint32_t parent, const uint32_t *skipped, size_t count);

/* --- spawn_order.c --- */
/* Leader, after each survey: has a rank spawned when there are fewer spares than `lost` processes. */
void spawn_consider(cairn_process *p, uint32_t lost, double now);

/* --- spawn_connect.c --- */
/* As often as anything is driven: spawn or connect, if this rank is asked to. */
void spawn_drive(cairn_process *p);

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
/* The view's moves go to recovery.moves. false: the bytes are no view of this launch. */
bool recovery_decode_view(cairn_process *p, const void *data, size_t bytes, rc_view *view);
/* A carrier cannot get its part of the current view's snapshot. */
bool recovery_is_voided(const cairn_process *p);

#endif
