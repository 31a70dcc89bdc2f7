/* Operations: how far is what was answered by 202? The folder of its job says so. */
#include "serve/jobs/folder.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* As the answer would have been if the client had waited for it. */
static json_t *json_error(const char *job, const serve_folder *folder)
{
    char end[60] = "nobody knows how";

    if (folder->exit >= 0) {
        (void)snprintf(end, sizeof end, "with exit status %d", folder->exit);
    }
    return json_pack("{s:s, s:i, s:o}", "type", SERVE_PROBLEM_BASE "conflict", "status", 409, "detail",
                     json_sprintf("the job has ended, %s; GET jobs/%s/output has what it said", end, job));
}

/* A start that has succeeded stays so, whatever becomes of the job. A file tells other servers. */
static const char *status_of_start(const char *path, const serve_folder *folder)
{
    char mark[CAIRN_PATH_BYTES];
    bool launched = folder->record != NULL && folder->record->launches > 0;

    if (serve_folder_has(path, SERVE_WAS_READY) || folder->state == SERVE_FINISHED ||
        (folder->state == SERVE_STOPPED && launched)) {
        return "Succeeded";
    }
    if (folder->state != SERVE_STARTING && folder->state != SERVE_RUNNING) {
        return "Failed";
    }
    if (folder->state == SERVE_STARTING || folder->leaves) {
        return "InProgress";
    }
    int fd = open(serve_folder_file(mark, path, SERVE_WAS_READY), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    if (fd >= 0) {
        (void)close(fd);
    }
    return "Succeeded";
}

void serve_operation_get(serve_request *r)
{
    char *id = r->name[0].text;
    bool starts = strncmp(id, "start-", 6) == 0;
    char *job = starts ? id + 6 : strncmp(id, "stop-", 5) == 0 ? id + 5 : NULL;
    serve_folder folder;

    if (strncmp(id, "query-", 6) == 0) {
        serve_query_operation(r, id + 6);
        return;
    }
    if (strncmp(id, "snapshot-", 9) == 0) {
        serve_snapshot_operation(r, id + 9);
        return;
    }
    if (job == NULL) {
        serve_refuse(r, "not-found", NULL, "there is no such operation");
        return;
    }
    r->job = (serve_text){job, strlen(job)};
    if (!serve_job_find(r) || !serve_folder_look(r, r->folder, &folder)) {
        return;
    }
    const char *status = starts ? status_of_start(r->folder, &folder) : folder.runs ? "InProgress" : "Succeeded";
    json_t *operation = json_pack("{s:s, s:s, s:s, s:s}", "id", id, "status", status, "job", job, "state",
                                  serve_state_names[folder.state]);
    if (strcmp(status, "Failed") == 0) {
        (void)json_object_set_new(operation, "error", json_error(job, &folder));
    }
    serve_folder_end(&folder);
    serve_header_add(r, "Retry-After", "1");
    serve_json_made(r, operation);
}
