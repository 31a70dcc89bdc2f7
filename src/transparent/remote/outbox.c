/* Each receiver has a queue of sendings that have found no space. The pieces of a sending follow
 * each other without a gap, so PIECE_MORE always continues the latest one.
 *
 * The lane between hosts keeps a bulk in the program's buffer, which is lent until it is
 * acknowledged. A piece that a copier has packed is never a bulk, so its stage can be used again. */
#include "transparent/remote/direct.h"
#include "transparent/remote/remote.h"

#define COPIES_MAX (4U << 20) /* bytes */

/* On one host a message that is being packed has several pieces, so that its receiver unpacks one
 * while the next is packed. Between hosts each piece costs a system call. */
#define STAGES_A_MESSAGE 8U
#define STAGE_MIN        2048U
#define STAGE_MAX        (63U << 10)
_Static_assert(STAGE_MAX + sizeof(fabric_frame) <= ENDPOINT_FRAME_MAX, "it fits a frame");

typedef struct stage {
    uint32_t capacity;
    uint32_t left; /* bytes that are packed, and not put yet */
    char data[];
} stage;

typedef struct queue {
    back_sending *first, *last;
    struct queue *next_busy;
} queue;

static queue *queues;
static queue *busy; /* those that are not empty */
static size_t copied_bytes;
static back_sending *lent;
static uint64_t releases; /* of direct.c, at the last look at those */

void outbox_open(void)
{
    queues = memory_zeroed(back_size() * sizeof *queues);
}

/* Packs the next piece, unless some of the last one is left. Returns how much of it is to be put. */
static __attribute__((noinline)) uint32_t pack_piece(back_sending *s, uint32_t longest)
{
    if (s->stage == NULL) {
        const size_t share = remote_port.addresses[s->to].pid != 0 ? s->left / STAGES_A_MESSAGE : STAGE_MAX;
        const uint32_t capacity = share < STAGE_MIN ? STAGE_MIN : share < STAGE_MAX ? (uint32_t)share : STAGE_MAX;

        s->stage = memory_alloc(sizeof *s->stage + capacity);
        *s->stage = (stage){.capacity = capacity};
    }
    stage *st = s->stage;

    if (st->left == 0) {
        st->left = longest < st->capacity ? longest : st->capacity;
        s->copier->copy(s->copier, st->data, st->left);
        s->data = st->data;
    }
    return st->left < longest ? st->left : longest;
}

/* Returns whether a piece was put. */
static bool put_pieces(back_sending *s)
{
    const uint32_t longest = routes_prepare(s->to, s->left, s->is_requested);
    bool has_put = false;

    while (s->state == SENDING_QUEUED) {
        uint32_t bytes = s->left < longest ? (uint32_t)s->left : longest;
        port_piece piece = {.kind = (uint16_t)s->kind, .word = s->word, .value = s->value};

        if (s->copier != NULL) {
            bytes = pack_piece(s, bytes);
        }
        if (!routes_put(s->to, &piece, s->data, bytes)) {
            break;
        }
        has_put = true;
        if (fabric_is_bulk(bytes)) {
            s->has_lent = true;
            s->last = piece.number;
        }
        s->kind = PIECE_MORE;
        s->left -= bytes;
        if (s->copier != NULL) {
            s->stage->left -= bytes;
            if (s->left == 0) {
                free(s->stage);
            }
        }
        if (s->left > 0) {
            s->data += bytes;
        } else {
            s->state = s->has_lent && direct_holds(s->to, s->last) ? SENDING_LENT : SENDING_DONE;
        }
    }
    routes_flush();
    return has_put;
}

static void add_lent(back_sending *s)
{
    s->next = lent;
    lent = s;
}

static bool finish_lent(void)
{
    bool has_finished = false;

    releases = direct_releases();
    for (back_sending **at = &lent; *at != NULL;) {
        back_sending *s = *at;

        if (direct_holds(s->to, s->last)) {
            at = &s->next;
        } else {
            *at = s->next;
            s->state = SENDING_DONE;
            has_finished = true;
            if (s->is_copy) {
                free(s);
            }
        }
    }
    return has_finished;
}

bool outbox_push(void)
{
    bool has_put = lent != NULL && releases != direct_releases() && finish_lent();

    for (queue **at = &busy; *at != NULL;) {
        queue *q = *at;
        back_sending *s = q->first;
        const size_t left = s->left;

        has_put = put_pieces(s) || has_put;
        if (s->state == SENDING_QUEUED) {
            at = &q->next_busy;
            continue;
        }
        q->first = s->next;
        if (q->first == NULL) {
            *at = q->next_busy;
        }
        if (s->state == SENDING_LENT) {
            add_lent(s);
        } else if (s->is_copy) {
            copied_bytes -= s->is_local ? 0 : sizeof *s + left;
            free(s);
        }
    }
    return has_put;
}

bool outbox_try(back_sending *sending)
{
    const queue *q = &queues[sending->to];

    sending->state = SENDING_QUEUED;
    if (q->first != NULL) {
        (void)outbox_push();
    }
    if (q->first == NULL) {
        (void)put_pieces(sending);
    }
    return sending->state == SENDING_DONE;
}

void outbox_queue(back_sending *sending)
{
    queue *q = &queues[sending->to];

    if (sending->state == SENDING_LENT) {
        add_lent(sending);
        return;
    }
    sending->next = NULL;
    if (q->first == NULL) {
        q->first = sending;
        q->next_busy = busy;
        busy = q;
    } else {
        q->last->next = sending;
    }
    q->last = sending;
}

static back_sending *copy_of(const back_sending *sending)
{
    back_sending *copy = memory_alloc(sizeof *copy + sending->left);

    *copy = *sending;
    copy->data = (const char *)(copy + 1);
    copy->is_copy = true;
    if (sending->left > 0) {
        memcpy(copy + 1, sending->data, sending->left);
    }
    return copy;
}

static __attribute__((noinline)) void post_or_copy(uint32_t to, port_piece_kind kind, uint32_t word, uint64_t value,
                                                   const void *body, size_t bytes)
{
    back_sending now = {.kind = kind, .to = to, .word = word, .value = value, .data = body, .left = bytes};

    if (!outbox_try(&now)) {
        copied_bytes += sizeof now + bytes;
        outbox_queue(copy_of(&now));
    }
}

void outbox_post_local(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_sending *copy = copy_of(&(back_sending){
        .kind = PIECE_MESSAGE, .to = to, .word = word, .value = bytes, .data = data, .left = bytes, .is_local = true});

    if (outbox_try(copy)) {
        free(copy);
    } else {
        outbox_queue(copy);
    }
}

inline void outbox_post(uint32_t to, port_piece_kind kind, uint32_t word, uint64_t value, const void *body,
                        size_t bytes)
{
    port_piece piece = {.kind = (uint16_t)kind, .word = word, .value = value};

    if (bytes <= REMOTE_SHORT_BYTES && queues[to].first == NULL && routes_put(to, &piece, body, (uint32_t)bytes)) {
        routes_flush();
    } else {
        post_or_copy(to, kind, word, value, body, bytes);
    }
}

bool outbox_is_empty(void)
{
    return busy == NULL && lent == NULL;
}

bool outbox_is_overloaded(void)
{
    return copied_bytes > COPIES_MAX;
}
