/* Captured state on its way back to its owner, which reads it in pieces from where it lies: in a
 * part's file, or in the cut that this rank has kept. */
#include "rank/membership/transfer_meter.h"
#include "rank/snapshot/captured/parts.h"

#include "foundation/os/notify.h"
#include "protocols/snapshot/part/read/captured_source.h"
#include "rank/membership/launch_history.h"
#include "rank/membership/membership.h"

static const void *view_memory(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    (void)bytes;
    (void)buffer;
    (void)error;
    return (const char *)context + offset;
}

bool cairn_captured_is_loading(const cairn_process *p)
{
    return p->checkpoint->captured != NULL && p->checkpoint->captured->loaded.view != NULL;
}

void cairn_captured_release(cairn_process *p)
{
    struct captured *own = p->checkpoint->captured;

    if (own->loaded.view != view_memory) {
        cairn_captured_source_close(&own->loaded);
    }
    own->loaded = (cairn_byte_source){0};
}

void cairn_captured_unload(cairn_process *process)
{
    cairn_enter(process);
    struct captured *own = process->checkpoint->captured;
    const bool begins_launch = cairn_captured_is_loading(process) && process->incarnation == process->launch;

    if (own != NULL) {
        if (own->restarted[0] != '\0') {
            cairn_notify(CAIRN_NOTE, "%s", own->restarted);
        }
        own->restarted[0] = '\0';
        if (cairn_captured_is_loading(process)) {
            cairn_prune_after_restore(process);
        }
        cairn_captured_release(process);
        cairn_transfer_end_restoring();
    }
    if (begins_launch) {
        cairn_launch_history_began((beat_start){.snapshot = process->checkpoint->stats.last});
        cairn_beat_publish(process);
    }
    cairn_exit_call(process);
}

static void hand_over(struct captured *own, size_t bytes)
{
    own->last_bytes = bytes;
    own->last_estimate = 0;
    own->expected = bytes;
    own->hooks->load(own->context, &own->loaded, bytes);
}

void cairn_captured_load(cairn_process *p, const void *data, size_t bytes)
{
    struct captured *own = p->checkpoint->captured;

    cairn_captured_release(p);
    own->loaded = (cairn_byte_source){.view = view_memory, .context = (void *)(uintptr_t)(data != NULL ? data : "")};
    hand_over(own, bytes);
}

cairn_status cairn_captured_load_part(cairn_process *p, cairn_part *part)
{
    struct captured *own = p->checkpoint->captured;

    cairn_captured_release(p);
    const cairn_status status = cairn_captured_source_open(&own->loaded, part, &p->error);

    if (status == CAIRN_OK) {
        hand_over(own, (size_t)cairn_part_captured(part, NULL)->bytes);
    }
    return status;
}
