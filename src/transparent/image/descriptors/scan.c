#include "transparent/image/descriptors/scan.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/descriptors/sockets/sockets.h"

#include <errno.h>
#include <linux/kcmp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME_BYTES 80
#define WHAT_BYTES 320

static const char *name_of(const fd_entry *entry, char name[static NAME_BYTES])
{
    char path[CAIRN_PATH_BYTES];
    char program[32];

    if (entry->process == FD_IN_TRANSIT) {
        return "a descriptor that the program has sent through a socket";
    }
    (void)cairn_file_read_line(cairn_proc_path(path, entry->pid, "comm"), program, sizeof program);
    (void)snprintf(name, NAME_BYTES, "descriptor %d of %s (process %d)", entry->number, program, (int)entry->pid);
    return name;
}

cairn_status cairn_fd_reject(cairn_status status, const fd_entry *entry, cairn_error *error, const char *format, ...)
{
    char name[NAME_BYTES];
    char what[2 * CAIRN_PATH_BYTES];
    const char *const cure = strstr(format, "; ") != NULL ? strstr(format, "; ") : "";
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    const size_t length = strlen(what) - strlen(cure);

    return cairn_fail(error, status, "%s is %.*s%s%s", name_of(entry, name),
                      (int)(length < WHAT_BYTES ? length : WHAT_BYTES), what,
                      status == CAIRN_E_AGAIN ? "" : ", which cannot be saved", cure);
}

cairn_status cairn_fd_advise(cairn_error *error, cairn_status status, const char *cure)
{
    const size_t length = error != NULL ? strlen(error->text) : 0;

    if (error != NULL) {
        (void)snprintf(error->text + length, sizeof error->text - length, "; %s", cure);
    }
    return status;
}

cairn_status cairn_fd_check_no_owner(const fd_entry *entry, int fd, cairn_error *error)
{
    struct f_owner_ex owner = {0};

    return fcntl(fd, F_GETOWN_EX, &owner) != 0 || owner.pid == 0
               ? CAIRN_OK
               : cairn_fd_refuse(entry, error, "%s with an owner for signals (F_SETOWN); use poll instead",
                                 entry->link);
}

uint32_t cairn_fd_find_process(const fd_scan *scan, int64_t pid, bool with_zombies)
{
    for (uint32_t i = 0; i < scan->tree->count + (with_zombies ? scan->tree->zombie_count : 0); i++) {
        if (scan->tree->processes[i].pid == pid) {
            return i;
        }
    }
    return FD_NONE;
}

cairn_status cairn_fd_fail(const fd_entry *entry, const char *action, cairn_error *error)
{
    const int why = errno;
    char name[NAME_BYTES];

    return cairn_fail(error, why == ENOMEM ? CAIRN_E_NOMEM : CAIRN_E_STATE, "%s, %.300s: cannot %s: %s",
                      name_of(entry, name), entry->link != NULL ? entry->link : "a file", action, strerror(why));
}

const char *cairn_fd_field(const fd_entry *entry, const char *key)
{
    for (const char *line = entry->info; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (cairn_take_text(&line, key) && cairn_take_text(&line, ":") && cairn_take_spaces(&line)) {
            return line;
        }
    }
    return NULL;
}

bool cairn_fd_take_octal(const char **at, uint32_t *value)
{
    const size_t digits = *at == NULL ? 0 : strspn(*at, "01234567");

    *value = 0;
    for (size_t i = 0; i < digits; i++) {
        *value = (*value * 8) + (uint32_t)(*(*at)++ - '0');
    }
    return digits > 0;
}

int cairn_fd_borrow(const fd_scan *scan, const fd_entry *entry)
{
    cairn_pid_handle handle;
    int fd = -1;

    if (entry->process == FD_NONE || entry->process == FD_IN_TRANSIT) {
        return fcntl(entry->number, F_DUPFD_CLOEXEC, 0);
    }
    if (cairn_pid_open(&handle, entry->pid)) {
        errno = ENOSYS;
        fd = cairn_pid_get_fd(&handle, (int)entry->number);
        cairn_pid_close(&handle);
    }
    if (fd < 0 && scan->tree->borrow != NULL) {
        fd = scan->tree->borrow(scan->tree->context, entry->process, entry->number);
    }
    return fd;
}

