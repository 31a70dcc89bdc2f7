/* Driving: taking in what has come, and letting the modules do what is due. Waiting is driving. */
#include "foundation/rundir/config.h"
#include "rank/channel/launched.h"
#include "rank/runtime/runtime_parts.h"
#include "rank/runtime/tracing.h"

#include <sched.h>

#define YIELD_ROUNDS   200
#define YIELD_SECONDS  0.005 /* after a longer one it is better to sleep: who wakes up goes first */
#define LONG_YIELDS    4     /* in a row; a single one may be a peer's long copy */
#define NO_YIELDS      2000  /* so many rounds */
#define SLEEP_MIN_NS   20000
#define SLEEP_MAX_NS   500000
#define LONG_ROUNDS    200 /* of sleeping: a tenth of a second   */
#define LONG_SLEEP_NS  2000000
#define CROWDED_SHARE  8     /* of a wait's duration */
#define TIMERS_SECONDS 0.005 /* their period, which the driver thread does not keep during a rest */
#define FAILED_SHARE   0.25  /* of the timeout of a wait */
#define FRAMES_MAX     256   /* taken in at once: a sender may be faster than that for ever */

/* An error of MPI for a peer is that peer's failure. Where ranks survive one, the failure detector
 * decides. A peer that it does not declare lost misses frames, so the launch has to end all the same. */
static void heed_failed_links(cairn_process *p)
{
    /* The waits of an unmodified program have no timeout. */
    const double timeout = p->deadline < CAIRN_WAIT_TIMEOUT_DEFAULT ? p->deadline : CAIRN_WAIT_TIMEOUT_DEFAULT;
    const double seconds = p->survive ? timeout * FAILED_SHARE : 0.0;
    const uint32_t peer = cairn_link_failed(p->link, seconds);

    if (p->finishing || p->stopped) {
        return;
    }
    if (peer != UINT32_MAX) {
        cairn_set_fatal(p, CAIRN_E_PEER, "MPI cannot reach rank %u%s", peer,
                        p->survive ? ", which has not been declared lost" : "");
    } else if (cairn_link_is_broken(p->link, seconds)) {
        cairn_set_fatal(p, CAIRN_E_PEER, "an RDMA connection has failed, although its peer has not been declared lost");
    }
}

void cairn_drive(cairn_process *p)
{
    cairn_frame frame;

    if (runtime_of(p)->incoming_count > 0) { /* first, since what comes now may be left for the caller */
        cairn_drive_incoming(p);
    }
    for (int i = 0; i < FRAMES_MAX && cairn_link_poll_any(p->link, &frame); i++) {
        cairn_dispatch(p, &frame);
    }
    if (cairn_link_move_trains(p->link)) {
        cairn_note_progress(p);
    }
    cairn_writer_drive(&p->writer);
    cairn_note_due(p);
    p->hooks->drive(p);
    if (cairn_is_due(p)) {
        atomic_store_explicit(&p->gate.is_due, false, memory_order_relaxed);
        p->hooks->timers(p);
        heed_failed_links(p);
    }
}

void cairn_drive_from(cairn_process *p, uint32_t peer)
{
    cairn_frame frame;

    while (p->fatal == CAIRN_OK && cairn_link_poll(p->link, peer, &frame)) {
        cairn_dispatch(p, &frame);
    }
    cairn_end_incoming(p, peer);
}

/* The longer a wait has lasted, the less it matters how soon its end is seen. */
static long next_sleep(uint32_t slept)
{
    long sleep = slept >= 40 ? SLEEP_MAX_NS : SLEEP_MIN_NS << slept / 8;

    return slept >= LONG_ROUNDS ? LONG_SLEEP_NS : sleep;
}

void cairn_rest_alone(cairn_process *p, double seconds, bool dozes)
{
    runtime *own = runtime_of(p);

    atomic_store_explicit(&own->is_idle, true, memory_order_relaxed);
    (dozes ? cairn_link_doze : cairn_link_rest)(p->link, (long)(seconds * 1e9));
    atomic_store_explicit(&own->is_idle, false, memory_order_relaxed);
    if (cairn_monotonic() - own->timers_at >= TIMERS_SECONDS) {
        own->timers_at = cairn_monotonic();
        atomic_store_explicit(&p->gate.is_due, true, memory_order_relaxed);
    }
}

/* On a crowded host, the sleeps of a long wait grow with its duration, whatever frames have come
 * meanwhile: the heartbeats alone would keep all cores busy. Returns 0 if the usual rules apply. */
static double crowded_sleep(const cairn_process *p, const waiting *w)
{
    const double seconds = (cairn_monotonic() - w->since) / CROWDED_SHARE;

    if (seconds < LONG_SLEEP_NS * 1e-9 || runtime_of(p)->incoming_count > 0 || cairn_link_has_transfers(p->link)) {
        return 0.0;
    }
    return seconds < CAIRN_CROWDED_SECONDS ? seconds : CAIRN_CROWDED_SECONDS;
}

static void give_core_away(runtime *own)
{
    double begin = cairn_monotonic();

    sched_yield();
    own->long_yields = cairn_monotonic() - begin > YIELD_SECONDS ? own->long_yields + 1 : 0;
    if (own->long_yields >= LONG_YIELDS) {
        own->no_yields = NO_YIELDS;
    }
}

