/* Jobs: the one whose folder is served, and those that this server has started. All is read from
 * their folders, so that it is there also when the jobs are not. */
#include "base/json.h"
#include "os/durable.h"
#include "serve/jobs/folder.h"
#include "serve/jobs/known.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define CURRENT "current"

/* When `cairn run` was called: jobs that were started here have it in their names. */
static json_t *json_start_time(const serve_server *server, const char *id, const char *path)
{
    char lock[CAIRN_PATH_BYTES + 8];
    char text[sizeof "2026-12-24T17:07:25Z"] = "";
    struct stat about;
    struct tm utc;
    time_t at = (time_t)(strtoull(id, NULL, 16) / 1000000);

    if (strcmp(path, server->dir) == 0) {
        (void)snprintf(lock, sizeof lock, "%s/lock", path);
        at = stat(lock, &about) == 0 ? about.st_mtim.tv_sec : 0;
    }
    return at > 0 && gmtime_r(&at, &utc) != NULL && strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc) > 0
               ? json_string(text)
               : json_null();
}

static json_t *json_job(const serve_server *server, const char *id, const char *path, const serve_folder *folder)
{
    json_t *arguments = json_array();
    json_t *job;

    for (uint32_t i = 0; folder->record != NULL && i < folder->record->argument_count; i++) {
        char *text = strdup(folder->record->arguments[i]);
        const char *slash = i == 0 && text != NULL ? strrchr(text, '/') : NULL; /* the program is known by its name */

        if (text != NULL) {
            serve_folder_hide(server, text);
            (void)json_array_append_new(arguments, cairn_json_text(slash == NULL ? text : slash + 1));
        }
        free(text);
    }
    job = json_pack("{s:s, s:s, s:o, s:i, s:o}", "id", id, "state", serve_state_names[folder->state], "started",
                    json_start_time(server, id, path), "launches",
                    folder->record == NULL ? 0 : (int)folder->record->launches, "arguments", arguments);
    if (folder->state == SERVE_RUNNING && folder->total > 0) { /* whole ones: so a list is hardly ever another one */
        double percent = 100.0 * (double)folder->done / (double)folder->total;

        (void)json_object_set_new(job, "percent", json_integer(percent < 100.0 ? (json_int_t)percent : 100));
    }
    if (folder->exit >= 0 && folder->state != SERVE_RUNNING && folder->state != SERVE_STARTING) {
        (void)json_object_set_new(job, "exit", json_integer(folder->exit));
    }
    return job;
}

/* The job of the path: its folder, and its id. false: refused. */
static bool find(serve_request *r, serve_folder *folder, char id[CAIRN_RUN_BYTES + 1])
{
    const char *asked = r->job.text;
    char *path = NULL;

    if (!serve_folder_look(r, r->server->dir, folder)) {
        return false;
    }
    if (folder->record != NULL && (strcmp(asked, CURRENT) == 0 || strcmp(asked, folder->record->run) == 0)) {
        (void)snprintf(id, CAIRN_RUN_BYTES + 1, "%s", folder->record->run);
        return true;
    }
    serve_folder_end(folder);
    if (strlen(asked) != SERVE_JOB_DIGITS || strspn(asked, "0123456789abcdef") != SERVE_JOB_DIGITS) {
        serve_refuse(r, "not-found", NULL, "there is no such job; GET jobs lists them");
        return false;
    }
    path = serve_room(r, CAIRN_PATH_BYTES);
    if (path == NULL) {
        return false;
    }
    serve_folder_of(path, r->server, asked);
    if (access(path, F_OK) != 0) {
        serve_refuse(r, "not-found", NULL, "there is no such job; GET jobs lists them");
        return false;
    }
    r->folder = path;
    (void)snprintf(id, CAIRN_RUN_BYTES + 1, "%s", asked);
    return serve_folder_look(r, path, folder);
}

bool serve_job_find(serve_request *r)
{
    serve_folder folder;
    char id[CAIRN_RUN_BYTES + 1];

    if (!find(r, &folder, id)) {
        return false;
    }
    serve_folder_end(&folder);
    return true;
}

void serve_job_get(serve_request *r)
{
    static const char *const parts[] = {"processes", "snapshots", "output", "trace", "keys", "locks", "events"};
    serve_folder folder;
    char id[CAIRN_RUN_BYTES + 1];

    if (find(r, &folder, id)) {
        json_t *job = json_job(r->server, id, r->folder, &folder);
        json_t *links = json_object();

        for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
            (void)json_object_set_new(links, parts[i], json_sprintf("jobs/%s/%s", id, parts[i]));
        }
        if (json_object_get(job, "percent") != NULL) {
            (void)json_object_set_new(job, "done", serve_json_number(folder.done));
            (void)json_object_set_new(job, "total", serve_json_number(folder.total));
        }
        (void)json_object_set_new(job, "links", links);
        serve_json_made(r, job);
        serve_folder_end(&folder);
    }
}

