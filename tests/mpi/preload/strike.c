/* Preloaded into a job: a chosen call on a file of a snapshot fails, or kills its rank.
 *
 *   STRIKES     entries "RANK CALL NUMBER ACTION", separated by commas. Each strikes once in a run: at the
 *               first such call of that rank of mpirun on a temporary part file, from that snapshot on.
 *               CALL is open, close, sync or rename. ACTION is kill, full (ENOSPC), remove (the file is
 *               removed, and the call goes ahead) or supersede (DIR/later.json replaces run.json, and
 *               the call goes ahead).
 *   STRIKE_LOG  a directory. It gets a file for each entry that has struck, and in `opened` a line
 *               "RANK PATH" for each file of a snapshot that is opened. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PATH_BYTES = 4200 };

static int open_in_log(const char *name, int flags)
{
    const char *log = getenv("STRIKE_LOG");
    char path[PATH_BYTES];

    (void)snprintf(path, sizeof path, "%s/%s", log != NULL ? log : "/nonexistent", name);
    return (int)syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0644);
}

/* The number of the directory that holds the file. */
static unsigned long snapshot_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return strtoul(slash - strlen("000000"), NULL, 10);
}

static bool supersede(void)
{
    const char *dir = getenv("CAIRN_DIR");
    const int fd = dir != NULL ? (int)syscall(SYS_openat, AT_FDCWD, dir, O_RDONLY | O_CLOEXEC) : -1;
    const bool is_done = renameat(fd, "later.json", fd, "run.json") == 0;

    (void)close(fd);
    return is_done;
}

/* True: the call is to fail. */
static bool strikes(const char *call, const char *path)
{
    const char *rank = getenv("OMPI_COMM_WORLD_RANK");
    char start[32];

    if (rank == NULL || fnmatch("*/[0-9][0-9][0-9][0-9][0-9][0-9]/[hp]*.h5.tmp", path, 0) != 0) {
        return false;
    }
    const size_t length = (size_t)snprintf(start, sizeof start, "%s %s ", rank, call);

    for (const char *at = getenv("STRIKES"); at != NULL; at = strchr(at, ',') != NULL ? strchr(at, ',') + 1 : NULL) {
        char entry[64];
        char *action = NULL;

        (void)snprintf(entry, sizeof entry, "%.*s", (int)strcspn(at, ","), at);
        const bool is_due =
            strncmp(entry, start, length) == 0 && strtoul(entry + length, &action, 10) <= snapshot_of(path);
        const int mark = is_due ? open_in_log(entry, O_EXCL) : -1;

        if (mark < 0) {
            continue;
        }
        (void)close(mark);
        if (strcmp(action, " kill") == 0) {
            (void)raise(SIGKILL);
        }
        if (strcmp(action, " remove") == 0) {
            return unlink(path) != 0;
        }
        if (strcmp(action, " supersede") == 0) {
            return !supersede();
        }
        errno = ENOSPC;
        return true;
    }
    return false;
}

static void note_open(const char *path)
{
    const char *rank = getenv("OMPI_COMM_WORLD_RANK");
    const int log = rank != NULL && fnmatch("*/snapshots/*.h5", path, 0) == 0 ? open_in_log("opened", O_APPEND) : -1;

    if (log >= 0) {
        (void)dprintf(log, "%s %s\n", rank, path);
        (void)close(log);
    }
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
int open(const char *path, int flags, ...)
{
    va_list more;

    va_start(more, flags);
    // NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): va_start is above
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

    va_end(more);
    note_open(path);
    return strikes("open", path) ? -1 : (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

static bool strikes_open_file(const char *call, int fd)
{
    char link[32];
    char path[PATH_BYTES] = "";

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strikes(call, path);
}

int fsync(int fd)
{
    return strikes_open_file("sync", fd) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return strikes_open_file("sync", fd) ? -1 : (int)syscall(SYS_fdatasync, fd);
}

int close(int fd)
{
    const int saved = errno;
    const bool fails = strikes_open_file("close", fd);

    errno = fails ? errno : saved;
    return syscall(SYS_close, fd) != 0 || fails ? -1 : 0;
}

int rename(const char *from, const char *to)
{
    return strikes("rename", from) ? -1 : (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
