/* The list of jobs, and each job with its summary and its ranks. */
#include "extras/serve/jobs/cache.h"
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/launch.h"
#include "foundation/base/array.h"
#include "foundation/base/json.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/time.h"
#include "foundation/rundir/heartbeat.h"

#include <sys/stat.h>

#define PAGE_JOBS 1000

static bool is_own(const serve_server *server, const serve_job *job)
{
    return strcmp(job->dir, server->options->dir) == 0;
}

/* The job's directory from the parent of DIR, since clients are not to see the server's paths. */
static const char *short_dir(char path[CAIRN_PATH_BYTES], const serve_server *server, const serve_job *job)
{
    if (is_own(server, job)) {
        return server->name;
    }
    return cairn_path_join(path, serve_job_file(path, server->name, RUNDIR_JOBS), job->id);
}

/* When `cairn run` was first called. */
static json_t *start_time_json(const serve_server *server, const serve_job *job)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_TIMESTAMP_BYTES];
    const char *id = job->id;
    uint64_t microseconds = 0;
    struct stat lock;
    time_t when = 0;

    if (is_own(server, job) && job->status.started > 0) {
        when = (time_t)job->status.started;
    } else if (is_own(server, job)) {
        when = stat(serve_job_file(path, job->dir, RUNDIR_LOCK), &lock) == 0 ? lock.st_mtim.tv_sec : 0;
    } else if (cairn_take_hex(&id, &microseconds)) {
        when = (time_t)(microseconds / 1000000);
    }
    return when > 0 && cairn_timestamp(text, when)[0] != '\0' ? json_string(text) : json_null();
}

static json_t *arguments_json(const serve_server *server, const cairn_run_record *record)
{
    json_t *arguments = json_array();

    for (uint32_t i = 0; record != NULL && i < record->argument_count; i++) {
        char *text = strdup(i == 0 ? cairn_path_base(record->arguments[0]) : record->arguments[i]);

        if (text != NULL) {
            (void)json_array_append_new(arguments, cairn_json_text(serve_hide_paths(server, text)));
        }
        free(text);
    }
    return arguments;
}

static void hide_paths_in(const serve_server *server, json_t *string)
{
    char *const text = json_is_string(string) ? strdup(json_string_value(string)) : NULL;

    if (text != NULL) {
        (void)json_string_set(string, serve_hide_paths(server, text));
    }
    free(text);
}

static void hide_paths_in_failures(const serve_server *server, const json_t *owner)
{
    const json_t *const failures = json_object_get(owner, "failures");

    for (size_t i = 0; i < json_array_size(failures); i++) {
        hide_paths_in(server, json_object_get(json_array_get(failures, i), "cause"));
    }
}

static json_t *job_json(const serve_server *server, const serve_job *job)
{
    const cairn_run_status *const status = &job->status;
    /* The job may have been resumed by hand since a server last started it. */
    const bool is_launch_stale = (job->launch_exit == CAIRN_EXIT_STOPPED) != (job->state == SERVE_STOPPED);
    const int exit_status = status->exit_status >= 0 || is_launch_stale ? status->exit_status : job->launch_exit;
    char path[CAIRN_PATH_BYTES];
    json_t *value = json_pack(
        "{s:s, s:s, s:o, s:i, s:o, s:o, s:I}", "id", job->id, "state", serve_job_state_names[job->state], "started",
        start_time_json(server, job), "launches", job->record == NULL ? 0 : (int)job->record->launches, "arguments",
        arguments_json(server, job->record), "directory", cairn_json_text(short_dir(path, server, job)), "failures",
        (json_int_t)cairn_run_failure_count(status));

    if (job->total > 0) { /* an integer, so that the list's ETag seldom changes */
        const double percent = 100.0 * (double)job->done / (double)job->total;

        (void)json_object_set_new(value, "percent", json_integer(percent < 100.0 ? (json_int_t)percent : 100));
    }
    if (status->script.failed > 0) {
        (void)json_object_set_new(value, "failed_steps", json_integer((json_int_t)status->script.failed));
    }
    if (status->ranks > 0) {
        (void)json_object_set_new(value, "ranks", json_integer((json_int_t)status->ranks));
    }
    if (status->phase != RUN_PHASE_NONE && job->state != SERVE_FINISHED) {
        (void)json_object_set_new(value, "phase", json_string(cairn_run_phase_names[status->phase]));
    }
    if (status->warning[0] != '\0') {
        (void)json_object_set_new(value, "warning", json_string(status->warning));
        hide_paths_in(server, json_object_get(value, "warning"));
    }
    if (exit_status >= 0 && job->state != SERVE_RUNNING && job->state != SERVE_STARTING) {
        (void)json_object_set_new(value, "exit", json_integer(exit_status));
    }
    return value;
}

