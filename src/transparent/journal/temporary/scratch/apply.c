/* Makes a host's disks match a set of paths, as far as other jobs' files allow it (neighbours.h).
 * It can be repeated. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define OWNER_ALL 0700

typedef struct rebuilding {
    jn_scratch_log *log;
    cairn_journal *journal;
    const jn_files *files;
    jn_scratch_items *set;
    bool force, was_here; /* the place has had this host in its last session too */
    jn_clearing clearing;
    bool was_overtaken; /* another job has taken the last name meanwhile */
    jn_table twins;     /* the index plus 1 of the first name of a file with several, by key */
    cairn_error *error;
} rebuilding;

/* KEPT: the run has not made it, or has no copy of it, or shares it; its journals roll that back.
 * OWN: it is proven to be the run's. DOUBTFUL and FOREIGN are those of jn_verdict. */
typedef enum finding { MISSING, KEPT, OWN, DOUBTFUL, FOREIGN } finding;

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

/* It reads no contents, so DOUBTFUL and FOREIGN are not final. */
static finding examine(const rebuilding *r, const jn_scratch_item *item, jn_found *present)
{
    const bool is_omitted = (item->flags & JN_ITEM_OMITTED) != 0;
    const int failure = jn_find_node(r->journal, item->path, present);

    if (failure != 0) {
        return failure == EACCES && is_omitted ? KEPT : MISSING;
    }
    if (!is_omitted && jn_has_fact(r->journal, present, JN_FACT_MADE)) {
        return jn_is_proven(r->journal, present) ? OWN : DOUBTFUL;
    }
    return (present->key == item->key && r->was_here) || jn_item_is_alike(item, &present->about) ? KEPT : FOREIGN;
}

static cairn_status extract(void *context, const void *wanted, const char *to, cairn_error *error)
{
    const rebuilding *r = context;
    char path[CAIRN_PATH_BYTES];
    jn_scratch_item item = *(const jn_scratch_item *)wanted;

    (void)cairn_path_format(path, NULL, "%s", to);
    item.path = path;
    return jn_pack_extract(r->log, &item, error);
}

/* Looks into a file without proof. With `acts`, one that is KEPT gets the lines that it lacks. */
static cairn_status reconcile(rebuilding *r, const jn_scratch_item *item, const jn_found *present, bool acts,
                              finding *found)
{
    const jn_wanted wanted = {.item = item,
                              .key = item->key,
                              .size = item->size,
                              .mode = (uint32_t)item->mode,
                              .is_appended = (item->flags & JN_ITEM_APPENDED) != 0,
                              .is_rewritten = (item->flags & JN_ITEM_REWRITTEN) != 0};
    jn_verdict verdict = JN_VERDICT_FOREIGN;

    if (*found < DOUBTFUL || !S_ISREG(item->mode)) {
        return CAIRN_OK;
    }
    const cairn_status status = jn_reconcile(&r->clearing, &wanted, present, acts, &verdict, r->error);

    *found = verdict == JN_VERDICT_STAYS ? KEPT : verdict == JN_VERDICT_DOUBTFUL ? DOUBTFUL : FOREIGN;
    return status;
}

static cairn_status check(rebuilding *r, const jn_scratch_item *item)
{
    char host[CAIRN_HOST_NAME_BYTES];
    jn_found present;

    if (item->mode == 0 || (item->flags & JN_ITEM_FOREIGN) != 0) {
        return CAIRN_OK;
    }
    finding found = examine(r, item, &present);

    if ((item->flags & JN_ITEM_OMITTED) != 0 && found != KEPT) {
        return jn_scratch_object(r->journal, r->force, r->error,
                                 "%.200s %s on %.40s, and snapshots lack that temporary file (see "
                                 "CAIRN_TEMPORARY_SIZE). Resume where it is, copy it with `cp -p`",
                                 item->path, found == MISSING ? "is missing" : "is another file",
                                 cairn_host_name(host));
    }
    const cairn_status status = found == FOREIGN ? reconcile(r, item, &present, false, &found) : CAIRN_OK;

    return status != CAIRN_OK || found != FOREIGN
               ? status
               : jn_scratch_object(r->journal, r->force, r->error,
                                   "%.200s on %.40s is not the job's, which needs that name. Move it away", item->path,
                                   cairn_host_name(host));
}

/* Whether a file that was not saved has been lost with its directory. Another job that removes or
 * changes its own file in a directory that stays is no loss. */
static bool is_lost(const rebuilding *r, const jn_scratch_item *item)
{
    char parent[CAIRN_PATH_BYTES];
    jn_found present;

    if ((item->flags & JN_ITEM_FOREIGN) == 0 || examine(r, item, &present) == KEPT) {
        return false;
    }
    return !r->was_here || jn_find_node(r->journal, cairn_path_parent(parent, item->path), &present) != 0 ||
           ((item->flags & JN_ITEM_REWRITTEN) == 0 && !jn_has_fact(r->journal, &present, JN_FACT_MADE));
}

