/* The relay of heartbeats (src/protocols/heartbeat), on 1 to 100 ranks.
 *
 * A seed has three parts. At first all ranks run:
 *   quiet     only the root publishes, and the ranks have taken BEAT_TURNS turns a round
 *   merge     the published summary equals the merge of all heartbeats in a random order
 * Then ranks fall silent, resume, are lost and are replaced, and messages are dropped. At last some
 * ranks stay silent, and after a bounded number of ticks:
 *   counted   every running rank is in the published sum exactly once, with its current heartbeat
 *   blame     no running rank is named as silent, or as slower than it is
 *   activity  that of a single rank is seen wherever it is, and none is seen if there is none
 *   cost      a silent parent is sent few reports, and only its children publish, less often */
#include "../chance.h"
#include "../seeds.h"
#include "protocols/heartbeat/beat_relay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define RANKS_MAX   100
#define DEPTH_TICKS 12 /* for news to go down the tree and up again */
#define FINAL_STEP  1000

typedef struct totals {
    uint64_t ticks, reports, publications, detached;
} totals;

typedef struct rank {
    beat_relay relay;
    beat_source children[2][RANKS_MAX];
    uint32_t placings;
    uint32_t known_losses; /* the first so many of `losses` */
    cairn_heartbeat heartbeat;
    uint64_t active_ms;
    bool is_silent, is_lost;
    uint32_t sent, published, turns;
    beat_source file; /* of a detached rank */
} rank;

static struct {
    rank ranks[RANKS_MAX];
    uint32_t count, timeout;
    uint32_t losses[RANKS_MAX], loss_count;
    beat_source root_file;
    uint64_t now_ms;
    uint64_t drop_one_in; /* 0: none */
    chance random;
    totals *totals;
    seeds_outcome *outcome;
    FILE *trace;
} world;

static void check(bool holds, const char *property, uint32_t process)
{
    if (!holds && world.outcome->broken == NULL) {
        world.outcome->broken = property;
        (void)snprintf(world.outcome->detail, sizeof world.outcome->detail, "rank %u at %" PRIu64 " ms", process,
                       world.now_ms);
    }
}

static bool is_known_lost(const void *context, uint32_t process)
{
    const rank *const r = context;

    for (uint32_t i = 0; i < r->known_losses; i++) {
        if (world.losses[i] == process) {
            return true;
        }
    }
    return false;
}

static void place(rank *r)
{
    const spanning_tree tree = {world.count, SPANNING_FANOUT, is_known_lost, r};

    r->known_losses = world.loss_count;
    beat_relay_place(&r->relay, &tree, r->children[r->placings++ % 2]);
    check(r->relay.child_count == beat_relay_children(&tree, r->relay.self), "counted", r->relay.self);
}

static void start(uint32_t process)
{
    rank *const r = &world.ranks[process];

    r->relay = (beat_relay){.self = process, .count = world.count, .timeout_ticks = world.timeout};
    r->heartbeat = (cairn_heartbeat){.process = process,
                                     .phase = (cairn_phase)chance_below(&world.random, 3),
                                     .step = chance_below(&world.random, 3),
                                     .done = chance_below(&world.random, 5),
                                     .total = chance_below(&world.random, 5),
                                     .attempt = chance_below(&world.random, 9)};
    r->active_ms = world.now_ms;
    r->is_silent = r->is_lost = false;
    r->sent = r->published = r->turns = 0;
    r->file = (beat_source){0};
    place(r);
}

static beat_summary own_summary(const rank *r)
{
    return beat_summary_of(&r->heartbeat, world.now_ms - r->active_ms, false);
}

static bool arrives_at(const rank *r)
{
    return !r->is_silent && !chance_one_in(&world.random, world.drop_one_in);
}

