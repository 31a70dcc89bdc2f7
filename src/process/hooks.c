#include "process/hooks.h"

#include "process/recovery/partner/partner.h"
#include "process/recovery/recover.h"
#include "process/replication/tables.h"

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
        cairn_tables_drive(p, now);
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

    cairn_signals_drive(p, now);
    cairn_kills_drive(p, now);
    cairn_schedule_drive(p, now);
    if (__builtin_expect(p->stands_still, 0)) {
        cairn_deadlocked_drive(p, now);
    }
    cairn_beat_drive(p, now);
}

/* Of one runtime to another. */
static void take_control(cairn_process *p, const cairn_frame *frame)
{
    uint64_t number = frame->envelope->sequence;

    switch ((enum control)frame->envelope->tag) {
    case CONTROL_KILL:
        cairn_kill_ordered(p, number);
        break;
    case CONTROL_SNAPSHOT_REQUEST:
        cairn_snapshot_requested(p);
        break;
    case CONTROL_STOP_REQUEST:
        cairn_stop_requested(p);
        break;
    case CONTROL_STOP:
        cairn_set_stopped(p);
        break;
    case CONTROL_LEAVING:
        cairn_set_left(p, frame->from);
        break;
    case CONTROL_UNSERVED:
        cairn_consensus_unserved(p, frame->from);
        break;
    case CONTROL_UNDECIDED:
        cairn_snapshots_undecided(p);
        break;
    case CONTROL_READY:
        cairn_ready_told(p, frame);
        break;
    case CONTROL_END:
        _exit((int)number);
    case CONTROL_ALL_LEFT:
        cairn_set_all_left(p);
        break;
    case CONTROL_SPAWN:
    case CONTROL_PORT:
    case CONTROL_CONNECTED:
    case CONTROL_UNBORN:
        cairn_spawn_told(p, frame);
        break;
    case CONTROL_HERE:
        cairn_detector_here(p, frame);
        break;
    case CONTROL_BEGUN:
        cairn_recovery_begun(p);
        break;
    case CONTROL_TAKEN:
        cairn_stand_in_relieved(p, (uint32_t)number);
        break;
    case CONTROL_LOST:
        cairn_lose(p, p->self);
        break;
    case CONTROL_ENDED:
        cairn_detector_told(p, number);
        break;
    case CONTROL_LEVEL:
        cairn_levels_told(p, number);
        break;
    case CONTROL_VOID:
        cairn_levels_void_told(p, frame);
        break;
    case CONTROL_FLUSH:
        cairn_flush_told(p, frame);
        break;
    case CONTROL_FLUSHED:
        cairn_flush_reported(p, frame->from, number);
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
    case CAIRN_KIND_TABLE:
        cairn_tables_frame(p, frame);
        return true;
    case CAIRN_KIND_COPY:
        cairn_copies_frame(p, frame, false);
        return true;
    default:
        return false;
    }
}

static void drop_copy(cairn_process *p, const cairn_frame *frame)
{
    cairn_copies_frame(p, frame, true);
}

static void report(const cairn_process *p, ready_report *r)
{
    r->latest = cairn_checkpoint_latest(p);
    cairn_copies_tell(p, r);
}

const cairn_hooks cairn_hook_table = {.drive = drive,
                                      .timers = timers,
                                      .frame = take_frame,
                                      .drop = drop_copy,
                                      .arrives = cairn_checkpoint_arrives,
                                      .add_to_cut = cairn_cut_add,
                                      .waits_for_held = cairn_checkpoint_waits_for_held,
                                      .ask_table = cairn_tables_ask,
                                      .forget_table = cairn_tables_forget,
                                      .patience = cairn_checkpoint_patience,
                                      .lost = cairn_checkpoint_lost,
                                      .report = report,
                                      .ready = cairn_recovery_ready,
                                      .recorded = cairn_copies_taken,
                                      .released = cairn_copies_gone,
                                      .committed = cairn_copies_committed};
