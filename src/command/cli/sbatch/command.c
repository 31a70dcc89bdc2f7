/* `cairn sbatch` and `cairn qsub` make a submission (submission.h) of the user's script and
 * options, and call the batch system's command. run_steps, near the end, lists the steps. Each
 * returns CONTINUE or the command's exit status.
 *
 * Options come from the script's directives, the environment and the command line, and are merged
 * in that order. Those that every job of the run needs go into the submission. Those for the first
 * job only, such as --dependency, go into `words`. With --resume, the submission that DIR has
 * stored takes the place of the script. A repeated line resumes its run too (repeat.h). */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/limits.h"
#include "command/cli/run/remember.h"
#include "command/cli/run/time_limit.h"
#include "command/cli/runs/directory.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/job/guard.h"
#include "command/cli/sbatch/repeat.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "command/cli/sbatch/stand_in.h"
#include "command/cli/sbatch/warnings.h"
#include "command/supervisor/restart/move.h"
#include "foundation/base/array.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define CONTINUE         RUN_CONTINUE
#define SCRIPT_BYTES_MAX ((size_t)16 << 20)
#define ID_PATH_BYTES    32 /* for "/.cairn/ID/TASK" */
#define GRACE_DEFAULT    "90"
#define REFUSE(...)      cairn_cli_usage_error(submitter()->command, __VA_ARGS__)

typedef struct call {
    const cairn_usage *usage;
    const qsub_syntax *syntax;   /* NULL for sbatch */
    const char *const *operands; /* the script and its arguments */
    batch_request line, variables, directives;
    cairn_strings seen; /* of all three, by sbatch's precedence */
    batch_submission submission;
    batch_state state;   /* of the run that is resumed */
    batch_queued queued; /* what DIR is told of this command */
    cairn_strings words; /* for the command, in this job only */
    bool resumes;
    bool stands_in; /* for sbatch itself (stand_in.h) */
} call;

static int fail(const char *subject, const char *why)
{
    fprintf(stderr, "cairn: %s: %s%s%s\n", submitter()->command, subject, subject[0] != '\0' ? ": " : "", why);
    return CAIRN_EXIT_FAILURE;
}