int cairn_fd_open_entry(const fd_entry *entry, int flags)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_fd_open_own(cairn_proc_path(path, entry->pid, "fd/%d", entry->number), flags, entry->mode);
}

int cairn_fd_call_in_child(int (*function)(void *), void *context, int shared)
{
    _Alignas(16) char stack[32768];
    sigset_t all;
    sigset_t before;
    int status = 0;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t child = clone(function, stack + sizeof stack, CLONE_VM | CLONE_VFORK | shared, context);
    const bool has_run = child > 0 && waitpid(child, &status, __WALL) == child;

    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return has_run && WIFEXITED(status) ? WEXITSTATUS(status) : ECHILD;
}

/* Reads the entry's information. Returns false with errno set. */
static bool read_information(fd_entry *entry)
{
    char path[CAIRN_PATH_BYTES];
    int64_t position = 0;

    if (cairn_file_read(cairn_proc_path(path, entry->pid, "fdinfo/%d", entry->number), SIZE_MAX, &entry->info, NULL,
                        NULL) != CAIRN_OK) {
        return false;
    }
    const char *at = cairn_fd_field(entry, "pos");
    const char *flags = cairn_fd_field(entry, "flags");
    const bool understood = cairn_take_i64(&at, &position) && cairn_fd_take_octal(&flags, &entry->flags);

    entry->position = (uint64_t)position;
    errno = EPROTO;
    return understood;
}

/* Gives the file of a process in a container the path by which this process can open it. */
static bool leave_container(const fd_scan *scan, fd_entry *entry)
{
    char buffer[CAIRN_PATH_BYTES];
    const pid_t holder = entry->process < scan->tree->count ? scan->tree->processes[entry->process].holder : 0;

    if (cairn_container_path(holder, entry->link, entry->inode, buffer) == buffer) {
        free(entry->link);
        entry->link = strdup(buffer);
    }
    return entry->link != NULL;
}

static cairn_status add_entry(fd_scan *scan, fd_entry identity, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    struct statx about;
    fd_entry *entry = CAIRN_APPEND(scan->entries, scan->count, scan->capacity);

    if (entry == NULL) {
        return cairn_fd_no_memory(error);
    }
    *entry = identity;
    const ssize_t length = readlink(cairn_proc_path(path, entry->pid, "fd/%d", entry->number), link, sizeof link);
    if (length < 0 || (entry->link = strndup(link, (size_t)length)) == NULL || !read_information(entry)) {
        return cairn_fd_fail(entry, "read its entries in /proc", error);
    }
    /* Without the times, for which a client of NFS would first write all its dirty pages. */
    if (statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_MODE | STATX_NLINK | STATX_INO | STATX_SIZE, &about) != 0) {
        return cairn_fd_fail(entry, "read its attributes", error);
    }
    entry->mode = about.stx_mode;
    entry->links = about.stx_nlink;
    entry->inode = about.stx_ino;
    entry->size = about.stx_size;
    entry->device = makedev(about.stx_dev_major, about.stx_dev_minor);
    entry->special = makedev(about.stx_rdev_major, about.stx_rdev_minor);
    return leave_container(scan, entry) ? CAIRN_OK : cairn_fd_no_memory(error);
}

cairn_status cairn_fd_add_transit(fd_scan *scan, int fd, uint64_t carrier, uint32_t place, cairn_error *error)
{
    if (!CAIRN_RESERVE(scan->entries, scan->capacity, scan->count + 1)) {
        return cairn_fd_no_memory(error);
    }
    const int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    return add_entry(
        scan, (fd_entry){.process = FD_IN_TRANSIT, .place = place, .id = carrier, .pid = getpid(), .number = own},
        error);
}

