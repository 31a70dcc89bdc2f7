/* The timeline of a job, from its record of events. Snapshots are grouped and the other events are
 * limited, so that weeks take no more space than an hour; a narrower range shows more detail.
 * Each step of a job script has its own record and periods, and shares the two lists. */
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/array.h"

#include <math.h>

#define SNAPSHOT_GROUPS 200
#define EVENTS_MAX      1000
#define STEPS_MAX       200 /* that have ended, and as many that have failed */

typedef enum activity { IDLE, STARTING, COMPUTING } activity;

typedef struct period {
    activity activity;
    double from, to;
    double kept_until; /* a failure has undone the work after this time */
} period;

/* A snapshot, or an entry of the list of events. */
typedef struct moment {
    cairn_run_event event;
    const char *kind; /* NULL: a snapshot */
    const cairn_run_failure *failure;
    uint64_t step; /* 0: it is the run's own */
    size_t order;
} moment;

typedef struct timeline {
    serve_request *request;
    double start; /* of the run */
    double from, to;
    json_t *snapshots;
    moment *moments; /* in the range */
    size_t moment_count, moment_capacity;

    /* Of the run or step that is being walked. */
    uint64_t step;
    period current;
    period *periods; /* that have ended, oldest first */
    size_t period_count, period_capacity;
    bool is_recovering;

    double group_from, group_to;
    uint64_t group_count, group_last, group_step;
} timeline;

static json_t *seconds_json(double seconds)
{
    return json_real(round(seconds * 1000) / 1000);
}

static bool is_in_range(const timeline *t, double time)
{
    return time >= t->from && time <= t->to;
}

static void begin_period(timeline *t, activity next, double time)
{
    if (next == t->current.activity) {
        return;
    }
    period *const ended = CAIRN_APPEND(t->periods, t->period_count, t->period_capacity);
    if (ended == NULL) {
        (void)serve_out_of_memory(t->request);
        return;
    }
    *ended = (period){t->current.activity, t->current.from, time, time};
    t->current = (period){.activity = next, .from = time};
}

/* A restart from an older snapshot also undoes work of earlier launches. */
static void undo_work(timeline *t, double seconds)
{
    for (size_t i = t->period_count; i-- > 0 && seconds > 0;) {
        period *const p = &t->periods[i];
        const double undone = p->activity == COMPUTING ? fmin(seconds, p->kept_until - p->from) : 0;

        p->kept_until -= undone;
        seconds -= undone;
    }
}

static json_t *with_step(json_t *value, uint64_t step)
{
    if (step > 0) {
        (void)json_object_set_new(value, "script_step", json_integer((json_int_t)step));
    }
    return value;
}

static void list_period(const timeline *t, json_t *list, const char *name, double from, double to)
{
    if (to > from && to > t->from && from < t->to) {
        json_t *value =
            json_pack("{s:o, s:o, s:s}", "from", seconds_json(from), "to", seconds_json(to), "activity", name);

        (void)json_array_append_new(list, with_step(value, t->step));
    }
}

/* While a step does not run, the script's own period shows. */
static void list_periods(const timeline *t, bool has_failed, json_t *list)
{
    static const char *const names[] = {"idle", "starting", "computing"};

    for (size_t i = 0; i < t->period_count; i++) {
        const period *const p = &t->periods[i];

        if (t->step == 0 || p->activity != IDLE) {
            list_period(t, list, has_failed ? "failed" : names[p->activity], p->from, p->kept_until);
            list_period(t, list, has_failed ? "failed" : "lost", p->kept_until, p->to);
        }
    }
}

static void end_group(timeline *t)
{
    if (t->group_count > 0) {
        json_t *value =
            json_pack("{s:o, s:o, s:I, s:o}", "from", seconds_json(t->group_from), "to", seconds_json(t->group_to),
                      "count", (json_int_t)t->group_count, "last", serve_json_number(t->group_last));

        (void)json_array_append_new(t->snapshots, with_step(value, t->group_step));
    }
    t->group_count = 0;
}

static void add_snapshot(timeline *t, const moment *snapshot)
{
    const cairn_run_event *const event = &snapshot->event;

    if (event->time - t->group_from > fmax(t->to - t->from, 1) / (SNAPSHOT_GROUPS - 1)) {
        end_group(t);
    }
    t->group_from = t->group_count == 0 ? event->time : t->group_from;
    t->group_to = event->time;
    t->group_count += event->count > 0 ? event->count : 1;
    t->group_last = event->snapshot;
    t->group_step = snapshot->step;
}

