/* The containers of the core. All zeros is an empty one. Functions that add return false if there
 * is no memory. */
#ifndef CAIRN_JOURNAL_CORE_SETS_H
#define CAIRN_JOURNAL_CORE_SETS_H

#include "transparent/journal/core/entry.h"

/* A set of offsets, as ascending ranges that do not touch. */
typedef struct jn_ranges {
    jn_range *items; /* free() it */
    size_t count, capacity;
} jn_ranges;

bool jn_ranges_add(jn_ranges *set, jn_range range);
bool jn_ranges_remove(jn_ranges *set, jn_range range);
/* The index of the first range that ends after `offset`, or the count. */
size_t jn_ranges_first_after(const jn_ranges *set, uint64_t offset);
/* Finds the first part of `range` that is not in the set. */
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
