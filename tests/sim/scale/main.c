/* A whole job on the production cores of all its ranks: snapshots, Multi-Paxos, failure detection,
 * recovery and roll calls. It prints what each phase costs.
 *
 * The job is a stencil on a 3-D grid, with one host of spares. Its ranks join and commit a snapshot.
 * Then a host is lost, and is replaced; all roll back, commit another snapshot and leave.
 *
 * The model of latency (world.h):
 *   - A message takes 1 us within a host and 3 us between hosts, whatever its length.
 *   - Sending or receiving one occupies a rank for 1 us.
 *   - A step computes for 100 to 101 ms, alike within a host. Meanwhile a rank notices messages
 *     and its disk only at the tick of its driver thread: every 5 ms, or 1 ms during a snapshot. A
 *     spare notices them every 10 ms, and a waiting process at once.
 *   - The timers of Paxos and of the detector run at least every 20 ms, with the runtime's timeouts.
 *   - A sync of the consensus log or of a commit record takes 2 ms. Writing a part takes 20 ms, and
 *     so does reading one on a spare. Processes start within 10 ms of each other.
 *
 * A row counts the control messages that a rank sends and receives, without heartbeats and pings
 * to running peers, which are periodic. Its steps are the longest causal chain of them.
 *
 * Properties:
 *   cut         all parts are of one step, and each channel's messages were sent and received alike
 *   order       a process gets each message once, in order
 *   result      the final state is that of an undisturbed run
 *   accurate    only failed ranks are replaced
 *   together    one view replaces a host that has lost power
 *   newest      it names the newest committed snapshot
 *   progress    each phase ends, and no attempt is abandoned
 *   state       the cores' invariants hold after each phase
 *   window      no learner of this short log needs an image
 *   mean, busiest, steps, heartbeats, memory
 *               these are within the bounds of the table below, and of measure.c */
#include "measure.h"

#include <inttypes.h>

#define COUNT_MIN 16U
#define COUNT_MAX (1U << 20)

typedef struct loss {
    const char *name;
    bool has_leader;
    condition condition;
} loss;

static const loss losses[] = {{"a host with inner nodes loses power", false, POWERLESS},
                              {"the host of rank 0 and the leader loses power", true, POWERLESS},
                              {"the ranks of a host with inner nodes are killed", false, KILLED},
                              {"the ranks of the leader's host are killed", true, KILLED}};
#define LOSSES (sizeof losses / sizeof losses[0])

static uint32_t given_count;

/* ---------------------------------------------------------------- what ends a phase */

static bool has_joined(const rank *r)
{
    return roll_is_complete(r->roll_call) && mp_leader(r->consensus.core) != NOBODY && r->consensus.applied > 0;
}

static bool knows_step(const rank *r)
{
    return !is_process(r) || r->stencil.decided > r->world->settled;
}

static bool any_has_recorded(const rank *r)
{
    return r->world->recorded > r->world->settled;
}

static bool are_parts_durable(const rank *r)
{
    return r->world->durable > r->world->settled;
}

static bool knows_commit(const rank *r)
{
    return r->consensus.committed == r->world->durable && (!is_process(r) || r->stencil.committed == r->world->durable);
}

static bool is_view_proposed(const rank *r)
{
    return r->world->proposals > 0;
}

static bool has_resumed(const rank *r)
{
    return r->placement->move_count == r->world->ranks_a_host && rc_running(&r->recovery);
}

static bool has_exited(const rank *r)
{
    return r->condition == EXITED;
}

static bool has_finished(const rank *r)
{
    return r->stencil.activity == FINISHED;
}

typedef struct phase {
    const char *name;
    bool (*goal)(const rank *r);
    bool needs_all; /* otherwise the first rank that reaches the goal ends the phase */
    bounds bounds;
} phase;

/* A wave is one message on each edge of the tree: 2 at the mean rank, and this at the busiest. */
#define WAVE (SPANNING_FANOUT + 1)

#define MARKERS (4 * NEIGHBOURS) /* a marker and its ACK, in both directions */

/* The bounds are those of the mean rank, of the busiest one, and of the steps. */
static const phase joining = {"join", has_joined, true, {{20, 0, 0}, {70, 5, 0}, {12, 6, 0}}};
static const phase choosing = {"choose the step", knows_step, true, {{11, 0, 0}, {(5 * WAVE) + 2, 0, 0}, {0, 6, 0}}};
static const phase reaching = {"reach the step", any_has_recorded, false, {{1, 0, 0}, {NEIGHBOURS, 0, 0}, {0, 0, 0}}};
static const phase recording = {
    "record and write", are_parts_durable, false, {{MARKERS + 6, 0, 0}, {MARKERS + (3 * WAVE), 0, 0}, {4, 5, 0}}};
static const phase committing = {
    "commit", knows_commit, true, {{6, 0, 0}, {(2 * WAVE) + (3 * ACCEPTORS), 0, 0}, {4, 1, 0}}};
static const phase detecting = {"detect", is_view_proposed, false, {{12, 0, 0}, {150, 10, 12}, {20, 4, 0}}};
static const phase recovering = {"recover", has_resumed, true, {{16, 0, 0}, {60, 4, 2}, {15, 4, 0}}};
static const phase leaving = {"leave", has_exited, true, {{14, 0, 0}, {40, 2, 0}, {4, 5, 0}}};

/* ---------------------------------------------------------------- the scenario */

