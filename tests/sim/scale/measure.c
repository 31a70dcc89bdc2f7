#include "measure.h"

#include <inttypes.h>
#include <stdlib.h>

/* A heartbeat and its answer, with the children, the parent and the other acceptors. */
#define HEARTBEAT_MESSAGES (UINT64_C(2) * (SPANNING_FANOUT + 1 + ACCEPTORS))
/* Of the cores' memory, apart from the roll calls' bits. */
#define BYTES_CONSTANT  (48U << 10)
#define BYTES_A_FAILURE (2U << 10)
#define ROLL_CHECKED    64 /* roll_check takes O(N) steps, so only one rank in so many gets it */

/* Any later phase may have this too: replaced acceptors announce their ranks, and learners return
 * to their parents. */
static const bounds aftermath = {.mean = {8, 0, 0}, .busiest = {24, 2, 0}, .steps = {6, 2, 0}};

typedef enum core { SNAPSHOT, PAXOS, DETECTOR, RECOVERY, ROLL_CALLS, ALL_CORES, PAXOS_RING, CORE_ROWS } core;

typedef struct summary {
    double mean;
    uint64_t median, largest;
    uint32_t rank; /* with the largest */
} summary;

static uint64_t control_messages(const rank *r, core unused)
{
    (void)unused;
    return r->traffic.control;
}

static uint64_t all_messages(const rank *r, core unused)
{
    (void)unused;
    return (uint64_t)r->traffic.control + r->traffic.heartbeats;
}

static uint64_t bytes_of(const rank *r, core which)
{
    const world *w = r->world;
    uint64_t bytes[CORE_ROWS] = {[SNAPSHOT] = cl_bytes() + sizeof r->stencil.channels,
                                 [PAXOS] = consensus_bytes(r),
                                 [DETECTOR] = cairn_suspicion_bytes(r->detector.core),
                                 /* The moves of the current view and of a proposal. */
                                 [RECOVERY] = sizeof r->recovery + (2 * sizeof(rc_move) * w->ranks_a_host),
                                 [ROLL_CALLS] = 2 * roll_bytes(w->count),
                                 [PAXOS_RING] = consensus_ring_bytes(r)};

    for (int i = 0; i < ALL_CORES; i++) {
        bytes[ALL_CORES] += bytes[i];
    }
    return bytes[which];
}

