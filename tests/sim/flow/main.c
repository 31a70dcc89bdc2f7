/* Flow control (src/protocols/flow) under random MPI programs (world.c) on 3 to 70 ranks.
 *
 *   delivery    each payload arrives once, behind its envelope
 *   memory      a receiver buffers no more than a sender's window and two messages; in a program
 *               that needs no buffering, no window exceeds its maximum, nor all their budget
 *   liveness    every program ends that would with unlimited buffering, and only one that waits
 *               outside MPI needs the timeout for that
 *   growth      a window is in a logarithmic number of cycles
 *   credit      in the end, a sender owes what its receiver has not returned, which is little
 *   invariant   of the core */
#include "../agenda.h"
#include "../seeds.h"
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { LATENCY_MAX = 2000, CYCLES_MAX = 14, TIMEOUT_SECONDS = 30 };

typedef struct totals {
    uint64_t messages, deferred, frames, cycles, censuses;
} totals;

typedef struct event {
    enum { STEP, FRAME, MESSAGE, ENVELOPE, PAYLOAD } kind;
    uint32_t from, to;
    message *message;
    fc_frame frame;
} event;

typedef struct pair {
    fc_peer peer;
    uint64_t arrives_at;  /* the latest event to that rank */
    uint64_t buffered[2]; /* from that rank */
    uint32_t cycles[2];
} pair;

typedef struct rank {
    fc_core core;
    fc_held tokens[RANKS_MAX];
    pair pairs[RANKS_MAX];
    uint64_t activity;
    uint32_t at;                  /* its call; call_count: it waits in MPI_Finalize */
    uint64_t called_at, steps_at; /* a STEP at another time is void */
    event *unread;
    size_t unread_count, unread_capacity;
} rank;

static world w;
static rank ranks[RANKS_MAX];
static agenda events;
static uint64_t now, progress_at, in_flight;
static uint32_t running;
static chance random_numbers;
static totals *seen;
static seeds_outcome *outcome;
static FILE *trace;

static void require(bool holds, const char *property, const rank *r, const char *what)
{
    if (!holds && outcome->broken == NULL) {
        outcome->broken = property;
        (void)snprintf(outcome->detail, sizeof outcome->detail, "rank %u: %s", r->core.self, what);
    }
}

/* ---------------------------------------------------------------- the driver */

static void transmit(event e)
{
    pair *p = &ranks[e.from].pairs[e.to];
    const uint64_t at = now + chance_below(&random_numbers, LATENCY_MAX);

    p->arrives_at = at > p->arrives_at ? at : p->arrives_at;
    agenda_plan(&events, p->arrives_at, &e);
    in_flight++;
}

static fc_peer *peer_of(void *context, uint32_t other)
{
    return &((rank *)context)->pairs[other].peer;
}

static void send_frame(void *context, uint32_t to, const fc_frame *frame)
{
    seen->frames++;
    seen->censuses += frame->kind == FC_ALL_WAIT && to == 1;
    transmit((event){.kind = FRAME, .from = ((rank *)context)->core.self, .to = to, .frame = *frame});
}

static void send_payload(void *context, fc_send *send, bool is_fetched)
{
    message *m = &w.messages[send->sequence];

    require(is_fetched || !send->is_oversize || w.needs_buffering, "memory", context, "sends an oversize message");
    m->is_sent = true;
    transmit((event){.kind = PAYLOAD, .from = m->from, .to = m->to, .message = m});
}

static void begin_send(rank *r, message *m)
{
    fc_peer *peer = peer_of(r, m->to);
    const bool is_oversize = m->bytes >= w.oversize && m->bytes > peer->needed_bytes;

    r->activity++;
    seen->messages++;
    m->is_sent = !is_oversize && !fc_is_full(fc_window_of(peer, m->bytes));
    transmit((event){.kind = m->is_sent ? MESSAGE : ENVELOPE, .from = m->from, .to = m->to, .message = m});
    if (m->is_sent) {
        fc_charge(peer, m->bytes);
    } else {
        seen->deferred++;
        m->send = (fc_send){
            .sequence = (uint64_t)(m - w.messages), .bytes = m->bytes, .to = m->to, .is_oversize = is_oversize};
        fc_defer(&r->core, peer, &m->send);
    }
}

static void release(rank *r, const message *m)
{
    if (fc_release(peer_of(r, m->from), m->bytes)) {
        fc_return_credit(&r->core, m->from, m->bytes);
    }
}

