/* Channels: receiving and probing. */
#include "rank/runtime/messages/transmit.h"
#include "rank/runtime/tracing.h"

/* So often a receive from one looks for that one's message alone, before it drives. */
#define ONLY_ROUNDS   500
#define LOOKS_A_PAUSE 8 /* after that so often, each time before it drives */
#define SHORT_PAUSES  16
#define CLOCK_ROUNDS  16 /* after so many the clock is read again, for the trace */

/* The payload of a frame into the job's buffer: out of the slot, or the sender's memory. false: it
 * takes more than that. */
static bool copy_out(cairn_process *p, const cairn_frame *frame, void *data)
{
    const cairn_envelope *e = frame->envelope;

    if (e->flags != 0) {
        return e->flags == (CAIRN_FLAG_LONG | CAIRN_FLAG_PULL) && runtime_of(p)->incoming_count == 0 &&
               cairn_link_pull_announced(p->link, frame, data);
    }
    cairn_copy_payload(data, frame->payload, (size_t)e->bytes);
    return true;
}

static inline void describe_frame(const cairn_frame *frame, cairn_message *message)
{
    if (message != NULL) {
        message->from = frame->from;
        message->tag = frame->envelope->tag;
        message->bytes = frame->envelope->bytes;
        message->lamport = frame->envelope->lamport;
        message->sequence = frame->envelope->sequence;
    }
}

static inline __attribute__((always_inline)) cairn_status short_cut(cairn_process *p, channel *c, uint32_t stream,
                                                                    void *data, size_t capacity, cairn_message *message)
{
    cairn_wanted *wanted = runtime_of(p)->wanted;
    cairn_frame frame;

    if (p->is_active || c->box[stream].first != NULL || !cairn_link_poll(p->link, c->peer, &frame)) {
        return CAIRN_E_AGAIN;
    }
    const cairn_envelope *e = frame.envelope;
    const bool is_next = e->kind == (stream == 0 ? CAIRN_KIND_DATA : CAIRN_KIND_COLLECTIVE) &&
                         e->magic == CAIRN_MAGIC && e->incarnation == p->incarnation &&
                         e->sequence == c->arrived[stream] + 1;
    const bool is_wanted = wanted != NULL && cairn_is_wanted(wanted, e);
    const bool fits = is_wanted || e->bytes <= capacity;

    if (__builtin_expect(!is_next || !fits || !copy_out(p, &frame, is_wanted ? wanted->data : data), 0)) {
        if (is_next && !fits && p->layer != NULL && (e->flags & CAIRN_FLAG_DEFERRED) == 0 &&
            cairn_link_put_back(p->link)) {
            describe_frame(&frame, message);
            return CAIRN_E_TRUNCATED;
        }
        cairn_dispatch(p, &frame);
        return CAIRN_E_AGAIN;
    }
    if (is_wanted) {
        wanted->placed = true;
    }
    c->arrived[stream]++;
    cairn_consumed(p, c, stream, false, e->lamport, frame.vector);
    if (stream == 0) {
        flow_release(p, c, e->bytes);
    }
    describe_frame(&frame, message);
    cairn_link_consume(p->link, &frame);
    return CAIRN_OK;
}

cairn_status cairn_short_cut(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message)
{
    return short_cut(p, channel_of(p, from), 0, data, capacity, message);
}

/* Waits until the payload of a direct message is whole. CAIRN_E_AGAIN, if that is allowed: another
 * message is there. */
static cairn_status await_payload(cairn_process *p, node *n, bool gives_way)
{
    cairn_status status = CAIRN_OK;
    waiting w = {0};

    while (n->transfer != NULL && (status == CAIRN_OK || status == CAIRN_E_STOPPED)) {
        if (gives_way && !p->stopped && cairn_has_message(p)) {
            return CAIRN_E_AGAIN;
        }
        for (uint32_t i = transfer_looks(p); i > 0 && n->transfer != NULL; i--) {
            (void)cairn_arrived(p, n);
        }
        status = n->transfer != NULL ? cairn_pause(p, &w) : CAIRN_OK;
    }
    if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
        cairn_set_fatal(p, status, "message of %llu bytes from rank %u: the rest did not come within %.3g s",
                        (unsigned long long)n->bytes, n->from, p->deadline);
        return status;
    }
    return CAIRN_OK;
}

/* A message is going straight into the receive's buffer: see it through, and leave the call. */
static cairn_status finish_direct(cairn_process *p, node *n, cairn_message *message)
{
    runtime *own = runtime_of(p);
    const pending_recv receive = own->pending_recv;
    channel *c = channel_of(p, n->from);

    own->pending_recv = (pending_recv){0};
    if (own->wanted != NULL) {
        own->wanted->placed = n->payload == own->wanted->data;
    }
    const cairn_status status = receive.landing == NULL ? await_payload(p, n, false) : CAIRN_OK;

    if (status == CAIRN_OK) {
        cairn_describe(n, message);
        cairn_consumed(p, c, n->stream, receive.from == CAIRN_ANY, n->lamport, n->vector);
        if (n->stream == 0) {
            flow_release(p, c, n->bytes);
        }
        if (receive.landing != NULL && n->transfer != NULL && !cairn_arrived(p, n)) {
            *receive.landing = n;
        } else {
            release(p, n);
        }
    }
    cairn_exit_call(p);
    return status;
}

