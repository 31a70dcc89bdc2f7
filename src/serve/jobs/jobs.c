/* The list of jobs, and each job with its ranks and its output. */
#include "base/array.h"
#include "base/json.h"
#include "base/parse.h"
#include "os/dir.h"
#include "os/time.h"
#include "rundir/heartbeat.h"
#include "serve/jobs/cache.h"
#include "serve/jobs/handlers.h"
#include "serve/jobs/job.h"

#include <fcntl.h>
#include <sys/stat.h>

#define PAGE_JOBS 1000

/* When `cairn run` was called. */
static json_t *start_time_json(const serve_server *server, const serve_job *job)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_TIMESTAMP_BYTES];
    const char *id = job->id;
    uint64_t microseconds = 0;
    struct stat lock;
    time_t when = 0;

    if (strcmp(job->dir, server->options->dir) == 0) {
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

static json_t *job_json(const serve_server *server, const serve_job *job)
{
    json_t *value =
        json_pack("{s:s, s:s, s:o, s:i, s:o}", "id", job->id, "state", serve_job_state_names[job->state], "started",
                  start_time_json(server, job), "launches", job->record == NULL ? 0 : (int)job->record->launches,
                  "arguments", arguments_json(server, job->record));

    if (job->state == SERVE_RUNNING && job->total > 0) { /* an integer, so that the list's ETag seldom changes */
        const double percent = 100.0 * (double)job->done / (double)job->total;

        (void)json_object_set_new(value, "percent", json_integer(percent < 100.0 ? (json_int_t)percent : 100));
    }
    if (job->exit_status >= 0 && job->state != SERVE_RUNNING && job->state != SERVE_STARTING) {
        (void)json_object_set_new(value, "exit", json_integer(job->exit_status));
    }
    return value;
}

void serve_job_get(serve_request *r)
{
    static const char *const parts[] = {"processes", "snapshots", "output", "trace", "keys", "locks", "events"};
    const serve_job *job = serve_requested_job(r);

    if (job == NULL) {
        return;
    }
    json_t *value = job_json(r->server, job);
    json_t *links = json_object();

    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        (void)json_object_set_new(links, parts[i], json_sprintf("jobs/%s/%s", job->id, parts[i]));
    }
    if (json_object_get(value, "percent") != NULL) {
        (void)json_object_set_new(value, "done", serve_json_number(job->done));
        (void)json_object_set_new(value, "total", serve_json_number(job->total));
    }
    (void)json_object_set_new(value, "links", links);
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

        if (status == CAIRN_E_VERSION) {
            job = (serve_job){.dir = dir, .state = SERVE_NEWER, .exit_status = -1};
        } else if (status != CAIRN_OK) {
            return serve_fail_on_files(r, &error);
        }
        job.id = id;
        value = job_json(r->server, &job);
        if (job.state == SERVE_FINISHED) {
            serve_job_cache_put(r->server->job_cache, id, &version, value);
        }
        cairn_run_record_free(job.record);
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
        serve_fail_on_files(r, &error);
        return;
    }
    json_t *page = json_pack("{s:[]}", "jobs");
    if (own.record != NULL && before == NULL) {
        own.id = own.record->run;
        (void)json_array_append_new(json_object_get(page, "jobs"), job_json(r->server, &own));
    }
    cairn_run_record_free(own.record);
    if (list_started_jobs(r, before, page)) {
        serve_respond_tagged_json(r, json_incref(page));
    }
    json_decref(page);
}

void serve_job_delete(serve_request *r)
{
    const serve_job *job = serve_requested_job(r);

    if (job != NULL && (job->active || serve_fail(r, SERVE_CONFLICT, "the job is not running"))) {
        serve_job_respond_stop(r, job);
    }
}

static void list_rank(void *list, uint32_t rank, const cairn_heartbeat *heartbeat)
{
    static const char *const phases[] = {"starting", "running", "finishing", "finished"};
    json_t *value =
        json_pack("{s:i, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:i}", "process", (int)rank, "host", heartbeat->host,
                  "phase", phases[heartbeat->phase], "done", serve_json_number(heartbeat->done), "total",
                  serve_json_number(heartbeat->total), "messages", serve_json_number(heartbeat->messages), "bytes",
                  serve_json_number(heartbeat->bytes), "snapshot", serve_json_number(heartbeat->attempt), "lost",
                  (int)heartbeat->lost);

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

        if (job->record != NULL) {
            (void)cairn_heartbeats_read(job->dir, job->record->launches - 1, CAIRN_HEARTBEATS_ALL, list_rank, ranks);
        }
        serve_respond_tagged_json(r, json_pack("{s:o}", "processes", ranks));
    }
}

/* `?from=` is like an open range, except that there may be nothing left. */
void serve_output_get(serve_request *r)
{
    const char *from = serve_query(r, "from");
    serve_response *response = &r->response;
    char path[CAIRN_PATH_BYTES];
    uint64_t skip = 0;

    if (from != NULL && (!serve_parse_number(from, &skip) || serve_header(r, "Range") != NULL)) {
        serve_fail(r, SERVE_BAD_REQUEST, "`from` must be a number of bytes, and cannot be combined with `Range`");
        return;
    }
    const int fd = open(serve_job_file(path, r->dir, RUNDIR_JOB_OUTPUT), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        serve_fail(r, SERVE_NOT_FOUND, "output is kept only for jobs that a server has started");
    } else if (serve_own_fd(r, fd)) {
        serve_respond_file(r, "text/plain; charset=utf-8", fd, NULL);
    }
    if (from != NULL && response->kind == SERVE_BODY_FILE) {
        response->offset = skip < response->bytes ? skip : response->bytes;
        response->bytes -= response->offset;
    }
}
