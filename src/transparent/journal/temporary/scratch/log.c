/* Reads and changes the *log* of a logical host: the numbered lists of temporary paths that the
 * script and its steps have appended there (scratch.h). The parts roll back separately, so not
 * every list holds. A list *counts* if its step has ended, or if it is not newer than the snapshot
 * from which its part continues. Suppose that step 1 has ended, and that step 2 has committed only
 * its snapshot 1:
 *
 *   list-1-1-1     step 1, cut 1     counts
 *   list-2-2-1     step 2, cut 1     counts
 *   list-3-1-LAST  step 1, its end   counts
 *   list-4-2-2     step 2, cut 2     does not count, and goes when step 2 rolls back
 *
 * The host's files are the sum of the lists that count, in which a later item replaces an earlier
 * one. The oldest lists are folded into the file `base` once no rollback can drop them. A process
 * holds the lock `in-use` from jn_log_open to jn_log_close.
 *
 * Part 0 is the script. A step has ended if it has a *result*. It is *provisional* if it began when
 * the script could not be saved, and is *revoked* if the script then returns to a snapshot that
 * does not know it (foundation/rundir/steps/provisional.h). */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define HEAD_BYTES   12    /* of a list: its version and the number of the last list in it */
#define LOCK_SECONDS 0.005 /* between two attempts */

/* ---------------------------------------------------------------- the state of the parts */

static const char *dir_of(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch, uint64_t part)
{
    (void)cairn_rundir_numbered(path, scratch->dir, RUNDIR_STEP, part, NULL);
    return part == 0 ? scratch->dir : path;
}

