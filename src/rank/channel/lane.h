/* Frames from one process to another of the same host, through memory that both have mapped. One of
 * them writes, the other reads, and neither calls MPI or the kernel for it.
 *
 * Each frame has a line of 64 bytes. An envelope with up to 16 bytes behind it fits there, so that
 * one cache line goes from core to core. What is longer lies among the bodies. The number of the
 * frame is written last: a frame is there whole or not at all, even when its writer dies. */
#ifndef CAIRN_CHANNEL_LANE_H
#define CAIRN_CHANNEL_LANE_H

#include "foundation/arch/core.h"
#include "rank/channel/envelope.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define LANE_LINE  64U
#define LANE_SMALL 16U
#define LANE_AHEAD 4U /* lines that the writer takes from the reader's cache before it needs them */

typedef struct lane_line {
    _Atomic uint32_t number; /* of the frame, from 1: it is whole */
    uint32_t body;           /* where the rest of a longer one begins */
    cairn_envelope envelope;
    char small[LANE_SMALL];
} lane_line;

_Static_assert(sizeof(lane_line) == LANE_LINE, "a frame has one cache line");

/* A long payload that stays in the writer's memory until the reader has copied it. */
typedef struct lane_offer {
    uint64_t address;
    uint64_t number; /* from 1 */
} lane_offer;

/* In shared memory, all zero at first. The bodies follow the lines. */
typedef struct lane {
    /* The reader's: how many frames it has taken, and in the upper half the bytes of bodies that
     * are free again. */
    _Alignas(LANE_LINE) _Atomic uint64_t taken;
    _Atomic uint64_t copied; /* the number of the last offer that it has copied */
    atomic_bool refused;     /* the kernel lets it copy no more: it expects all later offers by MPI */
    /* The reader's too, but seldom written. false: the writer knocks after each frame. It is
     * relaxed, since a change needs only to arrive within a sweep (link_poll.c). */
    _Alignas(LANE_LINE) atomic_bool is_polled;
    _Alignas(LANE_LINE) lane_line lines[];
} lane;

typedef struct lane_shape {
    uint32_t lines, bodies; /* powers of two; there is room for four of the longest frames */
    uint32_t reserved;      /* bytes of bodies for the last frame: twice the longest one */
} lane_shape;

/* What one of the two knows of it. */
typedef struct lane_end {
    lane *lane; /* NULL: there is none */
    char *bodies;
    lane_shape shape;
    uint32_t frames; /* written or read so far */
    uint32_t at;     /* bytes of bodies that were given out, or back */
    uint64_t taken;  /* the writer's: as it has seen it last */
} lane_end;

static inline size_t lane_bytes(lane_shape shape)
{
    return sizeof(lane) + (size_t)shape.lines * LANE_LINE + shape.bodies;
}

static inline lane_end lane_open(void *memory, lane_shape shape)
{
    lane *l = memory;

    return (lane_end){.lane = l, .bodies = (char *)&l->lines[shape.lines], .shape = shape};
}

static inline uint32_t lane_room(size_t rest)
{
    return rest <= LANE_SMALL ? 0 : ((uint32_t)rest + LANE_LINE - 1) / LANE_LINE * LANE_LINE;
}

/* Some room is left for a frame that is the last one. */
static inline bool lane_has_room(const lane_end *w, uint32_t end, bool last)
{
    const uint32_t lines = last ? w->shape.lines : w->shape.lines - 1;
    const uint32_t bodies = last ? w->shape.bodies : w->shape.bodies - w->shape.reserved;

    return w->frames - (uint32_t)w->taken < lines && end - (uint32_t)(w->taken >> 32) <= bodies;
}

/* A frame: its envelope, and two pieces of what follows. false: there is no room until the reader
 * has taken something. */
static inline __attribute__((always_inline)) bool lane_put(lane_end *w, const cairn_envelope *envelope,
                                                           const void *first, size_t first_bytes, const void *second,
                                                           size_t second_bytes, bool last)
{
    lane_line *line = &w->lane->lines[w->frames & (w->shape.lines - 1)];
    const uint32_t room = lane_room(first_bytes + second_bytes);
    const uint32_t before_end = w->shape.bodies - (w->at & (w->shape.bodies - 1));
    const uint32_t at = room > before_end ? w->at + before_end : w->at; /* it lies in one piece */
    char *to = room == 0 ? line->small : w->bodies + (at & (w->shape.bodies - 1));

    if (!lane_has_room(w, at + room, last)) {
        w->taken = atomic_load_explicit(&w->lane->taken, memory_order_acquire);
        if (!lane_has_room(w, at + room, last)) {
            return false;
        }
    }
    line->envelope = *envelope;
    line->body = at;
    if (first_bytes != 0) {
        memcpy(to, first, first_bytes);
    }
    cairn_copy_payload(to + first_bytes, second, second_bytes);
    w->at = at + room;
    w->frames++;
    atomic_store_explicit(&line->number, w->frames, memory_order_release);
    cairn_prefetch_for_store(&w->lane->lines[(w->frames + LANE_AHEAD) & (w->shape.lines - 1)]);
    return true;
}

/* The next frame, or NULL: it has not come yet. */
static inline const lane_line *lane_look(const lane_end *r)
{
    const lane_line *line = &r->lane->lines[r->frames & (r->shape.lines - 1)];

    return atomic_load_explicit(&line->number, memory_order_acquire) == r->frames + 1 ? line : NULL;
}

/* What follows the envelope: `rest` bytes in all. */
static inline const char *lane_rest(const lane_end *r, const lane_line *line, size_t rest)
{
    return rest <= LANE_SMALL ? line->small : r->bodies + (line->body & (r->shape.bodies - 1));
}

/* The frame that lane_look has found is done with. */
static inline void lane_take(lane_end *r, size_t rest)
{
    const lane_line *line = &r->lane->lines[r->frames & (r->shape.lines - 1)];

    r->at = line->body + lane_room(rest);
    r->frames++;
    atomic_store_explicit(&r->lane->taken, (uint64_t)r->at << 32 | r->frames, memory_order_release);
}

#endif
