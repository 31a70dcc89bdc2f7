#include "serve/jobs/start.h"

#include "serve/jobs/folder.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ARGUMENTS_MAX  256
#define ARGUMENT_BYTES 100000 /* Linux takes 128 KiB in one argument */
#define PROCESSES_MAX  4096

static bool may_start(serve_request *r)
{
    if (r->server->options->programs == NULL) {
        serve_refuse(r, "conflict", NULL, "this server starts no jobs; `cairn serve --programs FOLDER` does");
    }
    return r->server->options->programs != NULL;
}

/* The program: a name in the folder of programs, never a path. */
static bool find_program(serve_request *r, const json_t *request, char path[CAIRN_PATH_BYTES])
{
    const char *name = json_string_value(json_object_get(request, "program"));

    if (!may_start(r)) {
        return false;
    }
    if (name == NULL || !serve_program_find(r->server, name, path)) {
        serve_refuse(r, "bad-request", NULL, "`program` is one of those that GET programs lists");
        return false;
    }
    return true;
}

static bool number_of(serve_request *r, const json_t *request, const char *name, json_int_t least, json_int_t *number)
{
    const json_t *value = json_object_get(request, name);

    if (value != NULL) {
        *number = json_is_integer(value) ? json_integer_value(value) : -1;
    }
    if (*number < least || *number > PROCESSES_MAX) {
        serve_refuse(r, "bad-request", NULL, "`%s` is a number from %d to %d", name, (int)least, PROCESSES_MAX);
        return false;
    }
    return true;
}

/* Both may be left out; but what is given must not be passed over. */
static bool check_ways(serve_request *r, const json_t *request)
{
    const json_t *interval = json_object_get(request, "interval");
    const json_t *trace = json_object_get(request, "trace");

    if (interval != NULL && !(json_is_number(interval) && json_number_value(interval) >= 0)) {
        serve_refuse(r, "bad-request", NULL, "`interval` is a number of seconds");
        return false;
    }
    if (trace != NULL && !json_is_boolean(trace)) {
        serve_refuse(r, "bad-request", NULL, "`trace` is true or false");
        return false;
    }
    return true;
}

static unsigned count_running(const serve_server *server)
{
    char path[CAIRN_PATH_BYTES];
    unsigned running = 0;
    struct dirent *entry;

    serve_folder_of(path, server, "");
    DIR *folder = opendir(path);
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        char one[CAIRN_PATH_BYTES];

        serve_folder_of(one, server, entry->d_name);
        running += entry->d_name[0] != '.' && serve_folder_runs(one);
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    return running;
}

