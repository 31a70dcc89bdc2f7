/* Finds the reads that a rollback takes back, and has changes.c compare their files (repeats.h).
 *
 * The part's pending reads are also written to RUNDIR_REPEATED_NOTES. The other ranks then need not
 * read the whole manifest, and the next rollback learns of reads that are still pending although a
 * newer snapshot has been taken.
 *
 * Reads that must never count again lose their reader, which is *retired* like a writer. */
#include "foundation/rundir/input_files/repeats.h"

#include "foundation/base/fail.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/scheduler/scheduler.h"

#include <stdio.h>
#include <unistd.h>

#define ADVICE "Put the old file back and resume, or add --force to go on with this one"

typedef struct rollback {
    const char *dir;
    cairn_repeat repeat;
    cairn_input_list pending; /* after the rollback before this one */
} rollback;

/* ---------------------------------------------------------------- which reads are repeated */

static bool is_same_read(const cairn_input_note *a, const cairn_input_note *b)
{
    return cairn_input_note_order(a, b) == 0;
}

static bool is_still_pending(const rollback *r, const cairn_input_list *list, const cairn_input_note *read)
{
    bool was_pending = false;

    for (cairn_manifest_rows rows = cairn_manifest_find(&r->pending, read->name); rows.begin != rows.end;
         rows.begin++) {
        was_pending = was_pending || is_same_read(rows.begin, read);
    }
    if (!was_pending) {
        return false;
    }
    for (cairn_manifest_rows rows = cairn_manifest_find(list, read->name); rows.begin != rows.end; rows.begin++) {
        const cairn_note_origin *const other = &rows.begin->origin;

        if (cairn_manifest_is_dated_read(rows.begin) && other->step == read->origin.step &&
            other->time_ns > read->origin.time_ns) {
            return false;
        }
    }
    return true;
}

/* A script starts a revoked step anew. */
static bool is_of_revoked_step(const rollback *r, const cairn_input_note *read)
{
    char step[CAIRN_PATH_BYTES];

    return r->repeat.step == 0 &&
           cairn_rundir_numbered(step, r->dir, RUNDIR_STEP, read->origin.step, NULL) == CAIRN_OK &&
           cairn_provisional_is_revoked(step);
}

static bool is_taken_back(const void *context, const cairn_input_list *list, const cairn_input_note *row)
{
    const rollback *const r = context;

    if (!cairn_manifest_is_dated_read(row) || cairn_manifest_is_retired(list, row->origin.writer)) {
        return false;
    }
    if (row->origin.step != r->repeat.step) {
        return is_of_revoked_step(r, row);
    }
    return row->origin.attempt >= r->repeat.attempt || is_still_pending(r, list, row);
}

static bool is_this_read(const void *context, const cairn_input_list *list, const cairn_input_note *row)
{
    (void)list;
    return is_same_read(context, row);
}

/* ---------------------------------------------------------------- the comparison */

/* The other tasks of an array may append to a file. */
static bool forbids(const cairn_input_change *change)
{
    if (change->consequence == CAIRN_RESUME_ASKS_ALONE) {
        return cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) == NULL;
    }
    return change->consequence == CAIRN_RESUME_ASKS;
}

/* `sequel` continues the sentence that names the first file. */
static cairn_status judge(const cairn_input_changes *changes, const char *sequel, cairn_error *error)
{
    const cairn_input_change *first = NULL;
    char more[sizeof " (one of 18446744073709551615)"] = "";
    size_t count = 0;

    for (size_t i = changes->count; i-- > 0;) {
        if (forbids(&changes->items[i])) {
            first = &changes->items[i];
            count++;
        }
    }
    if (first == NULL) {
        return CAIRN_OK;
    }
    if (count > 1) {
        (void)snprintf(more, sizeof more, " (one of %zu)", count);
    }
    return cairn_fail(error, CAIRN_E_MISMATCH, "%s %.200s %s%s, %s. " ADVICE, first->noun, first->name, first->what,
                      more, sequel);
}

/* ---------------------------------------------------------------- the pending reads */

