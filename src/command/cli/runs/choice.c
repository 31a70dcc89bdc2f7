/* A DIR beside the usual one is called USUAL-AAAARRRR, by hashes of the arguments and of the rest of
 * the command. The name only speeds up the search: what a DIR holds decides whose it is. */
#include "command/cli/runs/choice.h"

#include "command/cli/run/default_dir.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/task.h"
#include "command/cli/runs/contested.h"
#include "command/cli/runs/directory.h"
#include "command/cli/sbatch/submission.h"
#include "command/start/facts.h"
#include "command/start/question.h"
#include "command/supervisor/identity.h"
#include "command/supervisor/lock.h"
#include "command/supervisor/output/emptied.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/restart/move.h"
#include "command/supervisor/restart/origin.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/state.h"

#include <unistd.h>

#define HASH_DIGITS 4
#define HASH_MASK   0xffffU
#define TRY_NEXT    (-2) /* these two stand instead of an exit status */
#define TRY_AGAIN   (-3)

/* What a DIR holds. All zeros: nothing that a command must respect. */
typedef struct occupant {
    char dir[CAIRN_PATH_BYTES];
    cairn_run_facts run;
    bool has_run, has_same_arguments;
    runs_difference difference;
    char overwritten[CAIRN_PATH_BYTES]; /* a file that keeps the command's own run from resuming, or "" */
} occupant;

/* These options are about a run that may have finished. */
static bool wants_finished(const cairn_run_options *options)
{
    return options->unless_done >= 0 || options->from_finished || options->from != NULL;
}

static bool goes_back(const cairn_run_options *options)
{
    return options->from != NULL && options->from[strspn(options->from, "0123456789")] == '\0';
}

static bool is_typed_in_front(const runs_choice *c)
{
    return c->settings->is_in_front || c->settings->is_named_in_front;
}

static cairn_dir_wish wish_for(const runs_choice *c, const char *dir)
{
    const cairn_run_options *const options = &c->settings->run;
    const bool means_usual =
        options->from_finished || goes_back(options) || (options->start_over && !is_typed_in_front(c));

    return (cairn_dir_wish){.is_given = c->usual[0] == '\0',
                            .is_in_front = c->settings->is_in_front,
                            .start_over = options->start_over,
                            .means_to_resume = cairn_identity_means_to_resume(options),
                            .wants_finished = wants_finished(options),
                            .means_this = means_usual && strcmp(dir, c->usual) == 0};
}

static bool has_lost_reader(const char *dir, const cairn_run_record *record)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record output;

    (void)cairn_rundir_of_run(directory, dir, record->run, RUNDIR_OUTPUT, NULL);
    (void)cairn_rundir_child(path, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &output);
    return output.has_lost_reader;
}

/* Returns the record of the run in DIR, or NULL. */
static cairn_run_record *gather(occupant *o, const char *dir)
{
    cairn_rundir_holder holder;
    const bool is_held = cairn_rundir_is_held(dir, true, &holder);
    cairn_run_record *record = NULL;

    (void)cairn_path_format(o->dir, NULL, "%s", dir);
    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        o->run = cairn_run_facts_of(dir, record);
        o->run.has_lost_reader = has_lost_reader(dir, record);
    }
    /* The files of a run that has just been killed need the same care as a moment later. */
    const bool was_killed = o->run.has_journal && !o->run.is_finished && cairn_dir_lock_is_orphaned(&holder);

    o->run.is_running = is_held && !was_killed;
    return record;
}

/* Corrects the difference of the commands by the state of the run, and by the user's answer. */
static void weigh(const runs_choice *c, occupant *o)
{
    runs_difference *const difference = &o->difference;
    const cairn_likeness likeness = cairn_start_likeness(o->run, wish_for(c, o->dir), difference->likeness);
    const bool has_ended = o->run.has_returned || o->run.has_lost_reader;

    if (likeness == RUNS_OTHER && difference->likeness != RUNS_OTHER && has_ended) {
        (void)snprintf(difference->text, sizeof difference->text, "that %s",
                       o->run.has_lost_reader ? "the reader of its output has left" : "its script has ended");
    }
    difference->likeness = likeness == RUNS_DOUBTFUL ? c->answer : likeness;
}

