/* Ranks that are started while the job runs (MPI_Comm_spawn), to be spares from then on.
 *
 * When there are too few spares, the leader names the next place and the parent: an idle spare if
 * there is one, since spawning blocks for some tenths of a second. It does not spawn in advance,
 * because messages to a spawned rank go through TCP, and from the first one on every call of MPI asks
 * the kernel for them.
 *
 * The child gives its parent a port for each other rank. The parent hands them out one at a time, so
 * that a death in between hangs only the child. Then it tells all ranks which ones are missing. The
 * child is a usable spare while no live rank is among those.
 *
 * So a spawn takes four messages and one connection for each rank, one after the other. Its notices
 * go directly to all ranks, which adds little to that.
 *
 * mpirun ends a job of which no rank is left that it launched itself. So `cairn run` has it launch
 * one more, the *anchor*: the launch's last rank, a spare that is given a process only if none can
 * be spawned. It spawns the others, and stands in for acceptors (stand_in.c). */
#include "rank/recovery/recover_parts.h"

#include "foundation/base/array.h"
#include "foundation/rundir/config.h"

#include <stdlib.h>

#define PLACES_DEFAULT 64
#define SPEAK_SECONDS  1.0 /* for a rank that all have connected to */
/* In a larger launch the connections to one rank would not be made within SPAWN_SECONDS. */
#define LAUNCH_RANKS_MAX 512

void rank_list_add(cairn_process *p, rank_list *list, uint32_t rank)
{
    uint32_t *added = CAIRN_APPEND(list->ranks, list->count, list->capacity);

    if (added == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "recovery in place");
    } else {
        *added = rank;
    }
}

bool rank_list_has(const rank_list *list, uint32_t rank)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->ranks[i] == rank) {
            return true;
        }
    }
    return false;
}

uint32_t cairn_spawn_places(void)
{
    return cairn_link_spawns() ? (uint32_t)cairn_config_number(CONFIG_SPAWNS, PLACES_DEFAULT) : 0;
}

