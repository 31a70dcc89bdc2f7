/* The lane between hosts (src/transparent/port/kept.h): 2 to 4 ranks send pieces to each other and
 * finish, among snapshots, restores and faults of the network.
 *
 *   order      each piece is taken once, and in turn
 *   content    with its own bytes, although a sender overwrites what is no longer kept
 *   buffer     the network writes only a buffer whose piece is not taken yet
 *   lent       kept_holds is true of each buffer that the core still needs
 *   orphan     no snapshot has a piece taken that its sender has not sent
 *   lost       nor one sent that is neither taken, kept, nor in a channel
 *   memory     the limits hold, and the counters are the sums of what is kept
 *   reserve    pieces for other ranks never hold up a pair
 *   handshake  the lower rank connects, and a pair that can go directly does so, also after the
 *              failure of another
 *   blame      an error that a peer's closing has caused does not count as the pair's failure
 *   retries    no pair is tried again beyond the limits
 *   stall      nothing waits for a tick, unless a loss has had no error or a rank computes
 *   timeout    ticks end a generation only after a loss, however long a receiver computes
 *   hang       all ranks end
 *
 * Ticks normally come only when nothing else can happen. One of the faults is a tick at any
 * time. */
#include "world.h"

#include <inttypes.h>
#include <string.h>

#define TICKS_MAX  200U
#define EVENTS_MAX 200000U

world sim;

void fail(const char *property, const char *what, uint32_t self, uint32_t other)
{
    if (sim.outcome->broken == NULL) {
        sim.outcome->broken = property;
        (void)snprintf(sim.outcome->detail, sizeof sim.outcome->detail, "rank %u %s rank %u", self, what, other);
    }
}

uint64_t content_of(uint32_t from, uint32_t to, uint32_t number)
{
    return ((uint64_t)(1 + (from * RANKS_MAX) + to) << 32U) | number;
}

/* ---------------------------------------------------------------- checks */

static bool is_saved(uint32_t from, uint32_t to, uint32_t number)
{
    const peer *sender = &sim.committed[from].peers[to];
    const queue *down = &sim.committed[to].down;

    for (const relayed *item = down->items; item < down->items + down->count; item++) {
        if ((item->kind == KEPT_SEND || item->kind == KEPT_REPEAT) && item->from == from && item->number == number) {
            return true;
        }
    }
    return sender->pieces[number - sim.ways[from][to].base].content == content_of(from, to, number);
}

void check_snapshot(void)
{
    for (uint32_t from = 0; from < sim.count; from++) {
        for (uint32_t to = 0; to < sim.count; to++) {
            const uint32_t base = sim.ways[from][to].base;
            const uint32_t sent = sim.committed[from].peers[to].sent - base;
            const uint32_t taken = sim.committed[to].peers[from].taken - base;

            if (taken > sent) {
                fail("orphan", "has taken a piece from after the cut of", to, from);
            }
            for (uint32_t i = taken; i < sent; i++) {
                if (!is_saved(from, to, base + i)) {
                    fail("lost", "has given up a piece that is not in the part of", from, to);
                }
            }
        }
    }
}

static void check_memory(uint32_t self)
{
    const image *m = &sim.ranks[self].image;
    const kept_limits *limits = &m->own.limits;
    const uint64_t largest = PIECE_BYTES + KEPT_PIECE_COST;
    kept_rank sum = {0};

    for (uint32_t to = 0; to < sim.count; to++) {
        const kept_pair *pair = &m->peers[to].pair;
        uint64_t bytes = 0;

        for (const kept_piece *piece = pair->first; piece != NULL; piece = piece->next) {
            bytes += piece->bytes + KEPT_PIECE_COST;
            sum.copied += (piece->is_lent ? 0 : piece->bytes) + KEPT_PIECE_COST;
            sum.pieces++;
        }
        sum.unasked += pair->unasked;
        if (bytes != pair->bytes || bytes >= limits->pair + largest || pair->unasked > bytes ||
            pair->unasked >= limits->unasked) {
            fail("memory", "keeps too much, or miscounts it, for", self, to);
        }
    }
    if (sum.copied != m->own.copied || sum.pieces != m->own.pieces || sum.unasked != m->own.unasked ||
        sum.unasked > limits->copies / 2 ||
        sum.copied >= limits->copies + largest + ((sim.count - 1) * (limits->reserve + largest))) {
        fail("memory", "keeps too much in all, or miscounts it, as", self, self);
    }
}

static bool can_reach(uint32_t from, uint32_t to)
{
    const image *m = &sim.ranks[from].image;
    const way *w = &sim.ways[from][to];

    return !w->is_filtered && !w->has_broken && !m->is_given_up && m->own.generation < m->own.limits.generations;
}

/* Nothing can happen, and no rank is finishing. */
static void check_handshakes(void)
{
    for (uint32_t from = 0; from < sim.count && !sim.has_lost; from++) {
        for (uint32_t to = 0; to < sim.count; to++) {
            const peer *p = &sim.ranks[from].image.peers[to];

            if (p->has_asked && !p->pair.is_open && can_reach(from, to) && can_reach(to, from)) {
                fail("handshake", "never gets a lane to", from, to);
            }
        }
    }
}

