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
#define REVIEW_MIN 1024 /* files are listed before the removed ones are sought */

/* Only a frozen rank makes another one wait so long. */
#define PATIENCE_SECONDS 10
#define SLOWEST_RATE     1e6 /* of saving, in bytes per second */
#define POLL_SECONDS     0.001

typedef struct jn_mapper_row {
    uint64_t key;   /* the digest of the path */
    uint32_t ranks; /* 0: the row is free */
    uint32_t cut;   /* how many of them have been cut for `attempt` */
    uint64_t attempt;
    uint64_t saved; /* a digest of what has been saved, or of what `saver` is saving */
    pid_t saver;
    uint32_t copier; /* the rank that has made this copy for `attempt`: */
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

/* After the death of a holder it fails for good. An undo follows then. */
static bool lock(const jn_mappers *mappers)
{
    const struct timespec deadline = cairn_timespec(((double)cairn_wall_ns() / 1e9) + PATIENCE_SECONDS);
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
        unused = unused == NULL && at->ranks == 0 ? at : unused;
    }
    if (unused != NULL) {
        *unused = (row){.key = key};
    }
    return unused;
}

/* Drops the files whose rows the rank has left. Without memory it also does the work on some alone. */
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

/* A program may make and remove any number of segments between two cuts. A rank that has left the
 * copy to this one was cut before the removal, which the remover lists. The table is locked. */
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

/* Returns NULL if the rank must act alone. */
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

    file = NULL;
    if (added.path != NULL && added.row != NULL &&
        CAIRN_RESERVE(mappers->files, mappers->capacity, mappers->count + 1) &&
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

/* Takes the work on if no rank has. Sets *seen to the row. */
static progress ask(jn_mappers *mappers, jn_shared_file *file, uint64_t wanted, row *seen)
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
    const double deadline = cairn_monotonic() + PATIENCE_SECONDS + ((double)target->state.size / SLOWEST_RATE);
    const jn_known *known = jn_know(&journal->recorder, NULL, &target->state, (jn_id){0}, 0);
    const char *path = target->path != NULL || known == NULL ? target->path : known->path;
    jn_shared_file *shared = path != NULL ? join(journal, path) : NULL;

    /* Ranks that map slices would each save from their own to the file's end. */
    change.offset = has_several_ranks(&journal->mappers, shared) ? 0 : change.offset;
    const uint64_t words[] = {target->state.device, target->state.inode, change.offset, journal->writer->name.attempt};
    const uint64_t wanted = journal->disk.files.digest(words, sizeof words);
    row seen = {0};
    progress found = shared != NULL ? ask(&journal->mappers, shared, wanted, &seen) : UNSAVED;

    if (found == BEING_SAVED && !waits) {
        return EINPROGRESS;
    }
    while (found == BEING_SAVED && cairn_monotonic() < deadline && !cairn_proc_has_ended(seen.saver)) {
        cairn_sleep(POLL_SECONDS);
        found = ask(&journal->mappers, shared, wanted, &seen);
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
            file->row->saved = is_committed ? file->row->saved : 0;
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

/* A rank that no longer maps the file may have stored to it before, so it leaves only now. If the
 * others are at a later attempt, this one has failed. */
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
        jn_shared_file *file = join(journal, journal->mapped[i].path); /* it may have been renamed */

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

    if (file != NULL && file->row != NULL && item->stored > 0 && lock(&journal->mappers)) {
        file->row->copier = journal->options.rank;
        file->row->size = item->size;
        file->row->stored = item->stored;
        file->row->pack = item->pack;
        file->row->offset = item->offset;
        unlock(&journal->mappers);
    }
}
