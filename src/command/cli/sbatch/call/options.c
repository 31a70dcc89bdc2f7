/* Options come from the script's directives, the environment and the command line, and are merged in
 * that order. Those that every job of the run needs go into the submission. Those for the first job
 * only, such as --dependency, go into `words`. */
#include "command/cli/sbatch/call/call.h"

#include "command/cli/cli.h"
#include "command/cli/run/limits.h"
#include "command/cli/run/time_limit.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/job/guard.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/warnings.h"
#include "foundation/base/array.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define ID_PATH_BYTES 32 /* for "/.cairn/ID/TASK" */
#define GRACE_DEFAULT "90"

static const char *variable(cairn_config name)
{
    const char *const value = cairn_config_text(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

int call_merge_requests(call *c)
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
int call_choose_requeue(call *c)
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

int call_read_own_options(call *c)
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

int call_imply_paused_clock(call *c)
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
int call_check_own_options(call *c)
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
int call_read_withheld(call *c)
{
    const char *const signal = request_value(&c->seen, "signal");
    const char *const mode = c->syntax != NULL ? "append" : request_value(&c->seen, "open-mode");
    const char *const no_kill = request_value(&c->seen, "no-kill");
    const char *const period = variable(CONFIG_GUARD) != NULL ? variable(CONFIG_GUARD) : GUARD_SECONDS;
    const char *const requeues = variable(CONFIG_REQUEUES);
    const bool is_array = request_has(&c->seen, "array");

    if (signal != NULL && !request_parse_signal(signal, &(batch_signal){0})) {
        return call_fail("--signal", "must be [R][B]:SIGNAL[@SECONDS]");
    }
    if (mode != NULL && (mode[0] == '\0' || strchr("aAtT", mode[0]) == NULL)) {
        return call_fail("--open-mode", "must be append or truncate");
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

int call_add_first_words(call *c)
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

int call_complete(call *c)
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
        return call_fail("", error.text);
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
        return call_fail("the path of this command", strerror(errno));
    }
    FIELDS_SET(&c->submission, cairn, "%s", path);
    FIELDS_SET(&c->submission, token, "%016" PRIx64, token);
    c->submission.time_ns = cairn_wall_ns();
    if (!c->submission.continues) {
        warn(c);
    }
    return CONTINUE;
}
