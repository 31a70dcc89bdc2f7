#include "command/supervisor/input_files/review.h"

#include "command/supervisor/restart/move.h"
#include "foundation/base/text.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/scheduler/scheduler.h"

#include <stdlib.h>

#define NAMED_MAX 10

/* The file of standard input does not matter if the user gives the same input from elsewhere.
 * `cairn resume` takes the copy of a transparent run by itself. */
static bool matters(const cairn_input_change *change, const cairn_identity *identity, const cairn_run_record *record,
                    const cairn_run_options *options)
{
    if (change->consequence == CAIRN_RESUME_ASKS_ALONE || change->consequence == CAIRN_RESUME_WARNS_ALONE) {
        return cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) == NULL;
    }
    if (change->use != CAIRN_USE_STANDARD || (options->is_resume && record->transparent > 0)) {
        return true;
    }
    return cairn_identity_input_difference(identity, record) != NULL && (options->is_resume || !options->other_input);
}

/* Where the run is going to continue, which restart/move.h has yet to enter. */
static const char *find_workdir(const cairn_run_options *options, char place[CAIRN_PATH_BYTES])
{
    char dir[CAIRN_PATH_BYTES];
    char beside[CAIRN_PATH_BYTES];
    cairn_workdir last;
    const bool is_recorded = cairn_workdir_read(options->dir, &last, NULL) == CAIRN_OK && options->workdir == NULL &&
                             realpath(options->dir, dir) != NULL;

    if (is_recorded) {
        (void)cairn_move_follow(&last, dir, place, beside);
    }
    cairn_workdir_free(&last);
    return is_recorded ? place : ".";
}

/* The jobs that a script waits for are part of its work, and their writes are not seen. */
static bool has_awaited_job(const char *dir)
{
    char step[CAIRN_PATH_BYTES];
    bool has = false;

    for (uint64_t number = cairn_step_count(dir); number > 0 && !has; number--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
        has = cairn_rundir_has(step, RUNDIR_SBATCH_AWAITED);
    }
    return has;
}

static const char *outcome_of(const cairn_input_change *change)
{
    if (change->use == CAIRN_USE_CONTESTED && change->consequence < CAIRN_RESUME_ASKS) {
        return "; what another run has written to it stays";
    }
    return change->use >= CAIRN_USE_OUTPUT ? "; the run does not write again what it held"
                                           : "; the run keeps what it has computed from the earlier contents";
}

static void print_changes(const cairn_input_changes *changes, cairn_notify_level level, cairn_console *console)
{
    const bool is_refused = level == CAIRN_ERROR;

    for (size_t i = 0; i < changes->count && i < NAMED_MAX; i++) {
        const cairn_input_change *const change = &changes->items[i];

        cairn_console_print(console, level, "%s %s %s%s%s", change->noun, change->name, change->what,
                            change->may_be_own ? ", perhaps through the job itself" : "",
                            is_refused ? "" : outcome_of(change));
    }
    if (changes->count > NAMED_MAX) {
        const size_t rest = changes->count - NAMED_MAX;

        cairn_console_print(console, level, "%zu more %s changed", rest,
                            cairn_plural_of(rest, "file has", "files have"));
    }
}

cairn_status cairn_inputs_review(const cairn_identity *identity, const cairn_run_record *record,
                                 const cairn_run_options *options, bool is_trial, cairn_console *console,
                                 cairn_error *error)
{
    char place[CAIRN_PATH_BYTES];
    cairn_input_changes changes;
    cairn_error cause;
    size_t kept = 0;

    if (options->kind.is_step) { /* its script has been reviewed */
        return CAIRN_OK;
    }
    const char *const workdir = find_workdir(options, place);
    const bool is_known = cairn_inputs_compare(options->dir, workdir, &changes, &cause) == CAIRN_OK;
    bool is_refused = !is_known;

    for (size_t i = 0; i < changes.count; i++) {
        if (matters(&changes.items[i], identity, record, options)) {
            is_refused = is_refused || changes.items[i].consequence >= CAIRN_RESUME_ASKS_ALONE;
            changes.items[kept++] = changes.items[i];
        }
    }
    changes.count = kept;
    is_refused = is_refused && !cairn_identity_means_to_resume(options);
    if (is_refused) {
        print_changes(&changes, CAIRN_ERROR, console);
    } else if (!is_trial && changes.count > 0) {
        print_changes(&changes, has_awaited_job(options->dir) ? CAIRN_NOTE : CAIRN_WARNING, console);
    }
    if (!is_known && (is_refused || !is_trial)) {
        cairn_console_print(console, is_refused ? CAIRN_ERROR : CAIRN_WARNING,
                            "%s, so it is unknown whether the run's input files have changed", cause.text);
    }
    cairn_input_changes_free(&changes);
    return is_refused ? cairn_fail(error, CAIRN_E_STATE,
                                   "an unfinished run has used the earlier files. To begin anew, add --start-over; to "
                                   "continue that run: %s",
                                   options->resume_command)
                      : CAIRN_OK;
}
