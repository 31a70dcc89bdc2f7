/* Taking frames in: what they are, whether they count, and where they go. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/array.h"
#include "protocols/recovery/partner/copies.h"

#include <stdlib.h>
#include <string.h>

/* A long payload whose last pieces are in our memory already is whole after so many. */
#define LAST_TESTS 200

#define DIRECT_BYTES 512 /* a shorter payload is copied sooner than its receive is found */

/* The buffer of the blocking receive that waits, if this message is its next one and fits. */
static char *pending_buffer(cairn_process *p, const cairn_envelope *e, uint32_t from, uint32_t stream)
{
    const runtime *own = runtime_of(p);
    const pending_recv *w = &own->pending_recv;

    if (!w->open || w->looks || w->got != NULL || w->stream != stream || (w->from != from && w->from != CAIRN_ANY) ||
        channel_of(p, from)->box[stream].first != NULL) {
        return NULL;
    }
    if (own->wanted != NULL && cairn_is_wanted(own->wanted, e)) {
        return own->wanted->data;
    }
    return e->bytes <= w->capacity ? w->data : NULL;
}

/* The posted receive that gets this message, if the job waits for that one and the message fits. */
static cairn_request *awaited_receive(cairn_process *p, const cairn_envelope *e, uint32_t from)
{
    cairn_request *r = runtime_of(p)->posted;

    cairn_assign_posted(p);
    while (r != NULL && (r->got != NULL || (r->peer != from && r->peer != CAIRN_ANY))) {
        r = r->next;
    }
    return r != NULL && r->is_awaited && e->bytes <= r->capacity ? r : NULL;
}

/* Is a receive about to name the buffer for this long payload? Then it stays with its sender until
 * that receive takes it, or this process drives again. libcairnmpi looks at every message first. */
static bool is_looked_at(const cairn_process *p, const cairn_envelope *e, uint32_t from, uint32_t stream)
{
    const pending_recv *w = &runtime_of(p)->pending_recv;
    const node *first = channel_of(p, from)->box[stream].first;

    if (p->layer != NULL) {
        return stream == 0;
    }
    return (e->flags & CAIRN_FLAG_PULL) != 0 && w->open && w->got == NULL && w->stream == stream &&
           (w->from == from || w->from == CAIRN_ANY) && (first == NULL || is_left(first)) && !p->is_active;
}

/* MPI would keep the job's own buffer for ever if the sender died in the middle. */
static bool may_go_direct(const cairn_process *p, const cairn_envelope *e)
{
    return !p->survive || (e->flags & (CAIRN_FLAG_LONG | CAIRN_FLAG_PULL)) != CAIRN_FLAG_LONG;
}

