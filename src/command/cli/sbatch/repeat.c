/* Each DIR has the line that has begun its run, as checksums in batch_queued. The search compares
 * that first, and asks the batch system only about the runs of an equal line, since a sweep may
 * have thousands of others. As for `cairn COMMAND`, a changed file is refused: the user may want
 * either the saved work or the new file. */
#include "command/cli/sbatch/repeat.h"

#include "command/cli/run/settings.h"
#include "command/cli/runs/variables.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/script/path.h"
#include "command/supervisor/restart/move.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/notify.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#include <stdlib.h>
#include <sys/stat.h>

/* ---------------------------------------------------------------- the line */

/* The result is relative if it can be, so that it holds after a move. */
static const char *relative_to(const char *path, const char *directory)
{
    const char *rest = path;

    return cairn_take_text(&rest, directory) && cairn_take_text(&rest, "/") ? rest : path;
}

static void add_word(cairn_pack *text, const char *kind, const char *word)
{
    if (word != NULL) {
        cairn_pack_printf(text, "%s %zu %s\n", kind, strlen(word), word);
    }
}

void repeat_describe(batch_queued *line, const batch_submission *submission, const cairn_strings *seen)
{
    const bool has_dir_elsewhere = submission->dir != NULL || request_has(seen, "chdir");
    const runs_variables variables = runs_variables_describe();
    char script[CAIRN_PATH_BYTES];
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    cairn_pack text = {0};

    if (submission->command != NULL && realpath(submission->command, script) != NULL) {
        add_word(&text, "script", relative_to(script, submission->cwd));
    } else {
        submission_print_script(submission, &text);
    }
    add_word(&text, "command", submitter()->system->key);
    add_word(&text, "directory", has_dir_elsewhere ? submission->cwd : NULL);
    add_word(&text, "array", request_value(seen, "array"));
    add_word(&text, "shell", request_value(seen, "shell"));
    FIELDS_EACH(word, submission->words) {
        add_word(&text, "option", word);
    }
    FIELDS_EACH(variable, submission->variables) {
        add_word(&text, "option", cairn_starts_with(variable, "SBATCH_") ? variable : NULL);
    }
    FIELDS_EACH(argument, submission->arguments) {
        add_word(&text, "argument", argument);
    }
    cairn_digest_print(cairn_digest_of(text.data, text.bytes), digest);
    FIELDS_SET(line, line, "%s", digest);
    line->variables = variables.list;
    line->variables.has_failed |= !cairn_pack_ok(&text);
    line->session = variables.session;
    line->outer_job = variables.job;
    line->is_in_script = variables.has_script != 0;
    free(text.data);
}

static runs_variables variables_of(const batch_queued *line)
{
    return (runs_variables){.list = line->variables,
                            .session = line->session,
                            .job = line->outer_job,
                            .has_script = line->is_in_script,
                            .has_all = 1};
}

static runs_difference compare(const batch_queued *stored, const batch_queued *line)
{
    const runs_variables before = variables_of(stored);
    const runs_variables now = variables_of(line);

    if (!fields_equal(stored->line, line->line)) {
        return (runs_difference){.likeness = RUNS_OTHER, .text = "its options or arguments"};
    }
    return runs_variables_compare(&before, &now);
}

/* ---------------------------------------------------------------- the state of a run */

/* An array has the last of its tasks' conditions in this list. */
typedef enum condition { HAS_NO_WORK, IS_STOPPED, IS_ENDING, IS_ACTIVE } condition;

static bool has_recorded_end(const char *dir)
{
    batch_state state = {0};
    char id[CAIRN_JOB_ID_BYTES];
    const bool has = FIELDS_READ(dir, &state, NULL) == CAIRN_OK && state.status.is_set && chain_current_job(dir, id) &&
                     fields_equal(state.job, id);

    FIELDS_FREE(&state);
    return has;
}

