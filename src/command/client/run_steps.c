#include "command/client/run_steps.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

/* The program's own failure is the step's result, and has undone no work. */
static void omit_own_failure(cairn_run_account *account)
{
    const cairn_run_failure *const last =
        account->failure_count > 0 ? &account->failures[account->failure_count - 1] : NULL;

    if (last != NULL && last->event->recovery == RUN_RECOVERY_NONE) {
        account->lost -= fmax(last->lost, 0);
        account->failure_count--;
    }
}

/* The step's own record ends with its supervisor, but the script's result is what counts. */
static void settle_state(cairn_run_status *step, const cairn_run_status *script, int result)
{
    step->exit_status = result;
    step->is_resumable = false;
    if (result > 0) {
        omit_own_failure(&step->account);
    }
    if (result >= 0) {
        step->state = result == 0 ? RUN_FINISHED : RUN_FAILED;
        step->phase = RUN_PHASE_NONE;
    } else if (script->state == RUN_RUNNING && step->state != RUN_RUNNING) {
        step->state = RUN_RUNNING;
        step->phase = script->phase == RUN_PHASE_STOPPING ? RUN_PHASE_STOPPING : RUN_PHASE_STARTING;
    } else if (script->state != RUN_RUNNING) {
        step->state = RUN_STOPPED;
        step->phase = RUN_PHASE_NONE;
    }
    if (step->state != RUN_RUNNING || step->events.count == 0) {
        step->account.at_risk = CAIRN_RUN_UNKNOWN;
        step->next = (cairn_run_schedule){0};
        step->transfer = (cairn_run_transfer){0};
    }
    step->ended = result >= 0 ? step->ended : 0;
}

/* Returns false without memory. What cannot be read is left out: only the owner can read a request,
 * and a step that has not begun has no record. */
static bool read_step(cairn_run_step *step, const char *dir, const cairn_run_status *script, unsigned flags, int result)
{
    cairn_step_request request = {0};

    if ((step->dir = strdup(dir)) == NULL) {
        return false;
    }
    if (cairn_run_status_read(step->dir, result >= 0 ? 0 : flags, &step->status, NULL) != CAIRN_OK) {
        step->status = (cairn_run_status){.dir = step->dir, .now = script->now, .state = RUN_STOPPED};
    }
    const cairn_run_record *const record = step->status.record;

    if (cairn_step_request_read(dir, &request, NULL) == CAIRN_OK) {
        for (size_t i = 0; i < request.arguments.count; i++) {
            const char *const word = request.arguments.items[i];

            cairn_strings_add(&step->command, "%s", i == 0 ? cairn_path_base(word) : word);
        }
        step->status.started = step->status.started > 0 ? step->status.started : (double)request.time;
    } else {
        for (uint32_t i = 0; record != NULL && i < record->argument_count; i++) {
            cairn_strings_add(&step->command, "%s", record->arguments[i]);
        }
    }
    cairn_step_request_free(&request);
    settle_state(&step->status, script, result);
    return !step->command.has_failed;
}

static void adopt_warning(cairn_run_status *script, const cairn_run_step *step)
{
    if (script->warning[0] == '\0' && step->status.exit_status < 0 && step->status.warning[0] != '\0') {
        (void)snprintf(script->warning, sizeof script->warning, "step %" PRIu64 ": %.560s", step->number,
                       step->status.warning);
    }
}

static void adopt_deadlock(cairn_run_status *script, const cairn_run_step *step)
{
    if (script->phase == RUN_PHASE_COMPUTING && step->status.phase == RUN_PHASE_DEADLOCKED) {
        script->phase = RUN_PHASE_DEADLOCKED;
        memcpy(script->deadlock, step->status.deadlock, sizeof script->deadlock);
    }
}

/* The parts save at the same time, but to the same disk. */
static void add_stop(cairn_run_status *script, const cairn_run_step *step)
{
    if (step->status.may_stop_unsaved) {
        script->may_stop_unsaved = true;
        script->stop = 0;
    } else if (script->stop > 0 && step->status.stop > 0 && step->status.state == RUN_RUNNING) {
        script->stop += step->status.stop - CAIRN_RUN_EXIT_SECONDS;
    }
}

static int by_number(const void *left, const void *right)
{
    return cairn_descending_u64(&((const cairn_run_step *)right)->number, &((const cairn_run_step *)left)->number);
}

static bool has(const char *step, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_child(path, step, entry, 0, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

cairn_status cairn_run_steps_read(cairn_run_status *status, unsigned flags, size_t ended_max, cairn_error *error)
{
    cairn_run_steps *const steps = &status->script;
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    size_t capacity = 0;
    bool has_memory = true;
    bool has_wait = false; /* a sweep may have hundreds, so only one is noted */

    (void)cairn_rundir_path(path, status->dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, NULL);
    for (size_t i = 0; has_memory && i < count; i++) {
        int result = -1;

        (void)cairn_rundir_numbered(path, status->dir, RUNDIR_STEP, numbers[i], NULL);
        const bool has_ended = has(path, RUNDIR_STEP_RESULT);

        /* A joined step is a command of the script, and its result is not that of its ranks. */
        if (has_ended ? has(path, RUNDIR_STEP_JOINED) : !has(path, RUNDIR_STEP_REQUEST)) {
            continue;
        }
        steps->total++;
        if (has_ended && cairn_step_result_read(path, &result, NULL) != CAIRN_OK) {
            result = -1;
        }
        steps->ended += has_ended;
        steps->failed += result > 0;
        if (has_ended && (result > 0 ? steps->failed : steps->ended) > ended_max) {
            continue;
        }
        has_memory = CAIRN_RESERVE(steps->of, capacity, steps->count + 1);
        if (has_memory) {
            cairn_run_step *const step = &steps->of[steps->count++];

            *step = (cairn_run_step){.number = numbers[i]};
            has_memory = read_step(step, path, status, flags, result);
            adopt_warning(status, step);
            adopt_deadlock(status, step);
            add_stop(status, step);
            has_wait = has_wait || (!has_ended && cairn_run_status_note_wait(status, path, numbers[i]));
        }
    }
    free(numbers);
    if (steps->count > 1) {
        qsort(steps->of, steps->count, sizeof *steps->of, by_number);
    }
    return has_memory ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", status->dir);
}

size_t cairn_run_failure_count(const cairn_run_status *status)
{
    size_t count = status->account.failure_count;

    for (size_t i = 0; i < status->script.count; i++) {
        count += status->script.of[i].status.account.failure_count;
    }
    return count;
}
