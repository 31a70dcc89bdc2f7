/* A job script rolls its files back before its unfinished steps are launched. So the plans of those
 * steps are checked first, as `cairn verify` checks them, and a refusal leaves all files untouched.
 * Their warnings, and faults of their snapshots, are left to the steps themselves. */
#include "command/supervisor/check/parts.h"

#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "command/supervisor/restart/move.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/steps/signals.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/provisional.h"
#include "protocols/snapshot/store/store.h"

#if CAIRN_HAVE_TRANSPARENT
#include "transparent/journal/undo/target.h"

/* The ranks verify the whole snapshot, so this reads only its seal and its position. */
static void read_position(checked_part *step)
{
    cairn_journal_position position = {0};
    cairn_commit *commit = NULL;
    cairn_part *first = NULL;

    if (cairn_store_read(step->dir, step->point.snapshot, &commit, NULL) != CAIRN_OK) {
        return;
    }
    if (cairn_store_open_part(step->dir, commit, 0, CAIRN_PART_SEAL, &first, NULL) == CAIRN_OK) {
        step->has_position = cairn_files_position(first, &position, NULL) == CAIRN_OK;
    }
    step->attempt = position.attempt;
    step->generation = position.generation;
    cairn_part_close(first);
    cairn_store_free(commit);
}

static cairn_status try_plan(checked_part step, bool ends_writers, cairn_error *error)
{
    cairn_check check = {.dir = step.script->dir, .ends_writers = ends_writers, .condition = CAIRN_RUN_STOPPED};
    cairn_status status = CAIRN_OK;

    if (check_choose_snapshot(&check, &step, NULL) != CAIRN_OK || step.passed_over > 0 ||
        step.point.snapshot < step.floor) {
        return CAIRN_OK;
    }
    read_position(&step);
    check_rollback(&check, &step);
    if (check.refusals.count > 0 && (check.status == CAIRN_E_MISMATCH || check.status == CAIRN_E_CORRUPT)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s", check.refusals.items[0]);
    }
    cairn_check_free(&check);
    return status;
}

/* Processes of the last launch may still be writing. Ending them takes time, so only a refusal
 * waits for that. A step whose supervisor is still alive may yet take another snapshot. */
static cairn_status check_plan(const checked_part *step, cairn_error *error)
{
    if (try_plan(*step, false, NULL) == CAIRN_OK) {
        return CAIRN_OK;
    }
    if (cairn_rundir_is_held(step->dir, true, NULL) || cairn_step_has_ended(step->dir)) {
        return CAIRN_OK;
    }
    return try_plan(*step, true, error);
}

/* Finds the newest snapshot that the step's ranks may choose. A damaged one counts, since the user
 * may yet restore it from a copy. Returns false if they will refuse all. */
static bool find_target(checked_part step, cairn_journal_target *target)
{
    const cairn_check check = {.dir = step.script->dir, .condition = CAIRN_RUN_STOPPED};

    if (check_choose_snapshot(&check, &step, NULL) != CAIRN_OK) {
        return false;
    }
    uint64_t number = step.point.undecided > step.passed_over ? step.point.undecided : step.passed_over;

    if (step.point.may_be_local && cairn_store_latest(step.dir, &number, NULL) != CAIRN_OK) {
        return false;
    }
    target->is_committed = number <= step.point.snapshot;
    if (target->is_committed) {
        read_position(&step);
        target->position = (cairn_journal_position){.attempt = step.point.snapshot, .generation = step.generation};
    } else if (!check_read_position(step.dir, number, &target->position, &step.ranks)) {
        target->position = (cairn_journal_position){.attempt = number};
    }
    return target->position.attempt >= step.floor;
}

static cairn_status set_target(const checked_part *step, cairn_error *error)
{
    char journal[CAIRN_PATH_BYTES];
    cairn_journal_target target = {0};
    const bool runs_again = !step->record->finished && !cairn_step_is_killed(step->dir);
    const bool has_target = runs_again && find_target(*step, &target);

    (void)cairn_rundir_of_run(journal, step->dir, step->record->run, RUNDIR_JOURNAL, NULL);
    return cairn_journal_set_target(journal, has_target ? &target : NULL, error);
}

/* The script's own plan covers a provisional step. */
static cairn_status check_step(const checked_part *script, uint64_t number, cairn_error *error)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    (void)cairn_rundir_numbered(dir, script->dir, RUNDIR_STEP, number, NULL);
    if (cairn_step_has_ended(dir) || cairn_provisional_attempt(dir) != 0) {
        return CAIRN_OK;
    }
    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return CAIRN_OK;
    }
    const checked_part step = {
        .dir = dir, .record = record, .workdir = script->workdir, .script = script, .point = {.step = number}};
    /* In the debugger's copy, the script may first have to undo what it has done after the step. */
    const bool is_checked = !record->finished && script->workdir != NULL && !cairn_debugging_read(dir).is_on;
    cairn_status status = is_checked ? check_plan(&step, error) : CAIRN_OK;

    if (status == CAIRN_OK) {
        status = set_target(&step, error);
    }
    cairn_run_record_free(record);
    return status;
}

/* This process has no view that would give a moved directory its old name. */
static bool find_workdir(const char *dir, cairn_workdir *workdir)
{
    char place[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];

    if (realpath(dir, real) == NULL || cairn_workdir_read(dir, workdir, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_path_format(place, NULL, "%s", workdir->place);
    return cairn_move_assume(workdir, place, real, NULL) == CAIRN_OK;
}

cairn_status cairn_check_rollbacks(cairn_run *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_workdir workdir = {0};
    checked_part script = {.dir = run->options->dir, .record = run->record};
    uint64_t *numbers = NULL;
    size_t count = 0;

    if (!run->record->script || run->record->launches == 0) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(path, script.dir, RUNDIR_STEPS, NULL);
    if (!run->options->force && find_workdir(script.dir, &workdir)) { /* or no plan is checked */
        script.workdir = &workdir;
    }
    cairn_status status = cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, error);

    while (status == CAIRN_OK && count > 0) {
        status = check_step(&script, numbers[--count], error);
    }
    if (status != CAIRN_OK) {
        cairn_back_revoke(run);
    }
    cairn_workdir_free(&workdir);
    free(numbers);
    return status;
}
#else
cairn_status cairn_check_rollbacks(cairn_run *run, cairn_error *error)
{
    (void)run, (void)error;
    return CAIRN_OK;
}
#endif
