/* What only the files of recover/ know. A file calls only those above it. Copies in memory are the
 * matter of partner*.c (partner/parts.h).
 *
 *   spawn.c          places for ranks that are started while the job runs
 *   spawn_order.c    the leader: when one is started, and by whom
 *   spawn_connect.c  starting one, and connecting to it
 *   stand_in.c       a rank speaks for an acceptor that died
 *   view.c           views, read from the log, proposed and carried out
 *   leader.c         who is silent, and when a launch ends that nothing helps
 *   recover.c        begin and end
 *   spawned.c        what a rank that was started learns from its parent
 *   go_back.c        the job's thread goes back to a snapshot
 *   spare.c          a spare waits, and takes the place of a process */
#ifndef CAIRN_PROCESS_RECOVER_PARTS_H
#define CAIRN_PROCESS_RECOVER_PARTS_H

#include "process/recovery/recover.h"
#include "recovery/recovery.h"

#define SPAWN_SECONDS  10.0 /* before another place is tried */
#define SPAWN_FORGIVEN 5.0  /* seconds that who spawns may be silent */
#define DOUBT_SECONDS  1.0  /* for a spare that seems lost to speak again */

/* The payload of CONTROL_PORT. */
typedef struct port_offer {
    uint32_t place;
    char port[CAIRN_PORT_BYTES];
} port_offer;

/* Ranks are numbered as the core has them: those of the launch, then places for those that are
 * spawned, each used once. */
typedef struct spawning {
    uint32_t first;   /* place: peers that the launch had */
    uint32_t next;    /* place that was never used, as far as is known here */
    double until;     /* leader: one is under way until then */
    double *forgiven; /* [peers] silent for a good reason until then */
    /* [peers][peers] rank i has said that it has connected to rank j: [j * peers + i]. */
    uint8_t *connected;
    bool due; /* this rank is to spawn one for this place */
    uint32_t place;
    uint8_t *absent;   /* [peers] ranks that will not connect to it */
    uint8_t *unborn;   /* [peers] places in which nobody will be */
    uint32_t *parents; /* [peers] the rank that was told to spawn it, or UINT32_MAX */
    double *whole;     /* [peers] when that said that all have connected to it; 0: not yet */
    bool has_offer;    /* this rank is to connect */
    port_offer offer;
    uint32_t anchor;    /* a rank, or UINT32_MAX */
    bool anchor_free;   /* spawning did not help: it may carry a process */
    uint32_t orders_to; /* the rank that was told to spawn the newest, or UINT32_MAX */
    /* Who has spawned one, until all have connected to it: */
    bool invites;
    uint32_t *others; /* [other_count] ranks */
    char (*ports)[CAIRN_PORT_BYTES];
    uint32_t other_count, turn;
    uint32_t invited; /* the rank whose turn it is */
    double invited_at;
} spawning;

typedef struct recovery {
    rc *core;
    rc_view seen;      /* a view that was read */
    uint32_t *resumed; /* [count] carriers when the job last went on */
    uint8_t *silent;   /* [peers] by ranks: as of the leader's last look */
    uint8_t *bytes;    /* of a view */
    /* The snapshot that this launch goes on from, as far as this rank knows; 0: none. */
    uint64_t begun_from;
    uint64_t before;   /* snapshots up to here are of earlier launches */
    uint64_t revision; /* of the replicated state that was looked at */
    uint64_t latest;   /* snapshot attempt that anybody has met */
    bool leads, answered;
    bool speaks;          /* this rank has proposed the current view: it says when all go on */
    bool taking;          /* this spare is to take a process's place */
    rc_reason end_reason; /* why nothing seems to help */
    double end_at;        /* if nothing has helped until then, the launch ends. 0: no need */
    /* whether a majority still hears this leader, before it ends the launch */
    bool asking;
    /* When the first of the lost was last heard of, as far as this leader knows; 0: unknown. */
    double heard;
    double noticed; /* when it was suspected */
    uint32_t ended; /* ranks whose end is known */
    double early;   /* since when one has ended before it was ready, as the leader knows; 0: none */
    spawning spawn;
    uint32_t watched;    /* the newest view whose carriers all went on, as this spare knows */
    bool stands_in;      /* this rank speaks for an acceptor that died */
    double steps_back;   /* when it is not to any more; 0: that is not known */
    double led_at;       /* when a leader was last heard of */
    double needed_since; /* somebody is to; 0: no */
} recovery;

static inline uint32_t recovery_own_rank(const cairn_process *p)
{
    return p->ranks[p->self];
}

/* RC_NONE: this rank is no peer any more. */
static inline uint32_t recovery_peer_of(const cairn_process *p, uint32_t rank)
{
    for (uint32_t i = 0; i < p->peers; i++) {
        if (p->ranks[i] == rank) {
            return i;
        }
    }
    return RC_NONE;
}

/* --- spawn.c --- */
cairn_status spawn_start(cairn_process *p);
void spawn_free(recovery *r);
/* This rank may carry a process: if it was spawned, everybody who is not silent has connected to
 * it. */
bool spawn_is_usable(const cairn_process *p, uint32_t rank);
/* A rank is being started, and may be a spare soon. */
bool spawn_is_under_way(const cairn_process *p, double now);
/* All that could have connected to this rank, and it has had the time to speak. */
bool spawn_had_time(const cairn_process *p, uint32_t rank, double now);
/* Somebody who lives has not connected to this rank: a spare that was spawned, or any other rank.
 * now: only those count that have had the time to say so; 0: all. */
bool spawn_misses(const cairn_process *p, uint32_t rank, bool spares, double now);
bool spawn_is_possible(const cairn_process *p);
/* The anchor is to carry no process. */
bool spawn_needs_anchor(const cairn_process *p);
/* Nothing could be spawned: the anchor may carry a process. false: there is none, or it may
 * already. */
bool spawn_frees_anchor(cairn_process *p);
/* There will be no rank in this place: it was given up, none could be started, or it has died as a
 * spare. */
void spawn_forget(cairn_process *p, uint32_t place);

/* --- spawn_order.c --- */
/* Leader, after each look: have a rank spawned when there are fewer spares than lost processes. */
void spawn_consider(cairn_process *p, double now);

/* --- spawn_connect.c --- */
/* As often as anything is driven: spawn or connect, if this rank is asked to. */
void spawn_drive(cairn_process *p);

/* --- stand_in.c --- */
/* After each look at who has ended. */
void stand_in_drive(cairn_process *p, double now);
/* Another rank carries this process now. */
void stand_in_moved(cairn_process *p, uint32_t process);

/* --- view.c --- */
/* Tell the core, and do what it says. */
void recovery_act(cairn_process *p, const rc_event *event);
void recovery_read_view(cairn_process *p);           /* if the log has a newer one */
void recovery_watch(cairn_process *p);               /* a spare: have all gone on? */
size_t recovery_value_bytes(const cairn_process *p); /* of a view in the log */
/* Somebody cannot have its part of the snapshot that the current view goes back to. */
bool recovery_is_voided(const cairn_process *p);

#endif
