/* The search for deadlocks, in MPI programs: several threads and requests, any source, synchronous
 * sends, nonblocking collective calls and window locks. A rank that waits still matches messages,
 * advances collective calls and serves its window, and its record may be out of date.
 *
 *   alarm    no thread of a rank that was called stuck returns, although the others then do all
 *            that they can for it
 *   missed   when no rank can continue, and not all have finished, all are found
 *   blinded  two ranks that wait for each other are found while the others keep running, and keep
 *            sending to them */
#include "../chance.h"
#include "../seeds.h"
#include "protocols/detector/deadlock.h"

#include <inttypes.h>
#include <string.h>

enum { RANKS = 5, THREADS = 2, REQUESTS = 6, QUEUE = 64, TAGS = 2, UNSENT_TAG = TAGS, TERMS = 4 * REQUESTS };

typedef enum message_kind { DATA, ANSWER, PART, LOCK_SHARED, LOCK_EXCLUSIVE, UNLOCK, FLUSH } message_kind;

typedef struct message {
    message_kind kind;
    uint32_t from, tag;
    uint32_t answer; /* the sender's request plus one; 0: none */
} message;

typedef struct queue {
    message items[QUEUE];
    uint32_t count;
} queue;

typedef struct request {
    bool is_used, is_complete;
    uint32_t thread;
    cairn_blocked_need need;
    uint32_t peer, tag; /* a collective call sends to `peer` when it has its parts */
    uint32_t parts;     /* a bit for each rank whose part it lacks */
    uint32_t group;     /* of any source: 0 has all ranks, 1 the even ones */
} request;

typedef struct thread {
    bool waits, needs_one;
    uint32_t requests; /* a bit for each */
} thread;

/* A record with the memory of its lists. */
typedef struct record {
    cairn_blocked head;
    cairn_blocked_wait waits[THREADS];
    cairn_blocked_term terms[TERMS];
    cairn_blocked_window_lock locks[RANKS];
    cairn_blocked_channel channels[RANKS];
} record;

typedef enum lock_mode { UNLOCKED, SHARED, EXCLUSIVE } lock_mode;

typedef struct rank {
    thread threads[THREADS];
    request requests[REQUESTS];
    queue in[RANKS], unmatched, lock_queue;
    cairn_blocked_channel channels[RANKS];
    lock_mode holds[RANKS];
    int holders; /* of its own window; -1: one, exclusively */
    bool has_finished, is_called_stuck;
    record shown;
} rank;

typedef struct totals {
    uint64_t steps, alarms, standstills, planted;
} totals;

static rank ranks[RANKS];
static record samples[2][RANKS];
static uint32_t count, thread_count, next_sampled;
static uint64_t serials;
static bool has_windows, only_locks, helps, is_planted;
static chance dice;
static seeds_outcome *outcome;
static FILE *trace;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)chance_below(&dice, limit);
}

static void fail(const char *property, const char *what, uint32_t r)
{
    outcome->broken = property;
    (void)snprintf(outcome->detail, sizeof outcome->detail, "rank %u %s", r, what);
}

/* ---------------------------------------------------------------- messages */

static void push(queue *q, message m)
{
    if (q->count < QUEUE) { /* only `unmatched` fills up */
        q->items[q->count++] = m;
    }
}

static message pop(queue *q, uint32_t at)
{
    const message m = q->items[at];

    memmove(q->items + at, q->items + at + 1, (--q->count - at) * sizeof m);
    return m;
}

static void send_to(uint32_t from, uint32_t to, message_kind kind, uint32_t tag, uint32_t answer)
{
    ranks[from].channels[to].sent[0]++;
    push(&ranks[to].in[from], (message){kind, from, tag, answer});
    if (trace != NULL) {
        fprintf(trace, "%u sends to %u: kind %u, tag %u, answer %u\n", from, to, kind, tag, answer);
    }
}

static bool is_open(const request *q)
{
    return q->is_used && !q->is_complete;
}

