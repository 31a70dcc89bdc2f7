/* A rank's program, and what src/transparent/remote does with the core. The driver here is freer
 * than that one: its steps come in any order, and it may notice a restore or a failure very
 * late. */
#include "world.h"

#include <string.h>

static image *image_of(uint32_t self)
{
    return &sim.ranks[self].image;
}

static bool is_idle(uint32_t self)
{
    return image_of(self)->pending.kind == PENDING_NONE && !image_of(self)->has_ended;
}

/* Sends continue while a program computes, but it receives nothing. */
static bool is_polling(uint32_t self)
{
    return is_idle(self) && sim.ranks[self].asleep == 0;
}

static uint32_t left_for(uint32_t self, uint32_t to)
{
    const way *w = &sim.ways[self][to];

    return w->base + w->pieces - image_of(self)->peers[to].sent;
}

/* ---------------------------------------------------------------- the endpoint */

static bool call_works(uint32_t self)
{
    image *m = image_of(self);

    m->has_failed = m->has_failed || m->endpoint != sim.ranks[self].endpoint;
    return !m->has_failed;
}

static bool open_endpoint(uint32_t self)
{
    image *m = image_of(self);

    if (m->endpoint == 0 && !m->has_failed) {
        if (m->own.generation >= m->own.limits.generations) {
            fail("retries", "opens an endpoint after too many failures, as", self, self);
        }
        m->endpoint = ++sim.endpoints;
        sim.ranks[self].endpoint = m->endpoint;
    }
    return call_works(self);
}

static void close_endpoint(uint32_t self, bool withdraws)
{
    image *m = image_of(self);

    TRACE("%u closes its endpoint, withdraws %d\n", self, withdraws);
    network_close(self);
    memset(m->arrivals, 0, sizeof m->arrivals);
    m->endpoint = 0;
    m->has_failed = false;
    for (uint32_t i = 0; i < sim.count; i++) {
        kept_closed(&m->own, &m->peers[i].pair, withdraws);
        m->peers[i].half_sent = NULL;
        m->peers[i].is_invited = false;
        m->peers[i].has_asked = false;
        m->peers[i].endpoint = 0;
    }
}

bool driver_review(uint32_t self, uint32_t unused)
{
    image *m = image_of(self);

    (void)unused;
    if (!is_idle(self) || (m->key == sim.key && !m->has_failed)) {
        return false;
    }
    m->is_given_up = m->key == sim.key;
    if (m->is_given_up) {
        kept_failed(&m->own, NULL);
    } else {
        m->own.generation = 0;
    }
    close_endpoint(self, m->is_given_up);
    for (uint32_t i = 0; i < sim.count && !m->is_given_up; i++) {
        m->peers[i].failures = 0;
    }
    m->key = sim.key;
    return true;
}

static bool is_usable(const image *m)
{
    return m->key != 0 && !m->is_given_up && kept_is_allowed(&m->own, NULL);
}

static void fail_pair(uint32_t self, uint32_t other)
{
    image *m = image_of(self);

    TRACE("%u finds that its pair with %u has failed\n", self, other);
    m->peers[other].failures++;
    kept_failed(&m->own, &m->peers[other].pair);
    close_endpoint(self, true);
}

bool driver_doubt(uint32_t self, uint32_t to)
{
    if (!is_idle(self) || !sim.ways[self][to].has_error) {
        return false;
    }
    TRACE("%u gets an error for %u\n", self, to);
    sim.ways[self][to].has_error = false;
    kept_doubt(&image_of(self)->peers[to].pair);
    return true;
}

bool driver_invite(uint32_t self, uint32_t to)
{
    peer *p = &image_of(self)->peers[to];

    if (!is_idle(self) || !p->is_invited || image_of(self)->own.is_finishing) {
        return false;
    }
    p->is_invited = false;
    if (open_endpoint(self)) {
        kept_invite(&image_of(self)->own, &p->pair);
        p->has_asked = true;
    }
    return true;
}

