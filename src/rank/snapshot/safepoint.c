/* Safe points of loop-style jobs, and the event loop of event-style ones. */
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "rank/runtime/messages/flow.h"
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/checkpoint_parts.h"

#include <inttypes.h>
#include <stdio.h>

#define OTHERS_SECONDS 2.0  /* for the others to record a last snapshot, and for the order to stop */
#define AIM_SECONDS    10.0 /* for the coordinator to propose the step of a last snapshot */
#define IDLE_SECONDS   5.0  /* for an attempt to end, before a planned one begins */

static void arrive(cairn_process *p, uint64_t step)
{
    cairn_flow_settle(p);
    p->checkpoint->at_safepoint = true;
    p->checkpoint->absence.since_abandoned = false;
    cairn_core_event(p, CL_SAFEPOINT, step);
}

static void stop_files(cairn_process *p)
{
    if (p->checkpoint->files != NULL) {
        p->checkpoint->files->finish(p);
    }
}

static void depart(cairn_process *p)
{
    cairn_core_event(p, CL_LEAVE, 0);
    p->checkpoint->at_safepoint = false;
}

/* The last snapshot was recorded at this safe point. Another step would be thrown away, and might
 * outlast the grace period, so the job stays here until it is stopped or the attempt fails.
 *
 * A job may need this process to bring another one to its safe point. So the wait is unlimited only
 * from when all have recorded until the commit. */
static cairn_status await_stop(cairn_process *p, uint64_t attempt, uint64_t abandoned)
{
    const checkpoint *own = p->checkpoint;
    const double waited = own->recorded_at - own->stop_heard_at;
    double limit = own->recorded_at + own->stats.blocked + (waited > OTHERS_SECONDS ? waited : OTHERS_SECONDS);
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && cl_latest(own->core) == attempt && own->stats.abandoned == abandoned) {
        if (!own->undecided && cl_get_standing(own->core) == CL_ALL_RECORDED) {
            limit = cairn_monotonic() + OTHERS_SECONDS;
        } else if (cairn_monotonic() > limit) {
            break;
        }
        status = cairn_pause(p, &w);
    }
    return status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
}

/* The job has requested a stop, perhaps because there is no time for another step. So this rank
 * stays until the last snapshot has a step. That is this one, unless another rank is ahead. */
static cairn_status await_last_step(cairn_process *p, double recorded_before)
{
    checkpoint *own = p->checkpoint;
    const double limit = cairn_monotonic() + AIM_SECONDS;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    own->stopping.is_by_job = false;
    while (status == CAIRN_OK && cairn_monotonic() < limit &&
           (own->stop_heard_at <= 0.0 || (!cl_has_step(own->core) && (own->recorded_at <= recorded_before ||
                                                                      own->recorded_at < own->stop_heard_at)))) {
        status = cairn_pause(p, &w);
    }
    return status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
}

/* Arrive, stay as long as the core wants, leave. */
static cairn_status pass(cairn_process *p, uint64_t step, bool is_planned)
{
    checkpoint *own = p->checkpoint;
    waiting w = {0};
    double begin = 0.0;
    double before = 0.0;
    const double recorded_before = own->recorded_at;
    cairn_status status = CAIRN_OK;

    arrive(p, step);
    if (is_planned) {
        status = cairn_rehearsal_await(p);
    } else if (own->stopping.is_by_job) {
        status = await_last_step(p, recorded_before);
    }
    while ((cl_must_stay(own->core) || (own->files != NULL && own->files->is_holding())) && status == CAIRN_OK) {
        if (begin <= 0.0) {
            begin = cairn_monotonic();
            before = own->stats.blocked_total;
        }
        status = cairn_pause(p, &w);
    }
    if (begin > 0.0) {
        /* Recording meanwhile has counted itself. */
        own->stats.blocked_total = before + cairn_monotonic() - begin;
    }
    if (status == CAIRN_OK || status == CAIRN_E_STOPPED) {
        depart(p);
    } else {
        /* The core still waits here, so nothing that follows could be right. */
        cairn_keep_fatal(p, status);
    }
    own->at_safepoint = false;
    const uint64_t attempt = cl_attempt(own->core);
    const uint64_t abandoned = own->stats.abandoned;
    const cairn_status written = cairn_await_returned(p);

    status = status == CAIRN_OK ? written : status;
    if (status == CAIRN_OK && own->stop_heard_at > 0.0 && own->recorded_at > recorded_before) {
        status = await_stop(p, attempt, abandoned);
    }
    return status;
}

/* The program would repeat steps on state that has had them. This ends the job instead of returning
 * a status, since a program that ignored it would print a wrong result. Nothing was recorded
 * yet. */
