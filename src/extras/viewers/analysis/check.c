/* The rules, one function each. */
#include "extras/viewers/analysis/check.h"
#include "extras/viewers/analysis/slots.h"

#include <stdlib.h>
#include <string.h>

#define STREAMS 2

typedef struct checking {
    const cairn_past *h;
    cairn_check *check;
    cairn_violation_told *tell;
    void *context;
    uint64_t first;   /* event of this line */
    uint64_t begins;  /* the event of this line from which on it has its clocks */
    uint32_t *peers;  /* [count] the line of each process in the same incarnation, or UINT32_MAX */
    uint64_t *last;   /* [count * STREAMS] of this line: the number that was received last, or TRACE_NOWHERE */
    uint64_t *vector; /* [count] what the vector should be */
    cairn_slots slots;
    bool no_memory;
} checking;

static void tell(checking *c, const cairn_violation *v)
{
    c->check->violations++;
    c->tell(c->context, v);
}

/* ---------------------------------------------------------------- messages */

static void check_fifo(checking *c, uint32_t line, uint64_t id, const cairn_trace_event *e)
{
    uint64_t *last = &c->last[(size_t)e->peer * STREAMS + e->stream];

    if (*last != TRACE_NOWHERE && (uint32_t)(*last + 1) != e->number) {
        tell(c, &(cairn_violation){.rule = RULE_FIFO,
                                   .at = id,
                                   .with = TRACE_NOWHERE,
                                   .from = e->peer,
                                   .to = c->h->lines[line].process,
                                   .number = e->number,
                                   .due = (uint32_t)(*last + 1)});
    }
    *last = e->number;
}

/* Its send is not there. That is a fault only if nothing of the sender's line is missing. */
static void check_sent(checking *c, uint32_t line, uint64_t id, const cairn_trace_event *e)
{
    const cairn_trace_line *l = &c->h->lines[line];
    uint32_t from = cairn_past_find(c->h, e->peer, l->incarnation);
    uint64_t sent = from == UINT32_MAX || c->h->lines[from].cut_off
                        ? TRACE_NOWHERE
                        : cairn_past_last(c->h, from, TRACE_NOWHERE, TRACE_SEND, l->process, e->stream);

    if (sent != TRACE_NOWHERE && (int32_t)(e->number - (uint32_t)sent) > 0) {
        tell(c, &(cairn_violation){.rule = RULE_SENT,
                                   .at = id,
                                   .with = TRACE_NOWHERE,
                                   .from = e->peer,
                                   .to = l->process,
                                   .number = e->number});
    }
}

/* ---------------------------------------------------------------- clocks */

static inline void compare_clocks(checking *c, uint64_t before, uint64_t clock, uint64_t id, const cairn_trace_event *e)
{
    c->check->clocks++;
    if (cairn_trace_moves_clock(e) ? clock >= e->lamport : clock > e->lamport) {
        tell(c, &(cairn_violation){.rule = RULE_CLOCK, .at = id, .with = before});
    }
}

/* The clock of a send, which is in the sender's line of the same incarnation as a rule. */
static inline uint64_t clock_of_send(const checking *c, uint64_t send, uint32_t peer)
{
    const cairn_past *h = c->h;
    uint32_t from = c->peers[peer];

    return from != UINT32_MAX && send >= h->first[from] && send < h->first[from + 1]
               ? h->lines[from].events[send - h->first[from]].lamport
               : cairn_past_event(h, send)->lamport;
}

static const uint64_t *vector_of(const cairn_past *h, uint64_t id)
{
    uint32_t line = cairn_past_line(h, id);
    const cairn_trace_line *l = &h->lines[line];

    return l->vectors == NULL ? NULL : l->vectors + (id - h->first[line]) * l->count;
}

/* A new launch begins with empty clocks. The state that it goes on from brings them. */
static uint64_t begins_at(const cairn_past *h, uint32_t line)
{
    const cairn_trace_line *l = &h->lines[line];
    uint64_t i = 0;

    while (l->snapshot != 0 && i < l->event_count && l->events[i].kind != TRACE_RECOVERY) {
        i++;
    }
    return h->first[line] + (i < l->event_count ? i : 0);
}

