#include "extras/viewers/analysis/edges.h"

#include "foundation/base/array.h"

#include <stdlib.h>

#define ROUND_BITS 20 /* of a barrier's number; the incarnation is above them */

/* An event of the consensus, with what the other end of its edge has too. */
typedef struct paxos_end {
    uint64_t key;
    uint64_t id;
    bool is_target;
    uint32_t number;
} paxos_end;

typedef struct finder {
    cairn_past *h;
    size_t edge_capacity, cause_count, cause_capacity, source_capacity;
    paxos_end *ends;
    size_t end_count, end_capacity;
    bool has_failed;
} finder;

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

const char *cairn_edge_name(cairn_edge_kind kind)
{
    static const char *const names[EDGE_KINDS] = {"stored value", "client request", "lock",
                                                  "barrier",      "chosen slot",    "Paxos message",
                                                  "local step",   "message",        "recovery"};

    return names[kind];
}

/* ---------------------------------------------------------------- storing and finding edges */

static void add_cause(finder *f, uint64_t from)
{
    if (!CAIRN_RESERVE(f->h->causes, f->cause_capacity, f->cause_count + 1)) {
        f->has_failed = true;
        return;
    }
    f->h->causes[f->cause_count++] = from;
}

static void add_edge(finder *f, cairn_edge edge)
{
    if (!CAIRN_RESERVE(f->h->edges, f->edge_capacity, f->h->edge_count + 1)) {
        f->has_failed = true;
        return;
    }
    f->h->edges[f->h->edge_count++] = edge;
}

static uint32_t incarnation_of(const cairn_past *h, uint64_t id)
{
    return h->lines[cairn_past_line(h, id)].incarnation;
}

/* If a kill has cost the true cause, a later repetition of it must not take its place. */
static void connect(finder *f, uint64_t from, uint64_t to, cairn_edge_kind kind)
{
    if (incarnation_of(f->h, from) <= incarnation_of(f->h, to)) {
        add_edge(f, (cairn_edge){.to = to, .first = f->cause_count, .count = 1, .kind = kind});
        add_cause(f, from);
    }
}

static int compare_edges(const void *left, const void *right)
{
    const cairn_edge *a = left;
    const cairn_edge *b = right;

    return a->to != b->to ? compare(a->to, b->to) : compare(a->kind, b->kind);
}

