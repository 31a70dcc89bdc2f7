/* A DIR beside the usual one is called USUAL-AAAARRRR, by hashes of the arguments and of the rest of
 * the command. The name only speeds up the search: what a DIR holds decides whose it is. */
#include "command/cli/runs/choice.h"

#include "command/cli/run/default_dir.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/task.h"
#include "command/cli/runs/contested.h"
#include "command/cli/runs/directory.h"
#include "command/supervisor/identity.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/restart/move.h"
#include "command/supervisor/restart/origin.h"
#include "command/supervisor/restart/point.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/state.h"

#include <unistd.h>

#define HASH_DIGITS 4
#define HASH_MASK   0xffffU
#define TRY_NEXT    (-2) /* instead of an exit status */

/* What a DIR holds. All zeros: nothing that a command must respect. */
typedef struct occupant {
    char dir[CAIRN_PATH_BYTES];
    bool has_run, is_finished, has_same_arguments;
    bool is_running, has_work;
    bool has_journal; /* its next start undoes its changes to files, even without a snapshot */
    runs_difference difference;
    char overwritten[CAIRN_PATH_BYTES]; /* a file that keeps the command's own run from resuming, or "" */
} occupant;

static const runs_difference after_return = {.likeness = RUNS_OTHER, .text = "that its script has ended"};
static const runs_difference after_reader = {.likeness = RUNS_OTHER, .text = "that the reader of its output has left"};

/* Whether the run in DIR consists only of what its script has left running. The same command then
 * starts again, as it would without Cairn. */
static bool has_returned(const char *dir)
{
    const cairn_leftovers left = cairn_leftovers_read(dir);

    return left.exist && !left.can_retry;
}

/* Whether that has ended too. Such a run is unfinished only because its script has failed. */
static bool is_over(const char *dir)
{
    cairn_ending ending;

    return has_returned(dir) && cairn_ending_read(dir, cairn_leftovers_read(dir).launch, &ending) && ending.is_own;
}

/* Whether a reader that has left, as `head` does, has ended the run for `cairn COMMAND`. Its
 * snapshots stay, for `cairn resume` and for a requeued job. */
static bool has_lost_reader(const run_settings *settings, const char *dir, const cairn_run_record *record)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record output;

    if (!settings->is_in_front || settings->run.start_over || cairn_identity_means_to_resume(&settings->run)) {
        return false;
    }
    (void)cairn_rundir_of_run(directory, dir, record->run, RUNDIR_OUTPUT, NULL);
    (void)cairn_rundir_child(path, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &output);
    return output.has_lost_reader;
}

/* Besides snapshots in DIR there may be some on the hosts, or the program's own restart files. */
static bool has_work(const char *dir, const cairn_run_record *record)
{
    cairn_invocation last = {0};
    const bool has =
        !record->finished && (record->local != NULL || cairn_restart_point_of(dir, record->run).may_exist ||
                              (cairn_invocation_read(dir, &last, NULL) == CAIRN_OK &&
                               cairn_strings_find(&last.options, "resume-with") != NULL));

    cairn_invocation_free(&last);
    return has && !is_over(dir);
}

static bool has_journal(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_of_run(path, dir, record->run, RUNDIR_JOURNAL, NULL) == CAIRN_OK && access(path, F_OK) == 0 &&
           !is_over(dir);
}

/* These options are about a run that may have finished. */
static bool wants_finished(const cairn_run_options *options)
{
    return options->unless_done >= 0 || options->from_finished || options->from != NULL;
}

