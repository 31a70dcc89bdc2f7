/* Taking and releasing a lock. */
#include "foundation/os/lock/held.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/lock/survey.h"
#include "foundation/os/path.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define RENEWALS   4   /* of a lease within one timeout, at least */
#define PERIOD_MAX 2.0 /* seconds; `cairn status` watches a lease for 3 */

static cairn_status refuse(const cairn_lock_survey *survey, cairn_status status, const char *path, double timeout,
                           cairn_error *error)
{
    const char *const holder = survey->holder[0] != '\0' ? survey->holder : "another process";

    if (status == CAIRN_E_AGAIN) {
        return cairn_fail(error, status, "%s: may be held by %s; it is free if that stays silent for %g s", path,
                          holder, timeout);
    }
    if (survey->is_flock_only) {
        return cairn_fail(error, status, "%s: held by %s; end that process (if its host is down, remove %s)", path,
                          holder, path);
    }
    return cairn_fail(error, status, "%s: held by %s; end that process", path, holder);
}

/* The step that decides between contenders. CAIRN_E_AGAIN: another one was faster. */
static cairn_status win_lease(cairn_lock *lock, const cairn_lock_survey *survey, cairn_lease_name lease,
                              cairn_error *error)
{
    const double began = cairn_clock_seconds(CLOCK_BOOTTIME);
    char name[LEASE_NAME_BYTES];
    int failure;

    (void)cairn_lease_format(name, &lease);
    if (survey->name[0] != '\0') {
        failure = cairn_lease_move(lock->directory, survey->name, name);
    } else {
        if (survey->has_directory) { /* with temporary files of a dead process, but no lease */
            (void)cairn_lease_sweep(lock->directory);
            (void)rmdir(lock->directory);
        }
        failure = cairn_lease_create(lock->directory, name);
    }
    if (failure == EEXIST || failure == ENOENT) {
        return CAIRN_E_AGAIN;
    }
    if (failure != 0) {
        return cairn_fail_errno(error, failure, lock->directory, "take the lease");
    }
    lock->lease = lease;
    lock->renewed = began;
    return CAIRN_OK;
}

static bool open_with_flock(cairn_lock *lock, const char *path)
{
    cairn_close(&lock->file);
    lock->file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    lock->has_flock = lock->file >= 0 && cairn_flock(lock->file, LOCK_EX | LOCK_NB);
    return lock->file >= 0;
}

/* Leaves the flock of a dead host with the old file. The new file arrives with its flock, except on
 * BeeGFS, which moves no open file to another directory. There, the lease alone decides. */
static cairn_status replace_file(cairn_lock *lock, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_lock_stage(lock, "lock", temporary, error);

    if (status != CAIRN_OK) {
        return status;
    }
    bool is_replaced = open_with_flock(lock, temporary) && rename(temporary, lock->path) == 0;

    if (!is_replaced && (errno == EBUSY || errno == EXDEV)) {
        cairn_close(&lock->file);
        is_replaced = rename(temporary, lock->path) == 0 && open_with_flock(lock, lock->path);
    }
    return is_replaced ? CAIRN_OK : cairn_fail_errno(error, errno, lock->path, "replace");
}

/* Closing a duplicate shows the text to other hosts, and keeps the flock. */
static cairn_status write_holder(const cairn_lock *lock, const char *text, const char *note, cairn_error *error)
{
    const int fd = fcntl(lock->file, F_DUPFD_CLOEXEC, 0);
    const bool has_note = note != NULL && note[0] != '\0';
    const bool is_written = fd >= 0 && ftruncate(fd, 0) == 0 &&
                            dprintf(fd, "%s\n%s%s", text, has_note ? note : "", has_note ? "\n" : "") > 0;

    return fd >= 0 && close(fd) == 0 && is_written ? CAIRN_OK : cairn_fail_errno(error, errno, lock->path, "write");
}

static cairn_status change_lease(cairn_lock *lock, uint64_t flags, const char *text, cairn_error *error)
{
    cairn_lease_name next = cairn_lease_of_self(lock->path, lock->file);

    (void)pthread_mutex_lock(&lock->mutex);
    next.id = lock->lease.id;
    next.count = lock->lease.count;
    next.flags = flags | (lock->has_flock ? LEASE_HAS_FLOCK : 0);
    next.text = cairn_lease_digest(text);
    const int failure = cairn_lock_renew_as(lock, next);
    (void)pthread_mutex_unlock(&lock->mutex);

    if (failure == ENOENT) {
        return CAIRN_E_AGAIN;
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, lock->path, "renew the lease");
}

/* Makes the lock usable once its lease is won. */
static cairn_status settle(cairn_lock *lock, const cairn_lock_survey *survey, const char *text,
                           const cairn_lock_options *options, cairn_error *error)
{
    const uint64_t unfenced = lock->lease.flags & LEASE_UNFENCED;
    const int failure = survey->name[0] != '\0' ? cairn_lease_sweep(lock->directory) : 0;

    if (failure != 0) {
        return cairn_fail_errno(error, failure, lock->directory, "remove temporary files");
    }
    cairn_status status = cairn_lock_start_renewing(lock, error);

    if (status == CAIRN_OK && (survey->flock == FLOCK_BUSY || survey->has_expired)) {
        status = replace_file(lock, error);
        status = status == CAIRN_OK ? change_lease(lock, unfenced, text, error) : status;
    }
    status = status == CAIRN_OK ? write_holder(lock, text, options->note, error) : status;
    if (status == CAIRN_OK && unfenced != 0) {
        status = options->fence != NULL ? options->fence(lock, options->context, error) : CAIRN_OK;
        status = status == CAIRN_OK ? change_lease(lock, 0, text, error) : status;
    }
    return status != CAIRN_OK && lock->is_lost ? CAIRN_E_AGAIN : status;
}

