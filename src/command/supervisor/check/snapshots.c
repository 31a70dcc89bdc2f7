/* Reads snapshots, and chooses among them as rank/snapshot/storage/choose.c will. */
#include "command/supervisor/check/parts.h"

#include "foundation/rundir/steps/floor.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/files.h"

#if CAIRN_HAVE_TRANSPARENT
#include "command/supervisor/restart/files.h"
#include "transparent/image/host/copies.h"
#include "transparent/journal/journal.h"
#endif

typedef struct reading {
    const char *dir;
    cairn_snapshot_findings *found;
    cairn_error own_fault; /* the first in the snapshot's own files, for which the ranks pass it over */
    checked_part *chooser; /* gets what the first part says, or is NULL */
} reading;

static void add_fault(cairn_snapshot_findings *found, const cairn_error *error)
{
    const cairn_strings *const faults = &found->faults;

    if (error->status == CAIRN_E_CORRUPT || error->status == CAIRN_E_NOT_FOUND) {
        found->is_damaged = true;
    } else if (found->unreadable == CAIRN_OK) {
        found->unreadable = error->status;
    }
    /* The parts of a host file may all meet the same fault. */
    if (faults->count == 0 || strcmp(faults->items[faults->count - 1], error->text) != 0) {
        cairn_strings_add(&found->faults, "%s", error->text);
    }
}

static void add_own_fault(reading *r, const cairn_error *error)
{
    r->own_fault = r->own_fault.status == CAIRN_OK ? *error : r->own_fault;
    add_fault(r->found, error);
}

/* ---------------------------------------------------------------- the first part */

#if CAIRN_HAVE_TRANSPARENT
static bool is_unfinished(const char *dir, const char *run)
{
    cairn_run_record *record = NULL;
    const bool unfinished =
        cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished && strcmp(record->run, run) == 0;

    cairn_run_record_free(record);
    return unfinished;
}

/* What a snapshot of --transparent or --undo-files needs beside its parts, while its run is
 * unfinished. */
static void verify_transparent(const reading *r, cairn_part *part)
{
    const char *run = cairn_part_get_head(part)->run;
    char path[CAIRN_PATH_BYTES];
    cairn_journal_position position;
    cairn_error error;
    const cairn_status status = cairn_files_position(part, &position, &error);

    if (status == CAIRN_E_NOT_FOUND || !is_unfinished(r->dir, run)) {
        return;
    }
    if (status == CAIRN_OK && r->chooser != NULL) {
        r->chooser->has_position = true;
        r->chooser->attempt = position.attempt;
        r->chooser->generation = position.generation;
    }
    if (status != CAIRN_OK || cairn_rundir_of_run(path, r->dir, run, RUNDIR_JOURNAL, &error) != CAIRN_OK ||
        cairn_journal_verify(path, position, &error) != CAIRN_OK) {
        error.status = error.status == CAIRN_E_MISMATCH ? CAIRN_E_CORRUPT : error.status;
        add_fault(r->found, &error);
    }
    if (cairn_part_captured(part, NULL) != NULL &&
        (cairn_rundir_of_run(path, r->dir, run, RUNDIR_MAPPED, &error) != CAIRN_OK ||
         cairn_copies_verify(path, &error) != CAIRN_OK)) {
        add_fault(r->found, &error);
    }
}
#endif

static void read_awaited(checked_part *script, cairn_part *part)
{
    const cairn_state *const state = cairn_part_find(part, CAIRN_AWAITED_STATE);
    void *const data = state != NULL ? malloc(state->bytes + 1) : NULL;

    script->knows_awaited = data != NULL && cairn_part_read(part, state, data, NULL) == CAIRN_OK &&
                            cairn_awaited_unpack(data, state->bytes, &script->awaited);
    free(data);
}

/* ---------------------------------------------------------------- every byte */

static bool verify_part(reading *r, const cairn_commit *commit, uint32_t process)
{
    cairn_part *part = NULL;
    cairn_error error;
    const bool is_intact = cairn_store_open_part(r->dir, commit, process, CAIRN_PART_ALL, &part, &error) == CAIRN_OK;

    if (!is_intact) {
        /* The ranks use a snapshot whose damage lies outside of what they read. */
        if (cairn_store_open_part(r->dir, commit, process, CAIRN_PART_USED, &part, NULL) != CAIRN_OK) {
            add_own_fault(r, &error);
            return false;
        }
        add_fault(r->found, &error);
    }
#if CAIRN_HAVE_TRANSPARENT
    if (process == 0) {
        verify_transparent(r, part);
    }
#endif
    cairn_part_close(part);
    return is_intact;
}

/* A file is counted, with the older ones that it links, if all its parts are intact. */
static void verify_file(reading *r, const cairn_commit *commit, uint32_t first)
{
    const uint32_t host = cairn_store_location(commit, first).host;
    char path[CAIRN_PATH_BYTES];
    cairn_part_file_info info = {0};
    cairn_error error;

    if (cairn_part_file_check(cairn_store_path_of(path, r->dir, commit, first), &commit->parts[first], &info, &error) !=
        CAIRN_OK) {
        add_own_fault(r, &error);
        return;
    }
    free(info.processes);
    bool is_intact = verify_part(r, commit, first);

    for (uint32_t i = first + 1; host != CAIRN_NO_HOST && i < commit->count; i++) {
        is_intact = (commit->hosts[i] != host || verify_part(r, commit, i)) && is_intact;
    }
    if (is_intact) {
        r->found->files += 1 + info.older_count;
        r->found->bytes += info.written_bytes + info.older_bytes;
        r->found->linked_bytes += info.older_bytes;
    }
}