bool jn_has_result(const jn_scratch *scratch, uint64_t part)
{
    char step[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (part == 0) {
        return false;
    }
    (void)cairn_rundir_child(path, dir_of(step, scratch, part), RUNDIR_STEP_RESULT, 0, NULL);
    if (access(path, F_OK) != 0) { /* NFS may have cached its absence */
        cairn_fs_refresh(AT_FDCWD, step);
    }
    return access(path, F_OK) == 0;
}

bool jn_is_revoked(const jn_scratch *scratch, uint64_t part)
{
    char step[CAIRN_PATH_BYTES];

    return part != 0 && cairn_provisional_is_revoked(dir_of(step, scratch, part));
}

/* The oldest and the newest committed snapshot of a part, or zeros. */
static jn_range committed(const jn_scratch *scratch, uint64_t part)
{
    char step[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const char *dir = dir_of(step, scratch, part);
    uint64_t *numbers = NULL;
    size_t count = 0;
    jn_range found = {0};

    (void)cairn_rundir_path(path, dir, RUNDIR_SNAPSHOTS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    (void)cairn_rundir_list(path, RUNDIR_SNAPSHOT, &numbers, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        if (cairn_rundir_numbered(path, dir, RUNDIR_COMMIT, numbers[i], NULL) == CAIRN_OK && access(path, F_OK) == 0) {
            found = (jn_range){numbers[i], jn_max(found.to, numbers[i])};
        }
    }
    free(numbers);
    return found;
}

/* The snapshot from which a part continues. A rebuild that is under way names it in `targets`. */
uint64_t jn_snapshot_of(const jn_scratch *scratch, uint64_t part)
{
    for (size_t i = 0; i < scratch->target_count; i++) {
        if (scratch->targets[i].part == part) {
            return scratch->targets[i].attempt;
        }
    }
    return part == scratch->part ? scratch->attempt : committed(scratch, part).to;
}

bool jn_list_counts(const jn_scratch_log *log, jn_list_name name)
{
    const jn_scratch *scratch = &log->journal->temporary.scratch;

    if (name.part != scratch->part && jn_has_result(scratch, name.part) && !jn_is_revoked(scratch, name.part)) {
        return true;
    }
    return name.attempt <= jn_snapshot_of(scratch, name.part);
}

/* Whether no rollback can drop this list any more. A tied step may go back even after its end. */
static bool is_permanent(const jn_scratch *scratch, jn_list_name name)
{
    char step[CAIRN_PATH_BYTES];
    uint64_t floor = 0;

    if (jn_is_revoked(scratch, name.part) || cairn_provisional_attempt(dir_of(step, scratch, name.part)) != 0) {
        return false;
    }
    (void)cairn_floor_read(dir_of(step, scratch, name.part), &floor, NULL);
    if (name.attempt <= floor || (jn_has_result(scratch, name.part) && cairn_tie_read(step) == 0)) {
        return true;
    }
    const uint64_t oldest = committed(scratch, name.part).from;

    /* The program may be unable to continue from a snapshot at risk (foundation/rundir/closed.h).
     * If even the oldest is such a one, the part may start anew. */
    return name.attempt <= oldest && !cairn_closed_is_marked(dir_of(step, scratch, name.part), NULL, oldest);
}

/* ---------------------------------------------------------------- files */

static const char *list_path(char path[static CAIRN_PATH_BYTES], const jn_scratch_log *log, jn_list_name name)
{
    (void)cairn_path_format(path, NULL, "%s/list-%" PRIu64 "-%" PRIu64 "-%" PRIu64, log->directory, name.number,
                            name.part, name.attempt);
    return path;
}

static bool is_list(const char *at, jn_list_name *name)
{
    return cairn_take_text(&at, "list-") && cairn_take_u64(&at, &name->number) && cairn_take_text(&at, "-") &&
           cairn_take_u64(&at, &name->part) && cairn_take_text(&at, "-") && cairn_take_u64(&at, &name->attempt) &&
           *at == '\0';
}

/* The journal's index is a second directory with the names of its files. For each log it has an
 * empty file for each list, and one for the base. So a list that gets lost is noticed. */
static const char *index_path(char path[static CAIRN_PATH_BYTES], const jn_scratch_log *log)
{
    char index[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s/scratch/%s", jn_index_path(index, log->journal->disk.run_journal),
                            cairn_path_base(log->directory));
    return path;
}

/* The name is not synced, and may fail: it matters only if the file, which is durable, gets lost
 * too. */
static void add_to_index(const jn_scratch_log *log, const char *name)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_make_directories_unsynced(index_path(path, log), &(unsigned){0}, NULL) == CAIRN_OK) {
        int fd = open(cairn_path_join(path, path, name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        cairn_close(&fd);
    }
}

static bool has_list(const jn_scratch_log *log, jn_list_name name)
{
    for (size_t i = 0; i < log->count; i++) {
        if (memcmp(&log->lists[i], &name, sizeof name) == 0) {
            return true;
        }
    }
    return false;
}

static cairn_status remove_others_from(const char *directory, const jn_scratch_log *log, bool syncs, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    bool has_removed = false;
    jn_list_name name;

    CAIRN_DIR_EACH(entry, directory) {
        if (!is_list(entry.name, &name) || has_list(log, name)) {
            continue;
        }
        if (unlinkat(entry.fd, entry.name, 0) != 0 && errno != ENOENT) {
            return cairn_fail_errno(error, errno, cairn_path_join(path, directory, entry.name), "remove");
        }
        has_removed = true;
    }
    return has_removed && syncs ? cairn_sync_directory(directory, error) : CAIRN_OK;
}

/* Removes the lists that `log` no longer has. The index goes first, or it would report them as
 * lost. */
static cairn_status remove_other_lists(const jn_scratch_log *log, bool is_durable, cairn_error *error)
{
    char index[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, index_path(index, log));
    const cairn_status status = remove_others_from(index, log, true, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return remove_others_from(log->directory, log, is_durable, error);
}

static cairn_status write_items(const jn_scratch_log *log, const char *path, uint64_t folded,
                                const jn_scratch_items *set, cairn_error *error)
{
    cairn_pack pack = {0};

    jn_list_encode(&pack, folded, set);
    const cairn_status status = cairn_pack_ok(&pack)
                                    ? cairn_lock_replace_file(log->lock, path, pack.data, pack.bytes, error)
                                    : jn_scratch_no_memory(error);
    free(pack.data);
    if (status == CAIRN_OK) {
        add_to_index(log, cairn_path_base(path));
    }
    return status;
}

/* ---------------------------------------------------------------- a log */

const char *jn_logical_host_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch, uint64_t logical_host)
{
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, scratch->root, logical_host);
    return path;
}

bool jn_log_exists(const jn_scratch *scratch, uint64_t logical_host)
{
    char path[CAIRN_PATH_BYTES];
    jn_list_name name;
    uint64_t part = 0;

    CAIRN_DIR_EACH(entry, jn_logical_host_path(path, scratch, logical_host)) {
        if (is_list(entry.name, &name) || strcmp(entry.name, "base") == 0 || jn_is_announcement(entry.name, &part)) {
            return true;
        }
    }
    return false;
}

/* An *announcement* has the paths that a step's rank has changed since its last list (record.c). */
bool jn_is_announcement(const char *name, uint64_t *part)
{
    return cairn_take_text(&name, "open-") && cairn_take_u64(&name, part);
}

static int oldest_first(const void *left, const void *right)
{
    return -cairn_descending_u64(left, right); /* a name begins with its number */
}

/* A list that is in `base` may still be there after a kill, and is skipped. */
static cairn_status find_lists(jn_scratch_log *log, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char head[HEAD_BYTES + 1];
    cairn_names names;
    jn_list_name name;

    cairn_fs_refresh(AT_FDCWD, log->directory);
    if (cairn_file_read_start(cairn_path_join(path, log->directory, "base"), head, sizeof head) == HEAD_BYTES) {
        log->folded = cairn_unpack_u64(&(cairn_unpack){.data = (uint8_t *)head, .bytes = HEAD_BYTES, .at = 4});
    }
    cairn_status status = cairn_dir_list(log->directory, NULL, &names, error);

    for (size_t i = 0; status == CAIRN_OK && i < names.count; i++) {
        if (!is_list(names.names[i], &name) || name.number <= log->folded) {
            continue;
        }
        if (CAIRN_RESERVE(log->lists, log->capacity, log->count + 1)) {
            log->lists[log->count++] = name;
        } else {
            status = jn_scratch_no_memory(error);
        }
    }
    cairn_names_free(&names);
    if (log->count > 0) {
        qsort(log->lists, log->count, sizeof *log->lists, oldest_first);
    }
    return status;
}

cairn_status jn_lock_logical_host(cairn_lock **lock, const jn_scratch *scratch, uint64_t logical_host, const char *name,
                                  cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_long_wait wait = {.is_quiet = true};
    cairn_status status = cairn_make_directories(jn_logical_host_path(path, scratch, logical_host), error);

    cairn_path_join(path, path, name);
    while (status == CAIRN_OK && *lock == NULL) {
        status = cairn_lock_take(lock, path, CAIRN_LOCK_LOG_TIMEOUT, error);
        if (status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) {
            cairn_long_wait_in_resume(&wait, "another step that saves or restores this host's temporary files");
            cairn_sleep(LOCK_SECONDS);
            status = CAIRN_OK;
        }
    }
    cairn_long_wait_end(&wait);
    return status;
}

cairn_status jn_log_open(jn_scratch_log *log, cairn_journal *journal, uint64_t logical_host, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    *log = (jn_scratch_log){.journal = journal};
    (void)jn_logical_host_path(log->directory, scratch, logical_host);
    const cairn_status status = journal->temporary.is_dry
                                    ? cairn_make_directories(log->directory, error)
                                    : jn_lock_logical_host(&log->lock, scratch, logical_host, "in-use", error);

    if (status != CAIRN_OK) {
        return status;
    }
    return find_lists(log, error);
}

void jn_log_close(jn_scratch_log *log)
{
    cairn_lock_release(log->lock);
    free(log->lists);
    *log = (jn_scratch_log){0};
}

cairn_status jn_log_read_list(const jn_scratch_log *log, jn_list_name name, jn_scratch_items *set, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    return jn_list_read(log->journal, list_path(path, log, name), set, error);
}

static cairn_status read_base(const jn_scratch_log *log, jn_scratch_items *set, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = jn_list_read(log->journal, cairn_path_join(path, log->directory, "base"), set, error);

    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

cairn_status jn_log_read(const jn_scratch_log *log, bool all, jn_scratch_items *set, cairn_error *error)
{
    cairn_status status = read_base(log, set, error);

    for (size_t i = 0; status == CAIRN_OK && i < log->count; i++) {
        if (all || jn_list_counts(log, log->lists[i])) {
            status = jn_log_read_list(log, log->lists[i], set, error);
        }
    }
    return status;
}

cairn_status jn_log_append(jn_scratch_log *log, uint64_t part, uint64_t attempt, const jn_scratch_items *set,
                           cairn_error *error)
{
    const jn_list_name name = {(log->count > 0 ? log->lists[log->count - 1].number : log->folded) + 1, part, attempt};
    char path[CAIRN_PATH_BYTES];

    if (set->count == 0) {
        return CAIRN_OK;
    }
    if (!CAIRN_RESERVE(log->lists, log->capacity, log->count + 1)) {
        return jn_scratch_no_memory(error);
    }
    const cairn_status status = write_items(log, list_path(path, log, name), 0, set, error);

    log->lists[log->count] = name;
    log->count += status == CAIRN_OK;
    return status;
}

/* Whether a list stays when this part rolls back. */
static bool survives_undo(const jn_scratch *scratch, jn_list_name name)
{
    if (name.part == scratch->part) {
        return name.attempt <= scratch->attempt;
    }
    return !jn_is_revoked(scratch, name.part);
}

/* Removes what this part's rollback makes void: its newer lists, its announcements, and the lists
 * of revoked steps. */
cairn_status jn_log_drop(jn_scratch_log *log, cairn_error *error)
{
    const jn_scratch *scratch = &log->journal->temporary.scratch;
    const size_t before = log->count;
    uint64_t part = 0;

    log->count = 0;
    for (size_t i = 0; i < before; i++) {
        if (survives_undo(scratch, log->lists[i])) {
            log->lists[log->count++] = log->lists[i];
        }
    }
    CAIRN_DIR_EACH(entry, log->directory) {
        if (jn_is_announcement(entry.name, &part) && part == scratch->part) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    return log->count < before ? remove_other_lists(log, true, error) : CAIRN_OK;
}

/* Adds the packs to which the set refers, and empties the set. */
static cairn_status note_packs(jn_table *packs, jn_scratch_items *set, cairn_error *error)
{
    bool ok = true;

    for (size_t i = 0; ok && i < set->count; i++) {
        ok = set->items[i].stored == 0 || jn_table_set(packs, set->items[i].pack, 0, 1);
    }
    jn_items_free(set);
    return ok ? CAIRN_OK : jn_scratch_no_memory(error);
}

/* Notes the packs that the base or any list refers to. */
static cairn_status find_used_packs(const jn_scratch_log *log, jn_scratch_items *set, jn_table *packs,
                                    cairn_error *error)
{
    cairn_status status = read_base(log, set, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < log->count; i++) {
        status = note_packs(packs, set, error);
        if (status != CAIRN_OK) {
            return status;
        }
        status = jn_log_read_list(log, log->lists[i], set, error);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    return note_packs(packs, set, error);
}

/* Removes the packs, the files with saved contents, to which no list refers any more. */
cairn_status jn_log_collect(const jn_scratch_log *log, cairn_error *error)
{
    jn_scratch_items set = {0};
    jn_table packs = {0};
    cairn_status status = find_used_packs(log, &set, &packs, error);

    if (status == CAIRN_OK) { /* a process that has lost the lock would remove another's new pack */
        status = cairn_lock_verify(log->lock, error);
    }
    if (status == CAIRN_OK) {
        status = remove_other_lists(log, false, error);
    }
    CAIRN_DIR_EACH(entry, log->directory) {
        const char *at = entry.name;
        uint64_t id = 0;

        const bool is_pack = cairn_take_text(&at, "pack-") && cairn_take_hex(&at, &id);

        if (status == CAIRN_OK && is_pack && jn_table_get(&packs, id, 0) == 0) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    jn_items_free(&set);
    free(packs.cells);
    return status;
}

/* Folds the oldest lists into `base`, as far as they are permanent. */
cairn_status jn_log_shorten(jn_scratch_log *log, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_scratch_items set = {0};
    size_t folds = 0;

    while (folds < log->count && is_permanent(&log->journal->temporary.scratch, log->lists[folds])) {
        folds++;
    }
    if (folds == 0) {
        return CAIRN_OK;
    }
    const uint64_t last = log->lists[folds - 1].number;
    cairn_status status = read_base(log, &set, error);

    for (size_t i = 0; status == CAIRN_OK && i < folds; i++) {
        status = jn_log_read_list(log, log->lists[i], &set, error);
    }
    cairn_path_join(path, log->directory, "base");
    if (status == CAIRN_OK) {
        status = write_items(log, path, last, &set, error);
    }
    jn_items_free(&set);
    if (status != CAIRN_OK) {
        return status;
    }
    log->folded = last;
    log->count -= folds;
    memmove(log->lists, log->lists + folds, log->count * sizeof *log->lists);
    return jn_log_collect(log, error);
}