/* Whether a long wait goes on polling, as in Open MPI: it is that of an MPI program with a core of
 * its own, what it waits for may wake nobody, and no snapshot needs the core. */
static bool keeps_polling(const cairn_process *p)
{
    return p->layer != NULL && !runtime_of(p)->shares_cores && !p->is_active && !cairn_link_may_rest(p->link);
}

void cairn_yield_or_sleep(cairn_process *p, uint32_t rounds, bool is_patient)
{
    runtime *own = runtime_of(p);
    const uint32_t idle_rounds = rounds - own->spin_rounds;

    if (own->no_yields == 0 && (idle_rounds < YIELD_ROUNDS || (!is_patient && keeps_polling(p)))) {
        give_core_away(own);
        return;
    }
    own->no_yields -= own->no_yields > 0;
    cairn_link_rest(p->link, next_sleep(idle_rounds > YIELD_ROUNDS ? idle_rounds - YIELD_ROUNDS : 0));
}

bool cairn_pause_shortly(cairn_process *p, waiting *w, uint32_t in_a_row)
{
    runtime *own = runtime_of(p);

    if (!own->shares_cores || w->rounds < own->spin_rounds || w->rounds >= own->spin_rounds + YIELD_ROUNDS ||
        own->no_yields > 0 || ++own->short_pauses % in_a_row == 0 || p->is_active || cairn_is_due(p) ||
        (cairn_is_traced(p) && p->waits_since <= 0.0)) {
        return false;
    }
    w->rounds++;
    sched_yield(); /* after a long one something is due, and cairn_pause looks how long the next one is */
    return true;
}

/* A wait comes by every few milliseconds, unless the job is suspended. That time does not count. */
static double discount_suspension(waiting *w)
{
    const double now = cairn_monotonic();
    const double gap = now - (w->checked_at > w->since ? w->checked_at : w->since);

    w->deadline += gap > CAIRN_GAP_SECONDS ? gap - CAIRN_GAP_SECONDS : 0;
    w->checked_at = now;
    return now;
}

cairn_status cairn_pause(cairn_process *p, waiting *w)
{
    runtime *own = runtime_of(p);

    if (cairn_is_traced(p) && p->waits_since <= 0.0) {
        p->waits_since = cairn_monotonic();
        p->has_waited = true;
        cairn_trace_forget_clock(p->trace);
    }
    if (p->layer != NULL && w->by != BLOCKED_NOT) { /* before the drive, which may end the wait */
        cairn_flow_waits(p, FC_RECEIVES, w->by == BLOCKED_BY_MESSAGE ? w->peer : CAIRN_ANY);
    }
    own->waits = true;
    cairn_drive(p);
    own->waits = false;
    if (p->fatal != CAIRN_OK) {
        return p->fatal;
    }
    if (p->stopped && !w->outlasts_stop) {
        return CAIRN_E_STOPPED;
    }
    const bool may_rest = w->patient && own->incoming_count == 0 && cairn_link_may_rest(p->link);
    const bool is_busy = own->progress != w->progress;
    w->passes++;
    w->rounds++;
    if (is_busy && w->rounds > own->spin_rounds && !may_rest) {
        /* More may follow at once, but it is no reason to spin again. */
        w->rounds = own->spin_rounds;
    }
    w->progress = own->progress;
    if (may_rest && is_busy) { /* what has come may be what the caller waits for */
        w->rounds = 0;
        return CAIRN_OK;
    }
    if (w->rounds < own->spin_rounds && !may_rest) {
        return CAIRN_OK;
    }
    if (w->since <= 0.0) {
        w->since = cairn_monotonic();
        w->deadline = w->since + p->deadline;
    } else if ((w->passes & 15) == 0 && discount_suspension(w) > w->deadline && !p->hooks->excuses_wait(p)) {
        return CAIRN_E_TIMEOUT;
    }
    if (is_busy) { /* the caller looks at what has come, before the core is given away */
        return CAIRN_OK;
    }
    const double crowded = own->is_crowded ? crowded_sleep(p, w) : 0.0;

    if (crowded > 0.0) {
        cairn_rest_alone(p, crowded, false);
    } else if (may_rest) {
        cairn_link_rest(p->link, w->rounds < LONG_ROUNDS ? SLEEP_MAX_NS : LONG_SLEEP_NS);
    } else {
        cairn_yield_or_sleep(p, w->rounds, w->patient);
    }
    /* On a busy machine a yield may take so long that none is followed by a sleep. */
    cairn_standstill_look(p, w);
    p->has_waited = p->has_waited || p->stands_still;
    return CAIRN_OK;
}

void cairn_job_calls_mpi(const cairn_process *p, bool calls)
{
    /* The calls that libcairnmpi passes on are local: they wait for no other rank. */
    atomic_store_explicit(&cairn_link_blocks, calls && p->layer == NULL, memory_order_relaxed);
    if (runtime_of(p)->shares_cores) {
        cairn_link_yield(p->link, calls);
    }
}

bool cairn_is_waiting(const cairn_process *p)
{
    return runtime_of(p)->waits;
}

uint32_t cairn_spins(const cairn_process *p)
{
    return runtime_of(p)->spin_rounds;
}

bool cairn_shares_cores(const cairn_process *p)
{
    return runtime_of(p)->shares_cores;
}