/* Returns true if the request has taken the message. */
static bool offer(uint32_t r, request *q, const message *m)
{
    const bool is_source = q->peer == BLOCKED_ANY ? q->group == 0 || m->from % 2 == 0 : q->peer == m->from;

    if (is_open(q) && q->need == BLOCKED_RECEIVE && m->kind == DATA && is_source && q->tag == m->tag) {
        q->is_complete = true;
        if (m->answer != 0) {
            send_to(r, m->from, ANSWER, 0, m->answer);
        }
        return true;
    }
    if (is_open(q) && q->need == BLOCKED_COLLECTIVE && m->kind == PART && (q->parts >> m->from & 1U) != 0) {
        q->parts &= ~(1U << m->from);
        q->is_complete = q->parts == 0;
        if (q->is_complete) {
            send_to(r, q->peer, PART, 0, 0);
        }
        return true;
    }
    return false;
}

static void grant(uint32_t r)
{
    rank *own = &ranks[r];

    while (own->lock_queue.count > 0 &&
           (own->lock_queue.items[0].kind == LOCK_EXCLUSIVE ? own->holders == 0 : own->holders >= 0)) {
        const message m = pop(&own->lock_queue, 0);

        own->holders = m.kind == LOCK_EXCLUSIVE ? -1 : own->holders + 1;
        send_to(r, m.from, ANSWER, 0, m.answer);
    }
}

static void handle(uint32_t r, const message *m)
{
    rank *own = &ranks[r];

    if (m->kind == ANSWER) {
        own->requests[m->answer - 1].is_complete = true;
    } else if (m->kind == FLUSH) {
        send_to(r, m->from, ANSWER, 0, m->answer);
    } else if (m->kind == UNLOCK) {
        own->holders = own->holders < 0 ? 0 : own->holders - 1;
        own->shown.head.serial = own->lock_queue.count > 0 ? 0 : own->shown.head.serial;
        grant(r);
    } else if (m->kind == LOCK_SHARED || m->kind == LOCK_EXCLUSIVE) {
        push(&own->lock_queue, *m);
        grant(r);
    } else {
        for (request *q = own->requests; q < own->requests + REQUESTS; q++) {
            if (offer(r, q, m)) {
                return;
            }
        }
        push(&own->unmatched, *m);
    }
}

/* Like libcairnmpi, a thread whose rank has nothing else to serve reads one channel only. */
static bool reads(uint32_t r, uint32_t from)
{
    const rank *own = &ranks[r];
    const request *only = NULL;

    if (own->has_finished) {
        return false;
    }
    for (uint32_t i = 0; i < REQUESTS; i++) {
        if (is_open(&own->requests[i])) {
            if (only != NULL || (own->threads[0].requests >> i & 1U) == 0) {
                return true;
            }
            only = &own->requests[i];
        }
    }
    return has_windows || thread_count > 1 || only == NULL || only->need == BLOCKED_COLLECTIVE ||
           only->peer == BLOCKED_ANY || only->peer == from;
}

static bool consume(uint32_t r, uint32_t from)
{
    if (ranks[r].in[from].count == 0 || !reads(r, from)) {
        return false;
    }
    const message m = pop(&ranks[r].in[from], 0);

    ranks[r].channels[from].consumed[0]++;
    handle(r, &m);
    return true;
}

/* ---------------------------------------------------------------- the program */

/* Returns the request's bit, or 0 if there is none left. */
static uint32_t start(uint32_t r, uint32_t t, request wanted)
{
    rank *own = &ranks[r];
    uint32_t at = 0;

    while (at < REQUESTS && own->requests[at].is_used) {
        at++;
    }
    if (at == REQUESTS) {
        return 0;
    }
    request *q = &own->requests[at];

    *q = wanted;
    q->is_used = true;
    q->thread = t;
    for (uint32_t i = 0; i < own->unmatched.count;) {
        if (offer(r, q, &own->unmatched.items[i])) {
            (void)pop(&own->unmatched, i);
        } else {
            i++;
        }
    }
    if (q->need != BLOCKED_RECEIVE && q->need != BLOCKED_COLLECTIVE) {
        const message_kind lock = q->need == BLOCKED_LOCK_SHARED ? LOCK_SHARED : LOCK_EXCLUSIVE;

        send_to(r, q->peer,
                q->need == BLOCKED_SYNCHRONOUS ? DATA
                : q->need == BLOCKED_REPLY     ? FLUSH
                                               : lock,
                q->tag, at + 1);
    }
    return 1U << at;
}

static void wait_for(uint32_t r, uint32_t t, uint32_t requests, bool needs_one)
{
    ranks[r].threads[t] = (thread){.waits = requests != 0, .needs_one = needs_one, .requests = requests};
    if (trace != NULL && requests != 0) {
        fprintf(trace, "%u.%u waits for %s of %#x\n", r, t, needs_one ? "one" : "all", requests);
    }
}

