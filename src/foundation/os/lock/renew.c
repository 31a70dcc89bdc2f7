/* The thread that renews a lease, and the guard that holds a command back until it has. */
#include "foundation/os/lock/held.h"

#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HOLD_SECONDS 0.005

/* The guard's timer expires if the lease is not renewed in time. The kernel then runs the handler
 * before any other code of the guarded thread, whatever has paused the process. */
static int guard_timer;
static _Atomic double guard_deadline;

/* CLOCK_BOOTTIME also counts while the host is suspended. */
static double now(void)
{
    return cairn_clock_seconds(CLOCK_BOOTTIME);
}

bool cairn_lock_is_overdue(const cairn_lock *lock)
{
    return now() - lock->renewed > lock->timeout / 2;
}

/* Returns false if the directory of PATH cannot be examined. */
static bool identify_home(const cairn_lock *lock, uint64_t home[static 2])
{
    char parent[CAIRN_PATH_BYTES];
    struct stat about;

    if (stat(cairn_path_parent(parent, lock->path), &about) != 0) {
        return false;
    }
    home[0] = about.st_dev;
    home[1] = about.st_ino;
    return true;
}

/* The open file keeps the inode of a removed directory from being used again. */
static bool has_other_home(const cairn_lock *lock)
{
    uint64_t home[2];

    return lock->home[1] != 0 && identify_home(lock, home) && memcmp(home, lock->home, sizeof home) != 0;
}

/* A taker leaves PATH and its directory in place. Without them, the user has removed the files that
 * the lock guards, unless there was time for a takeover: then the taker may have moved their contents
 * elsewhere. */
static bool is_removed(const cairn_lock *lock)
{
    char parent[CAIRN_PATH_BYTES];

    if (!lock->is_removed && now() - lock->renewed >= lock->timeout) {
        return false;
    }
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, lock->path));
    return (access(lock->path, F_OK) != 0 && (errno == ENOENT || errno == ESTALE)) || has_other_home(lock);
}

/* `rm -r` may reach PATH some seconds after the lease. A taker would have a lease, or would have
 * described itself in PATH. */
static bool may_be_in_removal(const cairn_lock *lock)
{
    return lock->on_loss != NULL && !cairn_lock_is_overdue(lock) && access(lock->directory, F_OK) != 0 &&
           errno == ENOENT;
}

/* A server that has crashed may have forgotten the last renewals. */
static bool find_own_lease(const cairn_lock *lock, char name[static LEASE_NAME_BYTES])
{
    cairn_lease_name found;

    return cairn_lease_find(lock->directory, name) == 0 && cairn_lease_parse(name, &found) &&
           found.id == lock->lease.id;
}

int cairn_lock_renew_as(cairn_lock *lock, cairn_lease_name next)
{
    const double began = now();
    char from[LEASE_NAME_BYTES];
    char to[LEASE_NAME_BYTES];

    next.count++;
    int failure =
        cairn_lease_move(lock->directory, cairn_lease_format(from, &lock->lease), cairn_lease_format(to, &next));
    if (failure == ENOENT && find_own_lease(lock, from)) {
        failure = cairn_lease_move(lock->directory, from, to);
    }
    if (failure == 0) {
        lock->lease = next;
        lock->renewed = began;
        lock->is_removed = false;
    } else if (failure == ENOENT) {
        lock->is_removed = is_removed(lock);
        lock->is_lost = lock->is_lost || !(lock->is_removed || may_be_in_removal(lock));
    }
    return failure;
}

cairn_status cairn_lock_fail_lost(const cairn_lock *lock, cairn_error *error)
{
    char holder[CAIRN_LOCK_TEXT_BYTES];

    return cairn_fail(error, CAIRN_E_STATE, "%s: taken over by %s while this process was unresponsive", lock->path,
                      cairn_file_read_line(lock->path, holder, sizeof holder) && holder[0] != '\0' ? holder
                                                                                                   : "another process");
}

/* ---------------------------------------------------------------- the guard */

static void hold_thread(int signal)
{
    const int saved = errno;

    (void)signal;
    while (now() >= guard_deadline) {
        cairn_sleep(HOLD_SECONDS);
    }
    errno = saved;
}

/* The system calls are made directly, since glibc before 2.34 has these functions in librt. */
static void set_guard(double deadline)
{
    const struct itimerspec at = {.it_value = cairn_timespec(deadline)};

    guard_deadline = deadline;
    (void)syscall(SYS_timer_settime, guard_timer, TIMER_ABSTIME, &at, NULL);
}

static sigset_t guard_signals(void)
{
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, CAIRN_LOCK_GUARD_SIGNAL);
    return signals;
}

