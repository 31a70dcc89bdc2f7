/* Gives a host the temporary files of the snapshot. It runs after the undo, which has rolled back
 * those that were there all the time, and it can be repeated. */
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define OWNER_ALL 0700

typedef struct supply {
    cairn_journal *journal;
    const jn_files *files;
    jn_catalog *catalog;
    bool force, was_away, has_owned;
    jn_table owned;
    jn_table filled; /* the index plus 1 of a file that gets contents, by rank and index */
    jn_table twins;  /* the same of the first name of a file with several, by key and origin */
    uint32_t rank;   /* whose contents are being read */
    cairn_error *error;
} supply;

typedef enum finding { MISSING, RIGHT, STALE, FOREIGN } finding;

static bool is_supplied(const supply *s, const jn_copied *item)
{
    return item->is_chosen && (item->origin != 0 || s->journal->options.rank == 0);
}

static bool is_owned(supply *s, uint64_t key)
{
    if (!s->has_owned) {
        s->has_owned = true;
        jn_read_owned(s->journal, &s->owned);
    }
    return jn_table_get(&s->owned, key, 0) != 0;
}

static const char *target_of(const jn_copied *item)
{
    return item->path + strlen(item->path) + 1;
}

static bool is_alike(const jn_copied *item, const struct statx *about)
{
    char target[CAIRN_PATH_BYTES] = "";

    if ((about->stx_mode & S_IFMT) != (item->entry.mode & S_IFMT) || about->stx_uid != geteuid()) {
        return false;
    }
    if (S_ISLNK(about->stx_mode)) {
        return readlink(item->path, target, sizeof target - 1) > 0 && strcmp(target, target_of(item)) == 0;
    }
    return !S_ISREG(about->stx_mode) || (about->stx_size == item->entry.size &&
                                         cairn_fs_is_same_time(JN_NS(about->stx_mtime), (uint64_t)item->entry.mtime));
}

/* The undo cannot follow all links of a file, and a store through a mapping need not change its
 * time. So a node of the job is right only if it is the snapshot's, and the undo has had it in
 * view. */
static finding examine(supply *s, const jn_copied *item)
{
    const bool is_omitted = (item->entry.flags & JN_OMITTED) != 0;
    struct statx about;
    uint64_t key;
    const int failure = jn_identify(s->journal, item->path, &about, &key);

    if (failure != 0) {
        return failure == EACCES && is_omitted ? RIGHT : MISSING;
    }
    const bool is_same = key == item->entry.digest;

    if (is_same && !(s->was_away && item->origin != 0) &&
        (is_omitted || ((item->entry.flags & JN_LINKED) == 0 && !s->journal->is_copy))) {
        return RIGHT;
    }
    if (!is_omitted &&
        (is_same || is_owned(s, key) || (s->journal->is_copy && jn_is_in_workdir(s->journal, item->path)))) {
        return STALE;
    }
    return is_alike(item, &about) ? RIGHT : FOREIGN;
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
    const finding found = examine(s, item);
    char text[sizeof s->error->text];
    char host[CAIRN_HOST_NAME_BYTES];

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
    return found != FOREIGN || !item->is_needed ? CAIRN_OK : object(s, text, "it becomes NAME.cairn-aside-*");
}

/* Removes what the job had left in one of its directories, and the snapshot lacks. */
/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits it */
static void sweep(supply *s, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    struct statx about;
    uint64_t key;

    CAIRN_DIR_EACH(entry, directory) {
        if ((jn_catalog_find(s->journal, cairn_path_join(path, directory, entry.name)) & ~(uint32_t)JN_IS_GUARDED) ==
                0 &&
            jn_identify(s->journal, path, &about, &key) == 0 && is_owned(s, key)) {
            if (S_ISDIR(about.stx_mode)) {
                sweep(s, path);
            }
            (void)s->files->remove(s->files->context, path);
        }
    }
}

/* Those that the job did not create may be missing too, such as the batch system's TMPDIR. */
static void make_parents(const supply *s, char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(path, OWNER_ALL) == 0) {
            jn_own(s->journal, path);
        }
        *slash = '/';
    }
}

