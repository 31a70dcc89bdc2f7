/* Steps the core of copies in memory, and carries out what it says. */
#include "base/invariant.h"
#include "process/recovery/partner/parts.h"

#include <stdio.h>

bool copies_step(cairn_process *p, const pc_event *event)
{
    copies *c = p->copies;
    pc_output out;

    pc_step(c->core, event, &out);
    CAIRN_CHECK_CORE(pc_check, c->core);
    if (out.changed) {
        held_collect(c, event->kind == PC_VIEWED);
    }
    if (out.held) {
        cairn_beat_set_held(p, out.number);
        cairn_levels_held(p, out.number, true);
    }
    if (out.refused) {
        fprintf(stderr, "cairn: process %u: process %u cannot keep the copy of its part of snapshot %llu in memory\n",
                p->self, out.peer, (unsigned long long)out.number);
        cairn_levels_held(p, out.number, false);
    }
    if (out.damaged) {
        fprintf(stderr,
                "cairn: process %u: the copy of its part of snapshot %llu in the memory of process %u is damaged\n",
                p->self, (unsigned long long)out.number, out.peer);
    }
    if (out.fetched) {
        c->has_fetched = true;
        c->fetched_from = out.peer;
    }
    c->unavailable = c->unavailable || out.unavailable;
    return out.stored;
}
