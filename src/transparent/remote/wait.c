/* A rank with a core of its own spins while it waits for a lane, as Open MPI does, and sleeps only
 * after a while. One that shares its core sleeps at once, unless its last message was short: the
 * next one then tends to come in less time than a sleep costs, so it first yields the core. For a
 * piece through the companions any rank sleeps at once, because its own needs the core to poll. The
 * fabric wakes nobody, so a rank with an endpoint spins for as long as no other process wants its
 * core, and otherwise sleeps for a share of the wait so far. */
#include "transparent/remote/remote.h"

#include "foundation/arch/core.h"
#include "foundation/os/time.h"
#include "rank/channel/bell.h"
#include "transparent/remote/direct.h"

#include <sched.h>

#define QUICK_ROUNDS   128U  /* at the start of a wait, which poll only the awaited lane */
#define FULL_ROUND     16U   /* later, each round of this many polls all lanes */
#define YIELD_SECONDS  50e-6 /* of spinning, before each full round yields the core */
#define SPIN_SECONDS   0.005 /* of spinning, before sleeping */
#define SLOW_SECONDS   0.001 /* a yield that takes longer shows that others want the core */
#define SHY_SECONDS    0.1   /* for this long after it, waits sleep instead of yielding */
#define SLEEP_NS       10000000L
#define SLEEP_LONG_NS  250000000L
#define LONG_SECONDS   1.0
#define SLEEP_SPACE_NS 1000000L /* a reader may miss a writer that starts to wait for space */
#define SLEEP_IDLE_NS  200000L  /* another thread may complete a request without a message */

#define SHORT_BYTES   1024U
#define SHORT_SECONDS 100e-6 /* of yielding a shared core after a short message, before sleeping */

#define FABRIC_SLEEP_MIN_NS 20000L
#define FABRIC_SLEEP_MAX_NS 5000000L
#define FABRIC_SLEEP_SHARE  (1.0 / 32)
#define FABRIC_RING_SECONDS 0.002 /* of waiting for the fabric, before the companion is rung too */

#define CLOCK_MISSES     16U   /* polls in a row that read the clock once, if they are dense */
#define DENSE_SECONDS    20e-6 /* between the polls of a program that does nothing else */
#define RING_MIN_SECONDS 10e-6 /* between two rings for a program that polls */
#define RING_MAX_SECONDS 250e-6

static double shy_until;
static bool was_short; /* the last message that a wait has received */

/* The polls of the program since the last one that found something. */
static struct {
    uint32_t misses, next_clock;
    uint32_t clocked_misses;
    double since, clocked_at, ring_at;
    const back_sending *offer; /* that it has tested last */
    bool has_yielded;          /* so it polls within a call that waits */
    waiter idle;
} polls;

static void yield(double now)
{
    (void)sched_yield();
    if (cairn_monotonic() - now > SLOW_SECONDS) {
        shy_until = now + SHY_SECONDS;
    }
}

void wait_end(waiter *w)
{
    if (w->is_armed) {
        atomic_store(&remote_port.header->sleeps, 0);
        atomic_store(&remote_port.header->awaited, 0);
        w->is_armed = false;
    }
}

static void restart(waiter *w)
{
    wait_end(w);
    w->rounds = 0;
    w->has_slept = false;
    w->since = 0;
}

/* Announces the sleep, and returns for one more poll. The next call sleeps. The count of waits is
 * relaxed, since the companion only chooses its pauses by it. */
static void sleep_soon(waiter *w, long nanoseconds, bool rings)
{
    port_header *header = remote_port.header;

    if (!w->is_armed) {
        if (!w->has_slept) {
            atomic_fetch_add_explicit(&header->waits, 1, memory_order_relaxed);
        }
        atomic_store(&header->awaited, w->wanted != NULL && w->wanted->from != BACK_ANY ? w->wanted->from + 1 : 0);
        atomic_store(&header->sleeps, CAIRN_FUTEX_WAITS);
        w->is_armed = true;
        return;
    }
    routes_settle(rings);
    if (rings) {
        remote_ring_companion();
    }
    if (atomic_load(&header->sleeps) != 0) { /* or the companion has taken the core, and is done */
        cairn_futex_sleep(&header->sleeps, CAIRN_FUTEX_WAITS, nanoseconds);
    }
    w->has_slept = true;
    wait_end(w);
}

/* The companion looks for messages of other hosts only now and then, unless it is rung. */
static bool needs_companion(uint32_t awaited, double elapsed)
{
    return remote_port.header->needs_polling &&
           (!fabric_is_open() || elapsed > FABRIC_RING_SECONDS || routes_are_relayed(awaited));
}

static long fabric_pause_ns(double elapsed)
{
    const long share = FABRIC_SLEEP_MIN_NS + (long)(elapsed * FABRIC_SLEEP_SHARE * 1e9);

    return share < FABRIC_SLEEP_MAX_NS ? share : FABRIC_SLEEP_MAX_NS;
}

static double seconds_of_yielding(uint32_t awaited, bool may_spin)
{
    if (may_spin || direct_reaches(awaited)) {
        return SPIN_SECONDS;
    }
    return was_short && !routes_are_relayed(awaited) ? SHORT_SECONDS : 0;
}

