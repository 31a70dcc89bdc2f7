/* Both algorithms of src/extras/tables/exclusion, in histories where messages take their time.
 *
 * 1 to 6 processes ask, enter and leave some times each. Messages of a channel come in order if the
 * algorithm needs that, and in any order if it does not. After every event:
 *
 *   safety     one process at most is inside
 *   order      who enters did not ask after somebody who still waits: told by vector clocks, of
 *              which the cores know nothing
 *   invariant  of the core
 *
 * When nothing is left to happen:
 *   liveness   all have entered as often as they wanted to
 *   cost       so many messages were sent as the theory says */
#include "../chance.h"
#include "../seeds.h"
#include "extras/tables/exclusion/exclusion.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PROCESSES_MAX 6
#define FLYING_MAX    1024
#define ENTRIES_MAX   8

typedef struct totals {
    uint64_t steps, messages, entries, contended;
} totals;

typedef enum place { OUTSIDE, WAITING, INSIDE } place;

typedef struct process {
    cairn_exclusion core;
    uint64_t waits[PROCESSES_MAX], heard[PROCESSES_MAX];
    uint64_t vector[PROCESSES_MAX], asked_at[PROCESSES_MAX]; /* now, and when it asked */
    place place;
    uint32_t wanted; /* entries */
} process;

typedef struct flying {
    uint32_t from;
    cairn_exclusion_message message;
    uint64_t vector[PROCESSES_MAX];
} flying;

static process all[PROCESSES_MAX];
static flying air[FLYING_MAX]; /* the oldest first */
static uint32_t count, in_air;
static const cairn_exclusion_algorithm *algorithm;
static chance random_numbers;
static totals *seen;
static seeds_outcome *outcome;
static FILE *trace;

static void fail(const char *property, const char *what, uint32_t who)
{
    if (outcome->broken == NULL) {
        outcome->broken = property;
        (void)snprintf(outcome->detail, sizeof outcome->detail, "process %u %s", who, what);
    }
}

static void send_all(uint32_t from, const cairn_exclusion_message *messages, uint32_t sent)
{
    for (uint32_t i = 0; i < sent; i++) {
        flying *f = &air[in_air++];

        if (in_air == FLYING_MAX) {
            fail("cost", "sends without end", from);
            in_air--;
        }
        f->from = from;
        f->message = messages[i];
        memcpy(f->vector, all[from].vector, sizeof f->vector);
        seen->messages++;
        if (trace != NULL) {
            fprintf(trace, "%u sends %u with %" PRIu64 " to %u\n", from, f->message.word, f->message.clock,
                    f->message.peer);
        }
    }
}

/* Any message, or the oldest one of its channel. */
static void deliver(void)
{
    uint32_t at = (uint32_t)chance_below(&random_numbers, in_air);
    cairn_exclusion_message out[PROCESSES_MAX];
    flying f;
    process *to;

    for (uint32_t i = 0; i < at && algorithm->in_order; i++) {
        if (air[i].from == air[at].from && air[i].message.peer == air[at].message.peer) {
            at = i;
        }
    }
    f = air[at];
    memmove(air + at, air + at + 1, (--in_air - at) * sizeof *air);
    to = &all[f.message.peer];
    for (uint32_t i = 0; i < count; i++) {
        to->vector[i] = f.vector[i] > to->vector[i] ? f.vector[i] : to->vector[i];
    }
    f.message.peer = f.from;
    send_all(to->core.self, out, algorithm->hear(&to->core, &f.message, out));
}

static void enter(process *p)
{
    uint32_t self = p->core.self;

    for (uint32_t i = 0; i < count; i++) {
        if (all[i].place == INSIDE) {
            fail("safety", "enters, and somebody is inside", self);
        }
        if (i != self && all[i].place == WAITING) {
            seen->contended++;
            if (p->asked_at[i] >= all[i].asked_at[i]) {
                fail("order", "enters before one that had asked before", self);
            }
        }
    }
    p->place = INSIDE;
    seen->entries++;
    if (trace != NULL) {
        fprintf(trace, "%u enters\n", self);
    }
}

static bool can_act(const process *p)
{
    return p->place == INSIDE || (p->place == OUTSIDE ? p->wanted > 0 : algorithm->may_enter(&p->core));
}

static void act(process *p)
{
    cairn_exclusion_message out[PROCESSES_MAX];

    if (p->place == WAITING) {
        enter(p);
    } else if (p->place == INSIDE) {
        p->place = OUTSIDE;
        send_all(p->core.self, out, algorithm->leave(&p->core, out));
    } else {
        p->place = WAITING;
        p->wanted--;
        p->vector[p->core.self]++;
        memcpy(p->asked_at, p->vector, sizeof p->vector);
        send_all(p->core.self, out, algorithm->ask(&p->core, out));
    }
}

/* false: nothing can happen any more. slow: messages are, and the processes are not. */
static bool step(bool slow)
{
    uint32_t first = (uint32_t)chance_below(&random_numbers, count);
    const char *broken = NULL;

    seen->steps++;
    if (in_air > 0 && !chance_one_in(&random_numbers, slow ? 2 : 8)) {
        deliver();
    } else {
        uint32_t i = 0;

        while (i < count && !can_act(&all[(first + i) % count])) {
            i++;
        }
        if (i == count && in_air == 0) {
            return false;
        }
        if (i < count) {
            act(&all[(first + i) % count]);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        if (!algorithm->check(&all[i].core, &broken)) {
            fail("invariant", broken, i);
        }
    }
    return outcome->broken == NULL;
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    uint64_t due;
    bool slow;

    random_numbers = chance_begin(seed);
    outcome = result;
    seen = one;
    trace = to;
    in_air = 0;
    memset(all, 0, sizeof all);
    algorithm = chance_one_in(&random_numbers, 2) ? &cairn_lamport_queue : &cairn_ricart_agrawala;
    count = (uint32_t)chance_between(&random_numbers, 1, PROCESSES_MAX);
    slow = chance_one_in(&random_numbers, 2);
    (void)snprintf(result->world, sizeof result->world, "%s, %u processes", algorithm->name, count);
    for (uint32_t i = 0; i < count; i++) {
        all[i].core = (cairn_exclusion){.self = i, .count = count, .waits = all[i].waits, .heard = all[i].heard};
        all[i].wanted = (uint32_t)chance_below(&random_numbers, ENTRIES_MAX + 1);
    }
    while (step(slow)) {
    }
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].place != OUTSIDE || all[i].wanted > 0) {
            fail("liveness", "waits for ever", i);
        }
    }
    due = seen->entries * algorithm->words * (count - 1);
    if (seen->messages != due && outcome->broken == NULL) {
        outcome->broken = "cost";
        (void)snprintf(result->detail, sizeof result->detail,
                       "%" PRIu64 " messages for %" PRIu64 " entries, and not %" PRIu64, seen->messages, seen->entries,
                       due);
    }
    result->digest = seen->steps * 31 + seen->contended;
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

    printf("%" PRIu64 " steps, %" PRIu64 " entries with %" PRIu64 " messages, %" PRIu64 " others waited\n", t->steps,
           t->entries, t->messages, t->contended);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_exclusion", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