static bool is_lock(const request *q)
{
    return q->need == BLOCKED_LOCK_SHARED || q->need == BLOCKED_LOCK_EXCLUSIVE;
}

static uint32_t complete_ones(const rank *own)
{
    uint32_t bits = 0;

    for (uint32_t i = 0; i < REQUESTS; i++) {
        bits |= (uint32_t)(own->requests[i].is_used && own->requests[i].is_complete) << i;
    }
    return bits;
}

static bool returns(uint32_t r, uint32_t t)
{
    rank *own = &ranks[r];
    thread *th = &own->threads[t];
    const uint32_t done = complete_ones(own) & th->requests;

    if (th->needs_one ? done == 0 : done != th->requests) {
        return false;
    }
    own->shown.head.serial = 0;
    *th = (thread){0};
    for (uint32_t i = 0; i < REQUESTS; i++) {
        request *q = &own->requests[i];

        q->is_used = q->is_used && (done >> i & 1U) == 0;
        if ((done >> i & 1U) != 0 && is_lock(q)) {
            own->holds[q->peer] = q->need == BLOCKED_LOCK_SHARED ? SHARED : EXCLUSIVE;
        }
    }
    if (own->is_called_stuck) {
        fail("alarm", "was called stuck, and has continued", r);
    }
    return true;
}

static void use_lock(uint32_t r, uint32_t t, uint32_t target)
{
    rank *own = &ranks[r];

    if (own->holds[target] != UNLOCKED) {
        own->holds[target] = UNLOCKED;
        send_to(r, target, UNLOCK, 0, 0);
    } else if (!helps && t == 0) {
        const cairn_blocked_need need = below(2) == 0 ? BLOCKED_LOCK_SHARED : BLOCKED_LOCK_EXCLUSIVE;

        wait_for(r, t, start(r, t, (request){.need = need, .peer = target}), false);
    }
}

static uint32_t requests_of(const rank *own, uint32_t t)
{
    uint32_t bits = 0;

    for (uint32_t i = 0; i < REQUESTS; i++) {
        bits |= (uint32_t)(own->requests[i].is_used && own->requests[i].thread == t) << i;
    }
    return bits;
}

/* Receives what has arrived, so that a synchronous sender gets its answer. */
static void receive_unmatched(uint32_t r)
{
    if (ranks[r].unmatched.count > 0) {
        const message m = pop(&ranks[r].unmatched, 0);

        if (m.answer != 0) {
            send_to(r, m.from, ANSWER, 0, m.answer);
        }
    }
}

static void act(uint32_t r, uint32_t t)
{
    const uint32_t peer = below(count);
    const uint32_t tag = below(TAGS);
    const uint32_t what = only_locks && below(4) != 0 ? 5 : below(helps ? 6 : 15);

    if (ranks[peer].in[r].count > QUEUE / 4) {
        return;
    }
    if (what < 4) {
        send_to(r, peer, what < 3 ? DATA : PART, tag, 0);
    } else if (what == 4) {
        receive_unmatched(r);
    } else if (what == 5 && has_windows) {
        use_lock(r, t, only_locks ? peer % 2 : peer);
    } else if (helps) {
        return;
    } else if (what < 9) {
        (void)start(
            r, t,
            (request){
                .need = BLOCKED_RECEIVE, .peer = below(3) == 0 ? BLOCKED_ANY : peer, .tag = tag, .group = below(2)});
    } else if (what == 9) {
        (void)start(r, t, (request){.need = BLOCKED_SYNCHRONOUS, .peer = peer, .tag = tag});
    } else if (what == 10) {
        const uint32_t source = below(count);

        (void)start(r, t,
                    (request){.need = BLOCKED_COLLECTIVE, .peer = peer, .parts = 1U << source | 1U << below(count)});
    } else if (what == 11 && has_windows) {
        wait_for(r, t, start(r, t, (request){.need = BLOCKED_REPLY, .peer = peer}), false);
    } else if (what == 12 && thread_count == 1 && below(8) == 0) {
        ranks[r].has_finished = true;
    } else {
        wait_for(r, t, requests_of(&ranks[r], t) & below(1U << REQUESTS), tag == 0);
    }
}

/* ---------------------------------------------------------------- records */

