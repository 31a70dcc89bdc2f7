/* The calls of back.h that send and receive. */
#include "transparent/remote/remote.h"

#include "foundation/arch/core.h"
#include "foundation/os/time.h"

#define WAITS_A_TURN 16U /* a rank that always has a message must not starve the others */

static const back_events *front;

void messages_open(const back_events *events)
{
    front = events;
}

static inline void leave(void)
{
    remote_leave();
    cairn_registers_clean();
}

/* ---------------------------------------------------------------- sending */

/* Counts a message. Returns false if it is for this rank, which then has it. */
static inline __attribute__((always_inline)) bool must_leave(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    wait_hit();
    pulse_send(to, bytes);
    if (to == back_rank()) {
        inbox_add_own(word, data, bytes);
        return false;
    }
    flow_sent(to, bytes);
    return true;
}

static inline bool is_congested(uint32_t to, size_t bytes)
{
    if (!flow_is_congested(to, bytes)) {
        return false;
    }
    (void)inbox_poll(NULL); /* a program that only sends would not see its credit */
    return flow_is_congested(to, bytes);
}

bool back_is_congested(uint32_t to, size_t bytes)
{
    remote_enter();
    const bool must_defer = is_congested(to, bytes);

    remote_leave();
    return must_defer;
}

bool back_try_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    remote_enter();
    const bool may_copy = !is_congested(to, bytes) && !outbox_is_overloaded();

    if (may_copy && must_leave(to, word, data, bytes)) {
        outbox_post(to, PIECE_MESSAGE, word, bytes, data, bytes);
    }
    leave();
    return may_copy;
}

void back_post(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    remote_enter();
    if (must_leave(to, word, data, bytes)) {
        outbox_post(to, PIECE_MESSAGE, word, bytes, data, bytes);
    }
    leave();
}

static __attribute__((noinline)) back_sending *queue_kept(const back_sending *sending)
{
    back_sending *kept = memory_alloc(sizeof *kept);

    *kept = *sending;
    outbox_queue(kept);
    return kept;
}

back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_sending now = {.kind = PIECE_MESSAGE, .to = to, .word = word, .value = bytes, .data = data, .left = bytes};
    back_sending *kept = NULL;

    remote_enter();
    if (must_leave(to, word, data, bytes)) {
        if (bytes <= REMOTE_SHORT_BYTES && !outbox_is_overloaded()) {
            outbox_post(to, PIECE_MESSAGE, word, bytes, data, bytes);
        } else if (!outbox_try(&now)) {
            kept = queue_kept(&now);
        }
    }
    leave();
    return kept;
}

back_sending *back_send_local(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    remote_enter();
    if (must_leave(to, word, data, bytes)) {
        outbox_post_local(to, word, data, bytes);
    }
    leave();
    return NULL;
}

back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    remote_enter();
    wait_hit();
    pulse_send(to, bytes);
    back_sending *sending = flow_offer(to, word, data, NULL, bytes);

    leave();
    return sending;
}

bool back_send_is_complete(back_sending *sending)
{
    remote_enter();
    const bool is_done = sending->state == SENDING_DONE;

    if (is_done) {
        wait_hit();
        wait_tested(NULL);
        pulse_moved();
        routes_settle(false);
        free(sending);
    } else if (sending->state == SENDING_OFFERED) {
        wait_tested(sending);
    }
    remote_leave();
    return is_done;
}

/* A receiver can look at any message without copying it, so none needs to be announced. */
bool back_is_zero_copy(uint32_t to, size_t bytes)
{
    (void)to;
    (void)bytes;
    return true;
}

/* ---------------------------------------------------------------- receiving */

/* A message that has begun to arrive is finished, which needs only its sender's back. */
static inline void finish_claim(claim *wanted, waiter *w)
{
    while (wanted->is_described && !wanted->is_complete) {
        w->awaited = wanted->message->from;
        wait_step(w);
    }
    wait_end(w);
    if (wanted->is_complete) {
        wait_received(wanted->message->bytes);
    }
    if (wanted->is_taken) {
        flow_received(wanted->message);
        pulse_moved();
        if (events_are_on()) {
            events_receive(wanted);
        }
    }
    routes_settle(false);
}

bool back_poll(uint32_t from, void *data, size_t capacity, back_message *message)
{
    claim wanted = {.from = BACK_ANY, .data = data, .capacity = capacity, .message = message};

    remote_enter();
    inbox_claim_queued(&wanted);
    if (!wanted.is_described) {
        const bool has_put = outbox_push();

        if (inbox_poll(&wanted) || has_put) {
            wait_hit();
        } else {
            wait_missed();
            (void)front->release_sends();
        }
    }
    finish_claim(&wanted, &(waiter){.awaited = from, .wanted = &wanted});
    leave();
    return wanted.is_complete;
}

/* Whether the wait is over although no message has come. */
static inline bool is_met(const back_need *need)
{
    if (need->sending != NULL) {
        return need->sending->state == SENDING_DONE;
    }
    return need->until_end && greetings_are_answered(need->from);
}

