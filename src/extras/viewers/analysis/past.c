/* Lines, and which send belongs to which receive. */
#include "extras/viewers/analysis/past.h"

#include <stdlib.h>
#include <string.h>

#define STREAMS 2

/* ---------------------------------------------------------------- finding */

uint32_t cairn_past_line(const cairn_past *h, uint64_t id)
{
    uint32_t low = 0;
    uint32_t high = h->line_count;

    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;

        if (h->first[middle] <= id) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

const cairn_trace_event *cairn_past_event(const cairn_past *h, uint64_t id)
{
    uint32_t line = cairn_past_line(h, id);

    return &h->lines[line].events[id - h->first[line]];
}

uint64_t cairn_past_previous(const cairn_past *h, uint64_t id)
{
    uint32_t line = cairn_past_line(h, id);

    return id > h->first[line] ? id - 1 : h->origin[line];
}

uint32_t cairn_past_find(const cairn_past *h, uint32_t process, uint32_t incarnation)
{
    uint32_t low = 0;
    uint32_t high = h->programs;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        const cairn_trace_line *l = &h->lines[middle];

        if (l->process < process || (l->process == process && l->incarnation < incarnation)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < h->programs && h->lines[low].process == process && h->lines[low].incarnation == incarnation
               ? low
               : UINT32_MAX;
}

uint64_t cairn_past_open(const cairn_past *h, uint64_t id)
{
    for (uint32_t line = id < h->events ? cairn_past_line(h, id) : h->line_count; line < h->line_count; line++) {
        for (; id < h->first[line + 1]; id++) {
            if (h->lines[line].events[id - h->first[line]].kind == TRACE_SEND && h->sender[id] == TRACE_NOWHERE &&
                id < h->alive[line]) {
                return id;
            }
        }
    }
    return TRACE_NOWHERE;
}

bool cairn_past_undone(const cairn_past *h, uint64_t id)
{
    return id >= h->alive[cairn_past_line(h, id)];
}

bool cairn_past_killed(const cairn_past *h, uint32_t line)
{
    const cairn_trace_line *l = &h->lines[line];

    if (!l->cut_off) {
        return false;
    }
    if (line + 1 < h->programs && h->lines[line + 1].process == l->process) {
        return true;
    }
    for (uint64_t i = 0; i < h->mark_count; i++) {
        const cairn_trace_event *e = cairn_past_event(h, h->marks[i]);

        if (e->kind == TRACE_DEATH && e->peer == l->process &&
            h->lines[cairn_past_line(h, h->marks[i])].incarnation == l->incarnation) {
            return true;
        }
    }
    return false;
}

uint64_t cairn_past_last_failure(const cairn_past *h)
{
    uint64_t failure = TRACE_NOWHERE;
    uint32_t incarnation = 0;

    for (uint32_t line = 0; line < h->line_count; line++) {
        const cairn_trace_line *l = &h->lines[line];

        if (l->event_count == 0 || l->incarnation < incarnation || !cairn_past_killed(h, line)) {
            continue;
        }
        if (failure == TRACE_NOWHERE || l->incarnation > incarnation ||
            l->events[l->event_count - 1].time < cairn_past_event(h, failure)->time) {
            failure = h->first[line + 1] - 1;
            incarnation = l->incarnation;
        }
    }
    return failure;
}

uint64_t cairn_past_mark(const cairn_past *h, uint32_t line, cairn_trace_kind kind, uint64_t snapshot)
{
    uint64_t low = 0;
    uint64_t high = h->mark_count;

    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (h->marks[middle] < h->first[line]) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low < h->mark_count && h->marks[low] < h->first[line + 1]; low++) {
        const cairn_trace_event *e = &h->lines[line].events[h->marks[low] - h->first[line]];

        if (e->kind == kind && e->number == (uint32_t)snapshot) {
            return h->marks[low];
        }
    }
    return TRACE_NOWHERE;
}

/* ---------------------------------------------------------------- channels */

static uint64_t slot_of(const cairn_past *h, uint32_t line, uint32_t kind, uint32_t peer, uint32_t stream)
{
    return (((uint64_t)line * 2 + (kind == TRACE_RECEIVE)) * h->count + peer) * STREAMS + stream;
}

static bool is_move(const cairn_past *h, const cairn_trace_event *e)
{
    return (e->kind == TRACE_SEND || e->kind == TRACE_RECEIVE) && e->peer < h->count && e->stream < STREAMS;
}

/* Counting sort: how many each slot has, where it begins, and then each at its place. What is in
 * the channels of snapshots goes behind all moves, the last one first. Returns how many these
 * are. */
static uint64_t sort_moves(cairn_past *h)
{
    uint64_t states = 0;
    uint64_t slots = (uint64_t)h->programs * 2 * h->count * STREAMS;
    uint64_t sum = 0;

    for (uint32_t line = 0; line < h->programs; line++) {
        for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
            const cairn_trace_event *e = &h->lines[line].events[i];

            if (is_move(h, e)) {
                h->slots[slot_of(h, line, e->kind, e->peer, e->stream)]++;
            } else if (e->kind == TRACE_RECORD || e->kind == TRACE_COMMIT || e->kind == TRACE_DEATH) {
                h->marks[h->mark_count++] = h->first[line] + i;
            }
        }
    }
    for (uint64_t i = 0; i <= slots; i++) {
        uint64_t here = h->slots[i];

        h->slots[i] = sum;
        sum += here;
    }
    for (uint32_t line = 0; line < h->programs; line++) {
        for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
            const cairn_trace_event *e = &h->lines[line].events[i];

            if (is_move(h, e)) {
                h->moves[h->slots[slot_of(h, line, e->kind, e->peer, e->stream)]++] = h->first[line] + i;
            } else if (e->kind == TRACE_STATE && e->peer < h->count && e->stream < STREAMS) {
                h->moves[h->events - ++states] = h->first[line] + i;
            }
        }
    }
    memmove(h->slots + 1, h->slots, slots * sizeof *h->slots);
    h->slots[0] = 0;
    return states;
}

