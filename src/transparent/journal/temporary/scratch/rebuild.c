/* Makes a host's disks match a log, as far as other jobs' files allow it (neighbours.h). It can be
 * repeated. */
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define OWNER_ALL 0700

/* The start of the file `rebuilt`. The jn_list_name of each list that has counted follows. */
typedef struct rebuilt_head {
    uint64_t session, boot, host;
} rebuilt_head;

typedef struct rebuilding {
    jn_scratch_log *log;
    cairn_journal *journal;
    const jn_files *files;
    jn_scratch_items *set;
    bool force, was_here; /* the place has had this host in its last session too */
    jn_clearing clearing;
    jn_table twins; /* the index plus 1 of the first name of a file with several, by key */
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

/* Those that the run did not create may be missing too, such as the batch system's TMPDIR. */
static int make_parents(char *path)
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

/* Another job may make a common directory at the same moment. */
static int make_node(rebuilding *r, const jn_scratch_item *item, cairn_status *status)
{
    const jn_files *files = r->files;
    int failure = files->make(files->context, item->path, (item->mode & S_IFMT) | OWNER_ALL, jn_item_target(item));
    jn_found present;

    if (failure != 0) {
        return failure == EEXIST && S_ISDIR(item->mode) && examine(r, item, &present) == KEPT ? 0 : failure;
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
    return failure;
}

static int make_way(rebuilding *r, const jn_scratch_item *item, finding found)
{
    if (found == MISSING) {
        return make_parents(item->path);
    }
    return found == OWN ? r->files->remove(r->files->context, item->path) : jn_set_aside(&r->clearing, item->path);
}

static cairn_status create(rebuilding *r, const jn_scratch_item *item)
{
    const jn_files *files = r->files;
    const uint32_t first = (item->flags & JN_ITEM_LINKED) != 0 ? jn_table_get(&r->twins, item->key, 0) : 0;
    const jn_scratch_item *twin = first != 0 ? &r->set->items[first - 1] : NULL;
    char host[CAIRN_HOST_NAME_BYTES];
    jn_found present;
    finding found = examine(r, item, &present);

    if ((item->flags & JN_ITEM_LINKED) != 0 && twin == NULL &&
        !jn_table_set(&r->twins, item->key, 0, (uint32_t)(item - r->set->items) + 1)) {
        return jn_scratch_no_memory(r->error);
    }
    const bool stays = (found == OWN || found == DOUBTFUL) && is_right(r, item, twin, &present.about);
    cairn_status status = stays ? CAIRN_OK : reconcile(r, item, &present, true, &found);

    if (status != CAIRN_OK || found == KEPT) {
        return status;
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
                                     "the temporary %s %s cannot be restored on %s: %s. The script remembers that "
                                     "name, so resume where it can be created",
                                     S_ISDIR(item->mode) ? "directory" : "file", item->path, cairn_host_name(host),
                                     strerror(failure));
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

/* `parents` may be NULL. */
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
        status = items[i].mode != 0 && (items[i].flags & JN_ITEM_OMITTED) == 0 ? create(r, &items[i]) : CAIRN_OK;
    }
    for (size_t i = r->set->count; status == CAIRN_OK && i-- > 0;) {
        if (S_ISDIR(items[i].mode)) {
            set_directory_mode(r, &items[i]);
        }
    }
    jn_end_clearing(&r->clearing);
    jn_forget_facts(&r->journal->temporary.facts);
    jn_disk_forget(&r->journal->disk);
    free(r->twins.cells);
    return status;
}

cairn_status jn_scratch_supply(jn_scratch_log *log, jn_scratch_items *set, bool force, cairn_error *error)
{
    cairn_journal *journal = log->journal;
    rebuilding r = {log, journal, &journal->disk.files, set, force, true, .error = error};

    return set->count > 0 ? apply(&r, NULL) : CAIRN_OK;
}

/* ---------------------------------------------------------------- once in a session */

/* Sets *lists, which is to be freed, unless it is NULL. */
static rebuilt_head read_rebuilt(const jn_scratch *scratch, uint64_t place, char **lists, size_t *bytes)
{
    char path[CAIRN_PATH_BYTES];
    rebuilt_head head = {0};
    char *data = NULL;
    size_t size = 0;

    cairn_path_join(path, jn_place_path(path, scratch, place), "rebuilt");
    if (cairn_file_read(path, SIZE_MAX, &data, &size, NULL) == CAIRN_OK && size >= sizeof head) {
        memcpy(&head, data, sizeof head);
    }
    if (lists != NULL) {
        *lists = data;
        *bytes = size;
    } else {
        free(data);
    }
    return head;
}

static bool is_current(const jn_scratch *scratch, rebuilt_head head)
{
    return head.session == scratch->session && head.boot == cairn_place_host();
}

bool jn_scratch_is_rebuilt(const jn_scratch *scratch, uint64_t place)
{
    return read_rebuilt(scratch, place, NULL, NULL).session == scratch->session;
}

/* What a killed step has left was saved only if a part has run on its host since. */
static cairn_status check_killed(const rebuilding *r)
{
    char path[CAIRN_PATH_BYTES];
    char first[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    uint64_t part = 0;

    CAIRN_DIR_EACH(entry, r->log->directory) {
        if (status != CAIRN_OK || !jn_is_announcement(entry.name, &part) ||
            !jn_has_result(&r->journal->temporary.scratch, part)) {
            continue;
        }
        (void)cairn_file_read_start(cairn_path_join(path, r->log->directory, entry.name), first, sizeof first);
        status = jn_scratch_object(r->journal, r->force, r->error,
                                   "step %" PRIu64 " was killed before its last changes to temporary files such as "
                                   "%.200s could be saved. Start the run over",
                                   part, first);
        (void)(status == CAIRN_OK && unlink(path));
    }
    return status;
}

/* Another host than the script's may never have had them. */
static cairn_status make_site_directories(const rebuilding *r)
{
    const jn_scratch *scratch = &r->journal->temporary.scratch;
    char host[CAIRN_HOST_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < scratch->site_directories.count; i++) {
        const char *directory = scratch->site_directories.items[i];

        cairn_path_join(path, directory, "");
        const int failure = make_parents(path);

        if (failure != 0 && scratch->place == JN_SCRIPT_PLACE) {
            status = jn_scratch_object(r->journal, r->force, r->error,
                                       "the script remembers the directory %.200s of its first job, which cannot be "
                                       "created on %.40s: %s. Have it created",
                                       directory, cairn_host_name(host), strerror(failure));
        }
    }
    return status;
}

static cairn_status rebuild(rebuilding *r, const jn_scratch_items *parents)
{
    const jn_scratch *scratch = &r->journal->temporary.scratch;
    const rebuilt_head head = {scratch->session, cairn_place_host(), r->files->host};
    char path[CAIRN_PATH_BYTES];
    cairn_pack pack = {0};
    cairn_status status = check_killed(r);

    if (status == CAIRN_OK && scratch->part == 0 && scratch->homeless[0] != '\0') {
        status = jn_scratch_object(r->journal, r->force, r->error,
                                   "a step has left %.200s on the own disk of a host for which this allocation has no "
                                   "successor. Resume with as many hosts as before",
                                   scratch->homeless);
    }
    status = status == CAIRN_OK ? make_site_directories(r) : status;
    status = status == CAIRN_OK ? jn_log_read(r->log, false, r->set, r->error) : status;
    cairn_pack_bytes(&pack, &head, sizeof head);
    for (size_t i = 0; i < r->log->count; i++) {
        if (jn_list_counts(r->log, r->log->lists[i])) {
            cairn_pack_bytes(&pack, &r->log->lists[i], sizeof r->log->lists[i]);
        }
    }
    status = status == CAIRN_OK ? apply(r, parents) : status;
    if (status == CAIRN_OK) {
        cairn_path_join(path, r->log->directory, "rebuilt");
        status = cairn_pack_ok(&pack) ? cairn_lock_replace_file(r->log->lock, path, pack.data, pack.bytes, r->error)
                                      : jn_scratch_no_memory(r->error);
    }
    free(pack.data);
    return status;
}

cairn_status jn_scratch_rebuild(cairn_journal *journal, bool force, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_items parents = {0};
    jn_scratch_items set = {0};
    jn_scratch_log log = {0};
    rebuilding r = {&log, journal, &journal->disk.files, &set, force, .error = error};

    if (is_current(scratch, read_rebuilt(scratch, scratch->place, NULL, NULL))) {
        return CAIRN_OK;
    }
    cairn_status status = jn_scratch_read_made(journal, NULL, &parents, error);

    /* Other places' files can be here only if this host has changed its place. */
    if (scratch->part == 0 ||
        (parents.count > 0 && read_rebuilt(scratch, scratch->place, NULL, NULL).host != r.files->host)) {
        jn_scratch_load_paths(journal);
    }
    status = status == CAIRN_OK ? jn_log_open(&log, journal, scratch->place, error) : status;
    const rebuilt_head head = read_rebuilt(scratch, scratch->place, NULL, NULL);

    r.was_here = head.host == r.files->host;
    status = status == CAIRN_OK && !is_current(scratch, head) ? rebuild(&r, &parents) : status;
    jn_log_close(&log);
    jn_items_free(&parents);
    jn_items_free(&set);
    return status;
}

cairn_status jn_scratch_correct(jn_scratch_log *log, bool force, cairn_error *error)
{
    const jn_scratch *scratch = &log->journal->temporary.scratch;
    jn_scratch_items doubtful = {0};
    jn_scratch_items view = {0};
    cairn_status status = CAIRN_OK;
    char *used = NULL;
    size_t bytes = 0;

    (void)read_rebuilt(scratch, scratch->place, &used, &bytes);
    for (const jn_list_name *name = log->lists; status == CAIRN_OK && name < log->lists + log->count; name++) {
        const bool was_used = used != NULL && memmem(used, bytes, name, sizeof *name) != NULL;

        if (name->part == scratch->part && was_used != jn_list_counts(log, *name)) {
            status = jn_log_read_list(log, *name, &doubtful, error);
        }
    }
    status = status == CAIRN_OK && doubtful.count > 0 ? jn_log_read(log, false, &view, error) : status;
    for (size_t i = 0; status == CAIRN_OK && i < doubtful.count; i++) {
        const char *path = doubtful.items[i].path;
        const jn_scratch_item *right = jn_items_find(&view, path, strlen(path));

        if (!jn_items_put(&doubtful, right != NULL ? right : &(jn_scratch_item){0}, path,
                          right != NULL ? jn_item_target(right) : "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    status = status == CAIRN_OK ? jn_scratch_supply(log, &doubtful, force, error) : status;
    jn_items_free(&doubtful);
    jn_items_free(&view);
    free(used);
    return status;
}