static int newest_first(const void *a, const void *b)
{
    return -strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* One of many, which may be known. NULL: refused. */
static json_t *json_started(serve_request *r, const char *id, const char *path)
{
    serve_known *known = r->server->known;
    serve_stamp stamp = serve_known_stamp(path);
    json_t *job = serve_known_find(known, id, &stamp);
    serve_folder one;

    if (job == NULL && serve_folder_look_listed(r, path, &one)) {
        job = json_job(r->server, id, path, &one);
        if (one.state == SERVE_FINISHED) {
            serve_known_keep(known, id, &stamp, job);
        }
        serve_folder_end(&one);
    }
    return job;
}

/* Their ids are hexadecimal times, so the newest ones are the last. before: only older ones than this; NULL: all.
 * Returns where the list goes on; NULL: it does not. */
static json_t *add_started(serve_request *r, json_t *jobs, const char *before)
{
    json_t *next = NULL;
    char path[CAIRN_PATH_BYTES];
    char **names = NULL;
    size_t count = 0;
    size_t room = 0;
    struct dirent *entry;

    serve_folder_of(path, r->server, "");
    DIR *folder = opendir(path);
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        if (entry->d_name[0] == '.' || (before != NULL && strcmp(entry->d_name, before) >= 0)) {
            continue;
        }
        if (count == room) {
            char **more = realloc(names, (room * 2 + 16) * sizeof(char *));

            if (more == NULL) {
                break;
            }
            names = more;
            room = room * 2 + 16;
        }
        names[count] = strdup(entry->d_name);
        count += names[count] != NULL;
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    if (count > 0) {
        qsort(names, count, sizeof(char *), newest_first);
    }
    for (size_t i = 0; i < count; i++) {
        serve_folder_of(path, r->server, names[i]);
        if (i < SERVE_JOBS_SHOWN && r->reply.status == 0) {
            (void)json_array_append_new(jobs, json_started(r, names[i], path));
        }
        if (i == SERVE_JOBS_SHOWN - 1 && count > SERVE_JOBS_SHOWN) {
            next = json_sprintf("?before=%s", names[i]);
        }
        free(names[i]);
    }
    free(names);
    return next;
}

void serve_jobs_list(serve_request *r)
{
    const serve_text *before = serve_query(r, "before");
    serve_folder own;
    json_t *jobs = json_array();

    if (!serve_folder_look(r, r->server->dir, &own)) {
        json_decref(jobs);
        return;
    }
    if (own.record != NULL && before == NULL) {
        (void)json_array_append_new(jobs, json_job(r->server, own.record->run, r->server->dir, &own));
    }
    serve_folder_end(&own);
    json_t *next = add_started(r, jobs, before == NULL ? NULL : before->text);
    if (r->reply.status == 0) {
        serve_json_made(r, json_pack("{s:o, s:o*}", "jobs", jobs, "next", next));
    } else {
        json_decref(jobs);
        json_decref(next);
    }
}

void serve_processes_list(serve_request *r)
{
    serve_folder folder;
    char id[CAIRN_RUN_BYTES + 1];

    if (find(r, &folder, id)) {
        json_t *all = folder.record == NULL ? json_array() : serve_folder_processes(r->folder, folder.record);

        serve_json_made(r, json_pack("{s:o}", "processes", all));
        serve_folder_end(&folder);
    }
}

/* It takes a last snapshot and ends; the same command goes on from there. */
void serve_job_stop(serve_request *r)
{
    serve_folder folder;
    char id[CAIRN_RUN_BYTES + 1];
    cairn_error error;

    if (!find(r, &folder, id)) {
        return;
    }
    if (!serve_folder_runs(r->folder)) {
        serve_refuse(r, "conflict", NULL, "the job is not running");
    } else if (r->server->options->stop(r->folder, &error) != CAIRN_OK) {
        serve_folder_failed(r, &error);
    } else {
        serve_header_add(r, "Location", SERVE_ROOT "/operations/stop-%s", id);
        serve_header_add(r, "Retry-After", "1");
        serve_json(r, 202, json_pack("{s:s, s:s}", "id", id, "state", "stopping"));
    }
    serve_folder_end(&folder);
}

/* What a job that this server has started has printed. `Range` works, as for any file; `?from=` gives the rest, which may
 * be empty. */
void serve_output_get(serve_request *r)
{
    const serve_text *from = serve_query(r, "from");
    uint64_t first = 0;
    char path[CAIRN_PATH_BYTES + 8];
    struct stat about;

    if (from != NULL && (!serve_number(from->text, from->bytes, &first) || serve_asked(r, "Range") != NULL)) {
        serve_refuse(r, "bad-request", NULL, "`from` is a number of bytes, and there is no `Range` beside it");
        return;
    }
    if (!serve_job_find(r)) {
        return;
    }
    (void)snprintf(path, sizeof path, "%s/output", r->folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &about) != 0) {
        serve_refuse(r, "not-found", NULL, "this server did not start the job, and has not seen what it printed");
        if (fd >= 0) {
            (void)close(fd);
        }
        return;
    }
    serve_file(r, "text/plain; charset=utf-8", fd, (uint64_t)about.st_size, NULL);
    if (from != NULL) {
        first = first < (uint64_t)about.st_size ? first : (uint64_t)about.st_size;
        r->reply.offset = first;
        r->reply.bytes = (uint64_t)about.st_size - first;
    }
}

/* ---------------------------------------------------------------- the job's store, which it has while it runs */

static void got_status(serve_request *r, const cairn_response *response)
{
    json_t *status = json_object();

    if (response->status != CAIRN_OK) {
        json_decref(status);
        serve_refused(r, response);
        return;
    }
    for (size_t i = 0; i < response->kv_count; i++) {
        serve_json_bytes(status, response->kvs[i].key, response->kvs[i].value, response->kvs[i].bytes);
    }
    serve_header_add(r, "Cache-Control", "no-store");
    serve_json(r, 200, status);
}

void serve_status(serve_request *r)
{
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_STATUS}, got_status);
}
