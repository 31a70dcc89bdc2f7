#include "transparent/journal/core/sets.h"

#include "foundation/base/array.h"

size_t jn_ranges_first_after(const jn_ranges *set, uint64_t offset)
{
    size_t low = 0;

    for (size_t high = set->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (set->items[middle].to > offset) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

bool jn_ranges_add(jn_ranges *set, jn_range range)
{
    if (range.from >= range.to) {
        return true;
    }
    if (!CAIRN_RESERVE(set->items, set->capacity, set->count + 1)) {
        return false;
    }
    const size_t first = range.from == 0 ? 0 : jn_ranges_first_after(set, range.from - 1);
    size_t end = first;

    for (; end < set->count && set->items[end].from <= range.to; end++) {
        range = (jn_range){jn_min(range.from, set->items[end].from), jn_max(range.to, set->items[end].to)};
    }
    if (end != first + 1) {
        memmove(set->items + first + 1, set->items + end, (set->count - end) * sizeof *set->items);
    }
    set->items[first] = range;
    set->count = set->count + 1 - (end - first);
    return true;
}

bool jn_ranges_remove(jn_ranges *set, jn_range range)
{
    const size_t first = jn_ranges_first_after(set, range.from);
    size_t end = first;

    while (end < set->count && set->items[end].from < range.to) {
        end++;
    }
    if (end == first || range.from >= range.to) {
        return true;
    }
    const jn_range before = {set->items[first].from, range.from};
    const jn_range after = {range.to, set->items[end - 1].to};

    memmove(set->items + first, set->items + end, (set->count - end) * sizeof *set->items);
    set->count -= end - first;
    return jn_ranges_add(set, before) && jn_ranges_add(set, after);
}

bool jn_ranges_gap(const jn_ranges *set, jn_range range, jn_range *gap)
{
    size_t next = jn_ranges_first_after(set, range.from);

    if (next < set->count && set->items[next].from <= range.from) {
        range.from = set->items[next++].to;
    }
    *gap = (jn_range){range.from, next < set->count ? jn_min(range.to, set->items[next].from) : range.to};
    return gap->from < gap->to;
}

bool jn_ranges_overlap(const jn_ranges *set, jn_range range)
{
    const size_t next = jn_ranges_first_after(set, range.from);

    return range.from < range.to && next < set->count && set->items[next].from < range.to;
}

typedef struct jn_cell {
    uint64_t high, low;
    uint32_t value;
    bool is_used;
} jn_cell;

static jn_cell *cell_of(const jn_table *table, uint64_t high, uint64_t low)
{
    uint64_t hash = (high ^ (low * UINT64_C(0x9e3779b97f4a7c15))) * UINT64_C(0xbf58476d1ce4e5b9);

    for (hash ^= hash >> 32;; hash++) {
        jn_cell *cell = &table->cells[hash & (table->capacity - 1)];

        if (!cell->is_used || (cell->high == high && cell->low == low)) {
            return cell;
        }
    }
}

uint32_t jn_table_get(const jn_table *table, uint64_t high, uint64_t low)
{
    return table->capacity == 0 ? 0 : cell_of(table, high, low)->value;
}

bool jn_table_set(jn_table *table, uint64_t high, uint64_t low, uint32_t value)
{
    if (table->count >= table->capacity / 2) {
        jn_table grown = {.count = table->count, .capacity = table->capacity == 0 ? 16 : table->capacity * 2};

        grown.cells = calloc(grown.capacity, sizeof *grown.cells);
        if (grown.cells == NULL) {
            return false;
        }
        for (size_t i = 0; i < table->capacity; i++) {
            if (table->cells[i].is_used) {
                *cell_of(&grown, table->cells[i].high, table->cells[i].low) = table->cells[i];
            }
        }
        free(table->cells);
        *table = grown;
    }
    jn_cell *cell = cell_of(table, high, low);

    table->count += !cell->is_used;
    *cell = (jn_cell){high, low, value, true};
    return true;
}

char *jn_join(const char *directory, const char *name)
{
    const size_t length = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    const size_t name_bytes = strlen(name) + 1;
    char *path = malloc(length + 1 + name_bytes);

    if (path != NULL) {
        memcpy(path, directory, length + 1);
        path[length] = '/';
        memcpy(path + length + 1, name, name_bytes);
    }
    return path;
}

char *jn_copy(const char *text)
{
    const size_t bytes = strlen(text) + 1;
    char *copy = malloc(bytes);

    return copy == NULL ? NULL : memcpy(copy, text, bytes);
}
