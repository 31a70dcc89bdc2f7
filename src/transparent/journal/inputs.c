/* Tells the owner which files the program reads, and gives repeated work the *copies* that the owner
 * has kept of inputs which have changed since (docs/internals/inputs.md). The user's file is never
 * touched. Only the calls of this program are answered as if it were the old one:
 *
 *   - An open gets the copy.
 *   - A lookup, such as stat or access, describes the copy. After the last repeated open it does so
 *     for as long as the caller has the copy open.
 *   - A listing has the name, even if the file is gone.
 *
 * The filter stops lookups only if journal->gives_inputs was set when the program began. */
#include "foundation/arch/lookups.h"
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/reads.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <sys/uio.h>
#include <unistd.h>

/* After so many opens in one segment, those of agents pass the filter even if the owner has not had
 * enough, as when they fail or are of the job's own files. */
#define STOPPED_READS_MAX 4096

/* ---------------------------------------------------------------- reads */

/* Finds the absolute path as the host knows it, even if the caller is in a container. */
static bool find_path(const jn_request *request, int directory, const char *text, char path[static CAIRN_PATH_BYTES])
{
    const pid_t thread = request->call->thread;
    char link[JN_LINK_BYTES];
    char inside[CAIRN_PATH_BYTES] = "";
    const ssize_t length = text[0] != '/' ? readlink(jn_link_of(link, thread, directory), inside, sizeof inside) : 0;

    if (length < 0 ||
        cairn_path_format(inside, NULL, "%.*s%s%s", (int)length, inside, length > 0 ? "/" : "", text) != CAIRN_OK) {
        return false;
    }
    if (cairn_holder_at(cairn_proc_path(path, thread, "ns/mnt")) != 0) {
        return cairn_mount_find_outside(thread, inside, path);
    }
    return cairn_path_format(path, NULL, "%s", inside) == CAIRN_OK;
}

