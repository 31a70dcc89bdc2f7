/* Finds the files that have other inode or device numbers than at a snapshot. Programs such as rm
 * and tar compare these numbers with those that they remember, so the agents go on showing them the
 * old ones (docs/internals/inodes.md). The list has two sources:
 *
 *   - An undo that creates a removed node anew writes an ALIAS entry with the old and the new id
 *     into its log. The logs of all undos since the snapshot are followed in their order. If one
 *     has made inode 5 into 9, and the next 9 into 7, the list says that 5 has become 7.
 *   - Temporary files and the working directory may be replaced without an undo. So the snapshot
 *     has their paths and numbers, which are compared with the present ones. That also tells which
 *     devices have other numbers on this host. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"
#include "transparent/journal/store/volumes.h"

#include <fcntl.h>
#include <sys/sysmacros.h>

/* Returns false if nothing is at the path. */
static bool read_numbers(const char *path, uint64_t *device, uint64_t *inode)
{
    struct statx about;

    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_INO, &about) != 0) {
        return false;
    }
    *device = makedev(about.stx_dev_major, about.stx_dev_minor);
    *inode = about.stx_ino;
    return true;
}

/* ---------------------------------------------------------------- at a snapshot */

static bool add_path(jn_scratch_items *set, const char *path)
{
    return jn_items_put(set, &(jn_scratch_item){0}, path, "");
}

/* Adds the existing paths of `set` to journal->numbered, except those that the job has not written
 * (JN_ITEM_FOREIGN). A rank follows the temporary files that it has saved. A job script, and a
 * step's lowest rank on each host, follow all that the host has. */
bool jn_follow_inodes(cairn_journal *journal, const jn_scratch_items *set)
{
    for (size_t i = 0; i < set->count; i++) {
        const jn_scratch_item *item = &set->items[i];

        if (item->mode != 0 && (item->flags & JN_ITEM_FOREIGN) == 0 && !add_path(&journal->numbered, item->path)) {
            return false;
        }
    }
    return true;
}

/* Packs the numbers and the path. Returns false, and packs nothing, if the path does not exist. */
static bool save_path(cairn_pack *pack, const char *path)
{
    uint64_t device = 0;
    uint64_t inode = 0;

    if (!read_numbers(path, &device, &inode)) {
        return false;
    }
    cairn_pack_u64(pack, device);
    cairn_pack_u64(pack, inode);
    cairn_pack_text(pack, path, strlen(path) + 1);
    return true;
}

/* Paths that no longer exist are dropped from the list, so that it does not grow for ever. */
bool cairn_journal_save_inodes(cairn_journal *journal, cairn_pack *pack)
{
    jn_scratch_items left = {0};
    bool ok = true;

    (void)save_path(pack, journal->temporary.work);
    (void)pthread_mutex_lock(&journal->lock);
    for (size_t i = 0; i < journal->numbered.count; i++) {
        if (save_path(pack, journal->numbered.items[i].path)) {
            ok &= add_path(&left, journal->numbered.items[i].path);
        }
    }
    jn_items_free(&journal->numbered);
    journal->numbered = left;
    (void)pthread_mutex_unlock(&journal->lock);
    return ok && cairn_pack_ok(pack);
}

/* ---------------------------------------------------------------- at a restore */

typedef struct search {
    cairn_journal *journal;
    cairn_renumbering devices, files; /* the two halves of the result */
    /* The nodes of the ALIAS entries so far. An item counts only if its `device` is not 0, which
     * means that an undo has made the node, and that this host has it. */
    cairn_renumbering aliased;
    jn_table by_id;  /* the index in `aliased` plus 1 */
    jn_table taken;  /* by device: the inodes that `aliased` has brought into `files` */
    bool has_failed; /* for lack of memory */
    jn_volumes volumes;
} search;

static void append(search *s, cairn_renumbering *list, cairn_renumbered item)
{
    cairn_renumbered *added = CAIRN_APPEND(list->items, list->count, list->capacity);

    if (added != NULL) {
        *added = item;
    }
    s->has_failed |= added == NULL;
}

/* Returns the inode that the node with this id had at the snapshot. Its item in `aliased` is
 * voided, and put_node appends a new one, so that the list stays in the order of the changes. */
static uint64_t take_node(search *s, jn_id id)
{
    const uint32_t at = jn_table_get(&s->by_id, id.volume, id.inode);

    if (at == 0) {
        return id.inode;
    }
    s->aliased.items[at - 1].device = 0;
    return s->aliased.items[at - 1].was;
}

