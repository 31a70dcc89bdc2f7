/* The Chandy-Lamport snapshot as a pure core: one struct a process, and one function that takes an
 * event and returns what to do. It uses no MPI, files, clock, randomness or allocation. Its
 * invariants are in chandy_lamport_check.c.
 *
 * The base is Chandy and Lamport, "Distributed Snapshots: Determining Global States of Distributed
 * Systems" (1985), section 3.1. The paper has a fixed graph of channels, and a marker on each. Here
 * any process may send to any other, and a marker for each pair would not scale (see Garg, Garg and
 * Sabharwal, "Efficient Algorithms for Global Snapshots in Large Distributed Systems", 2010). So:
 *
 *  - A channel is *open* from a message on it until a marker behind its last message is
 *    acknowledged. A process that records sends markers on its open channels only.
 *  - A receiver cannot know which channels are open. A barrier on the spanning tree tells it that
 *    all processes have recorded and all markers are acknowledged. Then its channels' state is
 *    complete.
 *  - A process that has recorded sends a *late marker* before its first message on any other
 *    channel. It does so until the attempt ends, since the receiver may not have passed the barrier
 *    yet.
 *
 * Ordinary programs need more than the paper has:
 *
 *  - A process can record only at a safe point. Until then, messages behind a marker are *held*. If
 *    the program waits for one of them outside a safe point, the attempt is abandoned and repeated.
 *  - If safe points carry steps, the attempt is *aligned*: all agree on a step S, and record at
 *    their first safe point >= S. Otherwise each records at its next safe point, as in the paper.
 *  - Attempts have rising numbers. Process 0, the root of the tree, begins and commits them. An
 *    attempt is committed or abandoned, the same everywhere.
 *
 * An attempt is a series of waves. Each goes down the tree, and its answers are merged on the way
 * up:
 *
 *     down       up         meaning of the answer
 *     QUERY      PROGRESS   the highest step in the subtree              (aligned only)
 *     AT         PLEDGE     nobody in it will pass this step unrecorded  (aligned only)
 *     GO         RECORDED   all have recorded, and their markers are acknowledged
 *     COMPLETE   PART       all parts are durable
 *     COMMITTED
 *
 * No message may be lost or duplicated. Markers must keep their place among a channel's messages.
 * The other messages of one process to another must stay in order with each other, and with nothing
 * else. */
#ifndef CAIRN_SNAPSHOT_CHANDY_LAMPORT_H
#define CAIRN_SNAPSHOT_CHANDY_LAMPORT_H

#include "protocols/spanning/spanning.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CL_NO_STEP UINT64_MAX /* of a safe point, a process or an attempt that is not aligned */

typedef enum cl_message_kind {
    CL_MSG_MARKER,      /* step: S */
    CL_MSG_LATE_MARKER, /* the same, but it is not acknowledged */
    CL_MSG_ACK,
    CL_MSG_REQUEST, /* to the parent: an attempt with this number is wanted */
    CL_MSG_QUERY,
    CL_MSG_PROGRESS, /* step: the lowest that nobody in the subtree has passed */
    CL_MSG_AT,       /* step: the proposal for S */
    CL_MSG_PLEDGE,   /* step: the proposal, or a later one if somebody has passed that */
    CL_MSG_GO,       /* step: S */
    CL_MSG_RECORDED, /* step: S */
    CL_MSG_COMPLETE,
    CL_MSG_PART,
    CL_MSG_COMMITTED,
    CL_MSG_ABANDON /* along all edges of the tree; reason */
} cl_message_kind;

typedef enum cl_reason {
    CL_REASON_NONE,
    CL_REASON_HELD,      /* a program waited for a held message; another attempt follows */
    CL_REASON_FINISHED,  /* a process will reach no more safe points */
    CL_REASON_FAILED,    /* a part or the commit record could not be written */
    CL_REASON_NO_SPACE,  /* the same, because the disk is full */
    CL_REASON_REPLACED,  /* by the next attempt, which aims at an earlier step */
    CL_REASON_LOST,      /* not sent: a process is lost. The attempt may still be committed */
    CL_REASON_SUPERSEDED /* not sent: a later attempt has overtaken the ABANDON */
} cl_reason;

/* The wire format. */
typedef struct cl_message {
    uint32_t kind;   /* cl_message_kind */
    uint32_t reason; /* cl_reason */
    uint64_t attempt;
    uint64_t step;
    uint64_t committed; /* the newest attempt that the sender knows to be committed */
} cl_message;

/* The core's state of the two channels to and from one peer. The shell provides it for the peers
 * that it exchanges messages with, zeroed, and neither moves nor frees it as long as the core is
 * used. */
typedef struct cl_channel {
    struct cl_channel *next_open;
    uint64_t marker_sent, marker_received; /* the newest attempts */
    uint32_t peer;                         /* valid if it is open */
    bool is_open;
    bool is_used; /* since this process last recorded. While it is set, CL_SEND may be left out */
} cl_channel;