/* Only the guarded thread sets `on_loss`, so it is read without the mutex. */
void cairn_lock_enter(cairn_lock *lock, sigset_t *mask)
{
    if (lock->on_loss != NULL) {
        const sigset_t signals = guard_signals();

        (void)pthread_sigmask(SIG_BLOCK, &signals, mask);
    }
    (void)pthread_mutex_lock(&lock->mutex);
}

void cairn_lock_leave(cairn_lock *lock, const sigset_t *mask)
{
    (void)pthread_mutex_unlock(&lock->mutex);
    if (lock->on_loss != NULL) {
        (void)pthread_sigmask(SIG_SETMASK, mask, NULL);
    }
}

void cairn_lock_end_if_lost(cairn_lock *lock)
{
    if (lock->on_loss != NULL && lock->is_lost) {
        set_guard(now());
        lock->on_loss(lock->context);
    }
}

cairn_status cairn_lock_guard(cairn_lock *lock, void (*on_loss)(void *context), void *context, cairn_error *error)
{
    struct sigaction action = {.sa_handler = hold_thread, .sa_flags = SA_RESTART};
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = CAIRN_LOCK_GUARD_SIGNAL};
    const sigset_t signals = guard_signals();

    event._sigev_un._tid = cairn_thread_id();
    if (sigaction(CAIRN_LOCK_GUARD_SIGNAL, &action, NULL) != 0 ||
        syscall(SYS_timer_create, CLOCK_BOOTTIME, &event, &guard_timer) != 0) {
        return cairn_fail_errno(error, errno, lock->path, "create a timer for its lease");
    }
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    (void)pthread_mutex_lock(&lock->mutex);
    const bool is_lost = lock->is_lost;
    if (!is_lost) {
        lock->on_loss = on_loss;
        lock->context = context;
        (void)identify_home(lock, lock->home);
        set_guard(lock->renewed + (lock->timeout / 2));
    }
    (void)pthread_mutex_unlock(&lock->mutex);
    (void)pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    return is_lost ? cairn_lock_fail_lost(lock, error) : CAIRN_OK;
}

void cairn_lock_follow(cairn_lock *lock, const char *path)
{
    sigset_t mask;

    cairn_lock_enter(lock, &mask);
    (void)cairn_path_format(lock->path, NULL, "%s", path);
    (void)cairn_path_format(lock->directory, NULL, "%s" LEASE_DIRECTORY, path);
    cairn_lock_leave(lock, &mask);
}

/* ---------------------------------------------------------------- the thread */

/* An I/O error does not lose the lock, and the guarded thread continues so that it can report its own. */
static void renew(cairn_lock *lock, double period)
{
    if (cairn_lock_renew_as(lock, lock->lease) == 0 && cairn_lock_is_overdue(lock)) {
        (void)cairn_lock_renew_as(lock, lock->lease); /* a pause may have followed the rename */
    }
    cairn_lock_end_if_lost(lock);
    if (lock->on_loss != NULL) {
        set_guard(cairn_lock_is_overdue(lock) ? now() + (2 * period) : lock->renewed + (lock->timeout / 2));
    }
}

static void *keep_renewing(void *argument)
{
    cairn_lock *const lock = argument;
    const double period = lock->period;

    (void)pthread_mutex_lock(&lock->mutex);
    while (!lock->is_ending && !lock->is_lost) {
        const struct timespec at = cairn_timespec(cairn_monotonic() + period);

        if (pthread_cond_timedwait(&lock->wake, &lock->mutex, &at) == ETIMEDOUT && !lock->is_ending) {
            renew(lock, period);
        }
    }
    (void)pthread_mutex_unlock(&lock->mutex);
    return NULL;
}

cairn_status cairn_lock_start_renewing(cairn_lock *lock, cairn_error *error)
{
    if (isinf(lock->period)) {
        return CAIRN_OK;
    }
    const int failure = cairn_thread_start(&lock->thread, keep_renewing, lock);

    lock->has_thread = failure == 0;
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, lock->path, "start a thread for its lease");
}

void cairn_lock_stop_renewing(cairn_lock *lock)
{
    if (!lock->has_thread) {
        return;
    }
    if (lock->on_loss != NULL) {
        (void)signal(CAIRN_LOCK_GUARD_SIGNAL, SIG_IGN);
    }
    (void)pthread_mutex_lock(&lock->mutex);
    lock->is_ending = true;
    (void)pthread_cond_signal(&lock->wake);
    (void)pthread_mutex_unlock(&lock->mutex);
    (void)pthread_join(lock->thread, NULL);
    if (lock->on_loss != NULL) {
        (void)syscall(SYS_timer_delete, guard_timer);
        lock->on_loss = NULL;
    }
}

bool cairn_lock_is_lost(cairn_lock *lock)
{
    return lock != NULL && lock->is_lost;
}
