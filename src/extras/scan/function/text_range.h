/* The first and the last of texts, in the order of their bytes; of two that begin alike the shorter
 * one is first. The same in any order and division. */
#ifndef CAIRN_DATASET_FUNCTION_TEXT_RANGE_H
#define CAIRN_DATASET_FUNCTION_TEXT_RANGE_H

#include "extras/scan/table/csv.h"
#include "foundation/base/pack.h"

#include <cairn/status.h>

typedef struct cairn_text_end {
    char *text;
    uint32_t bytes, room;
} cairn_text_end;

typedef struct cairn_text_range {
    cairn_text_end first, last; /* of no bytes: there was no text */
} cairn_text_range;             /* zeros: of nothing */

/* Texts as memcmp has them; < 0, 0, > 0. */
static inline int cairn_text_compare(cairn_field a, cairn_field b)
{
    size_t shorter = a.bytes < b.bytes ? a.bytes : b.bytes;
    int order = shorter == 0 ? 0 : memcmp(a.text, b.text, shorter);
    return order != 0 ? order : (a.bytes > b.bytes) - (a.bytes < b.bytes);
}

/* text: not empty, and copied where it is kept. CAIRN_E_NOMEM only. */
CAIRN_MUST_CHECK cairn_status cairn_text_range_add(cairn_text_range *range, cairn_field text);
CAIRN_MUST_CHECK cairn_status cairn_text_range_merge(cairn_text_range *range, const cairn_text_range *other);
void cairn_text_range_clear(cairn_text_range *range);

/* Equal ranges pack to equal bytes. unpack: CAIRN_E_CORRUPT, CAIRN_E_NOMEM; *range is of nothing
 * then. */
void cairn_text_range_pack(const cairn_text_range *range, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_text_range_unpack(cairn_text_range *range, cairn_unpack *unpack);

#endif
