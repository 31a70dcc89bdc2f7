#include "transparent/image/descriptors/inotify/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/string_list.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define SEARCH_ENTRIES 100000
#define QUEUE_TRIES    100 /* for a moment in which no event arrives */
#define MINOR_BITS     20  /* of a device as the kernel has it */

/* ---------------------------------------------------------------- paths */

static bool is_at(const char *path, uint64_t inode)
{
    watch_node node;

    return watch_read_node(path, &node) && node.inode == inode;
}

/* Searches below the nearest directory that is left of `path`, breadth first. */
static bool search(char path[static CAIRN_PATH_BYTES], uint64_t inode)
{
    cairn_strings directories = {0};
    struct stat top;
    struct stat about;
    size_t left = SEARCH_ENTRIES;
    bool is_found = false;

    do {
        (void)cairn_path_parent(path, path);
    } while (stat(path, &top) != 0 && strlen(path) > 1);
    cairn_strings_add(&directories, "%s", path);
    for (size_t i = 0; i < directories.count && left > 0 && !is_found; i++) {
        CAIRN_DIR_EACH(entry, directories.items[i]) {
            left -= left > 0;
            if (lstat(cairn_path_join(path, directories.items[i], entry.name), &about) != 0 ||
                about.st_dev != top.st_dev) {
                continue;
            }
            is_found = about.st_ino == inode;
            if (is_found) {
                break;
            }
            if (S_ISDIR(about.st_mode)) {
                cairn_strings_add(&directories, "%s", path);
            }
        }
    }
    cairn_strings_free(&directories);
    return is_found;
}

/* The file may have been renamed or removed since the program has named it. The path of a file
 * that has no name, or is not found, is "". Returns false if nothing is known of the file. */
static bool find_path(const fd_scan *scan, dev_t device, uint64_t inode, char path[static CAIRN_PATH_BYTES])
{
    const bool is_known = watch_mirror_recall(device, inode, path);

    if (is_known && is_at(path, inode)) {
        return true;
    }
    for (const fd_entry *open = scan->entries; open < scan->entries + scan->count; open++) {
        if (open->inode != inode || open->link[0] != '/' || (open->device != device && !is_known)) {
            continue;
        }
        if (cairn_fd_is_unnamed(open) || is_at(open->link, inode)) {
            return cairn_path_format(path, NULL, "%s", cairn_fd_is_unnamed(open) ? "" : open->link) == CAIRN_OK;
        }
    }
    if (is_known && !search(path, inode)) {
        path[0] = '\0';
    }
    return is_known;
}

/* `at` follows "inotify " in a line of /proc/PID/fdinfo. */
static cairn_status add_watch(const fd_scan *scan, const fd_entry *entry, const char *at, watch_list *watches,
                              cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t number = 0;
    uint64_t inode = 0;
    uint64_t device = 0;
    uint64_t mask = 0;

    if (!cairn_take_text(&at, "wd:") || !cairn_take_hex(&at, &number) || !cairn_take_text(&at, " ino:") ||
        !cairn_take_hex(&at, &inode) || !cairn_take_text(&at, " sdev:") || !cairn_take_hex(&at, &device) ||
        !cairn_take_text(&at, " mask:") || !cairn_take_hex(&at, &mask)) {
        errno = EPROTO;
        return cairn_fd_fail(entry, "read its watches", error);
    }
    if (!find_path(scan, makedev((unsigned)(device >> MINOR_BITS), device & ((1U << MINOR_BITS) - 1)), inode, path)) {
        return cairn_fd_refuse(entry, error,
                               "an inotify instance that watches a file whose path is unknown; remove that watch");
    }
    watch *const w = CAIRN_APPEND(watches->items, watches->count, watches->capacity);

    if (w == NULL) {
        return cairn_fd_no_memory(error);
    }
    *w = (watch){.number = (int)number,
                 .mask = (uint32_t)mask & (IN_ALL_EVENTS | IN_ONESHOT | IN_EXCL_UNLINK),
                 .path = strdup(path),
                 .node = {.mode = S_IFREG, .inode = inode}};
    w->mirrored = path[0] != '\0' ? watch_mirror_add(path, w->mask) : watch_mirror_find(inode);
    return w->path != NULL ? CAIRN_OK : cairn_fd_no_memory(error);
}

