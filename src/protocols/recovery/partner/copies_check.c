/* Invariants:
 *   P1 A committed copy is whole and of the newest snapshot that is known here to be committed.
 *   P2 A copy that is being prepared is of no older one, and has no more pieces than there are.
 *   P3 What this process has taken and not heard to be committed is newer than what it keeps.
 *   P4 Who wants its part gets pieces from one that has said HAVE, in their order; in a group from
 *   all of them. */
#include "protocols/recovery/partner/copies_parts.h"

bool pc_check(const pc *core, const char **broken)
{
    const char *name = NULL;
    uint32_t due = 0;
    uint32_t serving = 0;

    for (uint32_t i = 0; i < core->peer_count; i++) {
        const peer *of = &core->peers[i];

        due += of->due != 0;
        serving += of->serving.number != 0;
        if (of->committed.number != 0 &&
            (!copies_is_whole(&of->committed) || of->committed.number != core->committed)) {
            name = "P1: a committed copy is not whole, or not of the newest committed snapshot";
        }
        if (of->prepared.number != 0 &&
            (of->prepared.number < core->committed || of->prepared.got > of->prepared.pieces)) {
            name = "P2: a copy is prepared of what nobody goes back to, or has too many pieces";
        }
    }
    if (core->taken.number != 0 && (core->taken.number <= core->committed || core->taken.number <= core->kept.number)) {
        name = "P3: what was taken is not newer than what is kept";
    }
    if (core->from != PC_NONE && (core->wanted == 0 || copies_find(core, core->from)->answer != HAS ||
                                  (!core->grouped && core->got >= copies_find(core, core->from)->has_pieces))) {
        name = "P4: pieces come from one that does not have them";
    }
    for (uint32_t i = 0; core->from != PC_NONE && i < core->members; i++) {
        const peer *of = copies_find(core, core->group[i]);

        if (i != core->place && (of->answer != HAS || of->back > of->has_pieces)) {
            name = "P4: a part is put together without all of the group";
        }
    }
    if (due != core->due || serving != core->serving) {
        name = "what is due is counted wrongly";
    }
    if (broken != NULL) {
        *broken = name;
    }
    return name == NULL;
}
