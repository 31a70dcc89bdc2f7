/* Operations: the progress of requests that got a 202. It is derived from the job's directory. */
#include "extras/serve/data/handlers.h"
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <unistd.h>

#define LINE_BYTES 1024

/* A start that has succeeded stays so, whatever becomes of the job. A file records that for all
 * servers. */
static serve_outcome start_outcome(const serve_job *job)
{
    const bool launched = job->record != NULL && job->record->launches > 0;
    char path[CAIRN_PATH_BYTES];

    if (access(serve_job_launch_file(path, job->dir, RUNDIR_JOB_READY), F_OK) == 0 || job->state == SERVE_FINISHED ||
        (job->state == SERVE_STOPPED && launched && (job->launch_exit < 0 || job->launch_exit == CAIRN_EXIT_STOPPED))) {
        return SERVE_OPERATION_SUCCEEDED;
    }
    if (job->state != SERVE_STARTING && job->state != SERVE_RUNNING) {
        return SERVE_OPERATION_FAILED;
    }
    if (job->state == SERVE_STARTING || job->exiting) {
        return SERVE_OPERATION_IN_PROGRESS;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    cairn_close(&fd);
    return SERVE_OPERATION_SUCCEEDED;
}

/* A command that refuses to start says why only in its last line. */
static const char *describe_failure(serve_request *r, const serve_job *job, const char *id)
{
    char path[CAIRN_PATH_BYTES];
    char tail[LINE_BYTES] = "";

    if (job->launch_exit < 0) {
        return serve_printf(r, "the job was interrupted; see jobs/%s/output", id);
    }
    int fd = open(serve_job_launch_file(path, job->dir, RUNDIR_JOB_OUTPUT), O_RDONLY | O_CLOEXEC);
    const off_t end = lseek(fd, 0, SEEK_END) - 1; /* without the newline */
    const size_t bytes = end < 0 ? 0 : end < LINE_BYTES ? (size_t)end : LINE_BYTES - 1;

    (void)cairn_pread_all(fd, tail, bytes, (uint64_t)end - bytes);
    cairn_close(&fd);
    char *line = strrchr(tail, '\n') != NULL ? strrchr(tail, '\n') + 1 : tail;
    if (strstr(line, "cairn: ") != line) {
        return serve_printf(r, "the job ended with exit status %d; see jobs/%s/output", job->launch_exit, id);
    }
    return serve_printf(r, "the job ended with exit status %d: %s", job->launch_exit,
                        serve_hide_paths(r->server, line + strlen("cairn: ")));
}

static void job_operation(serve_request *r, const char *id, bool start)
{
    const serve_job *job = serve_job_find(r, id);

    if (job == NULL) {
        return;
    }
    const serve_outcome stopped = job->active ? SERVE_OPERATION_IN_PROGRESS : SERVE_OPERATION_SUCCEEDED;
    const serve_outcome outcome = start ? start_outcome(job) : stopped;
    json_t *members = json_pack("{s:s, s:s}", "job", id, "state", serve_job_state_names[job->state]);

    if (outcome == SERVE_OPERATION_FAILED) {
        const char *detail = describe_failure(r, job, id);

        (void)json_object_set_new(members, "error", serve_problem_json(SERVE_CONFLICT, detail));
    }
    serve_set_header(r, "Retry-After", "1");
    serve_respond_operation(r, members, outcome);
}

void serve_operation_get(serve_request *r)
{
    const char *id = serve_path_parameter(r, "operation");

    if (cairn_take_text(&id, "start-")) {
        job_operation(r, id, true);
    } else if (cairn_take_text(&id, "stop-")) {
        job_operation(r, id, false);
    } else if (cairn_take_text(&id, "snapshot-")) {
        serve_snapshot_operation(r, id);
    } else if (cairn_take_text(&id, "query-")) {
        serve_query_operation(r, id);
    } else {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such operation");
    }
}
