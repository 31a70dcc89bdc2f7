#include "foundation/os/proc.h"

#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Fields of /proc/PID/stat, as numbered in proc(5). */
enum { FIELD_STATE = 3, FIELD_THREADS = 20, FIELD_STARTED = 22 };

cairn_dir cairn_proc_all(void)
{
    return cairn_dir_open("/proc");
}

cairn_dir cairn_proc_threads(int64_t pid)
{
    char path[64];

    (void)snprintf(path, sizeof path, "/proc/%" PRId64 "/task", pid);
    return cairn_dir_open(path);
}

pid_t cairn_proc_next(cairn_dir *dir)
{
    while (cairn_dir_next(dir)) {
        if (dir->name[0] >= '1' && dir->name[0] <= '9') {
            return (pid_t)cairn_leading_u64(dir->name, 0);
        }
    }
    return 0;
}

cairn_status cairn_proc_read_stat(int64_t pid, int64_t thread, cairn_proc_stat *stat)
{
    char path[80];
    char text[1024];

    *stat = (cairn_proc_stat){0};
    (void)snprintf(path, sizeof path, "/proc/%" PRId64 "/task/%" PRId64 "/stat", pid, thread);
    if (cairn_file_read_start(path, text, sizeof text) < 0) {
        return errno == ENOENT || errno == ESRCH ? CAIRN_E_NOT_FOUND : CAIRN_E_IO;
    }
    const char *at = strrchr(text, ')'); /* the name before it may contain spaces and parentheses */
    for (int field = FIELD_STATE; at != NULL && (at = strchr(at, ' ')) != NULL; field++) {
        at++;
        if (field == FIELD_STATE) {
            stat->state = *at;
        } else if (field == FIELD_THREADS) {
            stat->threads = cairn_leading_u64(at, 0);
        } else if (field == FIELD_STARTED) {
            stat->started = cairn_leading_u64(at, 0);
            stat->ended = (stat->state == 'Z' || stat->state == 'X') && stat->threads <= 1;
            return CAIRN_OK;
        }
    }
    return CAIRN_E_IO;
}

bool cairn_proc_has_ended(int64_t pid)
{
    cairn_proc_stat stat;

    return cairn_proc_read_stat(pid, pid, &stat) == CAIRN_E_NOT_FOUND || stat.ended;
}

const char *cairn_proc_path(char path[static CAIRN_PATH_BYTES], int64_t pid, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)cairn_path_vformat(path, NULL, format, arguments);
    va_end(arguments);
    (void)cairn_path_format(path, NULL, "/proc/%" PRId64 "/%s", pid, path);
    return path;
}

char *cairn_proc_read(int64_t pid, const char *file, size_t *bytes)
{
    char path[CAIRN_PATH_BYTES];
    char *content;

    (void)cairn_path_format(path, NULL, "/proc/%" PRId64 "/%s", pid, file);
    (void)cairn_file_read(path, SIZE_MAX, &content, bytes, NULL);
    return content;
}

/* The line has an id for each namespace, the innermost last. A kernel without namespaces lacks
 * it. */
static pid_t read_inner(int64_t id, const char *label, pid_t outer)
{
    char *status = cairn_proc_read(id, "status", NULL);
    const char *at = status != NULL ? strstr(status, label) : NULL;
    uint32_t inner = status != NULL ? (uint32_t)outer : 0;

    for (bool more = cairn_take_text(&at, label); more;) {
        more = cairn_take_text(&at, "\t") && cairn_take_u32(&at, &inner);
    }
    free(status);
    return (pid_t)inner;
}

pid_t cairn_proc_parent(int64_t pid)
{
    char *status = cairn_proc_read(pid, "status", NULL);
    const char *field = status != NULL ? strstr(status, "\nPPid:") : NULL;
    const pid_t parent = field != NULL ? (pid_t)cairn_leading_u64(field + strlen("\nPPid:"), 0) : -1;

    free(status);
    return parent;
}

pid_t cairn_proc_inner_id(int64_t id)
{
    return read_inner(id, "\nNSpid:", (pid_t)id);
}

pid_t cairn_proc_inner_group(int64_t pid)
{
    return read_inner(pid, "\nNSpgid:", getpgid((pid_t)pid));
}

pid_t cairn_proc_inner_session(int64_t pid)
{
    return read_inner(pid, "\nNSsid:", getsid((pid_t)pid));
}

/* Returns the value, to be freed, or NULL. */
static char *read_variable(int64_t pid, const char *name)
{
    const size_t length = strlen(name);
    size_t bytes = 0;
    char *all = cairn_proc_read(pid, "environ", &bytes);

    for (size_t at = 0; all != NULL && at < bytes; at += strlen(all + at) + 1) {
        if (strncmp(all + at, name, length) == 0 && all[at + length] == '=') {
            return memmove(all, all + at + length + 1, strlen(all + at + length));
        }
    }
    free(all);
    return NULL;
}

bool cairn_proc_getenv(int64_t pid, const char *name, char *value, size_t capacity)
{
    char *found = read_variable(pid, name);
    const bool fits = found != NULL && strlen(found) < capacity;

    (void)snprintf(value, capacity, "%s", fits ? found : "");
    free(found);
    return fits;
}

bool cairn_proc_has_env(int64_t pid, const char *name, const char *value)
{
    char *found = read_variable(pid, name);
    const bool has = found != NULL && (value == NULL || strcmp(found, value) == 0);

    free(found);
    return has;
}

static bool lists_signal(int64_t pid, const char *field, int signal)
{
    char *status = cairn_proc_read(pid, "status", NULL);
    const char *line = status == NULL ? NULL : strstr(status, field);
    uint64_t set = 0;
    const bool is_listed = cairn_take_text(&line, field) && cairn_take_spaces(&line) && cairn_take_hex(&line, &set) &&
                           (set >> (signal - 1) & 1) != 0;

    free(status);
    return is_listed;
}

bool cairn_proc_catches(int64_t pid, int signal)
{
    return lists_signal(pid, "\nSigCgt:", signal);
}

bool cairn_proc_ignores(int64_t pid, int signal)
{
    return lists_signal(pid, "\nSigIgn:", signal);
}

bool cairn_proc_has_mapped(int64_t pid, const char *text)
{
    char *maps = cairn_proc_read(pid, "maps", NULL);
    const bool found = maps != NULL && strstr(maps, text) != NULL;

    free(maps);
    return found;
}

bool cairn_proc_program(int64_t pid, char path[static CAIRN_PATH_BYTES])
{
    static const char deleted[] = " (deleted)";
    const ssize_t suffix = sizeof deleted - 1;
    char link[64] = "/proc/self/exe";

    if (pid != 0) {
        (void)snprintf(link, sizeof link, "/proc/%" PRId64 "/exe", pid);
    }
    ssize_t length = readlink(link, path, CAIRN_PATH_BYTES - 1);
    if (length > suffix && memcmp(path + length - suffix, deleted, (size_t)suffix) == 0) {
        length -= suffix;
    }
    path[length > 0 ? length : 0] = '\0';
    return length > 0;
}

bool cairn_proc_fd_path(int fd, char path[static CAIRN_PATH_BYTES])
{
    char link[64];

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t length = readlink(link, path, CAIRN_PATH_BYTES - 1);
    path[length > 0 ? length : 0] = '\0';
    return length > 0;
}