static bool pack_watch(cairn_pack *pack, watch *w)
{
    if (w->path[0] != '\0' && !watch_read_node(w->path, &w->node)) {
        return false;
    }
    cairn_pack_u32(pack, (uint32_t)w->number);
    cairn_pack_u32(pack, w->mask);
    watch_pack_node(pack, w->path, &w->node);
    cairn_pack_u32(pack, 0);
    const size_t entries = pack->bytes;
    const bool is_listed = !S_ISDIR(w->node.mode) || watch_pack_entries(pack, w->path);

    cairn_pack_close_text(pack, entries);
    return is_listed;
}

/* ---------------------------------------------------------------- unread events */

/* Sets `events` to those of the mirror, and *bytes to the size of the queue at the same moment. */
static bool read_queue(int fd, const watch_list *watches, watch_events *events, int *bytes)
{
    int before = -1;

    for (int i = 0; i < QUEUE_TRIES && ioctl(fd, FIONREAD, bytes) == 0; i++) {
        if (*bytes == before || *bytes == 0) {
            return true;
        }
        before = *bytes;
        events->count = 0;
        watch_mirror_read(watches, events);
    }
    return false;
}

static cairn_status pack_unread(const fd_scan *scan, const fd_entry *entry, const watch_list *watches, cairn_pack *pack,
                                cairn_error *error)
{
    watch_events events = {0};
    int fd = cairn_fd_borrow(scan, entry);
    int left = 0;

    if (fd < 0) {
        return cairn_fd_fail(entry, "read its state", error);
    }
    bool is_known = read_queue(fd, watches, &events, &left) && !events.has_failed;
    size_t first = events.count;

    cairn_close(&fd);
    for (size_t i = 0; i < watches->count; i++) {
        is_known = is_known && (left == 0 || watches->items[i].mirrored >= 0);
    }
    while (left > 0 && first > 0) {
        left -= (int)watch_event_bytes(&events.items[--first]);
    }
    cairn_pack_u32(pack, (uint32_t)(events.count - first));
    for (size_t i = first; i < events.count; i++) {
        cairn_pack_u32(pack, (uint32_t)events.items[i].watch);
        cairn_pack_u32(pack, events.items[i].mask);
        cairn_pack_u32(pack, events.items[i].cookie);
        cairn_pack_text(pack, events.items[i].name, strlen(events.items[i].name));
    }
    free(events.items);
    return is_known && left == 0 ? CAIRN_OK
                                 : cairn_fd_defer(entry, error, "an inotify instance with unread events; read them");
}

/* The files are read before the queue. So a change in between is reported twice, and not never. */
cairn_status cairn_fd_describe_inotify(const fd_scan *scan, const fd_entry *entry, fd_object *object,
                                       cairn_error *error)
{
    static const char line[] = "\ninotify ";
    watch_list watches = {0};
    cairn_pack packed = {0};
    cairn_status status = CAIRN_OK;

    for (const char *at = entry->info; status == CAIRN_OK && (at = strstr(at, line)) != NULL; at++) {
        status = add_watch(scan, entry, at + strlen(line), &watches, error);
    }
    for (size_t i = 0; i < watches.count && status == CAIRN_OK; i++) {
        if (!pack_watch(&packed, &watches.items[i])) {
            status = cairn_fd_defer(
                entry, error, "an inotify instance that watches %.200s, which cannot be read: %s; remove that watch",
                watches.items[i].path, strerror(errno));
        }
    }
    status = status == CAIRN_OK ? pack_unread(scan, entry, &watches, &object->content, error) : status;
    cairn_pack_bytes(&object->content, packed.data, packed.bytes);
    object->content.failed |= packed.failed;
    object->kind = watches.count > 0 ? FD_WATCHER : FD_INOTIFY;
    free(packed.data);
    watch_list_free(&watches);
    return status;
}
