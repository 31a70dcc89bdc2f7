/* The snapshots of a job. */
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/json.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/state.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>

typedef struct snapshot_list {
    const serve_job *job;
    cairn_entry *entries; /* newest first */
    size_t count;
} snapshot_list;

static void free_list(void *resource)
{
    const snapshot_list *list = resource;

    cairn_store_list_free(list->entries, list->count);
}

/* Returns a list that the request owns, or NULL. Accepts a NULL job. */
static const snapshot_list *list_snapshots(serve_request *r, const serve_job *job)
{
    snapshot_list *list = job == NULL ? NULL : serve_alloc(r, sizeof *list);
    cairn_error error;

    if (list == NULL) {
        return NULL;
    }
    list->job = job;
    if (cairn_store_list(job->dir, job->record == NULL ? NULL : job->record->run, CAIRN_DEPTH_SEALS, &list->entries,
                         &list->count, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
        return NULL;
    }
    return serve_on_free(r, free_list, list) ? list : NULL;
}

/* The one that the path's {number} names. Accepts a NULL list. */
static const cairn_entry *requested_snapshot(serve_request *r, const snapshot_list *list)
{
    const char *text = serve_path_parameter(r, "number");
    uint64_t number = 0;

    if (list == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < list->count && serve_parse_number(text, &number); i++) {
        if (list->entries[i].number == number) {
            return &list->entries[i];
        }
    }
    serve_fail(r, SERVE_NOT_FOUND, "there is no snapshot %.20s", text);
    return NULL;
}

static json_t *snapshot_json(const cairn_entry *entry)
{
    const cairn_commit *commit = entry->commit;
    json_t *value = json_pack("{s:o, s:s, s:o, s:o}", "number", serve_json_number(entry->number), "usable",
                              cairn_use_names[entry->use], "bytes", serve_json_number(entry->bytes), "why",
                              entry->use == CAIRN_USE_YES ? json_null() : cairn_json_text(entry->why));

    (void)json_object_set_new(value, "kept", json_boolean(entry->is_kept));
    if (commit != NULL) {
        (void)json_object_set_new(value, "linked_bytes", serve_json_number(entry->linked_bytes));
        (void)json_object_set_new(value, "committed", cairn_json_text(commit->committed));
        (void)json_object_set_new(value, "processes", json_integer(commit->count));
        (void)json_object_set_new(value, "incarnation", json_integer(commit->incarnation));
        (void)json_object_set_new(value, "job", cairn_json_text(commit->job));
        (void)json_object_set_new(value, "run", cairn_json_text(commit->run));
        (void)json_object_set_new(value, "step",
                                  commit->step == UINT64_MAX ? json_null() : serve_json_number(commit->step));
    }
    return value;
}

static json_t *entries_json(const cairn_entry *entries, size_t count)
{
    json_t *snapshots = json_array();

    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(snapshots, snapshot_json(&entries[i]));
    }
    return snapshots;
}

/* A step's snapshots are removed when it ends, which may be while they are listed. */
static json_t *steps_json(const cairn_run_steps *steps)
{
    json_t *listed = json_array();

    for (size_t i = steps->count; i-- > 0;) {
        const cairn_run_step *const step = &steps->of[i];
        cairn_entry *entries = NULL;
        size_t count = 0;
        cairn_error error;

        if (step->status.exit_status < 0 && step->status.record != NULL &&
            cairn_store_list(step->dir, step->status.record->run, CAIRN_DEPTH_SEALS, &entries, &count, &error) ==
                CAIRN_OK) {
            (void)json_array_append_new(listed, json_pack("{s:I, s:o}", "script_step", (json_int_t)step->number,
                                                          "snapshots", entries_json(entries, count)));
            cairn_store_list_free(entries, count);
        }
    }
    return listed;
}

static uint64_t count_taken(const cairn_run_status *status)
{
    uint64_t count = status->account.snapshots;

    for (size_t i = 0; i < status->script.count; i++) {
        count += status->script.of[i].status.account.snapshots;
    }
    return count;
}

void serve_snapshots_get(serve_request *r)
{
    const snapshot_list *list = list_snapshots(r, serve_requested_brief_job(r));

    if (list == NULL) {
        return;
    }
    const bool has_none_left = list->count == 0 && !list->job->active;
    const serve_job *job =
        has_none_left || serve_job_has(list->job->dir, RUNDIR_STEPS) ? serve_requested_job(r) : list->job;
    if (job == NULL) {
        return;
    }
    json_t *value = json_pack("{s:o, s:o}", "snapshots", entries_json(list->entries, list->count), "steps",
                              steps_json(&job->status.script));
    if (has_none_left) {
        (void)json_object_set_new(value, "taken", json_integer((json_int_t)count_taken(&job->status)));
    }
    serve_respond_tagged_json(r, value);
}

