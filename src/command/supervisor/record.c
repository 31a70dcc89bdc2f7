#include "command/supervisor/record.h"

#include "command/start/facts.h"
#include "command/supervisor/input_files/review.h"
#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/output/duplicate.h"
#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/branch.h"
#include "command/supervisor/restart/clock.h"
#include "command/supervisor/restart/earlier.h"
#include "command/supervisor/restart/origin.h"
#include "command/supervisor/restart/own_restart.h"
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/steps/requeued.h"
#include "protocols/snapshot/store/aside.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *cairn_run_describe_start(char text[CAIRN_START_TEXT_BYTES], const cairn_run *run, cairn_restart_point point)
{
    /* The ranks warn if they cannot use this one. A snapshot on the hosts may be newer. */
    if (point.snapshot > 0 && run->console->is_terse && run->record->local == NULL) {
        (void)snprintf(text, CAIRN_START_TEXT_BYTES, ", from snapshot %llu", (unsigned long long)point.snapshot);
        return text;
    }
    if (point.may_exist) {
        return "";
    }
    return cairn_run_uses_resume_arguments(run) ? "; with the arguments of --resume-with"
                                                : "; no snapshot was committed yet: starting from the beginning";
}

/* ---------------------------------------------------------------- whose DIR and its files are */

static cairn_status advise_on_contents(cairn_error *error)
{
    (void)cairn_text_append(error->text, sizeof error->text, ": move it away, or give Cairn a --dir of its own");
    return CAIRN_E_STATE;
}

cairn_status cairn_run_check_dir(const cairn_run_options *options, cairn_error *error)
{
    cairn_error why;

    if (options->kind.is_step) {
        return CAIRN_OK;
    }
    if (cairn_rundir_check_owner(options->dir, &why) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%.400s. For a run of your own, use another --dir", why.text);
    }
    if (cairn_rundir_check_unused(options->dir, &why) != CAIRN_OK) {
        *error = why;
        return advise_on_contents(error);
    }
    return CAIRN_OK;
}

void cairn_run_keep_other(const char *dir, cairn_rundir_entry entry, cairn_console *console)
{
    cairn_error warning;

    if (cairn_rundir_keep_other(dir, entry, &warning)) {
        cairn_console_print(console, CAIRN_WARNING, "%s", warning.text);
    }
}

void cairn_run_reclaim_record(const cairn_run *run)
{
    cairn_error error;

    if (!cairn_rundir_keep_other(run->options->dir, RUNDIR_RECORD, &error)) {
        return;
    }
    cairn_console_print(run->console, CAIRN_WARNING, "%s", error.text);
    if (cairn_rundir_has(run->options->dir, RUNDIR_RECORD)) { /* the job's file could not be moved */
        return;
    }
    if (cairn_run_record_write(run->options->dir, run->record, &error) != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_WARNING, "the run cannot be resumed: %s", error.text);
    }
}

/* ---------------------------------------------------------------- a new run */

/* Returns NULL if there is no memory. */
static cairn_run_record *new_record(const char *const *job)
{
    cairn_run_record *const record = calloc(1, sizeof *record);
    uint32_t count = 0;

    while (job[count] != NULL) {
        count++;
    }
    bool is_complete = record != NULL && (record->arguments = calloc(count + 1, sizeof *record->arguments)) != NULL;
    while (is_complete && record->argument_count < count) {
        char *const argument = strdup(job[record->argument_count]);

        record->arguments[record->argument_count++] = argument;
        is_complete = argument != NULL;
    }
    if (!is_complete) {
        cairn_run_record_free(record);
        return NULL;
    }
    return record;
}

static cairn_status replace_record(cairn_run *run, const cairn_identity *identity, cairn_error *error)
{
    /* No run can begin with the snapshot of a transparent one. */
    const uint64_t kept = run->record == NULL || run->record->transparent > 0
                              ? 0
                              : cairn_run_record_previous(run->options->dir, run->record);
    uint64_t id;

    cairn_run_record_free(run->record);
    run->record = new_record(identity->job);
    if (run->record == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the run's record");
    }
    const cairn_status status = cairn_random(&id, sizeof id, error);
    if (status != CAIRN_OK) {
        return status;
    }
    (void)snprintf(run->record->run, sizeof run->record->run, "%016llx", (unsigned long long)id);
    run->record->previous = kept;
    run->record->transparent = run->options->kind.saves_processes ? run->options->ranks : 0;
    run->record->script = run->options->kind.is_script;
    return cairn_identity_enter(identity, run->record, false, run->options, run->console, error);
}

