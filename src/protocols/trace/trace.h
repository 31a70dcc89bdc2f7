/* Writing down what happens in this process, while it happens.
 *
 * Events go into a ring in memory. A thread writes them to the file a few times a second; whoever
 * finds the ring full does so as well. The ring is a mapped file (tail.h), so a process that is
 * killed loses nothing. Both the ring and the file are bounded: when the file is full, the oldest
 * events are overwritten.
 *
 * One thread at a time puts events. */
#ifndef CAIRN_TRACE_TRACE_H
#define CAIRN_TRACE_TRACE_H

#include "foundation/arch/core.h"
#include "foundation/os/time.h"
#include "protocols/trace/tail.h"

#include <cairn/status.h>

#define TRACE_MIB_DEFAULT 16 /* of one file */
#define TRACE_MIB_MAX     1048576
#define TRACE_NAME_MAX    48 /* bytes of a label, with its NUL */

typedef struct cairn_trace cairn_trace;

typedef struct cairn_trace_options {
    const char *dir; /* traces are in DIR/trace */
    const char *run, *job;
    uint32_t processes;
    bool vectors;
    uint64_t bytes; /* of events in one file */
} cairn_trace_options;

CAIRN_MUST_CHECK cairn_status cairn_trace_open(cairn_trace **out, const cairn_trace_options *options,
                                               cairn_error *error);
/* This rank carries that process, in a new incarnation: events go to a new file. In the first
 * incarnation what is left of an older run is removed. On error nothing is traced. */
CAIRN_MUST_CHECK cairn_status cairn_trace_begin(cairn_trace *t, uint32_t process, uint32_t incarnation,
                                                cairn_error *error);
/* Write what is in memory, end the thread, free it. Safe with NULL. */
void cairn_trace_close(cairn_trace *t);

/* The number of a label. Of more than 255 different ones the others have none. */
uint32_t cairn_trace_label(cairn_trace *t, const char *text);

/* Not for NULL. vector: the clock, [processes], if there are vectors. */
void cairn_trace_put(cairn_trace *t, cairn_trace_kind kind, uint32_t peer, uint32_t stream, uint64_t number,
                     uint64_t lamport, const uint64_t *vector);

/* An event that another process of this host has timed with cairn_trace_steps. Not with vectors. */
void cairn_trace_put_timed(cairn_trace *t, const cairn_trace_event *event);

/* An MPI message begins or ceases to wait for a receive. That is no event: only those that still
 * wait when the trace ends are recorded. */
void cairn_trace_set_unmatched(cairn_trace *t, const cairn_trace_unmatched *message, bool is_unmatched);
/* Records those, before cairn_trace_close. A reader finds those of a killed process in its tail. */
void cairn_trace_put_unmatched(cairn_trace *t, uint64_t lamport, const uint64_t *vector);

/* ---------------------------------------------------------------- in passing
 *
 * An answer waits for the receive before it, and nobody for what comes after a send. So a receive is
 * only noted here, and put when the next event is, or when somebody has the time. */

typedef struct cairn_trace_front { /* a cairn_trace begins with it */
    uint64_t steps;                /* of the clock, read ahead for the next event; 0: none */
    cairn_trace_tail *tail;        /* has the receive that is to be put */
} cairn_trace_front;

#define TRACE_STEP_SHIFT 5 /* a step of time is 2^5 ticks: some 10 ns */

/* Of the processor's clock, or else of the kernel's. */
static inline uint64_t cairn_trace_steps(void)
{
    return CAIRN_ARCH_TICKS_OR(cairn_monotonic_ns()) >> TRACE_STEP_SHIFT;
}

/* The next event is now. For who waits for it, and has the time. */
static inline void cairn_trace_read_clock(cairn_trace *t)
{
    ((cairn_trace_front *)t)->steps = cairn_trace_steps();
}

/* ... but it is later after all. */
static inline void cairn_trace_forget_clock(cairn_trace *t)
{
    ((cairn_trace_front *)t)->steps = 0;
}

void cairn_trace_put_received(cairn_trace *t); /* there is one */

static inline void cairn_trace_settle(cairn_trace *t)
{
    if (((cairn_trace_front *)t)->tail->received.kind != TRACE_NONE) {
        cairn_trace_put_received(t);
    }
}

/* A receive. Not with vector clocks. */
static inline void cairn_trace_receive(cairn_trace *t, uint32_t peer, uint32_t stream, uint64_t number,
                                       uint64_t lamport)
{
    cairn_trace_front *front = (cairn_trace_front *)t;
    cairn_trace_event *received = &front->tail->received;

    cairn_trace_settle(t);
    *received = (cairn_trace_event){.lamport = lamport,
                                    .time = front->steps != 0 ? front->steps : cairn_trace_steps(),
                                    .number = (uint32_t)number,
                                    .peer = (uint16_t)peer,
                                    .stream = (uint8_t)stream};
    atomic_signal_fence(memory_order_release); /* a kill may come at any instruction */
    received->kind = TRACE_RECEIVE;
    front->steps = 0;
}

#endif