static void read_pending(const cairn_input_notes *notes, uint64_t step, cairn_input_list *pending)
{
    char path[CAIRN_PATH_BYTES];

    *pending = (cairn_input_list){0};
    (void)cairn_rundir_child(path, notes->directory, RUNDIR_REPEATED_NOTES, step, NULL);
    (void)cairn_input_list_add_file(pending, path, NULL);
    if (pending->count > 0) {
        qsort(pending->items, pending->count, sizeof *pending->items, cairn_input_note_order);
    }
}

/* A forced rollback forgets its reads. So does any other for a revoked step, which gets new ones. */
static bool is_forgotten(const rollback *r, const cairn_input_note *read)
{
    return r->repeat.is_forced || read->origin.step != r->repeat.step;
}

/* On a full disk this may fail, and the rollback must still be able to make space. */
static void write_pending(const rollback *r, const cairn_input_list *list, cairn_input_notes *notes)
{
    uint64_t retired = 0;

    for (size_t i = 0; i < list->count; i++) {
        const cairn_input_note *const row = &list->items[i];

        if (row->origin.writer != retired && is_forgotten(r, row) && is_taken_back(r, list, row)) {
            retired = row->origin.writer;
            cairn_input_notes_add(
                notes, &(cairn_input_note){.kind = CAIRN_NOTED_RETIRED, .name = CAIRN_NO_NAME, .origin = row->origin});
        }
    }
    (void)cairn_input_notes_store(notes, NULL);
    cairn_input_notes_close(notes);

    (void)cairn_rundir_child(notes->path, notes->directory, RUNDIR_REPEATED_NOTES, r->repeat.step, NULL);
    (void)unlink(notes->path);
    for (size_t i = 0; i < list->count; i++) {
        if (!is_forgotten(r, &list->items[i]) && is_taken_back(r, list, &list->items[i])) {
            cairn_input_notes_add(notes, &list->items[i]);
        }
    }
    (void)cairn_input_notes_flush(notes, NULL);
}

/* The supervisor has reported any damage of the manifest. What is left of it is compared. */
cairn_status cairn_repeats_prepare(const char *dir, cairn_repeat repeat, cairn_error *error)
{
    rollback r = {.dir = dir, .repeat = repeat};
    cairn_input_changes changes = {0};
    cairn_input_notes notes;
    cairn_status status = cairn_input_notes_open(&notes, dir, NULL, true, error);

    if (status == CAIRN_OK) {
        read_pending(&notes, repeat.step, &r.pending);
        (void)cairn_inputs_compare_some(dir, notes.workdir, (cairn_row_choice){is_taken_back, &r}, &changes, NULL);
    }
    if (status == CAIRN_OK && !repeat.is_forced) {
        status = judge(&changes, "and the work that has read it would be repeated", error);
    }
    if (status == CAIRN_OK) {
        write_pending(&r, &changes.notes, &notes);
    }
    cairn_input_changes_free(&changes);
    cairn_input_list_free(&r.pending);
    cairn_input_notes_close(&notes);
    return status;
}

void cairn_repeats_load(const cairn_input_notes *notes, uint64_t step, uint32_t rank, cairn_input_list *pending)
{
    size_t kept = 0;

    read_pending(notes, step, pending);
    for (size_t i = 0; i < pending->count; i++) {
        if ((uint32_t)pending->items[i].origin.writer == rank) {
            pending->items[kept++] = pending->items[i];
        }
    }
    pending->count = kept;
}

/* Only the whole manifest tells whether a difference is the work of another rank or part. */
cairn_status cairn_repeats_confirm(const cairn_input_notes *notes, const cairn_input_note *read, cairn_error *error)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_input_path_of(notes, read->name, buffer));
    cairn_input_changes changes = {0};

    if (cairn_file_compare(&read->facts, &file) == CAIRN_FILE_SAME) {
        return CAIRN_OK;
    }
    (void)cairn_inputs_compare_some(notes->dir, notes->workdir, (cairn_row_choice){is_this_read, read}, &changes, NULL);
    const cairn_status status = judge(&changes, "and repeated work has just read it", error);

    cairn_input_changes_free(&changes);
    return status;
}
