/* The calls of back.h that send and receive. */
#include "transparent/remote/remote.h"

#include "foundation/arch/core.h"
#include "foundation/os/time.h"

static bool has_alternatives; /* back_await_any_of */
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

static void await_sending(const back_sending *sending)
{
    waiter w = {.awaited = sending->to, .offer = sending};

    while (sending->state != SENDING_DONE) {
        wait_step(&w);
    }
    wait_end(&w);
    pulse_moved();
}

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

/* Returns false if the sending has to be queued. */
static inline __attribute__((always_inline)) bool try_send(back_sending *sending, uint32_t to, uint32_t word,
                                                           const void *data, size_t bytes)
{
    if (!must_leave(to, word, data, bytes)) {
        return true;
    }
    if (bytes <= REMOTE_SHORT_BYTES && !outbox_is_overloaded()) {
        outbox_post(to, PIECE_MESSAGE, word, bytes, data, bytes);
        return true;
    }
    *sending =
        (back_sending){.kind = PIECE_MESSAGE, .to = to, .word = word, .value = bytes, .data = data, .left = bytes};
    return outbox_try(sending);
}

void back_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_sending sending;

    remote_enter();
    if (!try_send(&sending, to, word, data, bytes)) {
        outbox_queue(&sending);
        await_sending(&sending);
    }
    leave();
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
    back_sending sending;
    back_sending *kept = NULL;

    remote_enter();
    if (!try_send(&sending, to, word, data, bytes)) {
        kept = queue_kept(&sending);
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

bool back_send_complete(back_sending **sending, bool wait)
{
    back_sending *s = *sending;

    remote_enter();
    if (wait) {
        await_sending(s);
    } else if (s->state != SENDING_DONE) {
        /* The receiver may need this rank to take pieces before it takes any itself. */
        if (outbox_push() || inbox_poll(NULL)) {
            wait_hit();
        } else {
            wait_missed(s);
        }
    }
    const bool is_done = s->state == SENDING_DONE;

    if (is_done) {
        wait_hit();
        pulse_moved();
        free(s);
        *sending = NULL;
    }
    routes_settle(false);
    leave();
    return is_done;
}

bool back_send_await(back_sending **sending)
{
    return back_send_complete(sending, true);
}

/* A receiver can look at any message without copying it, so none needs to be announced. */
bool back_is_zero_copy(uint32_t to, size_t bytes)
{
    (void)to;
    (void)bytes;
    return true;
}

bool back_is_congested(uint32_t to, size_t bytes)
{
    remote_enter();
    bool is_congested = flow_is_congested(to, bytes);

    if (is_congested) {
        (void)inbox_poll(NULL); /* a program that only sends would not see its credit */
        is_congested = flow_is_congested(to, bytes);
    }
    remote_leave();
    return is_congested;
}

/* ---------------------------------------------------------------- receiving */

/* `from` is the rank whose message is needed. */
static bool receive(claim *wanted, uint32_t from, back_wait wait)
{
    const bool waits = wait != BACK_POLL;
    waiter w = {.awaited = from, .has_alternatives = has_alternatives, .wanted = wanted};

    has_alternatives = false;
    remote_enter();
    inbox_claim_queued(wanted);
    if (!wanted->is_described && from != BACK_ANY && (waits || wanted->from != BACK_ANY)) {
        (void)inbox_poll_lane(from, wanted);
    }
    if (!wanted->is_described && !waits) {
        const bool has_put = outbox_push();

        if (inbox_poll(wanted) || has_put) {
            wait_hit();
        } else {
            wait_missed(NULL);
            (void)front->release_sends();
        }
    }
    const double since = events_are_on() && waits && !wanted->is_complete ? cairn_monotonic() : 0;

    while (!wanted->is_complete && (waits || wanted->is_described)) {
        w.awaited = wanted->is_described ? wanted->message->from : from;
        wait_step(&w);
        if (wait == BACK_WAIT_ANY && w.since > 0 && !wanted->is_described && front->release_sends()) {
            break;
        }
    }
    wait_end(&w);
    if (wanted->is_complete) {
        wait_hit();
    }
    if (wanted->is_taken) {
        flow_received(wanted->message);
        pulse_moved();
        if (events_are_on()) {
            events_receive(wanted);
        }
    }
    if (since > 0) {
        events_wait(since);
    }
    routes_settle(false);
    leave();
    return wanted->is_complete;
}

bool back_receive(uint32_t from, back_wait wait, void *data, size_t capacity, back_message *message)
{
    claim wanted = {
        .from = wait == BACK_WAIT ? from : BACK_ANY, .data = data, .capacity = capacity, .message = message};

    return receive(&wanted, from, wait);
}

bool back_receive_into(uint32_t from, const back_target *target, void *data, size_t capacity, back_message *message)
{
    claim wanted = {.from = from, .target = target, .data = data, .capacity = capacity, .message = message};

    (void)receive(&wanted, from, BACK_WAIT);
    return wanted.is_placed;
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
    claim wanted = {.from = message->from, .data = data, .capacity = message->bytes, .message = &found};

    if (message->deferred != NULL) {
        fetch_deferred(message->deferred, data);
    } else {
        (void)receive(&wanted, message->from, BACK_WAIT);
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

void back_await_any_of(const uint32_t *senders, size_t count)
{
    (void)senders;
    has_alternatives = count > 1;
}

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
