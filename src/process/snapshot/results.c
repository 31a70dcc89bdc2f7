/* Results of what was begun for a snapshot: whoever has one puts it here, and core.c takes them. */
#include "process/snapshot/checkpoint_parts.h"

#include "base/array.h"

#include <stdlib.h>

void cairn_result_put(cairn_process *p, result_kind kind, uint64_t number, bool done)
{
    core_results *all = &p->checkpoint->results;

    if (!CAIRN_RESERVE(all->items, all->room, all->count + 1)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the result of snapshot %llu", (unsigned long long)number);
        return;
    }
    all->items[all->count++] = (core_result){.kind = kind, .number = number, .done = done};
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
