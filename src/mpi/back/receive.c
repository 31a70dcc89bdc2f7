/* The back's receives, and how it polls and waits for them. */
#include "mpi/back/parts.h"

#include "rank/channel/link.h"
#include "rank/runtime/messages/flow.h"
#include "rank/runtime/messages/transmit.h"
#include "rank/runtime/standstill.h"
#include "rank/runtime/tracing.h"

#include <cairn/cairn.h>
#include <sched.h>

#define HELD_SECONDS    0.01   /* polling in vain for so long may be for a message that a snapshot holds back */
#define DENSE_SECONDS   0.0002 /* between two polls of a program that does nothing else */
#define SPARSE_SECONDS  0.5    /* HELD_SECONDS for a program that computes between its polls */
#define POLLING_SECONDS 2e-5   /* a program that polls again so soon yields the core */
#define GLANCE_SECONDS  1e-6   /* the two timeouts of let_go */
#define ANYBODY_SECONDS 0.008
#define YIELD_MISSES    20 /* empty polls in a row before the first yield */
#define QUICK_POLLS     63 /* between two yields of a rank that has its own core */
#define ROUNDS_A_DRIVE  8  /* of a wait that spins: the others look only at the awaited rank */
#define CLOCK_ROUNDS    64 /* rounds of a wait before it reads the clock */
#define POLLS_A_LOOK    64 /* at whether a wait is to be recorded */
/* Set in the number of a recorded message that back_serve has taken. */
#define NUMBER_SERVED (UINT64_C(1) << 63)

struct back_landing {
    node message;
};

struct back_deferred {
    node message;
};

static node *discarded;      /* back_discard may be called with or without the gate: they are released later */
static unsigned misses;      /* in a row */
static unsigned quick_polls; /* to come, which neither drive the runtime nor read the clock */
static double missed_at;     /* the first of them */
static double awaited_since; /* see polling_since; 0: a message has come */
static bool has_yielded;     /* since the last poll */

void back_count_buffered(uint32_t from, size_t bytes, bool begins)
{
    cairn_flow_buffers(back.process, from, bytes, begins);
}

const void *back_deferred_bytes(const back_deferred *deferred)
{
    return deferred->message.transfer == NULL ? deferred->message.payload : NULL;
}

void back_discard(back_deferred *deferred)
{
    deferred->message.next = discarded;
    discarded = &deferred->message;
}

static back_deferred *detach(uint32_t from)
{
    cairn_enter(back.process);
    while (discarded != NULL) {
        node *n = discarded;

        discarded = n->next;
        cairn_node_release(back.process, n);
    }
    back_deferred *deferred = (back_deferred *)(void *)cairn_flow_detach(back.process, from);

    cairn_exit_call(back.process);
    return deferred;
}

static void describe(const cairn_message *from, back_message *to)
{
    *to = (back_message){.from = from->from, .word = from->tag, .bytes = from->bytes, .number = from->sequence};
}

/* The outcome of a receive. CAIRN_E_TRUNCATED: it stays first in its channel, or is deferred. */
static bool got(cairn_status status, const cairn_message *message, back_message *out)
{
    if (status == CAIRN_E_AGAIN) {
        return false;
    }
    if (status != CAIRN_E_TRUNCATED) {
        require(status, "receiving");
    }
    describe(message, out);
    if (status == CAIRN_E_TRUNCATED) {
        out->deferred = detach(out->from);
    }
    misses = quick_polls = 0;
    awaited_since = 0;
    return true;
}

/* A wait, unlike a poll, gives up the attempt at a snapshot that holds back what is waited for.
 * This is the shortest one; for a message of anybody the runtime takes a moment before it does
 * so. */
static void let_go(uint32_t from)
{
    cairn_message message;
    cairn_status status;

    require(cairn_set_deadline(back.process, from == BACK_ANY ? ANYBODY_SECONDS : GLANCE_SECONDS), "receiving");
    status = cairn_probe(back.process, from, &message);
    require(cairn_set_deadline(back.process, back.deadline), "receiving");
    if (status != CAIRN_E_TIMEOUT) {
        require(status, "receiving");
    }
}

void stop_holding(uint32_t from, double since)
{
    cairn_enter(back.process);
    cairn_unblock_held(back.process, from, 0, &(waiting){.since = since});
    cairn_exit_call(back.process);
}

static bool poll_channels(uint32_t likely, bool drives, void *data, size_t capacity, back_message *out)
{
    static unsigned polls;
    cairn_message message;

    if (++polls % POLLS_A_LOOK == 0 && !back.is_serving) {
        cairn_enter(back.process);
        cairn_standstill_look(back.process, NULL);
        cairn_exit_call(back.process);
    }
    return got(cairn_try_recv_likely(back.process, likely, drives, data, capacity, &message), &message, out);
}

