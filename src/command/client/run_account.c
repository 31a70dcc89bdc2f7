#include "command/client/run_account.h"

#include "foundation/base/array.h"

#include <math.h>

/* The seconds of work that a snapshot holds. */
typedef struct mark {
    uint64_t snapshot;
    double work;
} mark;

typedef struct ledger {
    cairn_run_account *account;
    double time;
    bool is_supervised, is_computing, has_computed;
    double work;           /* in the ranks' current state */
    double commit_seconds; /* that the job has computed while the last snapshot was written */
    mark *marks;           /* by ascending number */
    size_t mark_count, mark_capacity;
    bool is_unsettled;    /* the ranks have ended, and it is not known yet where they continue */
    size_t first_pending; /* of the failures that wait for that */
    bool is_stopping;
    bool is_saved; /* a last snapshot was taken on request: what came after it was no work */
    bool is_out_of_memory;
} ledger;

static void advance(ledger *l, double time)
{
    const double seconds = fmax(time - l->time, 0);

    *(l->is_supervised ? &l->account->total : &l->account->idle) += seconds;
    if (l->is_computing) {
        l->account->computing += seconds;
        l->work += seconds;
    }
    l->time += seconds;
}

static uint64_t highest_mark(const ledger *l)
{
    return l->mark_count > 0 ? l->marks[l->mark_count - 1].snapshot : 0;
}

static void add_mark(ledger *l, uint64_t snapshot, double work)
{
    if (snapshot > highest_mark(l)) {
        mark *const added = CAIRN_APPEND(l->marks, l->mark_count, l->mark_capacity);

        if (added != NULL) {
            *added = (mark){snapshot, work};
        }
        l->is_out_of_memory = l->is_out_of_memory || added == NULL;
    }
}

/* A snapshot without a mark was merged into the next one, or committed at the last moment. */
static double work_in(const ledger *l, uint64_t snapshot)
{
    size_t above = l->mark_count;

    if (snapshot > highest_mark(l)) {
        return fmax(l->work - l->commit_seconds, l->mark_count > 0 ? l->marks[l->mark_count - 1].work : 0);
    }
    while (above > 0 && l->marks[above - 1].snapshot > snapshot) {
        above--;
    }
    const mark low = above > 0 ? l->marks[above - 1] : (mark){0, 0};
    if (low.snapshot == snapshot) {
        return low.work;
    }
    const mark high = l->marks[above];
    return low.work +
           ((high.work - low.work) * (double)(snapshot - low.snapshot) / (double)(high.snapshot - low.snapshot));
}

/* Undoes the work since `snapshot`, and charges it to the first failure that is waiting. */
static void settle(ledger *l, uint64_t snapshot)
{
    cairn_run_account *const account = l->account;
    double undone = l->is_unsettled ? fmax(l->work - work_in(l, snapshot), 0) : 0;

    l->work -= undone;
    account->computing -= undone;
    undone = l->is_saved ? 0 : undone;
    account->lost += undone;
    for (; l->first_pending < account->failure_count; l->first_pending++) {
        cairn_run_failure *const failure = &account->failures[l->first_pending];

        if (failure->event->recovery != RUN_RECOVERY_SURVIVED) {
            failure->snapshot = snapshot;
            failure->lost = l->has_computed ? undone : CAIRN_RUN_UNKNOWN;
            undone = 0;
        }
    }
    l->is_unsettled = false;
}

static void halt(ledger *l)
{
    l->is_unsettled = l->is_unsettled || l->is_computing;
    l->is_computing = false;
}

static void end_downtime(const ledger *l)
{
    cairn_run_account *const account = l->account;
    cairn_run_failure *const last = account->failure_count > 0 ? &account->failures[account->failure_count - 1] : NULL;

    if (last != NULL && last->down < 0) {
        last->down = l->time - last->event->time;
    }
}

