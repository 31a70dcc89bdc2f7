#include "serve/jobs/job.h"

#include "base/parse.h"
#include "os/file.h"
#include "rundir/heartbeat.h"
#include "rundir/state.h"
#include "rundir/stop_request.h"

#include <fcntl.h>
#include <unistd.h>

const char *const serve_job_state_names[] = {"starting", "running",     "finished", "stopped",
                                             "failed",   "interrupted", "newer"};

const char *serve_job_dir(char dir[CAIRN_PATH_BYTES], const serve_server *server, const char *id)
{
    /* An id may come from a key of the store, which others can write. */
    const bool plain = strchr(id, '/') == NULL && id[0] != '.';

    (void)cairn_rundir_path(dir, server->options->dir, RUNDIR_JOBS, NULL);
    return cairn_path_join(dir, dir, plain ? id : "none");
}

const char *serve_job_file(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry)
{
    (void)cairn_rundir_child(path, dir, entry, 0, NULL);
    return path;
}

bool serve_job_has(const char *dir, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return access(serve_job_file(path, dir, entry), F_OK) == 0;
}

bool serve_job_is_active(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int keeper = open(serve_job_file(path, dir, RUNDIR_JOB_KEEPER), O_RDONLY | O_CLOEXEC);
    const bool kept = keeper >= 0 && fcntl(keeper, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    cairn_close(&keeper);
    return kept || cairn_rundir_is_held(dir, false, NULL);
}

typedef struct rank_survey {
    serve_job *job;
    uint32_t initialized;
    double least_share;
} rank_survey;

static void survey_rank(void *context, uint32_t rank, const cairn_heartbeat *heartbeat)
{
    const double share = heartbeat->total == 0 ? 0.0 : (double)heartbeat->done / (double)heartbeat->total;
    rank_survey *survey = context;
    serve_job *job = survey->job;

    survey->initialized += heartbeat->phase != CAIRN_PHASE_STARTING;
    job->exiting = job->exiting || heartbeat->phase > CAIRN_PHASE_RUNNING || heartbeat->exit >= 0;
    if (rank == 0 || share < survey->least_share) {
        survey->least_share = share;
        job->done = heartbeat->done;
        job->total = heartbeat->total;
    }
}

/* Notes their progress too. */
static bool all_ranks_run(serve_job *job)
{
    rank_survey survey = {.job = job};
    const uint32_t count =
        cairn_heartbeats_read(job->dir, job->record->launches - 1, CAIRN_HEARTBEATS_ALL, survey_rank, &survey);

    return count > 0 && survey.initialized == count;
}

cairn_status serve_job_read(serve_job *job, const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[8];

    /* In this order, because a job has written its files by the time that it becomes inactive. */
    const bool begun = serve_job_has(dir, RUNDIR_JOB_BEGUN);
    *job = (serve_job){.dir = dir, .active = serve_job_is_active(dir)};
    (void)cairn_file_read_start(serve_job_file(path, dir, RUNDIR_JOB_EXIT), text, sizeof text);
    job->exit_status = (int)cairn_leading_i64(text, -1);

    cairn_status status = cairn_format_check_directory(dir, SERVE_JOB_FORMAT, error);
    if (status == CAIRN_OK) {
        status = cairn_run_record_read(dir, &job->record, error);
    }
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (job->record != NULL && job->record->finished) {
        job->state = SERVE_FINISHED;
    } else if (job->active) {
        job->state = job->record != NULL && all_ranks_run(job) ? SERVE_RUNNING : SERVE_STARTING;
    } else if (job->exit_status >= 0) {
        job->state = job->exit_status == CAIRN_EXIT_STOPPED ? SERVE_STOPPED : SERVE_FAILED;
    } else {
        /* A job that starts from another one's snapshot has a record before its first launch. */
        job->state = begun || (job->record != NULL && job->record->launches > 0) ? SERVE_INTERRUPTED : SERVE_STARTING;
    }
    return CAIRN_OK;
}

static void free_record(void *record)
{
    cairn_run_record_free(record);
}

static serve_job *read_owned(serve_request *r, const char *dir)
{
    serve_job *job = dir == NULL ? NULL : serve_alloc(r, sizeof *job);
    cairn_error error;

    if (job != NULL && serve_job_read(job, dir, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
        return NULL;
    }
    return job != NULL && serve_on_free(r, free_record, job->record) ? job : NULL;
}

const serve_job *serve_job_find_started(serve_request *r, const char *id, const char *noun)
{
    char dir[CAIRN_PATH_BYTES];

    if (strlen(id) != SERVE_JOB_ID_BYTES - 1 || id[strspn(id, "0123456789abcdef")] != '\0' ||
        access(serve_job_dir(dir, r->server, id), F_OK) != 0) {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such %s; GET " SERVE_API "/jobs lists the ids", noun);
        return NULL;
    }
    serve_job *job = read_owned(r, serve_printf(r, "%s", dir));
    if (job != NULL) {
        job->id = id;
    }
    return job;
}

const serve_job *serve_job_find(serve_request *r, const char *id)
{
    serve_job *job = read_owned(r, r->server->options->dir);

    if (job != NULL && job->record != NULL && (strcmp(id, "current") == 0 || strcmp(id, job->record->run) == 0)) {
        job->id = job->record->run;
        return job;
    }
    return job == NULL ? NULL : serve_job_find_started(r, id, "job");
}

const serve_job *serve_requested_job(serve_request *r)
{
    return serve_job_find(r, serve_path_parameter(r, "job"));
}

void serve_respond_operation(serve_request *r, json_t *members, serve_outcome outcome)
{
    static const char *const names[] = {"InProgress", "Succeeded", "Failed"};
    json_t *operation = json_pack("{s:s, s:s}", "id", serve_path_parameter(r, "operation"), "status", names[outcome]);

    (void)json_object_update(operation, members);
    json_decref(members);
    if (outcome == SERVE_OPERATION_IN_PROGRESS) {
        serve_set_header(r, "Retry-After", "1");
    }
    serve_respond_tagged_json(r, operation);
}

void serve_job_respond_stop(serve_request *r, const serve_job *job)
{
    cairn_error error;

    if (cairn_stop_write(job->dir, CAIRN_STOP_FOR_GOOD, &error) == CAIRN_OK) {
        serve_respond_accepted(r, "stop", job->id, json_pack("{s:s, s:s}", "id", job->id, "state", "stopping"));
    } else {
        serve_fail_on_files(r, &error);
    }
}

bool serve_fail_on_files(serve_request *r, const cairn_error *error)
{
    serve_log(r, error->text);
    if (error->status == CAIRN_E_VERSION) {
        return serve_fail(r, SERVE_CONFLICT, "the files of this job were " CAIRN_FORMAT_NEWER);
    }
    return serve_fail(r, error->status == CAIRN_E_NOT_FOUND ? SERVE_NOT_FOUND : SERVE_INTERNAL,
                      "cannot access the job's files; the server's standard error has the cause");
}

static void remove_directory(char *text, const char *directory)
{
    const size_t length = strlen(directory);

    for (char *at = text; length > 0 && (at = strstr(at, directory)) != NULL;) {
        if (at[length] == '/') {
            memmove(at, at + length + 1, strlen(at + length + 1) + 1);
        } else {
            at += length;
        }
    }
}

char *serve_hide_paths(const serve_server *server, char *text)
{
    remove_directory(text, server->options->dir);
    for (size_t i = 0; i < server->options->data_count; i++) {
        remove_directory(text, server->options->data[i]);
    }
    return text;
}
