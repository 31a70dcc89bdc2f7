/* Tells the owner which files the program reads, and gives repeated work the *copies* that the owner
 * has kept of inputs which have changed since (docs/internals/inputs.md). The user's file is never
 * touched. Only the calls of this program are answered as if it were the old one:
 *
 *   - An open gets the copy.
 *   - A lookup, such as stat or access, describes the copy. After the last repeated open it does so
 *     for as long as the caller has the copy open.
 *
 * The filter stops lookups only if journal->gives_inputs was set when the program began. It stops
 * listings until the owner has had enough. The owner sees the first call of each, and says which names
 * it must omit or add. */
#include "foundation/arch/lookups.h"
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/input_files/listings.h"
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

typedef struct jn_edited_listing {
    pid_t process;
    int fd;
    char *directory;
    cairn_listing_edit edit;
    size_t given; /* of the added names */
} jn_edited_listing;

static void free_listing(jn_edited_listing *listing)
{
    cairn_strings_free(&listing->edit.omitted);
    cairn_strings_free(&listing->edit.added);
    free(listing->directory);
}

static void end_listing(cairn_journal *journal, jn_edited_listing *listing)
{
    free_listing(listing);
    *listing = journal->listings.items[--journal->listings.count];
}

void jn_forget_listings(cairn_journal *journal)
{
    while (journal->listings.count > 0) {
        end_listing(journal, journal->listings.items);
    }
    free(journal->listings.items);
    journal->listings.items = NULL;
    journal->listings.capacity = 0;
}

static jn_edited_listing *find_listing(const cairn_journal *journal, pid_t thread, int fd)
{
    const pid_t process = journal->listings.count > 0 ? jn_process_of(thread) : 0;

    for (size_t i = 0; i < journal->listings.count; i++) {
        if (journal->listings.items[i].process == process && journal->listings.items[i].fd == fd) {
            return &journal->listings.items[i];
        }
    }
    return NULL;
}

/* Tells the owner of a new listing. Returns NULL if the kernel may make its calls. */
static jn_edited_listing *begin_listing(jn_request *request, int fd)
{
    cairn_journal *const journal = request->journal;
    const pid_t thread = request->call->thread;
    jn_edited_listing listing = {.fd = fd};
    JN_SCOPED_LOCATION(location);

    if (jn_resolve(&journal->disk, thread, fd, "", true, &location) != 0 || location.path == NULL) {
        return NULL;
    }
    journal->listings.has_enough =
        !journal->options.before_listing(journal->options.context, location.path, &listing.edit);
    if (listing.edit.omitted.count == 0 && listing.edit.added.count == 0) {
        return NULL;
    }
    listing.process = jn_process_of(thread);
    listing.directory = strdup(location.path);
    if (listing.directory == NULL ||
        !CAIRN_RESERVE(journal->listings.items, journal->listings.capacity, journal->listings.count + 1)) {
        free_listing(&listing);
        refuse(request, "the directory", location.path);
        return NULL;
    }
    journal->listings.items[journal->listings.count] = listing;
    return &journal->listings.items[journal->listings.count++];
}

/* Both forms of an entry have this size. */
static size_t entry_bytes(const char *name)
{
    return (CAIRN_NAME_IN_DIRENT64 + strlen(name) + sizeof(uint64_t)) & ~(sizeof(uint64_t) - 1);
}

/* Removes the omitted and the hidden files from the entries in journal->data. Returns the bytes left. */
static size_t omit_entries(cairn_journal *journal, const jn_edited_listing *listing, size_t bytes, size_t name_offset)
{
    char path[CAIRN_PATH_BYTES];
    unsigned short length = 0;
    size_t left = 0;

    for (size_t at = 0; at < bytes; at += length) {
        const char *const name = journal->data + at + name_offset;

        memcpy(&length, journal->data + at + offsetof(struct dirent64, d_reclen), sizeof length);
        if (!cairn_listing_has(&listing->edit.omitted, name) &&
            jn_find_hidden(journal, cairn_path_join(path, listing->directory, name)) == NULL) {
            memmove(journal->data + left, journal->data + at, length);
            left += length;
        }
    }
    return left;
}

