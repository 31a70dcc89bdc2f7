/* This process without its part: who has it, and taking it from there. */
#include "protocols/recovery/partner/copies_parts.h"

static void stop_wanting(pc *core)
{
    core->wanted = 0;
    core->from = PC_NONE;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        copies_clear_due(core, core->peers[i].process, DUE_ASK | DUE_TAKE);
    }
}

static void cannot(pc *core, pc_output *out)
{
    out->unavailable = true;
    out->number = core->wanted;
    stop_wanting(core);
}

/* All of the group, or nobody. */
static void choose_group(pc *core, pc_output *out)
{
    uint32_t has = 0;

    for (uint32_t i = 0; i < core->members; i++) {
        if (i != core->place && copies_find(core, core->group[i])->answer == LACKS) {
            cannot(core, out);
            return;
        }
        has += i != core->place && copies_find(core, core->group[i])->answer == HAS;
    }
    if (has + 1 < core->members) {
        return;
    }
    for (uint32_t i = 0; i < core->members; i++) {
        if (i != core->place) {
            core->from = core->group[i];
            copies_find(core, core->group[i])->back = 0;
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
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].answer == HAS) {
            core->from = core->peers[i].process;
            copies_set_due(core, core->from, DUE_TAKE);
            return;
        }
        open = open || core->peers[i].answer == OPEN;
    }
    core->from = PC_NONE;
    if (!open) {
        cannot(core, out);
    }
}

void copies_want(pc *core, const pc_event *event, pc_output *out)
{
    const uint32_t *holders = core->grouped ? core->group : event->processes;
    const uint32_t holder_count = core->grouped ? core->members : event->process_count;

    core->wanted = event->number;
    core->whole = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        core->peers[i].answer = LACKS;
    }
    for (uint32_t i = 0; i < holder_count; i++) {
        if (holders[i] != core->self && holders[i] < core->count) {
            copies_find(core, holders[i])->answer = OPEN;
            copies_set_due(core, holders[i], DUE_ASK);
        }
    }
    choose(core, out);
}

/* All of the group speak of the same part, and none offers less than its cells, or more with nobody
 * to add to. */
static bool fits(pc *core, uint32_t who, uint32_t whole)
{
    const peer *of = copies_find(core, who);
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
    peer *of = copies_find(core, event->peer);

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
    peer *of = copies_find(core, event->peer);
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
        all = all && (i == core->place ||
                      copies_find(core, core->group[i])->back == copies_find(core, core->group[i])->has_pieces);
    }
    if (!all) {
        return;
    }
    out->fetched = true;
    core->kept = (own){.number = core->wanted, .pieces = core->whole};
    for (uint32_t h = 0; h + 1 < core->members; h++) {
        core->kept.held[h] = true;
        core->kept.held_by[h] = copies_find(core, pc_holder(core, h))->rank;
    }
    stop_wanting(core);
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
        copies_find(core, event->peer)->answer = LACKS;
        choose(core, out);
        return;
    }
    out->stored = true;
    if (++core->got < copies_find(core, event->peer)->has_pieces) {
        return;
    }
    out->fetched = true;
    core->kept = (own){.number = core->wanted, .pieces = core->got, .held = {true}, .held_by = {event->rank}};
    stop_wanting(core);
}