size_t cairn_past_first_edge(const cairn_past *h, uint64_t id)
{
    size_t low = 0;
    size_t high = h->edge_count;

    while (low < high) {
        const size_t middle = low + ((high - low) / 2);

        if (h->edges[middle].to < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The line itself orders its events, so edges within it are left out. */
bool cairn_causes_next_stored(cairn_causes *c)
{
    const cairn_past *h = c->h;

    for (; c->edge < h->edge_count && h->edges[c->edge].to == c->id; c->edge++, c->taken = 0) {
        const cairn_edge *edge = &h->edges[c->edge];

        while (c->taken < edge->count) {
            c->from = h->causes[edge->first + c->taken++];
            c->kind = edge->kind;
            if (c->from < h->first[c->line] || c->from >= h->first[c->line + 1]) {
                return true;
            }
        }
    }
    return false;
}

/* ---------------------------------------------------------------- the store */

uint32_t cairn_past_key(const cairn_past *h, uint32_t line, const cairn_trace_event *e)
{
    return h->lines[line].keys != NULL ? h->lines[line].keys[e->peer] : e->peer;
}

static bool is_barrier(const cairn_trace_event *e)
{
    return (e->kind == TRACE_ACQUIRE || e->kind == TRACE_RELEASE) && (e->stream & TRACE_SECOND) != 0;
}

/* A barrier has no revision: the n-th arrivals of all ranks meet. rounds: [TRACE_LABELS] of the line. */
static uint32_t number_of(const cairn_trace_line *l, const cairn_trace_event *e, uint32_t *rounds)
{
    if (!is_barrier(e)) {
        return e->number;
    }
    rounds[e->peer] += e->kind == TRACE_RELEASE;
    return l->incarnation << ROUND_BITS | rounds[e->peer];
}

static int compare_sources(const void *left, const void *right)
{
    const cairn_source *a = left;
    const cairn_source *b = right;

    if (a->write != b->write) {
        return a->write ? -1 : 1;
    }
    if (a->key != b->key) {
        return compare(a->key, b->key);
    }
    return a->number != b->number ? compare(a->number, b->number) : compare(a->id, b->id);
}

/* How many sources are not above this one. */
static size_t count_sources(const cairn_past *h, const cairn_source *last)
{
    size_t low = 0;
    size_t high = h->source_count;

    while (low < high) {
        const size_t middle = low + ((high - low) / 2);

        if (compare_sources(&h->sources[middle], last) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const cairn_source *cairn_past_next_write(const cairn_past *h, uint32_t key, uint32_t revision)
{
    const size_t at = count_sources(h, &(cairn_source){UINT64_MAX, key, revision, true});

    return at < h->source_count && h->sources[at].write && h->sources[at].key == key ? &h->sources[at] : NULL;
}

static void collect_sources(finder *f, uint32_t line)
{
    cairn_past *h = f->h;
    const cairn_trace_line *l = &h->lines[line];
    uint32_t rounds[TRACE_LABELS] = {0};

    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];

        if (e->kind != TRACE_WRITE && e->kind != TRACE_RELEASE) {
            continue;
        }
        if (!CAIRN_RESERVE(h->sources, f->source_capacity, h->source_count + 1)) {
            f->has_failed = true;
            return;
        }
        h->sources[h->source_count++] = (cairn_source){.id = h->first[line] + i,
                                                       .key = cairn_past_key(h, line, e),
                                                       .number = number_of(l, e, rounds),
                                                       .write = e->kind == TRACE_WRITE};
    }
}

/* From the newest sources of a key up to wanted.number, which at a barrier are several. They have
 * the same places in `causes` as in `sources`. */
static void follow_sources(finder *f, uint64_t to, cairn_source wanted, cairn_edge_kind kind)
{
    const cairn_past *h = f->h;
    const size_t end = count_sources(h, &wanted);
    size_t first = end;

    while (first > 0 && h->sources[first - 1].write == wanted.write && h->sources[first - 1].key == wanted.key &&
           h->sources[first - 1].number == h->sources[end - 1].number) {
        first--;
    }
    if (first < end) {
        add_edge(f, (cairn_edge){.to = to, .first = first, .count = (uint32_t)(end - first), .kind = kind});
    }
}

static void connect_accesses(finder *f, uint32_t line, bool knows_rounds)
{
    const cairn_trace_line *l = &f->h->lines[line];
    uint32_t rounds[TRACE_LABELS] = {0};

    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];
        const uint64_t id = f->h->first[line] + i;

        if (!cairn_trace_is_access(e)) {
            continue;
        }
        cairn_source wanted = {
            .id = UINT64_MAX, .key = cairn_past_key(f->h, line, e), .number = number_of(l, e, rounds)};

        if (e->kind == TRACE_READ || (e->kind == TRACE_WRITE && (e->stream & TRACE_SECOND) != 0)) {
            wanted.write = true;
            wanted.number -= e->kind == TRACE_WRITE;
            follow_sources(f, id, wanted, EDGE_VALUE);
        } else if (e->kind == TRACE_ACQUIRE && (knows_rounds || !is_barrier(e))) {
            follow_sources(f, id, wanted, is_barrier(e) ? EDGE_BARRIER : EDGE_LOCK);
        }
    }
}

static void connect_store(finder *f)
{
    cairn_past *h = f->h;
    bool knows_rounds = true;

    for (uint32_t line = 0; line < h->line_count; line++) {
        knows_rounds = knows_rounds && h->lines[line].dropped == 0;
        collect_sources(f, line);
    }
    if (h->source_count == 0) {
        return;
    }
    qsort(h->sources, h->source_count, sizeof *h->sources, compare_sources);
    for (size_t i = 0; i < h->source_count; i++) {
        add_cause(f, h->sources[i].id);
    }
    for (uint32_t line = 0; line < h->line_count; line++) {
        connect_accesses(f, line, knows_rounds);
    }
}

/* A client may use any rank. So the lines of clients are merged by time. */
static void connect_clients(finder *f)
{
    const cairn_past *h = f->h;
    uint32_t first = h->line_count;
    uint64_t last = TRACE_NOWHERE;

    while (first > 0 && h->lines[first - 1].role == ROLE_CLIENTS) {
        first--;
    }
    uint64_t *done = calloc((size_t)h->line_count + 1, sizeof *done);

    f->has_failed = f->has_failed || done == NULL;
    for (uint64_t left = h->events - h->first[first]; left > 0 && done != NULL; left--) {
        uint32_t next = first;
        uint64_t time = UINT64_MAX;

        for (uint32_t line = first; line < h->line_count; line++) {
            if (done[line] < h->lines[line].event_count && h->lines[line].events[done[line]].time <= time) {
                time = h->lines[line].events[done[line]].time;
                next = line;
            }
        }
        const uint64_t id = h->first[next] + done[next]++;

        if (last != TRACE_NOWHERE && cairn_past_line(h, last) != next) {
            connect(f, last, id, EDGE_CLIENT);
        }
        last = id;
    }
    free(done);
}

/* ---------------------------------------------------------------- the consensus */

#define KEY_CHOSEN 4U /* above the phases */

static uint64_t key_of(uint32_t what, uint32_t from, uint32_t to)
{
    return (uint64_t)what << 32 | from << 16 | to;
}

static void add_end(finder *f, uint64_t key, uint32_t number, uint64_t id, bool is_target)
{
    if (!CAIRN_RESERVE(f->ends, f->end_capacity, f->end_count + 1)) {
        f->has_failed = true;
        return;
    }
    f->ends[f->end_count++] = (paxos_end){.key = key, .number = number, .id = id, .is_target = is_target};
}

static void collect_ends(finder *f, uint32_t line)
{
    const cairn_past *h = f->h;
    const cairn_trace_line *l = &h->lines[line];
    const uint32_t program = cairn_past_find(h, l->process, l->incarnation);

    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];
        const uint64_t id = h->first[line] + i;

        if (program != UINT32_MAX && l->after != NULL && l->after[i] > (i > 0 ? l->after[i - 1] : 0)) {
            connect(f, h->first[program] + l->after[i] - 1, id, EDGE_RANK);
        }
        if (e->kind == TRACE_PAXOS_SEND) {
            add_end(f, key_of(e->stream, l->process, e->peer), e->number, id, false);
        } else if (e->kind == TRACE_PAXOS_RECEIVE) {
            add_end(f, key_of(e->stream, e->peer, l->process), e->number, id, true);
        } else if (e->kind == TRACE_CHOSEN) {
            add_end(f, key_of(KEY_CHOSEN, l->process, 0), e->number, id, false);
            if (e->stream == 1) {
                add_end(f, key_of(KEY_CHOSEN, e->peer, 0), e->number, id, true);
            }
        }
    }
}

