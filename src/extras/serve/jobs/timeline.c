/* The timeline of a job, from its record of events. Snapshots are grouped and the other events are
 * limited, so that weeks take no more space than an hour; a narrower range shows more detail. */
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/array.h"

#include <math.h>

#define SNAPSHOT_GROUPS 200
#define EVENTS_MAX      1000

typedef enum activity { IDLE, STARTING, COMPUTING } activity;

typedef struct period {
    activity activity;
    double from, to;
    double kept_until; /* a failure has undone the work after this time */
} period;

typedef struct timeline {
    serve_request *request;
    double from, to;
    json_t *snapshots;

    period current;
    period *periods; /* that have ended, oldest first */
    size_t period_count, period_capacity;
    bool is_recovering;

    double group_from, group_to;
    uint64_t group_count, group_last;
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

static void list_period(const timeline *t, json_t *list, const char *name, double from, double to)
{
    if (to > from && to > t->from && from < t->to) {
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:s}", "from", seconds_json(from), "to", seconds_json(to), "activity", name));
    }
}

static json_t *periods_json(const timeline *t)
{
    static const char *const names[] = {"idle", "starting", "computing"};
    json_t *list = json_array();

    for (size_t i = 0; i < t->period_count; i++) {
        const period *const p = &t->periods[i];

        list_period(t, list, names[p->activity], p->from, p->kept_until);
        list_period(t, list, "lost", p->kept_until, p->to);
    }
    return list;
}

static void end_group(timeline *t)
{
    if (t->group_count > 0) {
        (void)json_array_append_new(t->snapshots,
                                    json_pack("{s:o, s:o, s:I, s:o}", "from", seconds_json(t->group_from), "to",
                                              seconds_json(t->group_to), "count", (json_int_t)t->group_count, "last",
                                              serve_json_number(t->group_last)));
    }
    t->group_count = 0;
}

static void add_snapshot(timeline *t, const cairn_run_event *event)
{
    if (event->time - t->group_from > fmax(t->to - t->from, 1) / (SNAPSHOT_GROUPS - 1)) {
        end_group(t);
    }
    t->group_from = t->group_count == 0 ? event->time : t->group_from;
    t->group_to = event->time;
    t->group_count += event->count > 0 ? event->count : 1;
    t->group_last = event->snapshot;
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
    } else if (event->kind == RUN_EVENT_SNAPSHOT && is_in_range(t, event->time)) {
        add_snapshot(t, event);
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

static json_t *event_json(const timeline *t, const cairn_run_event *event, const char *kind,
                          const cairn_run_failure *failure)
{
    json_t *value = json_pack("{s:o, s:s}", "time", seconds_json(event->time), "kind", kind);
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
    if (failure != NULL) {
        (void)json_object_set_new(value, "recovery", json_string(cairn_run_recovery_names[event->recovery]));
    }
    if (failure != NULL && failure->lost >= 0) {
        (void)json_object_set_new(value, "seconds_lost", seconds_json(failure->lost));
    }
    return value;
}

/* Returns the number of events that are left out of `events`. */
static json_int_t walk(timeline *t, const cairn_run_status *status, json_t *events)
{
    const cairn_run_account *const account = &status->account;
    size_t next_failure = 0;
    json_int_t omitted = 0;

    for (size_t i = 0; i < status->events.count; i++) {
        const cairn_run_event *const event = &status->events.of[i];
        const bool is_failure = next_failure < account->failure_count && account->failures[next_failure].event == event;
        const cairn_run_failure *const failure = is_failure ? &account->failures[next_failure++] : NULL;
        const char *const kind = kind_of(t, event);

        follow(t, event, failure);
        if (kind != NULL && is_in_range(t, event->time)) {
            (void)json_array_insert_new(events, 0, event_json(t, event, kind, failure));
            omitted += json_array_remove(events, EVENTS_MAX) == 0;
        }
    }
    return omitted;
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
    json_t *events = json_array();

    t.to = fmax(fmin(t.to, end), start);
    t.from = fmin(fmax(fmax(t.from, t.to - last), start), t.to);
    t.snapshots = json_array();
    const json_int_t omitted = walk(&t, status, events);
    begin_period(&t, IDLE, end);
    end_group(&t);
    serve_respond_tagged_json(r, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:I}", "start", seconds_json(start),
                                           "end", seconds_json(end), "from", seconds_json(t.from), "to",
                                           seconds_json(t.to), "periods", periods_json(&t), "snapshots", t.snapshots,
                                           "events", events, "omitted", omitted));
    free(t.periods);
}
