/* Paths in /proc that a restore would change: those with a process id or a thread id, and the link
 * to the executable, which names the loader. A tree in a PID namespace needs neither as a rule. */
#include "transparent/image/agent/calendar.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/pause.h"
#include "transparent/image/agent/reads/reads.h"

#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define PROC "/proc/"

static char *const executable = cairn_shown_process.executable;
static bool is_link_lost;

void cairn_paths_save(void)
{
    if (executable[0] == '\0') {
        (void)CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, PROC "thread-self/exe", executable, PATH_MAX - 1);
    }
    cairn_shown_process.restores = cairn_self.restores;
}

void cairn_paths_restore(void)
{
    static char link[PATH_MAX]; /* all threads write the same */
    const long bytes = CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, PROC "thread-self/exe", link, sizeof link);

    is_link_lost = bytes != (long)strlen(executable) || memcmp(link, executable, (size_t)bytes) != 0;
}

const char *cairn_paths_lost_executable(void)
{
    return is_link_lost ? executable : NULL;
}

/* If `text` begins with a whole component that is an id, returns the kernel's and moves behind
 * it. */
static int32_t take_id(const char **text)
{
    const size_t digits = strspn(*text, "0123456789");
    const uint64_t id = cairn_agent_number(*text, 10);

    if (digits == 0 || digits > 10 || id > INT32_MAX || ((*text)[digits] != '/' && (*text)[digits] != '\0')) {
        return 0;
    }
    *text += digits;
    return cairn_ids_real((int32_t)id);
}

static const char *translate(const char *path, bool follows, char buffer[static CAIRN_PROC_PATH_BYTES])
{
    const cairn_tree_control *control = cairn_self.control;

    if (control == NULL || (control->id_count == 0 && !is_link_lost) || !cairn_is_readable(path, 1) ||
        strncmp(path, PROC, strlen(PROC)) != 0 || strlen(path) > CAIRN_PROC_PATH_BYTES - 32) {
        return path;
    }
    const int32_t own = cairn_agent_pid();
    const char *rest = path + strlen(PROC);
    const bool is_self = strncmp(rest, "self/", 5) == 0 || strncmp(rest, "thread-self/", 12) == 0;
    const int32_t pid = is_self ? own : take_id(&rest);
    rest += is_self ? strcspn(rest, "/") : 0;
    if (follows && is_link_lost && pid == own && strcmp(rest, "/exe") == 0) {
        return executable;
    }
    const char *behind = strncmp(rest, "/task/", 6) == 0 ? rest + 6 : "";
    const int32_t thread = take_id(&behind);
    if (pid == 0 || (is_self && thread == 0)) {
        return path;
    }
    (void)cairn_agent_proc_path(buffer, pid, thread == 0 ? rest : "/task/");
    if (thread != 0) {
        (void)stpcpy(cairn_agent_digits(buffer + strlen(buffer), thread), behind);
    }
    return buffer;
}

const char *cairn_paths_translate(const char *path, char buffer[static CAIRN_PROC_PATH_BYTES])
{
    return translate(path, true, buffer);
}

/* ---------------------------------------------------------------- opening */

static int note_opened(int fd, int directory, const char *path, int flags, bool has_passed)
{
    if (fd >= 0 && (flags & (O_ACCMODE | O_PATH)) == O_RDONLY) {
        cairn_proc_correct(fd, path);
    }
    if (fd >= 0 && (flags & (O_WRONLY | O_TRUNC | O_EXCL | O_PATH | O_DIRECTORY)) == 0) {
        cairn_reads_opened(directory, path, has_passed);
        cairn_ends_opened(fd);
    }
    return fd;
}

static int open_at(int directory, const char *path, int flags, mode_t mode)
{
    char buffer[CAIRN_PROC_PATH_BYTES];
    bool has_passed = false;
    const int fd =
        cairn_opens_at(directory, translate(path, (flags & O_NOFOLLOW) == 0, buffer), flags, mode, &has_passed);

    return note_opened(fd, directory, path, flags, has_passed);
}

static bool needs_mode(int flags)
{
    return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
}

/* The wrappers have names of their own in C, because each glibc declares only some of the
 * functions, and promises the compiler that a path is not NULL. */
