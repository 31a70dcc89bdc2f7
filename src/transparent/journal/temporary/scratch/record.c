/* Appends a list to the log of this logical host (scratch.h). A rank does so at each cut and at the
 * end of its step, with the paths that it has changed since its last list. store/record.c examines
 * and copies them.
 *
 * A step that the script kills gets a result and is never run again, but it makes no last list. So
 * a rank of a step *announces* each path before its first change, in the file `open-PART-RANK`,
 * which it removes after its next list. Whoever appends to the log first looks for the
 * announcements of steps that have ended, and makes their last lists for them. */
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static const char *announcement_path(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    (void)cairn_path_format(path, NULL, "%s/open-%" PRIu64 "-%" PRIu32,
                            jn_logical_host_path(path, scratch, scratch->logical_host), scratch->part,
                            journal->options.rank);
    return path;
}

/* The script, which is part 0, announces nothing, since a script that is killed rolls back. */
void jn_scratch_announce(const cairn_journal *journal, const char *path)
{
    char list[CAIRN_PATH_BYTES];

    if (journal->temporary.scratch.part == 0) {
        return;
    }
    int fd = open(announcement_path(list, journal), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_write_all(fd, path, strlen(path) + 1));
    cairn_close(&fd);
}

/* Copies the files at these paths, and appends their list. The log gives `name` its number. */
static cairn_status record(jn_scratch_log *log, jn_list_name name, jn_scratch_items *paths, bool is_alone,
                           cairn_error *error)
{
    jn_recording r = {.journal = log->journal,
                      .writer = {.journal = log->journal, .store = log->directory, .fd = -1},
                      .paths = paths,
                      .part = name.part,
                      .budget = log->journal->temporary.scratch.budget,
                      .is_alone = is_alone,
                      .is_last = name.attempt == JN_LAST_ATTEMPT};
    cairn_status status = jn_log_read(log, true, &r.known, error);

    if (status == CAIRN_OK) {
        status = jn_pack_finish(&r.writer, jn_record_files(&r, error), error);
    }
    if (status == CAIRN_OK) {
        status = jn_log_append(log, name.part, name.attempt, &r.list, error);
    } else { /* remove the packs that were begun, since the disk may be full */
        (void)jn_log_collect(log, NULL);
    }
    jn_items_free(&r.known);
    jn_items_free(&r.list);
    return status;
}

/* Lists items that have come from another logical host (move.c). They keep their part and rank. The
 * list has the attempt 0, so no rollback drops it. */
cairn_status jn_scratch_record(jn_scratch_log *log, jn_scratch_items *items, cairn_error *error)
{
    for (size_t i = 0; i < items->count; i++) {
        items->items[i].flags = JN_PATH_ARRIVAL | (items->items[i].flags & JN_PATH_USAGES);
    }
    return record(log, (jn_list_name){.part = log->journal->temporary.scratch.part}, items, false, error);
}

