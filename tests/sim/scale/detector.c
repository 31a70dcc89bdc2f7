/* The shell of the failure detector (rank/membership/detect.c), and the kernels that it asks.
 * Probes take no time, and are not counted: only silent peers get any. */
#include "world.h"

#include <stdlib.h>
#include <string.h>

#define UNREACHABLE_TIME (270 * MS)   /* of connecting in vain to a kernel that did answer */
#define RECOVERING_TIME  (2 * SECOND) /* of further silence, as in rank/recovery/leader.c */

static bool is_absent(void *context, uint32_t peer)
{
    const rank *r = context;

    return peer >= r->world->count && r->placement->rank_of[peer] == NOBODY;
}

static uint32_t host_of(void *context, uint32_t peer)
{
    const rank *r = context;

    return host_of_rank(r->world, r->placement->rank_of[peer]);
}

static uint64_t heard(void *context, uint32_t peer)
{
    return consensus_heard(context, peer);
}

static bool is_near(const rank *r, uint32_t other)
{
    return host_of_rank(r->world, other) == host_of_rank(r->world, r->id);
}

static bool has_failed(const rank *r, uint32_t other)
{
    return r->world->ranks[other].condition >= KILLED;
}

/* Suspects travel as ranks, since the receiver may have another view. */
static void send_message(void *context, uint32_t to, const cairn_suspicion_message *message)
{
    rank *r = context;
    const uint32_t other = r->placement->rank_of[to];
    const bool is_periodic = message->kind <= SUSPICION_PONG && other != NOBODY && !has_failed(r, other);
    frame *f = frame_new(is_periodic ? FRAME_PING : FRAME_SUSPICION, message->kind, message->suspects,
                         message->count * sizeof(cairn_suspect));
    cairn_suspect *suspects = (void *)f->payload;

    for (uint32_t i = 0; i < message->count; i++) {
        suspects[i].peer = r->placement->rank_of[suspects[i].peer];
    }
    network_send(r, to, f);
}

static bool watch(void *context, uint32_t slot, uint32_t peer, bool holds)
{
    rank *r = context;
    detector *d = &r->detector;
    const uint32_t other = r->placement->rank_of[peer];

    d->slots = sim_grow(d->slots, &d->slot_capacity, (size_t)slot + 1, sizeof *d->slots);
    d->slot_count = slot < d->slot_count ? d->slot_count : (size_t)slot + 1;
    d->slots[slot] = (watch_slot){.rank = other, .is_tied = is_near(r, other) || (holds && !has_failed(r, other))};
    return !is_near(r, other) || !has_failed(r, other);
}

static void unwatch(void *context, uint32_t slot)
{
    ((rank *)context)->detector.slots[slot] = (watch_slot){.rank = NOBODY};
}

static cairn_liveness probe(void *context, uint32_t slot)
{
    const rank *r = context;

    return has_failed(r, r->detector.slots[slot].rank) ? LIVENESS_NONE : LIVENESS_DRIVING;
}

static bool is_busy(void *context, uint32_t slot)
{
    (void)context;
    (void)slot;
    return false;
}

static cairn_accrual_word ask(void *context, uint32_t slot, bool insists)
{
    const rank *r = context;
    watch_slot *s = &r->detector.slots[slot];

    if (!insists) {
        s->asked_since = 0;
    } else if (s->asked_since == 0) {
        s->asked_since = r->clock;
    }
    if (is_near(r, s->rank) || (insists && !has_failed(r, s->rank))) {
        return CAIRN_ACCRUAL_EXISTS;
    }
    return insists && s->is_tied && r->clock >= s->asked_since + UNREACHABLE_TIME ? CAIRN_ACCRUAL_UNREACHABLE
                                                                                  : CAIRN_ACCRUAL_UNKNOWN;
}

/* Paxos asks the detector which peers have ended, so it is told after the detector has returned. */
static void ended(void *context, uint32_t peer)
{
    detector *d = &((rank *)context)->detector;

    d->new_ends = sim_grow(d->new_ends, &d->new_end_capacity, d->new_end_count + 1, sizeof *d->new_ends);
    d->new_ends[d->new_end_count++] = peer;
    d->has_ends = true;
}

