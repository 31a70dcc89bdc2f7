#include "extras/serve/jobs/start.h"

#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/launch.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "protocols/snapshot/store/store.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define ARGUMENTS_MAX       256
#define ARGUMENT_LENGTH_MAX 100000 /* Linux allows 128 KiB */
#define PROCESSES_MAX       4096

/* The arguments of `cairn run`. */
typedef struct run_command {
    const char *arguments[ARGUMENTS_MAX + 16];
    size_t count;
    size_t program; /* its index */
    char program_path[CAIRN_PATH_BYTES];
} run_command;

/* A program is given by its name, never by a path. */
static bool find_program(const serve_server *server, const char *name, char path[CAIRN_PATH_BYTES])
{
    struct stat file;

    return name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL &&
           stat(cairn_path_join(path, server->options->programs, name), &file) == 0 && S_ISREG(file.st_mode) &&
           access(path, X_OK) == 0;
}

void serve_programs_get(serve_request *r)
{
    const char *dir = r->server->options->programs;
    char path[CAIRN_PATH_BYTES];
    cairn_names files = {0};
    cairn_error error;

    if (dir != NULL && cairn_dir_list(dir, NULL, &files, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
        return;
    }
    json_t *names = json_array();
    for (size_t i = 0; i < files.count; i++) {
        if (find_program(r->server, files.names[i], path)) { /* a name that is not UTF-8 is left out */
            (void)json_array_append_new(names, json_string(files.names[i]));
        }
    }
    cairn_names_free(&files);
    serve_respond_tagged_json(r, json_pack("{s:o}", "programs", names));
}

static bool may_start_jobs(serve_request *r)
{
    return r->server->options->programs != NULL ||
           serve_fail(r, SERVE_CONFLICT, "this server cannot start jobs; run it with --programs DIR");
}

/* A NULL argument is a failed allocation. */
static bool add(run_command *command, const char *argument)
{
    command->arguments[command->count++] = argument;
    return argument != NULL;
}

/* The default is `min`. A count of 0 needs no option. */
static bool add_count(serve_request *r, run_command *command, const json_t *body, const char *member, int min,
                      const char *option)
{
    const json_t *value = json_object_get(body, member);
    const json_int_t count = value == NULL ? min : json_is_integer(value) ? json_integer_value(value) : -1;

    if (count < min || count > PROCESSES_MAX) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`%s` must be an integer from %d to %d", member, min, PROCESSES_MAX);
    }
    return count == 0 || (add(command, option) && add(command, serve_printf(r, "%d", (int)count)));
}

static bool add_options(serve_request *r, run_command *command, const json_t *body)
{
    const json_t *interval = json_object_get(body, "interval");
    const json_t *trace = json_object_get(body, "trace");
    const json_t *transparent = json_object_get(body, "transparent");

    if (interval != NULL && !(json_is_number(interval) && json_number_value(interval) >= 0)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`interval` must be a number of seconds");
    }
    if (trace != NULL && !json_is_boolean(trace)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`trace` must be true or false");
    }
    if (transparent != NULL && !json_is_boolean(transparent)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`transparent` must be true or false");
    }
    if (json_is_true(transparent) && json_object_get(body, "from") != NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "a `transparent` job cannot start `from` the snapshot of another");
    }
    return add_count(r, command, body, "processes", 1, "-n") && add_count(r, command, body, "spares", 0, "--spares") &&
           (!json_is_true(trace) || add(command, "--trace")) &&
           (!json_is_true(transparent) || add(command, "--transparent")) &&
           (interval == NULL ||
            (add(command, "--interval") && add(command, serve_printf(r, "%.15g", json_number_value(interval)))));
}

