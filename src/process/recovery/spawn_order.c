/* The leader has ranks spawned: when, and by whom. */
#include "process/recovery/recover_parts.h"

#include <string.h>

/* 0: cannot. Best is the anchor, then another spare, then a process that does not vote: who spawns
 * is away for a while. */
static uint32_t worth(const cairn_process *p, uint32_t peer)
{
    const recovery *r = p->recovery;
    uint32_t rank = p->ranks[peer];

    if (peer == p->self || rank == RC_NONE || r->silent[rank] || !spawn_is_usable(p, rank)) {
        return 0;
    }
    return 1u + (rank == r->spawn.anchor ? 1u : 0u) + (peer >= p->count ? 2u : 0u) +
           (cairn_consensus_votes(p, peer) ? 0u : 4u);
}

static uint32_t who_spawns(const cairn_process *p)
{
    uint32_t best = p->self;
    uint32_t most = 0;

    for (uint32_t i = p->peers; i-- > 0;) {
        uint32_t one = worth(p, i);

        if (one > most) {
            most = one;
            best = i;
        }
    }
    return p->ranks[best];
}

static void order(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    spawning *s = &r->spawn;
    uint32_t rank = who_spawns(p);
    uint32_t peer = recovery_peer_of(p, rank);

    s->until = now + SPAWN_SECONDS;
    s->orders_to = rank;
    s->parents[s->next] = rank;
    s->whole[s->next] = 0.0;
    cairn_send_control_bytes(p, CAIRN_TO_ALL, CONTROL_SPAWN, (uint64_t)s->next << 32 | rank, r->silent, p->peers);
    if (rank == recovery_own_rank(p)) {
        s->due = true;
        s->place = s->next;
        memcpy(s->absent, r->silent, p->peers);
    } else {
        s->forgiven[peer] = now + SPAWN_FORGIVEN;
    }
    s->next++;
}

/* Nothing more comes of the newest place: it is somebody's, or nobody's; or all that could have
 * connected to it, who spawned it as the last, and it has had the time to speak. */
static bool is_settled(const cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;
    uint32_t newest = s->next - 1;
    uint32_t peer;

    if (s->next == s->first || s->unborn[newest]) {
        return true;
    }
    peer = recovery_peer_of(p, newest);
    return peer == RC_NONE || peer < p->count || spawn_had_time(p, newest, now);
}

static void give_up(cairn_process *p, uint32_t rank)
{
    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_UNBORN, rank);
    spawn_forget(p, rank);
}

/* Who was silent when a rank was spawned never connects to it. Such a spare can carry no process
 * when the other one speaks again, and no later spare has a connection to all. First go those that
 * miss a process or a rank of the launch: then the others may have all. */
static void give_up_partial(cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;

    for (int spares = 0; spares < 2; spares++) {
        for (uint32_t rank = s->next; rank-- > s->first;) {
            uint32_t peer = recovery_peer_of(p, rank);

            if (peer != RC_NONE && peer >= p->count && !s->unborn[rank] && spawn_had_time(p, rank, now) &&
                spawn_misses(p, rank, spares != 0, now)) {
                give_up(p, rank);
            }
        }
    }
}

/* Spares to have ready: half of what the launch had, rounded down, once one was used. A death while
 * a rank is spawned is then no matter. */
static uint32_t ahead(const cairn_process *p)
{
    const recovery *r = p->recovery;

    return rc_current(r->core)->number == 0 ? 0 : (r->spawn.first - p->count - (r->spawn.anchor != RC_NONE)) / 2;
}

void spawn_consider(cairn_process *p, double now)
{
    const recovery *r = p->recovery;
    spawning *s = &p->recovery->spawn;
    uint32_t idle = 0;
    uint32_t lost = 0;

    for (uint32_t i = 0; i < p->peers; i++) {
        uint32_t rank = p->ranks[i];

        if (rank == RC_NONE || s->unborn[rank]) {
            continue;
        }
        if (i < p->count) {
            lost += r->silent[rank];
        } else {
            idle += !r->silent[rank] && spawn_is_usable(p, rank) && !(rank == s->anchor && spawn_needs_anchor(p));
        }
    }
    if (s->orders_to != RC_NONE && (r->silent[s->orders_to] || recovery_peer_of(p, s->orders_to) == RC_NONE)) {
        s->until = 0.0; /* who was to spawn has died */
        s->orders_to = RC_NONE;
    }
    for (uint32_t i = p->count; i < p->peers; i++) { /* a later leader would wait for it */
        uint32_t rank = p->ranks[i];

        if (rank != RC_NONE && rank >= s->first && rank < s->next && !s->unborn[rank] && cairn_detector_ended(p, i)) {
            give_up(p, rank);
        }
    }
    give_up_partial(p, now);
    if (is_settled(p, now)) {
        s->until = 0.0;
    }
    if (idle < lost + ahead(p) && spawn_is_possible(p) && now >= s->until) {
        if (!is_settled(p, now)) { /* who was to start it has ended, or hangs in Open MPI */
            fprintf(stderr, "cairn: a spawned rank has not connected in time: spawning another one\n");
        }
        order(p, now);
    }
}
