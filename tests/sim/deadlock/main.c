/* The search for deadlocks, in jobs that do all kinds of things with messages, locks, semaphores,
 * barriers and keys. What a barrier or a key has for a process, it hears late.
 *
 * The monitor looks at one process at a time while the others go on, as `cairn run` does. Two
 * properties, neither of which is told by how the core searches:
 *
 *   alarm    whoever is called stuck never goes on, although from then on the others send
 *            messages to everybody, let go of their locks, change keys and come to barriers
 *   missed   when nobody can go on, and not all are done, two more looks find all who wait */
#include "../chance.h"
#include "../seeds.h"
#include "protocols/detector/deadlock.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PROCESSES_MAX 6
#define LOCKS         4
#define PERMITS_MAX   3
#define KEYS          2
#define STEPS_MAX     4000

typedef struct totals {
    uint64_t steps, messages, looks, alarms, missed_nothing, ended, met;
} totals;

typedef struct process {
    cairn_blocked wait; /* by: what it waits for now; serial: as it would be written down */
    cairn_blocked note; /* what can be seen */
    uint64_t note_sent[PROCESSES_MAX][BLOCKED_STREAMS], note_consumed[PROCESSES_MAX][BLOCKED_STREAMS];
    uint64_t sent[PROCESSES_MAX][BLOCKED_STREAMS], consumed[PROCESSES_MAX][BLOCKED_STREAMS];
    uint64_t arrived[PROCESSES_MAX][BLOCKED_STREAMS];
    uint64_t applied;  /* the revision that it has heard of */
    uint64_t key_from; /* it waits for a change after this one */
    bool has[LOCKS];
    bool barrier_open; /* the one that it waits in */
    bool called_stuck;
} process;

typedef enum mood { ALL_KINDS, NO_SERVICE, ONLY_LOCKS, ONLY_SERVICE } mood;

typedef struct look {
    cairn_blocked blocked[PROCESSES_MAX];
    cairn_blocked_channel channels[PROCESSES_MAX][PROCESSES_MAX];
} look;

static process all[PROCESSES_MAX];
static uint32_t permits[LOCKS];
static uint64_t revision, changed[KEYS]; /* of the store; when the key was changed last */
static look looks[2];                    /* the one before, and this one */
static uint32_t count, looked_at, locks;
static mood drawn;
static bool at_the_end; /* nothing is on its way any more */
static uint64_t serials, whole_looks;
static chance random_numbers;
static totals *seen;
static seeds_outcome *outcome;
static FILE *trace;

static uint32_t holders(uint64_t lock)
{
    uint32_t held = 0;

    for (uint32_t i = 0; i < count; i++) {
        held += all[i].has[lock];
    }
    return held;
}

/* The last one has come: all may leave, and each will hear of it. */
static void open_barrier(uint64_t name)
{
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].wait.by != BLOCKED_BY_BARRIER || all[i].wait.lock != name || all[i].barrier_open) {
            return;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        all[i].barrier_open = true;
    }
}

static void note_down(uint32_t i)
{
    process *p = &all[i];

    p->note = p->wait;
    memcpy(p->note_sent, p->sent, sizeof p->sent);
    memcpy(p->note_consumed, p->consumed, sizeof p->consumed);
}

static void wait_for(uint32_t i, cairn_blocked_by by, uint32_t peer, uint32_t stream, uint64_t lock)
{
    cairn_blocked *w = &all[i].wait;

    w->serial = ++serials;
    w->by = by;
    w->peer = peer;
    w->stream = stream;
    w->lock = lock;
    w->held_count = 0;
    w->permits = by == BLOCKED_BY_LOCK ? permits[lock] : 0;
    w->seen = all[i].key_from = all[i].applied;
    for (uint32_t k = 0; k < LOCKS; k++) {
        if (all[i].has[k]) {
            w->held[w->held_count++] = k;
        }
    }
    if (by == BLOCKED_BY_BARRIER) {
        open_barrier(lock);
    }
    if (trace != NULL) {
        fprintf(trace, "%u waits: %u of %u, stream %u, lock %" PRIu64 "\n", i, by, peer, stream, lock);
    }
}

static bool receives(uint32_t i, uint32_t from, uint32_t stream)
{
    process *p = &all[i];

    if (p->arrived[from][stream] == p->consumed[from][stream]) {
        return false;
    }
    p->note.serial = 0; /* before anything else */
    p->consumed[from][stream]++;
    return true;
}

static bool all_are_done(void)
{
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].wait.by != BLOCKED_BY_END) {
            return false;
        }
    }
    return true;
}

/* It has heard of more. If that is no change that it waits for, it goes on waiting, and says so anew. */
static bool hears_change(uint32_t i)
{
    process *p = &all[i];
    uint64_t change = changed[p->wait.lock];

    if (change > p->key_from && change <= p->applied) {
        return true;
    }
    if (p->applied > p->wait.seen) {
        p->note.serial = 0;
        p->wait.serial = ++serials;
        p->wait.seen = p->applied;
    }
    return false;
}