static void add_terms(record *out, const request *q, uint32_t number)
{
    for (uint32_t i = 0; i < count; i++) {
        if (q->need == BLOCKED_COLLECTIVE ? (q->parts >> i & 1U) != 0 : i == 0) {
            out->terms[out->head.terms.count++] = (cairn_blocked_term){
                .need = q->need,
                .request = number,
                .peer = q->need == BLOCKED_COLLECTIVE ? i : q->peer,
                .communicator = q->group,
            };
        }
    }
}

static void add_waits(const rank *own, record *out)
{
    cairn_blocked *b = &out->head;

    for (const thread *th = own->threads; th < own->threads + thread_count; th++) {
        const uint32_t first = b->terms.count;
        const uint32_t done = complete_ones(own) & th->requests;
        const uint32_t open = th->needs_one && done != 0 ? 0 : th->requests & ~done;

        for (uint32_t i = 0; i < REQUESTS; i++) {
            if ((open >> i & 1U) != 0) {
                add_terms(out, &own->requests[i], i);
            }
        }
        if (th->waits) {
            out->waits[b->waits.count].needs_one = th->needs_one;
            out->waits[b->waits.count++].terms = (cairn_blocked_span){first, b->terms.count - first};
        }
    }
    b->is_active = b->waits.count < thread_count;
    b->has_windows = has_windows;
    b->posted.first = b->terms.count;
    for (uint32_t i = 0; i < REQUESTS; i++) {
        const request *q = &own->requests[i];

        if (is_open(q) && (q->need == BLOCKED_RECEIVE || q->need == BLOCKED_COLLECTIVE)) {
            add_terms(out, q, i);
        }
    }
    b->posted.count = b->terms.count - b->posted.first;
}

static void write_record(uint32_t r)
{
    rank *own = &ranks[r];
    record *out = &own->shown;
    const cairn_blocked last = out->head;

    out->head = (cairn_blocked){.by = own->has_finished ? BLOCKED_BY_END : BLOCKED_BY_MPI};
    if (!own->has_finished) {
        add_waits(own, out);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (own->holds[i] != UNLOCKED) {
            out->locks[out->head.window_locks.count++] = (cairn_blocked_window_lock){0, i, own->holds[i] == EXCLUSIVE};
        }
        if (own->channels[i].sent[0] + own->channels[i].consumed[0] > 0) {
            out->channels[out->head.channels.count] = own->channels[i];
            out->channels[out->head.channels.count++].peer = i;
        }
    }
    if (own->has_finished || out->head.waits.count > 0) {
        out->head.serial = last.serial != 0 && last.waits.count == out->head.waits.count ? last.serial : ++serials;
    }
}

/* Reads the next rank's record. After the last one, returns how many ranks are stuck. */
static uint32_t sample_one(void)
{
    cairn_blocked_communicator groups[] = {{.members = {0, 1}}, {.context = 2, .members = {1, 1}}};
    cairn_blocked_run runs[] = {{0, count, 1}, {0, (count + 1) / 2, 2}};
    cairn_blocked blocked[2][RANKS];
    uint8_t stuck[RANKS];

    samples[0][next_sampled].head = samples[1][next_sampled].head;
    samples[1][next_sampled] = ranks[next_sampled].shown;
    next_sampled = (next_sampled + 1) % count;
    if (next_sampled != 0) {
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        cairn_blocked *b = &blocked[1][i];

        blocked[0][i] = samples[0][i].head;
        *b = samples[1][i].head;
        b->waits.items = samples[1][i].waits;
        b->terms.items = samples[1][i].terms;
        b->window_locks.items = samples[1][i].locks;
        b->channels.items = samples[1][i].channels;
        b->communicators.items = groups;
        b->runs.items = runs;
    }
    const uint32_t found = cairn_deadlock_find(&(cairn_deadlock_look){blocked[0], false},
                                               &(cairn_deadlock_look){blocked[1], false}, count, stuck);

    for (uint32_t i = 0; i < count; i++) {
        ranks[i].is_called_stuck = ranks[i].is_called_stuck || stuck[i] != STUCK_NOT;
        if (stuck[i] != STUCK_NOT && stuck[cairn_deadlock_next(blocked[1], stuck, count, i)] == STUCK_NOT) {
            fail("alarm", "is said to wait for a rank that is not stuck", i);
        }
    }
    return found;
}

/* ---------------------------------------------------------------- a run */

