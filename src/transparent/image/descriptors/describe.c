#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/descriptors/section.h"
#include "transparent/image/descriptors/sockets/sockets.h"
#include "transparent/image/host/limit.h"
#include "transparent/image/terminal.h"

#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define OWN_DESCRIPTORS 100 /* an estimate of what the restoring process needs for itself */

#define MEMORY_DEVICES 1 /* the major number of /dev/null and its kin */

/* The entries of one inode. */
typedef struct inode_group {
    const fd_entry *entries;
    size_t count;
    bool written;
    const fd_entry *external; /* the one with the lowest id, or NULL */
    uint32_t object;          /* of a kind that has one object for an inode, or FD_NONE */
} inode_group;

/* Eventfds and their kin all have the same inode. */
static bool is_anonymous(const fd_entry *entry)
{
    return entry->link[0] != '/' && !S_ISFIFO(entry->mode) && !S_ISSOCK(entry->mode);
}

/* A queue shows as a file in the root directory, so statfs(2) is rarely needed. */
static bool is_message_queue(const fd_entry *entry)
{
    char path[CAIRN_PATH_BYTES];

    return S_ISREG(entry->mode) &&
           (strrchr(entry->link, '/') == entry->link || strstr(entry->link, "/mqueue/") != NULL) &&
           cairn_fs_type_at(cairn_proc_path(path, entry->pid, "fd/%d", entry->number)) == CAIRN_FS_MQUEUE;
}

static const fd_entry *find_external(const fd_entry *entries, size_t count, int number)
{
    const fd_entry *best = NULL;

    for (const fd_entry *entry = entries; entry < entries + count; entry++) {
        if (entry->process == FD_NONE && entry->id == (uint64_t)number) {
            return entry;
        }
        if (entry->process == FD_NONE && (best == NULL || entry->id < best->id)) {
            best = entry;
        }
    }
    return best;
}

static cairn_status add_external(fd_scan *scan, const fd_entry *external, bool reopened, cairn_error *error)
{
    fd_object *object = cairn_fd_add_object(scan->model, FD_EXTERNAL, "", 0);

    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    object->external.id = external->id;
    object->external.reopened = reopened;
    return CAIRN_OK;
}

/* /dev/tty has an inode of its own. Returns the external that such an entry leads to, or NULL. */
static const fd_entry *find_owners_terminal(const fd_scan *scan, const fd_entry *entry)
{
    const fd_entry *const external = find_external(scan->entries, scan->count, CAIRN_TERMINAL_EXTERNAL);
    unsigned device = 0;

    if (entry->special != makedev(5, 0) || external == NULL || external->id != CAIRN_TERMINAL_EXTERNAL) {
        return NULL;
    }
    int fd = cairn_fd_borrow(scan, entry);
    const bool is_same = fd >= 0 && ioctl(fd, TIOCGDEV, &device) == 0 && device == external->special;

    cairn_close(&fd);
    return is_same ? external : NULL;
}

/* The owner may replace a file that it has given by a copy, or do without it. That must not reach what
 * the program has opened itself, except for /dev/stdin. */
static bool is_own_file(const inode_group *group, const fd_entry *entry)
{
    const uint64_t id = group->external->id;

    return S_ISDIR(entry->mode) ||
           (S_ISREG(entry->mode) && (id >= CAIRN_FURTHER_EXTERNAL || (id == 0 && cairn_fd_writes(entry->flags))));
}

/* Appends the object of a description that is not an external's, unless its inode has one. */
static cairn_status find_object(fd_scan *scan, inode_group *group, const fd_entry *entry, uint32_t *object,
                                cairn_error *error)
{
    const bool stateless = S_ISCHR(entry->mode) && major(entry->special) == MEMORY_DEVICES;

    *object = group->object != FD_NONE ? group->object : scan->model->object_count;
    if ((entry->flags & O_ASYNC) != 0) {
        return cairn_fd_refuse(entry, error, "%s with signal-driven input (O_ASYNC); use poll instead", entry->link);
    }
    if (group->object != FD_NONE) {
        return CAIRN_OK;
    }
    if (is_anonymous(entry)) {
        return cairn_fd_describe_event(scan, entry, error);
    }
    if (group->external != NULL && !stateless && !is_own_file(group, entry)) {
        return add_external(scan, group->external, true, error);
    }
    if (S_ISFIFO(entry->mode)) {
        group->object = *object;
        return cairn_fd_describe_pipe(scan, group->entries, group->count, error);
    }
    if (S_ISSOCK(entry->mode) && (entry->flags & O_PATH) == 0) {
        group->object = *object;
        return cairn_fd_add_socket(scan, entry, error);
    }
    if (cairn_fd_is_terminal(entry)) {
        const fd_entry *const owners = find_owners_terminal(scan, entry);

        return owners != NULL ? add_external(scan, owners, true, error) : cairn_fd_add_terminal(scan, entry, error);
    }
    if (is_message_queue(entry)) {
        return cairn_fd_refuse(entry, error, "the POSIX message queue %s; use a pipe or a Unix socket instead",
                               entry->link);
    }
    if (cairn_fd_is_unnamed(entry)) {
        group->object = *object;
        return cairn_fd_describe_unnamed(scan, entry, error);
    }
    return cairn_fd_describe_named(scan, entry, group->written, error);
}

static cairn_status add_description(fd_scan *scan, uint32_t object, const fd_entry *entry, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    fd_description *added = CAIRN_APPEND(model->descriptions, model->description_count, model->description_capacity);

    if (added == NULL) {
        return cairn_fd_no_memory(error);
    }
    *added = (fd_description){object, entry->flags & FD_SAVED_FLAGS, entry->position, -1};
    return CAIRN_OK;
}

