/* Runs the production core of src/protocols/recovery/roll_call.c through many histories, one for
 * each seed.
 *
 * 1 to 40 processes, or sometimes up to 200, answer at their own times, and some listeners listen.
 * Where failures are tolerated, processes die at any moment, also between two messages and together
 * with a range of neighbours. In some histories the last messages of the dead are lost. Around the
 * cores stands what src/rank/membership does:
 *
 *  - One rank, or every rank, suspects the dead after a while, and sometimes a live process.
 *  - A suspect that is known to have answered is bypassed. Any other is declared lost, which every
 *    rank learns with its own delay. A rank whose call is complete suspects no more.
 *  - As in cairn_finalize, a rank exits when its call is over. Or it stays, as after joining.
 *
 * After every event:
 *   known      a rank knows only answers that were given
 *   early      a call is complete only if every process has answered or is lost
 *   exit       with confirmation, no process exits before all know, or were told, that it is complete
 *   invariant  roll_check
 * In the end:
 *   stuck      every live rank's call is over. If a process never answers, all know the others' answers
 *   messages   without failures, only tree neighbours get messages: a few each, and one for each pause */
#include "../agenda.h"
#include "../chance.h"
#include "../seeds.h"

#include "protocols/recovery/roll_call.h"
#include "protocols/spanning/spanning.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PROCESSES_MAX 200
#define RANKS_MAX     (PROCESSES_MAX + 6)
#define PAUSE         200 /* all times are in tenths of a millisecond */
#define TICK          50
#define TIMEOUT       10000
#define FAULTS_END    3000
#define END           200000

typedef enum event_kind { ANSWER, ARRIVE, WAKE, KILL, SUSPECT, LEARN_LOST } event_kind;

typedef struct event {
    event_kind kind;
    uint32_t rank, other; /* SUSPECT for rank ROLL_NONE: the leader suspects */
    size_t bytes;
    roll_message message;
} event;

typedef struct rank {
    roll_call *core;
    bool has_answered, is_dead, has_exited, is_lost, is_bypassed, is_waking;
    bool was_told; /* COMPLETE is on its way to it, or was lost with its sender */
} rank;

typedef struct totals {
    uint64_t events, messages, deaths, bypassed, lost, timeouts;
} totals;

static struct world {
    chance random;
    agenda agenda;
    uint64_t now, delay, last_answer;
    uint32_t count, ranks;
    uint32_t absentee; /* a process that never answers, or ROLL_NONE */
    bool confirms, exits, has_faults, loses_messages, all_suspect;
    bool has_excuse; /* a failure beyond what the protocol promises to tolerate */
    uint64_t abrupt; /* a sender dies at one in so many messages; 0: never */
    rank all[RANKS_MAX];
    FILE *trace;
    totals *totals;
    seeds_outcome *outcome;
} w;

static uint64_t arrival[RANKS_MAX][RANKS_MAX]; /* of the last message between two ranks */
static uint32_t sent[RANKS_MAX][RANKS_MAX];

static void fail(const char *property, const char *detail, uint32_t id)
{
    if (w.outcome->broken == NULL) {
        w.outcome->broken = property;
        (void)snprintf(w.outcome->world, sizeof w.outcome->world, "%u processes on %u ranks", w.count, w.ranks);
        (void)snprintf(w.outcome->detail, sizeof w.outcome->detail, "rank %u %s", id, detail);
    }
}

static uint64_t below(uint64_t bound)
{
    return chance_below(&w.random, bound);
}

static bool one_in(uint64_t n)
{
    return chance_one_in(&w.random, n);
}

static void plan(uint64_t after, event_kind kind, uint32_t id, uint32_t other)
{
    agenda_plan(&w.agenda, w.now + after, &(event){.kind = kind, .rank = id, .other = other});
}

static bool is_running(uint32_t id)
{
    return !w.all[id].is_dead && !w.all[id].has_exited;
}

/* ---------------------------------------------------------------- failures */

