/* The fabric. It reads a sender's memory late, writes a receiver's before it reports that, and
 * reports in any order. */
#include "world.h"

#include <string.h>

static void remove_packet(way *w, uint32_t index)
{
    memmove(&w->packets[index], &w->packets[index + 1], (--w->packet_count - index) * sizeof *w->packets);
}

bool network_is_full(uint32_t from, uint32_t to)
{
    const way *w = &sim.ways[from][to];

    return w->packet_count >= sim.capacity || (w->is_filtered && !sim.filter_drops);
}

bool network_send(uint32_t from, uint32_t to, const packet *sent)
{
    way *w = &sim.ways[from][to];

    if (network_is_full(from, to) || chance_one_in(&sim.chance, sim.busy_one_in)) {
        return false;
    }
    const kept_rank *own = &sim.ranks[from].image.own;

    if (sent->head.key == kept_key(own, sim.key)) {
        if (from > to && sim.ways[to][from].carried <= own->generation) {
            fail("handshake", "begins a connection to the lower rank", from, to);
        }
        w->carried = own->generation + 1;
    }
    if (!w->is_filtered) {
        w->packets[w->packet_count++] = *sent;
    }
    return true;
}

/* What has left the host may still arrive. */
void network_close(uint32_t self)
{
    sim.ranks[self].endpoint = 0;
    for (uint32_t to = 0; to < sim.count; to++) {
        way *w = &sim.ways[self][to];

        w->has_error = false;
        for (uint32_t i = 0; i < w->packet_count; i++) {
            if (w->packets[i].source != NULL) {
                w->packet_count = i;
            }
        }
    }
}

static void fetch(packet *p)
{
    if (p->source != NULL) {
        p->content = *p->source;
        p->source = NULL;
    }
}

bool network_fetch(uint32_t from, uint32_t to)
{
    way *w = &sim.ways[from][to];

    for (uint32_t i = 0; i < w->packet_count; i++) {
        if (w->packets[i].source != NULL) {
            fetch(&w->packets[i]);
            return true;
        }
    }
    return false;
}

static bool fill_buffer(uint32_t to, packet *p)
{
    for (uint32_t i = 0; i < sim.buffers; i++) {
        arrival *a = &sim.ranks[to].image.arrivals[i];

        if (a->state == ARRIVAL_FREE) {
            fetch(p);
            *a = (arrival){.state = ARRIVAL_FILLED, .packet = *p};
            return true;
        }
    }
    return false;
}

static bool land(uint32_t to, packet *bulk)
{
    image *m = &sim.ranks[to].image;
    const uint32_t from = bulk->head.from;

    for (arrival *a = m->arrivals; a < m->arrivals + sim.buffers; a++) {
        if (a->state == ARRIVAL_LANDING && a->packet.head.from == from && a->packet.head.key == bulk->head.key &&
            a->packet.number == bulk->number) {
            if (m->peers[from].taken != bulk->number) {
                fail("buffer", "has a buffer written that is the program's again, by", to, from);
            }
            fetch(bulk);
            a->packet.content = bulk->content;
            a->state = ARRIVAL_WRITTEN;
            return true;
        }
    }
    return false;
}

bool network_deliver(uint32_t from, uint32_t to)
{
    way *w = &sim.ways[from][to];

    for (uint32_t i = 0; i < w->packet_count && !w->is_stuck; i++) {
        packet *p = &w->packets[i];

        if (p->endpoint != sim.ranks[to].endpoint &&
            !(sim.reuses_ports && sim.ranks[to].endpoint != 0 && p->kind != PACKET_BULK)) {
            w->has_error = w->has_error ||
                           (p->endpoint == sim.ranks[from].image.peers[to].endpoint && chance_one_in(&sim.chance, 2));
        } else if (p->kind == PACKET_BULK ? !land(to, p) : !fill_buffer(to, p)) {
            if (p->kind == PACKET_BULK && !sim.bulks_block) {
                continue;
            }
            return false;
        }
        remove_packet(w, i);
        return true;
    }
    return false;
}

bool network_complete(uint32_t self, uint32_t index)
{
    rank *r = &sim.ranks[self];
    arrival *a = &r->image.arrivals[index];

    if (r->endpoint == 0 || (a->state != ARRIVAL_FILLED && a->state != ARRIVAL_WRITTEN)) {
        return false;
    }
    a->state = a->state == ARRIVAL_FILLED ? ARRIVAL_UNREAD : ARRIVAL_LANDED;
    return true;
}

/* ---------------------------------------------------------------- faults */

/* Nobody gets an error. */
bool network_lose(uint32_t from, uint32_t to)
{
    way *w = &sim.ways[from][to];

    if (w->packet_count == 0) {
        return false;
    }
    TRACE("the network loses packets from %u to %u\n", from, to);
    if (chance_one_in(&sim.chance, 4)) {
        w->is_stuck = true;
    } else {
        remove_packet(w, (uint32_t)chance_below(&sim.chance, w->packet_count));
    }
    sim.has_lost = true;
    sim.totals->losses++;
    return true;
}

/* The sender gets an error. */
bool network_break(uint32_t from, uint32_t to)
{
    way *w = &sim.ways[from][to];
    const image *m = &sim.ranks[from].image;

    if (w->packet_count == 0) {
        return false;
    }
    const uint32_t index = (uint32_t)chance_below(&sim.chance, w->packet_count);

    if (w->packets[index].head.key != kept_key(&m->own, sim.key)) {
        return false;
    }
    TRACE("a message from %u to %u fails\n", from, to);
    remove_packet(w, index);
    sim.has_broken = true;
    w->has_broken = true;
    w->has_error = true;
    sim.totals->errors++;
    return true;
}

/* The endpoint continues to move data until it is closed. */
bool network_fail(uint32_t self, uint32_t unused)
{
    (void)unused;
    TRACE("the endpoint of %u fails\n", self);
    sim.ranks[self].image.has_failed = true;
    sim.totals->failures++;
    return true;
}

/* A stranger or an earlier launch sends a frame that is right in all but its key. */
bool network_forge(uint32_t from, uint32_t to)
{
    const peer *p = &sim.ranks[to].image.peers[from];
    packet forged = {
        .kind = chance_one_in(&sim.chance, 2) ? PACKET_PIECE : PACKET_SIGNAL,
        .head = {.key = kept_key(&sim.ranks[to].image.own, sim.key) ^ (UINT64_C(1) << chance_below(&sim.chance, 64)),
                 .from = from,
                 .taken = p->sent,
                 .flags = KEPT_HEARD},
        .number = p->taken};

    if (from == to || sim.ranks[to].endpoint == 0 || !fill_buffer(to, &forged)) {
        return false;
    }
    sim.totals->foreign++;
    return true;
}
