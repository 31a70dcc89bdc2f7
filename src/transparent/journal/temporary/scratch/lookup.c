/* Answers what an undo, and the restore of the processes after it, ask about a temporary path of a
 * job script. For example, an undo normally refuses if a file that it must roll back is gone. It
 * need not if a log has a copy of that file (jn_scratch_has_copy).
 *
 * The answers come from two caches, which are loaded on demand and stay until jn_scratch_forget:
 *
 *   current  the sum of the lists that count in this logical host's log
 *   paths    for the logs of all logical hosts, only which paths and which nodes they have
 *
 * Loading takes the lock of a log, so the caller must hold none.
 *
 * An item with JN_ITEM_OMITTED has no copy, one with JN_ITEM_FOREIGN was not written by the run,
 * and one with the mode 0 is a removed path. A *key* identifies a node (proof.h). `is_stale` says
 * that the part was last launched in an earlier session, and `has_moved` that its ranks were on
 * other logical hosts then. */
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "transparent/journal/state.h"

#include <errno.h>

/* The second word of a key in `paths`. The first is the digest of a path, or the key of a node. */
enum { COMES_BACK, OMITTED_KEY, SAVED_KEY };

bool jn_scratch_add_keys(jn_scratch *scratch, const jn_scratch_items *set)
{
    for (const jn_scratch_item *item = set->items; item < set->items + set->count; item++) {
        const uint64_t kind = (item->flags & JN_ITEM_OMITTED) != 0 ? OMITTED_KEY : SAVED_KEY;

        if ((item->flags & JN_ITEM_FOREIGN) == 0 && !jn_table_set(&scratch->paths, item->key, kind, 1)) {
            return false;
        }
    }
    return true;
}

/* Whether a finished step has left this file on a logical host that the present allocation
 * lacks. */
static bool is_homeless(const jn_scratch *scratch, const jn_scratch_item *item, uint64_t logical_host)
{
    const bool is_missing = logical_host > scratch->last_logical_host && logical_host < JN_NAMED_HOST;

    return is_missing && S_ISREG(item->mode) && jn_has_result(scratch, item->part);
}

/* A path comes back unless it is omitted. The directories above it come back in any case. */
static void add_paths(jn_scratch *scratch, const jn_files *files, const jn_scratch_items *set, uint64_t logical_host)
{
    for (const jn_scratch_item *item = set->items; item < set->items + set->count; item++) {
        const bool is_omitted = (item->flags & JN_ITEM_OMITTED) != 0;
        const size_t length = strlen(item->path);

        if ((item->flags & JN_ITEM_FOREIGN) != 0) {
            continue;
        }
        for (size_t at = 1; at <= length; at++) {
            if (at == length ? !is_omitted : item->path[at] == '/') {
                (void)jn_table_set(&scratch->paths, files->digest(item->path, at), COMES_BACK, 1);
            }
        }
        if (scratch->homeless[0] == '\0' && is_homeless(scratch, item, logical_host)) {
            (void)cairn_path_format(scratch->homeless, NULL, "%s", item->path);
        }
    }
}

/* A log that cannot be read is skipped here. The rebuild of its logical host reports it. */
void jn_scratch_load_paths(cairn_journal *journal)
{
    jn_scratch *scratch = &journal->temporary.scratch;

    if (scratch->has_paths) {
        return;
    }
    scratch->has_paths = true;
    CAIRN_DIR_EACH(entry, scratch->root) {
        const char *at = entry.name;
        jn_scratch_items set = {0};
        jn_scratch_log log = {0};
        uint64_t logical_host = 0;

        if (!cairn_take_hex(&at, &logical_host) || *at != '\0' || !jn_log_exists(scratch, logical_host)) {
            continue;
        }
        if (jn_log_open(&log, journal, logical_host, NULL) == CAIRN_OK &&
            jn_log_read(&log, false, &set, NULL) == CAIRN_OK) {
            add_paths(scratch, &journal->disk.files, &set, logical_host);
            (void)jn_scratch_add_keys(scratch, &set);
        }
        jn_log_close(&log);
        jn_items_free(&set);
    }
}

/* Whether a list has the node with this key but no copy of it, so that its data is nowhere else. */
bool jn_scratch_is_only_copy(const cairn_journal *journal, uint64_t key)
{
    return jn_table_get(&journal->temporary.scratch.paths, key, OMITTED_KEY) != 0;
}