/* Has this program polled in vain for so long that a snapshot may hold back what it polls for? One
 * that computes between its polls is given more time, since a wait would cost it some. */
static bool may_be_held(double elapsed)
{
    return elapsed > HELD_SECONDS && (elapsed < misses * DENSE_SECONDS || elapsed > SPARSE_SECONDS);
}

/* An attempt that keeps the sender at its safe point is abandoned only after a wait of seconds. So the polls
 * that find nothing count as one wait, for as long as the step and the attempt last. */
static double polling_since(void)
{
    static uint64_t step;

    if (awaited_since <= 0 || step != back.process->step || !back.process->is_active) {
        awaited_since = missed_at;
        step = back.process->step;
    }
    return awaited_since;
}

/* Nothing was there, for a program that may call MPI_Test in a loop. One that computes between its
 * polls keeps the core: on a busy machine each yield would cost it a time slice. */
static void missed(uint32_t from)
{
    static double returned_at;

    if (misses++ == 0) {
        missed_at = cairn_monotonic();
    }
    if (quick_polls > 0) {
        quick_polls--;
        return;
    }
    cairn_flow_polls(back.process, from);
    if (misses > YIELD_MISSES) {
        if (!has_yielded && cairn_monotonic() - returned_at < POLLING_SECONDS) {
            (void)sched_yield();
            quick_polls = cairn_shares_cores(back.process) ? 0 : QUICK_POLLS;
        }
        has_yielded = false;
        returned_at = cairn_monotonic();
        if (may_be_held(returned_at - missed_at)) {
            misses = 0;
            if (!back.front->release_sends()) {
                stop_holding(from, polling_since());
            }
        }
    }
}

void back_yielded(void)
{
    has_yielded = true;
}

void back_attend(bool begins)
{
    (void)begins;
}

void back_idle(void)
{
}

static void rest(unsigned round)
{
    if (round >= cairn_spins(back.process)) {
        cairn_enter(back.process);
        cairn_yield_or_sleep(back.process, round, false);
        cairn_exit_call(back.process);
    }
}

static bool is_excused(void)
{
    cairn_enter(back.process);
    const bool excuses = back.process->hooks->excuses_wait(back.process);

    cairn_exit_call(back.process);
    return excuses;
}

_Noreturn static void give_up(uint32_t from)
{
    back_abort(CAIRN_EXIT_AGAIN, "receiving: no message from rank %u within %.3g s", from, back.deadline);
}

/* Whether this round of a wait looks at all channels, which is slow. Most rounds look only at the
 * awaited rank while the wait spins, and so do its first yields where ranks share cores. */
static bool is_full_round(unsigned round)
{
    const unsigned quick_rounds = cairn_spins(back.process) + (cairn_shares_cores(back.process) ? ROUNDS_A_DRIVE : 0);

    return round % ROUNDS_A_DRIVE == ROUNDS_A_DRIVE - 1 || (round > 0 && round >= quick_rounds);
}

/* A wait for anybody would give up attempts at snapshots whenever one process is slow. So this
 * polls all channels, and waits for the ranks that the need names alone. */
static bool wait_for_any(const back_need *need, void *data, size_t capacity, back_message *out)
{
    const uint32_t from = need->from;
    double began = 0;
    double let_go_at = HELD_SECONDS;

    for (unsigned round = 0;; round++) {
        if (poll_channels(from, is_full_round(round), data, capacity, out)) {
            break;
        }
        rest(round);
        if (round == CLOCK_ROUNDS) {
            began = cairn_monotonic();
        } else if (round > CLOCK_ROUNDS && cairn_monotonic() - began > let_go_at) {
            if (back.front->release_sends()) {
                return false;
            }
            if (let_go_at > back.deadline && !is_excused()) {
                give_up(from);
            }
            let_go(from);
            stop_holding(from, began); /* a rank that stands still is given up only after a while */
            for (size_t i = 0; i < need->other_count; i++) {
                stop_holding(need->others[i], began);
            }
            let_go_at += HELD_SECONDS;
        }
    }
    if (began > 0 && back.process->trace != NULL) {
        cairn_enter(back.process);
        cairn_note_wait(back.process, began);
        cairn_exit_call(back.process);
    }
    return true;
}

static void record_received(const back_message *message, const void *data)
{
    back_message noted = *message;

    noted.deferred = NULL;
    noted.number |= back.is_serving ? NUMBER_SERVED : 0;
    setup_record(&noted, data);
}

/* Follows each message that is taken. */
static inline void record_if_copied(const back_message *message, const void *data, size_t capacity)
{
    if (is_in_setup() && message->bytes <= capacity && message->deferred == NULL) {
        record_received(message, data);
    }
}

