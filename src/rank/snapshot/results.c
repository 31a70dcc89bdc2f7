/* Results of what was begun for a snapshot: whoever has one puts it here, and core.c takes them. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/array.h"

void cairn_result_put(cairn_process *p, result_kind kind, uint64_t number, bool done)
{
    core_results *all = &p->checkpoint->results;

    if (!CAIRN_RESERVE(all->items, all->room, all->count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the result of snapshot %llu", (unsigned long long)number);
        return;
    }
    all->items[all->count++] = (core_result){.kind = kind, .number = number, .done = done};
}

void cairn_result_part(cairn_process *p, const cut *c, const void *entry, size_t bytes, uint64_t checksum,
                       double writer_seconds)
{
    const double cost = c->borrows ? cairn_monotonic() - c->recorded_at : c->blocked + writer_seconds;
    const gather_totals totals = {.checksum = checksum,
                                  .bytes = p->checkpoint->stats.bytes,
                                  .cost = cost,
                                  .blocked = c->borrows ? cost : c->blocked};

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
