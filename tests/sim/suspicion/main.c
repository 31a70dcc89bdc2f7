/* Runs the failure detector and the relay of Multi-Paxos together, on many ranks and hosts (world.h).
 * A run is calm at first, then has one fault, which the seed chooses, and is calm again.
 *
 * Properties:
 *   state     the detector's invariants hold
 *   counts    when all is calm there is no election or report, and each rank's messages, watched peers
 *             and memory are within bounds that depend on the fan-out and the acceptors only
 *   home      and each learner follows its parent
 *   prompt    a chosen value reaches all learners without waiting for a heartbeat
 *   accurate  no rank is suspected that runs, is only stalled, or is cut off from one other rank
 *   ends      all ranks learn of all that were killed, also without a view
 *   complete  every failed rank is named by a view within the scenario's time
 *   together  one view names all of them; two if they were killed
 *   reached   the views reach all other ranks within that time, around the failed ones */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define DETECTOR_BYTES_MAX 12000

typedef enum scope { ONE_RANK, ONE_HOST, TWO_HOSTS, TO_PARENT, ACCEPTOR_TO_LEADER } scope;

typedef struct scenario {
    const char *name;
    scope scope;
    condition condition;
    uint64_t pause; /* the rank resumes after it; 0: it has failed */
    uint64_t time;  /* until all ranks have the view, or until the fault is over */
    bool is_cut_from_leader;
} scenario;

static const scenario scenarios[] = {
    {"a rank is killed", ONE_RANK, KILLED, 0, 200 * MS, false},
    {"a host is killed", ONE_HOST, KILLED, 0, 300 * MS, false},
    {"a rank is stopped", ONE_RANK, STOPPED, 0, 1500 * MS, false},
    {"a host is stopped", ONE_HOST, STOPPED, 0, 2400 * MS, false},
    {"a host loses power", ONE_HOST, POWERLESS, 0, 1200 * MS, false},
    {"two hosts lose power", TWO_HOSTS, POWERLESS, 0, 2200 * MS, false},
    {"a rank hears nothing", ONE_RANK, DEAF, 0, 6000 * MS, false},
    {"a host is cut off", ONE_HOST, ISOLATED, 0, 7000 * MS, false},
    {"a rank stalls", ONE_RANK, STALLED, 2500 * MS, 2600 * MS, false},
    {"a rank is stopped briefly", ONE_RANK, STOPPED, 1100 * MS, 1600 * MS, true},
    {"a link to a parent fails", TO_PARENT, RUNNING, 0, 1800 * MS, false},
    {"an acceptor loses the leader", ACCEPTOR_TO_LEADER, RUNNING, 0, 1200 * MS, false}};

#define SCENARIOS (sizeof scenarios / sizeof scenarios[0])

typedef struct totals {
    uint64_t messages, reports, images, views;
    uint64_t most_sent, most_watched, most_bytes; /* at one rank; sent: in 10 heartbeat periods */
    uint64_t slowest[SCENARIOS];                  /* until all ranks had the views */
} totals;

static uint32_t forced_count;

static void draw_job(world *w)
{
    const uint32_t host_size = forced_count != 0 ? 128 : (uint32_t)chance_between(&w->random, 2, 12);
    const uint32_t hosts = forced_count != 0 ? forced_count / host_size : (uint32_t)chance_between(&w->random, 6, 9);
    const bool is_dealt = forced_count == 0 && chance_one_in(&w->random, 3); /* to the hosts in turn */

    w->paxos = (mp_options){.count = hosts * host_size,
                            .acceptor_count = 5,
                            .window = 8,
                            .value_max = sizeof(mp_admit),
                            .pipeline = 4,
                            .heartbeat = HEARTBEAT,
                            .election = ELECTION,
                            .spares = (uint32_t)chance_below(&w->random, host_size + 1),
                            .fanout = forced_count != 0 || chance_one_in(&w->random, 2) ? SPANNING_FANOUT : 2};
    w->ranks = calloc(w->paxos.count, sizeof *w->ranks);
    if (w->ranks == NULL) {
        abort();
    }
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        w->ranks[i] = (rank){.id = i, .host = is_dealt ? i % hosts : i / host_size};
    }
    for (uint32_t i = 0; i < w->paxos.acceptor_count; i++) {
        w->paxos.acceptors[i] = is_dealt ? i : i * host_size;
    }
}

