#include "cli/remote.h"

#include "cli/common.h"
#include "client/socket_remote.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PAUSE_NS 200000000

/* Ask for `part` of the job whose folder is served, or of the one that the URL names: "http://HOST:PORT/v1/jobs/ID".
 * NULL: it was said why, and *code is the exit status. */
static json_t *ask(const char *command, const char *url, const char *method, const char *part, int *code)
{
    static const char jobs[] = "/v1/jobs/";
    const char *job = strstr(url, jobs);
    cairn_pack answer = {0};
    char trouble[400] = "";
    char server[800];
    char path[200];

    (void)snprintf(server, sizeof server, "%.*s", job == NULL ? (int)strlen(url) : (int)(job - url), url);
    job = job == NULL ? "current" : job + strlen(jobs);
    (void)snprintf(path, sizeof path, "/jobs/%.*s%s", (int)strcspn(job, "/"), job, part);
    unsigned status = cairn_remote_ask(server, method, path, &answer, trouble, sizeof trouble);
    json_t *value = status == 0 ? NULL : json_loads((const char *)answer.data, 0, NULL);
    const char *detail = json_string_value(json_object_get(value, "detail"));

    *code = CAIRN_EXIT_OK;
    if (status >= 300 || value == NULL) {
        fprintf(stderr, "cairn: %s: %s: %s\n", command, url,
                status == 0      ? trouble
                : detail != NULL ? detail
                                 : "no `cairn serve` answers there");
        *code = status == 0 ? CAIRN_EXIT_GAVE_UP : CAIRN_EXIT_FAILURE;
        json_decref(value);
        value = NULL;
    }
    free(answer.data);
    return value;
}

static const char *text_of(const json_t *row, const char *name)
{
    const char *text = json_string_value(json_object_get(row, name));

    return text == NULL ? "-" : text;
}

static uint64_t number_of(const json_t *row, const char *name)
{
    const json_t *value = json_object_get(row, name);

    return json_is_integer(value)  ? (uint64_t)json_integer_value(value)
           : json_is_string(value) ? strtoull(json_string_value(value), NULL, 10)
                                   : UINT64_MAX;
}

static void read_snapshot(const json_t *row, cairn_entry *entry, cairn_commit *commit)
{
    const char *why = json_string_value(json_object_get(row, "why"));

    *entry = (cairn_entry){.number = number_of(row, "number"), .bytes = number_of(row, "bytes")};
    while (entry->use < CAIRN_USE_UNREADABLE && strcmp(cairn_use_names[entry->use], text_of(row, "usable")) != 0) {
        entry->use++;
    }
    (void)snprintf(entry->why, sizeof entry->why, "%s", why == NULL ? "" : why);
    if (json_object_get(row, "committed") != NULL) {
        *commit = (cairn_commit){.count = (uint32_t)number_of(row, "processes"),
                                 .incarnation = (uint32_t)number_of(row, "incarnation"),
                                 .step = number_of(row, "step")};
        (void)snprintf(commit->committed, sizeof commit->committed, "%s", text_of(row, "committed"));
        (void)snprintf(commit->job, sizeof commit->job, "%s", text_of(row, "job"));
        (void)snprintf(commit->run, sizeof commit->run, "%s", text_of(row, "run"));
        entry->commit = commit;
    }
}

int cairn_cli_snapshots_remote(const char *url, cli_remote_snapshots *out)
{
    int code = 0;
    json_t *job = ask("list", url, "GET", "", &code);
    json_t *answer = job == NULL ? NULL : ask("list", url, "GET", "/snapshots", &code);
    const json_t *rows = json_object_get(answer, "snapshots");

    *out = (cli_remote_snapshots){.finished = strcmp(text_of(job, "state"), "finished") == 0};
    out->entries = calloc(json_array_size(rows) + 1, sizeof *out->entries);
    out->commits = calloc(json_array_size(rows) + 1, sizeof *out->commits);
    if (out->entries == NULL || out->commits == NULL) {
        fprintf(stderr, "cairn: list: no memory\n");
        code = CAIRN_EXIT_FAILURE;
    }
    for (; code == CAIRN_EXIT_OK && out->count < json_array_size(rows); out->count++) {
        read_snapshot(json_array_get(rows, out->count), &out->entries[out->count], &out->commits[out->count]);
    }
    json_decref(answer);
    json_decref(job);
    return code;
}

int cairn_cli_stop_remote(const char *url, double timeout)
{
    const struct timespec pause = {.tv_nsec = PAUSE_NS};
    int code = 0;
    json_t *answer = ask("stop", url, "GET", "", &code);

    if (answer == NULL) {
        return code;
    }
    bool done = strcmp(text_of(answer, "state"), "finished") == 0;
    json_decref(answer);
    if (done) {
        printf("%s: nothing to stop: the run is done\n", url);
        return CAIRN_EXIT_OK;
    }
    answer = ask("stop", url, "DELETE", "", &code);
    bool runs = answer != NULL;

    for (uint64_t looks = 0; runs && (double)looks * PAUSE_NS * 1e-9 < timeout; looks++) {
        const char *state;

        json_decref(answer);
        (void)nanosleep(&pause, NULL);
        answer = ask("stop", url, "GET", "", &code);
        state = text_of(answer, "state");
        runs = answer != NULL && (strcmp(state, "running") == 0 || strcmp(state, "starting") == 0);
    }
    if (answer != NULL && runs && timeout > 0) {
        fprintf(stderr, "cairn: stop: %s: still running after %g s; the request stays\n", url, timeout);
        code = CAIRN_EXIT_AGAIN;
    } else if (answer != NULL) {
        printf("%s: %s\n", url, runs ? "told to stop" : "stopped");
    }
    json_decref(answer);
    return code;
}
