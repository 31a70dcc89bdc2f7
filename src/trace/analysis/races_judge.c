/* Who did not know of whom, when all is known of what each process knew. */
#include "trace/analysis/races_parts.h"

#include <string.h>

static uint32_t of(const racing *r, uint64_t id)
{
    return cairn_races_who(r, cairn_past_line(r->h, id), cairn_past_event(r->h, id));
}

void cairn_races_judge_writes(const racing *r, cairn_races *races, cairn_race_told *tell, void *context)
{
    for (size_t i = 1; i < r->source_count && r->sources[i].write; i++) {
        uint64_t first = r->sources[i - 1].id;
        uint64_t second = r->sources[i].id;
        uint32_t who = of(r, first);

        if (r->sources[i - 1].key == r->sources[i].key && !cairn_races_knows(r, second, who, first) &&
            (who < r->h->count || of(r, second) != who)) {
            races->concurrent++;
            tell(context, &(cairn_race){.at = second, .with = first});
        }
    }
}

/* From the last event on, with the next receive of each channel at hand. */
void cairn_races_judge_receives(const racing *r, uint32_t line, uint64_t *next, cairn_races *races,
                                cairn_race_told *tell, void *context)
{
    const cairn_past *h = r->h;
    const cairn_trace_line *l = &h->lines[line];

    memset(next, 0xff, r->count * sizeof *next);
    for (uint64_t i = l->event_count; i-- > 0;) {
        const cairn_trace_event *e = &l->events[i];
        uint64_t id = h->first[line] + i;

        if (e->kind != TRACE_RECEIVE || e->stream != 0 || e->peer >= r->h->count) {
            continue;
        }
        for (uint32_t from = 0; from < r->h->count && l->any != NULL && l->any[i] != 0; from++) {
            if (from != e->peer && next[from] != TRACE_NOWHERE && h->sender[next[from]] != TRACE_NOWHERE &&
                !cairn_races_knows(r, h->sender[next[from]], l->process, id)) {
                races->raced++;
                tell(context, &(cairn_race){.at = id, .with = next[from]});
                break;
            }
        }
        next[e->peer] = id;
    }
}

/* A read and the next write to its key. From the last event on: a process that later looks whether
 * the key has changed notices the write. */
void cairn_races_judge_reads(const racing *r, uint32_t line, bool *checked, cairn_races *races, cairn_race_told *tell,
                             void *context)
{
    const cairn_trace_line *l = &r->h->lines[line];

    memset(checked, 0, r->stride * sizeof *checked);
    for (uint64_t i = l->event_count; i-- > 0;) {
        const cairn_trace_event *e = &l->events[i];
        uint64_t id = r->h->first[line] + i;

        if ((e->kind != TRACE_READ && e->kind != TRACE_WRITE) || e->peer >= r->stride) {
            continue;
        }
        if ((e->stream & TRACE_SECOND) != 0 || e->kind == TRACE_WRITE) {
            checked[e->peer] = (e->stream & TRACE_SECOND) != 0;
            continue;
        }
        uint32_t key = cairn_races_key(r, line, e);
        size_t after = cairn_races_after(r, true, key, e->number);
        const source *next = after < r->source_count ? &r->sources[after] : NULL;

        if (!checked[e->peer] && next != NULL && next->write && next->key == key &&
            !cairn_races_knows(r, next->id, cairn_races_who(r, line, e), id)) {
            races->overtaken++;
            tell(context, &(cairn_race){.at = id, .with = next->id});
        }
    }
}