static int compare_ends(const void *left, const void *right)
{
    const paxos_end *a = left;
    const paxos_end *b = right;

    if (a->key != b->key) {
        return compare(a->key, b->key);
    }
    if (a->number != b->number) {
        return compare(a->number, b->number);
    }
    return a->is_target != b->is_target ? compare(a->is_target, b->is_target) : compare(a->id, b->id);
}

/* Paxos repeats messages and may lose them. Of equal ones the n-th receive is paired with the n-th
 * send, which is the true one or comes before it. All that learn a slot follow the first source. */
static void connect_ends(finder *f)
{
    size_t source = 0;

    if (f->end_count > 0) {
        qsort(f->ends, f->end_count, sizeof *f->ends, compare_ends);
    }
    for (size_t i = 0; i < f->end_count; i++) {
        const paxos_end *end = &f->ends[i];
        const bool is_chosen = end->key >> 32 == KEY_CHOSEN;

        if (end->key != f->ends[source].key || end->number != f->ends[source].number) {
            source = i;
        }
        if (end->is_target && !f->ends[source].is_target) {
            connect(f, f->ends[source].id, end->id, is_chosen ? EDGE_CHOSEN : EDGE_PAXOS);
            source += !is_chosen;
        }
    }
}

bool cairn_past_find_edges(cairn_past *h)
{
    finder f = {.h = h};

    connect_store(&f); /* first, for the places of its causes */
    connect_clients(&f);
    for (uint32_t line = h->programs; line < h->line_count && h->lines[line].role == ROLE_CONSENSUS; line++) {
        collect_ends(&f, line);
    }
    connect_ends(&f);
    free(f.ends);
    if (h->edge_count > 0) {
        qsort(h->edges, h->edge_count, sizeof *h->edges, compare_edges);
    }
    return !f.has_failed;
}
