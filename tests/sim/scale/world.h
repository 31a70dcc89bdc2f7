/* A simulated job in which every rank has all production cores. main.c has the scenario and the
 * model of latency. A file calls only those above it.
 *
 *   network.c    frames, when a rank notices them, and their counts
 *   stencil.c    the job, and the shell of the snapshot core
 *   consensus.c  the shell of Multi-Paxos
 *   detector.c   the shell of the failure detector
 *   members.c    the shells of the recovery core and of the roll calls
 *   world.c      ranks and their events
 *
 * As in the runtime, cores address *peers*: the processes, and then the spares. A placement says
 * which rank is which peer in one view. Times are in microseconds. */
#ifndef CAIRN_TESTS_SIM_SCALE_WORLD_H
#define CAIRN_TESTS_SIM_SCALE_WORLD_H

#include "../agenda.h"
#include "../chance.h"
#include "../seeds.h"
#include "protocols/detector/suspicion/suspicion.h"
#include "protocols/paxos/multi.h"
#include "protocols/recovery/recovery.h"
#include "protocols/recovery/roll_call.h"
#include "protocols/snapshot/chandy_lamport.h"

#define MS     UINT64_C(1000)
#define SECOND (1000 * MS)
#define NEVER  UINT64_MAX
#define NOBODY UINT32_MAX

/* The model: see main.c. */
#define NEAR_LATENCY  1
#define FAR_LATENCY   3
#define OVERHEAD      1
#define DRIVER_TICK   (5 * MS)
#define SNAPSHOT_TICK MS
#define SPARE_TICK    (10 * MS)
#define TIMER_MAX     (20 * MS)
#define SYNC_TIME     (2 * MS)
#define PART_TIME     (20 * MS)
#define STEP_TIME     (100 * MS)
#define STEP_JITTER   MS
#define START_SPREAD  (10 * MS)

#define NEIGHBOURS 6
#define HALOS_MAX  2 /* unconsumed on one channel: a neighbour is at most one step ahead */
#define ACCEPTORS  7
#define PHASE_MAX  (20 * SECOND)

/* ---------------------------------------------------------------- frames */

typedef enum frame_kind {
    FRAME_HALO,
    /* A rank's own disk has finished: */
    FRAME_LOGGED,
    FRAME_PART_WRITTEN,
    FRAME_RECORD_WRITTEN,
    FRAME_RECORD_NAMED,
    FRAME_PART_READ,
    /* Periodic messages: */
    FRAME_PING,      /* to a peer that runs, or its answer */
    FRAME_HEARTBEAT, /* of Paxos */
    /* Control messages: */
    FRAME_PAXOS,
    FRAME_COMMAND, /* to the leader */
    FRAME_ANNOUNCEMENT,
    FRAME_MARKER,
    FRAME_SNAPSHOT,
    FRAME_SUSPICION,
    FRAME_DISMISSAL,
    FRAME_RECOVERY,
    FRAME_JOINING,
    FRAME_LEAVING
} frame_kind;

typedef struct frame {
    struct frame *next;
    uint64_t arrival;
    uint64_t number; /* its meaning depends on the kind */
    frame_kind kind;
    uint32_t from, view;   /* the sending rank, and its view */
    uint32_t phase, chain; /* the longest chain of that phase's messages that ends with this one */
    uint32_t bytes;
    uint64_t payload[];
} frame;

/* ---------------------------------------------------------------- a rank */

typedef struct halo_channel {
    uint32_t sent, arrived, consumed;
    uint64_t values[HALOS_MAX]; /* by sequence number */
} halo_channel;

/* The state of a process, and so also its part of a snapshot. */
typedef struct stencil_state {
    uint64_t step, value;
    halo_channel channels[NEIGHBOURS];
} stencil_state;

typedef enum activity { WAITING, COMPUTING, STAYING, RECEIVING, RESTORING, FINISHED } activity;

typedef struct stencil {
    activity activity;
    bool must_roll_back;
    uint32_t neighbours[NEIGHBOURS]; /* processes, or NOBODY at the grid's faces */
    uint32_t held[NEIGHBOURS];       /* the last of the messages that have arrived */
    stencil_state state;
    cl *core;
    cl_channel channels[NEIGHBOURS];
    uint64_t decided, committed; /* the newest attempts whose step, and whose commit, are known here */
} stencil;

typedef struct speaker {
    uint32_t member, peer;
} speaker;

typedef struct consensus {
    mp *core;
    uint32_t member;
    struct paxos_log *log; /* NULL: it is a learner */
    uint64_t recorded, applied;
    bool is_writing, has_moved, leads;
    speaker *speakers;
    size_t speaker_count, speaker_capacity;
    uint64_t announce_at, announce_until;
    uint64_t unsent_commit, awaited_commit;
    /* The replicated state: */
    uint64_t committed;
    rc_view view;
} consensus;

typedef struct watch_slot {
    uint32_t rank; /* or NOBODY */
    bool is_tied;  /* the kernel will report its end */
    uint64_t asked_since;
} watch_slot;

typedef struct detector {
    cairn_suspicion *core;
    watch_slot *slots;
    size_t slot_count, slot_capacity;
    uint64_t look_at; /* before the next timer; 0: no such look is due */
    bool has_ends;
    uint32_t *new_ends; /* that Paxos does not know of yet */
    size_t new_end_count, new_end_capacity;
} detector;

