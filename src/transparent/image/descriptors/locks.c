/* The locks of flock(2) and fcntl(2). */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/rank/held_lock.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <sys/file.h>

/* A restore waits for a lock that another job holds, as the program would have. */
#define PAUSE_SECONDS 0.02

cairn_status cairn_fd_describe_locks(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    cairn_held_lock held;

    for (const char *at = entry->info; cairn_held_lock_next(&at, &held);) {
        if (held.command == CAIRN_HELD_LEASE) {
            return cairn_fd_refuse(entry, error, "%s with a lease (F_SETLEASE); use a lock instead", entry->link);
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

/* A lock of a process is only tested, since the restored process must take it. */
static bool set_lock(int fd, const fd_lock *lock, bool releases)
{
    struct flock range = {.l_type = releases          ? F_UNLCK
                                    : lock->exclusive ? F_WRLCK
                                                      : F_RDLCK,
                          .l_start = (off_t)lock->start,
                          .l_len = (off_t)lock->length};

    if (lock->kind == FD_LOCK_FLOCK) {
        return cairn_flock(fd, releases ? LOCK_UN : (lock->exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB);
    }
    if (lock->kind == FD_LOCK_DESCRIPTION) {
        return fcntl(fd, F_OFD_SETLK, &range) == 0;
    }
    if (!releases && fcntl(fd, F_GETLK, &range) != 0) {
        return false;
    }
    errno = EAGAIN;
    return range.l_type == F_UNLCK;
}

static const fd_description *description_of(const cairn_descriptors *model, uint32_t lock)
{
    return &model->descriptions[model->slots[model->locks[lock].slot].description];
}

/* Takes all locks or none, so that two restores cannot wait for each other. Returns the index of
 * one that has failed, with errno set, or their count. */
static uint32_t try_locks(const cairn_descriptors *model)
{
    uint32_t taken = 0;

    while (taken < model->lock_count && set_lock(description_of(model, taken)->fd, &model->locks[taken], false)) {
        taken++;
    }
    const int failure = errno;

    for (uint32_t i = 0; taken < model->lock_count && i < taken; i++) {
        (void)set_lock(description_of(model, i)->fd, &model->locks[i], true);
    }
    errno = failure;
    return taken;
}

cairn_status cairn_fd_take_locks(const cairn_descriptors *model, cairn_error *error)
{
    cairn_long_wait wait = {0};

    for (uint32_t lock = 0; (lock = try_locks(model)) < model->lock_count;) {
        const char *const path = model->objects[description_of(model, lock)->object].path;
        const int failure = errno;

        if (failure != EAGAIN && failure != EACCES) {
            cairn_long_wait_end(&wait);
            return cairn_fail_errno(error, failure, path, "lock it again for the program");
        }
        cairn_long_wait_in_resume(&wait, "a lock that the program had: %s is locked by another process", path);
        cairn_sleep(PAUSE_SECONDS);
    }
    cairn_long_wait_end(&wait);
    return CAIRN_OK;
}