static bool is_hidden(const cairn_descriptors_process *process, int number)
{
    for (size_t i = 0; i < process->hidden_count; i++) {
        if (process->hidden[i] == number) {
            return true;
        }
    }
    return false;
}

static cairn_status add_process(fd_scan *scan, uint32_t index, cairn_error *error)
{
    const cairn_descriptors_process *process = &scan->tree->processes[index];
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    cairn_dir dir = cairn_dir_open(cairn_proc_path(path, process->pid, "fd"));

    while (status == CAIRN_OK && cairn_dir_next(&dir)) {
        const int number = (int)cairn_leading_u64(dir.name, 0);

        if (!is_hidden(process, number)) {
            status = add_entry(scan, (fd_entry){.process = index, .pid = process->pid, .number = number}, error);
        }
    }
    cairn_dir_close(&dir);
    if (status == CAIRN_OK && dir.error != 0) {
        return cairn_fail(error, dir.error == ENOENT ? CAIRN_E_PEER : CAIRN_E_STATE,
                          "cannot list the open files of process %d: %s", (int)process->pid, strerror(dir.error));
    }
    return status;
}

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static int by_inode(const void *left, const void *right)
{
    const fd_entry *a = left;
    const fd_entry *b = right;

    return a->device != b->device ? ORDER(a->device, b->device) : ORDER(a->inode, b->inode);
}

/* 0: the same description. 1 or 2: an order. -1: the kernel does not tell. */
static long compare(const fd_entry *a, const fd_entry *b)
{
    return syscall(SYS_kcmp, a->pid, b->pid, KCMP_FILE, a->number, b->number);
}

static int by_description(const void *left, const void *right, void *failed)
{
    const long order = compare(left, right);

    *(bool *)failed = *(bool *)failed || order < 0 || order > 2;
    return order == 1 ? -1 : order == 2;
}

static bool group_by_kcmp(fd_entry *entries, size_t begin, size_t end)
{
    bool failed = false;

    qsort_r(entries + begin, end - begin, sizeof *entries, by_description, &failed);
    for (size_t i = begin; i < end && !failed; i++) {
        const bool same = i > begin && by_description(&entries[i - 1], &entries[i], &failed) == 0;

        entries[i].first = same ? entries[i - 1].first : i;
    }
    return !failed;
}

/* Entries of an inode that differ in this order have different descriptions. */
static int by_appearance(const void *left, const void *right)
{
    const fd_entry *a = left;
    const fd_entry *b = right;
    const int order = ORDER(a->flags | O_CLOEXEC, b->flags | O_CLOEXEC);

    return order != 0 ? order : strcmp(a->link, b->link);
}

static int by_first(const void *left, const void *right)
{
    return ORDER(((const fd_entry *)left)->first, ((const fd_entry *)right)->first);
}

/* A description is marked by inverting its O_NONBLOCK, which shows in all of its descriptors. */
static bool set_mark(const fd_scan *scan, const fd_entry *entry, bool is_marked)
{
    int fd = cairn_fd_borrow(scan, entry); /* one at a time, since all may exceed `ulimit -n` */
    const bool ok = fd >= 0 && fcntl(fd, F_SETFL, (int)entry->flags ^ (is_marked ? O_NONBLOCK : 0)) == 0;

    cairn_close(&fd);
    return ok;
}

static bool read_mark(const fd_entry *entry, bool *is_marked)
{
    fd_entry now = {.pid = entry->pid, .number = entry->number};
    const bool ok = read_information(&now);

    *is_marked = ((now.flags ^ entry->flags) & O_NONBLOCK) != 0;
    free(now.info);
    return ok;
}

/* Numbers the descriptions of entries that look alike, in their fields `first`. An entry that shows
 * no mark yet has a new description, which is marked. The marks then spell out the numbers,
 * one bit in each round, so the cost is n log n. */