static void take_payload(rank *r, message *m)
{
    const bool is_long = m->bytes > FC_SHORT_BYTES;
    const uint64_t limit = (uint64_t)ranks[m->from].pairs[m->to].peer.windows[is_long].limit;
    uint64_t *buffered = &r->pairs[m->from].buffered[is_long];

    require(m->has_envelope && !m->has_payload, "delivery", r, "gets a payload twice, or without its envelope");
    m->has_payload = true;
    if (m->is_fetched) {
        return;
    }
    *buffered += m->bytes + FC_OVERHEAD;
    require(w.has_files || *buffered <= limit + 2 * (w.longest + FC_OVERHEAD), "memory", r, "buffers too much");
    require(w.needs_buffering || limit <= FC_WINDOW_MAX, "memory", r, "has a sender whose window is too large");
    if (chance_one_in(&random_numbers, 2)) { /* the front takes it, and has no receive for it */
        release(r, m);
        fc_retain(peer_of(r, m->from), m->bytes);
    }
}

static void take_frame(rank *r, const event *e)
{
    const message *m = &w.messages[e->frame.kind == FC_CYCLE ? e->frame.number : 0];

    if (e->frame.kind == FC_CYCLE && !m->is_sent) {
        seen->cycles++;
        require(++r->pairs[m->to].cycles[m->bytes > FC_SHORT_BYTES] <= CYCLES_MAX || m->send.is_oversize, "growth", r,
                "is in too many cycles");
        r->pairs[m->to].cycles[1] -= m->send.is_oversize;
    }
    fc_take_frame(&r->core, e->from, &e->frame);
}

static void take(rank *r, const event *e)
{
    fc_peer *peer = peer_of(r, e->from);
    message *m = e->message;
    const char *broken = NULL;

    in_flight--;
    if (trace != NULL) {
        (void)fprintf(trace, "%" PRIu64 ": %u takes event %d of %u: frame %" PRIu64 ", number %" PRIu64 "\n", now,
                      e->to, e->kind, e->from, e->frame.kind, m != NULL ? (uint64_t)(m - w.messages) : e->frame.number);
    }
    if (m == NULL) {
        take_frame(r, e);
    } else if (e->kind == ENVELOPE) {
        m->has_envelope = true;
        m->awaited.sequence = m->send.sequence;
        fc_await(peer, &m->awaited);
    } else {
        require(e->kind == MESSAGE || fc_take_awaited(peer, m->send.sequence) == &m->awaited, "delivery", r,
                "has not awaited a payload");
        m->has_envelope |= e->kind == MESSAGE;
        take_payload(r, m);
    }
    const bool holds = fc_check(peer, &broken);

    require(holds, "invariant", r, broken);
}

/* ---------------------------------------------------------------- programs */

static double seconds(void)
{
    return 1.0 + (double)now / SECOND;
}

static void waits(rank *r, fc_wait how, uint32_t awaited)
{
    if (fc_needs_time(&r->core)) {
        fc_waits(&r->core, how, awaited, seconds());
    }
}

static bool receive(rank *r, message *m, call_kind kind)
{
    if (m->has_payload) {
        r->activity++;
        r->pairs[m->from].buffered[m->bytes > FC_SHORT_BYTES] -= m->is_fetched ? 0 : m->bytes + FC_OVERHEAD;
        release(r, m);
    } else if (!m->has_envelope) {
        waits(r, kind == POLL ? FC_POLLS : FC_RECEIVES, kind == RECEIVE_ANY ? UINT32_MAX : m->from);
    } else if (!m->is_fetched) {
        m->is_fetched = true;
        fc_fetch(&r->core, m->from, m->send.sequence, false);
    }
    return m->has_payload;
}

/* Returns whether the call is complete. */
static bool advance(rank *r, const call *c)
{
    switch (c->kind) {
    case BEGIN_SEND:
        begin_send(r, c->message);
        return true;
    case END_SEND:
        if (!c->message->is_sent) {
            fc_send_waits(&r->core, &c->message->send, seconds(), w.has_files ? TIMEOUT_SECONDS : 1e9);
        }
        return c->message->is_sent;
    case COMPUTE_AND_POLL:
        waits(r, FC_POLLS, c->message->from);
        return now >= r->called_at + c->duration;
    case COMPUTE:
        progress_at = now;
        return now >= r->called_at + c->duration;
    case AWAIT_FILE:
        return c->message->is_sent;
    default:
        return receive(r, c->message, c->kind);
    }
}

static void find_call(rank *r, uint32_t from)
{
    for (r->at = from; r->at < w.call_count && w.calls[r->at].rank != r->core.self; r->at++) {
    }
    running -= r->at == w.call_count;
    r->called_at = progress_at = now;
}

