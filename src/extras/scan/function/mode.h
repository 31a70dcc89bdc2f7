/* The value that came most often. How often each one came is counted exactly, and so the mode is
 * the same in any order and division.
 *
 * Of values that came equally often it is the first one: of numbers the smallest, of texts the
 * first by its bytes. A number is kept as the text that says it, which is the same however it was
 * written.
 *
 * All different values have to be kept. When they take more than CAIRN_MODE_BYTES, nothing else is
 * known from then on. That depends on the values alone, and not on how they were divided. */
#ifndef CAIRN_DATASET_FUNCTION_MODE_H
#define CAIRN_DATASET_FUNCTION_MODE_H

#include "extras/scan/number/number.h"
#include "extras/scan/table/csv.h"
#include "foundation/base/pack.h"

#include <cairn/status.h>

/* Of the texts, and 12 for each. */
#define CAIRN_MODE_BYTES 1000000u

typedef struct cairn_mode {
    bool of_numbers, too_many; /* too_many: nothing else is known */
    char *entries;             /* one behind the other: count (u64), bytes (u32), the text */
    uint32_t bytes, room;
    uint32_t *slots; /* [size]: a power of two, at most half full; where an entry is, and 1 */
    uint32_t size, used;
    uint32_t best; /* where the entry is that came most often */
} cairn_mode;

/* *mode NULL: of nothing; it is made when something comes. text: not empty, and copied.
 * CAIRN_E_NOMEM only. */
CAIRN_MUST_CHECK cairn_status cairn_mode_add_text(cairn_mode **mode, cairn_field text);
CAIRN_MUST_CHECK cairn_status cairn_mode_add_number(cairn_mode **mode, cairn_number number);
CAIRN_MUST_CHECK cairn_status cairn_mode_merge(cairn_mode **mode, const cairn_mode *other);
void cairn_mode_clear(cairn_mode **mode);

/* What came most often; of no bytes: there is nothing, or too much. */
cairn_field cairn_mode_value(const cairn_mode *mode);
static inline bool cairn_mode_is_lost(const cairn_mode *mode)
{
    return mode != NULL && mode->too_many;
}
/* Memory that it uses. */
size_t cairn_mode_memory(const cairn_mode *mode);

/* unpack: CAIRN_E_CORRUPT, CAIRN_E_NOMEM; *mode is NULL then. */
void cairn_mode_pack(const cairn_mode *mode, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_mode_unpack(cairn_mode **mode, bool of_numbers, cairn_unpack *unpack);

#endif
