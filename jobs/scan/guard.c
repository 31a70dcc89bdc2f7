/* What no snapshot may say: a row that is read twice, or not at all, makes a wrong answer. */
#include "scan.h"

#include "foundation/base/invariant.h"

void scan_guard(const scan *s)
{
    uint8_t *seen = calloc(s->plan.block_count / 8 + (size_t)1, 1);
    const char *broken = NULL;

    for (size_t i = 0; seen != NULL && i < s->reads.count; i++) {
        uint32_t block = s->reads.items[i].block;
        uint8_t bit = (uint8_t)(1U << block % 8);

        if (!s->reads.items[i].done) {
            continue;
        }
        if ((seen[block / 8] & bit) != 0) {
            cairn_broken("scan: rank %u has block %u in its aggregates twice", s->id, block);
        }
        seen[block / 8] |= bit;
    }
    free(seen);
    if (s->id == 0 && !cairn_division_check(&s->lead.division, &broken)) {
        cairn_broken("scan: who reads which block: %s", broken);
    }
}
