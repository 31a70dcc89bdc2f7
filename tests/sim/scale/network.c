/* Frames wait in the receiver's inbox until it notices them. A rank pays for each one that it sends
 * or receives, so those between two ranks stay in order. */
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

void world_fail(world *w, const char *property, const char *format, ...)
{
    va_list arguments;

    if (w->outcome->broken == NULL) {
        w->outcome->broken = property;
        va_start(arguments, format);
        (void)vsnprintf(w->outcome->detail, sizeof w->outcome->detail, format, arguments);
        va_end(arguments);
    }
}

void *world_allocate(size_t count, size_t bytes)
{
    void *memory = calloc(count > 0 ? count : 1, bytes);

    if (memory == NULL) {
        abort();
    }
    return memory;
}

void world_plan(rank *r, event_kind kind, uint64_t time)
{
    agenda_plan(&r->world->agenda, time, &(event){.kind = kind, .rank = r->id});
}

frame *frame_new(frame_kind kind, uint64_t number, const void *payload, size_t bytes)
{
    frame *f = malloc(sizeof *f + bytes);

    if (f == NULL) {
        abort();
    }
    *f = (frame){.kind = kind, .number = number, .bytes = (uint32_t)bytes};
    if (payload != NULL) {
        memcpy(f->payload, payload, bytes);
    }
    return f;
}

/* A computing rank has no use for a halo before its step ends. */
static bool wakes(const rank *r, const frame *f)
{
    return f->kind != FRAME_HALO || r->computes_until == 0;
}

static void plan_wake(rank *r, uint64_t arrival)
{
    uint64_t time = arrival > r->clock ? arrival : r->clock;

    if (r->tick != 0) {
        chance own = chance_begin(r->id);

        time += r->tick - 1 - ((time + chance_below(&own, SPARE_TICK)) % r->tick);
    }
    if (time < r->wake_at && (r->computes_until == 0 || time < r->computes_until)) {
        r->wake_at = time;
        world_plan(r, EVENT_FRAMES, time);
    }
}

static void enqueue(rank *r, frame *f)
{
    frame **place = &r->inbox;

    while (*place != NULL && (*place)->arrival <= f->arrival) {
        place = &(*place)->next;
    }
    f->next = *place;
    *place = f;
    if (wakes(r, f)) {
        plan_wake(r, f->arrival);
    }
}

static void count(rank *r, const frame *f)
{
    r->clock += OVERHEAD;
    r->traffic.heartbeats += f->kind == FRAME_PING || f->kind == FRAME_HEARTBEAT ? 1 : 0;
    r->traffic.control += f->kind > FRAME_HEARTBEAT ? 1 : 0;
}

void network_send(rank *r, uint32_t peer, frame *f)
{
    world *w = r->world;
    const uint32_t to = r->placement->rank_of[peer];

    if (to != NOBODY) {
        count(r, f);
    }
    if (w->trace != NULL && f->kind > FRAME_HEARTBEAT) {
        (void)fprintf(w->trace, "%" PRIu64 " us, phase %" PRIu32 ": rank %" PRIu32 " to peer %" PRIu32 ": kind %d\n",
                      r->clock, w->phase, r->id, peer, (int)f->kind);
    }
    if (to == NOBODY || w->ranks[to].condition != RUNNING) {
        free(f);
        return;
    }
    f->from = r->id;
    f->view = r->placement->view;
    f->phase = w->phase;
    f->chain = f->chain != 0 ? f->chain : r->traffic.chain + 1;
    f->arrival = r->clock + (host_of_rank(w, r->id) == host_of_rank(w, to) ? NEAR_LATENCY : FAR_LATENCY);
    enqueue(&w->ranks[to], f);
}

void network_after(rank *r, uint64_t delay, frame *f)
{
    f->from = r->id;
    f->view = r->placement->view;
    f->arrival = r->clock + delay;
    enqueue(r, f);
}

frame *network_receive(rank *r)
{
    world *w = r->world;
    frame *f = r->inbox;

    if (f == NULL || f->arrival > w->now) {
        return NULL;
    }
    r->inbox = f->next;
    count(r, f);
    if (f->kind > FRAME_HEARTBEAT) {
        f->chain = f->phase == w->phase ? f->chain : 1;
        w->longest_chain = f->chain > w->longest_chain ? f->chain : w->longest_chain;
        /* A rank records at its own safe point, so nothing but the ACK waits for a marker. */
        if (f->kind != FRAME_MARKER && f->chain > r->traffic.chain) {
            r->traffic.chain = f->chain;
        }
    }
    return f;
}

void network_await(rank *r)
{
    const frame *f = r->inbox;

    while (f != NULL && !wakes(r, f)) {
        f = f->next;
    }
    if (f != NULL) {
        plan_wake(r, f->arrival);
    }
}
