/* Who asks for a snapshot: the clock, signals, the job; and the last one before the job stops. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/membership/launch_history.h"

#include <inttypes.h>
#include <math.h>

#define SIGNAL_MERGE_SECONDS 0.5
#define ANNOUNCE_SECONDS     1.0
#define UNRESTORED_SECONDS   2.0 /* a job that is to stop is given so long to call cairn_restore */

static void log_begin(const cairn_process *p, const char *why)
{
    const uint64_t latest = cl_latest(p->checkpoint->core);

    if (cl_idle(p->checkpoint->core)) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "snapshot %" PRIu64 " begins: %s", latest + 1, why);
    } else {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "a snapshot is merged into the one that is under way, or follows it: %s", why);
    }
}

void cairn_snapshot_begin(cairn_process *p, const char *why)
{
    log_begin(p, why);
    p->checkpoint->attempt_began = cairn_monotonic();
    cairn_core_event(p, CL_INITIATE, 0);
}

/* mpirun forwards a signal to all ranks, and it reaches some of them after they have recorded the
 * snapshot that it caused. Only the coordinator knows yet whether that one goes to DIR. */
void cairn_snapshot_requested(cairn_process *p, const char *why)
{
    checkpoint *own = p->checkpoint;
    const bool is_recent = cairn_monotonic() - own->recorded_at <= SIGNAL_MERGE_SECONDS;

    if (!own->can_snapshot || p->finishing) {
        return;
    }
    if (p->self != COORDINATOR) {
        cairn_core_event(p, CL_INITIATE, is_recent ? cl_latest(own->core) : 0);
    } else if (!is_recent || (own->level.on && own->level.of != CAIRN_LEVEL_SHARED)) {
        own->level.wanted = CAIRN_LEVEL_SHARED;
        cairn_snapshot_begin(p, why);
    }
}

/* Without cairn_restore there is no last snapshot to wait for: a job that is at work already does
 * not call it any more. */
static bool cannot_restore(const cairn_process *p, double now)
{
    return !p->checkpoint->restored_once && (p->step != CAIRN_NO_STEP || now - cairn_job_began(p) > UNRESTORED_SECONDS);
}

/* Why no last snapshot can be taken, however long one waits; NULL: it can. */
static const char *why_no_last(const cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;

    if (p->gone > 0) {
        return "a rank is lost";
    }
    if (!own->restored_once) {
        return cannot_restore(p, now) ? "the job has not reached cairn_restore yet" : NULL;
    }
    if (own->why_unsaved[0] != '\0') {
        return own->why_unsaved;
    }
    if (p->consensus == NULL) {
        return "DIR was full when the job began";
    }
    if (cairn_consensus_over(p)) {
        return CAIRN_CONSENSUS_OVER_TEXT;
    }
    return own->undecided ? "whether the previous snapshot is committed will be known after a restart" : NULL;
}

/* When the coordinator will begin the next attempt; 0: it will not, or this is another rank. */
static double next_due(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    double due = cairn_snapshot_period(p) >= 0.0 ? own->next_snapshot : 0.0;

    for (int i = CAIRN_LEVEL_LOCAL; own->level.on && i < CAIRN_LEVELS; i++) {
        if (own->level.interval[i] >= 0.0 && (due <= 0.0 || own->level.next[i] < due)) {
            due = own->level.next[i];
        }
    }
    if (p->self != COORDINATOR || due <= 0.0) {
        return 0.0;
    }
    return due > own->not_before ? due : own->not_before;
}

static beat_reason reason_for(const checkpoint *own, double due)
{
    static const beat_reason of_bound[] = {[CAIRN_INTERVAL_BY_OPTIMUM] = BEAT_REASON_OPTIMUM,
                                           [CAIRN_INTERVAL_BY_SHORTEST] = BEAT_REASON_SHORTEST,
                                           [CAIRN_INTERVAL_BY_SHARE] = BEAT_REASON_SHARE,
                                           [CAIRN_INTERVAL_BY_RISK] = BEAT_REASON_RISK};

    if (due <= 0.0) {
        return BEAT_REASON_OFF;
    }
    if (own->failures > 0 || own->retry_due) {
        return BEAT_REASON_RETRY;
    }
    if (due <= own->not_before) {
        return BEAT_REASON_REST;
    }
    if (!own->pace.is_automatic || due < own->next_snapshot) {
        return BEAT_REASON_GIVEN;
    }
    return own->pace.since > 0.0 ? of_bound[own->pace.choice.bound] : BEAT_REASON_RETRY;
}

