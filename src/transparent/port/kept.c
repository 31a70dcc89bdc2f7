#include "transparent/port/kept.h"

#include <stddef.h>

/* Ticks without an acknowledgement. The first may come just after the piece. */
#define TICKS_TO_ASK  2U
#define TICKS_TO_FAIL 7U

/* An odd number, by whose multiples the keys of generations differ in all their parts. */
#define KEY_STEP UINT64_C(0x9e3779b97f4a7c15)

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

static uint64_t key_of(uint32_t generation, uint64_t launch_key)
{
    return launch_key ^ (generation * KEY_STEP);
}

uint64_t kept_key(const kept_rank *own, uint64_t launch_key)
{
    return key_of(own->generation, launch_key);
}

bool kept_is_allowed(const kept_rank *own, const kept_pair *pair)
{
    return own->generation < own->limits.generations && (pair == NULL || pair->failures < own->limits.failures);
}

void kept_invite(const kept_rank *own, kept_pair *pair)
{
    pair->owes_address = !pair->has_told && kept_is_allowed(own, pair);
}

/* Only the lower rank begins, so that two connections never cross. */
void kept_addressed(const kept_rank *own, kept_pair *pair, uint32_t peer)
{
    kept_invite(own, pair);
    pair->has_address = true;
    pair->owes_frame = pair->owes_frame || own->rank < peer;
}

void kept_refused(const kept_rank *own, kept_pair *pair)
{
    pair->failures = (uint8_t)own->limits.failures;
}

/* ---------------------------------------------------------------- failures */

static void remind(kept_pair *pair)
{
    pair->owes_reminder = true;
    pair->awaits_reply = true;
}

/* Before a pair is open, its messages are only those of the handshake, which may remain
 * incomplete. */
void kept_doubt(kept_pair *pair)
{
    pair->is_doubted = pair->is_open;
    if (pair->is_doubted && !pair->awaits_reply) {
        remind(pair);
    }
}

void kept_failed(kept_rank *own, kept_pair *pair)
{
    own->generation += own->generation < own->limits.generations;
    if (pair != NULL) {
        pair->failures++;
    }
}

void kept_closed(kept_rank *own, kept_pair *pair, bool withdraws)
{
    limit_unasked(own, pair, 0);
    *pair = (kept_pair){.first = pair->first,
                        .last = pair->last,
                        .bytes = pair->bytes,
                        .owes_withdrawal = withdraws && (pair->has_told || pair->has_address || pair->owes_withdrawal),
                        .repeats = pair->first != NULL,
                        .failures = withdraws ? pair->failures : 0};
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
        remind(pair);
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
    if (pair->is_doubted) {
        return KEPT_NOTHING; /* later pieces would only fill the peer's buffers */
    }
    if (pair->unsent != NULL) {
        return KEPT_SEND;
    }
    return pair->has_address && (pair->owes_frame || answers(pair, taken)) ? KEPT_SIGNAL : KEPT_NOTHING;
}

kept_frame kept_frame_for(const kept_rank *own, const kept_pair *pair, uint64_t launch_key, uint32_t taken,
                          uint64_t stamp)
{
    const bool is_lent = pair->unsent != NULL && pair->unsent->is_lent;

    return (kept_frame){.key = kept_key(own, launch_key),
                        .stamp = stamp,
                        .from = own->rank,
                        .taken = taken,
                        .asked = pair->asked,
                        .flags = (pair->has_heard ? KEPT_HEARD : 0U) | (pair->asks ? KEPT_ASKS : 0U) |
                                 (is_lent ? KEPT_LENT : 0U)};
}

/* A withdrawal has the key of the generation that has ended. */
kept_note kept_note_for(const kept_rank *own, kept_step step, uint64_t launch_key, uint32_t taken)
{
    return (kept_note){
        .step = step, .taken = taken, .key = key_of(own->generation - (step == KEPT_WITHDRAW), launch_key)};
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
        pair->is_probed = pair->is_doubted;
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

kept_turn kept_frame_turn(const kept_rank *own, const kept_frame *frame, uint64_t stamp, uint64_t launch_key)
{
    if (frame->key != kept_key(own, launch_key)) {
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

kept_turn kept_piece_turn(uint32_t number, uint32_t taken)
{
    if (number == taken) {
        return KEPT_DUE;
    }
    return is_before(number, taken) ? KEPT_PAST : KEPT_EARLY;
}

/* The peer may have closed its endpoint after a reply to a reminder from before the error. */
static kept_news read_reply(kept_pair *pair, uint32_t taken)
{
    if (pair->is_probed) {
        return KEPT_BROKEN;
    }
    pair->awaits_reply = false;
    acknowledge(pair, taken);
    if (pair->is_doubted) {
        remind(pair);
    }
    return KEPT_NO_NEWS;
}

kept_news kept_read_note(kept_rank *own, kept_pair *pair, const kept_note *note, uint64_t launch_key)
{
    uint32_t theirs = 0;

    while (key_of(theirs, launch_key) != note->key) {
        if (++theirs == own->limits.generations) {
            return KEPT_NO_NEWS; /* of another launch */
        }
    }
    theirs += note->step == KEPT_WITHDRAW;
    if (theirs > own->generation) {
        own->generation = theirs;
        return KEPT_OUTDATED;
    }
    if (theirs < own->generation) {
        /* A peer that has had no address of this rank may not know that its generation is over. */
        pair->owes_withdrawal = pair->owes_withdrawal || note->step == KEPT_TELL;
        return KEPT_NO_NEWS;
    }
    switch (note->step) {
    case KEPT_TELL:
        return kept_is_allowed(own, pair) && !own->is_finishing ? KEPT_ADDRESS : KEPT_NO_NEWS;
    case KEPT_REMIND:
        pair->owes_reply = true;
        return KEPT_NO_NEWS;
    case KEPT_REPLY:
        return read_reply(pair, note->taken);
    default:
        return KEPT_NO_NEWS;
    }
}
