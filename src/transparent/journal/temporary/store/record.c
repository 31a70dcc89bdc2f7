/* Makes the list of a cut, and copies its files into packs (store.h). The caller gives the paths
 * that this rank has changed. Only those are read, since another part of a job script may be
 * changing the others. jn_record_files takes these steps:
 *
 *   1. add_unseen    A part that is alone on its host looks for changes that no journal has seen.
 *   2. add_arrivals  A directory that was moved in adds all that it holds.
 *   3. add_affected  A directory that has gone adds its paths, and a written file its other names.
 *   4. examine       Each path gets an item that describes its present node, or its removal.
 *   5. omit_largest  The largest files are marked as omitted if the sum exceeds the limit.
 *   6. copy_all      The other files are copied.
 *
 * An unseen change may be that of scp, or of another job. So it is saved only in a directory that
 * belongs to this job alone. Elsewhere it is listed as foreign, for a warning if the file gets
 * lost.
 *
 * `r->paths` has the paths that are to be examined, with the JN_PATH_ flags of store.h. `r->known`
 * is the sum of the earlier lists, which only a job script has. An item with the mode 0 is a
 * removal, and a *key* identifies a node (proof.h). */
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define BLOCK_BYTES 512      /* of statx */
#define SETTLED_NS  20000000 /* two ticks of the slowest clock for file times */
#define NAMED_FILES 3        /* in the warning */
#define MIB         ((double)(1 << 20))

uint64_t jn_path_flags(uint32_t usage)
{
    return ((usage & JN_USAGE_MOVES_IN) == JN_USAGE_MOVES_IN ? JN_PATH_WITH_CONTENTS : 0) |
           ((usage & JN_USAGE_HOLDS) == JN_USAGE_HOLDS ? JN_PATH_MAPPED : 0) |
           ((usage & JN_USAGE_CHANGES) == 0 ? JN_PATH_UNCHANGED : 0) |
           ((usage & JN_USAGE_APPENDS) != 0 ? JN_ITEM_APPENDED : 0) |
           ((usage & JN_USAGE_REWRITES) != 0 ? JN_ITEM_REWRITTEN : 0);
}

/* Adds a path that is to be examined. A change that a journal has seen overrides an unseen one. */
static void add(jn_recording *r, const char *path, uint64_t flags)
{
    const jn_scratch_item *old = jn_items_find(r->paths, path, strlen(path));

    if ((flags & JN_PATH_UNSEEN) != 0 && jn_is_in_job_directory(r->journal, path)) {
        flags &= ~(uint64_t)JN_PATH_UNSEEN;
    }
    if (old != NULL && (flags & JN_PATH_UNSEEN) == 0) {
        r->paths->items[old - r->paths->items].flags =
            (old->flags & ~(uint64_t)(JN_PATH_UNSEEN | JN_PATH_UNCHANGED)) | flags;
    } else if (old == NULL && strlen(path) < CAIRN_PATH_BYTES - 1) {
        r->has_failed |= !jn_items_put(r->paths, &(jn_scratch_item){.flags = flags}, path, "");
    }
}

/* NOLINTNEXTLINE(readability-non-const-parameter): jn_location */
static bool rolls_back(const jn_recording *r, char *path)
{
    return jn_rolls_back(r->journal, &(jn_location){.path = path, .state = {.links = 1}});
}

/* Whether the rank has moved a node to this path. */
static bool has_arrived(const jn_scratch_item *wanted)
{
    return (wanted->flags & (JN_PATH_UNSEEN | JN_PATH_UNCHANGED | JN_PATH_WITH_CONTENTS)) == JN_PATH_WITH_CONTENTS;
}

/* Adds all that the moved directories have brought along, whatever else the rank has done to
 * those paths. */
static void add_arrivals(jn_recording *r)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings arrivals = {0};

    for (size_t i = 0; i < r->paths->count; i++) {
        if (has_arrived(&r->paths->items[i])) {
            cairn_strings_add(&arrivals, "%s", r->paths->items[i].path);
        }
    }
    for (size_t i = 0; i < arrivals.count; i++) {
        struct stat about;

        if (lstat(arrivals.items[i], &about) != 0 || !S_ISDIR(about.st_mode)) {
            continue;
        }
        CAIRN_DIR_EACH(entry, arrivals.items[i]) {
            const bool fits = cairn_path_format(path, NULL, "%s/%s", arrivals.items[i], entry.name) == CAIRN_OK;

            if (fits && rolls_back(r, path)) {
                add(r, path, JN_PATH_WITH_CONTENTS | JN_ITEM_REWRITTEN);
                cairn_strings_add(&arrivals, "%s", path);
            }
        }
    }
    r->has_failed |= arrivals.has_failed;
    cairn_strings_free(&arrivals);
}

