/* What every run needs for a resume, and so also a job script and each of its steps. */
#include "command/supervisor/check/parts.h"

#include "command/start/point.h"
#include "command/supervisor/restart/files.h"
#include "command/supervisor/steps/signals.h"
#include "foundation/base/array.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/conversations.h"
#include "foundation/rundir/direct.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/steps/streams.h"
#include "protocols/snapshot/store/store.h"

#if CAIRN_HAVE_TRANSPARENT
#include "command/supervisor/translation/typed.h"
#include "foundation/rundir/steps/allocations.h"
#include "transparent/journal/undo/dry_run.h"
#endif

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define NAME_BYTES 32

static const char *name_of(char name[NAME_BYTES], const checked_part *part)
{
    (void)snprintf(name, NAME_BYTES, "step %" PRIu64, part->point.step);
    return part->point.step > 0 ? name : "the run";
}

/* Returns whether the part's point has a snapshot with a commit record, or its beginning, and no
 * host may have a newer one. */
static bool check_choice(cairn_check *check, checked_part *part)
{
    cairn_resume_point *const point = &part->point;
    const bool is_branch = part->record->from != NULL;
    char path[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];

    if (part->why.status == CAIRN_E_VERSION) {
        check_refuse_file(check, point->step, &part->why);
        return false;
    }
    if (point->snapshot >= part->floor && (point->snapshot > 0 || (part->passed_over == 0 && !is_branch))) {
        if (part->passed_over > 0) {
            cairn_check_warn(check, "%s falls back from snapshot %" PRIu64 " to %" PRIu64 ": %s", name_of(name, part),
                             part->passed_over, point->snapshot, part->why.text);
        }
        return !point->may_be_local;
    }
    if (point->undecided > 0 && point->undecided >= part->floor) {
        point->snapshot = point->undecided;
    } else if (part->passed_over > 0 && !point->may_be_local) {
        cairn_check_refuse(check, CAIRN_E_CORRUPT,
                           "%s has no snapshot that can be used%s: %s. Restore it from a copy, or discard the run with "
                           "--start-over",
                           name_of(name, part), point->snapshot > 0 ? ", since it cannot go back further" : "",
                           part->why.text);
    } else if (!point->may_be_local) {
        (void)cairn_rundir_path(path, part->dir, RUNDIR_SNAPSHOTS, NULL);
        cairn_check_refuse(check, CAIRN_E_CORRUPT,
                           "%s needs snapshot %" PRIu64 " or a newer one, which %s lacks. Restore it from a copy, or "
                           "discard the run with --start-over",
                           name_of(name, part), is_branch ? part->record->from_snapshot : part->floor, path);
    }
    return false;
}

#if CAIRN_HAVE_TRANSPARENT
static void warn(void *check, const char *text)
{
    cairn_check_warn(check, "%s", text);
}

