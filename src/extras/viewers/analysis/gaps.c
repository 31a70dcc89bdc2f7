#include "extras/viewers/analysis/gaps.h"

#include "extras/viewers/analysis/clocks.h"

/* The next event of the line from `i` on that moves the clock, or event_count. */
static uint64_t next_moving(const cairn_trace_line *l, uint64_t i)
{
    while (i < l->event_count && !cairn_past_ticks(l, &l->events[i])) {
        i++;
    }
    return i;
}

/* The shortest leap of a clock over numbers that its process did not use. */
static void find_empty(const cairn_past *h, uint32_t line, cairn_gap *gap)
{
    const cairn_trace_line *l = &h->lines[line];
    const uint64_t *clocks = h->clocks + h->first[line];
    uint64_t last = next_moving(l, 0);

    for (uint64_t i = next_moving(l, last + 1); i < l->event_count && gap->apart != 2; i = next_moving(l, i + 1)) {
        uint64_t apart = clocks[i] - clocks[last];

        if (apart > 1 && apart < gap->apart) {
            *gap = (cairn_gap){.apart = apart, .empty = {h->first[line] + last, h->first[line] + i}};
        }
        last = i;
    }
}

/* Clocks of a line only rise. So two places go through it side by side. */
static bool find_full(const cairn_past *h, uint32_t line, cairn_gap *gap)
{
    const cairn_trace_line *l = &h->lines[line];
    const uint64_t *clocks = h->clocks + h->first[line];
    uint64_t from = next_moving(l, 0);
    uint64_t to = from;
    uint64_t steps = 0; /* from one to the other */

    while (to < l->event_count) {
        uint64_t apart = clocks[to] - clocks[from];

        if (apart == gap->apart && steps > 1) {
            gap->full[0] = h->first[line] + from;
            gap->full[1] = h->first[line] + to;
            gap->between = steps - 1;
            return true;
        }
        if (apart > gap->apart && from < to) {
            from = next_moving(l, from + 1);
            steps--;
        } else {
            to = next_moving(l, to + 1);
            steps++;
        }
    }
    return false;
}

bool cairn_past_gap(const cairn_past *h, cairn_gap *gap)
{
    bool found = false;

    *gap = (cairn_gap){.apart = UINT64_MAX};
    for (uint32_t line = 0; line < h->programs; line++) {
        find_empty(h, line, gap);
    }
    for (uint32_t line = 0; line < h->programs && gap->apart != UINT64_MAX && !found; line++) {
        found = find_full(h, line, gap);
    }
    return found;
}
