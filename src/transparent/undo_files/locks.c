/* An undo may put another file under the name of one that the program has open and locked. The
 * descriptor is then connected to that file, and the locks move with it. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/held_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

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

/* Taking a lock that is still held changes nothing. One that another job has is awaited. */
void locks_take_again(const cairn_process *p)
{
    for (size_t i = 0; i < lock_count; i++) {
        const noted_lock *lock = &locks[i];
        cairn_error error;

        if (TEMP_FAILURE_RETRY(lock->held.command == CAIRN_HELD_FLOCK
                                   ? flock(lock->fd, lock->held.range.l_type == F_WRLCK ? LOCK_EX : LOCK_SH)
                                   : fcntl(lock->fd, lock->held.command == F_SETLK ? F_SETLKW : F_OFD_SETLKW,
                                           &lock->held.range)) != 0) {
            (void)cairn_fail_errno(&error, errno, lock->path, "lock it again after the rollback");
            files_fail(p, &error);
        }
    }
    lock_count = 0;
}
