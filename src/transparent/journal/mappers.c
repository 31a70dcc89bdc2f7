/* Shares the work on a mapped file among the ranks of a host. A store through a mapping makes no
 * system call, so the journal must save the file's old bytes beforehand: at mmap, and again after
 * each cut. If 64 ranks map one file of 1 GiB, they should not save 64 GiB.
 *
 * The ranks have a hash table in shared memory, with a row for each such path. A rank joins the row
 * when it maps the file, and leaves it at the first cut that finds the mapping gone. The row serves
 * two purposes:
 *
 *   - The first rank to need the old bytes enters itself as the `saver`. The others wait until it
 *     has committed them, and then record their change without bytes (jn_note_mapping).
 *   - A snapshot has a copy of each temporary file. The row counts the ranks that have been cut,
 *     and the last one makes the copy, since none can store to the file then (jn_mappers_cut).
 *
 * A rank does the work itself if there is no table or no free row, or if the saver dies or
 * freezes. */
#include "transparent/journal/mappers.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#define ROWS       65536
#define PROBES     32   /* a path is in one of so many rows after its own */
#define REVIEW_MIN 1024 /* a rank lists so many files before it looks for removed ones */

/* Only a frozen rank makes another one wait so long. */
#define TIMEOUT_SECONDS 10
#define SLOWEST_RATE    1e6 /* of saving, in bytes per second */
#define POLL_SECONDS    0.001

typedef struct jn_mapper_row {
    uint64_t key;   /* the digest of the path */
    uint32_t ranks; /* how many have joined; 0: the row is free */
    uint32_t cut;   /* how many of them have been cut for `attempt` */
    uint64_t attempt;
    uint64_t saved; /* a digest of what has been saved, or of what `saver` is saving */
    pid_t saver;    /* the journal's process that is saving the old bytes, or 0 */
    /* The rank that has copied the temporary file for `attempt`, and where the copy is stored, as
     * in jn_scratch_item. `pack` is 0 if there is no copy. */
    uint32_t copier;
    uint64_t size, stored, pack, offset;
} row;

typedef struct jn_mapper_table {
    uint64_t key; /* of cairn_shared_create */
    pthread_mutex_t lock;
    row rows[ROWS + PROBES];
} table;

/* ---------------------------------------------------------------- the table */

void jn_mappers_close(jn_mappers *mappers)
{
    if (mappers->table != NULL) {
        (void)munmap(mappers->table, sizeof(table));
    }
    if (mappers->is_owner) {
        cairn_close(&mappers->id.fd);
    }
    for (size_t i = 0; i < mappers->count; i++) {
        free(mappers->files[i].path);
    }
    free(mappers->files);
    free(mappers->by_path.cells);
    *mappers = (jn_mappers){0};
}

void jn_mappers_create(jn_mappers *mappers)
{
    pthread_mutexattr_t attributes;

    jn_mappers_close(mappers);
    mappers->table = cairn_shared_create("cairn-mappers", sizeof(table), &mappers->id);
    mappers->is_owner = mappers->table != NULL;
    if (mappers->is_owner) {
        (void)pthread_mutexattr_init(&attributes);
        (void)pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
        (void)pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
        (void)pthread_mutex_init(&mappers->table->lock, &attributes);
        (void)pthread_mutexattr_destroy(&attributes);
    }
}

void jn_mappers_adopt(jn_mappers *mappers, cairn_shared_id id)
{
    if (id.key != mappers->id.key) {
        jn_mappers_close(mappers);
        mappers->id = id;
    }
}

static void unlock(const jn_mappers *mappers)
{
    (void)pthread_mutex_unlock(&mappers->table->lock);
}

/* Returns false after a timeout, or if a rank has died with the lock. The mutex is then left
 * inconsistent, so that it fails for good. An undo follows such a death, and begins a new table. */
static bool lock(const jn_mappers *mappers)
{
    const struct timespec deadline = cairn_timespec(((double)cairn_wall_ns() / 1e9) + TIMEOUT_SECONDS);
    const int failure = pthread_mutex_timedlock(&mappers->table->lock, &deadline);

    if (failure == EOWNERDEAD) {
        unlock(mappers);
    }
    return failure == 0;
}

static uint64_t key_of(const cairn_journal *journal, const char *path)
{
    return journal->disk.files.digest(path, strlen(path));
}

static jn_shared_file *find(const cairn_journal *journal, const char *path)
{
    const jn_mappers *mappers = &journal->mappers;
    const uint32_t at = mappers->count > 0 ? jn_table_get(&mappers->by_path, key_of(journal, path), 0) : 0;

    return at != 0 ? &mappers->files[at - 1] : NULL;
}

const jn_shared_file *jn_find_shared(const cairn_journal *journal, const char *path)
{
    return find(journal, path);
}

