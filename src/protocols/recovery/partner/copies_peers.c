/* The table of the processes that this one has to do with, and the small messages due to them. */
#include "protocols/recovery/partner/copies_parts.h"

#include <string.h>

/* The index at which this process is or belongs. */
static uint32_t position_of(const pc *core, uint32_t process)
{
    uint32_t low = 0;

    for (uint32_t high = core->peer_count; low < high;) {
        const uint32_t middle = low + ((high - low) / 2);

        if (core->peers[middle].process < process) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

peer *copies_find(const pc *core, uint32_t process)
{
    const uint32_t at = position_of(core, process);

    return at < core->peer_count && core->peers[at].process == process ? (peer *)(uintptr_t)&core->peers[at] : NULL;
}

static void add_peer(pc *core, uint32_t process)
{
    const uint32_t at = position_of(core, process);

    if (process < core->count && copies_find(core, process) == NULL) {
        memmove(&core->peers[at + 1], &core->peers[at], (core->peer_count++ - at) * sizeof(peer));
        core->peers[at] = (peer){.process = process};
    }
}

size_t pc_bytes(const pc *core, const pc_event *event)
{
    return sizeof(pc) + (core == NULL ? 0 : ((size_t)core->peer_count + event->process_count + 1) * sizeof(peer));
}

void copies_add_peers(pc *core, const pc_event *event)
{
    if (event->kind == PC_MESSAGE) {
        add_peer(core, event->message.kind == PC_ASK ? event->message.process : event->peer);
    }
    for (uint32_t i = 0; i < event->process_count; i++) {
        add_peer(core, event->processes[i]);
    }
}

/* After a view, when nothing is being prepared, served or wanted. */
void copies_drop_idle_peers(pc *core)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < core->peer_count; i++) {
        const peer *of = &core->peers[i];

        if (of->committed.number != 0 || of->due != 0 || (of->asked != 0 && of->asked_view > core->view) ||
            copies_is_member(core, of->process)) {
            core->peers[kept++] = *of;
        }
    }
    core->peer_count = kept;
}

void copies_set_due(pc *core, uint32_t who, uint8_t what)
{
    core->due += copies_find(core, who)->due == 0;
    copies_find(core, who)->due |= what;
}

void copies_clear_due(pc *core, uint32_t who, uint8_t what)
{
    uint8_t before = copies_find(core, who)->due;

    copies_find(core, who)->due = (uint8_t)(before & ~what);
    core->due -= before != 0 && copies_find(core, who)->due == 0;
}

void copies_reply(pc *core, uint32_t who, uint8_t what, uint64_t number)
{
    copies_clear_due(core, who, DUE_HELD | DUE_REFUSED);
    copies_find(core, who)->reply = number;
    copies_set_due(core, who, what);
}

pc_message copies_message(const pc *core, pc_kind kind, uint64_t number)
{
    return (pc_message){.kind = (uint32_t)kind, .view = core->view, .number = number};
}
