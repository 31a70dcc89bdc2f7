/* Channels: messages in memory, what waits in which channel, and what happens to all of them at
 * once. */
#include "process/runtime/runtime_parts.h"

#include "base/parse.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define POOLED_BYTES 512   /* payload and vector of a node from the pool */
#define SPINS        20000 /* rounds of a wait before it yields          */
#define SPINS_SHARED 2     /* the same with more processes than cores    */

/* ---------------------------------------------------------------- nodes and queues */

node *cairn_node_new(cairn_process *p, const cairn_envelope *e, const uint64_t *vector, uint32_t from,
                     const void *payload, char *direct)
{
    runtime *own = runtime_of(p);
    size_t payload_bytes = direct != NULL ? 0 : ((size_t)e->bytes + 7) / 8 * 8;
    size_t vector_bytes = vector != NULL ? p->count * sizeof *vector : 0;
    bool pooled = payload_bytes + vector_bytes <= POOLED_BYTES && (e->flags & CAIRN_FLAG_DEFERRED) == 0;
    node *n = pooled ? own->free_nodes : NULL;

    if (n != NULL) {
        own->free_nodes = n->next;
    } else {
        n = malloc(sizeof *n + (pooled ? POOLED_BYTES : payload_bytes + vector_bytes));
        if (n == NULL) {
            return NULL;
        }
    }
    n->next = NULL;
    n->references = 1;
    n->from = from;
    n->tag = e->tag;
    n->stream = 0;
    n->bytes = e->bytes;
    n->lamport = e->lamport;
    n->sequence = e->sequence;
    n->transfer = NULL;
    n->pooled = pooled;
    n->apart = false;
    n->deferred = false;
    n->direct = direct != NULL;
    n->payload = direct != NULL ? direct : (char *)(n + 1);
    n->vector = NULL;
    if (vector_bytes != 0) {
        n->vector = (uint64_t *)(void *)((char *)(n + 1) + payload_bytes);
        memcpy(n->vector, vector, vector_bytes);
    }
    if (payload != NULL && e->bytes != 0) {
        memcpy(n->payload, payload, (size_t)e->bytes);
    }
    return n;
}

node *cairn_node_in_flight(cairn_process *p, const cairn_in_flight *m)
{
    cairn_envelope e = {.lamport = m->lamport, .sequence = m->sequence, .bytes = m->bytes, .tag = m->tag};
    node *n = cairn_node_new(p, &e, p->vector != NULL ? m->vector : NULL, m->from, m->payload, NULL);

    if (n != NULL) {
        n->stream = m->stream;
    }
    return n;
}

void cairn_node_release(cairn_process *p, node *n)
{
    release(p, n);
}

/* ---------------------------------------------------------------- snapshots */

void cairn_channels_get_counts(const cairn_process *p, uint64_t *sent, uint64_t *consumed)
{
    const channel *channels = runtime_of(p)->channels;

    for (uint32_t i = 0; i < p->count; i++) {
        memcpy(sent + (size_t)i * CAIRN_STREAMS, channels[i].sent, sizeof channels[i].sent);
        memcpy(consumed + (size_t)i * CAIRN_STREAMS, channels[i].consumed, sizeof channels[i].consumed);
    }
}

void cairn_channels_set_counts(cairn_process *p, const uint64_t *sent, const uint64_t *consumed)
{
    channel *channels = runtime_of(p)->channels;

    for (uint32_t i = 0; i < p->count; i++) {
        memcpy(channels[i].sent, sent + (size_t)i * CAIRN_STREAMS, sizeof channels[i].sent);
        memcpy(channels[i].consumed, consumed + (size_t)i * CAIRN_STREAMS, sizeof channels[i].consumed);
        memcpy(channels[i].arrived, channels[i].consumed, sizeof channels[i].arrived);
    }
}

void cairn_channels_put_back(cairn_process *p, node *n)
{
    channel *c = &runtime_of(p)->channels[n->from];

    c->arrived[n->stream]++;
    cairn_queue_push(&c->box[n->stream], n);
}

void cairn_channels_visit(cairn_process *p, void (*visit)(cairn_process *p, node *n))
{
    const runtime *own = runtime_of(p);

    cairn_flow_cut(p);
    for (const cairn_request *r = own->posted; r != NULL; r = r->next) {
        if (r->got != NULL) {
            visit(p, r->got);
        }
    }
    for (uint32_t i = 0; i < p->count; i++) {
        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            for (node *n = own->channels[i].box[s].first; n != NULL; n = n->next) {
                visit(p, n);
            }
        }
    }
}

void cairn_channels_release_held(cairn_process *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        channel *c = &runtime_of(p)->channels[i];
        node *n;

        while ((n = cairn_queue_pop(&c->held)) != NULL) {
            cairn_queue_push(&c->box[n->stream], n);
        }
    }
}

static void empty(cairn_process *p, queue *q)
{
    node *n;

    while ((n = cairn_queue_pop(q)) != NULL) {
        cairn_node_release(p, n);
    }
}

