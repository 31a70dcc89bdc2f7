/* Checks and restores the temporary files of one host (restore.h). Anything may have happened to
 * their paths since the snapshot: the disk may be as the job left it, may have been cleaned, or may
 * be that of another host, on which another job uses the same names.
 *
 * So `examine` looks at the path of each saved item, and its finding decides what is done:
 *
 *   JN_FOUND_NOTHING   The node is made from its copy.
 *   JN_FOUND_KEPT      The node is left alone.
 *   JN_FOUND_OWN       The node is replaced if it differs from the copy.
 *   JN_FOUND_DOUBTFUL  A node that differs is set aside, and then replaced.
 *   JN_FOUND_FOREIGN   The resume is refused. With --force the node is set aside.
 *
 * In the last two cases, jn_reconcile first reads the file. It may find that the file can stay,
 * because it equals the copy or is a log that several jobs append to. Begin at check_item for the
 * check, and at jn_restore for the restoration.
 *
 * An item (store/store.h) with the mode 0 is a removed path. An OMITTED one has no copy, a FOREIGN
 * one was not written by the run, and a LINKED one has several names. A *key* identifies a node
 * (proof.h). `was_here` says that the files have not been on another host meanwhile. */
#include "foundation/base/fail.h"
#include "foundation/base/invariant.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <unistd.h>

typedef struct restoring {
    jn_restoration task;
    cairn_journal *journal;
    const jn_files *files;
    /* Outside a job script, the undo rolls back all writers of these files, so a file that has
     * stayed on this host is right afterwards. A step may have rolled back on another host. */
    bool trusts_undo;
    bool has_separated; /* a finding has said that a file has lost its hard links */
    jn_clearing clearing;
    jn_table twins;               /* by a linked file's key: its first name's index plus 1 */
    jn_table made;                /* the indexes of the directories that are made anew */
    char store[CAIRN_PATH_BYTES]; /* the buffer of store_of */
} restoring;

cairn_status jn_scratch_object(const cairn_journal *journal, bool force, cairn_error *error, const char *format, ...)
{
    char what[sizeof error->text];
    char text[sizeof what + 100];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    if (!force) {
        return cairn_fail(error, CAIRN_E_BUSY, "%s, or add --force to resume all the same", what);
    }
    (void)snprintf(text, sizeof text, "%s; as --force demands, the run continues, but its results may be wrong", what);
    journal->options.warn(journal->options.context, text);
    return CAIRN_OK;
}

int jn_make_parents(char *path)
{
    int failure = 0;

    for (char *slash = strchr(path + 1, '/'); failure == 0 && slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (access(path, F_OK) != 0 && mkdir(path, S_IRWXU) != 0 && errno != EEXIST) {
            failure = errno;
        }
        *slash = '/';
    }
    return failure;
}

/* The nearest directory that exists must be writable. One of the user's own is no obstacle, since
 * the run may have made it or taken away its permissions. */