static const char *variable(cairn_config name)
{
    const char *const value = cairn_config_text(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* ---------------------------------------------------------------- the script */

static int take_script(call *c, const char *name, const char *text, size_t bytes)
{
    const char *const fault = c->syntax != NULL ? request_check_text(text, bytes) : request_check_script(text, bytes);
    char cwd[CAIRN_PATH_BYTES];

    if (c->stands_in && bytes == 0) { /* by these words of sbatch, a step learns that it needs input */
        fprintf(stderr, "sbatch: error: Batch script is empty!\n");
        return CAIRN_EXIT_FAILURE;
    }
    if (submission_is_wrapper(text)) {
        return fail("", "Cairn has written this script itself. If a wrapper in PATH has passed it back to Cairn, "
                        "let that wrapper first remove its own directory from PATH");
    }
    if (fault != NULL || getcwd(cwd, sizeof cwd) == NULL) {
        return fault != NULL ? fail(name, fault) : fail("the working directory", strerror(errno));
    }
    if (c->syntax != NULL) {
        qsub_read_script(&c->directives, c->syntax, request_value(&c->line.seen, "prefix"), text);
    } else {
        request_read_script(&c->directives, text);
    }
    FIELDS_SET(&c->submission, name, "%s", cairn_path_base(name));
    FIELDS_SET(&c->submission, cwd, "%s", cwd);
    fields_add_all(&c->submission.header, &c->directives.passed);
    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        cairn_strings_add(&c->submission.script, "%.*s", (int)strcspn(text, "\n"), text);
    }
    for (size_t i = 1; c->operands[0] != NULL && c->operands[i] != NULL; i++) {
        cairn_strings_add(&c->submission.arguments, "%s", c->operands[i]);
    }
    return CONTINUE;
}

/* sbatch looks in PATH too. */
static const char *find_script(const char *name, char found[CAIRN_PATH_BYTES])
{
    const char *list = name != NULL && strchr(name, '/') == NULL && access(name, F_OK) != 0 ? getenv("PATH") : NULL;

    for (; list != NULL && *list != '\0'; list += strcspn(list, ":"), list += *list == ':') {
        (void)cairn_path_format(found, NULL, "%.*s/%s", (int)strcspn(list, ":"), list, name);
        if (access(found, R_OK) == 0) {
            return found;
        }
    }
    return name;
}

/* `qsub -b y COMMAND` gives the words to a shell as they are, and `qsub -- COMMAND` to none. */
static int wrap_operands(call *c)
{
    const bool is_quoted = c->syntax->is_posix || fields_equal(request_value(&c->line.seen, "uses-shell"), "no");
    const char *const *const words = c->operands;
    static const char *const none[] = {NULL};
    cairn_pack text = {0};

    if (words[0] == NULL) {
        return REFUSE("the command is missing");
    }
    for (const char *const *word = words; !is_quoted && *word != NULL; word++) {
        cairn_pack_printf(&text, "%s%s", word == words ? "" : " ", *word);
    }
    if (is_quoted) {
        cairn_pack_printf(&text, "#!/bin/sh\n");
        cairn_shell_join(&text, words);
    }
    c->operands = none;
    const int status = cairn_pack_string(&text) != NULL
                           ? take_script(c, c->syntax->is_posix ? "STDIN" : words[0], (char *)text.data, text.bytes)
                           : fail("", "no memory for the script");
    free(text.data);
    return status;
}

/* Returns NULL if the script comes from standard input. */
static const char *path_of_script(const call *c, char found[CAIRN_PATH_BYTES])
{
    if (c->syntax == NULL) {
        return find_script(c->operands[0], found);
    }
    return fields_equal(c->operands[0], "-") ? NULL : c->operands[0];
}

/* The names of a wrapped command and of standard input are those that sbatch gives their jobs. */
static int read_script(call *c)
{
    const char *const command = request_value(&c->line.seen, "wrap");
    char found[CAIRN_PATH_BYTES];
    const char *const path = path_of_script(c, found);
    const char *const unnamed = c->syntax != NULL ? "STDIN" : "sbatch";
    cairn_pack wrapped = {0};
    cairn_error error;
    char *text = NULL;
    size_t bytes = 0;
    int status;

    if (command != NULL) {
        cairn_pack_printf(&wrapped, "#!/bin/sh\n# This script was created by sbatch --wrap.\n\n%s\n", command);
        text = cairn_pack_string(&wrapped);
        status = path != NULL || text == NULL ? fail("--wrap", "it takes no script and no arguments")
                                              : take_script(c, "wrap", text, wrapped.bytes);
    } else if ((path != NULL ? cairn_file_read(path, SCRIPT_BYTES_MAX, &text, &bytes, &error)
                             : cairn_file_read_fd(STDIN_FILENO, "standard input", SCRIPT_BYTES_MAX, &text, &bytes,
                                                  &error)) != CAIRN_OK) {
        status = fail("", error.text);
    } else {
        status = take_script(c, path != NULL ? path : unnamed, text, bytes);
        script_path_note(&c->submission, path);
    }
    free(text);
    return status;
}

static int check_resumable(const char *dir)
{
    char id[CAIRN_JOB_ID_BYTES];
    cairn_scheduler_job job;

    if (contents_is_finished(dir)) {
        return fail(dir, "the run is finished");
    }
    if (chain_current_job(dir, id) && cairn_scheduler_read_job(id, &job) && job.is_active) {
        fprintf(stderr, "cairn: %s: %s: job %s of this run is still %s%s\n", submitter()->command, dir, id,
                submitter()->syntax != NULL ? "in the state " : "", job.state);
        return CAIRN_EXIT_FAILURE;
    }
    return cairn_rundir_is_held(dir, true, NULL) ? fail(dir, "the run is still running") : CONTINUE;
}

/* The job of a run that was moved starts in the new place, and has its log there. */
static cairn_status follow_move(call *c, const char *dir, cairn_error *error)
{
    cairn_workdir workdir;
    const cairn_status status = cairn_move_foresee(dir, &workdir, error);

    if (status == CAIRN_OK) {
        fields_follow_move(FIELDS_OF(&c->submission), &workdir);
        fields_follow_move(FIELDS_OF(&c->state), &workdir);
        c->submission.common.texts.has_failed |= c->state.common.texts.has_failed;
    }
    cairn_workdir_free(&workdir);
    return status;
}

/* For --resume: takes the submission from DIR, without what was meant only for its first job. */
static int recall_script(call *c)
{
    char only[CAIRN_PATH_BYTES];
    char given[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    cairn_strings options = {0};
    cairn_error error;

    if (c->operands[0] != NULL || request_has(&c->line.seen, "wrap") || request_has(&c->line.seen, "array")) {
        return REFUSE("--resume takes no script%s", c->syntax != NULL ? " and no array" : ", --wrap or --array");
    }
    const char *const named = request_value(&c->line.seen, "resume");
    const char *const resumed = named[0] != '\0' ? named : only;

    if (resumed == only && !cairn_cli_resumable_dir(submitter()->command, only)) {
        return CAIRN_EXIT_USAGE;
    }
    if (cairn_scheduler_plain_id(resumed, given) && access(resumed, F_OK) != 0 && !index_find(resumed, given)) {
        return fail(resumed, "neither a directory nor a job that Cairn knows; give the run's DIR");
    }
    if (!cairn_cli_locate(submitter()->command, resumed, given, NULL) || realpath(given, dir) == NULL) {
        return CAIRN_EXIT_FAILURE;
    }
    cairn_status status = cairn_rundir_check_owner(dir, &error);

    status = status == CAIRN_OK ? FIELDS_READ(dir, &c->submission, &error) : status;
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND ? fail(dir, c->syntax != NULL ? "no job of `cairn qsub` has started here"
                                                                         : "no job of `cairn sbatch` has started here")
                                           : fail("", error.text);
    }
    if (submitter_of(c->submission.system) != submitter()) {
        return REFUSE("%s: the run was submitted to %s, with `cairn %s`", dir,
                      submitter_of(c->submission.system)->system->name, submitter_of(c->submission.system)->command);
    }
    c->submission.tasks = (optional_number){0};
    cairn_strings_free(&c->submission.warnings);
    FIELDS_EACH(option, c->submission.options) {
        if (run_find_option(option) == NULL || !run_is_one_time(run_find_option(option))) {
            cairn_strings_add(&options, "%s", option);
        }
    }
    cairn_strings_free(&c->submission.options);
    c->submission.options = options;
    FIELDS_SET(&c->submission, dir, "%s", dir);
    c->submission.continues = true;
    (void)FIELDS_READ(dir, &c->state, NULL);
    const cairn_status followed = follow_move(c, dir, &error);

    /* The user's streams replace those of the earlier job. Errors follow a new output. */
    if (request_has(&c->line.seen, "input")) {
        c->state.input = NULL;
    }
    if (request_has(&c->line.seen, "output")) {
        c->state.output = NULL;
    }
    if (request_has(&c->line.seen, "output") || request_has(&c->line.seen, "error")) {
        c->state.error = NULL;
    }
    submitter()->continue_job(&c->state, &c->submission, &c->words);
    if (script_path_is_edited(&c->submission)) {
        fprintf(stderr, "cairn: %s: warning: the script %s has changed, but the run keeps the earlier text\n",
                submitter()->command, c->submission.name);
    }
    (void)FIELDS_READ(dir, &c->queued, NULL);
    return followed == CAIRN_OK ? check_resumable(dir) : fail("", error.text);
}

static int get_script(call *c)
{
    c->resumes = request_has(&c->line.seen, "resume");
    if (c->line.is_heterogeneous || c->line.refusal[0] != '\0') {
        return CONTINUE; /* to its refusal */
    }
    if (c->resumes) {
        return recall_script(c);
    }
    if (fields_equal(request_value(&c->line.seen, "binary"), "yes")) {
        return wrap_operands(c);
    }
    if (c->syntax != NULL && c->syntax->is_posix && c->operands[0] != NULL && c->operands[1] != NULL) {
        return REFUSE("%s: options must precede the script, which takes no arguments", c->operands[1]);
    }
    return read_script(c);
}

/* ---------------------------------------------------------------- the options */

static int merge_requests(call *c)
{
    const batch_request *const requests[] = {&c->directives, &c->variables, &c->line};

    request_read_environment(&c->variables, c->syntax == NULL ? environ : NULL);
    for (size_t i = 0; i < CAIRN_COUNT_OF(requests); i++) {
        if (requests[i]->is_heterogeneous) {
            return REFUSE("heterogeneous jobs are not supported: request one component");
        }
        if (requests[i]->refusal[0] != '\0') {
            return REFUSE("%s", requests[i]->refusal);
        }
        if (request_has(&requests[i]->seen, "requeue")) {
            cairn_strings_remove(&c->seen, "no-requeue");
        }
        for (size_t k = 0; k < requests[i]->seen.count; k++) {
            cairn_strings_remove(&c->seen, requests[i]->seen.items[k]);
            cairn_strings_add(&c->seen, "%s", requests[i]->seen.items[k]);
        }
    }
    fields_add_all(&c->submission.variables, &c->variables.passed);
    fields_add_all(&c->submission.words, &c->line.passed);
    return CONTINUE;
}

/* Workflow tools forbid a requeue because their scripts must not begin twice, which they do not
 * under Cairn. They watch one id, and would take the end of a chain's first job for a failure. */
static int choose_requeue(call *c)
{
    if (c->stands_in) {
        c->submission.requeue = "yes";
        cairn_strings_remove(&c->seen, "no-requeue");
    } else if (request_has(&c->seen, "requeue") || request_has(&c->seen, "no-requeue")) {
        c->submission.requeue = NULL; /* a resumed run may have it */
    }
    return CONTINUE;
}

/* Takes Cairn's own options from one source, which messages name. */
static int take_own_options(call *c, const char *source, char *const *words)
{
    run_settings settings = run_default_settings(&cairn_run_usage);
    cairn_strings argv = {0};
    char path[CAIRN_PATH_BYTES];

    cairn_strings_add(&argv, "%s", submitter()->command);
    for (; words != NULL && *words != NULL; words++) {
        const char *value = *words;

        if (cairn_take_text(&value, "--total-time=")) { /* the one option that is not for `cairn run` */
            FIELDS_SET(&c->submission, total_time, "%s", value);
        } else if (strcmp(value, "--total-time") == 0) {
            FIELDS_SET(&c->submission, total_time, "%s", words[1] != NULL ? *++words : "");
        } else {
            cairn_strings_add(&argv, "%s", *words);
        }
    }
    int status = run_read_options(&settings, (int)argv.count, argv.items, NULL);
    if (status == CONTINUE && (size_t)optind < argv.count) {
        status = REFUSE("%s: %s: not an option of `cairn run`", source, argv.items[optind]);
    }
    for (size_t i = 0; status == CONTINUE && i < settings.given.count; i++) {
        const char *option = settings.given.items[i];

        if (cairn_starts_with(option, "processes=") || cairn_starts_with(option, "hostfile=")) {
            status = REFUSE("%s: --%s: the script's own mpirun and srun choose the ranks and hosts", source, option);
        } else if (strcmp(option, "verbose") == 0) {
            continue; /* it has set CAIRN_LOG, which read_own_options stores */
        } else if (!cairn_take_text(&option, "dir=")) {
            cairn_strings_add(&c->submission.options, "%s", option);
        } else if (*option == '\0' || cairn_path_absolute(path, option, NULL) != CAIRN_OK) {
            status = REFUSE("%s: --dir '%s': not a usable name", source, option);
        } else if (!c->resumes) {
            FIELDS_SET(&c->submission, dir, "%s", path);
        }
    }
    cairn_strings_free(&settings.given);
    cairn_strings_free(&argv);
    return status;
}

static int read_own_options(call *c)
{
    const char *const text = variable(CONFIG_RUN_OPTIONS);
    char **const words = cairn_shell_split(text != NULL ? text : "");
    cairn_strings implied = {0};

    if (!c->resumes) {
        cairn_strings_add(&c->submission.options, "base-grace=" GRACE_DEFAULT);
    }
    if (variable(CONFIG_GRACE) != NULL) {
        cairn_strings_add(&implied, "--grace=%s", variable(CONFIG_GRACE));
    }
    if (variable(CONFIG_DIR) != NULL) {
        cairn_strings_add(&implied, "--dir=%s", variable(CONFIG_DIR));
    }
    int status = words == NULL ? REFUSE("CAIRN_RUN_OPTIONS: a quote is not closed: %s", text)
                               : take_own_options(c, "#CAIRN", c->directives.own.items);
    status = status == CONTINUE ? take_own_options(c, "the environment", implied.items) : status;
    status = status == CONTINUE ? take_own_options(c, "the variable CAIRN_RUN_OPTIONS", words) : status;
    status = status == CONTINUE ? take_own_options(c, "the command line", c->line.own.items) : status;
    if (cairn_config_is_set(CONFIG_LOG)) { /* the job may not get the variable, as with --export=NONE */
        FIELDS_SET(&c->submission, log, "%s", cairn_config_text(CONFIG_LOG));
    }
    cairn_strings_free(&implied);
    free((void *)words);
    return status;
}

/* The options that a resume has added are kept too. */
static int continue_run(call *c, const char *dir)
{
    batch_submission stored = {0};
    cairn_error error;

    if (FIELDS_READ(dir, &stored, &error) != CAIRN_OK || FIELDS_READ(dir, &c->state, &error) != CAIRN_OK) {
        FIELDS_FREE(&stored);
        return fail("", error.text);
    }
    for (size_t i = stored.options.count; i-- > 0;) { /* the last of a name counts */
        if (run_keeps_option(&c->submission.options, stored.options.items[i])) {
            cairn_strings_add(&c->submission.options, "%s", stored.options.items[i]);
        }
    }
    FIELDS_FREE(&stored);
    c->submission.continues = true;
    if (follow_move(c, dir, &error) != CAIRN_OK) {
        return fail("", error.text);
    }
    submitter()->continue_job(&c->state, &c->submission, &c->words);
    return CONTINUE;
}

/* Each task of an array decides for itself whether it continues (job/begin.c). */
static int continue_array(call *c, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings tasks = {0};

    c->submission.repeats = true;
    (void)(request_has(&c->seen, "test-only") || chain_list_tasks(dir, &tasks));
    FIELDS_EACH(task, tasks) {
        (void)cairn_stop_clear(task);
        (void)cairn_rundir_path(path, task, RUNDIR_SBATCH_QUEUED, NULL); /* it names the job of an earlier --resume */
        (void)unlink(path);
    }
    cairn_strings_free(&tasks);
    return CONTINUE;
}

/* A workflow tool, or a script that submits itself, means a new job with each call. */
static int follow_repeated_line(call *c)
{
    const char *const workdir = request_value(&c->seen, "chdir");
    char parent[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    cairn_error error;

    if (c->resumes) {
        return CONTINUE;
    }
    repeat_describe(&c->queued, &c->submission, &c->seen);
    if (c->queued.variables.has_failed) {
        return fail("", "no memory for the environment");
    }
    if (c->stands_in || cairn_config_is_set(CONFIG_SUBMISSION)) {
        return CONTINUE;
    }
    if (cairn_path_absolute(parent, workdir != NULL ? workdir : c->submission.cwd, &error) != CAIRN_OK) {
        return fail("", error.text);
    }
    const int status = repeat_find(&c->queued, &c->submission, index_parent(parent, parent, false),
                                   request_has(&c->seen, "test-only"), dir);

    if (status != CONTINUE || dir[0] == '\0') {
        return status;
    }
    if (c->submission.dir == NULL) {
        FIELDS_SET(&c->submission, parent, "%s", parent);
    }
    FIELDS_SET(&c->submission, dir, "%s", dir);
    (void)FIELDS_READ(dir, &c->queued, NULL); /* the run keeps the variables with which it has begun */
    return request_has(&c->seen, "array") ? continue_array(c, dir) : continue_run(c, dir);
}

static int imply_paused_clock(call *c)
{
    batch_submission *const submission = &c->submission;

    if (c->resumes || !run_may_imply_paused_clock(&submission->options)) {
        return CONTINUE;
    }
    const size_t line = run_find_time_limit(&submission->script);

    if (line == 0) {
        return CONTINUE;
    }
    cairn_strings_add(&submission->options, "pause-clock");
    if (!c->stands_in) {
        fprintf(stderr, "cairn: %s: line %zu " RUN_TIME_LIMIT_NOTE "\n", submitter()->command, line);
    }
    return CONTINUE;
}

/* The job would refuse them only after its time in the queue. */
static int check_own_options(call *c)
{
    const char *const total = c->submission.total_time;

    if (total != NULL && !submission_parse_total_time(total, &(double){0})) {
        return REFUSE("--cairn-total-time '%s': must be a time with units such as 3d12h, [DAYS-]HH:MM:SS or unlimited",
                      total);
    }
    run_settings settings = run_default_settings(&cairn_run_usage);
    cairn_strings argv = {0};

    cairn_strings_add(&argv, "%s", submitter()->command);
    FIELDS_EACH(option, c->submission.options) {
        cairn_strings_add(&argv, "--%s", option);
    }
    int status = run_read_options(&settings, (int)argv.count, argv.items, NULL);

    cairn_privacy_choose(settings.run.share);
    status = status == CONTINUE ? run_check_for_script(&settings) : status;
    cairn_strings_free(&settings.given);
    cairn_strings_free(&argv);
    return status;
}

/* Whether a pattern of --output or --error gives each job and each task a name of its own. */
static bool is_unique(const char *pattern, bool is_array)
{
    bool has_job = false;
    bool has_task = !is_array;

    for (const char *at = pattern; at != NULL && (at = strchr(at, '%')) != NULL; at += *at != '\0') {
        at += 1 + strspn(at + 1, "0123456789");
        has_job = has_job || *at == 'j' || *at == 'J' || *at == 'A';
        has_task = has_task || *at == 'j' || *at == 'J' || *at == 'a';
    }
    return pattern == NULL || (has_job && has_task);
}

/* Takes the options that Cairn carries out itself, and so withholds from the batch system. */
static int read_withheld(call *c)
{
    const char *const signal = request_value(&c->seen, "signal");
    const char *const mode = c->syntax != NULL ? "append" : request_value(&c->seen, "open-mode");
    const char *const no_kill = request_value(&c->seen, "no-kill");
    const char *const period = variable(CONFIG_GUARD) != NULL ? variable(CONFIG_GUARD) : GUARD_SECONDS;
    const char *const requeues = variable(CONFIG_REQUEUES);
    const bool is_array = request_has(&c->seen, "array");

    if (signal != NULL && !request_parse_signal(signal, &(batch_signal){0})) {
        return fail("--signal", "must be [R][B]:SIGNAL[@SECONDS]");
    }
    if (mode != NULL && (mode[0] == '\0' || strchr("aAtT", mode[0]) == NULL)) {
        return fail("--open-mode", "must be append or truncate");
    }
    if (!cairn_parse_duration(period, 0.01, 1e9, &(double){0}) ||
        (requeues != NULL && !cairn_parse_u32(requeues, 0, UINT32_MAX, &(uint32_t){0}))) {
        return REFUSE("the variable CAIRN_GUARD must be a time, and CAIRN_REQUEUES a number");
    }
    batch_submission *const submission = &c->submission;
    const bool has_guard = no_kill != NULL && strcmp(no_kill, "off") != 0 && strcmp(no_kill, "no") != 0;
    const bool has_unique_logs =
        is_unique(request_value(&c->seen, "output"), is_array) && is_unique(request_value(&c->seen, "error"), is_array);

    /* A resumed run keeps what is not given again. */
    submission->signal = signal != NULL ? signal : submission->signal;
    submission->open_mode = mode != NULL ? mode : submission->open_mode;
    submission->guard_period = has_guard ? period : submission->guard_period;
    submission->requeues = requeues != NULL ? requeues : submission->requeues;
    submission->path = getenv("PATH") != NULL ? getenv("PATH") : submission->path;
    submission->has_own_log |= !c->resumes && c->syntax == NULL && has_unique_logs;
    return CONTINUE;
}

static int add_words_of_qsub(call *c)
{
    const cairn_strings *const lists[] = {&c->directives.first, &c->line.first};
    const char *const array = request_value(&c->seen, "array");

    for (size_t i = 0; i < CAIRN_COUNT_OF(lists); i++) {
        for (size_t k = 0; k < lists[i]->count; k++) {
            const char *word = lists[i]->items[k];
            cairn_pack translated = {0};

            if (submitter()->chains != NULL && cairn_take_text(&word, "depend=")) {
                cairn_strings_add(&c->words, "depend=%s",
                                  chain_translate(word, &translated) ? (char *)translated.data : word);
            } else {
                cairn_strings_add(&c->words, "%s", word);
            }
            free(translated.data);
        }
        c->words.has_failed |= lists[i]->has_failed;
    }
    if (array != NULL) {
        c->submission.tasks = (optional_number){true, qsub_count_tasks(array)};
    }
    if (c->resumes) {
        return request_has(&c->seen, "shell") ? REFUSE("-S: a run that is resumed keeps its shell") : CONTINUE;
    }
    c->submission.system = submitter()->system->key;
    const char *const refusal = submitter()->complete(&c->seen, &c->submission);

    return refusal == NULL ? CONTINUE : REFUSE("%s", refusal);
}

static int add_first_words(call *c)
{
    if (c->syntax != NULL) {
        return add_words_of_qsub(c);
    }
    for (const char *const *name = CAIRN_ARGV("array", "begin", "dependency", "hold", "parsable", "test-only");
         *name != NULL; name++) {
        const char *value = request_value(&c->seen, *name);
        cairn_pack translated = {0};

        if (value != NULL && strcmp(*name, "dependency") == 0 && chain_translate(value, &translated)) {
            value = (const char *)translated.data;
        }
        if (value != NULL) {
            cairn_strings_add(&c->words, "--%s%s%s", *name, strstr("array begin dependency", *name) ? "=" : "", value);
        }
        free(translated.data);
    }
    return CONTINUE;
}

/* A tool that calls sbatch may parse its standard error too, and seldom shows it. */
static void warn(call *c)
{
    warnings_collect(&c->submission, &c->seen, &c->submission.warnings);
    if (!c->stands_in) {
        FIELDS_EACH(warning, c->submission.warnings) {
            fprintf(stderr, "cairn: %s: warning: %s\n", submitter()->command, warning);
        }
        cairn_strings_free(&c->submission.warnings);
    }
}

static int complete(call *c)
{
    const char *const workdir = request_value(&c->seen, "chdir");
    const char *const dir = c->submission.dir;
    char path[CAIRN_PATH_BYTES];
    cairn_error error;
    uint64_t token;

    if (cairn_random(&token, sizeof token, &error) != CAIRN_OK ||
        cairn_path_absolute(path, workdir != NULL ? workdir : c->submission.cwd, &error) != CAIRN_OK ||
        (dir != NULL && !c->submission.continues &&
         (contents_check_dir(dir, request_has(&c->seen, "array"), &error) != CAIRN_OK ||
          contents_check_free(dir, &c->submission, &error) != CAIRN_OK))) {
        return fail("", error.text);
    }
    if (!c->resumes &&
        run_check_dir_length(dir != NULL ? dir : path, ID_PATH_BYTES, "--cairn-dir", &error) != CAIRN_OK) {
        return REFUSE("%s", error.text);
    }
    if (dir == NULL) {
        FIELDS_SET(&c->submission, parent, "%s", index_parent(path, path, !request_has(&c->seen, "test-only")));
    }
    if (index_root(path)) {
        FIELDS_SET(&c->submission, index, "%s", path);
    }
    if (!cairn_proc_program(0, path)) {
        return fail("the path of this command", strerror(errno));
    }
    FIELDS_SET(&c->submission, cairn, "%s", path);
    FIELDS_SET(&c->submission, token, "%016" PRIx64, token);
    c->submission.time_ns = cairn_wall_ns();
    if (!c->submission.continues) {
        warn(c);
    }
    return CONTINUE;
}

/* ---------------------------------------------------------------- the submission */

/* From now on the job's id leads to DIR. A working directory that is missing is not created. */
static void note_job(call *c, const char *id, char dir[CAIRN_PATH_BYTES])
{
    batch_queued *const queued = &c->queued;
    char workdir[CAIRN_PATH_BYTES];

    queued->token = c->submission.token;
    FIELDS_SET(queued, job, "%s", id);
    queued->system = c->submission.system;
    queued->is_array = request_has(&c->seen, "array");
    cairn_strings_free(&queued->words);
    (void)(c->submission.dir != NULL ? cairn_path_format(dir, NULL, "%s", c->submission.dir)
                                     : cairn_path_format(dir, NULL, "%s/%s", c->submission.parent, id));
    cairn_strings_add(&queued->words, "%s", submitter()->command);
    if (c->submission.name != NULL) {
        cairn_strings_add(&queued->words, "%s", c->submission.name);
    }
    fields_add_all(&queued->words, &c->submission.arguments);
    if ((c->submission.dir != NULL || access(cairn_path_parent(workdir, c->submission.parent), F_OK) == 0) &&
        cairn_rundir_make(dir, NULL) == CAIRN_OK) {
        (void)FIELDS_WRITE(dir, queued, &(cairn_error){0});
        runs_directory_publish(dir);
    }
    index_add(c->submission.index, id, dir);
}

static bool would_accept(call *c, const char *requeue)
{
    cairn_strings words = {0};
    char *output = NULL;

    fields_add_all(&words, &c->words);
    cairn_strings_add(&words, "--test-only");
    c->submission.requeue = requeue;
    const int status = submission_send(&c->submission, &words, CAIRN_CHILD_NULL, &output);

    free(output);
    cairn_strings_free(&words);
    return status == 0;
}

/* A site may reject the --requeue that Cairn has added. But an sbatch that has timed out may have
 * submitted its job, so two trials must show that cause. In this order, a controller that comes
 * back between them does not look like it. */
static int send_as_allowed(call *c, char **output)
{
    const bool was_chain = fields_equal(c->submission.requeue, "no");
    const int status = submission_send(&c->submission, &c->words, STDERR_FILENO, output);
    const bool is_chosen = was_chain || request_has(&c->seen, "requeue") || request_has(&c->seen, "no-requeue");
    const bool may_be_rejected = status != 0 && c->syntax == NULL && !is_chosen;

    if (!may_be_rejected || !would_accept(c, "no") || would_accept(c, "yes")) {
        return status;
    }
    fprintf(stderr,
            "cairn: sbatch: warning: this site rejects --requeue, so the job is submitted with --no-requeue. "
            "After each time limit the run continues under a new job id%s\n",
            c->stands_in ? ", which a workflow tool may take for a failure" : "");
    free(*output);
    c->submission.requeue = "no";
    return submission_send(&c->submission, &c->words, STDERR_FILENO, output);
}

static int submit(call *c)
{
    const bool is_test = request_has(&c->seen, "test-only");
    const char *const wait = request_value(&c->seen, "wait");
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char *output = NULL;

    if (!is_test && c->submission.dir != NULL) {
        (void)cairn_stop_clear(c->submission.dir);
    }
    const int status = send_as_allowed(c, &output);
    const bool is_submitted =
        status == 0 && !is_test && output != NULL && submitter()->parse_submitted(output, id, cluster);

    if (is_submitted) {
        (void)(cluster[0] != '\0' && setenv("SLURM_CLUSTERS", cluster, 1));
        note_job(c, id, dir);
        script_path_check(&c->submission, id);
    }
    if (output != NULL && (!request_has(&c->seen, "quiet") || request_has(&c->seen, "parsable"))) {
        (void)fputs(output, stdout);
        (void)fflush(stdout);
    }
    free(output);
    const bool waits = wait != NULL && strcmp(wait, "0") != 0 && strcmp(wait, "no") != 0;

    if (status != 0 || is_test || !waits) {
        return status;
    }
    return is_submitted ? chain_wait(dir, id, c->syntax != NULL)
                        : fail("", "cannot wait for a job whose id was not printed");
}

static int show_help(call *c)
{
    pid_t pid;
    cairn_error error;

    if (request_has(&c->line.seen, "help") && !c->stands_in) {
        const char *const form = request_value(&c->line.seen, "help");

        return cairn_usage_help(c->usage, form[0] != '\0' ? form : NULL);
    }
    for (const char *const *option = CAIRN_ARGV("--help", "--version", "--usage"); *option != NULL; option++) {
        if (request_has(&c->line.seen, *option + 2) && c->syntax == NULL) {
            return stand_in_pass_on(CAIRN_ARGV(*option));
        }
        if (request_has(&c->line.seen, *option + 2)) {
            return cairn_child_start(&(cairn_child){.argv = CAIRN_ARGV(submitter()->command, *option)}, &pid, &error) ==
                           CAIRN_OK
                       ? cairn_child_wait_reported(pid, submitter()->command)
                       : fail("", error.text);
        }
    }
    return CONTINUE;
}

static int run_steps(const cairn_usage *usage, const char *const *words, bool stands_in)
{
    static int (*const steps[])(call *) = {
        show_help,          get_script,        merge_requests, choose_requeue,  read_own_options, follow_repeated_line,
        imply_paused_clock, check_own_options, read_withheld,  add_first_words, complete,         submit};
    call c = {.usage = usage, .syntax = submitter()->syntax, .stands_in = stands_in};
    int status = CONTINUE;

    c.operands =
        words + (c.syntax != NULL ? qsub_read_words(&c.line, c.syntax, words) : request_read_words(&c.line, words));
    for (size_t i = 0; status == CONTINUE && i < CAIRN_COUNT_OF(steps); i++) {
        status = steps[i](&c);
    }
    request_discard(&c.line);
    request_discard(&c.variables);
    request_discard(&c.directives);
    cairn_strings_free(&c.seen);
    FIELDS_FREE(&c.submission);
    FIELDS_FREE(&c.state);
    FIELDS_FREE(&c.queued);
    cairn_strings_free(&c.words);
    return status;
}

int cairn_cli_sbatch(int argc, char **argv)
{
    const bool stands_in = argc > 1 && strcmp(argv[1], STAND_IN_OPTION) == 0;
    const char *const *const words = (const char *const *)argv + 1 + stands_in;

    if (argc == 2 && strcmp(argv[1], "--print-path") == 0) {
        return stand_in_print_path();
    }
    /* What a wrapper adds for sbatch is passed on, but not what it adds for `cairn sbatch`. */
    if (stand_in_has_returned()) {
        return stand_in_pass_on(stands_in ? words : NULL);
    }
    if (argc > 1 && strcmp(argv[1], "-h") == 0) {
        return cairn_usage_help(&cairn_sbatch_usage, cairn_usage_form(argv[1], NULL));
    }
    (void)submitter_choose("sbatch");
    return run_steps(&cairn_sbatch_usage, words, stands_in);
}

int cairn_cli_qsub(int argc, char **argv)
{
    const char *form = argc > 1 ? argv[1] : "";

    if (cairn_take_text(&form, "--help")) {
        return cairn_usage_help(&cairn_qsub_usage, cairn_take_text(&form, "=") ? form : NULL);
    }
    if (submitter_choose("qsub") == NULL) {
        fprintf(stderr, "cairn: qsub: PATH has neither the qconf of Grid Engine nor the qsub of OpenPBS or PBS "
                        "Professional. With another qsub, call `cairn COMMAND` in the job, or use `cairn sbatch`\n");
        return CAIRN_EXIT_FAILURE;
    }
    return run_steps(&cairn_qsub_usage, (const char *const *)argv + 1, false);
}