/* Adds what a directory holds and no list has. */
static void add_unlisted(jn_recording *r, const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        const jn_scratch_item *known =
            jn_items_find(&r->known, path, strlen(cairn_path_join(path, directory, entry.name)));
        jn_found found;

        if ((known != NULL && known->mode != 0) || !rolls_back(r, path)) {
            continue;
        }
        if (jn_find_node(r->journal, path, &found) == 0 && S_ISDIR(found.about.stx_mode) &&
            jn_is_made(r->journal, &found)) { /* a rollback has left it to other jobs */
            add(r, path, 0);
        } else {
            add(r, path, JN_PATH_WITH_CONTENTS | JN_PATH_UNSEEN);
        }
    }
}

/* Compares all listed paths with the disk, and searches the run's directories for new ones. */
static void add_unseen(jn_recording *r)
{
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        jn_found found;
        const int failure = item->mode == 0 ? EINVAL : jn_find_node(r->journal, item->path, &found);

        if (failure == ENOENT || failure == ENOTDIR || (failure == 0 && !jn_item_is_alike(item, &found.about))) {
            add(r, item->path, JN_PATH_UNSEEN);
        } else if (failure == 0 && S_ISDIR(item->mode) &&
                   (jn_is_made(r->journal, &found) || jn_is_in_job_directory(r->journal, item->path))) {
            add_unlisted(r, item->path);
        }
    }
}

/* Whether the rank has changed this file under another name. `linked` has the keys of the changed
 * paths whose files have several names. */
static bool is_changed_by_link(const jn_recording *r, const jn_table *linked, const jn_scratch_item *item)
{
    const jn_table *inodes = &r->journal->temporary.linked;
    struct statx about;
    uint64_t key = 0;

    if (linked->count + inodes->count == 0 || !S_ISREG(item->mode)) {
        return false;
    }
    if (jn_identify(r->journal, item->path, &about, &key) != 0) {
        return false;
    }
    /* A restored copy is still listed with the key of its original. The job may have moved that
     * original out of the temporary directories, and may now bring it back. The copy then needs its
     * own key, or a resume would link the two. */
    const bool has_taken_key = jn_table_get(linked, item->key, 0) != 0 && jn_item_is_alike(item, &about);
    const bool is_written = jn_table_get(inodes, makedev(about.stx_dev_major, about.stx_dev_minor), about.stx_ino) != 0;
    const bool is_foreign = (item->flags & JN_ITEM_FOREIGN) != 0;

    return jn_table_get(linked, key, 0) != 0 || (!is_foreign && (is_written || has_taken_key));
}

/* Whether a directory above the path is in the set. */
static bool is_below_any(const jn_scratch_items *directories, const char *path)
{
    for (size_t at = strlen(path); directories->count > 0 && at-- > 1;) {
        if (path[at] == '/' && jn_items_find(directories, path, at) != NULL) {
            return true;
        }
    }
    return false;
}

/* Adds the listed paths that have changed without being named in a call. A directory that has gone
 * has taken its paths along, and a write reaches all names of a file. */
static void add_affected(jn_recording *r)
{
    jn_scratch_items replaced = {0};
    jn_table linked = {0};
    struct statx about;
    uint64_t key = 0;

    for (size_t i = 0; i < r->paths->count; i++) {
        const char *path = r->paths->items[i].path;
        const jn_scratch_item *known = jn_items_find(&r->known, path, strlen(path));
        const bool exists = jn_identify(r->journal, path, &about, &key) == 0;
        const bool is_changed = (r->paths->items[i].flags & (JN_PATH_UNSEEN | JN_PATH_UNCHANGED)) == 0;
        const bool was_directory = known != NULL && S_ISDIR(known->mode);

        if (was_directory && (!exists || has_arrived(&r->paths->items[i]) || key != known->key)) {
            r->has_failed |= !jn_items_put(&replaced, known, path, "");
        }
        if (exists && is_changed && S_ISREG(about.stx_mode) && about.stx_nlink > 1) {
            r->has_failed |= !jn_table_set(&linked, key, 0, 1);
        }
    }
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        if (is_changed_by_link(r, &linked, item)) {
            add(r, item->path, 0);
        } else if (item->mode != 0 && is_below_any(&replaced, item->path)) {
            add(r, item->path, JN_PATH_UNSEEN);
        }
    }
    jn_items_free(&replaced);
    free(linked.cells);
}

