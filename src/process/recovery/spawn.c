/* Ranks that are started while the job runs (MPI_Comm_spawn), to be spares from then on.
 *
 * The leader sees that there are fewer spares than processes that are lost, or than it likes to
 * have after a loss, and names the next place and who is to spawn: a spare if one is idle, else
 * another process than itself, since that blocks for some tenths of a second. Not before: messages
 * to and from a spawned rank go through TCP, and from the first one on every call of MPI asks the
 * kernel for them. The child tells its parent a port for each of the others; the parent hands them
 * out, one at a time, so that a death in between hangs the child alone; each connects, and says so
 * to all. A leader takes a spawned rank for a spare when everybody that is not silent has connected
 * to it, and it is itself heard of.
 *
 * mpirun ends a job of which no rank is left that it launched itself. So `cairn run` has it launch
 * one more, the *anchor*: the launch's last rank, a spare that is given a process only if none can
 * be spawned. It spawns the others, and stands in for acceptors (stand_in.c). */
#include "process/recovery/recover_parts.h"

#include "rundir/config.h"

#include <stdlib.h>
#include <string.h>

#define PLACES_DEFAULT 64
#define SPEAK_SECONDS  1.0 /* for one that all have connected to */

uint32_t cairn_spawn_places(void)
{
    return cairn_link_spawns() ? (uint32_t)cairn_config_number(CONFIG_SPAWNS, PLACES_DEFAULT) : 0;
}

cairn_status spawn_start(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    const bool anchor = cairn_config_is_set(CONFIG_ANCHOR) && !cairn_config_equals(CONFIG_ANCHOR, "0");

    s->first = s->next = p->peers - cairn_spawn_places();
    s->anchor = anchor && s->first > p->count ? s->first - 1 : RC_NONE;
    s->orders_to = RC_NONE;
    s->invited = RC_NONE;
    s->unborn = calloc(p->peers, sizeof *s->unborn);
    s->parents = malloc(p->peers * sizeof *s->parents);
    s->whole = calloc(p->peers, sizeof *s->whole);
    s->others = calloc(p->peers, sizeof *s->others);
    s->ports = calloc(p->peers, sizeof *s->ports);
    s->forgiven = calloc(p->peers, sizeof *s->forgiven);
    s->connected = calloc(p->peers, p->peers);
    s->absent = calloc(p->peers, sizeof *s->absent);
    if (s->forgiven == NULL || s->connected == NULL || s->absent == NULL || s->unborn == NULL || s->others == NULL ||
        s->ports == NULL || s->parents == NULL || s->whole == NULL) {
        return CAIRN_E_NOMEM;
    }
    memset(s->parents, 0xff, p->peers * sizeof *s->parents);
    return CAIRN_OK;
}

void spawn_free(recovery *r)
{
    free(r->spawn.forgiven);
    free(r->spawn.connected);
    free(r->spawn.absent);
    free(r->spawn.unborn);
    free(r->spawn.parents);
    free(r->spawn.whole);
    free(r->spawn.others);
    free(r->spawn.ports);
}

bool spawn_is_possible(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    return s->next < p->peers && !p->finishing;
}

bool spawn_frees_anchor(cairn_process *p)
{
    spawning *s = &p->recovery->spawn;
    bool frees = s->anchor != RC_NONE && !s->anchor_free && recovery_peer_of(p, s->anchor) != RC_NONE;

    s->anchor_free = s->anchor_free || frees;
    return frees;
}

bool spawn_needs_anchor(const cairn_process *p)
{
    const spawning *s = &p->recovery->spawn;

    return s->anchor != RC_NONE && !s->anchor_free && spawn_is_possible(p);
}

bool spawn_is_under_way(const cairn_process *p, double now)
{
    const spawning *s = &p->recovery->spawn;

    return s->next > s->first && now < s->until && !s->unborn[s->next - 1] && !spawn_had_time(p, s->next - 1, now);
}

bool spawn_had_time(const cairn_process *p, uint32_t rank, double now)
{
    const spawning *s = &p->recovery->spawn;

    return rank < s->first || (s->whole[rank] > 0.0 && now > s->whole[rank] + SPEAK_SECONDS);
}

/* A place in which nobody has come yet may stay empty. */
static bool is_there(const spawning *s, uint32_t rank)
{
    return rank < s->first || (rank < s->next && !s->unborn[rank] && s->whole[rank] > 0.0);
}

bool spawn_misses(const cairn_process *p, uint32_t rank, bool spares, double now)
{
    const recovery *r = p->recovery;
    const spawning *s = &r->spawn;

    for (uint32_t i = 0; i < p->peers; i++) {
        uint32_t other = p->ranks[i];

        if (other != RC_NONE && other != rank && !r->silent[other] && is_there(s, other) &&
            !s->connected[(size_t)rank * p->peers + other] && (i >= p->count && other >= s->first) == spares &&
            (now <= 0.0 || spawn_had_time(p, other, now))) {
            return true;
        }
    }
    return false;
}

bool spawn_is_usable(const cairn_process *p, uint32_t rank)
{
    const spawning *s = &p->recovery->spawn;

    if (rank < s->first) {
        return true;
    }
    /* One that comes now may speak before this leader has heard that all have connected to it. That
     * is no reason to take a process from its rank. */
    return rank < s->next && !s->unborn[rank] && !spawn_misses(p, rank, false, 0.0) &&
           (recovery_peer_of(p, rank) < p->count || !spawn_misses(p, rank, true, 0.0));
}

void spawn_forget(cairn_process *p, uint32_t place)
{
    spawning *s = &p->recovery->spawn;

    if (place == recovery_own_rank(p) && p->self >= p->count) {
        cairn_fenced(p); /* the others have given it up */
    }
    if (p->ranks[place] == place) { /* and has not been given a process */
        s->unborn[place] = 1;
        cairn_link_lose(p->link, place);
    }
    if (place + 1 == s->next) {
        s->until = 0.0;
    }
}