int jn_check_parents(const char *path)
{
    char above[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_path_format(above, NULL, "%s", path);
    for (char *slash = NULL; (slash = strrchr(above, '/')) != NULL;) {
        const char *directory = slash == above ? "/" : above;

        *slash = '\0';
        if (lstat(directory, &about) == 0) {
            return about.st_uid == geteuid() || access(directory, W_OK | X_OK) == 0 ? 0 : errno;
        }
    }
    return 0;
}

/* ---------------------------------------------------------------- what is there */

static bool has(const jn_scratch_item *item, uint64_t flags)
{
    return (item->flags & flags) != 0;
}

static uint32_t index_of(const restoring *r, const jn_scratch_item *item)
{
    CAIRN_ASSERT(item >= r->task.set->items);
    CAIRN_ASSERT(item < r->task.set->items + r->task.set->count);
    return (uint32_t)(item - r->task.set->items);
}

/* All hosts see a rank's file that is on DIR's file system, so rank 0 restores it. */
static bool is_seen_by_all(const restoring *r, const jn_scratch_item *item)
{
    return r->task.store == NULL && !has(item, JN_ITEM_PRIVATE);
}

/* Whether this rank must see to it that the item's node exists. */
static bool is_due(const restoring *r, const jn_scratch_item *item)
{
    if (item->mode == 0 || has(item, JN_ITEM_FOREIGN | JN_ITEM_DECLINED)) {
        return false;
    }
    return !is_seen_by_all(r, item) || r->journal->options.rank == 0;
}

static const char *store_of(restoring *r, const jn_scratch_item *item)
{
    const cairn_journal_position position = r->journal->temporary.position;
    const jn_name name = {"temporary", position.generation, position.attempt, (uint32_t)item->rank};

    return r->task.store != NULL ? r->task.store : jn_path(r->store, r->journal->directory, name);
}

bool jn_item_spans(cairn_journal *journal, const jn_scratch_item *item)
{
    return has(item, JN_ITEM_LINKED) && !journal->is_copy &&
           jn_has_fact(journal, &(jn_found){.key = item->key}, JN_FACT_SPANS);
}

/* Says what has the item's path, and describes that node in *present. It reads no contents, so
 * `reconcile` may still revise JN_FOUND_DOUBTFUL and JN_FOUND_FOREIGN. */
static jn_finding examine(const restoring *r, const jn_scratch_item *item, jn_found *present)
{
    const int failure = jn_find_node(r->journal, item->path, present);

    if (failure != 0) {
        return failure == EACCES && has(item, JN_ITEM_OMITTED) ? JN_FOUND_KEPT : JN_FOUND_NOTHING;
    }
    const bool has_copy = !has(item, JN_ITEM_OMITTED);
    const bool is_same = present->key == item->key || (!has_copy && jn_is_remade(r->journal, present, item->key));
    const bool has_stayed = is_same && (r->task.was_here || is_seen_by_all(r, item));
    /* The undo alone makes such a file right. It cannot follow all links of a file, though, and in
     * a copied run the original may have changed it. */
    const bool is_undone = r->trusts_undo && !has(item, JN_ITEM_LINKED) && !r->journal->is_copy;

    if (!is_same && has_copy) {
        if (!S_ISDIR(present->about.stx_mode) && jn_remember_if_from_image(r->journal, item->path)) {
            return JN_FOUND_OWN; /* replacing a file of a container's image loses nothing */
        }
        if (r->task.was_here && jn_scratch_is_only_copy(r->journal, present->key)) {
            return JN_FOUND_FOREIGN; /* nothing else has its data */
        }
    }
    if (has_stayed && jn_item_spans(r->journal, item)) { /* a copy would break its links */
        return JN_FOUND_KEPT;
    }
    /* An equal size and time prove nothing, since a store to a mapping may change neither. */
    if (has_copy && !(has_stayed && is_undone)) {
        const jn_owner owner = jn_find_owner(r->journal, present);

        if (owner == JN_OWNER_RUN) {
            return JN_FOUND_OWN;
        }
        if (owner == JN_OWNER_MIXED || (is_same && r->trusts_undo && S_ISREG(item->mode))) {
            return JN_FOUND_DOUBTFUL;
        }
    }
    return has_stayed || jn_item_is_alike(item, &present->about) ? JN_FOUND_KEPT : JN_FOUND_FOREIGN;
}

/* The user may have copied a run, and may continue both. The original would take a file that keeps
 * its old inode for its own. */
static bool needs_new_inode(const restoring *r, const jn_scratch_item *item)
{
    return r->trusts_undo && r->journal->is_copy && S_ISREG(item->mode);
}

/* Whether a node that the run has made needs at most another mode or time. */
static bool is_right(restoring *r, const jn_scratch_item *item, const jn_found *present, jn_finding found)
{
    const struct statx *about = &present->about;

    if ((found != JN_FOUND_OWN && found != JN_FOUND_DOUBTFUL) || needs_new_inode(r, item)) {
        return false;
    }
    if (!S_ISREG(item->mode) || !S_ISREG(about->stx_mode)) {
        return jn_item_is_alike(item, about);
    }
    if (about->stx_size != item->size || (about->stx_nlink > 1 && !has(item, JN_ITEM_LINKED))) {
        return false;
    }
    return (found == JN_FOUND_OWN || jn_item_is_alike(item, about)) &&
           jn_pack_equals(r->journal, store_of(r, item), item);
}

/* Reads a file that is not proven to be the run's, and revises the finding. With `acts`, a file
 * that is kept also gets the lines that it lacks. */
static cairn_status reconcile(restoring *r, const jn_scratch_item *item, const jn_found *present, bool acts,
                              jn_finding *found)
{
    const jn_finding before = *found;

    if (before < JN_FOUND_DOUBTFUL || !S_ISREG(item->mode)) {
        return CAIRN_OK;
    }
    const cairn_status status =
        jn_reconcile(&r->clearing, store_of(r, item), item, present, acts, found, r->task.error);

    if (before == JN_FOUND_DOUBTFUL && *found == JN_FOUND_KEPT && needs_new_inode(r, item)) {
        *found = JN_FOUND_OWN; /* it has exactly the bytes of the copy */
    }
    return status;
}

/* The temporary files in a copy of the working directory were copied with the run. */
static bool is_copied_along(const restoring *r, const jn_scratch_item *item)
{
    return r->journal->is_copy && jn_is_in_workdir(r->journal, item->path);
}

static void debug(const jn_scratch_item *item, const jn_found *present, jn_finding found, const char *result)
{
    static const char *const findings[] = {"nothing", "a node that serves", "the run's node",
                                           "a node that others may have changed", "a foreign node"};

    CAIRN_DEBUG(DEBUG_JOURNAL,
                "the temporary file %s %s: expected mode %" PRIo64 ", size %" PRIu64 ", time %" PRIu64
                "; found %s with mode %o, size %" PRIu64 ", time %" PRIu64,
                item->path, result, item->mode, item->size, item->mtime, findings[found],
                (unsigned)present->about.stx_mode, (uint64_t)present->about.stx_size, JN_NS(present->about.stx_mtime));
}

/* Another job has the name of a directory that this host is only offered (catalog.c). Nothing may
 * be created in another user's directory, or behind a symbolic link. So the offered items below it
 * are declined. Returns true, and declines `top` too, if no other item below it is needed. */
static bool decline(const restoring *r, const jn_scratch_item *top)
{
    const jn_scratch_items *set = r->task.set;
    jn_scratch_item *first = &set->items[index_of(r, top)];
    bool is_needed = false;

    for (jn_scratch_item *item = first + 1; item < set->items + set->count && cairn_starts_with(item->path, top->path);
         item++) {
        if (cairn_path_is_within(item->path, top->path)) {
            item->flags |= has(item, JN_ITEM_OFFERED) ? JN_ITEM_DECLINED : 0;
            is_needed |= is_due(r, item);
        }
    }
    first->flags |= is_needed ? 0 : JN_ITEM_DECLINED;
    return !is_needed;
}

/* Refuses an item that has no copy, or whose name another job's node has. */
static cairn_status refuse(const restoring *r, const jn_scratch_item *item, const jn_found *present, jn_finding found)
{
    char host[CAIRN_HOST_NAME_BYTES];

    debug(item, present, found, "cannot be restored");
    if (has(item, JN_ITEM_OMITTED)) {
        return jn_scratch_object(r->journal, r->task.force, r->task.error,
                                 "%.200s %s on %.40s, and snapshots lack that temporary file (see "
                                 "CAIRN_TEMPORARY_SIZE). Resume where it is, copy it with `cp -p`",
                                 item->path, found == JN_FOUND_NOTHING ? "is missing" : "is another file",
                                 cairn_host_name(host));
    }
    if (has(item, JN_ITEM_OFFERED) && decline(r, item)) {
        return CAIRN_OK;
    }
    return jn_scratch_object(r->journal, r->task.force, r->task.error,
                             "%.200s on %.40s is not the job's, which needs that name. Move it away", item->path,
                             cairn_host_name(host));
}

/* Turns 0 or an errno into a status. CAIRN_E_AGAIN means that the name was taken meanwhile. */
static cairn_status conclude(const restoring *r, const jn_scratch_item *item, int failure)
{
    char host[CAIRN_HOST_NAME_BYTES];

    if (failure == 0) {
        return CAIRN_OK;
    }
    return cairn_fail(r->task.error, failure == EEXIST ? CAIRN_E_AGAIN : CAIRN_E_BUSY,
                      "the temporary %s %s cannot be restored on %s: %s. The job remembers that name, so resume "
                      "where it can be created",
                      S_ISDIR(item->mode) ? "directory" : "file", item->path, cairn_host_name(host), strerror(failure));
}

/* Tells jn_sweep whether a node of the run must stay. Besides those of the set, that holds for a
 * node that the snapshot has on another host, or of which it has no copy. */
static bool is_wanted(void *context, const jn_found *found)
{
    const restoring *r = context;
    const jn_scratch_item *item = jn_items_find(r->task.set, found->path, strlen(found->path));

    if ((item != NULL && item->mode != 0) || !jn_is_temporary(r->journal, found->path)) {
        return true;
    }
    return jn_scratch_is_only_copy(r->journal, found->key) ||
           (jn_catalog_find(r->journal, found->path) & ~(uint32_t)JN_IS_GUARDED) != 0;
}

static cairn_status begin(restoring *r, jn_restoration task)
{
    cairn_journal *journal = task.journal;

    *r = (restoring){.task = task,
                     .journal = journal,
                     .files = &journal->disk.files,
                     .trusts_undo = !journal->temporary.scratch.is_on};
    r->clearing =
        (jn_clearing){.journal = journal, .is_rolled_back = task.was_here, .is_wanted = is_wanted, .context = r};
    jn_forget_facts(&journal->temporary.facts);
    return jn_items_sort(task.set) ? CAIRN_OK : jn_scratch_no_memory(task.error);
}

static void end(restoring *r)
{
    jn_end_clearing(&r->clearing);
    jn_disk_forget(&r->journal->disk);
    free(r->twins.cells);
    free(r->made.cells);
}

/* ---------------------------------------------------------------- the check */

/* Whether the restoration will make the item's directory anew, so that it will be empty. */
static bool is_in_new_directory(const restoring *r, const jn_scratch_item *item)
{
    const jn_scratch_item *parent =
        jn_items_find(r->task.set, item->path, (size_t)(strrchr(item->path, '/') - item->path));

    return parent != NULL && jn_table_get(&r->made, index_of(r, parent), 0) != 0;
}

/* Checks that an item can be restored, and verifies its copy if that will be needed. `moved` is the
 * item with the path that its node has before the undo, or NULL if the path will be empty. */
static cairn_status check_item(restoring *r, const jn_scratch_item *item, const jn_scratch_item *moved)
{
    jn_found present = {0};
    jn_finding found = moved != NULL ? examine(r, moved, &present) : JN_FOUND_NOTHING;
    cairn_status status = CAIRN_OK;

    if (has(item, JN_ITEM_OMITTED)) {
        /* An item without a key was in a directory that the job had made unreadable. */
        const bool is_unknown = item->key == 0 && found == JN_FOUND_FOREIGN;

        return found == JN_FOUND_KEPT || is_unknown ? CAIRN_OK : refuse(r, item, &present, found);
    }
    if (found != JN_FOUND_NOTHING && is_copied_along(r, item)) {
        found = JN_FOUND_DOUBTFUL;
    } else if (found == JN_FOUND_FOREIGN && !jn_scratch_is_only_copy(r->journal, present.key)) {
        status = reconcile(r, moved, &present, false, &found);
    }
    if (status != CAIRN_OK || found == JN_FOUND_KEPT || is_right(r, moved, &present, found)) {
        return status;
    }
    if (found == JN_FOUND_FOREIGN) {
        status = refuse(r, item, &present, found);
    } else if (found == JN_FOUND_NOTHING && moved != NULL) {
        status = conclude(r, item, jn_check_parents(moved->path));
    }
    if (status != CAIRN_OK || has(item, JN_ITEM_DECLINED)) {
        return status;
    }
    if (S_ISDIR(item->mode) && !jn_table_set(&r->made, index_of(r, item), 0, 1)) {
        return jn_scratch_no_memory(r->task.error);
    }
    return jn_pack_verify(store_of(r, item), item, r->task.error);
}

static cairn_status check_after_undo(restoring *r, const jn_forecast *forecast, const jn_scratch_item *item)
{
    char text[2 * CAIRN_PATH_BYTES];
    jn_scratch_item moved = *item;
    const jn_outlook outlook = jn_forecast_path(forecast, item->path, text);

    if (outlook == JN_OUTLOOK_RESTORED) {
        return CAIRN_OK;
    }
    if (outlook == JN_OUTLOOK_EMPTY || is_in_new_directory(r, item)) {
        return check_item(r, item, NULL);
    }
    /* The target of a symbolic link follows an item's path. */
    (void)snprintf(text + strlen(text) + 1, CAIRN_PATH_BYTES, "%s", jn_item_target(item));
    moved.path = text;
    return check_item(r, item, &moved);
}

cairn_status jn_check_restoration(jn_restoration task, const jn_plan *plan)
{
    jn_forecast forecast;
    restoring r;
    cairn_status status = begin(&r, task);

    if (!jn_forecast_begin(&forecast, plan)) {
        status = jn_scratch_no_memory(task.error);
    }
    forecast.next = task.steps;
    for (size_t i = 0; status == CAIRN_OK && i < task.set->count; i++) {
        if (is_due(&r, &task.set->items[i])) {
            status = check_after_undo(&r, &forecast, &task.set->items[i]);
        }
    }
    jn_forecast_free(&forecast);
    end(&r);
    return status;
}

/* ---------------------------------------------------------------- the restoration */

/* Whether a file that was not saved has been lost with its directory. Another job that removes or
 * changes its own file in a directory that stays is no loss. */
static bool is_lost(const restoring *r, const jn_scratch_item *item)
{
    char parent[CAIRN_PATH_BYTES];
    jn_found present;

    if (!has(item, JN_ITEM_FOREIGN) || examine(r, item, &present) == JN_FOUND_KEPT) {
        return false;
    }
    return !r->task.was_here || jn_find_node(r->journal, cairn_path_parent(parent, item->path), &present) != 0 ||
           ((item->flags & JN_ITEM_REWRITTEN) == 0 && !jn_is_made(r->journal, &present));
}

/* Such a file may be another job's. It was this one's, as after scp, if the job looks for it. */
static void doubt_lost(const restoring *r)
{
    cairn_pack paths = {0};

    for (size_t i = 0; !r->task.force && i < r->task.set->count; i++) {
        const jn_scratch_item *item = &r->task.set->items[i];

        if (is_lost(r, item)) {
            cairn_pack_bytes(&paths, item->path, strlen(item->path) + 1);
        }
    }
    jn_doubt_paths(r->journal, &r->journal->temporary.scratch.logical_host, 1, &paths);
    free(paths.data);
}

/* Whether other jobs may append to the file too, as to a common log. */
static bool may_be_common(const jn_scratch_item *item)
{
    return S_ISREG(item->mode) && has(item, JN_ITEM_APPENDED) && !has(item, JN_ITEM_REWRITTEN);
}

/* Gives a node of the run the time and the mode of its item, and vouches for it. Returns 0 or an
 * errno. */
static int set_attributes(const restoring *r, const jn_scratch_item *item, const char *path, uint32_t extra_mode)
{
    const jn_files *files = r->files;

    if (S_ISLNK(item->mode)) {
        return 0;
    }
    int failure = files->set_time(files->context, path, (int64_t)item->mtime);

    if (failure == 0) {
        failure = files->set_mode(files->context, path, (item->mode & 07777) | extra_mode);
    }
    if (failure == 0) {
        jn_vouch(r->journal, path);
    }
    return failure;
}

/* Makes the item's node under the name `spare`. A directory stays writable until finish_directory,
 * since it is yet to get its contents. */
static cairn_status fill(restoring *r, const jn_scratch_item *item, const char *spare)
{
    const jn_files *files = r->files;
    cairn_status status =
        conclude(r, item, files->make(files->context, spare, (item->mode & S_IFMT) | S_IRWXU, jn_item_target(item)));

    if (status == CAIRN_OK && S_ISREG(item->mode)) {
        status = jn_pack_extract(files, store_of(r, item), item, spare, r->task.error);
    }
    /* A later undo takes a file that has survived a crash of the host for complete. */
    if (status == CAIRN_OK && r->trusts_undo && item->size > 0) {
        status = conclude(r, item, files->sync(files->context, spare));
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (may_be_common(item)) {
        jn_mark_copy(spare, item->key);
    }
    const int failure = jn_give_attributes(files, item, spare);

    if (failure != 0 && !r->task.force) {
        return conclude(r, item, failure);
    }
    return conclude(r, item, set_attributes(r, item, spare, S_ISDIR(item->mode) ? S_IRWXU : 0));
}

static void note_restored(const restoring *r, const char *path)
{
    jn_found found;

    if (r->journal->temporary.scratch.is_on && jn_find_node(r->journal, path, &found) == 0) {
        jn_add_fact(r->journal, &found, JN_FACT_RESTORED);
    }
}

/* A node gets its name only when it is complete and has its facts. The spare name is the same in
 * each resume of this run, so the next one removes what a kill has left under it. */
static cairn_status make_node(restoring *r, const jn_scratch_item *item)
{
    const jn_files *files = r->files;
    const char *run = r->task.store != NULL ? r->journal->temporary.scratch.root : r->journal->directory;
    char parent[CAIRN_PATH_BYTES];
    char spare[CAIRN_PATH_BYTES];

    if (cairn_path_format(spare, NULL, "%s/.cairn-copy-%016" PRIx64, cairn_path_parent(parent, item->path),
                          files->digest(run, strlen(run))) != CAIRN_OK) {
        return conclude(r, item, ENAMETOOLONG);
    }
    (void)files->remove(files->context, spare);
    cairn_status status = fill(r, item, spare);

    if (status == CAIRN_OK) {
        jn_make_heritable(r->journal, item->key);
        jn_add_made(r->journal, spare, has(item, JN_ITEM_APPENDED));
        note_restored(r, spare);
        status = conclude(r, item, files->rename(files->context, spare, item->path));
    }
    if (status != CAIRN_OK) {
        (void)files->remove(files->context, spare);
    } else if (S_ISDIR(item->mode)) {
        (void)jn_table_set(&r->made, index_of(r, item), 0, 1); /* it only serves to set the time */
    }
    return status;
}

/* Frees the item's path. Only a node that is proven to be the run's is removed, and a directory
 * only if it is empty. Any other is set aside. Returns 0 or an errno. */
static int make_way(restoring *r, const jn_scratch_item *item, jn_finding found)
{
    CAIRN_ASSERT(found != JN_FOUND_FOREIGN || r->task.force);
    if (found == JN_FOUND_NOTHING) {
        return jn_make_parents(item->path);
    }
    const int failure = found == JN_FOUND_OWN ? r->files->remove(r->files->context, item->path) : ENOTEMPTY;

    return failure == ENOTEMPTY ? jn_set_aside(&r->clearing, item->path) : failure;
}

/* Corrects the time and the mode of a node that has the right contents. Returns 0 or an errno. */
static int keep_right_node(const restoring *r, const jn_scratch_item *item, const jn_found *present)
{
    if (S_ISDIR(item->mode) || S_ISLNK(item->mode)) {
        return 0;
    }
    if (!jn_item_is_alike(item, &present->about)) {
        return set_attributes(r, item, item->path, 0);
    }
    if (present->about.stx_mode == item->mode) {
        return 0;
    }
    return r->files->set_mode(r->files->context, item->path, item->mode & 07777);
}

static void record_separation(restoring *r, const jn_scratch_item *item)
{
    const cairn_inexact finding = jn_finding_of(&r->journal->options, item->path);

    if (!r->has_separated && !r->task.force) {
        cairn_inexact_record(&finding,
                             "%s was restored from its copy, and has lost its hard links outside the temporary "
                             "directories",
                             item->path);
    }
    r->has_separated = true;
}

/* Gives the item's path the right node. `twin` is a name of the same file that is right already and
 * is linked to, or NULL. CAIRN_E_AGAIN means that another job has taken the name meanwhile. */
static cairn_status create(restoring *r, const jn_scratch_item *item, const jn_scratch_item *twin)
{
    jn_found present;
    jn_finding found = examine(r, item, &present);
    struct stat first;

    /* The directory may hold what the run left there during another stay on this host. */
    if (found == JN_FOUND_OWN && S_ISDIR(present.about.stx_mode) && r->trusts_undo) {
        jn_unlock_directory(r->journal, &present);
        jn_sweep(&r->clearing, item->path);
    }
    if (twin != NULL && lstat(twin->path, &first) == 0 && first.st_ino == present.about.stx_ino) {
        return CAIRN_OK;
    }
    if (twin == NULL && is_right(r, item, &present, found)) {
        return conclude(r, item, keep_right_node(r, item, &present));
    }
    const bool must_link = twin != NULL && r->trusts_undo;
    const cairn_status status = reconcile(r, item, &present, !must_link, &found);

    if (status != CAIRN_OK || (found == JN_FOUND_KEPT && !must_link)) {
        return status;
    }
    if (found == JN_FOUND_FOREIGN && !r->task.force) { /* it has appeared since the check */
        return refuse(r, item, &present, found);
    }
    /* An undo that cannot keep a removed name by a link makes a separate file for it. If that has
     * the right bytes, the link to its twin may replace it. */
    if (found == JN_FOUND_KEPT && is_right(r, item, &present, JN_FOUND_DOUBTFUL)) {
        found = JN_FOUND_OWN;
    }
    debug(item, &present, found, "is restored from its copy");
    if (twin == NULL && jn_item_spans(r->journal, item)) {
        record_separation(r, item);
    }
    const int failure = make_way(r, item, found);

    if (failure != 0) {
        return conclude(r, item, failure);
    }
    return twin != NULL ? conclude(r, item, r->files->link(r->files->context, twin->path, item->path))
                        : make_node(r, item);
}

static cairn_status restore_item(restoring *r, const jn_scratch_item *item)
{
    const uint32_t first = has(item, JN_ITEM_LINKED) ? jn_table_get(&r->twins, item->key, 0) : 0;
    const jn_scratch_item *twin = first != 0 && first != index_of(r, item) + 1 ? &r->task.set->items[first - 1] : NULL;

    if (has(item, JN_ITEM_OMITTED)) { /* with `force` the check has warned */
        return r->task.force ? CAIRN_OK : check_item(r, item, item);
    }
    if (has(item, JN_ITEM_LINKED) && first == 0 && !jn_table_set(&r->twins, item->key, 0, index_of(r, item) + 1)) {
        return jn_scratch_no_memory(r->task.error);
    }
    int lock = may_be_common(item) && jn_make_parents(item->path) == 0 ? jn_lock_parent(item->path) : -1;
    cairn_status status = create(r, item, twin);

    if (status == CAIRN_E_AGAIN) {
        status = create(r, item, twin);
    }
    cairn_close(&lock);
    return status == CAIRN_E_AGAIN ? CAIRN_E_BUSY : status;
}

/* Finds the files that also have a name outside the temporary directories, and still have one
 * inside. Their other temporary names are linked to that one, since a copy would separate them. */
static cairn_status find_spanning(restoring *r)
{
    const jn_scratch_items *set = r->task.set;
    jn_found present;

    for (const jn_scratch_item *item = set->items; item < set->items + set->count; item++) {
        if (!is_due(r, item) || !jn_item_spans(r->journal, item) || examine(r, item, &present) != JN_FOUND_KEPT) {
            continue;
        }
        if (!jn_table_set(&r->twins, item->key, 0, index_of(r, item) + 1)) {
            return jn_scratch_no_memory(r->task.error);
        }
    }
    return CAIRN_OK;
}

/* The files that were copied along with the run have new inodes, and so need new facts. */
static void own_copies(const restoring *r)
{
    const jn_scratch_items *set = r->task.set;
    jn_found present;

    for (const jn_scratch_item *item = set->items; item < set->items + set->count; item++) {
        if (!is_due(r, item) || !is_copied_along(r, item)) {
            continue;
        }
        if (jn_find_node(r->journal, item->path, &present) == 0 && present.key != item->key) {
            jn_add_made(r->journal, item->path, has(item, JN_ITEM_APPENDED));
        }
    }
}

/* Takes away the run's nodes that the set has as removed, and those in `parents` that it lacks. */
static void clear(restoring *r, const jn_scratch_items *parents)
{
    jn_found present;

    for (size_t i = 0; parents != NULL && i < parents->count; i++) {
        if (jn_find_node(r->journal, parents->items[i].path, &present) != 0) {
            continue;
        }
        /* A temporary directory of the run is reached by the sweep of the directory above it. */
        if (!jn_is_made(r->journal, &present) || !jn_is_temporary(r->journal, present.path)) {
            jn_sweep(&r->clearing, present.path);
        }
    }
    if (parents != NULL && parents->count > 0) { /* the sweep has met all earlier creations */
        jn_end_all_creations(r->journal);
    }
    /* The set is sorted, so going backwards empties a directory before it is removed. */
    for (size_t i = r->task.set->count; i-- > 0;) {
        const jn_scratch_item *item = &r->task.set->items[i];

        if (item->mode == 0 && jn_find_node(r->journal, item->path, &present) == 0 &&
            jn_is_made(r->journal, &present)) {
            jn_take_away(&r->clearing, &present);
        }
    }
}

/* Gives a directory its mode and time, now that it has its contents. A mode that the run has not
 * set stays, since another job may have set it on a common directory. */
static void finish_directory(const restoring *r, const jn_scratch_item *item)
{
    jn_found present;

    if (examine(r, item, &present) != JN_FOUND_OWN || !jn_has_fact(r->journal, &present, JN_FACT_MODE)) {
        return;
    }
    if (present.about.stx_mode != item->mode || jn_table_get(&r->made, index_of(r, item), 0) != 0) {
        (void)set_attributes(r, item, item->path, 0);
    }
}

cairn_status jn_restore(jn_restoration task)
{
    restoring r;
    cairn_status status = begin(&r, task);
    const jn_scratch_item *items = task.set->items;

    CAIRN_ASSERT(!task.journal->temporary.is_dry);
    if (status == CAIRN_OK) {
        own_copies(&r);
        doubt_lost(&r);
        clear(&r, task.parents);
        status = find_spanning(&r);
    }
    for (size_t i = 0; status == CAIRN_OK && i < task.set->count; i++) {
        if (is_due(&r, &items[i])) {
            status = restore_item(&r, &items[i]);
        }
    }
    for (size_t i = task.set->count; status == CAIRN_OK && i-- > 0;) {
        if (S_ISDIR(items[i].mode) && is_due(&r, &items[i])) {
            finish_directory(&r, &items[i]);
        }
    }
    end(&r);
    return status;
}

/* If the undo has made a new node at this path that matches the item, it gets the item's facts. */
static void inherit(cairn_journal *journal, const char *path)
{
    const jn_temporary *temporary = &journal->temporary;
    const jn_scratch_item *item = temporary->scratch.is_on
                                      ? jn_scratch_find(journal, path)
                                      : jn_items_find(&temporary->catalog.chosen, path, strlen(path));
    jn_found present;

    if (item == NULL || item->mode == 0 || has(item, JN_ITEM_FOREIGN)) {
        return;
    }
    if (jn_find_node(journal, path, &present) != 0 || present.key == item->key) {
        return;
    }
    if (!jn_item_is_alike(item, &present.about)) {
        return;
    }
    if (has(item, JN_ITEM_OMITTED)) {
        jn_add_remade(journal, &present, item->key);
    }
    if (jn_is_heritable(journal, item->key)) {
        jn_vouch(journal, path);
        jn_add_made(journal, path, has(item, JN_ITEM_APPENDED));
    }
}

void jn_pass_on_ownership(cairn_journal *journal, const jn_plan *plan)
{
    for (uint32_t i = 1; journal->options.saves_temporary && i <= plan->slot_count; i++) {
        const jn_node *node = &plan->nodes[plan->slots[i].occupant];
        const bool is_back = node->removal != JN_REMOVAL_NONE && jn_survives(node) && !jn_is_foreign(node);
        char *path = is_back ? jn_slot_path(plan, i) : NULL;

        if (path != NULL && jn_is_temporary(journal, path)) {
            inherit(journal, path);
        }
        free(path);
    }
}
