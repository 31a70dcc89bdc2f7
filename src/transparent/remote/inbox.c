/* The pieces of a sender come by three ways, and are taken in the order of their numbers. A piece
 * that is missing before one in `down` is in the sender's lane already; one that is missing before
 * a piece in the lane or from the fabric is still under way. `down` may repeat one of the fabric.
 *
 * A message goes straight into the buffer of the receive that claims it. Any other one is queued,
 * so that neither its sender nor what follows it has to wait. That costs a third copy, so a message
 * stays in the pool for as long as it holds up nothing. */
#include "transparent/image/agent/agent.h"
#include "transparent/remote/direct.h"
#include "transparent/remote/remote.h"

#define WAKE_BYTES (16U << 10) /* of space in a lane, for which its writer is worth waking */

/* A queued message. Its bytes follow, unless it is deferred. */
typedef struct queued_message {
    struct queued_message *next;
    back_message message;
    uint64_t sent_at;
    bool is_complete;
} queued_message;

typedef struct source {
    uint32_t pieces;   /* taken so far */
    uint32_t head;     /* of its lane, as last seen */
    uint32_t freed;    /* bytes of that lane, since its writer may have been woken */
    uint64_t messages; /* that have left the lanes */
    uint64_t sent_at;  /* the Lamport time of the next one, in a traced run */
    /* Where PIECE_MORE goes. */
    char *at;
    uint64_t left;
    bool *is_complete;
    bool is_landing;           /* the due piece is begun, and the fabric may be writing its body */
    queued_message *abandoned; /* into which it does so, although a receive has claimed the message */

    queued_message *first, *last;
    struct source *next_ready;
    bool is_ready; /* it is in that list, although its queue may be empty by now */
} source;

static source *sources;
static source *ready, *last_ready;
static uint32_t turn; /* among the polled lanes */
static uint64_t final_rounds;
/* One receive at a time is unpacked in pieces. Its bulks land in the stage. */
static cairn_copier *unpacker;
static char *stage;

void inbox_open(void)
{
    sources = memory_zeroed(back_size() * sizeof *sources);
}

uint32_t inbox_taken(uint32_t from)
{
    return sources[from].pieces;
}

_Noreturn static void fail_damaged(void)
{
    back_abort(CAIRN_EXIT_FAILURE, "the memory that carries the program's messages has been overwritten");
}

void *inbox_unpack_by(cairn_copier *copier)
{
    unpacker = copier;
    stage = stage != NULL ? stage : memory_alloc(PORT_PIECE_MAX);
    return stage;
}

inline char *inbox_place(char *at, const void *data, size_t bytes)
{
    if (__builtin_expect(at == stage, 0)) {
        unpacker->copy(unpacker, (void *)(uintptr_t)data, bytes);
        return at;
    }
    if (data != at) {
        remote_copy(at, data, bytes);
    }
    return at + bytes;
}

/* ---------------------------------------------------------------- the queues */

static void make_ready(source *s)
{
    if (!s->is_ready) {
        s->is_ready = true;
        s->next_ready = NULL;
        *(ready == NULL ? &ready : &last_ready->next_ready) = s;
        last_ready = s;
    }
}

static __attribute__((noinline)) queued_message *enqueue(source *s, back_message message)
{
    queued_message *l = memory_alloc(sizeof *l + (message.deferred == NULL ? message.bytes : 0));

    *l = (queued_message){.message = message, .sent_at = s->sent_at, .is_complete = message.deferred != NULL};
    *(s->first == NULL ? &s->first : &s->last->next) = l;
    s->last = l;
    make_ready(s);
    return l;
}

void inbox_add_own(uint32_t word, const void *data, size_t bytes)
{
    source *s = &sources[back_rank()];
    queued_message *l =
        enqueue(s, (back_message){.from = back_rank(), .word = word, .bytes = bytes, .number = ++s->messages});

    if (bytes > 0) {
        memcpy(l + 1, data, bytes);
    }
    l->is_complete = true;
}

