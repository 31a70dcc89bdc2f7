/* The containers of sets.h.
 *
 * A program may write millions of scattered ranges of one file, so a set of ranges is a balanced
 * tree and not a sorted array. Adding 10..20 to a set with 0..10 and 15..30 erases both, and
 * inserts 0..30. The hash table uses linear probing, is at most half full, and never removes a
 * key. */
#include "transparent/journal/core/sets.h"

#include "foundation/base/array.h"

/* The ranges form a treap: a search tree by offset, and a heap by a random priority. Index 0 is no
 * branch, and the unused ones are a list through `left`. */
typedef struct jn_branch {
    jn_range range;
    uint32_t left, right, priority, label;
} jn_branch;

static uint64_t mix(uint64_t high, uint64_t low)
{
    const uint64_t hash = (high ^ (low * UINT64_C(0x9e3779b97f4a7c15))) * UINT64_C(0xbf58476d1ce4e5b9);

    return hash ^ (hash >> 32);
}

/* Makes space for the two ranges that one call can add. */
static bool reserve(jn_ranges *set)
{
    return set->count < UINT32_MAX - 3 && CAIRN_RESERVE(set->items, set->capacity, set->count + 3);
}

/* Adds a range that overlaps none of the set. `reserve` has made space for it. */
static void insert(jn_ranges *set, jn_range range, uint32_t label)
{
    if (range.from >= range.to) {
        return;
    }
    if (set->count++ == 0) {
        set->root = set->unused = 0;
    }
    jn_branch *const all = set->items;
    const uint32_t added = set->unused != 0 ? set->unused : (uint32_t)set->count;
    uint32_t *link = &set->root;

    set->unused = set->unused != 0 ? all[added].left : 0;
    all[added] = (jn_branch){.range = range, .priority = (uint32_t)mix(range.from, ++set->insertions), .label = label};
    while (*link != 0 && all[*link].priority > all[added].priority) {
        link = range.from < all[*link].range.from ? &all[*link].left : &all[*link].right;
    }
    /* The new branch takes over this link, and the subtree there is split into its two children. */
    uint32_t *lower = &all[added].left;
    uint32_t *higher = &all[added].right;

    for (uint32_t at = *link; at != 0;) {
        if (all[at].range.from < range.from) {
            *lower = at;
            lower = &all[at].right;
            at = *lower;
        } else {
            *higher = at;
            higher = &all[at].left;
            at = *higher;
        }
    }
    *lower = *higher = 0;
    *link = added;
}

/* Removes the range that begins at `from`, which must be in the set, and merges its two
 * subtrees. */
static void erase(jn_ranges *set, uint64_t from)
{
    jn_branch *const all = set->items;
    uint32_t *link = &set->root;

    while (all[*link].range.from != from) {
        link = from < all[*link].range.from ? &all[*link].left : &all[*link].right;
    }
    uint32_t lower = all[*link].left;
    uint32_t higher = all[*link].right;

    all[*link].left = set->unused;
    set->unused = *link;
    set->count--;
    while (lower != 0 && higher != 0) {
        if (all[lower].priority > all[higher].priority) {
            *link = lower;
            link = &all[lower].right;
            lower = *link;
        } else {
            *link = higher;
            link = &all[higher].left;
            higher = *link;
        }
    }
    *link = lower != 0 ? lower : higher;
}

uint32_t jn_ranges_next(const jn_ranges *set, uint64_t offset, jn_range *range)
{
    uint32_t label = 0;

    for (uint32_t at = set->count > 0 ? set->root : 0; at != 0;) {
        const jn_branch *branch = &set->items[at];

        if (branch->range.to > offset) {
            *range = branch->range;
            label = branch->label;
            at = branch->left;
        } else {
            at = branch->right;
        }
    }
    return label;
}

jn_range jn_ranges_hull(const jn_ranges *set)
{
    jn_range hull = {0};

    for (uint32_t at = jn_ranges_next(set, 0, &hull) ? set->root : 0; at != 0; at = set->items[at].right) {
        hull.to = set->items[at].range.to;
    }
    return hull;
}

bool jn_ranges_add(jn_ranges *set, jn_range range)
{
    /* The search begins one byte earlier, to meet a range that only touches this one. */
    const uint64_t before = range.from - jn_min(range.from, 1);
    jn_range met = {0};

    if (range.from >= range.to) {
        return true;
    }
    if (!reserve(set)) {
        return false;
    }
    while (jn_ranges_next(set, before, &met) && met.from <= range.to) {
        range = (jn_range){jn_min(range.from, met.from), jn_max(range.to, met.to)};
        erase(set, met.from);
    }
    insert(set, range, 1);
    return true;
}

bool jn_ranges_remove(jn_ranges *set, jn_range range)
{
    while (jn_ranges_overlap(set, range)) {
        jn_range met = {0};
        const uint32_t label = jn_ranges_next(set, range.from, &met);

        if (!reserve(set)) {
            return false;
        }
        erase(set, met.from);
        insert(set, (jn_range){met.from, range.from}, label);
        insert(set, (jn_range){range.to, met.to}, label);
    }
    return true;
}

bool jn_ranges_label(jn_ranges *set, jn_range range, uint32_t label)
{
    if (!reserve(set)) {
        return false;
    }
    if (!jn_ranges_remove(set, range)) {
        return false;
    }
    insert(set, range, label);
    return true;
}

bool jn_ranges_gap(const jn_ranges *set, jn_range range, jn_range *gap)
{
    jn_range met = {0};

    while (range.from < range.to && jn_ranges_next(set, range.from, &met)) {
        if (met.from > range.from) {
            range.to = jn_min(range.to, met.from);
            break;
        }
        range.from = met.to;
    }
    *gap = range;
    return gap->from < gap->to;
}

bool jn_ranges_overlap(const jn_ranges *set, jn_range range)
{
    jn_range met = {0};

    return range.from < range.to && jn_ranges_next(set, range.from, &met) && met.from < range.to;
}

typedef struct jn_cell {
    uint64_t high, low;
    uint32_t value;
    bool is_used;
} jn_cell;

/* Returns the cell with this key, or the free one in which it belongs. */
static jn_cell *cell_of(const jn_table *table, uint64_t high, uint64_t low)
{
    for (uint64_t hash = mix(high, low);; hash++) {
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