static void add_incoming(cairn_process *p, node *n)
{
    runtime *own = runtime_of(p);

    if (!CAIRN_RESERVE(own->incoming, own->incoming_capacity, own->incoming_count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "messages from rank %u", n->from);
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

/* Fetches what was left with the sender. data NULL: it is the node's from now on. false: it is not
 * here yet. */
static bool pull(cairn_process *p, node *n, void *data)
{
    cairn_status status = CAIRN_E_NOMEM;

    if (data != NULL || give_buffer(n)) {
        status = cairn_transfer_pull(n->transfer, data != NULL ? data : n->payload);
    }
    if (status == CAIRN_E_AGAIN && n->payload == NULL && !p->survive) {
        n->payload = data;
        n->direct = true;
    }
    if (status == CAIRN_E_AGAIN && give_buffer(n)) {
        cairn_transfer_receive(p->link, n->transfer, n->payload);
        return data == n->payload && cairn_transfer_done(p->link, n->transfer);
    }
    if (status != CAIRN_OK && status != CAIRN_E_PEER) {
        cairn_set_fatal(p, status == CAIRN_E_AGAIN ? CAIRN_E_NOMEM : status, "receiving %llu bytes from rank %u",
                        (unsigned long long)n->bytes, n->from);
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

/* Payloads are fetched in the order of their frames: MPI matches them so, and a sender on this host
 * takes the end of one for the end of all before it. end: those before this one; NULL: all. */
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
        n->transfer = cairn_link_leave_announced(p->link, frame);
        if (n->transfer == NULL) {
            cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of rank %u", frame->from);
        }
    } else if (receive_announced(p, frame, n) != CAIRN_OK) {
        cairn_set_fatal(p, CAIRN_E_MPI, "receiving %llu bytes from rank %u", (unsigned long long)e->bytes, frame->from);
    }
    if (n->transfer != NULL && n->direct && p->survive) {
        aside = cairn_node_new(p, e, frame->vector, frame->from, NULL, NULL);
        if (aside == NULL) {
            cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of rank %u", frame->from);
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
    channel *c = channel_of(p, frame->from);
    const bool is_deferred = (e->flags & CAIRN_FLAG_DEFERRED) != 0;
    const bool is_long = (e->flags & CAIRN_FLAG_LONG) != 0;
    bool hold = false;
    bool in_cut = false;
    bool leave = is_deferred;
    char *direct = NULL;
    cairn_request *taker = NULL;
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
    if (e->bytes > DIRECT_BYTES && !is_deferred && !hold && !in_cut && may_go_direct(p, e)) {
        taker = stream == 0 && runtime_of(p)->posted != NULL ? awaited_receive(p, e, frame->from) : NULL;
        direct = taker != NULL ? taker->data : pending_buffer(p, e, frame->from, stream);
        leave = is_long && direct == NULL && is_looked_at(p, e, frame->from, stream);
    }
    n = cairn_node_new(p, e, frame->vector, frame->from, is_long ? NULL : frame->payload, leave ? no_payload : direct);
    if (n == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of %llu bytes from rank %u", (unsigned long long)e->bytes,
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
            fc_fetch(flow_of(p), n->from, n->sequence, false);
        }
        p->hooks->add_to_cut(p, n);
    }
    if (n->direct) {
        *(taker != NULL ? &taker->got : &runtime_of(p)->pending_recv.got) = n;
    } else if (hold) {
        cairn_queue_push(&c->held, n);
    } else {
        box_push(&runtime_of(p)->channels, c, n);
    }
}

/* What counts whatever incarnation it is of: a process that has not heard of a recovery, or has
 * before this one. */
static bool is_timeless(const cairn_envelope *e)
{
    return e->kind == CAIRN_KIND_CONSENSUS || e->kind == CAIRN_KIND_TABLE ||
           (e->kind == CAIRN_KIND_COPY && e->tag == PC_ASK) ||
           (e->kind == CAIRN_KIND_CONTROL &&
            (e->tag == CONTROL_RECOVERY || e->tag == CONTROL_RECOVERED || e->tag == CONTROL_END ||
             e->tag == CONTROL_LOST || e->tag == CONTROL_UNSERVED || e->tag == CONTROL_SUSPICION ||
             e->tag == CONTROL_LEAVING || e->tag == CONTROL_STANDS_IN || e->tag == CONTROL_VOID ||
             e->tag == CONTROL_TAKEN));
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
        cairn_set_fatal(p, CAIRN_E_NOMEM, "an old message of %llu bytes from rank %u", (unsigned long long)e->bytes,
                        frame->from);
        return;
    }
    if (n->transfer != NULL) {
        add_incoming(p, n);
    }
    cairn_node_release(p, n); /* it goes when its payload is here */
}

/* The payload of a deferred message. A long one is left with its sender until the next drive,
 * since its receive is likely to come before. */
static void dispatch_payload(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    node *n = cairn_flow_take_awaited(p, frame->from, e->sequence);

    if (n == NULL) {
        drop_frame(p, frame);
        return;
    }
    if (((e->flags & CAIRN_FLAG_LONG) == 0 || !may_go_direct(p, e)) && !give_buffer(n)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of %llu bytes from rank %u", (unsigned long long)e->bytes,
                        frame->from);
    } else if ((e->flags & CAIRN_FLAG_LONG) != 0) {
        (void)receive_payload(p, frame, n); /* returns n, which is not direct */
    } else {
        memcpy(n->payload, frame->payload, (size_t)e->bytes);
        n->transfer = NULL;
    }
    cairn_node_release(p, n);
}

static void dispatch_flow(cairn_process *p, const cairn_frame *frame)
{
    if (frame->envelope->tag == FLOW_PAYLOAD) {
        dispatch_payload(p, frame);
    } else if (frame->envelope->tag == FLOW_FRAME) {
        cairn_flow_frame(p, frame);
    } else {
        cairn_last_frame(p, frame);
    }
}

/* A frame of one of the modules. What they send in reply to a routine one is routine too. */
static void take_module_frame(cairn_process *p, const cairn_frame *frame)
{
    runtime *own = runtime_of(p);
    const cairn_envelope *e = frame->envelope;
    const bool was_routine = own->is_routine;

    own->is_routine = (e->flags & CAIRN_FLAG_ROUTINE) != 0;
    if (!own->is_routine) {
        cairn_note_need(p);
    }
    if (!p->hooks->frame(p, frame)) {
        cairn_set_fatal(p, CAIRN_E_PEER, "rank %u sent a message of unknown kind %u", frame->from, e->kind);
    }
    own->is_routine = was_routine;
}

static void take_frame(cairn_process *p, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;

    if (e->magic != CAIRN_MAGIC) {
        cairn_set_fatal(p, CAIRN_E_PEER, "a message from rank %u is not one of Cairn's", frame->from);
    } else if (e->incarnation != p->incarnation && !(p->recover && is_timeless(e))) {
        drop_frame(p, frame);
    } else if (e->kind == CAIRN_KIND_DATA || e->kind == CAIRN_KIND_COLLECTIVE) {
        if (frame->from < p->count) { /* a spare has no channels */
            runtime_of(p)->job_frames += e->flags == 0 ? 1 : DRIVER_FRAMES;
            dispatch_message(p, frame, e->kind == CAIRN_KIND_DATA ? 0 : 1);
        }
    } else if (e->kind == CAIRN_KIND_FLOW) {
        if (frame->from < p->count) {
            runtime_of(p)->job_frames += DRIVER_FRAMES;
            dispatch_flow(p, frame);
        }
    } else {
        take_module_frame(p, frame);
    }
}

static void take_whole_frame(cairn_process *p, const cairn_frame *frame)
{
    if (frame->envelope->kind == CAIRN_KIND_SPREAD && frame->envelope->magic == CAIRN_MAGIC) {
        cairn_envelope envelope;
        const cairn_frame inner = cairn_spread_unpack(p, frame, &envelope);

        take_frame(p, &inner);
    } else {
        take_frame(p, frame);
    }
}

static void take_piece(cairn_process *p, const cairn_frame *frame)
{
    cairn_envelope e;
    void *payload = cairn_piece_take(p, frame, &e);

    if (payload != NULL) {
        const cairn_frame whole = {.from = frame->from, .envelope = &e, .vector = frame->vector, .payload = payload};

        take_whole_frame(p, &whole);
        free(payload);
    }
}

void cairn_dispatch(cairn_process *p, cairn_frame *frame)
{
    cairn_note_progress(p);
    if (frame->envelope->kind == CAIRN_KIND_PIECE && frame->envelope->magic == CAIRN_MAGIC) {
        take_piece(p, frame);
    } else {
        take_whole_frame(p, frame);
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

static bool belongs_to_cut(const node *n)
{
    return n->references > 2; /* besides its box and the list of what comes */
}

size_t cairn_take_left_in_pieces(cairn_process *p, node *n, cairn_copier *copier)
{
    settle(p, n->from, n);
    return belongs_to_cut(n) ? 0 : cairn_transfer_unpack(p->link, n->transfer, copier);
}

cairn_status cairn_take_left(cairn_process *p, node *n, void *data)
{
    const bool is_in_cut = belongs_to_cut(n);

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