/* Describes the message to the claim, and decides whether it takes the message, and to where. */
static inline char *present(claim *wanted, const back_message *message, uint64_t sent_at)
{
    const back_target *target = wanted->target;

    /* Copied as a whole, it would be loaded in wider words than it has just been stored in. */
    wanted->message->from = message->from;
    wanted->message->word = message->word;
    wanted->message->bytes = message->bytes;
    wanted->message->number = message->number;
    wanted->message->deferred = message->deferred;
    wanted->sent_at = sent_at;
    wanted->is_described = true;
    wanted->is_placed = message->deferred == NULL && target != NULL && message->bytes <= target->capacity &&
                        ((message->word ^ target->word) & target->mask) == 0;
    wanted->is_taken = wanted->is_placed || message->deferred != NULL || message->bytes <= wanted->capacity;
    wanted->is_complete = !wanted->is_taken || message->deferred != NULL;
    return wanted->is_placed ? target->data : wanted->data;
}

/* The first source that has a queued message. It goes to the end of the list. */
static source *next_ready(void)
{
    while (ready != NULL) {
        source *s = ready;

        ready = s->next_ready;
        s->is_ready = false;
        if (s->first != NULL) {
            make_ready(s);
            return s;
        }
    }
    return NULL;
}

void inbox_claim_queued(claim *wanted)
{
    source *s = wanted->from == BACK_ANY ? next_ready() : &sources[wanted->from];
    queued_message *l = s == NULL ? NULL : s->first;

    if (l == NULL) {
        return;
    }
    char *data = present(wanted, &l->message, l->sent_at);

    if (!wanted->is_taken) {
        return;
    }
    if (!wanted->is_complete) {
        const uint64_t arrived = l->message.bytes - (l->is_complete ? 0 : s->left);

        if (arrived > 0) {
            data = inbox_place(data, l + 1, arrived);
        }
        wanted->is_complete = l->is_complete;
        if (!l->is_complete) {
            s->at = data;
            s->is_complete = &wanted->is_complete;
        }
    }
    s->first = l->next;
    if (!l->is_complete && s->is_landing) {
        s->abandoned = l;
    } else {
        free(l);
    }
}

uint64_t inbox_visit(uint32_t from, void (*visit)(const back_message *message, const void *data, void *context),
                     void *context)
{
    uint64_t taken = sources[from].messages;

    for (const queued_message *l = sources[from].first; l != NULL; l = l->next, taken--) {
        visit(&l->message, l->is_complete && l->message.deferred == NULL ? l + 1 : NULL, context);
    }
    return taken;
}

/* ---------------------------------------------------------------- pieces */

static void expect(source *s, char *data, uint64_t bytes, bool *is_complete)
{
    s->at = data;
    s->left = bytes;
    s->is_complete = is_complete;
}

/* false: the body is still arriving. `bulk` is NULL if it is at `data`. */
static inline bool fill(source *s, const void *data, uint32_t bytes, fabric_arrival *bulk)
{
    if (bytes > s->left || s->is_complete == NULL) {
        fail_damaged();
    }
    const void *const body = bulk != NULL ? direct_land(bulk, s->at) : data;

    s->is_landing = body == NULL;
    if (body == NULL) {
        return false;
    }
    if (bytes > 0) {
        s->at = inbox_place(s->at, body, bytes);
        s->left -= bytes;
    }
    if (s->left == 0) {
        *s->is_complete = true;
        s->is_complete = NULL;
    }
    if (s->abandoned != NULL) {
        free(s->abandoned);
        s->abandoned = NULL;
    }
    return true;
}

static inline bool claims_next(const claim *wanted, uint32_t from)
{
    return wanted != NULL && !wanted->is_described && (wanted->from == from || wanted->from == BACK_ANY);
}