static void tick(rank *r)
{
    if (r->known_losses < world.loss_count && !chance_one_in(&world.random, world.drop_one_in)) {
        place(r);
    }
    const beat_actions actions = beat_relay_tick(&r->relay);
    const beat_summary own = own_summary(r);
    const beat_report report = beat_relay_report(&r->relay, &own, world.now_ms);
    const uint32_t self = r->relay.self;
    const uint32_t parent = r->relay.parent;

    if (!beat_relay_is_detached(&r->relay)) {
        r->file.report.all.ranks = 0;
    }
    if (actions.publish) {
        *(parent == SPANNING_NONE ? &world.root_file : &r->file) =
            (beat_source){.process = self, .heard_ms = world.now_ms, .report = report};
    }
    if (actions.send && arrives_at(&world.ranks[parent]) &&
        beat_relay_take_report(&world.ranks[parent].relay, self, &report, world.now_ms) && arrives_at(r)) {
        (void)beat_relay_take_reply(&r->relay, parent, world.ranks[parent].relay.round);
    }
    r->sent += actions.send;
    r->published += actions.publish;
    r->turns += actions.renew;
    world.totals->ticks++;
    world.totals->reports += actions.send;
    world.totals->publications += actions.publish;
    if (world.trace != NULL) {
        (void)fprintf(world.trace, "%" PRIu64 " ms: rank %u has %u ranks; send %d, publish %d, renew %d\n",
                      world.now_ms, self, report.all.ranks, actions.send, actions.publish, actions.renew);
    }
}

/* `active` is the only rank that does something, or SPANNING_NONE. */
static void pass(uint32_t ticks, uint32_t active)
{
    for (uint32_t t = 0; t < ticks; t++) {
        world.now_ms += BEAT_TICK_MS;
        for (uint32_t i = 0; i < world.count; i++) {
            if (!world.ranks[i].is_silent) {
                world.ranks[i].active_ms = i == active ? world.now_ms : world.ranks[i].active_ms;
                tick(&world.ranks[i]);
            }
        }
    }
}

static beat_source as_read(beat_source file)
{
    file.missed_ticks = (uint32_t)((world.now_ms - file.heard_ms) / BEAT_TICK_MS);
    return file;
}

static beat_summary supervise(void)
{
    static beat_source detached[RANKS_MAX];
    const beat_source root = as_read(world.root_file);
    uint32_t count = 0;

    for (uint32_t i = 0; i < world.count; i++) {
        if (world.ranks[i].file.report.all.ranks > 0) {
            detached[count++] = as_read(world.ranks[i].file);
        }
    }
    world.totals->detached += count;
    return beat_sum_published(&root, detached, count, world.timeout, world.now_ms);
}

static void while_all_run(void)
{
    beat_summary parts[3] = {{0}};

    pass(DEPTH_TICKS + (uint32_t)chance_below(&world.random, 40), SPANNING_NONE);
    for (uint32_t i = 0; i < world.count; i++) {
        const rank *const r = &world.ranks[i];
        const beat_summary own = own_summary(r);
        const uint64_t turns = r->relay.served * BEAT_TURNS;
        const uint64_t due = (turns + world.count - 1 - i) / world.count;

        check((r->published > 0) == (i == 0), "quiet", i);
        check(r->turns <= due && r->turns + 2 >= (due < r->relay.served ? due : r->relay.served), "quiet", i);
        check(r->relay.served + DEPTH_TICKS >= world.ranks[0].published, "quiet", i);
        beat_summary_merge(&parts[chance_below(&world.random, 3)], &own);
    }
    beat_summary_merge(&parts[2], &parts[0]);
    beat_summary_merge(&parts[1], &parts[2]);

    const beat_summary sum = supervise();
    check(sum.ranks == world.count && memcmp(&sum, &parts[1], sizeof sum) == 0, "merge", 0);
}

static void disturb(void)
{
    const uint32_t process = (uint32_t)chance_below(&world.random, chance_one_in(&world.random, 3) ? 3 : 100);
    rank *const r = &world.ranks[process % world.count];

    if (r->is_lost) {
        return;
    }
    if (chance_one_in(&world.random, 5)) {
        r->is_lost = r->is_silent = true;
        world.losses[world.loss_count++] = r->relay.self;
    } else if (chance_one_in(&world.random, 5)) {
        start(r->relay.self);
    } else {
        r->is_silent = !r->is_silent;
    }
}

