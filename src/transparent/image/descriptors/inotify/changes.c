/* A step, or another job, goes on changing files after a snapshot. A restored watcher gets the
 * events that lead from the files of its snapshot to the present ones. A rollback keeps sizes and
 * modification times, but a copy of a run has other inodes, so only the former show a change.
 *
 * Only the outcome is known, so several changes of one file count as one. */
#include "transparent/image/descriptors/inotify/parts.h"

#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"

#include <stdio.h>
#include <sys/stat.h>

static uint64_t ns_of(struct statx_timestamp time)
{
    return ((uint64_t)time.tv_sec * 1000000000) + time.tv_nsec;
}

bool watch_read_node(const char *path, watch_node *node)
{
    struct statx about;

    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, &about) != 0) {
        return false;
    }
    *node = (watch_node){about.stx_mode, about.stx_size, ns_of(about.stx_mtime), about.stx_ino,
                         (about.stx_mask & STATX_BTIME) != 0 ? ns_of(about.stx_btime) : 0};
    return true;
}

void watch_pack_node(cairn_pack *pack, const char *name, const watch_node *node)
{
    cairn_pack_text(pack, name, strlen(name));
    cairn_pack_u64(pack, node->mode);
    cairn_pack_u64(pack, node->size);
    cairn_pack_u64(pack, node->modified_ns);
    cairn_pack_u64(pack, node->inode);
    cairn_pack_u64(pack, node->born_ns);
}

void watch_unpack_name(cairn_unpack *in, char *name, size_t capacity)
{
    size_t length = 0;
    const char *const text = (const char *)cairn_unpack_text(in, &length);

    in->bad = in->bad || length >= capacity;
    (void)snprintf(name, capacity, "%.*s", in->bad ? 0 : (int)length, in->bad ? "" : text);
}

void watch_unpack_node(cairn_unpack *in, char *name, size_t capacity, watch_node *node)
{
    watch_unpack_name(in, name, capacity);
    node->mode = cairn_unpack_u64(in);
    node->size = cairn_unpack_u64(in);
    node->modified_ns = cairn_unpack_u64(in);
    node->inode = cairn_unpack_u64(in);
    node->born_ns = cairn_unpack_u64(in);
}

bool watch_pack_entries(cairn_pack *pack, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    cairn_names list = {0};
    watch_node node;
    const bool is_listed = cairn_dir_list(directory, NULL, &list, NULL) == CAIRN_OK;

    for (size_t i = 0; i < list.count; i++) {
        if (watch_read_node(cairn_path_join(path, directory, list.names[i]), &node)) {
            watch_pack_node(pack, list.names[i], &node);
        }
    }
    cairn_names_free(&list);
    return is_listed;
}

void watch_list_free(watch_list *watches)
{
    for (size_t i = 0; i < watches->count; i++) {
        free(watches->items[i].path);
    }
    free(watches->items);
}

/* ---------------------------------------------------------------- events */

typedef struct entry {
    char name[NAME_MAX + 1];
    watch_node node;
} entry;

static bool next_entry(cairn_unpack *entries, entry *next)
{
    if (cairn_unpack_left(entries) == 0) {
        return false;
    }
    watch_unpack_node(entries, next->name, sizeof next->name, &next->node);
    return !entries->bad && strchr(next->name, '/') == NULL;
}

static void report(const watch *w, uint32_t mask, uint32_t cookie, const entry *of, watch_events *events)
{
    const bool is_of_directory = S_ISDIR(of->node.mode) && (mask & (IN_DELETE_SELF | IN_MOVE_SELF)) == 0;

    if ((w->mask & mask) != 0) {
        watch_add_event(events, w->number, mask | (is_of_directory ? IN_ISDIR : 0), cookie, of->name);
    }
}

/* Without a time of birth, a new file with the inode would pass for the old one. */
static bool is_same_file(const watch_node *a, const watch_node *b)
{
    return a->inode == b->inode && a->born_ns == b->born_ns && a->born_ns != 0;
}

static bool find_file(cairn_unpack entries, const watch_node *node, entry *found)
{
    while (node->born_ns != 0 && next_entry(&entries, found)) {
        if (is_same_file(&found->node, node)) {
            return true;
        }
    }
    return false;
}

static bool is_written(const watch_node *before, const watch_node *now)
{
    return !S_ISDIR(now->mode) &&
           (now->size != before->size || !cairn_fs_is_same_time(now->modified_ns, before->modified_ns));
}