/* The state of another command's run takes longer to read, and is left out unless `is_thorough`. */
static occupant examine(runs_choice *c, const char *dir, bool is_thorough)
{
    occupant o = {.is_running = is_thorough && cairn_rundir_is_held(dir, true, NULL)};
    cairn_run_record *record = NULL;

    (void)cairn_path_format(o.dir, NULL, "%s", dir);
    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) { /* the supervisor reports damage */
        return o;
    }
    if (!record->finished || o.is_running || wants_finished(&c->settings->run)) {
        o.has_run = true;
        o.is_finished = record->finished;
        o.has_journal = is_thorough && !record->finished && record->launches > 0 && has_journal(dir, record);
        o.has_same_arguments = runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME;
        o.difference = runs_command_compare(&c->command, dir, record);
        o.has_work = (is_thorough || o.difference.likeness != RUNS_OTHER) && has_work(dir, record);
    }
    if (o.has_run && o.difference.likeness != RUNS_OTHER && !wants_finished(&c->settings->run) &&
        (o.is_running || !c->settings->run.start_over) && has_returned(dir)) {
        o.difference = after_return;
    }
    if (o.has_run && o.difference.likeness != RUNS_OTHER && has_lost_reader(c->settings, dir, record) &&
        !cairn_rundir_is_held(dir, true, NULL)) {
        o.difference = after_reader;
        o.has_journal = false;
    }
    /* Only a stopped run with saved work is worth a question. */
    if (o.difference.likeness == RUNS_DOUBTFUL &&
        (!o.has_work || c->settings->run.start_over || cairn_rundir_is_held(dir, true, NULL))) {
        o.difference.likeness = RUNS_OTHER;
    }
    /* A requeued job has nobody to ask, and computes the stage again as it would without Cairn. */
    const bool may_resume = o.has_work && o.difference.likeness <= RUNS_ALIKE && !c->settings->run.start_over;
    const bool is_unattended = cairn_scheduler_was_requeued() && !c->settings->run.force;

    if (may_resume && is_unattended && runs_find_overwritten(dir, record->run, o.overwritten)) {
        o.difference.likeness = RUNS_OTHER;
    }
    cairn_run_record_free(record);
    return o;
}

/* ---------------------------------------------------------------- the search */