static bool takes_frames(const rank *r)
{
    return w.has_threads || r->at == w.call_count ||
           (w.calls[r->at].kind != COMPUTE && w.calls[r->at].kind != AWAIT_FILE);
}

static void step(rank *r)
{
    for (;; find_call(r, r->at + 1)) {
        if (takes_frames(r)) {
            for (size_t i = 0; i < r->unread_count; i++) {
                take(r, &r->unread[i]);
            }
            r->unread_count = 0;
        }
        if (r->at == w.call_count) {
            waits(r, FC_RECEIVES, UINT32_MAX);
            break;
        }
        if (!advance(r, &w.calls[r->at])) {
            break;
        }
    }
    const uint64_t pause = 2000 + (now - r->called_at) / 2;

    if (r->steps_at <= now || r->steps_at > now + pause) {
        r->steps_at = now + (pause < SECOND / 4 ? pause : SECOND / 4);
        agenda_plan(&events, r->steps_at, &(event){.kind = STEP, .to = r->core.self});
    }
}

/* ---------------------------------------------------------------- a seed */

static void open_rank(uint32_t self)
{
    static const fc_driver driver = {.peer = peer_of, .send_frame = send_frame, .send_payload = send_payload};
    rank *r = &ranks[self];

    r->core = (fc_core){
        .driver = &driver, .context = r, .self = self, .count = w.count, .activity = &r->activity, .tokens = r->tokens};
    r->activity = r->steps_at = r->unread_count = 0;
    memset(r->pairs, 0, w.count * sizeof *r->pairs);
    fc_begin(&r->core);
    for (uint32_t i = 0; i < w.count; i++) {
        fc_peer_open(&r->core, peer_of(r, i));
    }
    find_call(r, 0);
    agenda_plan(&events, 0, &(event){.kind = STEP, .to = self});
}

static void check_credit(rank *r)
{
    for (uint32_t k = 0; k < 2; k++) {
        int64_t growth = 0;

        for (uint32_t i = 0; i < w.count; i++) {
            const fc_window *own = &peer_of(r, i)->windows[k];
            const fc_window *senders = &peer_of(&ranks[i], r->core.self)->windows[k];

            growth += own->size - r->core.first_window;
            require(w.has_files || senders->owed == own->credit, "credit", r, "has lost credit");
            require(own->credit <= senders->limit / 4, "credit", r, "keeps credit");
            require(senders->limit >= own->size, "credit", r, "has granted a window that is not used");
        }
        require(growth <= FC_ALL_WINDOWS, "memory", r, "has granted too much");
    }
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    random_numbers = chance_begin(seed);
    outcome = result;
    seen = one;
    trace = to;
    world_draw(&w, &random_numbers);
    (void)snprintf(result->world, sizeof result->world, "%u ranks, %s", w.count,
                   w.needs_buffering ? "relying on buffering" : "a flood");
    events = (agenda){.item_bytes = sizeof(event)};
    now = in_flight = 0;
    running = w.count;
    for (uint32_t i = 0; i < w.count; i++) {
        open_rank(i);
    }
    /* A rank has to poll for a second per 4 MiB of a window. */
    const uint64_t stall_max =
        (uint64_t)SECOND * (w.has_polls ? 2000U : 5U + (w.has_files ? 2U * TIMEOUT_SECONDS : 0U));

    while ((running > 0 || in_flight > 0) && result->broken == NULL) {
        event e;

        now = agenda_take(&events, &e);
        rank *r = &ranks[e.to];

        if (e.kind != STEP) {
            r->unread = sim_grow(r->unread, &r->unread_capacity, r->unread_count + 1, sizeof e);
            r->unread[r->unread_count++] = e;
        }
        if (e.kind != STEP || r->steps_at == now) {
            step(r);
        }
        require(now - progress_at < stall_max, "liveness", r, "waits, like all others");
    }
    for (uint32_t i = 0; i < w.count; i++) {
        check_credit(&ranks[i]);
    }
    agenda_free(&events);
    result->digest = now * 31 + seen->frames;
}

static void add(void *sum, const void *one)
{
    for (size_t i = 0; i < sizeof(totals) / sizeof(uint64_t); i++) {
        ((uint64_t *)sum)[i] += ((const uint64_t *)one)[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " messages, %" PRIu64 " deferred; %" PRIu64 " frames, %" PRIu64 " cycles, %" PRIu64
           " times all waited\n",
           t->messages, t->deferred, t->frames, t->cycles, t->censuses);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_flow", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
