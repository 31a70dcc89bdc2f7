/* The back of libcairnmpi over Cairn's channels, in the same process. */
#include "mpi/back/parts.h"

#include "foundation/base/parse.h"
#include "foundation/os/rank/asleep.h"
#include "rank/channel/link.h"
#include "rank/membership/membership.h"
#include "rank/runtime/gate.h"
#include "rank/runtime/messages/flow.h"
#include "rank/runtime/messages/transmit.h"
#include "rank/runtime/standstill.h"
#include "rank/runtime/tracing.h"
#include "rank/snapshot/checkpoint.h"

#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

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
#define YIELD_ROUNDS    200
#define YIELD_SECONDS   0.002 /* a slow yield */
#define NO_YIELDS       2000  /* rounds that sleep instead, after a slow yield */
#define SLEEP_MIN_NS    16000L
#define SLEEP_STEPS     4
#define SERVE_MAX       256 /* messages at once: the program may be waiting to make a call */
#define POLL_SECONDS    2.0 /* see release_held */
/* Set in the number of a recorded message that back_serve has taken. */
#define NUMBER_SERVED (UINT64_C(1) << 63)

struct back_landing {
    node message;
};

struct back_deferred {
    node message;
};

static cairn_process *process;
static const back_events *front;
static node *discarded;         /* back_discard may be called with or without the gate: they are released later */
static double deadline;         /* of a whole wait, in seconds */
static unsigned misses;         /* in a row */
static unsigned quick_polls;    /* to come, which neither drive the runtime nor read the clock */
static double missed_at;        /* the first of them */
static const uint32_t *awaited; /* back_await_any_of */
static size_t awaited_count;
static bool has_yielded; /* since the last poll */
static bool is_finalizing;
static bool may_restore;         /* the program knows Cairn, and has not called cairn_restore yet */
static bool is_serving;          /* in back_serve */
static cairn_sleepers *sleepers; /* with MPI_THREAD_MULTIPLE; else NULL */
static jmp_buf *background_end;  /* in back_serve_in_background; else NULL */

/* ---------------------------------------------------------------- the job */

static void check(cairn_status status, const char *what)
{
    if (__builtin_expect(status != CAIRN_OK, 0)) {
        if (background_end != NULL) {
            cairn_keep_fatal(process, status);
            longjmp(*background_end, 1); // NOLINT(cert-err52-cpp): the callers cannot fail
        }
        is_serving = false;
        if (process->stands_still) {
            back_wait_ends();
        }
        if (status == CAIRN_E_ROLLBACK) {
            return_to_program(process, front);
            what = "this program cannot roll back in place (it needs cairn_mpi_restore)";
        }
        exit(cairn_leave(process, status, what)); /* it returns after a stop on request alone */
    }
}

static void setup_ended(void)
{
    while (back_is_replaying() && back_serve()) { /* what the progress thread has left */
    }
    setup_end();
    may_restore = false;
    front->setup_ended();
}

static void go_back(void)
{
    return_to_program(process, front);
}

static void left(void)
{
    setup_state = SETUP_FINALIZED;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    (void)context;
    return front->save((back_sink *)(void *)sink);
}

cairn_status back_write(back_sink *sink, const void *data, size_t bytes)
{
    return cairn_sink_write((cairn_sink *)(void *)sink, data, bytes);
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    (void)context;
    (void)old_process;
    if (old_count != process->count) {
        return bytes > BACK_STATE_BYTES_MIN ? CAIRN_E_MISMATCH : front->load(NULL, 0);
    }
    return front->load(data, bytes);
}

/* With MPI_THREAD_MULTIPLE, a thread outside MPI may still make the call that ends a wait. */
static bool describe_waits(cairn_blocked *record, bool waits_in_cairn)
{
    if (!front->describe(record, waits_in_cairn)) {
        return false;
    }
    if (sleepers != NULL && record->is_active == 0 && !is_finalizing) {
        for (uint32_t i = 0; i < record->waits.count; i++) {
            cairn_sleepers_except(sleepers, (pid_t)record->waits.items[i].thread);
        }
        record->is_active = !cairn_sleepers_check(sleepers);
    }
    return true;
}

void back_wait_ends(void)
{
    cairn_enter(process);
    cairn_standstill_end(process);
    cairn_exit_call(process);
}

