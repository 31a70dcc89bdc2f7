/* The probable mistake behind a deadlock. The rules are tried in turn, the most specific one
 * first. */
#include "command/diagnosis/parts.h"
#include "foundation/base/text.h"

#include <string.h>

typedef struct adviser {
    const cairn_diagnosis *d;
    char *text;
    size_t capacity;
} adviser;

/* Returns true, for a rule that has applied. */
#define SAY(a, ...) ((void)cairn_text_append((a)->text, (a)->capacity, __VA_ARGS__), true)

/* ---------------------------------------------------------------- what ranks wait for */

/* The terms of a rank's calls that are never satisfied, one after the other; NULL after the
 * last. */
static const cairn_blocked_term *next_term(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *after)
{
    const cairn_blocked *const blocked = &d->blocked[rank];

    for (uint32_t i = 0; i < blocked->waits.count && d->stuck[rank] != STUCK_NOT; i++) {
        const cairn_blocked_span terms = blocked->waits.items[i].terms;

        for (uint32_t k = terms.first; k < terms.first + terms.count; k++) {
            const cairn_blocked_term *const term = &blocked->terms.items[k];

            if ((after == NULL || term > after) &&
                cairn_deadlock_blocker(d->blocked, d->stuck, d->count, rank, term) != BLOCKED_NONE) {
                return term;
            }
        }
    }
    return NULL;
}

/* A probe counts as a receive. */
static const cairn_blocked_term *find_term(const cairn_diagnosis *d, uint32_t rank, cairn_blocked_need need)
{
    const cairn_blocked_term *term = next_term(d, rank, NULL);

    while (term != NULL && (term->need == BLOCKED_PROBE ? BLOCKED_RECEIVE : term->need) != need) {
        term = next_term(d, rank, term);
    }
    return term;
}

static const char *call_of(const cairn_diagnosis *d, uint32_t rank)
{
    const cairn_blocked *const blocked = &d->blocked[rank];

    if (blocked->by == BLOCKED_BY_END) {
        return "MPI_Finalize";
    }
    return blocked->by == BLOCKED_BY_MPI && blocked->waits.count > 0 ? blocked->waits.items[0].call : "a call of Cairn";
}

static bool is_finalizing(const cairn_diagnosis *d, uint32_t rank)
{
    return strcmp(call_of(d, rank), "MPI_Finalize") == 0;
}

static bool is_in_cycle(const cairn_diagnosis *d, uint32_t rank)
{
    for (uint32_t i = 0; i < d->cycle_length; i++) {
        if (d->cycle[i] == rank) {
            return true;
        }
    }
    return false;
}

static bool all_wait_for(const cairn_diagnosis *d, cairn_blocked_need need)
{
    for (uint32_t i = 0; i < d->cycle_length; i++) {
        if (find_term(d, d->cycle[i], need) == NULL) {
            return false;
        }
    }
    return true;
}