static condition condition_of_job(const char *dir)
{
    char id[CAIRN_JOB_ID_BYTES];
    char by[128];
    cairn_scheduler_job job;

    if (!chain_current_job(dir, id) || !cairn_scheduler_read_job(id, &job) || !job.is_active) {
        return cairn_rundir_is_held(dir, true, NULL) ? IS_ACTIVE : IS_STOPPED;
    }
    const bool is_ending =
        slurm_job_is(&job, "COMPLETING") || cairn_stop_read(dir, by, sizeof by) == CAIRN_STOP_FOR_GOOD;

    return is_ending ? IS_ENDING : IS_ACTIVE;
}

/* Without `asks`, a job counts as active until it has recorded its end. */
static condition condition_of_run(const char *dir, bool asks)
{
    if (has_recorded_end(dir)) {
        return contents_has_saved_work(dir) ? IS_STOPPED : HAS_NO_WORK;
    }
    const condition of_job = asks && cairn_rundir_has(dir, RUNDIR_RECORD) ? condition_of_job(dir) : IS_ACTIVE;

    return of_job == IS_STOPPED && !contents_has_saved_work(dir) ? HAS_NO_WORK : of_job;
}

/* Adds the DIRs of the stopped runs: `dir` itself, or some of its tasks. */
static condition condition_of(const char *dir, bool asks, cairn_strings *stopped)
{
    cairn_strings runs = {0};
    const bool is_array = chain_list_tasks(dir, &runs);
    condition all = HAS_NO_WORK;

    if (!is_array) {
        cairn_strings_add(&runs, "%s", dir);
    }
    for (size_t i = 0; i < runs.count && all != IS_ACTIVE; i++) {
        const condition own = condition_of_run(runs.items[i], asks);

        if (own == IS_STOPPED) {
            cairn_strings_add(stopped, "%s", runs.items[i]);
        }
        all = own > all ? own : all;
    }
    cairn_strings_free(&runs);
    return is_array && asks && all == IS_STOPPED ? condition_of_job(dir) : all; /* other tasks may be queued */
}

/* ---------------------------------------------------------------- changed files */

static bool has_changed_input(const char *dir, bool is_task, const char *workdir, cairn_error *which)
{
    const cairn_consequence least = is_task ? CAIRN_RESUME_ASKS : CAIRN_RESUME_ASKS_ALONE;
    cairn_input_changes changes;
    bool has = cairn_inputs_compare(dir, workdir, &changes, which) != CAIRN_OK;

    for (size_t i = 0; i < changes.count && !has; i++) {
        const cairn_input_change *const change = &changes.items[i];

        if (change->consequence >= least) {
            (void)cairn_fail(which, CAIRN_E_STATE, "%s %s %s", change->noun, change->name, change->what);
            has = true;
        }
    }
    cairn_input_changes_free(&changes);
    return has;
}

static bool has_changed_file(const char *dir, const batch_submission *submission, bool is_task, cairn_error *which)
{
    batch_submission stored = {0};
    cairn_workdir workdir = {0};
    bool has = FIELDS_READ(dir, &stored, which) != CAIRN_OK || cairn_move_foresee(dir, &workdir, which) != CAIRN_OK;

    if (!has && !script_path_has_same_text(&stored, submission)) {
        (void)cairn_fail(which, CAIRN_E_STATE, "the script %s has changed", submission->name);
        has = true;
    }
    if (!has && cairn_strings_find(&submission->options, "force") == NULL) {
        has = has_changed_input(dir, is_task, workdir.place[0] != '\0' ? workdir.place : ".", which);
    }
    cairn_workdir_free(&workdir);
    FIELDS_FREE(&stored);
    return has;
}

/* ---------------------------------------------------------------- the search */

typedef struct search {
    const batch_queued *line;
    batch_submission *submission;
    bool is_test;
    char found[CAIRN_PATH_BYTES];
    bool is_array;
    /* Unless a run is found, the user is told of the one that has come closest. */
    char closest[CAIRN_PATH_BYTES];
    cairn_error why;
    int status;
} search;

static void pass_over(search *s, const char *dir, int status, const char *format, ...) CAIRN_PRINTF(4, 5);
static void pass_over(search *s, const char *dir, int status, const char *format, ...)
{
    va_list arguments;

    (void)cairn_path_format(s->closest, NULL, "%s", relative_to(dir, s->submission->cwd));
    va_start(arguments, format);
    (void)vsnprintf(s->why.text, sizeof s->why.text, format, arguments);
    va_end(arguments);
    s->status = status;
}

