/* Gives a host the temporary files of the snapshot. It runs after the undo, which has rolled back
 * those that were there all the time, and it can be repeated. */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define OWNER_ALL 0700

typedef struct supply {
    cairn_journal *journal;
    const jn_files *files;
    jn_catalog *catalog;
    bool force, was_away;
    jn_clearing clearing;
    jn_table filled; /* the index plus 1 of a file that gets contents, by rank and index */
    jn_table twins;  /* the same of the first name of a file with several, by key and origin */
    uint32_t rank;   /* whose contents are being read */
    cairn_error *error;
} supply;

/* STALE: it is proven to be the job's. DOUBTFUL and FOREIGN are those of jn_verdict. */
typedef enum finding { MISSING, RIGHT, STALE, DOUBTFUL, FOREIGN } finding;

/* The file that `extract` fills. */
typedef struct extraction {
    const supply *supply;
    uint32_t index;
    const char *path;
} extraction;

static bool is_supplied(const supply *s, const jn_copied *item)
{
    return item->is_chosen && (item->origin != 0 || s->journal->options.rank == 0);
}

static const char *target_of(const jn_copied *item)
{
    return item->path + strlen(item->path) + 1;
}

static bool is_alike(const jn_copied *item, const struct statx *about)
{
    char target[CAIRN_PATH_BYTES] = "";

    if (S_ISDIR(item->entry.mode)) {
        return jn_is_usable_directory(item->entry.mode, about);
    }
    if ((about->stx_mode & S_IFMT) != (item->entry.mode & S_IFMT) || about->stx_uid != geteuid()) {
        return false;
    }
    if (S_ISLNK(about->stx_mode)) {
        return readlink(item->path, target, sizeof target - 1) > 0 && strcmp(target, target_of(item)) == 0;
    }
    return !S_ISREG(about->stx_mode) || (about->stx_size == item->entry.size &&
                                         cairn_fs_is_same_time(JN_NS(about->stx_mtime), (uint64_t)item->entry.mtime));
}

static cairn_status extract_entry(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                                  cairn_error *error)
{
    const extraction *e = context;
    const jn_files *files = e->supply->files;
    const int failure = entry->kind == JN_BYTES && entry->node.inode == e->index
                            ? files->write(files->context, e->path, entry->offset, payload, entry->payload_bytes)
                            : 0;

    (void)place;
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, e->path, "write");
}

static cairn_status extract(void *context, const void *copied, const char *to, cairn_error *error)
{
    const supply *s = context;
    const jn_copied *item = copied;
    const cairn_journal_position position = s->journal->temporary.position;
    const jn_name name = {"temporary", position.generation, position.attempt, item->rank};

    return item->entry.size == 0 ? CAIRN_OK
                                 : jn_temporary_read(s->journal->directory, name, extract_entry,
                                                     &(extraction){s, item->index, to}, error);
}

/* For a regular file of the snapshot, and a node without proof. */
static cairn_status reconcile(supply *s, const jn_copied *item, const jn_found *present, bool acts, finding *found)
{
    const jn_wanted wanted = {.item = item,
                              .key = item->entry.digest,
                              .size = item->entry.size,
                              .mode = item->entry.mode,
                              .is_appended = (item->entry.flags & JN_APPEND) != 0,
                              .is_rewritten = (item->entry.flags & JN_RESIZE) != 0};
    const bool is_copy = s->journal->is_copy && *found == DOUBTFUL;
    jn_verdict verdict = JN_VERDICT_FOREIGN;
    const cairn_status status = jn_reconcile(&s->clearing, &wanted, present, acts, &verdict, s->error);

    if (verdict == JN_VERDICT_STAYS) { /* in a copy it has the snapshot's bytes, and needs a new inode */
        *found = is_copy ? STALE : RIGHT;
    }
    return status;
}

/* The undo cannot follow all links of a file, and a store through a mapping need not change its
 * time. So a node of the job is right only if it is the snapshot's, and the undo has had it in
 * view. With `acts`, a file that other jobs share gets the lines that it lacks. */
