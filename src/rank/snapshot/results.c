/* Results of what was begun for a snapshot: whoever has one puts it here, and core.c takes them. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/array.h"

#include <math.h>

void cairn_result_put(cairn_process *p, result_kind kind, uint64_t number, bool done)
{
    core_results *all = &p->checkpoint->results;

    if (!CAIRN_RESERVE(all->items, all->room, all->count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the result of snapshot %llu", (unsigned long long)number);
        return;
    }
    all->items[all->count++] = (core_result){.kind = kind, .number = number, .done = done};
}

void cairn_result_part(cairn_process *p, const cut *c, const void *entry, size_t bytes, uint64_t checksum)
{
    const cairn_copy_status copy = cairn_copy_get_status(c->copy);
    const bool still_waits = p->checkpoint->copying.is_off && p->checkpoint->captured == NULL;
    const double waited = !c->is_partial ? 0.0 : (still_waits ? cairn_monotonic() : copy.returned_at) - c->recorded_at;
    const gather_totals totals = {.checksum = checksum,
                                  .bytes = p->checkpoint->stats.bytes,
                                  .copied_bytes = copy.copied_bytes,
                                  .lent_bytes = copy.lent_bytes,
                                  .blocked = fmax(waited, c->blocked)};

    cairn_gather_own(p, &p->checkpoint->parts, c->head.number, entry, bytes, totals);
    cairn_result_put(p, RESULT_PART, c->head.number, true);
}

bool cairn_result_take(cairn_process *p, core_result *out)
{
    core_results *all = &p->checkpoint->results;

    if (all->taken == all->count) {
        all->taken = 0;
        all->count = 0;
        return false;
    }
    *out = all->items[all->taken++];
    return true;
}