static const char *name_beside(runs_choice *c, unsigned attempt, char dir[CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(dir, NULL, "%s-%04x%04x", c->usual,
                            (unsigned)runs_command_hash_arguments(&c->command) & HASH_MASK,
                            ((unsigned)runs_command_hash_rest(&c->command) + attempt) & HASH_MASK);
    return dir;
}

typedef struct search {
    occupant best;
    char rival[CAIRN_PATH_BYTES]; /* a DIR whose run matches just as well, or "" */
} search;

/* Lower is better. */
static unsigned distance_of(const occupant *o)
{
    return (4 * (unsigned)o->difference.likeness) + (o->is_finished ? 2 : 0) + (o->has_same_arguments ? 0 : 1);
}

/* Returns whether no other DIR can be better. */
static bool consider(runs_choice *c, search *s, const char *dir)
{
    const occupant o = examine(c, dir, false);

    if (!o.has_run || strcmp(dir, s->best.dir) == 0 || cairn_rundir_check_owner(dir, NULL) != CAIRN_OK) {
        return false;
    }
    if (!s->best.has_run || distance_of(&o) < distance_of(&s->best)) {
        *s = (search){.best = o};
    } else if (distance_of(&o) == distance_of(&s->best) && o.has_work) {
        (void)cairn_path_format(s->rival, NULL, "%s", dir);
    }
    return distance_of(&o) == 0;
}

/* Runs with other arguments are not opened, however many there are. */
static void find_closest(runs_choice *c, search *s)
{
    char prefix[CAIRN_PATH_BYTES];
    char likely[CAIRN_PATH_BYTES] = "";

    if (consider(c, s, c->usual)) {
        return;
    }
    (void)cairn_path_format(prefix, NULL, "%s-%04x", c->usual,
                            (unsigned)runs_command_hash_arguments(&c->command) & HASH_MASK);
    CAIRN_DIR_EACH(entry, ".") {
        if (!cairn_starts_with(entry.name, prefix) || strlen(entry.name) != strlen(prefix) + HASH_DIGITS) {
            continue;
        }
        if ((likely[0] == '\0' && consider(c, s, name_beside(c, 0, likely))) || consider(c, s, entry.name)) {
            return;
        }
    }
}

/* ---------------------------------------------------------------- taking a DIR */

static void unlock(runs_choice *c)
{
    cairn_lock_release(c->lock);
    c->lock = NULL;
}

static int refuse(const occupant *o)
{
    char command[CAIRN_SHELL_COMMAND_BYTES];

    cairn_notify(CAIRN_ERROR,
                 "the unfinished run in %s differs from this command in %s. For a new run, give another --dir; to "
                 "continue that one: %s",
                 o->dir, o->difference.text, cairn_shell_command(command, "resume", o->dir));
    return CAIRN_EXIT_USAGE;
}

static void warn_of_kept_variables(const runs_choice *c, const occupant *o)
{
    if (o->has_work && !o->is_running && o->difference.text[0] != '\0' && !c->settings->run.start_over) {
        cairn_notify(CAIRN_WARNING, "the run in %s continues, although it differs from this command in %s", o->dir,
                     o->difference.text);
    }
}

static bool goes_back(const cairn_run_options *options)
{
    return options->from != NULL && options->from[strspn(options->from, "0123456789")] == '\0';
}

/* Whether the options speak of the run in the usual DIR, if the command has none of its own. */
static bool means_usual(const run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;

    return options->from_finished || goes_back(options) || (options->start_over && !settings->is_in_front);
}

/* The supervisor knows a run by its arguments. It would roll back the files of the other command,
 * or take its end for that of this one. */
static void replace_run(runs_choice *c, const occupant *o)
{
    if (o->has_same_arguments && !goes_back(&c->settings->run)) {
        c->settings->run.start_over = true;
    }
}

static int try_dir(runs_choice *c, const char *dir)
{
    const bool is_usual = strcmp(dir, c->usual) == 0;

    (void)cairn_path_format(c->dir, NULL, "%s", dir);
    c->has_made_dir = access(dir, F_OK) != 0;
    /* The supervisor says what is wrong with a DIR that cannot be used. */
    if (cairn_rundir_check_owner(dir, NULL) != CAIRN_OK || cairn_rundir_check_unused(dir, NULL) != CAIRN_OK) {
        return is_usual ? RUN_CONTINUE : TRY_NEXT;
    }
    c->lock = runs_directory_reserve(dir, true);
    const occupant o = examine(c, dir, true);

    if (o.difference.likeness <= RUNS_ALIKE) {
        warn_of_kept_variables(c, &o);
        if ((o.is_running || o.has_work) && !c->settings->run.start_over) { /* a resume may take long to begin */
            unlock(c);
        }
        return RUN_CONTINUE;
    }
    if (o.difference.likeness == RUNS_DOUBTFUL) {
        return refuse(&o);
    }
    if (!o.is_running && !o.has_work && !(o.has_journal && c->settings->is_in_front)) {
        replace_run(c, &o);
        return RUN_CONTINUE;
    }
    if (!o.is_running && is_usual && means_usual(c->settings)) {
        return c->settings->run.start_over ? RUN_CONTINUE : refuse(&o);
    }
    if (!o.is_running) {
        runs_contest_files(dir);
    }
    unlock(c);
    return TRY_NEXT;
}

/* The user may have meant to resume that run, so --quiet does not hide this. */
static void name_stopped(runs_choice *c, const char *dir)
{
    const occupant o = examine(c, dir, true);

    if (!o.has_work || o.is_running || o.difference.likeness != RUNS_OTHER) {
        return;
    }
    runs_contest_files(dir);
    if (o.overwritten[0] != '\0') {
        cairn_notify(
            CAIRN_WARNING,
            "%s was overwritten while the run in %s was stopped; that run is kept, and this is a new one in %s",
            o.overwritten, dir, c->dir);
    } else {
        cairn_notify(CAIRN_NOTE, "the stopped run in %s differs in %s and is kept; this is a new run in %s", dir,
                     o.difference.text, c->dir);
    }
}

static int choose_default(runs_choice *c)
{
    const cairn_run_options *const options = &c->settings->run;
    char dir[CAIRN_PATH_BYTES];
    search s = {0};
    int status = TRY_NEXT;

    run_default_dir(c->usual, c->settings);
    if (run_choose_task_dir(c->usual, options->job) && !options->quiet) {
        cairn_notify(CAIRN_NOTE, "the default DIR is another run's, so this task of the array uses %s", c->usual);
    }
    find_closest(c, &s);
    if (s.best.difference.likeness == RUNS_ALIKE && s.rival[0] != '\0') {
        cairn_notify(CAIRN_ERROR, "this command may mean the run in %s or that in %s: name one with --dir", s.best.dir,
                     s.rival);
        return CAIRN_EXIT_USAGE;
    }
    if (s.best.has_run && s.best.difference.likeness != RUNS_OTHER) {
        status = try_dir(c, s.best.dir);
    }
    if (status == TRY_NEXT) {
        status = try_dir(c, c->usual);
    }
    for (unsigned attempt = 0; status == TRY_NEXT && attempt <= HASH_MASK; attempt++) {
        status = try_dir(c, name_beside(c, attempt, dir));
    }
    if (status == TRY_NEXT) {
        cairn_notify(CAIRN_ERROR, "all names beside %s are taken: give a --dir", c->usual);
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    if (status == RUN_CONTINUE && s.best.has_run && strcmp(s.best.dir, c->dir) != 0) {
        name_stopped(c, s.best.dir);
    }
    return status;
}

/* Without a snapshot, `cairn resume` starts the program anew, and DIR has no values for its variables. */
static int check_resume(const runs_choice *c)
{
    cairn_run_record *record = NULL;
    runs_difference difference = {0};

    if (cairn_run_record_read(c->dir, &record, NULL) == CAIRN_OK && !record->finished && !has_work(c->dir, record)) {
        difference = runs_command_compare_variables(&c->command, c->dir, record);
    }
    cairn_run_record_free(record);
    if (difference.likeness <= RUNS_ALIKE) {
        return RUN_CONTINUE;
    }
    cairn_notify(CAIRN_ERROR,
                 "the run in %s has no snapshot, and a new start from here would differ in %s. Repeat its command "
                 "line, or add --force",
                 c->dir, difference.text);
    return CAIRN_EXIT_USAGE;
}

/* The supervisor compares the arguments and the input. Batch scripts and servers rely on
 * `cairn run --dir` to resume in any environment, so a changed value only gets a warning there. */
static int check_given(runs_choice *c)
{
    const cairn_run_options *const options = &c->settings->run;
    const bool is_in_front = c->settings->is_in_front;
    cairn_run_record *record = NULL;
    occupant o = {.has_same_arguments = true};

    if (options->is_resume && is_in_front && !options->start_over && !options->force) {
        return check_resume(c);
    }
    if (options->is_resume || options->start_over || options->force ||
        (!is_in_front && (options->obey_stop || cairn_identity_means_to_resume(options))) ||
        cairn_rundir_check_owner(c->dir, NULL) != CAIRN_OK ||
        cairn_run_record_read(c->dir, &record, NULL) != CAIRN_OK) {
        return RUN_CONTINUE;
    }
    memcpy(o.dir, c->dir, sizeof o.dir);
    if (!record->finished && record->transparent > 0 &&
        runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME) {
        o.difference = has_returned(c->dir) && !cairn_rundir_is_held(c->dir, true, NULL)
                           ? after_return
                           : runs_command_compare_variables(&c->command, c->dir, record);
        if (has_lost_reader(c->settings, c->dir, record)) {
            o.difference = after_reader;
        }
        o.has_work = o.difference.likeness != RUNS_SAME && has_work(c->dir, record);
    }
    cairn_run_record_free(record);
    if (!is_in_front) {
        if (o.difference.has_other_value) {
            warn_of_kept_variables(c, &o);
        }
        return RUN_CONTINUE;
    }
    if (o.difference.likeness <= RUNS_ALIKE) {
        warn_of_kept_variables(c, &o);
        return RUN_CONTINUE;
    }
    if (o.has_work || cairn_rundir_is_held(c->dir, true, NULL)) {
        return refuse(&o);
    }
    replace_run(c, &o);
    return RUN_CONTINUE;
}

/* Whether the run in DIR would continue in a `place` other than this working directory. */
static bool works_elsewhere(const char *dir, char place[CAIRN_PATH_BYTES])
{
    char real[CAIRN_PATH_BYTES];
    char beside[CAIRN_PATH_BYTES];
    cairn_workdir last = {0};
    const bool is_known = realpath(dir, real) != NULL && cairn_workdir_read(dir, &last, NULL) == CAIRN_OK;

    if (is_known) {
        (void)cairn_move_follow(&last, real, place, beside);
    }
    cairn_workdir_free(&last);
    return is_known && !cairn_is_same_directory(place, ".");
}

/* A workflow tool retries a task in a new directory, and looks for the results there. As with
 * variables, `cairn run --dir` only warns. The supervisor judges an old directory that is gone. */
static int check_workdir(const runs_choice *c)
{
    const cairn_run_options *const options = &c->settings->run;
    char place[CAIRN_PATH_BYTES];
    char command[CAIRN_SHELL_COMMAND_BYTES];
    cairn_run_record *record = NULL;

    if (options->is_resume || options->start_over || cairn_rundir_check_owner(c->dir, NULL) != CAIRN_OK ||
        !works_elsewhere(c->dir, place) || cairn_run_record_read(c->dir, &record, NULL) != CAIRN_OK) {
        return RUN_CONTINUE;
    }
    const bool is_repeated =
        !record->finished && runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME;
    const bool continues = record->transparent > 0 && has_work(c->dir, record);
    const bool rolls_back = has_journal(c->dir, record);

    cairn_run_record_free(record);
    if (!is_repeated || !(continues || rolls_back)) {
        return RUN_CONTINUE;
    }
    if (continues && c->settings->is_in_front && !options->force && access(place, F_OK) == 0) {
        cairn_notify(CAIRN_ERROR,
                     "the unfinished run in %s has its files in %s, and not in this working directory. To begin here, "
                     "add --start-over or give another --dir; to continue there: %s",
                     c->dir, place, cairn_shell_command(command, "resume", c->dir));
        return CAIRN_EXIT_USAGE;
    }
    cairn_notify(CAIRN_WARNING, "the run in %s has its files in %s, and not in this working directory; it %s there",
                 c->dir, place, continues ? "continues" : "rolls them back");
    return RUN_CONTINUE;
}

/* ---------------------------------------------------------------- during and after the run */

static bool is_stopped_beside(const runs_choice *c, const char *dir)
{
    const size_t length = strlen(c->usual);
    cairn_run_record *record = NULL;

    if (!cairn_starts_with(dir, c->usual) || strcmp(dir, c->dir) == 0 ||
        (dir[length] != '\0' && (dir[length] != '-' || strlen(dir + length + 1) != HASH_DIGITS + HASH_DIGITS))) {
        return false;
    }
    const bool is_stopped = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && has_work(dir, record) &&
                            !cairn_rundir_is_held(dir, true, NULL);

    cairn_run_record_free(record);
    return is_stopped;
}

/* A mistyped line must not destroy the files of the run that it was meant to resume. */
static cairn_status protect_stopped_runs(const runs_choice *c, cairn_error *error)
{
    CAIRN_DIR_EACH(entry, ".") {
        if (is_stopped_beside(c, entry.name) && runs_protect_files(c->dir, c->run, entry.name, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

/* A run that resumes keeps the variables with which it began. */
static cairn_status publish_run(runs_choice *c, const char *run, bool resumes, cairn_error *error)
{
    const bool is_default = c->usual[0] != '\0';
    cairn_status status = CAIRN_OK;

    if (strcmp(c->run, run) == 0) {
        return CAIRN_OK;
    }
    memcpy(c->run, run, sizeof c->run);
    if (!resumes && (is_default || c->settings->transparent || c->settings->script)) {
        status = runs_variables_write(c->dir, run, &c->command.variables, error);
    }
    unlock(c);
    runs_directory_publish(c->dir);
    if (is_default) {
        runs_directory_warn_if_temporary(c->dir);
    }
    return status;
}

/* A launcher's run calls this twice, and clears its notes of files in between. */
static cairn_status on_launch(void *context, const char *run, bool resumes, cairn_error *error)
{
    runs_choice *const c = context;
    const cairn_status status = publish_run(c, run, resumes, error);

    if (status != CAIRN_OK || !(c->settings->transparent || c->settings->script)) {
        return status;
    }
    if (c->may_overwrite) {
        return runs_protect_files(c->dir, run, NULL, error);
    }
    return c->usual[0] != '\0' && !resumes ? protect_stopped_runs(c, error) : CAIRN_OK;
}

int runs_choice_begin(runs_choice *choice, run_settings *settings)
{
    cairn_run_options *const options = &settings->run;
    const bool has_ranks = settings->is_in_front && cairn_strings_find(&settings->given, "processes") != NULL &&
                           !run_is_launcher(options->job);

    *choice = (runs_choice){.settings = settings,
                            .may_overwrite = options->force || options->start_over || cairn_scheduler_was_requeued(),
                            .command = {.job = options->job,
                                        .ranks = has_ranks ? options->ranks : 0,
                                        .takes_any_input = options->other_input || options->force,
                                        .variables = runs_variables_describe()}};
    if (choice->command.variables.list.has_failed) {
        cairn_notify(CAIRN_ERROR, "no memory for the environment");
        return CAIRN_EXIT_FAILURE;
    }
    options->on_launch = on_launch;
    options->launch_context = choice;
    if (options->dir != NULL) {
        (void)cairn_path_format(choice->dir, NULL, "%s", options->dir);
        const int verdict = check_workdir(choice);

        return verdict == RUN_CONTINUE ? check_given(choice) : verdict;
    }
    const int status = choose_default(choice);

    options->dir = choice->dir;
    return status;
}

static bool is_beside_usual(const runs_choice *c)
{
    return c->usual[0] != '\0' && strcmp(c->dir, c->usual) != 0;
}

/* Otherwise a sweep would leave a DIR for each case. After a rollback, messages may have named files
 * in DIR, and some options ask for files there. */
static bool is_spent(const runs_choice *c, int exit_status)
{
    const cairn_run_options *const options = &c->settings->run;

    return exit_status == CAIRN_EXIT_OK && c->settings->is_in_front && is_beside_usual(c) && !wants_finished(options) &&
           options->spares == NO_SPARES && !cairn_rundir_has(c->dir, RUNDIR_TRACE) && !cairn_config_is_set(CONFIG_LOG);
}

void runs_choice_end(runs_choice *choice, int exit_status)
{
    unlock(choice);
    if (choice->run[0] == '\0' ? choice->has_made_dir : is_spent(choice, exit_status)) {
        runs_directory_remove_unneeded(choice->dir, choice->run);
    } else if (choice->run[0] != '\0' && is_beside_usual(choice)) { /* later commands may not look at this DIR */
        runs_contest_files(choice->dir);
    }
    cairn_strings_free(&choice->command.variables.list);
}
