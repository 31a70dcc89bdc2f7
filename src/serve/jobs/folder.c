#include "rundir/paths.h"
#include "serve/jobs/folder.h"

#include "base/checksum.h"
#include "base/json.h"
#include "rundir/state.h"
#include "rundir/heartbeat.h"

#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *const serve_state_names[] = {"starting", "running",     "finished", "stopped",
                                         "failed",   "interrupted", "newer"};

void serve_folder_of(char path[CAIRN_PATH_BYTES], const serve_server *server, const char *id)
{
    /* An id may come from a key of the store, which others can write. */
    bool name = strchr(id, '/') == NULL && id[0] != '.';

    (void)snprintf(path, CAIRN_PATH_BYTES, "%s/jobs/%s", server->dir, name ? id : "none");
}

const char *serve_folder_name(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? path : slash + 1;
}

static void take_out(char *text, const char *folder)
{
    size_t bytes = strlen(folder);

    for (char *at = text; bytes > 0 && (at = strstr(at, folder)) != NULL;) {
        if (at[bytes] == '/') {
            memmove(at, at + bytes + 1, strlen(at + bytes + 1) + 1);
        } else {
            at += bytes;
        }
    }
}

void serve_folder_hide(const serve_server *server, char *text)
{
    take_out(text, server->dir);
    for (size_t i = 0; i < server->options->data_count; i++) {
        take_out(text, server->options->data[i]);
    }
}

const char *serve_folder_file(char path[CAIRN_PATH_BYTES], const char *folder, const char *name)
{
    (void)snprintf(path, CAIRN_PATH_BYTES, "%.4000s/%s", folder, name);
    return path;
}

bool serve_folder_has(const char *folder, const char *name)
{
    char path[CAIRN_PATH_BYTES];

    return access(serve_folder_file(path, folder, name), F_OK) == 0;
}

static bool has_keeper(const char *folder)
{
    char path[CAIRN_PATH_BYTES];
    struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open(serve_folder_file(path, folder, SERVE_KEEPER), O_RDONLY | O_CLOEXEC);
    bool held = fd >= 0 && fcntl(fd, F_OFD_GETLK, &all) == 0 && all.l_type != F_UNLCK;

    if (fd >= 0) {
        (void)close(fd);
    }
    return held;
}

bool serve_folder_runs(const char *folder)
{
    return has_keeper(folder) || cairn_rundir_is_held(folder, false, NULL);
}

