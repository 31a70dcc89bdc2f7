/* The programs that may be started as jobs: those of one folder, by their names. */
#include "serve/jobs/folder.h"
#include "serve/jobs/start.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool serve_program_find(const serve_server *server, const char *name, char path[CAIRN_PATH_BYTES])
{
    struct stat about;

    return name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL &&
           snprintf(path, CAIRN_PATH_BYTES, "%s/%s", server->options->programs, name) < CAIRN_PATH_BYTES &&
           stat(path, &about) == 0 && S_ISREG(about.st_mode) && access(path, X_OK) == 0;
}

void serve_programs_list(serve_request *r)
{
    const char *folder = r->server->options->programs;
    struct dirent **entries = NULL;
    json_t *names = json_array();
    int count = folder == NULL ? 0 : scandir(folder, &entries, NULL, alphasort);
    cairn_error error;

    if (count < 0) {
        (void)cairn_fail_errno(&error, errno, folder, "read");
        serve_folder_failed(r, &error);
        json_decref(names);
        return;
    }
    for (int i = 0; i < count; i++) {
        char path[CAIRN_PATH_BYTES];

        if (serve_program_find(r->server, entries[i]->d_name, path)) {
            json_t *name = json_string(entries[i]->d_name); /* NULL: no UTF-8, and JSON cannot ask for it */

            (void)(name != NULL && json_array_append_new(names, name));
        }
        free(entries[i]);
    }
    free(entries);
    serve_json_made(r, json_pack("{s:o}", "programs", names));
}
