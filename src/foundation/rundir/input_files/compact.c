/* Drops the outdated rows of a manifest (docs/internals/inputs.md), which would otherwise grow with
 * each launch. Before a resume, when no rank runs, the files of all hosts are replaced by one if
 * more than a quarter of their rows can go. These rows stay:
 *
 *   - one of each set of equal rows, and each writer's last MOVED row of a directory;
 *   - of a part's reads of the same contents, those after its latest cut, and all counted ones
 *     unless the latest is not counted;
 *   - open marks, the CLOSED rows that may be a name's newest, and the last one of each writer that
 *     is not retired;
 *   - each part's first and last mark and CLOSED row of a name, which a rollback needs for M3.
 *
 * A name that has no open mark, never had facts and was not read loses all its marks and CLOSED rows. */
#include "foundation/rundir/input_files/compact.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/paths.h"

#include <stdio.h>
#include <unistd.h>

#define DRAFT_NAME   "compacted.tmp"
#define WORTHY_SHARE 4 /* one in so many rows must go */

/* For the rows of one name. Equal rows say the same. */
static int by_step_and_age(const void *left, const void *right)
{
    const cairn_input_note *const a = left;
    const cairn_input_note *const b = right;
    const uint64_t keys[][2] = {{a->kind, b->kind},
                                {a->origin.step, b->origin.step},
                                {a->origin.attempt, b->origin.attempt},
                                {a->origin.time_ns, b->origin.time_ns},
                                {a->origin.writer, b->origin.writer},
                                {a->origin.host, b->origin.host},
                                {a->facts.size, b->facts.size},
                                {a->facts.modified_ns, b->facts.modified_ns},
                                {a->facts.changed_ns, b->facts.changed_ns},
                                {a->facts.identity, b->facts.identity},
                                {a->facts.digest.high, b->facts.digest.high},
                                {a->facts.digest.low, b->facts.digest.low}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(keys); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return strcmp(a->target, b->target);
}

/* A rollback asks whether a part has used a name before its snapshot, and whether after it. The
 * part's first and last rows of a kind answer that for any snapshot. */
static bool is_first_or_last(cairn_manifest_rows sorted, const cairn_input_note *row)
{
    if (row == sorted.begin || row + 1 == sorted.end) {
        return true;
    }
    return row[-1].kind != row[1].kind || row[-1].origin.step != row[1].origin.step;
}

/* `newest` is the name's newest CLOSED row. A writer's last one ends all its earlier marks. */
static bool is_in_force(const cairn_input_list *list, const cairn_input_note *row, const cairn_input_note *newest)
{
    if (row->kind == CAIRN_NOTED_MARK) {
        return cairn_manifest_is_open_mark(list, row);
    }
    CAIRN_ASSERT(newest != NULL);
    if (row->origin.time_ns == newest->origin.time_ns || cairn_manifest_may_follow(row, newest)) {
        return true;
    }
    return cairn_manifest_is_last(list, row) && !cairn_manifest_is_retired(list, row->origin.writer);
}

/* A rollback that takes this read back takes the later one back too. That must stand for any number of
 * opens. */
static bool is_read_again(cairn_manifest_rows sorted, const cairn_input_note *row)
{
    const cairn_input_note *last = sorted.end - 1;

    while (last->kind != row->kind || last->origin.step != row->origin.step) {
        last--;
    }
    return last->origin.attempt > row->origin.attempt && last->origin.host == row->origin.host &&
           (last->origin.way & CAIRN_WAY_COUNTED) == 0 && cairn_facts_are_untouched(&row->facts, &last->facts);
}

/* Returns the number of rows that stay. */
static size_t add_needed(cairn_input_notes *notes, const cairn_input_list *list, cairn_manifest_rows sorted)
{
    const cairn_input_note *newest = NULL;
    bool is_output = false; /* and not only a name that has come and gone between two snapshots */
    size_t count = 0;

    for (const cairn_input_note *row = sorted.begin; row != sorted.end; row++) {
        is_output = is_output || cairn_manifest_has_facts(row) || cairn_manifest_is_open_mark(list, row) ||
                    cairn_manifest_is_dated_read(row);
        if (row->kind == CAIRN_NOTED_CLOSED && (newest == NULL || row->origin.time_ns > newest->origin.time_ns)) {
            newest = row;
        }
    }
    for (const cairn_input_note *row = sorted.begin; row != sorted.end; row++) {
        bool is_needed = row == sorted.begin || by_step_and_age(row - 1, row) != 0;

        if (is_needed && row->kind == CAIRN_NOTED_MOVED) {
            is_needed = cairn_manifest_is_last(list, row);
        } else if (is_needed && cairn_manifest_is_dated_read(row)) {
            is_needed = !is_read_again(sorted, row);
        } else if (row->kind == CAIRN_NOTED_MARK || row->kind == CAIRN_NOTED_CLOSED) {
            is_needed = is_output && (is_first_or_last(sorted, row) || is_in_force(list, row, newest));
        }
        if (is_needed) {
            cairn_input_notes_add(notes, row);
            count++;
        }
    }
    return count;
}

/* Without memory, all rows are said to stay. */
static size_t add_all_needed(cairn_input_notes *notes, const cairn_input_list *list)
{
    cairn_input_note *const sorted = calloc(list->count + 1, sizeof *sorted);
    size_t kept = 0;

    if (sorted == NULL) {
        return list->count;
    }
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(list, &rows);) {
        const size_t count = (size_t)(rows.end - rows.begin);

        memcpy(sorted, rows.begin, count * sizeof *sorted);
        qsort(sorted, count, sizeof *sorted, by_step_and_age);
        kept += add_needed(notes, list, (cairn_manifest_rows){sorted, sorted + count});
    }
    free(sorted);
    return kept;
}

/* A file that a crash leaves behind only repeats rows, or has outdated ones. */
static bool replace_files(cairn_input_notes *notes)
{
    char own[CAIRN_PATH_BYTES];

    memcpy(own, notes->path, sizeof own);
    (void)unlink(cairn_path_join(notes->path, notes->directory, DRAFT_NAME));
    const bool is_stored = cairn_input_notes_store(notes, NULL) == CAIRN_OK;

    if (!is_stored || rename(notes->path, own) != 0) {
        (void)unlink(notes->path);
        return false;
    }
    if (cairn_sync_directory(notes->directory, NULL) != CAIRN_OK) {
        return false;
    }
    CAIRN_DIR_EACH(entry, notes->directory) {
        if (cairn_rundir_match(entry.name, RUNDIR_HOST_INPUT_NOTES, NULL) &&
            strcmp(entry.name, cairn_path_base(own)) != 0) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    return true;
}

void cairn_manifest_compact(const char *dir, const char *run_id)
{
    cairn_input_notes notes;
    cairn_input_list list = {0};
    const bool is_open = cairn_input_notes_open(&notes, dir, run_id, false, NULL) == CAIRN_OK;

    if (is_open && cairn_input_list_read(dir, run_id, &list, NULL) == CAIRN_OK) {
        const size_t kept = add_all_needed(&notes, &list);

        CAIRN_ASSERT(kept <= list.count);
        if (list.count - kept > list.count / WORTHY_SHARE && replace_files(&notes)) {
            CAIRN_DEBUG(DEBUG_RESTORE, "the manifest keeps %zu of %zu rows", kept, list.count);
        }
    }
    cairn_input_list_free(&list);
    cairn_input_notes_close(&notes);
}