cairn_status spawn_start(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    const bool has_anchor = cairn_config_is_set(CONFIG_ANCHOR) && !cairn_config_equals(CONFIG_ANCHOR, "0");

    s->first = s->next = p->peers - cairn_spawn_places();
    s->anchor = has_anchor && s->first > p->count ? s->first - 1 : RC_NONE;
    s->parent = s->offered_by = RC_NONE;
    s->places = calloc(p->peers - s->first + 1, sizeof *s->places);
    return s->places == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

void spawn_free(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    for (uint32_t rank = s->first; s->places != NULL && rank < p->peers; rank++) {
        free(spawn_place_of(p, rank)->missing.ranks);
    }
    free(s->places);
    free(s->child.skipped.ranks);
    free(s->child.others.ranks);
    free(s->child.ports);
}

spawn_place *spawn_place_of(const cairn_process *p, uint32_t rank)
{
    const spawning *s = &p->recovery->spawn;

    return &s->places[rank - s->first];
}

bool spawn_is_possible(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    return s->next < p->peers && s->first <= LAUNCH_RANKS_MAX && !p->finishing;
}

bool spawn_frees_anchor(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    const bool frees = !s->is_anchor_free && recovery_peer_of(p, s->anchor) != RC_NONE;

    s->is_anchor_free = s->is_anchor_free || frees;
    return frees;
}

bool spawn_needs_anchor(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    return s->anchor != RC_NONE && !s->is_anchor_free && spawn_is_possible(p);
}

bool spawn_is_under_way(const cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;

    return s->next > s->first && now < s->until && !spawn_place_of(p, s->next - 1)->is_abandoned &&
           !spawn_had_time(p, s->next - 1, now);
}

/* A place in which no rank has been born yet may stay empty. */
static bool exists(const cairn_process *p, uint32_t rank)
{
    return rank < p->recovery->spawn.first ||
           (spawn_place_of(p, rank)->born_at > 0.0 && !spawn_place_of(p, rank)->is_abandoned);
}

bool spawn_had_time(const cairn_process *p, uint32_t rank, double now)
{
    return rank < p->recovery->spawn.first ||
           (spawn_place_of(p, rank)->born_at > 0.0 && now > spawn_place_of(p, rank)->born_at + SPEAK_SECONDS);
}

bool spawn_is_silent(const cairn_process *p, uint32_t peer, double now)
{
    const spawning *s = &p->recovery->spawn;
    const bool is_forgiven = now < s->forgiven_until && (s->forgiven == RC_NONE || s->forgiven == p->ranks[peer]);

    return peer != p->self && !cairn_has_left(p, peer) && (!is_forgiven || cairn_detector_ended(p, peer)) &&
           cairn_detector_suspects(p, peer);
}

/* ---------------------------------------------------------------- missing connections */

enum { CARRIERS = 1, LAUNCHED_SPARES = 2, SPAWNED_SPARES = 4, ONLY_SETTLED = 8 };

static bool is_live_among(const cairn_process *p, uint32_t rank, unsigned among, double now)
{
    const uint32_t peer = recovery_peer_of(p, rank);
    const unsigned spares = rank < p->recovery->spawn.first ? LAUNCHED_SPARES : SPAWNED_SPARES;

    return peer != RC_NONE && (among & (peer < p->count ? CARRIERS : spares)) != 0 && exists(p, rank) &&
           !spawn_is_silent(p, peer, now) && ((among & ONLY_SETTLED) == 0 || spawn_had_time(p, rank, now));
}

/* Of two ranks without a connection, one is spawned and has the other in its list. */
static bool lacks_connection(const cairn_process *p, uint32_t rank, unsigned among, double now)
{
    const spawning *s = &p->recovery->spawn;

    for (uint32_t i = 0; rank >= s->first && i < spawn_place_of(p, rank)->missing.count; i++) {
        if (is_live_among(p, spawn_place_of(p, rank)->missing.ranks[i], among, now)) {
            return true;
        }
    }
    for (uint32_t other = s->first; other < s->next; other++) {
        if (rank_list_has(&spawn_place_of(p, other)->missing, rank) && is_live_among(p, other, among, now)) {
            return true;
        }
    }
    return false;
}

bool spawn_misses(const cairn_process *p, uint32_t rank, bool spares, double now)
{
    return lacks_connection(p, rank, (spares ? SPAWNED_SPARES : CARRIERS | LAUNCHED_SPARES) | ONLY_SETTLED, now);
}

/* A spare of the launch goes before a spawned spare to which it has no connection. */
bool spawn_is_usable(const cairn_process *p, uint32_t rank, double now)
{
    const bool is_spawned = rank >= p->recovery->spawn.first;

    return exists(p, rank) &&
           !lacks_connection(p, rank, is_spawned ? CARRIERS | LAUNCHED_SPARES | SPAWNED_SPARES : CARRIERS, now);
}

void spawn_list_unusable(cairn_process *p, rank_list *list, double now)
{
    for (uint32_t peer = p->count; peer < p->peers; peer++) {
        if (p->ranks[peer] != CAIRN_NO_RANK && peer != p->self &&
            (!spawn_is_usable(p, peer, now) || (peer >= p->recovery->spawn.first && spawn_is_silent(p, peer, now)))) {
            rank_list_add(p, list, peer);
        }
    }
}

/* ---------------------------------------------------------------- orders */

void spawn_forget(cairn_process *p, uint32_t place)
{
    spawning *s = &p->recovery->spawn;

    if (place == recovery_own_rank(p) && p->self >= p->count) {
        cairn_fenced(p); /* the others have given it up */
    }
    if (p->ranks[place] == place) { /* it has not been given a process */
        spawn_place_of(p, place)->is_abandoned = true;
        cairn_link_lose(p->link, place);
    }
    if (place + 1 == s->next) {
        s->until = 0.0;
    }
}

void spawn_abandon(cairn_process *p, uint32_t place)
{
    cairn_send_control(p, CAIRN_TO_ALL, CONTROL_UNBORN, place);
    spawn_forget(p, place);
}

void spawn_note_order(cairn_process *p, uint32_t place, uint32_t parent, const uint32_t *skipped, size_t count)
{
    spawning *s = &p->recovery->spawn;
    const double now = cairn_monotonic();

    s->next = place + 1 > s->next ? place + 1 : s->next;
    s->until = now + SPAWN_SECONDS;
    s->parent = parent;
    s->forgiven = p->recovery->leads ? parent : RC_NONE;
    s->forgiven_until = now + SPAWN_FORGIVEN;
    if (parent != recovery_own_rank(p) || p->finishing || s->child.ports != NULL) {
        return;
    }
    s->child.is_due = true;
    s->child.place = place;
    s->child.skipped.count = s->child.others.count = 0;
    for (size_t i = 0; i < count; i++) {
        rank_list_add(p, &s->child.skipped, skipped[i]);
    }
}
