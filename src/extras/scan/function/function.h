/* The aggregate functions, one row of a table each (function.c): count, sum, mode and the others.
 * All that scan knows of one of them is in its row. */
#ifndef CAIRN_DATASET_FUNCTION_FUNCTION_H
#define CAIRN_DATASET_FUNCTION_FUNCTION_H

#include "extras/scan/function/cell.h"
#include "extras/scan/function/sketch.h"

#include <math.h>

/* A new one comes last. */
typedef enum cairn_aggregate_kind {
    CAIRN_COUNT, /* rows; of a column: values that are not missing */
    CAIRN_AGG_SUM,
    CAIRN_AGG_MEAN,
    CAIRN_AGG_MIN,
    CAIRN_AGG_MAX,
    CAIRN_AGG_VARIANCE, /* of a sample */
    CAIRN_AGG_STDDEV,
    CAIRN_AGG_MEDIAN,
    CAIRN_AGG_DISTINCT, /* of values as they are written; in a column of numbers: of numbers */
    CAIRN_AGG_QUANTILE,
    CAIRN_AGG_MODE,
    CAIRN_AGG_GEOMEAN,
    CAIRN_FUNCTIONS /* so many there are */
} cairn_aggregate_kind;

/* What is known of the values that a function is asked for: of one column in one group. */
typedef struct cairn_values {
    uint64_t rows;                /* of the group */
    const cairn_value_cell *cell; /* NULL: no column is named, or there are no rows */
    const cairn_sketch *sketch;   /* NULL: nothing is needed, or no value came */
    double share;                 /* the function's second argument */
} cairn_values;

typedef struct cairn_function {
    const char *name;
    uint8_t needs; /* CAIRN_NEEDS_... of a column */
    /* The same for a column of texts, where the result is a text. 0: it is always a number. */
    uint8_t text_needs;
    uint8_t least;    /* of fewer numbers the result is missing */
    bool takes_texts; /* values that are no numbers count as well */
    bool takes_share; /* it has a second argument */
    bool is_whole;    /* the result is a whole number; else it is a double */
    bool is_computed; /* tables show 6 decimals of it */
    bool is_end;      /* least or greatest value: surprising where texts and numbers are mixed */
    /* An HDF5 file must hold all its digits, as of an id, or there is an error. */
    bool is_exact;
    /* The nearest double. NaN: the result is missing. */
    double (*value)(const cairn_values *values);
    /* All digits, or "nan"; NULL: the shortest text of `value`. */
    void (*print)(const cairn_values *values, char text[CAIRN_NUMBER_TEXT]);
    /* The order of two whose `value` is the same double; NULL: they are equal. */
    int (*compare)(const cairn_values *a, const cairn_values *b);
    /* With text_needs: the text. Of no bytes: missing. */
    cairn_field (*text)(const cairn_sketch *sketch);
    /* Why nobody can know the result, or NULL. of_texts: the result would be a text. */
    const char *(*unknown)(const cairn_sketch *sketch, bool of_texts);
} cairn_function;

extern const cairn_function cairn_functions[CAIRN_FUNCTIONS];

/* There are enough numbers for a result. */
static inline bool cairn_function_has_enough(const cairn_function *function, const cairn_values *values)
{
    return function->least == 0 || (values->cell != NULL && values->cell->numbers >= function->least);
}
/* The number that a function gives. false: it is missing. */
static inline bool cairn_function_value(const cairn_function *function, const cairn_values *values, double *value)
{
    bool known = cairn_function_has_enough(function, values);

    *value = known ? function->value(values) : 0;
    return known && !isnan(*value);
}
/* The same as text. rounded: for a table. */
bool cairn_function_print(const cairn_function *function, const cairn_values *values, bool rounded,
                          char text[CAIRN_NUMBER_TEXT]);

#endif
