/* The table of aggregate functions: see function.h. */
#include "extras/scan/function/function.h"

#include <math.h>
#include <stdio.h>

/* ---------------------------------------------------------------- counts */

static uint64_t count_of(const cairn_values *v)
{
    return v->cell == NULL ? v->rows : v->cell->present;
}

static double count_value(const cairn_values *v)
{
    return (double)count_of(v);
}

static void count_print(const cairn_values *v, char text[CAIRN_NUMBER_TEXT])
{
    (void)cairn_whole_print((int64_t)count_of(v), text);
}

static double distinct_value(const cairn_values *v)
{
    return v->sketch == NULL ? 0 : (double)cairn_distinct_estimate(&v->sketch->distinct);
}

/* ---------------------------------------------------------------- sums and means */

static double sum_value(const cairn_values *v)
{
    double infinity = cairn_cell_infinity(v->cell);

    return infinity != 0 ? infinity : cairn_sum_divide(&v->cell->sum, 1);
}

/* Whole numbers of up to 64 bits are added as they are written, and so their sum is said. Beyond
 * them a number is a double, of which all digits would say more than there is. */
static void sum_print(const cairn_values *v, char text[CAIRN_NUMBER_TEXT])
{
    const cairn_value_cell *cell = v->cell;
    bool known = cell->sum.wide != NULL && cell->wide_low >= -0x1p63 && cell->wide_high <= 0x1p64;

    if (cairn_cell_infinity(cell) != 0) {
        cairn_double_print(cairn_cell_infinity(cell), text);
    } else if (!known || !cairn_sum_whole(&cell->sum, text)) {
        cairn_sum_print(&cell->sum, text);
    }
}

static int sum_compare(const cairn_values *a, const cairn_values *b)
{
    const cairn_sum *left = &a->cell->sum, *right = &b->cell->sum;

    return left->wide != NULL || right->wide != NULL || cairn_cell_infinity(a->cell) != 0
               ? 0
               : (left->fixed > right->fixed) - (left->fixed < right->fixed);
}

static double mean_value(const cairn_values *v)
{
    double infinity = cairn_cell_infinity(v->cell);

    return infinity != 0 ? infinity : cairn_sum_divide(&v->cell->sum, v->cell->numbers);
}

static double variance_value(const cairn_values *v)
{
    if (cairn_cell_infinity(v->cell) != 0) {
        return NAN;
    }
    return v->sketch == NULL ? 0 : cairn_variance(&v->sketch->squares, &v->cell->sum, v->cell->numbers);
}

static double deviation_value(const cairn_values *v)
{
    return sqrt(variance_value(v));
}

static double geometric_mean_value(const cairn_values *v)
{
    double mean = v->sketch == NULL ? NAN : cairn_log_sum_mean(&v->sketch->logs, v->cell->numbers);

    return v->cell->wide_high == INFINITY ? mean * INFINITY : mean; /* NaN with a zero */
}

/* ---------------------------------------------------------------- ends */

static double end_value(const cairn_value_cell *cell, bool high)
{
    double fixed = cairn_fixed_to_double(high ? cell->high : cell->low), wide = high ? cell->wide_high : cell->wide_low;

    if (cell->low > cell->high) {
        return wide;
    }
    if (cell->wide_low > cell->wide_high) {
        return fixed;
    }
    return (high ? wide > fixed : wide < fixed) ? wide : fixed;
}

static void end_print(const cairn_value_cell *cell, bool high, char text[CAIRN_NUMBER_TEXT])
{
    cairn_number fixed = {CAIRN_NUMBER_FIXED, high ? cell->high : cell->low, 0};
    cairn_number wide = {CAIRN_NUMBER_WIDE, 0, high ? cell->wide_high : cell->wide_low};

    if (cell->low > cell->high) {
        fixed = wide;
    } else if (cell->wide_low <= cell->wide_high) {
        int order = cairn_number_compare(wide, fixed);
        fixed = (high ? order > 0 : order < 0) ? wide : fixed;
    }
    cairn_number_print(fixed, text);
}

static double min_value(const cairn_values *v)
{
    return end_value(v->cell, false);
}

static double max_value(const cairn_values *v)
{
    return end_value(v->cell, true);
}

static void min_print(const cairn_values *v, char text[CAIRN_NUMBER_TEXT])
{
    end_print(v->cell, false, text);
}

static void max_print(const cairn_values *v, char text[CAIRN_NUMBER_TEXT])
{
    end_print(v->cell, true, text);
}

static cairn_field min_text(const cairn_sketch *sketch)
{
    return (cairn_field){sketch->texts.first.text, sketch->texts.first.bytes};
}

static cairn_field max_text(const cairn_sketch *sketch)
{
    return (cairn_field){sketch->texts.last.text, sketch->texts.last.bytes};
}

/* ---------------------------------------------------------------- quantiles */

static double quantile_value(const cairn_values *v)
{
    if (v->sketch == NULL) {
        return 0;
    }
    double value = cairn_quantiles_at(&v->sketch->quantiles, v->share);
    double low = min_value(v), high = max_value(v);

    return value < low || v->share <= 0 ? low : value > high || v->share >= 1 ? high : value;
}

