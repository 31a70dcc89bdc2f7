/* What every aggregate function needs of one value column in one group: count, sum, least and
 * greatest number. Cells of different rows merge into that of all rows, in any order. */
#ifndef CAIRN_DATASET_FUNCTION_CELL_H
#define CAIRN_DATASET_FUNCTION_CELL_H

#include "extras/scan/number/sum.h"

#include <math.h>

typedef struct cairn_value_cell {
    cairn_sum sum;
    uint64_t present;           /* values that are not missing                    */
    uint64_t numbers;           /* of them: numbers                               */
    int64_t low, high;          /* of the fixed numbers; low > high: there is none */
    double wide_low, wide_high; /* of the wide ones; likewise                     */
} cairn_value_cell;

/* Of no values. The memory may hold anything. */
void cairn_cell_init(cairn_value_cell *cell);

/* One more fixed number. */
static inline void cairn_cell_add(cairn_value_cell *cell, int64_t fixed)
{
    cell->present++;
    cell->numbers++;
    cairn_sum_add_fixed(&cell->sum, fixed);
    /* Both are rare. */
    if (__builtin_expect(fixed < cell->low, 0)) {
        cell->low = fixed;
    }
    if (__builtin_expect(fixed > cell->high, 0)) {
        cell->high = fixed;
    }
}

/* So many more fixed numbers. */
static inline void cairn_cell_add_many(cairn_value_cell *cell, uint64_t count, cairn_i128 sum, int64_t low,
                                       int64_t high)
{
    cell->present += count;
    cell->numbers += count;
    cell->sum.fixed += sum;
    cell->low = low < cell->low ? low : cell->low;
    cell->high = high > cell->high ? high : cell->high;
}

/* Any number, of a value that is counted in `present` already. CAIRN_E_NOMEM only. */
CAIRN_MUST_CHECK cairn_status cairn_cell_add_number(cairn_value_cell *cell, cairn_number number);
CAIRN_MUST_CHECK cairn_status cairn_cell_merge(cairn_value_cell *cell, const cairn_value_cell *other);
/* The sum of its infinite numbers, which are not in `sum`: 0 without any, NaN with both signs. */
static inline double cairn_cell_infinity(const cairn_value_cell *cell)
{
    return (cell->wide_high == INFINITY ? INFINITY : 0) + (cell->wide_low == -INFINITY ? -INFINITY : 0);
}

/* Memory that it uses beside itself. */
static inline size_t cairn_cell_memory(const cairn_value_cell *cell)
{
    return cell->sum.wide == NULL ? 0 : sizeof *cell->sum.wide;
}

/* unpack: CAIRN_E_CORRUPT, CAIRN_E_NOMEM. */
void cairn_cell_pack(const cairn_value_cell *cell, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_cell_unpack(cairn_value_cell *cell, cairn_unpack *unpack);

#endif
