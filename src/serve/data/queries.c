/* Questions to data sets that take long: each is a job of its own, which survives kills and goes on
 * when the server ends. Its answer is a file of the job's folder. */
#include "serve/data/data.h"
#include "serve/jobs/folder.h"
#include "serve/jobs/start.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANSWER        "answer."
#define PROCESSES_MAX 64

/* In which form the answer is, by the ending of its file. */
static const struct form {
    const char *name, *type;
} forms[] = {{"csv", SERVE_CSV},
             {"json", "application/json"},
             {"hdf5", "application/x-hdf5"},
             {"spreadsheet", SERVE_CSV},
             {NULL, NULL}};

static const struct form *form_of(serve_request *r, const char *name)
{
    const struct form *form = forms;

    while (form->name != NULL && (name == NULL || strcmp(form->name, name) != 0)) {
        form++;
    }
    if (form->name == NULL) {
        serve_refuse(r, "bad-request", NULL, "`format` is csv, json, hdf5 or spreadsheet");
        return NULL;
    }
    return form;
}

/* {"data": NAME, "processes": N, "format": "csv", and the words of scan} */
void serve_query_ask(serve_request *r)
{
    json_t *request = r->json = serve_body(r);
    const json_t *name = json_object_get(request, "data");
    const json_t *count = json_object_get(request, "processes");
    const json_t *as = json_object_get(request, "format");
    json_int_t processes = count == NULL ? 1 : json_integer_value(count);
    const struct form *form = request == NULL ? NULL : as == NULL ? forms : form_of(r, json_string_value(as));
    serve_data *data = form == NULL ? NULL : serve_room(r, sizeof *data);
    serve_words words = {.count = 0};
    char folder[CAIRN_PATH_BYTES];
    char id[SERVE_JOB_DIGITS + 1];
    char number[24];
    char output[CAIRN_PATH_BYTES + 32];
    char format[32];
    char program[CAIRN_PATH_BYTES];
    char flag[] = "-n";
    char end[] = "--";
    char *options[SERVE_WORDS_MAX + 8] = {flag, number, end, program, format, output};
    size_t used = 6;

    if (data == NULL || !serve_data_find(r, json_string_value(name), data) ||
        !serve_words_of_json(r, request, &words)) {
        return;
    }
    if (processes < 1 || processes > PROCESSES_MAX) {
        serve_refuse(r, "bad-request", NULL, "`processes` is a number from 1 to %d", PROCESSES_MAX);
    } else if (r->server->options->scan == NULL) {
        serve_refuse(r, "conflict", NULL, "this server has no program `scan`, which comes with Cairn");
    } else if (serve_start_folder(r, id, folder)) {
        (void)snprintf(number, sizeof number, "%d", (int)processes);
        (void)snprintf(program, sizeof program, "%s", r->server->options->scan);
        (void)snprintf(format, sizeof format, "--format=%s", form->name);
        (void)snprintf(output, sizeof output, "--output=%s/" ANSWER "%s", folder, form->name);
        for (unsigned i = 0; i < words.count; i++) {
            options[used++] = words.option[i];
        }
        options[used++] = end;
        options[used++] = data->path;
        if (serve_start_run(r, folder, options, used)) {
            serve_header_add(r, "Location", SERVE_ROOT "/operations/query-%s", id);
            serve_header_add(r, "Retry-After", "1");
            serve_json(r, 202, json_pack("{s:s, s:s}", "operation", "query", "query", id));
        }
    }
}

/* The folder and the state of a query. false: refused. */
static bool look(serve_request *r, const char *id, char path[CAIRN_PATH_BYTES], serve_folder *folder)
{
    if (strlen(id) != SERVE_JOB_DIGITS || strspn(id, "0123456789abcdef") != SERVE_JOB_DIGITS) {
        serve_refuse(r, "not-found", NULL, "there is no such query");
        return false;
    }
    serve_folder_of(path, r->server, id);
    if (access(path, F_OK) != 0) {
        serve_refuse(r, "not-found", NULL, "there is no such query");
        return false;
    }
    return serve_folder_look(r, path, folder);
}

