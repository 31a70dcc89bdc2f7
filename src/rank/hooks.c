#include "rank/hooks.h"

#include "rank/membership/stacks.h"
#include "rank/recovery/partner/partner.h"
#include "rank/recovery/recover.h"
#include "rank/runtime/modules.h"

#include <unistd.h>

/* As often as anything is driven: a spinning wait comes here at every microsecond. */
static void drive(cairn_process *p)
{
    double now = 0.0;

    cairn_checkpoint_drive(p);
    if (p->consensus != NULL) {
        now = cairn_monotonic(); /* once for all below */
        cairn_socket_gather(p, true);
        cairn_consensus_drive(p, now);
        cairn_socket_gather(p, false);
        cairn_checkpoint_settle(p); /* what was chosen */
        CAIRN_FOR_MODULES_WITH(drive) {
            module->drive(p, now);
        }
    }
    if (__builtin_expect(p->survive, 0)) {
        cairn_agree_on_lost(p);
        cairn_lost_drive(p);
    }
    if (__builtin_expect(p->recovery != NULL, 0)) {
        cairn_recovery_drive(p, now);
        if (p->copies != NULL) {
            cairn_copies_drive(p);
            cairn_checkpoint_settle(p); /* what is at a partner */
        }
    }
}

static void timers(cairn_process *p)
{
    double now = cairn_monotonic();

    if (p->coords != NULL || cairn_stacks_pending(p) != 0) { /* these have timers of their own */
        cairn_note_need(p);
    }
    cairn_signals_drive(p, now);
    cairn_kills_drive(p, now);
    cairn_attendance_drive(p);
    cairn_rehearsal_drive(p, now);
    cairn_schedule_drive(p, now);
    if (__builtin_expect(p->stands_still, 0)) {
        cairn_deadlocked_drive(p);
    }
    cairn_beat_drive(p, now);
    cairn_stacks_drive(p, now);
}

/* Of one runtime to another. */
static void take_control(cairn_process *p, const cairn_frame *frame)
{
    uint64_t number = frame->envelope->sequence;

    switch ((enum control)frame->envelope->tag) {
    case CONTROL_KILL:
        cairn_kill_ordered(p, number);
        break;
    case CONTROL_STOPPING:
        cairn_stop_announced(p, number != 0);
        break;
    case CONTROL_STOP_REQUEST:
        cairn_stop_note_request(p);
        break;
    case CONTROL_STOP:
        cairn_set_stopped(p);
        break;
    case CONTROL_TENTATIVE:
    case CONTROL_FAR_FROM_END:
        cairn_tentative_told(p, frame);
        break;
    case CONTROL_JOINING:
    case CONTROL_LEAVING:
        cairn_attendance_told(p, frame);
        break;
    case CONTROL_SUMMARY:
    case CONTROL_ROUND:
        cairn_beat_told(p, frame);
        break;
    case CONTROL_UNSERVED:
        cairn_consensus_unserved(p, frame->from);
        break;
    case CONTROL_UNDECIDED:
        cairn_snapshots_undecided(p);
        break;
    case CONTROL_RECOVERY:
        cairn_recovery_told(p, frame);
        break;
    case CONTROL_RECOVERED:
        cairn_recovery_announced(p, frame);
        break;
    case CONTROL_RESUMED:
        cairn_recovery_resumed(p, frame);
        break;
    case CONTROL_END:
        _exit((int)number);
    case CONTROL_STANDS_IN:
    case CONTROL_TAKEN:
        cairn_stand_in_told(p, frame);
        break;
    case CONTROL_LOST:
        cairn_lose(p, p->self, false);
        break;
    case CONTROL_SUSPICION:
        cairn_detector_told(p, frame);
        break;
    case CONTROL_VOID:
        cairn_levels_void_told(p, frame);
        break;
    case CONTROL_FLUSH:
        cairn_flush_told(p, number);
        break;
    case CONTROL_FLUSHED:
        cairn_flush_reported(p, frame);
        break;
    case CONTROL_SPACE_NEED:
        cairn_space_need_told(p, frame);
        break;
    case CONTROL_SPACE_VERDICT:
        cairn_space_verdict_told(p, frame);
        break;
    case CONTROL_HOST_FILE:
        cairn_host_file_frame(p, frame);
        break;
    default: /* of a later version */
        break;
    }
}

static bool take_frame(cairn_process *p, const cairn_frame *frame)
{
    switch ((cairn_kind)frame->envelope->kind) {
    case CAIRN_KIND_SNAPSHOT:
        if (frame->from < p->count) { /* a spare has no channels */
            cairn_checkpoint_frame(p, frame);
        }
        return true;
    case CAIRN_KIND_CONTROL:
        take_control(p, frame);
        return true;
    case CAIRN_KIND_CONSENSUS:
        cairn_socket_gather(p, true);
        cairn_consensus_frame(p, frame);
        cairn_socket_gather(p, false);
        return true;
    case CAIRN_KIND_COPY:
        cairn_copies_frame(p, frame, false);
        return true;
    default:
        CAIRN_FOR_MODULES_WITH(frame) {
            if (module->frame_kind == frame->envelope->kind) {
                module->frame(p, frame);
                return true;
            }
        }
        return false;
    }
}

static void drop_copy(cairn_process *p, const cairn_frame *frame)
{
    cairn_copies_frame(p, frame, true);
}

static bool send_to_partners(cairn_process *p, const cut *c)
{
    return cairn_copies_taken(p, c->is_partial ? NULL : c);
}

const cairn_hooks cairn_hook_table = {.drive = drive,
                                      .timers = timers,
                                      .frame = take_frame,
                                      .drop = drop_copy,
                                      .arrives = cairn_checkpoint_arrives,
                                      .add_to_cut = cairn_checkpoint_keeps,
                                      .first_send = cairn_checkpoint_sends,
                                      .waits_for_held = cairn_checkpoint_waits_for_held,
                                      .others_stand_still = cairn_lenders_block,
                                      .excuses_wait = cairn_lenders_excuse_wait,
                                      .patience = cairn_checkpoint_patience,
                                      .lost = cairn_checkpoint_lost,
                                      .recorded = send_to_partners,
                                      .released = cairn_copies_gone,
                                      .committed = cairn_copies_committed};