static void kill_rank(uint32_t id)
{
    if (!is_running(id)) {
        return;
    }
    if (w.trace != NULL) {
        fprintf(w.trace, "%6" PRIu64 " rank %u dies\n", w.now, id);
    }
    w.all[id].is_dead = true;
    w.totals->deaths++;
    if (id >= w.count) {
        return;
    }
    plan(30 + below(1000), SUSPECT, ROLL_NONE, id);
    for (uint32_t i = 0; w.all_suspect && i < w.count; i++) {
        plan(30 + below(1000), SUSPECT, i, id);
    }
}

static void declare_lost(uint32_t process)
{
    if (w.all[process].is_lost) {
        return;
    }
    w.all[process].is_lost = true;
    w.totals->lost++;
    kill_rank(process);
    for (uint32_t i = 0; i < w.ranks; i++) {
        plan(1 + below(300), LEARN_LOST, i, process);
    }
}

/* Leadership changes, so the leader is any running process. */
static uint32_t choose_leader(uint32_t suspect)
{
    const uint32_t first = (uint32_t)below(w.count);

    for (uint32_t i = 0; i < w.count; i++) {
        if (is_running((first + i) % w.count) && (first + i) % w.count != suspect) {
            return (first + i) % w.count;
        }
    }
    return ROLL_NONE;
}

static void suspect(uint32_t id, uint32_t process, bool leads)
{
    roll_call *core = w.all[id].core;

    if (w.exits && roll_is_complete(core)) {
        return;
    }
    if (roll_has_answered(core, process) && !roll_is_complete(core)) {
        w.totals->bypassed += !w.all[process].is_bypassed;
        w.all[process].is_bypassed = true;
        roll_set_absent(core, process);
    } else if (leads) {
        declare_lost(process);
    }
}

/* ---------------------------------------------------------------- one rank */

static void send_message(void *context, uint32_t to, const roll_message *message, size_t bytes)
{
    const uint32_t from = (uint32_t)((rank *)context - w.all);
    event arrive = {.kind = ARRIVE, .rank = to, .other = from, .bytes = bytes};
    const uint64_t at = w.now + 1 + below(w.delay);

    if (w.all[from].is_dead) {
        return;
    }
    memcpy(&arrive.message, message, bytes);
    arrival[from][to] = at > arrival[from][to] ? at : arrival[from][to];
    agenda_plan(&w.agenda, arrival[from][to], &arrive);
    w.all[to].was_told = w.all[to].was_told || message->kind == ROLL_COMPLETE;
    sent[from][to]++;
    w.totals->messages++;
    if (one_in(w.abrupt)) {
        kill_rank(from);
    }
}

static void check_rank(uint32_t id)
{
    const roll_call *core = w.all[id].core;
    const bool is_complete = roll_is_complete(core);
    const char *broken = NULL;

    if (!roll_check(core, &broken)) {
        fail("invariant", broken, id);
    }
    for (uint32_t i = 0; i < w.count; i++) {
        if (!w.all[i].has_answered && !(is_complete && w.all[i].is_lost) && roll_has_answered(core, i)) {
            fail(is_complete ? "early" : "known", "knows of an answer that was not given", id);
        }
    }
}

static void exit_rank(uint32_t id)
{
    const bool has_timed_out = roll_has_timed_out(w.all[id].core);

    w.all[id].has_exited = true;
    w.totals->timeouts += has_timed_out;
    for (uint32_t i = 0; w.confirms && id < w.count && i < w.count; i++) {
        const rank *other = &w.all[i];

        if (is_running(i) && !other->is_bypassed && !roll_is_complete(other->core) &&
            !(other->was_told && w.totals->timeouts + w.has_excuse > 0)) {
            fail("exit", "exits before all know that the call is complete", id);
        }
    }
}

static void drive(uint32_t id)
{
    rank *r = &w.all[id];

    roll_send_due(r->core, w.now);
    if (r->is_dead) { /* the ranks that it has released directly may be the only ones that knew */
        w.has_excuse = w.has_excuse || roll_has_timed_out(r->core);
        return;
    }
    check_rank(id);
    if (w.exits && roll_is_over(r->core) && (r->has_answered || id >= w.count)) {
        exit_rank(id);
    } else if (!roll_is_idle(r->core) && !r->is_waking) {
        r->is_waking = true;
        plan(roll_is_complete(r->core) ? 10 * TICK : TICK, WAKE, id, 0);
    }
}

