/* Snapshots of jobs, whether these run or not. */
#include "base/json.h"
#include "serve/jobs/folder.h"
#include "snapshot/store/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static json_t *json_snapshot(const cairn_entry *entry)
{
    const cairn_commit *commit = entry->commit;
    json_t *value = json_pack("{s:o, s:s, s:o, s:o}", "number", serve_json_number(entry->number), "usable",
                              cairn_use_names[entry->use], "bytes", serve_json_number(entry->bytes), "why",
                              entry->use == CAIRN_USE_YES ? json_null() : cairn_json_text(entry->why));

    if (value != NULL && commit != NULL) {
        (void)json_object_set_new(value, "committed", cairn_json_text(commit->committed));
        (void)json_object_set_new(value, "processes", json_integer(commit->count));
        (void)json_object_set_new(value, "incarnation", json_integer(commit->incarnation));
        (void)json_object_set_new(value, "job", cairn_json_text(commit->job));
        (void)json_object_set_new(value, "run", cairn_json_text(commit->run));
        (void)json_object_set_new(value, "step",
                                  commit->step == UINT64_MAX ? json_null() : serve_json_number(commit->step));
    }
    return value;
}

/* Those of the job of the path, newest first. false: refused. */
static bool list(serve_request *r, cairn_entry **entries, size_t *count)
{
    serve_folder folder;
    cairn_error error;

    if (!serve_job_find(r) || !serve_folder_look(r, r->folder, &folder)) {
        return false;
    }
    cairn_status status = cairn_store_list(r->folder, folder.record == NULL ? NULL : folder.record->run,
                                           CAIRN_DEPTH_SEALS, entries, count, &error);
    serve_folder_end(&folder);
    if (status != CAIRN_OK) {
        serve_folder_failed(r, &error);
    }
    return status == CAIRN_OK;
}

void serve_snapshots_list(serve_request *r)
{
    cairn_entry *entries = NULL;
    size_t count = 0;

    if (list(r, &entries, &count)) {
        json_t *all = json_array();

        for (size_t i = 0; i < count; i++) {
            (void)json_array_append_new(all, json_snapshot(&entries[i]));
        }
        serve_json_made(r, json_pack("{s:o}", "snapshots", all));
        cairn_store_list_free(entries, count);
    }
}

/* Where the one of the path is in the list; NULL: there is none, which was refused. */
static const cairn_entry *find(serve_request *r, const cairn_entry *entries, size_t count)
{
    uint64_t number = 0;

    bool good = serve_number(r->name[0].text, r->name[0].bytes, &number);
    for (size_t i = 0; i < count; i++) {
        if (good && entries[i].number == number) {
            return &entries[i];
        }
    }
    serve_refuse(r, "not-found", NULL, "there is no snapshot %.20s", r->name[0].text);
    return NULL;
}

void serve_snapshot_get(serve_request *r)
{
    cairn_entry *entries = NULL;
    size_t count = 0;

    if (list(r, &entries, &count)) {
        const cairn_entry *one = find(r, entries, count);

        if (one != NULL) {
            serve_json_made(r, json_snapshot(one));
        }
        cairn_store_list_free(entries, count);
    }
}

/* Another one is as good: the last way back always stays. */
static bool is_needed(const cairn_entry *one, const cairn_entry *entries, size_t count)
{
    size_t usable = 0;

    for (size_t i = 0; i < count; i++) {
        usable += entries[i].use == CAIRN_USE_YES;
    }
    return one->use == CAIRN_USE_UNREADABLE || (one->use == CAIRN_USE_YES && usable == 1);
}

