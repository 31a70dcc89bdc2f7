#include "command/diagnosis/parts.h"

/* Contexts are compared, since each record numbers its communicators in its own way. */
static bool is_same_communicator(const cairn_blocked *one, uint32_t index, const cairn_blocked *other,
                                 uint32_t other_index)
{
    const cairn_blocked_communicator *const a = communicator_at(one, index);
    const cairn_blocked_communicator *const b = communicator_at(other, other_index);

    return a != NULL && b != NULL && a->context == b->context;
}

static miss_kind classify(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term, uint32_t receiver,
                          const cairn_blocked_message *message)
{
    const bool has_tag = term->tag == BLOCKED_ANY || term->tag == message->tag;
    const bool has_source = term->peer == BLOCKED_ANY || term->peer == message->from;
    const bool has_communicator =
        is_same_communicator(&d->blocked[rank], term->communicator, &d->blocked[receiver], message->communicator);

    if (message->is_collective != 0) {
        return MISS_NONE;
    }
    if (receiver != rank) {
        return has_tag && has_source && has_communicator ? MISS_DESTINATION : MISS_NONE;
    }
    if (!has_source) {
        return has_tag && has_communicator ? MISS_SOURCE : MISS_NONE;
    }
    if (has_communicator) {
        return has_tag ? MISS_NONE : MISS_TAG;
    }
    return has_tag ? MISS_COMMUNICATOR : MISS_NONE;
}

static void search_messages(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term, uint32_t receiver,
                            near_miss *best)
{
    const cairn_blocked *const record = &d->blocked[receiver];

    for (uint32_t i = 0; i < record->unmatched.count; i++) {
        const miss_kind kind = classify(d, rank, term, receiver, &record->unmatched.items[i]);

        if (kind < best->kind) {
            *best = (near_miss){kind, &record->unmatched.items[i], receiver};
        }
    }
}

near_miss cause_near_miss(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term)
{
    near_miss best = {.kind = MISS_NONE};

    if ((term->need != BLOCKED_RECEIVE && term->need != BLOCKED_PROBE) || d->stuck[rank] == STUCK_NOT ||
        cairn_deadlock_blocker(d->blocked, d->stuck, d->count, rank, term) == BLOCKED_NONE) {
        return best;
    }
    search_messages(d, rank, term, rank, &best);
    if (term->peer != BLOCKED_ANY) {
        const cairn_blocked *const sender = &d->blocked[term->peer];

        for (uint32_t i = 0; i < sender->channels.count && best.kind > MISS_DESTINATION; i++) {
            search_messages(d, rank, term, (uint32_t)sender->channels.items[i].peer, &best);
        }
    }
    return best;
}

/* The term with which the peer of `term` waits in the same collective call, or NULL. */
static const cairn_blocked_term *peer_in_call(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term)
{
    const cairn_blocked *const peer = &d->blocked[term->peer];

    for (uint32_t i = 0; i < peer->terms.count; i++) {
        const cairn_blocked_term *const other = &peer->terms.items[i];

        if (other->need == BLOCKED_COLLECTIVE && other->peer != BLOCKED_ANY && other->tag == term->tag &&
            is_same_communicator(&d->blocked[rank], term->communicator, peer, other->communicator)) {
            return other;
        }
    }
    return NULL;
}

uint32_t cause_awaited(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term)
{
    const cairn_blocked_term *link = term;

    if (term->need == BLOCKED_LOCK_SHARED || term->need == BLOCKED_LOCK_EXCLUSIVE) {
        return d->stuck[rank] == STUCK_NOT ? BLOCKED_ANY
                                           : cairn_deadlock_blocker(d->blocked, d->stuck, d->count, rank, term);
    }
    if (term->need != BLOCKED_COLLECTIVE || term->peer == BLOCKED_ANY) {
        return term->peer;
    }
    for (uint32_t at = rank, steps = 0; steps < d->count && (steps == 0 || at != rank); steps++) {
        const cairn_blocked_term *const next = peer_in_call(d, at, link);

        if (next == NULL) {
            return link->peer;
        }
        at = link->peer;
        link = next;
    }
    return term->peer; /* they wait in a circle within one call, whose arguments must differ */
}