static bool is_lost(const void *context, uint32_t peer)
{
    return ((const world *)context)->ranks[peer].lost_in != 0;
}

static spanning_peers tree_of(const world *w)
{
    return (spanning_peers){{w->paxos.count - w->paxos.spares, w->paxos.fanout, is_lost, w}, w->paxos.count};
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ---------------------------------------------------------------- calm */

static void check_homes(world *w)
{
    const spanning_peers tree = tree_of(w);

    for (uint32_t i = 0; i < w->paxos.count; i++) {
        const rank *r = &w->ranks[i];
        const uint32_t parent = spanning_peers_parent(&tree, i);

        if (r->lost_in == 0 && !mp_is_acceptor(r->paxos, i) && parent != NOBODY && mp_upstream(r->paxos) != parent) {
            world_fail(w, "home", "%" PRIu32 " follows %" PRIu32 ", not %" PRIu32, i, mp_upstream(r->paxos), parent);
        }
    }
}

/* Beats to the children and the spares' root, and one answer; the leader's heartbeats, or an echo; and
 * pings between an acceptor and its parent, which it does not follow. */
static void check_counts(world *w, totals *sum)
{
    const uint32_t neighbours = w->paxos.fanout + 2;
    const uint32_t elections = w->elections;

    for (uint32_t i = 0; i < w->paxos.count; i++) {
        w->ranks[i].sent = 0;
    }
    world_run(w, w->now + (10 * HEARTBEAT));
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        const rank *r = &w->ranks[i];
        const uint32_t others = mp_is_leader(r->paxos) ? w->paxos.acceptor_count - 1 : 1;
        const uint32_t watched = cairn_suspicion_watched(r->detector);
        const size_t bytes = cairn_suspicion_bytes(r->detector);

        if (r->sent > UINT64_C(10) * (neighbours + others) || watched > neighbours + others + 2 ||
            bytes > DETECTOR_BYTES_MAX) {
            world_fail(w, "counts", "%" PRIu32 ": %" PRIu64 " messages, %" PRIu32 " watched, %zu bytes", i, r->sent,
                       watched, bytes);
        }
        sum->most_sent = larger(sum->most_sent, r->sent);
        sum->most_watched = larger(sum->most_watched, watched);
        sum->most_bytes = larger(sum->most_bytes, bytes);
    }
    if (w->elections != elections || w->reports != 0) {
        world_fail(w, "counts", "an election or a report without a fault");
    }
}

static uint32_t first_without_view(const world *w)
{
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        if (w->ranks[i].condition == RUNNING && w->ranks[i].view < w->views) {
            return i;
        }
    }
    return NOBODY;
}

/* Accept, accepted, the notice to an acceptor; then one message a level, for spares one more. */
static void check_prompt(world *w)
{
    const spanning_peers tree = tree_of(w);
    rank *leader = world_leader(w);
    uint32_t depth = 0;

    if (leader == NULL) {
        world_fail(w, "prompt", "there is no leader");
        return;
    }
    while (depth + 1 < tree.processes.count && spanning_depth(&tree.processes, depth + 1) > depth) {
        depth++;
    }
    world_propose(w, leader);
    world_run(w, w->now + ((depth + 4) * LATENCY));
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        if (!mp_is_acceptor(leader->paxos, i) && w->ranks[i].view < w->views) {
            world_fail(w, "prompt", "%" PRIu32 " lacks a chosen value", i);
        }
    }
    world_run(w, w->now + (2 * HEARTBEAT)); /* for the acceptors without followers */
}