static void step(uint32_t slow_rank)
{
    const uint32_t r = below(count);
    const uint32_t t = below(thread_count);

    if (r != slow_rank || below(16) == 0) {
        (void)consume(r, below(count));
        (void)consume(r, below(count));
    }
    if (!ranks[r].has_finished && !ranks[r].threads[t].waits) {
        act(r, t);
    } else if ((ranks[r].has_finished || !returns(r, t)) && below(ranks[r].shown.head.serial == 0 ? 2 : 8) == 0) {
        write_record(r);
    }
}

/* Lets all messages arrive. Returns whether a thread can continue. */
static bool can_continue(void)
{
    bool can = false;

    for (bool moved = true; moved;) {
        moved = false;
        for (uint32_t i = 0; i < count * count; i++) {
            moved = consume(i / count, i % count) || moved;
        }
    }
    for (uint32_t i = 0; i < count * thread_count; i++) {
        const uint32_t r = i / thread_count;
        const uint32_t t = i % thread_count;

        can = (!ranks[r].has_finished && (!ranks[r].threads[t].waits || returns(r, t))) || can;
    }
    return can;
}

static void check_standstill(totals *seen)
{
    bool all_have_finished = true;

    if (outcome->broken != NULL || can_continue()) {
        return;
    }
    for (uint32_t r = 0; r < count; r++) {
        all_have_finished = all_have_finished && ranks[r].has_finished;
        write_record(r);
    }
    for (uint32_t i = 0; i < 3 * count; i++) {
        (void)sample_one();
    }
    for (uint32_t r = 0; r < count && !all_have_finished; r++) {
        if (!ranks[r].is_called_stuck) {
            fail("missed", "cannot continue, and was not found", r);
        }
    }
    seen->standstills += !all_have_finished;
}

/* Ranks 0 and 1 wait for each other, and also for rank 2, which runs. */
static void plant(void)
{
    for (uint32_t i = 0; i < 2 * thread_count; i++) {
        const uint32_t r = i % 2;
        const uint32_t running = start(r, i / 2, (request){.need = BLOCKED_RECEIVE, .peer = 2, .tag = UNSENT_TAG});
        const uint32_t stuck = start(r, i / 2, (request){.need = BLOCKED_RECEIVE, .peer = 1 - r, .tag = UNSENT_TAG});

        (void)start(r, i / 2, (request){.need = BLOCKED_COLLECTIVE, .peer = 2, .parts = 1U << 2});
        wait_for(r, i / 2, running | stuck, false);
    }
    write_record(0);
    write_record(1);
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    totals *seen = one;

    dice = chance_begin(seed);
    outcome = result;
    trace = to;
    memset(ranks, 0, sizeof ranks);
    memset(samples, 0, sizeof samples);
    serials = next_sampled = 0;
    count = 1 + below(RANKS);
    thread_count = below(4) == 0 ? THREADS : 1;
    only_locks = below(3) == 0;
    has_windows = only_locks || below(3) == 0;
    helps = is_planted = count > 2 && below(16) == 0;
    (void)snprintf(result->world, sizeof result->world, "%u ranks of %u threads", count, thread_count);
    if (is_planted) {
        plant();
    }
    const uint32_t slow_rank = below(2 * count);
    const uint32_t pause = 1 + below(4);
    uint64_t steps = 100 + below(500);

    for (uint64_t i = 0; i < steps && result->broken == NULL; i++) {
        step(slow_rank);
        if (i % pause == 0 && sample_one() > 0 && !helps) {
            helps = true;
            steps = i + 400;
            seen->alarms++;
        }
        seen->steps++;
    }
    if (is_planted && !(ranks[0].is_called_stuck && ranks[1].is_called_stuck)) {
        fail("blinded", "waits for rank 1 and that for it, and they were not found", 0);
    }
    seen->planted += is_planted;
    check_standstill(seen);
    result->digest = (serials * 31) + seen->steps;
}

static void add(void *sum, const void *one)
{
    totals *to = sum;
    const totals *from = one;

    to->steps += from->steps;
    to->alarms += from->alarms;
    to->standstills += from->standstills;
    to->planted += from->planted;
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " steps; %" PRIu64 " deadlocks found, %" PRIu64 " of all ranks, %" PRIu64 " planted\n", t->steps,
           t->alarms, t->standstills, t->planted);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_waits", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