/* Whether the list needs an item for a path that this rank has not written. `known` is its item in
 * the earlier lists, or NULL. A file that the rank has open for appending is needed once. */
static bool is_news(const jn_recording *r, const jn_scratch_item *wanted, const jn_scratch_item *known)
{
    const bool is_listed = known != NULL && known->mode != 0;
    const bool is_saved = is_listed && (known->flags & JN_ITEM_FOREIGN) == 0;
    jn_found found;

    if (jn_find_node(r->journal, wanted->path, &found) != 0) {
        return is_listed;
    }
    if ((wanted->flags & (JN_PATH_UNCHANGED | JN_ITEM_APPENDED)) == (JN_PATH_UNCHANGED | JN_ITEM_APPENDED)) {
        return !is_saved;
    }
    if (!is_listed) {
        return (wanted->flags & JN_PATH_UNSEEN) != 0;
    }
    if (jn_item_is_alike(known, &found.about)) {
        return false;
    }
    if (is_saved && jn_has_fact(r->journal, &found, JN_FACT_APPENDED)) {
        return false; /* what others append to a common file is no reason */
    }
    const bool are_files = S_ISREG(found.about.stx_mode) && S_ISREG(known->mode);
    const bool may_be_equal = are_files && found.about.stx_size == known->size && (known->flags & JN_ITEM_OMITTED) == 0;

    return !may_be_equal || !jn_pack_matches(r->journal, known);
}

/* Lists have the user's own nodes, except sockets, and the files to which the run appends. They
 * also have changed files of a container's image, which may be root's although the job is meant to
 * write to them. */
static bool is_listable(const jn_recording *r, const char *path, const struct statx *about, uint64_t usages)
{
    if (about->stx_uid == geteuid() || (usages & JN_ITEM_APPENDED) != 0) {
        return !S_ISSOCK(about->stx_mode);
    }
    return S_ISREG(about->stx_mode) && jn_is_in_layer(r->journal, path) && !jn_is_from_image(r->journal, path);
}

/* Completes the item of a regular file. `stored` is only an estimate until the file is copied. */
static void describe_file(jn_scratch_item *item, const jn_scratch_item *wanted, const struct statx *about)
{
    item->size = about->stx_size;
    item->stored = jn_min(item->size, jn_max(about->stx_blocks, 1) * BLOCK_BYTES);
    if (about->stx_nlink > 1) {
        item->flags |= JN_ITEM_LINKED;
    }
    if (item->size > 0 && access(wanted->path, R_OK) != 0) {
        item->flags |= JN_ITEM_OMITTED;
    }
    /* A write within the same tick of the clock, or a store to a mapping, might leave the ctime. */
    if ((wanted->flags & JN_PATH_MAPPED) == 0 && item->ctime + SETTLED_NS <= cairn_wall_ns()) {
        item->flags |= JN_ITEM_SETTLED;
    }
}

/* Whether an earlier list, such as another rank's, has a copy of the file as it is now. */
static bool is_copied_already(const jn_scratch_item *item, const jn_scratch_item *known)
{
    if (known == NULL || (known->flags & item->flags & JN_ITEM_SETTLED) == 0) {
        return false;
    }
    return known->key == item->key && known->ctime == item->ctime && known->stored > 0;
}

/* Puts the item for a path into the list. Its mode is 0 if the path no longer has a node that can
 * be listed, and its `pack` is 0 if the file is yet to be copied. */