void cairn_channels_empty(cairn_process *p)
{
    cairn_flow_reset(p);
    for (uint32_t i = 0; i < p->count; i++) {
        channel *c = &runtime_of(p)->channels[i];

        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            empty(p, &c->box[s]);
        }
        empty(p, &c->held);
    }
}

uint64_t cairn_channels_balance(const cairn_process *p)
{
    const runtime *own = runtime_of(p);
    uint64_t balance = own->incoming_count; /* these have arrived without their payloads */

    for (uint32_t i = 0; i < p->count; i++) {
        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            balance += own->channels[i].sent[s] - own->channels[i].arrived[s];
        }
    }
    return balance;
}

void cairn_channels_drop_arrived(cairn_process *p)
{
    for (cairn_request *r = runtime_of(p)->posted; r != NULL; r = r->next) {
        if (r->got != NULL) {
            cairn_node_release(p, r->got);
            r->got = NULL;
        }
    }
    cairn_channels_empty(p);
}

/* ---------------------------------------------------------------- lost processes */

void cairn_channels_forget_incoming(cairn_process *p, uint32_t from)
{
    runtime *own = runtime_of(p);
    size_t kept = 0;

    for (size_t i = 0; i < own->incoming_count; i++) {
        if (own->incoming[i]->from != from) {
            own->incoming[kept++] = own->incoming[i];
        }
    }
    own->incoming_count = kept;
}

/* From the first payload on that will never be whole nothing of this queue can be delivered. MPI
 * may still write to such a payload: its memory is given up. */
static void cut_off(cairn_process *p, queue *q)
{
    node **at = &q->first;

    while (*at != NULL && (*at)->transfer == NULL) {
        at = &(*at)->next;
    }
    for (node *n = *at; n != NULL;) {
        node *next = n->next;

        if (n->transfer == NULL) {
            cairn_node_release(p, n);
        }
        n = next;
    }
    *at = NULL;
    q->end = at;
}

void cairn_channel_end(cairn_process *p, uint32_t who)
{
    runtime *own = runtime_of(p);
    channel *c = &own->channels[who];

    c->gone = true;
    p->gone++;
    for (cairn_request *r = own->posted; r != NULL; r = r->next) {
        if (r->got != NULL && r->got->from == who && r->got->transfer != NULL) {
            r->got = NULL;
        }
    }
    for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
        cut_off(p, &c->box[s]);
    }
    cairn_channels_forget_incoming(p, who);
}

bool cairn_is_gone(const cairn_process *p, uint32_t from, uint32_t stream)
{
    if (p->gone == 0) {
        return false;
    }
    if (stream != 0 || (from == CAIRN_ANY && p->gone == p->count - 1)) {
        return true;
    }
    return from != CAIRN_ANY && runtime_of(p)->channels[from].gone;
}

cairn_status cairn_say_gone(cairn_process *p, uint32_t peer, const char *what)
{
    const channel *channels = runtime_of(p)->channels;

    if (peer < p->count && channels[peer].gone) {
        return cairn_say(p, CAIRN_E_PEER, "%s: process %u is lost", what, peer);
    }
    for (peer = 0; !channels[peer].gone;) {
        peer++;
    }
    return cairn_say(p, CAIRN_E_PEER, "%s: process %u is lost%s", what, peer,
                     p->gone == p->count - 1 && p->gone > 1 ? ", and all others" : "");
}

/* ---------------------------------------------------------------- begin and end */

static bool has_own_core(const cairn_process *p)
{
    const int64_t here = cairn_leading_i64(getenv("OMPI_COMM_WORLD_LOCAL_SIZE"), p->count);

    return (here < p->count ? here : p->count) <= sysconf(_SC_NPROCESSORS_ONLN); /* spares sleep */
}

cairn_status cairn_channels_open(cairn_process *p, bool vectors)
{
    runtime *own = runtime_of(p);

    own->shares_cores = !has_own_core(p);
    own->spin_rounds = own->shares_cores ? SPINS_SHARED : SPINS;
    own->posted_end = &own->posted;
    own->channels = calloc(p->count, sizeof *own->channels);
    p->ranks = calloc(p->peers, sizeof *p->ranks);
    p->vector = vectors ? calloc(p->count, sizeof *p->vector) : NULL;
    if (own->channels == NULL || p->ranks == NULL || (vectors && p->vector == NULL) || !cairn_flow_open(p)) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < p->peers; i++) {
        p->ranks[i] = i;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        own->channels[i].held.end = &own->channels[i].held.first;
        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            own->channels[i].box[s].end = &own->channels[i].box[s].first;
        }
    }
    return CAIRN_OK;
}

void cairn_channels_free(cairn_process *p)
{
    runtime *own = runtime_of(p);

    cairn_channels_empty(p);
    while (own->free_nodes != NULL) {
        node *next = own->free_nodes->next;

        free(own->free_nodes);
        own->free_nodes = next;
    }
    while (own->free_requests != NULL) {
        cairn_request *next = own->free_requests->next;

        free(own->free_requests);
        own->free_requests = next;
    }
    free(own->channels);
    free(own->incoming);
    free(own->flow.windows);
    free(own->flow.tokens);
}
