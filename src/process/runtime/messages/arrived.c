/* Messages that have arrived: which one is next, and taking it out of its channel. */
#include "process/runtime/messages/transmit.h"
#include "process/runtime/tracing.h"

#include <string.h>

/* A receive from anybody may be waiting for somebody else's message. */
#define HELD_ANY_SECONDS 0.005

/* Apart from what follows: there a job that is not traced pays for one test. */
static __attribute__((noinline)) void note_consumed(cairn_process *p, uint32_t from, uint32_t stream, bool any)
{
    /* An MPI program says only later what it wanted. */
    cairn_note_receive(p, from, any && p->layer == NULL ? TRACE_STREAM_ANY : stream,
                       runtime_of(p)->channels[from].consumed[stream]);
}

void cairn_consumed(cairn_process *p, uint32_t from, uint32_t stream, bool any, uint64_t lamport,
                    const uint64_t *vector)
{
    runtime *own = runtime_of(p);

    p->lamport = cairn_lamport_receive(p->lamport, lamport);
    if (p->vector != NULL && vector != NULL) {
        cairn_vector_receive(p->vector, vector, p->count, p->self);
    }
    own->channels[from].consumed[stream]++;
    p->activity++;
    if (cairn_is_traced(p)) {
        note_consumed(p, from, stream, any);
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

/* The next message of a channel, or of the next channel in turn, whole or not. */
static node *pop_next(cairn_process *p, uint32_t from)
{
    runtime *own = runtime_of(p);

    if (from != CAIRN_ANY) {
        return cairn_queue_pop(&own->channels[from].box[0]);
    }
    for (uint32_t i = 0; i < p->count; i++) {
        uint32_t at = (own->turn + i) % p->count;

        if (own->channels[at].box[0].first != NULL) {
            own->turn = (at + 1) % p->count;
            return cairn_queue_pop(&own->channels[at].box[0]);
        }
    }
    return NULL;
}

void cairn_assign_posted(cairn_process *p)
{
    runtime *own = runtime_of(p);

    for (cairn_request *r = own->posted; r != NULL; r = r->next) {
        if (r->got == NULL) {
            r->got = pop_next(p, r->peer);
        }
    }
}

node *cairn_first_message(cairn_process *p, uint32_t stream, uint32_t from)
{
    runtime *own = runtime_of(p);

    if (__builtin_expect(own->posted != NULL && stream == 0, 0)) {
        cairn_assign_posted(p);
    }
    if (from != CAIRN_ANY) {
        node *n = own->channels[from].box[stream].first;

        return n != NULL && is_there(n) ? n : NULL;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        uint32_t at = (own->turn + i) % p->count;
        node *n = own->channels[at].box[stream].first;

        if (n != NULL && is_there(n)) {
            return n;
        }
    }
    return NULL;
}

cairn_status cairn_take(cairn_process *p, uint32_t stream, bool any, node *n, void *data, size_t capacity,
                        cairn_message *message)
{
    runtime *own = runtime_of(p);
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
    (void)cairn_queue_pop(&own->channels[n->from].box[stream]);
    own->turn = (n->from + 1) % p->count;
    cairn_consumed(p, n->from, stream, any, n->lamport, n->vector);
    if (stream == 0) {
        flow_release(p, n->from, n->bytes);
    }
    if (n->bytes != 0 && !n->direct && !left) {
        memcpy(data, n->payload, (size_t)n->bytes);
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
        (void)cairn_queue_pop(&own->channels[n->from].box[0]);
        own->turn = (n->from + 1) % p->count;
        cairn_consumed(p, n->from, 0, true, n->lamport, n->vector);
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
    runtime *own = runtime_of(p);
    uint32_t first = from == CAIRN_ANY ? 0 : from;
    uint32_t last = from == CAIRN_ANY ? p->count : from + 1;

    for (uint32_t i = first; i < last; i++) {
        for (const node *n = own->channels[i].held.first; n != NULL; n = n->next) {
            if (n->stream == stream) {
                return true;
            }
        }
    }
    return false;
}

void cairn_unblock_held(cairn_process *p, uint32_t from, uint32_t stream, const waiting *w)
{
    if (!p->is_active || !holds(p, from, stream)) {
        return;
    }
    if (from != CAIRN_ANY || (w->since > 0.0 && cairn_monotonic() - w->since > HELD_ANY_SECONDS)) {
        p->hooks->waits_for_held(p);
    }
}
