/* Preloaded into a command: it runs on a host of a cluster with a shared file system.
 *
 *   CLUSTER_BOOT_ID  a file with the host's boot id. Its base name is the host's name for `cairn`,
 *                    which finds no processes of other hosts.
 *   CLUSTER_FLOCK    what flock does on files. "local" (the default): it excludes only this host, as
 *                    on GPFS. "absent": it fails, as on Lustre with noflock. "shared": it excludes
 *                    all hosts, and a host that is frozen keeps it, as a dead one does on NFS 3.
 *   CLUSTER_FREEZE   "CALL COUNT PATTERN": a process stops itself just before its COUNTth mkdir,
 *                    rename (to a path), listing or pwrite that matches, having written
 *                    its id into the file CLUSTER_BOOT_ID.frozen. Only one process does. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

enum { PATH_BYTES = 4200, ENVIRONMENT_BYTES = 1 << 17 };

static atomic_bool has_frozen;

static const char *setting(const char *name, const char *otherwise)
{
    const char *const value = getenv(name);

    return value != NULL ? value : otherwise;
}

static const char *host(void)
{
    return setting("CLUSTER_BOOT_ID", "/proc/sys/kernel/random/boot_id");
}

static int open_really(int base, const char *path, int flags, mode_t mode)
{
    return (int)syscall(SYS_openat, base, path, flags, mode);
}

static void freeze_before(const char *call, const char *path)
{
    static atomic_long matches;
    const char *const order = setting("CLUSTER_FREEZE", "");
    char mark[PATH_BYTES];
    char *pattern = NULL;

    if (strncmp(order, call, strlen(call)) != 0) {
        return;
    }
    const long count = strtol(order + strlen(call), &pattern, 10);
    if (fnmatch(pattern + 1, path, 0) != 0 || ++matches != count) {
        return;
    }
    (void)snprintf(mark, sizeof mark, "%s.frozen", host());
    const int fd = open_really(AT_FDCWD, mark, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd >= 0) {
        (void)dprintf(fd, "%d\n", (int)getpid());
        (void)close(fd);
        has_frozen = true;
        (void)raise(SIGSTOP);
    }
}

static bool is_on_other_host(const char *environment_path)
{
    static const char name[] = "CLUSTER_BOOT_ID=";
    char *const text = calloc(1, ENVIRONMENT_BYTES + 1);
    const int fd = open_really(AT_FDCWD, environment_path, O_RDONLY | O_CLOEXEC, 0);
    const ssize_t bytes = text != NULL && fd >= 0 ? read(fd, text, ENVIRONMENT_BYTES) : 0;
    const char *const found = bytes > 0 ? memmem(text, (size_t)bytes, name, strlen(name)) : NULL;
    const bool is_other = found != NULL && strcmp(found + strlen(name), host()) != 0;

    (void)close(fd);
    free(text);
    return is_other;
}

/* Each host locks a byte of its own. */
static int lock_on_host(int fd, int how)
{
    struct flock range = {.l_type = (how & LOCK_UN) != 0   ? F_UNLCK
                                    : (how & LOCK_EX) != 0 ? F_WRLCK
                                                           : F_RDLCK,
                          .l_len = 1};

    for (const char *at = host(); *at != '\0'; at++) {
        range.l_start = ((range.l_start * 31) + *at) & 0xfffffff;
    }
    return fcntl(fd, (how & LOCK_NB) != 0 ? F_OFD_SETLK : F_OFD_SETLKW, &range);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved

/* The directories that Cairn locks are local, and shared with other tests. */
int flock(int fd, int how)
{
    const char *const kind = setting("CLUSTER_FLOCK", "local");
    struct stat about;

    if (strcmp(kind, "shared") == 0 || fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        return (int)syscall(SYS_flock, fd, how);
    }
    if (strcmp(kind, "absent") == 0) {
        errno = ENOSYS;
        return -1;
    }
    return lock_on_host(fd, how);
}

/* Open MPI needs the real name. */
int gethostname(char *name, size_t bytes)
{
    struct utsname system;

    (void)uname(&system);
    (void)snprintf(name, bytes, "%s",
                   strcmp(program_invocation_short_name, "cairn") == 0 ? basename(host()) : system.nodename);
    return 0;
}

int open(const char *path, int flags, ...)
{
    va_list more;

    va_start(more, flags);
    // NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): va_start is above
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

    va_end(more);
    if (fnmatch("/proc/[0-9]*/environ", path, 0) == 0 && is_on_other_host(path)) {
        errno = ENOENT;
        return -1;
    }
    return open_really(AT_FDCWD, strcmp(path, "/proc/sys/kernel/random/boot_id") == 0 ? host() : path, flags, mode);
}

int openat(int base, const char *path, int flags, ...)
{
    va_list more;

    va_start(more, flags);
    // NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): va_start is above
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;

    va_end(more);
    if ((flags & O_DIRECTORY) != 0) {
        freeze_before("listing", path);
    }
    return open_really(base, path, flags, mode);
}

int mkdir(const char *path, mode_t mode)
{
    freeze_before("mkdir", path);
    return mkdirat(AT_FDCWD, path, mode);
}

int rename(const char *from, const char *to)
{
    freeze_before("rename", to);
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

static void freeze_before_write(int fd)
{
    char link[32];
    char path[PATH_BYTES] = "";

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0) {
        freeze_before("write", path);
    }
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    freeze_before_write(fd);
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}

ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    freeze_before_write(fd);
    return syscall(SYS_pwritev2, fd, parts, count, offset, 0, flags);
}

/* The thread that has frozen the process gets time to do harm, before another one ends it. */
void _exit(int status) // NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the C library's
{
    if (has_frozen) {
        (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
    }
    for (;;) {
        (void)syscall(SYS_exit_group, status);
    }
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