static void add_moment(timeline *t, const cairn_run_event *event, const char *kind, const cairn_run_failure *failure)
{
    if (!is_in_range(t, event->time)) {
        return;
    }
    moment *const added = CAIRN_APPEND(t->moments, t->moment_count, t->moment_capacity);
    if (added == NULL) {
        (void)serve_out_of_memory(t->request);
        return;
    }
    *added = (moment){*event, kind, failure, t->step, t->moment_count};
}

/* `failure` is the event's, if it is one. */
static void follow(timeline *t, const cairn_run_event *event, const cairn_run_failure *failure)
{
    if (event->kind == RUN_EVENT_START) {
        begin_period(t, STARTING, event->time);
    } else if (event->kind == RUN_EVENT_COMPUTING ||
               (event->kind == RUN_EVENT_PROGRESS && event->ranks > 0 && t->current.activity == STARTING)) {
        begin_period(t, COMPUTING, event->time);
    } else if (failure != NULL && event->recovery != RUN_RECOVERY_SURVIVED) {
        begin_period(t, STARTING, event->time);
        undo_work(t, failure->lost);
    } else if (event->kind == RUN_EVENT_END) {
        begin_period(t, IDLE, event->time);
    } else if (event->kind == RUN_EVENT_SNAPSHOT) {
        add_moment(t, event, NULL, NULL);
    }
}

/* Returns NULL for an event that the list leaves out. */
static const char *kind_of(timeline *t, const cairn_run_event *event)
{
    const bool was_recovering = t->is_recovering;

    if (event->kind == RUN_EVENT_FAILURE) {
        t->is_recovering = t->is_recovering || event->recovery != RUN_RECOVERY_SURVIVED;
    } else if (event->kind == RUN_EVENT_COMPUTING) {
        t->is_recovering = false;
        if (was_recovering || event->snapshot == 0) {
            return was_recovering ? "recovery" : NULL;
        }
    }
    const bool is_frequent =
        event->kind == RUN_EVENT_SNAPSHOT || event->kind == RUN_EVENT_PROGRESS || event->kind == RUN_EVENT_LAUNCH;
    return is_frequent ? NULL : cairn_run_event_names[event->kind];
}

static json_t *event_json(const timeline *t, const moment *listed)
{
    const cairn_run_event *const event = &listed->event;
    const cairn_run_failure *const failure = listed->failure;
    json_t *value =
        with_step(json_pack("{s:o, s:s}", "time", seconds_json(event->time), "kind", listed->kind), listed->step);
    char *text = event->text != NULL ? strdup(event->text) : NULL;

    if (text != NULL) {
        (void)json_object_set_new(value, "text", json_string(serve_hide_paths(t->request->server, text)));
    }
    free(text);
    if (event->snapshot > 0) {
        (void)json_object_set_new(value, "snapshot", serve_json_number(event->snapshot));
    }
    if (event->job > 0) {
        (void)json_object_set_new(value, "slurm_job", serve_json_number(event->job));
    }
    if (event->kind == RUN_EVENT_END) {
        (void)json_object_set_new(value, "state", json_string(cairn_run_state_names[event->state]));
    }
    if (event->kind == RUN_EVENT_END && listed->step > 0 && event->exit_status > 0) {
        (void)json_object_set_new(value, "exit_status", json_integer((json_int_t)event->exit_status));
    }
    if (failure != NULL) {
        (void)json_object_set_new(value, "recovery", json_string(cairn_run_recovery_names[event->recovery]));
    }
    if (failure != NULL && failure->lost >= 0) {
        (void)json_object_set_new(value, "seconds_lost", seconds_json(failure->lost));
    }
    return value;
}

