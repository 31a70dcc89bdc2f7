/* Jobs that were started for a slot and never got in: their server was killed before it could say
 * so in the service, and nobody has sent the request again. Each folder notes the slot that its job
 * is for. Once another job is there, the request could only be refused. So the first one is ended. */
#include "serve/jobs/folder.h"
#include "serve/jobs/start.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NOTE_BYTES 200

static void note_of(const serve_request *r, char text[NOTE_BYTES])
{
    (void)snprintf(text, NOTE_BYTES, "%s %s\n", r->service.text, r->name[0].text);
}

void serve_start_note(const serve_request *r, const char *folder)
{
    char path[CAIRN_PATH_BYTES + 8];
    char text[NOTE_BYTES];

    if (r->service.text == NULL) {
        return;
    }
    (void)snprintf(path, sizeof path, "%s/slot", folder);
    note_of(r, text);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (fd >= 0) { /* without it the job goes on, as one that nobody has deployed */
        (void)!write(fd, text, strlen(text));
        (void)close(fd);
    }
}

static bool is_for(const char *folder, const char *wanted)
{
    char path[CAIRN_PATH_BYTES + 8];
    char text[NOTE_BYTES] = "";

    (void)snprintf(path, sizeof path, "%s/slot", folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, text, sizeof text - 1);
        (void)close(fd);
    }
    return strcmp(text, wanted) == 0 && cairn_format_check_directory(folder, SERVE_JOB_FORMAT, NULL) == CAIRN_OK;
}

void serve_start_forget(serve_request *r, const char *other)
{
    char path[CAIRN_PATH_BYTES];
    char wanted[NOTE_BYTES];
    struct dirent *entry;

    note_of(r, wanted);
    serve_folder_of(path, r->server, "");
    DIR *all = opendir(path);
    while (all != NULL && (entry = readdir(all)) != NULL) {
        const char *id = entry->d_name;
        cairn_error error;

        serve_folder_of(path, r->server, id);
        if (id[0] != '.' && strcmp(id, r->started) != 0 && (other == NULL || strcmp(id, other) != 0) &&
            is_for(path, wanted) && serve_folder_runs(path)) {
            (void)r->server->options->stop(path, &error);
        }
    }
    if (all != NULL) {
        (void)closedir(all);
    }
}
