#include "transparent/port/kept.h"

#include <stddef.h>

/* Ticks without an acknowledgement. The first may come just after the piece. */
#define TICKS_TO_ASK  2U
#define TICKS_TO_FAIL 7U

/* Counts of pieces wrap around. */
static bool is_before(uint32_t one, uint32_t other)
{
    return (int32_t)(one - other) < 0;
}

static uint64_t cost_of(const kept_piece *piece)
{
    return (uint64_t)piece->bytes + KEPT_PIECE_COST;
}

static uint64_t copy_of(const kept_piece *piece)
{
    return piece->is_lent ? KEPT_PIECE_COST : cost_of(piece);
}

/* Lowers the bytes that no request for an acknowledgement covers. */
static void limit_unasked(kept_rank *own, kept_pair *pair, uint64_t bytes)
{
    if (pair->unasked > bytes) {
        own->unasked -= pair->unasked - bytes;
        pair->unasked = bytes;
    }
}

/* ---------------------------------------------------------------- the handshake */

void kept_invite(kept_pair *pair)
{
    pair->owes_address = !pair->has_told;
}

/* Only the lower rank begins, so that two connections never cross. */
void kept_addressed(const kept_rank *own, kept_pair *pair, uint32_t peer)
{
    kept_invite(pair);
    pair->has_address = true;
    pair->owes_frame = pair->owes_frame || own->rank < peer;
}

void kept_closed(kept_rank *own, kept_pair *pair, bool withdraws)
{
    limit_unasked(own, pair, 0);
    *pair = (kept_pair){.first = pair->first,
                        .last = pair->last,
                        .bytes = pair->bytes,
                        .owes_withdrawal = withdraws && (pair->has_told || pair->owes_withdrawal),
                        .repeats = pair->first != NULL};
}

/* ---------------------------------------------------------------- sending */

void kept_ask(kept_rank *own, kept_pair *pair)
{
    if (pair->unasked > 0) {
        limit_unasked(own, pair, 0);
        pair->asks = true;
        pair->asked = pair->last->number + 1;
        pair->owes_frame = true;
    }
}

bool kept_must_ask_all(const kept_rank *own)
{
    return own->unasked > own->limits.copies / 2;
}

/* A receiver that computes must not hold up the pieces for others, so each has its reserve. */
static bool is_full(const kept_rank *own, const kept_pair *pair)
{
    return pair->bytes >= (own->copied < own->limits.copies ? own->limits.pair : own->limits.reserve);
}

/* A piece for the companions must not overtake a kept one, which may yet have to take that way. */
kept_way kept_choose(kept_rank *own, kept_pair *pair)
{
    if (!pair->is_open || pair->repeats || own->is_finishing) {
        return pair->first == NULL ? KEPT_RELAYED : KEPT_WAIT;
    }
    if (is_full(own, pair)) {
        kept_ask(own, pair);
        return KEPT_WAIT;
    }
    return KEPT_DIRECT;
}

void kept_add(kept_rank *own, kept_pair *pair, kept_piece *piece)
{
    piece->next = NULL;
    *(pair->first == NULL ? &pair->first : &pair->last->next) = piece;
    pair->last = piece;
    pair->unsent = pair->unsent != NULL ? pair->unsent : piece;
    pair->bytes += cost_of(piece);
    pair->unasked += cost_of(piece);
    own->unasked += cost_of(piece);
    own->copied += copy_of(piece);
    own->pieces++;
    if (pair->unasked >= own->limits.unasked) {
        kept_ask(own, pair);
    }
}

bool kept_holds(const kept_pair *pair, uint32_t number)
{
    return pair->first != NULL && !is_before(number, pair->first->number);
}

bool kept_tick(kept_rank *own, kept_pair *pair)
{
    if (pair->first == NULL || pair->repeats || pair->awaits_reply) {
        return true;
    }
    if (++pair->quiet_ticks == TICKS_TO_ASK) {
        kept_ask(own, pair);
    } else if (pair->quiet_ticks > TICKS_TO_ASK) {
        pair->owes_reminder = true;
        pair->awaits_reply = true;
    }
    return pair->quiet_ticks < TICKS_TO_FAIL;
}

static bool answers(const kept_pair *pair, uint32_t taken)
{
    return pair->is_asked && !is_before(taken, pair->awaited);
}