static bool add_program(serve_request *r, run_command *command, const json_t *body)
{
    const char *name = serve_json_get_string(body, "program");
    const json_t *arguments = json_object_get(body, "arguments");
    bool valid = arguments == NULL || (json_is_array(arguments) && json_array_size(arguments) <= ARGUMENTS_MAX);

    if (name == NULL || !find_program(r->server, name, command->program_path)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`program` must be a name that GET " SERVE_API "/programs lists");
    }
    (void)add(command, "--");
    command->program = command->count;
    (void)add(command, command->program_path);
    for (size_t i = 0; i < json_array_size(arguments) && valid; i++) {
        const json_t *argument = json_array_get(arguments, i);

        valid = add(command, json_string_value(argument)) && json_string_length(argument) <= ARGUMENT_LENGTH_MAX;
    }
    return valid ||
           serve_fail(r, SERVE_BAD_REQUEST, "`arguments` must be an array of at most %d strings of at most %d bytes",
                      ARGUMENTS_MAX, ARGUMENT_LENGTH_MAX);
}

/* Lets the new job resume from the newest snapshot of another one. That is how a new version of a
 * program takes over from the one in production. */
static bool adopt_snapshot(serve_request *r, const json_t *from, const char *dir, run_command *command)
{
    cairn_run_record record = {.argument_count = (uint32_t)(command->count - command->program),
                               .arguments = (char **)command->arguments + command->program};
    uint64_t run = 0;
    cairn_error error;

    if (!json_is_string(from)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`from` must be the id of a job");
    }
    const serve_job *source = serve_job_find(r, json_string_value(from));
    if (source == NULL) {
        return false;
    }
    cairn_status status = cairn_random(&run, sizeof run, &error);
    (void)snprintf(record.run, sizeof record.run, "%016" PRIx64, run);
    if (status == CAIRN_OK) {
        status = cairn_store_adopt(dir, record.run, source->dir, &error);
    }
    if (status == CAIRN_OK) {
        status = cairn_run_record_write(dir, &record, &error);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return serve_fail(r, SERVE_CONFLICT, "job %s has no snapshot to start from yet", json_string_value(from));
    }
    return status == CAIRN_OK || serve_fail_on_files(r, &error);
}

/* Without the note the job still runs, like one that was never meant for a slot. */
static void note_slot(const char *dir, const char *slot)
{
    char path[CAIRN_PATH_BYTES];
    int fd =
        open(serve_job_file(path, dir, RUNDIR_JOB_SLOT), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd >= 0) {
        (void)cairn_write_all(fd, slot, strlen(slot));
    }
    cairn_close(&fd);
}

bool serve_start_job(serve_request *r, const json_t *body, const char *slot, char id[SERVE_JOB_ID_BYTES])
{
    const json_t *from = json_object_get(body, "from");
    run_command command = {.count = 0};
    char dir[CAIRN_PATH_BYTES];

    if (!may_start_jobs(r) || !add_options(r, &command, body) || !add_program(r, &command, body) ||
        !serve_launch_prepare(r, id, dir)) {
        return false;
    }
    if (serve_job_has(dir, RUNDIR_JOB_BEGUN)) { /* by an earlier attempt */
        return true;
    }
    if (from != NULL && !adopt_snapshot(r, from, dir, &command)) {
        serve_launch_abandon(dir);
        return false;
    }
    if (slot != NULL) {
        note_slot(dir, slot);
    }
    return serve_launch(r, dir, command.arguments);
}

void serve_respond_job_operation(serve_request *r, const char *kind, const char *job)
{
    serve_respond_accepted(r, kind, job, json_pack("{s:s, s:s}", "operation", kind, "job", job));
}

void serve_jobs_post(serve_request *r)
{
    const json_t *body = serve_json_body(r);
    char id[SERVE_JOB_ID_BYTES] = "";

    if (body != NULL && serve_start_job(r, body, NULL, id)) {
        serve_set_header(r, "Location", SERVE_API "/jobs/%s", id);
        serve_respond_json(r, 201, json_pack("{s:s, s:s}", "id", id, "state", "starting"));
    }
}

/* The job resumes in its own directory, so it keeps its id, its store and its slot in a service. */
void serve_job_post(serve_request *r)
{
    if (r->body.bytes > 0) {
        serve_fail(r, SERVE_BAD_REQUEST, "a job resumes with its original arguments; send no body");
        return;
    }
    const serve_job *job = serve_requested_job(r);

    if (job != NULL && serve_relaunch(r, job)) {
        serve_respond_job_operation(r, "start", serve_path_parameter(r, "job"));
    }
}
