/* The steps of a job script. Its snapshot names those that it waits for, and these must be intact.
 * Of any other step a resume needs to know only that it has ended, which it can record again. */
#include "command/supervisor/check/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/step.h"
#include "protocols/snapshot/store/store.h"

#include <sys/stat.h>
#include <unistd.h>

typedef struct checked_step {
    cairn_check *check;
    const checked_part *script;
    const cairn_awaited_step *awaited; /* NULL: it is not, or the snapshot does not tell */
    uint64_t number;
    char dir[CAIRN_PATH_BYTES];
} checked_step;

static const char *path_of(char path[CAIRN_PATH_BYTES], const checked_step *step, cairn_rundir_entry entry)
{
    (void)cairn_rundir_child(path, step->dir, entry, 0, NULL);
    return path;
}

static bool has(const checked_step *step, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return access(path_of(path, step, entry), F_OK) == 0;
}

/* Without an inventory, the streams must at least have what the script has read. */
static void check_streams(const checked_step *step)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    cairn_error error;

    for (size_t i = 0; i < CAIRN_COUNT_OF(step->awaited->offsets); i++) {
        (void)path_of(path, step, i == 0 ? RUNDIR_STEP_OUTPUT : RUNDIR_STEP_ERRORS);
        if (check_require(step->check, step->number, path) && stat(path, &file) == 0 &&
            (uint64_t)file.st_size < step->awaited->offsets[i]) {
            (void)cairn_fail(&error, CAIRN_E_CORRUPT, "%s is shorter than what the script has read", path);
            check_refuse_file(step->check, step->number, &error);
        }
    }
}

static bool is_empty(const char *dir)
{
    cairn_dir listing = cairn_dir_open(dir);
    const bool has_entry = cairn_dir_next(&listing);

    cairn_dir_close(&listing);
    return !has_entry && listing.error == 0;
}

/* The supervisor makes the journal's directory before the record, and a rank fills it afterwards. */
static bool was_launched(const checked_step *step)
{
    char all[CAIRN_PATH_BYTES];
    char journal[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, path_of(all, step, RUNDIR_TRANSPARENT)) {
        if (cairn_rundir_of_run(journal, step->dir, entry.name, RUNDIR_JOURNAL, NULL) == CAIRN_OK &&
            access(journal, F_OK) == 0 && !is_empty(journal)) {
            return true;
        }
    }
    return cairn_store_has_committed(step->dir);
}

/* Sets *record if the step has begun. Its supervisor may be doing that at this moment. */
static cairn_status read_unfinished(const checked_step *step, cairn_run_record **record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_request request;
    const bool needs_record = was_launched(step);
    cairn_status status = cairn_run_record_read(step->dir, record, error);

    if (status == CAIRN_E_NOT_FOUND && !needs_record) {
        status = CAIRN_OK;
    }
    if (status == CAIRN_OK && *record != NULL && (*record)->finished) { /* it would run again */
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing", path_of(path, step, RUNDIR_STEP_RESULT));
    }
    if (status == CAIRN_OK) {
        status = cairn_step_request_read(step->dir, &request, error);
        status = status == CAIRN_E_ACCESS && check_reads_all(step->check) ? CAIRN_OK : status; /* another user's */
        cairn_step_request_free(&request);
    }
    (void)cairn_rundir_path(path, step->dir, RUNDIR_TASK_TABLE, NULL);
    return status == CAIRN_OK && access(path, F_OK) == 0 ? check_read_tasks(path, error) : status;
}

static cairn_status check_unfinished(const checked_step *step, cairn_error *error)
{
    cairn_run_record *record = NULL;
    checked_part part = {
        .dir = step->dir, .workdir = step->script->workdir, .script = step->script, .point = {.step = step->number}};
    cairn_error fault;

    /* A supervisor that was killed may have left the step's own, which may end it meanwhile. */
    if (read_unfinished(step, &record, &fault) != CAIRN_OK && step->check->condition == CAIRN_RUN_STOPPED &&
        !has(step, RUNDIR_STEP_RESULT)) {
        check_refuse_file(step->check, step->number, &fault);
    }
    part.record = record != NULL && !record->finished ? record : NULL;
    const cairn_status status = check_part(step->check, &part, error);

    cairn_run_record_free(record);
    return status;
}