/* These may have come since an earlier run. */
static void keep_others(const cairn_run *run)
{
    const cairn_run_options *const options = run->options;
    const struct {
        cairn_rundir_entry entry;
        bool is_replaced;
    } files[] = {
        {RUNDIR_RECORD, true},
        {RUNDIR_INVOCATION, true},
        {RUNDIR_WORKDIR, options->kind.has_journal},
        {RUNDIR_SESSION, options->kind.is_script},
        {RUNDIR_FLOOR, options->kind.is_script || cairn_rundir_has(options->dir, RUNDIR_STEPS)},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(files) && !options->kind.is_step; i++) {
        if (files[i].is_replaced) {
            cairn_run_keep_other(options->dir, files[i].entry, run->console);
        }
    }
}

static cairn_status begin(cairn_run *run, const cairn_identity *identity, cairn_run_facts earlier, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    const bool follows_finished = earlier.is_finished && !options->start_over;
    /* A program that was stopped or killed has not cleaned up. */
    const bool was_interrupted =
        run->record != NULL && run->record->transparent > 0 && !earlier.is_finished && !earlier.has_failed;
    const bool interrupts = options->start_over && was_interrupted && !cairn_requeued_is_pending(options->dir);
    uint64_t own = 0;

    if (!options->kind.is_step && !options->is_next_attempt &&
        cairn_rundir_check_reusable(options->dir, error) != CAIRN_OK) {
        return advise_on_contents(error);
    }
    cairn_status status = cairn_origin_check(run, &own, error);

    if (status == CAIRN_OK && own != 0 && run->record != NULL) {
        run->earlier = cairn_earlier_note(run, own);
    }
    status = status == CAIRN_OK ? replace_record(run, identity, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    keep_others(run);
    /* A run that goes on with the work of the earlier one inherits its verdict. */
    if (!options->kind.is_step && own == 0 && !options->from_finished && !cairn_requeued_is_pending(options->dir)) {
        cairn_inexact_clear(options->dir);
    }
    if (options->from != NULL) {
        return cairn_branch_begin(run, error);
    }
    const unsigned long long kept = run->record->previous; /* the last snapshot of the last finished run */
    if (options->from_finished) {
        if (kept == 0) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "--from-finished: %s holds no snapshot of a finished run",
                              options->dir);
        }
        cairn_console_print(run->console, CAIRN_NOTE, "a new run starts in %s, from snapshot %llu of the finished one",
                            options->dir, kept);
        run->newest_snapshot = kept;
        return cairn_store_adopt_here(options->dir, run->record->run, kept, error);
    }
    if (interrupts && !options->quiet) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "the files of the discarded run stay as it has left them, perhaps half written; remove "
                            "those that the program appends to, or would take for finished results");
    }
    if (follows_finished && kept > 0 && !options->kind.saves_processes) {
        cairn_console_print(
            run->console, CAIRN_NOTE,
            "the run in %s was finished; a new run starts from the beginning. Snapshot %llu is kept; to "
            "start from it instead, add --start-over --from-finished",
            options->dir, kept);
    } else if (follows_finished && !options->quiet) {
        cairn_console_print(run->console, CAIRN_NOTE, "the run in %s was finished; a new run starts from the beginning",
                            options->dir);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- an existing run */

static cairn_status enter_identity(cairn_run *run, const cairn_identity *identity, bool has_snapshots,
                                   cairn_error *error)
{
    run->has_state = has_snapshots || cairn_run_uses_resume_arguments(run);
    const cairn_status status =
        run->has_state && !identity->is_relaunch
            ? cairn_inputs_review(identity, run->record, run->options, false, run->console, error)
            : CAIRN_OK;

    return status == CAIRN_OK
               ? cairn_identity_enter(identity, run->record, run->has_state, run->options, run->console, error)
               : status;
}

/* The user of a job script sees this note too. But a step is resumed with its script, and the log
 * of `cairn sbatch` is that of one long job. */
static void announce_resume(const cairn_run *run, cairn_restart_point point)
{
    const cairn_run_options *const options = run->options;
    cairn_diversion *const diversion = &run->console->diversion;
    const bool was_on = diversion->is_on;
    char output[CAIRN_PATH_BYTES] = "";
    struct stat out;

    /* Its reader may begin a file anew, as tee does. A repeated line says what its pipe gets. */
    if (options->is_resume && options->kind.has_journal && fstat(run->console->out, &out) == 0 &&
        S_ISFIFO(out.st_mode)) {
        (void)cairn_rundir_of_run(output, options->dir, run->record->run, RUNDIR_OUTPUT, NULL);
    }
    const bool has_all = output[0] != '\0' && cairn_dropped_get(output) < 0;
    /* `cairn resume` has named the command, and there is nothing to add. */
    const bool is_known = run->console->is_terse && options->is_resume && point.may_exist && output[0] == '\0' &&
                          cairn_clock_jump(run) < CAIRN_NOTABLE_JUMP_SECONDS;

    diversion->is_on =
        is_known || options->quiet || options->kind.is_step || (was_on && cairn_identity_is_resubmitted(options));
    cairn_console_print(run->console, CAIRN_NOTE, "resuming the unfinished run in %s%s%s%s%s%s", options->dir,
                        cairn_run_describe_start((char[CAIRN_START_TEXT_BYTES]){0}, run, point),
                        cairn_clock_describe((char[CAIRN_CLOCK_TEXT_BYTES]){0}, run),
                        output[0] != '\0' ? ". The pipe gets only new lines, so append them, as with `tee -a`" : "",
                        has_all ? "; all output is in " : "", has_all ? output : "");
    diversion->is_on = was_on;
}

static cairn_status resume(cairn_run *run, const cairn_identity *identity, cairn_run_facts facts, cairn_error *error)
{
    const cairn_restart_point point = cairn_restart_point_of(run->options->dir, run->record->run);

    run->newest_snapshot = point.snapshot;
    run->has_started = facts.has_launched;
    if (enter_identity(run, identity, cairn_run_has_snapshots(facts), error) != CAIRN_OK) {
        return error->status;
    }
    if (!run->options->kind.is_step && facts.has_failed && cairn_run_why_futile(facts) != NULL) {
        cairn_inexact_clear(run->options->dir); /* this is another attempt, as it would be without Cairn */
    }
    cairn_clock_find_stop(run, point);
    announce_resume(run, point);
    return CAIRN_OK;
}

static void continue_by_own_files(const cairn_run *run)
{
    cairn_attempts *const attempts = run->options->attempts;

    memcpy(attempts->previous_run, run->record->run, sizeof attempts->previous_run);
    if (run->options->is_next_attempt) {
        return;
    }
    attempts->has_predecessor = true;
    if (!run->options->quiet) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "the unfinished run in %s has --own-restart: it begins again, with its files as they are",
                            run->options->dir);
    }
}

