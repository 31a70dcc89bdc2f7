/* The locks of flock(2) and fcntl(2). */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/rank/held_lock.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <sys/file.h>

/* A killed process keeps its locks until the kernel has freed its memory. */
#define RELEASE_TIMEOUT 2.0

cairn_status cairn_fd_describe_locks(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    cairn_held_lock held;

    for (const char *at = entry->info; cairn_held_lock_next(&at, &held);) {
        if (held.command == CAIRN_HELD_LEASE) {
            return cairn_fd_refuse(entry, error, "%s with a lease (F_SETLEASE; a lock can be saved)", entry->link);
        }
        if (CAIRN_APPEND(model->locks, model->lock_count, model->lock_capacity) == NULL) {
            return cairn_fd_no_memory(error);
        }
        model->locks[model->lock_count - 1] = (fd_lock){.slot = model->slot_count - 1,
                                                        .kind = held.command == F_SETLK       ? FD_LOCK_PROCESS
                                                                : held.command == F_OFD_SETLK ? FD_LOCK_DESCRIPTION
                                                                                              : FD_LOCK_FLOCK,
                                                        .exclusive = held.range.l_type == F_WRLCK,
                                                        .start = (uint64_t)held.range.l_start,
                                                        .length = (uint64_t)held.range.l_len};
    }
    return CAIRN_OK;
}

cairn_status cairn_fd_fail_locked(const char *path, cairn_error *error)
{
    return cairn_fail(
        error, CAIRN_E_MISMATCH,
        "%s is locked by another process, and the program has locked it in the snapshot; end that process", path);
}

static bool try_lock(int fd, const fd_lock *lock)
{
    struct flock range = {
        .l_type = lock->exclusive ? F_WRLCK : F_RDLCK, .l_start = (off_t)lock->start, .l_len = (off_t)lock->length};

    if (lock->kind == FD_LOCK_FLOCK) {
        return cairn_flock(fd, (lock->exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB);
    }
    if (fcntl(fd, lock->kind == FD_LOCK_DESCRIPTION ? F_OFD_SETLK : F_GETLK, &range) != 0) {
        return false;
    }
    errno = EAGAIN;
    return lock->kind == FD_LOCK_DESCRIPTION || range.l_type == F_UNLCK;
}

cairn_status cairn_fd_take_lock(const cairn_descriptors *model, const fd_lock *lock, cairn_error *error)
{
    const fd_description *description = &model->descriptions[model->slots[lock->slot].description];
    const char *path = model->objects[description->object].path;

    for (const double deadline = cairn_monotonic() + RELEASE_TIMEOUT; !try_lock(description->fd, lock);) {
        if (errno != EAGAIN && errno != EACCES) {
            return cairn_fail_errno(error, errno, path, "lock it again for the program");
        }
        if (cairn_monotonic() > deadline) {
            return cairn_fd_fail_locked(path, error);
        }
        cairn_sleep(0.02);
    }
    return CAIRN_OK;
}
