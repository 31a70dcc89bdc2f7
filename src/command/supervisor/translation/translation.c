#include "command/supervisor/translation/parts.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/gpu.h"
#include "command/supervisor/launcher/allocation_state.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/lost.h"
#include "command/supervisor/translation/supply.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONTINUE            CAIRN_TRANSLATED
#define COLLISIONS_MAX      10
#define BACKOFF_SECONDS_MAX 30.0
#define REASON_BYTES        300

/* ---------------------------------------------------------------- endings */

/* A refusal is the script's to see. Any other failure stops the run. */
static int fail(const cairn_translation *t, const cairn_run_options *options, const cairn_error *error)
{
    if (error->status == CAIRN_E_INVALID) {
        cairn_notify(CAIRN_ERROR, "%s: %s", cairn_path_base(t->request->arguments.items[0]), error->text);
        return CAIRN_EXIT_USAGE;
    }
    if (options->kind.is_step) {
        cairn_notify_to(CAIRN_STEP_NOTICES, CAIRN_ERROR, "step %u: %s", options->step, error->text);
    } else {
        cairn_notify(CAIRN_ERROR, "%s", error->text);
    }
    return error->status == CAIRN_E_STATE ? CAIRN_EXIT_GAVE_UP : CAIRN_EXIT_CANNOT_WRITE;
}

static int run_natively(cairn_translation *t, cairn_run_options *options)
{
    const int supplied = options->kind.is_step ? translation_supply(t, options->step) : CAIRN_TRANSLATED;
    cairn_error error;

    if (supplied != CAIRN_TRANSLATED) {
        return supplied;
    }
    /* Other arguments than those of a first attempt would begin a new run, without a rollback. */
    const cairn_status status = cairn_run_record_read(options->dir, &t->record, NULL);

    options->job = (const char *const *)(status == CAIRN_OK ? t->record->arguments : t->request->arguments.items);
    return translation_go_native(t, options, &error) == CAIRN_OK ? CAIRN_TRANSLATED : fail(t, options, &error);
}

/* For a call that Cairn cannot honour, though the launcher may. Whoever has typed it can change it. */
static int refuse_call(cairn_translation *t, cairn_run_options *options, cairn_error *error)
{
    if (error->status != CAIRN_E_INVALID || t->stored_count > 0) {
        return fail(t, options, error);
    }
    if (t->may_be_native && options->kind.is_step && !options->kind.outlasts_failure) {
        const char *const advice = strstr(error->text, "Cairn: ");

        (void)snprintf(t->native, sizeof t->native, "%.*s",
                       (int)(advice != NULL ? (size_t)(advice - error->text) + strlen("Cairn") : sizeof t->native - 1),
                       error->text);
        return run_natively(t, options);
    }
    (void)cairn_text_append(error->text, sizeof error->text, ". " CAIRN_NATIVE_ADVICE);
    return fail(t, options, error);
}

/* The beginning of what the launcher has complained of, as one line. */
static const char *reason_of(const cairn_launcher_survey *survey, char text[REASON_BYTES])
{
    const cairn_pack *const errors = &survey->printed[1];
    size_t length = 0;

    for (size_t i = 0; i < errors->bytes && length + 1 < REASON_BYTES; i++) {
        const char c = errors->data[i] <= ' ' ? ' ' : (char)errors->data[i];

        if (length > 0 ? c != text[length - 1] || (c != ' ' && c != '-') : c != ' ' && c != '-') {
            text[length++] = c;
        }
    }
    text[length] = '\0';
    return text;
}

static int pass_on_result(const cairn_translation *t)
{
    cairn_survey_print(&t->survey);
    return CAIRN_OF_LAUNCHER | t->survey.status;
}

/* ---------------------------------------------------------------- surveys */

/* The steps of a script have their allocations in common. */
static const char *dir_of_allocations(const cairn_translation *t)
{
    return t->caller.step != 0 ? t->dir : t->caller.home;
}