/* The exit status that launch.c has left there; -1: none. */
static int exit_of(const char *folder)
{
    char path[CAIRN_PATH_BYTES];
    char text[8] = "";
    uint64_t status = 0;
    int fd = open(serve_folder_file(path, folder, "exit"), O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? 0 : read(fd, text, sizeof text - 1);

    if (fd >= 0) {
        (void)close(fd);
    }
    return got > 0 && serve_number(text, strcspn(text, "\n"), &status) ? (int)status : -1;
}

/* All processes of the newest launch are past cairn_init. How far they are is noted. */
static bool is_ready(const char *path, serve_folder *folder)
{
    uint32_t count = 0;
    double least = INFINITY;

    for (;; count++) {
        char file[CAIRN_PATH_BYTES];
        cairn_heartbeat beat;

        (void)cairn_rundir_numbered(file, path, RUNDIR_HEARTBEAT, count, NULL);
        if (access(file, F_OK) != 0) {
            return count > 0;
        }
        if (cairn_heartbeat_read(path, count, folder->record->launches - 1, &beat) != CAIRN_OK ||
            beat.phase == CAIRN_PHASE_STARTING) {
            return false;
        }
        folder->leaves = folder->leaves || beat.phase != CAIRN_PHASE_RUNNING || beat.exit >= 0;
        double share = beat.total == 0 ? 0.0 : (double)beat.done / (double)beat.total;
        if (share < least) {
            least = share;
            folder->done = beat.done;
            folder->total = beat.total;
        }
    }
}

void serve_folder_failed(serve_request *r, const cairn_error *error)
{
    char id[SERVE_ID_BYTES];

    fprintf(stderr, "cairn: serve: %s: %s\n", serve_id(r, id), error->text);
    if (error->status == CAIRN_E_VERSION) {
        serve_refuse(r, "conflict", NULL, "the files of this job were " CAIRN_FORMAT_NEWER);
        return;
    }
    serve_refuse(r, error->status == CAIRN_E_NOT_FOUND ? "not-found" : "internal", NULL,
                 "the folder of the job cannot be read; the server's standard error says why");
}

static cairn_status look(const char *path, serve_folder *folder, cairn_error *error)
{
    /* In this order: what a job leaves behind is there before it counts as ended. */
    bool was_launched = serve_folder_has(path, "begun");
    *folder = (serve_folder){.runs = serve_folder_runs(path)};
    folder->exit = exit_of(path);
    cairn_status status = cairn_format_check_directory(path, SERVE_JOB_FORMAT, error);
    status = status == CAIRN_OK ? cairn_run_record_read(path, &folder->record, error) : status;
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (folder->record != NULL && folder->record->finished) {
        folder->state = SERVE_FINISHED;
    } else if (folder->runs) {
        folder->state = folder->record != NULL && is_ready(path, folder) ? SERVE_RUNNING : SERVE_STARTING;
    } else if (folder->exit == CAIRN_EXIT_STOPPED) {
        folder->state = SERVE_STOPPED;
    } else if (folder->exit >= 0) {
        folder->state = SERVE_FAILED;
    } else {
        /* A job that begins with another one's snapshot has a record before its first launch. */
        bool launched = was_launched || (folder->record != NULL && folder->record->launches > 0);

        folder->state = launched ? SERVE_INTERRUPTED : SERVE_STARTING;
    }
    return CAIRN_OK;
}

bool serve_folder_look(serve_request *r, const char *path, serve_folder *folder)
{
    cairn_error error;
    cairn_status status = look(path, folder, &error);

    if (status != CAIRN_OK) {
        serve_folder_failed(r, &error);
    }
    return status == CAIRN_OK;
}

bool serve_folder_look_listed(serve_request *r, const char *path, serve_folder *folder)
{
    cairn_error error;
    cairn_status status = look(path, folder, &error);

    if (status == CAIRN_E_VERSION) {
        *folder = (serve_folder){.state = SERVE_NEWER, .exit = -1};
    } else if (status != CAIRN_OK) {
        serve_folder_failed(r, &error);
    }
    return status == CAIRN_OK || status == CAIRN_E_VERSION;
}

void serve_folder_end(serve_folder *folder)
{
    cairn_run_record_free(folder->record);
    folder->record = NULL;
}

json_t *serve_folder_processes(const char *path, const cairn_run_record *record)
{
    static const char *const phases[] = {"starting", "running", "finishing", "finished"};
    json_t *all = json_array();

    for (uint32_t process = 0;; process++) {
        char file[CAIRN_PATH_BYTES];
        cairn_heartbeat beat;
        json_t *one;

        (void)cairn_rundir_numbered(file, path, RUNDIR_HEARTBEAT, process, NULL);
        if (access(file, F_OK) != 0) {
            return all;
        }
        if (cairn_heartbeat_read(path, process, record->launches - 1, &beat) != CAIRN_OK) {
            continue;
        }
        one = json_pack("{s:i, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:i}", "process", (int)process, "host", beat.host,
                        "phase", phases[beat.phase], "done", serve_json_number(beat.done), "total",
                        serve_json_number(beat.total), "messages", serve_json_number(beat.messages), "bytes",
                        serve_json_number(beat.bytes), "snapshot", serve_json_number(beat.attempt), "lost",
                        (int)beat.lost);
        if (beat.step != UINT64_MAX) {
            (void)json_object_set_new(one, "step", serve_json_number(beat.step));
        }
        (void)json_array_append_new(all, one);
    }
}

void serve_json_made(serve_request *r, json_t *value)
{
    serve_json(r, 200, value);
    if (r->reply.status == 200) {
        char tag[20];

        (void)snprintf(tag, sizeof tag, "%016" PRIx64, cairn_digest_of(r->reply.body.data, r->reply.body.bytes).low);
        serve_tag(r, tag);
    }
}