/* Whether the sender of that message waits for its receive only because of --watch mpi. */
static bool is_sent_strictly(const cairn_diagnosis *d, near_miss miss)
{
    const uint32_t sender = miss.message->from;

    for (const cairn_blocked_term *t = next_term(d, sender, NULL); t != NULL; t = next_term(d, sender, t)) {
        if (t->need == BLOCKED_SYNCHRONOUS && t->is_strict != 0 && t->peer == miss.receiver &&
            t->tag == miss.message->tag) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- messages that nearly match */

typedef struct suspect {
    uint32_t rank;
    const cairn_blocked_term *term;
    near_miss miss;
} suspect;

/* A rank outside the cycle may well have a correct message that resembles the awaited one. That is
 * the better explanation if the ranks of the cycle only wait for each other's messages. */
static bool is_bystanders(const cairn_diagnosis *d, near_miss miss)
{
    return (miss.kind == MISS_SOURCE || miss.kind == MISS_DESTINATION) && d->cycle_length > 1 &&
           !is_in_cycle(d, miss.kind == MISS_SOURCE ? miss.message->from : miss.receiver) &&
           all_wait_for(d, BLOCKED_RECEIVE);
}

/* Of a rank outside the cycle, only a message counts that keeps a rank of the cycle waiting. */
static void examine(const cairn_diagnosis *d, uint32_t rank, bool is_outside, suspect *best)
{
    for (const cairn_blocked_term *t = next_term(d, rank, NULL); t != NULL; t = next_term(d, rank, t)) {
        const near_miss miss = cause_near_miss(d, rank, t);

        if (miss.kind < best->miss.kind &&
            (is_outside ? is_sent_strictly(d, miss) && is_in_cycle(d, miss.message->from) : !is_bystanders(d, miss))) {
            *best = (suspect){rank, t, miss};
        }
    }
}

static bool advise_on_near_miss(const adviser *a)
{
    const cairn_diagnosis *const d = a->d;
    const bool all_send = all_wait_for(d, BLOCKED_SYNCHRONOUS);
    suspect s = {.miss.kind = MISS_NONE};

    for (uint32_t i = 0; i < d->cycle_length; i++) {
        examine(d, d->cycle[i], false, &s);
    }
    for (uint32_t rank = 0; rank < d->count && s.miss.kind == MISS_NONE && !all_send; rank++) {
        examine(d, rank, true, &s);
    }
    if (s.miss.kind == MISS_NONE) {
        return false;
    }
    const uint32_t sender = s.miss.message->from;

    if (s.miss.kind == MISS_TAG) {
        (void)SAY(a,
                  "probably a wrong tag: rank %u receives with tag %u, and rank %u sends with tag %u. Give both the "
                  "same tag",
                  s.rank, s.term->tag, sender, s.miss.message->tag);
    } else if (s.miss.kind == MISS_COMMUNICATOR) {
        (void)SAY(a,
                  "probably a wrong communicator: rank %u receives on another one than rank %u sends on. Give both "
                  "calls the same communicator",
                  s.rank, sender);
    } else if (s.miss.kind == MISS_SOURCE) {
        (void)SAY(a,
                  "probably a wrong source: rank %u receives from rank %u, and its message comes from rank %u. Check "
                  "the source of the receive, and the destination of the send",
                  s.rank, s.term->peer, sender);
    } else {
        (void)SAY(a,
                  "probably a wrong destination: rank %u sends to rank %u, and rank %u waits for such a message. "
                  "Check the destination of the send, and the source of the receive",
                  sender, s.miss.receiver, s.rank);
    }
    /* This looks the same as two correct messages that are received in the other order. */
    if (is_sent_strictly(d, s.miss)) {
        (void)SAY(a, ". If both are right, the awaited message comes after a send that waits for its receive, as MPI "
                     "allows and --watch mpi enforces: receive in the order of sending, or use MPI_Isend");
    }
    return true;
}

/* ---------------------------------------------------------------- all ranks do the same */

static bool advise_on_order(const adviser *a)
{
    const cairn_diagnosis *const d = a->d;

    if (all_wait_for(d, BLOCKED_SYNCHRONOUS)) {
        bool is_strict = false;

        for (uint32_t i = 0; i < d->cycle_length; i++) {
            is_strict = is_strict || find_term(d, d->cycle[i], BLOCKED_SYNCHRONOUS)->is_strict != 0;
        }
        return SAY(a, "%s. Unless a receive is missing, post it first with MPI_Irecv, or use MPI_Sendrecv",
                   is_strict ? "the program relies on buffering, which MPI does not promise and --watch mpi withholds: "
                               "each of these ranks sends before it receives"
                             : "each of these ranks sends before it receives, and a synchronous send waits for its "
                               "receive");
    }
    if (!all_wait_for(d, BLOCKED_RECEIVE)) {
        return false;
    }
    if (d->cycle_length == 1) {
        return SAY(a, "rank %u waits for a message from itself: check the source of the receive", d->cycle[0]);
    }
    return SAY(a, "each of these ranks receives before it sends. Unless a send is missing, let one of them send first, "
                  "or use MPI_Sendrecv or MPI_Irecv");
}

/* ---------------------------------------------------------------- one rank lacks a call */

static bool has_collective_message(const cairn_blocked *blocked, uint32_t from)
{
    for (uint32_t i = 0; i < blocked->unmatched.count; i++) {
        if (blocked->unmatched.items[i].from == from && blocked->unmatched.items[i].is_collective != 0) {
            return true;
        }
    }
    return false;
}

static bool advise_on_collective(const adviser *a, uint32_t rank, uint32_t next)
{
    const cairn_diagnosis *const d = a->d;
    const cairn_blocked_term *const term = is_finalizing(d, rank) ? NULL : find_term(d, rank, BLOCKED_COLLECTIVE);
    const uint32_t absent = term == NULL ? BLOCKED_ANY : cause_awaited(d, rank, term);

    if (term == NULL && d->blocked[next].by == BLOCKED_BY_END && find_term(d, rank, BLOCKED_RECEIVE) != NULL &&
        has_collective_message(&d->blocked[rank], next)) {
        return SAY(a,
                   "rank %u has made a collective call, such as MPI_Bcast, that rank %u has not made. All ranks of "
                   "the communicator must make it: a receive does not match it",
                   next, rank);
    }
    if (absent == BLOCKED_ANY) {
        return false;
    }
    (void)SAY(a,
              "all ranks of a communicator must make the same collective calls in the same order, but rank %u is in "
              "%s, and rank %u in %s",
              rank, call_of(d, rank), absent, call_of(d, absent));
    if (term->is_strict != 0 && !is_finalizing(d, absent) && strstr(call_of(d, rank), "Barrier") == NULL) {
        (void)SAY(a,
                  ". If rank %u makes that call later, the program relies on a collective call returning before all "
                  "ranks have entered it, which MPI does not promise and --watch mpi prevents",
                  absent);
    }
    return true;
}

static bool advise_on_send(const adviser *a, uint32_t rank, uint32_t next)
{
    const cairn_blocked_term *const term = find_term(a->d, rank, BLOCKED_SYNCHRONOUS);

    (void)next;
    if (term == NULL) {
        return false;
    }
    (void)SAY(a, "a receive is missing or comes too late: rank %u sends to rank %u, which is in %s", rank, term->peer,
              call_of(a->d, term->peer));
    if (term->is_strict != 0 && !is_finalizing(a->d, term->peer)) {
        (void)SAY(a, ". If it receives later, the send needs a buffer, which MPI does not promise and --watch mpi "
                     "withholds: post the receive earlier with MPI_Irecv, or use MPI_Isend");
    }
    return true;
}

static bool advise_on_receive(const adviser *a, uint32_t rank, uint32_t next)
{
    return find_term(a->d, rank, BLOCKED_RECEIVE) != NULL && is_finalizing(a->d, next) &&
           SAY(a,
               "a send is missing, or there is a receive too many: rank %u waits for a message, and rank %u has "
               "reached MPI_Finalize without sending it",
               rank, next);
}

static bool advise_on_any_rank(const adviser *a, bool (*rule)(const adviser *a, uint32_t rank, uint32_t next))
{
    for (uint32_t i = 0; i < a->d->cycle_length; i++) {
        if (rule(a, a->d->cycle[i], a->d->cycle[(i + 1) % a->d->cycle_length])) {
            return true;
        }
    }
    return false;
}

static bool advise_on_mpi(const adviser *a)
{
    return advise_on_near_miss(a) || advise_on_order(a) || advise_on_any_rank(a, advise_on_send) ||
           advise_on_any_rank(a, advise_on_collective) || advise_on_any_rank(a, advise_on_receive);
}

void cairn_diagnosis_advice(const cairn_diagnosis *d, char *text, size_t capacity)
{
    const adviser a = {d, text, capacity};
    uint32_t idle = 0;
    bool has_lock = false;
    bool is_mpi = false;

    text[0] = '\0';
    for (uint32_t i = 0; i < d->cycle_length; i++) {
        const cairn_blocked *const blocked = &d->blocked[d->cycle[i]];

        idle += blocked->safe;
        has_lock = has_lock || blocked->by == BLOCKED_BY_LOCK;
        is_mpi = is_mpi || blocked->by == BLOCKED_BY_MPI;
    }
    if (has_lock) { /* Coffman, Elphick and Shoshani, "System Deadlocks" (1971) */
        (void)SAY(&a,
                  "all of Coffman's conditions hold: mutual exclusion, hold and wait, no preemption, circular wait. "
                  "Removing any one of them prevents the deadlock");
    } else if (!is_mpi) {
        (void)SAY(
            &a, "%s",
            idle == d->cycle_length
                ? "this is a circular wait in which all ranks are idle and no message is in flight: the job is over "
                  "and no rank ends it, or a token is lost"
                : "this is a circular wait without locks: a message was never sent, or a token is lost");
    } else if (!advise_on_mpi(&a)) {
        (void)SAY(&a, "this is a circular wait: each of these calls needs one that a waiting rank has not reached");
    }
}