/* The first message of a box has become direct in cairn_take. */
static cairn_status finish_first(cairn_process *p, node *n, cairn_message *message)
{
    return finish_direct(p, box_pop(&runtime_of(p)->channels, channel_of(p, n->from), n->stream), message);
}

cairn_status cairn_await_landing(cairn_process *p, node *landing)
{
    cairn_enter(p);
    const cairn_status status = await_payload(p, landing, true);

    if (status == CAIRN_OK) {
        release(p, landing);
    }
    cairn_exit_call(p);
    return status;
}

/* A message does not fit. libcairnmpi asks so how long it is. */
static cairn_status say_truncated(cairn_process *p, const node *n, size_t capacity, const char *what)
{
    if (p->layer != NULL) {
        cairn_exit_call(p);
        return CAIRN_E_TRUNCATED;
    }
    return cairn_say(p, CAIRN_E_TRUNCATED, "%s: a message of %llu bytes from rank %u does not fit a buffer of %zu",
                     what, (unsigned long long)n->bytes, n->from, capacity);
}

static cairn_status receive(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                            cairn_message *message, const char *what, node **landing)
{
    runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, from, true, data, capacity, what);
    waiting w = cairn_waiting_for(from, stream);
    uint32_t looks = 0;

    if (status != CAIRN_OK) {
        return status;
    }
    const bool is_first = own->posted == NULL || stream != 0;
    channel *c = is_first && from != CAIRN_ANY && from != p->self ? channel_of(p, from) : NULL;

    own->pending_recv = (pending_recv){
        .open = is_first, .from = from, .stream = stream, .data = data, .capacity = capacity, .landing = landing};
    for (;;) {
        /* What a pause has brought into the buffer comes before what is next in the link. */
        if (c != NULL && own->pending_recv.got == NULL) {
            status = short_cut(p, c, stream, data, capacity, message);
            if (status != CAIRN_E_AGAIN) {
                break;
            }
        }
        if (own->pending_recv.got != NULL) {
            return finish_direct(p, own->pending_recv.got, message);
        }
        node *n = c == NULL || c->box[stream].first != NULL ? cairn_first_message(p, stream, from) : NULL;

        if (n != NULL) {
            status = cairn_take(p, stream, from == CAIRN_ANY, n, data, capacity, message);
            if (status == CAIRN_E_TRUNCATED) {
                own->pending_recv.open = false;
                return say_truncated(p, n, capacity, what);
            }
            if (status == CAIRN_OK) {
                break;
            }
            if (n->direct) {
                return finish_first(p, n, message);
            }
        }
        if (__builtin_expect(p->gone > 0, 0) && cairn_is_gone(p, from, stream)) {
            own->pending_recv.open = false;
            return cairn_say_gone(p, from, what);
        }
        if (from != CAIRN_ANY && w.rounds < own->spin_rounds && !p->is_active &&
            (w.rounds < ONLY_ROUNDS || ++looks % LOOKS_A_PAUSE != 0)) {
            if (w.rounds < ONLY_ROUNDS && w.rounds++ % CLOCK_ROUNDS == 0) {
                cairn_note_clock(p);
            }
            continue;
        }
        if (from != CAIRN_ANY && from != p->self && cairn_pause_shortly(p, &w, SHORT_PAUSES)) {
            continue;
        }
        /* Here, where it is known that nothing is there: a pause may bring the message, with held
         * ones behind it. */
        cairn_unblock_held(p, from, stream, &w);
        status = cairn_pause(p, &w);
        if (status != CAIRN_OK && own->pending_recv.got == NULL && cairn_first_message(p, stream, from) == NULL) {
            own->pending_recv.open = false;
            return cairn_complain(p, status, from, what);
        }
    }
    own->pending_recv.open = false;
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_receive_stream(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                                  cairn_message *message, const char *what)
{
    return receive(p, stream, from, data, capacity, message, what, NULL);
}

cairn_status cairn_recv(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message)
{
    return receive(p, 0, from, data, capacity, message, "cairn_recv", NULL);
}

cairn_status cairn_recv_begin(cairn_process *p, uint32_t from, void *data, size_t capacity, node **landing)
{
    return receive(p, 0, from, data, capacity, NULL, "cairn_recv", landing);
}

