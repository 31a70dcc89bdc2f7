/* Logarithms in whole numbers: see log_sum.h. A fraction is an int64 that counts 2^-60. */
#include "extras/scan/function/log_sum.h"

#include <math.h>

#define ONE      (INT64_C(1) << 60)
#define HALF     (ONE / 2)
#define ROOT_2   INT64_C(1630477228166597777) /* the square root of 2 */
#define LOG_E    INT64_C(1663314137230540311) /* the logarithm of e to base 2 */
#define LOG_OF_2 INT64_C(799144290325165979)  /* the natural logarithm of 2 */

static int64_t times(int64_t a, int64_t b)
{
    return (int64_t)((cairn_i128)a * b / ONE);
}

/* The logarithm to base 2 of a fraction between the root of 1/2 and the root of 2.
 * ln x = 2 (s + s^3 / 3 + s^5 / 5 + ...), s = (x - 1) / (x + 1). Here |s| is below 0.1716, so the
 * term behind s^23 is below 2^-60. */
static int64_t log_of(int64_t x)
{
    const int64_t s = (int64_t)((cairn_i128)(x - ONE) * ONE / (x + ONE)), square = times(s, s);
    int64_t sum = 0;

    for (int64_t k = 23; k > 0; k -= 2) {
        sum = times(sum, square) + ONE / k;
    }
    return 2 * times(times(s, sum), LOG_E);
}

/* 2^x for |x| <= 1/2, by the series of e^y, of which the term behind y^16 is below 2^-60. */
static int64_t power_of(int64_t x)
{
    const int64_t y = times(x, LOG_OF_2);
    int64_t sum = ONE;

    for (int64_t k = 16; k > 0; k--) {
        sum = ONE + times(sum, y) / k;
    }
    return sum;
}

void cairn_log_sum_add(cairn_log_sum *logs, cairn_number number)
{
    double value = number.kind == CAIRN_NUMBER_WIDE ? number.wide : cairn_fixed_to_double(number.fixed);
    int exponent;

    if (value <= 0 || isinf(value)) { /* the cell knows of infinite ones */
        logs->has_zero = logs->has_zero || value == 0;
        logs->has_negative = logs->has_negative || value < 0;
        return;
    }
    int64_t part = (int64_t)(frexp(value, &exponent) * (double)ONE); /* from 1/2 to 1: exact */
    if (part < ROOT_2 / 2) {
        part *= 2;
        exponent--;
    }
    cairn_i128 logarithm = (cairn_i128)exponent * ONE + log_of(part);
    /* Without a sign, since a damaged snapshot may hold any sum. */
    logs->sum = (cairn_i128)((cairn_u128)logs->sum + (cairn_u128)logarithm);
}

void cairn_log_sum_merge(cairn_log_sum *logs, const cairn_log_sum *other)
{
    logs->sum = (cairn_i128)((cairn_u128)logs->sum + (cairn_u128)other->sum);
    logs->has_zero = logs->has_zero || other->has_zero;
    logs->has_negative = logs->has_negative || other->has_negative;
}

double cairn_log_sum_mean(const cairn_log_sum *logs, uint64_t count)
{
    if (logs->has_negative || logs->has_zero) {
        return logs->has_negative ? NAN : 0;
    }
    const cairn_i128 mean = logs->sum / (cairn_i128)count;
    const cairn_i128 whole = (mean + (mean < 0 ? -HALF : HALF)) / ONE;
    int exponent = whole > 2000 ? 2000 : whole < -2000 ? -2000 : (int)whole;

    return ldexp((double)power_of((int64_t)(mean - whole * ONE)), exponent - 60);
}

void cairn_log_sum_pack(const cairn_log_sum *logs, cairn_pack *pack)
{
    cairn_pack_u64(pack, (uint64_t)(cairn_u128)logs->sum);
    cairn_pack_u64(pack, (uint64_t)((cairn_u128)logs->sum >> 64));
    cairn_pack_u8(pack, logs->has_zero);
    cairn_pack_u8(pack, logs->has_negative);
}

cairn_status cairn_log_sum_unpack(cairn_log_sum *logs, cairn_unpack *unpack)
{
    uint64_t low = cairn_unpack_u64(unpack), high = cairn_unpack_u64(unpack);
    uint8_t has_zero = cairn_unpack_u8(unpack), has_negative = cairn_unpack_u8(unpack);

    *logs = (cairn_log_sum){0};
    if (unpack->bad || has_zero > 1 || has_negative > 1) {
        return CAIRN_E_CORRUPT;
    }
    *logs = (cairn_log_sum){(cairn_i128)((cairn_u128)high << 64 | low), has_zero == 1, has_negative == 1};
    return CAIRN_OK;
}