static void report_contents(const watch *w, const watch_node *before, const entry *now, watch_events *events)
{
    if (is_written(before, &now->node)) {
        report(w, IN_MODIFY, 0, now, events);
        report(w, S_ISREG(now->node.mode) ? IN_CLOSE_WRITE : 0, 0, now, events);
    }
    if (before->mode != 0 && before->mode != now->node.mode) {
        report(w, IN_ATTRIB, 0, now, events);
    }
}

/* A name has appeared, or leads to another file. It is unknown whether that was created here or has
 * been moved here, so the watcher gets the event that it asks for. */
static void report_arrival(const watch *w, const entry *now, watch_events *events)
{
    const uint32_t cookie = (uint32_t)events->count + 1;
    entry old;

    if (find_file(w->entries, &now->node, &old) && now->node.mode == old.node.mode) {
        report(w, IN_MOVED_FROM, cookie, &old, events);
        report(w, IN_MOVED_TO, cookie, now, events);
        report_contents(w, &old.node, now, events);
        return;
    }
    report(w, (w->mask & IN_CREATE) != 0 ? IN_CREATE : IN_MOVED_TO, cookie, now, events);
    report_contents(w, &(watch_node){0}, now, events);
}

static void compare_entries(const watch *w, cairn_unpack present, watch_events *events)
{
    cairn_unpack olds = w->entries;
    cairn_unpack news = present;
    entry old;
    entry now;
    entry moved;
    bool has_old = next_entry(&olds, &old);
    bool has_new = next_entry(&news, &now);

    while (has_old || has_new) {
        const int order = has_old && has_new ? strcmp(old.name, now.name) : has_new - has_old;

        if (order < 0 && !find_file(present, &old.node, &moved)) {
            report(w, (w->mask & IN_DELETE) != 0 ? IN_DELETE : IN_MOVED_FROM, (uint32_t)events->count + 1, &old,
                   events);
        } else if (order > 0 || (order == 0 && is_written(&old.node, &now.node) &&
                                 (old.node.inode != now.node.inode || old.node.born_ns != now.node.born_ns))) {
            report_arrival(w, &now, events);
        } else if (order == 0) {
            report_contents(w, &old.node, &now, events);
        }
        has_old = order <= 0 ? next_entry(&olds, &old) : has_old;
        has_new = order >= 0 ? next_entry(&news, &now) : has_new;
    }
}

void watch_compare(const watch *w, watch_events *events)
{
    cairn_pack present = {0};
    entry self = {.name = ""};

    if (!watch_read_node(w->path, &self.node)) {
        return;
    }
    report_contents(w, &w->node, &self, events);
    if (S_ISDIR(self.node.mode) && watch_pack_entries(&present, w->path)) {
        events->has_failed |= present.failed;
        compare_entries(w, (cairn_unpack){.data = present.data, .bytes = present.bytes}, events);
    }
    free(present.data);
}

/* As after `mv log log.1`. */
static bool find_renamed(const watch *w, char path[static CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    watch_node node;

    CAIRN_DIR_EACH(sibling, cairn_path_parent(parent, w->path)) {
        if (watch_read_node(cairn_path_join(path, parent, sibling.name), &node) && is_same_file(&node, &w->node)) {
            return true;
        }
    }
    return false;
}

void watch_end(watch *w, watch_events *events)
{
    const entry self = {.name = "", .node = w->node};

    compare_entries(w, (cairn_unpack){0}, events);
    report(w, S_ISDIR(w->node.mode) ? 0 : IN_ATTRIB, 0, &self, events);
    report(w, IN_DELETE_SELF, 0, &self, events);
    watch_add_event(events, w->number, IN_IGNORED, 0, "");
    free(w->path);
    w->path = NULL;
}

void watch_follow(watch *w, watch_events *events)
{
    const entry self = {.name = "", .node = w->node};
    char renamed[CAIRN_PATH_BYTES];
    watch_node now;
    const bool exists = watch_read_node(w->path, &now) && (now.mode & S_IFMT) == (w->node.mode & S_IFMT);

    if (exists && now.inode == w->node.inode && now.born_ns == w->node.born_ns) {
        return;
    }
    if (find_renamed(w, renamed)) {
        report(w, IN_MOVE_SELF, 0, &self, events);
        free(w->path);
        w->path = strdup(renamed);
        events->has_failed |= w->path == NULL;
    } else if (!exists) {
        watch_end(w, events);
    }
}
