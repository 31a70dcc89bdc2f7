/* The messages that stop a job. A request goes up the tree, which avoids lost ranks, and each rank
 * passes on only one. The coordinator announces the last snapshot, and then orders the stop.
 * The job may request a stop too, and ask whether one is due. The supervisor may withdraw a stop
 * whose snapshot fails. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "rank/channel/launched.h"

#include <math.h>

static bool is_lost(const void *context, uint32_t rank)
{
    return cairn_is_gone(context, rank, 0);
}

static spanning_tree tree_of_survivors(const cairn_process *p)
{
    return (spanning_tree){.count = p->count, .fanout = SPANNING_FANOUT, .is_absent = is_lost, .context = p};
}

/* A parent may fail before it has passed the request on, so a new one is told again. */
static void pass_request(cairn_process *p)
{
    stopping *own = &p->checkpoint->stopping;
    const spanning_tree tree = tree_of_survivors(p);
    const uint32_t parent = spanning_parent(&tree, p->self);

    if (parent != SPANNING_NONE && (!own->is_passed_on || own->parent != parent)) {
        own->is_passed_on = true;
        own->parent = parent;
        cairn_send_control(p, parent, CONTROL_STOP_REQUEST, 0);
    }
}

/* The lost rank may have failed before it had passed the order on. */
static void repeat_order(cairn_process *p)
{
    const spanning_tree tree = tree_of_survivors(p);

    p->checkpoint->stopping.gone = p->gone;
    for (uint32_t child = spanning_next_child(&tree, p->self, p->self); child != SPANNING_NONE;
         child = spanning_next_child(&tree, p->self, child)) {
        cairn_send_control(p, child, CONTROL_STOP, 0);
    }
}

void cairn_stop_drive(cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    if (p->self >= p->count) {
        return;
    }
    if (p->stopped && own->stopping.gone != p->gone) {
        repeat_order(p);
    } else if (!p->stopped && own->stop_requested) {
        pass_request(p);
    }
}

void cairn_stop_note_request(cairn_process *p)
{
    p->checkpoint->stop_requested = true;
    cairn_stop_drive(p);
}

static void forget_stop(checkpoint *own)
{
    own->stop_requested = false;
    own->stop_requested_at = 0.0;
    own->stop_heard_at = 0.0;
    own->stop_begun = false;
    own->stopping = (stopping){.end_time = own->stopping.end_time};
}

void cairn_stop_announced(cairn_process *p, bool is_withdrawn)
{
    if (is_withdrawn) {
        forget_stop(p->checkpoint);
        return;
    }
    p->checkpoint->stop_requested = true;
    p->checkpoint->stop_heard_at = cairn_monotonic();
}

void cairn_stop_withdraw(cairn_process *p)
{
    CAIRN_ASSERT(p->self == cairn_coordinator(p) && !p->stopped);
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "the job goes on: the supervisor has withdrawn its stop");
    forget_stop(p->checkpoint);
    cairn_send_control(p, CAIRN_SPREAD_ALL, CONTROL_STOPPING, 1);
}

void cairn_stop_all(cairn_process *p)
{
    cairn_send_control(p, CAIRN_SPREAD_ALL, CONTROL_STOP, 0);
    cairn_set_stopped(p);
}

/* ---------------------------------------------------------------- for the job */

cairn_status cairn_stop_start(cairn_process *p, cairn_error *error)
{
    stopping *own = &p->checkpoint->stopping;

    own->end_time = cairn_launched_is_saved_whole() ? 0 : cairn_config_end_time();
    return cairn_config_read(CONFIG_END_TIME, &own->end_time, error); /* for an invalid value */
}

double cairn_seconds_left(const cairn_process *p)
{
    const double end = p->checkpoint->stopping.end_time;
    const double left = end - cairn_clock_seconds(CLOCK_REALTIME);

    if (end <= 0.0) {
        return HUGE_VAL;
    }
    return left > 0.0 ? left : 0.0;
}

bool cairn_stop_requested(cairn_process *p)
{
    cairn_enter(p);
    if (cairn_is_due(p)) { /* a job that asks all the time leaves the driver thread no way in */
        cairn_drive(p);
    }
    const bool is_requested = p->checkpoint->stop_requested || p->stopped;

    cairn_exit_call(p);
    return is_requested;
}

cairn_status cairn_should_stop(cairn_process *p, double seconds_needed, bool *should_stop, double *seconds_left)
{
    if (should_stop == NULL || !(seconds_needed >= 0.0)) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "cairn_should_stop: needs seconds >= 0, and a place for the answer");
    }
    if (p->layer != NULL) {
        p->layer->alone(true);
    }
    const double left = cairn_seconds_left(p);
    double least[2] = {cairn_stop_requested(p) || (left <= seconds_needed && isfinite(left)) ? 0.0 : 1.0, left};
    const cairn_status status = cairn_allreduce(p, least, least, 2, CAIRN_F64, CAIRN_MIN);

    if (p->layer != NULL) {
        p->layer->alone(false);
        if (status == CAIRN_E_ROLLBACK) {
            p->layer->go_back();
        }
    }
    if (status == CAIRN_OK) {
        *should_stop = least[0] < 1.0;
    }
    if (status == CAIRN_OK && seconds_left != NULL) {
        *seconds_left = least[1];
    }
    return status;
}

cairn_status cairn_request_stop(cairn_process *p)
{
    cairn_enter(p);
    if (p->dir[0] == '\0') {
        return cairn_say(p, CAIRN_E_STATE, "cairn_request_stop: this run has no directory for snapshots");
    }
    p->checkpoint->stopping.is_by_job = true;
    cairn_stop_note_request(p);
    cairn_exit_call(p);
    return CAIRN_OK;
}