static cairn_survey_outcome survey(cairn_translation *t, bool is_relaxed, uint32_t itself)
{
    cairn_command command = {0};
    cairn_survey_outcome outcome = SURVEY_DISTURBED;
    cairn_error error;

    t->is_relaxed = is_relaxed;
    cairn_status status = cairn_survey_begin(&t->survey, &t->caller, &error);

    if (t->call.informs) {
        translation_environment(t, &command);
        cairn_command_add(&command, (const char *const *)t->request->arguments.items);
    } else if (status == CAIRN_OK) {
        status = translation_command(t, itself, &command, &error);
    }
    if (status == CAIRN_OK) {
        outcome =
            cairn_survey_run(&t->survey, t->request, &command, t->call.dialect->starts_job_step && !t->call.informs);
    } else {
        cairn_pack_printf(&t->survey.printed[1], "%s\n", error.text);
    }
    if (outcome != SURVEY_DONE && !t->call.informs) { /* its words do not tell several programs apart */
        cairn_survey_rename(&t->survey, t->view[0] != '\0' ? t->view : t->tool,
                            t->call.program_count == 1 ? t->call.programs[0].items[0] : "(one of the programs)");
    }
    cairn_command_free(&command);
    t->overlaps = t->overlaps || outcome == SURVEY_OVERDUE;
    return outcome == SURVEY_DONE && t->survey.count == 0 ? SURVEY_REFUSED : outcome;
}

static void count_tasks(const cairn_translation *t, const cairn_step_task *tasks, uint32_t count,
                        cairn_task_field field, uint32_t *counts)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t program = 0;

        (void)cairn_parse_u32(cairn_task_get(&tasks[i], field), 0, t->call.program_count - 1, &program);
        counts[program]++;
    }
}

/* Sets t->counts, and returns their sum; 0 if one of them is unknown. */
static uint32_t expect_counts(cairn_translation *t)
{
    uint32_t total = 0;
    bool is_known = true;

    memset(t->counts, 0, 2 * (size_t)t->call.program_count * sizeof *t->counts);
    count_tasks(t, t->stored, t->stored_count, TASK_PART, t->counts);
    for (uint32_t i = 0; i < t->call.program_count; i++) {
        t->counts[i] = t->stored_count > 0 ? t->counts[i] : translation_count(t, i);
        is_known = is_known && t->counts[i] > 0;
        total += t->counts[i];
    }
    return is_known ? total : 0;
}

/* After a survey of the hosts that are left. If the number of ranks follows from their hardware,
 * the lost hosts are taken to have been like them. */
static bool has_expected_counts(cairn_translation *t)
{
    const cairn_present *const present = &t->present;
    uint32_t *const found = t->counts + t->call.program_count;

    count_tasks(t, t->survey.tasks, t->survey.count, TASK_PROGRAM, found);
    for (uint32_t i = 0; i < t->call.program_count; i++) {
        if (t->counts[i] == 0) {
            t->counts[i] = present->hosts.count > 0
                               ? (uint32_t)((uint64_t)found[i] * present->whole.nodes.count / present->hosts.count)
                               : found[i];
        }
    }
    return memcmp(found, t->counts, t->call.program_count * sizeof *found) == 0;
}

static bool names_lost_host(const cairn_translation *t)
{
    bool is_found = false;

    for (uint32_t i = 0; i < t->named.nodes.count; i++) {
        is_found |= cairn_present_is_lost(&t->present, cairn_present_host(&t->present, t->named.nodes.names[i]));
    }
    return is_found;
}

/* The request is tried as it is. If it no longer fits, the step gets its ranks without its
 * placement. */
static cairn_survey_outcome survey_to_fit(cairn_translation *t)
{
    const cairn_present *const present = &t->present;
    const bool has_lost = present->lost.count > 0;
    const uint32_t total = expect_counts(t);
    char reason[REASON_BYTES] = "it needs a host that is lost";

    /* srun might wait for the lost host's cores. */
    if (!has_lost || total == 0 ||
        !(names_lost_host(t) || (t->call.dialect->starts_job_step && total > present->slots))) {
        const cairn_survey_outcome outcome = survey(t, false, TRANSLATION_NO_PROGRAM);

        if (outcome == SURVEY_DONE && (!(has_lost || t->stored_count > 0) || has_expected_counts(t))) {
            return outcome;
        }
        if (outcome == SURVEY_DONE) {
            (void)snprintf(reason, sizeof reason, "it would now have %u ranks", t->survey.count);
        } else if (outcome != SURVEY_REFUSED || (t->stored_count == 0 && !cairn_present_is_smaller(present))) {
            return outcome;
        } else if (total == 0) {
            return has_lost ? SURVEY_DISTURBED : outcome;
        } else {
            (void)reason_of(&t->survey, reason);
        }
    }
    const cairn_survey_outcome outcome = survey(t, true, TRANSLATION_NO_PROGRAM);

    if (outcome == SURVEY_DONE) {
        cairn_strings_add(&t->layout.notes,
                          "placement relaxed: the options for hosts, mapping and binding are ignored, and the %u "
                          "ranks may share cores. As it was requested, %s",
                          t->survey.count, reason);
    }
    return outcome;
}