static void pass_ends_to_paxos(rank *r)
{
    detector *d = &r->detector;

    for (size_t i = 0; i < d->new_end_count; i++) {
        consensus_ended(r, d->new_ends[i]);
    }
    d->new_end_count = 0;
}

void detector_open(rank *r)
{
    const world *w = r->world;
    const cairn_suspicion_shell shell = {r,       is_absent, host_of, heard, send_message, watch,
                                         unwatch, probe,     is_busy, ask,   ended};
    const cairn_suspicion_options options = {.self = r->id,
                                             .processes = w->count,
                                             .count = w->rank_count,
                                             .fanout = SPANNING_FANOUT,
                                             .accrual = cairn_accrual_defaults(w->heartbeat)};

    r->detector.core = cairn_suspicion_new(&options, &shell, r->clock);
    if (r->detector.core == NULL) {
        abort();
    }
}

static cairn_suspicion_group group_of(const rank *r)
{
    const uint32_t leader = mp_leader(r->consensus.core);
    cairn_suspicion_group group = {.leader = SUSPICION_NONE, .voter_count = ACCEPTORS};

    if (mp_is_leader(r->consensus.core)) {
        group.leader = r->peer;
    } else if (leader != NOBODY && consensus_speaker(r, leader) != r->peer) {
        group.leader = consensus_speaker(r, leader);
    }
    for (uint32_t i = 0; i < ACCEPTORS; i++) {
        group.voters[i] = consensus_speaker(r, r->world->paxos.acceptors[i]);
    }
    return group;
}

static void look_by(rank *r, uint64_t time)
{
    if (r->detector.look_at == 0 || time < r->detector.look_at) {
        r->detector.look_at = time;
        world_plan(r, EVENT_LOOK, time);
    }
}

static bool has_seen_end(const rank *r, const watch_slot *s)
{
    return s->is_tied && r->world->ranks[s->rank].condition == KILLED;
}

void detector_wake_witness(rank *r)
{
    for (size_t i = 0; i < r->detector.slot_count; i++) {
        if (has_seen_end(r, &r->detector.slots[i])) {
            look_by(r, r->world->now + FAR_LATENCY);
        }
    }
}

void detector_look(rank *r)
{
    const world *w = r->world;
    detector *d = &r->detector;

    for (uint32_t i = 0; w->has_killed && i < d->slot_count; i++) {
        if (has_seen_end(r, &d->slots[i])) {
            cairn_suspicion_exited(d->core, i, r->clock);
        }
    }
    const cairn_suspicion_group group = group_of(r);

    cairn_suspicion_look(d->core, &group, r->clock, rc_running(&r->recovery) ? 0 : RECOVERING_TIME);
    pass_ends_to_paxos(r);
    const uint64_t due = cairn_suspicion_due(d->core);

    if (due < r->clock + w->timer) {
        look_by(r, due > r->clock + SNAPSHOT_TICK ? due : r->clock + SNAPSHOT_TICK);
    }
}

void detector_frame(rank *r, uint32_t from, const frame *f)
{
    const size_t count = f->bytes / sizeof(cairn_suspect);
    cairn_suspect *suspects = memcpy(world_allocate(count, sizeof *suspects), f->payload, f->bytes);
    cairn_suspicion_message message = {.kind = (cairn_suspicion_kind)f->number, .suspects = suspects};

    for (size_t i = 0; i < count; i++) {
        suspects[i].peer = suspects[i].peer != NOBODY ? r->placement->peer_of[suspects[i].peer] : NOBODY;
        suspects[message.count] = suspects[i];
        message.count += suspects[i].peer != NOBODY ? 1 : 0;
    }
    cairn_suspicion_receive(r->detector.core, from, &message, r->clock);
    free(suspects);
    pass_ends_to_paxos(r);
    if (message.count > 0) {
        look_by(r, r->clock);
    }
}
