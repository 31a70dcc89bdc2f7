/* Makes the list of a cut. Only paths that this rank has changed are read, since another part may
 * be changing the others. A part that is alone on its host also looks for changes that no journal
 * has seen, in the files and directories of the run. They may be those of scp or of another job, so
 * they are saved only in a directory that belongs to this job alone. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define BLOCK_BYTES 512      /* of statx */
#define SETTLED_NS  20000000 /* two ticks of the slowest clock for file times */
#define NAMED_FILES 3        /* in the warning */
#define MIB         ((double)(1 << 20))

/* In the `flags` of a path that is yet to be examined. */
enum {
    WITH_CONTENTS = 1,
    IS_MAPPED = 2,
    IS_ARRIVAL = 4, /* it keeps its writer */
    USAGES = JN_ITEM_APPENDED | JN_ITEM_REWRITTEN,
    IS_UNSEEN = JN_ITEM_FOREIGN, /* no journal has seen a change of it */
    IS_UNCHANGED = 64            /* the rank has only removed it, or has it open for appending */
};

typedef struct recording {
    jn_scratch_log *log;
    cairn_journal *journal;
    jn_scratch_items known; /* of all lists */
    jn_scratch_items *paths;
    jn_scratch_items list;
    bool has_failed; /* for lack of memory */
} recording;

static const char *announcement_path(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    (void)cairn_path_format(path, NULL, "%s/open-%" PRIu64 "-%" PRIu32, jn_place_path(path, scratch, scratch->place),
                            scratch->part, journal->options.rank);
    return path;
}

/* A step that the script kills has a result, but makes no last list. */
void jn_scratch_announce(const cairn_journal *journal, const char *path)
{
    char list[CAIRN_PATH_BYTES];
    int fd = journal->temporary.scratch.part == 0
                 ? -1
                 : open(announcement_path(list, journal), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_write_all(fd, path, strlen(path) + 1));
    cairn_close(&fd);
}

static void add(recording *r, const char *path, uint64_t flags)
{
    const jn_scratch_item *old = jn_items_find(r->paths, path, strlen(path));

    if ((flags & IS_UNSEEN) != 0 && jn_is_in_job_directory(r->journal, path)) {
        flags &= ~(uint64_t)IS_UNSEEN;
    }
    if (old != NULL && (flags & IS_UNSEEN) == 0) {
        r->paths->items[old - r->paths->items].flags = (old->flags & ~(uint64_t)(IS_UNSEEN | IS_UNCHANGED)) | flags;
    } else if (old == NULL && strlen(path) < CAIRN_PATH_BYTES - 1) {
        r->has_failed |= !jn_items_put(r->paths, &(jn_scratch_item){.flags = flags}, path, "");
    }
}

/* Adds what a directory holds, or only what no list has. */
static void add_contents(recording *r, const char *directory, bool only_new)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        const jn_scratch_item *known =
            jn_items_find(&r->known, path, strlen(cairn_path_join(path, directory, entry.name)));
        const jn_place place = {.path = path, .state = {.links = 1}};
        jn_found found;

        if ((only_new && known != NULL && known->mode != 0) || !jn_rolls_back(r->journal, &place)) {
            continue;
        }
        if (!only_new) {
            add(r, path, WITH_CONTENTS | JN_ITEM_REWRITTEN);
        } else if (jn_find_node(r->journal, path, &found) == 0 && S_ISDIR(found.about.stx_mode) &&
                   jn_has_fact(r->journal, &found, JN_FACT_MADE)) { /* a rollback has left it to other jobs */
            add(r, path, 0);
        } else {
            add(r, path, WITH_CONTENTS | IS_UNSEEN);
        }
    }
}

static void add_unseen(recording *r)
{
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        jn_found found;
        const int failure = item->mode == 0 ? EINVAL : jn_find_node(r->journal, item->path, &found);

        if (failure == ENOENT || failure == ENOTDIR || (failure == 0 && !jn_item_is_alike(item, &found.about))) {
            add(r, item->path, IS_UNSEEN);
        } else if (failure == 0 && S_ISDIR(item->mode) &&
                   (jn_has_fact(r->journal, &found, JN_FACT_MADE) || jn_is_in_job_directory(r->journal, item->path))) {
            add_contents(r, item->path, true);
        }
    }
}

