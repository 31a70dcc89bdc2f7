#include "extras/viewers/analysis/limits.h"

#include <stdlib.h>
#include <string.h>

#define NS_PER_US 1000u
#define SECONDS   1e-9

/* A wait is known by its end and its length. One may lie within another one, which ends later: from
 * the last to the first they make intervals that do not overlap. */
typedef struct interval {
    uint64_t from, to;
} interval;

typedef struct row {
    interval *waits; /* the last one first */
    uint64_t left;   /* of them, behind the moment that is looked at */
} row;

static uint64_t collect(const cairn_trace_line *line, uint64_t from, interval *waits)
{
    uint64_t count = 0;
    uint64_t covered = UINT64_MAX;

    for (uint64_t i = line->event_count; i-- > 0;) {
        const cairn_trace_event *e = &line->events[i];
        uint64_t length = (uint64_t)e->number * NS_PER_US;

        if (e->kind != TRACE_WAIT) {
            continue;
        }
        uint64_t to = e->time < covered ? e->time : covered;
        uint64_t begin = e->time > length ? e->time - length : 0;

        begin = begin > from ? begin : from;
        if (begin < to) {
            waits[count++] = (interval){begin, to};
            covered = begin;
        }
    }
    return count;
}

/* When this row begins or ends to wait next. */
static uint64_t next_change(const row *r, uint64_t now)
{
    if (r->left == 0) {
        return UINT64_MAX;
    }
    const interval *wait = &r->waits[r->left - 1];

    return now < wait->from ? wait->from : wait->to;
}

/* From one change to the next one: who does not wait there? */
static uint64_t time_alone(row *rows, uint32_t count, uint64_t from, uint64_t to)
{
    uint64_t alone = 0;

    for (uint64_t now = from; now < to;) {
        uint64_t next = to;
        uint32_t busy = 0;

        for (uint32_t i = 0; i < count; i++) {
            while (rows[i].left > 0 && rows[i].waits[rows[i].left - 1].to <= now) {
                rows[i].left--;
            }
            uint64_t change = next_change(&rows[i], now);

            busy += rows[i].left == 0 || rows[i].waits[rows[i].left - 1].from > now;
            next = change < next ? change : next;
        }
        alone += busy == 1 ? next - now : 0;
        now = next;
    }
    return alone;
}

static bool is_newest(const cairn_past *h, uint32_t line)
{
    return line + 1 == h->programs || h->lines[line + 1].process != h->lines[line].process;
}

/* When the job began in this process: its trace begins while it joins. */
static uint64_t joined_at(const cairn_trace_line *line)
{
    for (uint64_t i = 0; i < line->event_count; i++) {
        if (line->events[i].kind == TRACE_JOIN) {
            return line->events[i].time;
        }
    }
    return line->events[0].time;
}

/* What all traces have: older events of one may have been overwritten. */
static void find_span(const cairn_past *h, uint64_t *from, uint64_t *to)
{
    uint64_t whole = UINT64_MAX;

    *from = *to = 0;
    for (uint32_t line = 0; line < h->programs; line++) {
        const cairn_trace_line *l = &h->lines[line];

        if (!is_newest(h, line) || l->event_count == 0) {
            continue;
        }
        uint64_t first = joined_at(l);
        uint64_t last = l->events[l->event_count - 1].time;

        whole = first < whole ? first : whole;
        *from = l->dropped > 0 && first > *from ? first : *from;
        *to = last > *to ? last : *to;
    }
    *from = *from > 0 ? *from : whole;
}

static void sum_up(row *rows, uint32_t count, uint64_t from, uint64_t to, cairn_limits *limits)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t busy = to - from;

        for (uint64_t k = 0; k < rows[i].left; k++) {
            busy -= rows[i].waits[k].to - rows[i].waits[k].from;
        }
        limits->busy += (double)busy * SECONDS / count;
        limits->busiest = (double)busy * SECONDS > limits->busiest ? (double)busy * SECONDS : limits->busiest;
    }
    limits->alone = count > 1 ? (double)time_alone(rows, count, from, to) * SECONDS : 0;
}

bool cairn_past_limits(const cairn_past *h, cairn_limits *limits)
{
    interval *waits = malloc((size_t)(h->events + 1) * sizeof *waits);
    row *rows = calloc((size_t)h->count + 1, sizeof *rows);
    uint64_t used = 0;
    uint64_t from;
    uint64_t to;

    memset(limits, 0, sizeof *limits);
    find_span(h, &from, &to);
    bool good = waits != NULL && rows != NULL && to > from;
    for (uint32_t line = 0; good && line < h->programs; line++) {
        if (is_newest(h, line)) {
            row *r = &rows[limits->processes++];

            r->waits = waits + used;
            r->left = collect(&h->lines[line], from, r->waits);
            used += r->left;
        }
    }
    if (good) {
        limits->seconds = (double)(to - from) * SECONDS;
        sum_up(rows, limits->processes, from, to, limits);
    }
    free(waits);
    free(rows);
    return good;
}
