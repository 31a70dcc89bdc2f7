/* Finds the reads that a rollback takes back, and has changes.c compare their files (repeats.h).
 *
 * A rollback leaves a TAKEN_BACK row for each reader whose reads it takes back. A read that is made
 * again gets a new row with the time of the first, by which the two are matched. So the manifest alone
 * says what is pending, also after further snapshots and rollbacks. The other ranks need not read all
 * of it: they find the pending reads in RUNDIR_REPEATED_NOTES, with an UNSETTLED row for each file
 * whose copies they are to give.
 *
 * Reads that must never count again lose their reader, which is *retired* like a writer. */
#include "foundation/rundir/input_files/repeats.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/scheduler/scheduler.h"

#include <stdio.h>
#include <unistd.h>

#define MORE_BYTES sizeof " (one of 18446744073709551615)"

typedef struct rollback {
    cairn_input_notes notes;
    cairn_repeat repeat;
    cairn_input_list all;
    cairn_input_list pending; /* these two have their names from `all` */
    cairn_input_list given;   /* UNSETTLED rows */
    bool repeats_packages;    /* the work has read packages again without a row for each file */
    bool lacks_memory;
} rollback;

static void add_row(rollback *r, cairn_input_list *list, const cairn_input_note *row)
{
    if (CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
        list->items[list->count++] = *row;
    } else {
        r->lacks_memory = true;
    }
}

static void sort(cairn_input_list *list, int (*order)(const void *, const void *))
{
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof *list->items, order);
    }
}

/* ---------------------------------------------------------------- which reads are repeated */

/* A script starts a revoked step anew. */
static bool is_of_revoked_step(const rollback *r, const cairn_input_note *read)
{
    char step[CAIRN_PATH_BYTES];

    return r->repeat.step == 0 &&
           cairn_rundir_numbered(step, r->notes.dir, RUNDIR_STEP, read->origin.step, NULL) == CAIRN_OK &&
           cairn_provisional_is_revoked(step);
}

static bool goes_back_now(const rollback *r, const cairn_input_note *read)
{
    return read->origin.step == r->repeat.step ? read->origin.attempt >= r->repeat.attempt
                                               : is_of_revoked_step(r, read);
}

static bool stands(const rollback *r, const cairn_input_note *read)
{
    return !goes_back_now(r, read) && cairn_manifest_taken_back_at(&r->all, read) == 0;
}

/* The rows of one read are equal in this order. */
static int by_read(const void *left, const void *right)
{
    const cairn_input_note *const a = left;
    const cairn_input_note *const b = right;

    if (a->origin.time_ns != b->origin.time_ns) {
        return a->origin.time_ns < b->origin.time_ns ? -1 : 1;
    }
    return (cairn_repeats_rank_of(a) > cairn_repeats_rank_of(b)) -
           (cairn_repeats_rank_of(a) < cairn_repeats_rank_of(b));
}

/* A read that is not counted, or is made in another rank's place, matches no single row. It repeats
 * all that had been taken back before it. Returns the time of the last such read. */
static uint64_t find_last_unmatched(const rollback *r, const cairn_input_list *reads)
{
    uint64_t last = 0;

    for (size_t i = 0; i < reads->count; i++) {
        const cairn_note_origin *const origin = &reads->items[i].origin;

        if ((origin->way & (CAIRN_WAY_COUNTED | CAIRN_WAY_BORROWED)) != CAIRN_WAY_COUNTED &&
            stands(r, &reads->items[i])) {
            last = origin->time_ns;
        }
    }
    return last;
}

/* `reads` has the rows of one name, sorted by_read. */
static void add_pending(rollback *r, const cairn_input_list *reads)
{
    const uint64_t unmatched = find_last_unmatched(r, reads);

    for (size_t first = 0, end = 0; first < reads->count; first = end) {
        const cairn_input_note *pending = NULL;
        bool is_made = false;

        for (; end < reads->count && by_read(&reads->items[first], &reads->items[end]) == 0; end++) {
            const cairn_input_note *const row = &reads->items[end];
            const uint64_t taken_back = cairn_manifest_taken_back_at(&r->all, row);

            is_made = is_made || stands(r, row);
            pending = taken_back == 0 || taken_back > unmatched ? row : pending;
        }
        if (is_made || pending == NULL) {
            continue;
        }
        if (pending->kind != CAIRN_NOTED_RENAMED || cairn_manifest_was_so_at(&r->all, pending, r->repeat.attempt)) {
            add_row(r, &r->pending, pending);
        }
    }
}

