/* Channels: sending. */
#include "rank/runtime/messages/transmit.h"
#include "rank/runtime/tracing.h"

static inline __attribute__((always_inline)) void fill_envelope(cairn_process *p, cairn_envelope *e, uint32_t stream,
                                                                channel *c, uint32_t tag, size_t bytes)
{
    if (__builtin_expect(!c->snapshot.is_used || p->reports_sends, 0) && c->peer != p->self) {
        p->hooks->first_send(p, c->peer);
    }
    p->lamport = cairn_lamport_send(p->lamport);
    if (p->vector != NULL) {
        cairn_vector_local(p->vector, p->count, p->self);
    }
    e->lamport = p->lamport;
    e->sequence = ++c->sent[stream];
    e->bytes = bytes;
    e->incarnation = p->incarnation;
    e->tag = tag;
    e->kind = (uint8_t)(stream == 0 ? CAIRN_KIND_DATA : CAIRN_KIND_COLLECTIVE);
    e->flags = 0;
    e->vector = (uint16_t)(p->vector != NULL ? p->count : 0);
    e->magic = CAIRN_MAGIC;
    p->activity++;
    p->sent++;
    p->sent_bytes += bytes;
}

/* Sent and arrived in one event, between two safe points: no marker can lie in between. */
static cairn_status send_to_self(cairn_process *p, channel *c, uint32_t stream, const cairn_envelope *e,
                                 const void *data)
{
    node *n = cairn_node_new(p, e, p->vector, c->peer, data, NULL);

    if (n == NULL) {
        return CAIRN_E_NOMEM;
    }
    n->stream = stream;
    c->arrived[stream]++;
    box_push(&runtime_of(p)->channels, c, n);
    return CAIRN_OK;
}

static inline __attribute__((always_inline)) cairn_status begin_send(cairn_process *p, uint32_t stream, uint32_t to,
                                                                     uint32_t tag, const void *data, size_t bytes,
                                                                     cairn_transfer **transfer)
{
    channel *c = channel_of(p, to);
    cairn_envelope e;

    if (__builtin_expect(p->gone > 0, 0) && cairn_is_gone(p, to, stream)) {
        return CAIRN_E_PEER;
    }
    fill_envelope(p, &e, stream, c, tag, bytes);
    const cairn_status status = to == p->self ? send_to_self(p, c, stream, &e, data)
                                              : cairn_link_send_message(p->link, to, &e, p->vector, data, transfer);

    /* Only now, so that the receiver need not wait for these. */
    if (stream == 0) {
        fc_charge(&c->flow, bytes);
    }
    cairn_note(p, TRACE_SEND, to, stream, e.sequence);
    return status;
}

cairn_status cairn_begin_send(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                              cairn_transfer **transfer)
{
    return begin_send(p, 0, to, tag, data, bytes, transfer);
}

cairn_status cairn_begin_pieces(cairn_process *p, cairn_request *r, uint32_t tag)
{
    channel *c = channel_of(p, r->peer);
    cairn_envelope e;

    fill_envelope(p, &e, 0, c, tag, r->capacity);
    fc_charge(&c->flow, r->capacity);
    cairn_note(p, TRACE_SEND, r->peer, 0, e.sequence);
    cairn_note_need(p); /* the driver thread continues it while the job computes */
    return cairn_link_send_pieces(p->link, r->peer, &e, p->vector, r->copier, &r->transfer);
}

cairn_status cairn_begin_deferred(cairn_process *p, cairn_request *r, uint32_t tag, const void *data)
{
    cairn_envelope e;

    if (cairn_is_gone(p, r->peer, 0)) {
        return CAIRN_E_PEER;
    }
    fill_envelope(p, &e, 0, channel_of(p, r->peer), tag, r->capacity);
    e.flags = CAIRN_FLAG_LONG | CAIRN_FLAG_DEFERRED;
    r->data = (char *)(uintptr_t)data;
    r->transfer = cairn_transfer_pending();
    r->deferred = (fc_send){.sequence = e.sequence, .bytes = r->capacity, .to = r->peer};
    cairn_note(p, TRACE_SEND, r->peer, 0, e.sequence);
    const cairn_status status = cairn_link_send(p->link, r->peer, &e, p->vector, NULL);

    if (status == CAIRN_OK) {
        fc_defer(flow_of(p), &channel_of(p, r->peer)->flow, &r->deferred);
    }
    return status;
}

static cairn_status wait_transfer(cairn_process *p, cairn_transfer *transfer, uint32_t to, size_t bytes)
{
    waiting w = {0};
    uint32_t rank = p->ranks[to];
    const uint32_t spins = transfer_looks(p);
    cairn_status status;

    for (uint32_t i = 1; !cairn_transfer_done(p->link, transfer); i++) {
        status = i % spins != 0 || cairn_pause_shortly(p, &w, TRANSFER_PAUSES) ? CAIRN_OK : cairn_pause(p, &w);
        if (status == CAIRN_E_TIMEOUT) {
            /* The buffer may still be read by MPI: nothing can be trusted after that. */
            p->fatal = CAIRN_E_TIMEOUT;
            return cairn_say(p, status, "send of %zu bytes to rank %u: not taken within %.3g s", bytes, to,
                             p->deadline);
        }
        if (cairn_is_gone(p, to, 0)) {
            return cairn_say_gone(p, to, "cairn_send"); /* the transfer is left to MPI */
        }
        if (status == CAIRN_E_STOPPED || (status == CAIRN_E_ROLLBACK && p->ranks[to] == rank)) {
            /* The receiver's runtime takes it while it winds down, or only to throw it away. */
            continue;
        }
        if (status != CAIRN_OK) {
            cairn_exit_call(p);
            return status;
        }
    }
    status = p->fatal;
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_send_stream(cairn_process *p, uint32_t stream, uint32_t to, uint32_t tag, const void *data,
                               size_t bytes)
{
    cairn_transfer *transfer = NULL;
    cairn_status status = cairn_enter_call(p, to, false, data, bytes, "cairn_send");

    if (status != CAIRN_OK) {
        return status;
    }
    status = begin_send(p, stream, to, tag, data, bytes, &transfer);
    if (status == CAIRN_E_PEER) {
        return cairn_say_gone(p, to, stream == 0 ? "cairn_send" : "a collective");
    }
    if (status != CAIRN_OK) {
        return cairn_say(p, status, "send of %zu bytes to rank %u", bytes, to);
    }
    if (transfer != NULL) {
        return wait_transfer(p, transfer, to, bytes);
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_send(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes)
{
    return cairn_send_stream(p, 0, to, tag, data, bytes);
}