static cairn_status examine(supply *s, const jn_copied *item, bool acts, finding *found)
{
    cairn_journal *journal = s->journal;
    const bool is_omitted = (item->entry.flags & JN_OMITTED) != 0;
    jn_found present;
    const int failure = jn_find_node(journal, item->path, &present);
    const bool is_same = present.key == item->entry.digest;

    if (failure != 0) {
        *found = failure == EACCES && is_omitted ? RIGHT : MISSING;
        return CAIRN_OK;
    }
    if (is_same && !(s->was_away && item->origin != 0) &&
        (is_omitted || ((item->entry.flags & JN_LINKED) == 0 && !journal->is_copy))) {
        *found = RIGHT;
        return CAIRN_OK;
    }
    if (!is_omitted && journal->is_copy && jn_is_in_workdir(journal, item->path) &&
        !jn_has_fact(journal, &present, JN_FACT_MADE)) { /* it was copied with the run */
        jn_add_made(journal, item->path, (item->entry.flags & JN_APPEND) != 0);
    }
    if (!is_omitted && jn_is_proven(journal, &present)) {
        *found = STALE;
    } else if (!is_omitted && S_ISREG(present.about.stx_mode) &&
               (is_same || jn_has_fact(journal, &present, JN_FACT_MADE))) {
        *found = DOUBTFUL;
    } else {
        *found = is_alike(item, &present.about) ? RIGHT : FOREIGN;
    }
    return *found >= DOUBTFUL && !is_omitted && S_ISREG(item->entry.mode) ? reconcile(s, item, &present, acts, found)
                                                                          : CAIRN_OK;
}

/* Refuses, or with `force` warns. */
static cairn_status object(const supply *s, const char *what, const char *consequence)
{
    char text[sizeof(cairn_error) + 200];

    if (!s->force) {
        return cairn_fail(s->error, CAIRN_E_BUSY, "%s, or add --force to resume all the same", what);
    }
    (void)snprintf(text, sizeof text, "%s; as --force demands, %s", what, consequence);
    s->journal->options.warn(s->journal->options.context, text);
    return CAIRN_OK;
}

/* Nothing may be created in another user's directory, or behind a symbolic link that has the name
 * of the job's. So this drops what the directory holds, as far as no rank here has used it. */
static bool is_needed_inside(const supply *s, jn_copied *directory)
{
    bool is_needed = false;

    for (jn_copied *item = directory + 1;
         item < s->catalog->items + s->catalog->count && cairn_starts_with(item->path, directory->path); item++) {
        if (cairn_path_is_within(item->path, directory->path)) {
            item->is_chosen &= item->is_needed;
            is_needed |= is_supplied(s, item);
        }
    }
    return is_needed;
}

static cairn_status check(supply *s, jn_copied *item)
{
    char text[sizeof s->error->text];
    char host[CAIRN_HOST_NAME_BYTES];
    finding found = MISSING;
    const cairn_status status = examine(s, item, false, &found);

    if (status != CAIRN_OK) {
        return status;
    }
    if ((item->entry.flags & JN_OMITTED) != 0) {
        item->is_chosen = false;
        (void)snprintf(text, sizeof text,
                       "%.200s %s on %.40s, and snapshots lack that temporary file (see CAIRN_TEMPORARY_SIZE). Resume "
                       "where it is, or copy it with `cp -p`",
                       item->path, found == MISSING ? "is missing" : "is another file", cairn_host_name(host));
        return found == RIGHT ? CAIRN_OK : object(s, text, "the program continues without it");
    }
    if (found == FOREIGN && !item->is_needed) {
        item->is_needed = is_needed_inside(s, item);
    }
    item->is_chosen = item->is_needed || found != FOREIGN;
    (void)snprintf(text, sizeof text, "%.200s on %.40s is not the job's, which needs that name. Move it away",
                   item->path, cairn_host_name(host));
    return found != FOREIGN || !item->is_needed ? CAIRN_OK : object(s, text, "it is set aside");
}

static bool is_wanted(void *context, const jn_found *found)
{
    const supply *s = context;

    return (jn_catalog_find(s->journal, found->path) & ~(uint32_t)JN_IS_GUARDED) != 0;
}

/* Those that the job did not create may be missing too, such as the batch system's TMPDIR. */
static void make_parents(const supply *s, char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(path, OWNER_ALL) == 0) {
            jn_add_made(s->journal, path, false);
        }
        *slash = '/';
    }
}

/* Empties the name, unless its node can be used again. */
static int make_way(supply *s, const jn_copied *item, finding found, bool is_twin, bool *is_there)
{
    const jn_files *files = s->files;
    jn_found present;

    *is_there = false;
    if (found >= DOUBTFUL) {
        return jn_set_aside(&s->clearing, item->path);
    }
    if (found == MISSING || jn_find_node(s->journal, item->path, &present) != 0) {
        make_parents(s, item->path);
        return 0;
    }
    const uint32_t mode = present.about.stx_mode;

    if (S_ISDIR(mode)) {
        jn_unlock_directory(s->journal, &present);
        jn_sweep(&s->clearing, item->path);
    } else if (S_ISREG(mode)) {
        (void)files->set_mode(files->context, item->path, (mode & 07777) | OWNER_ALL);
    }
    /* The original of a copy must not take the file for its own any more. */
    *is_there = !is_twin && !S_ISLNK(mode) && (mode & S_IFMT) == (item->entry.mode & S_IFMT) &&
                !(s->journal->is_copy && S_ISREG(mode));
    return *is_there ? 0 : files->remove(files->context, item->path);
}