static bool is_candidate(const rollback *r, const cairn_input_note *row)
{
    return cairn_manifest_is_dated_read(row) && (row->origin.step == r->repeat.step || goes_back_now(r, row)) &&
           !cairn_manifest_is_retired(&r->all, row->origin.writer) && !cairn_manifest_may_have_rewritten(&r->all, row);
}

static void find_pending(rollback *r)
{
    cairn_input_list reads = {0};

    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(&r->all, &rows);) {
        reads.count = 0;
        for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
            if (is_candidate(r, row)) {
                add_row(r, &reads, row);
            } else if (row->kind == CAIRN_NOTED_PACKAGES && goes_back_now(r, row) &&
                       !cairn_manifest_is_retired(&r->all, row->origin.writer)) {
                r->repeats_packages = true;
            }
        }
        sort(&reads, by_read);
        add_pending(r, &reads);
    }
    cairn_input_list_free(&reads);
    sort(&r->pending, cairn_input_note_order);
}

/* ---------------------------------------------------------------- the comparison */

static bool is_newest_of_package(const cairn_input_list *list, const cairn_input_note *row)
{
    if (!cairn_place_is_package(row->target)) {
        return false;
    }
    for (cairn_manifest_rows rows = cairn_manifest_find(list, row->name); rows.begin != rows.end; rows.begin++) {
        if (rows.begin->origin.time_ns > row->origin.time_ns) {
            return false;
        }
    }
    return true;
}

static bool is_repeated(const void *context, const cairn_input_list *list, const cairn_input_note *row)
{
    const rollback *const r = context;

    if (row->kind == CAIRN_NOTED_RENAMED) { /* its rank compares it when the file has its name again */
        return false;
    }
    if (r->repeats_packages && is_newest_of_package(list, row)) {
        return true;
    }
    return r->pending.count > 0 &&
           bsearch(row, r->pending.items, r->pending.count, sizeof *row, cairn_input_note_order);
}

static bool is_this_read(const void *context, const cairn_input_list *list, const cairn_input_note *row)
{
    (void)list;
    return cairn_input_note_order(context, row) == 0;
}

/* The other tasks of an array may write files of any kind into a directory. */
static bool forbids(const cairn_input_change *change)
{
    if (change->use == CAIRN_USE_LISTING) {
        return cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) == NULL;
    }
    return change->consequence >= CAIRN_RESUME_ASKS_ALONE;
}

/* Whether it is a temporary input that is gone, as when it has ended with its batch job. */
static bool is_cleaned(const cairn_input_change *change)
{
    return change->consequence == CAIRN_RESUME_WARNS && !change->may_be_own;
}

bool cairn_repeats_can_give(const cairn_input_notes *notes, const cairn_input_note *read)
{
    char buffer[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    const char *const path = cairn_input_path_of(notes, read->name, buffer);

    if ((read->origin.way & (CAIRN_WAY_COUNTED | CAIRN_WAY_UNOPENED)) != CAIRN_WAY_COUNTED) {
        return false;
    }
    if (read->kind == CAIRN_NOTED_OVERTAKEN || access(cairn_path_parent(parent, path), X_OK) != 0 ||
        !cairn_kept_verify(notes, read)) {
        return false;
    }
    return (read->origin.way & CAIRN_WAY_EXECUTED) == 0 || cairn_kept_starts_alike(notes, read, path);
}

/* Many ranks may have read the same file in the same way. */
static bool is_like(const cairn_input_note *a, const cairn_input_note *b)
{
    return b != NULL && a->origin.way == b->origin.way && a->origin.mode == b->origin.mode && a->kind == b->kind &&
           a->facts.modified_ns == b->facts.modified_ns && cairn_digest_equal(a->facts.digest, b->facts.digest);
}

/* Whether each pending read of the name can get its old bytes, from a copy or from the file. A revoked
 * step starts as a new one, which has no pending reads. */
static bool can_give_all(const rollback *r, const char *name)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_input_path_of(&r->notes, name, buffer));
    const cairn_input_note *given = NULL;

    for (cairn_manifest_rows rows = cairn_manifest_find(&r->pending, name); rows.begin != rows.end; rows.begin++) {
        const cairn_input_note *const read = rows.begin;

        if (read->kind != CAIRN_NOTED_OVERTAKEN && cairn_file_compare(&read->facts, &file) == CAIRN_FILE_SAME) {
            continue;
        }
        if (read->origin.step != r->repeat.step || !(is_like(read, given) || cairn_repeats_can_give(&r->notes, read))) {
            return false;
        }
        given = read;
    }
    return given != NULL;
}

