#include "foundation/os/dir.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static cairn_dir open_at(int parent, const char *path, int flags)
{
    const int fd = (int)TEMP_FAILURE_RETRY(openat(parent, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags));
    cairn_dir dir = {.fd = fd, .stream = fd < 0 ? NULL : fdopendir(fd)};

    if (dir.stream == NULL) {
        dir = (cairn_dir){.fd = -1, .error = errno};
        if (fd >= 0) {
            (void)close(fd);
        }
    }
    return dir;
}

cairn_dir cairn_dir_open(const char *path)
{
    return open_at(AT_FDCWD, path, 0);
}

bool cairn_dir_next(cairn_dir *dir)
{
    while (dir->stream != NULL) {
        errno = 0;
        const struct dirent *entry = readdir(dir->stream);

        if (entry == NULL) {
            dir->error = errno;
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            dir->name = entry->d_name;
            return true;
        }
    }
    return false;
}

void cairn_dir_close(cairn_dir *dir)
{
    if (dir->stream != NULL) {
        (void)closedir(dir->stream);
    }
    *dir = (cairn_dir){.fd = -1, .error = dir->error};
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

cairn_status cairn_dir_list(const char *path, bool (*keep)(const char *name), cairn_names *list, cairn_error *error)
{
    cairn_dir dir = cairn_dir_open(path);
    size_t capacity = 0;

    *list = (cairn_names){0};
    while (dir.error == 0 && cairn_dir_next(&dir)) {
        if (keep == NULL || keep(dir.name)) {
            char **slot = CAIRN_APPEND(list->names, list->count, capacity);

            dir.error = slot == NULL || (*slot = strdup(dir.name)) == NULL ? ENOMEM : 0;
        }
    }
    cairn_dir_close(&dir);
    if (dir.error != 0) {
        cairn_names_free(list);
        const cairn_status status = cairn_fail_errno(error, dir.error, path, "read the directory");
        errno = dir.error;
        return status;
    }
    if (list->count > 1) {
        qsort(list->names, list->count, sizeof *list->names, by_name);
    }
    return CAIRN_OK;
}

void cairn_names_free(cairn_names *list)
{
    for (size_t i = 0; list->names != nullptr && i < list->count; i++) {
        free(list->names[i]);
    }
    free(list->names);
    *list = (cairn_names){0};
}

bool cairn_dir_is_own(const char *path)
{
    struct stat about;

    return lstat(path, &about) == 0 && S_ISDIR(about.st_mode) && about.st_uid == geteuid();
}

int cairn_dir_lock_own(const char *path, int operation)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat locked;
    struct stat named;

    /* The owner is checked first, since another user's lock may never be released. */
    if (fd >= 0 && (fstat(fd, &locked) != 0 || locked.st_uid != geteuid() || !cairn_flock(fd, operation) ||
                    lstat(path, &named) != 0 || named.st_ino != locked.st_ino || named.st_dev != locked.st_dev)) {
        cairn_close(&fd);
    }
    return fd;
}

/* Returns the errno of the first failure, or 0. `device` is that of the parent; NULL at the top. */
static int remove_at(int parent, const char *name, const dev_t *device)
{
    struct stat about;
    int failure = 0;

    if (fstatat(parent, name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno == ENOENT ? 0 : errno;
    }
    if (S_ISDIR(about.st_mode) && (device == NULL || about.st_dev == *device)) {
        cairn_dir dir = open_at(parent, name, O_NOFOLLOW);

        while (cairn_dir_next(&dir)) {
            const int result = remove_at(dir.fd, dir.name, &about.st_dev);

            failure = failure != 0 ? failure : result;
        }
        cairn_dir_close(&dir);
    }
    if (unlinkat(parent, name, S_ISDIR(about.st_mode) ? AT_REMOVEDIR : 0) == 0 || errno == ENOENT) {
        return 0;
    }
    return failure != 0 ? failure : errno;
}

cairn_status cairn_remove_tree(const char *path, cairn_error *error)
{
    const int failure = remove_at(AT_FDCWD, path, NULL);

    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, path, "remove");
}