#define WRAPPER(type, name, ...)                                                                                       \
    CAIRN_WRAPPER type cairn_wrap_##name(__VA_ARGS__) __asm__(#name);                                                  \
    type cairn_wrap_##name(__VA_ARGS__)

#define WRAP_OPEN(name, directory, ...)                                                                                \
    WRAPPER(int, name, __VA_ARGS__, int flags, ...)                                                                    \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        va_start(rest, flags);                                                                                         \
        const mode_t mode = needs_mode(flags) ? va_arg(rest, mode_t) : 0;                                              \
        va_end(rest);                                                                                                  \
        return open_at(directory, path, flags, mode);                                                                  \
    }                                                                                                                  \
    WRAPPER(int, __##name##_2, __VA_ARGS__, int flags)                                                                 \
    {                                                                                                                  \
        if (needs_mode(flags)) {                                                                                       \
            __chk_fail();                                                                                              \
        }                                                                                                              \
        return open_at(directory, path, flags, 0);                                                                     \
    }

_Noreturn void __chk_fail(void); // NOLINT(readability-identifier-naming): glibc's

WRAP_OPEN(open, AT_FDCWD, const char *path)
WRAP_OPEN(open64, AT_FDCWD, const char *path)
WRAP_OPEN(openat, directory, int directory, const char *path)
WRAP_OPEN(openat64, directory, int directory, const char *path)

/* A library may have defined a function of this name itself, for an older glibc. */
WRAPPER(int, openat2, int directory, const char *path, const struct open_how *how, size_t bytes)
{
    uint64_t fields[3] = {0}; /* the flags, the mode, and the restrictions on the path */
    char buffer[CAIRN_PROC_PATH_BYTES];

    if (cairn_is_readable(how, sizeof fields)) {
        memcpy(fields, how, sizeof fields);
    }
    if (cairn_is_readable(path, 1)) {
        cairn_pause_before_open(path);
    }
    const char *now = translate(path, (fields[0] & O_NOFOLLOW) == 0 && fields[2] == 0, buffer);
    const int fd =
        CAIRN_NEXT_OR((int)syscall(CAIRN_SYS_OPENAT2, directory, now, how, bytes), openat2, directory, now, how, bytes);
    return note_opened(fd, directory, path, (int)fields[0], false);
}

static FILE *note_stream(FILE *stream, const char *path, const char *mode, bool has_passed)
{
    if (stream != NULL && path != NULL && (mode[0] == 'r' || (mode[0] == 'a' && strchr(mode, '+') != NULL))) {
        cairn_reads_opened(AT_FDCWD, path, has_passed);
        cairn_ends_opened(fileno(stream));
    }
    return stream;
}

#define WRAP_FOPEN(name, reopen)                                                                                       \
    WRAPPER(FILE *, name, const char *path, const char *mode)                                                          \
    {                                                                                                                  \
        char buffer[CAIRN_PROC_PATH_BYTES];                                                                            \
        bool has_passed = false;                                                                                       \
        FILE *stream = cairn_opens_stream(CAIRN_NEXT(name), translate(path, true, buffer), mode, &has_passed);         \
        if (stream != NULL && mode[0] == 'r') {                                                                        \
            cairn_proc_correct(fileno(stream), path);                                                                  \
        }                                                                                                              \
        return note_stream(stream, path, mode, has_passed);                                                            \
    }                                                                                                                  \
    WRAPPER(FILE *, reopen, const char *path, const char *mode, FILE *stream)                                          \
    {                                                                                                                  \
        char buffer[CAIRN_PROC_PATH_BYTES];                                                                            \
        return note_stream(CAIRN_NEXT(reopen)(translate(path, true, buffer), mode, stream), path, mode, false);        \
    }

WRAP_FOPEN(fopen, freopen)
WRAP_FOPEN(fopen64, freopen64)

/* ---------------------------------------------------------------- links */

/* "/proc/self" is a link to an id. */
static ssize_t read_link(int directory, const char *given, char *target, size_t capacity)
{
    char buffer[CAIRN_PROC_PATH_BYTES];
    const char *path = translate(given, true, buffer);
    const long bytes = CAIRN_SYSTEM_CALL(SYS_readlinkat, directory, path == executable ? PROC "thread-self/exe" : path,
                                         target, capacity);

    if (bytes > 0) {
        cairn_reads_followed(directory, given);
    }
    if (bytes > 0 && cairn_self.control != NULL && cairn_self.control->id_count != 0 &&
        strcmp(path, PROC "self") == 0) {
        *cairn_agent_digits(buffer, getpid()) = '\0';
        path = buffer;
    } else if (bytes < 0 || path != executable) {
        return cairn_agent_result(bytes);
    }
    const size_t length = strnlen(path, capacity);
    memcpy(target, path, length);
    return (ssize_t)length;
}

WRAPPER(ssize_t, readlink, const char *path, char *target, size_t capacity)
{
    return read_link(AT_FDCWD, path, target, capacity);
}

WRAPPER(ssize_t, readlinkat, int directory, const char *path, char *target, size_t capacity)
{
    return read_link(directory, path, target, capacity);
}

WRAPPER(ssize_t, __readlinkat_chk, int directory, const char *path, char *target, size_t capacity, size_t bytes)
{
    if (capacity > bytes) {
        __chk_fail();
    }
    return read_link(directory, path, target, capacity);
}

WRAPPER(ssize_t, __readlink_chk, const char *path, char *target, size_t capacity, size_t bytes)
{
    return cairn_wrap___readlinkat_chk(AT_FDCWD, path, target, capacity, bytes);
}

/* ---------------------------------------------------------------- attributes */

static const char by_descriptor[] = "";

static int try_status(int directory, const char *path, struct stat *status, int flags)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    path = translate(path, (flags & AT_SYMLINK_NOFOLLOW) == 0, buffer);
    const long result = path == by_descriptor ? CAIRN_SYSTEM_CALL(SYS_fstat, directory, status)
                                              : CAIRN_SYSTEM_CALL(SYS_newfstatat, directory, path, status, flags);
    if (result == 0) {
        cairn_owners_correct(directory, path, flags, &status->st_uid, &status->st_gid);
        status->st_nlink = (nlink_t)cairn_links_correct(directory, path, status);
    }
    if (result == 0 && S_ISREG(status->st_mode) && path == by_descriptor) {
        status->st_size = cairn_tail_correct_size(directory, status->st_ino, status->st_size);
    }
    if (result == 0) {
        status->st_dev = cairn_inodes_show_device(status->st_dev);
        status->st_ino = cairn_inodes_show(status->st_dev, status->st_ino);
    }
    return (int)cairn_agent_result(result);
}