/* Its wait is over, if it can be. */
static bool wakes(uint32_t i)
{
    const cairn_blocked *w = &all[i].wait;
    bool good = false;

    if (w->by == BLOCKED_BY_MESSAGE) {
        good = receives(i, w->peer, w->stream);
    } else if (w->by == BLOCKED_BY_ANY) {
        for (uint32_t from = 0; from < count && !good; from++) {
            good = receives(i, from, w->stream);
        }
    } else if (w->by == BLOCKED_BY_LOCK) {
        good = !all[i].has[w->lock] && holders(w->lock) < permits[w->lock];
        all[i].has[w->lock] = all[i].has[w->lock] || good;
    } else if (w->by == BLOCKED_BY_BARRIER && all[i].barrier_open &&
               (at_the_end || chance_one_in(&random_numbers, 30))) {
        all[i].barrier_open = false;
        all[i].wait.met++;
        seen->met++;
        good = true;
    } else if (w->by == BLOCKED_BY_KEY) {
        good = hears_change(i);
    }
    if (good) {
        all[i].note.serial = 0;
        all[i].wait.by = BLOCKED_NOT;
        if (all[i].called_stuck) {
            outcome->broken = "alarm";
            (void)snprintf(outcome->detail, sizeof outcome->detail, "process %u was called stuck, and went on", i);
        }
    }
    return good;
}

static void send_one(uint32_t from, uint32_t to, uint32_t stream)
{
    all[from].sent[to][stream]++;
    seen->messages++;
}

/* Seldom another one while it has one, or all would soon be stuck. */
static void act_on_locks(uint32_t i)
{
    uint32_t first = (uint32_t)chance_below(&random_numbers, locks);

    for (uint32_t k = 0; k < locks; k++) {
        if (all[i].has[k] && !chance_one_in(&random_numbers, 8)) {
            all[i].has[k] = false;
            return;
        }
    }
    if (!all[i].has[first]) {
        wait_for(i, BLOCKED_BY_LOCK, 0, 0, first);
    }
}

static void change_key(uint32_t i)
{
    changed[chance_below(&random_numbers, KEYS)] = ++revision;
    all[i].wait.wrote = revision;
}

/* As a rule all come to the same barrier. */
static void act_on_service(uint32_t i)
{
    uint64_t what = chance_below(&random_numbers, 16);

    if (what < 4) {
        change_key(i);
    } else if (what < 6) {
        wait_for(i, BLOCKED_BY_KEY, 0, 0, chance_below(&random_numbers, KEYS));
    } else if (what < 8) {
        wait_for(i, BLOCKED_BY_MESSAGE, (uint32_t)chance_below(&random_numbers, count), 0, 0);
    } else {
        wait_for(i, BLOCKED_BY_BARRIER, 0, 0, chance_one_in(&random_numbers, 40));
    }
}

/* helps: it waits for nobody, and does for the others what it can. */
static void act(uint32_t i, bool helps)
{
    uint32_t other = (uint32_t)chance_below(&random_numbers, count);
    uint32_t stream = (uint32_t)chance_below(&random_numbers, BLOCKED_STREAMS);
    uint32_t lock = (uint32_t)chance_below(&random_numbers, locks);
    uint64_t what = chance_below(&random_numbers, helps ? 7 : drawn == NO_SERVICE ? 20 : 24);

    if (drawn == ONLY_LOCKS && !helps) {
        act_on_locks(i);
        return;
    }
    if (helps ? chance_one_in(&random_numbers, 4) : drawn == ONLY_SERVICE || what >= 20) {
        if (helps && !chance_one_in(&random_numbers, 20)) {
            change_key(i);
        } else {
            act_on_service(i);
        }
        return;
    }
    if (what < 5) {
        send_one(i, other, stream);
    } else if (what < 8) {
        all[i].has[lock] = false;
    } else if (what < 13) {
        wait_for(i, BLOCKED_BY_MESSAGE, other, stream, 0);
    } else if (what < 15) {
        wait_for(i, BLOCKED_BY_ANY, 0, stream, 0);
    } else if (what < 19) {
        if (!all[i].has[lock] || permits[lock] == 1) { /* perhaps the only one, which it has */
            wait_for(i, BLOCKED_BY_LOCK, 0, 0, lock);
        }
    } else {
        wait_for(i, BLOCKED_BY_END, 0, 0, 0);
    }
}

static void deliver(void)
{
    uint32_t from = (uint32_t)chance_below(&random_numbers, count);
    uint32_t to = (uint32_t)chance_below(&random_numbers, count);
    uint32_t stream = (uint32_t)chance_below(&random_numbers, BLOCKED_STREAMS);

    if (all[to].arrived[from][stream] < all[from].sent[to][stream]) {
        all[to].arrived[from][stream]++;
    }
    if (all[to].applied < revision && chance_one_in(&random_numbers, 4)) {
        all[to].applied++;
    }
}