bool check_read_position(const char *dir, uint64_t number, cairn_journal_position *position, uint32_t *ranks)
{
    char snapshot[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_part *first = NULL;

    (void)cairn_store_snapshot_path(snapshot, dir, number);
    if (access(cairn_store_located_path(path, snapshot, 0, CAIRN_NO_HOST), F_OK) != 0) {
        (void)cairn_store_located_path(path, snapshot, 0, 0);
    }
    const bool is_read = cairn_part_open_of(&first, path, 0, NULL, CAIRN_PART_FILE, NULL) == CAIRN_OK &&
                         cairn_files_position(first, position, NULL) == CAIRN_OK;

    *ranks = is_read ? cairn_part_get_head(first)->count : *ranks;
    cairn_part_close(first);
    return is_read;
}

static void check_files(cairn_check *check, const checked_part *part)
{
    char journal[CAIRN_PATH_BYTES];
    char script_journal[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];
    cairn_dry_run run = {.directory = journal,
                         .workdir = part->workdir,
                         .ranks = 1,
                         .step = (uint32_t)part->point.step,
                         .ends_writers = check->ends_writers,
                         .warn = warn,
                         .context = check};
    cairn_error error = {0};

    if (part->point.snapshot > 0) {
        run.position = (cairn_journal_position){.attempt = part->attempt, .generation = part->generation};
        run.ranks = part->ranks;
    }
    (void)cairn_rundir_of_run(journal, part->dir, part->record->run, RUNDIR_JOURNAL, NULL);
    if (part->script != NULL) {
        (void)cairn_rundir_of_run(script_journal, part->script->dir, part->script->record->run, RUNDIR_JOURNAL, NULL);
        run.script_dir = part->script->dir;
        run.script_journal = script_journal;
    }
    if (part->workdir == NULL || (part->point.snapshot > 0 && !part->has_position)) {
        return;
    }
    const cairn_status status = cairn_journal_dry_run(&run, &error);

    if (status != CAIRN_OK && part->point.undecided > 0 &&
        check_read_position(part->dir, part->point.undecided, &run.position, &run.ranks) &&
        cairn_journal_dry_run(&run, &(cairn_error){0}) == CAIRN_OK) {
        cairn_check_warn(check, "%s can be resumed only if snapshot %" PRIu64 " was committed: %s", name_of(name, part),
                         part->point.undecided, error.text);
    } else if (status != CAIRN_OK && !check_reads_all(check)) { /* a resume's error has less space */
        cairn_check_refuse(check, status, "%s: %s. To discard the run: --start-over", name_of(name, part), error.text);
    } else if (status != CAIRN_OK) {
        cairn_check_refuse(check, status,
                           "the files of %s cannot be rolled back with %s: %s. To discard the run: --start-over",
                           name_of(name, part), journal, error.text);
    }
}
#endif

void check_rollback(cairn_check *check, checked_part *part)
{
    if (check_choice(check, part) && cairn_files_have_journal(part->dir, part->record)) {
#if CAIRN_HAVE_TRANSPARENT
        check_files(check, part);
#endif
    }
}

static void check_output(cairn_check *check, const checked_part *part)
{
    char output[CAIRN_PATH_BYTES];
    cairn_stream_layout layout = {0};
    cairn_error error;

    (void)cairn_rundir_of_run(output, part->dir, part->record->run, RUNDIR_OUTPUT, NULL);
    cairn_status status = cairn_format_check_directory(output, CAIRN_OUTPUT_FORMAT, &error);

    /* A new layout would not fit the images, and would empty the files of `srun --output`. */
    if (status == CAIRN_OK && (part->script != NULL || cairn_is_launcher_record(part->record)) &&
        part->record->launches > 0) {
        status = cairn_stream_layout_read(output, &layout, &error);
    }
    if (status != CAIRN_OK) {
        check_refuse_file(check, part->point.step, &error);
    }
    /* These directories also have the record of what was shown, which would come a second time. */
    for (unsigned i = 0; status == CAIRN_OK && part->record->transparent > 0 && i < 2; i++) {
        (void)cairn_rundir_of_run(output, part->dir, part->record->run, i == 0 ? RUNDIR_OUTPUT : RUNDIR_ERRORS, NULL);
        if ((i == 0 || layout.errors == CAIRN_ERRORS_APART) && cairn_store_has_committed(part->dir) &&
            !cairn_files_are_forced(part->dir, part->record->run) && !check_require(check, part->point.step, output)) {
            return;
        }
    }
    for (unsigned i = 0; status == CAIRN_OK && i < 2; i++) {
        cairn_direct direct;

        (void)cairn_rundir_of_run(output, part->dir, part->record->run, i == 0 ? RUNDIR_OUTPUT : RUNDIR_ERRORS, NULL);
        if (cairn_direct_open(&direct, output, false, &error) == CAIRN_E_CORRUPT) {
            check_refuse_file(check, part->point.step, &error);
        }
        cairn_direct_close(&direct);
    }
    /* A resume finds this when it opens the output. */
    for (unsigned i = 0; status == CAIRN_OK && check_reads_all(check) && i < 2; i++) {
        (void)cairn_rundir_of_run(output, part->dir, part->record->run, i == 0 ? RUNDIR_OUTPUT : RUNDIR_ERRORS, NULL);
        if (cairn_output_check_ranks(output, &error) != CAIRN_OK) {
            cairn_check_warn(check, "%s, so a resume cannot write that output again", error.text);
        }
    }
}

cairn_status check_read_tasks(const char *path, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0, count = 1; status == CAIRN_OK && i < count; i++) {
        cairn_step_task task = {0};

        status = cairn_task_read(path, i, &task, &count, error);
        cairn_strings_free(&task);
    }
    return status;
}