void back_init(int *argc, char ***argv, bool threads, const void *caller, const back_events *events)
{
    static cairn_layer layer = {.started = setup_ended, .left = left, .go_back = go_back, .describe = describe_waits};

    libraries_load();
    refuse_preloaded_job(caller);
    cairn_link_threads = threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED;
    sleepers = threads ? cairn_sleepers_begin() : NULL;
    const cairn_status status = cairn_init(&process, argc, argv);

    if (threads && !cairn_sleepers_adopt(sleepers)) {
        back_abort(CAIRN_EXIT_FAILURE, "out of memory");
    }
    if (status != CAIRN_OK) {
        exit(cairn_exit_code(status));
    }
    front = events;
    may_restore = !is_preloaded();
    layer.restarted = events->restarted;
    layer.undone = events->rolled_back;
    layer.alone = events->exclusive;
    layer.describe_queued = events->describe_queued;
    deadline = process->deadline;
    cairn_flow_begin(process);
    setup_begin(process);
    check(cairn_protect_callbacks(process, CAIRN_LAYER_STATE, save, load, NULL, 0, NULL), "MPI_Init");
    process->layer = &layer;
}

void back_finalize(void)
{
    is_finalizing = true;
    check(cairn_finalize(process), "MPI_Finalize");
    setup_remove_record();
    process = NULL;
}

cairn_process *cairn_mpi_process(void)
{
    int begun = 0;

    if (setup_state == SETUP_FINALIZED) { /* also by cairn_leave; Open MPI may not be finalized */
        return NULL;
    }
    if (process == NULL && PMPI_Initialized(&begun) == MPI_SUCCESS && begun) {
        (void)PMPI_Finalized(&begun);
        if (!begun) {
            back_abort(CAIRN_EXIT_FAILURE,
                       "cairn_mpi_process: this program's MPI_Init is not that of libcairnmpi, which "
                       "must be linked before MPI");
        }
    }
    return process;
}

uint32_t back_rank(void)
{
    return cairn_id(process);
}

uint32_t back_size(void)
{
    return cairn_count(process);
}

bool back_is_replaying(void)
{
    return setup_state == SETUP_REPLAYING;
}

bool back_is_recorded(void)
{
    return setup_state == SETUP_RECORDING || setup_state == SETUP_REPLAYING;
}

uint64_t back_run_id(void)
{
    const char *text = process->run;
    uint64_t id = 0;

    (void)cairn_take_hex(&text, &id);
    return id;
}

const char *back_scratch_directory(void)
{
    return process->dir[0] != '\0' ? process->dir : NULL;
}

void back_mpi_begin(void)
{
    cairn_mpi_begin(process);
}

void back_mpi_end(void)
{
    cairn_mpi_end(process);
}

void back_thread_begins(void)
{
    cairn_enter(process);
    cairn_link_use_locks(process->link, true);
    cairn_exit_call(process);
}

void back_trace_call(const char *call)
{
    if (process->trace != NULL) {
        cairn_event_labelled(process, call);
    }
}

bool back_trace_match(const back_match *m)
{
    if (process->trace == NULL) {
        return false;
    }
    cairn_enter(process);
    cairn_note(process, TRACE_MATCH, m->from, (m->any_source ? TRACE_ANY_SOURCE : 0) | (m->any_tag ? TRACE_ANY_TAG : 0),
               m->number);
    cairn_note(process, TRACE_TAG, m->context, 0, m->tag);
    cairn_exit_call(process);
    return true;
}

bool back_trace_unmatched(const back_match *m, bool is_unmatched)
{
    const cairn_trace_unmatched message = {
        .number = m->number, .tag = m->tag, .peer = (uint16_t)m->from, .context = (uint16_t)m->context};

    if (process->trace == NULL) {
        return false;
    }
    cairn_enter(process);
    cairn_trace_set_unmatched(process->trace, &message, is_unmatched);
    cairn_exit_call(process);
    return true;
}

void back_abort(int exit_status, const char *format, ...)
{
    if (format != NULL) {
        char why[1000]; /* one write, so that the lines of several ranks do not mix */
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(why, sizeof why, format, arguments);
        va_end(arguments);
        if (process != NULL) {
            fprintf(stderr, "cairn: rank %u: %s\n", cairn_id(process), why);
        } else {
            fprintf(stderr, "cairn: %s\n", why);
        }
    }
    (void)fflush(NULL);
    if (process != NULL) {
        cairn_enter(process);
        cairn_end_all(process, exit_status);
    }
    exit(exit_status);
}

