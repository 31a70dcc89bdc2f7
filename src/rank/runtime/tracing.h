/* What the runtime tells the trace (trace/trace.h), if this job is traced. */
#ifndef CAIRN_PROCESS_RUNTIME_TRACING_H
#define CAIRN_PROCESS_RUNTIME_TRACING_H

#include "protocols/trace/trace.h"
#include "rank/runtime/proxy.h"
#include "rank/runtime/runtime.h"

/* CAIRN_UNTRACED is a build without the trace, against which ./dev bench holds what it costs when
 * it is off. */
static inline bool cairn_is_traced(const cairn_process *p)
{
#ifdef CAIRN_UNTRACED
    (void)p;
    return false;
#else
    return __builtin_expect(p->trace != NULL, 0);
#endif
}

/* An event of this process, whose clock is as it was left by it. */
static inline void cairn_note(cairn_process *p, cairn_trace_kind kind, uint32_t peer, uint32_t stream, uint64_t number)
{
    if (!cairn_is_traced(p)) {
        return;
    }
    if (cairn_proxy.is_on) {
        cairn_proxy_note(p->trace, kind, peer, stream, number);
    } else {
        cairn_trace_put(p->trace, kind, peer, stream, number, p->lamport, p->vector);
    }
}

/* A message was received. That is written down when there is time for it (cairn_note_due). */
static inline void cairn_note_receive(cairn_process *p, uint32_t from, uint32_t stream, uint64_t number)
{
    if (cairn_is_traced(p) && !cairn_proxy.is_on) {
        if (p->vector == NULL) {
            cairn_trace_receive(p->trace, from, stream, number, p->lamport);
        } else {
            cairn_trace_put(p->trace, TRACE_RECEIVE, from, stream, number, p->lamport, p->vector);
        }
    }
}

/* Nobody waits for this process now. */
static inline void cairn_note_due(cairn_process *p)
{
    if (cairn_is_traced(p)) {
        cairn_trace_settle(p->trace);
    }
}

/* For who waits for the next event, and has the time to read the clock. */
static inline void cairn_note_clock(cairn_process *p)
{
    if (cairn_is_traced(p)) {
        cairn_trace_read_clock(p->trace);
    }
}

/* This process has waited since then (cairn_monotonic), and goes on. */
static inline void cairn_note_wait(cairn_process *p, double since)
{
    double microseconds = 1e6 * (cairn_monotonic() - since);

    cairn_note(p, TRACE_WAIT, 0, 0, microseconds < UINT32_MAX ? (uint64_t)microseconds : UINT32_MAX);
}

/* When the run is known, in cairn_init. Without CAIRN_TRACE there is no trace. */
CAIRN_MUST_CHECK cairn_status cairn_tracing_start(cairn_process *p);
/* cairn_init is over: the job begins. */
void cairn_tracing_joined(cairn_process *p);
void cairn_tracing_leaves(cairn_process *p); /* in cairn_finalize */
/* The state is that of a snapshot; 0: the job begins from nothing again. Possibly in a new
 * incarnation. */
void cairn_tracing_restored(cairn_process *p, uint64_t snapshot);
void cairn_tracing_end(cairn_process *p);

#endif
