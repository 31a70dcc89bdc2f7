/* Flow control (flow.h): credit and deferred payloads. */
#include "rank/runtime/runtime_parts.h"

#include <string.h>

enum {
    /* To one receiver, for each of the two lengths. It is divided among all processes at first, and
     * as much again goes to those that do send. */
    ALL_WINDOWS_BYTES = 16 << 20,
    WINDOW_MIN = 256 << 10
};

void cairn_flow_tell(cairn_process *p, uint32_t to, enum flow_frame what, uint64_t number, const void *payload,
                     size_t bytes)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_FLOW, .tag = what, .number = number, .payload = payload, .bytes = bytes};
    const cairn_status status = cairn_send_frame(p, to, &frame);

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "flow control: sending to rank %u", to);
    }
}

static flow_window *window_of_send(const cairn_process *p, const cairn_request *r)
{
    return flow_window_of(channel_of(p, r->peer), r->capacity);
}

/* ---------------------------------------------------------------- the sender */

void cairn_flow_add_send(cairn_process *p, cairn_request *r)
{
    flow_window *w = window_of_send(p, r);

    r->transfer = cairn_transfer_pending();
    r->deferred_link = w->last_link;
    *w->last_link = r;
    w->last_link = &r->next_deferred;
}

void cairn_flow_remove_send(cairn_process *p, cairn_request *r)
{
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): this takes r off the list that callers go through
    *r->deferred_link = r->next_deferred;
    if (r->next_deferred != NULL) {
        r->next_deferred->deferred_link = r->deferred_link;
    } else {
        window_of_send(p, r)->last_link = r->deferred_link;
    }
    r->deferred_link = NULL;
}

static void send_payload(cairn_process *p, cairn_request *r)
{
    const cairn_envelope e = {.sequence = r->sequence,
                              .bytes = r->capacity,
                              .incarnation = p->incarnation,
                              .tag = FLOW_PAYLOAD,
                              .kind = CAIRN_KIND_FLOW,
                              .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                              .magic = CAIRN_MAGIC};

    cairn_flow_remove_send(p, r);
    if (!cairn_link_takes(p->link, r->peer)) {
        return; /* the request ends with the loss of its receiver */
    }
    flow_charge(channel_of(p, r->peer), r->capacity);
    const cairn_status status = cairn_link_send_message(p->link, r->peer, &e, p->vector, r->data, &r->transfer);

    r->done = r->transfer == NULL;
    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "send of %zu bytes to rank %u", r->capacity, r->peer);
    }
}

static void fill_window(cairn_process *p, flow_window *w)
{
    while (w->deferred != NULL && !cairn_flow_is_full(w)) {
        send_payload(p, w->deferred);
    }
}

static void send_up_to(cairn_process *p, uint32_t to, uint64_t sequence)
{
    flow_window *both = channel_of(p, to)->windows;

    for (flow_window *w = both; w < both + 2; w++) {
        while (w->deferred != NULL && w->deferred->sequence <= sequence) {
            send_payload(p, w->deferred);
        }
    }
}

/* NULL: its payload is on its way. */
static cairn_request *find_send(const cairn_process *p, uint32_t to, uint64_t sequence)
{
    const flow_window *both = channel_of(p, to)->windows;

    for (const flow_window *w = both; w < both + 2; w++) {
        for (cairn_request *r = w->deferred; r != NULL && r->sequence <= sequence; r = r->next_deferred) {
            if (r->sequence == sequence) {
                return r;
            }
        }
    }
    return NULL;
}

/* Messages that a snapshot has put back were never charged. */
static void take_credit(cairn_process *p, flow_window *w, int64_t credit)
{
    w->owed = w->owed > credit ? w->owed - credit : 0;
    fill_window(p, w);
}

void cairn_flow_overdraw(cairn_process *p, cairn_request *r)
{
    flow_window *w = window_of_send(p, r);

    send_payload(p, r);
    take_credit(p, w, w->owed);
}

void cairn_flow_widen(cairn_process *p, uint32_t to, uint64_t sequence)
{
    cairn_request *r = find_send(p, to, sequence);

    if (r != NULL) {
        flow_window *w = window_of_send(p, r);

        w->limit = 2 * (w->owed > w->limit ? w->owed : w->limit);
        send_payload(p, r);
        fill_window(p, w);
    }
}

/* ---------------------------------------------------------------- the receiver */

/* A window that is used doubles, so that the neighbours in a large job get as much as in a small one. */
void cairn_flow_return_credit(cairn_process *p, channel *c, uint64_t bytes)
{
    const bool is_long = bytes > FLOW_SHORT_BYTES;
    flow_window *w = &c->windows[is_long];
    int64_t *unassigned = &runtime_of(p)->unassigned[is_long];
    const int64_t more = w->size < FLOW_WINDOW_MAX - w->size ? w->size : FLOW_WINDOW_MAX - w->size;

    if (more <= *unassigned && c->peer != p->self) {
        *unassigned -= more;
        w->size += more;
    }
    cairn_flow_tell(p, c->peer, is_long ? FLOW_CREDIT_LONG : FLOW_CREDIT_SHORT, (uint64_t)w->credit, &w->size,
                    sizeof w->size);
    w->credit = 0;
}