/* ---------------------------------------------------------------- messages */

static bool is_in_setup(void)
{
    return __builtin_expect(setup_state != SETUP_OVER, 0);
}

void back_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    if (is_in_setup()) {
        setup_count_send(to, word, data, bytes);
        if (setup_state == SETUP_REPLAYING) {
            return;
        }
    }
    check(cairn_send(process, to, word, data, bytes), "sending");
}

back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    cairn_request *request = NULL;

    if (is_in_setup()) {
        setup_count_send(to, word, data, bytes);
        if (setup_state == SETUP_REPLAYING) {
            return NULL;
        }
    }
    check(cairn_isend(process, to, word, data, bytes, &request), "sending");
    return (back_sending *)(void *)request;
}

/* The receiver's driver thread takes any message. */
back_sending *back_send_local(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    return back_send_begin(to, word, data, bytes);
}

static bool sent(cairn_status status, cairn_request *request, back_sending **sending)
{
    *sending = (back_sending *)(void *)request;
    if (status == CAIRN_E_AGAIN) {
        return false;
    }
    check(status, "sending");
    return true;
}

bool back_send_complete(back_sending **sending, bool wait)
{
    cairn_request *request = (cairn_request *)(void *)*sending;
    const cairn_status status = wait ? cairn_wait(process, &request, NULL) : cairn_test(process, &request, NULL);

    return sent(status, request, sending);
}

/* A replay has no sends to wait for, and must receive at the same places. */
bool back_send_await(back_sending **sending)
{
    cairn_request *request = (cairn_request *)(void *)*sending;
    const cairn_status status =
        is_in_setup() ? cairn_wait(process, &request, NULL) : cairn_await_send(process, &request);

    return sent(status, request, sending);
}

/* The setup phase is recorded and replayed in the order of its channels. */
bool back_may_defer(void)
{
    return !is_in_setup();
}

/* A replay must also receive at the same places as the record, which a released send would not. */
bool back_needs_buffering(void)
{
    return process->is_active || is_in_setup() || may_restore;
}

bool back_is_congested(uint32_t to, size_t bytes)
{
    return flow_is_congested(process, to, bytes) && back_may_defer();
}

back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    cairn_request *request = NULL;

    check(cairn_flow_defer(process, to, word, data, bytes, &request), "sending");
    return (back_sending *)(void *)request;
}

void back_count_buffered(uint32_t from, size_t bytes, bool begins)
{
    cairn_flow_buffers(process, from, bytes, begins);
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
    cairn_enter(process);
    while (discarded != NULL) {
        node *n = discarded;

        discarded = n->next;
        cairn_node_release(process, n);
    }
    back_deferred *deferred = (back_deferred *)(void *)cairn_flow_detach(process, from);

    cairn_exit_call(process);
    return deferred;
}

/* The record of a setup phase, which a replay is compared with, has heads. */
bool back_is_zero_copy(uint32_t to, size_t bytes)
{
    (void)to;
    (void)bytes;
    return !is_in_setup();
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
        check(status, "receiving");
    }
    describe(message, out);
    if (status == CAIRN_E_TRUNCATED) {
        out->deferred = detach(out->from);
    }
    misses = quick_polls = 0;
    return true;
}

/* A wait, unlike a poll, gives up the attempt at a snapshot that holds back what is waited for.
 * This is the shortest one; for a message of anybody the runtime takes a moment before it does
 * so. */
static void let_go(uint32_t from)
{
    cairn_message message;
    cairn_status status;

    check(cairn_set_deadline(process, from == BACK_ANY ? ANYBODY_SECONDS : GLANCE_SECONDS), "receiving");
    status = cairn_probe(process, from, &message);
    check(cairn_set_deadline(process, deadline), "receiving");
    if (status != CAIRN_E_TIMEOUT) {
        check(status, "receiving");
    }
}

/* The same without a wait, for a program that has been polling for a message since then. */
static void stop_holding(uint32_t from, double since)
{
    cairn_enter(process);
    cairn_unblock_held(process, from, 0, &(waiting){.since = since});
    cairn_exit_call(process);
}

static bool poll_channels(uint32_t likely, bool drives, void *data, size_t capacity, back_message *out)
{
    static unsigned polls;
    cairn_message message;

    if (++polls % POLLS_A_LOOK == 0 && !is_serving) {
        cairn_enter(process);
        cairn_standstill_look(process, NULL);
        cairn_exit_call(process);
    }
    return got(cairn_try_recv_likely(process, likely, drives, data, capacity, &message), &message, out);
}

