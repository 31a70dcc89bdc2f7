/* Vectors that count, of each process, its writes and its receives from anybody. They go along with
 * messages, and with all else that races.h names. Lines are followed side by side: each as far as
 * what it learns next is known. */
#include "trace/analysis/races_parts.h"

#include "base/array.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- sources */

static int by_place(const void *left, const void *right)
{
    const source *a = left;
    const source *b = right;

    if (a->write != b->write) {
        return a->write ? -1 : 1;
    }
    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    return a->id < b->id ? -1 : a->id > b->id;
}

uint32_t cairn_races_key(const racing *r, uint32_t line, const cairn_trace_event *e)
{
    return r->keys[(size_t)line * r->stride + e->peer];
}

/* A barrier has no revision. Who comes to it for the third time meets those who do, too. */
static uint32_t number_of(racing *r, uint32_t line, const cairn_trace_event *e, bool comes)
{
    uint32_t *round = &r->rounds[(size_t)line * r->stride + e->peer];

    if ((e->stream & TRACE_SECOND) == 0 || e->kind == TRACE_WRITE) {
        return e->number;
    }
    *round += comes;
    return r->h->lines[line].incarnation << 20 | *round;
}

static bool is_source(const cairn_trace_event *e)
{
    return e->kind == TRACE_WRITE || e->kind == TRACE_RELEASE;
}

/* false: there are no writes, or there is no memory. */
static bool find_sources(racing *r, cairn_races *races)
{
    const cairn_past *h = r->h;
    size_t count = 0;

    for (uint32_t line = 0; line < h->line_count; line++) {
        for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
            count += is_source(&h->lines[line].events[i]);
            races->writes += h->lines[line].events[i].kind == TRACE_WRITE;
            races->reads += h->lines[line].events[i].kind == TRACE_READ;
            races->receives += (h->lines[line].any != NULL && h->lines[line].any[i] != 0) ||
                               cairn_trace_is_choice(&h->lines[line].events[i]);
        }
    }
    if (races->writes == 0 && (!r->all || races->receives == 0)) {
        return false;
    }
    r->sources = malloc((count + 1) * sizeof *r->sources);
    r->rounds = calloc((size_t)h->line_count * r->stride + 1, sizeof *r->rounds);
    r->failed = r->sources == NULL || r->rounds == NULL;
    for (uint32_t line = 0; line < h->line_count && !r->failed; line++) {
        for (uint64_t i = 0; i < h->lines[line].event_count; i++) {
            const cairn_trace_event *e = &h->lines[line].events[i];

            if (is_source(e)) {
                r->sources[r->source_count++] = (source){.id = h->first[line] + i,
                                                         .key = cairn_races_key(r, line, e),
                                                         .number = number_of(r, line, e, true),
                                                         .write = e->kind == TRACE_WRITE};
            }
        }
    }
    if (!r->failed) {
        qsort(r->sources, r->source_count, sizeof *r->sources, by_place);
        memset(r->rounds, 0, (size_t)h->line_count * r->stride * sizeof *r->rounds);
    }
    return !r->failed;
}