bool driver_tick(uint32_t self)
{
    image *m = image_of(self);

    for (uint32_t i = 0; i < sim.count && is_polling(self); i++) {
        if (!kept_tick(&m->own, &m->peers[i].pair)) {
            fail_pair(self, i);
            sim.totals->timeouts++;
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- sending */

static void ask_all(image *m)
{
    for (uint32_t i = 0; i < sim.count; i++) {
        kept_ask(&m->own, &m->peers[i].pair);
    }
}

static void keep(uint32_t self, uint32_t to)
{
    image *m = image_of(self);
    peer *p = &m->peers[to];
    outgoing *out = &p->pieces[p->sent - sim.ways[self][to].base];
    const uint32_t bytes = (uint32_t)chance_below(&sim.chance, PIECE_BYTES + 1);
    const bool is_lent = bytes > FRAME_BYTES && chance_one_in(&sim.chance, sim.lent_one_in);

    *out = (outgoing){.kept = {.number = p->sent, .bytes = bytes, .is_lent = is_lent},
                      .content = content_of(self, to, p->sent)};
    TRACE("%u keeps piece %u for %u: %u bytes, lent %d\n", self, p->sent, to, bytes, is_lent);
    kept_add(&m->own, &p->pair, &out->kept);
    if (kept_must_ask_all(&m->own)) {
        ask_all(m);
    }
    sim.totals->direct++;
    sim.totals->renewed += m->own.generation > 0;
    if (p->failures >= m->own.limits.failures) {
        fail("retries", "uses a lane that has failed too often, to", self, to);
    }
}

/* The last piece of each pair is that of the barrier in MPI_Finalize. */
bool driver_put(uint32_t self, uint32_t to)
{
    image *m = image_of(self);
    peer *p = &m->peers[to];
    const uint32_t left = left_for(self, to);

    if (!is_polling(self) || left == 0 || (left == 1 && (!m->own.is_finishing || m->own.pieces > 0))) {
        return false;
    }
    const uint64_t unasked = p->pair.unasked;
    const kept_way chosen = kept_choose(&m->own, &p->pair);

    if (chosen == KEPT_WAIT) {
        if (p->pair.first == NULL) {
            fail("reserve", "waits although it keeps nothing for", self, to);
        }
        sim.totals->waits += unasked != p->pair.unasked;
        return unasked != p->pair.unasked;
    }
    if (chosen == KEPT_DIRECT) {
        keep(self, to);
    } else if (companions_relay(to, (relayed){KEPT_SEND, self, p->sent, content_of(self, to, p->sent)})) {
        p->is_invited = is_usable(m) && !sim.ways[self][to].is_near;
        sim.totals->relayed++;
    } else {
        return false;
    }
    p->sent++;
    return true;
}

static bool is_frame(kept_step step)
{
    return step == KEPT_SEND || step == KEPT_SIGNAL;
}

static bool send_bulk(uint32_t self, uint32_t to)
{
    peer *p = &image_of(self)->peers[to];
    const packet bulk = {.kind = PACKET_BULK,
                         .head = {.key = kept_key(&image_of(self)->own, image_of(self)->key), .from = self},
                         .number = p->half_sent->kept.number,
                         .endpoint = p->endpoint,
                         .source = &p->half_sent->content};

    if (call_works(self) && network_send(self, to, &bulk)) {
        p->half_sent = NULL;
    }
    return true;
}

bool driver_serve(uint32_t self, uint32_t to)
{
    image *m = image_of(self);
    const peer *p = &m->peers[to];

    if (!is_idle(self)) {
        return false;
    }
    const kept_step step = kept_next(&p->pair, p->taken);
    const bool may_send = !m->has_failed && !network_is_full(self, to);

    if (p->half_sent != NULL && (step == KEPT_NOTHING || is_frame(step))) {
        return may_send && send_bulk(self, to);
    }
    if (step == KEPT_NOTHING || (is_frame(step) ? !may_send : step != KEPT_RELEASE && companions_are_full(self, to))) {
        return false;
    }
    m->pending = (pending){.kind = PENDING_STEP,
                           .index = to,
                           .step = step,
                           .taken = p->taken,
                           .head = kept_frame_for(&m->own, &p->pair, m->key, p->taken, sim.ranks[self].stamp)};
    return true;
}

static bool send_frame(uint32_t self, const pending *call)
{
    peer *p = &image_of(self)->peers[call->index];
    const outgoing *out = call->step == KEPT_SEND ? (const outgoing *)p->pair.unsent : NULL;
    packet frame = {.kind = PACKET_SIGNAL, .head = call->head, .endpoint = p->endpoint};

    if (out != NULL) {
        frame.kind = out->kept.bytes > FRAME_BYTES ? PACKET_HEADER : PACKET_PIECE;
        frame.number = out->kept.number;
        frame.source = frame.kind == PACKET_PIECE ? &out->content : NULL;
    }
    if (!p->pair.has_address) {
        fail("handshake", "sends without the address of", self, call->index);
    }
    if (!call_works(self) || !network_send(self, call->index, &frame)) {
        return false;
    }
    p->half_sent = frame.kind == PACKET_HEADER ? out : NULL;
    return true;
}

static bool make_step(uint32_t self, const pending *call)
{
    const image *m = image_of(self);
    const outgoing *first = (const outgoing *)m->peers[call->index].pair.first;

    if (is_frame(call->step)) {
        return send_frame(self, call);
    }
    if (call->step == KEPT_REPEAT) {
        sim.totals->repeats++;
        return companions_relay(call->index, (relayed){KEPT_REPEAT, self, first->kept.number, first->content});
    }
    const kept_note note = kept_note_for(&m->own, call->step, m->key, call->taken);

    return call->step == KEPT_RELEASE ||
           companions_relay(call->index,
                            (relayed){note.step, self, note.step == KEPT_TELL ? m->endpoint : note.taken, note.key});
}

static void finish_step(uint32_t self, const pending *call)
{
    image *m = image_of(self);

    if (make_step(self, call)) {
        outgoing *done = (outgoing *)kept_done(&m->own, &m->peers[call->index].pair, call->step, call->taken);

        TRACE("%u has made step %d for %u, with %u taken\n", self, (int)call->step, call->index, call->taken);
        if (done != NULL) {
            done->content = 0;
        }
        /* A slow network: a tick for each acknowledgement. */
        if (done != NULL && sim.is_slow && !kept_tick(&m->own, &m->peers[call->index].pair)) {
            fail("timeout", "gives up right after an acknowledgement of", self, call->index);
        }
    }
}

/* ---------------------------------------------------------------- receiving */

static void take(uint32_t self, uint32_t from, uint32_t number, uint64_t content)
{
    peer *p = &image_of(self)->peers[from];

    TRACE("%u takes piece %u of %u\n", self, number, from);
    if (number != p->taken) {
        fail("order", "takes a piece twice or too early, of", self, from);
    } else if (content != content_of(from, self, number)) {
        fail("content", "takes wrong bytes as from", self, from);
    }
    p->taken++;
}

bool driver_read(uint32_t self, uint32_t index)
{
    image *m = image_of(self);
    const uint64_t stamp = sim.ranks[self].stamp;

    if (!is_polling(self) || m->arrivals[index].state != ARRIVAL_UNREAD) {
        return false;
    }
    if (kept_frame_turn(&m->own, &m->arrivals[index].packet.head, stamp, sim.key) == KEPT_EARLY) {
        sim.totals->early++;
        return false;
    }
    m->pending = (pending){.kind = PENDING_READ, .index = index, .stamp = stamp};
    return true;
}

static void finish_reading(uint32_t self, const pending *call)
{
    image *m = image_of(self);
    arrival *a = &m->arrivals[call->index];
    const kept_turn turn = kept_frame_turn(&m->own, &a->packet.head, call->stamp, sim.key);

    TRACE("%u reads a frame of %u with %u taken: turn %d\n", self, a->packet.head.from, a->packet.head.taken,
          (int)turn);
    if (turn == KEPT_DUE) {
        kept_read(&m->peers[a->packet.head.from].pair, &a->packet.head);
        a->state = a->packet.kind == PACKET_SIGNAL ? ARRIVAL_FREE : ARRIVAL_READ;
    } else if (turn == KEPT_PAST) {
        a->state = ARRIVAL_FREE;
    }
}

bool driver_take(uint32_t self, uint32_t index)
{
    image *m = image_of(self);
    arrival *a = &m->arrivals[index];

    if (!is_polling(self) || (a->state != ARRIVAL_READ && a->state != ARRIVAL_LANDED)) {
        return false;
    }
    peer *p = &m->peers[a->packet.head.from];
    const kept_turn turn = kept_piece_turn(a->packet.number, p->taken);

    if (turn == KEPT_EARLY) {
        return false;
    }
    if (turn == KEPT_DUE && a->packet.kind == PACKET_HEADER && a->state == ARRIVAL_READ) {
        const bool had_failed = m->has_failed;

        a->state = call_works(self) ? ARRIVAL_LANDING : ARRIVAL_READ;
        return !had_failed;
    }
    if (turn == KEPT_DUE) {
        take(self, a->packet.head.from, a->packet.number, a->packet.content);
        kept_took(&p->pair, &a->packet.head);
    }
    a->state = ARRIVAL_FREE;
    return true;
}

bool driver_take_relayed(uint32_t self, uint32_t unused)
{
    image *m = image_of(self);

    if (!is_polling(self) || m->down.count == 0) {
        return false;
    }
    const relayed item = queue_pop(&m->down);

    if (item.kind != KEPT_SEND && item.kind != KEPT_REPEAT) {
        (void)driver_review(self, unused);
        if (is_usable(m)) {
            m->pending = (pending){.kind = PENDING_NOTE, .note = item};
        }
    } else if (kept_piece_turn(item.number, m->peers[item.from].taken) == KEPT_PAST) {
        sim.totals->duplicates++;
    } else {
        take(self, item.from, item.number, item.value);
    }
    return true;
}

static void finish_note(uint32_t self, const relayed *item)
{
    const kept_note note = {.step = item->kind, .taken = item->number, .key = item->value};
    const uint32_t from = item->from;
    image *m = image_of(self);
    peer *p = &m->peers[from];
    kept_news news = KEPT_NO_NEWS;

    TRACE("%u notes step %d of %u\n", self, (int)note.step, from);
    while ((news = kept_read_note(&m->own, &p->pair, &note, m->key)) == KEPT_OUTDATED) {
        close_endpoint(self, true);
    }
    if (news == KEPT_BROKEN) {
        if (m->key == sim.key && !sim.ways[self][from].has_broken) {
            fail("blame", "takes another pair's failure for that of its pair with", self, from);
        }
        fail_pair(self, from);
        sim.totals->broken++;
    } else if (news == KEPT_ADDRESS && sim.ways[self][from].is_filtered && chance_one_in(&sim.chance, 4)) {
        kept_refused(&m->own, &p->pair);
    } else if (news == KEPT_ADDRESS && open_endpoint(self)) {
        p->endpoint = item->number;
        kept_addressed(&m->own, &p->pair, from);
    }
}

bool driver_continue(uint32_t self, uint32_t unused)
{
    image *m = image_of(self);

    (void)unused;
    if (m->pending.kind == PENDING_NONE) {
        return false;
    }
    if (m->pending.kind == PENDING_STEP) {
        finish_step(self, &m->pending);
    } else if (m->pending.kind == PENDING_READ) {
        finish_reading(self, &m->pending);
    } else {
        finish_note(self, &m->pending.note);
    }
    m->pending.kind = PENDING_NONE;
    return true;
}

/* ---------------------------------------------------------------- the end */

static bool is_sending(uint32_t self, uint32_t to)
{
    const peer *p = &image_of(self)->peers[to];

    for (const outgoing *out = p->pieces; out < p->pieces + (p->sent - sim.ways[self][to].base); out++) {
        if (out->kept.is_lent && out->content != 0) {
            if (!kept_holds(&p->pair, out->kept.number)) {
                fail("lent", "is told to reuse a buffer that is still kept for", self, to);
            }
            return true;
        }
    }
    return left_for(self, to) > 1;
}

bool driver_finish(uint32_t self, uint32_t unused)
{
    image *m = image_of(self);

    (void)unused;
    if (!is_polling(self) || !sim.may_finish) {
        return false;
    }
    for (uint32_t i = 0; i < sim.count; i++) {
        const way *in = &sim.ways[i][self];

        if (m->own.is_finishing ? left_for(self, i) > 0 || m->peers[i].taken != in->base + in->pieces
                                : is_sending(self, i)) {
            return false;
        }
    }
    TRACE("%u %s\n", self, m->own.is_finishing ? "ends" : "is finishing");
    if (m->own.is_finishing) {
        m->has_ended = true;
        network_close(self);
    }
    m->own.is_finishing = true;
    ask_all(m);
    return true;
}