/* The event whose clocks this one has to go on from. */
static inline uint64_t previous_of(const checking *c, uint32_t line, uint64_t id)
{
    return id == c->begins ? c->h->origin[line] : id > c->first ? id - 1 : TRACE_NOWHERE;
}

/* What the vector should be, before the event itself is counted; false: what came before is not in
 * the trace. */
static bool expect_vector(checking *c, uint32_t line, uint64_t previous)
{
    const cairn_trace_line *l = &c->h->lines[line];
    const uint64_t *before = previous == TRACE_NOWHERE ? NULL : vector_of(c->h, previous);

    if (before != NULL) {
        memcpy(c->vector, before, l->count * sizeof *before);
        return true;
    }
    memset(c->vector, 0, l->count * sizeof *c->vector);
    return previous == TRACE_NOWHERE && l->dropped == 0 && l->snapshot == 0;
}

static void check_vector(checking *c, uint32_t line, uint64_t id, const cairn_trace_event *e, uint64_t previous)
{
    const cairn_trace_line *l = &c->h->lines[line];
    const uint64_t *vector = vector_of(c->h, id);
    uint64_t send = e->kind == TRACE_RECEIVE ? c->h->sender[id] : TRACE_NOWHERE;
    const uint64_t *sent = send == TRACE_NOWHERE ? NULL : vector_of(c->h, send);

    if (!expect_vector(c, line, previous) || (e->kind == TRACE_RECEIVE && sent == NULL)) {
        return;
    }
    for (uint32_t i = 0; sent != NULL && i < l->count; i++) {
        c->vector[i] = sent[i] > c->vector[i] ? sent[i] : c->vector[i];
    }
    c->vector[l->process] += cairn_trace_moves_clock(e);
    c->check->vectors++;
    if (memcmp(c->vector, vector, l->count * sizeof *vector) != 0) {
        tell(c, &(cairn_violation){.rule = RULE_VECTOR, .at = id, .with = send != TRACE_NOWHERE ? send : previous});
    }
}

/* ---------------------------------------------------------------- consensus */

/* All processes have the same value in a slot. The event behind it has the value. */
static void check_slot(checking *c, uint32_t line, uint64_t id, const cairn_trace_event *e)
{
    const cairn_slot *first;

    if (id + 1 == c->h->first[line + 1] || e[1].kind != TRACE_VALUE) {
        return; /* it was killed right then */
    }
    if (!cairn_slots_say(&c->slots, e->number, e[1].number, id, &first)) {
        c->no_memory = true;
    } else if (first->value != e[1].number) {
        tell(c, &(cairn_violation){.rule = RULE_SLOT, .at = id, .with = first->id, .number = e->number});
    }
}

static void check_slots(checking *c, uint32_t line)
{
    const cairn_trace_line *l = &c->h->lines[line];

    for (uint64_t i = 0; i < l->event_count; i++) {
        if (l->events[i].kind == TRACE_CHOSEN) {
            check_slot(c, line, c->h->first[line] + i, &l->events[i]);
        }
    }
}

/* ---------------------------------------------------------------- a line */

/* What the line has received so far of each channel: that is in the state that it goes on from. */
static void begin_channels(checking *c, uint32_t line)
{
    const cairn_past *h = c->h;

    for (uint32_t i = 0; i < h->count * STREAMS; i++) {
        c->last[i] = cairn_past_last(h, line, h->first[line], TRACE_RECEIVE, i / STREAMS, i % STREAMS);
    }
}