static void put_node(search *s, jn_id id, uint64_t was, uint64_t device)
{
    append(s, &s->aliased, (cairn_renumbered){.device = device, .was = was, .is = id.inode});
    s->has_failed |= !jn_table_set(&s->by_id, id.volume, id.inode, (uint32_t)s->aliased.count);
}

/* Returns the present device of the mount point that an ALIAS has as its payload. Returns 0 if that
 * is another host's disk, and for a symbolic link, whose id is not its inode. A volume's id is the
 * digest of its mount point, combined with the host if the disk is local, and has the type in its
 * low four bits. */
static uint64_t device_of(const jn_files *files, const jn_entry *alias, const char *payload)
{
    const uint64_t host = (alias->node.volume ^ files->digest(payload, alias->payload_bytes)) >> 4;
    char root[CAIRN_PATH_BYTES];
    uint64_t device = 0;
    const bool is_on_other_host = host != 0 && host != files->host >> 4;

    if (alias->payload_bytes == 0 || jn_type(alias->node) == S_IFLNK || is_on_other_host) {
        return 0;
    }
    (void)snprintf(root, sizeof root, "%.*s", (int)alias->payload_bytes, payload);
    (void)read_numbers(root, &device, &(uint64_t){0});
    return device;
}

/* An ALIAS says that the node with the id `node` now has the id `parent`. The two ids are
 * exchanged: a node that had the new id is gone, and is found under the old one when its own ALIAS
 * comes. */
static cairn_status follow_alias(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                 cairn_error *error)
{
    search *s = context;

    (void)log_offset;
    (void)error;
    if (entry->kind == JN_ALIAS) {
        jn_entry alias = *entry;

        s->has_failed |= !jn_volumes_learn(&s->volumes, entry, payload);
        /* If this host has the disk of an absent one, the entry gets this host's ids. */
        (void)jn_volumes_translate(&s->volumes, &alias);
        const uint64_t was = take_node(s, alias.node);

        put_node(s, alias.node, take_node(s, alias.parent), 0);
        put_node(s, alias.parent, was, device_of(&s->journal->disk.files, &alias, payload));
    }
    return CAIRN_OK;
}

/* Follows the ALIAS entries of a log, unless it is only about another host's disks. Rank 0 undoes
 * the shared files, and the other ranks only those of their own hosts. A log of rank 0 counts as
 * one of its host too if that undo has finished only the host's own disks. */
static cairn_status read_log(search *s, jn_name name, cairn_error *error)
{
    char host[CAIRN_HOST_NAME_BYTES];
    jn_header header;
    const cairn_status status = jn_read_header(s->journal->directory, name, &header, &(int64_t){0}, error);
    const bool is_private = name.rank != 0 || (header.flags & (JN_HOST_FINISHED | JN_DIR_FINISHED)) == JN_HOST_FINISHED;

    if (status != CAIRN_OK || (is_private && strcmp(header.host, cairn_host_name(host)) != 0)) {
        return status;
    }
    return jn_read_entries(s->journal->directory, name, &header, true, follow_alias, s, error);
}

static int by_generation(const void *left, const void *right)
{
    const jn_name *a = left;
    const jn_name *b = right;

    return (a->generation > b->generation) - (a->generation < b->generation);
}

static cairn_status stop_at_alias(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                  cairn_error *error)
{
    (void)context;
    (void)payload;
    (void)log_offset;
    (void)error;
    return entry->kind == JN_ALIAS ? CAIRN_E_STOPPED : CAIRN_OK;
}

/* A log that cannot be read counts, so that the ranks that need it report that. */
static bool may_have_alias(const char *directory, jn_name log)
{
    jn_header header;

    return jn_read_header(directory, log, &header, &(int64_t){0}, NULL) != CAIRN_OK ||
           jn_read_entries(directory, log, &header, true, stop_at_alias, NULL, NULL) != CAIRN_OK;
}

/* Only rank 0 searches the logs, and names those that it finds to the other ranks. */
cairn_status jn_find_alias_logs(const char *directory, cairn_journal_position position, jn_listing *logs,
                                cairn_error *error)
{
    size_t left = 0;

    cairn_fs_refresh(AT_FDCWD, directory);
    const cairn_status status = jn_list(directory, logs, error);

    for (size_t i = 0; i < logs->count; i++) {
        const jn_name name = logs->names[i];

        if (jn_is(name, "undo") && name.generation > position.generation && may_have_alias(directory, name)) {
            logs->names[left++] = name;
        }
    }
    logs->count = left;
    if (left > 0) {
        qsort(logs->names, left, sizeof *logs->names, by_generation);
    }
    return status;
}