static const char *describe_more(char text[static MORE_BYTES], size_t count)
{
    (void)snprintf(text, MORE_BYTES, " (one of %zu)", count);
    return count > 1 ? text : "";
}

/* A rank repeats its listings without being told. */
static void give(rollback *r, const cairn_input_change *change)
{
    if (change->use != CAIRN_USE_LISTING) {
        add_row(r, &r->given, &(cairn_input_note){.kind = CAIRN_NOTED_UNSETTLED, .name = change->name});
    }
}

/* Fills r->given, or fails. A temporary input that is gone forbids nothing yet, since it may be staged
 * again. */
static cairn_status judge(rollback *r, const cairn_input_changes *changes, cairn_error *error)
{
    const cairn_input_change *given = NULL;
    const cairn_input_change *refused = NULL;
    char more[MORE_BYTES];
    size_t gifts = 0;
    size_t refusals = 0;

    for (size_t i = changes->count; i-- > 0;) {
        const cairn_input_change *const change = &changes->items[i];

        if ((forbids(change) || is_cleaned(change)) && r->repeat.may_give && can_give_all(r, change->key)) {
            given = change;
            gifts++;
            give(r, change);
        } else if (forbids(change)) {
            refused = change;
            refusals++;
        }
    }
    if (refused != NULL) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "%s %.200s %s%s, and the work that has read it would be repeated. " CAIRN_REPEATS_ADVICE,
                          refused->noun, refused->name, refused->what, describe_more(more, refusals));
    }
    if (given != NULL) {
        cairn_notify(CAIRN_NOTE,
                     "%s %s %s%s; the repeated work reads its earlier contents, unless a resume has --force",
                     given->noun, given->name, given->what, describe_more(more, gifts));
    }
    return CAIRN_OK;
}

/* Only the whole manifest tells whether a difference is the work of another rank or part. */
cairn_status cairn_repeats_confirm(const cairn_input_notes *notes, const cairn_input_note *read, cairn_error *error)
{
    cairn_input_changes changes = {0};
    cairn_status status = CAIRN_OK;

    (void)cairn_inputs_compare_some(notes->dir, notes->workdir, (cairn_row_choice){is_this_read, read}, &changes, NULL);
    if (changes.count > 0 && (forbids(changes.items) || is_cleaned(changes.items))) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, "%s %.200s %s", changes.items->noun, changes.items->name,
                            changes.items->what);
    }
    cairn_input_changes_free(&changes);
    return status;
}

/* ---------------------------------------------------------------- what a rollback leaves */

/* A forced rollback forgets its reads. So does any other for a revoked step, which gets new ones. */
static bool is_forgotten(const rollback *r, const cairn_input_note *read)
{
    return r->repeat.is_forced || read->origin.step != r->repeat.step;
}

static void add_verdict(rollback *r, cairn_input_list *verdicts, const cairn_input_note *read)
{
    const cairn_input_note row = {
        .kind = is_forgotten(r, read) ? CAIRN_NOTED_RETIRED : CAIRN_NOTED_TAKEN_BACK,
        .name = CAIRN_NO_NAME,
        .origin = {.writer = read->origin.writer, .step = read->origin.step, .attempt = r->repeat.attempt}};

    add_row(r, verdicts, &row);
}

/* Writes one row for each reader that is concerned. */
static cairn_status write_verdicts(rollback *r, cairn_error *error)
{
    const uint64_t now = cairn_wall_ns();
    cairn_input_list verdicts = {0};

    for (size_t i = 0; i < r->all.count; i++) {
        const cairn_input_note *const row = &r->all.items[i];
        const bool is_read = cairn_manifest_is_dated_read(row) || row->kind == CAIRN_NOTED_PACKAGES;

        if (is_read && goes_back_now(r, row) && !cairn_manifest_is_retired(&r->all, row->origin.writer) &&
            (is_forgotten(r, row) || cairn_manifest_taken_back_at(&r->all, row) == 0)) {
            add_verdict(r, &verdicts, row);
        }
    }
    for (size_t i = 0; r->repeat.is_forced && i < r->pending.count; i++) {
        add_verdict(r, &verdicts, &r->pending.items[i]);
    }
    sort(&verdicts, cairn_input_note_order);
    for (size_t i = 0; i < verdicts.count; i++) {
        if (i == 0 || verdicts.items[i].origin.writer != verdicts.items[i - 1].origin.writer) {
            verdicts.items[i].origin.time_ns = now;
            cairn_input_notes_add(&r->notes, &verdicts.items[i]);
        }
    }
    cairn_input_list_free(&verdicts);
    return cairn_input_notes_store(&r->notes, error);
}