/* How many of a slot's events are before this one. */
static uint64_t count_before(const cairn_past *h, uint64_t slot, uint64_t before)
{
    uint64_t low = h->slots[slot];
    uint64_t high = h->slots[slot + 1];

    if (low == high || h->moves[high - 1] < before) { /* as a rule */
        return high - low;
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (h->moves[middle] < before) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low - h->slots[slot];
}

uint64_t cairn_past_last(const cairn_past *h, uint32_t line, uint64_t before, cairn_trace_kind kind, uint32_t peer,
                         uint32_t stream)
{
    while (peer < h->count) {
        uint64_t slot = slot_of(h, line, kind, peer, stream);
        uint64_t count = count_before(h, slot, before);

        if (count > 0) {
            return cairn_past_event(h, h->moves[h->slots[slot] + count - 1])->number;
        }
        if (h->lines[line].dropped > 0) {
            return TRACE_NOWHERE;
        }
        before = h->origin[line];
        if (before == TRACE_NOWHERE) {
            return h->lines[line].snapshot == 0 ? 0 : TRACE_NOWHERE;
        }
        line = cairn_past_line(h, before);
    }
    return TRACE_NOWHERE;
}

/* The send of this number in a line before that event. Numbers are consecutive, but for one leap in
 * a new launch: a program may send before it restores its state, and the channels with it. So they
 * are counted from the first one, or back from the last one. */
static uint64_t send_in(const cairn_past *h, uint32_t line, uint64_t before, const cairn_trace_event *receive,
                        uint32_t to)
{
    uint64_t slot = slot_of(h, line, TRACE_SEND, to, receive->stream);
    uint64_t count = count_before(h, slot, before);
    const uint64_t *ids = h->moves + h->slots[slot];
    const cairn_trace_event *events = h->lines[line].events;
    uint32_t guess = count == 0 ? 0 : receive->number - events[ids[0] - h->first[line]].number;

    if (guess < count && events[ids[guess] - h->first[line]].number == receive->number) {
        return ids[guess];
    }
    guess = count == 0 ? 0 : events[ids[count - 1] - h->first[line]].number - receive->number;
    if (guess < count && events[ids[count - 1 - guess] - h->first[line]].number == receive->number) {
        return ids[count - 1 - guess];
    }
    return TRACE_NOWHERE;
}

/* Of a message that a process has received, or had in a channel when it was recorded. */
static uint64_t find_send(const cairn_past *h, const cairn_trace_line *line, const cairn_trace_event *e)
{
    uint32_t from = cairn_past_find(h, e->peer, line->incarnation);
    uint64_t before = TRACE_NOWHERE;

    while (from != UINT32_MAX) {
        uint64_t send = send_in(h, from, before, e, line->process);

        if (send != TRACE_NOWHERE || h->origin[from] == TRACE_NOWHERE) {
            return send;
        }
        before = h->origin[from];
        from = cairn_past_line(h, before);
    }
    return TRACE_NOWHERE;
}

uint64_t cairn_past_send(const cairn_past *h, uint32_t line, uint32_t peer, uint32_t stream, uint32_t number)
{
    const cairn_trace_event received = {.peer = (uint16_t)peer, .stream = (uint8_t)stream, .number = number};

    return find_send(h, &h->lines[line], &received);
}

static void pair(cairn_past *h, uint64_t send, uint64_t receive)
{
    h->sender[receive] = send;
    h->sender[send] = h->sender[send] == TRACE_NOWHERE ? receive : h->sender[send];
}

/* All that a line has received of one channel. As a rule both ends are in the same incarnation, and
 * the numbers of the sends are consecutive. */
static void match_channel(cairn_past *h, uint32_t to, uint32_t peer, uint32_t stream)
{
    const cairn_trace_line *line = &h->lines[to];
    const cairn_trace_event *received = line->events - h->first[to];
    uint64_t slot = slot_of(h, to, TRACE_RECEIVE, peer, stream);
    uint32_t from = h->slots[slot] == h->slots[slot + 1] ? UINT32_MAX : cairn_past_find(h, peer, line->incarnation);
    uint64_t sends = from == UINT32_MAX ? 0 : slot_of(h, from, TRACE_SEND, line->process, stream);
    uint64_t count = from == UINT32_MAX ? 0 : h->slots[sends + 1] - h->slots[sends];
    const uint64_t *ids = h->moves + h->slots[sends];
    const cairn_trace_event *sent = count == 0 ? NULL : h->lines[from].events - h->first[from];
    uint32_t first = count == 0 ? 0 : sent[ids[0]].number;

    for (uint64_t i = h->slots[slot]; i < h->slots[slot + 1]; i++) {
        uint64_t id = h->moves[i];
        uint32_t guess = received[id].number - first;
        uint64_t send = guess < count && sent[ids[guess]].number == received[id].number
                            ? ids[guess]
                            : find_send(h, line, &received[id]);

        if (send != TRACE_NOWHERE) {
            pair(h, send, id);
        }
    }
}

static void match(cairn_past *h, uint64_t states)
{
    for (uint32_t line = 0; line < h->programs; line++) {
        for (uint32_t i = 0; i < h->count * STREAMS; i++) {
            match_channel(h, line, i / STREAMS, i % STREAMS);
        }
    }
    for (uint64_t i = h->events - states; i < h->events; i++) {
        uint32_t line = cairn_past_line(h, h->moves[i]);

        h->sender[h->moves[i]] = find_send(h, &h->lines[line], cairn_past_event(h, h->moves[i]));
    }
}

/* ---------------------------------------------------------------- lines */

/* Numbers of attempts that were given up may be used again by a later incarnation: the newest
 * record counts. */
static void find_origins(cairn_past *h)
{
    for (uint32_t line = 0; line < h->programs; line++) {
        const cairn_trace_line *l = &h->lines[line];

        h->origin[line] = TRACE_NOWHERE;
        for (uint32_t older = line; l->snapshot != 0 && older-- > 0 && h->lines[older].process == l->process;) {
            if (h->lines[older].count != l->count) {
                break; /* its state was divided anew */
            }
            h->origin[line] = cairn_past_mark(h, older, TRACE_RECORD, l->snapshot);
            if (h->origin[line] != TRACE_NOWHERE) {
                break;
            }
        }
    }
}

static void find_alive(cairn_past *h)
{
    memset(h->alive, 0, h->line_count * sizeof *h->alive);
    for (uint32_t line = 0; line < h->programs; line++) {
        uint32_t at = line;

        if (line + 1 < h->programs && h->lines[line + 1].process == h->lines[line].process) {
            continue; /* not the newest of its process */
        }
        h->alive[at] = h->first[at + 1];
        while (h->origin[at] != TRACE_NOWHERE) {
            uint64_t record = h->origin[at];

            at = cairn_past_line(h, record);
            h->alive[at] = record + 1;
        }
    }
}

/* The other roles continue where they were. */
static void continue_roles(cairn_past *h)
{
    for (uint32_t line = h->programs; line < h->line_count; line++) {
        const cairn_trace_line *l = &h->lines[line];
        const bool continues =
            line > 0 && l[-1].role == l->role && l[-1].process == l->process && l[-1].event_count > 0;

        h->origin[line] = continues ? h->first[line] - 1 : TRACE_NOWHERE;
        h->alive[line] = h->first[line + 1];
    }
}

bool cairn_past_pair(cairn_past *h, const cairn_trace_line *lines, uint32_t line_count)
{
    memset(h, 0, sizeof *h);
    h->lines = lines;
    h->line_count = line_count;
    h->first = calloc((size_t)line_count + 1, sizeof *h->first);
    h->origin = calloc((size_t)line_count + 1, sizeof *h->origin);
    h->alive = calloc((size_t)line_count + 1, sizeof *h->alive);
    if (h->first == NULL || h->origin == NULL || h->alive == NULL) {
        cairn_past_free(h);
        return false;
    }
    for (uint32_t i = 0; i < line_count; i++) {
        h->first[i] = h->events;
        h->programs += lines[i].role == ROLE_PROGRAM;
        h->events += lines[i].event_count;
        h->count = lines[i].count > h->count ? lines[i].count : h->count;
        h->count = lines[i].process >= h->count ? lines[i].process + 1 : h->count;
        if (lines[i].event_count > 0 && (h->began == 0 || lines[i].events[0].time < h->began)) {
            h->began = lines[i].events[0].time;
        }
    }
    h->first[line_count] = h->events;
    h->sender = malloc(((size_t)h->events + 1) * sizeof *h->sender);
    h->moves = calloc((size_t)h->events + 1, sizeof *h->moves);
    h->marks = malloc(((size_t)h->events + 1) * sizeof *h->marks);
    h->slots = calloc((size_t)h->programs * 2 * h->count * STREAMS + 1, sizeof *h->slots);
    if (h->sender == NULL || h->moves == NULL || h->marks == NULL || h->slots == NULL) {
        cairn_past_free(h);
        return false;
    }
    memset(h->sender, 0xff, (size_t)h->events * sizeof *h->sender);
    uint64_t states = sort_moves(h);

    find_origins(h);
    find_alive(h);
    continue_roles(h);
    match(h, states);
    return true;
}

void cairn_past_free(cairn_past *h)
{
    free(h->first);
    free(h->origin);
    free(h->alive);
    free(h->sender);
    free(h->slots);
    free(h->moves);
    free(h->marks);
    free(h->edges);
    free(h->causes);
    free(h->sources);
    free(h->clocks);
    memset(h, 0, sizeof *h);
}
