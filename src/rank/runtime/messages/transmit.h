/* What blocking calls and requests share. */
#ifndef CAIRN_PROCESS_TRANSMIT_H
#define CAIRN_PROCESS_TRANSMIT_H

#include "rank/runtime/runtime_parts.h"

#define TRANSFER_PAUSES 4   /* short ones in a row: the peer may have sent one, too, and wait */
#define TRANSFER_SPINS  100 /* a long payload on its way is asked for alone so often */
#define TRANSFER_TESTS  8   /* the same of MPI, where each look takes longer */

static inline uint32_t transfer_looks(const cairn_process *p)
{
    const uint32_t looks = cairn_link_has_transfers(p->link) ? TRANSFER_TESTS : TRANSFER_SPINS;

    return looks < runtime_of(p)->spin_rounds ? looks : runtime_of(p)->spin_rounds;
}

/* --- call.c --- */
/* Leaves a call that cairn_enter_call does not let in, with the reason. */
cairn_status cairn_refuse_call(cairn_process *p, uint32_t peer, bool any, size_t bytes, const char *call);

/* Every public call comes through here first. It holds the gate when this returns CAIRN_OK.
 * any: peer may be CAIRN_ANY. */
static inline cairn_status cairn_enter_call(cairn_process *p, uint32_t peer, bool any, const void *data, size_t bytes,
                                            const char *call)
{
    cairn_enter(p);
    if (__builtin_expect(p->fatal != CAIRN_OK || p->stopped || (peer >= p->count && !(any && peer == CAIRN_ANY)) ||
                             (data == NULL && bytes > 0),
                         0)) {
        return cairn_refuse_call(p, peer, any, bytes, call);
    }
    return CAIRN_OK;
}

/* Leave the call that waited for a message of `from` in vain. */
cairn_status cairn_complain(cairn_process *p, cairn_status status, uint32_t from, const char *what);

/* --- send.c --- */
/* Begin a send in the job's stream; *transfer stays NULL when data is the caller's again at once. */
cairn_status cairn_begin_send(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                              cairn_transfer **transfer);
/* The same for a request with a copier. */
cairn_status cairn_begin_pieces(cairn_process *p, cairn_request *r, uint32_t tag);
/* Send only the envelope of this request's message (flow.h). */
cairn_status cairn_begin_deferred(cairn_process *p, cairn_request *r, uint32_t tag, const void *data);

/* --- arrived.c --- */
void cairn_describe(const node *n, cairn_message *message); /* message may be NULL */
/* The first message of a channel, or, in the job's stream, of the next channel in turn. It stays there. */
node *cairn_first_message(cairn_process *p, uint32_t stream, uint32_t from);
/* Take it out of its channel into the caller's buffer. CAIRN_E_TRUNCATED: it does not fit, and stays
 * there. CAIRN_E_AGAIN: its payload is not here (cairn_take_left). */
cairn_status cairn_take(cairn_process *p, uint32_t stream, bool any, node *n, void *data, size_t capacity,
                        cairn_message *message);
/* A receive is complete: clock, counters. any: it would have taken a message of another one, too. */
void cairn_consumed(cairn_process *p, channel *c, uint32_t stream, bool any, uint64_t lamport, const uint64_t *vector);
/* A wait that can only end when a held message is let go: give up the attempt. A receive from
 * anybody is given a moment. */
void cairn_unblock_held(cairn_process *p, uint32_t from, uint32_t stream, const waiting *w);

/* --- last.c --- */
/* Asks the peer, once, to tell of its last message. This rank's program sends no more either. */
void cairn_last_request(cairn_process *p, channel *c);

/* --- receive.c --- */
/* The short cut: the frame that is waited for is there, nothing is before it and no snapshot is
 * under way. It goes straight from the link into the job's buffer. No receive that was posted earlier
 * may be open. CAIRN_E_AGAIN: there is none, or it has gone the long way. CAIRN_E_TRUNCATED, only for
 * libcairnmpi: it does not fit, and stays in the link. */
cairn_status cairn_short_cut(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message);

/* ---------------------------------------------------------------- for libcairnmpi; these take the gate */

/* cairn_try_recv of anybody, which looks at `likely` first (a process, or CAIRN_ANY). Unless `drives`,
 * it may look no further than that and the messages that have been taken in. */
cairn_status cairn_try_recv_likely(cairn_process *p, uint32_t likely, bool drives, void *data, size_t capacity,
                                   cairn_message *message);
/* cairn_recv that may return while MPI still writes to `data`. *landing is then set. */
cairn_status cairn_recv_begin(cairn_process *p, uint32_t from, void *data, size_t capacity, node **landing);
/* cairn_isend, or cairn_flow_defer, of a long message that the copier packs while it is sent. The
 * receiver is another rank. Not for a job that survives the loss of a rank. */
cairn_status cairn_isend_pieces(cairn_process *p, bool defers, uint32_t to, uint32_t tag, cairn_copier *copier,
                                size_t bytes, cairn_request **request);
/* cairn_recv_begin with a copier, for a message of either kind. If `deferred` is not NULL, it is
 * cairn_flow_fetch instead, and *landing is not set. */
cairn_status cairn_recv_pieces(cairn_process *p, uint32_t from, node *deferred, cairn_copier *copier, node **landing);
/* Waits for the end of a transfer, and frees it. CAIRN_E_AGAIN: a message has come first. */
cairn_status cairn_await_landing(cairn_process *p, node *landing);
/* Waits for the end of a send, which cairn_test then frees. If it `gives_way`, a message ends the wait too. */
cairn_status cairn_await_send(cairn_process *p, cairn_request *request, bool gives_way);

#endif