/* ---------------------------------------------------------------- faults */

/* Inner nodes are preferred. With `is_far`, it is a learner that the leader, rank 0, does not judge. */
static uint32_t draw_victim(world *w, bool is_far)
{
    const spanning_peers tree = tree_of(w);

    for (;;) {
        const uint32_t any = (uint32_t)chance_below(&w->random, w->paxos.count);
        const uint32_t victim = any > 0 && chance_one_in(&w->random, 2) ? spanning_peers_parent(&tree, any) : any;

        if (!is_far || (!mp_is_acceptor(w->ranks[0].paxos, victim) && spanning_peers_parent(&tree, victim) != 0)) {
            return victim;
        }
    }
}

static void strike(world *w, const scenario *s)
{
    const spanning_peers tree = tree_of(w);
    const uint32_t victim = draw_victim(w, s->is_cut_from_leader || s->scope == TO_PARENT || s->condition == DEAF);
    const uint32_t host = w->ranks[victim].host;

    if (s->scope == TO_PARENT || s->is_cut_from_leader) {
        w->cut[0] = victim;
        w->cut[1] = s->scope == TO_PARENT ? spanning_peers_parent(&tree, victim) : 0;
    } else if (s->scope == ACCEPTOR_TO_LEADER) {
        w->cut[0] = w->paxos.acceptors[1 + chance_below(&w->random, w->paxos.acceptor_count - 1)];
        w->cut[1] = 0;
        w->ranks[w->cut[0]].must_go = true; /* the leader may suspect it */
    }
    for (uint32_t i = 0; i < w->paxos.count && s->condition != RUNNING; i++) {
        rank *r = &w->ranks[i];

        if (i == victim || (s->scope != ONE_RANK && r->host == host) ||
            (s->scope == TWO_HOSTS && r->host == host + 1)) {
            r->condition = s->condition;
            r->resumes_at = s->pause != 0 ? w->now + s->pause : 0;
            r->must_go = s->pause == 0;
        }
    }
}

static uint32_t first_unnamed(const world *w)
{
    for (uint32_t i = 0; i < w->paxos.count; i++) {
        if (w->ranks[i].must_go && w->ranks[i].lost_in == 0) {
            return i;
        }
    }
    return NOBODY;
}

static void check_ends(world *w)
{
    for (uint32_t dead = 0; dead < w->paxos.count; dead++) {
        for (uint32_t i = 0; w->ranks[dead].must_go && i < w->paxos.count; i++) {
            if (!w->ranks[i].must_go && cairn_suspicion_next_ended(w->ranks[i].detector, dead) != dead) {
                world_fail(w, "ends", "%" PRIu32 " does not know that %" PRIu32 " has ended", i, dead);
            }
        }
    }
}

static uint64_t check_loss(world *w, const scenario *s)
{
    const uint64_t begin = w->now;
    const uint32_t views = w->views;

    if (s->condition == KILLED && chance_one_in(&w->random, 2)) {
        world_run(w, begin + s->time);
        check_ends(w);
    }
    const uint64_t proposing = w->now;

    w->is_proposing = true;
    while (w->outcome->broken == NULL && w->now < proposing + s->time &&
           (first_unnamed(w) != NOBODY || first_without_view(w) != NOBODY)) {
        world_run(w, w->now + TICK);
    }
    if (first_unnamed(w) != NOBODY) {
        world_fail(w, "complete", "no view names %" PRIu32, first_unnamed(w));
    } else if (first_without_view(w) != NOBODY) {
        world_fail(w, "reached", "%" PRIu32 " lacks a view", first_without_view(w));
    } else if (w->views - views > (s->condition == KILLED ? 2U : 1U)) {
        world_fail(w, "together", "%" PRIu32 " views", w->views - views);
    }
    return w->now - proposing;
}

