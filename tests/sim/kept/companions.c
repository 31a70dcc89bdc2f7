/* The companions: FIFO channels, snapshots by Chandy and Lamport, and launches. */
#include "world.h"

#include <stdlib.h>
#include <string.h>

static void push(queue *q, relayed item)
{
    if (q->count == QUEUE_MAX) {
        abort();
    }
    q->items[q->count++] = item;
}

relayed queue_pop(queue *q)
{
    const relayed first = q->items[0];

    memmove(q->items, q->items + 1, --q->count * sizeof *q->items);
    return first;
}

bool companions_are_full(uint32_t from, uint32_t to)
{
    return sim.ways[from][to].channel.count >= sim.capacity;
}

bool companions_relay(uint32_t to, relayed item)
{
    if (companions_are_full(item.from, to)) {
        return false;
    }
    push(&sim.ways[item.from][to].channel, item);
    return true;
}

/* A rank that learns that the attempt is abandoned gets the stamp without a cut. */
bool companions_record(uint32_t self, uint32_t unused)
{
    (void)unused;
    if (sim.ranks[self].stamp == sim.attempt) {
        return false;
    }
    TRACE("%u passes attempt %u, open %d\n", self, (unsigned)sim.attempt, sim.is_attempt_open);
    sim.ranks[self].stamp = sim.attempt;
    if (sim.is_attempt_open) {
        sim.recorded[self] = sim.ranks[self].image;
        for (uint32_t i = 0; i < sim.count; i++) {
            if (i != self) {
                sim.ways[i][self].is_recording = true;
                push(&sim.ways[self][i].channel, (relayed){KEPT_NOTHING, self, 0, sim.attempt});
            }
        }
    }
    return true;
}

bool companions_begin(uint32_t self, uint32_t unused)
{
    if (sim.is_attempt_open) {
        return false;
    }
    sim.attempt++;
    sim.is_attempt_open = true;
    sim.markers_left = sim.count * (sim.count - 1);
    return companions_record(self, unused);
}

bool companions_abandon(uint32_t unused, uint32_t unused_too)
{
    (void)unused;
    (void)unused_too;
    if (!sim.is_attempt_open) {
        return false;
    }
    sim.is_attempt_open = false;
    sim.totals->abandoned++;
    for (uint32_t i = 0; i < RANKS_MAX * RANKS_MAX; i++) {
        sim.ways[i / RANKS_MAX][i % RANKS_MAX].is_recording = false;
    }
    return true;
}

static void take_marker(uint32_t from, uint32_t to)
{
    (void)companions_record(to, 0);
    sim.ways[from][to].is_recording = false;
    if (--sim.markers_left == 0) {
        TRACE("attempt %u is committed\n", (unsigned)sim.attempt);
        sim.is_attempt_open = false;
        memcpy(sim.committed, sim.recorded, sim.count * sizeof *sim.recorded);
        sim.totals->snapshots++;
        check_snapshot();
    }
}

bool companions_deliver(uint32_t from, uint32_t to)
{
    way *w = &sim.ways[from][to];
    image *m = &sim.ranks[to].image;

    if (w->channel.count == 0 || (m->down.count >= sim.capacity && !m->has_ended)) {
        return false;
    }
    const relayed item = queue_pop(&w->channel);

    if (item.kind == KEPT_NOTHING) {
        if (sim.is_attempt_open && item.value == sim.attempt) {
            take_marker(from, to);
        }
    } else if (!m->has_ended) {
        push(&m->down, item);
        if (w->is_recording) {
            push(&sim.recorded[to].down, item);
        }
    }
    return true;
}

bool companions_launch(uint32_t unused, uint32_t unused_too)
{
    const uint32_t hosts =
        chance_one_in(&sim.chance, 2) ? sim.count : 1 + (uint32_t)chance_below(&sim.chance, sim.count);
    const bool has_fabric = hosts > 1 && !chance_one_in(&sim.chance, 10);
    const bool has_firewall = chance_one_in(&sim.chance, 6);

    (void)companions_abandon(unused, unused_too);
    sim.key = has_fabric ? chance_draw(&sim.chance) | 1 : 0;
    sim.has_lost = false;
    sim.has_broken = false;
    TRACE("launch on %u hosts, fabric %d, firewall %d\n", hosts, has_fabric, has_firewall);
    for (uint32_t from = 0; from < sim.count; from++) {
        sim.ranks[from] = (rank){.image = sim.committed[from], .stamp = sim.attempt};
        for (uint32_t to = 0; to < sim.count; to++) {
            way *w = &sim.ways[from][to];

            w->channel.count = 0;
            w->packet_count = 0;
            w->is_near = from % hosts == to % hosts;
            w->is_filtered = has_firewall && chance_one_in(&sim.chance, 3);
            w->is_stuck = false;
            w->has_broken = false;
            w->has_error = false;
            w->carried = 0;
        }
    }
    sim.totals->restores += sim.totals->events > 0;
    return true;
}
