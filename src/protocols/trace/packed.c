#include "protocols/trace/packed.h"

#include "foundation/base/array.h"

#define EVENTS_FIRST 4096 /* there is room for */

size_t cairn_trace_event_most(uint32_t processes, bool vectors)
{
    return PACKED_EVENT_MOST + (vectors ? (size_t)processes * PACKED_ENTRY_MOST : 0);
}

size_t cairn_trace_piece_bytes(uint32_t processes, bool vectors)
{
    size_t least = sizeof(cairn_trace_piece) + PACKED_PIECE_EVENTS * cairn_trace_event_most(processes, vectors);
    size_t bytes = PACKED_PIECE_LEAST;

    while (bytes < least) {
        bytes *= 2;
    }
    return bytes;
}

uint8_t *cairn_trace_pack_vector(cairn_trace_packer *k, uint8_t *to, const uint64_t *vector)
{
    uint32_t last = 0; /* one more than the place of the last entry that has changed */

    for (uint32_t i = 0; vector != NULL && i < k->processes; i++) {
        if (vector[i] != k->vector[i]) {
            to = cairn_trace_pack_number(to, i + 1 - last);
            to = cairn_trace_pack_number(to, cairn_trace_folded((int64_t)(vector[i] - k->vector[i])));
            k->vector[i] = vector[i];
            last = i + 1;
        }
    }
    *to++ = 0;
    return to;
}

/* ---------------------------------------------------------------- back again */

typedef struct reader {
    const uint8_t *at, *end;
    bool damaged;
} reader;

static uint64_t read_long(reader *r)
{
    uint64_t number = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        if (r->at == r->end) {
            break;
        }
        number |= (uint64_t)(*r->at & 127) << shift;
        if (*r->at++ < 128) {
            return number;
        }
    }
    r->damaged = true;
    return 0;
}

static inline uint64_t read_number(reader *r)
{
    return r->at != r->end && *r->at < 128 ? *r->at++ : read_long(r); /* most have one byte */
}

static void read_vector(cairn_trace_packer *k, reader *r)
{
    uint64_t place = 0;

    for (uint64_t further = read_number(r); further != 0 && !r->damaged; further = read_number(r)) {
        if (further > k->processes - place) {
            r->damaged = true;
            return;
        }
        place += further;
        k->vector[place - 1] += (uint64_t)cairn_trace_unfolded(read_number(r));
    }
}

static cairn_trace_event read_event(cairn_trace_packer *k, reader *r)
{
    const uint32_t what = *r->at++;
    cairn_trace_event e = {.kind = (uint8_t)(what & PACKED_KIND)};
    uint32_t *next;

    k->steps += read_number(r);
    if ((what & PACKED_CHANNEL) != 0) {
        uint64_t channel = read_number(r);

        r->damaged = r->damaged || channel > UINT16_MAX * 4 + 3;
        k->channel = (uint32_t)channel;
    }
    next = cairn_trace_packed_number(k, e.kind, k->channel);
    *next += 1 + ((what & PACKED_NUMBER) != 0 ? (uint32_t)cairn_trace_unfolded(read_number(r)) : 0);
    k->lamport +=
        cairn_trace_moves_clock(&e) + ((what & PACKED_CLOCK) != 0 ? (uint64_t)cairn_trace_unfolded(read_number(r)) : 0);
    if (k->vector != NULL) {
        read_vector(k, r);
    }
    e.lamport = k->lamport;
    e.time = k->steps;
    e.number = *next;
    e.peer = (uint16_t)(k->channel / 4);
    e.stream = (uint8_t)(k->channel % 4);
    return e;
}

static bool make_room(cairn_trace_unpacked *all, const cairn_trace_packer *k)
{
    uint64_t room = all->room == 0 ? EVENTS_FIRST : all->room + all->room / 2;

    if (!CAIRN_RESIZE(all->events, room) || (k->vector != NULL && !CAIRN_RESIZE(all->vectors, room * k->processes))) {
        return false;
    }
    all->room = room;
    return true;
}

/* Steps become nanoseconds, between two moments of which both are known. */
static void settle_times(cairn_trace_event *events, uint64_t count, const cairn_trace_piece *from,
                         const cairn_trace_piece *until)
{
    double rate = until->steps > from->steps && until->time > from->time
                      ? (double)(until->time - from->time) / (double)(until->steps - from->steps)
                      : 0.0;

    for (uint64_t i = 0; i < count; i++) {
        uint64_t time = from->time + (uint64_t)((double)(events[i].time - from->steps) * rate);

        events[i].time = time < until->time || rate <= 0.0 ? time : until->time;
    }
}

cairn_trace_unpack_result cairn_trace_unpack(cairn_trace_unpacked *all, cairn_trace_packer *k, const uint8_t *piece,
                                             size_t bytes, const cairn_trace_piece *until)
{
    cairn_trace_piece head;
    reader r = {.at = piece + sizeof head, .end = piece + bytes};
    uint64_t before = all->count;

    if (bytes < sizeof head) {
        return UNPACKED_DAMAGE;
    }
    memcpy(&head, piece, sizeof head);
    if (all->count == 0) {
        all->first = head.first;
    }
    if (head.time == 0 || head.first != all->first + all->count) {
        return UNPACKED_GAP;
    }
    cairn_trace_packer_begin(k, head.steps);
    while (r.at != r.end && (*r.at & PACKED_KIND) != TRACE_NONE) {
        if (all->count == all->room && !make_room(all, k)) {
            return UNPACKED_NO_MEMORY;
        }
        all->events[all->count] = read_event(k, &r);
        if (r.damaged) {
            return UNPACKED_DAMAGE;
        }
        if (k->vector != NULL) {
            memcpy(all->vectors + all->count * k->processes, k->vector, k->processes * sizeof *k->vector);
        }
        all->count++;
    }
    settle_times(all->events + before, all->count - before, &head, until);
    return UNPACKED;
}
