/* Is there an order of the operations on one key, each at some moment between its begin and its
 * end, in which a plain register would have given the same results (Herlihy, Wing 1990)?
 *
 * A history is linearizable if and only if that of each of its keys is (locality). The search is
 * that of Wing and Gong with Lowe's memory of configurations (Lowe, "Testing for linearizability",
 * 2017; Horn, Kroening, "Faster linearizability checking via P-compositionality", 2015). An
 * operation whose outcome is not known may have taken effect at any moment after its begin, or
 * never. Values are numbers that the caller gives them. */
#ifndef CAIRN_HISTORY_LINEAR_H
#define CAIRN_HISTORY_LINEAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum linear_kind { LINEAR_PUT = 1, LINEAR_GET, LINEAR_CAS, LINEAR_DELETE } linear_kind;

typedef enum linear_verdict {
    LINEAR_YES,
    LINEAR_NO,
    LINEAR_UNDECIDED, /* not within so many steps or bytes */
    LINEAR_NO_MEMORY
} linear_verdict;

#define LINEAR_BYTES   (UINT64_C(192) << 20)
#define LINEAR_NONE    0u         /* the number of "no value" */
#define LINEAR_UNKNOWN UINT64_MAX /* an end: the outcome is not known */

typedef struct linear_item {
    linear_kind kind;
    bool done, unknown;
    uint32_t process;         /* the caller's; orders what began and ended together */
    uint32_t value, expected; /* numbers of values */
    uint64_t begin, end;
} linear_item;

/* By begin, as the functions below want them. */
void linear_sort(linear_item *items, size_t count);
/* *steps counts down; at 0 it is LINEAR_UNDECIDED. */
linear_verdict linear_search(const linear_item *items, size_t count, uint32_t initial, uint64_t *steps);
/* The same with another limit than LINEAR_BYTES on the configurations that are remembered. A few
 * for each item are remembered whatever the limit is, since even a sequential history needs them. */
linear_verdict linear_search_within(const linear_item *items, size_t count, uint32_t initial, uint64_t *steps,
                                    uint64_t bytes);

/* The smallest span of time whose operations have no order. */
typedef struct linear_span {
    uint64_t from, to; /* from 0: because there was no value at first */
} linear_span;

/* Of items for which LINEAR_NO was found. false: no memory. */
bool linear_narrow(const linear_item *items, size_t count, linear_span *span);
bool linear_in_span(const linear_item *item, const linear_span *span);
/* Does it matter there: is its outcome known, or may it have written what another one found? */
bool linear_is_told(const linear_item *items, size_t count, const linear_item *item, const linear_span *span);

#endif