/* ---------------------------------------------------------------- events */

typedef bool event(uint32_t self, uint32_t other);

static bool tick_early(uint32_t self, uint32_t unused)
{
    (void)unused;
    sim.has_lost = true;
    for (uint64_t i = chance_between(&sim.chance, 1, 3); i > 0; i--) {
        (void)driver_tick(self);
    }
    return true;
}

static bool compute(uint32_t self, uint32_t unused)
{
    (void)unused;
    sim.ranks[self].asleep = (uint32_t)chance_between(&sim.chance, 1, 12);
    return true;
}

static event *const steps[] = {driver_put,      driver_serve,     driver_review,       driver_invite,     driver_read,
                               driver_take,     driver_continue,  driver_take_relayed, driver_finish,     network_fetch,
                               network_deliver, network_complete, companions_deliver,  companions_record, driver_doubt};
static event *const faults[] = {companions_begin, companions_abandon, companions_launch, network_fail, network_lose,
                                network_forge,    tick_early,         compute,           network_break};

#define STEPS  (sizeof steps / sizeof *steps)
#define FAULTS (sizeof faults / sizeof *faults)

static uint32_t slowness[STEPS];
static uint32_t faults_left[FAULTS];
static uint32_t fault_one_in, marker_slowness;
static bool is_fragile; /* the last fault is frequent */

static bool try_step(uint32_t kind, uint32_t self, uint32_t other)
{
    const bool is_buffer = steps[kind] == driver_read || steps[kind] == driver_take || steps[kind] == network_complete;

    if (other >= (is_buffer ? sim.buffers : sim.count) || !steps[kind](self, other)) {
        return false;
    }
    sim.outcome->digest = (sim.outcome->digest * 1000003) + (((kind * RANKS_MAX) + self) * RANKS_MAX) + other;
    if (steps[kind] == driver_put || steps[kind] == driver_continue) {
        check_memory(self);
    }
    return true;
}

/* Without the first rule most pieces would precede the handshake, and without the second most
 * markers the frames. */
static bool is_passed_over(uint32_t kind, uint32_t self, uint32_t other)
{
    const peer *p = &sim.ranks[self].image.peers[other];

    if (steps[kind] == driver_put && (p->is_invited || p->pair.owes_address || p->pair.has_told) && !p->pair.is_open) {
        return !chance_one_in(&sim.chance, 30);
    }
    if (sim.is_attempt_open && (steps[kind] == companions_deliver || steps[kind] == companions_record)) {
        return !chance_one_in(&sim.chance, marker_slowness);
    }
    return slowness[kind] > 1 && !chance_one_in(&sim.chance, slowness[kind]);
}

static bool make_any_step(void)
{
    const uint32_t all = (uint32_t)STEPS * sim.count * RANKS_MAX;
    uint32_t at = (uint32_t)chance_below(&sim.chance, all);

    for (uint32_t i = 0; i < 2 * all; i++, at = at + 1 < all ? at + 1 : 0) {
        const uint32_t kind = at % STEPS;
        const uint32_t place = at / (uint32_t)STEPS;

        if ((i >= all || !is_passed_over(kind, place / RANKS_MAX, place % RANKS_MAX)) &&
            try_step(kind, place / RANKS_MAX, place % RANKS_MAX)) {
            return true;
        }
    }
    return false;
}

static void make_fault(void)
{
    const uint64_t favourite = is_fragile && chance_one_in(&sim.chance, 2) ? FAULTS - 1 : 0;
    const uint64_t kind = chance_one_in(&sim.chance, 3) ? favourite : chance_below(&sim.chance, FAULTS);
    const uint32_t self = (uint32_t)chance_below(&sim.chance, sim.count);

    /* Most faults wait until the lane is in use. */
    if (sim.ranks[self].image.own.pieces == 0 && !chance_one_in(&sim.chance, 5)) {
        return;
    }
    if (faults_left[kind] > 0 && faults[kind](self, (uint32_t)chance_below(&sim.chance, sim.count))) {
        faults_left[kind]--;
    }
}

/* Nothing else can happen. Returns false at the end. */
static bool pass_time(void)
{
    uint32_t waiting = sim.count;
    bool computes = false;

    for (uint32_t i = 0; i < sim.count; i++) {
        waiting = sim.ranks[i].image.has_ended ? waiting : i;
        computes = computes || sim.ranks[i].asleep > 0;
    }
    if (waiting == sim.count) {
        return false;
    }
    if (!computes && !sim.may_finish) {
        check_handshakes();
        sim.may_finish = true;
        return true;
    }
    if (!computes && !sim.has_lost) {
        fail("stall", "waits although nothing is lost, as", waiting, waiting);
    }
    TRACE("tick\n");
    for (uint32_t i = 0; i < sim.count; i++) {
        if (!driver_tick(i) && !sim.has_lost && !sim.has_broken) {
            fail("timeout", "gives up although nothing is lost, as", i, i);
        }
        sim.ranks[i].asleep -= sim.ranks[i].asleep > 0;
    }
    return true;
}