/* A directory that has gone has taken its paths along, and a write reaches all names of a file. */
static void add_affected(recording *r)
{
    jn_scratch_items replaced = {0};
    jn_table linked = {0};
    struct statx about;
    uint64_t key = 0;

    for (size_t i = 0; i < r->paths->count; i++) {
        const char *path = r->paths->items[i].path;
        const jn_scratch_item *known = jn_items_find(&r->known, path, strlen(path));
        const bool exists = jn_identify(r->journal, path, &about, &key) == 0;
        const bool is_changed = (r->paths->items[i].flags & (IS_UNSEEN | IS_UNCHANGED)) == 0;

        if (known != NULL && S_ISDIR(known->mode) && (!exists || key != known->key)) {
            r->has_failed |= !jn_items_put(&replaced, known, path, "");
        }
        if (exists && is_changed && S_ISREG(about.stx_mode) && about.stx_nlink > 1) {
            r->has_failed |= !jn_table_set(&linked, key, 0, 1);
        }
        if (exists && is_changed && S_ISDIR(about.stx_mode) && (r->paths->items[i].flags & WITH_CONTENTS) != 0) {
            add_contents(r, path, false);
        }
    }
    for (const jn_scratch_item *item = r->known.items; item < r->known.items + r->known.count; item++) {
        bool is_below = false;

        for (size_t at = strlen(item->path); replaced.count > 0 && item->mode != 0 && !is_below && at-- > 1;) {
            is_below = item->path[at] == '/' && jn_items_find(&replaced, item->path, at) != NULL;
        }
        if (linked.count > 0 && S_ISREG(item->mode) && jn_identify(r->journal, item->path, &about, &key) == 0 &&
            jn_table_get(&linked, key, 0) != 0) {
            add(r, item->path, 0);
        } else if (is_below) {
            add(r, item->path, IS_UNSEEN);
        }
    }
    jn_items_free(&replaced);
    free(linked.cells);
}

/* Whether a list must have a node that this rank has not written. What others append to a common
 * file is no reason. A file that the rank has open for appending is needed once. */
static bool is_news(const recording *r, const jn_scratch_item *wanted, const jn_scratch_item *known)
{
    const bool is_listed = known != NULL && known->mode != 0;
    const bool is_saved = is_listed && (known->flags & JN_ITEM_FOREIGN) == 0;
    jn_found found;

    if (jn_find_node(r->journal, wanted->path, &found) != 0) {
        return is_listed;
    }
    if ((wanted->flags & (IS_UNCHANGED | JN_ITEM_APPENDED)) == (IS_UNCHANGED | JN_ITEM_APPENDED)) {
        return !is_saved;
    }
    if (!is_listed) {
        return (wanted->flags & IS_UNSEEN) != 0;
    }
    const bool may_be_equal = S_ISREG(found.about.stx_mode) && found.about.stx_size == known->size &&
                              S_ISREG(known->mode) && (known->flags & JN_ITEM_OMITTED) == 0;

    return !jn_item_is_alike(known, &found.about) && !(is_saved && jn_has_fact(r->journal, &found, JN_FACT_APPENDED)) &&
           !(may_be_equal && jn_pack_matches(r->journal, known));
}

