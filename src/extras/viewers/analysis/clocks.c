#include "extras/viewers/analysis/clocks.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- Lamport clocks */

/* A line that is followed up to an event that the frame below it needs. */
typedef struct frame {
    uint32_t line;
    uint64_t until;
    cairn_edge *awaited; /* by its next event; NULL: a message or an origin */
} frame;

typedef struct timing {
    cairn_past *h;
    uint64_t *next;  /* [line_count] the first event without a clock */
    uint32_t *place; /* [line_count] 1 + its place on the stack; 0: it is not there */
    frame *stack;    /* [line_count] */
    uint32_t depth;
} timing;

static void push(timing *t, uint32_t line, uint64_t until)
{
    t->stack[t->depth++] = (frame){.line = line, .until = until};
    t->place[line] = t->depth;
}

static void pop(timing *t)
{
    t->place[t->stack[--t->depth].line] = 0;
}

/* The frames from `first` up wait for each other. Drops the most doubtful of their edges. false:
 * messages alone make this cycle, which cairn_past_check reports. */
static bool break_cycle(timing *t, uint32_t first)
{
    frame *weakest = NULL;

    for (frame *f = &t->stack[first]; f < &t->stack[t->depth]; f++) {
        if (f->awaited != NULL && (weakest == NULL || f->awaited->kind < weakest->awaited->kind)) {
            weakest = f;
        }
    }
    if (weakest == NULL) {
        return false;
    }
    weakest->awaited->count = 0;
    while (&t->stack[t->depth - 1] != weakest) {
        pop(t);
    }
    return true;
}

/* Sets the clock of the next event of the top frame. false: the stack has changed instead. */
static inline bool time_event(timing *t, frame *top, uint64_t id)
{
    cairn_past *h = t->h;
    const cairn_trace_line *l = &h->lines[top->line];
    const cairn_trace_event *e = &l->events[id - h->first[top->line]];
    uint64_t clock = id > h->first[top->line] ? h->clocks[id - 1] : 0;

    for (cairn_causes c = cairn_causes_of(h, top->line, id); cairn_causes_next(&c);) {
        if (h->clocks[c.from] != TRACE_NOWHERE) {
            clock = h->clocks[c.from] > clock ? h->clocks[c.from] : clock;
            continue;
        }
        const uint32_t other = cairn_past_line(h, c.from);

        top->awaited = c.kind < EDGE_MESSAGE ? &h->edges[c.edge] : NULL;
        if (t->place[other] == 0) {
            push(t, other, c.from + 1);
            return false;
        }
        if (break_cycle(t, t->place[other] - 1)) {
            return false;
        }
    }
    clock += cairn_past_ticks(l, e);
    clock = e->lamport > clock ? e->lamport : clock; /* its causes may have been overwritten */
    h->clocks[id] = clock < TRACE_NOWHERE ? clock : TRACE_NOWHERE - 1;
    return true;
}

static void time_line(timing *t, uint32_t line)
{
    push(t, line, t->h->first[line + 1]);
    while (t->depth > 0) {
        frame *top = &t->stack[t->depth - 1];
        uint64_t *next = &t->next[top->line];

        if (*next >= top->until) {
            pop(t);
        } else if (time_event(t, top, *next)) {
            ++*next;
        }
    }
}

static bool find_clocks(cairn_past *h)
{
    const size_t lines = (size_t)h->line_count + 1;
    timing t = {.h = h,
                .next = malloc(lines * sizeof *t.next),
                .place = calloc(lines, sizeof *t.place),
                .stack = malloc(lines * sizeof *t.stack)};

    h->clocks = malloc(((size_t)h->events + 1) * sizeof *h->clocks);
    const bool has_memory = t.next != NULL && t.place != NULL && t.stack != NULL && h->clocks != NULL;

    if (has_memory) {
        memcpy(t.next, h->first, lines * sizeof *t.next);
        memset(h->clocks, 0xff, (size_t)h->events * sizeof *h->clocks);
        for (uint32_t line = 0; line < h->line_count; line++) {
            time_line(&t, line);
        }
    }
    free(t.next);
    free(t.place);
    free(t.stack);
    return has_memory;
}

bool cairn_past_build(cairn_past *h, const cairn_trace_line *lines, uint32_t line_count)
{
    if (cairn_past_pair(h, lines, line_count) && cairn_past_find_edges(h) && find_clocks(h)) {
        return true;
    }
    cairn_past_free(h);
    return false;
}

/* ---------------------------------------------------------------- the walk */

typedef struct walk {
    const cairn_past *h;
    size_t width;
    uint64_t *rows;  /* [line_count][width] the vector of each line's last event */
    uint32_t *uses;  /* [events] its edges to events that are not visited yet */
    uint64_t **kept; /* [events] its vector, while there are such edges */
    uint64_t *next;  /* [line_count] */
    uint32_t *heap;  /* lines with events left, by the next one */
    uint32_t heap_count;
} walk;