/* So a job can be taken back to an older one. One that runs has its own view of them, and prunes by itself. */
void serve_snapshot_delete(serve_request *r)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_error error;
    bool any = false;

    if (!list(r, &entries, &count)) {
        return;
    }
    const cairn_entry *one = find(r, entries, count);
    if (one == NULL) {
        /* refused */
    } else if (serve_folder_runs(r->folder)) {
        serve_refuse(r, "conflict", NULL, "the job is running, and deletes old snapshots by itself");
    } else if (is_needed(one, entries, count)) {
        serve_refuse(r, "conflict", NULL, "no other snapshot of this job is whole");
    } else if (cairn_store_remove(r->folder, one->number, &any, &error) != CAIRN_OK) {
        serve_folder_failed(r, &error);
    } else {
        serve_json(r, 200, json_pack("{s:o}", "number", serve_json_number(one->number)));
    }
    cairn_store_list_free(entries, count);
}

/* Of all that were begun; 0: none was. */
static uint64_t newest_of(const cairn_entry *entries, size_t count)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < count; i++) {
        newest = entries[i].number > newest ? entries[i].number : newest;
    }
    return newest;
}

/* `cairn run` takes one when it gets SIGUSR1. The lock says who it is, and on which host. */
void serve_snapshot_take(serve_request *r)
{
    char path[CAIRN_PATH_BYTES + 8];
    char text[200] = "";
    char host[65] = "";
    char here[65] = "";
    long pid = 0;
    cairn_entry *entries = NULL;
    size_t count = 0;

    if (!list(r, &entries, &count)) {
        return;
    }
    uint64_t newest = newest_of(entries, count);
    cairn_store_list_free(entries, count);
    (void)snprintf(path, sizeof path, "%s/lock", r->folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, text, sizeof text - 1);
        (void)close(fd);
    }
    (void)gethostname(here, sizeof here - 1);
    if (!serve_folder_runs(r->folder) || sscanf(text, "process %ld on %64s", &pid, host) != 2) {
        serve_refuse(r, "conflict", NULL, "the job is not running");
    } else if (strcmp(host, here) != 0) {
        serve_refuse(r, "conflict", NULL, "the job was started on %s, and this server is on %s", host, here);
    } else if (kill((pid_t)pid, SIGUSR1) != 0) {
        serve_refuse(r, "conflict", NULL, "the job cannot be told: %s", strerror(errno));
    } else {
        serve_header_add(r, "Location", SERVE_ROOT "/operations/snapshot-%s-%" PRIu64, r->job.text, newest);
        serve_header_add(r, "Retry-After", "1");
        serve_json(r, 202, json_pack("{s:s, s:s}", "operation", "snapshot", "state", "a snapshot is being taken"));
    }
}

/* It is there once one is whole that is newer than what there was. */
void serve_snapshot_operation(serve_request *r, char *id)
{
    char *dash = strchr(id, '-');
    const cairn_entry *made = NULL;
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t before = 0;

    if (dash == NULL || !serve_number(dash + 1, strlen(dash + 1), &before)) {
        serve_refuse(r, "not-found", NULL, "there is no such operation");
        return;
    }
    r->job = (serve_text){id, (size_t)(dash - id)};
    *dash = '\0';
    if (!serve_job_find(r)) {
        return;
    }
    bool runs = serve_folder_runs(r->folder); /* before the look: the last one is made before the end */
    if (!list(r, &entries, &count)) {
        return;
    }
    for (size_t i = 0; i < count && made == NULL; i++) { /* the newest one, which stays for longest */
        made = entries[i].use == CAIRN_USE_YES && entries[i].number > before ? &entries[i] : NULL;
    }
    json_t *operation = json_pack("{s:s+++, s:s}", "id", "snapshot-", id, "-", dash + 1, "status",
                                  made != NULL ? "Succeeded"
                                  : runs       ? "InProgress"
                                               : "Failed");
    if (made != NULL) {
        (void)json_object_set_new(operation, "answer", json_sprintf("jobs/%s/snapshots/%" PRIu64, id, made->number));
    } else if (runs) {
        serve_header_add(r, "Retry-After", "1");
    } else {
        (void)json_object_set_new(operation, "error",
                                  json_pack("{s:s, s:i, s:s}", "type", SERVE_PROBLEM_BASE "conflict", "status", 409,
                                            "detail", "the job has ended without another snapshot"));
    }
    cairn_store_list_free(entries, count);
    serve_json_made(r, operation);
}
