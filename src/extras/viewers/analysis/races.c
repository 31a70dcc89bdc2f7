#include "extras/viewers/analysis/races_parts.h"

#include "foundation/base/array.h"

#include <stdlib.h>
#include <string.h>

static bool is_wildcard(const cairn_trace_line *l, uint64_t i)
{
    return (l->any != NULL && l->any[i] != 0) || cairn_trace_is_choice(&l->events[i]);
}

/* ---------------------------------------------------------------- vectors */

static void keep_vector(race_search *r, uint32_t line, uint64_t id, const uint64_t *vector)
{
    const size_t bytes = r->width * sizeof *vector;

    if (r->newest[line] == 0 || memcmp(r->vectors + ((r->newest[line] - 1) * r->width), vector, bytes) != 0) {
        if (r->vector_count == UINT32_MAX ||
            !CAIRN_RESERVE(r->vectors, r->vector_capacity, (r->vector_count + 1) * r->width)) {
            r->has_failed = true;
            return;
        }
        memcpy(r->vectors + (r->vector_count * r->width), vector, bytes);
        r->newest[line] = (uint32_t)++r->vector_count;
    }
    r->vector_of[id] = r->newest[line] - 1;
}

static void visit(void *context, uint32_t line, uint64_t id, uint64_t *vector)
{
    race_search *r = context;
    const cairn_trace_line *l = &r->h->lines[line];
    const uint64_t i = id - r->h->first[line];
    const uint8_t kind = l->events[i].kind;

    if (kind == TRACE_WRITE || (r->all && (kind == TRACE_READ || is_wildcard(l, i)))) {
        vector[race_entry(r, line)] = id + 1;
    }
    if (kind == TRACE_WRITE || (r->all && kind == TRACE_SEND)) {
        keep_vector(r, line, id, vector);
    }
}

/* ---------------------------------------------------------------- judging */

/* A recovery stops all ranks, so accesses on both sides of it cannot change places. */
static bool accesses_race(const race_search *r, uint64_t access, uint64_t next_write)
{
    const cairn_past *h = r->h;

    return h->lines[cairn_past_line(h, access)].incarnation == h->lines[cairn_past_line(h, next_write)].incarnation &&
           !race_is_before(r, access, next_write) &&
           (cairn_past_event(h, access)->kind != TRACE_WRITE || !race_is_before(r, next_write, access));
}

static void judge_writes(const race_search *r)
{
    const cairn_past *h = r->h;

    for (size_t i = 1; i < h->source_count && h->sources[i].write; i++) {
        const cairn_race race = {.at = h->sources[i].id, .with = h->sources[i - 1].id};

        if (h->sources[i - 1].key == h->sources[i].key && accesses_race(r, race.with, race.at)) {
            r->races->concurrent++;
            r->tell(r->context, &race);
        }
    }
}

/* A read and the next write to its key. From the last event on: a process that later checks whether
 * the key has changed notices the write. */
static void judge_reads(const race_search *r, uint32_t line)
{
    const cairn_trace_line *l = &r->h->lines[line];
    bool is_checked[TRACE_LABELS] = {false};

    for (uint64_t i = l->event_count; i-- > 0;) {
        const cairn_trace_event *e = &l->events[i];
        const uint64_t id = r->h->first[line] + i;

        if (e->kind != TRACE_READ && e->kind != TRACE_WRITE) {
            continue;
        }
        if ((e->stream & TRACE_SECOND) != 0 || e->kind == TRACE_WRITE) {
            is_checked[e->peer] = (e->stream & TRACE_SECOND) != 0;
            continue;
        }
        const cairn_source *next = cairn_past_next_write(r->h, cairn_past_key(r->h, line, e), e->number);

        if (!is_checked[e->peer] && next != NULL && accesses_race(r, id, next->id)) {
            r->races->overtaken++;
            r->tell(r->context, &(cairn_race){.at = id, .with = next->id});
        }
    }
}

/* From the last event on. next: [count], for the next receive of each channel. */
static void judge_receives(const race_search *r, uint32_t line, uint64_t *next)
{
    const cairn_past *h = r->h;
    const cairn_trace_line *l = &h->lines[line];

    memset(next, 0xff, h->count * sizeof *next);
    for (uint64_t i = l->event_count; i-- > 0;) {
        const cairn_trace_event *e = &l->events[i];
        const uint64_t id = h->first[line] + i;

        if (e->kind != TRACE_RECEIVE || e->stream != 0 || e->peer >= h->count) {
            continue;
        }
        for (uint32_t from = 0; from < h->count && is_wildcard(l, i); from++) {
            if (from != e->peer && next[from] != TRACE_NOWHERE && h->sender[next[from]] != TRACE_NOWHERE &&
                !race_is_before(r, id, h->sender[next[from]])) {
                r->races->raced++;
                r->tell(r->context, &(cairn_race){.at = id, .with = next[from]});
                break;
            }
        }
        next[e->peer] = id;
    }
}

static bool search(race_search *r)
{
    const cairn_past *h = r->h;
    uint64_t *next = malloc(((size_t)h->count + 1) * sizeof *next);

    r->vector_of = calloc((size_t)h->events + 1, sizeof *r->vector_of);
    r->newest = calloc((size_t)h->line_count + 1, sizeof *r->newest);
    bool has_memory = next != NULL && r->vector_of != NULL && r->newest != NULL &&
                      cairn_past_walk(h, r->width, visit, r) && !r->has_failed;

    if (has_memory) {
        judge_writes(r);
    }
    for (uint32_t line = 0; line < h->line_count && r->all && has_memory; line++) {
        judge_receives(r, line, next);
        has_memory = cairn_races_judge_matches(r, line);
        judge_reads(r, line);
    }
    free(next);
    free(r->vector_of);
    free(r->newest);
    free(r->vectors);
    return has_memory;
}

bool cairn_past_races(const cairn_past *h, bool all, cairn_races *races, cairn_race_told *tell, void *context)
{
    race_search r = {.h = h, .all = all, .races = races, .tell = tell, .context = context};

    memset(races, 0, sizeof *races);
    for (uint32_t line = 0; line < h->line_count; line++) {
        const cairn_trace_line *l = &h->lines[line];

        r.first_client += l->role != ROLE_CLIENTS;
        for (uint64_t i = 0; i < l->event_count && (all || h->source_count > 0); i++) {
            races->writes += l->events[i].kind == TRACE_WRITE;
            races->reads += l->events[i].kind == TRACE_READ;
            races->receives += is_wildcard(l, i);
        }
    }
    r.width = (size_t)h->count + (h->line_count - r.first_client);
    return (races->writes == 0 && (!all || races->receives == 0)) || search(&r);
}