static void examine(jn_recording *r, const jn_scratch_item *wanted)
{
    const char *path = wanted->path;
    const jn_scratch_item *known = jn_items_find(&r->known, path, strlen(path));
    const bool is_arrival = (wanted->flags & JN_PATH_ARRIVAL) != 0;
    jn_scratch_item item = {.part = is_arrival ? wanted->part : r->part,
                            .rank = is_arrival ? wanted->rank : r->journal->options.rank};
    char target[CAIRN_PATH_BYTES] = "";
    struct statx about;
    const int failure = jn_identify(r->journal, path, &about, &item.key);
    const uint64_t usages = (wanted->flags | (known != NULL ? known->flags : 0)) & JN_PATH_USAGES;
    const bool is_foreign = (wanted->flags & JN_PATH_UNSEEN) != 0 ||
                            (wanted->flags & (JN_PATH_UNCHANGED | JN_ITEM_APPENDED)) == JN_PATH_UNCHANGED;

    if ((wanted->flags & (JN_PATH_UNSEEN | JN_PATH_UNCHANGED)) != 0 && !is_news(r, wanted, known)) {
        return;
    }
    if (failure == EACCES) { /* the job has taken away the permissions of its directory */
        item.mode = S_IFREG;
        item.flags = JN_ITEM_OMITTED;
    } else if (failure == 0 && is_listable(r, path, &about, usages)) {
        item.mode = about.stx_mode;
        item.mtime = JN_NS(about.stx_mtime);
        item.ctime = JN_NS(about.stx_ctime);
    } else if (known == NULL) {
        return;
    }
    if (S_ISLNK(item.mode)) {
        (void)!readlink(path, target, sizeof target - 1);
    } else if (failure == 0 && S_ISREG(item.mode)) {
        describe_file(&item, wanted, &about);
    }
    if (is_copied_already(&item, known)) {
        item = *known;
    }
    item.flags |= S_ISREG(item.mode) ? usages : 0;
    if (is_foreign && item.mode != 0) {
        item.flags |= JN_ITEM_OMITTED | JN_ITEM_FOREIGN;
        item.stored = 0;
    }
    if (failure != 0 || is_foreign || (!S_ISREG(item.mode) && !S_ISDIR(item.mode))) {
        r->has_failed |= !jn_items_put(&r->list, &item, path, target);
        return;
    }
    char *attributes = jn_describe_attributes(path, (uint32_t)item.mode);

    r->has_failed |= attributes == NULL || !jn_items_put(&r->list, &item, path, attributes);
    free(attributes);
}

static int smallest_first(const void *left, const void *right)
{
    const jn_scratch_item *a = left;
    const jn_scratch_item *b = right;

    if (a->stored != b->stored) {
        return a->stored < b->stored ? -1 : 1;
    }
    return strcmp(a->path, b->path);
}

/* Returns what an item counts in the budget. The ranks that map a file each count an equal part.
 * Those that leave the copy to another rank still list the file, as omitted and with the stamp 0.
 * So the copy overrides their items, and a resume still knows which ranks need the file. */
static uint64_t take_share(const jn_recording *r, jn_scratch_item *item, bool *is_copied_later)
{
    const bool is_of_rank = !r->journal->temporary.scratch.is_on;
    const jn_shared_file *shared = is_of_rank && S_ISREG(item->mode) ? jn_find_shared(r->journal, item->path) : NULL;
    const uint64_t share = item->stored / (shared != NULL ? shared->ranks : 1);

    *is_copied_later = shared != NULL && shared->is_copied_later;
    if (*is_copied_later) {
        item->flags |= JN_ITEM_OMITTED;
        item->stored = item->stamp = 0;
    }
    return share;
}

/* Whether the earlier lists already lack the contents of a file of the run at this path. */
static bool was_omitted(const jn_recording *r, const char *path)
{
    const jn_scratch_item *known = jn_items_find(&r->known, path, strlen(path));

    return known != NULL && (known->flags & (JN_ITEM_OMITTED | JN_ITEM_FOREIGN)) == JN_ITEM_OMITTED;
}

/* Omits the files that exceed the budget, and warns of those that are newly omitted. It sorts the
 * list by size, so jn_items_find does not work on it until jn_items_sort. */
static void omit_largest(jn_recording *r)
{
    const uint64_t budget = r->budget;
    jn_temporary *temporary = &r->journal->temporary;
    char host[CAIRN_HOST_NAME_BYTES];
    char names[360] = "";
    char text[800];
    uint64_t total = 0;
    size_t omitted = 0;

    /* The earlier copies count too, unless this list replaces them. */
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        total += jn_items_find(&r->list, item->path, strlen(item->path)) == NULL ? item->stored : 0;
    }
    qsort(r->list.items, r->list.count, sizeof *r->list.items, smallest_first);
    for (jn_scratch_item *item = r->list.items; item < r->list.items + r->list.count; item++) {
        bool is_copied_later = false;

        total += take_share(r, item, &is_copied_later);
        const bool fits = total <= budget || item->stored == 0 || item->pack != 0;
        const bool is_saved = fits && (item->flags & JN_ITEM_OMITTED) == 0;

        if (is_saved || is_copied_later || (item->flags & JN_ITEM_FOREIGN) != 0) {
            continue;
        }
        item->flags |= JN_ITEM_OMITTED;
        item->stored = 0;
        if (!was_omitted(r, item->path) && omitted++ < NAMED_FILES) {
            (void)cairn_text_append(names, sizeof names, "%s%s", omitted > 1 ? ", " : "", item->path);
        }
    }
    if (omitted > NAMED_FILES) {
        (void)cairn_text_append(names, sizeof names, " and %zu more", omitted - NAMED_FILES);
    }
    if (omitted > 0 && !temporary->has_warned) {
        /* A rank has no earlier lists to tell which files are newly omitted, so it warns only
         * once. */
        temporary->has_warned = !temporary->scratch.is_on;
        (void)snprintf(text, sizeof text,
                       "snapshots lack %s: %s has %.1f MiB of temporary files on %s, and up to %g MiB of readable "
                       "ones are saved. Until they are removed, the run can resume only where they are. Keep them on "
                       "DIR's file system outside a directory `tmp`, or raise CAIRN_TEMPORARY_SIZE",
                       names, temporary->scratch.is_on ? "the run" : "a rank", (double)total / MIB,
                       cairn_host_name(host), (double)budget / MIB);
        r->journal->options.warn(r->journal->options.context, text);
    }
}

