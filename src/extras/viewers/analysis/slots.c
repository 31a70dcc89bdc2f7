#include "extras/viewers/analysis/slots.h"

#include <stdlib.h>
#include <string.h>

#define ROOM_FIRST 256 /* a power of 2 */

/* Where the slot is, or the free place where it belongs. */
static cairn_slot *find(const cairn_slots *slots, uint32_t slot)
{
    size_t at = (slot * UINT32_C(2654435761)) & (slots->room - 1);

    while (slots->all[at].used && slots->all[at].slot != slot) {
        at = (at + 1) & (slots->room - 1);
    }
    return &slots->all[at];
}

static bool grow(cairn_slots *slots)
{
    cairn_slots larger = {.room = slots->room == 0 ? ROOM_FIRST : 2 * slots->room, .count = slots->count};

    larger.all = calloc(larger.room, sizeof *larger.all);
    if (larger.all == NULL) {
        return false;
    }
    for (size_t i = 0; i < slots->room; i++) {
        if (slots->all[i].used) {
            *find(&larger, slots->all[i].slot) = slots->all[i];
        }
    }
    free(slots->all);
    *slots = larger;
    return true;
}

bool cairn_slots_say(cairn_slots *slots, uint32_t slot, uint32_t value, uint64_t id, const cairn_slot **first)
{
    if (2 * slots->count >= slots->room && !grow(slots)) {
        return false;
    }
    cairn_slot *found = find(slots, slot);

    if (!found->used) {
        *found = (cairn_slot){.id = id, .slot = slot, .value = value, .used = true};
        slots->count++;
    }
    *first = found;
    return true;
}

void cairn_slots_free(cairn_slots *slots)
{
    free(slots->all);
    memset(slots, 0, sizeof *slots);
}