/* Looks where the message most likely is. */
static inline void claim_likely(const back_need *need, claim *wanted)
{
    static unsigned waits;

    inbox_claim_queued(wanted);
    if (!wanted->is_described && need->from != BACK_ANY && (need->is_exclusive || ++waits % WAITS_A_TURN != 0)) {
        (void)inbox_poll_lane(need->from, wanted);
    }
}

static inline back_outcome await_claim(const back_need *need, claim *wanted)
{
    waiter w = {.awaited = need->sending != NULL ? need->sending->to : need->from,
                .has_alternatives = need->other_count > 0,
                .wanted = wanted,
                .offer = need->sending};

    claim_likely(need, wanted);
    const double since = events_are_on() && !wanted->is_complete && need->sending == NULL ? cairn_monotonic() : 0;

    while (!wanted->is_described && !is_met(need)) {
        wait_step(&w);
        if (!need->is_exclusive && w.since > 0 && !wanted->is_described && front->release_sends()) {
            break;
        }
    }
    finish_claim(wanted, &w);
    if (since > 0) {
        events_wait(since);
    }
    if (wanted->is_complete) {
        return wanted->is_placed ? BACK_PLACED : BACK_MESSAGE;
    }
    return need->until_end && is_met(need) ? BACK_ENDED : BACK_NOTHING;
}

static __attribute__((noinline)) void await_sending(const back_sending *sending)
{
    waiter w = {.awaited = sending->to, .offer = sending};

    while (sending->state != SENDING_DONE) {
        wait_step(&w);
    }
    wait_end(&w);
}

back_outcome back_await(const back_need *need, void *data, size_t capacity, back_message *message)
{
    claim wanted = {.from = need->is_exclusive ? need->from : BACK_ANY,
                    .target = need->target,
                    .data = data,
                    .capacity = capacity,
                    .message = message};
    back_outcome outcome = BACK_NOTHING;

    remote_enter();
    if (need->until_end) {
        stacks_finalizing();
        greetings_end();
        greetings_ask_for_end(need->from);
    }
    if (need->sending != NULL && need->is_exclusive) {
        await_sending(need->sending);
    } else {
        outcome = await_claim(need, &wanted);
    }
    leave();
    return outcome;
}

void back_take_next(uint32_t from, void *data, size_t capacity, back_message *message)
{
    (void)back_await(&(back_need){.from = from, .is_exclusive = true}, data, capacity, message);
}

static void fetch_deferred(back_deferred *deferred, void *data)
{
    waiter w = {.awaited = deferred->from, .is_fetching = true};

    remote_enter();
    flow_request(deferred, data);
    while (!deferred->has_arrived) {
        wait_step(&w);
    }
    wait_end(&w);
    if (deferred->is_buffered && deferred->bytes > 0) {
        (void)inbox_place(data, deferred->data, deferred->bytes);
    }
    flow_fetched(deferred);
    leave();
}

void back_fetch(const back_message *message, void *data)
{
    back_message found;

    if (message->deferred != NULL) {
        fetch_deferred(message->deferred, data);
    } else {
        back_take_next(message->from, data, message->bytes, &found);
    }
}

back_landing *back_fetch_begin(const back_message *message, void *data)
{
    back_fetch(message, data);
    return NULL;
}

bool back_fetch_await(back_landing *landing)
{
    (void)landing;
    return true;
}

void back_count_buffered(uint32_t from, size_t bytes, bool begins)
{
    remote_enter();
    flow_buffered(from, bytes, begins);
    routes_settle(false);
    remote_leave();
}

/* ---------------------------------------------------------------- derived datatypes */

bool back_takes_pieces(uint32_t peer, size_t bytes)
{
    return bytes > REMOTE_SHORT_BYTES && peer != back_rank();
}

back_sending *back_send_pieces(uint32_t to, uint32_t word, cairn_copier *copier, size_t bytes, bool defers)
{
    back_sending now = {.kind = PIECE_MESSAGE, .to = to, .word = word, .value = bytes, .left = bytes, .copier = copier};
    back_sending *kept;

    remote_enter();
    wait_hit();
    pulse_send(to, bytes);
    if (defers) {
        kept = flow_offer(to, word, NULL, copier, bytes);
    } else {
        flow_sent(to, bytes);
        kept = outbox_try(&now) ? NULL : queue_kept(&now);
    }
    leave();
    return kept;
}

back_landing *back_fetch_pieces(const back_message *message, cairn_copier *copier)
{
    remote_enter();
    void *stand_in = inbox_unpack_by(copier);

    remote_leave();
    return back_fetch_begin(message, stand_in);
}

/* ---------------------------------------------------------------- hints */

void back_yielded(void)
{
    wait_yielded();
}

void back_idle(void)
{
    remote_enter();
    wait_idle();
    remote_leave();
}