static occupant examine(runs_choice *c, const char *dir)
{
    const cairn_run_options *const options = &c->settings->run;
    occupant o = {0};
    cairn_run_record *const record = gather(&o, dir);

    o.has_run = cairn_start_respects(o.run, wish_for(c, dir));
    if (o.has_run) {
        o.has_same_arguments = runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME;
        o.difference = runs_command_compare(&c->command, dir, record);
        weigh(c, &o);
    }
    /* A requeued job has nobody to ask, and computes the stage again as it would without Cairn. */
    const bool may_resume = cairn_run_has_work(o.run) && o.difference.likeness <= RUNS_ALIKE && !options->start_over;
    const bool is_unattended = cairn_scheduler_was_requeued() && !options->force;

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
    return (4 * (unsigned)o->difference.likeness) + (o->run.is_finished ? 2 : 0) + (o->has_same_arguments ? 0 : 1);
}

/* Returns whether no other DIR can be better. */
static bool consider(runs_choice *c, search *s, const char *dir)
{
    const occupant o = examine(c, dir);

    if (!o.has_run || strcmp(dir, s->best.dir) == 0 || cairn_rundir_check_owner(dir, NULL) != CAIRN_OK) {
        return false;
    }
    if (!s->best.has_run || distance_of(&o) < distance_of(&s->best)) {
        *s = (search){.best = o};
    } else if (distance_of(&o) == distance_of(&s->best) && cairn_run_has_work(o.run)) {
        (void)cairn_path_format(s->rival, NULL, "%s", dir);
    }
    return distance_of(&o) == 0;
}

static bool is_named_beside(const char *usual, const char *dir)
{
    const size_t length = strlen(usual);

    return cairn_starts_with(dir, usual) && dir[length] == '-' && strlen(dir + length + 1) == HASH_DIGITS + HASH_DIGITS;
}

static bool has_same_arguments(const runs_choice *c, const char *dir)
{
    cairn_run_record *record = NULL;
    const bool has = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
                     runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME;

    cairn_run_record_free(record);
    return has;
}