/* false: the claim has looked at the message, and left it where it is. */
static inline __attribute__((always_inline)) bool start_message(uint32_t from, const port_piece *piece, claim *wanted)
{
    source *s = &sources[from];
    const back_message message = {.from = from,
                                  .word = piece->word,
                                  .bytes = piece->value,
                                  .number = s->messages + 1,
                                  .deferred = piece->kind == PIECE_OFFER ? flow_offered(from, piece, piece + 1) : NULL};

    if (claims_next(wanted, from)) {
        char *data = present(wanted, &message, s->sent_at);

        if (!wanted->is_taken) {
            return false;
        }
        if (message.deferred == NULL) {
            expect(s, data, message.bytes, &wanted->is_complete);
        }
    } else {
        queued_message *l = enqueue(s, message);

        if (message.deferred == NULL) {
            expect(s, (char *)(l + 1), message.bytes, &l->is_complete);
        }
    }
    s->messages++;
    return true;
}

/* The load is relaxed, since the clock only rises, and the compare-and-swap checks it. */
static void merge_clock(uint64_t theirs)
{
    _Atomic uint64_t *clock = &remote_port.header->clock;
    uint64_t own = atomic_load_explicit(clock, memory_order_relaxed);

    while (own < theirs && !atomic_compare_exchange_weak(clock, &own, theirs)) {
    }
}

/* Handles the piece that is due. false: it stays where it is. */
static inline __attribute__((always_inline)) bool take_piece(uint32_t from, const port_piece *piece, const void *body,
                                                             uint32_t bytes, fabric_arrival *bulk, claim *wanted)
{
    source *s = &sources[from];
    bool has_body = false;

    merge_clock(piece->clock);
    switch (s->is_landing ? PIECE_MORE : piece->kind & ~PIECE_POOLED) {
    case PIECE_MESSAGE:
        if (!start_message(from, piece, wanted)) {
            return false;
        }
        has_body = true;
        break;
    case PIECE_MORE:
        has_body = true;
        break;
    case PIECE_OFFER:
        (void)start_message(from, piece, wanted);
        break;
    case PIECE_PAYLOAD: {
        back_deferred *deferred = flow_arriving(from, piece->value);

        if (deferred == NULL) {
            fail_damaged();
        }
        expect(s, deferred->data, deferred->bytes, &deferred->has_arrived);
        has_body = true;
        break;
    }
    case PIECE_CREDIT:
        if (piece->word == 0) {
            s->sent_at = piece->value;
        } else {
            flow_control(from, piece, body);
        }
        break;
    case PIECE_REQUEST:
    case PIECE_WINDOW:
    case PIECE_PROBE:
        flow_control(from, piece, body);
        break;
    case PIECE_FINAL:
        final_rounds |= UINT64_C(1) << piece->word % 64;
        break;
    default:
        fail_damaged();
    }
    if (has_body && !fill(s, body, bytes, bulk)) {
        return false;
    }
    if (__builtin_expect(piece->credit != 0, 0)) {
        flow_meet_old_rank();
    }
    s->pieces++;
    return true;
}

static inline __attribute__((always_inline)) bool take_record(uint32_t from, const stamped_record *record,
                                                              claim *wanted)
{
    const port_piece *piece = (const port_piece *)(const void *)record->data;

    return take_piece(from, piece, piece + 1, record->bytes - (uint32_t)sizeof *piece, NULL, wanted);
}

/* Returns whether a writer has waited for space. The load is relaxed and has no fence, which each
 * piece would pay for. A writer that it misses wakes up at its timeout. */
static bool clear_waiting(_Atomic uint32_t *waits)
{
    return atomic_load_explicit(waits, memory_order_relaxed) != 0 && atomic_exchange(waits, 0) != 0;
}

/* Returns whether the lane's writer waits for the space. */
static bool release(const stamped_lane *lane, const stamped_record *record)
{
    stamped_release(lane, record->end);
    return clear_waiting(&lane->control->writer_waits);
}

static void wake_writers(void)
{
    for (uint32_t i = 0; i < remote_port.header->polled_count; i++) {
        const uint32_t from = remote_port.polled[i];

        if (clear_waiting(&port_lane(&remote_port, from).control->writer_waits)) {
            routes_wake(from);
        }
    }
}

/* These two take the first record of a lane, or drop it if it is stale. They return the bytes that
 * are free again, or 0 if it stays where it is. */

