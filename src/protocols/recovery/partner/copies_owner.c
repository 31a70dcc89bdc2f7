/* This process as owner: which of its parts are at their holders, and what is to be sent there. */
#include "protocols/recovery/partner/copies_parts.h"

static uint32_t held_by(const pc *core, const own *o)
{
    uint32_t held = 0;

    for (uint32_t i = 0; i < core->holder_count; i++) {
        held += o->held[i];
    }
    return held;
}

static bool is_held(const pc *core, const own *o)
{
    return core->holder_count > 0 && held_by(core, o) == core->holder_count;
}

/* The newest part that not all of its holders have yet. */
static own *unheld(pc *core)
{
    if (core->holder_count == 0) {
        return NULL;
    }
    if (core->taken.number != 0 && !core->taken.refused) {
        return is_held(core, &core->taken) ? NULL : &core->taken;
    }
    return core->kept.number != 0 && !is_held(core, &core->kept) && !core->kept.refused ? &core->kept : NULL;
}

own *copies_own_part(pc *core, uint64_t number)
{
    if (number == 0) {
        return NULL;
    }
    return core->taken.number == number ? &core->taken : core->kept.number == number ? &core->kept : NULL;
}

void copies_answered(pc *core, const pc_event *event, pc_output *out)
{
    own *o = copies_own_part(core, event->message.number);
    uint32_t at = 0;

    while (at < core->holder_count &&
           (core->holders[at].process != event->peer || core->holders[at].rank != event->rank)) {
        at++;
    }
    if (o == NULL || at == core->holder_count) {
        return;
    }
    out->number = o->number;
    out->peer = event->peer;
    if (event->message.kind == PC_HELD) {
        bool before = is_held(core, o);

        o->held[at] = true;
        o->held_by[at] = event->rank;
        out->held = is_held(core, o) && (!before || !core->grouped);
    } else {
        o->refused = true;
        out->refused = true;
    }
    core->holders[at].begun = core->holders[at].begun == o->number ? 0 : core->holders[at].begun;
}

void copies_set_holders(pc *core, const pc_event *event)
{
    own *owns[] = {&core->taken, &core->kept};

    core->holder_count = core->grouped ? core->members - 1 : 1;
    for (uint32_t h = 0; h < core->holder_count; h++) {
        core->holders[h] = (holder){.process = event->peer, .rank = event->rank};
        if (core->grouped) {
            core->holders[h] = (holder){.process = pc_holder(core, h), .rank = event->carriers[h]};
        }
        for (int i = 0; i < 2; i++) {
            owns[i]->held[h] = owns[i]->held[h] && owns[i]->held_by[h] == core->holders[h].rank;
        }
    }
    core->taken.refused = false;
    core->kept.refused = false;
}

/* What is to be sent of this part to one of its holders. */
static bool next_to(pc *core, const own *o, uint32_t at, bool bulk, pc_send *out)
{
    holder *h = &core->holders[at];
    uint32_t pieces = copies_stripe(o->pieces, at, core->holder_count);

    if (o->held[at]) {
        return false;
    }
    out->to = h->process;
    if (h->begun != o->number) {
        h->begun = o->number;
        h->sent = 0;
        out->message = copies_message(core, PC_BEGIN, o->number);
        out->message.pieces = pieces;
        out->message.whole = o->pieces;
        out->message.committed = core->committed;
        return true;
    }
    if (!bulk || h->sent == pieces) {
        return false;
    }
    out->message = copies_message(core, PC_PIECE, o->number);
    out->message.pieces = pieces;
    out->message.index = h->sent++;
    return true;
}

/* One holder after the other. */
bool copies_next_own(pc *core, bool bulk, pc_send *out)
{
    const own *o = unheld(core);

    for (uint32_t i = 0; o != NULL && i < core->holder_count; i++) {
        uint32_t at = (core->holder_turn + i) % core->holder_count;

        if (next_to(core, o, at, bulk, out)) {
            core->holder_turn = at + 1;
            return true;
        }
    }
    return false;
}

bool copies_has_own(const pc *core)
{
    const own *o = unheld((pc *)(uintptr_t)core);

    for (uint32_t i = 0; o != NULL && i < core->holder_count; i++) {
        const holder *h = &core->holders[i];

        if (!o->held[i] && (h->begun != o->number || h->sent < copies_stripe(o->pieces, i, core->holder_count))) {
            return true;
        }
    }
    return false;
}

uint32_t pc_holders(const pc *core)
{
    return core->holder_count;
}

uint32_t pc_holder(const pc *core, uint32_t at)
{
    if (!core->grouped) {
        return at < core->holder_count ? core->holders[at].process : PC_NONE;
    }
    return at + 1 < core->members ? core->group[(core->place + 1 + at) % core->members] : PC_NONE;
}

bool pc_is_held(const pc *core, uint64_t number)
{
    const own *o = copies_own_part((pc *)(uintptr_t)core, number);

    return o != NULL && is_held(core, o);
}