static void rest(waiter *w, bool may_spin, long longest_ns)
{
    const double now = cairn_monotonic();

    w->since = w->since > 0 ? w->since : now;
    const double elapsed = now - w->since;

    flow_stalled(&(flow_stall){.awaited = w->has_alternatives ? BACK_ANY : w->awaited, .offer = w->offer, .now = now});
    if (may_spin && elapsed < YIELD_SECONDS) {
        return;
    }
    const bool may_yield = now > shy_until && !w->is_armed;

    if (may_yield && elapsed < seconds_of_yielding(w->awaited, may_spin)) {
        yield(now);
        return;
    }
    const bool is_receiving = w->is_fetching || (w->wanted != NULL && w->wanted->is_described);
    const bool is_asked = !is_receiving && stacks_answer(now);

    if (may_yield && may_spin && fabric_is_open()) {
        if (now >= w->ring_at) { /* for a marker, or a piece through the companions */
            w->ring_at = now + ((double)fabric_pause_ns(elapsed) * 1e-9);
            remote_ring_companion();
        }
        yield(now);
        return;
    }
    long nanoseconds = elapsed < LONG_SECONDS || is_asked ? SLEEP_NS : SLEEP_LONG_NS;

    if (!outbox_is_empty()) {
        nanoseconds = w->has_slept ? SLEEP_NS : SLEEP_SPACE_NS;
    }
    if (fabric_is_open()) {
        nanoseconds = fabric_pause_ns(elapsed);
    }
    sleep_soon(w, nanoseconds < longest_ns ? nanoseconds : longest_ns, needs_companion(w->awaited, elapsed));
}

static bool has_own_core_for(uint32_t awaited)
{
    return !remote_port.header->is_oversubscribed && !routes_are_relayed(awaited);
}

void wait_step(waiter *w)
{
    const bool may_spin = has_own_core_for(w->awaited);
    const bool needs_one = w->wanted != NULL && (w->wanted->is_described || w->wanted->from != BACK_ANY) &&
                           remote_port.addresses[w->awaited].pid != 0;
    const uint32_t round = ++w->rounds;
    const bool is_full = !may_spin || w->is_armed || w->has_slept || (round % FULL_ROUND == 0);
    bool has_moved = outbox_push();

    if (may_spin) {
        routes_settle(false);
    }
    if (needs_one && may_spin && !w->is_armed && !w->has_slept && (round < QUICK_ROUNDS || !is_full)) {
        has_moved = inbox_poll_lane(w->awaited, w->wanted) || w->wanted->is_complete || has_moved;
    } else {
        has_moved = inbox_poll(w->wanted) || has_moved;
        if (!has_moved && is_full) {
            rest(w, may_spin, SLEEP_LONG_NS);
        }
    }
    if (has_moved) {
        restart(w);
    } else {
        cairn_arch_pause();
    }
}

void wait_received(uint64_t bytes)
{
    was_short = bytes <= SHORT_BYTES;
    wait_hit();
}

/* ---------------------------------------------------------------- programs that poll */

void wait_hit(void)
{
    if (polls.misses > 0) {
        wait_end(&polls.idle);
        memset(&polls, 0, sizeof polls);
    }
}

void wait_tested(const back_sending *offer)
{
    polls.offer = offer;
}

/* A program that computes between its polls keeps the core, since a yield may cost it a time
 * slice. */
void wait_missed(void)
{
    const port_header *header = remote_port.header;

    routes_settle(false);
    if (polls.misses++ < polls.next_clock) {
        return;
    }
    const double now = cairn_monotonic();
    const bool is_dense = now - polls.clocked_at < DENSE_SECONDS * (polls.misses - polls.clocked_misses);

    polls.since = polls.since > 0 ? polls.since : now;
    const bool rings = now >= polls.ring_at && needs_companion(BACK_ANY, now - polls.since);

    flow_stalled(&(flow_stall){.awaited = BACK_ANY, .offer = polls.offer, .now = now, .is_polling = true});
    if (is_dense || polls.has_yielded) {
        (void)stacks_answer(now);
    }
    if (rings) {
        const double pause = (now - polls.since) / 4;
        const double longest = routes_are_relayed(BACK_ANY) ? RING_MAX_SECONDS : FABRIC_RING_SECONDS;

        polls.ring_at = now + RING_MIN_SECONDS + (pause < longest ? pause : longest);
        remote_ring_companion();
    }
    if (is_dense && (rings || header->is_oversubscribed)) {
        (void)sched_yield();
    }
    polls.clocked_at = is_dense ? cairn_monotonic() : now;
    polls.clocked_misses = polls.misses;
    polls.next_clock = is_dense ? polls.misses + CLOCK_MISSES : 0;
}

void wait_yielded(void)
{
    polls.next_clock = 0;
    polls.ring_at = 0;
    polls.has_yielded = true;
}

/* The polls for a window ring the companion only if it may have an order. */
void wait_before_doze(void)
{
    for (uint32_t rank = 0; rank < back_size(); rank++) {
        if (rank != back_rank() && routes_are_relayed(rank)) {
            return;
        }
    }
    polls.ring_at = cairn_monotonic() + FABRIC_RING_SECONDS;
}

/* The front polls again after each call, so this needs no poll between announcing and sleeping. */
void wait_idle(void)
{
    waiter *w = &polls.idle;

    polls.next_clock = polls.misses + CLOCK_MISSES; /* these polls are part of the wait */
    w->offer = polls.offer;
    w->awaited = w->offer != NULL ? w->offer->to : BACK_ANY;
    rest(w, has_own_core_for(w->awaited), w->offer != NULL ? SLEEP_NS : SLEEP_IDLE_NS);
}
