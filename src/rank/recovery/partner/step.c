/* Steps the core of copies in memory, and carries out what it says. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/notify.h"
#include "rank/recovery/partner/parts.h"

#include <stdio.h>

static bool grow_core(copies *c, const pc_event *event)
{
    const size_t bytes = pc_bytes(c->core, event);
    char *memory = (char *)c->core;

    if (!CAIRN_RESERVE(memory, c->core_bytes, bytes)) {
        return false;
    }
    c->core = (pc *)(void *)memory;
    return true;
}

void copies_report_short(cairn_process *p)
{
    if (!p->copies->has_said_short) {
        p->copies->has_said_short = true;
        cairn_notify(CAIRN_NOTE,
                     "rank %u: not enough memory for --copies: while that lasts, a recovery reads the newest "
                     "snapshot on disk",
                     p->self);
    }
}

bool copies_step(cairn_process *p, const pc_event *event)
{
    copies *c = p->copies;
    pc_output out;

    if (!grow_core(c, event)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "copies in memory");
        return false;
    }
    pc_step(c->core, event, &out);
    CAIRN_CHECK_CORE(pc_check, c->core);
    if (out.changed) {
        held_collect(c, event->kind == PC_VIEWED);
    }
    if (out.held) {
        cairn_beat_set_held(p, out.number);
        cairn_levels_held(p, out.number, true);
    }
    if (out.refused && !c->has_said_refused) {
        c->has_said_refused = true;
        cairn_notify(CAIRN_NOTE, "rank %u: rank %u cannot keep the copy of its part of snapshot %llu in memory",
                     p->self, out.peer, (unsigned long long)out.number);
    }
    if (out.refused) {
        cairn_levels_held(p, out.number, false);
    }
    if (out.damaged) {
        cairn_notify(CAIRN_NOTE, "rank %u: the copy of its part of snapshot %llu in the memory of rank %u is damaged",
                     p->self, (unsigned long long)out.number, out.peer);
    }
    if (out.fetched) {
        c->has_fetched = true;
        c->fetched_from = out.peer;
    }
    c->unavailable = c->unavailable || out.unavailable;
    return out.stored;
}
