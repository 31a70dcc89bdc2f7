/* Snapshots at given steps, for `cairn rehearse`. CAIRN_PLAN is a list of numbers:
 *
 *     POINTS SECONDS FROM STEP...
 *
 * Each STEP takes one safe point: the next one of that step or a later one. All ranks wait there
 * until they have recorded, so the core finds no later step to agree on. The job stops at the last
 * STEP. It also stops after POINTS safe points or SECONDS, counted from step FROM on; 0: no such
 * limit.
 *
 * Event style has no steps. There the job stops after SECONDS; without that limit, the coordinator
 * takes snapshots at growing distances instead. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <stdlib.h>

#define POINTS_MIN   6 /* that a rehearsal needs, however long they take */
#define EVENT_GROWTH 4

typedef struct plan {
    uint64_t points_max, from;
    double seconds_max;
    uint64_t *steps;
    size_t step_count, step_capacity, next;

    uint64_t points, events, next_event;
    double began, serves_since;
    double recorded_before; /* the planned safe point */
    bool stops_here, is_over;
} plan;

cairn_status cairn_rehearsal_start(cairn_process *p, cairn_error *error)
{
    const char *const text = cairn_config_text(CONFIG_PLAN);
    const char *at = text;

    if (text == NULL) {
        return CAIRN_OK;
    }
    plan *own = calloc(1, sizeof *own);

    if (own == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s", cairn_config_name(CONFIG_PLAN));
    }
    p->checkpoint->plan = own;
    own->next_event = EVENT_GROWTH;
    bool is_valid = cairn_take_u64(&at, &own->points_max) && cairn_take_text(&at, " ") &&
                    cairn_take_real(&at, &own->seconds_max) && cairn_take_text(&at, " ") &&
                    cairn_take_u64(&at, &own->from);

    while (is_valid && cairn_take_text(&at, " ")) {
        uint64_t *step = CAIRN_APPEND(own->steps, own->step_count, own->step_capacity);

        is_valid = step != NULL && cairn_take_u64(&at, step);
    }
    return is_valid && *at == '\0' && own->step_count > 0
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_INVALID, "%s: not POINTS SECONDS FROM STEP...: %s",
                            cairn_config_name(CONFIG_PLAN), text);
}

void cairn_rehearsal_free(cairn_process *p)
{
    if (p->checkpoint->plan != NULL) {
        free(p->checkpoint->plan->steps);
        free(p->checkpoint->plan);
        p->checkpoint->plan = NULL;
    }
}

static bool end_plan(cairn_process *p)
{
    p->checkpoint->plan->is_over = true;
    cairn_stop_note_request(p);
    return false;
}

/* Counts a safe point. The ranks' clocks would disagree, so only the coordinator looks at its
 * own. */
static bool is_time_over(const cairn_process *p, plan *own)
{
    const double now = cairn_monotonic();

    own->began = own->points++ == 0 ? now : own->began;
    return p->self == COORDINATOR && own->seconds_max > 0.0 && own->points >= POINTS_MIN &&
           now - own->began > own->seconds_max;
}

bool cairn_rehearsal_step(cairn_process *p, uint64_t step)
{
    const checkpoint *all = p->checkpoint;
    plan *own = all->plan;

    if (own->is_over) {
        return false;
    }
    if (!all->can_snapshot || all->stats.abandoned > 0) {
        return end_plan(p);
    }
    if (step >= own->from && is_time_over(p, own)) {
        p->checkpoint->stopping.is_by_job = true;
        return end_plan(p);
    }
    own->stops_here =
        step >= own->steps[own->step_count - 1] || (own->points_max > 0 && own->points >= own->points_max);
    if (!own->stops_here && step < own->steps[own->next]) {
        return false;
    }
    own->next += !own->stops_here;
    own->recorded_before = all->recorded_at;
    return true;
}

cairn_status cairn_rehearsal_await(cairn_process *p)
{
    checkpoint *all = p->checkpoint;
    const plan *own = all->plan;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    if (own->stops_here) {
        (void)end_plan(p);
    } else if (p->self == COORDINATOR && all->recorded_at <= own->recorded_before) {
        all->level.wanted = CAIRN_LEVEL_SHARED;
        all->attempt_began = cairn_monotonic();
        cairn_core_event(p, CL_HURRY, 0);
    }
    while (status == CAIRN_OK && all->recorded_at <= own->recorded_before && all->stats.abandoned == 0 &&
           all->can_snapshot && !all->undecided) {
        status = cairn_pause(p, &w);
    }
    if (own->stops_here && all->stop_heard_at <= 0.0) {
        all->stop_heard_at = all->recorded_at; /* this rank waits for the order to stop */
    }
    return status;
}

bool cairn_rehearsal_event(cairn_process *p)
{
    plan *own = p->checkpoint->plan;

    if (own->is_over || p->self != COORDINATOR) {
        return false;
    }
    if (!p->checkpoint->can_snapshot) {
        return end_plan(p);
    }
    own->serves_since = own->serves_since > 0.0 ? own->serves_since : cairn_monotonic();
    if (own->seconds_max > 0.0 || ++own->events < own->next_event) {
        return false;
    }
    own->next_event *= EVENT_GROWTH;
    return true;
}

/* An event loop may wait without running a handler. */
void cairn_rehearsal_drive(cairn_process *p, double now)
{
    const plan *own = p->checkpoint->plan;

    if (own != NULL && own->seconds_max > 0.0 && own->serves_since > 0.0 &&
        now - own->serves_since > own->seconds_max) {
        (void)end_plan(p);
    }
}