static cairn_status go_back(cairn_run *run, const cairn_identity *identity, cairn_error *error)
{
    run->has_started = run->record->launches > 0;
    return enter_identity(run, identity, true, error) == CAIRN_OK ? cairn_back_on_request(run, error) : error->status;
}

/* ---------------------------------------------------------------- the decision */

/* Returns when the record was last written, or 0. */
static time_t time_of_record(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    return cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL) == CAIRN_OK && stat(path, &file) == 0 ? file.st_mtime : 0;
}

static cairn_start_wish wish_of(const cairn_run *run, const cairn_identity *identity)
{
    const cairn_run_options *const options = run->options;
    cairn_start_wish wish = {
        .has_same_arguments = cairn_identity_same_arguments(identity, run->record),
        .has_same_mode = cairn_identity_check_mode(run->record, options, NULL) == CAIRN_OK,
        .is_launcher = options->kind.is_launcher,
        .start_over = options->start_over || cairn_own_restart_follows(options, run->record),
        .goes_back = cairn_back_is_requested(run),
        .has_origin = options->from != NULL,
        .has_same_origin = options->from != NULL && cairn_branch_is_origin(run),
        .extends = options->from_finished ||
                   (options->from != NULL && cairn_is_same_directory(cairn_source_of(options->from).dir, options->dir)),
    };
    const bool is_same_run = wish.has_same_arguments && wish.has_same_origin == wish.has_origin &&
                             cairn_identity_input_difference(identity, run->record) == NULL;

    wish.is_done = options->keeps_finished || (options->unless_done >= 0 && is_same_run &&
                                               (double)time_of_record(options->dir) >= options->unless_done);
    return wish;
}

