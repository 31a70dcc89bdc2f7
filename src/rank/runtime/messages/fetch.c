/* Receiving a message that has left its channel before its payload: one that flow control (flow.h) has
 * deferred, or one that is unpacked in pieces. */
#include "rank/runtime/messages/transmit.h"

#include <string.h>

node *cairn_flow_detach(cairn_process *p, uint32_t from)
{
    channel *c = channel_of(p, from);
    node *n = c->box[0].first != NULL && c->box[0].first->deferred ? box_pop(&runtime_of(p)->channels, c, 0) : NULL;

    if (n != NULL) {
        cairn_consumed(p, c, 0, false, n->lamport, n->vector);
    }
    return n;
}

/* The sender's runtime answers whatever its program does, and also after a stop. */
static cairn_status wait_for_payload(cairn_process *p, node *n, void *data)
{
    waiting w = {0};
    cairn_status status = p->fatal;

    if (status == CAIRN_OK && n->transfer == cairn_transfer_pending()) {
        fc_fetch(flow_of(p), n->from, n->sequence, false);
    }
    while (n->transfer != NULL) {
        if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
            return status;
        }
        if (cairn_is_gone(p, n->from, 0)) {
            return CAIRN_E_PEER;
        }
        if (is_left(n) && cairn_take_left(p, n, data) == CAIRN_OK) {
            return CAIRN_OK;
        }
        status = n->direct && cairn_arrived(p, n) ? CAIRN_OK : cairn_pause(p, &w);
    }
    if (n->bytes > 0 && !n->direct) {
        memcpy(data, n->payload, (size_t)n->bytes);
    }
    return CAIRN_OK;
}

/* The same with a copier. A payload that cannot be unpacked on its way is buffered first. With a
 * `landing`, this may return while pieces are still to come, and then adds a reference. */
static cairn_status unpack_payload(cairn_process *p, node *n, cairn_copier *copier, node **landing)
{
    waiting w = {0};
    size_t unpacked = 0;

    if (p->fatal == CAIRN_OK && n->transfer == cairn_transfer_pending()) {
        fc_fetch(flow_of(p), n->from, n->sequence, false);
    }
    for (cairn_status status = p->fatal; n->transfer != NULL; status = cairn_pause(p, &w)) {
        if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
            return status;
        }
        if (is_left(n) && unpacked == 0) {
            unpacked = cairn_take_left_in_pieces(p, n, copier);
        }
        if (n->transfer != cairn_transfer_pending() && cairn_arrived(p, n)) {
            break;
        }
        if (unpacked == n->bytes && landing != NULL) {
            n->references++;
            *landing = n;
            break;
        }
    }
    if (unpacked < n->bytes) {
        copier->copy(copier, n->payload + unpacked, (size_t)n->bytes - unpacked);
    }
    return CAIRN_OK;
}

/* Releases the reference, and leaves the call. */
static cairn_status end_fetch(cairn_process *p, node *n, cairn_status status)
{
    const uint32_t from = n->from;

    if (status == CAIRN_OK) {
        flow_release(p, channel_of(p, from), n->bytes);
        p->activity++;
    }
    release(p, n);
    if (status != CAIRN_OK) {
        return status == CAIRN_E_PEER && p->gone > 0 ? cairn_say_gone(p, from, "receiving")
                                                     : cairn_complain(p, status, from, "receiving");
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_flow_fetch(cairn_process *p, node *n, void *data)
{
    cairn_enter(p);
    return end_fetch(p, n, wait_for_payload(p, n, data));
}

cairn_status cairn_recv_pieces(cairn_process *p, uint32_t from, node *deferred, cairn_copier *copier, node **landing)
{
    cairn_message message;
    const cairn_status status = deferred == NULL ? cairn_probe(p, from, &message) : CAIRN_OK;
    node *n = deferred;

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_enter(p);
    if (n == NULL) {
        channel *c = channel_of(p, from);

        n = box_pop(&runtime_of(p)->channels, c, 0);
        cairn_consumed(p, c, 0, false, n->lamport, n->vector);
    }
    return end_fetch(p, n, unpack_payload(p, n, copier, deferred == NULL ? landing : NULL));
}

static bool awaits_detached(const channel *c)
{
    return c->flow.awaited != NULL && c->flow.awaited->sequence <= c->consumed[0];
}

static bool is_settled(const cairn_process *p)
{
    const runtime *own = runtime_of(p);

    for (uint32_t i = 0; i < own->channels.count; i++) {
        if (awaits_detached(&own->channels.used[i])) {
            return false;
        }
    }
    for (size_t i = 0; i < own->incoming_count; i++) {
        const node *n = own->incoming[i];

        if (n->deferred && n->sequence <= table_find(&own->channels, n->from)->consumed[0]) {
            return false;
        }
    }
    return true;
}

void cairn_flow_settle(cairn_process *p)
{
    const runtime *own = runtime_of(p);
    waiting w = {0};

    for (const channel *c = own->channels.used; c < own->channels.used + own->channels.count; c++) {
        if (awaits_detached(c)) {
            fc_fetch(flow_of(p), c->peer, c->consumed[0], true);
        }
    }
    while (p->gone == 0 && !is_settled(p) && cairn_pause(p, &w) == CAIRN_OK) {
    }
}