/* The store is in the ranks, and an unmodified program makes no use of it. */
static bool has_store(const serve_job *job)
{
    return job->state == SERVE_RUNNING && job->record != NULL && job->record->transparent == 0;
}

void serve_job_get(serve_request *r)
{
    static const char *const parts[] = {"summary", "timeline", "processes", "snapshots", "output",
                                        "trace",   "keys",     "locks",     "events"};
    const serve_job *job = serve_requested_job(r);

    if (job == NULL) {
        return;
    }
    json_t *value = job_json(r->server, job);
    json_t *links = json_object();
    const char *obstacle =
        job->state == SERVE_STOPPED || job->state == SERVE_FAILED ? serve_resume_obstacle(r, job) : NULL;

    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        (void)json_object_set_new(links, parts[i], json_sprintf("jobs/%s/%s", job->id, parts[i]));
    }
    if (job->total > 0) {
        (void)json_object_set_new(value, "done", serve_json_number(job->done));
        (void)json_object_set_new(value, "total", serve_json_number(job->total));
    }
    if (obstacle != NULL) {
        (void)json_object_set_new(value, "cannot_resume", json_string(obstacle));
    }
    (void)json_object_set_new(value, "traced", json_boolean(serve_job_has(job->dir, RUNDIR_TRACE)));
    (void)json_object_set_new(value, "has_store", json_boolean(has_store(job)));
    (void)json_object_set_new(value, "links", links);
    serve_respond_tagged_json(r, value);
}

static json_t *findings_json(const serve_server *server, const serve_job *job)
{
    json_t *const findings = cairn_run_findings_json(&job->status);

    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *const finding = json_array_get(findings, i);

        hide_paths_in(server, json_object_get(finding, "file"));
        hide_paths_in(server, json_object_get(finding, "exact"));
        hide_paths_in(server, json_object_get(finding, "text"));
    }
    return findings;
}

void serve_summary_get(serve_request *r)
{
    const serve_job *job = serve_requested_checked_job(r);
    char path[CAIRN_PATH_BYTES];

    if (job == NULL) {
        return;
    }
    cairn_run_status status = job->status;
    status.dir = short_dir(path, r->server, job);
    json_t *value = cairn_run_status_json(&status);
    const json_t *steps = json_object_get(json_object_get(value, "steps"), "listed");
    const char *resume = serve_json_get_string(value, "resume");

    (void)json_object_set_new(value, "command", arguments_json(r->server, job->record));
    if (resume != NULL && strstr(resume, " resume ") != NULL) {
        (void)json_object_set_new(value, "resume", json_sprintf("cairn%s", strstr(resume, " resume ")));
    }
    (void)json_object_set_new(value, "inexact", findings_json(r->server, job));
    hide_paths_in(r->server, json_object_get(value, "reason"));
    hide_paths_in(r->server, json_object_get(value, "warning"));
    hide_paths_in(r->server, json_object_get(value, "note"));
    hide_paths_in_failures(r->server, value);
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *const command = json_object_get(json_array_get(steps, i), "command");

        hide_paths_in_failures(r->server, json_array_get(steps, i));
        for (size_t k = 0; k < json_array_size(command); k++) {
            hide_paths_in(r->server, json_array_get(command, k));
        }
    }
    serve_respond_tagged_json(r, value);
}

static bool list_started_job(serve_request *r, const char *id, json_t *list)
{
    char dir[CAIRN_PATH_BYTES];
    const serve_job_version version = serve_job_version_of(serve_job_dir(dir, r->server, id));
    json_t *value = serve_job_cache_get(r->server->job_cache, id, &version);

    if (value == NULL) {
        serve_job job;
        cairn_error error;
        const cairn_status status = serve_job_read(&job, dir, &error);

        job.id = id;
        job.state = status == CAIRN_E_VERSION ? SERVE_NEWER : job.state;
        job.status.exit_status = status == CAIRN_E_VERSION ? -1 : job.status.exit_status;
        value = status == CAIRN_OK || status == CAIRN_E_VERSION ? job_json(r->server, &job) : NULL;
        if (status == CAIRN_OK && !job.active && job.state != SERVE_STARTING) {
            serve_job_cache_put(r->server->job_cache, id, &version, value);
        }
        serve_job_free(&job);
        if (status != CAIRN_OK && status != CAIRN_E_VERSION) {
            return serve_fail_on_files(r, &error);
        }
    }
    (void)json_array_append_new(list, value);
    return true;
}