static cairn_status take(cairn_lock *lock, const char *path, const cairn_lock_options *options, cairn_error *error)
{
    char host[CAIRN_HOST_NAME_BYTES];
    char text[CAIRN_LOCK_TEXT_BYTES];
    cairn_lock_survey survey;

    lock->file = cairn_lock_open(path, O_RDWR | O_CREAT | O_NOFOLLOW);
    if (lock->file < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    cairn_status status = cairn_lock_look(&survey, path, lock->file, LOCK_EX, options->timeout, error);
    if (status == CAIRN_OK) {
        cairn_lease_name lease = survey.self;

        (void)snprintf(text, sizeof text, "process %ld on %s", (long)getpid(), cairn_host_name(host));
        lock->has_flock = survey.flock == FLOCK_FREE;
        lease.flags = (survey.has_expired ? LEASE_UNFENCED : survey.lease.flags & LEASE_UNFENCED) |
                      (lock->has_flock ? LEASE_HAS_FLOCK : 0);
        /* Should this process die before it has replaced PATH, the next one must still break the flock. */
        lease.text = cairn_lease_digest(survey.flock == FLOCK_BUSY ? survey.holder : text);
        status = cairn_random(&lease.id, sizeof lease.id, error);
        lease.id |= 1;
        status = status == CAIRN_OK ? win_lease(lock, &survey, lease, error) : status;
        status = status == CAIRN_OK ? settle(lock, &survey, text, options, error) : status;
    }
    if (status == CAIRN_OK) {
        cairn_lock_forget(path);
    }
    return status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN ? refuse(&survey, status, path, options->timeout, error)
                                                             : status;
}

cairn_status cairn_lock_take_with(cairn_lock **out, const char *path, const cairn_lock_options *options,
                                  cairn_error *error)
{
    cairn_lock *const lock = calloc(1, sizeof *lock);

    if (lock == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to lock it", path);
    }
    lock->file = -1;
    lock->timeout = options->timeout;
    lock->period = options->period > 0 ? options->period : fmin(options->timeout / RENEWALS, PERIOD_MAX);
    (void)pthread_mutex_init(&lock->mutex, NULL);
    cairn_condition_init(&lock->wake);

    cairn_status status = cairn_path_absolute(lock->path, path, error);
    status = status == CAIRN_OK ? cairn_path_format(lock->directory, error, "%s" LEASE_DIRECTORY, lock->path) : status;
    status = status == CAIRN_OK ? take(lock, path, options, error) : status;
    if (status == CAIRN_OK) {
        *out = lock;
    } else {
        cairn_lock_release(lock);
    }
    return status;
}

cairn_status cairn_lock_take(cairn_lock **out, const char *path, double timeout, cairn_error *error)
{
    return cairn_lock_take_with(out, path, &(cairn_lock_options){.timeout = timeout}, error);
}

static cairn_status leave_unfenced(cairn_lock *lock, void *context, cairn_error *error)
{
    (void)lock, (void)context, (void)error;
    return CAIRN_E_STATE;
}

/* A take whose fence fails leaves a lease that is given up, and that asks for the fence. */
cairn_status cairn_lock_free_expired(const char *path, double timeout)
{
    const cairn_lock_options options = {.timeout = timeout, .period = (double)INFINITY, .fence = leave_unfenced};
    cairn_lock *lock = NULL;
    const cairn_status status = cairn_lock_take_with(&lock, path, &options, NULL);

    cairn_lock_release(lock);
    return status == CAIRN_E_STATE ? CAIRN_OK : status;
}

int cairn_lock_file(const cairn_lock *lock)
{
    return lock->has_flock ? lock->file : -1;
}

/* A lease whose earlier holder is not fenced stays, to tell the next taker so. */
static void give_up_lease(cairn_lock *lock)
{
    char name[LEASE_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];

    cairn_lock_remove_stage(lock);
    if ((lock->lease.flags & LEASE_UNFENCED) != 0) {
        cairn_lease_name abandoned = lock->lease;

        abandoned.pid = 0;
        (void)cairn_lock_renew_as(lock, abandoned);
        return;
    }
    (void)unlink(cairn_path_join(path, lock->directory, cairn_lease_format(name, &lock->lease)));
    (void)rmdir(lock->directory);
}

void cairn_lock_release(cairn_lock *lock)
{
    if (lock == NULL) {
        return;
    }
    cairn_lock_stop_renewing(lock);
    if (lock->lease.id != 0) {
        give_up_lease(lock);
    }
    cairn_close(&lock->file);
    (void)pthread_cond_destroy(&lock->wake);
    (void)pthread_mutex_destroy(&lock->mutex);
    free(lock);
}
