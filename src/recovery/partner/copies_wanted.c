/* This process without its part: who has it, and taking it from there. */
#include "recovery/partner/copies_parts.h"

static void cannot(pc *core, pc_output *out)
{
    core->from = PC_NONE;
    out->unavailable = true;
    out->number = core->wanted;
    core->wanted = 0;
}

/* All of the group, or nobody. */
static void choose_group(pc *core, pc_output *out)
{
    uint32_t has = 0;

    if (core->members == 0) {
        cannot(core, out);
        return;
    }
    for (uint32_t i = 0; i < core->members; i++) {
        if (i != core->place && core->peers[core->group[i]].answer == LACKS) {
            cannot(core, out);
            return;
        }
        has += i != core->place && core->peers[core->group[i]].answer == HAS;
    }
    if (has + 1 < core->members) {
        return;
    }
    for (uint32_t i = 0; i < core->members; i++) {
        if (i != core->place) {
            core->from = core->group[i];
            core->peers[core->group[i]].back = 0;
            copies_set_due(core, core->group[i], DUE_TAKE);
        }
    }
}

static void choose(pc *core, pc_output *out)
{
    bool open = false;

    if (core->grouped) {
        choose_group(core, out);
        return;
    }
    core->got = 0;
    for (uint32_t i = 0; i < core->count; i++) {
        if (i != core->self && core->peers[i].answer == HAS) {
            core->from = i;
            copies_set_due(core, i, DUE_TAKE);
            return;
        }
        open = open || (i != core->self && core->peers[i].answer == OPEN);
    }
    core->from = PC_NONE;
    if (!open) {
        cannot(core, out);
    }
}

void copies_want(pc *core, uint64_t number, pc_output *out)
{
    core->wanted = number;
    core->whole = 0;
    core->asking = core->count > 1;
    for (uint32_t i = 0; i < core->count; i++) {
        core->peers[i].answer = OPEN;
    }
    choose(core, out);
}

/* All of the group speak of the same part, and none offers less than its cells, or more with nobody
 * to add to. */
static bool fits(pc *core, uint32_t who, uint32_t whole)
{
    const peer *of = &core->peers[who];
    uint32_t cells;

    core->whole = core->whole == 0 ? whole : core->whole;
    if (core->whole == 0 || core->whole != whole || !copies_is_member(core, who)) {
        return false;
    }
    cells = copies_stripe(whole, copies_turn_of(core, core->place, copies_place_of(core, who)), core->members - 1);
    return of->has_pieces >= cells && (core->members > 2 || of->has_pieces == cells);
}

void copies_hear_answer(pc *core, const pc_event *event, pc_output *out)
{
    peer *of = &core->peers[event->peer];

    if (core->wanted == 0 || core->wanted != event->message.number || of->answer != OPEN) {
        return;
    }
    of->answer = event->message.kind == PC_HAVE && (core->grouped || event->message.pieces > 0) ? HAS : LACKS;
    of->has_pieces = event->message.pieces;
    of->rank = event->rank;
    if (core->grouped && of->answer == HAS && !fits(core, event->peer, event->message.whole)) {
        of->answer = LACKS;
    }
    if (core->from == PC_NONE) {
        choose(core, out);
    }
}

/* A piece from one of the group, whose pieces come in order. */
static void take_share(pc *core, const pc_event *event, pc_output *out)
{
    peer *of = &core->peers[event->peer];
    bool all = true;

    if (core->wanted == 0 || core->wanted != event->message.number || core->from == PC_NONE || of->answer != HAS ||
        event->message.index != of->back || of->back == of->has_pieces) {
        return;
    }
    out->peer = event->peer;
    out->number = core->wanted;
    if (!event->good) {
        out->damaged = true;
        cannot(core, out);
        return;
    }
    out->stored = true;
    of->back++;
    for (uint32_t i = 0; i < core->members; i++) {
        all = all && (i == core->place || core->peers[core->group[i]].back == core->peers[core->group[i]].has_pieces);
    }
    if (!all) {
        return;
    }
    out->fetched = true;
    core->kept = (own){.number = core->wanted, .pieces = core->whole};
    for (uint32_t h = 0; h + 1 < core->members; h++) {
        core->kept.held[h] = true;
        core->kept.held_by[h] = core->peers[pc_holder(core, h)].rank;
    }
    core->wanted = 0;
    core->from = PC_NONE;
}

void copies_take_back(pc *core, const pc_event *event, pc_output *out)
{
    if (core->grouped) {
        take_share(core, event, out);
        return;
    }
    if (core->wanted == 0 || core->wanted != event->message.number || event->peer != core->from ||
        event->message.index != core->got) {
        return;
    }
    out->peer = event->peer;
    out->number = core->wanted;
    if (!event->good) {
        out->damaged = true;
        core->peers[event->peer].answer = LACKS;
        choose(core, out);
        return;
    }
    out->stored = true;
    if (++core->got < core->peers[event->peer].has_pieces) {
        return;
    }
    out->fetched = true;
    core->kept = (own){.number = core->wanted, .pieces = core->got, .held = {true}, .held_by = {event->rank}};
    core->wanted = 0;
    core->from = PC_NONE;
}