static bool is_same_node(const char *a, const char *b)
{
    struct stat first;
    struct stat second;

    return lstat(a, &first) == 0 && lstat(b, &second) == 0 && first.st_ino == second.st_ino;
}

static int make_node(const supply *s, jn_copied *item)
{
    const jn_files *files = s->files;
    const uint32_t mode = item->entry.mode;
    int failure = files->make(files->context, item->path, (mode & S_IFMT) | OWNER_ALL, target_of(item));

    if (failure == 0 && S_ISDIR(mode)) {
        failure = files->set_mode(files->context, item->path, (mode & 07777) | OWNER_ALL);
    }
    if (failure == 0) {
        jn_add_made(s->journal, item->path, (item->entry.flags & JN_APPEND) != 0);
        item->must_finish = !S_ISLNK(mode);
    }
    return failure;
}

/* `twin` is an earlier name of the same file, or NULL. */
static int create(supply *s, jn_copied *item, const jn_copied *twin, finding found)
{
    const jn_files *files = s->files;
    const jn_entry *entry = &item->entry;
    const uint32_t number = (uint32_t)(item - s->catalog->items) + 1;
    bool is_there = false;
    jn_found present;
    int failure = make_way(s, item, found, twin != NULL, &is_there);

    if (failure != 0 || twin != NULL) {
        return failure != 0 ? failure : files->link(files->context, twin->path, item->path);
    }
    if (is_there) { /* another job may have set the mode of a common directory */
        item->must_finish = !S_ISDIR(entry->mode) || (jn_find_node(s->journal, item->path, &present) == 0 &&
                                                      jn_has_fact(s->journal, &present, JN_FACT_MODE));
    } else {
        failure = make_node(s, item);
    }
    item->must_fill = S_ISREG(entry->mode) && entry->size > 0;
    if (failure == 0 && S_ISREG(entry->mode)) {
        failure = files->resize(files->context, item->path, entry->size);
    }
    if (failure == 0 && item->must_fill && is_there) {
        failure = files->clear(files->context, item->path, (jn_range){0, entry->size});
    }
    return failure == 0 && item->must_fill && !jn_table_set(&s->filled, item->rank, item->index, number) ? ENOMEM
                                                                                                         : failure;
}

static cairn_status fail(const supply *s, const jn_copied *item, int failure)
{
    char host[CAIRN_HOST_NAME_BYTES];

    return failure == 0 ? CAIRN_OK
                        : cairn_fail(s->error, CAIRN_E_BUSY, "the temporary file %s cannot be restored on %s: %s",
                                     item->path, cairn_host_name(host), strerror(failure));
}

static cairn_status restore(supply *s, jn_copied *item)
{
    const jn_entry *entry = &item->entry;
    const uint32_t number = (uint32_t)(item - s->catalog->items) + 1;
    const uint32_t first = (entry->flags & JN_LINKED) != 0 ? jn_table_get(&s->twins, entry->digest, item->origin) : 0;
    const jn_copied *twin = first != 0 ? &s->catalog->items[first - 1] : NULL;
    finding found = MISSING;

    if (twin == NULL && (entry->flags & JN_LINKED) != 0 &&
        !jn_table_set(&s->twins, entry->digest, item->origin, number)) {
        return fail(s, item, ENOMEM);
    }
    if (twin != NULL && is_same_node(twin->path, item->path)) {
        return CAIRN_OK;
    }
    const bool may_be_common =
        twin == NULL && S_ISREG(entry->mode) && (entry->flags & (JN_APPEND | JN_RESIZE)) == JN_APPEND;
    cairn_status status = CAIRN_OK;
    int failure = EEXIST;
    int turn = -1;

    if (may_be_common) {
        make_parents(s, item->path);
        turn = jn_take_turn(item->path);
    }
    /* Another job may take the name meanwhile. */
    for (int round = 0; status == CAIRN_OK && failure == EEXIST && round < 2; round++) {
        status = examine(s, item, twin == NULL, &found);
        if (status == CAIRN_OK && found == FOREIGN && !s->force) {
            status = check(s, item);
        }
        failure = status != CAIRN_OK || !item->is_chosen || (found == RIGHT && twin == NULL)
                      ? 0
                      : create(s, item, twin, found == RIGHT ? DOUBTFUL : found);
    }
    status = status == CAIRN_OK ? fail(s, item, failure) : status;
    if (status == CAIRN_OK && may_be_common && item->must_fill) { /* while it is this job's turn */
        status = extract(s, item, item->path, s->error);
        jn_mark_copy(item->path, entry->digest);
        (void)jn_table_set(&s->filled, item->rank, item->index, 0);
    }
    cairn_close(&turn);
    return status;
}