/* Returns the row of a key, or a free one, or NULL. */
static row *find_row(table *shared, uint64_t key)
{
    row *const first = &shared->rows[key % ROWS];
    row *unused = NULL;

    for (row *at = first; at < first + PROBES; at++) {
        if (at->ranks > 0 && at->key == key) {
            return at;
        }
        if (unused == NULL && at->ranks == 0) {
            unused = at;
        }
    }
    if (unused != NULL) {
        *unused = (row){.key = key};
    }
    return unused;
}

/* Drops the files whose rows the rank has left from its own list. If there is no memory to index
 * one of the others, the rank does the work on that file alone. */
static void compact(cairn_journal *journal)
{
    jn_mappers *mappers = &journal->mappers;
    size_t left = 0;

    free(mappers->by_path.cells);
    mappers->by_path = (jn_table){0};
    for (size_t i = 0; i < mappers->count; i++) {
        const jn_shared_file file = mappers->files[i];

        if (file.row != NULL) {
            mappers->files[left++] = file;
            (void)jn_table_set(&mappers->by_path, key_of(journal, file.path), 0, (uint32_t)left);
        } else {
            free(file.path);
        }
    }
    mappers->count = mappers->count_left = left;
}

/* Leaves the rows of files that no longer exist, since a program may map and remove any number of
 * files between two cuts. That loses no copy: a rank that has left the copy to this one was cut
 * before the removal, which the removing rank lists. The table is locked. */
static void leave_removed(cairn_journal *journal)
{
    jn_mappers *mappers = &journal->mappers;

    for (jn_shared_file *file = mappers->files; file < mappers->files + mappers->count; file++) {
        if (file->row != NULL && !file->is_saving && access(file->path, F_OK) != 0 && errno == ENOENT) {
            file->row->ranks--;
            file->row = NULL;
        }
    }
    compact(journal);
}

/* Counts this rank in the row of a path, unless it is counted already. Returns NULL if the rank
 * must act alone. */
static jn_shared_file *join(cairn_journal *journal, const char *path)
{
    jn_mappers *mappers = &journal->mappers;
    jn_shared_file *file = find(journal, path);

    if (file != NULL && file->row != NULL) {
        return file;
    }
    if (mappers->table == NULL) {
        mappers->table = cairn_shared_map(&mappers->id, sizeof(table));
    }
    if (mappers->table == NULL || !lock(mappers)) {
        return NULL;
    }
    if (file != NULL || mappers->count >= REVIEW_MIN + (2 * mappers->count_left)) {
        leave_removed(journal);
    }
    const uint64_t key = key_of(journal, path);
    const jn_shared_file added = {.path = jn_copy(path), .row = find_row(mappers->table, key)};
    const bool is_complete = added.path != NULL && added.row != NULL;

    file = NULL;
    if (is_complete && CAIRN_RESERVE(mappers->files, mappers->capacity, mappers->count + 1) &&
        jn_table_set(&mappers->by_path, key, 0, (uint32_t)mappers->count + 1)) {
        added.row->ranks++;
        file = &mappers->files[mappers->count++];
        *file = added;
    } else {
        free(added.path);
    }
    unlock(mappers);
    return file;
}

/* ---------------------------------------------------------------- old bytes */

typedef enum progress { UNSAVED, BEING_SAVED, SAVED } progress;

/* Finds out whether another rank has saved the bytes for which `wanted` stands, or is saving. If
 * neither, this rank becomes the saver, and the result is UNSAVED. Sets *seen to the row as it was
 * before. */
static progress ask_or_begin_saving(jn_mappers *mappers, jn_shared_file *file, uint64_t wanted, row *seen)
{
    if (file->is_saving || !lock(mappers)) {
        return UNSAVED;
    }
    *seen = *file->row;
    if (seen->saved != wanted && seen->saver == 0) {
        file->row->saved = wanted;
        file->row->saver = getpid();
        file->is_saving = true;
        mappers->saving_count++;
    }
    unlock(mappers);
    if (seen->saver != 0) {
        return BEING_SAVED;
    }
    return seen->saved == wanted ? SAVED : UNSAVED;
}

static bool has_several_ranks(const jn_mappers *mappers, const jn_shared_file *file)
{
    if (file == NULL || !lock(mappers)) {
        return false;
    }
    const bool has_several = file->row->ranks > 1;

    unlock(mappers);
    return has_several;
}

/* If a rank has just copied the file for the snapshot, that copy has the old bytes. It is offered
 * to the segment's writer, which can then refer to it and need not store them again
 * (store/loans.h). The copy lies in a pack of the logical host if this is a job script or a step
 * (scratch->is_on), and otherwise in one of the rank that has made it. */
static void borrow_copy(cairn_journal *journal, const jn_shared_file *file, const row *seen)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const jn_name name = {"temporary", journal->writer->name.generation, seen->attempt, seen->copier};
    const jn_scratch_item item = {
        .size = seen->size, .pack = seen->pack, .offset = seen->offset, .stored = seen->stored, .path = file->path};
    char store[CAIRN_PATH_BYTES];

    if (seen->pack != 0) {
        jn_pack_offer(&journal->writer->loans,
                      scratch->is_on ? jn_logical_host_path(store, scratch, scratch->logical_host)
                                     : jn_path(store, journal->directory, name),
                      &item);
    }
}