/* The answer's file; -1: there is none. */
static int open_answer(const char *folder, const struct form **form, char path[CAIRN_PATH_BYTES + 32])
{
    int fd = -1;

    for (*form = forms; (*form)->name != NULL; (*form)++) {
        (void)snprintf(path, CAIRN_PATH_BYTES + 32, "%s/" ANSWER "%s", folder, (*form)->name);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd >= 0) {
            break;
        }
    }
    return fd;
}

static void said_of(const serve_server *server, const char *folder, char *text, size_t bytes)
{
    char path[CAIRN_PATH_BYTES + 8];

    (void)snprintf(path, sizeof path, "%s/output", folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    serve_words_said(server, fd, text, bytes);
    if (fd >= 0) {
        (void)close(fd);
    }
}

void serve_query_operation(serve_request *r, const char *id)
{
    char path[CAIRN_PATH_BYTES];
    char said[600];
    serve_folder folder;

    if (!look(r, id, path, &folder)) {
        return;
    }
    bool over = folder.state == SERVE_FINISHED || folder.state >= SERVE_STOPPED;
    bool good = folder.state == SERVE_FINISHED;
    json_t *operation = json_pack("{s:s+, s:s}", "id", "query-", id, "status",
                                  good   ? "Succeeded"
                                  : over ? "Failed"
                                         : "InProgress");
    if (good) {
        (void)json_object_set_new(operation, "answer", json_sprintf("queries/%s", id));
    } else if (over) {
        said_of(r->server, path, said, sizeof said);
        (void)json_object_set_new(operation, "error",
                                  json_pack("{s:s, s:i, s:s}", "type", SERVE_PROBLEM_BASE "bad-request", "status", 400,
                                            "detail", said[0] != '\0' ? said : serve_state_names[folder.state]));
    } else {
        serve_header_add(r, "Retry-After", "1");
    }
    serve_folder_end(&folder);
    serve_json_made(r, operation);
}

void serve_query_get(serve_request *r)
{
    const char *id = r->name[0].text;
    char path[CAIRN_PATH_BYTES];
    char file[CAIRN_PATH_BYTES + 32];
    const struct form *form = NULL;
    serve_folder folder;
    struct stat about;

    if (!look(r, id, path, &folder)) {
        return;
    }
    bool finished = folder.state == SERVE_FINISHED;
    bool runs = folder.state == SERVE_STARTING || folder.state == SERVE_RUNNING;
    serve_folder_end(&folder);
    int fd = finished ? open_answer(path, &form, file) : -1;
    if (fd < 0 && !finished && runs) {
        serve_refuse(r, "conflict", NULL, "there is no answer yet; GET operations/query-%s says how far it is", id);
        serve_header_add(r, "Retry-After", "1");
    } else if (fd < 0 || fstat(fd, &about) != 0) {
        serve_refuse(r, "not-found", NULL, "there is no answer; GET operations/query-%s says why", id);
    } else if (serve_unchanged(r, id)) {
        (void)close(fd);
    } else {
        r->reply.header_count = 0;
        serve_file(r, form->type, fd, (uint64_t)about.st_size, id);
    }
}

void serve_query_delete(serve_request *r)
{
    const char *id = r->name[0].text;
    char path[CAIRN_PATH_BYTES];
    char file[CAIRN_PATH_BYTES + 32];
    const struct form *form = NULL;
    serve_folder folder;
    cairn_error error;

    if (!look(r, id, path, &folder)) {
        return;
    }
    serve_folder_end(&folder);
    if (folder.runs && folder.state != SERVE_FINISHED) { /* a finished run holds DIR until it has exited */
        if (r->server->options->stop(path, &error) != CAIRN_OK) {
            serve_folder_failed(r, &error);
            return;
        }
        serve_header_add(r, "Location", SERVE_ROOT "/operations/stop-%s", id);
        serve_header_add(r, "Retry-After", "1");
        serve_json(r, 202, json_pack("{s:s, s:s}", "id", id, "state", "stopping"));
        return;
    }
    int fd = open_answer(path, &form, file);
    if (fd < 0) {
        serve_refuse(r, "not-found", NULL, "there is no such query, or it has no answer");
        return;
    }
    (void)close(fd);
    if (unlink(file) != 0) {
        (void)cairn_fail_errno(&error, errno, file, "delete");
        serve_folder_failed(r, &error);
    } else {
        serve_json(r, 200, json_pack("{s:s}", "id", id));
    }
}