static void warn_of_space(const jn_recording *r, const char *path)
{
    char text[600];

    (void)snprintf(text, sizeof text,
                   "DIR has no space for copies of temporary files such as %.300s. Until they are removed, the run "
                   "can resume only where they are",
                   path);
    r->journal->options.warn(r->journal->options.context, text);
}

static cairn_status copy_all(jn_recording *r, cairn_error *error)
{
    const char *omitted = NULL;

    for (jn_scratch_item *item = r->list.items; item < r->list.items + r->list.count; item++) {
        const cairn_status status =
            item->stored > 0 && item->pack == 0 ? jn_pack_add(&r->writer, item, error) : CAIRN_OK;

        if (status == CAIRN_E_NOT_FOUND && access(item->path, F_OK) != 0) {
            /* A rank that is cut later has just removed the file, so it is listed as removed. */
            *item = (jn_scratch_item){.part = item->part, .path = item->path};
        } else if (status == CAIRN_E_FULL && r->is_last) {
            item->flags |= JN_ITEM_OMITTED;
            item->stored = 0;
            omitted = item->path;
        } else if (status != CAIRN_OK) {
            return status;
        }
    }
    if (omitted != NULL) {
        warn_of_space(r, omitted);
    }
    return CAIRN_OK;
}

/* Lets the next segment borrow old bytes from these copies (journal/store/loans.h). A later offer
 * for the same file replaces an earlier one. */
static void offer_copies(const jn_recording *r, const jn_scratch_items *set)
{
    for (size_t i = 0; i < set->count; i++) {
        jn_pack_offer(&r->journal->temporary.loans, r->writer.store, &set->items[i]);
    }
}

cairn_status jn_record_files(jn_recording *r, cairn_error *error)
{
    const cairn_journal_options *options = &r->journal->options;
    const bool stops = !r->is_last && options->is_stopping != NULL && options->is_stopping(options->context);
    const cairn_reserve reserve = {.setting = cairn_config_number(CONFIG_DISK_RESERVE, CAIRN_RESERVE_DEFAULT),
                                   .writers = options->ranks};

    if (r->is_alone) {
        add_unseen(r);
    }
    add_arrivals(r);
    add_affected(r);
    for (size_t i = 0; i < r->paths->count; i++) {
        examine(r, &r->paths->items[i]);
    }
    /* The snapshot also notes the inode numbers of these files (journal/inodes.c). */
    r->has_failed |= !jn_follow_inodes(r->journal, &r->list);
    r->has_failed |= r->journal->temporary.scratch.is_leader && !jn_follow_inodes(r->journal, &r->known);
    jn_forget_facts(&r->journal->temporary.facts);
    if (r->has_failed) {
        return jn_scratch_no_memory(error);
    }
    offer_copies(r, &r->known);
    if (r->list.count == 0) {
        return CAIRN_OK;
    }
    omit_largest(r);
    /* The last snapshot before a stop may use the disk's reserve. */
    cairn_reserve_guard(stops ? NULL : &reserve);
    const cairn_status status = copy_all(r, error);

    cairn_reserve_guard(NULL);
    offer_copies(r, &r->list);
    for (size_t i = 0; status == CAIRN_OK && i < r->list.count; i++) {
        jn_share_copy(r->journal, &r->list.items[i]);
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "%zu temporary paths %s in %s", r->list.count,
                status == CAIRN_OK ? "are saved" : "cannot be saved", r->writer.store);
    return jn_items_sort(&r->list) ? status : jn_scratch_no_memory(error);
}
