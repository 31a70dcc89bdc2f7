/* The core's events and what is due: each message goes to the file of the role that it is for. */
#include "protocols/recovery/partner/copies_parts.h"

#include <string.h>

pc *pc_init(void *memory, uint32_t count, uint32_t self)
{
    pc *core = memory;

    *core = (pc){.count = count, .self = self, .from = PC_NONE};
    return core;
}

/* ---------------------------------------------------------------- views */

static void install(pc *core, const pc_event *event)
{
    core->view = event->view;
    core->self = event->peer;
    core->place = copies_place_of(core, core->self);
    core->holder_count = 0;
    core->committed = event->number;
    core->serving = 0;
    core->due = 0;
    core->wanted = 0;
    core->from = PC_NONE;
    if (core->taken.number == event->number) {
        core->kept = core->taken;
    } else if (core->kept.number != event->number) {
        core->kept = (own){0};
    }
    core->taken = (own){0};
    for (uint32_t i = 0; i < core->peer_count; i++) {
        peer *of = &core->peers[i];

        if (copies_is_whole(&of->prepared) && of->prepared.number == event->number) {
            copies_promote(of);
        } else if (of->committed.number != event->number) {
            of->committed = (copy){0};
        }
        of->prepared = (copy){0};
        of->serving = (copy){0};
        of->due = 0;
        if (of->asked != 0 && of->asked_view == core->view) {
            copies_set_due(core, of->process, DUE_ANSWER);
        }
    }
    copies_drop_idle_peers(core);
}

/* It is answered in the view that it is of: one of a later view takes the place of one that is not
 * answered yet. */
static void hear_ask(pc *core, const pc_message *m)
{
    peer *of;

    if (m->process >= core->count || m->process == core->self || m->number == 0) {
        return;
    }
    of = copies_find(core, m->process);
    if (m->view < core->view || (of->asked != 0 && m->view < of->asked_view)) {
        return;
    }
    of->asked = m->number;
    of->asked_view = m->view;
    if (m->view == core->view) {
        copies_set_due(core, m->process, DUE_ANSWER);
    } else {
        copies_clear_due(core, m->process, DUE_ANSWER);
    }
}

static void hear(pc *core, const pc_event *event, pc_output *out)
{
    const pc_message *m = &event->message;

    if (m->kind == PC_ASK) {
        hear_ask(core, m);
        return;
    }
    if (m->view != core->view || event->peer >= core->count || event->peer == core->self) {
        return;
    }
    switch ((pc_kind)m->kind) {
    case PC_BEGIN:
        copies_begin(core, event->peer, m);
        break;
    case PC_PIECE:
        copies_take_piece(core, event, out);
        break;
    case PC_HELD:
    case PC_REFUSED:
        copies_answered(core, event, out);
        break;
    case PC_HAVE:
    case PC_LACK:
        copies_hear_answer(core, event, out);
        break;
    case PC_TAKE:
        copies_serve(core, event->peer, m);
        break;
    case PC_BACK:
        copies_take_back(core, event, out);
        break;
    default:
        break;
    }
    out->changed = m->kind == PC_BEGIN || m->kind == PC_PIECE;
}

void pc_step(pc *core, const pc_event *event, pc_output *out)
{
    memset(out, 0, sizeof *out);
    copies_add_peers(core, event);
    switch (event->kind) {
    case PC_VIEWED:
        if (event->view > core->view) {
            install(core, event);
            out->changed = true;
        }
        break;
    case PC_GROUPED:
        if (event->process_count >= 2 && event->process_count <= PC_GROUP_MAX) {
            copies_set_group(core, event);
        }
        break;
    case PC_PLACED:
        copies_set_holders(core, event);
        break;
    case PC_TAKEN:
        if (event->number > core->committed && event->pieces > 0) {
            core->taken = (own){.number = event->number, .pieces = event->pieces};
            if (core->grouped && copies_is_together(core, event->number)) {
                copies_say_together(core, event->number);
            }
        }
        break;
    case PC_GONE: {
        own *o = copies_own_part(core, event->number);

        if (o != NULL) {
            *o = (own){0};
        }
        break;
    }
    case PC_COMMITTED:
        copies_commit(core, event->number);
        out->changed = true;
        break;
    case PC_MESSAGE:
        hear(core, event, out);
        break;
    case PC_NO_ROOM:
        if (copies_find(core, event->peer) != NULL) {
            copies_refuse(core, event->peer, event->number);
            out->changed = true;
        }
        break;
    case PC_WANT:
        copies_want(core, event, out);
        break;
    }
}

/* ---------------------------------------------------------------- sending */

static void next_due(pc *core, uint32_t who, pc_send *out)
{
    peer *to = copies_find(core, who);

    out->to = who;
    if ((to->due & DUE_ASK) != 0) {
        copies_clear_due(core, who, DUE_ASK);
        out->message = copies_message(core, PC_ASK, core->wanted);
        out->message.process = core->self;
    } else if ((to->due & DUE_ANSWER) != 0) {
        uint32_t pieces;
        bool has = copies_serves(core, who, to->asked, &pieces);

        copies_clear_due(core, who, DUE_ANSWER);
        out->message = copies_message(core, has ? PC_HAVE : PC_LACK, to->asked);
        out->message.pieces = has ? pieces : 0;
        out->message.whole = has ? to->committed.whole : 0;
        to->asked = 0;
    } else if ((to->due & DUE_TAKE) != 0) {
        copies_clear_due(core, who, DUE_TAKE);
        out->message = copies_message(core, PC_TAKE, core->wanted);
    } else {
        out->message = copies_message(core, (to->due & DUE_HELD) != 0 ? PC_HELD : PC_REFUSED, to->reply);
        copies_clear_due(core, who, DUE_HELD | DUE_REFUSED);
    }
}

bool pc_next(pc *core, bool bulk, pc_send *out)
{
    for (uint32_t i = 0; core->due > 0 && i < core->peer_count; i++) {
        if (core->peers[i].due != 0) {
            next_due(core, core->peers[i].process, out);
            return true;
        }
    }
    if (bulk && core->serving > 0 && copies_next_served(core, out)) {
        return true;
    }
    return copies_next_own(core, bulk, out);
}

bool pc_has_next(const pc *core)
{
    return core->due > 0 || core->serving > 0 || copies_has_own(core);
}

uint64_t pc_copy(const pc *core, uint32_t owner, bool committed)
{
    const peer *of = copies_find(core, owner);

    if (of == NULL) {
        return 0;
    }
    return committed ? of->committed.number : of->prepared.number;
}
