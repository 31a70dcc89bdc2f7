#include "extras/serve/jobs/job.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"
#include "protocols/heartbeat/file.h"

#include <fcntl.h>
#include <unistd.h>

typedef enum job_detail { BRIEF, FULL, CHECKED } job_detail;

const char *const serve_job_state_names[] = {"starting", "running", "finished", "stopped", "failed", "newer"};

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

const char *serve_job_launch_file(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry)
{
    return serve_job_file(path, access(serve_job_file(path, dir, RUNDIR_SERVE_RESUME), F_OK) == 0 ? path : dir, entry);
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
    int keeper = open(serve_job_launch_file(path, dir, RUNDIR_JOB_KEEPER), O_RDONLY | O_CLOEXEC);
    const bool kept = keeper >= 0 && fcntl(keeper, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    cairn_close(&keeper);
    return kept || cairn_rundir_is_held(dir, false, NULL);
}

/* A deployment must not wait for the supervisor's record, nor miss a rank that refuses its arguments.
 * This reads two files, whatever the number of ranks. */
static bool all_ranks_run(serve_job *job)
{
    const uint32_t launch = job->record->launches - 1;
    beat_publication root = {0};
    const beat_summary *const all = &root.report.all;
    const cairn_heartbeats list = cairn_heartbeats_read_near(job->dir, launch);

    (void)beat_file_read(job->dir, BEAT_ROOT, launch, &root);
    job->exiting = all->in_phase[CAIRN_PHASE_FINISHING] > 0 || all->in_phase[CAIRN_PHASE_FINISHED] > 0;
    for (size_t i = 0; i < list.count; i++) {
        job->exiting = job->exiting || (!cairn_heartbeats_is_replaced(&list, i) &&
                                        (list.of[i].phase > CAIRN_PHASE_RUNNING || list.of[i].exit >= 0));
    }
    free(list.of);
    job->done = all->least.done;
    job->total = all->least.total;
    return beat_all_have_started(&root);
}

static cairn_status read_brief(serve_job *job, const char *dir, cairn_error *error)
{
    *job = (serve_job){.dir = dir, .active = serve_job_is_active(dir), .launch_exit = -1};
    cairn_status status = cairn_format_check_directory(dir, SERVE_JOB_FORMAT, error);

    if (status == CAIRN_OK) {
        status = cairn_run_record_read(dir, &job->record, error);
    }
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

/* `begun`: a server has started it. */
static serve_job_state state_of(serve_job *job, bool begun)
{
    const cairn_run_status *const status = &job->status;
    const bool is_launched = job->record != NULL && job->record->launches > 0;

    if (job->record != NULL && job->record->finished) {
        return SERVE_FINISHED;
    }
    if (job->active) {
        /* A program that does not use Cairn has no heartbeats. */
        const bool is_computing = !begun && status->phase == RUN_PHASE_COMPUTING;

        return status->state == RUN_RUNNING && is_launched && (all_ranks_run(job) || is_computing) ? SERVE_RUNNING
                                                                                                   : SERVE_STARTING;
    }
    if (begun && status->events.count == 0 && job->launch_exit >= 0) {
        return job->launch_exit == CAIRN_EXIT_STOPPED ? SERVE_STOPPED : SERVE_FAILED;
    }
    if (is_launched || status->events.count > 0) {
        return status->state == RUN_STOPPED ? SERVE_STOPPED : SERVE_FAILED;
    }
    /* A job that starts from another one's snapshot has a record before its first launch. */
    return begun ? SERVE_FAILED : SERVE_STARTING;
}

/* A job has written its files by the time that it becomes inactive, so that is tested first. */
static cairn_status read_rest(serve_job *job, bool begun, job_detail detail, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[8];

    (void)cairn_file_read_start(serve_job_launch_file(path, job->dir, RUNDIR_JOB_EXIT), text, sizeof text);
    job->launch_exit = (int)cairn_leading_i64(text, -1);

    const cairn_status status =
        cairn_run_status_read(job->dir, detail == CHECKED ? RUN_STATUS_CHECKS_PARTS : 0, &job->status, error);
    if (status != CAIRN_OK) {
        job->status = (cairn_run_status){.dir = job->dir,
                                         .state = RUN_STOPPED,
                                         .exit_status = -1,
                                         .account = {.availability = CAIRN_RUN_UNKNOWN, .at_risk = CAIRN_RUN_UNKNOWN}};
    } else { /* without memory, fewer steps are listed */
        (void)cairn_run_steps_read(&job->status, 0, CAIRN_RUN_STEPS_LISTED, NULL);
    }
    job->active = job->active || job->status.state == RUN_RUNNING;
    job->done = job->status.done;
    job->total = job->status.total;
    job->state = state_of(job, begun);
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

static cairn_status read_job(serve_job *job, const char *dir, job_detail detail, cairn_error *error)
{
    const bool begun = detail != BRIEF && serve_job_has(dir, RUNDIR_JOB_BEGUN); /* by then it is active */
    const cairn_status status = read_brief(job, dir, error);

    return status != CAIRN_OK || detail == BRIEF ? status : read_rest(job, begun, detail, error);
}

cairn_status serve_job_read(serve_job *job, const char *dir, cairn_error *error)
{
    return read_job(job, dir, FULL, error);
}

void serve_job_free(serve_job *job)
{
    cairn_run_record_free(job->record);
    cairn_run_status_free(&job->status);
}

static void free_job(void *job)
{
    serve_job_free(job);
}

static serve_job *read_owned(serve_request *r, const char *dir, job_detail detail)
{
    serve_job *job = dir == NULL ? NULL : serve_alloc(r, sizeof *job);
    cairn_error error;

    if (job == NULL || !serve_on_free(r, free_job, job)) {
        return NULL;
    }
    if (read_job(job, dir, detail, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
        return NULL;
    }
    return job;
}

static const serve_job *find_started(serve_request *r, const char *id, const char *noun, job_detail detail)
{
    char dir[CAIRN_PATH_BYTES];

    if (strlen(id) != SERVE_JOB_ID_BYTES - 1 || id[strspn(id, "0123456789abcdef")] != '\0' ||
        access(serve_job_dir(dir, r->server, id), F_OK) != 0) {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such %s; GET " SERVE_API "/jobs lists the ids", noun);
        return NULL;
    }
    serve_job *job = read_owned(r, serve_printf(r, "%s", dir), detail);
    if (job != NULL) {
        job->id = id;
    }
    return job;
}

const serve_job *serve_job_find_started(serve_request *r, const char *id, const char *noun)
{
    return find_started(r, id, noun, FULL);
}

static const serve_job *find(serve_request *r, const char *id, job_detail detail)
{
    serve_job *job = read_owned(r, r->server->options->dir, BRIEF);

    if (job == NULL) {
        return NULL;
    }
    if (job->record == NULL || (strcmp(id, "current") != 0 && strcmp(id, job->record->run) != 0)) {
        return find_started(r, id, "job", detail);
    }
    id = job->record->run;
    job = detail == BRIEF ? job : read_owned(r, job->dir, detail);
    if (job != NULL) {
        job->id = id;
    }
    return job;
}

const serve_job *serve_job_find(serve_request *r, const char *id)
{
    return find(r, id, FULL);
}

const serve_job *serve_requested_job(serve_request *r)
{
    return find(r, serve_path_parameter(r, "job"), FULL);
}

const serve_job *serve_requested_brief_job(serve_request *r)
{
    return find(r, serve_path_parameter(r, "job"), BRIEF);
}

const serve_job *serve_requested_checked_job(serve_request *r)
{
    return find(r, serve_path_parameter(r, "job"), CHECKED);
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
