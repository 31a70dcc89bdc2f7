/* Events as they lie in a file: some 3 to 6 bytes each, and more with vector clocks.
 *
 * What follows from the events before it is left out: who the peer is, if it is the same again, a
 * message's number, if it is the next one of its channel, and the clock, if it rose by 1. That
 * holds within a piece of the file. Each piece can be read without the others, since the oldest are
 * overwritten.
 *
 * An event is a byte with its kind and what follows, then numbers of 7 bits a byte, the lowest
 * first: how much later it was, and these, if their bits are set: channel, number, clock. With
 * vector clocks the entries that have changed come last, as pairs: how many places further, how
 * much more. 0 ends them. */
#ifndef CAIRN_TRACE_PACKED_H
#define CAIRN_TRACE_PACKED_H

#include "protocols/trace/event.h"

#include <stddef.h>
#include <string.h>

#define PACKED_KIND    0x1FU
#define PACKED_CHANNEL 0x20U
#define PACKED_NUMBER  0x40U
#define PACKED_CLOCK   0x80U

#define PACKED_STREAMS      64 /* messages are numbered by channel; a few channels may share a place */
#define PACKED_EVENT_MOST   32 /* bytes, without vectors */
#define PACKED_ENTRY_MOST   13 /* bytes of a vector's entry */
#define PACKED_PIECE_LEAST  32768U
#define PACKED_PIECE_EVENTS 4 /* with the longest vectors a piece has at least so many */

/* Each piece begins with this. */
typedef struct cairn_trace_piece {
    uint64_t first; /* events before this piece */
    uint64_t steps; /* of the processor's clock, and ... */
    uint64_t time;  /* ... nanoseconds since 1970 at the same moment */
} cairn_trace_piece;

/* What is known from the events before. */
typedef struct cairn_trace_packer {
    uint64_t lamport, steps;
    uint32_t channel;
    uint32_t numbers[PACKED_STREAMS + 1]; /* the last is of events that are no messages */
    uint32_t processes;
    uint64_t *vector; /* [processes], or NULL: there are none */
} cairn_trace_packer;

static inline void cairn_trace_packer_begin(cairn_trace_packer *k, uint64_t steps)
{
    k->lamport = 0;
    k->steps = steps;
    k->channel = 0;
    memset(k->numbers, 0, sizeof k->numbers);
    if (k->vector != NULL) {
        memset(k->vector, 0, k->processes * sizeof *k->vector);
    }
}

/* Of the number that an event of this kind is to have. */
static inline uint32_t *cairn_trace_packed_number(cairn_trace_packer *k, uint32_t kind, uint32_t channel)
{
    uint32_t place = (channel >> 2) * 4 + (channel & 1) * 2 + (kind == TRACE_RECEIVE);

    return &k->numbers[kind == TRACE_SEND || kind == TRACE_RECEIVE ? place % PACKED_STREAMS : PACKED_STREAMS];
}

static inline uint8_t *cairn_trace_pack_number(uint8_t *to, uint64_t number)
{
    for (; number >= 128; number >>= 7) {
        *to++ = (uint8_t)(number | 128);
    }
    *to++ = (uint8_t)number;
    return to;
}

/* A difference that may be negative: small ones stay small. */
static inline uint64_t cairn_trace_folded(int64_t difference)
{
    return (uint64_t)difference << 1 ^ (uint64_t)(difference >> 63);
}

static inline int64_t cairn_trace_unfolded(uint64_t folded)
{
    return (int64_t)(folded >> 1 ^ (0 - (folded & 1)));
}

uint8_t *cairn_trace_pack_vector(cairn_trace_packer *k, uint8_t *to, const uint64_t *vector);

/* The event's `time` is in steps. Returns the end. vector may be NULL: it is as before. */
static inline uint8_t *cairn_trace_pack(cairn_trace_packer *k, uint8_t *to, const cairn_trace_event *e,
                                        const uint64_t *vector)
{
    const uint32_t channel = (uint32_t)e->peer * 4 + e->stream;
    const uint64_t later = e->time > k->steps ? e->time - k->steps : 0;
    const int64_t clock = (int64_t)(e->lamport - k->lamport - cairn_trace_moves_clock(e));
    uint32_t *next = cairn_trace_packed_number(k, e->kind, channel);
    const int32_t number = (int32_t)(e->number - *next - 1);
    uint8_t *head = to;
    uint32_t what = e->kind;

    to = cairn_trace_pack_number(to + 1, later);
    if (channel != k->channel) {
        what |= PACKED_CHANNEL;
        to = cairn_trace_pack_number(to, channel);
    }
    if (number != 0) {
        what |= PACKED_NUMBER;
        to = cairn_trace_pack_number(to, cairn_trace_folded(number));
    }
    if (clock != 0) {
        what |= PACKED_CLOCK;
        to = cairn_trace_pack_number(to, cairn_trace_folded(clock));
    }
    *head = (uint8_t)what;
    k->lamport = e->lamport;
    k->steps += later;
    k->channel = channel;
    *next = e->number;
    return k->vector == NULL ? to : cairn_trace_pack_vector(k, to, vector);
}

/* Events of pieces that were read. Zeros at first. */
typedef struct cairn_trace_unpacked {
    cairn_trace_event *events; /* time: nanoseconds since 1970 */
    uint64_t *vectors;         /* [count][processes], or NULL */
    uint64_t count, room;
    uint64_t first; /* events before these */
} cairn_trace_unpacked;

typedef enum cairn_trace_unpack_result {
    UNPACKED,
    UNPACKED_GAP,    /* this piece does not follow: it was never written */
    UNPACKED_DAMAGE, /* it is none that Cairn writes */
    UNPACKED_NO_MEMORY
} cairn_trace_unpack_result;

/* The next piece, of which so many bytes were written. `until` is a moment after its last event. */
cairn_trace_unpack_result cairn_trace_unpack(cairn_trace_unpacked *all, cairn_trace_packer *k, const uint8_t *piece,
                                             size_t bytes, const cairn_trace_piece *until);
/* Bytes of a piece: a power of 2. */
size_t cairn_trace_piece_bytes(uint32_t processes, bool vectors);
size_t cairn_trace_event_most(uint32_t processes, bool vectors);

#endif