/* mpirun starts nothing if a program is missing, and has its own words and status for that. A task
 * of srun finds it out by itself. Only a container has its programs. */
static cairn_survey_outcome survey_programs(cairn_translation *t, const cairn_run_options *options)
{
    const cairn_survey_outcome outcome = survey_to_fit(t);
    const bool checks = outcome == SURVEY_DONE && !t->call.dialect->starts_job_step && t->stored_count == 0 &&
                        options->container == NULL;

    for (uint32_t i = 0; checks && i < t->survey.count; i++) {
        const cairn_step_task *const task = &t->survey.tasks[i];

        if (cairn_task_get(task, TASK_FOUND) == NULL) {
            const uint32_t program = (uint32_t)cairn_leading_u64(cairn_task_get(task, TASK_PROGRAM), 0);
            const cairn_survey_outcome own = survey(t, t->is_relaxed, program);

            return own == SURVEY_DONE ? SURVEY_DISTURBED : own;
        }
    }
    return outcome;
}

/* Returns whether a host is newly found to be down. Only the first launch of a run needs all its
 * hosts: one that fails then may be the user's mistake. */
static bool find_down(cairn_translation *t, cairn_survey_outcome outcome, bool *has_tried)
{
    const bool tries = outcome == SURVEY_DISTURBED && !*has_tried && (t->stored_count > 0 || t->caller.step > 1);
    const bool has_silent = tries && translation_find_silent(t);

    *has_tried |= tries;
    return cairn_present_find_lost(&t->present, dir_of_allocations(t), true) || has_silent;
}

/* A failure of the cluster must not become the step's result, which would be final. So a refusal in
 * Slurm counts only if it comes twice, each time in a job that is still running. Without an
 * allocation, a host that cannot be reached is the request's own fault, unless it has had ranks. */
static cairn_survey_outcome survey_until_done(cairn_translation *t, const cairn_run_options *options)
{
    const bool in_job = cairn_scheduler_has_job();
    const bool is_typed_resume = t->caller.step == 0 && t->stored_count > 0; /* a failure leaves it resumable */
    const bool has_hosts = in_job || (t->present.whole.nodes.count > 0 && !is_typed_resume);
    bool was_refused = false;
    bool has_tried = false;
    unsigned collisions = 0;
    double backoff = 0;

    (void)cairn_present_find_lost(&t->present, dir_of_allocations(t), true);
    for (uint32_t failures = 0;;) {
        if (!cairn_step_continues_without(t->caller.home, t->layout.job, &t->present.lost)) {
            return SURVEY_STOPPED;
        }
        const cairn_survey_outcome outcome = survey_programs(t, options);
        const bool is_refused =
            outcome == SURVEY_REFUSED || (!has_hosts && t->survey.status > 0 && !cairn_survey_was_cut(&t->survey));

        if (outcome == SURVEY_DONE || outcome == SURVEY_STOPPED) {
            return outcome;
        }
        if (cairn_survey_has_collided(&t->survey) && collisions++ < COLLISIONS_MAX) {
            continue;
        }
        const char *const why = cairn_allocation_why_give_up();

        if (why != NULL) {
            cairn_notify_to(t->caller.notices, CAIRN_WARNING, "%s, so the run stops", why);
            return SURVEY_STOPPED;
        }
        if (find_down(t, outcome, &has_tried) || outcome == SURVEY_OVERDUE) {
            continue;
        }
        if (is_refused && outcome == SURVEY_DISTURBED && (t->stored_count > 0 || names_lost_host(t))) {
            return cairn_survey_stop_status(&t->caller) != 0 ? SURVEY_STOPPED : SURVEY_DISTURBED;
        }
        if (is_refused && (!in_job || cairn_scheduler_job_runs())) {
            if (was_refused || !in_job) {
                return cairn_survey_stop_status(&t->caller) != 0 ? SURVEY_STOPPED : SURVEY_REFUSED;
            }
            was_refused = true;
            continue;
        }
        was_refused = false;
        has_tried = false;
        backoff = fmin(fmax(2 * backoff, 1), BACKOFF_SECONDS_MAX);
        if (failures++ >= options->restarts || !cairn_survey_pause(&t->caller, backoff)) {
            return cairn_survey_stop_status(&t->caller) != 0 ? SURVEY_STOPPED : SURVEY_DISTURBED;
        }
    }
}