static void await_goal(world *w, const char *name, bool (*goal)(const rank *r), bool needs_all)
{
    uint32_t missing = 0;
    bool has_any = false;

    for (rank *r = w->ranks; r < w->ranks + w->rank_count; r++) {
        r->has_reached_goal = r->condition == RUNNING && goal(r);
        has_any = has_any || r->has_reached_goal;
        missing += r->condition == RUNNING && !r->has_reached_goal ? 1 : 0;
    }
    w->goal = goal;
    w->awaited = needs_all ? missing : !has_any;
    world_run(w, w->now + PHASE_MAX);
    if (w->awaited > 0) {
        world_fail(w, "progress", "%s: %" PRIu32 " ranks do not get there", name, w->awaited);
    }
    w->goal = NULL;
}

static void wait_for(world *w, uint64_t duration)
{
    w->awaited = 1;
    world_run(w, w->now + duration);
}

static void run_phase(world *w, const phase *p)
{
    const uint64_t begin = w->now;

    await_goal(w, p->name, p->goal, p->needs_all);
    if (w->outcome->broken == NULL) {
        measure_phase(w, p->name, w->now - begin, &p->bounds);
    }
    measure_begin(w);
}

static void stay_idle(world *w)
{
    const uint64_t duration = w->timer * ((w->heartbeat / w->timer) + 1);

    wait_for(w, w->heartbeat);
    measure_begin(w);
    wait_for(w, duration);
    measure_idle(w, duration);
    measure_begin(w);
}

static void take_snapshot(world *w)
{
    world_request_snapshot(&w->ranks[w->newest->rank_of[w->count - 1]]);
    run_phase(w, &choosing);
    run_phase(w, &reaching);
    run_phase(w, &recording);
    run_phase(w, &committing);
    w->settled = w->durable;
}

/* The root's second child has a quarter of all ranks below it. */
static void lose_host(world *w, const loss *l)
{
    const uint32_t inner = spanning_branch((spanning_range){0, w->count}, SPANNING_FANOUT, 1).begin;
    const uint32_t host = l->has_leader ? 0 : host_of_rank(w, inner);

    if (!mp_is_leader(w->ranks[0].consensus.core)) {
        world_fail(w, "progress", "rank 0 does not lead before the loss");
    }
    for (uint32_t i = 0; i < w->ranks_a_host; i++) {
        w->ranks[(host * w->ranks_a_host) + i].condition = l->condition;
    }
    w->has_failed = true;
    w->has_killed = l->condition == KILLED;
    for (uint32_t id = 0; id < w->rank_count && w->has_killed; id++) {
        detector_wake_witness(&w->ranks[id]);
    }
}

/* The job ends after the first step that no process has begun. */
static void leave(world *w)
{
    uint64_t highest = 0;

    w->roll_kind = FRAME_LEAVING;
    for (rank *r = w->ranks; r < w->ranks + w->rank_count; r++) {
        highest = r->stencil.state.step > highest ? r->stencil.state.step : highest;
        if (r->condition == RUNNING) {
            members_begin_roll_call(r);
        }
    }
    w->last_step = highest + 1;
    await_goal(w, "the last step", has_finished, false);
    run_phase(w, &leaving);
}

static void run_scenario(world *w, const loss *l)
{
    measure_print_head();
    run_phase(w, &joining);
    stay_idle(w);
    take_snapshot(w);
    lose_host(w, l);
    run_phase(w, &detecting);
    run_phase(w, &recovering);
    take_snapshot(w);
    if (w->outcome->broken == NULL) {
        leave(w);
    }
    if (w->outcome->broken == NULL) {
        stencil_check_result(w);
        measure_print_memory(w);
        printf("views: %" PRIu32 "; steps of the job: %" PRIu64 "\n", w->newest->view, w->last_step);
    }
}

/* A majority of the acceptors must outlive a host, so there are at least four hosts. */
static uint32_t ranks_a_host(uint32_t count)
{
    if (count > 4096) {
        return 128;
    }
    return count >= 64 ? 16 : count / 4;
}

static void run(uint64_t seed, FILE *trace, void *totals, seeds_outcome *outcome)
{
    static const uint32_t counts[] = {16, 256, 4096};
    const loss *l = &losses[(seed - 1) % LOSSES];
    const uint32_t count = given_count != 0 ? given_count : counts[(seed - 1) / LOSSES % 3];
    world w = {.count = count, .ranks_a_host = ranks_a_host(count), .random = chance_begin(seed), .outcome = outcome};

    w.trace = trace;
    world_begin(&w);
    (void)snprintf(outcome->world, sizeof outcome->world, "%" PRIu32 " ranks; %s", count, l->name);
    printf("%s (%" PRIu32 " ranks a host, and as many spares; the tree's height is %" PRIu32 ")\n", outcome->world,
           w.ranks_a_host, w.height);
    run_scenario(&w, l);
    printf("\n");
    *(uint64_t *)totals = w.now;
    world_end(&w);
}

static void add(void *sum, const void *one)
{
    *(uint64_t *)sum += *(const uint64_t *)one;
}

static void print(const void *sum)
{
    printf("%.1f simulated seconds\n", (double)*(const uint64_t *)sum / SECOND);
}

static const char *take(int letter, const char *value)
{
    const uint64_t count = seeds_number(value);

    (void)letter;
    given_count = (uint32_t)count;
    return count < COUNT_MIN || count > COUNT_MAX || (count & (count - 1)) != 0 ? "a power of two from 16 to 2^20"
                                                                                : NULL;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"count", required_argument, NULL, 'c'}, {NULL, 0, NULL, 0}};
    static const seeds_kind kind = {.name = "sim_scale",
                                    .help =
                                        "  --count N    processes (seeds 1 to 4: 16; 5 to 8: 256; 9 to 12: 4096)\n"
                                        "In turn, seeds cut the power of an inner host and of the leader's host, and\n"
                                        "kill the ranks of each.\n",
                                    .options = options,
                                    .totals_bytes = sizeof(uint64_t),
                                    .take = take,
                                    .run = run,
                                    .add = add,
                                    .print = print};

    return seeds_main(&kind, argc, argv);
}
