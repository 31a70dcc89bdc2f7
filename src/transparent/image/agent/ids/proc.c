/* The contents of /proc after a restore. No namespace brings back a process's start time, and
 * without one the ids in its files and directories are new too. */
#include "transparent/image/agent/parts.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>

#define DIGITS     "0123456789"
#define TEXT_BYTES ((size_t)64 << 10)

/* Fields of /proc/PID/stat, as numbered in proc(5). */
enum { FIELD_ID = 1, FIELD_PARENT = 4, FIELD_GROUP, FIELD_SESSION, FIELD_FOREGROUND = 8, FIELD_STARTED = 22 };

static char *put_number(char *to, uint64_t number)
{
    char digits[20];
    size_t count = 0;

    do {
        digits[count++] = (char)('0' + (number % 10));
        number /= 10;
    } while (number > 0);
    while (count > 0) {
        *to++ = digits[--count];
    }
    return to;
}

static uint64_t stable_of(uint64_t real)
{
    return (uint64_t)cairn_ids_stable((int32_t)real);
}

static char *correct_stat(const char *from, char *to)
{
    const int32_t id = (int32_t)stable_of(cairn_agent_number(from, 10));
    const char *name_end = strrchr(from, ')');

    to = put_number(to, (uint64_t)id);
    from += strspn(from, DIGITS);
    for (int field = FIELD_ID + 1; *from != '\0' && name_end != NULL;) {
        const bool begins_field = from > name_end && *from == ' ';

        *to++ = *from++;
        field += begins_field;
        const uint64_t value = cairn_agent_number(from, 10);
        if (!begins_field || *from == '-') {
            continue;
        }
        if (field == FIELD_PARENT || field == FIELD_GROUP || field == FIELD_FOREGROUND) {
            to = put_number(to, stable_of(value));
        } else if (field == FIELD_SESSION) {
            to = put_number(to, (uint64_t)cairn_ids_session((int32_t)value));
        } else if (field == FIELD_STARTED) {
            to = put_number(to, cairn_tree_control_birth(cairn_self.control, id, value));
        } else {
            continue;
        }
        from += strspn(from, DIGITS);
    }
    return to;
}

static bool has_ids(const char *line)
{
    static const char *const labels[] = {"Tgid:", "Pid:", "PPid:", "NStgid:", "NSpid:", "NSpgid:", "NSsid:"};
    bool has = strspn(line, DIGITS) > 0; /* the one line of "children" */

    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++) {
        has |= strncmp(line, labels[i], strlen(labels[i])) == 0;
    }
    return has;
}

static char *correct_lines(const char *from, char *to)
{
    for (bool is_of_ids = has_ids(from); *from != '\0';) {
        const size_t digits = is_of_ids ? strspn(from, DIGITS) : 0;

        if (digits > 0) {
            to = put_number(to, stable_of(cairn_agent_number(from, 10)));
            from += digits;
        } else if ((*to++ = *from++) == '\n') {
            is_of_ids = has_ids(from);
        }
    }
    return to;
}

/* A number of one digit may get ten. */
static void replace(int fd, char *(*correct)(const char *, char *))
{
    const size_t capacity = 8 * TEXT_BYTES;
    const long memory =
        CAIRN_SYSTEM_CALL(SYS_mmap, 0, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);

    if (memory < 0) {
        return;
    }
    char *const original = (char *)memory;
    char *const corrected = original + TEXT_BYTES;
    const long got = CAIRN_SYSTEM_CALL(SYS_pread64, fd, original, TEXT_BYTES - 1, 0);
    const long bytes = got > 0 ? correct(original, corrected) - corrected : 0;
    const long copy = got > 0 && strcmp(original, corrected) != 0
                          ? CAIRN_SYSTEM_CALL(SYS_memfd_create, "cairn-proc", MFD_CLOEXEC)
                          : -1;
    if (copy >= 0) {
        if (CAIRN_SYSTEM_CALL(SYS_pwrite64, copy, corrected, bytes, 0) == bytes) {
            const bool closes = (CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETFD) & FD_CLOEXEC) != 0;

            (void)CAIRN_SYSTEM_CALL(SYS_dup3, copy, fd, closes ? O_CLOEXEC : 0);
        }
        (void)CAIRN_SYSTEM_CALL(SYS_close, copy);
    }
    (void)CAIRN_SYSTEM_CALL(SYS_munmap, memory, capacity);
}

/* A copy does not change when it is read again. So with real ids, /proc/self/stat stays the
 * kernel's: programs keep it open to sample their own usage. */
void cairn_proc_correct(int fd, const char *path)
{
    const cairn_tree_control *control = cairn_self.control;

    if (control == NULL || (control->id_count == 0 && control->births.count == 0) ||
        strncmp(path, "/proc/", strlen("/proc/")) != 0) {
        return;
    }
    const char *name = strrchr(path, '/') + 1;
    const char *process = path + strlen("/proc/");
    const bool is_translated = control->id_count != 0;
    const bool is_by_id = strspn(process, DIGITS) > 0;
    if (!is_by_id && !(is_translated && strstr(process, "self/") != NULL)) {
        return;
    }
    cairn_agent_defer();
    if (strcmp(name, "stat") == 0) {
        replace(fd, correct_stat);
    } else if (is_translated && (strcmp(name, "status") == 0 || strcmp(name, "children") == 0)) {
        replace(fd, correct_lines);
    }
    cairn_agent_allow();
}

/* ---------------------------------------------------------------- directories */

static bool lists_ids(DIR *directory)
{
    char path[40] = "/proc/self/fd/";
    char target[32] = "";

    *cairn_agent_digits(path + strlen(path), dirfd(directory)) = '\0';
    (void)CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, path, target, sizeof target - 1);
    return strcmp(target, "/proc") == 0 ||
           (strncmp(target, "/proc/", strlen("/proc/")) == 0 && strcmp(strrchr(target, '/'), "/task") == 0);
}

/* The old id may have more digits than the entry has space for. */
struct dirent64 *cairn_proc_correct_entry(DIR *directory, struct dirent64 *entry)
{
    static _Thread_local struct dirent64 copy;
    const cairn_tree_control *control = cairn_self.control;

    if (entry == NULL || control == NULL || control->id_count == 0 || strlen(entry->d_name) > 7 ||
        entry->d_name[strspn(entry->d_name, DIGITS)] != '\0') {
        return entry;
    }
    const uint64_t real = cairn_agent_number(entry->d_name, 10);
    if (stable_of(real) == real || !lists_ids(directory)) {
        return entry;
    }
    memcpy(&copy, entry, offsetof(struct dirent64, d_name));
    *put_number(copy.d_name, stable_of(real)) = '\0';
    return &copy;
}
