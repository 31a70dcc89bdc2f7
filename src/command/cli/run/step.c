/* `cairn step STEPDIR OPTIONS`: supervises one step of a script. Only the script's supervisor
 * starts it (supervisor/steps/child.h). OPTIONS are those of the run. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/settings.h"
#include "command/cli/sbatch/script/call.h"
#include "command/cli/sbatch/submission.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/join.h"
#include "command/supervisor/steps/signals.h"
#include "command/supervisor/supervisor.h"
#include "command/supervisor/translation/translation.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/limits.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static int fail(const cairn_run_options *options, const cairn_error *error)
{
    (void)dprintf(CAIRN_STEP_NOTICES, "cairn: step %u: %s\n", options->step, error->text);
    return error->status == CAIRN_E_CORRUPT ? CAIRN_EXIT_NO_SNAPSHOT : CAIRN_EXIT_CANNOT_WRITE;
}

static cairn_status redirect(int target, const char *step, cairn_rundir_entry entry, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, step, entry, 0, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    const cairn_status status =
        fd >= 0 && dup2(fd, target) >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");

    cairn_close(&fd);
    return status;
}

static cairn_status open_streams(const char *step, const cairn_step_request *request, cairn_error *error)
{
    const cairn_status status = redirect(STDOUT_FILENO, step, RUNDIR_STEP_OUTPUT, error);

    return status == CAIRN_OK ? redirect(STDERR_FILENO, step,
                                         request->merges_errors != 0 ? RUNDIR_STEP_OUTPUT : RUNDIR_STEP_ERRORS, error)
                              : status;
}

static void inherit(run_settings *settings)
{
    cairn_run_options *const options = &settings->run;
    const bool uses_srun = strcmp(settings->launcher, cairn_srun.name) == 0;

    options->ranks = 0;
    options->launcher = cairn_launcher_named(settings->launcher);
    options->launcher_arguments = uses_srun ? settings->srun_args : settings->mpirun_args;
    options->in_place = options->spares > 0;
}

/* The launcher has refused the request, or had nothing to launch. */
static int end_unstarted(const cairn_run_options *options, int result)
{
    cairn_error error;

    (void)fflush(NULL);
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        const int failure = cairn_sync_descriptor(fd);

        if (failure != 0) {
            (void)cairn_fail_errno(&error, failure, "its output", "sync");
            return fail(options, &error);
        }
    }
    if (cairn_step_result_write(options->dir, result, &error) != CAIRN_OK) {
        return fail(options, &error);
    }
    cairn_step_discard_state(options->dir);
    return CAIRN_EXIT_OK;
}

static int execute(const cairn_run_options *options, const cairn_step_request *request)
{
    cairn_error error;
    int result = 0;
    cairn_status status = open_streams(options->dir, request, &error);

    status = status == CAIRN_OK ? script_call_execute(options->dir, request, &result, &error) : status;
    if (status == CAIRN_E_STOPPED) {
        return CAIRN_EXIT_STOPPED;
    }
    return status == CAIRN_OK ? end_unstarted(options, result) : fail(options, &error);
}

/* DIR may have been submitted once, and now be resumed in another way. */
static cairn_job_kind job_kind(const char *step)
{
    char dir[CAIRN_PATH_BYTES];
    const cairn_scheduler_start start = submitter_this_start();
    batch_state state = {0};
    batch_submission submission = {0};
    cairn_job_kind kind = CAIRN_JOB_OTHER;

    if (start.id[0] != '\0' && cairn_step_locate(step, dir, &(uint64_t){0}) &&
        FIELDS_READ(dir, &state, NULL) == CAIRN_OK && fields_equal(state.job, start.id)) {
        (void)FIELDS_READ(dir, &submission, NULL);
        kind = submission.guard_period != NULL ? CAIRN_JOB_NO_KILL : CAIRN_JOB_ENDS_WITH_HOST;
    }
    FIELDS_FREE(&state);
    FIELDS_FREE(&submission);
    return kind;
}

static int run_translated(const cairn_run_options *options, const cairn_step_request *request, bool has_begun)
{
    cairn_error error;

    cairn_limits_lift();
    if (has_begun && open_streams(options->dir, request, &error) != CAIRN_OK) {
        return fail(options, &error);
    }
    if (!has_begun && !options->kind.is_native && cairn_join_is_due(options, request)) {
        return cairn_join(options, &error) == CAIRN_OK ? end_unstarted(options, 0) : fail(options, &error);
    }
    return cairn_supervise(options);
}

/* `status` is that of this supervisor. A step that is to continue has not failed. */
static int status_for_slurm(const char *step, int status)
{
    char path[CAIRN_PATH_BYTES];
    char text[8];
    int result = 0;

    if (cairn_file_read_line(cairn_step_path(path, step, RUNDIR_STEP_JOINED_STATUS), text, sizeof text)) {
        return (int)cairn_leading_u64(text, 0);
    }
    if (cairn_step_result_read(step, &result, NULL) == CAIRN_OK) {
        return result;
    }
    return status == CAIRN_EXIT_STOPPED || status == CAIRN_EXIT_AGAIN ? 0 : status;
}

