#include "extras/serve/jobs/launch.h"

#include "command/supervisor/output/file.h"
#include "extras/serve/kv/idempotency.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/invocation.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define COMMAND_BYTES_MAX (4u << 20)
#define RUN_ARGUMENTS     6 /* from "run" to the directory, in spawn */
#define KEEPER_FD         3 /* in the script */
/* The low bits of a job's id are all set, unless they tell requests with an Idempotency-Key
 * apart. */
#define ID_LOW_BITS UINT64_C(0xfff)

/* $1 is a file, or empty. Only the shell that creates it starts the job, so a repeated request
 * starts no second one. $2 receives the exit status. The rest is the command. */
static const char launch_script[] =
    "if [ -n \"$1\" ]; then (set -C; : >\"$1\") 2>/dev/null || exit 0; fi\n"
    "status=$2; shift 2; (\"$@\" 3>&-; echo $? >\"$status.new\"; mv \"$status.new\" \"$status\") &";

/* ---------------------------------------------------------------- the directory */

/* A time that is the same in every attempt of the request, and unique to it; 0 without a key. */
static uint64_t idempotent_id(const serve_request *r)
{
    const serve_idempotency *once = r->idempotency;

    return once == NULL ? 0 : (once->claimed_at & ~ID_LOW_BITS) | once->session % ID_LOW_BITS;
}

static const char *format_id(char id[SERVE_JOB_ID_BYTES], uint64_t microseconds)
{
    (void)snprintf(id, SERVE_JOB_ID_BYTES, "%016" PRIx64, microseconds);
    return id;
}

bool serve_launch_was_done(const serve_request *r, char id[SERVE_JOB_ID_BYTES])
{
    char dir[CAIRN_PATH_BYTES];

    return r->idempotency != NULL &&
           serve_job_has(serve_job_dir(dir, r->server, format_id(id, idempotent_id(r))), RUNDIR_JOB_BEGUN);
}

static bool has_capacity(serve_request *r)
{
    char dir[CAIRN_PATH_BYTES];
    unsigned active = 0;

    CAIRN_DIR_EACH(entry, serve_job_dir(dir, r->server, "")) {
        active += entry.name[0] != '.' && serve_job_is_active(serve_job_dir(dir, r->server, entry.name));
    }
    return active < r->server->options->jobs_max ||
           serve_fail(r, SERVE_TOO_MANY, "the limit on running jobs is reached (--jobs %u)",
                      r->server->options->jobs_max);
}

bool serve_launch_prepare(serve_request *r, char id[SERVE_JOB_ID_BYTES], char dir[CAIRN_PATH_BYTES])
{
    uint64_t number = r->idempotency != NULL ? idempotent_id(r) : cairn_wall_ns() / 1000 | ID_LOW_BITS;
    cairn_error error;

    if (!serve_launch_was_done(r, id) && !has_capacity(r)) {
        return false;
    }
    (void)mkdir(serve_job_dir(dir, r->server, ""), CAIRN_DIRECTORY_MODE);
    while (mkdir(serve_job_dir(dir, r->server, format_id(id, number)), CAIRN_DIRECTORY_MODE) != 0) {
        if (errno != EEXIST) {
            (void)cairn_fail_errno(&error, errno, dir, "create");
            return serve_fail_on_files(r, &error);
        }
        if (r->idempotency != NULL) {
            break;
        }
        number += ID_LOW_BITS + 1;
    }
    return cairn_format_claim_directory(dir, SERVE_JOB_FORMAT, &error) == CAIRN_OK || serve_fail_on_files(r, &error);
}

void serve_launch_abandon(const char *dir)
{
    if (!serve_job_has(dir, RUNDIR_JOB_BEGUN)) {
        (void)cairn_remove_tree(dir, NULL);
    }
}

/* ---------------------------------------------------------------- `cairn run` */

static bool fail_to_start(serve_request *r, int error_number)
{
    return serve_fail(r, SERVE_INTERNAL, "cannot start the job: %s", strerror(error_number));
}

/* `cairn run` takes its own lock only some moments after its start, and the job must not count as
 * ended until then. So the script inherits a lock on the keeper file, and holds it until it has
 * written the exit status. `type` is F_RDLCK or F_WRLCK. Returns -1 on failure. */
static int lock_keeper(serve_request *r, const char *dir, short type)
{
    char path[CAIRN_PATH_BYTES];
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET};
    int fd = open(serve_job_launch_file(path, dir, RUNDIR_JOB_KEEPER), O_RDWR | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd >= 0 && fcntl(fd, F_OFD_SETLK, &lock) == 0) {
        return fd;
    }
    if (fd >= 0 && errno == EAGAIN) {
        serve_fail(r, SERVE_CONFLICT, "the job is already running");
    } else {
        fail_to_start(r, errno);
    }
    cairn_close(&fd);
    return -1;
}

/* A run without exact output has only passed it on, and `cairn resume >>FILE` continues that file.
 * Returns -1 if there is none, or if it is not this run's any more. */