/* ---------------------------------------------------------------- the programs */

/* The supervisor knows of one program only, so its checks are made here. Their warnings
 * are for the user. */
static cairn_status check_programs(cairn_translation *t, const cairn_run_options *options, cairn_error *error)
{
    cairn_console console = {.out = -1, .err = t->caller.notices, .is_terse = t->caller.step == 0};
    cairn_run_options own = *options;
    cairn_program program = {0};
    char outside[CAIRN_PATH_BYTES];
    cairn_status status = cairn_companion_find(program.companion, error);

    own.kind = cairn_script_step; /* the job's request for a GPU has had its warning */
    own.no_native = !t->may_be_native;
    for (uint32_t i = 0; status == CAIRN_OK && t->native[0] == '\0' && i < t->survey.count; i++) {
        cairn_step_task *const task = &t->survey.tasks[i];
        const bool is_resolved = t->call.configuration == NULL && cairn_task_get(task, TASK_FOUND) != NULL;
        const char *const path =
            cairn_workdir_outside(&t->workdir, cairn_task_get(task, is_resolved ? TASK_FOUND : TASK_ARGUMENT), outside);
        const bool is_new = strcmp(path, program.path) != 0;
        cairn_strings words = {0};

        if (is_new) {
            cairn_task_list(task, TASK_ARGUMENT, &words);
            (void)cairn_path_format(program.path, NULL, "%s", path);
            program.name = cairn_task_get(task, TASK_ARGUMENT);
            own.job = (const char *const *)words.items;
            status = words.has_failed ? CAIRN_OK : cairn_companion_choose(&program, &own, &console, error);
        }
        if (status == CAIRN_OK && program.found.uses_cairn &&
            cairn_task_getenv(task, cairn_config_name(CONFIG_DIR)) != nullptr) {
            status = cairn_fail(error, CAIRN_E_INVALID, "%s takes its own snapshots, since %s is set",
                                cairn_path_base(program.name), cairn_config_name(CONFIG_DIR));
        }
        if (t->may_be_native && status != CAIRN_OK) {
            (void)snprintf(t->native, sizeof t->native, "%.*s", (int)strcspn(error->text, ":"), error->text);
        } else if (t->may_be_native) {
            translation_judge_task(t, task, &program.found);
        }
        if (is_new && t->native[0] == '\0') {
            cairn_gpu_warn(&program, &own, &console);
        }
        cairn_strings_free(&words);
    }
    return status;
}

/* ---------------------------------------------------------------- the translation */

static cairn_status read_stored(cairn_translation *t, const char *table, cairn_error *error)
{
    cairn_step_task first = {0};
    uint32_t count = 0;
    cairn_status status = cairn_task_read(table, 0, &first, &count, error);

    cairn_strings_free(&first);
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    }
    if ((t->stored = calloc(count, sizeof *t->stored)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for %u tasks", count);
    }
    t->stored_count = count;
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = cairn_task_read(table, i, &t->stored[i], NULL, error);
    }
    return status;
}

/* Sets t->dir. The allocation of a step has been recorded by its script. */
static cairn_status find_run(cairn_translation *t, const cairn_run_options *options, cairn_error *error)
{
    cairn_run_options at_home = *options;

    if (options->kind.is_step) {
        return cairn_step_locate(options->dir, t->dir, &(uint64_t){0})
                   ? CAIRN_OK
                   : cairn_fail(error, CAIRN_E_IO, "%s is no step", options->dir);
    }
    (void)cairn_path_format(t->dir, NULL, "%s", options->dir);
    at_home.dir = t->caller.home;
    return cairn_layout_record_allocation(&at_home, error);
}

