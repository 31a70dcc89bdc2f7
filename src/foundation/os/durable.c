#include "foundation/os/durable.h"

#include "foundation/base/string_list.h"
#include "foundation/os/detour.h"
#include "foundation/os/file.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* EROFS is a failure: ext4 returns it when an error has made it read-only. */
int cairn_sync_descriptor(int fd)
{
    const int failure = TEMP_FAILURE_RETRY(fsync(fd)) == 0 ? 0 : errno;

    return failure == EINVAL || failure == ENOTSUP || failure == ENOSYS ? 0 : failure;
}

static _Thread_local struct {
    bool is_open;
    cairn_strings directories;
} group;

/* Returns false if the directory must be synced at once. */
static bool add_to_group(const char *path)
{
    for (size_t i = 0; i < group.directories.count; i++) {
        if (strcmp(group.directories.items[i], path) == 0) {
            return true;
        }
    }
    cairn_strings_add(&group.directories, "%s", path);
    return !group.directories.has_failed;
}

void cairn_sync_group_begin(void)
{
    group.is_open = true;
}

cairn_status cairn_sync_group_end(cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    group.is_open = false;
    for (size_t i = 0; i < group.directories.count && status == CAIRN_OK; i++) {
        const char *const path = group.directories.items[i];

        status = access(path, F_OK) != 0 && errno == ENOENT ? CAIRN_OK : cairn_sync_directory(path, error);
    }
    cairn_strings_free(&group.directories);
    return status;
}

cairn_status cairn_sync_directory(const char *path, cairn_error *error)
{
    if (group.is_open && add_to_group(path)) {
        return CAIRN_OK;
    }
    cairn_status status = CAIRN_OK;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        const int cause = errno;

        /* Nothing of a run that has lost its directory needs to be durable. */
        return cause == ENOENT && cairn_detour_check(NULL)
                   ? CAIRN_OK
                   : cairn_fail_errno(error, cause, path, "open the directory to sync it");
    }
    const int failure = cairn_sync_descriptor(fd);

    if (failure != 0) {
        status = cairn_fail_errno(error, failure, path, "sync the directory");
    }
    (void)close(fd);
    return status;
}

