/* Messages that have arrived: which one is next, and taking it out of its channel. */
#include "rank/runtime/messages/transmit.h"
#include "rank/runtime/tracing.h"

/* A receive from anybody may be waiting for somebody else's message. */
#define HELD_ANY_SECONDS 0.005

/* Apart from what follows: there a job that is not traced pays for one test. */
static __attribute__((noinline)) void note_consumed(cairn_process *p, const channel *c, uint32_t stream, bool any)
{
    /* An MPI program says only later what it wanted. */
    cairn_note_receive(p, c->peer, any && p->layer == NULL ? TRACE_STREAM_ANY : stream, c->consumed[stream]);
}

void cairn_consumed(cairn_process *p, channel *c, uint32_t stream, bool any, uint64_t lamport, const uint64_t *vector)
{
    p->lamport = cairn_lamport_receive(p->lamport, lamport);
    if (p->vector != NULL && vector != NULL) {
        cairn_vector_receive(p->vector, vector, p->count, p->self);
    }
    c->consumed[stream]++;
    p->activity++;
    if (cairn_is_traced(p)) {
        note_consumed(p, c, stream, any);
    }
}

void cairn_describe(const node *n, cairn_message *message)
{
    if (message != NULL) {
        message->from = n->from;
        message->tag = n->tag;
        message->bytes = n->bytes;
        message->lamport = n->lamport;
        message->sequence = n->sequence;
    }
}

node *cairn_first_message(cairn_process *p, uint32_t stream, uint32_t from)
{
    runtime *own = runtime_of(p);

    if (__builtin_expect(own->posted != NULL && stream == 0, 0)) {
        cairn_assign_posted(p);
    }
    if (from != CAIRN_ANY) {
        node *n = channel_of(p, from)->box[stream].first;

        return n != NULL && is_there(n) ? n : NULL;
    }
    for (const channel *c = TAILQ_FIRST(&own->channels.ready); c != NULL; c = TAILQ_NEXT(c, turn)) {
        if (is_there(c->box[0].first)) {
            return c->box[0].first;
        }
    }
    return NULL;
}

cairn_status cairn_take(cairn_process *p, uint32_t stream, bool any, node *n, void *data, size_t capacity,
                        cairn_message *message)
{
    runtime *own = runtime_of(p);
    channel *c = channel_of(p, n->from);
    const bool left = is_left(n);
    cairn_status status;

    cairn_describe(n, message);
    if (n->bytes > capacity || n->deferred) {
        return CAIRN_E_TRUNCATED;
    }
    if (left) {
        status = cairn_take_left(p, n, data);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    (void)box_pop(&own->channels, c, stream);
    cairn_consumed(p, c, stream, any, n->lamport, n->vector);
    if (stream == 0) {
        flow_release(p, c, n->bytes);
    }
    if (!n->direct && !left) {
        cairn_copy_payload(data, n->payload, (size_t)n->bytes);
    }
    release(p, n);
    return CAIRN_OK;
}

node *cairn_take_any(cairn_process *p)
{
    runtime *own = runtime_of(p);
    node *n = cairn_first_message(p, 0, CAIRN_ANY);

    if (n != NULL && n->transfer != NULL && !cairn_arrived(p, n)) {
        return NULL;
    }
    if (n != NULL) {
        (void)box_pop(&own->channels, channel_of(p, n->from), 0);
        cairn_consumed(p, channel_of(p, n->from), 0, true, n->lamport, n->vector);
    }
    return n;
}

bool cairn_has_message(cairn_process *p)
{
    return cairn_first_message(p, 0, CAIRN_ANY) != NULL;
}

/* Something is held that the job may be waiting for. */
static bool holds(const cairn_process *p, uint32_t from, uint32_t stream)
{
    const channel_table *table = &runtime_of(p)->channels;
    const channel *first = from == CAIRN_ANY ? table->used : channel_of(p, from);
    const channel *end = from == CAIRN_ANY ? first + table->count : first + 1;

    for (const channel *c = first; c < end; c++) {
        for (const node *n = c->held.first; n != NULL; n = n->next) {
            if (n->stream == stream) {
                return true;
            }
        }
    }
    return false;
}

void cairn_unblock_held(cairn_process *p, uint32_t from, uint32_t stream, const waiting *w)
{
    if (!p->is_active) {
        return;
    }
    const bool is_coming = from != CAIRN_ANY && channel_of(p, from)->box[stream].first != NULL;

    if (holds(p, from, stream)
            ? from != CAIRN_ANY || (w->since > 0.0 && cairn_monotonic() - w->since > HELD_ANY_SECONDS)
            : !is_coming && p->hooks->others_stand_still(p, from, w->since)) {
        p->hooks->waits_for_held(p);
    }
}