static cairn_status number_by_marks(const fd_scan *scan, fd_entry *entries, size_t count, cairn_error *error)
{
    size_t *const marked = malloc(count * sizeof *marked); /* one entry of each description */
    size_t found = 0;
    bool is_marked = false;
    bool ok = true;

    if (marked == NULL) {
        return cairn_fd_no_memory(error);
    }
    for (size_t i = 0; i < count && ok; i++) {
        entries[i].first = 0;
        ok = read_mark(&entries[i], &is_marked);
        if (ok && !is_marked) {
            entries[i].first = found;
            marked[found++] = i;
            ok = set_mark(scan, &entries[i], true);
        }
    }
    for (size_t bit = 1; bit < found && found < count; bit *= 2) {
        for (size_t i = 0; i < found && ok; i++) {
            ok = set_mark(scan, &entries[marked[i]], (i & bit) != 0);
        }
        for (size_t i = 0; i < count && ok; i++) {
            ok = read_mark(&entries[i], &is_marked);
            entries[i].first |= is_marked ? bit : 0;
        }
    }
    for (size_t i = 0; i < found; i++) {
        ok = set_mark(scan, &entries[marked[i]], false) && ok;
    }
    free(marked);
    return ok ? CAIRN_OK : cairn_fd_fail(entries, "find its duplicates without kcmp", error);
}

/* Containers forbid kcmp. A descriptor with O_PATH takes no mark, and has no state to share. */
static cairn_status group_by_marks(fd_scan *scan, size_t begin, size_t end, cairn_error *error)
{
    fd_entry *const entries = scan->entries;
    cairn_status status = CAIRN_OK;

    qsort(entries + begin, end - begin, sizeof *entries, by_appearance);
    for (size_t from = begin, to = begin + 1; from < end && status == CAIRN_OK; from = to++) {
        while (to < end && (entries[from].flags & O_PATH) == 0 && by_appearance(&entries[from], &entries[to]) == 0) {
            to++;
        }
        if (to - from > 1) {
            status = number_by_marks(scan, entries + from, to - from, error);
            qsort(entries + from, to - from, sizeof *entries, by_first);
        }
        for (size_t i = from, previous = 0; i < to; i++) {
            const size_t number = entries[i].first;

            entries[i].first = i > from && number == previous ? entries[i - 1].first : i;
            previous = number;
        }
    }
    return status;
}

static cairn_status group(fd_scan *scan, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (scan->count > 1) {
        qsort(scan->entries, scan->count, sizeof *scan->entries, by_inode);
    }
    for (size_t begin = 0, end = 0; begin < scan->count && status == CAIRN_OK; begin = end) {
        while (end < scan->count && by_inode(&scan->entries[begin], &scan->entries[end]) == 0) {
            end++;
        }
        if (!group_by_kcmp(scan->entries, begin, end)) {
            status = group_by_marks(scan, begin, end, error);
        }
    }
    return status;
}

cairn_status cairn_fd_scan(fd_scan *scan, cairn_error *error)
{
    const cairn_tree_externals externals = scan->tree->externals;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < externals.count && status == CAIRN_OK; i++) {
        const cairn_tree_external *external = &externals.items[i];

        if (external->fd >= 0) {
            status = add_entry(
                scan, (fd_entry){.process = FD_NONE, .id = external->id, .pid = getpid(), .number = external->fd},
                error);
        }
    }
    for (uint32_t i = 0; i < scan->tree->count && status == CAIRN_OK; i++) {
        status = add_process(scan, i, error);
    }
    status = status == CAIRN_OK ? cairn_fd_scan_transits(scan, error) : status;
    return status == CAIRN_OK ? group(scan, error) : status;
}

void cairn_fd_scan_free(fd_scan *scan)
{
    for (size_t i = 0; i < scan->count; i++) {
        if (scan->entries[i].process == FD_IN_TRANSIT) {
            cairn_close(&scan->entries[i].number);
        }
        free(scan->entries[i].link);
        free(scan->entries[i].info);
    }
    free(scan->entries);
}
