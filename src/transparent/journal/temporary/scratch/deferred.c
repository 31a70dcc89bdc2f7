/* A host is rebuilt before its unfinished steps roll back. That would get in the way of a step that
 * has changed a name for which no copy can stand: that of a file which is omitted or is linked to
 * an output, of a directory above one, of one above TMPDIR, or of an output directory above any
 * temporary file. So all names that such a step has changed are *deferred*, with what is below
 * them. They get the script's order: the undo, and then the copies.
 *
 * The same holds after an interrupted undo, whose half-made files only the next undo recognises.
 * But entries that one rebuild has overtaken are never deferred by a later one. */
#include "foundation/base/array.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "transparent/journal/state.h"

#include <fcntl.h>

#define ANY_PATH "" /* in the fact that a step has deferred names */

/* A slot is changed, or has another name of a file that the step has moved, linked or removed. */
enum { UNCHANGED, HARD_LINK, CHANGED };

struct jn_changed_names {
    uint64_t step;
    jn_table slots; /* by the inode of the directory and the digest of the name */
    uint64_t stamp; /* of the program's last change */
};

typedef struct loading {
    cairn_journal *journal;
    const jn_scratch_items *set;
    const jn_scratch_items *parents; /* the directories in which the run has put temporary files */
    jn_changed_names names;
    jn_table nodes; /* that have got or lost a name, by the volume of its directory and the inode */
    jn_table named; /* the inodes of those that have got one */
    jn_kind kind;   /* of the entries that are being read: JN_NAME, and then JN_SEEN */
    bool stores;    /* the host is about to be rebuilt */
    bool is_undo;   /* the source that is being read */
    bool is_interrupted;
} loading;

static cairn_status add_entry(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                              cairn_error *error)
{
    loading *l = context;

    (void)place, (void)error;
    if (entry->kind != l->kind) {
        return CAIRN_OK;
    }
    const uint64_t name = l->journal->disk.files.digest(payload, entry->payload_bytes);
    const jn_id parent = entry->parent;
    jn_table *slots = &l->names.slots;
    bool ok = true;

    if (entry->kind == JN_NAME) {
        l->is_interrupted |= l->is_undo;
        l->names.stamp = jn_max(l->names.stamp, l->is_undo ? 0 : entry->stamp);
        ok &= jn_table_set(slots, parent.inode, name, CHANGED);
        ok &= jn_table_set(&l->nodes, parent.volume, entry->node.inode, 1);
        ok &= jn_table_set(&l->nodes, parent.volume, entry->digest, 1);
        ok &= entry->digest == 0 || jn_table_set(&l->named, entry->digest, 0, 1);
    } else if (jn_type(entry->node) == S_IFREG && jn_table_get(&l->nodes, parent.volume, entry->node.inode) != 0 &&
               jn_table_get(slots, parent.inode, name) == UNCHANGED) {
        ok = jn_table_set(slots, parent.inode, name, HARD_LINK);
    }
    return ok ? CAIRN_OK : CAIRN_E_NOMEM;
}

static void add_source(void *context, const char *directory, jn_name name, jn_header *header)
{
    ((loading *)context)->is_undo = jn_is(name, "undo");
    (void)jn_read_completed(directory, name, header, true, add_entry, context, NULL);
}

/* Returns 0 unless the path has a node that the step can have known. Later ones may reuse inodes. */
static uint64_t old_inode_at(const jn_changed_names *names, const char *path)
{
    struct statx about;

    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_INO | STATX_BTIME, &about) != 0) {
        return 0;
    }
    return (about.stx_mask & STATX_BTIME) != 0 && JN_NS(about.stx_btime) > names->stamp ? 0 : about.stx_ino;
}