/* A file that is yet to be copied gets no `pack`, and an estimate of `stored`. */
static void examine(recording *r, const jn_scratch_item *wanted, uint64_t part)
{
    const char *path = wanted->path;
    const jn_scratch_item *known = jn_items_find(&r->known, path, strlen(path));
    const bool is_arrival = (wanted->flags & IS_ARRIVAL) != 0;
    jn_scratch_item item = {.part = is_arrival ? wanted->part : part,
                            .rank = is_arrival ? wanted->rank : r->journal->options.rank};
    char target[CAIRN_PATH_BYTES] = "";
    struct statx about;
    const int failure = jn_identify(r->journal, path, &about, &item.key);
    const uint64_t usages = (wanted->flags | (known != NULL ? known->flags : 0)) & USAGES;
    const bool is_foreign =
        (wanted->flags & IS_UNSEEN) != 0 || (wanted->flags & (IS_UNCHANGED | JN_ITEM_APPENDED)) == IS_UNCHANGED;

    if ((wanted->flags & (IS_UNSEEN | IS_UNCHANGED)) != 0 && !is_news(r, wanted, known)) {
        return;
    }
    if (failure == EACCES) { /* the job has locked its directory */
        item.mode = S_IFREG;
        item.flags = JN_ITEM_OMITTED;
    } else if (failure == 0 && (about.stx_uid == geteuid() || (usages & JN_ITEM_APPENDED) != 0) &&
               !S_ISSOCK(about.stx_mode)) {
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
            ((wanted->flags & IS_MAPPED) != 0 || item.ctime + SETTLED_NS > cairn_wall_ns() ? 0 : JN_ITEM_SETTLED);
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

/* Afterwards the list cannot be searched. */
static void omit_largest(recording *r)
{
    const uint64_t budget = r->journal->temporary.scratch.budget;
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
        total += item->stored;
        if ((item->flags & JN_ITEM_FOREIGN) != 0 ||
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
    if (omitted > 0) {
        (void)snprintf(text, sizeof text,
                       "snapshots lack %s: the run has %.1f MiB of temporary files on %s, and up to %g MiB of readable "
                       "ones are saved. Until they are removed, the run can resume only where they are. Keep them on "
                       "DIR's file system outside a directory `tmp`, or raise CAIRN_TEMPORARY_SIZE",
                       names, (double)total / MIB, cairn_host_name(host), (double)budget / MIB);
        r->journal->options.warn(r->journal->options.context, text);
    }
}

static cairn_status copy_all(recording *r, cairn_error *error)
{
    jn_pack_writer writer = {.log = r->log, .fd = -1};
    cairn_status status = CAIRN_OK;

    for (jn_scratch_item *item = r->list.items; status == CAIRN_OK && item < r->list.items + r->list.count; item++) {
        status = item->stored > 0 && item->pack == 0 ? jn_pack_add(&writer, item, error) : CAIRN_OK;
        if (status == CAIRN_E_NOT_FOUND && access(item->path, F_OK) != 0) { /* by a rank that is cut later */
            *item = (jn_scratch_item){.part = item->part, .path = item->path};
            status = CAIRN_OK;
        }
    }
    status = jn_pack_finish(&writer, status, error);
    if (status != CAIRN_OK) { /* the disk may be full */
        (void)jn_log_collect(r->log, NULL);
    }
    return status;
}

static cairn_status record(jn_scratch_log *log, jn_list_name name, jn_scratch_items *paths, bool is_alone,
                           cairn_error *error)
{
    recording r = {.log = log, .journal = log->journal, .paths = paths};
    cairn_status status = jn_log_read(log, true, &r.known, error);

    if (status == CAIRN_OK && is_alone) {
        add_unseen(&r);
    }
    add_affected(&r);
    for (size_t i = 0; i < paths->count; i++) {
        examine(&r, &paths->items[i], name.part);
    }
    status = status == CAIRN_OK && r.has_failed ? jn_scratch_no_memory(error) : status;
    if (status == CAIRN_OK && r.list.count > 0) {
        omit_largest(&r);
        status = copy_all(&r, error);
        status = status == CAIRN_OK ? jn_log_append(log, name.part, name.attempt, &r.list, error) : status;
    }
    jn_forget_facts(&r.journal->temporary.facts);
    jn_items_free(&r.known);
    jn_items_free(&r.list);
    return status;
}

cairn_status jn_scratch_record(jn_scratch_log *log, jn_scratch_items *items, cairn_error *error)
{
    for (size_t i = 0; i < items->count; i++) {
        items->items[i].flags = IS_ARRIVAL | (items->items[i].flags & USAGES);
    }
    return record(log, (jn_list_name){.part = log->journal->temporary.scratch.part}, items, false, error);
}

static cairn_status record_announced(jn_scratch_log *log, const char *file, uint64_t part, cairn_error *error)
{
    jn_scratch_items paths = {0};
    char *data = NULL;
    size_t bytes = 0;
    cairn_status status = cairn_file_read(file, SIZE_MAX, &data, &bytes, error);

    for (const char *at = data; status == CAIRN_OK && at < data + bytes; at += strlen(at) + 1) {
        status =
            at[0] != '/' || !jn_is_temporary(log->journal, at) || jn_items_put(&paths, &(jn_scratch_item){0}, at, "")
                ? CAIRN_OK
                : jn_scratch_no_memory(error);
    }
    status = status == CAIRN_OK ? record(log, (jn_list_name){0, part, JN_LAST_ATTEMPT}, &paths, false, error) : status;
    jn_items_free(&paths);
    free(data);
    return status == CAIRN_OK && unlink(file) != 0 ? cairn_fail_errno(error, errno, file, "remove") : status;
}

static cairn_status record_ended(jn_scratch_log *log, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    uint64_t part = 0;

    CAIRN_DIR_EACH(entry, log->directory) {
        if (status == CAIRN_OK && (jn_is_announcement(entry.name, &part) || jn_is_list_of_outputs(entry.name, &part)) &&
            jn_has_result(&log->journal->temporary.scratch, part)) {
            status = record_announced(log, cairn_path_join(path, log->directory, entry.name), part, error);
        }
    }
    return status;
}

/* Whether no other part can be running on this host. */
static bool is_alone(jn_scratch *scratch)
{
    char path[CAIRN_PATH_BYTES];

    if (!scratch->is_leader || (scratch->part != 0 && scratch->place == JN_SCRIPT_PLACE)) {
        return false;
    }
    (void)cairn_rundir_path(path, scratch->dir, RUNDIR_STEPS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    for (uint64_t step = scratch->first_live;; step++) {
        (void)cairn_rundir_numbered(path, scratch->dir, RUNDIR_STEP, step, NULL);
        if (access(path, F_OK) != 0) {
            return true;
        }
        if (step == scratch->part || jn_has_result(scratch, step)) {
            scratch->first_live += step == scratch->first_live;
        } else if (cairn_rundir_child(path, path, RUNDIR_STEP_REQUEST, 0, NULL) != CAIRN_OK ||
                   access(path, F_OK) == 0) {
            return false;
        }
    }
}

void jn_scratch_track_written(cairn_journal *journal)
{
    for (uint32_t i = 0; journal->temporary.scratch.is_on && i < journal->recorder.known_count; i++) {
        const jn_known *known = &journal->recorder.known[i];

        if (known->changes > 0 && !known->is_remote) {
            (void)jn_track(journal, known->path, JN_USAGE_CHANGES);
        }
    }
}

/* Stores to a mapped file make no call, so it belongs to the next list too. */
static void track_mapped(cairn_journal *journal)
{
    for (size_t i = 0; i < journal->mapped_count; i++) {
        (void)jn_track(journal, journal->mapped[i].path, JN_USAGE_HOLDS);
    }
}

static void begin_next_list(cairn_journal *journal)
{
    char path[CAIRN_PATH_BYTES];

    jn_track_compact(&journal->temporary, true);
    (void)unlink(announcement_path(path, journal));
    track_mapped(journal);
    for (size_t i = 0; i < journal->open_files.count; i++) {
        if (jn_is_temporary(journal, journal->open_files.items[i].path)) {
            jn_scratch_announce(journal, journal->open_files.items[i].path);
        }
    }
}

static bool is_open(const cairn_journal *journal, const char *path)
{
    for (size_t i = 0; i < journal->open_files.count; i++) {
        if (strcmp(journal->open_files.items[i].path, path) == 0) {
            return true;
        }
    }
    return false;
}

static uint64_t flags_of(uint32_t usage)
{
    return ((usage & JN_USAGE_MOVES_IN) == JN_USAGE_MOVES_IN ? WITH_CONTENTS : 0) |
           ((usage & JN_USAGE_HOLDS) == JN_USAGE_HOLDS ? IS_MAPPED : 0) |
           ((usage & JN_USAGE_CHANGES) == 0 ? IS_UNCHANGED : 0) |
           ((usage & JN_USAGE_APPENDS) != 0 ? JN_ITEM_APPENDED : 0) |
           ((usage & JN_USAGE_REWRITES) != 0 ? JN_ITEM_REWRITTEN : 0);
}

cairn_status jn_scratch_save(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    jn_scratch *scratch = &temporary->scratch;
    jn_scratch_items paths = {0};
    jn_scratch_log log = {0};
    cairn_status status = CAIRN_OK;

    jn_scratch_track_written(journal);
    track_mapped(journal);
    for (const jn_tracked *item = temporary->items; item < temporary->items + temporary->count; item++) {
        if (item->usage != JN_USAGE_APPENDS || is_open(journal, item->path)) {
            temporary->is_incomplete |=
                !jn_items_put(&paths, &(jn_scratch_item){.flags = flags_of(item->usage)}, item->path, "");
        }
    }
    if (temporary->is_incomplete) {
        status = jn_scratch_no_memory(error);
    } else if (paths.count > 0 || (scratch->is_leader && jn_log_exists(scratch, scratch->place))) {
        status = jn_log_open(&log, journal, scratch->place, error);
        status = status == CAIRN_OK ? record_ended(&log, error) : status;
        status = status == CAIRN_OK && scratch->is_leader ? jn_log_shorten(&log, error) : status;
        if (status == CAIRN_OK) {
            status = record(&log, (jn_list_name){0, scratch->part, attempt}, &paths, is_alone(scratch), error);
        }
        jn_log_close(&log);
    }
    if (status == CAIRN_OK) {
        begin_next_list(journal);
    }
    jn_items_free(&paths);
    return status;
}

cairn_status cairn_journal_save_last(cairn_journal *journal, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    jn_free_named(&journal->open_files);
    return scratch->is_on && scratch->part != 0 && scratch->has_undone
               ? jn_scratch_save(journal, JN_LAST_ATTEMPT, error)
               : CAIRN_OK;
}
