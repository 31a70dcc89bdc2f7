/* The end of a trace that is still being written: DIR/trace/PROCESS.INCARNATION.tail.
 *
 * A rank maps this file and uses it as its ring of events, so the kernel keeps the newest events
 * however the rank dies, without a signal handler. The file has a cairn_trace_tail, followed by the
 * ring. It belongs to the trace of the same name (file.h), and is removed when that is closed. */
#ifndef CAIRN_TRACE_TAIL_H
#define CAIRN_TRACE_TAIL_H

#include "protocols/trace/event.h"

#include <stdatomic.h>
#include <stddef.h>

#define TRACE_TAIL_SUFFIX ".tail"
#define TRACE_UNMATCHED   2048 /* messages that are listed at a time */

/* An MPI message that has left its channel, and that no receive has matched yet. */
typedef struct cairn_trace_unmatched {
    uint32_t number; /* in its channel; 0: this entry is free */
    uint32_t tag;
    uint16_t peer, context;
} cairn_trace_unmatched;

typedef struct cairn_trace_tail {
    _Atomic uint64_t end;       /* cairn_trace_tail_end of the newest event in the ring */
    cairn_trace_event received; /* follows that event, unless it repeats it or is TRACE_NONE */
    double step_ns;             /* the length of a step of time */
    cairn_trace_unmatched unmatched[TRACE_UNMATCHED];
} cairn_trace_tail;

/* One word, so that a kill cannot tear it. The low half is that of the number of bytes put. The high
 * half tells a reader whether the ring belongs to it: a rank that still runs overwrites the ring,
 * and a host that fails saves only some of its pages. */
static inline uint64_t cairn_trace_tail_end(uint64_t bytes, uint64_t events, uint64_t lamport)
{
    return (uint32_t)bytes | (uint64_t)(uint16_t)events << 32 | lamport << 48;
}

/* The two events that stand for an unmatched message. Their clock and time are left 0. */
static inline void cairn_trace_unmatched_events(const cairn_trace_unmatched *m, cairn_trace_event events[2])
{
    events[0] = (cairn_trace_event){.kind = TRACE_UNRECEIVED, .peer = m->peer, .number = m->number};
    events[1] = (cairn_trace_event){.kind = TRACE_TAG, .peer = m->context, .number = m->tag};
}

/* Replaces the file `path`, and maps it with zeros. NULL: the file system cannot do that. */
cairn_trace_tail *cairn_trace_tail_map(const char *path, size_t ring_bytes);
void cairn_trace_tail_unmap(cairn_trace_tail *tail, size_t ring_bytes);

/* Lists a message, or takes it off the list. One that finds no free entry is not listed. */
void cairn_trace_tail_list(cairn_trace_tail *tail, const cairn_trace_unmatched *message, bool is_unmatched);

#endif