static bool is_unfinished_run(const char *dir)
{
    cairn_run_record *record = NULL;
    const bool is_unfinished = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished;

    cairn_run_record_free(record);
    return is_unfinished;
}

static cairn_status check_step(const checked_step *step, bool has_inventory, cairn_error *error)
{
    const checked_part *const script = step->script;
    const bool has_ended = has(step, RUNDIR_STEP_RESULT);
    const bool is_requested = has_ended || has(step, RUNDIR_STEP_REQUEST) || has(step, RUNDIR_RECORD) ||
                              (step->awaited != NULL && step->awaited->is_requested != 0);
    const bool is_over = step->awaited == NULL && step->number <= script->awaited.step_count;
    char path[CAIRN_PATH_BYTES];
    cairn_error fault;

    if (step->awaited != NULL && !check_require(step->check, step->number, step->dir)) {
        return CAIRN_OK;
    }
    if (step->awaited != NULL && is_requested && !has_inventory) {
        check_streams(step);
    }
    if (step->awaited != NULL && has_ended && cairn_step_result_read(step->dir, &(int){0}, &fault) != CAIRN_OK) {
        check_refuse_file(step->check, step->number, &fault);
    }
    if ((step->awaited != NULL || (is_requested && !has_ended && !is_over)) &&
        step->check->condition == CAIRN_RUN_STOPPED && cairn_input_check_step(step->dir, &fault) != CAIRN_OK) {
        cairn_check_refuse(step->check, fault.status, "step %llu cannot continue: %s", (unsigned long long)step->number,
                           fault.text);
    }
    if (has_ended) {
        return CAIRN_OK;
    }
    /* An empty result says that a step has ended, and that its status is lost. An empty directory
     * is that of a step which the script requested before a rollback. */
    if (access(step->dir, F_OK) != 0 || (is_over && !is_empty(step->dir) && !is_unfinished_run(step->dir))) {
        check_add_repair(step->check, path_of(path, step, RUNDIR_STEP_RESULT), 0);
        return CAIRN_OK;
    }
    return is_requested ? check_unfinished(step, error) : CAIRN_OK;
}

static void check_allocations(cairn_check *check, const checked_part *script)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    cairn_error error;

    (void)cairn_rundir_path(path, script->dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_ALLOCATION, &numbers, &count, NULL);
    for (uint64_t number = 0; count > 0 && number <= numbers[0]; number++) {
        (void)cairn_rundir_numbered(path, script->dir, RUNDIR_ALLOCATION, number, NULL);
        if (check_read_tasks(path, &error) != CAIRN_OK) {
            check_refuse_file(check, 0, &error);
            break;
        }
    }
    free(numbers);
}

cairn_status check_steps(cairn_check *check, const checked_part *script, cairn_error *error)
{
    const bool is_stopped = check->condition == CAIRN_RUN_STOPPED;
    const bool has_inventory = is_stopped && check_inventory(check, script);
    checked_step step = {.check = check, .script = script};
    uint64_t *numbers = NULL;
    size_t count = 0;

    if (is_stopped && !has_inventory) {
        check_without_inventory(check, script);
    }
    if (is_stopped) {
        check_allocations(check, script);
    }
    (void)cairn_rundir_path(step.dir, script->dir, RUNDIR_STEPS, NULL);
    cairn_status status = cairn_rundir_list(step.dir, RUNDIR_STEP, &numbers, &count, error);
    const uint64_t highest = count > 0 ? numbers[0] : 0;

    for (step.number = 1; status == CAIRN_OK && (step.number <= highest || step.number <= script->awaited.step_count);
         step.number++) {
        (void)cairn_rundir_numbered(step.dir, script->dir, RUNDIR_STEP, step.number, NULL);
        step.awaited = is_stopped ? cairn_awaited_find(&script->awaited, step.number) : NULL;
        status = check_step(&step, has_inventory, error);
    }
    free(numbers);
    return status;
}