static size_t add_entry(char *data, const char *name, size_t name_offset, off_t position)
{
    const size_t bytes = entry_bytes(name);
    const struct dirent64 head = {.d_ino = UINT32_MAX, .d_off = position, .d_reclen = (unsigned short)bytes};

    memset(data, 0, bytes);
    memcpy(data, &head, offsetof(struct dirent64, d_type));
    memcpy(data + name_offset, name, strlen(name) + 1);
    data[name_offset == CAIRN_NAME_IN_DIRENT64 ? offsetof(struct dirent64, d_type) : bytes - 1] = DT_REG;
    return bytes;
}

/* Makes the call on a copy of the caller's descriptor, which shares its position. The added names get up
 * to half of the buffer. Returns the bytes in journal->data, which are 0 only at the end, or -1. */
static long list_edited(const jn_request *request, int fd, const jn_operation *list, jn_edited_listing *listing)
{
    cairn_journal *const journal = request->journal;
    const cairn_strings *const added = &listing->edit.added;
    const size_t capacity = jn_min(list->bytes, JN_PAYLOAD_BYTES);
    const long number = list->name_offset == CAIRN_NAME_IN_DIRENT64 ? SYS_getdents64 : request->call->number;
    size_t used = 0;

    for (long got = 1; got > 0 && used == 0;) {
        got = syscall(number, fd, journal->data, listing->given < added->count ? capacity / 2 : capacity);
        if (got < 0) {
            return -1;
        }
        used = omit_entries(journal, listing, (size_t)got, list->name_offset);
    }
    const off_t position = lseek(fd, 0, SEEK_CUR);

    while (listing->given < added->count && used + entry_bytes(added->items[listing->given]) <= capacity) {
        used += add_entry(journal->data + used, added->items[listing->given++], list->name_offset, position);
    }
    return (long)used;
}

static void answer_listing(jn_request *request, const jn_operation *list, jn_edited_listing *listing, uint64_t position)
{
    const bool is_known =
        list->name_offset == CAIRN_NAME_IN_DIRENT64 || request->call->architecture == CAIRN_ARCH_AUDIT;
    const size_t given = listing->given;
    cairn_pid_handle process;
    int fd = -1;

    if (is_known && cairn_pid_open(&process, listing->process)) {
        fd = cairn_pid_get_fd(&process, list->fd);
        cairn_pid_close(&process);
    }
    const long bytes = fd >= 0 ? list_edited(request, fd, list, listing) : -1;

    if (bytes < 0 || !poke(request, list->address, request->journal->data, (size_t)bytes)) {
        (void)lseek(fd, (off_t)position, SEEK_SET);
        listing->given = given;
        refuse(request, "the directory", listing->directory);
    } else {
        complete(request, bytes);
    }
    if (bytes == 0) {
        end_listing(request->journal, listing);
    }
    cairn_close(&fd);
}

static void give_to_listing(jn_request *request, const jn_operation *list)
{
    cairn_journal *const journal = request->journal;
    const pid_t thread = request->call->thread;
    const bool is_wanted = journal->options.before_listing != NULL && !journal->listings.has_enough;
    jn_edited_listing *listing = find_listing(journal, thread, list->fd);
    uint64_t position = 0;
    uint64_t flags = 0;

    if (!is_wanted && journal->listings.count == 0 && journal->grants.table.shared != NULL) {
        journal->grants.table.shared->admits_listings = 1;
    }
    if ((listing == NULL && !is_wanted) ||
        jn_read_position(&journal->caller, thread, list->fd, &position, &flags) != 0) {
        return;
    }
    if (position == 0 && listing != NULL) { /* the caller has not read that one to its end */
        end_listing(journal, listing);
    }
    if (position == 0) {
        listing = is_wanted ? begin_listing(request, list->fd) : NULL;
    }
    if (listing != NULL) {
        answer_listing(request, list, listing, position);
    }
}

bool jn_give_input(jn_request *request, const jn_operation *operation)
{
    const bool is_open = operation->kind == JN_OP_READ || operation->kind == JN_OP_OPEN;

    if (operation->kind == JN_OP_LIST) {
        give_to_listing(request, operation);
    } else if (!request->journal->gives_inputs) {
        return false;
    } else if (is_open && (operation->flags & (O_WRONLY | O_TRUNC | O_EXCL | O_PATH | O_DIRECTORY)) == 0) {
        give_to_open(request, operation);
    } else if (operation->kind == JN_OP_LOOK_UP) {
        give_to_lookup(request, operation);
    }
    return request->is_answered;
}