/* Makes the last list of a step that has ended, from the paths in `file`, and removes that file. */
static cairn_status record_announced(jn_scratch_log *log, const char *file, uint64_t part, cairn_error *error)
{
    jn_scratch_items paths = {0};
    char *data = NULL;
    size_t bytes = 0;
    cairn_status status = cairn_file_read(file, SIZE_MAX, &data, &bytes, error);

    for (const char *at = data; status == CAIRN_OK && at < data + bytes; at += strlen(at) + 1) {
        const bool is_temporary = at[0] == '/' && jn_is_temporary(log->journal, at);

        if (is_temporary && !jn_items_put(&paths, &(jn_scratch_item){0}, at, "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    if (status == CAIRN_OK) {
        status = record(log, (jn_list_name){0, part, JN_LAST_ATTEMPT}, &paths, false, error);
    }
    jn_items_free(&paths);
    free(data);
    if (status != CAIRN_OK) {
        return status;
    }
    return unlink(file) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, file, "remove");
}

/* Makes the last lists of the steps that have ended, from their announcements and outputs.c. */
static cairn_status record_ended(jn_scratch_log *log, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    uint64_t part = 0;

    CAIRN_DIR_EACH(entry, log->directory) {
        const bool names_paths = jn_is_announcement(entry.name, &part) || jn_is_list_of_outputs(entry.name, &part);

        if (status == CAIRN_OK && names_paths && jn_has_result(&log->journal->temporary.scratch, part)) {
            status = record_announced(log, cairn_path_join(path, log->directory, entry.name), part, error);
        }
    }
    return status;
}

/* Whether no other part can be running on this host. Only the part's lowest rank there asks. The
 * script always runs on its own host, and any step that it has requested and that has no result may
 * run on this one. `first_live` saves looking again at the steps that have ended. */
static bool is_alone(jn_scratch *scratch)
{
    char path[CAIRN_PATH_BYTES];

    if (!scratch->is_leader || (scratch->part != 0 && scratch->logical_host == JN_SCRIPT_HOST)) {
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

/* Tracks the local files that the recorder has seen changed. Those that have had several names
 * (`aliased`) are noted in `linked`, so that the list has their other names too. */
void jn_scratch_track_written(cairn_journal *journal)
{
    for (uint32_t i = 0; journal->temporary.scratch.is_on && i < journal->recorder.known_count; i++) {
        const jn_known *known = &journal->recorder.known[i];

        if (known->changes > 0 && !known->is_remote) {
            (void)jn_track(journal, known->path, JN_USAGE_CHANGES);
        }
        if (!known->is_remote && jn_table_get(&journal->aliased, known->inode, 0) != 0) {
            journal->temporary.is_incomplete |=
                !jn_table_set(&journal->temporary.linked, known->device, known->inode, 1);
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

/* A file that stays open may be written without a call that names its path, so it is announced at
 * once. */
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

/* Whether another rank that maps the file will list it (mappers.h). A path to which this rank has
 * moved something is not left to that one, which would miss the contents of a directory. */
static bool is_listed_later(const cairn_journal *journal, const jn_tracked *item)
{
    const jn_shared_file *shared = jn_find_shared(journal, item->path);

    return shared != NULL && shared->is_copied_later && (item->usage & JN_USAGE_MOVES_IN) != JN_USAGE_MOVES_IN;
}

/* Opens the log, which must be closed after a failure too. */
static cairn_status add_list(jn_scratch_log *log, cairn_journal *journal, uint64_t attempt, jn_scratch_items *paths,
                             cairn_error *error)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    cairn_status status = jn_log_open(log, journal, scratch->logical_host, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = record_ended(log, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = scratch->is_leader ? jn_log_shorten(log, error) : CAIRN_OK;
    if (status != CAIRN_OK) {
        return status;
    }
    return record(log, (jn_list_name){0, scratch->part, attempt}, paths, is_alone(scratch), error);
}

cairn_status jn_scratch_save(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    jn_scratch *scratch = &temporary->scratch;
    jn_scratch_items paths = {0};
    jn_scratch_log log = {0};
    cairn_status status = jn_track_shared(journal, attempt, error);

    if (status != CAIRN_OK) {
        return status;
    }
    jn_scratch_track_written(journal);
    track_mapped(journal);
    for (const jn_tracked *item = temporary->items; item < temporary->items + temporary->count; item++) {
        /* A file that was only opened for appending, and is closed again, is unchanged. */
        const bool is_used = item->usage != JN_USAGE_APPENDS || is_open(journal, item->path);

        if (is_used && !is_listed_later(journal, item)) {
            temporary->is_incomplete |=
                !jn_items_put(&paths, &(jn_scratch_item){.flags = jn_path_flags(item->usage)}, item->path, "");
        }
    }
    if (temporary->is_incomplete) {
        status = jn_scratch_no_memory(error);
    } else if (paths.count > 0 || (scratch->is_leader && jn_log_exists(scratch, scratch->logical_host))) {
        status = add_list(&log, journal, attempt, &paths, error);
        jn_log_close(&log);
    }
    if (status == CAIRN_OK) {
        begin_next_list(journal);
    }
    jn_items_free(&paths);
    return status;
}

/* Appends the rank's last list at the end of a step, unless its undo has not succeeded. */
cairn_status cairn_journal_save_last(cairn_journal *journal, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    jn_free_named(&journal->open_files);
    if (!scratch->is_on || scratch->part == 0 || !scratch->has_undone) {
        return CAIRN_OK;
    }
    return jn_scratch_save(journal, JN_LAST_ATTEMPT, error);
}