/* Adds the nodes that the undos have made anew to s->files. */
static cairn_status read_logs(search *s, cairn_error *error)
{
    const jn_listing *logs = &s->journal->alias_logs;
    cairn_status status = CAIRN_OK;

    s->volumes = (jn_volumes){.disk = &s->journal->disk};
    if (logs->count > 0) {
        cairn_fs_refresh(AT_FDCWD, s->journal->directory);
    }
    for (size_t i = 0; status == CAIRN_OK && i < logs->count; i++) {
        status = read_log(s, logs->names[i], error);
    }
    jn_volumes_free(&s->volumes);
    for (size_t i = 0; i < s->aliased.count; i++) {
        const cairn_renumbered node = s->aliased.items[i];

        if (node.device != 0) {
            append(s, &s->files, node);
            s->has_failed |= !jn_table_set(&s->taken, node.device, node.was, 1);
            s->has_failed |= !jn_table_set(&s->taken, node.device, node.is, 1);
        }
    }
    return status;
}

/* If one file system has become two, or two have become one, the first path decides. */
static void add_device(search *s, uint64_t was, uint64_t is)
{
    for (size_t i = 0; i < s->devices.count; i++) {
        if (s->devices.items[i].was == was || s->devices.items[i].is == is) {
            return;
        }
    }
    append(s, &s->devices, (cairn_renumbered){CAIRN_DEVICES, was, is});
}

/* Compares the numbers that the snapshot has for each path with the present ones. These override
 * the logs, since the copy of a temporary file may have replaced what an undo has made. So a file
 * with unchanged numbers is listed too if the logs have used its inode. */
static void compare_paths(search *s, cairn_unpack *saved)
{
    char present[CAIRN_PATH_BYTES];

    while (cairn_unpack_left(saved) > 0) {
        const uint64_t device = cairn_unpack_u64(saved);
        cairn_renumbered file = {.was = cairn_unpack_u64(saved)};
        size_t bytes = 0;
        const char *path = (const char *)cairn_unpack_text(saved, &bytes);

        if (saved->bad || bytes == 0 || path[bytes - 1] != '\0') {
            saved->bad = true;
            return;
        }
        path = cairn_journal_present_path(s->journal, path, present);
        s->has_failed |= !add_path(&s->journal->numbered, path);
        if (!read_numbers(path, &file.device, &file.is) || file.was == 0 || file.is == 0) {
            continue;
        }
        add_device(s, device, file.device);
        if (file.was != file.is || jn_table_get(&s->taken, file.device, file.is) != 0) {
            append(s, &s->files, file);
        }
    }
}

cairn_renumbering cairn_journal_find_renumbered(cairn_journal *journal, cairn_unpack saved)
{
    search s = {.journal = journal};
    cairn_error error;
    char text[sizeof error.text + 120];
    cairn_status status = read_logs(&s, &error);

    compare_paths(&s, &saved);
    if (s.files.count > 0) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "%zu files may have other inodes than at the snapshot", s.files.count);
    }
    for (size_t i = 0; i < s.files.count; i++) {
        /* The result is one list, with the devices first. */
        append(&s, &s.devices, s.files.items[i]);
    }
    if (s.has_failed) {
        status = cairn_fail(&error, CAIRN_E_NOMEM, "there is no memory for the old ones");
    } else if (saved.bad) {
        status = cairn_fail(&error, CAIRN_E_CORRUPT, "the snapshot's list of them is damaged");
    } else if (s.devices.count > CAIRN_RENUMBERED_MAX) {
        status = cairn_fail(&error, CAIRN_E_FULL, "only %d can be kept", CAIRN_RENUMBERED_MAX);
    }
    if (status != CAIRN_OK) {
        (void)snprintf(text, sizeof text,
                       "restored files may show other inode numbers, which can disturb a running rm, cp or tar: %s",
                       error.text);
        jn_record_inexact(&journal->options, NULL, text);
    }
    free(s.files.items);
    free(s.aliased.items);
    free(s.by_id.cells);
    free(s.taken.cells);
    return s.devices;
}
