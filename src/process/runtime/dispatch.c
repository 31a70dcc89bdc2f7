/* Taking frames in: what they are, whether they count, and where they go. */
#include "process/runtime/runtime_parts.h"

#include "base/array.h"
#include "recovery/partner/copies.h"

#include <stdlib.h>
#include <string.h>

/* A long payload whose last pieces are in our memory already is whole after so many. */
#define LAST_TESTS 200

/* Does this long message go straight into the buffer of the receive that waits? */
static char *direct_buffer(cairn_process *p, const cairn_envelope *e, uint32_t from, uint32_t stream)
{
    runtime *own = runtime_of(p);
    const pending_recv *w = &own->pending_recv;

    if (!w->open || w->looks || w->got != NULL || w->stream != stream || (w->from != from && w->from != CAIRN_ANY) ||
        e->bytes > w->capacity || own->channels[from].box[stream].first != NULL) {
        return NULL;
    }
    return w->data;
}

/* Or is its receive about to find that it needs a longer buffer? Then it stays in the sender's
 * memory, until that receive takes it or this process drives again. */
static bool is_looked_at(const cairn_process *p, const cairn_envelope *e, uint32_t from, uint32_t stream)
{
    const runtime *own = runtime_of(p);
    const pending_recv *w = &own->pending_recv;
    const node *first = own->channels[from].box[stream].first;

    return (e->flags & CAIRN_FLAG_PULL) != 0 && w->open && w->got == NULL && w->stream == stream &&
           (w->from == from || w->from == CAIRN_ANY) && (first == NULL || is_left(first)) && !p->is_active;
}

static void add_incoming(cairn_process *p, node *n)
{
    runtime *own = runtime_of(p);

    if (!CAIRN_RESERVE(own->incoming, own->incoming_capacity, own->incoming_count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "messages from process %u", n->from);
        return;
    }
    n->references++;
    own->incoming[own->incoming_count++] = n;
}

/* false: no memory. */
static bool give_buffer(node *n)
{
    if (n->payload == NULL) {
        n->payload = malloc((size_t)n->bytes + 1);
        n->apart = true;
    }
    return n->payload != NULL;
}

/* Copy what was left in the sender's memory. data NULL: it is the node's from now on. If the kernel
 * refuses, MPI brings it to the node. */
static bool pull(cairn_process *p, node *n, void *data)
{
    cairn_status status = CAIRN_E_NOMEM;

    if (data != NULL || give_buffer(n)) {
        status = cairn_transfer_pull(p->link, n->transfer, data != NULL ? data : n->payload);
    }
    if (status == CAIRN_E_AGAIN) {
        status = give_buffer(n) ? cairn_transfer_receive(p->link, n->transfer, n->payload) : CAIRN_E_NOMEM;
        if (status == CAIRN_OK) {
            return false;
        }
    }
    if (status != CAIRN_OK && status != CAIRN_E_PEER) {
        cairn_set_fatal(p, status, "receiving %llu bytes from process %u", (unsigned long long)n->bytes, n->from);
    }
    return status == CAIRN_OK;
}

/* Is incoming[at] whole? Then it is taken out of the list. data: where to what was left goes. */
static bool arrived(cairn_process *p, size_t at, void *data)
{
    runtime *own = runtime_of(p);
    node *n = own->incoming[at];

    if (is_left(n) ? !pull(p, n, data) : !cairn_transfer_done(p->link, n->transfer)) {
        return false;
    }
    n->transfer = NULL;
    cairn_node_release(p, n);
    /* Order is kept: the payloads of one sender arrive in order, and the first one is asked
     * first. */
    memmove(&own->incoming[at], &own->incoming[at + 1], (own->incoming_count - at - 1) * sizeof(node *));
    own->incoming_count--;
    return true;
}

/* Payloads are copied in the order in which they were offered, since the sender takes what is said
 * of one for all before it. end: those before this one; NULL: all. */
static void settle(cairn_process *p, uint32_t from, const node *end)
{
    const runtime *own = runtime_of(p);

    for (size_t i = 0; i < own->incoming_count && own->incoming[i] != end;) {
        node *n = own->incoming[i];

        i += n->from == from && is_left(n) && arrived(p, i, n->payload) ? 0 : 1;
    }
}

static cairn_status receive_announced(cairn_process *p, const cairn_frame *frame, node *n)
{
    settle(p, frame->from, NULL);
    return cairn_link_receive_announced(p->link, frame, n->payload, &n->transfer);
}

