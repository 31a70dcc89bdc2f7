/* Flow control for libcairnmpi: it bounds the memory that a receiver spends on messages which its
 * program has not received yet. Jobs that use Cairn's channels directly have none.
 *
 * Each channel has two windows, for short and for long messages. A send is charged to its window,
 * and the receiver returns credit when its program has received the message. While a window is full
 * a message is deferred: its envelope goes out in order, and its payload stays with the sender, whose
 * request stays open. The payload follows when credit returns, or when the receiver asks for it.
 *
 * Only runtimes take part in that, so neither program has to be in a call. No frame is ever held
 * back, so markers and heartbeats pass. docs/internals/flow-control.md has the rest. */
#ifndef CAIRN_PROCESS_FLOW_H
#define CAIRN_PROCESS_FLOW_H

#include "rank/runtime/messages/channels.h"

enum {
    FLOW_SHORT_BYTES = 65536, /* the largest eager limit of Open MPI's transports */
    FLOW_OVERHEAD = 512,      /* bytes that a buffered message costs besides its payload */
    FLOW_WINDOW_MAX = 4 << 20,
    FLOW_CREDITS_A_WINDOW = 4
};

/* Both directions between this process and another one. */
typedef struct flow_window {
    _Atomic int64_t owed, limit;          /* as sender; read without the gate */
    cairn_request *deferred, **last_link; /* as sender: in order */
    int64_t credit;                       /* as receiver: not returned yet; < 0: returned too early */
    int64_t size;                         /* as receiver: what it has granted */
} flow_window;

static inline bool cairn_flow_is_full(const flow_window *w)
{
    return atomic_load_explicit(&w->owed, memory_order_relaxed) >=
           atomic_load_explicit(&w->limit, memory_order_relaxed);
}

/* ---------------------------------------------------------------- calls that take the gate */

/* Switches flow control on, in every process of the job or in none. */
void cairn_flow_begin(cairn_process *p);
/* cairn_isend for a message whose window is full. */
cairn_status cairn_flow_defer(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                              cairn_request **request);
/* Waits for the payload of a detached message, copies it to data, and releases the reference. */
cairn_status cairn_flow_fetch(cairn_process *p, node *n, void *data);
/* The caller begins, or ceases, to buffer a message that it has received. */
void cairn_flow_buffers(cairn_process *p, uint32_t from, uint64_t bytes, bool begins);
/* The program has looked for a message of `from`, or CAIRN_ANY, and found none. */
void cairn_flow_polls(cairn_process *p, uint32_t from);

/* ---------------------------------------------------------------- with the gate held */

/* A receive returns CAIRN_E_TRUNCATED for a deferred message of any length. This consumes it without
 * its payload, and gives the caller a reference. NULL: the next message of `from` is no such one. */
node *cairn_flow_detach(cairn_process *p, uint32_t from);
/* Before a safe point of a snapshot: waits for the payloads of all detached messages, which are part
 * of the program's state. After an error some may be missing. */
void cairn_flow_settle(cairn_process *p);

#endif