static cairn_status refuse_arguments(const cairn_run *run, cairn_start_wish wish, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    char path[CAIRN_PATH_BYTES];

    if (wish.goes_back) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "--from %llu goes back in a run with different arguments; to begin a new run with these: "
                          "--from %.300s",
                          (unsigned long long)options->back_to,
                          cairn_store_snapshot_path(path, options->dir, options->back_to));
    }
    cairn_identity_print_other(run->record, options->dir, "holds an unfinished run", run->console);
    return cairn_fail(error, CAIRN_E_STATE,
                      "use another --dir, discard that run with --start-over, or resume it with: %s",
                      options->resume_command);
}

static cairn_status refuse(const cairn_run *run, cairn_start_wish wish, cairn_start_reason reason, cairn_error *error)
{
    const cairn_run_options *const options = run->options;

    switch (reason) {
    case CAIRN_START_OTHER_ARGUMENTS:
        return refuse_arguments(run, wish, error);
    case CAIRN_START_OTHER_MODE:
        return cairn_identity_check_mode(run->record, options, error);
    case CAIRN_START_OTHER_ORIGIN:
        return cairn_fail(
            error, CAIRN_E_STATE,
            "--from: %s holds an unfinished run %s: use another --dir, or discard that run with --start-over",
            options->dir, wish.has_same_origin ? "with different arguments" : "that did not begin with this snapshot");
    case CAIRN_START_LOST_ORIGIN:
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the run in %.200s began with a snapshot of %.200s, and has none left: begin it again with "
                          "--from, or from the beginning with --start-over",
                          options->dir, run->record->from);
    case CAIRN_START_KEPT_SNAPSHOT:
        return cairn_fail(error, CAIRN_E_STATE,
                          "the run in %s has a kept snapshot, to which it could not go back after a new run there: use "
                          "another --dir, release the snapshot with `cairn keep --release`, or add --start-over",
                          options->dir);
    default:
        cairn_broken("no refusal has the reason %d", (int)reason);
    }
}

/* `cause` says why DIR has no record that can be read. */
static cairn_status start_without_record(cairn_run *run, const cairn_identity *identity, const cairn_error *cause,
                                         cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    char path[CAIRN_PATH_BYTES];
    cairn_run_facts facts = {.record = CAIRN_RECORD_DAMAGED};

    if (cause->status == CAIRN_E_NOT_FOUND) {
        facts.record = cairn_store_has_committed(options->dir) ? CAIRN_RECORD_LOST : CAIRN_RECORD_NONE;
    } else if (cause->status != CAIRN_E_CORRUPT) {
        return cairn_fail(error, cause->status, "%s", cause->text);
    }
    const cairn_start_wish wish = {.start_over = options->start_over, .goes_back = options->back_to > 0};
    const cairn_start start = cairn_start_decide(facts, wish);

    if (start.action == CAIRN_START_BEGIN) {
        return begin(run, identity, facts, error);
    }
    if (start.reason == CAIRN_START_NO_RUN) {
        return cairn_fail(error, CAIRN_E_STATE, "--from %llu: %s holds no run to go back in",
                          (unsigned long long)options->back_to, options->dir);
    }
    if (facts.record == CAIRN_RECORD_DAMAGED) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%.400s: restore an intact copy, or start a new run with --start-over", cause->text);
    }
    (void)cairn_rundir_path(path, options->dir, RUNDIR_RECORD, NULL);
    return cairn_fail(error, CAIRN_E_CORRUPT,
                      "%s is missing, but there are committed snapshots: restore it, or start a new run with "
                      "--start-over",
                      path);
}