/* A value that is chosen late in the fault must reach the ranks behind it. */
static void check_harmless(world *w, const scenario *s)
{
    const uint64_t end = w->now + s->time;

    world_run(w, end - (ELECTION + HEARTBEAT));
    if (s->pause == 0 && world_leader(w) != NULL) {
        world_propose(w, world_leader(w));
    }
    world_run(w, end);
    for (uint32_t i = 0; s->pause == 0 && i < w->paxos.count; i++) {
        const rank *r = &w->ranks[i];

        if (!r->must_go && (r->view < w->views || mp_leader_heard(r->paxos) + (2 * ELECTION) < w->now) &&
            !mp_is_leader(r->paxos)) {
            world_fail(w, "reached", "%" PRIu32 " is cut off from the leader", i);
        }
    }
    w->cut[0] = w->cut[1] = NOBODY;
}

static void run(uint64_t seed, FILE *trace, void *counts, seeds_outcome *outcome)
{
    const scenario *s = &scenarios[seed % SCENARIOS];
    world w = {.random = chance_begin(seed), .trace = trace, .outcome = outcome};
    totals *sum = counts;

    draw_job(&w);
    (void)snprintf(outcome->world, sizeof outcome->world, "%" PRIu32 " ranks, %s", w.paxos.count, s->name);
    world_begin(&w);
    world_run(&w, chance_between(&w.random, 12, 40) * HEARTBEAT); /* after 25 gaps the jitter counts as known */
    check_counts(&w, sum);
    check_homes(&w);
    check_prompt(&w);
    strike(&w, s);
    if (s->condition != RUNNING && s->pause == 0) {
        sum->slowest[seed % SCENARIOS] = check_loss(&w, s);
    } else {
        check_harmless(&w, s);
    }
    world_run(&w, w.now + (3 * ELECTION));
    check_homes(&w);
    sum->messages = w.messages;
    sum->reports = w.reports;
    sum->images = w.images;
    sum->views = w.views;
    world_end(&w);
}

static void add(void *to, const void *from)
{
    totals *sum = to;
    const totals *one = from;

    sum->messages += one->messages;
    sum->reports += one->reports;
    sum->images += one->images;
    sum->views += one->views;
    sum->most_sent = larger(sum->most_sent, one->most_sent);
    sum->most_watched = larger(sum->most_watched, one->most_watched);
    sum->most_bytes = larger(sum->most_bytes, one->most_bytes);
    for (size_t i = 0; i < SCENARIOS; i++) {
        sum->slowest[i] = larger(sum->slowest[i], one->slowest[i]);
    }
}

static void print(const void *all)
{
    const totals *sum = all;

    (void)printf("messages %" PRIu64 ", reports %" PRIu64 ", images %" PRIu64 ", views %" PRIu64 "\n", sum->messages,
                 sum->reports, sum->images, sum->views);
    (void)printf("busiest rank: %.1f messages a heartbeat period, %" PRIu64 " watched, %" PRIu64 " bytes\n",
                 (double)sum->most_sent / 10, sum->most_watched, sum->most_bytes);
    for (size_t i = 0; i < SCENARIOS; i++) {
        if (sum->slowest[i] != 0) {
            (void)printf("%s: all have the view after %" PRIu64 " ms at most\n", scenarios[i].name,
                         sum->slowest[i] / MS);
        }
    }
}

static const char *take(int letter, const char *value)
{
    const uint64_t count = seeds_number(value);

    (void)letter;
    forced_count = (uint32_t)count;
    return count >= 768 && count <= 65536 ? NULL : "768 to 65536";
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"count", required_argument, NULL, 'c'}, {NULL, 0, NULL, 0}};
    static const seeds_kind kind = {.name = "sim_suspicion",
                                    .help = "  --count N    ranks, 128 a host\n",
                                    .options = options,
                                    .totals_bytes = sizeof(totals),
                                    .take = take,
                                    .run = run,
                                    .add = add,
                                    .print = print};

    return seeds_main(&kind, argc, argv);
}