static cairn_status open_parts(cairn_translation *t, const cairn_run_options *options, const char *table,
                               cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_companion_find(path, error) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_IO, "Cairn's tools are gone");
    }
    (void)cairn_path_join(t->tool, cairn_path_parent(path, path), CAIRN_TASK_TOOL);
    if (mkdir(cairn_path_parent(path, table), 0700) != 0 && errno != EEXIST) { /* environments are private */
        return cairn_fail_errno(error, errno, path, "cannot be created");
    }
    t->files = open(path, O_PATH | O_CLOEXEC);
    if (translation_find_workdir(t, error) != CAIRN_OK) {
        return error->status;
    }
    if (read_stored(t, table, error) != CAIRN_OK) {
        return error->status;
    }
    /* The script may have removed the directory of a step that has begun. */
    if (chdir(cairn_workdir_outside(&t->workdir, t->request->workdir, path)) != 0 && t->stored_count == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: %s", t->request->workdir, strerror(errno));
    }
    if (cairn_present_open(&t->present, dir_of_allocations(t), options->hostfile, &t->request->environment, error) !=
        CAIRN_OK) {
        error->status = CAIRN_E_STATE;
        return error->status;
    }
    return CAIRN_OK;
}

static cairn_status parse(cairn_translation *t, cairn_error *error)
{
    if (cairn_strings_find(&t->request->environment, CAIRN_NATIVE_LAUNCHER) != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "Cairn does not know its options");
    }
    if (cairn_call_parse(&t->call, t->request, t->caller.home, &t->workdir, error) != CAIRN_OK) {
        return error->status;
    }
    t->counts = calloc(2 * (size_t)t->call.program_count, sizeof *t->counts);
    if (t->counts == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the programs");
    }
    return translation_find_hosts(t, error);
}

/* Returns CONTINUE if the call is to be surveyed, or has been found to run natively. */
static int examine_call(cairn_translation *t, cairn_run_options *options)
{
    cairn_error error;
    cairn_error refusal;
    const cairn_status parsed = parse(t, &error);

    t->may_be_native = translation_may_be_native(t, options);
    if (translation_find_native(t, options, &refusal) != CAIRN_OK) {
        cairn_notify_to(t->caller.notices, CAIRN_ERROR, "%s", refusal.text);
        return options->kind.is_step ? CAIRN_REFUSES_RUN : CAIRN_EXIT_USAGE;
    }
    if (t->native[0] != '\0') {
        return run_natively(t, options);
    }
    if (parsed == CAIRN_OK) {
        return CONTINUE;
    }
    return t->call.is_unsupported ? refuse_call(t, options, &error) : fail(t, options, &error);
}

/* Outside an allocation, srun would submit a job of its own. */
static cairn_status check_allocation(const cairn_translation *t, cairn_error *error)
{
    if (!t->call.dialect->starts_job_step || (cairn_scheduler_has_job() && cairn_scheduler_current() == &cairn_slurm)) {
        return CAIRN_OK;
    }
    if (t->caller.step == 0) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "Cairn can run it only within a job: get one with salloc, or use `cairn sbatch`");
    }
    return cairn_value_in(&t->present.known, cairn_scheduler_variable_name(SCHEDULER_JOB_ID)) != NULL
               ? cairn_fail(error, CAIRN_E_STATE, "the run uses srun, so it must be resumed in a Slurm job")
               : cairn_fail(error, CAIRN_E_INVALID,
                            "under Cairn, srun works only within a job: use salloc, or `cairn sbatch`");
}

/* A recovery in place may move a rank to another host, away from the files of earlier steps. */
static void rule_out_spares(cairn_translation *t, cairn_run_options *options)
{
    if (options->in_place && cairn_step_has_files_elsewhere(t->caller.home)) {
        options->in_place = false;
        options->spares = 0;
        cairn_strings_add(&t->layout.notes, "--spares is ignored, since steps have temporary files on their hosts");
    }
}

static void free_stored(cairn_translation *t)
{
    for (uint32_t i = 0; i < t->stored_count; i++) {
        cairn_strings_free(&t->stored[i]);
    }
    free(t->stored);
}

static bool has_stored_hosts(const cairn_translation *t)
{
    bool is_same = t->survey.count == t->stored_count;

    for (uint32_t i = 0; is_same && i < t->stored_count; i++) {
        is_same = strcmp(cairn_task_get(&t->survey.tasks[i], TASK_HOST), cairn_task_get(&t->stored[i], TASK_HOST)) == 0;
    }
    return is_same;
}

