/* Channels: receiving and probing. */
#include "process/runtime/messages/transmit.h"
#include "process/runtime/tracing.h"

#include <string.h>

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
    if (e->bytes != 0) {
        memcpy(data, frame->payload, (size_t)e->bytes);
    }
    return true;
}

bool cairn_short_cut(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                     cairn_message *message)
{
    runtime *own = runtime_of(p);
    channel *c = &own->channels[from];
    const cairn_envelope *e;
    cairn_frame frame;

    if (p->is_active || c->box[stream].first != NULL || (own->posted != NULL && stream == 0) ||
        !cairn_link_poll(p->link, from, &frame)) {
        return false;
    }
    e = frame.envelope;
    if (own->wanted != NULL && ((e->tag ^ own->wanted->tag) & own->wanted->mask) == 0 &&
        e->bytes <= own->wanted->capacity) {
        data = own->wanted->data;
        capacity = own->wanted->capacity;
    }
    if (e->kind != (stream == 0 ? CAIRN_KIND_DATA : CAIRN_KIND_COLLECTIVE) || e->bytes > capacity ||
        e->magic != CAIRN_MAGIC || e->incarnation != p->incarnation || e->sequence != c->arrived[stream] + 1 ||
        !copy_out(p, &frame, data)) {
        cairn_dispatch(p, &frame);
        return false;
    }
    if (own->wanted != NULL) {
        own->wanted->placed = data == own->wanted->data;
    }
    c->arrived[stream]++;
    cairn_consumed(p, from, stream, false, e->lamport, frame.vector);
    if (stream == 0) {
        flow_release(p, from, e->bytes);
    }
    if (message != NULL) {
        message->from = from;
        message->tag = e->tag;
        message->bytes = e->bytes;
        message->lamport = e->lamport;
        message->sequence = e->sequence;
    }
    cairn_link_consume(p->link, &frame);
    return true;
}

/* A long message is going straight into the waiting receive's buffer: see it through. */
static cairn_status finish_direct(cairn_process *p, uint32_t stream, cairn_message *message)
{
    runtime *own = runtime_of(p);
    node *n = own->pending_recv.got;
    bool any = own->pending_recv.from == CAIRN_ANY;
    cairn_status status = CAIRN_OK;
    waiting w = {0};

    own->pending_recv = (pending_recv){0};
    for (uint32_t i = 0; i < TRANSFER_SPINS && !cairn_arrived(p, n); i++) {
    }
    while (n->transfer != NULL && status == CAIRN_OK) {
        status = cairn_pause(p, &w);
        if (status == CAIRN_E_STOPPED) {
            status = CAIRN_OK;
        }
    }
    if (status != CAIRN_OK) {
        p->fatal = status;
        return cairn_say(p, status, "message of %llu bytes from process %u: the rest did not come within %.3g s",
                         (unsigned long long)n->bytes, n->from, p->deadline);
    }
    cairn_describe(n, message);
    own->turn = (n->from + 1) % p->count;
    cairn_consumed(p, n->from, stream, any, n->lamport, n->vector);
    if (stream == 0) {
        flow_release(p, n->from, n->bytes);
    }
    release(p, n);
    cairn_exit_call(p);
    return CAIRN_OK;
}

/* A message does not fit. libcairnmpi asks so how long it is. */
static cairn_status say_truncated(cairn_process *p, const node *n, size_t capacity, const char *what)
{
    if (p->layer != NULL) {
        cairn_exit_call(p);
        return CAIRN_E_TRUNCATED;
    }
    return cairn_say(p, CAIRN_E_TRUNCATED, "%s: a message of %llu bytes from process %u does not fit a buffer of %zu",
                     what, (unsigned long long)n->bytes, n->from, capacity);
}

cairn_status cairn_receive_stream(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                                  cairn_message *message, const char *what)
{
    runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, from, true, data, capacity, what);
    waiting w = cairn_waiting_for(from, stream);
    uint32_t looks = 0;

    if (status != CAIRN_OK) {
        return status;
    }
    own->pending_recv = (pending_recv){
        .open = own->posted == NULL || stream != 0, .from = from, .stream = stream, .data = data, .capacity = capacity};
    for (;;) {
        node *n = NULL;

        /* What a pause has brought into the buffer comes before what is next in the link. */
        if (own->pending_recv.got == NULL && from != CAIRN_ANY && from != p->self &&
            cairn_short_cut(p, stream, from, data, capacity, message)) {
            break;
        }
        if (own->pending_recv.got != NULL) {
            return finish_direct(p, stream, message);
        }
        n = cairn_first_message(p, stream, from);
        if (n != NULL) {
            status = cairn_take(p, stream, from == CAIRN_ANY, n, data, capacity, message);
            if (status == CAIRN_E_TRUNCATED) {
                own->pending_recv.open = false;
                return say_truncated(p, n, capacity, what);
            }
            if (status == CAIRN_OK) {
                break;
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
    return CAIRN_OK;
}

cairn_status cairn_recv(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message)
{
    return cairn_receive_stream(p, 0, from, data, capacity, message, "cairn_recv");
}

cairn_status cairn_recv_wanted(cairn_process *p, uint32_t from, cairn_wanted *wanted, void *data, size_t capacity,
                               cairn_message *message)
{
    cairn_status status;

    runtime_of(p)->wanted = wanted;
    status = cairn_receive_stream(p, 0, from, data, capacity, message, "cairn_recv");
    runtime_of(p)->wanted = NULL;
    return status;
}

cairn_status cairn_try_recv(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_message *message)
{
    runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, from, true, data, capacity, "cairn_try_recv");
    node *n;

    if (status != CAIRN_OK) {
        return status;
    }
    n = cairn_first_message(p, 0, from);
    if (n == NULL) {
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
    status = cairn_take(p, 0, from == CAIRN_ANY, n, data, capacity, message);
    if (status == CAIRN_E_TRUNCATED) {
        return say_truncated(p, n, capacity, "cairn_try_recv");
    }
    cairn_exit_call(p);
    return status;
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