static void happen(const event *e)
{
    const uint32_t id = e->kind == SUSPECT && e->rank == ROLL_NONE ? choose_leader(e->other) : e->rank;

    if (e->kind == SUSPECT && e->rank == ROLL_NONE && w.all[e->other].is_dead && !w.all[e->other].is_lost &&
        w.now < END / 4 && id != ROLL_NONE) {
        plan(5000 + below(5000), SUSPECT, ROLL_NONE, e->other); /* a suspicion lasts */
    }
    if (id == ROLL_NONE || !is_running(id)) {
        return;
    }
    if (w.trace != NULL) {
        fprintf(w.trace, "%6" PRIu64 " rank %u: event %d, other %u, message %u\n", w.now, id, (int)e->kind, e->other,
                e->message.kind);
    }
    w.totals->events++;
    w.outcome->digest = (w.outcome->digest ^ (w.now << 16) ^ (id << 4) ^ e->kind) * UINT64_C(0x100000001b3);
    switch (e->kind) {
    case ANSWER:
        w.all[id].has_answered = true;
        w.last_answer = w.now;
        roll_answer(w.all[id].core);
        break;
    case ARRIVE:
        if (!w.loses_messages || !w.all[e->other].is_dead || one_in(2)) {
            roll_receive(w.all[id].core, &e->message, e->bytes);
        }
        break;
    case WAKE:
        w.all[id].is_waking = false;
        break;
    case KILL:
        kill_rank(id);
        return;
    case SUSPECT:
        suspect(id, e->other, e->rank == ROLL_NONE);
        break;
    case LEARN_LOST:
        roll_set_absent(w.all[id].core, e->other);
        break;
    }
    drive(id);
}

/* ---------------------------------------------------------------- a history */

static void plan_faults(void)
{
    w.loses_messages = one_in(2);
    w.all_suspect = w.count <= 40 && one_in(2);
    w.abrupt = one_in(2) ? 0 : 4 * (uint64_t)w.count;
    for (uint64_t n = below(4); n > 0; n--) {
        const uint64_t at = below(FAULTS_END);
        const uint32_t first = (uint32_t)below(w.ranks);
        const uint32_t length = one_in(3) ? 1 + (uint32_t)below(1 + (w.count / 3)) : 1;

        for (uint32_t i = first; i < first + length && i < w.ranks; i++) {
            plan(at, KILL, i, 0);
        }
    }
    if (one_in(4)) {
        plan(below(FAULTS_END), SUSPECT, ROLL_NONE, (uint32_t)below(w.count));
    }
}

static void begin(uint64_t seed)
{
    w.random = chance_begin(seed);
    w.agenda.item_bytes = sizeof(event);
    w.count = 1 + (uint32_t)below(one_in(25) ? PROCESSES_MAX : 40);
    w.ranks = w.count + (uint32_t)below(RANKS_MAX - PROCESSES_MAX + 1);
    w.delay = chance_scale(&w.random, 1, 50);
    w.has_faults = !one_in(4);
    w.exits = !one_in(3);
    w.confirms = w.exits && (w.has_faults || one_in(2));
    w.absentee = one_in(8) ? (uint32_t)below(w.count) : ROLL_NONE;
    const uint64_t spread = one_in(2) ? 1 + below(FAULTS_END) : 1 + below(PAUSE);

    for (uint32_t i = 0; i < w.ranks; i++) {
        const roll_options options = {.count = w.count,
                                      .ranks = w.ranks,
                                      .self = i,
                                      .confirms = w.confirms,
                                      .pause = PAUSE,
                                      .timeout = TIMEOUT,
                                      .send = send_message,
                                      .context = &w.all[i]};
        void *memory = malloc(roll_bytes(w.count));

        if (memory == NULL) {
            abort();
        }
        w.all[i].core = roll_init(memory, &options);
        memset(arrival[i], 0, w.ranks * sizeof arrival[i][0]);
        memset(sent[i], 0, w.ranks * sizeof sent[i][0]);
        if (i < w.count && i != w.absentee) {
            plan(1 + below(spread), ANSWER, i, 0);
        }
    }
    if (w.has_faults) {
        plan_faults();
    }
}

