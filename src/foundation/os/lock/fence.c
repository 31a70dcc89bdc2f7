/* What keeps a holder that was taken for dead from changing the files of its successor. */
#include "foundation/os/lock/held.h"

#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_BYTES ((size_t)1 << 20)

static bool is_lease_visible(const cairn_lock *lock)
{
    char name[LEASE_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, lock->directory);
    return access(cairn_path_join(path, lock->directory, cairn_lease_format(name, &lock->lease)), F_OK) == 0;
}

/* Either test would do, were it not that clients cache names and that the clock of a virtual machine
 * may stop. A rename is beyond both doubts, but costs as much as a sync. */
static cairn_status verify(cairn_lock *lock, cairn_error *error)
{
    if (!lock->is_lost && (cairn_lock_is_overdue(lock) || !is_lease_visible(lock))) {
        const int failure = cairn_lock_renew_as(lock, lock->lease);

        if (failure != 0 && failure != ENOENT && !is_lease_visible(lock)) {
            return cairn_fail_errno(error, failure, lock->path, "renew the lease");
        }
    }
    cairn_lock_end_if_lost(lock);
    return lock->is_lost ? cairn_lock_fail_lost(lock, error) : CAIRN_OK;
}

cairn_status cairn_lock_verify(cairn_lock *lock, cairn_error *error)
{
    sigset_t mask;

    cairn_lock_enter(lock, &mask);
    const cairn_status status = verify(lock, error);
    cairn_lock_leave(lock, &mask);
    return status;
}

cairn_status cairn_lock_conclude(cairn_lock *lock, cairn_status status, cairn_error *error)
{
    cairn_error why;
    const cairn_status held = cairn_lock_verify(lock, &why);

    if (held == CAIRN_OK || (status != CAIRN_OK && held != CAIRN_E_STATE)) {
        return status;
    }
    return cairn_fail(error, held, "%s", why.text);
}

static const char *stage_of(const cairn_lock *lock, char path[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(path, NULL, "%s/stage-%" PRIx64, lock->directory, lock->lease.id);
    return path;
}

/* The directory exists before the lease is verified, so a later taker finds it. A full disk must not
 * prevent the removal of files: the path then lies beside the lease, and is only verified. */
cairn_status cairn_lock_stage(cairn_lock *lock, const char *name, char path[static CAIRN_PATH_BYTES],
                              cairn_error *error)
{
    char stage[CAIRN_PATH_BYTES];
    sigset_t mask;

    cairn_lock_enter(lock, &mask);
    (void)stage_of(lock, stage);
    const bool exists = !lock->is_lost && (mkdir(stage, CAIRN_DIRECTORY_MODE) == 0 || errno == EEXIST);
    lock->has_stage = lock->has_stage || exists;
    cairn_status status = verify(lock, error);
    if (status == CAIRN_OK && lock->is_removed) {
        status = cairn_path_format(path, error, "%s-%s", lock->path, name);
    } else if (status == CAIRN_OK) {
        status = cairn_path_format(path, error, "%s%c%s", stage, exists ? '/' : '-', name);
    }
    cairn_lock_leave(lock, &mask);
    return status;
}

cairn_status cairn_lock_replace_file(cairn_lock *lock, const char *path, const void *data, size_t bytes,
                                     cairn_error *error)
{
    const char *const slash = strrchr(path, '/');
    char staged[CAIRN_PATH_BYTES];
    cairn_status status = cairn_lock_stage(lock, slash != NULL ? slash + 1 : path, staged, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const int fd = open(staged, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, CAIRN_FILE_MODE);
    status = fd < 0 ? cairn_fail_errno(error, errno, path, "create")
                    : cairn_publish_file(fd, staged, path, cairn_write_at(fd, data, bytes, 0, path, error), error);
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(staged, path), error)
                              : cairn_lock_conclude(lock, status, error);
}

void cairn_lock_remove_stage(cairn_lock *lock)
{
    char stage[CAIRN_PATH_BYTES];

    if (lock->has_stage) {
        (void)cairn_remove_tree(stage_of(lock, stage), NULL);
    }
}

static cairn_status copy_contents(int from, int to, const char *path, cairn_error *error)
{
    char *const buffer = malloc(COPY_BYTES);
    cairn_status status =
        buffer != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to copy it", path);

    for (ssize_t got = 1; status == CAIRN_OK && got > 0;) {
        got = cairn_read_all(from, buffer, COPY_BYTES);
        if (got < 0 || !cairn_write_all(to, buffer, (size_t)got)) {
            status = cairn_fail_errno(error, errno, path, "copy it to take it over");
        }
    }
    free(buffer);
    return status;
}

cairn_status cairn_lock_detach_file(cairn_lock *lock, const char *path, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];
    cairn_status status = cairn_lock_stage(lock, "copy", temporary, error);

    if (status != CAIRN_OK) {
        return status;
    }
    int from = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (from < 0) {
        return errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
    }
    const int to = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    status = to >= 0 ? copy_contents(from, to, path, error) : cairn_fail_errno(error, errno, temporary, "create");
    cairn_close(&from); /* NFS would keep a file that is open under a hidden name */
    return to >= 0 ? cairn_publish_file(to, temporary, path, status, error) : status;
}
