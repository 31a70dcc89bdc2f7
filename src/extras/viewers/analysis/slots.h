/* What was chosen in each slot of the consensus, as the processes have it: a table by slot. A pure
 * core. */
#ifndef CAIRN_TRACE_SLOTS_H
#define CAIRN_TRACE_SLOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct cairn_slot {
    uint64_t id; /* of the event that says so first */
    uint32_t slot, value;
    bool used;
} cairn_slot;

typedef struct cairn_slots {
    cairn_slot *all; /* [room], by a hash of the slot */
    size_t room, count;
} cairn_slots;

/* The event `id` says that this value is chosen in this slot. *first gets what was said of it
 * first, perhaps this. false: no memory. */
bool cairn_slots_say(cairn_slots *slots, uint32_t slot, uint32_t value, uint64_t id, const cairn_slot **first);
void cairn_slots_free(cairn_slots *slots);

#endif