void cairn_flow_add_awaited(cairn_process *p, node *n)
{
    channel *c = channel_of(p, n->from);

    n->deferred = true;
    n->transfer = cairn_transfer_pending();
    n->next_awaited = NULL;
    n->references++;
    *(c->awaited != NULL ? &c->awaited_last->next_awaited : &c->awaited) = n;
    c->awaited_last = n;
}

node *cairn_flow_take_awaited(cairn_process *p, uint32_t from, uint64_t sequence)
{
    channel *c = channel_of(p, from);
    node *before = NULL;
    node *n = c->awaited;

    for (; n != NULL && n->sequence != sequence; n = n->next_awaited) {
        before = n;
    }
    if (n != NULL) {
        *(before != NULL ? &before->next_awaited : &c->awaited) = n->next_awaited;
        c->awaited_last = c->awaited_last == n ? before : c->awaited_last;
    }
    return n;
}

void cairn_flow_request(cairn_process *p, uint32_t from, uint64_t sequence, bool and_earlier)
{
    cairn_flow_tell(p, from, and_earlier ? FLOW_FETCH_UP_TO : FLOW_FETCH, sequence, NULL, 0);
}

void cairn_flow_frame(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;

    if (e->tag == FLOW_FETCH_UP_TO) {
        send_up_to(p, frame->from, e->sequence);
    } else if (e->tag == FLOW_FETCH) {
        cairn_request *r = find_send(p, frame->from, e->sequence);

        if (r != NULL) {
            send_payload(p, r);
        }
    } else {
        flow_window *w = &channel_of(p, frame->from)->windows[e->tag == FLOW_CREDIT_LONG];
        int64_t size;

        memcpy(&size, frame->payload, sizeof size);
        if (size > w->limit) {
            w->limit = size;
        }
        take_credit(p, w, (int64_t)e->sequence);
    }
}

/* ---------------------------------------------------------------- all channels at once */

void cairn_flow_cut(cairn_process *p)
{
    const channel_table *table = &runtime_of(p)->channels;

    for (const channel *c = table->used; c < table->used + table->count; c++) {
        send_up_to(p, c->peer, UINT64_MAX);
        if (c->awaited != NULL) {
            cairn_flow_request(p, c->peer, c->awaited_last->sequence, true);
        }
    }
}

/* A replacement rank knows nothing of what its predecessor was granted. */
static void forget_grants(runtime *own)
{
    const channel_table *table = &own->channels;

    own->unassigned[0] = own->unassigned[1] = ALL_WINDOWS_BYTES;
    for (channel *c = table->used; c < table->used + table->count; c++) {
        c->windows[0].size = c->windows[1].size = table->window;
    }
}

void cairn_flow_reset(cairn_process *p)
{
    const channel_table *table = &runtime_of(p)->channels;

    forget_grants(runtime_of(p));
    for (channel *c = table->used; c < table->used + table->count; c++) {
        for (flow_window *w = c->windows; w < c->windows + 2; w++) {
            for (cairn_request *r = w->deferred; r != NULL; r = r->next_deferred) {
                r->done = true;
                r->deferred_link = NULL;
            }
            w->deferred = NULL;
            w->last_link = &w->deferred;
            w->owed = 0;
            w->credit = 0;
        }
        while (c->awaited != NULL) {
            release(p, cairn_flow_take_awaited(p, c->peer, c->awaited->sequence));
        }
    }
}

void cairn_flow_begin(cairn_process *p)
{
    channel_table *table = &runtime_of(p)->channels;
    const int64_t share = ALL_WINDOWS_BYTES / p->count;

    cairn_enter(p);
    table->window = share > FLOW_WINDOW_MAX ? FLOW_WINDOW_MAX : (share < WINDOW_MIN ? WINDOW_MIN : share);
    forget_grants(runtime_of(p));
    for (channel *c = table->used; c < table->used + table->count; c++) {
        c->windows[0].limit = c->windows[1].limit = table->window;
    }
    cairn_exit_call(p);
}

void cairn_flow_buffers(cairn_process *p, uint32_t from, uint64_t bytes, bool begins)
{
    cairn_enter(p);
    if (begins) {
        flow_window_of(channel_of(p, from), bytes)->credit -= (int64_t)bytes + FLOW_OVERHEAD;
    } else {
        flow_release(p, channel_of(p, from), bytes);
        p->activity++;
    }
    cairn_exit_call(p);
}