static bool is_earlier(const walk *w, uint32_t a, uint32_t b)
{
    const uint64_t x = w->h->clocks[w->next[a]];
    const uint64_t y = w->h->clocks[w->next[b]];

    return x != y ? x < y : a < b;
}

static void sift_down(walk *w, uint32_t at)
{
    for (uint32_t child = (2 * at) + 1; child < w->heap_count; at = child, child = (2 * at) + 1) {
        child += child + 1 < w->heap_count && is_earlier(w, w->heap[child + 1], w->heap[child]);
        const uint32_t line = w->heap[at];

        if (!is_earlier(w, w->heap[child], line)) {
            return;
        }
        w->heap[at] = w->heap[child];
        w->heap[child] = line;
    }
}

static void begin_walk(walk *w)
{
    const cairn_past *h = w->h;

    for (uint32_t line = 0; line < h->line_count; line++) {
        w->next[line] = h->first[line];
        if (h->lines[line].event_count > 0) {
            w->heap[w->heap_count++] = line;
        }
        for (uint64_t id = h->first[line]; id < h->first[line + 1]; id++) {
            for (cairn_causes c = cairn_causes_of(h, line, id); cairn_causes_next(&c);) {
                w->uses[c.from]++;
            }
        }
    }
    for (uint32_t at = w->heap_count / 2; at-- > 0;) {
        sift_down(w, at);
    }
}

/* A cause has no vector yet only in a trace that breaks the rules. */
static void merge_causes(walk *w, uint32_t line, uint64_t id, uint64_t *vector)
{
    for (cairn_causes c = cairn_causes_of(w->h, line, id); cairn_causes_next(&c);) {
        const uint64_t *other = w->kept[c.from];

        for (size_t i = 0; other != NULL && i < w->width; i++) {
            vector[i] = other[i] > vector[i] ? other[i] : vector[i];
        }
        if (--w->uses[c.from] == 0) {
            free(w->kept[c.from]);
            w->kept[c.from] = NULL;
        }
    }
}

/* false: no memory. */
static bool visit_next(walk *w, cairn_past_visitor *visit, void *context)
{
    const uint32_t line = w->heap[0];
    const uint64_t id = w->next[line]++;
    uint64_t *vector = w->rows + (line * w->width);

    merge_causes(w, line, id, vector);
    visit(context, line, id, vector);
    if (w->next[line] == w->h->first[line + 1]) {
        w->heap[0] = w->heap[--w->heap_count];
    }
    sift_down(w, 0);
    if (w->uses[id] == 0 || w->width == 0) {
        return true;
    }
    w->kept[id] = malloc(w->width * sizeof *vector);
    return w->kept[id] != NULL && memcpy(w->kept[id], vector, w->width * sizeof *vector) != NULL;
}

bool cairn_past_walk(const cairn_past *h, size_t width, cairn_past_visitor *visit, void *context)
{
    const size_t lines = (size_t)h->line_count + 1;
    walk w = {.h = h,
              .width = width,
              .rows = calloc((lines * width) + 1, sizeof *w.rows),
              .uses = calloc((size_t)h->events + 1, sizeof *w.uses),
              .kept = (uint64_t **)calloc((size_t)h->events + 1, sizeof *w.kept),
              .next = calloc(lines, sizeof *w.next),
              .heap = calloc(lines, sizeof *w.heap)};
    bool has_memory = w.rows != NULL && w.uses != NULL && w.kept != NULL && w.next != NULL && w.heap != NULL;

    if (has_memory) {
        begin_walk(&w);
    }
    while (has_memory && w.heap_count > 0) {
        has_memory = visit_next(&w, visit, context);
    }
    for (uint64_t id = 0; !has_memory && w.kept != NULL && id < h->events; id++) {
        free(w.kept[id]);
    }
    free(w.rows);
    free(w.uses);
    free((void *)w.kept);
    free(w.next);
    free(w.heap);
    return has_memory;
}

/* ---------------------------------------------------------------- vector clocks */

size_t cairn_vector_width(const cairn_past *h)
{
    return (2 * (size_t)h->count) + 1;
}

void cairn_vector_tick(const cairn_past *h, uint32_t line, uint64_t id, uint64_t *vector)
{
    const cairn_trace_line *l = &h->lines[line];
    const uint64_t i = id - h->first[line];

    vector[((size_t)l->role * h->count) + (l->role == ROLE_CLIENTS ? 0 : l->process)] +=
        cairn_past_ticks(l, &l->events[i]);
    /* The recorded vector also counts events that have been overwritten. */
    for (uint32_t k = 0; l->vectors != NULL && k < l->count; k++) {
        const uint64_t recorded = l->vectors[(i * l->count) + k];

        vector[k] = recorded > vector[k] ? recorded : vector[k];
    }
}

size_t cairn_vector_used(const cairn_past *h, const uint64_t *vector)
{
    size_t used = cairn_vector_width(h);

    while (used > h->count && vector[used - 1] == 0) {
        used--;
    }
    return used > h->count && used < cairn_vector_width(h) ? 2 * (size_t)h->count : used;
}