/* Has this program polled in vain for so long that a snapshot may hold back what it polls for? One
 * that computes between its polls is given more time, since a wait would cost it some. */
static bool may_be_held(double elapsed)
{
    return elapsed > HELD_SECONDS && (elapsed < misses * DENSE_SECONDS || elapsed > SPARSE_SECONDS);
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
    cairn_flow_polls(process, from);
    if (misses > YIELD_MISSES) {
        if (!has_yielded && cairn_monotonic() - returned_at < POLLING_SECONDS) {
            (void)sched_yield();
            quick_polls = cairn_shares_cores(process) ? 0 : QUICK_POLLS;
        }
        has_yielded = false;
        returned_at = cairn_monotonic();
        if (may_be_held(returned_at - missed_at)) {
            misses = 0;
            if (!front->release_sends()) {
                stop_holding(from, missed_at);
            }
        }
    }
}

void back_yielded(void)
{
    has_yielded = true;
}

void back_idle(void)
{
}

/* Spin, then yield, then sleep in longer and longer steps, which a message from this host ends. On a
 * busy machine a yield costs a whole time slice, so after a slow one the waits sleep instead. */
static void rest(unsigned round)
{
    static unsigned no_yields;
    const unsigned spins = cairn_spins(process); /* few where processes share cores */
    const unsigned steps = round < spins + YIELD_ROUNDS ? 0 : (round - spins - YIELD_ROUNDS) / 8;

    if (round < spins) {
        return;
    }
    if (round < spins + YIELD_ROUNDS && no_yields == 0) {
        const double before = cairn_monotonic();

        (void)sched_yield();
        no_yields = cairn_monotonic() - before > YIELD_SECONDS ? NO_YIELDS : 0;
        return;
    }
    no_yields -= no_yields > 0;
    cairn_enter(process);
    cairn_link_rest(process->link, SLEEP_MIN_NS << (steps < SLEEP_STEPS ? steps : SLEEP_STEPS));
    cairn_exit_call(process);
}

static bool is_excused(void)
{
    cairn_enter(process);
    const bool excuses = process->hooks->excuses_wait(process);

    cairn_exit_call(process);
    return excuses;
}

_Noreturn static void give_up(uint32_t from)
{
    back_abort(CAIRN_EXIT_AGAIN, "receiving: no message from rank %u within %.3g s", from, deadline);
}

/* A wait for anybody would give up attempts at snapshots whenever one process is slow. So this
 * polls all channels, and waits for `from` and the first `others` of `awaited` alone. */
static bool wait_for_any(uint32_t from, size_t others, void *data, size_t capacity, back_message *out)
{
    double began = 0;
    double let_go_at = HELD_SECONDS;

    for (unsigned round = 0;; round++) {
        const bool drives =
            round % ROUNDS_A_DRIVE == ROUNDS_A_DRIVE - 1 || (round > 0 && round >= cairn_spins(process));

        if (poll_channels(from, drives, data, capacity, out)) {
            break;
        }
        rest(round);
        if (round == CLOCK_ROUNDS) {
            began = cairn_monotonic();
        } else if (round > CLOCK_ROUNDS && cairn_monotonic() - began > let_go_at) {
            if (front->release_sends()) {
                return false;
            }
            if (let_go_at > deadline && !is_excused()) {
                give_up(from);
            }
            let_go(from);
            for (size_t i = 0; i < others; i++) {
                stop_holding(awaited[i], began);
            }
            let_go_at += HELD_SECONDS;
        }
    }
    if (began > 0 && process->trace != NULL) {
        cairn_enter(process);
        cairn_note_wait(process, began);
        cairn_exit_call(process);
    }
    return true;
}

void back_await_any_of(const uint32_t *senders, size_t count)
{
    awaited = senders;
    awaited_count = back_is_replaying() ? 0 : count;
}

static bool receive(uint32_t from, back_wait wait, void *data, size_t capacity, back_message *out)
{
    const size_t others = awaited_count;
    cairn_message message;

    awaited_count = 0;
    if (wait == BACK_POLL) {
        if (poll_channels(from, quick_polls == 0 || is_serving, data, capacity, out)) {
            return true;
        }
        if (!is_serving) {
            missed(from);
        }
        return false;
    }
    if ((wait == BACK_WAIT_ANY || others > 1) && from != BACK_ANY) {
        return wait_for_any(from, others, data, capacity, out);
    }
    return got(cairn_recv(process, from, data, capacity, &message), &message, out);
}

