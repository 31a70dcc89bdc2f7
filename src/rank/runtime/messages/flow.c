/* Flow control (flow.h): the driver of its core. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/invariant.h"

#include <string.h>

static cairn_request *request_of(fc_send *send)
{
    return (cairn_request *)(void *)((char *)send - offsetof(cairn_request, deferred));
}

static fc_peer *peer_of(void *context, uint32_t rank)
{
    return &channel_of(context, rank)->flow;
}

static void send_frame(void *context, uint32_t to, const fc_frame *frame)
{
    const cairn_outgoing out = {.kind = CAIRN_KIND_FLOW, .tag = FLOW_FRAME, .payload = frame, .bytes = sizeof *frame};
    const cairn_status status = cairn_send_frame(context, to, &out);

    if (status != CAIRN_OK) {
        cairn_set_fatal(context, status, "flow control: sending to rank %u", to);
    }
}

static void send_payload(void *context, fc_send *send, bool is_fetched)
{
    cairn_process *p = context;
    cairn_request *r = request_of(send);
    const cairn_envelope e = {.sequence = send->sequence,
                              .bytes = r->capacity,
                              .incarnation = p->incarnation,
                              .tag = FLOW_PAYLOAD,
                              .kind = CAIRN_KIND_FLOW,
                              .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                              .magic = CAIRN_MAGIC};

    (void)is_fetched;
    if (!cairn_link_takes(p->link, r->peer)) {
        return; /* the request ends with the loss of its receiver */
    }
    const cairn_status status = r->copier != NULL
                                    ? cairn_link_send_pieces(p->link, r->peer, &e, p->vector, r->copier, &r->transfer)
                                    : cairn_link_send_message(p->link, r->peer, &e, p->vector, r->data, &r->transfer);

    r->done = r->transfer == NULL;
    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "send of %zu bytes to rank %u", r->capacity, r->peer);
    }
}

bool cairn_flow_open(cairn_process *p)
{
    static const fc_driver driver = {.peer = peer_of, .send_frame = send_frame, .send_payload = send_payload};

    *flow_of(p) = (fc_core){.driver = &driver,
                            .context = p,
                            .self = p->self,
                            .count = p->count,
                            .activity = &p->activity,
                            .tokens = calloc(p->count, sizeof(fc_held))};
    return flow_of(p)->tokens != NULL;
}

void cairn_flow_frame(cairn_process *p, const cairn_frame *frame)
{
    fc_frame copy;

    memcpy(&copy, frame->payload, sizeof copy);
    fc_take_frame(flow_of(p), frame->from, &copy);
    if (copy.kind <= FC_FETCH_UP_TO) {
        CAIRN_CHECK_CORE(fc_check, peer_of(p, frame->from));
    }
}

/* ---------------------------------------------------------------- the receiver */

void cairn_flow_add_awaited(cairn_process *p, node *n)
{
    n->deferred = true;
    n->transfer = cairn_transfer_pending();
    n->awaited.sequence = n->sequence;
    n->references++;
    fc_await(peer_of(p, n->from), &n->awaited);
}

node *cairn_flow_take_awaited(cairn_process *p, uint32_t from, uint64_t sequence)
{
    fc_awaited *awaited = fc_take_awaited(peer_of(p, from), sequence);

    return awaited != NULL ? (node *)(void *)((char *)awaited - offsetof(node, awaited)) : NULL;
}

void cairn_flow_buffers(cairn_process *p, uint32_t from, uint64_t bytes, bool begins)
{
    cairn_enter(p);
    if (begins) {
        fc_retain(peer_of(p, from), bytes);
    } else {
        flow_release(p, channel_of(p, from), bytes);
        p->activity++;
    }
    cairn_exit_call(p);
}

/* ---------------------------------------------------------------- waits */

/* What is here or on its way may end the wait. */
static bool may_end_wait(const cairn_process *p, uint32_t awaited)
{
    const runtime *own = runtime_of(p);
    const channel *c = awaited < p->count ? table_find(&own->channels, awaited) : NULL;

    return own->incoming_count > 0 || (c != NULL && (c->box[0].first != NULL || c->held.first != NULL));
}

void cairn_flow_waits(cairn_process *p, fc_wait how, uint32_t awaited)
{
    if (fc_needs_time(flow_of(p)) && !may_end_wait(p, awaited)) {
        fc_waits(flow_of(p), how, awaited, cairn_monotonic());
    }
}

void cairn_flow_polls(cairn_process *p, uint32_t from)
{
    cairn_enter(p);
    cairn_flow_waits(p, FC_POLLS, from);
    cairn_exit_call(p);
}

/* Flow control must neither time a send out nor delay a stop. */
void cairn_flow_send_waits(cairn_process *p, cairn_request *r)
{
    fc_send_waits(flow_of(p), &r->deferred, cairn_monotonic(), p->stopped ? 0.0 : p->deadline / 2);
}

/* ---------------------------------------------------------------- all channels at once */

void cairn_flow_cut(cairn_process *p)
{
    const channel_table *table = &runtime_of(p)->channels;

    for (channel *c = table->used; c < table->used + table->count; c++) {
        fc_send_up_to(flow_of(p), &c->flow, UINT64_MAX);
        if (c->flow.awaited != NULL) {
            fc_fetch(flow_of(p), c->peer, c->flow.last_awaited->sequence, true);
        }
    }
}

/* A replacement rank knows nothing of what its predecessor was granted, so all windows start
 * anew. */
void cairn_flow_reset(cairn_process *p)
{
    channel_table *table = &runtime_of(p)->channels;

    if (table->flow.first_window > 0) {
        fc_begin(&table->flow);
    }
    for (channel *c = table->used; c < table->used + table->count; c++) {
        for (const fc_window *w = c->flow.windows; w < c->flow.windows + 2; w++) {
            while (w->deferred != NULL) {
                request_of(w->deferred)->done = true;
                fc_cancel(&c->flow, w->deferred);
            }
        }
        while (c->flow.awaited != NULL) {
            release(p, cairn_flow_take_awaited(p, c->peer, c->flow.awaited->sequence));
        }
        fc_peer_open(&table->flow, &c->flow);
    }
}

void cairn_flow_begin(cairn_process *p)
{
    channel_table *table = &runtime_of(p)->channels;

    cairn_enter(p);
    fc_begin(&table->flow);
    for (channel *c = table->used; c < table->used + table->count; c++) {
        fc_peer_open(&table->flow, &c->flow);
    }
    cairn_exit_call(p);
}
