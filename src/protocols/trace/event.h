/* What a trace is made of: one record an event, the same in memory and in the file (file.h).
 *
 * Only a local event, a send and a receive move the clock that a rank keeps. The others carry the
 * clock of the event before them. analysis/clocks.h extends that clock to the store and to Paxos. */
#ifndef CAIRN_TRACE_EVENT_H
#define CAIRN_TRACE_EVENT_H

#include <stdbool.h>
#include <stdint.h>

/* Stored: new ones are appended. */
typedef enum cairn_trace_kind {
    TRACE_NONE,
    TRACE_LOCAL,     /* number: of its label; 0: it has none                                   */
    TRACE_SEND,      /* to peer; number: its place in the channel's stream, from 1             */
    TRACE_RECEIVE,   /* from peer; the same                                                    */
    TRACE_MARKER,    /* from peer; number: of the snapshot                                     */
    TRACE_RECORD,    /* this process's state of the snapshot `number` is what it is here       */
    TRACE_STATE,     /* the message `number` from peer is in the channel state of the snapshot
                      * that was recorded last                                                 */
    TRACE_COMMIT,    /* this process knows that the snapshot `number` counts                   */
    TRACE_SUSPICION, /* of peer                                                                */
    TRACE_DEATH,     /* this process knows that peer is lost                                   */
    TRACE_RECOVERY,  /* the state is that of the snapshot `number`                             */
    /* Of the coordination service. peer: the label of the key, lock, semaphore or barrier; number:
     * a revision of the store; stream: the two bits below. */
    TRACE_READ,    /* of the key, as it was at this revision; second: to compare                 */
    TRACE_WRITE,   /* of the key, which made this revision; second: only after it had been read  */
    TRACE_ACQUIRE, /* of a lock or permit: number is its token; second: leaves a barrier         */
    TRACE_RELEASE, /* number: when it was free, or the token; second: comes to a barrier         */
    TRACE_JOIN,    /* cairn_init is over: the job begins                                     */
    TRACE_LEAVE,   /* it has called cairn_finalize                                           */
    TRACE_WAIT,    /* until here it has waited for `number` microseconds                     */
    TRACE_BALLOT,  /* this process stands for election with the ballot of this round         */
    TRACE_PROMISE, /* it promises the ballot `number` of peer to accept no lower one         */
    TRACE_CHOSEN,  /* it knows that a value is chosen in the slot `number` of the consensus;
                    * stream 1: peer has told it so                                          */
    TRACE_VALUE,   /* right behind it: the digest `number` of that value                     */
    TRACE_MATCH,   /* an MPI program gets the message `number` of peer; stream: two bits     */
    TRACE_TAG,     /* right behind it: that message's tag `number`, and the context `peer` of its
                    * communicator                                                           */
    /* From version 3 on. stream: a cairn_trace_phase; number: the ballot's round in phase 1, and
     * the slot in phase 2. */
    TRACE_PAXOS_SEND,
    TRACE_PAXOS_RECEIVE,
    TRACE_UNRECEIVED, /* at the end, no receive has matched the MPI message `number` of peer;
                       * TRACE_TAG follows */
    TRACE_KINDS
} cairn_trace_kind;

typedef enum cairn_trace_phase { TRACE_PREPARE, TRACE_PROMISED, TRACE_ACCEPT, TRACE_ACCEPTED } cairn_trace_phase;

typedef struct cairn_trace_event {
    uint64_t lamport; /* after the event */
    uint64_t time;    /* nanoseconds since 1970 */
    uint32_t number;  /* the low 32 bits of what the kind says */
    uint16_t peer;
    uint8_t kind;
    uint8_t stream; /* of a channel: 0 what the job sends, 1 its collectives */
} cairn_trace_event;

/* In the stream of an access. */
#define TRACE_SECOND  1U
#define TRACE_OUTSIDE 2U /* this process did it for a client that is outside of the job */

/* In the stream of a match. */
#define TRACE_ANY_SOURCE 1U /* it would have taken a message of anybody */
#define TRACE_ANY_TAG    2U

/* In the stream of a milestone: a companion has written this trace for its program. The messages
 * that cross a cut are then within the images, so the file has no TRACE_STATE. */
#define TRACE_BY_PROXY 1U

/* In the file only, of a receive: stream 0, and it took a message of whomever. */
#define TRACE_STREAM_ANY 2

#define TRACE_PROCESSES_MAX 65535 /* a peer has 16 bits */
#define TRACE_LABELS        256

static inline bool cairn_trace_moves_clock(const cairn_trace_event *e)
{
    return e->kind == TRACE_LOCAL || e->kind == TRACE_SEND || e->kind == TRACE_RECEIVE;
}

static inline bool cairn_trace_is_milestone(cairn_trace_kind kind)
{
    return kind == TRACE_JOIN || kind == TRACE_RECORD || kind == TRACE_RECOVERY;
}

static inline bool cairn_trace_is_access(const cairn_trace_event *e)
{
    return e->kind >= TRACE_READ && e->kind <= TRACE_RELEASE;
}

static inline bool cairn_trace_is_paxos_message(const cairn_trace_event *e)
{
    return e->kind == TRACE_PAXOS_SEND || e->kind == TRACE_PAXOS_RECEIVE;
}

static inline bool cairn_trace_is_choice(const cairn_trace_event *e)
{
    return e->kind == TRACE_MATCH && (e->stream & TRACE_ANY_SOURCE) != 0;
}

/* "send", "in channel" ... */
const char *cairn_trace_kind_name(cairn_trace_kind kind);

#endif
