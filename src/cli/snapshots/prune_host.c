/* cairn prune --local FOLDER: what jobs left in a folder of this host, such as /dev/shm, that no
 * process of this host has to do with any more. There are two kinds:
 *
 *   cairn-RUN/              local snapshots (snapshot/store/local.c): of jobs that were cancelled,
 *                           or went on elsewhere
 *   vader_segment.*,
 *   sm_segment.*            the memory that Open MPI's ranks of a host share, 4.x and 5.x: of ranks
 *                           that were killed */
#include "cli/common.h"
#include "cli/snapshots/prune.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define RUN_PREFIX     "cairn-"
#define RUN_DIGITS     16
#define SEGMENTS_MAX   4096
#define SETTLE_SECONDS 2 /* between making a segment and mapping it */

typedef struct segments {
    char (*names)[256];
    bool *used;
    size_t count;
} segments;

static bool is_run(const char *name)
{
    size_t prefix = sizeof RUN_PREFIX - 1;

    return strncmp(name, RUN_PREFIX, prefix) == 0 && strlen(name) == prefix + RUN_DIGITS &&
           strspn(name + prefix, "0123456789abcdef") == RUN_DIGITS;
}

static bool is_segment(const char *name)
{
    return strncmp(name, "vader_segment.", 14) == 0 || strncmp(name, "sm_segment.", 11) == 0;
}

/* Ours, and not of this moment. */
static bool may_go(int folder, const char *name, mode_t kind)
{
    struct stat found;

    return fstatat(folder, name, &found, AT_SYMLINK_NOFOLLOW) == 0 && (found.st_mode & S_IFMT) == kind &&
           found.st_uid == geteuid() && (kind == S_IFDIR || time(NULL) - found.st_ctime >= SETTLE_SECONDS);
}

/* Mark the segments that this process has mapped. */
static void look_into(const char *process, segments *left)
{
    char path[300], *line = NULL;
    size_t room = 0;

    (void)snprintf(path, sizeof path, "/proc/%s/maps", process);
    FILE *maps = fopen(path, "re");
    while (maps != NULL && getline(&line, &room, maps) > 0) {
        char *name = strrchr(line, '/');
        if (name == NULL || !is_segment(name + 1)) {
            continue;
        }
        name[strcspn(name, " \n")] = '\0'; /* "... (deleted)" */
        for (size_t i = 0; i < left->count; i++) {
            left->used[i] = left->used[i] || strcmp(left->names[i], name + 1) == 0;
        }
    }
    free(line);
    if (maps != NULL) {
        (void)fclose(maps);
    }
}

static void prune_segments(int folder, segments *left, cairn_local_freed *freed)
{
    DIR *proc = left->count > 0 ? opendir("/proc") : NULL;
    struct dirent *one;
    struct stat found;

    if (proc == NULL) {
        return;
    }
    while ((one = readdir(proc)) != NULL) {
        if (one->d_name[0] >= '0' && one->d_name[0] <= '9') {
            look_into(one->d_name, left);
        }
    }
    (void)closedir(proc);
    for (size_t i = 0; i < left->count; i++) {
        if (!left->used[i] && fstatat(folder, left->names[i], &found, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(folder, left->names[i], 0) == 0) {
            freed->files++;
            freed->bytes += (uint64_t)found.st_size;
        }
    }
}

static cairn_status prune_folder(DIR *folder, const char *local, segments *left, cairn_local_freed *freed,
                                 cairn_error *error)
{
    struct dirent *one;
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && (one = readdir(folder)) != NULL) {
        const char *run = one->d_name + sizeof RUN_PREFIX - 1;
        if (is_run(one->d_name) && may_go(dirfd(folder), one->d_name, S_IFDIR) && !cairn_run_lives_here(run)) {
            status = cairn_store_prune_local(local, run, UINT64_MAX, freed, error);
        } else if (is_segment(one->d_name) && left->count < SEGMENTS_MAX &&
                   may_go(dirfd(folder), one->d_name, S_IFREG)) {
            (void)snprintf(left->names[left->count++], sizeof *left->names, "%s", one->d_name);
        }
    }
    if (status == CAIRN_OK) {
        prune_segments(dirfd(folder), left, freed);
    }
    return status;
}

cairn_status cairn_prune_host(const char *local, cairn_local_freed *freed, cairn_error *error)
{
    DIR *folder = opendir(local);

    if (folder == NULL) {
        return cairn_fail_errno(error, errno, local, "open");
    }
    segments left = {.names = calloc(SEGMENTS_MAX, sizeof *left.names),
                     .used = calloc(SEGMENTS_MAX, sizeof *left.used)};
    cairn_status status = left.names == NULL || left.used == NULL
                              ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", local)
                              : prune_folder(folder, local, &left, freed, error);
    (void)closedir(folder);
    free(left.names);
    free(left.used);
    return status;
}