/* Empties the name, unless its node can be used again. */
static int make_way(supply *s, const jn_copied *item, finding found, bool is_twin, bool *is_there)
{
    const jn_files *files = s->files;
    char aside[CAIRN_PATH_BYTES];
    jn_state state = {0};

    *is_there = false;
    if (found == FOREIGN) {
        (void)cairn_path_format(aside, NULL, "%s.cairn-aside-%" PRIu64, item->path, s->journal->temporary.generation);
        return files->rename(files->context, item->path, aside);
    }
    const int failure = files->look(files->context, item->path, false, &state);

    if (failure != 0 || state.mode == 0) {
        return failure;
    }
    if (S_ISDIR(state.mode) || S_ISREG(state.mode)) {
        (void)files->set_mode(files->context, item->path, (state.mode & 07777) | OWNER_ALL);
    }
    if (S_ISDIR(state.mode)) {
        sweep(s, item->path);
    }
    /* The original of a copy must not take the file for its own any more. */
    *is_there = !is_twin && !S_ISLNK(state.mode) && (state.mode & S_IFMT) == (item->entry.mode & S_IFMT) &&
                !(s->journal->is_copy && S_ISREG(state.mode));
    return *is_there ? 0 : files->remove(files->context, item->path);
}

static bool is_same_node(const char *a, const char *b)
{
    struct stat first;
    struct stat second;

    return lstat(a, &first) == 0 && lstat(b, &second) == 0 && first.st_ino == second.st_ino;
}

static int create(supply *s, jn_copied *item)
{
    const jn_files *files = s->files;
    const jn_entry *entry = &item->entry;
    const uint32_t number = (uint32_t)(item - s->catalog->items) + 1;
    const uint32_t twin = (entry->flags & JN_LINKED) != 0 ? jn_table_get(&s->twins, entry->digest, item->origin) : 0;
    const finding found = examine(s, item);
    bool is_there = false;

    if (twin == 0 && (entry->flags & JN_LINKED) != 0 && !jn_table_set(&s->twins, entry->digest, item->origin, number)) {
        return ENOMEM;
    }
    if (twin != 0 ? is_same_node(s->catalog->items[twin - 1].path, item->path) : found == RIGHT) {
        return 0;
    }
    if (found == MISSING) {
        make_parents(s, item->path);
    }
    int failure = make_way(s, item, found, twin != 0, &is_there);

    if (failure != 0 || twin != 0) {
        return failure != 0 ? failure : files->link(files->context, s->catalog->items[twin - 1].path, item->path);
    }
    if (!is_there) {
        failure = files->make(files->context, item->path, (entry->mode & S_IFMT) | OWNER_ALL, target_of(item));
    }
    if (!is_there && failure == 0) {
        jn_own(s->journal, item->path);
    }
    item->must_finish = !S_ISLNK(entry->mode);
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
    return failure != 0 ? failure : files->set_mode(files->context, item->path, item->entry.mode & 07777);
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
    if (status == CAIRN_OK && catalog->conflict.status != CAIRN_OK) {
        status = object(&s, catalog->conflict.text, "the program continues, but its results may be wrong");
    }
    for (size_t i = 0; status == CAIRN_OK && i < catalog->count; i++) {
        status = is_supplied(&s, &catalog->items[i]) ? check(&s, &catalog->items[i]) : CAIRN_OK;
    }
    for (size_t i = 0; status == CAIRN_OK && i < catalog->count; i++) {
        jn_copied *item = &catalog->items[i];

        status = is_supplied(&s, item) ? fail(&s, item, create(&s, item)) : CAIRN_OK;
    }
    status = status == CAIRN_OK ? fill_all(&s) : status;
    for (size_t i = catalog->count; status == CAIRN_OK && i-- > 0;) {
        status = catalog->items[i].must_finish ? fail(&s, &catalog->items[i], finish(&s, &catalog->items[i])) : status;
    }
    if (status == CAIRN_OK && catalog->parted != NULL) {
        warn_of_parting(&s);
    }
    jn_disk_forget(&journal->disk);
    free(s.owned.cells);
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