bool jn_scratch_is_saved(const cairn_journal *journal, uint64_t key)
{
    return jn_table_get(&journal->temporary.scratch.paths, key, SAVED_KEY) != 0;
}

const jn_scratch_item *jn_scratch_find(cairn_journal *journal, const char *path)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_log log = {0};
    char present[CAIRN_PATH_BYTES];

    path = cairn_journal_present_path(journal, path, present);
    if (!scratch->has_current && jn_log_exists(scratch, scratch->logical_host) &&
        jn_log_open(&log, journal, scratch->logical_host, NULL) == CAIRN_OK) {
        (void)jn_log_read(&log, false, &scratch->current, NULL);
        (void)jn_scratch_add_keys(scratch, &scratch->current);
    }
    jn_log_close(&log);
    scratch->has_current = true;
    return jn_items_find(&scratch->current, path, strlen(path));
}

/* This host's log decides if it has the path. Otherwise the file may be one of another host. */
static bool comes_back(cairn_journal *journal, const char *path)
{
    const jn_scratch_item *item = jn_scratch_find(journal, path);

    if (item != NULL && (item->flags & JN_ITEM_FOREIGN) == 0) {
        return (item->flags & JN_ITEM_OMITTED) == 0;
    }
    jn_scratch_load_paths(journal);
    return jn_table_get(&journal->temporary.scratch.paths, journal->disk.files.digest(path, strlen(path)),
                        COMES_BACK) != 0;
}

/* Whether the run has only appended to the path's file, and another job's file has that name
 * now. */
bool jn_scratch_is_superseded(cairn_journal *journal, const char *path)
{
    const jn_scratch_item *item = journal->temporary.scratch.is_stale ? jn_scratch_find(journal, path) : NULL;
    jn_found found;

    if (item == NULL || (item->flags & (JN_ITEM_APPENDED | JN_ITEM_REWRITTEN | JN_ITEM_OMITTED)) != JN_ITEM_APPENDED) {
        return false;
    }
    if (!jn_is_temporary(journal, path) || jn_find_node(journal, path, &found) != 0) {
        return false;
    }
    /* The other job's file may have the same inode. */
    return found.key != item->key && jn_is_stranger(journal, &found);
}

/* Whether a restoration has made the path's node since this part was last launched. */
bool jn_scratch_is_restored(cairn_journal *journal, const char *path)
{
    jn_found found;

    if (!journal->temporary.scratch.is_stale || !jn_is_temporary(journal, path)) {
        return false;
    }
    return jn_find_node(journal, path, &found) == 0 && jn_is_restored_since_launch(journal, &found);
}

bool jn_scratch_has_copy(cairn_journal *journal, const char *path)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    if (!scratch->is_stale && !scratch->has_moved) {
        return false; /* nothing will be restored from the log */
    }
    return comes_back(journal, path) || jn_scratch_is_superseded(journal, path) ||
           jn_scratch_is_restored(journal, path);
}

/* Whether this host has the file as it was at the snapshot. A closed file that differs from its
 * item may have been edited. One without JN_ITEM_SETTLED was open, or had only just been
 * written. */
bool jn_scratch_restores(cairn_journal *journal, const char *path)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const jn_scratch_item *item = jn_scratch_find(journal, path);
    struct statx about;
    uint64_t key = 0;

    if (item == NULL || item->mode == 0 || (item->flags & JN_ITEM_FOREIGN) != 0) {
        return false;
    }
    if (jn_identify(journal, path, &about, &key) != 0) {
        return false;
    }
    return jn_item_is_alike(item, &about) || (item->flags & JN_ITEM_SETTLED) == 0 || scratch->is_stale;
}

/* Whether another part was the last to change this file, and has removed it or has done so before
 * the run was resumed. */
bool cairn_journal_has_scratch_of_part(cairn_journal *journal, const char *path)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const jn_scratch_item *item = scratch->is_on ? jn_scratch_find(journal, path) : NULL;

    if (item == NULL || item->part == scratch->part || (item->flags & JN_ITEM_FOREIGN) != 0) {
        return false;
    }
    return scratch->is_stale || item->mode == 0;
}

void jn_scratch_forget(jn_scratch *scratch)
{
    jn_items_free(&scratch->current);
    free(scratch->paths.cells);
    scratch->paths = (jn_table){0};
    scratch->has_current = scratch->has_paths = false;
    scratch->homeless[0] = '\0';
}