typedef enum cl_event_kind {
    /* Requests an attempt that this process has not recorded yet. If `attempt` is not 0, that one
     * is enough, even if it is over. */
    CL_INITIATE,
    CL_HURRY,          /* the same; at the root it aims at the first step that all can reach */
    CL_SAFEPOINT,      /* the program is at a safe point; `step`, or CL_NO_STEP */
    CL_LEAVE,          /* it leaves the safe point; not while cl_must_stay */
    CL_SEND,           /* it is about to send a message to `peer` on `channel` */
    CL_MESSAGE,        /* `message` has come from `peer`; a marker needs `channel` too */
    CL_HELD_WAIT,      /* the program waits for a held message, outside a safe point */
    CL_PART_DURABLE,   /* this process's part of `attempt` */
    CL_COMMIT_DURABLE, /* at the root: the commit record of `attempt` */
    CL_FAILED,         /* one of these two could not be written */
    CL_NO_SPACE,       /* the same, because the disk is full */
    CL_FINISHED,       /* the program will reach no more safe points */
    CL_LOST            /* a process is lost: no more attempts. All others get this event */
} cl_event_kind;

typedef struct cl_event {
    cl_event_kind kind;
    uint32_t peer;
    cl_channel *channel;
    uint64_t step;
    uint64_t attempt;
    cl_message message;
} cl_event;

typedef struct cl_send {
    uint32_t to;
    cl_message message;
} cl_send;

/* One event can end an attempt and begin the next, acknowledge a marker, and answer a wave. */
#define CL_SENDS_MAX ((2 * SPANNING_FANOUT) + 3)

/* What the shell must do, in the order of the fields. */
typedef struct cl_output {
    /* The first `early_count` of them go out now, so that no wave waits while this process copies
     * its state. The others tell that it has recorded, and go out after the markers. */
    uint32_t send_count, early_count;
    cl_send sends[CL_SENDS_MAX];
    /* If not 0, this attempt has ended: release the held messages. It is committed, or abandoned
     * for `reason`. One that was abandoned for a loss may end a second time, as committed. */
    uint64_t ended;
    bool committed;
    cl_reason reason;
    /* The rest concerns this attempt, whose S is cut_step. */
    uint64_t attempt, cut_step;
    /* Copy the program's state, and the messages that have arrived and are neither consumed nor
     * held. Then release the held ones. Then send `marker` on each of cl_open_channels. */
    bool record;
    cl_message marker;
    /* The channels' state is complete: make the part durable, then feed CL_PART_DURABLE. */
    bool complete;
    /* All parts are durable: write the commit record, then feed CL_COMMIT_DURABLE. */
    bool commit;
} cl_output;

typedef struct cl cl;

/* The size does not depend on the number of processes. `fanout` is at most SPANNING_FANOUT.
 * Attempts get numbers above `latest`. */
size_t cl_bytes(void);
cl *cl_init(void *memory, uint32_t count, uint32_t self, uint32_t fanout, uint64_t latest);
/* Raises `latest`, unless an attempt is under way. */
void cl_skip(cl *core, uint64_t latest);
/* All processes roll back, and drop the messages from before. Forgets the attempt, the requests and
 * the program's position. */
void cl_restart(cl *core);

/* Overwrites *out. An event that is stale or not legal now changes nothing. */
void cl_step(cl *core, const cl_event *event, cl_output *out);

/* What happens to a program's message that arrives on this channel now. It is held, in order, until
 * the core releases it; or it belongs to the channel's recorded state, and is delivered as well. */
bool cl_holds(const cl *core, const cl_channel *channel);
bool cl_recording(const cl *core, const cl_channel *channel);
/* The first one; follow next_open. */
const cl_channel *cl_open_channels(const cl *core);

/* The program must not leave its safe point, or run its next handler. */
bool cl_must_stay(const cl *core);
/* No attempt is under way here or about to begin, so cl_passed may stand for CL_SAFEPOINT and
 * CL_LEAVE. A program that waits at a safe point must report it before the next event. No process
 * records an aligned attempt while another one is still idle. */
bool cl_idle(const cl *core);
void cl_passed(cl *core, uint64_t step);
/* This process has pledged or been told a step, and has not recorded yet. */
bool cl_has_step(const cl *core);
/* The attempt under way is decided, and has no step: each process records at its next safe point. */
bool cl_is_unaligned(const cl *core);
/* The program has reached a safe point. */
bool cl_seen(const cl *core);
/* The attempt under way, or 0. */
uint64_t cl_attempt(const cl *core);
/* The highest attempt that this process has met. */
uint64_t cl_latest(const cl *core);

typedef enum cl_standing {
    CL_UNRECORDED,   /* or no attempt is under way */
    CL_AWAITED,      /* a marker has come, but this process has not recorded */
    CL_RECORDED,     /* this process has, and waits for the barrier */
    CL_ALL_RECORDED, /* it has passed the barrier */
} cl_standing;
cl_standing cl_get_standing(const cl *core);

/* Whether all invariants hold. If not, *broken names the first that fails. */
bool cl_check(const cl *core, const char **broken);

#endif
