/* The ranks, and what each event makes them do (rank/runtime/dispatch.c and drive.c). */
#include "world.h"

#include <stdlib.h>

#define CACHE_LINE         64
#define PAXOS_HOT_BYTES    2560
#define DETECTOR_HOT_BYTES 384

/* The other frames are dropped if they are of another view. */
static bool is_timeless(frame_kind kind)
{
    return kind == FRAME_LOGGED || kind == FRAME_PING || kind == FRAME_HEARTBEAT || kind == FRAME_PAXOS ||
           kind == FRAME_COMMAND || kind == FRAME_ANNOUNCEMENT || kind == FRAME_SUSPICION || kind == FRAME_RECOVERY;
}

static void dispatch(rank *r, const frame *f)
{
    const uint32_t from = r->placement->peer_of[f->from];

    if (from == NOBODY || (f->view != r->placement->view && !is_timeless(f->kind))) {
        return;
    }
    switch (f->kind) {
    case FRAME_HALO:
    case FRAME_MARKER:
    case FRAME_SNAPSHOT:
        stencil_frame(r, from, f);
        break;
    case FRAME_PART_WRITTEN:
        stencil_event(r, CL_PART_DURABLE, f->number);
        break;
    case FRAME_RECORD_WRITTEN:
        consensus_commit(r, f->number);
        break;
    case FRAME_RECORD_NAMED:
        stencil_event(r, CL_COMMIT_DURABLE, f->number);
        break;
    case FRAME_LOGGED:
    case FRAME_HEARTBEAT:
    case FRAME_PAXOS:
    case FRAME_COMMAND:
    case FRAME_ANNOUNCEMENT:
        consensus_frame(r, from, f);
        break;
    case FRAME_PING:
    case FRAME_SUSPICION:
        detector_frame(r, from, f);
        break;
    case FRAME_PART_READ:
    case FRAME_RECOVERY:
    case FRAME_JOINING:
    case FRAME_LEAVING:
        members_frame(r, f);
        break;
    case FRAME_DISMISSAL: /* only failed ranks are dismissed */
        break;
    }
}

static void take_frames(rank *r)
{
    for (frame *f; (f = network_receive(r)) != NULL;) {
        dispatch(r, f);
        free(f);
    }
}

static void look(rank *r)
{
    if (r->world->roll_kind != FRAME_LEAVING || !roll_is_complete(r->roll_call)) {
        detector_look(r);
        members_survey(r);
    }
}

static uint64_t tick_of(const rank *r)
{
    if (!is_process(r)) {
        return SPARE_TICK;
    }
    if (r->computes_until == 0) {
        return 0;
    }
    return cl_idle(r->stencil.core) ? DRIVER_TICK : SNAPSHOT_TICK;
}

/* Timers change neither the program's activity nor the snapshot core. */
static void settle(rank *r, event_kind cause)
{
    world *w = r->world;

    members_drive(r);
    r->tick = cause == EVENT_TIMERS ? r->tick : tick_of(r);
    network_await(r);
    if (w->goal != NULL && w->awaited > 0 && !r->has_reached_goal && w->goal(r)) {
        r->has_reached_goal = true;
        w->awaited--;
    }
}

static void handle(rank *r, event_kind kind)
{
    const uint64_t now = r->world->now;

    if (r->condition != RUNNING || (kind == EVENT_FRAMES && r->wake_at != now) ||
        (kind == EVENT_LOOK && r->detector.look_at != now)) {
        return;
    }
    r->clock = now > r->clock ? now : r->clock;
    switch (kind) {
    case EVENT_START:
        members_answer(r);
        stencil_start(r);
        break;
    case EVENT_STEP:
        r->computes_until = 0;
        take_frames(r);
        break;
    case EVENT_FRAMES:
        r->wake_at = NEVER;
        take_frames(r);
        break;
    case EVENT_LOOK:
        r->detector.look_at = 0;
        look(r);
        break;
    case EVENT_TIMERS:
        consensus_tick(r);
        look(r);
        break;
    }
    settle(r, kind);
}

static void prefetch(const void *memory, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += CACHE_LINE) {
        __builtin_prefetch((const char *)memory + at);
    }
}

/* Most of the simulator's time is cache misses in this loop. */
static void run_timers(world *w, uint32_t first)
{
    const rank *end = &w->ranks[first + w->ranks_a_host];

    for (rank *r = &w->ranks[first]; r < end; r++) {
        if (end - r > 2) {
            prefetch(&r[2], sizeof *r);
            prefetch(r[1].consensus.core, PAXOS_HOT_BYTES);
            prefetch(r[1].detector.core, DETECTOR_HOT_BYTES);
        }
        handle(r, EVENT_TIMERS);
    }
    world_plan(&w->ranks[first], EVENT_TIMERS, w->now + w->timer);
}