static int by_value(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a;
    const uint64_t y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* Over the ranks that have not failed. */
static summary summarize(const world *w, uint64_t (*value_of)(const rank *r, core which), core which)
{
    uint64_t *values = world_allocate(w->rank_count, sizeof *values);
    summary s = {0};
    size_t count = 0;

    for (uint32_t id = 0; id < w->rank_count; id++) {
        if (w->ranks[id].condition < KILLED) {
            const uint64_t value = values[count++] = value_of(&w->ranks[id], which);

            s.mean += (double)value;
            s.rank = value > s.largest ? id : s.rank;
            s.largest = value > s.largest ? value : s.largest;
        }
    }
    qsort(values, count, sizeof *values, by_value);
    s.median = values[count / 2];
    s.mean /= (double)count;
    free(values);
    return s;
}

static void check_cores(world *w)
{
    for (const rank *r = w->ranks; r < w->ranks + w->rank_count; r++) {
        const char *broken = NULL;
        const bool is_sampled = r->id % ROLL_CHECKED == 0;

        if (!mp_check(r->consensus.core, &broken) || (is_process(r) && !cl_check(r->stencil.core, &broken)) ||
            (is_sampled && !(cairn_suspicion_check(r->detector.core, &broken) && rc_check(&r->recovery, &broken) &&
                             roll_check(r->roll_call, &broken)))) {
            world_fail(w, "state", "rank %" PRIu32 ": %s", r->id, broken);
        }
    }
}

static uint64_t evaluate(const world *w, bound b)
{
    return b.constant + ((uint64_t)b.a_level * w->height) + ((uint64_t)b.a_failure * w->ranks_a_host);
}

/* Each view begins the waves of a recovery again. */
static uint64_t limit_of(const world *w, bound own, bound after_loss)
{
    const uint32_t views = w->newest->view - w->view_before_phase;

    return (evaluate(w, own) * (views > 1 ? views : 1)) + (w->has_failed ? evaluate(w, after_loss) : 0);
}

static void check(world *w, const char *phase, const char *property, double value, uint64_t limit)
{
    if (value > (double)limit) {
        world_fail(w, property, "%s: %.1f, and the bound is %" PRIu64, phase, value, limit);
    }
}

void measure_begin(world *w)
{
    w->phase++;
    w->view_before_phase = w->newest->view;
    w->longest_chain = 0;
    for (uint32_t id = 0; id < w->rank_count; id++) {
        w->ranks[id].traffic = (traffic){0};
    }
}

void measure_print_head(void)
{
    printf("%-16s %24s %6s %9s %17s\n", "", "control messages a rank", "", "", "bytes a rank");
    printf("%-16s %8s %7s %7s %6s %9s %8s %8s\n", "phase", "mean", "busiest", "at rank", "steps", "ms", "median",
           "largest");
}

void measure_phase(world *w, const char *name, uint64_t duration, const bounds *limits)
{
    const summary control = summarize(w, control_messages, ALL_CORES);
    const summary bytes = summarize(w, bytes_of, ALL_CORES);
    /* After a loss, acceptors take orphans as followers, and the leader pings the lost ranks' children. */
    const uint64_t a_period = HEARTBEAT_MESSAGES + (w->has_failed ? 2 * (MP_FOLLOWERS_MAX + w->ranks_a_host) : 0);
    const uint64_t busiest = limit_of(w, limits->busiest, aftermath.busiest);

    printf("%-16s %8.1f %7" PRIu64 " %7" PRIu32 " %6" PRIu32 " %9.1f %8" PRIu64 " %8" PRIu64 "\n", name, control.mean,
           control.largest, control.rank, w->longest_chain, (double)duration / MS, bytes.median, bytes.largest);
    check(w, name, "mean", control.mean, limit_of(w, limits->mean, aftermath.mean));
    check(w, name, "busiest", (double)control.largest, busiest);
    check(w, name, "steps", w->longest_chain, limit_of(w, limits->steps, aftermath.steps));
    /* A learner's request is followed by a heartbeat and its answer. */
    check(w, name, "heartbeats", (double)summarize(w, all_messages, ALL_CORES).largest,
          (3 * busiest) + (a_period * ((duration / w->heartbeat) + 2)));
    check(w, name, "memory", (double)bytes.largest,
          BYTES_CONSTANT + (w->has_failed ? BYTES_A_FAILURE * w->ranks_a_host : 0) + w->count);
    check_cores(w);
}

void measure_idle(world *w, uint64_t duration)
{
    const summary all = summarize(w, all_messages, ALL_CORES);
    const double seconds = (double)duration / SECOND;

    printf("%-16s %8.1f %7.0f %7" PRIu32 "   a second, with a heartbeat every %" PRIu64 " ms\n", "idle",
           all.mean / seconds, (double)all.largest / seconds, all.rank, w->heartbeat / MS);
    check(w, "idle", "heartbeats", (double)all.largest, HEARTBEAT_MESSAGES * ((duration / w->heartbeat) + 1));
}

void measure_print_memory(const world *w)
{
    static const char *const names[CORE_ROWS] = {"snapshot",   "Paxos", "detector",    "recovery",
                                                 "roll calls", "all",   "Paxos's ring"};

    printf("%-16s %8s %8s\n", "bytes of a core", "median", "largest");
    for (int i = 0; i < CORE_ROWS; i++) {
        const summary s = summarize(w, bytes_of, (core)i);

        printf("%-16s %8" PRIu64 " %8" PRIu64 "%s\n", names[i], s.median, s.largest,
               i == PAXOS_RING ? "   reserved; only the bytes of its values are touched" : "");
    }
}
