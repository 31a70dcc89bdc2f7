/* Disturbs syncs, as files in the directory $SYNCS say. Each holds a pattern of fnmatch for paths.
 *
 *   fail      "ERRNO PATTERN": the next sync of such a file fails, once, as after a failed write-back
 *   hold      a sync of such a file creates `held`, and never returns
 *   no-dirs   while it exists, directories cannot be synced, as on some shared file systems
 *
 * A call of syncfs creates `syncfs`. Plain system calls keep the program's state untouched. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *order_path(char path[PATH_MAX], const char *name)
{
    const char *directory = getenv("SYNCS");

    (void)snprintf(path, PATH_MAX, "%s/%s", directory != NULL ? directory : "/nonexistent", name);
    return path;
}

static bool read_order(const char *name, char text[PATH_MAX])
{
    const int fd = open(order_path(text, name), O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    const ssize_t length = read(fd, text, PATH_MAX - 1);

    (void)close(fd);
    text[length > 0 ? length - 1 : 0] = '\0'; /* without the newline */
    return true;
}

static void create(const char *name)
{
    char path[PATH_MAX];

    (void)mknod(order_path(path, name), S_IFREG | 0600, 0);
}

static bool matches(int fd, const char *pattern)
{
    char link[64];
    char path[PATH_MAX] = "";

    (void)snprintf(link, sizeof link, "/proc/thread-self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && fnmatch(pattern, path, 0) == 0;
}

/* Returns true, with errno set, if the sync shall fail. */
static bool fails(int fd)
{
    char text[PATH_MAX];
    char *pattern = NULL;
    struct stat about;

    if (read_order("hold", text) && matches(fd, text)) {
        create("held");
        for (;;) {
            (void)pause();
        }
    }
    if (read_order("no-dirs", text) && fstat(fd, &about) == 0 && S_ISDIR(about.st_mode)) {
        errno = EINVAL;
        return true;
    }
    const int failure = read_order("fail", text) ? (int)strtol(text, &pattern, 10) : 0;

    if (failure == 0 || !matches(fd, pattern + 1) || unlink(order_path(text, "fail")) != 0) {
        return false;
    }
    errno = failure;
    return true;
}

int fsync(int fd)
{
    return fails(fd) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return fails(fildes) ? -1 : (int)syscall(SYS_fdatasync, fildes);
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    const bool waits = (flags & (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER)) != 0;

    return waits && fails(fd) ? -1 : (int)syscall(SYS_sync_file_range, fd, offset, count, flags);
}

int syncfs(int fd)
{
    create("syncfs");
    return (int)syscall(SYS_syncfs, fd);
}
