/* This process as holder of the parts of others: preparing a copy, committing it, giving it
 * back. */
#include "protocols/recovery/partner/copies_parts.h"

bool copies_is_whole(const copy *c)
{
    return c->number != 0 && c->got == c->pieces;
}

bool copies_is_together(pc *core, uint64_t number)
{
    bool all = copies_own_part(core, number) != NULL;

    for (uint32_t i = 0; i < core->members && all; i++) {
        const peer *of = copies_find(core, core->group[i]);

        all = i == core->place || of->committed.number == number ||
              (of->prepared.number == number && copies_is_whole(&of->prepared));
    }
    return all;
}

void copies_say_together(pc *core, uint64_t number)
{
    for (uint32_t i = 0; i < core->members; i++) {
        if (i != core->place) {
            copies_reply(core, core->group[i], DUE_HELD, number);
        }
    }
}

void copies_promote(peer *of)
{
    of->committed = of->prepared;
    of->prepared = (copy){0};
}

void copies_commit(pc *core, uint64_t number)
{
    if (number <= core->committed) {
        return;
    }
    core->committed = number;
    if (core->taken.number == number) {
        core->kept = core->taken;
        core->taken = (own){0};
    } else {
        core->kept = (own){0};
        core->taken = core->taken.number < number ? (own){0} : core->taken;
    }
    for (uint32_t i = 0; i < core->peer_count; i++) {
        peer *of = &core->peers[i];

        if (copies_is_whole(&of->prepared) && of->prepared.number == number) {
            copies_promote(of);
        } else {
            of->committed = (copy){0};
            of->prepared = of->prepared.number < number ? (copy){0} : of->prepared;
        }
    }
}

/* A copy has become whole. */
static void got_all(pc *core, uint32_t owner)
{
    peer *of = copies_find(core, owner);
    uint64_t number = of->prepared.number;

    if (!core->grouped) {
        copies_reply(core, owner, DUE_HELD, number);
    } else if (copies_is_together(core, number)) {
        copies_say_together(core, number);
    }
    if (number == core->committed) {
        copies_promote(of);
    }
}

void copies_begin(pc *core, uint32_t owner, const pc_message *m)
{
    uint32_t pieces = m->pieces;

    copies_commit(core, m->committed);
    if (m->number < core->committed || (core->grouped ? m->whole : m->pieces) == 0) {
        return; /* nobody will go back to it any more */
    }
    if (core->grouped && !copies_is_member(core, owner)) {
        copies_reply(core, owner, DUE_REFUSED, m->number);
        return;
    }
    if (core->grouped) {
        pieces =
            copies_stripe(m->whole, copies_turn_of(core, copies_place_of(core, owner), core->place), core->members - 1);
    }
    /* The owner did not hear that it is held. */
    if (copies_find(core, owner)->committed.number == m->number) {
        copies_find(core, owner)->prepared = (copy){0};
        if (!core->grouped || copies_is_together(core, m->number)) {
            copies_reply(core, owner, DUE_HELD, m->number);
        }
        return;
    }
    if (copies_is_whole(&copies_find(core, owner)->prepared) && m->number < copies_find(core, owner)->prepared.number) {
        copies_reply(core, owner, DUE_REFUSED,
                     m->number); /* what is here may be committed, and neither has heard of it */
        return;
    }
    copies_find(core, owner)->prepared = (copy){.number = m->number, .pieces = pieces, .whole = m->whole};
    if (pieces == 0) {
        got_all(core, owner);
    }
}

void copies_refuse(pc *core, uint32_t owner, uint64_t number)
{
    if (copies_find(core, owner)->prepared.number == number) {
        copies_find(core, owner)->prepared = (copy){0};
        copies_reply(core, owner, DUE_REFUSED, number);
    }
}

void copies_take_piece(pc *core, const pc_event *event, pc_output *out)
{
    peer *of = copies_find(core, event->peer);
    copy *c = &of->prepared;

    if (c->number != event->message.number || c->number == 0 || event->message.index != c->got) {
        return;
    }
    if (!event->good) {
        copies_refuse(core, event->peer, c->number);
        return;
    }
    c->got++;
    out->stored = true;
    out->peer = event->peer;
    out->number = c->number;
    if (copies_is_whole(c)) {
        got_all(core, event->peer);
    }
}

bool copies_serves(pc *core, uint32_t who, uint64_t number, uint32_t *pieces)
{
    const peer *of = copies_find(core, who);

    *pieces = of->committed.pieces;
    if (number == 0 || of->committed.number != number) {
        return false;
    }
    if (!core->grouped) {
        return true;
    }
    if (!copies_is_member(core, who) || core->kept.number != number || !copies_is_together(core, number)) {
        return false;
    }
    *pieces += core->kept.pieces - copies_stripe(core->kept.pieces,
                                                 copies_turn_of(core, core->place, copies_place_of(core, who)),
                                                 core->members - 1);
    return true;
}

void copies_serve(pc *core, uint32_t who, const pc_message *m)
{
    peer *of = copies_find(core, who);
    uint32_t pieces;

    if (of->serving.number != 0 || !copies_serves(core, who, m->number, &pieces) || pieces == 0) {
        return;
    }
    of->serving = (copy){.number = m->number, .pieces = pieces};
    core->serving++;
}

bool copies_next_served(pc *core, pc_send *out)
{
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const uint32_t at = (core->turn + i) % core->peer_count;
        copy *c = &core->peers[at].serving;

        if (c->number == 0) {
            continue;
        }
        core->turn = at + 1;
        out->to = core->peers[at].process;
        out->message = copies_message(core, PC_BACK, c->number);
        out->message.pieces = c->pieces;
        out->message.index = c->got++;
        if (c->got == c->pieces) {
            *c = (copy){0};
            core->serving--;
        }
        return true;
    }
    return false;
}
