/* Queries that take long. Each is a job of its own, which survives failures and outlives the
 * server. Its result is a file in the job's directory. */
#include "extras/serve/data/handlers.h"
#include "extras/serve/data/scan.h"
#include "extras/serve/jobs/launch.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define PROCESSES_MAX 64
#define RUN_ARGUMENTS 6

typedef struct result_format {
    const char *name; /* for scan, and as the extension of the file */
    const char *type;
} result_format;

static const result_format formats[] = {
    {"csv", SERVE_CSV}, {"json", SERVE_JSON}, {"hdf5", "application/x-hdf5"}, {"spreadsheet", SERVE_CSV}};

static const char *result_path(char path[CAIRN_PATH_BYTES], const char *dir, const result_format *format)
{
    (void)cairn_path_format(path, NULL, "%s.%s", serve_job_file(path, dir, RUNDIR_JOB_RESULT), format->name);
    return path;
}

/* Returns the format of the result that exists, or NULL. */
static const result_format *find_result(char path[CAIRN_PATH_BYTES], const char *dir)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(formats); i++) {
        if (access(result_path(path, dir, &formats[i]), F_OK) == 0) {
            return &formats[i];
        }
    }
    return NULL;
}

static const result_format *requested_format(serve_request *r, const json_t *body)
{
    const char *name = json_object_get(body, "format") == NULL ? "csv" : serve_json_get_string(body, "format");

    for (size_t i = 0; i < CAIRN_COUNT_OF(formats) && name != NULL; i++) {
        if (strcmp(formats[i].name, name) == 0) {
            return &formats[i];
        }
    }
    serve_fail(r, SERVE_BAD_REQUEST, "`format` must be csv, json, hdf5 or spreadsheet");
    return NULL;
}

void serve_queries_post(serve_request *r)
{
    const json_t *body = serve_json_body(r);
    const json_t *count = json_object_get(body, "processes");
    const json_int_t processes = count == NULL ? 1 : json_integer_value(count);
    const result_format *format = body == NULL ? NULL : requested_format(r, body);
    char id[SERVE_JOB_ID_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    serve_scan scan;

    if (format == NULL || !serve_scan_prepare(r, serve_json_get_string(body, "data"), body, &scan)) {
        return;
    }
    if (processes < 1 || processes > PROCESSES_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "`processes` must be an integer from 1 to %d", PROCESSES_MAX);
    } else if (serve_launch_prepare(r, id, dir)) {
        const char *arguments[RUN_ARGUMENTS + SERVE_SCAN_ARGUMENTS_MAX] = {
            "-n",
            serve_printf(r, "%d", (int)processes),
            "--",
            r->server->options->scan,
            serve_printf(r, "--format=%s", format->name),
            serve_printf(r, "--output=%s", result_path(path, dir, format))};

        serve_scan_arguments(&scan, arguments + RUN_ARGUMENTS);
        if (!r->out_of_memory && serve_launch(r, dir, arguments)) {
            serve_respond_accepted(r, "query", id, json_pack("{s:s, s:s}", "operation", "query", "query", id));
        }
    }
}

static bool is_in_progress(const serve_job *job)
{
    return job->state == SERVE_STARTING || job->state == SERVE_RUNNING;
}

static json_t *failure_json(const serve_server *server, const serve_job *job)
{
    char path[CAIRN_PATH_BYTES];
    char text[SERVE_SCAN_ERROR_BYTES];
    int output = open(serve_job_file(path, job->dir, RUNDIR_JOB_OUTPUT), O_RDONLY | O_CLOEXEC);
    const char *message = serve_scan_error(server, output, text);

    cairn_close(&output);
    return serve_problem_json(SERVE_BAD_REQUEST, message[0] != '\0' ? message : serve_job_state_names[job->state]);
}

void serve_query_operation(serve_request *r, const char *id)
{
    const serve_job *job = serve_job_find_started(r, id, "query");

    if (job == NULL) {
        return;
    }
    if (job->state == SERVE_FINISHED) {
        serve_respond_operation(r, json_pack("{s:s+}", "answer", "queries/", id), SERVE_OPERATION_SUCCEEDED);
    } else if (is_in_progress(job)) {
        serve_respond_operation(r, json_object(), SERVE_OPERATION_IN_PROGRESS);
    } else {
        serve_respond_operation(r, json_pack("{s:o}", "error", failure_json(r->server, job)), SERVE_OPERATION_FAILED);
    }
}

void serve_query_get(serve_request *r)
{
    const serve_job *job = serve_job_find_started(r, serve_path_parameter(r, "query"), "query");
    char path[CAIRN_PATH_BYTES];

    if (job == NULL) {
        return;
    }
    const result_format *format = job->state == SERVE_FINISHED ? find_result(path, job->dir) : NULL;
    const int fd = format == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);

    if (is_in_progress(job)) {
        serve_fail(r, SERVE_CONFLICT, "the query is still running; poll operations/query-%s", job->id);
        serve_set_header(r, "Retry-After", "1");
    } else if (fd < 0) {
        serve_fail(r, SERVE_NOT_FOUND, "the query has no result; see operations/query-%s", job->id);
    } else if (serve_own_fd(r, fd)) {
        serve_respond_file(r, format->type, fd, job->id);
    }
}

void serve_query_delete(serve_request *r)
{
    const serve_job *job = serve_job_find_started(r, serve_path_parameter(r, "query"), "query");
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (job == NULL) {
        return;
    }
    if (job->active && job->state != SERVE_FINISHED) { /* a finished run is active until it has exited */
        serve_job_respond_stop(r, job);
    } else if (find_result(path, job->dir) == NULL) {
        serve_fail(r, SERVE_NOT_FOUND, "the query has no result");
    } else if (unlink(path) != 0) {
        (void)cairn_fail_errno(&error, errno, path, "delete");
        serve_fail_on_files(r, &error);
    } else {
        serve_respond_json(r, 200, json_pack("{s:s}", "id", job->id));
    }
}