static cairn_status fill(void *context, const jn_entry *entry, const char *payload, uint64_t place, cairn_error *error)
{
    const supply *s = context;
    const uint32_t number = entry->kind == JN_BYTES ? jn_table_get(&s->filled, s->rank, entry->node.inode) : 0;

    (void)place, (void)error;
    if (number == 0) {
        return CAIRN_OK;
    }
    const jn_copied *item = &s->catalog->items[number - 1];

    return fail(s, item, s->files->write(s->files->context, item->path, entry->offset, payload, entry->payload_bytes));
}

static cairn_status fill_all(supply *s)
{
    const cairn_journal_position position = s->journal->temporary.position;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < s->catalog->count; i++) {
        s->rank = s->catalog->items[i].rank;
        if (s->catalog->items[i].must_fill && jn_table_get(&s->filled, s->rank, UINT64_MAX) == 0) {
            const jn_name name = {"temporary", position.generation, position.attempt, s->rank};

            (void)jn_table_set(&s->filled, s->rank, UINT64_MAX, (uint32_t)i + 1); /* this rank's were read */
            status = jn_temporary_read(s->journal->directory, name, fill, s, s->error);
        }
    }
    return status;
}

/* The next undo takes a file that has survived a crash of the host for complete. */
static int finish(const supply *s, const jn_copied *item)
{
    const jn_files *files = s->files;
    int failure = files->set_time(files->context, item->path, item->entry.mtime);

    failure = failure != 0 || !item->must_fill ? failure : files->sync(files->context, item->path);
    failure = failure != 0 ? failure : files->set_mode(files->context, item->path, item->entry.mode & 07777);
    if (failure == 0) {
        jn_vouch(s->journal, item->path);
    }
    return failure;
}

static void warn_of_parting(const supply *s)
{
    char text[600];

    (void)snprintf(text, sizeof text,
                   "the ranks of one host are on several hosts now, and no longer see each other's changes to "
                   "temporary files such as %.300s; if they exchange data that way, place them as before",
                   s->catalog->parted);
    s->journal->options.warn(s->journal->options.context, text);
}

cairn_status jn_temporary_supply(cairn_journal *journal, bool force, cairn_error *error)
{
    jn_catalog *catalog = &journal->temporary.catalog;
    supply s = {.journal = journal, .files = &journal->disk.files, .catalog = catalog, .force = force, .error = error};
    cairn_status status = jn_catalog_read(journal, error);

    s.was_away = catalog->count > 0 && jn_was_away(journal);
    s.clearing = (jn_clearing){
        .journal = journal, .is_rolled_back = !s.was_away, .is_wanted = is_wanted, .extract = extract, .context = &s};
    if (status == CAIRN_OK && catalog->conflict.status != CAIRN_OK) {
        status = object(&s, catalog->conflict.text, "the program continues, but its results may be wrong");
    }
    for (size_t i = 0; status == CAIRN_OK && i < catalog->count; i++) {
        status = is_supplied(&s, &catalog->items[i]) ? check(&s, &catalog->items[i]) : CAIRN_OK;
    }
    for (size_t i = 0; status == CAIRN_OK && i < catalog->count; i++) {
        status = is_supplied(&s, &catalog->items[i]) ? restore(&s, &catalog->items[i]) : CAIRN_OK;
    }
    status = status == CAIRN_OK ? fill_all(&s) : status;
    for (size_t i = catalog->count; status == CAIRN_OK && i-- > 0;) {
        status = catalog->items[i].must_finish ? fail(&s, &catalog->items[i], finish(&s, &catalog->items[i])) : status;
    }
    if (status == CAIRN_OK && catalog->parted != NULL) {
        warn_of_parting(&s);
    }
    jn_disk_forget(&journal->disk);
    jn_end_clearing(&s.clearing);
    free(s.filled.cells);
    free(s.twins.cells);
    return status;
}

/* The undo leaves a closed file alone that something else has edited in place. */
bool cairn_journal_restores(cairn_journal *journal, const char *path)
{
    const jn_catalog *catalog = &journal->temporary.catalog;
    char present[CAIRN_PATH_BYTES];
    struct statx about;
    uint64_t key;

    path = cairn_journal_present_path(journal, path, present);
    if (journal->temporary.scratch.is_on) {
        return jn_scratch_restores(journal, path);
    }
    (void)jn_catalog_read(journal, NULL); /* the undo has reported a failure */
    const uint32_t flags = jn_catalog_find(journal, path);

    if ((flags & JN_IS_HERE) == 0 || jn_identify(journal, path, &about, &key) != 0) {
        return false;
    }
    bool is_right = (flags & JN_IS_GUARDED) != 0;

    for (size_t i = 0; !is_right && i < catalog->count; i++) {
        is_right = strcmp(catalog->items[i].path, path) == 0 && is_alike(&catalog->items[i], &about);
    }
    return is_right;
}
