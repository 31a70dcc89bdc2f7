#include "protocols/detector/deadlock.h"

/* The graph while it is reduced. */
typedef struct graph {
    const cairn_blocked *blocked;
    const uint8_t *stuck;
    uint32_t count;
} graph;

const cairn_blocked_channel *cairn_deadlock_channel(const cairn_blocked *blocked, uint32_t peer)
{
    static const cairn_blocked_channel unused;
    uint32_t low = 0;
    uint32_t high = blocked->channels.count;

    while (low < high) {
        const uint32_t middle = low + ((high - low) / 2);
        const cairn_blocked_channel *c = &blocked->channels.items[middle];

        if (c->peer == peer) {
            return c;
        }
        if (c->peer < peer) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return &unused;
}

static bool is_empty(const graph *g, uint32_t from, uint32_t to, uint32_t stream)
{
    return cairn_deadlock_channel(&g->blocked[from], to)->sent[stream] ==
           cairn_deadlock_channel(&g->blocked[to], from)->consumed[stream];
}

/* The program of `from` sends nothing more, and `to` has all that it sent. */
static bool is_silent(const graph *g, uint32_t from, uint32_t to, uint32_t stream)
{
    return g->stuck[from] != STUCK_NOT && is_empty(g, from, to, stream);
}

/* ---------------------------------------------------------------- calls of MPI */

static uint32_t blocker_of_any_source(const graph *g, uint32_t rank, const cairn_blocked_term *term)
{
    const cairn_blocked *b = &g->blocked[rank];
    const cairn_blocked_span members = b->communicators.items[term->communicator].members;
    uint32_t blocker = rank;

    for (uint32_t i = members.first; i < members.first + members.count; i++) {
        const cairn_blocked_run *run = &b->runs.items[i];

        for (uint32_t k = 0; k < run->count; k++) {
            const uint32_t member = run->first + (k * (uint32_t)run->stride);

            if (!is_silent(g, member, rank, 0)) {
                return BLOCKED_NONE;
            }
            blocker = blocker == rank ? member : blocker;
        }
    }
    return blocker;
}

/* A rank that waits still matches messages with its open receives, and answers synchronous sends. */
static bool may_match(const graph *g, uint32_t sender, uint32_t receiver)
{
    const cairn_blocked *b = &g->blocked[receiver];

    for (uint32_t i = b->posted.first; i < b->posted.first + b->posted.count; i++) {
        const cairn_blocked_term *open = &b->terms.items[i];

        if (open->need == BLOCKED_RECEIVE && (open->peer == sender || open->peer == BLOCKED_ANY)) {
            return !is_empty(g, sender, receiver, 0);
        }
    }
    return false;
}

/* The target is stuck, and has served all of the origin's one-sided calls that it ever will. */
static bool has_served(const graph *g, uint32_t origin, uint32_t target)
{
    return is_silent(g, target, origin, 0) && (g->blocked[target].has_windows == 0 || is_empty(g, origin, target, 0));
}

/* A shared holder also blocks a shared request that is queued behind an exclusive one. Only the
 * target's record can show that a request is queued. */
static uint32_t blocker_of_lock(const graph *g, uint32_t rank, const cairn_blocked_term *term)
{
    const cairn_blocked *waiter = &g->blocked[rank];
    const uint32_t context = waiter->communicators.items[term->communicator].context;
    const bool is_queued = has_served(g, rank, term->peer);

    for (uint32_t i = 0; i < g->count; i++) {
        for (uint32_t k = 0; g->stuck[i] != STUCK_NOT && k < g->blocked[i].window_locks.count; k++) {
            const cairn_blocked_window_lock *held = &g->blocked[i].window_locks.items[k];

            if (held->context == context && held->target == term->peer &&
                (held->is_exclusive != 0 || term->need == BLOCKED_LOCK_EXCLUSIVE || is_queued)) {
                return i;
            }
        }
    }
    return is_queued && g->blocked[term->peer].has_windows == 0 ? term->peer : BLOCKED_NONE;
}

static uint32_t blocker_of_term(const graph *g, uint32_t rank, const cairn_blocked_term *term)
{
    const uint32_t peer = term->peer;
    bool is_blocked = false;

    if (peer == BLOCKED_ANY) {
        return term->need == BLOCKED_RECEIVE || term->need == BLOCKED_PROBE ? blocker_of_any_source(g, rank, term)
                                                                            : BLOCKED_NONE;
    }
    switch ((cairn_blocked_need)term->need) {
    case BLOCKED_RECEIVE:
    case BLOCKED_PROBE:
    case BLOCKED_POST:
    case BLOCKED_COMPLETE:
        is_blocked = is_silent(g, peer, rank, 0);
        break;
    case BLOCKED_COLLECTIVE:
        is_blocked = g->stuck[peer] == STUCK_WHOLLY && is_empty(g, peer, rank, 0);
        break;
    case BLOCKED_SYNCHRONOUS:
        is_blocked = is_silent(g, peer, rank, 0) && !may_match(g, rank, peer);
        break;
    case BLOCKED_REPLY:
        is_blocked = has_served(g, rank, peer);
        break;
    case BLOCKED_LOCK_SHARED:
    case BLOCKED_LOCK_EXCLUSIVE:
        return blocker_of_lock(g, rank, term);
    case BLOCKED_GENERALIZED:
        is_blocked = g->stuck[peer] != STUCK_NOT;
        break;
    case BLOCKED_TRANSFER:
        break;
    }
    return is_blocked ? peer : BLOCKED_NONE;
}

/* Of the request that begins at terms[*at], and ends at `end` at the latest. Moves *at behind it. */
static uint32_t blocker_of_request(const graph *g, uint32_t rank, uint32_t *at, uint32_t end)
{
    const cairn_blocked_term *terms = g->blocked[rank].terms.items;
    const uint32_t request = terms[*at].request;
    uint32_t blocker = BLOCKED_NONE;

    for (; *at < end && terms[*at].request == request; ++*at) {
        blocker = blocker == BLOCKED_NONE ? blocker_of_term(g, rank, &terms[*at]) : blocker;
    }
    return blocker;
}

static uint32_t blocker_of_call(const graph *g, uint32_t rank, const cairn_blocked_wait *wait)
{
    const uint32_t end = wait->terms.first + wait->terms.count;
    uint32_t first = BLOCKED_NONE;

    for (uint32_t at = wait->terms.first; at < end;) {
        const uint32_t blocker = blocker_of_request(g, rank, &at, end);

        if (wait->needs_one != 0 && blocker == BLOCKED_NONE) {
            return BLOCKED_NONE;
        }
        if (wait->needs_one == 0 && blocker != BLOCKED_NONE) {
            return blocker;
        }
        first = first == BLOCKED_NONE ? blocker : first;
    }
    return first;
}

static uint32_t blocker_of_threads(const graph *g, uint32_t rank)
{
    const cairn_blocked *b = &g->blocked[rank];
    uint32_t found = BLOCKED_NONE;

    for (uint32_t i = 0; i < b->waits.count; i++) {
        const uint32_t blocker = blocker_of_call(g, rank, &b->waits.items[i]);

        if (blocker == BLOCKED_NONE) {
            return BLOCKED_NONE;
        }
        found = found == BLOCKED_NONE || found == rank ? blocker : found;
    }
    return found;
}

static bool collective_may_advance(const graph *g, uint32_t rank)
{
    const cairn_blocked *b = &g->blocked[rank];
    const uint32_t end = b->posted.first + b->posted.count;

    for (uint32_t at = b->posted.first; at < end;) {
        if (b->terms.items[at].need != BLOCKED_COLLECTIVE) {
            at++;
        } else if (blocker_of_request(g, rank, &at, end) == BLOCKED_NONE) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- calls of Cairn */

static bool holds(const cairn_blocked *b, uint64_t lock)
{
    for (uint32_t i = 0; i < b->held_count; i++) {
        if (b->held[i] == lock) {
            return true;
        }
    }
    return false;
}

/* A wait that any rank could end. A wait for a key has then seen all changes. */
static uint32_t blocker_of_all(const graph *g, uint32_t rank)
{
    const cairn_blocked *b = &g->blocked[rank];

    for (uint32_t i = 0; i < g->count; i++) {
        if (b->by == BLOCKED_BY_ANY ? !is_silent(g, i, rank, b->stream)
                                    : g->stuck[i] == STUCK_NOT || g->blocked[i].wrote > b->seen) {
            return BLOCKED_NONE;
        }
    }
    return rank == 0 && g->count > 1 ? 1 : 0;
}

/* All permits are held for ever. */
static uint32_t blocker_of_permit(const graph *g, const cairn_blocked *b)
{
    uint32_t first = BLOCKED_NONE;
    uint32_t held = 0;

    for (uint32_t i = 0; i < g->count; i++) {
        if (g->stuck[i] != STUCK_NOT && holds(&g->blocked[i], b->lock)) {
            first = held++ == 0 ? i : first;
        }
    }
    return held >= b->permits ? first : BLOCKED_NONE;
}

/* A rank that has left more barriers may have left this one too, and the news is in flight. */
static bool is_absent(const cairn_blocked *b, const cairn_blocked *other)
{
    if (b->by == BLOCKED_BY_END) {
        return other->by != BLOCKED_BY_END;
    }
    return other->met <= b->met && (other->by != BLOCKED_BY_BARRIER || other->lock != b->lock);
}

static uint32_t blocker_of_meeting(const graph *g, const cairn_blocked *b)
{
    for (uint32_t i = 0; i < g->count; i++) {
        if (g->stuck[i] != STUCK_NOT && is_absent(b, &g->blocked[i])) {
            return i;
        }
    }
    return BLOCKED_NONE;
}

/* ---------------------------------------------------------------- the search */

static uint32_t blocker_of_rank(const graph *g, uint32_t rank)
{
    const cairn_blocked *b = &g->blocked[rank];

    switch ((cairn_blocked_by)b->by) {
    case BLOCKED_BY_MPI:
        return blocker_of_threads(g, rank);
    case BLOCKED_BY_MESSAGE:
        return is_silent(g, b->peer, rank, b->stream) ? b->peer : BLOCKED_NONE;
    case BLOCKED_BY_ANY:
    case BLOCKED_BY_KEY:
    case BLOCKED_BY_CONDITION:
        return blocker_of_all(g, rank);
    case BLOCKED_BY_LOCK:
        return blocker_of_permit(g, b);
    case BLOCKED_BY_BARRIER:
    case BLOCKED_BY_END:
        return blocker_of_meeting(g, b);
    case BLOCKED_NOT:
        break;
    }
    return BLOCKED_NONE;
}

static bool is_candidate(const cairn_blocked *before, const cairn_blocked *b, uint32_t incarnation, bool outside)
{
    return b->serial != 0 && b->serial == before->serial && b->is_active == 0 && b->incarnation == incarnation &&
           before->incarnation == incarnation &&
           !(outside && (b->by == BLOCKED_BY_KEY || b->by == BLOCKED_BY_CONDITION));
}

uint32_t cairn_deadlock_find(const cairn_deadlock_look *before, const cairn_deadlock_look *after, uint32_t count,
                             uint8_t *stuck)
{
    const graph g = {after->blocked, stuck, count};
    uint32_t left = 0;
    uint32_t newest = 0;
    bool changed = true;

    for (uint32_t i = 0; i < count; i++) {
        newest = after->blocked[i].incarnation > newest ? after->blocked[i].incarnation : newest;
    }
    for (uint32_t i = 0; i < count; i++) {
        stuck[i] =
            is_candidate(&before->blocked[i], &after->blocked[i], newest, after->outside) ? STUCK_WHOLLY : STUCK_NOT;
        left += stuck[i] != STUCK_NOT;
    }
    /* The passes alternate in direction, so that a pipeline of any length takes two. */
    for (bool ascends = true; changed; ascends = !ascends) {
        changed = false;
        for (uint32_t k = 0; k < count; k++) {
            const uint32_t i = ascends ? k : count - 1 - k;

            if (stuck[i] != STUCK_NOT && blocker_of_rank(&g, i) == BLOCKED_NONE) {
                stuck[i] = STUCK_NOT;
                changed = true;
                left--;
            } else if (stuck[i] == STUCK_WHOLLY && collective_may_advance(&g, i)) {
                stuck[i] = STUCK_PROGRAM;
                changed = true;
            }
        }
    }
    return left;
}

uint32_t cairn_deadlock_blocker(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t rank,
                                const cairn_blocked_term *term)
{
    return blocker_of_term(&(graph){blocked, stuck, count}, rank, term);
}

uint32_t cairn_deadlock_next(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t rank)
{
    const uint32_t blocker = blocker_of_rank(&(graph){blocked, stuck, count}, rank);

    if (blocker == BLOCKED_NONE) {
        return blocked[rank].by == BLOCKED_BY_MESSAGE ? blocked[rank].peer : rank;
    }
    return blocker;
}

uint32_t cairn_deadlock_cycle(const cairn_blocked *blocked, const uint8_t *stuck, uint32_t count, uint32_t *cycle)
{
    uint32_t at = 0;
    uint32_t length = 0;

    while (at < count && stuck[at] == STUCK_NOT) {
        at++;
    }
    if (at == count) {
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) { /* after so many steps it is in a cycle */
        at = cairn_deadlock_next(blocked, stuck, count, at);
    }
    do {
        cycle[length++] = at;
        at = cairn_deadlock_next(blocked, stuck, count, at);
    } while (at != cycle[0] && length < count);
    return length;
}
