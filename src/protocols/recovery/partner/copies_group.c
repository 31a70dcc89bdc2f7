/* Groups: who holds whose pieces, and where a piece is in a part or a parity. */
#include "protocols/recovery/partner/copies_parts.h"

#include <string.h>

uint32_t copies_place_of(const pc *core, uint32_t process)
{
    uint32_t at = 0;

    while (at < core->members && core->group[at] != process) {
        at++;
    }
    return at;
}

bool copies_is_member(const pc *core, uint32_t process)
{
    return copies_place_of(core, process) < core->members;
}

uint32_t copies_turn_of(const pc *core, uint32_t owner, uint32_t keeper)
{
    return (keeper + core->members - owner - 1) % core->members;
}

uint32_t copies_stripe(uint32_t pieces, uint32_t at, uint32_t holders)
{
    return at < holders && at < pieces ? (pieces - at + holders - 1) / holders : 0;
}

void copies_set_group(pc *core, const pc_event *event)
{
    core->grouped = true;
    core->members = event->process_count;
    memcpy(core->group, event->processes, core->members * sizeof *core->group);
    core->place = copies_place_of(core, core->self);
}

uint32_t pc_piece_at(const pc *core, uint32_t owner, uint32_t keeper, uint32_t index)
{
    if (!core->grouped) {
        return index;
    }
    return index * (core->members - 1) +
           copies_turn_of(core, copies_place_of(core, owner), copies_place_of(core, keeper));
}

bool pc_served(const pc *core, uint32_t who, uint32_t index, uint32_t *at)
{
    uint32_t holders = core->members - 1;
    uint32_t skipped = copies_turn_of(core, core->place, copies_place_of(core, who));
    uint32_t others = core->kept.pieces - copies_stripe(core->kept.pieces, skipped, holders);
    uint32_t in_row;

    if (index >= others) {
        *at = index - others;
        return false;
    }
    in_row = index % (holders - 1);
    *at = index / (holders - 1) * holders + (in_row >= skipped ? in_row + 1 : in_row);
    return true;
}

bool pc_returned(const pc *core, uint32_t from, uint32_t index, uint32_t *at, bool *parity)
{
    uint32_t holders = core->members - 1;
    uint32_t at_from = copies_place_of(core, from);
    uint32_t skipped = copies_turn_of(core, at_from, core->place);
    uint32_t own_turn = copies_turn_of(core, core->place, at_from);
    uint32_t cells = copies_stripe(core->whole, own_turn, holders);
    uint32_t others = copies_find(core, from)->has_pieces - cells;
    uint32_t in_row;
    uint32_t turn;

    *parity = index >= others || holders < 2; /* a group of two has nothing but parities */
    if (*parity) {
        *at = (index - others) * holders + own_turn;
        return *at < core->whole;
    }
    in_row = index % (holders - 1);
    turn = in_row >= skipped ? in_row + 1 : in_row; /* of the peer's holders: who has added it */
    *at = index / (holders - 1) * holders + copies_turn_of(core, core->place, (at_from + 1 + turn) % core->members);
    return *at < core->whole;
}