/* Sets `top` to the shortest start of the path that ends in one of the slots, if there is one. */
static bool find_changed(const cairn_journal *journal, const jn_changed_names *names, const char *path,
                         char top[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(top, NULL, "/");
    for (const char *at = path; *at == '/';) {
        const size_t length = strcspn(at + 1, "/");
        const uint64_t name = journal->disk.files.digest(at + 1, length);
        const uint32_t slot = jn_table_get(&names->slots, old_inode_at(names, top), name);

        at += 1 + length;
        (void)cairn_path_format(top, NULL, "%.*s", (int)(at - path), path);
        if (slot == CHANGED || (slot == HARD_LINK && old_inode_at(names, top) != 0)) {
            return true;
        }
    }
    return false;
}

static bool needs_undo_first(const loading *l)
{
    const jn_temporary *temporary = &l->journal->temporary;
    char top[CAIRN_PATH_BYTES];

    if (l->names.slots.count == 0 || jn_is_overtaken(l->journal, l->names.step, l->names.stamp)) {
        return false;
    }
    if (l->is_interrupted) {
        return true;
    }
    for (size_t i = 0; i < temporary->scratch.site_directories.count; i++) {
        const char *directory = temporary->scratch.site_directories.items[i];

        if (find_changed(l->journal, &l->names, directory, top) && strcmp(top, directory) != 0) {
            return true;
        }
    }
    for (size_t i = 0; temporary->is_directory_local && i < l->parents->count; i++) {
        char inside[CAIRN_PATH_BYTES];
        const char *path = cairn_path_join(inside, l->parents->items[i].path, "file");

        if (jn_has_temporary_name(temporary, path) && find_changed(l->journal, &l->names, path, top) &&
            !jn_has_temporary_name(temporary, top)) {
            return true;
        }
    }
    for (size_t i = 0; i < l->set->count; i++) {
        const jn_scratch_item *item = &l->set->items[i];
        const bool is_omitted = (item->flags & JN_ITEM_OMITTED) != 0;

        if (item->mode == 0 || (item->flags & JN_ITEM_FOREIGN) != 0 || !(is_omitted || temporary->is_directory_local)) {
            continue;
        }
        if (is_omitted && jn_table_get(&l->named, old_inode_at(&l->names, item->path), 0) != 0) {
            return true; /* a rebuild removes no name of such a file */
        }
        if (find_changed(l->journal, &l->names, item->path, top) &&
            (is_omitted || jn_item_spans(l->journal, item) || !jn_has_temporary_name(temporary, top))) {
            return true;
        }
    }
    return false;
}

/* The script's own undo covers a provisional step. Without memory nothing is deferred, and the
 * step's check refuses. */
static void load_step(void *context, uint64_t step)
{
    loading *l = context;
    jn_scratch *scratch = &l->journal->temporary.scratch;
    jn_deferred *deferred = &scratch->deferred;
    char dir[CAIRN_PATH_BYTES];

    l->names = (jn_changed_names){.step = step};
    l->nodes = l->named = (jn_table){0};
    l->kind = JN_NAME;
    l->is_interrupted = false;
    (void)cairn_rundir_numbered(dir, scratch->dir, RUNDIR_STEP, step, NULL);
    if (cairn_provisional_attempt(dir) == 0) {
        jn_each_source_of_step(l->journal, step, add_source, l);
    }
    if (needs_undo_first(l) && CAIRN_RESERVE(deferred->steps, deferred->capacity, deferred->count + 1)) {
        l->kind = JN_SEEN;
        jn_each_source_of_step(l->journal, step, add_source, l);
        deferred->steps[deferred->count++] = l->names;
    } else {
        if (l->stores && l->names.slots.count > 0) {
            jn_add_overtaken(l->journal, step, l->names.stamp);
        }
        free(l->names.slots.cells);
    }
    free(l->nodes.cells);
    free(l->named.cells);
}

uint64_t jn_deferring_step(const cairn_journal *journal, const char *path)
{
    const jn_deferred *deferred = &journal->temporary.scratch.deferred;
    char top[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < deferred->count; i++) {
        if (find_changed(journal, &deferred->steps[i], path, top)) {
            return deferred->steps[i].step;
        }
    }
    return 0;
}

void jn_defer_items(cairn_journal *journal, jn_scratch_items *set, const jn_scratch_items *parents, bool stores)
{
    jn_deferred *deferred = &journal->temporary.scratch.deferred;

    jn_forget_deferred(deferred);
    if (set->count + parents->count + journal->temporary.scratch.site_directories.count > 0) {
        jn_each_unfinished_step(journal, load_step,
                                &(loading){.journal = journal, .set = set, .parents = parents, .stores = stores});
    }
    for (size_t i = 0; stores && i < deferred->count; i++) {
        jn_add_deferral(journal, deferred->steps[i].step, ANY_PATH);
    }
    for (size_t i = 0; i < set->count; i++) {
        const uint64_t step = jn_deferring_step(journal, set->items[i].path);

        set->items[i].flags |= step != 0 ? JN_ITEM_DEFERRED : 0;
        if (step != 0 && stores) {
            jn_add_deferral(journal, step, set->items[i].path);
        }
    }
}

bool jn_may_have_deferred(cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    return scratch->part != 0 && scratch->is_stale && (journal->temporary.is_dry || jn_has_deferral(journal, ANY_PATH));
}

bool jn_is_deferred(cairn_journal *journal, const jn_scratch_items *view, const char *path)
{
    jn_scratch *scratch = &journal->temporary.scratch;

    if (!scratch->deferred.has_own && jn_may_have_deferred(journal)) {
        jn_scratch_items parents = {0};

        (void)jn_scratch_read_made(journal, NULL, &parents, NULL); /* the rebuild reports a failure */
        load_step(&(loading){.journal = journal, .set = view, .parents = &parents}, scratch->part);
        jn_items_free(&parents);
    }
    scratch->deferred.has_own = true;
    return jn_deferring_step(journal, path) != 0;
}

/* A dry run comes before the rebuild, so it has no facts. */
static bool is_due(cairn_journal *journal, const jn_scratch_items *view, const char *path)
{
    return journal->temporary.is_dry ? jn_is_deferred(journal, view, path) : jn_has_deferral(journal, path);
}

bool jn_list_deferred(cairn_journal *journal, const jn_scratch_items *view, jn_scratch_items *set)
{
    jn_table linked = {0};
    bool ok = true;

    for (size_t i = 0; ok && i < view->count; i++) {
        const jn_scratch_item *item = &view->items[i];

        if ((item->flags & JN_ITEM_LINKED) != 0 && is_due(journal, view, item->path)) {
            ok = jn_table_set(&linked, item->key, 0, 1);
        }
    }
    for (size_t i = 0; ok && i < view->count; i++) {
        const jn_scratch_item *item = &view->items[i];

        if (jn_table_get(&linked, item->key, 0) != 0 || is_due(journal, view, item->path)) {
            ok = jn_items_put(set, item, item->path, jn_item_target(item));
        }
    }
    free(linked.cells);
    return ok;
}

void jn_forget_deferred(jn_deferred *deferred)
{
    for (size_t i = 0; i < deferred->count; i++) {
        free(deferred->steps[i].slots.cells);
    }
    free(deferred->steps);
    *deferred = (jn_deferred){0};
}