cairn_status cairn_run_resume_or_begin(cairn_run *run, const cairn_identity *identity, const char *previous_holder,
                                       cairn_error *error)
{
    const char *const dir = run->options->dir;
    char when[CAIRN_TIMESTAMP_BYTES];
    cairn_error cause;

    if (cairn_run_record_read(dir, &run->record, &cause) != CAIRN_OK) {
        return start_without_record(run, identity, &cause, error);
    }
    /* A supervisor that was killed may have left some. */
    cairn_processes_kill((cairn_run_key){run->record->run, dir});
    /* This precedes any note, which may go to the emptied file. */
    const cairn_status loss = cairn_duplicate_check_loss(dir, run->record->run, &cause);
    const cairn_status settled = cairn_store_settle(dir, &run->record->back, error);

    if (settled != CAIRN_OK) {
        return settled;
    }
    const cairn_run_facts facts = cairn_run_facts_of(dir, run->record);
    const cairn_start_wish wish = wish_of(run, identity);
    const cairn_start start = cairn_start_decide(facts, wish);

    switch (start.action) {
    case CAIRN_START_RESUME:
        return resume(run, identity, facts, error);
    case CAIRN_START_GO_BACK:
        return go_back(run, identity, error);
    case CAIRN_START_NOTHING:
        cairn_console_print(run->console, CAIRN_NOTE,
                            "the run in %s was finished at %s by %s, whose output has the answer: not started again",
                            dir, cairn_timestamp(when, time_of_record(dir)),
                            previous_holder[0] != '\0' ? previous_holder : "another `cairn run`");
        return loss == CAIRN_OK ? CAIRN_OK : cairn_fail(error, loss, "%s", cause.text);
    case CAIRN_START_REFUSE:
        return refuse(run, wish, start.reason, error);
    case CAIRN_START_BEGIN:
        break;
    }
    if (start.reason != CAIRN_START_AS_EXPECTED) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "%s holds an unfinished run with different %s and no snapshot; a new run starts", dir,
                            start.reason == CAIRN_START_OTHER_MODE ? "options" : "arguments");
    }
    if (cairn_own_restart_follows(run->options, run->record)) {
        continue_by_own_files(run);
    }
    return begin(run, identity, facts, error);
}

/* ---------------------------------------------------------------- the launches */

cairn_status cairn_run_recheck(cairn_run *run, const cairn_identity *identity, cairn_error *error)
{
    /* The snapshots are listed only if it matters, because that would delay every relaunch. */
    const bool has_snapshot = run->newest_snapshot > 0 || run->record->local != NULL ||
                              (cairn_identity_input_difference(identity, run->record) != NULL &&
                               cairn_run_has_snapshots(cairn_run_facts_of(run->options->dir, run->record)));
    cairn_identity again = *identity;

    again.is_relaunch = true;
    return enter_identity(run, &again, has_snapshot, error);
}

cairn_status cairn_run_count_launch(cairn_run *run, cairn_error *error)
{
    cairn_run_keep_other(run->options->dir, RUNDIR_RECORD, run->console);
    run->record->launches++;
    free(run->record->local);
    run->record->local = run->options->local == NULL ? NULL : strdup(run->options->local);
    const cairn_status status = cairn_run_record_write(run->options->dir, run->record, error);

    /* DIR may be new, whoever has made it. The stand-in has synced the entry of a step. */
    return status == CAIRN_OK && run->record->launches == 1 && !run->options->kind.is_step
               ? cairn_sync_ancestors(run->options->dir, error)
               : status;
}

bool cairn_run_finish(cairn_run *run)
{
    const char *const dir = run->options->dir;
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    cairn_run_keep_other(dir, RUNDIR_RECORD, run->console);
    const bool is_recorded = cairn_run_record_finish(dir, run->record, &error) == CAIRN_OK;
    if (!is_recorded) {
        cairn_console_print(run->console, CAIRN_WARNING, "the job is done, but that could not be recorded: %s",
                            error.text);
    }
    if (!cairn_is_rehearsed(dir)) { /* a rehearsal asks for RUNDIR_FINAL */
        cairn_rundir_clear_status(dir);
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    (void)rmdir(path);
    (void)cairn_stop_clear(dir);
    return is_recorded;
}