void world_run(world *w, uint64_t deadline)
{
    while (w->outcome->broken == NULL && w->awaited > 0 && w->agenda.heap[0].time <= deadline) {
        event e;

        w->now = agenda_take(&w->agenda, &e);
        w->outcome->digest = (w->outcome->digest ^ w->now ^ e.rank) * UINT64_C(0x9e3779b97f4a7c15);
        if (e.kind == EVENT_TIMERS) {
            run_timers(w, e.rank);
        } else {
            prefetch(&w->ranks[e.rank], sizeof(rank));
            handle(&w->ranks[e.rank], e.kind);
        }
    }
    w->now = w->awaited > 0 ? deadline : w->now;
}

void world_request_snapshot(rank *r)
{
    r->clock = r->world->now > r->clock ? r->world->now : r->clock;
    stencil_event(r, CL_INITIATE, 0);
    settle(r, EVENT_FRAMES);
}

static void for_each_rank(world *w, void (*action)(rank *r))
{
    for (uint32_t id = 0; id < w->rank_count; id++) {
        action(&w->ranks[id]);
    }
}

static void begin_rank(world *w, uint32_t id)
{
    rank *r = &w->ranks[id];

    *r = (rank){.world = w, .id = id, .peer = id, .placement = w->newest, .clock = w->now, .wake_at = NEVER};
    r->tick = tick_of(r);
    rc_init(&r->recovery, w->count, w->rank_count, id);
    if (is_process(r)) {
        stencil_open(r);
        world_plan(r, EVENT_START, w->now + chance_below(&w->random, START_SPREAD));
    }
    if (id % w->ranks_a_host == 0) {
        world_plan(r, EVENT_TIMERS, w->now + chance_below(&w->random, w->timer));
    }
}

void world_begin(world *w)
{
    w->rank_count = w->count + w->ranks_a_host;
    for (spanning_range branch = {0, w->count}; branch.end - branch.begin > 1; w->height++) {
        branch = spanning_branch(branch, SPANNING_FANOUT, 0);
    }
    w->grid[0] = w->grid[1] = w->grid[2] = 1;
    for (uint32_t i = 0; UINT32_C(1) << i < w->count; i++) {
        w->grid[i % 3] *= 2;
    }
    consensus_configure(w);
    /* A whole number of timers makes a heartbeat period. */
    w->timer = (w->heartbeat / ((w->heartbeat / TIMER_MAX) + 1)) + (100 * OVERHEAD);
    w->agenda.item_bytes = sizeof(event);
    w->now = MS;
    w->jitter = chance_draw(&w->random);
    w->last_step = NEVER;
    w->roll_kind = FRAME_JOINING;
    w->ranks = world_allocate(w->rank_count, sizeof *w->ranks);
    w->parts = world_allocate(w->count, sizeof *w->parts);
    w->committed_parts = world_allocate(w->count, sizeof *w->committed_parts);
    members_place(w, &(rc_view){.count = w->count, .ranks = w->rank_count});
    for (uint32_t id = 0; id < w->rank_count; id++) {
        begin_rank(w, id);
    }
    /* One kind of core after the other, so that the small ones are close together in memory. */
    for_each_rank(w, consensus_open);
    for_each_rank(w, members_begin_roll_call);
    for_each_rank(w, detector_open);
}

static void end_rank(rank *r)
{
    while (r->inbox != NULL) {
        frame *f = r->inbox;

        r->inbox = f->next;
        free(f);
    }
    consensus_close(r);
    cairn_suspicion_free(r->detector.core);
    free(r->detector.slots);
    free(r->detector.new_ends);
    free(r->stencil.core);
    free(r->roll_call);
}

void world_end(world *w)
{
    for_each_rank(w, end_rank);
    for (paxos_log *log = w->logs; log < w->logs + ACCEPTORS; log++) {
        for (size_t i = 0; i < log->count; i++) {
            free((void *)log->records[i].value.data);
        }
        free(log->records);
    }
    while (w->newest != NULL) {
        placement *p = w->newest;

        w->newest = p->older;
        free(p->rank_of);
        free(p->peer_of);
        free(p);
    }
    agenda_free(&w->agenda);
    free(w->logs);
    free(w->ranks);
    free(w->parts);
    free(w->committed_parts);
}