kept_step kept_next(const kept_pair *pair, uint32_t taken)
{
    if (pair->owes_withdrawal) {
        return KEPT_WITHDRAW; /* before a repeat: the peer may still be receiving that piece */
    }
    if (pair->owes_address) {
        return KEPT_TELL;
    }
    if (pair->owes_reminder || pair->owes_reply) {
        return pair->owes_reply ? KEPT_REPLY : KEPT_REMIND;
    }
    if (pair->repeats) {
        return KEPT_REPEAT;
    }
    if (pair->has_acknowledged && pair->first != pair->unsent && is_before(pair->first->number, pair->acknowledged)) {
        return KEPT_RELEASE;
    }
    if (pair->unsent != NULL) {
        return KEPT_SEND;
    }
    return pair->has_address && (pair->owes_frame || answers(pair, taken)) ? KEPT_SIGNAL : KEPT_NOTHING;
}

kept_frame kept_frame_for(const kept_rank *own, const kept_pair *pair, uint64_t key, uint32_t taken, uint64_t stamp)
{
    const bool is_lent = pair->unsent != NULL && pair->unsent->is_lent;

    return (kept_frame){.key = key,
                        .stamp = stamp,
                        .from = own->rank,
                        .taken = taken,
                        .asked = pair->asked,
                        .flags = (pair->has_heard ? KEPT_HEARD : 0U) | (pair->asks ? KEPT_ASKS : 0U) |
                                 (is_lent ? KEPT_LENT : 0U)};
}

static kept_piece *remove_first(kept_rank *own, kept_pair *pair)
{
    kept_piece *const piece = pair->first;

    pair->first = piece->next;
    pair->bytes -= cost_of(piece);
    limit_unasked(own, pair, pair->bytes);
    own->copied -= copy_of(piece);
    own->pieces--;
    pair->quiet_ticks = 0;
    pair->repeats = pair->repeats && pair->first != NULL;
    return piece;
}

kept_piece *kept_done(kept_rank *own, kept_pair *pair, kept_step step, uint32_t taken)
{
    switch (step) {
    case KEPT_WITHDRAW:
        pair->owes_withdrawal = false;
        return NULL;
    case KEPT_TELL:
        pair->owes_address = false;
        pair->has_told = true;
        return NULL;
    case KEPT_REMIND:
        pair->owes_reminder = false;
        return NULL;
    case KEPT_REPLY:
        pair->owes_reply = false;
        return NULL;
    case KEPT_REPEAT:
    case KEPT_RELEASE:
        return remove_first(own, pair);
    case KEPT_SEND:
    case KEPT_SIGNAL:
        pair->unsent = step == KEPT_SEND ? pair->unsent->next : pair->unsent;
        pair->owes_frame = false;
        pair->asks = false;
        pair->is_asked = pair->is_asked && !answers(pair, taken);
        return NULL;
    default:
        return NULL;
    }
}

/* ---------------------------------------------------------------- receiving */

kept_turn kept_frame_turn(const kept_frame *frame, uint64_t stamp, uint64_t key)
{
    if (frame->key != key) {
        return KEPT_PAST;
    }
    return frame->stamp <= stamp ? KEPT_DUE : KEPT_EARLY;
}

static void acknowledge(kept_pair *pair, uint32_t taken)
{
    if (!pair->has_acknowledged || is_before(pair->acknowledged, taken)) {
        pair->has_acknowledged = true;
        pair->acknowledged = taken;
    }
}

void kept_read(kept_pair *pair, const kept_frame *frame)
{
    pair->owes_frame = pair->owes_frame || !pair->has_heard;
    pair->has_heard = true;
    pair->is_open = pair->is_open || (frame->flags & KEPT_HEARD) != 0;
    acknowledge(pair, frame->taken);
    if ((frame->flags & KEPT_ASKS) != 0 && (!pair->is_asked || is_before(pair->awaited, frame->asked))) {
        pair->is_asked = true;
        pair->awaited = frame->asked;
    }
}

void kept_took(kept_pair *pair, const kept_frame *frame)
{
    pair->owes_frame = pair->owes_frame || (frame->flags & KEPT_LENT) != 0;
}

void kept_reminded(kept_pair *pair)
{
    pair->owes_reply = true;
}

void kept_replied(kept_pair *pair, uint32_t taken)
{
    pair->awaits_reply = false;
    acknowledge(pair, taken);
}

kept_turn kept_piece_turn(uint32_t number, uint32_t taken)
{
    if (number == taken) {
        return KEPT_DUE;
    }
    return is_before(number, taken) ? KEPT_PAST : KEPT_EARLY;
}