void serve_snapshot_get(serve_request *r)
{
    const cairn_entry *snapshot = requested_snapshot(r, list_snapshots(r, serve_requested_brief_job(r)));

    if (snapshot != NULL) {
        serve_respond_tagged_json(r, snapshot_json(snapshot));
    }
}

/* It is, or may be, the only one from which the job can resume. */
static bool is_needed(const cairn_entry *snapshot, const snapshot_list *list)
{
    size_t usable = 0;

    for (size_t i = 0; i < list->count; i++) {
        usable += list->entries[i].use == CAIRN_USE_YES;
    }
    return snapshot->use == CAIRN_USE_UNREADABLE || (snapshot->use == CAIRN_USE_YES && usable == 1);
}

/* Deleting the newest ones rolls a job back. */
void serve_snapshot_delete(serve_request *r)
{
    const snapshot_list *list = list_snapshots(r, serve_requested_brief_job(r));
    const cairn_entry *snapshot = requested_snapshot(r, list);
    cairn_error error;
    bool existed = false;

    if (snapshot == NULL) {
        return;
    }
    if (serve_job_is_active(r->dir)) {
        serve_fail(r, SERVE_CONFLICT, "the job is running, and deletes its old snapshots itself");
    } else if (snapshot->is_kept) {
        serve_fail(r, SERVE_CONFLICT, "the snapshot is kept; `cairn keep --release` ends that");
    } else if (is_needed(snapshot, list)) {
        serve_fail(r, SERVE_CONFLICT, "this may be the job's only intact snapshot");
    } else if (cairn_store_remove(r->dir, snapshot->number, &existed, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
    } else {
        serve_respond_json(r, 200, json_pack("{s:o}", "number", serve_json_number(snapshot->number)));
    }
}

static bool request_snapshot(serve_request *r)
{
    cairn_rundir_holder holder;
    cairn_error error;

    if (!cairn_rundir_is_held(r->dir, false, &holder) || holder.pid <= 0) {
        return serve_fail(r, SERVE_CONFLICT, "the job is not running");
    }
    const cairn_status status = cairn_snapshot_request_make(r->dir, NULL, &error);

    if (status == CAIRN_E_NOT_FOUND) {
        return serve_fail(r, SERVE_CONFLICT, "the job is starting, or runs under plain mpirun");
    }
    return status == CAIRN_OK || serve_fail_on_files(r, &error);
}

/* The operation is "snapshot-JOB-N", where N is the newest snapshot that had been begun by then. */
void serve_snapshots_post(serve_request *r)
{
    const snapshot_list *list = list_snapshots(r, serve_requested_brief_job(r));
    const uint64_t newest = list == NULL || list->count == 0 ? 0 : list->entries[0].number;
    const char *id = list == NULL ? NULL : serve_printf(r, "%s-%" PRIu64, serve_path_parameter(r, "job"), newest);

    if (id != NULL && request_snapshot(r)) {
        serve_respond_accepted(r, "snapshot", id,
                               json_pack("{s:s, s:s}", "operation", "snapshot", "state", "a snapshot is being taken"));
    }
}

/* It has succeeded once a later snapshot is intact. The job is read before the list, because it
 * takes its last snapshot before it ends. */
void serve_snapshot_operation(serve_request *r, const char *id)
{
    const char *dash = strchr(id, '-');
    const cairn_entry *taken = NULL;
    uint64_t before = 0;

    if (dash == NULL || !serve_parse_number(dash + 1, &before)) {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such operation");
        return;
    }
    const char *job = serve_printf(r, "%.*s", (int)(dash - id), id);
    const snapshot_list *list = job == NULL ? NULL : list_snapshots(r, serve_job_find(r, job));
    if (list == NULL) {
        return;
    }
    for (size_t i = 0; i < list->count && taken == NULL; i++) { /* the newest one, which is kept longest */
        taken = list->entries[i].use == CAIRN_USE_YES && list->entries[i].number > before ? &list->entries[i] : NULL;
    }
    if (taken != NULL) {
        serve_respond_operation(
            r, json_pack("{s:o}", "answer", json_sprintf("jobs/%s/snapshots/%" PRIu64, job, taken->number)),
            SERVE_OPERATION_SUCCEEDED);
    } else if (list->job->active) {
        serve_respond_operation(r, json_object(), SERVE_OPERATION_IN_PROGRESS);
    } else {
        json_t *error = serve_problem_json(SERVE_CONFLICT, "the job ended without taking another snapshot");

        serve_respond_operation(r, json_pack("{s:o}", "error", error), SERVE_OPERATION_FAILED);
    }
}