/* The payload of a long message. One whose sender is dead must not keep the job's own buffer (direct). */
static node *receive_payload(cairn_process *p, const cairn_frame *frame, node *n)
{
    const cairn_envelope *e = frame->envelope;
    node *aside;

    if (n->payload == NULL) {
        n->transfer = cairn_link_leave_announced(frame);
        if (n->transfer == NULL) {
            cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of process %u", frame->from);
        }
    } else if (receive_announced(p, frame, n) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "receiving %llu bytes from process %u", (unsigned long long)e->bytes,
                        frame->from);
    }
    if (n->transfer != NULL && n->direct && p->survive) {
        aside = cairn_node_new(p, e, frame->vector, frame->from, NULL, NULL);
        if (aside == NULL) {
            cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of process %u", frame->from);
            return n;
        }
        aside->stream = n->stream;
        aside->transfer = n->transfer;
        cairn_node_release(p, n);
        n = aside;
    }
    if (n->transfer != NULL) {
        add_incoming(p, n);
    }
    return n;
}

static char no_payload[1]; /* a node gets no room for one then */

/* A message of the job or of a collective. */
static void dispatch_message(cairn_process *p, const cairn_frame *frame, uint32_t stream)
{
    const cairn_envelope *e = frame->envelope;
    channel *c = &runtime_of(p)->channels[frame->from];
    const bool is_deferred = (e->flags & CAIRN_FLAG_DEFERRED) != 0;
    const bool is_long = (e->flags & CAIRN_FLAG_LONG) != 0;
    bool hold = false;
    bool in_cut = false;
    bool leave;
    char *direct = NULL;
    node *n;

    if (e->sequence != c->arrived[stream] + 1) {
        cairn_set_fatal(p, CAIRN_E_PEER, "channel %u->%u: message %llu came after message %llu", frame->from, p->self,
                        (unsigned long long)e->sequence, (unsigned long long)c->arrived[stream]);
        return;
    }
    c->arrived[stream]++;
    if (p->is_active) {
        p->hooks->arrives(p, frame->from, &hold, &in_cut);
    }
    /* A sender that dies in the middle would leave MPI with the job's own buffer. */
    if (is_long && !is_deferred && !hold && !in_cut && (!p->survive || (e->flags & CAIRN_FLAG_PULL) != 0)) {
        direct = direct_buffer(p, e, frame->from, stream);
    }
    leave = is_deferred || (direct == NULL && is_looked_at(p, e, frame->from, stream));
    n = cairn_node_new(p, e, frame->vector, frame->from, is_long ? NULL : frame->payload, leave ? no_payload : direct);
    if (n == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of %llu bytes from process %u", (unsigned long long)e->bytes,
                        frame->from);
        return;
    }
    if (leave) {
        n->payload = NULL;
        n->direct = false;
    }
    n->stream = stream;
    if (is_deferred) {
        cairn_flow_add_awaited(p, n);
    } else if (is_long) {
        n = receive_payload(p, frame, n);
    }
    if (in_cut) {
        if (is_deferred) { /* its sender may have to go on before it can record */
            cairn_flow_request(p, n->from, n->sequence, false);
        }
        p->hooks->add_to_cut(p, n);
    }
    if (n->direct) {
        runtime_of(p)->pending_recv.got = n;
    } else {
        cairn_queue_push(hold ? &c->held : &c->box[stream], n);
    }
}

/* What counts whatever incarnation it is of: a process that has not heard of a recovery, or has
 * before this one. */
static bool is_timeless(const cairn_envelope *e)
{
    return e->kind == CAIRN_KIND_CONSENSUS || e->kind == CAIRN_KIND_TABLE ||
           (e->kind == CAIRN_KIND_COPY && e->tag == PC_ASK) ||
           (e->kind == CAIRN_KIND_CONTROL &&
            (e->tag == CONTROL_READY || e->tag == CONTROL_END || e->tag == CONTROL_LOST || e->tag == CONTROL_UNSERVED ||
             e->tag == CONTROL_SPAWN || e->tag == CONTROL_PORT || e->tag == CONTROL_CONNECTED ||
             e->tag == CONTROL_ENDED || e->tag == CONTROL_UNBORN || e->tag == CONTROL_HERE || e->tag == CONTROL_BEGUN ||
             e->tag == CONTROL_VOID || e->tag == CONTROL_TAKEN));
}

/* A message of an older incarnation. If it was announced as a long one its payload comes all the
 * same, and must not be taken for the next one's. */