/* ---------------------------------------------------------------- a seed */

static void draw_programs(void)
{
    static const uint32_t wraps[] = {0, 0, UINT32_C(1) << 31U};
    kept_limits limits = {.pair = chance_scale(&sim.chance, 200, 3200),
                          .copies = chance_scale(&sim.chance, 200, 6400),
                          .unasked = chance_scale(&sim.chance, 200, 6400)};

    limits.reserve = chance_between(&sim.chance, 1, limits.pair);
    limits.failures = (uint32_t)chance_between(&sim.chance, 1, 2);
    limits.generations = (uint32_t)chance_between(&sim.chance, 1, 6);
    for (uint32_t from = 0; from < sim.count; from++) {
        sim.committed[from].own = (kept_rank){.limits = limits, .rank = from};
        for (uint32_t to = 0; to < sim.count; to++) {
            way *w = &sim.ways[from][to];

            if (to != from) {
                w->base = wraps[chance_below(&sim.chance, 3)];
                w->base -= (uint32_t)chance_below(&sim.chance, PIECES_MAX);
                w->pieces = chance_one_in(&sim.chance, 4) ? 1 : (uint32_t)chance_between(&sim.chance, 1, PIECES_MAX);
                sim.committed[from].peers[to].sent = w->base;
                sim.committed[to].peers[from].taken = w->base;
            }
        }
    }
}

static void draw_world(void)
{
    sim.count = (uint32_t)chance_between(&sim.chance, 2, chance_one_in(&sim.chance, 3) ? RANKS_MAX : 3);
    sim.buffers = (uint32_t)chance_between(&sim.chance, 1, BUFFERS_MAX);
    sim.capacity = (uint32_t)chance_between(&sim.chance, 1, 6);
    sim.lent_one_in = (uint32_t)chance_below(&sim.chance, 4);
    sim.busy_one_in = 2 * (uint32_t)chance_below(&sim.chance, 4);
    sim.bulks_block = chance_one_in(&sim.chance, 2);
    sim.filter_drops = chance_one_in(&sim.chance, 2);
    sim.reuses_ports = chance_one_in(&sim.chance, 2);
    sim.is_slow = chance_one_in(&sim.chance, 4);
    sim.may_finish = chance_one_in(&sim.chance, 2);
    fault_one_in = (uint32_t)chance_between(&sim.chance, 2, 10) * sim.count;
    for (size_t i = 0; i < STEPS; i++) {
        slowness[i] = chance_one_in(&sim.chance, 4) ? (uint32_t)chance_between(&sim.chance, 2, 20) : 1;
    }
    marker_slowness = (uint32_t)chance_between(&sim.chance, 1, 40);
    for (size_t i = 0; i < FAULTS; i++) {
        const uint64_t one_in = faults[i] == network_fail ? 4 : 2;

        faults_left[i] = chance_one_in(&sim.chance, one_in) ? (uint32_t)chance_between(&sim.chance, 1, 3) : 0;
    }
    is_fragile = chance_one_in(&sim.chance, 3);
    if (is_fragile) {
        fault_one_in = 2;
        faults_left[FAULTS - 1] = (uint32_t)chance_between(&sim.chance, 1, 6);
    }
    faults_left[0] = (uint32_t)chance_below(&sim.chance, 16);
    draw_programs();
    (void)snprintf(sim.outcome->world, sizeof sim.outcome->world, "%u ranks, %u buffers", sim.count, sim.buffers);
}

static void run(uint64_t seed, FILE *trace, void *one, seeds_outcome *outcome)
{
    uint32_t ticks = 0;

    memset(&sim, 0, sizeof sim);
    sim.chance = chance_begin(seed);
    sim.totals = one;
    sim.outcome = outcome;
    sim.trace = trace;
    draw_world();
    (void)companions_launch(0, 0);
    while (outcome->broken == NULL) {
        if (++sim.totals->events > EVENTS_MAX || ticks > TICKS_MAX) {
            fail("hang", "and the others never end, as", 0, 0);
        } else if (chance_one_in(&sim.chance, fault_one_in)) {
            make_fault();
        } else if (!make_any_step()) {
            ticks++;
            if (!pass_time()) {
                return;
            }
        }
    }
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

    printf("%" PRIu64 " events; pieces: %" PRIu64 " direct, %" PRIu64 " relayed, %" PRIu64 " repeated, %" PRIu64
           " duplicates; %" PRIu64 " waits at a limit, %" PRIu64 " looks at early frames\n",
           t->events, t->direct, t->relayed, t->repeats, t->duplicates, t->waits, t->early);
    printf("%" PRIu64 " snapshots, %" PRIu64 " abandoned, %" PRIu64 " restores, %" PRIu64 " failures, %" PRIu64
           " losses, %" PRIu64 " timeouts, %" PRIu64 " foreign frames\n",
           t->snapshots, t->abandoned, t->restores, t->failures, t->losses, t->timeouts, t->foreign);
    printf("%" PRIu64 " errors, %" PRIu64 " pairs found broken, %" PRIu64 " direct pieces after a failure\n", t->errors,
           t->broken, t->renewed);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_kept", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