/* A replacement rank serves only what was served the first time. Any other message must wait for
 * the call that took it then: the program may not have filled its window before. */
static bool replay(bool waits, void *data, size_t capacity, back_message *out)
{
    if (back.is_serving && !waits &&
        (setup_replay_next() == NULL || (setup_replay_next()->number & NUMBER_SERVED) == 0)) {
        return false;
    }
    if (!setup_replay(waits, data, capacity, out)) {
        return false;
    }
    out->number &= ~NUMBER_SERVED;
    return true;
}

bool back_poll(uint32_t from, void *data, size_t capacity, back_message *message)
{
    if (setup_state >= SETUP_REPLAYING) {
        return replay(false, data, capacity, message);
    }
    if (poll_channels(from, quick_polls == 0 || back.is_serving, data, capacity, message)) {
        record_if_copied(message, data, capacity);
        return true;
    }
    if (!back.is_serving) {
        missed(from);
    }
    return false;
}

void back_take_next(uint32_t from, void *data, size_t capacity, back_message *message)
{
    cairn_message received;

    if (setup_state >= SETUP_REPLAYING) {
        (void)replay(true, data, capacity, message);
        return;
    }
    (void)got(cairn_recv(back.process, from, data, capacity, &received), &received, message);
    record_if_copied(message, data, capacity);
}

static back_outcome take_into(const back_need *need, void *data, size_t capacity, back_message *out)
{
    const back_target *target = need->target;
    cairn_wanted wanted = {
        .tag = target->word, .mask = target->mask, .data = target->data, .capacity = target->capacity};
    cairn_message message;

    (void)got(cairn_recv_wanted(back.process, need->from, &wanted, data, capacity, &message), &message, out);
    return wanted.placed ? BACK_PLACED : BACK_MESSAGE;
}

/* The wait for a send, or for a rank's end. Each gives way to a message of any rank. */
static __attribute__((noinline)) back_outcome await_other_event(const back_need *need, void *data, size_t capacity,
                                                                back_message *out)
{
    cairn_request *send = (cairn_request *)(void *)need->sending;
    const cairn_status status = send != NULL ? cairn_await_send(back.process, send, !need->is_exclusive)
                                             : cairn_await_last(back.process, need->from);

    if (status == CAIRN_E_AGAIN) {
        return back_poll(BACK_ANY, data, capacity, out) ? BACK_MESSAGE : BACK_NOTHING;
    }
    require(status, send != NULL ? "sending" : "MPI_Finalize");
    return send != NULL ? BACK_NOTHING : BACK_ENDED;
}

back_outcome back_await(const back_need *need, void *data, size_t capacity, back_message *message)
{
    if (need->target != NULL && !is_in_setup()) {
        return take_into(need, data, capacity, message);
    }
    if (need->sending != NULL || need->until_end) {
        return await_other_event(need, data, capacity, message);
    }
    if (need->is_exclusive || need->from == BACK_ANY || setup_state >= SETUP_REPLAYING) {
        back_take_next(need->from, data, capacity, message);
    } else if (wait_for_any(need, data, capacity, message)) {
        record_if_copied(message, data, capacity);
    } else {
        return BACK_NOTHING;
    }
    return BACK_MESSAGE;
}

void back_fetch(const back_message *message, void *data)
{
    if (setup_state == SETUP_REPLAYING) {
        setup_replay_fetch(data);
        return;
    }
    require(message->deferred != NULL ? cairn_flow_fetch(back.process, &message->deferred->message, data)
                                      : cairn_recv(back.process, message->from, data, message->bytes, NULL),
            "receiving");
    if (is_in_setup()) {
        record_received(message, data);
    }
}

back_landing *back_fetch_begin(const back_message *message, void *data)
{
    node *landing = NULL;

    if (is_in_setup() || message->deferred != NULL) {
        back_fetch(message, data);
    } else {
        require(cairn_recv_begin(back.process, message->from, data, message->bytes, &landing), "receiving");
    }
    return (back_landing *)(void *)landing;
}

back_landing *back_fetch_pieces(const back_message *message, cairn_copier *copier)
{
    node *deferred = message->deferred != NULL ? &message->deferred->message : NULL;
    node *landing = NULL;

    require(cairn_recv_pieces(back.process, message->from, deferred, copier, &landing), "receiving");
    return (back_landing *)(void *)landing;
}

bool back_fetch_await(back_landing *landing)
{
    const cairn_status status = cairn_await_landing(back.process, &landing->message);

    if (status != CAIRN_E_AGAIN) {
        require(status, "receiving");
    }
    return status == CAIRN_OK;
}