bool jn_announce_read(jn_request *request)
{
    cairn_journal *const journal = request->journal;
    cairn_grants *const table = journal->grants.table.shared;
    char text[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (request->read.address == 0 || journal->options.before_read == NULL ||
        jn_peek_string(&journal->channel, request->call->thread, request->read.address, text) != 0 ||
        !find_path(request, request->read.directory, text, path)) {
        return true;
    }
    const cairn_read_answer answer = journal->options.before_read(journal->options.context, path, request->executes);

    journal->grants.stopped_reads += !cairn_read_is_of_software(text);
    if (table != NULL && table->admits_reads == CAIRN_ADMITS_SOME_READS &&
        (answer == CAIRN_READ_IS_ENOUGH || journal->grants.stopped_reads > STOPPED_READS_MAX)) {
        table->admits_reads = CAIRN_ADMITS_ALL_READS;
    }
    return answer != CAIRN_READ_HALTS;
}

/* ---------------------------------------------------------------- copies */

static void complete(jn_request *request, int64_t result)
{
    (void)jn_channel_complete(&request->journal->channel, request->call, result);
    request->is_answered = true;
}

/* A caller that no longer waits has been killed, or makes its call again. */
static void refuse(jn_request *request, const char *what, const char *path)
{
    if (jn_channel_is_waiting(&request->journal->channel, request->call)) {
        jn_refuse(request,
                  "%s %.250s has changed, and this host cannot show its earlier contents to the repeated work. Put "
                  "the old file back and resume, or add --force to go on with this one",
                  what, path);
    }
    request->is_answered = true;
}

static bool poke(const jn_request *request, uint64_t address, void *data, size_t bytes)
{
    const struct iovec from = {data, bytes};
    const struct iovec to = {(void *)address, bytes};

    return jn_channel_is_waiting(&request->journal->channel, request->call) &&
           process_vm_writev(request->call->thread, &from, 1, &to, 1, 0) == (ssize_t)bytes;
}

/* A symbolic link that the call does not follow is left to the kernel. */
static cairn_kept_answer find_copy(const jn_request *request, const jn_operation *operation,
                                   char path[static CAIRN_PATH_BYTES], char copy[static CAIRN_PATH_BYTES])
{
    cairn_journal *const journal = request->journal;
    const jn_given_path *const given = &operation->path;
    const pid_t thread = request->call->thread;
    const bool follows = (given->at_flags & AT_SYMLINK_NOFOLLOW) == 0;
    char text[CAIRN_PATH_BYTES];
    JN_SCOPED_LOCATION(location);

    if (given->address == 0 || jn_peek_string(&journal->channel, thread, given->address, text) != 0 ||
        text[0] == '\0' || !find_path(request, given->directory, text, path)) {
        return CAIRN_KEPT_NONE;
    }
    const bool is_resolved =
        jn_resolve(&journal->disk, thread, given->directory, text, follows, &location) == 0 && location.path != NULL;

    if (is_resolved && S_ISLNK(location.state.mode)) {
        return CAIRN_KEPT_NONE;
    }
    return journal->options.find_kept(journal->options.context, path, is_resolved ? location.path : path,
                                      operation->kind != JN_OP_LOOK_UP, copy);
}

static void give_to_open(jn_request *request, const jn_operation *open)
{
    char path[CAIRN_PATH_BYTES];
    char copy[CAIRN_PATH_BYTES];
    const cairn_kept_answer found = find_copy(request, open, path, copy);

    if (found == CAIRN_KEPT_ABSENT) {
        complete(request, -ENOENT);
    } else if (found == CAIRN_KEPT_NEXT) {
        jn_add_arrival(request->journal, request->call);
        int fd = jn_open(copy, (int)(open->flags & (O_ACCMODE | O_APPEND | O_NONBLOCK)));

        if (fd < 0 && errno == EACCES) { /* as for the file itself, whose mode the copy has */
            complete(request, -EACCES);
        } else if (fd >= 0 && jn_channel_give(&request->journal->channel, request->call, fd, open->flags)) {
            request->is_answered = true;
        } else {
            refuse(request, "the input file", path);
        }
        cairn_close(&fd);
    }
}

static bool has_open(pid_t thread, const char *path)
{
    char descriptors[CAIRN_PATH_BYTES];
    struct stat wanted;
    struct stat about;

    if (stat(path, &wanted) != 0) {
        return false;
    }
    CAIRN_DIR_EACH(entry, cairn_proc_path(descriptors, thread, "fd")) {
        if (fstatat(entry.fd, entry.name, &about, 0) == 0 && about.st_ino == wanted.st_ino &&
            about.st_dev == wanted.st_dev) {
            return true;
        }
    }
    return false;
}

/* Makes a lookup on the copy. Returns false if its result cannot be passed on. The rarer ones, such
 * as statfs and getxattr, are left to the kernel. */
static bool look_up(jn_request *request, const char *copy)
{
    const cairn_arch_call call =
        cairn_arch_modern_lookup(cairn_arch_common_call(request->call->number, (const long *)request->call->arguments));
    const uint64_t *const a = (const uint64_t *)call.arguments;
    union {
        struct stat plain;
        struct statx extended;
    } about;
    uint64_t buffer = 0;
    size_t bytes = 0;
    long result = 0;

    switch (call.number) {
    case SYS_newfstatat:
        buffer = a[2];
        bytes = sizeof about.plain;
        result = syscall(SYS_newfstatat, AT_FDCWD, copy, &about.plain, 0);
        break;
    case SYS_statx:
        buffer = a[4];
        bytes = sizeof about.extended;
        result = syscall(SYS_statx, AT_FDCWD, copy, 0, a[3], &about.extended);
        break;
    case SYS_readlinkat:
        result = readlink(copy, &(char){0}, 1);
        break;
    case SYS_faccessat:
    case CAIRN_LOOKUP_FACCESSAT2:
        result = access(copy, (int)a[2]);
        break;
    default:
        return true;
    }
    const int failure = result < 0 ? errno : 0;

    if (failure == 0 && bytes > 0 && !poke(request, buffer, &about, bytes)) {
        return false;
    }
    complete(request, -failure);
    return true;
}

static void give_to_lookup(jn_request *request, const jn_operation *lookup)
{
    char path[CAIRN_PATH_BYTES];
    char copy[CAIRN_PATH_BYTES];
    const cairn_kept_answer found = find_copy(request, lookup, path, copy);
    const bool is_shown =
        found == CAIRN_KEPT_NEXT || (found == CAIRN_KEPT_LAST && has_open(request->call->thread, copy));

    if (is_shown && (request->call->architecture != CAIRN_ARCH_AUDIT || !look_up(request, copy))) {
        refuse(request, "the input file", path);
    }
}

/* ---------------------------------------------------------------- listings */

static size_t entry_bytes(const char *name)
{
    return (CAIRN_NAME_IN_DIRENT64 + strlen(name) + sizeof(uint64_t)) & ~(sizeof(uint64_t) - 1);
}

/* Makes the first call of a listing on a copy of the caller's descriptor, and appends the names. */
static bool list_with(jn_request *request, int fd, const jn_operation *list, const cairn_strings *names)
{
    char *const data = request->journal->data;
    const size_t capacity = jn_min(list->bytes, JN_PAYLOAD_BYTES);
    size_t added = 0;

    for (size_t i = 0; i < names->count; i++) {
        added += entry_bytes(names->items[i]);
    }
    const long got = added < capacity ? syscall(SYS_getdents64, fd, data, capacity - added) : -1;

    if (got < 0 || list->name_offset != CAIRN_NAME_IN_DIRENT64) {
        return false;
    }
    size_t used = (size_t)got;

    for (size_t i = 0; i < names->count; i++) {
        struct dirent64 entry = {.d_ino = UINT32_MAX,
                                 .d_off = lseek(fd, 0, SEEK_CUR),
                                 .d_reclen = (unsigned short)entry_bytes(names->items[i]),
                                 .d_type = DT_REG};

        memcpy(entry.d_name, names->items[i], strnlen(names->items[i], sizeof entry.d_name - 1));
        memcpy(data + used, &entry, entry.d_reclen);
        used += entry.d_reclen;
    }
    if (!poke(request, list->address, data, used)) {
        return false;
    }
    complete(request, (int64_t)used);
    return true;
}

static void give_to_listing(jn_request *request, const jn_operation *list)
{
    cairn_journal *const journal = request->journal;
    const pid_t thread = request->call->thread;
    cairn_strings names = {0};
    cairn_pid_handle process;
    JN_SCOPED_LOCATION(location);

    if (jn_resolve(&journal->disk, thread, list->fd, "", true, &location) != 0 || location.path == NULL) {
        return;
    }
    journal->options.list_kept(journal->options.context, location.path, &names);
    if (names.count > 0 && cairn_pid_open(&process, jn_process_of(thread))) {
        int fd = cairn_pid_get_fd(&process, list->fd);
        const off_t position = fd >= 0 ? lseek(fd, 0, SEEK_CUR) : -1;
        const bool may_list = position == 0 && jn_find_hidden_below(journal, location.path) == NULL;

        if (position <= 0 && !(may_list && list_with(request, fd, list, &names))) {
            (void)lseek(fd, 0, SEEK_SET);
            refuse(request, "an input file in", location.path);
        }
        cairn_close(&fd);
        cairn_pid_close(&process);
    }
    cairn_strings_free(&names);
}

bool jn_give_input(jn_request *request, const jn_operation *operation)
{
    const bool is_open = operation->kind == JN_OP_READ || operation->kind == JN_OP_OPEN;

    if (!request->journal->gives_inputs) {
        return false;
    }
    if (is_open && (operation->flags & (O_WRONLY | O_TRUNC | O_EXCL | O_PATH | O_DIRECTORY)) == 0) {
        give_to_open(request, operation);
    } else if (operation->kind == JN_OP_LOOK_UP) {
        give_to_lookup(request, operation);
    } else if (operation->kind == JN_OP_LIST) {
        give_to_listing(request, operation);
    }
    return request->is_answered;
}
