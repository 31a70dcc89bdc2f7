/* Makes the list of a cut. Only paths that this rank has changed are read, since another part may
 * be changing the others. A part that is alone on its host also looks for changes that no journal
 * has seen, in the files and directories of the run. They may be those of scp or of another job, so
 * they are saved only in a directory that belongs to this job alone. */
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

static bool rolls_back(const jn_recording *r, char *path) /* NOLINT(readability-non-const-parameter): jn_location */
{
    return jn_rolls_back(r->journal, &(jn_location){.path = path, .state = {.links = 1}});
}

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

/* Whether the rank has changed this file under another name. `linked` has the keys of those that
 * still have that name. */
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
    /* A restored copy is still listed with the key of its original, which an output may have kept.
     * When that returns, the copy needs its own key, or a resume would link the two. */
    const bool has_taken_key = jn_table_get(linked, item->key, 0) != 0 && jn_item_is_alike(item, &about);
    const bool is_written = jn_table_get(inodes, makedev(about.stx_dev_major, about.stx_dev_minor), about.stx_ino) != 0;

    return jn_table_get(linked, key, 0) != 0 || ((item->flags & JN_ITEM_FOREIGN) == 0 && (is_written || has_taken_key));
}

/* A directory that has gone has taken its paths along, and a write reaches all names of a file. */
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

        if (known != NULL && S_ISDIR(known->mode) &&
            (!exists || has_arrived(&r->paths->items[i]) || key != known->key)) {
            r->has_failed |= !jn_items_put(&replaced, known, path, "");
        }
        if (exists && is_changed && S_ISREG(about.stx_mode) && about.stx_nlink > 1) {
            r->has_failed |= !jn_table_set(&linked, key, 0, 1);
        }
    }
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        bool is_below = false;

        for (size_t at = strlen(item->path); replaced.count > 0 && item->mode != 0 && !is_below && at-- > 1;) {
            is_below = item->path[at] == '/' && jn_items_find(&replaced, item->path, at) != NULL;
        }
        if (is_changed_by_link(r, &linked, item)) {
            add(r, item->path, 0);
        } else if (is_below) {
            add(r, item->path, JN_PATH_UNSEEN);
        }
    }
    jn_items_free(&replaced);
    free(linked.cells);
}

/* Whether a list must have a node that this rank has not written. What others append to a common
 * file is no reason. A file that the rank has open for appending is needed once. */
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
    const bool may_be_equal = S_ISREG(found.about.stx_mode) && found.about.stx_size == known->size &&
                              S_ISREG(known->mode) && (known->flags & JN_ITEM_OMITTED) == 0;

    return !jn_item_is_alike(known, &found.about) && !(is_saved && jn_has_fact(r->journal, &found, JN_FACT_APPENDED)) &&
           !(may_be_equal && jn_pack_matches(r->journal, known));
}

/* A container's image may have files of root that the job is meant to write to. */
static bool is_listable(const jn_recording *r, const char *path, const struct statx *about, uint64_t usages)
{
    if (about->stx_uid == geteuid() || (usages & JN_ITEM_APPENDED) != 0) {
        return !S_ISSOCK(about->stx_mode);
    }
    return S_ISREG(about->stx_mode) && jn_is_in_layer(r->journal, path) && !jn_is_from_image(r->journal, path);
}

/* A file that is yet to be copied gets no `pack`, and an estimate of `stored`. */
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
    if (failure == EACCES) { /* the job has locked its directory */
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
        item.size = about.stx_size;
        item.stored = jn_min(item.size, jn_max(about.stx_blocks, 1) * BLOCK_BYTES);
        item.flags =
            (about.stx_nlink > 1 ? JN_ITEM_LINKED : 0) |
            (item.size > 0 && access(path, R_OK) != 0 ? JN_ITEM_OMITTED : 0) |
            ((wanted->flags & JN_PATH_MAPPED) != 0 || item.ctime + SETTLED_NS > cairn_wall_ns() ? 0 : JN_ITEM_SETTLED);
    }
    if (known != NULL && (known->flags & item.flags & JN_ITEM_SETTLED) != 0 && known->key == item.key &&
        known->ctime == item.ctime && known->stored > 0) { /* another rank has copied it */
        item = *known;
    }
    item.flags |= S_ISREG(item.mode) ? usages : 0;
    if (is_foreign && item.mode != 0) {
        item.flags |= JN_ITEM_OMITTED | JN_ITEM_FOREIGN;
        item.stored = 0;
    }
    r->has_failed |= !jn_items_put(&r->list, &item, path, target);
}

static int smallest_first(const void *left, const void *right)
{
    const jn_scratch_item *a = left;
    const jn_scratch_item *b = right;

    return a->stored != b->stored ? (a->stored < b->stored ? -1 : 1) : strcmp(a->path, b->path);
}

/* Returns what an item counts in the budget. The ranks that map a file each count an equal part. Those
 * that leave the copy to another still list the file, as older than any copy. */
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

/* Afterwards the list cannot be searched. */
static void omit_largest(jn_recording *r)
{
    const uint64_t budget = r->budget;
    jn_temporary *temporary = &r->journal->temporary;
    char host[CAIRN_HOST_NAME_BYTES];
    char names[360] = "";
    char text[800];
    uint64_t total = 0;
    size_t omitted = 0;

    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        total += jn_items_find(&r->list, item->path, strlen(item->path)) == NULL ? item->stored : 0;
    }
    qsort(r->list.items, r->list.count, sizeof *r->list.items, smallest_first);
    for (jn_scratch_item *item = r->list.items; item < r->list.items + r->list.count; item++) {
        bool is_copied_later = false;

        total += take_share(r, item, &is_copied_later);
        if (is_copied_later || (item->flags & JN_ITEM_FOREIGN) != 0 ||
            ((item->flags & JN_ITEM_OMITTED) == 0 && (total <= budget || item->stored == 0 || item->pack != 0))) {
            continue;
        }
        const jn_scratch_item *known = jn_items_find(&r->known, item->path, strlen(item->path));

        item->flags |= JN_ITEM_OMITTED;
        item->stored = 0;
        if ((known == NULL || (known->flags & (JN_ITEM_OMITTED | JN_ITEM_FOREIGN)) != JN_ITEM_OMITTED) &&
            omitted++ < NAMED_FILES) {
            (void)cairn_text_append(names, sizeof names, "%s%s", omitted > 1 ? ", " : "", item->path);
        }
    }
    if (omitted > NAMED_FILES) {
        (void)cairn_text_append(names, sizeof names, " and %zu more", omitted - NAMED_FILES);
    }
    if (omitted > 0 && !temporary->has_warned) {
        temporary->has_warned = !temporary->scratch.is_on; /* a rank has no earlier lists to tell what is new */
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

        if (status == CAIRN_E_NOT_FOUND && access(item->path, F_OK) != 0) { /* by a rank that is cut later */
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

/* A later offer for the same file replaces an earlier one. */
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