/* A restore in the middle of the call has outdated the kernel's numbers. */
static int status_of(int directory, const char *path, struct stat *status, int flags)
{
    for (;;) {
        const uint32_t restores = cairn_self.restores;
        const int result = try_status(directory, path, status, flags);

        if (restores != cairn_self.restores) {
            continue;
        }
        if (result == 0) {
            cairn_ctimes_show(path == by_descriptor ? directory : -1, status, restores);
            cairn_calendar_show(status);
        }
        return result;
    }
}

static int try_extended_status(__typeof__(&statx) call, int directory, const char *path, int flags, unsigned mask,
                               struct statx *status)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    path = translate(path, (flags & AT_SYMLINK_NOFOLLOW) == 0, buffer);
    mask |= (mask & STATX_NLINK) != 0 ? STATX_TYPE | STATX_INO | STATX_CTIME : 0;
    const int result = call(directory, path, flags, mask, status);
    if (result == 0) {
        cairn_owners_correct(directory, path, flags, &status->stx_uid, &status->stx_gid);
        status->stx_nlink = (uint32_t)cairn_links_correct(
            directory, path,
            &(struct stat){.st_mode = status->stx_mode,
                           .st_nlink = status->stx_nlink,
                           .st_dev = makedev(status->stx_dev_major, status->stx_dev_minor),
                           .st_ino = status->stx_ino,
                           .st_ctim.tv_sec = status->stx_ctime.tv_sec});
    }
    if (result == 0) {
        const uint64_t device = cairn_inodes_show_device(makedev(status->stx_dev_major, status->stx_dev_minor));

        status->stx_dev_major = major(device);
        status->stx_dev_minor = minor(device);
        status->stx_ino = cairn_inodes_show(device, status->stx_ino);
        cairn_calendar_show_extended(status);
    }
    return result;
}