/* The failure before a relaunch may have been the end of srun's job step. The ranks then get a new
 * one. If that fails, they find no holder, and say so. */
static void renew_job_step(void *context)
{
    cairn_translation *const t = context;
    const bool is_relaunch = t->has_launched;
    char table[CAIRN_PATH_BYTES];

    t->has_launched = true;
    if (!is_relaunch || t->is_relaxed || !cairn_survey_has_ended(&t->survey)) {
        return;
    }
    if (!t->is_stored_carried) {
        free_stored(t);
        t->stored = t->survey.tasks;
        t->stored_count = t->survey.count;
        t->survey.tasks = NULL;
        t->is_stored_carried = true;
    }
    CAIRN_DEBUG(DEBUG_LAUNCH, "srun's job step has ended, so the relaunch gets a new one");
    if (survey(t, false, TRANSLATION_NO_PROGRAM) != SURVEY_DONE || !has_stored_hosts(t)) {
        return;
    }
    cairn_error error;

    (void)cairn_rundir_path(table, t->caller.home, RUNDIR_TASK_TABLE, NULL);
    if (translation_complete(t, &error) == CAIRN_OK) {
        (void)cairn_tasks_write(table, t->survey.tasks, t->survey.count, &error);
    }
}

/* A step that has begun needs no survey to continue. */
static int carry_stored(cairn_translation *t, cairn_run_options *options, const char *reason)
{
    cairn_error error;

    cairn_strings_add(&t->layout.notes, "placement relaxed: the launcher does not place the ranks, since %s", reason);
    cairn_survey_end(&t->survey);
    return translation_carry(t, t->stored, t->stored_count, options, &error) == CAIRN_OK ? CAIRN_TRANSLATED
                                                                                         : fail(t, options, &error);
}

/* Its end could remove the directory in which the carrier is about to make its session. If it fails
 * now, that is no failure of the step, and the script must not read of it. */
static void await_survey(void *context)
{
    cairn_translation *const t = context;

    cairn_survey_await(&t->survey);
    if (t->stored_count == 0 && t->survey.status == 0) {
        cairn_survey_print(&t->survey);
    }
}

/* Cairn's mpirun takes each rank's host from a list that cannot name users. */
static cairn_status refuse_users(const cairn_translation *t, const cairn_run_options *options, cairn_error *error)
{
    for (uint32_t i = 0; options->launcher == &cairn_mpirun && i < t->survey.count; i++) {
        const char *const node = cairn_task_get(&t->survey.tasks[i], TASK_NODE);

        if (strchr(node, '@') != NULL) {
            return cairn_fail(error, CAIRN_E_INVALID,
                              "the host %s is not supported under Cairn: name the user in ~/.ssh/config instead", node);
        }
    }
    return CAIRN_OK;
}

static int carry_surveyed(cairn_translation *t, cairn_run_options *options, const char *table)
{
    const bool is_new = t->stored_count == 0;
    const bool checks = is_new && options->container == NULL; /* only the container has the programs */
    cairn_error error;
    cairn_status status = translation_complete(t, &error);

    if (status != CAIRN_OK || refuse_users(t, options, &error) != CAIRN_OK) {
        return refuse_call(t, options, &error);
    }
    status = checks ? check_programs(t, options, &error) : CAIRN_OK;
    if (t->native[0] != '\0') {
        return run_natively(t, options);
    }
    status = status == CAIRN_OK ? cairn_tasks_write(table, t->survey.tasks, t->survey.count, &error) : status;
    status = status == CAIRN_OK ? translation_carry(t, t->survey.tasks, t->survey.count, options, &error) : status;
    if (t->call.dialect->starts_job_step) {
        t->layout.renew_job_step = renew_job_step;
    }
    t->layout.await_survey = await_survey;
    return status == CAIRN_OK ? CAIRN_TRANSLATED : fail(t, options, &error);
}

/* Hydra would pass a further descriptor on to its local ranks. But the launcher is not the caller's
 * child, and a step that begins again by itself could not get back what it has read from a pipe. */
