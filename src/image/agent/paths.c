/* Paths in /proc that a restore would change: those with a process id or a thread id, and the link
 * to the executable, which in a restored process names the loader. */
#include "image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROC "/proc/"

static char executable[PATH_MAX];

void cairn_paths_save(void)
{
    if (executable[0] == '\0') {
        (void)CAIRN_SYSTEM_CALL(SYS_readlink, PROC "thread-self/exe", executable, sizeof executable - 1);
    }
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

const char *cairn_paths_translate(const char *path, char buffer[static CAIRN_PROC_PATH_BYTES])
{
    const char *volatile maybe_null = path; /* the callers' prototypes make the compiler drop a plain test */
    const cairn_control *control = cairn_self.control;

    if (control == NULL || control->id_count == 0 || maybe_null == NULL || strncmp(path, PROC, strlen(PROC)) != 0 ||
        strlen(path) > CAIRN_PROC_PATH_BYTES - 32) {
        return path;
    }
    const int32_t own = cairn_agent_pid();
    const char *rest = path + strlen(PROC);
    const bool is_self = strncmp(rest, "self/", 5) == 0;
    const int32_t pid = is_self ? own : take_id(&rest);
    rest += is_self ? 4 : 0;
    if (pid == own && strcmp(rest, "/exe") == 0 && cairn_self.restores > 0) {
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

static mode_t mode_of(int flags, va_list rest)
{
    return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
}

static int open_at(int directory, const char *path, int flags, mode_t mode)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return CAIRN_NEXT(openat)(directory, cairn_paths_translate(path, buffer), flags, mode);
}

#define WRAP_OPEN(name, directory, ...)                                                                                \
    CAIRN_WRAPPER int name(__VA_ARGS__, int flags, ...)                                                                \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        va_start(rest, flags);                                                                                         \
        const mode_t mode = mode_of(flags, rest);                                                                      \
        va_end(rest);                                                                                                  \
        return open_at(directory, path, flags, mode);                                                                  \
    }

WRAP_OPEN(open, AT_FDCWD, const char *path)
WRAP_OPEN(open64, AT_FDCWD, const char *path)
WRAP_OPEN(openat, directory, int directory, const char *path)
WRAP_OPEN(openat64, directory, int directory, const char *path)

CAIRN_WRAPPER FILE *fopen(const char *path, const char *mode)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return CAIRN_NEXT(fopen)(cairn_paths_translate(path, buffer), mode);
}

CAIRN_WRAPPER FILE *fopen64(const char *path, const char *mode)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return CAIRN_NEXT(fopen64)(cairn_paths_translate(path, buffer), mode);
}

CAIRN_WRAPPER DIR *opendir(const char *path)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return CAIRN_NEXT(opendir)(cairn_paths_translate(path, buffer));
}

CAIRN_WRAPPER ssize_t readlink(const char *path, char *target, size_t capacity)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    path = cairn_paths_translate(path, buffer);
    if (path != executable) {
        return cairn_agent_result(CAIRN_SYSTEM_CALL(SYS_readlink, path, target, capacity));
    }
    const size_t bytes = strnlen(executable, capacity);
    memcpy(target, executable, bytes);
    return (ssize_t)bytes;
}

CAIRN_WRAPPER char *realpath(const char *path, char *resolved)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return CAIRN_NEXT_VERSION(realpath, "GLIBC_2.3")(cairn_paths_translate(path, buffer), resolved);
}

/* Scripts test with these whether a process still exists. Which of the names a program calls
 * depends on the glibc with which it was built, and each glibc declares only its own. */
CAIRN_WRAPPER int cairn_stat(const char *path, void *status) __asm__("stat");
CAIRN_WRAPPER int cairn_stat64(const char *path, void *status) __asm__("stat64");
CAIRN_WRAPPER int cairn_xstat(int version, const char *path, void *status) __asm__("__xstat");
CAIRN_WRAPPER int cairn_xstat64(int version, const char *path, void *status) __asm__("__xstat64");

static int status_of(const char *path, void *status)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    return (int)cairn_agent_result(
        CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, cairn_paths_translate(path, buffer), status));
}

int cairn_stat(const char *path, void *status)
{
    return status_of(path, status);
}

int cairn_stat64(const char *path, void *status)
{
    return status_of(path, status);
}

/* On x86-64 all versions have the same structure. */
int cairn_xstat(int version, const char *path, void *status)
{
    (void)version;
    return status_of(path, status);
}

int cairn_xstat64(int version, const char *path, void *status)
{
    (void)version;
    return status_of(path, status);
}