static void warn_of_lost(const rebuilding *r)
{
    const jn_scratch_item *first = NULL;
    char host[CAIRN_HOST_NAME_BYTES];
    char others[64] = "";
    char text[800];
    size_t count = 0;

    for (const jn_scratch_item *item = r->set->items; item < r->set->items + r->set->count; item++) {
        if (is_lost(r, item) && count++ == 0) {
            first = item;
        }
    }
    if (count > 1) {
        (void)snprintf(others, sizeof others, " (and %zu more)", count - 1);
    }
    if (first != NULL) {
        (void)snprintf(text, sizeof text,
                       "%.300s%s was written by something other than this run, so it was not saved, and %.40s lacks "
                       "it. That does no harm if it is another job's. If scp or ssh wrote it for this one, results may "
                       "be wrong",
                       first->path, others, cairn_host_name(host));
        r->journal->options.warn(r->journal->options.context, text);
    }
}

/* The only copy of another place's file stays too. */
static bool is_wanted(void *context, const jn_found *found)
{
    const rebuilding *r = context;
    const jn_scratch_item *item = jn_items_find(r->set, found->path, strlen(found->path));

    return (item != NULL && item->mode != 0) || !jn_is_temporary(r->journal, found->path) ||
           jn_scratch_is_only_copy(r->journal, found->key);
}

int jn_make_parents(char *path)
{
    int failure = 0;

    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        failure = failure != 0 || access(path, F_OK) == 0          ? failure
                  : mkdir(path, OWNER_ALL) == 0 || errno == EEXIST ? 0
                                                                   : errno;
        *slash = '/';
    }
    return failure;
}

static bool is_right(const rebuilding *r, const jn_scratch_item *item, const jn_scratch_item *twin,
                     const struct statx *about)
{
    struct stat first;

    if (twin != NULL) {
        return lstat(twin->path, &first) == 0 && first.st_ino == about->stx_ino;
    }
    return jn_item_is_alike(item, about) &&
           (!S_ISREG(item->mode) ||
            ((about->stx_nlink == 1 || (item->flags & JN_ITEM_LINKED) != 0) && jn_pack_matches(r->journal, item)));
}

static bool may_be_common(const jn_scratch_item *item)
{
    return (item->flags & (JN_ITEM_APPENDED | JN_ITEM_REWRITTEN)) == JN_ITEM_APPENDED;
}

static int make_node(rebuilding *r, const jn_scratch_item *item, cairn_status *status)
{
    const jn_files *files = r->files;

    jn_begin_creation(r->journal, item->path);
    int failure = files->make(files->context, item->path, (item->mode & S_IFMT) | OWNER_ALL, jn_item_target(item));

    if (failure != 0) {
        jn_end_creation(r->journal, item->path);
        r->was_overtaken = failure == EEXIST;
        return failure;
    }
    if (S_ISDIR(item->mode)) {
        failure = files->set_mode(files->context, item->path, (item->mode & 07777) | OWNER_ALL);
    }
    jn_add_made(r->journal, item->path, (item->flags & JN_ITEM_APPENDED) != 0);
    if (S_ISREG(item->mode)) {
        *status = jn_pack_extract(r->log, item, r->error);
        failure = files->set_time(files->context, item->path, (int64_t)item->mtime);
        jn_vouch(r->journal, item->path);
    }
    if (may_be_common(item)) {
        jn_mark_copy(item->path, item->key);
    }
    return failure;
}

static int make_way(rebuilding *r, const jn_scratch_item *item, finding found)
{
    if (found == MISSING) {
        return jn_make_parents(item->path);
    }
    return found == OWN ? r->files->remove(r->files->context, item->path) : jn_set_aside(&r->clearing, item->path);
}

static cairn_status create(rebuilding *r, const jn_scratch_item *item)
{
    const jn_files *files = r->files;
    const uint32_t first = (item->flags & JN_ITEM_LINKED) != 0 ? jn_table_get(&r->twins, item->key, 0) : 0;
    const jn_scratch_item *twin = first != 0 && &r->set->items[first - 1] != item ? &r->set->items[first - 1] : NULL;
    char host[CAIRN_HOST_NAME_BYTES];
    jn_found present;
    finding found = examine(r, item, &present);

    if ((item->flags & JN_ITEM_LINKED) != 0 && first == 0 &&
        !jn_table_set(&r->twins, item->key, 0, (uint32_t)(item - r->set->items) + 1)) {
        return jn_scratch_no_memory(r->error);
    }
    const bool stays = (found == OWN || found == DOUBTFUL) && is_right(r, item, twin, &present.about);
    cairn_status status = stays ? CAIRN_OK : reconcile(r, item, &present, true, &found);

    if (status != CAIRN_OK || found == KEPT) {
        return status;
    }
    if (found == FOREIGN && !r->force) { /* it has appeared since the check */
        return check(r, item);
    }
    int failure = stays ? 0 : make_way(r, item, found);

    if (failure == 0 && !stays) {
        failure = twin != NULL ? files->link(files->context, twin->path, item->path) : make_node(r, item, &status);
    }
    if (failure == 0 && !S_ISLNK(item->mode) && !S_ISDIR(item->mode)) {
        failure = files->set_mode(files->context, item->path, item->mode & 07777);
    }
    return failure == 0 ? status
                        : cairn_fail(r->error, CAIRN_E_BUSY,
                                     "the temporary %s %s cannot be restored on %s: %s. The job remembers that "
                                     "name, so resume where it can be created",
                                     S_ISDIR(item->mode) ? "directory" : "file", item->path, cairn_host_name(host),
                                     strerror(failure));
}