cairn_status cairn_recv_wanted(cairn_process *p, uint32_t from, cairn_wanted *wanted, void *data, size_t capacity,
                               cairn_message *message)
{
    cairn_status status;

    runtime_of(p)->wanted = wanted;
    status = receive(p, 0, from, data, capacity, message, "cairn_recv", NULL);
    runtime_of(p)->wanted = NULL;
    return status;
}

/* With the gate held, which this gives up. */
static cairn_status try_receive(cairn_process *p, uint32_t from, bool drives, void *data, size_t capacity,
                                cairn_message *message)
{
    runtime *own = runtime_of(p);
    node *n = cairn_first_message(p, 0, from);

    if (n == NULL && drives) {
        own->pending_recv = (pending_recv){.open = own->posted == NULL, .looks = true, .from = from};
        cairn_drive(p);
        own->pending_recv.open = false;
        n = cairn_first_message(p, 0, from);
    }
    if (n == NULL && p->fatal == CAIRN_OK && cairn_is_gone(p, from, 0)) {
        return cairn_say_gone(p, from, "cairn_try_recv");
    }
    if (n == NULL) {
        cairn_exit_call(p);
        return p->fatal != CAIRN_OK ? p->fatal : CAIRN_E_AGAIN;
    }
    const cairn_status status = cairn_take(p, 0, from == CAIRN_ANY, n, data, capacity, message);

    if (status == CAIRN_E_TRUNCATED) {
        return say_truncated(p, n, capacity, "cairn_try_recv");
    }
    if (status != CAIRN_OK && n->direct) {
        own->pending_recv = (pending_recv){.from = from};
        return finish_first(p, n, message);
    }
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_try_recv(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message)
{
    const cairn_status status = cairn_enter_call(p, from, true, data, capacity, "cairn_try_recv");

    return status != CAIRN_OK ? status : try_receive(p, from, true, data, capacity, message);
}

cairn_status cairn_try_recv_likely(cairn_process *p, uint32_t likely, bool drives, void *data, size_t capacity,
                                   cairn_message *message)
{
    const runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, likely, true, data, capacity, "cairn_try_recv");

    if (status != CAIRN_OK) {
        return status;
    }
    if (likely != CAIRN_ANY && likely != p->self && TAILQ_EMPTY(&own->channels.ready) && !cairn_is_due(p)) {
        status = short_cut(p, channel_of(p, likely), 0, data, capacity, message);
        if (status != CAIRN_E_AGAIN) {
            cairn_exit_call(p);
            return status;
        }
    }
    return try_receive(p, CAIRN_ANY, drives || p->is_active || cairn_is_due(p), data, capacity, message);
}

static cairn_status probe(cairn_process *p, uint32_t from, cairn_message *message, bool wait, const char *what)
{
    cairn_status status = cairn_enter_call(p, from, true, message, 1, what);
    waiting w = cairn_waiting_for(from, 0);
    node *n;

    if (status != CAIRN_OK) {
        return status;
    }
    n = cairn_first_message(p, 0, from);
    while (n == NULL) {
        status = cairn_pause(p, &w);
        n = cairn_first_message(p, 0, from);
        if (n == NULL && status != CAIRN_OK) {
            return cairn_complain(p, status, from, what);
        }
        if (n == NULL && cairn_is_gone(p, from, 0)) {
            return cairn_say_gone(p, from, what);
        }
        if (n == NULL && !wait) {
            cairn_exit_call(p);
            return CAIRN_E_AGAIN;
        }
        if (n == NULL) {
            cairn_unblock_held(p, from, 0, &w);
        }
    }
    cairn_describe(n, message);
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_probe(cairn_process *p, uint32_t from, cairn_message *message)
{
    return probe(p, from, message, true, "cairn_probe");
}

cairn_status cairn_try_probe(cairn_process *p, uint32_t from, cairn_message *message)
{
    return probe(p, from, message, false, "cairn_try_probe");
}

/* A job that is being stopped has no result that could depend on further messages. */
static bool has_ended(const cairn_process *p, const channel *c)
{
    return p->stopped || cairn_is_gone(p, c->peer, 0) ||
           ((c->last.is_known || c->peer == p->self) && c->box[0].first == NULL && c->held.first == NULL);
}

cairn_status cairn_await_last(cairn_process *p, uint32_t from)
{
    waiting w = {.by = BLOCKED_BY_END, .outlasts_stop = true};

    cairn_enter(p);
    channel *c = channel_of(p, from);
    cairn_status status = p->fatal;

    cairn_last_request(p, c);
    while (status == CAIRN_OK && !has_ended(p, c)) {
        if (cairn_has_message(p)) {
            cairn_exit_call(p);
            return CAIRN_E_AGAIN;
        }
        cairn_unblock_held(p, CAIRN_ANY, 0, &w);
        status = cairn_pause(p, &w);
    }
    if (status != CAIRN_OK) {
        return cairn_complain(p, status, from, "a receive is still posted");
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}