/* The result that the script has got stands for the end of its step, which may have no record. */
static void walk(timeline *t, const cairn_run_status *status, double end, json_t *periods)
{
    const cairn_run_account *const account = &status->account;
    const bool has_result = t->step > 0 && status->exit_status >= 0;
    size_t next_failure = 0;

    t->current = (period){0};
    t->period_count = 0;
    t->is_recovering = false;
    for (size_t i = 0; i < status->events.count; i++) {
        const cairn_run_event *const event = &status->events.of[i];
        const bool is_failure = next_failure < account->failure_count && account->failures[next_failure].event == event;
        const cairn_run_failure *const failure = is_failure ? &account->failures[next_failure++] : NULL;
        const char *const kind = kind_of(t, event);

        follow(t, event, failure);
        if (kind != NULL && !(has_result && event->kind == RUN_EVENT_END && i + 1 == status->events.count)) {
            add_moment(t, event, kind, failure);
        }
    }
    if (has_result) {
        const cairn_run_event result = {.kind = RUN_EVENT_END,
                                        .time = fmin(fmax(fmax(status->seen, status->started), t->start), end),
                                        .state = status->state,
                                        .exit_status = (uint64_t)status->exit_status};

        add_moment(t, &result, cairn_run_event_names[RUN_EVENT_END], NULL);
        end = result.time;
    }
    begin_period(t, IDLE, end);
    list_periods(t, has_result && status->exit_status > 0, periods);
}

static int by_time(const void *left, const void *right)
{
    const moment *const a = left;
    const moment *const b = right;

    if (islessgreater(a->event.time, b->event.time)) {
        return a->event.time < b->event.time ? -1 : 1;
    }
    return (a->order > b->order) - (a->order < b->order);
}

/* Returns the number of events that are left out of `events`. */
static json_int_t list_moments(timeline *t, json_t *events)
{
    json_int_t omitted = 0;

    if (t->moment_count > 1) {
        qsort(t->moments, t->moment_count, sizeof *t->moments, by_time);
    }
    for (size_t i = 0; i < t->moment_count; i++) {
        if (t->moments[i].kind == NULL) {
            add_snapshot(t, &t->moments[i]);
        } else {
            (void)json_array_insert_new(events, 0, event_json(t, &t->moments[i]));
            omitted += json_array_remove(events, EVENTS_MAX) == 0;
        }
    }
    end_group(t);
    return omitted;
}

/* A job lists too few of its steps. Without memory there are fewer here too. */
static cairn_run_steps read_steps(const cairn_run_status *status)
{
    cairn_run_status script = *status;

    script.script = (cairn_run_steps){0};
    if (status->script.total > 0) {
        (void)cairn_run_steps_read(&script, 0, STEPS_MAX, NULL);
    }
    return script.script;
}

static bool read_seconds(serve_request *r, const char *name, double *seconds)
{
    const char *const text = serve_query(r, name);
    uint64_t number = 0;

    if (text != NULL && !serve_parse_number(text, &number)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`%s` must be a whole number of seconds", name);
    }
    *seconds = text != NULL ? (double)number : *seconds;
    return true;
}

void serve_timeline_get(serve_request *r)
{
    timeline t = {.request = r, .to = INFINITY};
    double last = INFINITY;

    if (!read_seconds(r, "from", &t.from) || !read_seconds(r, "to", &t.to) || !read_seconds(r, "last", &last)) {
        return;
    }
    const serve_job *job = serve_requested_job(r);
    if (job == NULL) {
        return;
    }
    const cairn_run_status *const status = &job->status;
    const double start = status->started;
    const double seen = status->events.count > 0 ? status->events.of[status->events.count - 1].time : start;
    const double end =
        start > 0 && status->state == RUN_RUNNING && status->phase != RUN_PHASE_SILENT ? fmax(status->now, seen) : seen;
    cairn_run_steps steps = read_steps(status);
    json_t *periods = json_array();
    json_t *step_periods = json_array();
    json_t *events = json_array();

    t.start = start;
    t.to = fmax(fmin(t.to, end), start);
    t.from = fmin(fmax(fmax(t.from, t.to - last), start), t.to);
    t.snapshots = json_array();
    walk(&t, status, end, periods);
    for (size_t i = 0; i < steps.count; i++) {
        t.step = steps.of[i].number;
        walk(&t, &steps.of[i].status, end, step_periods);
    }
    const json_int_t omitted = list_moments(&t, events);

    serve_respond_tagged_json(r, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:I}", "start",
                                           seconds_json(start), "end", seconds_json(end), "from", seconds_json(t.from),
                                           "to", seconds_json(t.to), "periods", periods, "step_periods", step_periods,
                                           "snapshots", t.snapshots, "events", events, "omitted", omitted,
                                           "omitted_steps", (json_int_t)(steps.total - steps.count)));
    cairn_run_steps_free(&steps);
    free(t.moments);
    free(t.periods);
}