static inline __attribute__((always_inline)) uint32_t
take_whole(uint32_t from, const stamped_lane *lane, const stamped_record *record, bool is_stale, claim *wanted)
{
    if (!is_stale && !take_record(from, record, wanted)) {
        return 0;
    }
    stamped_release(lane, record->end);
    return record->bytes;
}

static __attribute__((noinline)) uint32_t take_pooled(uint32_t from, const stamped_record *record, bool is_stale,
                                                      claim *wanted)
{
    const stamped_lane lane = port_lane(&remote_port, from);
    const port_piece *piece = (const port_piece *)(const void *)record->data;
    const pool_extent extent = port_extent_of(record);
    port_pool *const pool = remote_port.pool;

    if (pool == NULL || !pool_is_valid(extent)) {
        fail_damaged();
    }
    if (!is_stale && !take_piece(from, piece, pool->data + extent.at, extent.bytes, NULL, wanted)) {
        return 0;
    }
    cairn_agent_defer(); /* a restore reserves the extent exactly if the lane has the record */
    pool_free(pool, extent);
    stamped_release(&lane, record->end);
    cairn_agent_allow();
    if (clear_waiting(&pool->writers_wait)) {
        wake_writers();
    }
    return extent.bytes;
}

/* The first piece of a lane, or NULL. One of an earlier MPI program of this rank is stale. One of a
 * later program stays, and proves that all ranks have entered MPI_Finalize. */
static inline __attribute__((always_inline)) const port_piece *peek(const stamped_lane *lane, uint32_t *head,
                                                                    stamped_record *record, bool *is_stale)
{
    const stamped_peek_stage outcome = stamped_peek_next(lane, stamped_tail(lane), head, record);

    if (outcome == STAMPED_EMPTY) {
        return NULL;
    }
    if (outcome != STAMPED_FOUND || record->bytes < sizeof(port_piece)) {
        fail_damaged();
    }
    const port_piece *piece = (const port_piece *)(const void *)record->data;
    const unsigned skew = piece->kind == PIECE_LANE ? PORT_LANE_SKEW : 0;
    const int16_t ahead = (int16_t)(uint16_t)(piece->session + skew - routes_session());

    if (ahead > 0) {
        final_rounds = UINT64_MAX;
        return NULL;
    }
    *is_stale = ahead < 0;
    return piece;
}

static bool is_satisfied(const claim *wanted)
{
    return wanted != NULL && wanted->is_complete;
}

/* Wakes a writer that waits for space, once there is much or the lane is empty. On a shared core it would
 * otherwise interrupt the reader for each short message. */
static inline void offer_space(uint32_t from, const stamped_lane *lane, const stamped_record *taken, uint32_t bytes)
{
    source *s = &sources[from];

    s->freed += bytes;
    if (s->freed < WAKE_BYTES && taken->end != s->head) {
        return;
    }
    s->freed = 0;
    if (clear_waiting(&lane->control->writer_waits)) {
        routes_wake(from);
    }
}

bool inbox_poll_lane(uint32_t from, claim *wanted)
{
    const stamped_lane lane = port_lane(&remote_port, from);
    const port_piece *piece;
    stamped_record record;
    bool is_stale = false;
    bool has_taken = false;
    /* A sender may be faster than this loop for ever. */
    uint32_t quota = lane.span;

    while (!is_satisfied(wanted) && (piece = peek(&lane, &sources[from].head, &record, &is_stale)) != NULL &&
           (is_stale || piece->number == sources[from].pieces)) {
        const uint32_t freed = port_is_pooled(&record) ? take_pooled(from, &record, is_stale, wanted)
                                                       : take_whole(from, &lane, &record, is_stale, wanted);

        if (freed == 0) {
            break;
        }
        has_taken = true;
        offer_space(from, &lane, &record, freed);
        if (quota <= freed) {
            break;
        }
        quota -= freed;
    }
    return has_taken;
}

/* Whether the lane has one message in the pool, and nothing behind it. A message has at least one
 * record of one line for each row. If the lane is shut, the next piece may come by the fabric. */