static void enter_computing(ledger *l, const cairn_run_event *event)
{
    const bool is_unrecorded = event->snapshot > highest_mark(l);

    l->account->snapshots += is_unrecorded && l->is_unsettled;
    l->has_computed = true;
    halt(l);
    settle(l, event->snapshot);
    end_downtime(l);
    add_mark(l, event->snapshot, l->work);
    l->work = work_in(l, event->snapshot);
    l->is_computing = true;
    l->is_saved = false;
}

static void enter_snapshot(ledger *l, const cairn_run_event *event)
{
    cairn_run_account *const account = l->account;
    const double pause = fmin(event->pause, l->work);
    const uint64_t count = event->count > 0 ? event->count : 1;

    account->snapshots += count;
    account->writing += event->duration;
    account->paused += pause;
    account->computing -= pause;
    l->work -= pause;
    if (event->duration > 0) { /* otherwise the supervisor has only learned its number */
        l->commit_seconds = fmax(event->duration - event->pause, 0) / (double)count;
    }
    add_mark(l, event->snapshot, fmax(l->work - l->commit_seconds, 0));
    l->is_saved = l->is_stopping;
}

static void enter_failure(ledger *l, const cairn_run_event *event)
{
    cairn_run_account *const account = l->account;
    const bool is_survived = event->recovery == RUN_RECOVERY_SURVIVED;

    end_downtime(l);
    cairn_run_failure *const failure =
        CAIRN_APPEND(account->failures, account->failure_count, account->failure_capacity);
    if (failure == NULL) {
        l->is_out_of_memory = true;
        return;
    }
    *failure =
        (cairn_run_failure){.event = event, .lost = CAIRN_RUN_UNKNOWN, .down = is_survived ? 0 : CAIRN_RUN_UNKNOWN};
    if (!is_survived) {
        halt(l);
        l->is_saved = false;
    }
}

static void enter(ledger *l, const cairn_run_event *event)
{
    advance(l, event->time);
    l->is_supervised = event->kind != RUN_EVENT_END;
    switch (event->kind) {
    case RUN_EVENT_START:
        l->is_stopping = false;
        halt(l);
        break;
    case RUN_EVENT_COMPUTING:
        enter_computing(l, event);
        break;
    case RUN_EVENT_SNAPSHOT:
        enter_snapshot(l, event);
        break;
    case RUN_EVENT_FAILURE:
        enter_failure(l, event);
        break;
    case RUN_EVENT_STOP:
    case RUN_EVENT_WENT_ON:
        l->is_stopping = event->kind == RUN_EVENT_STOP;
        l->is_saved = l->is_saved && l->is_stopping;
        break;
    case RUN_EVENT_END:
        l->is_computing = l->is_computing && event->state != RUN_FINISHED; /* then nothing is undone */
        halt(l);
        break;
    case RUN_EVENT_WENT_BACK:
        settle(l, highest_mark(l));
        l->work = work_in(l, event->snapshot);
        break;
    default:
        break;
    }
}

bool cairn_run_account_of(const cairn_run_events *events, double now, uint64_t newest, cairn_run_account *account)
{
    ledger l = {.account = account, .time = events->count > 0 ? events->of[0].time : now};

    *account = (cairn_run_account){0};
    for (size_t i = 0; i < events->count && !l.is_out_of_memory; i++) {
        enter(&l, &events->of[i]);
    }
    if (l.is_supervised) {
        advance(&l, now);
    }
    account->at_risk = l.is_computing ? fmax(l.work - work_in(&l, newest), 0) : CAIRN_RUN_UNKNOWN;
    settle(&l, newest);
    account->computing = fmax(account->computing, 0);
    account->overhead = fmax(account->total - account->computing - account->paused - account->lost, 0);
    account->availability =
        l.has_computed && account->total > 0 ? fmin(account->computing / account->total, 1) : CAIRN_RUN_UNKNOWN;
    free(l.marks);
    return !l.is_out_of_memory;
}

void cairn_run_account_free(cairn_run_account *account)
{
    free(account->failures);
    *account = (cairn_run_account){0};
}
