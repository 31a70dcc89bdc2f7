/* Logs the C library's file functions that the supervisor and the companions call on a directory,
 * for tests/snapshot_calls. strace would slow a job of a hundred ranks down until it does not start.
 *
 * COUNTS_DIR is the real path of the directory. COUNTS_LOG gets a line "FUNCTION PATH RANK" for each
 * call, with the path below the directory, and "-" for a process of no rank. */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static char directory[PATH_MAX];
static char log_path[PATH_MAX];
static char rank[16];
static pid_t process; /* its children may be under the journal's filter, which would record the log */

__attribute__((constructor)) static void begin(void)
{
    const char *name = program_invocation_short_name;
    const char *wanted = getenv("COUNTS_DIR");
    const char *path = getenv("COUNTS_LOG");
    const char *number = getenv(getenv("PMI_RANK") != NULL ? "PMI_RANK" : "PMIX_RANK");

    if (wanted != NULL && path != NULL && (strcmp(name, "cairn") == 0 || strcmp(name, "cairn-companion") == 0)) {
        process = getpid();
        (void)snprintf(directory, sizeof directory, "%s", wanted);
        (void)snprintf(log_path, sizeof log_path, "%s", path);
        (void)snprintf(rank, sizeof rank, "%s", number != NULL ? number : "-");
    }
}

/* `name` is NULL for a call on the descriptor itself. The log does not stay open, since a process may
 * close descriptors that it does not know. */
static void note(const char *function, int base, const char *name)
{
    const size_t length = strlen(directory);
    const int saved = errno;
    char path[PATH_MAX] = "";
    char line[PATH_MAX + 64];

    if (getpid() != process) {
        return;
    }
    if (name == NULL || name[0] != '/') {
        (void)snprintf(line, sizeof line, "/proc/self/fd/%d", base);
        (void)syscall(SYS_readlinkat, AT_FDCWD, line, path, sizeof path - 1);
    }
    if (name != NULL && name[0] != '\0') {
        (void)snprintf(path + strlen(path), sizeof path - strlen(path), "%s%s", name[0] == '/' ? "" : "/", name);
    }
    if (strncmp(path, directory, length) == 0 && (path[length] == '/' || path[length] == '\0')) {
        const long fd = syscall(SYS_openat, AT_FDCWD, log_path, O_WRONLY | O_APPEND | O_CLOEXEC);

        (void)snprintf(line, sizeof line, "%s .%s %s\n", function, path + length, rank);
        (void)syscall(SYS_write, fd, line, strlen(line));
        (void)syscall(SYS_close, fd);
    }
    errno = saved;
}

/* Each of these functions has at most six arguments, which are integers or pointers. */
typedef long (*any_function)(void *, void *, void *, void *, void *, void *);

#define COUNT(name, base, path)                                                                                        \
    long count_##name(void *a, void *b, void *c, void *d, void *e, void *f) __asm__(#name);                            \
    __attribute__((visibility("default"))) long count_##name(void *a, void *b, void *c, void *d, void *e, void *f)     \
    {                                                                                                                  \
        static any_function real;                                                                                      \
                                                                                                                       \
        if (real == NULL) {                                                                                            \
            *(void **)&real = dlsym(RTLD_NEXT, #name);                                                                 \
        }                                                                                                              \
        note(#name, base, path);                                                                                       \
        return real(a, b, c, d, e, f);                                                                                 \
    }
#define BY_PATH(name)       COUNT(name, AT_FDCWD, a)
#define BY_NEW_PATH(name)   COUNT(name, AT_FDCWD, b)
#define BY_BASE(name)       COUNT(name, (int)(long)a, b)
#define BY_DESCRIPTOR(name) COUNT(name, (int)(long)a, NULL)

// clang-format off
BY_PATH(open) BY_PATH(fopen) BY_PATH(opendir) BY_PATH(stat) BY_PATH(lstat) BY_PATH(statfs) BY_PATH(statvfs)
BY_PATH(access) BY_PATH(readlink) BY_PATH(realpath) BY_PATH(mkdir) BY_PATH(rmdir) BY_PATH(unlink) BY_PATH(chmod)
BY_PATH(truncate) BY_NEW_PATH(rename) BY_NEW_PATH(link) BY_NEW_PATH(symlink)
BY_BASE(openat) BY_BASE(fstatat) BY_BASE(statx) BY_BASE(faccessat) BY_BASE(readlinkat) BY_BASE(mkdirat)
BY_BASE(unlinkat) BY_BASE(renameat) BY_BASE(renameat2) BY_BASE(linkat) BY_BASE(utimensat) BY_BASE(fchmodat)
BY_DESCRIPTOR(close) BY_DESCRIPTOR(read) BY_DESCRIPTOR(pread) BY_DESCRIPTOR(write) BY_DESCRIPTOR(pwrite)
BY_DESCRIPTOR(pwritev) BY_DESCRIPTOR(pwritev2) BY_DESCRIPTOR(fstat) BY_DESCRIPTOR(fstatfs) BY_DESCRIPTOR(fstatvfs)
BY_DESCRIPTOR(fcntl) BY_DESCRIPTOR(flock) BY_DESCRIPTOR(ftruncate) BY_DESCRIPTOR(fallocate) BY_DESCRIPTOR(fchmod)
BY_DESCRIPTOR(futimens) BY_DESCRIPTOR(posix_fadvise) BY_DESCRIPTOR(posix_fallocate) BY_DESCRIPTOR(fdopendir)
BY_DESCRIPTOR(fsync) BY_DESCRIPTOR(fdatasync) BY_DESCRIPTOR(syncfs) BY_DESCRIPTOR(sync_file_range)
BY_DESCRIPTOR(copy_file_range)
COUNT(fclose, fileno(a), NULL) COUNT(closedir, dirfd(a), NULL) COUNT(readdir, dirfd(a), NULL)
    // clang-format on