/* Afterwards r->notes writes to another file than the manifest. */
static cairn_status write_pending(rollback *r, cairn_error *error)
{
    cairn_input_notes *const notes = &r->notes;

    cairn_input_notes_close(notes);
    (void)cairn_rundir_child(notes->path, notes->directory, RUNDIR_REPEATED_NOTES, r->repeat.step, NULL);
    (void)unlink(notes->path);
    for (size_t i = 0; i < r->pending.count; i++) {
        if (!is_forgotten(r, &r->pending.items[i])) {
            cairn_input_notes_add(notes, &r->pending.items[i]);
        }
    }
    for (size_t i = 0; i < r->given.count; i++) {
        cairn_input_notes_add(notes, &r->given.items[i]);
    }
    return cairn_input_notes_flush(notes, error);
}

/* Whether a row may be missing of a read that this rollback takes back. */
static bool may_lack_rows(const cairn_input_list *list)
{
    uint64_t forgiven = 0;

    for (cairn_manifest_rows rows = cairn_manifest_find(list, CAIRN_NO_NAME); rows.begin != rows.end; rows.begin++) {
        if (rows.begin->kind == CAIRN_NOTED_FORGIVEN && rows.begin->facts.size > forgiven) {
            forgiven = rows.begin->facts.size;
        }
    }
    return list->lacks_reads || list->damaged > forgiven;
}

/* A dropped manifest does not tell which files are the job's own, so no copy may stand in for one. */
static cairn_status read_manifest(rollback *r, cairn_error *error)
{
    cairn_error cause = {0};

    (void)cairn_input_list_read(r->notes.dir, r->notes.run, &r->all, &cause);
    r->repeat.may_give = r->repeat.may_give && !r->all.is_dropped;
    if (!may_lack_rows(&r->all)) {
        return CAIRN_OK;
    }
    if (!r->repeat.is_forced) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "%.250s, so it is unknown whether the work that would be repeated has the same input. If "
                          "you have changed none, resume with --force",
                          cause.text);
    }
    cairn_input_notes_forgive(&r->notes, &r->all);
    return CAIRN_OK;
}

/* On a full disk the rollback must still be able to make space, so only copies to be given need the
 * writes. */
static cairn_status prepare(rollback *r, cairn_error *error)
{
    cairn_input_changes changes = {0};

    find_pending(r);
    if (!r->repeat.is_forced && (r->pending.count > 0 || r->repeats_packages)) {
        (void)cairn_inputs_compare_some(r->notes.dir, r->notes.workdir, (cairn_row_choice){is_repeated, r}, &changes,
                                        NULL);
    }
    cairn_status status = judge(r, &changes, error);

    if (r->lacks_memory) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the notes of input files");
    }
    if (status == CAIRN_OK) {
        const cairn_status noted = write_verdicts(r, error);
        const cairn_status listed = write_pending(r, noted == CAIRN_OK ? error : NULL);

        if (r->given.count > 0) {
            status = noted != CAIRN_OK ? noted : listed;
        }
    }
    cairn_input_changes_free(&changes);
    return status;
}

cairn_status cairn_repeats_prepare(const char *dir, cairn_repeat repeat, cairn_error *error)
{
    rollback r = {.repeat = repeat};
    cairn_status status = cairn_input_notes_open(&r.notes, dir, NULL, true, error);

    if (status == CAIRN_OK) {
        status = read_manifest(&r, error);
    }
    if (status == CAIRN_OK) {
        status = prepare(&r, error);
    }
    cairn_input_list_free(&r.given);
    cairn_input_list_free(&r.pending);
    cairn_input_list_free(&r.all);
    cairn_input_notes_close(&r.notes);
    return status;
}