/* Returns how many are stuck, once two looks are whole. */
static uint32_t look_at_one(void)
{
    look *now = &looks[1];
    uint8_t stuck[PROCESSES_MAX];
    uint32_t found;

    now->blocked[looked_at] = all[looked_at].note;
    now->blocked[looked_at].channels.items = now->channels[looked_at];
    now->blocked[looked_at].channels.count = count;
    for (uint32_t i = 0; i < count; i++) {
        cairn_blocked_channel *c = &now->channels[looked_at][i];

        c->peer = i;
        memcpy(c->sent, all[looked_at].note_sent[i], sizeof c->sent);
        memcpy(c->consumed, all[looked_at].note_consumed[i], sizeof c->consumed);
    }
    if (++looked_at < count) {
        return 0;
    }
    looked_at = 0;
    found = whole_looks++ == 0 ? 0
                               : cairn_deadlock_find(&(cairn_deadlock_look){looks[0].blocked, false},
                                                     &(cairn_deadlock_look){now->blocked, false}, count, stuck);
    for (uint32_t i = 0; i < count && found > 0; i++) {
        all[i].called_stuck = all[i].called_stuck || stuck[i];
    }
    looks[0] = *now;
    seen->looks++;
    return found;
}

static void step(bool helps)
{
    uint32_t i = (uint32_t)chance_below(&random_numbers, count);

    seen->steps++;
    deliver();
    if (all[i].wait.by == BLOCKED_NOT) {
        act(i, helps);
    } else if (!wakes(i) && all[i].note.serial == 0 && chance_one_in(&random_numbers, 3)) {
        note_down(i);
    }
}

static bool can_go_on(void)
{
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].wait.by == BLOCKED_NOT || wakes(i)) {
            return true;
        }
    }
    return false;
}

/* All that was sent is there: does anybody wake up? If not, they have to be found. */
static void end_well(void)
{
    uint32_t found = 0;

    at_the_end = true;
    for (uint32_t from = 0; from < count; from++) {
        for (uint32_t to = 0; to < count; to++) {
            memcpy(all[to].arrived[from], all[from].sent[to], sizeof all[from].sent[to]);
        }
        all[from].applied = revision;
    }
    if (outcome->broken != NULL || can_go_on()) {
        return;
    }
    if (all_are_done()) {
        seen->ended++;
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        note_down(i);
    }
    for (uint32_t i = 0; i < 3 * count; i++) {
        uint32_t more = look_at_one();

        found = more > found ? more : found;
    }
    seen->missed_nothing++;
    if (found != count) {
        outcome->broken = "missed";
        (void)snprintf(outcome->detail, sizeof outcome->detail, "nobody can go on, and %u of %u were found", found,
                       count);
    }
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    static const mood moods[] = {ALL_KINDS, NO_SERVICE, ONLY_LOCKS, ONLY_LOCKS, ONLY_LOCKS, ONLY_SERVICE};
    bool alarm = false;
    uint64_t steps;
    uint64_t pause; /* between looks at two processes */

    random_numbers = chance_begin(seed);
    outcome = result;
    seen = one;
    trace = to;
    memset(all, 0, sizeof all);
    memset(looks, 0, sizeof looks);
    memset(changed, 0, sizeof changed);
    revision = 0;
    at_the_end = false;
    looked_at = 0;
    serials = whole_looks = 0;
    count = (uint32_t)chance_between(&random_numbers, 1, PROCESSES_MAX);
    locks = (uint32_t)chance_between(&random_numbers, 1, LOCKS);
    drawn = moods[chance_below(&random_numbers, sizeof moods / sizeof moods[0])];
    for (uint32_t i = 0; i < LOCKS; i++) {
        permits[i] = seed % 4 != 0 ? 1 : (uint32_t)chance_between(&random_numbers, 1, PERMITS_MAX);
    }
    steps = chance_scale(&random_numbers, 20, STEPS_MAX / 4);
    pause = chance_scale(&random_numbers, 2, 10);
    (void)snprintf(result->world, sizeof result->world, "%u processes", count);
    for (uint64_t i = 0; i < steps && result->broken == NULL; i++) {
        step(alarm);
        if (chance_one_in(&random_numbers, pause) && look_at_one() > 0 && !alarm) {
            alarm = true;
            steps = i + 300; /* in which the others help */
            seen->alarms++;
        }
    }
    end_well();
    result->digest = serials * 31 + seen->messages;
}

static void add(void *sum, const void *one)
{
    uint64_t *to = sum;
    const uint64_t *from = one;

    for (size_t i = 0; i < sizeof(totals) / sizeof *to; i++) {
        to[i] += from[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " steps, %" PRIu64 " messages, %" PRIu64 " looks; %" PRIu64
           " deadlocks while others went on, %" PRIu64 " in which nobody did, %" PRIu64 " jobs that ended, %" PRIu64
           " barriers left\n",
           t->steps, t->messages, t->looks, t->alarms, t->missed_nothing, t->ended, t->met);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_deadlock", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