typedef struct placement {
    uint32_t view, move_count;
    uint32_t *rank_of, *peer_of; /* NOBODY: none */
    struct placement *older;
} placement;

typedef enum condition { RUNNING, EXITED, KILLED, POWERLESS } condition;

/* Messages sent and received in the current phase. */
typedef struct traffic {
    uint32_t control, heartbeats;
    uint32_t chain;
} traffic;

typedef struct rank {
    struct world *world;
    uint32_t id, peer;
    condition condition;
    bool has_reached_goal;
    bool is_roll_call_idle;
    const placement *placement;
    uint64_t clock;          /* it is ahead of the world's while the rank pays for messages */
    uint64_t tick;           /* of the thread that notices frames; 0: it polls */
    uint64_t computes_until; /* 0: it does not compute */
    uint64_t wake_at;
    frame *inbox; /* by arrival */
    traffic traffic;
    stencil stencil;
    consensus consensus;
    detector detector;
    rc recovery;
    roll_call *roll_call;
} rank;

/* ---------------------------------------------------------------- the world */

typedef struct paxos_log {
    mp_record *records;
    size_t count, durable, capacity;
} paxos_log;

typedef enum event_kind { EVENT_START, EVENT_FRAMES, EVENT_STEP, EVENT_LOOK, EVENT_TIMERS } event_kind;

typedef struct event {
    event_kind kind;
    uint32_t rank; /* EVENT_TIMERS: the first of a host */
} event;

typedef struct world {
    uint32_t count, ranks_a_host, rank_count; /* the spares fill one more host */
    uint32_t height, grid[3];
    uint64_t heartbeat, timer;
    chance random;
    uint64_t jitter; /* seeds the lengths of steps, which are the same within a host */
    agenda agenda;
    uint64_t now;
    FILE *trace;
    seeds_outcome *outcome;
    rank *ranks;
    placement *newest;

    mp_options paxos;
    paxos_log *logs;                        /* by acceptor */
    stencil_state *parts, *committed_parts; /* by process */

    uint64_t last_step;                  /* NEVER: not decided yet */
    uint64_t recorded, durable, settled; /* the newest attempt: that any has recorded; of `parts`; that all know */
    uint32_t proposals;
    bool has_failed, has_killed; /* any rank */
    frame_kind roll_kind;        /* the roll call that the ranks hold */

    uint32_t phase, view_before_phase, longest_chain;
    bool (*goal)(const rank *r);
    uint32_t awaited; /* ranks that have yet to reach it */
} world;

static inline uint32_t host_of_rank(const world *w, uint32_t id)
{
    return id / w->ranks_a_host;
}

static inline bool is_process(const rank *r)
{
    return r->peer < r->world->count;
}

/* --- network.c --- */
__attribute__((format(printf, 3, 4))) void world_fail(world *w, const char *property, const char *format, ...);
void *world_allocate(size_t count, size_t bytes); /* zeros */
void world_plan(rank *r, event_kind kind, uint64_t time);
/* payload may be NULL: the caller fills it in. */
frame *frame_new(frame_kind kind, uint64_t number, const void *payload, size_t bytes);
/* These take the frame. */
void network_send(rank *r, uint32_t peer, frame *f);
void network_after(rank *r, uint64_t delay, frame *f); /* to the rank itself */
/* The next frame that has arrived, or NULL. The caller frees it. */
frame *network_receive(rank *r);
void network_await(rank *r); /* plans EVENT_FRAMES */

/* --- stencil.c --- */
void stencil_open(rank *r); /* it carries a process from now on */
void stencil_start(rank *r);
void stencil_advance(rank *r);
void stencil_frame(rank *r, uint32_t from, const frame *f);
void stencil_event(rank *r, cl_event_kind kind, uint64_t attempt);
void stencil_roll_back(rank *r);
void stencil_restore(rank *r);
void stencil_resume(rank *r, uint64_t latest);
void stencil_check_result(world *w);

/* --- consensus.c --- */
void consensus_configure(world *w);
void consensus_open(rank *r); /* as the member r->peer */
void consensus_close(rank *r);
void consensus_tick(rank *r);
void consensus_frame(rank *r, uint32_t from, const frame *f);
void consensus_ended(rank *r, uint32_t peer);
void consensus_moved(rank *r, uint32_t member, uint32_t from);
void consensus_commit(rank *r, uint64_t attempt);
bool consensus_propose_view(rank *r, const rc_view *view);
uint32_t consensus_speaker(const rank *r, uint32_t member);
uint64_t consensus_heard(const rank *r, uint32_t peer);
/* With the runtime's options: without the ring of values, and that ring. */
size_t consensus_bytes(const rank *r);
size_t consensus_ring_bytes(const rank *r);

/* --- detector.c --- */
void detector_open(rank *r);
void detector_wake_witness(rank *r); /* if a kernel has reported an end to it */
void detector_look(rank *r);
void detector_frame(rank *r, uint32_t from, const frame *f);

/* --- members.c --- */
void members_place(world *w, const rc_view *view); /* makes w->newest */
void members_begin_roll_call(rank *r);
void members_answer(rank *r);
void members_frame(rank *r, const frame *f);
void members_survey(rank *r);
void members_drive(rank *r);

/* --- world.c --- */
void world_begin(world *w); /* count, ranks_a_host, random and outcome are set */
/* Until `awaited` ranks have reached the goal, or until the deadline. */
void world_run(world *w, uint64_t deadline);
void world_request_snapshot(rank *r);
void world_end(world *w);

#endif
