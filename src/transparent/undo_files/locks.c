/* An undo may put another file under the name of one that the program has open and locked. The
 * descriptor is then connected to that file, and the locks move with it. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/held_lock.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#define PAUSE_SECONDS 0.02

typedef struct noted_lock {
    int fd;
    cairn_held_lock held;
    const char *path;
} noted_lock;

static noted_lock *locks;
static size_t lock_count, lock_capacity;

void locks_note(const cairn_process *p, int fd, const char *path)
{
    char file[32];

    (void)snprintf(file, sizeof file, "fdinfo/%d", fd);
    char *text = cairn_proc_read(getpid(), file, NULL);
    noted_lock lock = {.fd = fd, .path = path};

    for (const char *at = text; cairn_held_lock_next(&at, &lock.held);) {
        if (lock.held.command != CAIRN_HELD_LEASE) {
            if (!CAIRN_RESERVE(locks, lock_capacity, lock_count + 1)) {
                files_end(p, CAIRN_EXIT_FAILURE, "rank %u: no memory for the list of locks", p->self);
            }
            locks[lock_count++] = lock;
        }
    }
    free(text);
}

/* Returns false with errno set. */
static bool try_lock(const noted_lock *lock)
{
    if (lock->held.command == CAIRN_HELD_FLOCK) {
        return flock(lock->fd, (lock->held.range.l_type == F_WRLCK ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0;
    }
    return fcntl(lock->fd, lock->held.command == F_SETLK ? F_SETLK : F_OFD_SETLK, &lock->held.range) == 0;
}

/* Taking a lock that is still held changes nothing. One that another job has is awaited. */
void locks_take_again(const cairn_process *p)
{
    for (size_t i = 0; i < lock_count; i++) {
        const noted_lock *lock = &locks[i];
        cairn_long_wait wait = {0};
        cairn_error error;

        while (!try_lock(lock)) {
            if (errno != EAGAIN && errno != EACCES && errno != EINTR) {
                (void)cairn_fail_errno(&error, errno, lock->path, "lock it again after the rollback");
                files_fail(p, &error);
            }
            cairn_long_wait_in_resume(&wait, "a lock that the program had: %s is locked by another process",
                                      lock->path);
            cairn_sleep(PAUSE_SECONDS);
        }
        cairn_long_wait_end(&wait);
    }
    lock_count = 0;
}