cairn_status cairn_sync_ancestors(const char *path, cairn_error *error)
{
    char above[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    struct stat own;
    struct stat parent;

    if (realpath(path, above) == NULL || stat(above, &own) != 0) {
        return cairn_fail_errno(error, errno, path, "examine");
    }
    while (status == CAIRN_OK && above[1] != '\0' && stat(cairn_path_parent(above, above), &parent) == 0 &&
           parent.st_dev == own.st_dev && access(above, R_OK | W_OK) == 0) {
        status = cairn_sync_directory(above, error);
    }
    return status;
}

static cairn_status make_directory(const char *path, mode_t mode, unsigned *made, cairn_error *error)
{
    struct stat found;
    int why;

    if (mkdir(path, mode) == 0) {
        (*made)++;
        return CAIRN_OK;
    }
    why = errno;
    if (stat(path, &found) == 0) {
        return S_ISDIR(found.st_mode) ? CAIRN_OK : cairn_fail(error, CAIRN_E_IO, "%s: not a directory", path);
    }
    return cairn_fail_errno(error, why, path, "create the directory");
}

static cairn_status make_directories(const char *path, mode_t mode, unsigned *made, cairn_error *error)
{
    char part[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    size_t length = strlen(path);

    *made = 0;
    if (length == 0 || length >= sizeof part) {
        return cairn_fail(error, CAIRN_E_INVALID, "%.100s: path empty or too long", path);
    }
    memcpy(part, path, length + 1);
    cairn_detour_before_making(part);
    length = strlen(part);
    while (length > 1 && part[length - 1] == '/') {
        part[--length] = '\0';
    }
    /* As a rule the parent exists, and each mkdir above it would be a request to a server. */
    if (make_directory(part, mode, made, NULL) == CAIRN_OK) {
        return CAIRN_OK;
    }
    for (size_t i = 1; i < length && status == CAIRN_OK; i++) {
        if (part[i] == '/' && part[i - 1] != '/') {
            part[i] = '\0';
            status = make_directory(part, mode, made, error);
            part[i] = '/';
        }
    }
    return status == CAIRN_OK ? make_directory(part, mode, made, error) : status;
}

cairn_status cairn_make_directories_unsynced(const char *path, unsigned *made, cairn_error *error)
{
    return make_directories(path, CAIRN_DIRECTORY_MODE, made, error);
}

cairn_status cairn_sync_above(const char *path, unsigned made, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    cairn_status status = cairn_path_format(directory, error, "%s", path);

    for (; made > 0 && status == CAIRN_OK; made--) {
        for (size_t length = strlen(directory); length > 1 && directory[length - 1] == '/';) {
            directory[--length] = '\0';
        }
        status = cairn_sync_directory(cairn_path_parent(directory, directory), error);
    }
    return status;
}

cairn_status cairn_make_directories(const char *path, cairn_error *error)
{
    unsigned made = 0;
    cairn_status status = cairn_make_directories_unsynced(path, &made, error);

    return status == CAIRN_OK ? cairn_sync_above(path, made, error) : status;
}

cairn_status cairn_make_user_directories(const char *path, cairn_error *error)
{
    unsigned made = 0;
    const cairn_status status = make_directories(path, 0777, &made, error);

    return status == CAIRN_OK ? cairn_sync_above(path, made, error) : status;
}

cairn_status cairn_write_at(int fd, const void *data, size_t bytes, uint64_t offset, const char *path,
                            cairn_error *error)
{
    const char *at = data;

    while (bytes > 0) {
        const ssize_t written = TEMP_FAILURE_RETRY(pwrite(fd, at, bytes, (off_t)offset));

        if (written <= 0) {
            return cairn_fail_errno(error, written < 0 ? errno : ENOSPC, path, "write");
        }
        const int failure = cairn_lustre_unpin(fd, offset, (uint64_t)written);

        if (failure != 0) {
            return cairn_fail_errno(error, failure, path, "sync");
        }
        at += written;
        bytes -= (size_t)written;
        offset += (uint64_t)written;
    }
    return CAIRN_OK;
}

cairn_status cairn_read_at(int fd, void *data, size_t bytes, uint64_t offset, const char *path, cairn_error *error)
{
    const ssize_t got = cairn_pread_all(fd, data, bytes, offset);

    if (got < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    return (size_t)got == bytes ? CAIRN_OK
                                : cairn_fail(error, CAIRN_E_CORRUPT, "%s: ends at byte %llu, too early", path,
                                             (unsigned long long)offset + (size_t)got);
}

cairn_status cairn_publish_file(int fd, const char *temporary, const char *path, cairn_status status,
                                cairn_error *error)
{
    if (status == CAIRN_OK && fsync(fd) != 0) {
        status = cairn_fail_errno(error, errno, temporary, "sync");
    }
    if (close(fd) != 0 && status == CAIRN_OK) {
        status = cairn_fail_errno(error, errno, temporary, "close");
    }
    if (status == CAIRN_OK && rename(temporary, path) != 0) {
        status = cairn_fail_errno(error, errno, path, "rename into place");
    }
    if (status != CAIRN_OK) {
        (void)unlink(temporary);
    }
    return status;
}

static cairn_status replace_file(const char *path, mode_t mode, const void *data, size_t bytes, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_E_BUG;
    int fd = -1;

    if (cairn_path_format(temporary, error, "%s.tmp", path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, temporary, "create");
    }
    status = cairn_write_at(fd, data, bytes, 0, temporary, error);
    status = cairn_publish_file(fd, temporary, path, status, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_sync_directory(cairn_path_parent(temporary, path), error);
}

cairn_status cairn_replace_file(const char *path, const void *data, size_t bytes, cairn_error *error)
{
    return replace_file(path, CAIRN_FILE_MODE, data, bytes, error);
}

cairn_status cairn_replace_user_file(const char *path, const void *data, size_t bytes, cairn_error *error)
{
    return replace_file(path, CAIRN_USER_FILE_MODE, data, bytes, error);
}
