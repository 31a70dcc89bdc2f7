/* Of a key whose operations have no order: the span of time is narrowed until nothing can be left
 * out of it. */
#include "extras/tables/history/linear.h"

#include <stdlib.h>

#define STEPS (UINT64_C(100) * 1000 * 1000)

typedef struct narrowing {
    const linear_item *items;
    size_t count;
    linear_item *room; /* for as many */
    uint64_t steps;
} narrowing;

static int by_begin(const void *left, const void *right)
{
    const linear_item *a = left;
    const linear_item *b = right;

    if (a->begin != b->begin) {
        return a->begin < b->begin ? -1 : 1;
    }
    return a->end != b->end ? (a->end < b->end ? -1 : 1) : (a->process > b->process) - (a->process < b->process);
}

void linear_sort(linear_item *items, size_t count)
{
    if (count > 1) {
        qsort(items, count, sizeof *items, by_begin);
    }
}

/* Without an outcome it says nothing: a get; or what is known to have changed nothing. */
static bool says_nothing(const linear_item *item, uint64_t to)
{
    return item->kind == LINEAR_GET || (!item->unknown && !item->done && item->kind != LINEAR_PUT && item->end <= to);
}

/* What is known of the span from..to, into the room: what ended before it is left out; what began
 * before it may have taken effect in it or not, and what ended after it too. How many. */
static size_t cut(narrowing *n, uint64_t from, uint64_t to)
{
    size_t count = 0;

    for (size_t i = 0; i < n->count; i++) {
        const linear_item *item = &n->items[i];
        bool unknown = item->unknown || item->begin < from || item->end > to;

        if (item->begin > to || (!item->unknown && item->end < from) || (unknown && says_nothing(item, to))) {
            continue;
        }
        n->room[count] = *item;
        n->room[count].unknown = unknown;
        n->room[count].done = item->done || unknown;
        count++;
    }
    return count;
}

/* The values that it may have had at first: none, one that nobody names, and all that are named. */
static uint32_t candidate(const linear_item *items, size_t index)
{
    if (index < 2) {
        return index == 0 ? LINEAR_NONE : UINT32_MAX;
    }
    return index % 2 == 0 ? items[index / 2 - 1].value : items[index / 2 - 1].expected;
}

/* Is there no order, whatever the value was at first? */
static bool fails_from_any(narrowing *n, size_t count)
{
    for (size_t i = 0; i < 2 * count + 2; i++) {
        uint32_t value = candidate(n->room, i);
        bool again = false;

        for (size_t j = 0; j < i && !again; j++) {
            again = candidate(n->room, j) == value;
        }
        if (!again && linear_search(n->room, count, value, &n->steps) != LINEAR_NO) {
            return false;
        }
    }
    return true;
}

/* The earliest end by which there is no order any more: a longer history of it has none either. */
static uint64_t narrow_end(narrowing *n)
{
    uint64_t low = 0;
    uint64_t high = 0;

    for (size_t i = 0; i < n->count; i++) {
        high = !n->items[i].unknown && n->items[i].end > high ? n->items[i].end : high;
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (linear_search(n->room, cut(n, 0, middle), LINEAR_NONE, &n->steps) == LINEAR_NO) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return high;
}

/* The latest begin from which there is none, whatever was before; 0: what was before matters. */
static uint64_t narrow_begin(narrowing *n, uint64_t to)
{
    uint64_t width = 1;
    uint64_t low = to;
    uint64_t high = to;

    while (!fails_from_any(n, cut(n, low, to))) {
        if (low == 0) {
            return 0;
        }
        low = to > width ? to - width : 0;
        width *= 2;
    }
    while (low < high) {
        uint64_t middle = high - (high - low) / 2;

        if (fails_from_any(n, cut(n, middle, to))) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return low;
}

bool linear_narrow(const linear_item *items, size_t count, linear_span *span)
{
    linear_item *room = calloc(count + 1, sizeof *room);
    narrowing n = {.items = items, .count = count, .room = room, .steps = STEPS};

    if (room == NULL) {
        return false;
    }
    span->to = narrow_end(&n);
    span->from = narrow_begin(&n, span->to);
    free(room);
    return true;
}

bool linear_in_span(const linear_item *item, const linear_span *span)
{
    return item->begin <= span->to && (item->unknown || item->end >= span->from);
}

bool linear_is_told(const linear_item *items, size_t count, const linear_item *item, const linear_span *span)
{
    bool told = !item->unknown;

    for (size_t i = 0; i < count && !told && (item->kind == LINEAR_PUT || item->kind == LINEAR_CAS); i++) {
        const linear_item *other = &items[i];
        uint32_t found = other->kind == LINEAR_GET   ? other->value
                         : other->kind == LINEAR_CAS ? other->expected
                                                     : LINEAR_NONE;

        told = !other->unknown && linear_in_span(other, span) && found == item->value;
    }
    return told && linear_in_span(item, span);
}
