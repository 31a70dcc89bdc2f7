/* mpirun's files of a launch, in a folder of ours on this host: BASE/cairn-mpi-RUN, beside
 * BASE/cairn-RUN, where local snapshots may be. It goes with the launch; and if the supervisor was
 * killed, the next one on this host that finds it removes it, whatever run that is of. Who uses a
 * folder holds a lock on it: the supervisor, and mpirun, which may outlive it for a moment. */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX    "cairn-mpi-"
#define ID_DIGITS 16
#define PATH_MOST 60 /* sockets lie in it, and their paths are short */

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    (void)remove(path);
    return 0;
}

static void remove_tree(const char *path)
{
    struct stat status;

    if (path[0] != '\0' && lstat(path, &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == geteuid()) {
        (void)nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    }
}

/* The lock of a folder that is still at this path; -1: somebody has it, or it is gone. */
static int lock_folder(const char *path, int how)
{
    struct stat there, ours;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0 && (flock(fd, how) != 0 || fstat(fd, &ours) != 0 || lstat(path, &there) != 0 ||
                    there.st_ino != ours.st_ino || there.st_dev != ours.st_dev || ours.st_uid != geteuid())) {
        close(fd);
        fd = -1;
    }
    return fd;
}

static bool is_ours(const char *name)
{
    size_t prefix = sizeof PREFIX - 1;

    return strncmp(name, PREFIX, prefix) == 0 && strlen(name) == prefix + ID_DIGITS &&
           strspn(name + prefix, "0123456789abcdef") == ID_DIGITS;
}

/* What supervisors left that were killed. */
static void remove_left(const char *base)
{
    DIR *folder = opendir(base);
    struct dirent *item;
    char path[PATH_MAX];

    while (folder != NULL && (item = readdir(folder)) != NULL) {
        if (is_ours(item->d_name) && snprintf(path, sizeof path, "%s/%s", base, item->d_name) < (int)sizeof path) {
            int lock = lock_folder(path, LOCK_EX | LOCK_NB);
            if (lock >= 0) {
                remove_tree(path);
                close(lock);
            }
        }
    }
    if (folder != NULL) {
        closedir(folder);
    }
}

void cairn_run_folder_make(cairn_run_folder *folder, const char *base, const char *run_id)
{
    int length = snprintf(folder->path, sizeof folder->path, "%s/" PREFIX "%s", base, run_id);

    folder->lock = -1;
    remove_left(base);
    /* Another supervisor may take a new folder for one that was left, until it is locked. */
    for (int i = 0; i < 10 && length > 0 && length <= PATH_MOST && folder->lock < 0; i++) {
        if (mkdir(folder->path, 0700) != 0) {
            break;
        }
        folder->lock = lock_folder(folder->path, LOCK_EX);
    }
    if (folder->lock < 0) {
        folder->path[0] = '\0';
    }
}

void cairn_run_folder_remove(cairn_run_folder *folder)
{
    if (folder->path[0] != '\0') {
        remove_tree(folder->path);
        close(folder->lock);
        folder->path[0] = '\0';
    }
}

void cairn_run_clear_status(const cairn_run *run, bool folder)
{
    char path[PATH_MAX];
    struct dirent *item;
    DIR *dir;

    if (!cairn_run_path(run, path, sizeof path, "status") || (dir = opendir(path)) == NULL) {
        return;
    }
    while ((item = readdir(dir)) != NULL) {
        if (strncmp(item->d_name, "process-", 8) == 0 || strncmp(item->d_name, "killed-", 7) == 0 ||
            strncmp(item->d_name, "blocked-", 8) == 0 || strcmp(item->d_name, "wish") == 0 ||
            strcmp(item->d_name, "input") == 0 || strcmp(item->d_name, "command") == 0 ||
            strcmp(item->d_name, CAIRN_STATUS_LACKS) == 0) {
            (void)unlinkat(dirfd(dir), item->d_name, 0);
        }
    }
    closedir(dir);
    if (folder) {
        (void)rmdir(path);
    }
}