static void check_costs(uint32_t ticks)
{
    for (uint32_t i = 0; i < world.count; i++) {
        const rank *const r = &world.ranks[i];

        if (r->is_silent || r->relay.parent == SPANNING_NONE) {
            continue;
        }
        if (world.ranks[r->relay.parent].is_silent) {
            check(r->sent <= 1 + (ticks / BEAT_RETRY_TICKS), "cost", i);
            check(r->published <= 1 + (ticks / (world.timeout / BEAT_PUBLISHINGS)), "cost", i);
        } else {
            check(r->published == 0, "cost", i);
        }
    }
}

static void while_some_stay_silent(void)
{
    const uint32_t idle_ticks = 3 * DEPTH_TICKS;
    uint32_t running = 0;
    uint32_t active = SPANNING_NONE;
    uint64_t messages = 0;

    for (uint32_t i = 0; i < world.count; i++) {
        if (!world.ranks[i].is_silent) {
            world.ranks[i].heartbeat.step = FINAL_STEP;
            messages += world.ranks[i].heartbeat.messages = i + 1;
            active = chance_one_in(&world.random, ++running) ? i : active;
        }
    }
    if (running == 0) {
        return;
    }
    pass(BEAT_RETRY_TICKS + (2 * world.timeout) + DEPTH_TICKS, active);

    const beat_summary sum = supervise();
    check(sum.ranks - sum.silent == running && sum.messages == messages, "counted", active);
    check(sum.silent == 0 || world.ranks[sum.first_silent.process].is_silent, "blame", sum.first_silent.process);
    for (uint32_t i = 0; i < sum.behind && i < BEAT_NAMED && sum.fewest_steps <= FINAL_STEP; i++) {
        check(world.ranks[sum.slowest[i].process].is_silent, "blame", sum.slowest[i].process);
    }
    check(sum.idle_ms <= (uint64_t)(DEPTH_TICKS + (world.timeout / BEAT_PUBLISHINGS)) * BEAT_TICK_MS, "activity",
          active);

    for (uint32_t i = 0; i < world.count; i++) {
        world.ranks[i].sent = world.ranks[i].published = 0;
    }
    pass(idle_ticks, SPANNING_NONE);
    check(supervise().idle_ms == (uint64_t)idle_ticks * BEAT_TICK_MS, "activity", active);
    check_costs(idle_ticks);
}

static void run(uint64_t seed, FILE *trace, void *sums, seeds_outcome *outcome)
{
    world.random = chance_begin(seed);
    world.totals = sums;
    world.outcome = outcome;
    world.trace = trace;
    world.count = (uint32_t)chance_between(&world.random, 1, chance_one_in(&world.random, 10) ? RANKS_MAX : 24);
    world.timeout = beat_timeout_ticks((double)chance_below(&world.random, 12));
    world.loss_count = 0;
    world.now_ms = 0;
    world.drop_one_in = 0;
    for (uint32_t i = 0; i < world.count; i++) {
        start(i);
    }
    (void)snprintf(outcome->world, sizeof outcome->world, "%u ranks, timeout %u", world.count, world.timeout);

    while_all_run();
    world.drop_one_in = 4;
    for (uint64_t events = chance_below(&world.random, 16); events > 0; events--) {
        disturb();
        pass((uint32_t)chance_below(&world.random, 8), SPANNING_NONE);
    }
    world.drop_one_in = 0;
    while_some_stay_silent();
    outcome->digest = (world.totals->reports * 31) + world.totals->publications;
}

static void add(void *sum, const void *one)
{
    totals *const to = sum;
    const totals *const from = one;

    *to = (totals){to->ticks + from->ticks, to->reports + from->reports, to->publications + from->publications,
                   to->detached + from->detached};
}

static void print(const void *sum)
{
    const totals *const t = sum;

    printf("%" PRIu64 " ticks, %" PRIu64 " reports, %" PRIu64 " publications, %" PRIu64
           " files of detached ranks read\n",
           t->ticks, t->reports, t->publications, t->detached);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_heartbeat", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
