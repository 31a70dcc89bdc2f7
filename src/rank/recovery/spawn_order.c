/* The leader has ranks spawned: when, and by which rank. */
#include "foundation/os/notify.h"
#include "rank/recovery/recover_parts.h"

#include <stdlib.h>

/* 0: it cannot. A parent is blocked for a while. So best is the anchor, then another spare, then a
 * process that does not vote. */
static uint32_t fitness(const cairn_process *p, uint32_t peer, double now)
{
    const uint32_t rank = p->ranks[peer];

    if (peer == p->self || rank == CAIRN_NO_RANK || spawn_is_silent(p, peer, now) ||
        (peer >= p->count && !spawn_is_usable(p, rank, now))) {
        return 0;
    }
    return 1U + (rank == p->recovery->spawn.anchor ? 1U : 0U) + (peer >= p->count ? 2U : 0U) +
           (cairn_consensus_votes(p, peer) ? 0U : 4U);
}

static uint32_t choose_parent(const cairn_process *p, double now)
{
    uint32_t best = p->self;
    uint32_t highest = 0;

    for (uint32_t peer = p->peers; peer-- > 0;) {
        const uint32_t one = fitness(p, peer, now);

        if (one > highest) {
            highest = one;
            best = peer;
        }
    }
    return p->ranks[best];
}

static void order(cairn_process *p, double now)
{
    const uint32_t place = p->recovery->spawn.next;
    const uint32_t parent = choose_parent(p, now);
    rank_list silent = {0};

    for (uint32_t peer = 0; peer < place; peer++) {
        if (p->ranks[peer] != CAIRN_NO_RANK && spawn_is_silent(p, peer, now)) {
            rank_list_add(p, &silent, p->ranks[peer]);
        }
    }
    cairn_send_control_bytes(p, CAIRN_TO_ALL, CONTROL_SPAWN, (uint64_t)place << 32 | parent, silent.ranks,
                             silent.count * sizeof *silent.ranks);
    spawn_note_order(p, place, parent, silent.ranks, silent.count);
    free(silent.ranks);
}

/* Nothing more comes of the newest place: its rank carries a process, is given up, or has had the
 * time to speak. */
static bool is_settled(const cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;
    const uint32_t newest = s->next - 1;

    return s->next == s->first || spawn_place_of(p, newest)->is_abandoned || p->ranks[newest] != newest ||
           spawn_had_time(p, newest, now);
}

static bool is_spawned_spare(const cairn_process *p, uint32_t place)
{
    return p->ranks[place] == place && !spawn_place_of(p, place)->is_abandoned;
}

/* A later leader would wait for a spawned spare that has ended. One that lacks a connection to a live
 * rank can carry no process. Those that lack a carrier or a rank of the launch go first: then the
 * others may have all that they need. */
static void abandon_useless(cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;

    for (uint32_t place = s->first; place < s->next; place++) {
        if (is_spawned_spare(p, place) && cairn_detector_ended(p, place)) {
            spawn_abandon(p, place);
        }
    }
    for (int spares = 0; spares < 2; spares++) {
        for (uint32_t place = s->next; place-- > s->first;) {
            if (is_spawned_spare(p, place) && spawn_had_time(p, place, now) &&
                spawn_misses(p, place, spares != 0, now)) {
                spawn_abandon(p, place);
            }
        }
    }
}

static bool has_one_host(const cairn_process *p)
{
    for (uint32_t rank = 1; rank < p->recovery->spawn.first; rank++) {
        if (p->hosts[rank] != p->hosts[0]) {
            return false;
        }
    }
    return true;
}

/* Spares to have ready: half of what the launch had, rounded down, once one was used. A death while
 * a rank is spawned then finds a spare. Across hosts there is no reserve: a host may have failed with
 * its daemon, and mpirun then ends the launch at the next spawn. */
static uint32_t wanted_in_reserve(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    if (rc_current(&p->recovery->core)->number == 0 || !has_one_host(p)) {
        return 0;
    }
    return (s->first - p->count - (s->anchor != RC_NONE)) / 2;
}

static bool has_spares(const cairn_process *p, uint32_t wanted, double now)
{
    const spawning *s = &p->recovery->spawn;
    uint32_t idle = 0;

    for (uint32_t peer = p->count; peer < s->next && idle < wanted; peer++) {
        idle += p->ranks[peer] != CAIRN_NO_RANK && !spawn_is_silent(p, peer, now) && spawn_is_usable(p, peer, now) &&
                !(peer == s->anchor && spawn_needs_anchor(p));
    }
    return idle == wanted;
}

void spawn_consider(cairn_process *p, uint32_t lost, double now)
{
    spawning *s = &p->recovery->spawn;
    const uint32_t parent = recovery_peer_of(p, s->parent);

    if (s->parent != RC_NONE && (parent == RC_NONE || spawn_is_silent(p, parent, now))) {
        s->until = 0.0;
        s->parent = RC_NONE;
    }
    abandon_useless(p, now);
    if (is_settled(p, now)) {
        s->until = 0.0;
    }
    if (!spawn_is_possible(p) || now < s->until || has_spares(p, lost + wanted_in_reserve(p), now)) {
        return;
    }
    if (!is_settled(p, now)) { /* its parent has ended, or hangs in Open MPI */
        cairn_notify(CAIRN_NOTE, "a spawned rank has not connected in time: spawning another one");
    }
    order(p, now);
}
