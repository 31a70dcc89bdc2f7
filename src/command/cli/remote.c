#include "command/cli/remote.h"

#include "command/client/remote.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POLL_SECONDS 0.2

/* Returns the exit status. After a failure, which it reports, *body is NULL. */
static int request(const char *command, const char *url, const char *method, const char *resource, json_t **body)
{
    cairn_error error;

    if (cairn_remote_request(url, method, resource, body, &error) == CAIRN_OK) {
        return CAIRN_EXIT_OK;
    }
    fprintf(stderr, "cairn: %s: %s: %s\n", command, url, error.text);
    return error.status == CAIRN_E_INVALID ? CAIRN_EXIT_FAILURE : CAIRN_EXIT_GAVE_UP;
}

static const char *text_of(const json_t *object, const char *name, const char *fallback)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text == NULL ? fallback : text;
}

static uint64_t number_of(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return json_is_integer(value) ? (uint64_t)json_integer_value(value)
                                  : cairn_leading_u64(json_string_value(value), UINT64_MAX);
}

typedef enum job_state { JOB_RUNNING, JOB_FINISHED, JOB_STOPPED } job_state;

/* With `warns`, prints the warning of a job that has ended. */
static int request_state(const char *command, const char *url, bool warns, job_state *state)
{
    json_t *job;
    const int code = request(command, url, "GET", "", &job);
    const char *name = text_of(job, "state", "");

    *state = strcmp(name, "running") == 0 || strcmp(name, "starting") == 0 ? JOB_RUNNING
             : strcmp(name, "finished") == 0                               ? JOB_FINISHED
                                                                           : JOB_STOPPED;
    if (warns && *state != JOB_RUNNING && text_of(job, "warning", NULL) != NULL) {
        fprintf(stderr, "cairn: %s: %s: WARNING: %s\n", command, url, text_of(job, "warning", ""));
    }
    json_decref(job);
    return code;
}

static void read_snapshot(const json_t *row, cairn_entry *entry, cairn_commit *commit)
{
    *entry = (cairn_entry){.number = number_of(row, "number"), .bytes = number_of(row, "bytes")};
    entry->is_kept = json_is_true(json_object_get(row, "kept"));
    entry->linked_bytes = json_object_get(row, "linked_bytes") != NULL ? number_of(row, "linked_bytes") : 0;
    while (entry->use < CAIRN_USE_UNREADABLE && strcmp(cairn_use_names[entry->use], text_of(row, "usable", "")) != 0) {
        entry->use++;
    }
    (void)snprintf(entry->why, sizeof entry->why, "%s", text_of(row, "why", ""));
    if (json_object_get(row, "committed") != NULL) {
        *commit = (cairn_commit){.count = (uint32_t)number_of(row, "processes"),
                                 .incarnation = (uint32_t)number_of(row, "incarnation"),
                                 .step = number_of(row, "step")};
        (void)snprintf(commit->committed, sizeof commit->committed, "%s", text_of(row, "committed", "-"));
        (void)snprintf(commit->job, sizeof commit->job, "%s", text_of(row, "job", "-"));
        (void)snprintf(commit->run, sizeof commit->run, "%s", text_of(row, "run", "-"));
        entry->commit = commit;
    }
}

int cairn_cli_snapshots_remote(const char *url, cli_remote_snapshots *out)
{
    json_t *body = NULL;
    job_state state;
    int code = request_state("list", url, false, &state);

    code = code == CAIRN_EXIT_OK ? request("list", url, "GET", "/snapshots", &body) : code;
    const json_t *rows = json_object_get(body, "snapshots");

    *out = (cli_remote_snapshots){.finished = state == JOB_FINISHED,
                                  .entries = calloc(json_array_size(rows) + 1, sizeof *out->entries),
                                  .commits = calloc(json_array_size(rows) + 1, sizeof *out->commits)};
    if (out->entries == NULL || out->commits == NULL) {
        fprintf(stderr, "cairn: list: out of memory\n");
        code = CAIRN_EXIT_FAILURE;
    }
    for (; code == CAIRN_EXIT_OK && out->count < json_array_size(rows); out->count++) {
        read_snapshot(json_array_get(rows, out->count), &out->entries[out->count], &out->commits[out->count]);
    }
    json_decref(body);
    return code;
}

int cairn_cli_stop_remote(const char *url, double timeout)
{
    json_t *body;
    job_state state;
    int code = request_state("stop", url, false, &state);

    if (code != CAIRN_EXIT_OK) {
        return code;
    }
    if (state == JOB_FINISHED) {
        printf("%s: nothing to stop: the run is done\n", url);
        return CAIRN_EXIT_OK;
    }
    code = request("stop", url, "DELETE", "", &body);
    json_decref(body);
    const double deadline = cairn_monotonic() + timeout;

    for (state = JOB_RUNNING; code == CAIRN_EXIT_OK && state == JOB_RUNNING && cairn_monotonic() < deadline;) {
        cairn_sleep(POLL_SECONDS);
        code = request_state("stop", url, true, &state);
    }
    if (code == CAIRN_EXIT_OK && state == JOB_RUNNING && timeout > 0) {
        fprintf(stderr, "cairn: stop: %s: still running after %g s; the request to stop remains\n", url, timeout);
        return CAIRN_EXIT_AGAIN;
    }
    if (code == CAIRN_EXIT_OK) {
        printf("%s: %s\n", url, state == JOB_RUNNING ? "told to stop" : "stopped");
    }
    return code;
}
