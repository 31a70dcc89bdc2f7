/* The states of a value column, of each kind that is needed: see sketch.h. */
#include "extras/scan/function/sketch.h"

#include "foundation/base/checksum.h"

#include <stdlib.h>

static bool make(cairn_sketch **sketch)
{
    *sketch = *sketch == NULL ? calloc(1, sizeof **sketch) : *sketch;
    return *sketch != NULL;
}

void cairn_sketch_free(cairn_sketch *sketch)
{
    if (sketch != NULL) {
        cairn_squares_clear(&sketch->squares);
        cairn_distinct_clear(&sketch->distinct);
        cairn_quantiles_clear(&sketch->quantiles);
        cairn_text_range_clear(&sketch->texts);
        cairn_mode_clear(&sketch->number_mode);
        cairn_mode_clear(&sketch->text_mode);
        free(sketch);
    }
}

size_t cairn_sketch_memory(const cairn_sketch *sketch)
{
    if (sketch == NULL) {
        return 0;
    }
    return sizeof *sketch + (sketch->squares.wide.wide == NULL ? 0 : sizeof *sketch->squares.wide.wide) +
           sketch->distinct.room * sizeof *sketch->distinct.list +
           (sketch->distinct.registers == NULL ? 0 : CAIRN_DISTINCT_REGISTERS) +
           sketch->quantiles.size * sizeof *sketch->quantiles.table + sketch->texts.first.room +
           sketch->texts.last.room + cairn_mode_memory(sketch->number_mode) + cairn_mode_memory(sketch->text_mode);
}

/* Of a number by its value, however it is written; of a text by its bytes. */
static uint64_t hash_of(const cairn_sketch_value *value)
{
    const cairn_number *number = &value->number;
    uint64_t words[2] = {number->kind, (uint64_t)number->fixed};

    if (!value->counts_as_number || number->kind == CAIRN_NUMBER_NONE) {
        return cairn_digest_of(value->text.text, value->text.bytes).low;
    }
    if (number->kind == CAIRN_NUMBER_WIDE) {
        memcpy(&words[1], &number->wide, sizeof words[1]);
        words[0] += (uint64_t)number->fixed << 2;
    }
    return cairn_digest_of(words, sizeof words).low;
}

static cairn_status add_number(cairn_sketch *sketch, uint8_t needs, cairn_number number)
{
    cairn_status status = CAIRN_OK;

    if ((needs & CAIRN_NEEDS_SQUARES) != 0) {
        status = cairn_squares_add(&sketch->squares, number);
    }
    if ((needs & CAIRN_NEEDS_QUANTILES) != 0 && status == CAIRN_OK) {
        double value = number.kind == CAIRN_NUMBER_WIDE ? number.wide : (double)number.fixed / (double)CAIRN_FIXED_ONE;
        status = cairn_quantiles_add(&sketch->quantiles, value);
    }
    if ((needs & CAIRN_NEEDS_MODE) != 0 && status == CAIRN_OK) {
        status = cairn_mode_add_number(&sketch->number_mode, number);
    }
    if ((needs & CAIRN_NEEDS_LOGS) != 0) {
        cairn_log_sum_add(&sketch->logs, number);
    }
    return status;
}

cairn_status cairn_sketch_add(cairn_sketch **sketch, uint8_t needs, const cairn_sketch_value *value)
{
    cairn_status status = make(sketch) ? CAIRN_OK : CAIRN_E_NOMEM;

    if (value->number.kind != CAIRN_NUMBER_NONE && status == CAIRN_OK) {
        status = add_number(*sketch, needs, value->number);
    }
    if ((needs & CAIRN_NEEDS_DISTINCT) != 0 && status == CAIRN_OK) {
        status = cairn_distinct_add(&(*sketch)->distinct, hash_of(value));
    }
    if ((needs & CAIRN_NEEDS_TEXT_RANGE) != 0 && status == CAIRN_OK) {
        status = cairn_text_range_add(&(*sketch)->texts, value->text);
    }
    if ((needs & CAIRN_NEEDS_TEXT_MODE) != 0 && status == CAIRN_OK) {
        status = cairn_mode_add_text(&(*sketch)->text_mode, value->text);
    }
    return status;
}

cairn_status cairn_sketch_merge(cairn_sketch **sketch, const cairn_sketch *from)
{
    if (from == NULL) {
        return CAIRN_OK;
    }
    if (!make(sketch)) {
        return CAIRN_E_NOMEM;
    }
    cairn_sketch *to = *sketch;
    cairn_log_sum_merge(&to->logs, &from->logs);
    cairn_status status = cairn_squares_merge(&to->squares, &from->squares);
    status = status == CAIRN_OK ? cairn_distinct_merge(&to->distinct, &from->distinct) : status;
    status = status == CAIRN_OK ? cairn_quantiles_merge(&to->quantiles, &from->quantiles) : status;
    status = status == CAIRN_OK ? cairn_text_range_merge(&to->texts, &from->texts) : status;
    status = status == CAIRN_OK ? cairn_mode_merge(&to->number_mode, from->number_mode) : status;
    return status == CAIRN_OK ? cairn_mode_merge(&to->text_mode, from->text_mode) : status;
}

/* The first three kinds are there whatever is needed, empty if it must be: so older snapshots have
 * it. The others are there if they are needed. */
void cairn_sketch_pack(const cairn_sketch *sketch, uint8_t needs, cairn_pack *pack)
{
    static const cairn_sketch empty;

    sketch = sketch == NULL ? &empty : sketch;
    cairn_squares_pack(&sketch->squares, pack);
    cairn_distinct_pack(&sketch->distinct, pack);
    cairn_quantiles_pack(&sketch->quantiles, pack);
    if ((needs & CAIRN_NEEDS_TEXT_RANGE) != 0) {
        cairn_text_range_pack(&sketch->texts, pack);
    }
    if ((needs & CAIRN_NEEDS_MODE) != 0) {
        cairn_mode_pack(sketch->number_mode, pack);
    }
    if ((needs & CAIRN_NEEDS_TEXT_MODE) != 0) {
        cairn_mode_pack(sketch->text_mode, pack);
    }
    if ((needs & CAIRN_NEEDS_LOGS) != 0) {
        cairn_log_sum_pack(&sketch->logs, pack);
    }
}

cairn_status cairn_sketch_unpack(cairn_sketch **sketch, uint8_t needs, cairn_unpack *unpack)
{
    *sketch = NULL;
    if (!make(sketch)) {
        return CAIRN_E_NOMEM;
    }
    cairn_sketch *to = *sketch;
    cairn_status status = cairn_squares_unpack(&to->squares, unpack);
    status = status == CAIRN_OK ? cairn_distinct_unpack(&to->distinct, unpack) : status;
    status = status == CAIRN_OK ? cairn_quantiles_unpack(&to->quantiles, unpack) : status;
    if (status == CAIRN_OK && (needs & CAIRN_NEEDS_TEXT_RANGE) != 0) {
        status = cairn_text_range_unpack(&to->texts, unpack);
    }
    if (status == CAIRN_OK && (needs & CAIRN_NEEDS_MODE) != 0) {
        status = cairn_mode_unpack(&to->number_mode, true, unpack);
    }
    if (status == CAIRN_OK && (needs & CAIRN_NEEDS_TEXT_MODE) != 0) {
        status = cairn_mode_unpack(&to->text_mode, false, unpack);
    }
    if (status == CAIRN_OK && (needs & CAIRN_NEEDS_LOGS) != 0) {
        status = cairn_log_sum_unpack(&to->logs, unpack);
    }
    return status;
}