/* ---------------------------------------------------------------- the mode */

static cairn_field number_mode(const cairn_values *v)
{
    return cairn_mode_value(v->sketch == NULL ? NULL : v->sketch->number_mode);
}

static cairn_number mode_of(const cairn_values *v)
{
    cairn_field text = number_mode(v);

    return cairn_number_parse(text.text, text.bytes);
}

static double mode_value(const cairn_values *v)
{
    cairn_number mode = mode_of(v);

    return mode.kind == CAIRN_NUMBER_WIDE ? mode.wide : cairn_fixed_to_double(mode.fixed);
}

static void mode_print(const cairn_values *v, char text[CAIRN_NUMBER_TEXT])
{
    cairn_field mode = number_mode(v);

    memcpy(text, mode.text, mode.bytes);
    text[mode.bytes] = '\0';
}

static int mode_compare(const cairn_values *a, const cairn_values *b)
{
    return cairn_number_compare(mode_of(a), mode_of(b));
}

static cairn_field mode_text(const cairn_sketch *sketch)
{
    return cairn_mode_value(sketch->text_mode);
}

static const char *mode_unknown(const cairn_sketch *sketch, bool of_texts)
{
    _Static_assert(CAIRN_MODE_BYTES == 1000000, "as the message says");

    return cairn_mode_is_lost(of_texts ? sketch->text_mode : sketch->number_mode)
               ? "the different values of a group take more than 1 MB; counting has no such limit: add the column to "
                 "--group-by, with --agg count --order-by 'count desc'"
               : NULL;
}

/* ---------------------------------------------------------------- the table */

const cairn_function cairn_functions[CAIRN_FUNCTIONS] = {
    [CAIRN_COUNT] =
        {.name = "count", .takes_texts = true, .is_whole = true, .value = count_value, .print = count_print},
    [CAIRN_AGG_SUM] = {.name = "sum", .least = 1, .value = sum_value, .print = sum_print, .compare = sum_compare},
    [CAIRN_AGG_MEAN] = {.name = "mean", .least = 1, .is_computed = true, .value = mean_value},
    [CAIRN_AGG_MIN] = {.name = "min",
                       .text_needs = CAIRN_NEEDS_TEXT_RANGE,
                       .least = 1,
                       .is_end = true,
                       .value = min_value,
                       .print = min_print,
                       .text = min_text},
    [CAIRN_AGG_MAX] = {.name = "max",
                       .text_needs = CAIRN_NEEDS_TEXT_RANGE,
                       .least = 1,
                       .is_end = true,
                       .value = max_value,
                       .print = max_print,
                       .text = max_text},
    [CAIRN_AGG_VARIANCE] =
        {.name = "variance", .needs = CAIRN_NEEDS_SQUARES, .least = 2, .is_computed = true, .value = variance_value},
    [CAIRN_AGG_STDDEV] =
        {.name = "stddev", .needs = CAIRN_NEEDS_SQUARES, .least = 2, .is_computed = true, .value = deviation_value},
    [CAIRN_AGG_MEDIAN] = {.name = "median", .needs = CAIRN_NEEDS_QUANTILES, .least = 1, .value = quantile_value},
    [CAIRN_AGG_DISTINCT] = {.name = "approx_distinct",
                            .needs = CAIRN_NEEDS_DISTINCT,
                            .takes_texts = true,
                            .is_whole = true,
                            .value = distinct_value},
    [CAIRN_AGG_QUANTILE] = {.name = "approx_quantile",
                            .needs = CAIRN_NEEDS_QUANTILES,
                            .least = 1,
                            .takes_share = true,
                            .value = quantile_value},
    [CAIRN_AGG_MODE] = {.name = "mode",
                        .needs = CAIRN_NEEDS_MODE,
                        .text_needs = CAIRN_NEEDS_TEXT_MODE,
                        .least = 1,
                        .is_exact = true,
                        .value = mode_value,
                        .print = mode_print,
                        .compare = mode_compare,
                        .text = mode_text,
                        .unknown = mode_unknown},
    [CAIRN_AGG_GEOMEAN] =
        {.name = "geomean", .needs = CAIRN_NEEDS_LOGS, .least = 1, .is_computed = true, .value = geometric_mean_value},
};

bool cairn_function_print(const cairn_function *function, const cairn_values *values, bool rounded,
                          char text[CAIRN_NUMBER_TEXT])
{
    double value;

    if (function->print != NULL) {
        const bool known = cairn_function_has_enough(function, values);
        if (known) {
            function->print(values, text);
        }
        return known && strcmp(text, "nan") != 0;
    }
    if (!cairn_function_value(function, values, &value)) {
        return false;
    }
    cairn_double_print(value, text);
    if (rounded && function->is_computed && strlen(text) > 8 && strchr(text, 'e') == NULL) {
        (void)snprintf(text, CAIRN_NUMBER_TEXT, "%.6f", value);
    }
    return true;
}