static int extended_status_of(__typeof__(&statx) call, int directory, const char *path, int flags, unsigned mask,
                              struct statx *status)
{
    for (;;) {
        const uint32_t restores = cairn_self.restores;
        const int result = try_extended_status(call, directory, path, flags, mask, status);

        if (restores == cairn_self.restores) {
            return result;
        }
    }
}

WRAPPER(int, statx, int directory, const char *path, int flags, unsigned mask, struct statx *status)
{
    return extended_status_of(CAIRN_NEXT(statx), directory, path, flags, mask, status);
}

static int call_statx(int directory, const char *path, int flags, unsigned mask, struct statx *status)
{
    return (int)cairn_agent_result(CAIRN_SYSTEM_CALL(SYS_statx, directory, path, flags, mask, status));
}

int cairn_paths_statx(const long arguments[6])
{
    return extended_status_of(call_statx, (int)arguments[0], (const char *)arguments[1], (int)arguments[2],
                              (unsigned)arguments[3], (struct statx *)arguments[4]);
}

/* Which of the names a program calls depends on the glibc with which it was built. On 64-bit
 * processors all versions have the same structure. */
#define WRAP_STAT(name, old_name, directory, path, flags, ...)                                                         \
    WRAPPER(int, name, __VA_ARGS__)                                                                                    \
    {                                                                                                                  \
        return status_of(directory, path, status, flags);                                                              \
    }                                                                                                                  \
    WRAPPER(int, old_name, int version, __VA_ARGS__)                                                                   \
    {                                                                                                                  \
        (void)version;                                                                                                 \
        return status_of(directory, path, status, flags);                                                              \
    }

WRAP_STAT(stat, __xstat, AT_FDCWD, path, 0, const char *path, void *status)
WRAP_STAT(stat64, __xstat64, AT_FDCWD, path, 0, const char *path, void *status)
WRAP_STAT(lstat, __lxstat, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, const char *path, void *status)
WRAP_STAT(lstat64, __lxstat64, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, const char *path, void *status)
WRAP_STAT(fstat, __fxstat, fd, by_descriptor, 0, int fd, void *status)
WRAP_STAT(fstat64, __fxstat64, fd, by_descriptor, 0, int fd, void *status)
WRAP_STAT(fstatat, __fxstatat, directory, path, flags, int directory, const char *path, void *status, int flags)
WRAP_STAT(fstatat64, __fxstatat64, directory, path, flags, int directory, const char *path, void *status, int flags)

/* ---------------------------------------------------------------- all others */

/* All of these have at most five arguments, which are integers or pointers, as their results
 * are. */
typedef long any_function(long a, long b, long c, long d, long e);

#define WRAP_VERSION(name, version, path, follows)                                                                     \
    WRAPPER(long, name, long a, long b, long c, long d, long e)                                                        \
    {                                                                                                                  \
        static cairn_hidden_function next                                                                              \
            __attribute__((section("cairn_hidden"), aligned(8))) = {#name, version, NULL};                             \
        char buffer[CAIRN_PROC_PATH_BYTES];                                                                            \
        (path) = (long)translate((const char *)(path), follows, buffer);                                               \
        return ((any_function *)(next.address != NULL ? next.address : cairn_agent_look_up(&next)))(a, b, c, d, e);    \
    }
#define WRAP(name, path, follows) WRAP_VERSION(name, NULL, path, follows)

/* The C library's own readlink passes no wrapper. */
static bool follow(long path)
{
    if (cairn_is_readable((const char *)path, 1)) {
        cairn_reads_followed(AT_FDCWD, (const char *)path);
    }
    return true;
}

WRAP_VERSION(realpath, CAIRN_ARCH_GLIBC("2.3"), a, follow(a))
WRAP(__realpath_chk, a, follow(a))
WRAP(canonicalize_file_name, a, follow(a))
WRAP(access, a, true)
WRAP(eaccess, a, true)
WRAP(euidaccess, a, true)
WRAP(faccessat, b, (d & AT_SYMLINK_NOFOLLOW) == 0)
WRAP(statfs, a, true)
WRAP(statfs64, a, true)
WRAP(statvfs, a, true)
WRAP(statvfs64, a, true)
WRAP(getxattr, a, true)
WRAP(lgetxattr, a, false)
WRAP(listxattr, a, true)
WRAP(llistxattr, a, false)
WRAP(linkat, b, (e & AT_SYMLINK_FOLLOW) != 0)
WRAP(opendir, a, true)