static cairn_status create_in_turn(rebuilding *r, const jn_scratch_item *item)
{
    int turn = may_be_common(item) && jn_make_parents(item->path) == 0 ? jn_take_turn(item->path) : -1;
    cairn_status status = create(r, item);

    if (status == CAIRN_E_BUSY && r->was_overtaken) {
        status = create(r, item);
    }
    r->was_overtaken = false;
    cairn_close(&turn);
    return status;
}

/* The temporary files in a copy of the working directory were copied with the run. */
static void own_copies(const rebuilding *r)
{
    jn_found present;

    for (const jn_scratch_item *item = r->set->items; item < r->set->items + r->set->count; item++) {
        if (item->mode != 0 && (item->flags & JN_ITEM_FOREIGN) == 0 && jn_is_in_workdir(r->journal, item->path) &&
            jn_find_node(r->journal, item->path, &present) == 0 && present.key != item->key) {
            jn_add_made(r->journal, item->path, (item->flags & JN_ITEM_APPENDED) != 0);
        }
    }
}

/* Takes away the run's nodes that the set has as removed, and those in `parents` that it lacks. */
static void clear(rebuilding *r, const jn_scratch_items *parents)
{
    jn_found present;

    for (size_t i = 0; parents != NULL && i < parents->count; i++) {
        if (jn_find_node(r->journal, parents->items[i].path, &present) == 0 &&
            !jn_has_fact(r->journal, &present, JN_FACT_MADE)) {
            jn_sweep(&r->clearing, present.path);
        }
    }
    if (parents != NULL && parents->count > 0) { /* the sweep has met all that earlier sessions made */
        jn_end_all_creations(r->journal);
    }
    for (size_t i = r->set->count; i-- > 0;) {
        const jn_scratch_item *item = &r->set->items[i];

        if (item->mode == 0 && jn_find_node(r->journal, item->path, &present) == 0 &&
            jn_has_fact(r->journal, &present, JN_FACT_MADE) && !jn_has_fact(r->journal, &present, JN_FACT_LEFT)) {
            jn_take_away(&r->clearing, &present);
        }
    }
}

/* Another job may have set the mode of a common directory. */
static void set_directory_mode(const rebuilding *r, const jn_scratch_item *item)
{
    jn_found present;

    if (examine(r, item, &present) == OWN && present.about.stx_mode != item->mode &&
        jn_has_fact(r->journal, &present, JN_FACT_MODE) &&
        r->files->set_mode(r->files->context, item->path, item->mode & 07777) == 0) {
        jn_vouch(r->journal, item->path);
    }
}

static cairn_status apply(rebuilding *r, const jn_scratch_items *parents)
{
    cairn_status status = jn_items_sort(r->set) ? CAIRN_OK : jn_scratch_no_memory(r->error);
    const jn_scratch_item *items = r->set->items;

    r->clearing = (jn_clearing){
        .journal = r->journal, .is_rolled_back = r->was_here, .is_wanted = is_wanted, .extract = extract, .context = r};
    jn_forget_facts(&r->journal->temporary.facts);
    if (r->journal->is_copy) {
        own_copies(r);
    }
    for (size_t i = 0; status == CAIRN_OK && i < r->set->count; i++) {
        status = check(r, &items[i]);
    }
    if (status == CAIRN_OK) {
        warn_of_lost(r);
        clear(r, parents);
    }
    for (size_t i = 0; status == CAIRN_OK && i < r->set->count; i++) {
        status =
            items[i].mode != 0 && (items[i].flags & JN_ITEM_OMITTED) == 0 ? create_in_turn(r, &items[i]) : CAIRN_OK;
    }
    for (size_t i = r->set->count; status == CAIRN_OK && i-- > 0;) {
        if (S_ISDIR(items[i].mode)) {
            set_directory_mode(r, &items[i]);
        }
    }
    jn_end_clearing(&r->clearing);
    jn_disk_forget(&r->journal->disk);
    free(r->twins.cells);
    return status;
}

cairn_status jn_scratch_apply(jn_scratch_log *log, jn_scratch_items *set, const jn_scratch_items *parents,
                              bool was_here, bool force, cairn_error *error)
{
    cairn_journal *journal = log->journal;
    rebuilding r = {log, journal, &journal->disk.files, set, force, was_here, .error = error};

    return apply(&r, parents);
}

cairn_status jn_scratch_supply(jn_scratch_log *log, jn_scratch_items *set, bool force, cairn_error *error)
{
    return set->count > 0 ? jn_scratch_apply(log, set, NULL, true, force, error) : CAIRN_OK;
}