static __attribute__((cold, noinline)) void check_earlier_step(cairn_process *p, uint64_t step)
{
    double is_allowed = 0.0;

    if (cairn_config_read(CONFIG_RENUMBER_STEPS, &is_allowed, NULL) == CAIRN_OK && is_allowed > 0.0) {
        p->checkpoint->restored_step = 0;
        return;
    }
    cairn_notify(CAIRN_ERROR,
                 "cairn_safepoint: rank %" PRIu32 " is at step %" PRIu64 ", "
                 "but the restored state is that of step %" PRIu64
                 ". Protect the step counter, and start the loop from "
                 "its restored value: `for (; step < n; step++)`, or in Fortran `do while (step < n)`. If no result "
                 "depends on the count, set %s=1. The snapshots are intact",
                 p->self, step, p->checkpoint->restored_step, cairn_config_name(CONFIG_RENUMBER_STEPS));
    cairn_end_all(p, CAIRN_EXIT_JOB_USAGE);
}

static cairn_status pass_step(cairn_process *p, uint64_t step)
{
    cairn_status status = CAIRN_OK;

    cairn_enter(p);
    if (__builtin_expect(p->fatal != CAIRN_OK, 0)) {
        cairn_exit_call(p);
        return p->fatal;
    }
    if (__builtin_expect((p->step != CAIRN_NO_STEP && step <= p->step) || step == CAIRN_NO_STEP, 0)) {
        return cairn_say(p, CAIRN_E_STATE, "cairn_safepoint: step %llu after step %llu", (unsigned long long)step,
                         (unsigned long long)p->step);
    }
    if (__builtin_expect(step < p->checkpoint->restored_step, 0)) {
        check_earlier_step(p, step);
    }
    if (__builtin_expect(p->checkpoint->files != NULL, 0)) {
        p->checkpoint->files->arrive(p, step);
        p->checkpoint->absence.awaited_since = 0.0; /* a rollback of files is not the program's delay */
    }
    if (__builtin_expect(!p->checkpoint->is_set_up, 0)) {
        cairn_tell_outputs(0);
        if (p->step != CAIRN_NO_STEP) {
            cairn_tell_opens(p, cl_latest(p->checkpoint->core));
        }
    }
    cairn_note_step(p, step);
    /* A job that is always inside calls leaves the driver thread no way in; and while the
     * processes look for a common step, what they say is heard once a step at least. */
    if (p->is_active || cairn_is_due(p)) {
        cairn_drive(p);
        cairn_miss_restore(p);
    }
    if (__builtin_expect(p->gone > 0, 0)) {
        status = cairn_tell_lost(p);
        if (status != CAIRN_OK) {
            cairn_exit_call(p);
            return status;
        }
    }
    const checkpoint *own = p->checkpoint;
    const bool is_planned = __builtin_expect(own->plan != NULL, 0) && cairn_rehearsal_step(p, step);

    if (__builtin_expect(own->tentative != NULL, 0)) {
        cairn_tentative_step(p, step);
    }
    if ((p->is_active || is_planned || own->stopping.is_by_job) && !p->stopped) {
        status = pass(p, step, is_planned);
    } else {
        cl_passed(own->core, step);
    }
    if (p->stopped || status == CAIRN_E_STOPPED) {
        stop_files(p);
        return cairn_say(p, CAIRN_E_STOPPED, "%s", cairn_status_text(CAIRN_E_STOPPED));
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_say(p, status, "cairn_safepoint: not all ranks agreed on a snapshot within %.3g s", p->deadline);
    }
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_safepoint(cairn_process *p, uint64_t step)
{
    cairn_status status;

    if (p->layer == NULL) {
        return pass_step(p, step);
    }
    p->layer->alone(true);
    status = pass_step(p, step);
    p->layer->alone(false);
    if (__builtin_expect(status == CAIRN_E_ROLLBACK, 0)) {
        p->layer->go_back();
    }
    return status;
}

static cairn_next run_message(cairn_process *p, const cairn_handlers *h, void *context, node *n, cairn_status *status)
{
    cairn_message m = {
        .from = n->from, .tag = n->tag, .bytes = n->bytes, .lamport = n->lamport, .sequence = n->sequence};
    cairn_next next;

    cairn_exit_call(p);
    next = h->on_message(p, &m, n->payload, context, status);
    cairn_enter(p);
    cairn_node_release(p, n);
    return next;
}

static cairn_next run_idle(cairn_process *p, const cairn_handlers *h, void *context, cairn_status *status)
{
    cairn_next next;

    if (h->on_idle == NULL) {
        return CAIRN_WAIT;
    }
    cairn_exit_call(p);
    next = h->on_idle(p, context, status);
    cairn_enter(p);
    return next;
}

/* Be at a safe point while the core has work, and only then: it costs nothing otherwise. */
static void serve_safepoint(cairn_process *p)
{
    if (p->is_active && !p->checkpoint->at_safepoint &&
        (p->checkpoint->captured == NULL || cairn_captured_prepare(p))) {
        arrive(p, CL_NO_STEP);
    }
}

/* The core may want the process to stay: it has pledged to record here (a job that goes on from
 * steps to serving). */
static cairn_status serve_depart(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (own->at_safepoint && cl_must_stay(own->core) && status == CAIRN_OK) {
        status = cairn_pause(p, &w);
    }
    if (own->at_safepoint && status == CAIRN_OK) {
        depart(p);
    }
    return status == CAIRN_OK && own->cut != NULL ? cairn_await_returned(p) : status;
}

/* The job would outrun the snapshots of a rehearsal, so the coordinator waits for the previous
 * one. */
static void serve_planned(cairn_process *p)
{
    const double limit = cairn_monotonic() + IDLE_SECONDS;
    waiting w = {0};

    serve_safepoint(p);
    while (!cl_idle(p->checkpoint->core) && cairn_monotonic() < limit && cairn_pause(p, &w) == CAIRN_OK) {
    }
    cairn_snapshot_begin(p, "the rehearsal has planned it");
    serve_safepoint(p);
}

/* Of a process whose handlers have nothing to do. */
static const waiting idle_wait = {.by = BLOCKED_BY_ANY, .safe = true};

/* One round: CAIRN_E_AGAIN to go on. */
static cairn_status serve_round(cairn_process *p, const cairn_handlers *h, void *context, waiting *w, bool *idle)
{
    cairn_status status = CAIRN_OK;
    cairn_next next;
    node *n;

    serve_safepoint(p);
    if (p->is_active || !cairn_has_message(p) || cairn_is_due(p)) {
        cairn_drive(p);
        cairn_miss_restore(p);
        serve_safepoint(p);
    }
    if (p->gone > 0 && cairn_has_untold(p)) {
        *idle = false;
        status = serve_depart(p);
        status = status == CAIRN_OK ? cairn_tell_lost(p) : status;
        if (status != CAIRN_OK) {
            return status;
        }
    }
    if (*idle && !cairn_has_message(p)) {
        status = cairn_pause(p, w);
        return status == CAIRN_OK ? CAIRN_E_AGAIN : status;
    }
    if (__builtin_expect(p->checkpoint->plan != NULL, 0) && cairn_rehearsal_event(p)) {
        serve_planned(p);
    }
    status = serve_depart(p);
    if (status != CAIRN_OK) {
        return status;
    }
    /* From here to the end of the handler this is no safe point: the message is in no cut. */
    n = cairn_take_any(p);
    cairn_note_activity(p);
    *w = idle_wait;
    next = n != NULL ? run_message(p, h, context, n, &status) : run_idle(p, h, context, &status);
    *idle = next == CAIRN_WAIT && n == NULL;
    if (next == CAIRN_STOP) {
        return CAIRN_OK;
    }
    if (next == CAIRN_FAIL) {
        return status == CAIRN_OK ? CAIRN_E_BUG : status;
    }
    return CAIRN_E_AGAIN;
}

cairn_status cairn_serve(cairn_process *p, const cairn_handlers *handlers, void *context)
{
    checkpoint *own = p->checkpoint;
    waiting w = idle_wait;
    bool idle = false;
    cairn_status status = CAIRN_E_AGAIN;

    cairn_enter(p);
    cairn_tell_outputs(0);
    cairn_tell_opens(p, cl_latest(own->core));
    if (own->files != NULL) {
        own->files->arrive(p, CAIRN_NO_STEP);
    }
    if (!p->is_active) {
        cl_passed(own->core, CL_NO_STEP); /* from here on this process counts no steps */
    }
    while (status == CAIRN_E_AGAIN) {
        if (p->fatal != CAIRN_OK) {
            status = p->fatal;
        } else if (p->stopped) {
            status = CAIRN_E_STOPPED;
        } else {
            status = serve_round(p, handlers, context, &w, &idle);
        }
    }
    if (own->at_safepoint && !cl_must_stay(own->core)) {
        depart(p);
    }
    (void)cairn_await_returned(p); /* only an error leaves something to wait for */
    if (status == CAIRN_OK && own->tentative != NULL) {
        cairn_tentative_served(p);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_say(p, status, "cairn_serve: no message from any rank within %.3g s", p->deadline);
    }
    if (status == CAIRN_E_STOPPED) {
        stop_files(p);
        return cairn_say(p, status, "%s", cairn_status_text(status));
    }
    cairn_exit_call(p);
    return status;
}
