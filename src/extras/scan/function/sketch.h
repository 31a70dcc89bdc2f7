/* What only some aggregate functions need of one value column in one group. A sketch has a state of
 * each kind that is needed; which these are, the bits CAIRN_NEEDS_... say. */
#ifndef CAIRN_DATASET_FUNCTION_SKETCH_H
#define CAIRN_DATASET_FUNCTION_SKETCH_H

#include "extras/scan/function/distinct.h"
#include "extras/scan/function/log_sum.h"
#include "extras/scan/function/mode.h"
#include "extras/scan/function/quantile.h"
#include "extras/scan/function/text_range.h"
#include "extras/scan/number/squares.h"

/* Snapshots have these bits, in a byte. A new one is the next power of two. */
enum {
    CAIRN_NEEDS_SQUARES = 1,
    CAIRN_NEEDS_DISTINCT = 2,
    CAIRN_NEEDS_QUANTILES = 4,
    CAIRN_NEEDS_TEXT_RANGE = 8,
    CAIRN_NEEDS_MODE = 16, /* of its numbers */
    CAIRN_NEEDS_TEXT_MODE = 32,
    CAIRN_NEEDS_LOGS = 64
};

typedef struct cairn_sketch {
    cairn_squares squares;
    cairn_distinct distinct;
    cairn_quantiles quantiles;
    cairn_text_range texts;
    cairn_mode *number_mode, *text_mode;
    cairn_log_sum logs;
} cairn_sketch;

/* One value that is not missing. */
typedef struct cairn_sketch_value {
    cairn_field text;
    cairn_number number;   /* of kind NONE: it is none, or nobody needs it */
    bool counts_as_number; /* 1 and 1.0 are the same value */
} cairn_sketch_value;

/* *sketch NULL: of no value; it is made when one comes. CAIRN_E_NOMEM only. */
CAIRN_MUST_CHECK cairn_status cairn_sketch_add(cairn_sketch **sketch, uint8_t needs, const cairn_sketch_value *value);
CAIRN_MUST_CHECK cairn_status cairn_sketch_merge(cairn_sketch **sketch, const cairn_sketch *other);
void cairn_sketch_free(cairn_sketch *sketch); /* safe on NULL */
/* Memory that it uses; of NULL none. */
size_t cairn_sketch_memory(const cairn_sketch *sketch);

/* unpack: CAIRN_E_CORRUPT, CAIRN_E_NOMEM; *sketch is to be freed all the same. */
void cairn_sketch_pack(const cairn_sketch *sketch, uint8_t needs, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_sketch_unpack(cairn_sketch **sketch, uint8_t needs, cairn_unpack *unpack);

#endif