static void record_received(const back_message *message, const void *data)
{
    back_message noted = *message;

    noted.deferred = NULL;
    noted.number |= is_serving ? NUMBER_SERVED : 0;
    setup_record(&noted, data);
}

/* A replacement rank serves only what was served the first time. Any other message must wait for
 * the call that took it then: the program may not have filled its window before. */
static bool replay(back_wait wait, void *data, size_t capacity, back_message *out)
{
    if (is_serving && wait == BACK_POLL &&
        (setup_replay_next() == NULL || (setup_replay_next()->number & NUMBER_SERVED) == 0)) {
        return false;
    }
    if (!setup_replay(wait, data, capacity, out)) {
        return false;
    }
    out->number &= ~NUMBER_SERVED;
    return true;
}

bool back_receive(uint32_t from, back_wait wait, void *data, size_t capacity, back_message *out)
{
    if (setup_state >= SETUP_REPLAYING) {
        return replay(wait, data, capacity, out);
    }
    if (!receive(from, wait, data, capacity, out)) {
        return false;
    }
    if (is_in_setup() && out->bytes <= capacity && out->deferred == NULL) {
        record_received(out, data);
    }
    return true;
}

bool back_receive_into(uint32_t from, const back_target *target, void *data, size_t capacity, back_message *out)
{
    cairn_wanted wanted = {
        .tag = target->word, .mask = target->mask, .data = target->data, .capacity = target->capacity};
    cairn_message message;

    if (is_in_setup()) {
        (void)back_receive(from, BACK_WAIT, data, capacity, out);
        return false;
    }
    (void)got(cairn_recv_wanted(process, from, &wanted, data, capacity, &message), &message, out);
    return wanted.placed;
}

void back_fetch(const back_message *message, void *data)
{
    if (setup_state == SETUP_REPLAYING) {
        setup_replay_fetch(data);
        return;
    }
    check(message->deferred != NULL ? cairn_flow_fetch(process, &message->deferred->message, data)
                                    : cairn_recv(process, message->from, data, message->bytes, NULL),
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
        check(cairn_recv_begin(process, message->from, data, message->bytes, &landing), "receiving");
    }
    return (back_landing *)(void *)landing;
}

bool back_fetch_await(back_landing *landing)
{
    const cairn_status status = cairn_await_landing(process, &landing->message);

    if (status != CAIRN_E_AGAIN) {
        check(status, "receiving");
    }
    return status == CAIRN_OK;
}

/* ---------------------------------------------------------------- serving one-sided calls */

/* A program that polls its window may be waiting for a put that a snapshot holds back, and then never
 * reaches its safe point. From outside it looks like one that computes. So the attempt is abandoned
 * after a while, and the next one gets twice as long: a long step has its snapshot in the end. */
static void release_held(void)
{
    static double limit = POLL_SECONDS;
    static double since;
    static uint64_t step;

    if (!process->is_active || step != process->step || since <= 0) {
        since = process->is_active ? cairn_monotonic() : 0;
        step = process->step;
    } else if (cairn_monotonic() - since > limit) {
        stop_holding(BACK_ANY, since);
        since = 0;
        limit *= front->poll(BACK_ANY) ? 2 : 1;
    }
}

bool back_serve(void)
{
    const bool was_serving = is_serving;
    int served = 0;

    is_serving = true;
    while (served < SERVE_MAX && front->poll(BACK_ANY)) {
        served++;
    }
    if (served == 0 && !is_in_setup()) {
        release_held();
    }
    is_serving = was_serving;
    return served > 0;
}

/* A replacement rank replays its setup phase while the runtime still returns CAIRN_E_ROLLBACK. */
static bool is_running(void)
{
    return (process->fatal == CAIRN_OK || back_is_replaying()) && !process->stopped && !process->finishing;
}

bool back_serve_in_background(void)
{
    jmp_buf end;
    volatile bool served = false;

    if (!cairn_gate_borrow(process)) {
        return false;
    }
    background_end = &end;
    if (setjmp(end) == 0) { // NOLINT(cert-err52-cpp): see check
        served = is_running() && back_serve();
    }
    background_end = NULL;
    is_serving = false;
    cairn_gate_return(process);
    return served;
}