/* The supervisor shows it, and takes the grace period of a stop from the cost. */
static void publish_schedule(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    const double due = next_due(p);

    cairn_launch_history_planned((beat_schedule){.due_at = due,
                                                 .cost = own->pace.facts.cost,
                                                 .mtbf = own->pace.choice.mtbf,
                                                 .reason = reason_for(own, due),
                                                 .is_estimated = own->pace.facts.cost >= 2.0 * own->pace.measured});
}

/* A rank warns that it is late when it has a marker (absence.c), but no channel to it may be open.
 * So a rank that has waited long for the barrier opens those to its neighbours in the tree. One
 * that waits with its state lent opens all that it has used, since their peers may wait for it. */
static void announce_recording(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;
    const spanning_tree tree = spanning_of(p->count);

    if (cl_get_standing(own->core) != CL_RECORDED || own->absence.announced == cl_attempt(own->core) ||
        (now - own->recorded_at < ANNOUNCE_SECONDS && !(cairn_lenders_exist(p) && cl_is_unaligned(own->core)))) {
        return;
    }
    own->absence.announced = cl_attempt(own->core);
    if (p->self != COORDINATOR) {
        cairn_checkpoint_sends(p, spanning_parent(&tree, p->self));
    }
    for (uint32_t child = spanning_next_child(&tree, p->self, p->self); child != SPANNING_NONE;
         child = spanning_next_child(&tree, p->self, child)) {
        cairn_checkpoint_sends(p, child);
    }
    for (size_t i = 0; own->cut != NULL && own->cut->is_partial && i < own->cut->head.channel_count; i++) {
        if (own->cut->head.channels[i].peer != p->self) {
            cairn_checkpoint_sends(p, own->cut->head.channels[i].peer);
        }
    }
}

/* Why no snapshot may begin now, or NULL. */
static const char *why_wait(const checkpoint *own, double now)
{
    /* The first try of a last snapshot does not wait for the pause after a failed write. */
    if (now < own->not_before && (!own->stop_requested || own->stop_requested_at > 0.0)) {
        return "the job computes for a while after an attempt that has failed, or made it wait";
    }
    /* Other ranks would write beside the snapshot that is being removed, so DIR would need space
     * for K + 2. A last snapshot is urgent, and waits only where space is known to be short. */
    if (own->prunes > 0 && (!own->stop_requested || own->disk_was_full)) {
        return "an old snapshot is being removed";
    }
    /* The core would begin the last snapshot as soon as a recorded one ends, before the pruning. */
    if (own->disk_was_full && cl_get_standing(own->core) >= CL_RECORDED) {
        return "the disk has been full, and the previous snapshot is still being written";
    }
    return NULL;
}

/* The log has each reason once, when it first delays a snapshot. */
static bool is_postponed(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;
    const char *const why = why_wait(own, now);

    if (why == NULL || !CAIRN_DEBUG_IS_ON(DEBUG_SNAPSHOT)) {
        own->postponed = NULL;
        return why != NULL;
    }
    const bool is_periodic = cairn_snapshot_period(p) >= 0.0 && now >= own->next_snapshot && cl_idle(own->core);

    if (why != own->postponed && (own->stop_requested ? !own->stop_begun : own->retry_due || is_periodic)) {
        own->postponed = why;
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "the next snapshot is postponed: %s (%.2f s of pause are left)", why,
                    fmax(own->not_before - now, 0.0));
    }
    return true;
}