static cairn_status read_call(const cairn_check *check, const char *home, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_request request;
    cairn_status status = cairn_step_request_read(home, &request, error);

    cairn_step_request_free(&request);
    if (status == CAIRN_E_ACCESS && check_reads_all(check)) { /* it is another user's */
        status = CAIRN_OK;
    }
    for (uint32_t i = cairn_allocations_count(home); status == CAIRN_OK && i-- > 0;) {
        (void)cairn_rundir_numbered(path, home, RUNDIR_ALLOCATION, i, NULL);
        status = check_read_tasks(path, error);
    }
    (void)cairn_rundir_path(path, home, RUNDIR_TASK_TABLE, NULL);
    return status == CAIRN_OK ? check_read_tasks(path, error) : status;
}

/* Without its table, `cairn mpirun` might get other ranks than it has saved. */
static void check_call(cairn_check *check, const checked_part *part)
{
    char home[CAIRN_PATH_BYTES];
    cairn_error error;

    (void)cairn_rundir_of_run(home, part->dir, part->record->run, RUNDIR_CALL, NULL);
    if (part->script == NULL && cairn_is_launcher_record(part->record) && part->record->launches > 0 &&
        read_call(check, home, &error) != CAIRN_OK) {
        check_refuse_file(check, 0, &error);
    }
}

/* The ranks check this too, but those of a step only after the script has rolled back. They alone
 * know whether there is a newer snapshot than DIR shows. */
static void check_conversations(cairn_check *check, const checked_part *part)
{
    const cairn_run_record *const record = part->record;
    char server[CAIRN_SERVER_NAME_BYTES];
    char name[NAME_BYTES];
    cairn_error error;

    if (check->may_repeat_conversations || record->transparent == 0 || record->local != NULL) {
        return;
    }
    if (!cairn_conversation_find(part->dir, record->run, 0, server) &&
        cairn_closed_newest(part->dir, record->run) == 0) {
        return;
    }
    const cairn_restart_point point = cairn_restart_point_of(part->dir, record->run);

    if (point.has_undecided || (part->point.step > 0 && cairn_step_is_killed(part->dir)) ||
        cairn_conversations_check(part->dir, record->run, point.snapshot, name_of(name, part), &error) == CAIRN_OK) {
        return;
    }
    if (check_reads_all(check)) { /* nothing is damaged */
        cairn_check_warn(check, "%s", error.text);
    } else {
        cairn_check_refuse(check, CAIRN_E_CORRUPT, "%s", error.text);
    }
}

cairn_status check_part(cairn_check *check, checked_part *part, cairn_error *error)
{
    const bool is_stopped = check->condition == CAIRN_RUN_STOPPED && part->record != NULL;
    const cairn_status status =
        check_reads_all(check) || part->script == part ? check_choose_snapshot(check, part, error) : CAIRN_OK;

    if (status != CAIRN_OK || !is_stopped) {
        return status;
    }
    check_consensus(check, part);
    check_output(check, part);
    check_call(check, part);
    check_conversations(check, part);
    if (check_reads_all(check)) {
        check_rollback(check, part);
    }
    if (!CAIRN_RESERVE(check->points, check->point_capacity, check->point_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to check it", part->dir);
    }
    check->points[check->point_count++] = part->point;
    return CAIRN_OK;
}