static inline void check_event(checking *c, uint32_t line, uint64_t id, const cairn_trace_event *e)
{
    const cairn_past *h = c->h;
    uint64_t previous = previous_of(c, line, id);

    if (previous != TRACE_NOWHERE) {
        uint64_t clock = id != c->begins ? e[-1].lamport : cairn_past_event(h, previous)->lamport;

        compare_clocks(c, previous, clock, id, e);
    }
    if (h->lines[line].vectors != NULL) {
        check_vector(c, line, id, e, previous);
    }
    if (e->peer >= h->count || e->stream >= STREAMS) {
        return;
    }
    if (e->kind == TRACE_CHOSEN) { /* before version 3 the consensus has no lines of its own */
        check_slot(c, line, id, e);
    }
    c->check->unreceived += e->kind == TRACE_UNRECEIVED && id < h->alive[line];
    if (e->kind == TRACE_SEND && h->sender[id] == TRACE_NOWHERE && id < h->alive[line]) {
        c->check->open++;
    }
    if (e->kind == TRACE_RECEIVE) {
        check_fifo(c, line, id, e);
        if (h->sender[id] == TRACE_NOWHERE) {
            check_sent(c, line, id, e);
        } else {
            c->check->messages++;
            compare_clocks(c, h->sender[id], clock_of_send(c, h->sender[id], e->peer), id, e);
        }
    }
}

static void check_line(checking *c, uint32_t line)
{
    const cairn_past *h = c->h;

    c->first = h->first[line];
    c->begins = begins_at(h, line);
    memset(c->last, 0, (size_t)h->count * STREAMS * sizeof *c->last); /* of a new launch */
    for (uint32_t i = 0; i < h->count; i++) {
        c->peers[i] = cairn_past_find(h, i, h->lines[line].incarnation);
    }
    for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
        if (c->first + i == c->begins) {
            begin_channels(c, line);
        }
        check_event(c, line, c->first + i, &h->lines[line].events[i]);
    }
}

/* ---------------------------------------------------------------- snapshots */

/* The messages from one process to another that cross a cut are (received, sent]. The channel state
 * that was recorded has the same, in the same order. */
typedef struct crossing {
    uint64_t snapshot, from_record, to_record;
    uint32_t from, to; /* lines */
    uint32_t stream;
} crossing;

static void say_channel(checking *c, const crossing *x, uint64_t at, uint32_t number, bool missing)
{
    tell(c, &(cairn_violation){.rule = RULE_CHANNEL,
                               .at = at,
                               .with = x->from_record,
                               .snapshot = x->snapshot,
                               .from = c->h->lines[x->from].process,
                               .to = c->h->lines[x->to].process,
                               .number = number,
                               .missing = missing});
}

static void check_channel(checking *c, const crossing *x, uint32_t received, uint32_t sent)
{
    const cairn_past *h = c->h;
    const cairn_trace_line *to = &h->lines[x->to];
    uint32_t due = received + 1;
    /* It was killed before it heard of the commit: the rest of the channel's state may not be in
     * the trace. */
    bool whole = !to->cut_off || cairn_past_mark(h, x->to, TRACE_COMMIT, x->snapshot) != TRACE_NOWHERE;

    for (uint64_t i = x->to_record - h->first[x->to] + 1; i < to->event_count && to->events[i].kind != TRACE_RECORD;
         i++) {
        const cairn_trace_event *e = &to->events[i];

        if (e->kind != TRACE_STATE || e->peer != h->lines[x->from].process || e->stream != x->stream) {
            continue;
        }
        if ((int32_t)(e->number - due) < 0 || (int32_t)(e->number - sent) > 0) {
            say_channel(c, x, h->first[x->to] + i, e->number, false);
            continue;
        }
        for (; due != e->number; due++) {
            say_channel(c, x, x->to_record, due, true);
        }
        due++;
    }
    for (; whole && (int32_t)(sent - due) >= 0; due++) {
        say_channel(c, x, x->to_record, due, true);
    }
    c->check->crossing += sent - received;
}