static void begin_periodic(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    char why[160] = "";

    if (CAIRN_DEBUG_IS_ON(DEBUG_SNAPSHOT) && own->pace.is_automatic) {
        (void)snprintf(
            why, sizeof why,
            "it is due by the automatic interval of %.6g s, for a cost of %.3g s and %.0f s between failures",
            own->pace.choice.seconds, own->pace.facts.cost, own->pace.choice.mtbf);
    } else if (CAIRN_DEBUG_IS_ON(DEBUG_SNAPSHOT)) {
        (void)snprintf(why, sizeof why, "it is due by the interval of %g s", own->interval);
    }
    own->level.wanted = CAIRN_LEVEL_SHARED;
    cairn_snapshot_begin(p, why);
}

void cairn_schedule_drive(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;
    const char *why;

    cairn_absence_drive(p, now);
    cairn_stop_drive(p);
    cairn_tentative_drive(p, now);
    cairn_pace_drive(p, now);
    cairn_supply_drive(p, now, next_due(p));
    if (own->captured == NULL && p->is_active) {
        announce_recording(p, now);
    }
    /* In cairn_init all agree on many things, which takes seconds on a busy machine. A process that
     * stopped there would leave the others waiting for it. */
    if (p->self != cairn_coordinator(p) || cairn_job_began(p) <= 0.0) {
        return;
    }
    if (own->restored_once) { /* a copy to DIR waits for the next local snapshot */
        cairn_launch_history_scheduled(own->level.on && own->flush.interval >= 0.0
                                           ? own->flush.interval + fmax(own->level.interval[CAIRN_LEVEL_LOCAL], 0.0)
                                           : cairn_snapshot_period(p));
        publish_schedule(p);
    }
    why = own->stop_requested && !p->stopped && !p->finishing ? why_no_last(p, now) : NULL;
    if (why != NULL) {
        cairn_notify(CAIRN_NOTE, "the job stops without a last snapshot: %s", why);
        cairn_stop_all(p);
    }
    if (!own->can_snapshot || p->finishing || p->stopped || own->undecided) {
        return;
    }
    if (is_postponed(p, now)) {
        return;
    }
    if (own->stop_requested && !own->stop_begun) {
        /* Merged into an attempt that is not recorded yet, or the one after. */
        log_begin(p, "the job is to stop, and this is its last snapshot");
        own->retries = own->stop_requested_at > 0.0 ? own->retries : 0;
        own->stop_begun = true;
        own->stop_requested_at = now;
        own->level.wanted = CAIRN_LEVEL_SHARED;
        own->attempt_began = now;
        own->stop_heard_at = now;
        cairn_send_control(p, CAIRN_SPREAD_ALL, CONTROL_STOPPING, 0);
        cairn_core_event(p, CL_HURRY, 0);
    } else if (!own->stop_requested && cl_idle(own->core)) {
        if (own->retry_due) {
            own->retry_due = false;
            cairn_snapshot_begin(p, "the previous attempt was refused for a passing reason");
        } else if (cairn_snapshot_period(p) >= 0.0 && now >= own->next_snapshot) {
            begin_periodic(p);
        } else if (cairn_levels_due(p, now)) {
            cairn_snapshot_begin(p, "it is due by the interval of local storage or of memory");
        }
    }
}

void cairn_snapshots_undecided(cairn_process *p)
{
    p->checkpoint->undecided = true;
}

cairn_status cairn_snapshot(cairn_process *p)
{
    cairn_enter(p);
    if (!p->checkpoint->can_snapshot) {
        return cairn_say(p, CAIRN_E_STATE, "cairn_snapshot: %s",
                         p->dir[0] == '\0' ? "this run has no directory for snapshots"
                         : p->gone > 0     ? "a rank is lost"
                                           : "before cairn_restore");
    }
    if (p->checkpoint->level.on) {
        cairn_snapshot_requested(p, "the program has called cairn_snapshot");
    } else {
        if (p->self == COORDINATOR) { /* all ranks may call it */
            log_begin(p, "the program has called cairn_snapshot");
        }
        cairn_core_event(p, CL_INITIATE, 0);
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}
