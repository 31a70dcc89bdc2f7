#include "image/restore/parts.h"

#define PROCESSORS (8 * sizeof(cairn_image_affinity))

static bool has(const cairn_image_affinity *set, size_t processor)
{
    return (set->words[processor / 64] >> (processor % 64) & 1) != 0;
}

/* The next processor of a set that is not empty, beginning again after its last. */
static size_t next_in(const cairn_image_affinity *set, size_t processor)
{
    do {
        processor = (processor + 1) % PROCESSORS;
    } while (!has(set, processor));
    return processor;
}

/* A thread on the n-th processor of the old allocation gets the n-th of the new one. One that had
 * left its allocation has chosen for itself, and keeps its choice. */
void cairn_affinity_translate(const cairn_image_affinity *own, const cairn_image_affinity *before,
                              const cairn_image_affinity *now, cairn_image_affinity *result)
{
    size_t counterpart = PROCESSORS - 1;

    *result = (cairn_image_affinity){0};
    for (size_t processor = 0; processor < PROCESSORS; processor++) {
        if (has(before, processor)) {
            counterpart = next_in(now, counterpart);
            result->words[counterpart / 64] |= (uint64_t)has(own, processor) << (counterpart % 64);
        } else if (has(own, processor)) {
            *result = *own;
            return;
        }
    }
}