/* Another spelling of the arguments has another hash, so the likely name is only tried first. */
static void find_closest(runs_choice *c, search *s)
{
    char likely[CAIRN_PATH_BYTES] = "";

    if (consider(c, s, c->usual)) {
        return;
    }
    CAIRN_DIR_EACH(entry, ".") {
        if (!is_named_beside(c->usual, entry.name) || !has_same_arguments(c, entry.name)) {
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

    if (o->run.is_running) {
        cairn_emptied_mark(o->dir, true);
    }
    cairn_notify(CAIRN_ERROR,
                 "the unfinished run in %s differs from this command in %s. For a new run, give another --dir; to "
                 "continue that one: %s",
                 o->dir, o->difference.text, cairn_shell_command(command, "resume", o->dir));
    return CAIRN_EXIT_USAGE;
}

static void warn_of_kept_variables(const runs_choice *c, const occupant *o)
{
    const bool resumes = cairn_run_has_work(o->run) && !o->run.is_running && !c->settings->run.start_over;

    if (resumes && o->difference.text[0] != '\0' && c->answer == RUNS_DOUBTFUL) {
        cairn_notify(CAIRN_WARNING, "the run in %s continues, although it differs from this command in %s", o->dir,
                     o->difference.text);
    }
}

/* The supervisor knows a run by its arguments. It would roll back the files of the other command,
 * or take its end for that of this one. */
static void replace_run(runs_choice *c, const occupant *o)
{
    if (o->has_same_arguments && !goes_back(&c->settings->run)) {
        c->settings->run.start_over = true;
    }
}

/* RUNS_ALIKE: the user resumes the run. RUNS_OTHER: a new one begins, which needs `offers_new`. */
static cairn_likeness ask(const occupant *o, bool offers_new)
{
    const int answer = cairn_start_ask(
        "cairn: the stopped run in %s differs from this command in %s.\ncairn: %s ", o->dir, o->difference.text,
        offers_new ? "Resume it, start a new run beside it, or quit? [r/n/Q]" : "Resume it, or quit? [r/Q]");

    if (answer == 'r') {
        return RUNS_ALIKE;
    }
    return answer == 'n' && offers_new ? RUNS_OTHER : RUNS_DOUBTFUL;
}

/* Carries out the choice for the DIR of `o`. */
static int follow(runs_choice *c, const occupant *o)
{
    const cairn_dir_wish wish = wish_for(c, o->dir);

    switch (cairn_start_choose(o->run, wish, o->difference.likeness)) {
    case CAIRN_DIR_TAKE:
        warn_of_kept_variables(c, o);
        /* A resume may take long to begin. */
        if ((o->run.is_running || cairn_run_has_work(o->run)) && !wish.start_over) {
            unlock(c);
        }
        return RUN_CONTINUE;
    case CAIRN_DIR_REPLACE:
        replace_run(c, o);
        return RUN_CONTINUE;
    case CAIRN_DIR_ASK:
        unlock(c);
        c->answer = ask(o, !wish.is_given);
        return c->answer == RUNS_DOUBTFUL ? refuse(o) : TRY_AGAIN;
    case CAIRN_DIR_LEAVE:
        if (!o->run.is_running) {
            runs_contest_files(o->dir);
        }
        unlock(c);
        return TRY_NEXT;
    case CAIRN_DIR_REFUSE:
        break;
    }
    return refuse(o);
}

static int try_dir(runs_choice *c, const char *dir)
{
    int status = TRY_AGAIN;

    (void)cairn_path_format(c->dir, NULL, "%s", dir);
    c->has_made_dir = access(dir, F_OK) != 0;
    /* The supervisor says what is wrong with a DIR that cannot be used. */
    if (cairn_rundir_check_owner(dir, NULL) != CAIRN_OK || cairn_rundir_check_unused(dir, NULL) != CAIRN_OK) {
        return strcmp(dir, c->usual) == 0 ? RUN_CONTINUE : TRY_NEXT;
    }
    while (status == TRY_AGAIN) {
        c->lock = runs_directory_reserve(dir, true);
        const occupant o = examine(c, dir);

        status = follow(c, &o);
    }
    return status;
}

/* The user may have meant to resume that run, so --quiet does not hide this. */
static void name_other(runs_choice *c, const char *dir)
{
    const occupant o = examine(c, dir);

    if (o.run.is_running || o.difference.likeness != RUNS_OTHER) {
        return;
    }
    if (!cairn_run_has_work(o.run)) {
        if (o.run.has_kept) {
            cairn_notify(CAIRN_NOTE, "the run in %s has a kept snapshot; this is a new run in %s", dir, c->dir);
        }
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
    if (run_choose_task_dir(c->usual) && !options->quiet) {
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
        name_other(c, s.best.dir);
    }
    return status;
}

/* Without a snapshot, `cairn resume` starts the program anew, and DIR has no values for its variables. */
static int check_resume(const runs_choice *c)
{
    cairn_run_record *record = NULL;
    runs_difference difference = {0};

    if (cairn_run_record_read(c->dir, &record, NULL) == CAIRN_OK && !record->finished &&
        !cairn_run_has_work(cairn_run_facts_of(c->dir, record))) {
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

/* A program with named state starts anew at each resume, and reads its variables again. */
static int check_named_resume(const runs_choice *c)
{
    cairn_run_record *record = NULL;
    runs_variables stored = {0};
    runs_difference difference = {0};

    if (c->settings->run.take_over <= 0 && cairn_rundir_is_held(c->dir, true, NULL)) {
        return RUN_CONTINUE; /* the supervisor refuses that */
    }
    if (cairn_run_record_read(c->dir, &record, NULL) == CAIRN_OK && !record->finished && record->transparent == 0 &&
        runs_variables_read(c->dir, record->run, &stored, NULL) == CAIRN_OK) {
        difference = runs_variables_find_lost(&stored, &c->command.variables);
    }
    cairn_strings_free(&stored.list);
    cairn_run_record_free(record);
    if (difference.likeness <= RUNS_ALIKE) {
        return RUN_CONTINUE;
    }
    cairn_notify(CAIRN_ERROR,
                 "the program of the run in %s would start again without the value that you gave it in %s. Set that "
                 "as before, or add --force",
                 c->dir, difference.text);
    return CAIRN_EXIT_USAGE;
}

/* The supervisor compares the arguments and the input. Batch scripts and servers rely on `cairn run --dir`
 * to resume in another session, whatever that brings along, so only the user's own changes count there. */
static int check_given(runs_choice *c)
{
    const cairn_run_options *const options = &c->settings->run;
    const bool is_in_front = is_typed_in_front(c);
    occupant o = {.has_same_arguments = true};

    if (options->is_resume && !options->start_over && !options->force) {
        return is_in_front ? check_resume(c) : check_named_resume(c);
    }
    if (options->is_resume || options->start_over || options->force ||
        (!is_in_front && (options->obey_stop || cairn_identity_means_to_resume(options))) ||
        cairn_rundir_check_owner(c->dir, NULL) != CAIRN_OK) {
        return RUN_CONTINUE;
    }
    cairn_run_record *const record = gather(&o, c->dir);

    if (record != NULL && !record->finished &&
        runs_command_compare_arguments(&c->command, record).likeness == RUNS_SAME) {
        o.difference = runs_command_compare_variables(&c->command, c->dir, record);
        weigh(c, &o);
    }
    cairn_run_record_free(record);
    if (!is_in_front && o.difference.likeness != RUNS_OTHER && !o.difference.is_by_user) {
        return RUN_CONTINUE;
    }
    const int status = follow(c, &o);

    return status == TRY_AGAIN ? RUN_CONTINUE : status; /* the only answer is to resume */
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

/* A workflow tool retries a task in a new directory, and looks for the results there. With
 * the word `run`, Cairn only warns. The supervisor judges an old directory that is gone. */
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
    const cairn_run_facts run = cairn_run_facts_of(c->dir, record);
    const bool continues = record->transparent > 0 && cairn_run_has_work(run);
    const bool rolls_back = run.has_journal && !run.is_over;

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

static bool is_stopped(const char *dir)
{
    occupant o = {0};

    cairn_run_record_free(gather(&o, dir));
    return cairn_run_has_work(o.run) && !o.run.is_running;
}

/* A mistyped line must not destroy the files of the run that it was meant to resume. With --dir the
 * user has said that this is another run, which then only names the files that it appends to. */
static cairn_status protect_stopped_runs(const runs_choice *c, cairn_error *error)
{
    const bool is_given = c->usual[0] == '\0';
    char usual[CAIRN_PATH_BYTES];

    memcpy(usual, c->usual, sizeof usual);
    if (is_given) {
        run_default_dir(usual, c->settings);
    }
    CAIRN_DIR_EACH(entry, ".") {
        const bool is_of_program = strcmp(entry.name, usual) == 0 || is_named_beside(usual, entry.name);

        if (is_of_program && !cairn_is_same_directory(entry.name, c->dir) && is_stopped(entry.name) &&
            runs_protect_files(c->dir, c->run, entry.name, is_given, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

/* The same for a job of `cairn sbatch`, whose submission has found such runs. */
static cairn_status protect_stopped_jobs(const runs_choice *c, cairn_error *error)
{
    batch_submission submission = {0};
    cairn_status status = CAIRN_OK;

    (void)FIELDS_READ(c->dir, &submission, NULL);
    FIELDS_EACH(other, submission.stopped) {
        if (status == CAIRN_OK && is_stopped(other)) {
            status = runs_protect_files(c->dir, c->run, other, false, error);
        }
    }
    FIELDS_FREE(&submission);
    return status;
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
    if (!resumes) {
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

    if (status != CAIRN_OK || !(c->usual[0] != '\0' || c->settings->transparent || c->settings->script)) {
        return status;
    }
    if (c->may_overwrite) {
        return runs_protect_files(c->dir, run, NULL, true, error);
    }
    if (resumes || cairn_is_rehearsed(c->dir)) { /* a rehearsal puts all files back */
        return CAIRN_OK;
    }
    if (c->usual[0] != '\0' || c->settings->is_in_front) {
        return protect_stopped_runs(c, error);
    }
    return protect_stopped_jobs(c, error);
}

/* All other code knows a run by the very words of its record. */
static int take_spelling(runs_choice *c)
{
    cairn_run_options *const options = &c->settings->run;
    cairn_run_record *record = NULL;

    if (options->is_resume || options->start_over || cairn_run_record_read(c->dir, &record, NULL) != CAIRN_OK) {
        return RUN_CONTINUE;
    }
    const cairn_likeness likeness = runs_command_compare_arguments(&c->command, record).likeness;
    const bool is_own = (likeness == RUNS_DOUBTFUL ? c->answer : likeness) <= RUNS_ALIKE;

    if (!record->finished && is_own && runs_command_spell_as(&c->command, record, &c->job)) {
        const cairn_run_facts run = cairn_run_facts_of(c->dir, record);

        if (cairn_run_has_work(run) || run.has_journal) {
            options->job = (const char *const *)c->job.items;
        }
    }
    cairn_run_record_free(record);
    if (c->job.has_failed) {
        cairn_notify(CAIRN_ERROR, "no memory for the command");
        return CAIRN_EXIT_FAILURE;
    }
    return RUN_CONTINUE;
}

static int choose_given(runs_choice *c)
{
    (void)cairn_path_format(c->dir, NULL, "%s", c->settings->run.dir);
    c->has_made_dir = access(c->dir, F_OK) != 0;
    const int status = check_workdir(c);

    return status == RUN_CONTINUE ? check_given(c) : status;
}

int runs_choice_begin(runs_choice *choice, run_settings *settings)
{
    cairn_run_options *const options = &settings->run;
    const bool has_ranks = settings->is_in_front && cairn_strings_find(&settings->given, "processes") != NULL &&
                           !run_is_launcher(options->job);

    *choice = (runs_choice){.settings = settings,
                            .answer = RUNS_DOUBTFUL,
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
    const bool is_given = options->dir != NULL;
    const int status = is_given ? choose_given(choice) : choose_default(choice);

    options->dir = is_given ? options->dir : choice->dir;
    return status == RUN_CONTINUE ? take_spelling(choice) : status;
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
           options->spares == 0 && !cairn_rundir_has(c->dir, RUNDIR_TRACE) && !cairn_config_is_set(CONFIG_LOG);
}

/* Whether the launcher has ended by itself without a rank, as it does after a mistyped option. */
static bool has_started_nothing(const runs_choice *c, int exit_status)
{
    cairn_run_record *record = NULL;

    if (c->run[0] == '\0' || exit_status == CAIRN_EXIT_STOPPED || cairn_config_is_set(CONFIG_LOG) ||
        (c->usual[0] == '\0' && !c->has_made_dir)) {
        return false;
    }
    const bool has = cairn_run_record_read(c->dir, &record, NULL) == CAIRN_OK && record->launches == 0;

    cairn_run_record_free(record);
    return has;
}

void runs_choice_end(runs_choice *choice, int exit_status)
{
    const bool is_unused = choice->run[0] == '\0' && choice->usual[0] != '\0' && choice->has_made_dir;

    unlock(choice);
    if (is_unused || has_started_nothing(choice, exit_status) ||
        (choice->run[0] != '\0' && is_spent(choice, exit_status))) {
        runs_directory_remove_unneeded(choice->dir, choice->run);
    } else if (choice->run[0] != '\0' && is_beside_usual(choice)) { /* later commands may not look at this DIR */
        runs_contest_files(choice->dir);
    }
    cairn_strings_free(&choice->command.variables.list);
    cairn_strings_free(&choice->job);
}