static void check_progress(void)
{
    const bool can_complete = w.absentee == ROLL_NONE || w.all[w.absentee].is_dead;
    bool has_survivor = false;

    for (uint32_t i = 0; i < w.count; i++) {
        has_survivor = has_survivor || !w.all[i].is_dead;
    }
    for (uint32_t id = 0; id < w.ranks && has_survivor; id++) {
        const rank *r = &w.all[id];
        /* A single message releases a listener or a process that was bypassed wrongly. */
        const bool may_be_missed = w.loses_messages && (w.has_excuse || id >= w.count || r->is_bypassed);

        if (!is_running(id) || may_be_missed) {
            continue;
        }
        if (can_complete && (w.exits || !roll_is_complete(r->core))) {
            fail("stuck", "still waits", id);
        }
        for (uint32_t i = 0; !can_complete && !r->is_bypassed && i < w.count; i++) {
            if (!w.all[i].is_dead && w.all[i].has_answered && !roll_has_answered(r->core, i)) {
                fail("stuck", "does not learn of an answer", id);
            }
        }
    }
}

static void check_messages(void)
{
    const spanning_tree tree = spanning_of(w.count);
    const uint64_t blocks = (w.count + ROLL_BLOCK - 1) / ROLL_BLOCK;
    const uint64_t levels = 4;
    /* Its own answer, its complete subtree, COMPLETE, and CONFIRM or RELEASE; the rest is paced. */
    const uint64_t most = 3 + blocks + ((w.last_answer + (2 * levels * w.delay)) / PAUSE) + 1 +
                          (w.absentee == ROLL_NONE ? 0 : 2 * levels * blocks);

    for (uint32_t from = 0; from < w.ranks; from++) {
        for (uint32_t to = 0; to < w.ranks; to++) {
            if (sent[from][to] == 0) {
                continue;
            }
            if (from >= w.count ||
                (to >= w.count ? to % w.count != from
                               : spanning_parent(&tree, to) != from && spanning_parent(&tree, from) != to)) {
                fail("messages", "sends to a rank that is not its neighbour", from);
            } else if (sent[from][to] > most) {
                fail("messages", "sends too many to one neighbour", from);
            }
        }
    }
}

static void run(uint64_t seed, FILE *trace, void *of_one, seeds_outcome *outcome)
{
    event next;

    w = (struct world){.trace = trace, .totals = of_one, .outcome = outcome};
    begin(seed);
    while (w.agenda.count > 0 && outcome->broken == NULL) {
        w.now = agenda_take(&w.agenda, &next);
        happen(&next);
        if (w.now > END) {
            fail("stuck", "never becomes idle", next.rank);
        }
    }
    check_progress();
    if (!w.has_faults) {
        check_messages();
    }
    agenda_free(&w.agenda);
    for (uint32_t i = 0; i < w.ranks; i++) {
        free(w.all[i].core);
    }
}

static void add(void *to, const void *from)
{
    totals *sum = to;
    const totals *one = from;

    sum->events += one->events;
    sum->messages += one->messages;
    sum->deaths += one->deaths;
    sum->bypassed += one->bypassed;
    sum->lost += one->lost;
    sum->timeouts += one->timeouts;
}

static void print(const void *of_all)
{
    const totals *sum = of_all;

    printf("events %" PRIu64 ", messages %" PRIu64 ", deaths %" PRIu64 "; processes bypassed %" PRIu64 ", lost %" PRIu64
           "; releases after a timeout %" PRIu64 "\n",
           sum->events, sum->messages, sum->deaths, sum->bypassed, sum->lost, sum->timeouts);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_roll_call", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
