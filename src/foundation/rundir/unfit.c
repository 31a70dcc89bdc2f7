#include "foundation/rundir/unfit.h"

#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define LIST_BYTES_MAX (64 << 20)

static const char *path_of(char path[CAIRN_PATH_BYTES], const char *dir)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_UNFIT_HOSTS, NULL);
    return path;
}

void cairn_unfit_begin(const char *dir, const char *job)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(path_of(path, dir), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    (void)(fd >= 0 && dprintf(fd, "%s\n", job) > 0);
    cairn_close(&fd);
}

void cairn_unfit_add(const char *dir, const char *host, const char *cause)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings known = {0};

    cairn_unfit_read(dir, NULL, &known);
    int fd = cairn_strings_find(&known, host) == NULL ? open(path_of(path, dir), O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

    (void)(fd >= 0 && dprintf(fd, "%s %s\n", host, cause) > 0);
    cairn_close(&fd);
    cairn_strings_free(&known);
}

void cairn_unfit_read(const char *dir, const char *job, cairn_strings *hosts)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;

    (void)cairn_file_read(path_of(path, dir), LIST_BYTES_MAX, &text, NULL, NULL);
    char *rest = text;
    const char *const owner = strsep(&rest, "\n");

    for (char *cause; (cause = strsep(&rest, "\n")) != NULL && (job == NULL || strcmp(owner, job) == 0);) {
        const char *const host = strsep(&cause, " ");

        if (cause != NULL && cairn_strings_find(hosts, host) == NULL) {
            cairn_strings_add(hosts, "%s=%s", host, cause);
        }
    }
    free(text);
}