static void check_crossing(checking *c, const crossing *x)
{
    const cairn_past *h = c->h;
    uint64_t sent = cairn_past_last(h, x->from, x->from_record, TRACE_SEND, h->lines[x->to].process, x->stream);
    uint64_t received = cairn_past_last(h, x->to, x->to_record, TRACE_RECEIVE, h->lines[x->from].process, x->stream);

    if (sent == TRACE_NOWHERE || received == TRACE_NOWHERE) {
        return;
    }
    if ((int32_t)((uint32_t)received - (uint32_t)sent) <= 0) {
        check_channel(c, x, (uint32_t)received, (uint32_t)sent);
        return;
    }
    /* The first message that came too early. */
    for (uint64_t id = h->first[x->to]; id < x->to_record; id++) {
        const cairn_trace_event *e = cairn_past_event(h, id);

        if (e->kind == TRACE_RECEIVE && e->peer == h->lines[x->from].process && e->stream == x->stream &&
            (int32_t)(e->number - (uint32_t)sent) > 0) {
            tell(c, &(cairn_violation){.rule = RULE_CUT,
                                       .at = id,
                                       .with = h->sender[id],
                                       .snapshot = x->snapshot,
                                       .from = e->peer,
                                       .to = h->lines[x->to].process,
                                       .number = e->number});
            return;
        }
    }
}

/* `records` and `lines` have room for one entry a process. */
static void check_snapshot(checking *c, uint64_t record, uint64_t *records, uint32_t *lines)
{
    const cairn_past *h = c->h;
    uint32_t first = cairn_past_line(h, record);
    uint32_t count = h->lines[first].count;
    uint64_t snapshot = cairn_past_event(h, record)->number;
    bool committed = false;

    for (uint32_t i = 0; i < count; i++) {
        lines[i] = cairn_past_find(h, i, h->lines[first].incarnation);
        records[i] = lines[i] == UINT32_MAX ? TRACE_NOWHERE : cairn_past_mark(h, lines[i], TRACE_RECORD, snapshot);
        if (records[i] == TRACE_NOWHERE) {
            return;
        }
        committed = committed || cairn_past_mark(h, lines[i], TRACE_COMMIT, snapshot) != TRACE_NOWHERE;
    }
    if (!committed) {
        return; /* it was given up, perhaps before its channels were complete */
    }
    c->check->snapshots++;
    for (uint32_t i = 0; i < count * count * STREAMS; i++) {
        uint32_t from = i / STREAMS / count;
        uint32_t to = i / STREAMS % count;

        check_crossing(c, &(crossing){.snapshot = snapshot,
                                      .from_record = records[from],
                                      .to_record = records[to],
                                      .from = lines[from],
                                      .to = lines[to],
                                      .stream = i % STREAMS});
    }
}

bool cairn_past_check(const cairn_past *h, cairn_check *check, cairn_violation_told *told, void *context)
{
    checking c = {.h = h, .check = check, .tell = told, .context = context};
    uint64_t *records = malloc(((size_t)h->count + 1) * sizeof *records);
    uint32_t *lines = malloc(((size_t)h->count + 1) * sizeof *lines);

    c.last = malloc(((size_t)h->count * STREAMS + 1) * sizeof *c.last);
    c.vector = malloc(((size_t)h->count + 1) * sizeof *c.vector);
    c.peers = malloc(((size_t)h->count + 1) * sizeof *c.peers);
    memset(check, 0, sizeof *check);
    bool good = records != NULL && lines != NULL && c.last != NULL && c.vector != NULL && c.peers != NULL;
    for (uint32_t line = 0; good && line < h->programs; line++) {
        check_line(&c, line);
    }
    for (uint32_t line = h->programs; good && line < h->line_count; line++) {
        check_slots(&c, line);
    }
    /* A snapshot is known by its first process's record. */
    for (uint64_t i = 0; good && i < h->mark_count; i++) {
        uint32_t line = cairn_past_line(h, h->marks[i]);

        if (h->lines[line].process == 0 && cairn_past_event(h, h->marks[i])->kind == TRACE_RECORD) {
            check_snapshot(&c, h->marks[i], records, lines);
        }
    }
    check->slots = c.slots.count;
    good = good && !c.no_memory;
    cairn_slots_free(&c.slots);
    free(records);
    free(lines);
    free(c.last);
    free(c.vector);
    free(c.peers);
    return good;
}