static void drop_frame(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    node *n;

    if (e->kind == CAIRN_KIND_COPY) {
        p->hooks->drop(p, frame);
        return;
    }
    if ((e->kind != CAIRN_KIND_DATA && e->kind != CAIRN_KIND_COLLECTIVE && e->kind != CAIRN_KIND_FLOW) ||
        (e->flags & (CAIRN_FLAG_LONG | CAIRN_FLAG_DEFERRED)) != CAIRN_FLAG_LONG) {
        return;
    }
    n = cairn_node_new(p, e, NULL, frame->from, NULL, NULL);
    if (n == NULL || receive_announced(p, frame, n) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "an old message of %llu bytes from process %u", (unsigned long long)e->bytes,
                        frame->from);
        return;
    }
    if (n->transfer != NULL) {
        add_incoming(p, n);
    }
    cairn_node_release(p, n); /* it goes when its payload is here */
}

/* The payload of a deferred message. One that can be copied out of the sender's memory is left there
 * until the next drive, since its receive is likely to come before. */
static void dispatch_payload(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    node *n = cairn_flow_take_awaited(p, frame->from, e->sequence);

    if (n == NULL) {
        drop_frame(p, frame);
        return;
    }
    if ((e->flags & CAIRN_FLAG_PULL) == 0 && !give_buffer(n)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of %llu bytes from process %u", (unsigned long long)e->bytes,
                        frame->from);
    } else if ((e->flags & CAIRN_FLAG_LONG) != 0) {
        (void)receive_payload(p, frame, n); /* returns n, which is not direct */
    } else {
        memcpy(n->payload, frame->payload, (size_t)e->bytes);
        n->transfer = NULL;
    }
    cairn_node_release(p, n);
}

void cairn_dispatch(cairn_process *p, cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;

    cairn_note_progress(p);
    if (e->magic != CAIRN_MAGIC) {
        cairn_set_fatal(p, CAIRN_E_PEER, "a message from process %u is not one of Cairn's", frame->from);
    } else if (e->incarnation != p->incarnation && !(p->recover && is_timeless(e))) {
        drop_frame(p, frame);
    } else if (e->kind == CAIRN_KIND_DATA || e->kind == CAIRN_KIND_COLLECTIVE) {
        if (frame->from < p->count) { /* a spare has no channels */
            dispatch_message(p, frame, e->kind == CAIRN_KIND_DATA ? 0 : 1);
        }
    } else if (e->kind == CAIRN_KIND_FLOW) {
        if (frame->from < p->count) {
            (e->tag == FLOW_PAYLOAD ? dispatch_payload : cairn_flow_frame)(p, frame);
        }
    } else if (!p->hooks->frame(p, frame)) {
        cairn_set_fatal(p, CAIRN_E_PEER, "process %u sent a message of unknown kind %u", frame->from, e->kind);
    }
    cairn_link_consume(p->link, frame);
}

static bool arrived_into(cairn_process *p, const node *n, void *data)
{
    const runtime *own = runtime_of(p);

    settle(p, n->from, n);
    for (size_t i = 0; i < own->incoming_count; i++) {
        if (own->incoming[i] == n) {
            return arrived(p, i, data);
        }
    }
    return true;
}

bool cairn_arrived(cairn_process *p, const node *n)
{
    return arrived_into(p, n, n->payload);
}

cairn_status cairn_take_left(cairn_process *p, node *n, void *data)
{
    const bool is_in_cut = n->references > 2; /* besides its box and the list of what comes */

    if (!arrived_into(p, n, is_in_cut ? n->payload : data)) {
        return p->fatal != CAIRN_OK ? p->fatal : CAIRN_E_AGAIN;
    }
    if (is_in_cut) {
        memcpy(data, n->payload, (size_t)n->bytes);
    }
    return CAIRN_OK;
}

void cairn_drive_incoming(cairn_process *p)
{
    runtime *own = runtime_of(p);
    size_t i = 0;

    while (i < own->incoming_count) {
        i += arrived(p, i, own->incoming[i]->payload) ? 0 : 1;
    }
}

void cairn_end_incoming(cairn_process *p, uint32_t from)
{
    runtime *own = runtime_of(p);

    for (size_t i = 0; i < own->incoming_count;) {
        const node *n = own->incoming[i];
        bool whole = false;

        for (int k = 0; n->from == from && n->transfer != NULL && !whole && k < LAST_TESTS; k++) {
            whole = arrived(p, i, n->payload);
        }
        i += whole ? 0 : 1;
    }
}
