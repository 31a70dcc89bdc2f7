/* The sum of the logarithms of numbers, for their geometric mean.
 *
 * Everything but the last rounding is whole numbers: logarithms to base 2 are counted in 2^-60. So
 * the result has the same bits in any order and division, and on any machine. */
#ifndef CAIRN_DATASET_FUNCTION_LOG_SUM_H
#define CAIRN_DATASET_FUNCTION_LOG_SUM_H

#include "extras/scan/number/number.h"
#include "foundation/base/pack.h"

#include <cairn/status.h>

typedef struct cairn_log_sum {
    cairn_i128 sum; /* of those above 0; there is room for 2^56 */
    bool has_zero, has_negative;
} cairn_log_sum; /* zeros: of nothing */

void cairn_log_sum_add(cairn_log_sum *logs, cairn_number number);
void cairn_log_sum_merge(cairn_log_sum *logs, const cairn_log_sum *other);
/* The geometric mean of so many numbers, at least one. 0 if there is a 0; NaN if one is below 0. */
double cairn_log_sum_mean(const cairn_log_sum *logs, uint64_t count);

void cairn_log_sum_pack(const cairn_log_sum *logs, cairn_pack *pack);
/* CAIRN_E_CORRUPT only; *logs is of nothing then. */
CAIRN_MUST_CHECK cairn_status cairn_log_sum_unpack(cairn_log_sum *logs, cairn_unpack *unpack);

#endif