/* How many sources come before those of this key with a higher number. */
size_t cairn_races_after(const racing *r, bool write, uint32_t key, uint32_t number)
{
    const source last = {.id = UINT64_MAX, .key = key, .number = number, .write = write};
    size_t low = 0;
    size_t high = r->source_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_place(&r->sources[middle], &last) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The newest source of a key up to this number; NULL: there is none. */
static const source *newest(const racing *r, bool write, uint32_t key, uint32_t number)
{
    size_t after = cairn_races_after(r, write, key, number);
    const source *last = after > 0 ? &r->sources[after - 1] : NULL;

    return last != NULL && last->write == write && last->key == key ? last : NULL;
}

/* ---------------------------------------------------------------- what a process knows */

static uint32_t *row(const racing *r, uint32_t process)
{
    return r->counts + (size_t)process * r->count;
}

/* This event has left what its process knows. */
static void keep(racing *r, uint32_t process, uint64_t id)
{
    if (r->newest[process] != NOBODY) {
        r->copy[id] = r->newest[process];
        return;
    }
    if (r->kept == NULL || r->kept_count == r->kept_room) {
        size_t room = r->kept_room * 2 + 1024;

        if (room >= NOBODY || !CAIRN_RESIZE(r->kept, room * r->count)) {
            r->failed = true;
            return;
        }
        r->kept_room = room;
    }
    memcpy(r->kept + r->kept_count * r->count, row(r, process), r->count * sizeof *r->kept);
    r->newest[process] = (uint32_t)r->kept_count++;
    r->copy[id] = r->newest[process];
}

static void learn(racing *r, uint32_t process, uint64_t from)
{
    uint32_t *mine = row(r, process);

    if (r->copy[from] == NOBODY || r->kept == NULL) {
        return;
    }
    const uint32_t *theirs = r->kept + (size_t)r->copy[from] * r->count;
    for (uint32_t i = 0; i < r->count; i++) {
        if (theirs[i] > mine[i]) {
            mine[i] = theirs[i];
            r->newest[process] = NOBODY;
        }
    }
}

static void count_one(racing *r, uint32_t process, uint64_t id)
{
    r->own[id] = ++row(r, process)[process];
    r->newest[process] = NOBODY;
}

bool cairn_races_knows(const racing *r, uint64_t id, uint32_t who, uint64_t of)
{
    return r->copy[id] != NOBODY && r->kept[(size_t)r->copy[id] * r->count + who] >= r->own[of];
}

/* ---------------------------------------------------------------- the events of a line */

/* Whatever is of an older incarnation is known to all. */
static bool is_over(const racing *r, uint32_t incarnation, uint64_t id)
{
    uint32_t line = cairn_past_line(r->h, id);

    return r->h->lines[line].incarnation < incarnation || r->at[line] > id;
}

/* All sources with the number of the last one: those who came to a barrier are several. */
static bool learn_from(racing *r, const cairn_trace_line *l, uint32_t who, const source *last, bool anyway)
{
    const source *first = last;

    while (first != NULL && first > r->sources && first[-1].write == last->write && first[-1].key == last->key &&
           first[-1].number == last->number) {
        first--;
    }
    for (const source *s = first; s != NULL && s <= last && !anyway; s++) {
        if (!is_over(r, l->incarnation, s->id)) {
            return false;
        }
    }
    for (const source *s = first; s != NULL && s <= last; s++) {
        learn(r, who, s->id);
    }
    return true;
}

/* false: what it learns is not known yet. anyway: go on without. */
static bool step(racing *r, uint32_t line, bool anyway)
{
    const cairn_past *h = r->h;
    const cairn_trace_line *l = &h->lines[line];
    uint64_t id = r->at[line];
    uint64_t i = id - h->first[line];
    const cairn_trace_event *e = &l->events[i];
    const uint32_t who = cairn_races_who(r, line, e);
    const source *from = NULL;

    switch ((cairn_trace_kind)e->kind) {
    case TRACE_SEND:
        keep(r, l->process, id);
        break;
    case TRACE_RECEIVE:
        if (h->sender[id] != TRACE_NOWHERE) {
            if (!anyway && !is_over(r, l->incarnation, h->sender[id])) {
                return false;
            }
            learn(r, l->process, h->sender[id]);
        }
        if (r->all && l->any != NULL && l->any[i] != 0) {
            count_one(r, l->process, id);
        }
        break;
    case TRACE_MATCH:
        if (r->all && cairn_trace_is_choice(e)) {
            count_one(r, l->process, id);
        }
        break;
    case TRACE_READ:
    case TRACE_WRITE:
        if (e->kind == TRACE_READ || (e->stream & TRACE_SECOND) != 0) {
            from = newest(r, true, cairn_races_key(r, line, e), e->kind == TRACE_READ ? e->number : e->number - 1);
        }
        if (!learn_from(r, l, who, from, anyway)) {
            return false;
        }
        if (e->kind == TRACE_WRITE || r->all) {
            count_one(r, who, id);
        }
        if (e->kind == TRACE_WRITE) {
            keep(r, who, id);
        }
        break;
    case TRACE_ACQUIRE:
        from = newest(r, false, cairn_races_key(r, line, e), number_of(r, line, e, false));
        if (!learn_from(r, l, who, from, anyway)) {
            return false;
        }
        break;
    case TRACE_RELEASE:
        (void)number_of(r, line, e, true);
        keep(r, who, id);
        break;
    default:
        break;
    }
    r->at[line]++;
    return true;
}

/* All lines of an incarnation, side by side. If a trace is such that nobody can go on, somebody
 * does. */
static void follow(racing *r, uint32_t incarnation)
{
    const cairn_past *h = r->h;
    bool anyway = false;
    bool left = true;

    while (left && !r->failed) {
        bool moved = false;

        left = false;
        for (uint32_t line = 0; line < h->line_count && !r->failed; line++) {
            while (h->lines[line].incarnation == incarnation && r->at[line] < h->first[line + 1] && !r->failed) {
                if (!step(r, line, anyway)) {
                    left = true;
                    break;
                }
                moved = true;
                anyway = false;
            }
        }
        anyway = !moved;
    }
}

/* A recovery: nobody goes on before all have gone back. */
static void meet(racing *r)
{
    for (uint32_t i = 1; i < r->count; i++) {
        for (uint32_t j = 0; j < r->count; j++) {
            row(r, 0)[j] = row(r, i)[j] > row(r, 0)[j] ? row(r, i)[j] : row(r, 0)[j];
        }
    }
    for (uint32_t i = 0; i < r->count; i++) {
        memmove(row(r, i), row(r, 0), r->count * sizeof *r->counts);
        r->newest[i] = NOBODY;
    }
}

/* ---------------------------------------------------------------- all of it */

static bool make(racing *r)
{
    const cairn_past *h = r->h;
    size_t events = (size_t)h->events + 1;

    r->count = h->count + 1;
    r->at = calloc((size_t)h->line_count + 1, sizeof *r->at);
    r->counts = calloc((size_t)r->count * r->count + 1, sizeof *r->counts);
    r->newest = malloc(((size_t)r->count + 1) * sizeof *r->newest);
    r->copy = malloc(events * sizeof *r->copy);
    r->own = calloc(events, sizeof *r->own);
    if (r->at == NULL || r->counts == NULL || r->newest == NULL || r->copy == NULL || r->own == NULL) {
        return false;
    }
    memcpy(r->at, h->first, h->line_count * sizeof *r->at);
    memset(r->newest, 0xff, r->count * sizeof *r->newest);
    memset(r->copy, 0xff, events * sizeof *r->copy);
    return true;
}

static void look(racing *r, cairn_races *races, cairn_race_told *tell, void *context)
{
    const cairn_past *h = r->h;
    uint64_t *next = malloc(((size_t)r->count + 1) * sizeof *next);
    bool *checked = malloc((size_t)r->stride + 1);
    uint32_t last = 0;

    for (uint32_t line = 0; line < h->line_count; line++) {
        last = h->lines[line].incarnation > last ? h->lines[line].incarnation : last;
    }
    for (uint32_t incarnation = 0; incarnation <= last; incarnation++) {
        follow(r, incarnation);
        meet(r);
    }
    r->failed = r->failed || next == NULL || checked == NULL;
    if (!r->failed) {
        cairn_races_judge_writes(r, races, tell, context);
    }
    for (uint32_t line = 0; line < h->line_count && r->all && !r->failed; line++) {
        cairn_races_judge_receives(r, line, next, races, tell, context);
        r->failed = !cairn_races_judge_matches(r, line, races, tell, context);
        cairn_races_judge_reads(r, line, checked, races, tell, context);
    }
    free(checked);
    free(next);
}

bool cairn_past_races(const cairn_past *h, const uint32_t *keys, uint32_t stride, bool all, cairn_races *races,
                      cairn_race_told *tell, void *context)
{
    racing r = {.h = h, .keys = keys, .stride = stride, .all = all};

    memset(races, 0, sizeof *races);
    if (find_sources(&r, races)) {
        r.failed = !make(&r);
        if (!r.failed) {
            look(&r, races, tell, context);
        }
    }
    free(r.at);
    free(r.counts);
    free(r.kept);
    free(r.newest);
    free(r.copy);
    free(r.own);
    free(r.sources);
    free(r.rounds);
    return !r.failed;
}