/* The slot refers to the newest description. */
static cairn_status add_slot(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    fd_slot *slot = CAIRN_APPEND(model->slots, model->slot_count, model->slot_capacity);

    if (slot == NULL) {
        return cairn_fd_no_memory(error);
    }
    scan->entries[entry - scan->entries].slot = model->slot_count - 1;
    *slot = (fd_slot){entry->process, (uint32_t)entry->number, model->description_count - 1,
                      (entry->flags & O_CLOEXEC) != 0};
    const fd_object *const object = &model->objects[model->descriptions[slot->description].object];
    const bool has_owners_locks = object->kind == FD_EXTERNAL && (object->external.id & CAIRN_LOCKED_EXTERNAL) != 0;

    return has_owners_locks ? CAIRN_OK : cairn_fd_describe_locks(scan, entry, error);
}

/* Several externals may have one description now and different ones at a restore, such as standard
 * output and standard error. So each slot gets its own, and prefers the id that is its number. */
static cairn_status describe_external(fd_scan *scan, const fd_entry *entries, size_t count, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (const fd_entry *entry = entries; entry < entries + count && status == CAIRN_OK; entry++) {
        if (entry->process != FD_NONE) {
            status = add_external(scan, find_external(entries, count, entry->number), false, error);
            status = status == CAIRN_OK ? add_description(scan, scan->model->object_count - 1, entry, error) : status;
            status = status == CAIRN_OK ? add_slot(scan, entry, error) : status;
        }
    }
    return status;
}

/* `entries` are those of one description. */
static cairn_status describe_shared(fd_scan *scan, inode_group *group, const fd_entry *entries, size_t count,
                                    const fd_entry **by_object, cairn_error *error)
{
    uint32_t object = 0;

    if (find_external(entries, count, -1) != NULL) {
        return describe_external(scan, entries, count, error);
    }
    cairn_status status = find_object(scan, group, entries, &object, error);
    status = status == CAIRN_OK ? add_description(scan, object, entries, error) : status;
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = add_slot(scan, &entries[i], error);
    }
    by_object[object] = entries;
    if (status == CAIRN_OK && scan->model->objects[object].kind == FD_EPOLL) {
        status = cairn_fd_describe_watches(scan, entries, count, error);
    }
    return status;
}

static inode_group group_at(const fd_scan *scan, size_t begin)
{
    inode_group group = {.entries = &scan->entries[begin], .object = FD_NONE};

    for (const fd_entry *entry = group.entries;
         begin + group.count < scan->count && entry->device == group.entries->device &&
         entry->inode == group.entries->inode;
         entry++) {
        group.written = group.written || cairn_fd_writes(entry->flags);
        group.count++;
    }
    group.external = find_external(group.entries, group.count, -1);
    return group;
}

static cairn_status describe_all(fd_scan *scan, cairn_error *error)
{
    const fd_entry **by_object = (const fd_entry **)calloc(scan->count + 1, sizeof(const fd_entry *));
    cairn_status status = CAIRN_OK;

    if (by_object == NULL) {
        return cairn_fd_no_memory(error);
    }
    for (size_t at = 0; at < scan->count && status == CAIRN_OK;) {
        inode_group group = group_at(scan, at);

        for (const size_t end = at + group.count; at < end && status == CAIRN_OK;) {
            const size_t first = at++;

            while (at < end && scan->entries[at].first == first) {
                at++;
            }
            status = describe_shared(scan, &group, &scan->entries[first], at - first, by_object, error);
        }
    }
    status = status == CAIRN_OK ? cairn_fd_describe_sockets(scan, error) : status;
    status = status == CAIRN_OK ? cairn_fd_describe_terminals(scan, by_object, error) : status;
    free((void *)by_object);
    return status == CAIRN_OK ? cairn_fd_check_unshared(scan, error) : status;
}

/* A restore opens the files of all processes in one. */
static void warn_of_limit(const cairn_descriptors *model)
{
    static bool has_warned;
    const uint32_t needed = model->description_count + OWN_DESCRIPTORS;
    struct rlimit limit;

    if (has_warned || getrlimit(RLIMIT_NOFILE, &limit) != 0 || needed <= limit.rlim_max) {
        return;
    }
    has_warned = true;
    cairn_notify(CAIRN_WARNING,
                 "the program's processes have %u files open, so a resume may need `ulimit -Hn` to be %u or more",
                 model->description_count, needed);
}

cairn_status cairn_descriptors_describe(cairn_descriptors **out, const cairn_descriptors_tree *tree, cairn_error *error)
{
    fd_scan scan = {.tree = tree, .model = calloc(1, sizeof *scan.model)};

    if (scan.model == NULL) {
        return cairn_fd_no_memory(error);
    }
    scan.model->process_count = tree->count;
    cairn_host_name(scan.model->host);
    cairn_host_boot_id(scan.model->boot, sizeof scan.model->boot);
    scan.model->earlier_limit = cairn_open_limit_raise();
    cairn_status status = cairn_fd_scan(&scan, error);
    status = status == CAIRN_OK ? describe_all(&scan, error) : status;
    /* An end that seems to be outside may be on its way to a listener, as for Python's fork
     * server. */
    if (status == CAIRN_E_STATE && cairn_fd_may_hide_transits(&scan)) {
        status = CAIRN_E_AGAIN;
        if (error != NULL) {
            error->status = status;
        }
    }
    status = status == CAIRN_OK ? cairn_fd_pack_head(scan.model, error) : status;
    cairn_fd_scan_free(&scan);
    if (status != CAIRN_OK) {
        cairn_descriptors_free(scan.model);
        return status;
    }
    warn_of_limit(scan.model);
    *out = scan.model;
    return CAIRN_OK;
}