/* Microseconds, so that a list by name is one by time. */
static bool make_folder(serve_request *r, char id[SERVE_JOB_DIGITS + 1], char path[CAIRN_PATH_BYTES])
{
    uint64_t known = serve_once_time(r);
    uint64_t micros = known;
    struct timespec now;
    int failed = 0;

    serve_folder_of(path, r->server, "");
    (void)mkdir(path, 0777);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (known == 0) {
        micros = ((uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000) | SERVE_TIME_LOW;
    }
    do {
        (void)snprintf(id, SERVE_JOB_DIGITS + 1, "%016" PRIx64, micros);
        serve_folder_of(path, r->server, id);
        failed = mkdir(path, 0777) == 0 ? 0 : errno;
        micros += SERVE_TIME_LOW + 1;
    } while (failed == EEXIST && known == 0);
    failed = failed == EEXIST ? 0 : failed;
    cairn_error error;
    cairn_status status = failed != 0 ? cairn_fail_errno(&error, failed, path, "make")
                                      : cairn_format_claim_directory(path, SERVE_JOB_FORMAT, &error);
    if (status != CAIRN_OK) {
        serve_folder_failed(r, &error);
    }
    return status == CAIRN_OK;
}

static bool has_room(serve_request *r)
{
    if (count_running(r->server) >= r->server->options->jobs_max) {
        serve_refuse(r, "too-many", NULL, "%u jobs run already", r->server->options->jobs_max);
        return false;
    }
    return true;
}

bool serve_start_folder(serve_request *r, char id[SERVE_JOB_DIGITS + 1], char path[CAIRN_PATH_BYTES])
{
    char known[SERVE_JOB_DIGITS + 1];

    return (serve_start_known(r, known) || has_room(r)) && make_folder(r, id, path);
}

bool serve_start_known(const serve_request *r, char id[SERVE_JOB_DIGITS + 1])
{
    uint64_t time = serve_once_time(r);
    char path[CAIRN_PATH_BYTES];

    if (time != 0) {
        (void)snprintf(id, SERVE_JOB_DIGITS + 1, "%016" PRIx64, time);
        serve_folder_of(path, r->server, id);
    }
    return time != 0 && serve_folder_has(path, "begun");
}

static int remove_entry(const char *path, const struct stat *found, int kind, struct FTW *at)
{
    (void)found;
    (void)kind;
    (void)at;
    (void)remove(path);
    return 0;
}

/* The folder of a job that could not be started goes, with all that was put into it. */
bool serve_start_run(serve_request *r, char *folder, char *const *options, size_t count)
{
    bool launched = serve_launch(r, folder, options, count);

    if (!launched && !serve_folder_has(folder, "begun")) {
        (void)nftw(folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    }
    return launched;
}

bool serve_start(serve_request *r, const json_t *request, char id[SERVE_JOB_DIGITS + 1])
{
    const json_t *given = json_object_get(request, "arguments");
    char count[] = "-n";
    char spares[] = "--spares";
    char trace[] = "--trace";
    char interval[] = "--interval";
    char end[] = "--";
    char program[CAIRN_PATH_BYTES];
    char folder[CAIRN_PATH_BYTES];
    char numbers[3][32];
    json_int_t processes = 1;
    json_int_t extra = 0;
    char *arguments[ARGUMENTS_MAX + 16] = {count, numbers[0]};
    size_t used = 2;

    if (!find_program(r, request, program) || !number_of(r, request, "processes", 1, &processes) ||
        !number_of(r, request, "spares", 0, &extra) || !check_ways(r, request)) {
        return false;
    }
    if (given != NULL && (!json_is_array(given) || json_array_size(given) > ARGUMENTS_MAX)) {
        serve_refuse(r, "bad-request", NULL, "`arguments` is an array of at most %d texts", ARGUMENTS_MAX);
        return false;
    }
    if (extra > 0) {
        arguments[used++] = spares;
        arguments[used++] = numbers[1];
    }
    if (json_is_true(json_object_get(request, "trace"))) {
        arguments[used++] = trace;
    }
    if (json_is_number(json_object_get(request, "interval"))) {
        (void)snprintf(numbers[2], sizeof numbers[2], "%.15g", json_number_value(json_object_get(request, "interval")));
        arguments[used++] = interval;
        arguments[used++] = numbers[2];
    }
    arguments[used++] = end;
    size_t first = used;
    arguments[used++] = program;
    for (size_t i = 0; i < json_array_size(given); i++) {
        const json_t *one = json_array_get(given, i);

        if (!json_is_string(one) || json_string_length(one) > ARGUMENT_BYTES) {
            serve_refuse(r, "bad-request", NULL, "`arguments` is an array of texts, each of at most %d bytes",
                         ARGUMENT_BYTES);
            return false;
        }
        arguments[used] = serve_room(r, json_string_length(one) + 1);
        if (arguments[used] == NULL) {
            return false;
        }
        memcpy(arguments[used++], json_string_value(one), json_string_length(one));
    }
    (void)snprintf(numbers[0], sizeof numbers[0], "%d", (int)processes);
    (void)snprintf(numbers[1], sizeof numbers[1], "%d", (int)extra);
    if (!serve_start_folder(r, id, folder)) {
        return false;
    }
    if (serve_folder_has(folder, "begun")) { /* the POST was sent again */
        return true;
    }
    if (!serve_begin(r, json_object_get(request, "from"), folder, arguments + first, used - first)) {
        (void)rmdir(folder);
        return false;
    }
    serve_start_note(r, folder);
    return serve_start_run(r, folder, arguments, used);
}

void serve_job_start(serve_request *r)
{
    char id[SERVE_JOB_DIGITS + 1] = "";
    json_t *request = serve_body(r);

    if (request != NULL && serve_start(r, request, id)) {
        serve_header_add(r, "Location", SERVE_ROOT "/jobs/%s", id);
        serve_json(r, 201, json_pack("{s:s, s:s}", "id", id, "state", "starting"));
    }
    json_decref(request);
}

/* In its own folder, so it keeps its id, its store and its place in a service. */
void serve_job_go_on(serve_request *r)
{
    char path[CAIRN_PATH_BYTES];
    serve_folder folder;

    if (r->body.bytes > 0) {
        serve_refuse(r, "bad-request", NULL, "a job goes on as it was started: send no body");
        return;
    }
    if (!serve_job_find(r) || !may_start(r) || !serve_folder_look(r, r->folder, &folder)) {
        return;
    }
    (void)snprintf(path, sizeof path, "%s", r->folder);
    const bool repeated = serve_launched_again(r, path);
    if (!repeated && (folder.state == SERVE_FINISHED || folder.runs)) {
        serve_refuse(r, "conflict", NULL, "the job is %s",
                     folder.state == SERVE_FINISHED ? "done: POST jobs starts another one" : "running");
    } else if (repeated || (has_room(r) && serve_launch_again(r, path))) {
        serve_accepted(r, "start", r->job.text);
    }
    serve_folder_end(&folder);
}