int jn_note_mapping(cairn_journal *journal, const jn_target *target, jn_entry change, bool waits, uint32_t *file)
{
    const double deadline = cairn_monotonic() + TIMEOUT_SECONDS + ((double)target->state.size / SLOWEST_RATE);
    const jn_known *known = jn_know(&journal->recorder, NULL, &target->state, (jn_id){0}, 0);
    const char *path = target->path != NULL || known == NULL ? target->path : known->path;
    jn_shared_file *shared = path != NULL ? join(journal, path) : NULL;

    /* Ranks that map different slices would each save from their own offset to the file's end. One
     * save from the start serves them all. */
    if (has_several_ranks(&journal->mappers, shared)) {
        change.offset = 0;
    }
    const uint64_t words[] = {target->state.device, target->state.inode, change.offset, journal->writer->name.attempt};
    const uint64_t wanted = journal->disk.files.digest(words, sizeof words);
    row seen = {0};
    progress found = shared != NULL ? ask_or_begin_saving(&journal->mappers, shared, wanted, &seen) : UNSAVED;

    if (found == BEING_SAVED && !waits) {
        return EINPROGRESS;
    }
    while (found == BEING_SAVED && cairn_monotonic() < deadline && !cairn_proc_has_ended(seen.saver)) {
        cairn_sleep(POLL_SECONDS);
        found = ask_or_begin_saving(&journal->mappers, shared, wanted, &seen);
    }
    if (found != SAVED && shared != NULL) {
        borrow_copy(journal, shared, &seen);
    }
    journal->recorder.is_saved_by_other = found == SAVED;
    const int failure = jn_note_change(&journal->recorder, target, change, file);

    journal->recorder.is_saved_by_other = false;
    if (failure != 0) {
        jn_end_saving(journal, false);
    }
    return failure;
}

void jn_end_saving(cairn_journal *journal, bool is_committed)
{
    jn_mappers *mappers = &journal->mappers;

    if (mappers->saving_count == 0) {
        return;
    }
    const bool is_locked = lock(mappers);

    for (jn_shared_file *file = mappers->files; file < mappers->files + mappers->count; file++) {
        if (file->is_saving && is_locked) {
            if (!is_committed) {
                file->row->saved = 0;
            }
            file->row->saver = 0;
        }
        file->is_saving = false;
    }
    mappers->saving_count = 0;
    if (is_locked) {
        unlock(mappers);
    }
}

/* ---------------------------------------------------------------- copies */

/* Counts this rank as cut in the file's row, and notes whether a rank that is cut later will copy
 * the file. A rank that no longer maps the file may have stored to it before, so it leaves the row
 * only now. If the row is at a later attempt, this attempt has failed already. The table is
 * locked. */
static void count_cut(jn_shared_file *file, uint64_t attempt)
{
    row *shared = file->row;

    if (shared->attempt < attempt) {
        shared->attempt = attempt;
        shared->cut = 0;
        shared->pack = 0;
    }
    file->ranks = shared->ranks;
    file->is_copied_later = shared->attempt == attempt && shared->cut + 1 < shared->ranks;
    if (file->is_mapped) {
        shared->cut += shared->attempt == attempt;
    } else {
        shared->ranks--;
        file->row = NULL;
    }
}

cairn_status jn_mappers_cut(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_mappers *mappers = &journal->mappers;

    jn_end_saving(journal, false);
    compact(journal);
    for (size_t i = 0; i < mappers->count; i++) {
        mappers->files[i].is_mapped = false;
    }
    for (size_t i = 0; i < journal->mapped_count; i++) {
        /* The file may have been renamed, and then joins another row. */
        jn_shared_file *file = join(journal, journal->mapped[i].path);

        if (file != NULL) {
            file->is_mapped = true;
        }
    }
    if (mappers->count == 0) {
        return CAIRN_OK;
    }
    if (!lock(mappers)) {
        return cairn_fail(error, CAIRN_E_AGAIN, "another rank of this host does not answer");
    }
    for (size_t i = 0; i < mappers->count; i++) {
        count_cut(&mappers->files[i], attempt);
    }
    unlock(mappers);
    return CAIRN_OK;
}

void jn_share_copy(const cairn_journal *journal, const jn_scratch_item *item)
{
    const jn_shared_file *file = find(journal, item->path);
    const bool has_row = file != NULL && file->row != NULL;

    if (has_row && item->stored > 0 && lock(&journal->mappers)) {
        file->row->copier = journal->options.rank;
        file->row->size = item->size;
        file->row->stored = item->stored;
        file->row->pack = item->pack;
        file->row->offset = item->offset;
        unlock(&journal->mappers);
    }
}