/* Adds one page, newest first, and the link to the next one. Ids sort by time. */
static bool list_started_jobs(serve_request *r, const char *before, json_t *page)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_names ids;
    size_t listed = 0;
    bool ok = true;

    (void)cairn_dir_list(serve_job_dir(dir, r->server, ""), NULL, &ids, NULL);
    for (size_t i = ids.count; i-- > 0 && ok;) {
        const char *id = ids.names[i];

        if (id[0] == '.' || (before != NULL && strcmp(id, before) >= 0)) {
            continue;
        }
        if (listed++ == PAGE_JOBS) {
            (void)json_object_set_new(page, "next", json_sprintf("?before=%s", ids.names[i + 1]));
            break;
        }
        ok = list_started_job(r, id, json_object_get(page, "jobs"));
    }
    cairn_names_free(&ids);
    return ok;
}

void serve_jobs_get(serve_request *r)
{
    const char *before = serve_query(r, "before");
    cairn_error error;
    serve_job own;

    if (serve_job_read(&own, r->server->options->dir, &error) != CAIRN_OK) {
        serve_job_free(&own);
        serve_fail_on_files(r, &error);
        return;
    }
    json_t *page = json_pack("{s:[]}", "jobs");
    if (own.record != NULL && before == NULL) {
        own.id = own.record->run;
        (void)json_array_append_new(json_object_get(page, "jobs"), job_json(r->server, &own));
    }
    serve_job_free(&own);
    if (list_started_jobs(r, before, page)) {
        serve_respond_tagged_json(r, json_incref(page));
    }
    json_decref(page);
}

void serve_job_delete(serve_request *r)
{
    const serve_job *job = serve_requested_job(r);

    if (job == NULL) {
        return;
    }
    if (!job->active) {
        serve_fail(r, SERVE_CONFLICT, "the job is not running");
    } else if (job->status.state != RUN_RUNNING && serve_job_has(job->dir, RUNDIR_SERVE_RESUME)) {
        /* `cairn resume` withdraws the requests that it finds. */
        serve_fail(r, SERVE_CONFLICT, "the job is just starting or ending; try again");
    } else {
        serve_job_respond_stop(r, job);
    }
}

/* A rank leaves Cairn in the same way whether its job is done or stopped, and a killed one does not. */
static const char *rank_state(const serve_job *job, const cairn_heartbeat *heartbeat)
{
    if (!job->active || job->state == SERVE_FINISHED) {
        return serve_job_state_names[job->state];
    }
    if (heartbeat->phase < CAIRN_PHASE_FINISHING) {
        return heartbeat->phase == CAIRN_PHASE_STARTING ? "starting" : "running";
    }
    return job->status.phase == RUN_PHASE_STOPPING || heartbeat->done < heartbeat->total ? "stopping" : "finishing";
}

static void list_rank(json_t *list, const serve_job *job, const cairn_heartbeat *heartbeat)
{
    static const char *const phases[] = {"starting", "running", "finishing", "finished"};
    json_t *value =
        json_pack("{s:i, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:i}", "process", (int)heartbeat->process, "host",
                  heartbeat->host, "phase", phases[heartbeat->phase], "done", serve_json_number(heartbeat->done),
                  "total", serve_json_number(heartbeat->total), "messages", serve_json_number(heartbeat->messages),
                  "bytes", serve_json_number(heartbeat->bytes), "snapshot", serve_json_number(heartbeat->attempt),
                  "lost", (int)heartbeat->lost);

    (void)json_object_set_new(value, "state", json_string(rank_state(job, heartbeat)));
    if (heartbeat->step != UINT64_MAX) {
        (void)json_object_set_new(value, "step", serve_json_number(heartbeat->step));
    }
    (void)json_array_append_new(list, value);
}

void serve_processes_get(serve_request *r)
{
    const serve_job *job = serve_requested_job(r);

    if (job != NULL) {
        json_t *ranks = json_array();
        const cairn_heartbeats list =
            job->record != NULL ? cairn_heartbeats_read(job->dir, job->record->launches - 1) : (cairn_heartbeats){0};

        for (size_t i = 0; i < list.count; i++) {
            if (!cairn_heartbeats_is_replaced(&list, i)) {
                list_rank(ranks, job, &list.of[i]);
            }
        }
        free(list.of);
        serve_respond_tagged_json(r, json_pack("{s:o}", "processes", ranks));
    }
}