static void verify_snapshot(reading *r, uint64_t number)
{
    cairn_snapshot_findings *const found = r->found;
    char path[CAIRN_PATH_BYTES];
    cairn_commit *commit = NULL;
    cairn_error error;
    const cairn_status status = cairn_store_read(r->dir, number, &commit, &error);

    *found = (cairn_snapshot_findings){.number = number, .is_committed = true};
    if (status == CAIRN_E_NOT_FOUND) {
        found->is_committed = cairn_store_holds_newer(cairn_store_snapshot_path(path, r->dir, number), &error);
    }
    if (status != CAIRN_OK && found->is_committed) {
        add_own_fault(r, &error);
    }
    found->files = status == CAIRN_OK;
    for (uint32_t i = 0; status == CAIRN_OK && i < commit->count; i++) {
        if (cairn_is_first_of_file(i, cairn_store_location(commit, i).host)) {
            verify_file(r, commit, i);
        }
    }
    if (status != CAIRN_E_NOT_FOUND && found->faults.count > 0 && !cairn_store_stands(r->dir, number)) {
        cairn_strings_free(&found->faults); /* it was pruned while it was read */
        *found = (cairn_snapshot_findings){.number = number};
    }
    cairn_store_free(commit);
}

void cairn_check_snapshot(const char *dir, uint64_t number, cairn_snapshot_findings *findings)
{
    verify_snapshot(&(reading){.dir = dir, .found = findings}, number);
}

/* ---------------------------------------------------------------- the choice */

static bool is_candidate(const checked_part *part, const cairn_entry *entry)
{
    return part->record != NULL && part->point.snapshot == 0 && entry->use != CAIRN_USE_OTHER_RUN &&
           !cairn_run_has_left(&part->record->back, entry->number);
}

/* A script's snapshot says which steps a resume needs, so one that the script's rank will find
 * damaged must be passed over here too. Without steps nothing depends on that, and the image is
 * left to the rank. */
static void read_script(checked_part *script, const cairn_commit *commit, cairn_error *fault)
{
    cairn_part *first = NULL;
    cairn_part *whole = NULL;

    if (cairn_store_open_part(script->dir, commit, 0, CAIRN_PART_SEAL, &first, fault) != CAIRN_OK) {
        return;
    }
    read_awaited(script, first);
    const bool is_enough = script->knows_awaited && (script->is_just_written || script->awaited.step_count == 0);

    if (!is_enough && cairn_store_open_part(script->dir, commit, 0, CAIRN_PART_FILE, &whole, fault) != CAIRN_OK) {
        free(script->awaited.steps);
        script->awaited = (cairn_awaited){0};
        script->knows_awaited = false;
    }
    cairn_part_close(whole);
    cairn_part_close(first);
}

/* `fault` is one that reading the snapshot has shown. */
static void consider(checked_part *part, const cairn_entry *entry, cairn_error fault)
{
    if (entry->use == CAIRN_USE_UNCOMMITTED) {
        part->point.undecided = part->point.undecided == 0 && entry->undecided ? entry->number : part->point.undecided;
        return;
    }
    if (entry->use != CAIRN_USE_YES) {
        (void)cairn_fail(&fault, entry->use == CAIRN_USE_NEWER ? CAIRN_E_VERSION : CAIRN_E_CORRUPT, "%s", entry->why);
    } else if (fault.status == CAIRN_OK && part->script == part && entry->number >= part->floor) {
        read_script(part, entry->commit, &fault);
    }
    if (fault.status == CAIRN_OK) {
        part->point.snapshot = entry->number;
        part->ranks = entry->commit->count;
    } else if (part->passed_over == 0) {
        part->passed_over = entry->number;
        part->why = fault;
    }
}

cairn_status check_choose_snapshot(const cairn_check *check, checked_part *part, cairn_error *error)
{
    const cairn_run_record *const record = part->record;
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_status status =
        record != NULL && record->transparent > 0 ? cairn_floor_read(part->dir, &part->floor, error) : CAIRN_OK;

    if (status == CAIRN_OK) {
        status = cairn_store_list(part->dir, record != NULL ? record->run : NULL, CAIRN_DEPTH_SEALS, &entries, &count,
                                  error);
    }
    for (size_t i = 0; i < count; i++) {
        cairn_snapshot_findings found;
        reading r = {.dir = part->dir, .found = &found, .chooser = is_candidate(part, &entries[i]) ? part : NULL};

        if (check_reads_all(check)) {
            verify_snapshot(&r, entries[i].number);
            check->report(check->context, part->point.step, &found);
            cairn_strings_free(&found.faults);
        }
        if (r.chooser != NULL) {
            consider(part, &entries[i], r.own_fault);
        }
    }
    part->point.may_be_local = record != NULL && record->local != NULL;
    cairn_store_list_free(entries, count);
    return status;
}