static bool has_one_pooled(const stamped_lane *lane)
{
    stamped_record record;

    if (stamped_peek(lane, stamped_tail(lane), &record) != STAMPED_FOUND || !port_is_pooled(&record)) {
        return false;
    }
    const port_piece *piece = (const port_piece *)(const void *)record.data;

    return piece->kind == (PIECE_MESSAGE | PIECE_POOLED) && piece->session == routes_session() &&
           record.head >= record.end &&
           (uint64_t)(record.head - record.end) / STAMPED_LINE * POOL_ROW_BYTES < piece->value && stamped_is_open(lane);
}

/* A writer needs space, or stacks.c is about to list the queues. */
static bool must_empty_pool(void)
{
    return remote_port.pool == NULL || atomic_load(&remote_port.pool->writers_wait) != 0 ||
           atomic_load(&remote_port.header->stack_request) != 0;
}

static inline bool poll_in_turn(uint32_t from, claim *wanted, bool empties_pool)
{
    const stamped_lane lane = port_lane(&remote_port, from);

    if (stamped_tail(&lane) == stamped_head(&lane)) {
        return false;
    }
    return (empties_pool || claims_next(wanted, from) || !has_one_pooled(&lane)) && inbox_poll_lane(from, wanted);
}

static bool poll_down(claim *wanted)
{
    const stamped_lane *lane = &remote_port.down;
    const port_piece *piece;
    stamped_record record;
    bool is_stale = false;
    bool has_taken = false;
    bool has_freed = false;
    uint64_t taken_bytes = 0;

    while (!is_satisfied(wanted) && taken_bytes < lane->span &&
           (piece = peek(lane, &(uint32_t){0}, &record, &is_stale)) != NULL) {
        if (piece->peer >= back_size()) {
            fail_damaged();
        }
        const bool is_numbered = !is_stale && piece->kind != PIECE_LANE;
        const kept_turn due = is_numbered ? kept_piece_turn(piece->number, sources[piece->peer].pieces) : KEPT_PAST;

        has_taken = true;
        if (!is_stale) {
            direct_note_relayed(piece, record.bytes - (uint32_t)sizeof *piece);
        }
        if (due == KEPT_EARLY) {
            if (!inbox_poll_lane(piece->peer, wanted) && !is_satisfied(wanted)) {
                fail_damaged();
            }
        } else if (due == KEPT_PAST || take_record(piece->peer, &record, wanted)) {
            has_freed = release(lane, &record) || has_freed;
            taken_bytes += record.bytes;
        }
    }
    if (has_freed) {
        remote_ring_companion();
    }
    return has_taken;
}

static bool take_arrivals(claim *wanted)
{
    fabric_arrival *arrival;
    bool has_taken = false;

    while (!is_satisfied(wanted) && (arrival = direct_due()) != NULL &&
           take_piece(arrival->frame->head.from, &arrival->frame->piece, &arrival->frame->piece + 1,
                      arrival->frame->bytes, fabric_is_bulk(arrival->frame->bytes) ? arrival : NULL, wanted)) {
        direct_taken(arrival);
        has_taken = true;
    }
    return has_taken;
}

static bool poll_fabric(claim *wanted)
{
    bool has_moved = take_arrivals(wanted);

    if (!is_satisfied(wanted) && direct_poll()) {
        (void)take_arrivals(wanted);
        has_moved = true;
    }
    routes_flush();
    return has_moved;
}

bool inbox_poll(claim *wanted)
{
    const uint32_t count = remote_port.header->polled_count;
    const bool empties_pool = must_empty_pool();
    bool has_taken = false;

    /* `down` and the fabric take their turns among the lanes, as the last ones. */
    for (uint32_t i = 0, ways = count + (direct_is_in_use() ? 2 : 1); i < ways && !is_satisfied(wanted); i++) {
        turn = turn + 1 < ways ? turn + 1 : 0;
        if (turn < count) {
            has_taken = poll_in_turn(remote_port.polled[turn], wanted, empties_pool) || has_taken;
        } else {
            has_taken = (turn == count ? poll_down(wanted) : poll_fabric(wanted)) || has_taken;
        }
    }
    return has_taken || is_satisfied(wanted);
}

bool inbox_has_final(uint32_t round)
{
    return (final_rounds >> round & 1) != 0;
}
