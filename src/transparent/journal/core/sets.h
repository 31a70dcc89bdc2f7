/* The containers of the journal's core: a set of ranges, such as the bytes of a file that were
 * saved, and a hash table. They need only malloc, as a pure core must.
 *
 * A container that is all zeros is empty. Functions that may allocate return false if there is no
 * memory. */
#ifndef CAIRN_JOURNAL_CORE_SETS_H
#define CAIRN_JOURNAL_CORE_SETS_H

#include "transparent/journal/core/entry.h"

/* A set of offsets, as ranges that do not overlap. A call takes logarithmic time for each range
 * that it meets. */
typedef struct jn_ranges {
    struct jn_branch *items; /* free() it */
    size_t count;            /* of ranges; setting it to 0 empties the set */
    size_t capacity;
    uint32_t root, unused, insertions;
} jn_ranges;

/* Merges the range with those that it touches. */
bool jn_ranges_add(jn_ranges *set, jn_range range);
/* Adds a range with a label other than 0. It replaces what it overlaps, and merges with nothing. */
bool jn_ranges_label(jn_ranges *set, jn_range range, uint32_t label);
bool jn_ranges_remove(jn_ranges *set, jn_range range);
/* Finds the first range that ends after `offset`. Returns its label, 1 if it has none, or 0 if
 * there is no such range. */
uint32_t jn_ranges_next(const jn_ranges *set, uint64_t offset, jn_range *range);
/* From the first offset of the set to the end of its last range. */
jn_range jn_ranges_hull(const jn_ranges *set);
/* Finds the first part of `range` that is not in the set. Returns false if there is none. */
bool jn_ranges_gap(const jn_ranges *set, jn_range range, jn_range *gap);
bool jn_ranges_overlap(const jn_ranges *set, jn_range range);

/* A hash table from two words to a number. An absent key has the value 0. */
typedef struct jn_table {
    struct jn_cell *cells; /* free() it */
    size_t count, capacity;
} jn_table;

uint32_t jn_table_get(const jn_table *table, uint64_t high, uint64_t low);
bool jn_table_set(jn_table *table, uint64_t high, uint64_t low, uint32_t value);

/* Returns "directory/name", to be freed, or NULL. */
char *jn_join(const char *directory, const char *name);
char *jn_copy(const char *text);

#endif