static void warn_of_descriptors(const cairn_translation *t)
{
    for (size_t i = 1; i < t->request->arguments.count; i++) {
        const char *const word = t->request->arguments.items[i];
        const char *at = strchr(word, '/');

        if (at != NULL && (cairn_take_text(&at, "/dev/fd/") || cairn_take_text(&at, "/proc/self/fd/")) &&
            cairn_leading_u64(at, 0) > STDERR_FILENO) {
            cairn_notify_to(t->caller.notices, CAIRN_WARNING,
                            "'%.100s' names a descriptor, but a launcher gets only the standard streams under Cairn. "
                            "Use a file or standard input instead",
                            word);
            return;
        }
    }
}

int cairn_translate(const cairn_step_request *request, const char *home, cairn_job_kind job, cairn_run_options *options,
                    cairn_translation **translation)
{
    cairn_translation *const t = *translation = calloc(1, sizeof *t);
    char table[CAIRN_PATH_BYTES];
    char reason[REASON_BYTES];
    cairn_error error;

    if (t == NULL) {
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    t->files = -1;
    t->request = request;
    t->container = options->container;
    t->own_hostfile = options->hostfile;
    t->layout.job = job;
    t->layout.fall_back = translation_fall_back;
    t->layout.context = t;
    t->caller = (cairn_caller){.dir = options->dir,
                               .home = home,
                               .step = options->step,
                               .notices = options->kind.is_step ? CAIRN_STEP_NOTICES : STDERR_FILENO};
    (void)cairn_rundir_path(table, t->caller.home, RUNDIR_TASK_TABLE, NULL);
    if (find_run(t, options, &error) != CAIRN_OK || open_parts(t, options, table, &error) != CAIRN_OK) {
        return fail(t, options, &error);
    }
    if (t->stored_count == 0) {
        warn_of_descriptors(t);
    }
    const int examined = examine_call(t, options);

    if (examined != CONTINUE || options->kind.is_native) {
        return examined;
    }
    if (t->call.informs) {
        return survey(t, false, TRANSLATION_NO_PROGRAM) == SURVEY_STOPPED ? cairn_survey_stop_status(&t->caller)
                                                                          : pass_on_result(t);
    }
    t->layout.entry_tool = t->call.dialect->starts_job_step ? t->tool : NULL;
    if (check_allocation(t, &error) != CAIRN_OK) {
        return t->stored_count > 0 ? carry_stored(t, options, "this is no Slurm job") : refuse_call(t, options, &error);
    }
    if (options->kind.is_step) { /* any other run has its temporary files in its snapshots */
        const int supplied = translation_supply(t, options->step);

        if (supplied != CAIRN_TRANSLATED) {
            return supplied;
        }
        rule_out_spares(t, options);
    }
    switch (survey_until_done(t, options)) {
    case SURVEY_DONE:
        return carry_surveyed(t, options, table);
    case SURVEY_REFUSED:
        return t->stored_count > 0 ? carry_stored(t, options, reason_of(&t->survey, reason)) : pass_on_result(t);
    case SURVEY_DISTURBED:
        (void)cairn_fail(&error, CAIRN_E_STATE, "%s cannot start it: %s", t->call.dialect->name,
                         reason_of(&t->survey, reason));
        return fail(t, options, &error);
    case SURVEY_OVERDUE:
    case SURVEY_STOPPED:
        break;
    }
    const int status = cairn_survey_stop_status(&t->caller);

    return status != 0 ? status : CAIRN_EXIT_STOPPED;
}

const char *cairn_translation_complaint(cairn_translation *translation)
{
    const char *const text = cairn_pack_string(&translation->survey.printed[1]);

    return text != NULL ? text : "";
}

void cairn_translation_free(cairn_translation *translation, int exit_status)
{
    cairn_translation *const t = translation;

    if (t == NULL) {
        return;
    }
    cairn_survey_set_status(&t->survey, exit_status);
    cairn_survey_end(&t->survey);
    free_stored(t);
    cairn_close(&t->files);
    cairn_run_record_free(t->record);
    free(t->counts);
    free(t->layout.host_of);
    cairn_allocation_free(&t->layout.pool);
    cairn_strings_free(&t->layout.silent);
    cairn_strings_free(&t->layout.notes);
    cairn_allocation_free(&t->named);
    cairn_allocation_free(&t->given);
    cairn_strings_free(&t->job);
    cairn_strings_free(&t->texts);
    cairn_present_free(&t->present);
    cairn_call_free(&t->call);
    cairn_workdir_free(&t->workdir);
    free(t);
}
