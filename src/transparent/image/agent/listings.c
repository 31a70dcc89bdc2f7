/* Listings of directories. A job script's default DIR lies in its working directory, where the
 * script would not have found it without Cairn: a loop over all subdirectories would enter it, and
 * `cp -a` would put an old copy back. So its listings omit that entry. Those of the script and its
 * steps also omit the directories of Cairn's launchers (command/supervisor/launcher/scratch.h). */
#include "transparent/image/agent/ids/confined.h"
#include "transparent/image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#define JOBS_NAME  ".cairn" /* holds the DIRs of `cairn sbatch`, perhaps with "-USER" */
#define RUN_PREFIX "cairn-"
#define MPI_PREFIX "cairn-mpi-"

/* The length of the start of DIR's path that an entry with this name may be, or 0. */
static size_t length_up_to(const char *dir, const char *name)
{
    if (strncmp(name, JOBS_NAME, strlen(JOBS_NAME)) == 0) {
        const size_t length = strlen(name);

        for (const char *at = dir; (at = strstr(at, "/" JOBS_NAME)) != NULL; at++) {
            if (strncmp(at + 1, name, length) == 0 && at[1 + length] == '/') {
                return (size_t)(at - dir) + 1 + length;
            }
        }
        return 0;
    }
    const char *const last = strrchr(dir, '/');

    return strncmp(name, RUN_PREFIX, strlen(RUN_PREFIX)) == 0 && last != NULL && strcmp(last + 1, name) == 0
               ? strlen(dir)
               : 0;
}

/* It is not inlined, so that other entries need little stack. */
__attribute__((noinline)) static bool is_entry_of(DIR *directory, const char *name, const char *dir, size_t length)
{
    char path[PATH_MAX];
    struct stat own = {0};
    struct stat found = {0};

    memcpy(path, dir, length);
    path[length] = '\0';
    return CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, path, &own, 0) == 0 &&
           CAIRN_SYSTEM_CALL(SYS_newfstatat, dirfd(directory), name, &found, AT_SYMLINK_NOFOLLOW) == 0 &&
           own.st_dev == found.st_dev && own.st_ino == found.st_ino;
}

/* A run's id follows the prefix, or "user-" and a number. */
static bool is_of_launcher(const char *name)
{
    if (strncmp(name, MPI_PREFIX, strlen(MPI_PREFIX)) != 0) {
        return false;
    }
    const char *const rest = name + strlen(MPI_PREFIX);

    if (strncmp(rest, "user-", strlen("user-")) == 0) {
        return strlen(rest) == strlen("user-") + strspn(rest + strlen("user-"), "0123456789");
    }
    return strlen(rest) == 16 && strspn(rest, "0123456789abcdef") == 16;
}

static bool is_omitted(DIR *directory, const struct dirent64 *entry)
{
    const cairn_tree_control *const control = cairn_self.control;

    if (control == NULL) {
        return false;
    }
    if (cairn_confined_hides(dirfd(directory), entry->d_name)) {
        return true;
    }
    if (is_of_launcher(entry->d_name) && (control->script.dir[0] != '\0' || control->script.is_step)) {
        return true;
    }
    const size_t length = length_up_to(control->script.dir, entry->d_name);

    return length > 0 && length < PATH_MAX && is_entry_of(directory, entry->d_name, control->script.dir, length);
}

/* The C library may have read the entry before a restore, so its number cannot be translated. */
static void correct_inode(DIR *directory, struct dirent64 *entry)
{
    const int error_number = errno;
    struct stat about;

    if (fstatat(dirfd(directory), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) == 0) { /* the agent's own */
        entry->d_ino = about.st_ino;
    }
    errno = error_number;
}

static struct dirent64 *read_entry(DIR *directory)
{
    struct dirent64 *entry = CAIRN_NEXT(readdir64)(directory);

    while (entry != NULL && is_omitted(directory, entry)) {
        entry = CAIRN_NEXT(readdir64)(directory);
    }
    if (entry != NULL && !cairn_inodes_pass(entry->d_ino)) {
        correct_inode(directory, entry);
    }
    return cairn_proc_correct_entry(directory, entry);
}

static struct dirent64 *next_entry(DIR *directory)
{
    struct dirent64 *entry = read_entry(directory);

    while (cairn_confined_rewind(directory)) {
        entry = read_entry(directory);
    }
    return entry;
}

CAIRN_WRAPPER struct dirent64 *readdir64(DIR *directory)
{
    return next_entry(directory);
}

/* The two types are the same on 64-bit processors. */
CAIRN_WRAPPER struct dirent *readdir(DIR *directory)
{
    return (struct dirent *)next_entry(directory);
}