/* A step that has begun must not be skipped because this allocation does not suit it. So the reason
 * goes to the user, and the script sees nothing. */
static int supervise(cairn_run_options *options, const cairn_step_request *request)
{
    const bool has_begun = cairn_rundir_has(options->dir, RUNDIR_RECORD);
    cairn_translation *translation = NULL;
    char waiting[CAIRN_PATH_BYTES];
    cairn_error error;

    (void)cairn_rundir_path(waiting, options->dir, RUNDIR_WAITING, NULL);
    cairn_long_wait_report_to(CAIRN_STEP_NOTICES, waiting);
    if (cairn_step_request_is_command(request)) {
        return execute(options, request);
    }
    if (cairn_step_has(options->dir, RUNDIR_STEP_JOINED)) { /* an earlier supervisor has died before the result */
        return open_streams(options->dir, request, &error) == CAIRN_OK ? end_unstarted(options, 0)
                                                                       : fail(options, &error);
    }
    if (!has_begun && open_streams(options->dir, request, &error) != CAIRN_OK) {
        return fail(options, &error);
    }
    int status = cairn_translate(request, options->dir, job_kind(options->dir), options, &translation);

    if (status == CAIRN_TRANSLATED) {
        status = run_translated(options, request, has_begun);
    } else if (status == CAIRN_REFUSES_RUN) {
        status = CAIRN_EXIT_USAGE;
    } else if (status != CAIRN_EXIT_CANNOT_WRITE && status != CAIRN_EXIT_STOPPED && status != CAIRN_EXIT_GAVE_UP &&
               status != CAIRN_EXIT_NO_SNAPSHOT) {
        const bool is_killed = cairn_step_pass_signals(options->dir, 0) != 0; /* by the script */

        status = has_begun && !is_killed ? CAIRN_EXIT_NO_SNAPSHOT : end_unstarted(options, status & ~CAIRN_OF_LAUNCHER);
    }
    if (status == CAIRN_EXIT_OK && cairn_step_request_family(request) == LAUNCHER_SLURM &&
        cairn_step_has(options->dir, RUNDIR_STEP_JOINED)) {
        cairn_join_hold(options);
    }
    cairn_translation_free(translation, status_for_slurm(options->dir, status));
    return status;
}

/* Whether the user has typed one call of a launcher, which runs as a script because of a wrapper, or
 * because an earlier release has begun it. */
static bool is_only_wrapped(const char *dir)
{
    cairn_invocation invocation = {0};
    const bool is_one = cairn_invocation_read(dir, &invocation, NULL) == CAIRN_OK && invocation.in_front != 0 &&
                        invocation.job.count > 0 && run_is_launcher((const char *const *)invocation.job.items);

    cairn_invocation_free(&invocation);
    return is_one;
}

/* The script's supervisor has checked the topics. */
static void start_debug_log(const char *dir, uint32_t step)
{
    char name[32];

    (void)snprintf(name, sizeof name, "step%u", step);
    (void)cairn_rundir_debug_start(name, NULL);
    cairn_rundir_debug_open(dir, false);
}

int cairn_cli_run_step(int argc, char **argv)
{
    run_settings settings = run_default_settings(&cairn_run_usage);
    cairn_run_options *const options = &settings.run;
    cairn_step_request request = {0};
    char dir[CAIRN_PATH_BYTES];
    char resume_command[CAIRN_SHELL_COMMAND_BYTES];
    const char *step = NULL;
    uint64_t number = 0;
    cairn_error error;
    int status = run_read_options(&settings, argc, argv, &step);

    if (status == RUN_CONTINUE && (step == NULL || !cairn_step_locate(step, dir, &number) ||
                                   fcntl(CAIRN_STEP_NOTICES, F_SETFD, FD_CLOEXEC) != 0)) {
        (void)fputs("cairn: step: only the supervisor of a job script starts this command\n", stderr);
        status = CAIRN_EXIT_USAGE;
    }
    if (status == RUN_CONTINUE) {
        options->resume_command = cairn_shell_command(resume_command, "resume", dir);
        options->dir = step;
        options->step = (uint32_t)number;
        cairn_privacy_follow(dir);
        start_debug_log(dir, options->step);
        options->kind = cairn_script_step;
        options->kind.outlasts_failure = number == 1 && is_only_wrapped(dir);
        options->back_to = cairn_debugging_read(step).from;
        inherit(&settings);
        status = cairn_step_request_read(step, &request, &error) == CAIRN_OK &&
                         cairn_translate_paths(step, &request, &error) == CAIRN_OK
                     ? supervise(options, &request)
                     : fail(options, &error);
    }
    cairn_step_request_free(&request);
    cairn_strings_free(&settings.given);
    return status;
}