static int open_passed_output(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;
    cairn_invocation last = {0};
    int fd = -1;

    (void)cairn_rundir_path(path, dir, RUNDIR_PASSED_FILE, NULL);
    cairn_output_file_recall(path, &record);
    if (record.path[0] != '\0' && cairn_invocation_read(dir, &last, NULL) == CAIRN_OK && realpath(dir, path) != NULL &&
        strcmp(path, last.dir) == 0) {
        fd = open(record.path[0] == '/' ? record.path : cairn_path_join(path, last.workdir, record.path),
                  O_RDWR | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    }
    cairn_invocation_free(&last);
    if (!cairn_output_fd_is_file(fd) || !cairn_output_extent_is_in(&record.first, fd)) {
        cairn_close(&fd);
    }
    return fd;
}

/* `command` has the arguments of `cairn run`, each followed by a NUL. Without any, this
 * starts `cairn resume`. */
static bool spawn(serve_request *r, const char *dir, int keeper, const char *marker, const char *command, size_t bytes)
{
    char self[CAIRN_PATH_BYTES];
    char exit_file[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    /* With --obey-stop, a request to stop counts even if it comes before `cairn run` has
     * started. With --unless-done=0, a job resumes even if its input files have changed. */
    const char *const start[] = {"sh",
                                 "-c",
                                 launch_script,
                                 "sh",
                                 marker,
                                 serve_job_launch_file(exit_file, dir, RUNDIR_JOB_EXIT),
                                 self,
                                 "run",
                                 "--quiet",
                                 "--obey-stop",
                                 "--unless-done=0",
                                 "--dir",
                                 dir};
    const char **argv = serve_alloc(r, sizeof start + (bytes + 1) * sizeof *argv);
    size_t count = CAIRN_COUNT_OF(start);
    pid_t shell = 0;

    if (argv == NULL) {
        return false;
    }
    memcpy(argv, start, sizeof start);
    if (bytes == 0) {
        count -= RUN_ARGUMENTS;
        argv[count++] = "resume";
        argv[count++] = "--dir";
        argv[count++] = dir;
        argv[count] = NULL;
    }
    for (size_t at = 0; at < bytes; at += strlen(command + at) + 1) {
        argv[count++] = command + at;
    }
    int output = open(serve_job_launch_file(path, dir, RUNDIR_JOB_OUTPUT), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC,
                      bytes == 0 ? 0600 : CAIRN_FILE_MODE);
    int passed = bytes == 0 ? open_passed_output(dir) : -1;

    (void)cairn_path_format(path, NULL, "%s=1", cairn_config_name(CONFIG_UNREDIRECTED));
    const cairn_child child = {
        .argv = argv,
        .program = "/bin/sh",
        .env = bytes == 0 ? CAIRN_ARGV(path) : NULL,
        .fds = {{0, CAIRN_CHILD_NULL}, {1, passed >= 0 ? passed : output}, {2, output}, {KEEPER_FD, keeper}},
        .new_session = true};
    const bool started =
        output >= 0 && cairn_proc_program(0, self) && cairn_child_start(&child, &shell, NULL) == CAIRN_OK;

    cairn_close(&output);
    cairn_close(&passed);
    if (!started) {
        return fail_to_start(r, errno);
    }
    (void)cairn_child_wait(shell); /* it leaves the job in the background */
    return true;
}

/* Two servers may write it at once, and then write the same bytes. */
static bool write_command(serve_request *r, const char *dir, const cairn_pack *command)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(serve_job_file(path, dir, RUNDIR_JOB_COMMAND), O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool written = fd >= 0 && cairn_write_all(fd, command->data, command->bytes) && fdatasync(fd) == 0;

    cairn_close(&fd);
    return written || fail_to_start(r, errno);
}

bool serve_launch(serve_request *r, const char *dir, const char *const *arguments)
{
    char marker[CAIRN_PATH_BYTES];
    cairn_pack command = {0};

    for (size_t i = 0; arguments[i] != NULL; i++) {
        cairn_pack_bytes(&command, arguments[i], strlen(arguments[i]) + 1);
    }
    const char *text = serve_own_pack(r, &command);
    int keeper = text == NULL ? -1 : lock_keeper(r, dir, F_RDLCK); /* two servers may have the same request */
    const bool launched = keeper >= 0 && write_command(r, dir, &command) &&
                          spawn(r, dir, keeper, serve_job_file(marker, dir, RUNDIR_JOB_BEGUN), text, command.bytes);

    cairn_close(&keeper);
    if (!launched) {
        serve_launch_abandon(dir);
    }
    return launched;
}

/* ---------------------------------------------------------------- resuming */

static bool was_started_by_server(const serve_job *job)
{
    return serve_job_has(job->dir, RUNDIR_JOB_BEGUN) && serve_job_has(job->dir, RUNDIR_JOB_COMMAND);
}

/* A server on a login node must not start the ranks there. Nor can it submit the job, since only the
 * batch script knows the account, the partition and the time limit. */
const char *serve_resume_obstacle(serve_request *r, const serve_job *job)
{
    const uint64_t slurm_job = job->status.slurm_job;
    cairn_invocation invocation = {0};

    if (was_started_by_server(job)) {
        return r->server->options->programs != NULL ? NULL
                                                    : "this server cannot start jobs; run it with --programs DIR";
    }
    if (slurm_job != 0 && slurm_job != cairn_scheduler_number(SCHEDULER_JOB_ID)) {
        return serve_printf(r,
                            "the run was in Slurm job %" PRIu64
                            ", and this server is not; unless it is queued already, submit it again with sbatch",
                            slurm_job);
    }
    const cairn_status status = cairn_invocation_read(job->dir, &invocation, NULL);
    cairn_invocation_free(&invocation);
    if (status == CAIRN_E_ACCESS || access(job->dir, W_OK) != 0) {
        return "the run's directory is read-only, or its command was recorded by another user";
    }
    return status == CAIRN_OK ? NULL : "the run's directory does not have its options; repeat its `cairn run` command";
}

/* Removes what would make the next launch seem to be ready, or to have ended. `cairn resume` may
 * refuse to start, so the run's own files are left to it. */
static void clear_last_launch(const char *dir, bool is_servers)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(serve_job_launch_file(path, dir, RUNDIR_JOB_EXIT));
    (void)unlink(serve_job_launch_file(path, dir, RUNDIR_JOB_READY));
    if (is_servers) {
        (void)unlink(serve_job_file(path, dir, RUNDIR_STOP));
        cairn_rundir_clear_status(dir);
    }
}

static bool may_resume(serve_request *r, const serve_job *job)
{
    if (job->state == SERVE_FINISHED) {
        return serve_fail(r, SERVE_CONFLICT, "the job has finished; POST " SERVE_API "/jobs starts a new one");
    }
    if (job->active) {
        return serve_fail(r, SERVE_CONFLICT, "the job is already running");
    }
    const char *obstacle = serve_resume_obstacle(r, job);
    return obstacle == NULL || serve_fail(r, SERVE_CONFLICT, "%s", obstacle);
}

static const char *format_marker(char marker[CAIRN_PATH_BYTES], const serve_request *r, const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    marker[0] = '\0';
    if (r->idempotency != NULL) {
        (void)cairn_path_format(marker, NULL, "%s-%016" PRIx64, serve_job_launch_file(path, dir, RUNDIR_JOB_BEGUN),
                                idempotent_id(r));
    }
    return marker;
}

bool serve_relaunch(serve_request *r, const serve_job *job)
{
    const bool is_servers = was_started_by_server(job);
    char marker[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char *command = NULL;
    size_t bytes = 0;
    cairn_error error;

    if (access(format_marker(marker, r, job->dir), F_OK) == 0) {
        return true;
    }
    if (!may_resume(r, job) || (is_servers && !has_capacity(r))) {
        return false;
    }
    if (is_servers && cairn_file_read(serve_job_file(path, job->dir, RUNDIR_JOB_COMMAND), COMMAND_BYTES_MAX, &command,
                                      &bytes, &error) != CAIRN_OK) {
        return serve_fail_on_files(r, &error);
    }
    if (!is_servers && mkdir(serve_job_file(path, job->dir, RUNDIR_SERVE_RESUME), CAIRN_DIRECTORY_MODE) != 0 &&
        errno != EEXIST) {
        return fail_to_start(r, errno);
    }
    int keeper = lock_keeper(r, job->dir, F_WRLCK);
    if (keeper >= 0) {
        clear_last_launch(job->dir, is_servers);
    }
    const bool launched = keeper >= 0 && spawn(r, job->dir, keeper, format_marker(marker, r, job->dir), command, bytes);

    cairn_close(&keeper);
    free(command);
    return launched;
}

/* ---------------------------------------------------------------- programs that the server waits
 * for */

int serve_run_program(const char *program, const char *const *argv, int output, int errors)
{
    char self[CAIRN_PATH_BYTES];
    const cairn_child child = {.argv = argv,
                               .program = program != NULL ? program : self,
                               .env = CAIRN_ARGV("CAIRN_*"),
                               .fds = {{0, CAIRN_CHILD_NULL}, {1, output}, {2, errors}}};
    pid_t pid = 0;

    if ((program == NULL && !cairn_proc_program(0, self)) || cairn_child_start(&child, &pid, NULL) != CAIRN_OK) {
        return -1;
    }
    return cairn_child_wait_reported(pid, argv[0]);
}

int serve_memory_file(serve_request *r)
{
    const int fd = memfd_create("cairn-serve", MFD_CLOEXEC);

    if (fd < 0) {
        serve_fail(r, SERVE_INTERNAL, "cannot create a temporary file: %s", strerror(errno));
    }
    return fd >= 0 && serve_own_fd(r, fd) ? fd : -1;
}
