/* An undo may put another file under the name of one that the program has open and locked. The
 * descriptor is then connected to that file, and the locks move with it. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#define BY_FLOCK (-1)
#define FIELDS   9

typedef struct noted_lock {
    int fd;
    int command; /* of fcntl, or BY_FLOCK */
    struct flock range;
    const char *path;
} noted_lock;

static noted_lock *locks;
static size_t lock_count, lock_capacity;

/* A line is "lock:\t1: POSIX  ADVISORY  WRITE 123 08:01:456 0 EOF". Leases are left out. */
static bool parse_lock(char *line, noted_lock *lock)
{
    const char *fields[FIELDS];
    char *rest = NULL;

    for (size_t i = 0; i < FIELDS; i++) {
        fields[i] = strtok_r(i == 0 ? line : NULL, " \t", &rest);
        if (fields[i] == NULL || strcmp(fields[0], "lock:") != 0) {
            return false;
        }
    }
    const int64_t first = cairn_leading_i64(fields[7], 0);

    lock->range = (struct flock){.l_type = strcmp(fields[4], "WRITE") == 0 ? F_WRLCK : F_RDLCK,
                                 .l_start = first,
                                 .l_len = cairn_leading_i64(fields[8], first - 1) + 1 - first};
    lock->command = strcmp(fields[2], "POSIX") == 0    ? F_SETLK
                    : strcmp(fields[2], "OFDLCK") == 0 ? F_OFD_SETLK
                                                       : BY_FLOCK;
    return lock->command != BY_FLOCK || strcmp(fields[2], "FLOCK") == 0;
}

void locks_note(const cairn_process *p, int fd, const char *path)
{
    char file[32];

    (void)snprintf(file, sizeof file, "fdinfo/%d", fd);
    char *text = cairn_proc_read(getpid(), file, NULL);
    char *rest = text;

    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        noted_lock lock = {.fd = fd, .path = path};

        if (parse_lock(line, &lock)) {
            if (!CAIRN_RESERVE(locks, lock_capacity, lock_count + 1)) {
                files_end(p, CAIRN_EXIT_FAILURE, "rank %u: no memory for the list of locks", p->self);
            }
            locks[lock_count++] = lock;
        }
    }
    free(text);
}

/* Taking a lock that is still held changes nothing. */
void locks_take_again(const cairn_process *p)
{
    for (size_t i = 0; i < lock_count; i++) {
        const noted_lock *lock = &locks[i];
        cairn_error error;

        if ((lock->command == BY_FLOCK ? flock(lock->fd, LOCK_NB | (lock->range.l_type == F_WRLCK ? LOCK_EX : LOCK_SH))
                                       : fcntl(lock->fd, lock->command, &lock->range)) != 0) {
            (void)cairn_fail_errno(&error, errno, lock->path, "lock it again after the rollback");
            files_fail(p, &error);
        }
    }
    lock_count = 0;
}