static void take_stopped(search *s, const char *dir, const batch_queued *stored, const cairn_strings *runs)
{
    cairn_error which;

    FIELDS_EACH(run, *runs) {
        if (has_changed_file(run, s->submission, stored->is_array, &which)) {
            pass_over(s, run, CAIRN_EXIT_USAGE, "has used other files: %s", which.text);
            return;
        }
    }
    s->is_array = stored->is_array;
    if (realpath(dir, s->found) == NULL) {
        s->found[0] = '\0';
    }
}

static void consider(search *s, const char *dir, batch_queued *stored)
{
    const runs_difference difference = compare(stored, s->line);
    const bool is_other = difference.likeness == RUNS_OTHER;
    const bool starts_over = cairn_strings_find(&s->submission->options, "start-over") != NULL;
    cairn_strings runs = {0};

    if (is_other && (starts_over || s->submission->dir != NULL)) {
        return;
    }
    const condition state = condition_of(dir, !is_other, &runs);
    const bool is_stopped = state == IS_STOPPED && runs.count > 0;

    if (starts_over) {
        if ((is_stopped || state == IS_ENDING) && !s->is_test) {
            stored->line = NULL;
            (void)FIELDS_WRITE(dir, stored, &(cairn_error){0});
        }
    } else if (state == IS_ENDING) {
        pass_over(s, dir, CAIRN_EXIT_FAILURE, "has a job that is still ending");
    } else if (is_stopped && is_other) {
        fields_add_all(&s->submission->stopped, &runs);
        if (s->closest[0] == '\0') {
            pass_over(s, runs.items[0], RUN_CONTINUE, "differs in %s", difference.text);
        }
    } else if (is_stopped && difference.likeness > RUNS_ALIKE) {
        pass_over(s, runs.items[0], CAIRN_EXIT_USAGE, "differs in %s", difference.text);
    } else if (is_stopped) {
        take_stopped(s, dir, stored, &runs);
    }
    cairn_strings_free(&runs);
}

/* Only the runs of a script with this name are of interest. */
static void visit(search *s, const char *dir)
{
    batch_queued stored = {0};

    if (FIELDS_READ(dir, &stored, NULL) == CAIRN_OK && stored.line != NULL && stored.words.count > 1 &&
        fields_equal(stored.words.items[1], s->submission->name) && cairn_rundir_check_owner(dir, NULL) == CAIRN_OK) {
        consider(s, dir, &stored);
    }
    FIELDS_FREE(&stored);
}

static int report(const search *s)
{
    const char *const command = submitter()->command;
    char dir[CAIRN_PATH_BYTES];

    if (s->found[0] != '\0') {
        fprintf(stderr, "cairn: %s: resuming the stopped run in %s%s; --start-over would begin anew\n", command,
                relative_to(s->found, s->submission->cwd), s->is_array ? ", whose finished tasks run again" : "");
        return RUN_CONTINUE;
    }
    if (s->closest[0] != '\0') {
        (void)cairn_shell_quote(dir, sizeof dir, s->closest);
        fprintf(stderr, "cairn: %s: the stopped run in %s %s%s; to continue that one: cairn %s --resume %s\n", command,
                dir, s->why.text,
                s->status == RUN_CONTINUE ? ", so this is a new run" : ". For a new run, add --start-over", command,
                dir);
    }
    return s->status;
}

int repeat_find(const batch_queued *line, batch_submission *submission, const char *parent, bool is_test,
                char dir[CAIRN_PATH_BYTES])
{
    search s = {.line = line, .submission = submission, .is_test = is_test, .status = RUN_CONTINUE};
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (submission->dir != NULL) {
        visit(&s, submission->dir);
    } else {
        CAIRN_DIR_EACH(entry, parent) { /* its links are the later jobs of a chain */
            if (lstat(cairn_path_join(path, parent, entry.name), &about) == 0 && S_ISDIR(about.st_mode)) {
                visit(&s, path);
            }
            if (s.found[0] != '\0') {
                break;
            }
        }
    }
    memcpy(dir, s.found, sizeof s.found);
    return report(&s);
}
