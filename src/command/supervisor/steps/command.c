#include "command/supervisor/steps/command.h"

#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/signals.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/stdin/copy.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_SECONDS  0.02
#define WAIT_SECONDS  0.25 /* the same in a wait that may be long */
#define SIGNAL_STATUS 128
#define ERRORS_MAX    ((size_t)64 << 20)
#define IN_DOUBT      (-1) /* as a result */

/* Returns a signal that has arrived within the time, or -1. */
static int await_signal(int stop_signal, double seconds)
{
    const struct timespec timeout = cairn_timespec(seconds);
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, CAIRN_STEP_FORCE);
    (void)sigaddset(&set, stop_signal);
    return sigtimedwait(&set, NULL, &timeout);
}

cairn_status cairn_step_pause(const char *step, double seconds, int *result)
{
    const double end = cairn_monotonic() + seconds;

    do {
        const int ending = cairn_step_poll_signals(step, 0);

        if (ending != 0) {
            *result = SIGNAL_STATUS + ending;
            return CAIRN_OK;
        }
        if (await_signal(SIGUSR2, fmin(seconds, WAIT_SECONDS)) > 0) {
            return CAIRN_E_STOPPED;
        }
    } while (cairn_monotonic() < end);
    return CAIRN_E_AGAIN;
}

static bool record(const cairn_step_watch *watch, int output)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    const bool is_recorded =
        watch != NULL &&
        cairn_file_read(cairn_proc_path(path, getpid(), "fd/%d", output), ERRORS_MAX, &text, NULL, NULL) == CAIRN_OK &&
        text[0] != '\0' && watch->record(watch->context, text);

    free(text);
    return is_recorded;
}

/* A stop waits for the command until it is forced, or until the effect is recorded. */
static cairn_status await_command(const char *step, const char *name, pid_t pid, const cairn_step_watch *watch,
                                  int output, int *result)
{
    int wait_status = SIGKILL; /* if the wait fails */
    bool is_recorded = false;
    cairn_long_wait wait = {.is_quiet = true}; /* `sbatch --wait` lasts as long as its job */

    while (waitpid(pid, &wait_status, WNOHANG) == 0) {
        cairn_long_wait_tick(&wait, name, pid, "to exit");
        is_recorded = is_recorded || record(watch, output);
        const int ending = cairn_step_poll_signals(step, pid);

        if (ending != 0 ||
            (is_recorded ? await_signal(SIGUSR2, WAIT_SECONDS) : await_signal(CAIRN_STEP_FORCE, POLL_SECONDS)) > 0) {
            (void)kill(pid, SIGKILL);
            (void)cairn_child_wait(pid);
            cairn_long_wait_end(&wait);
            *result = SIGNAL_STATUS + ending;
            return ending != 0 ? CAIRN_OK : CAIRN_E_STOPPED;
        }
    }
    cairn_long_wait_end(&wait);
    *result = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : IN_DOUBT;
    return CAIRN_OK;
}

/* *errors is the command's standard error, which the caller frees. */
static cairn_status run(const char *step, const cairn_step_request *request, const cairn_step_watch *watch, int input,
                        int *result, char **errors, cairn_error *error)
{
    char begun[CAIRN_PATH_BYTES];
    int errors_fd = memfd_create("cairn-errors", MFD_CLOEXEC);
    int output = watch != NULL && watch->is_quiet ? memfd_create("cairn-output", MFD_CLOEXEC) : dup(STDOUT_FILENO);
    sigset_t blocked;
    cairn_strings environment = {0};
    pid_t pid = 0;

    cairn_strings_add(&environment, "*");
    for (size_t i = 0; i < request->environment.count; i++) {
        cairn_strings_add(&environment, "%s", request->environment.items[i]);
    }
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGTERM); /* Slurm sends it to every process of a job that it ends */
    const cairn_child child = {.argv = (const char *const *)request->arguments.items,
                               .program = request->launcher,
                               .env = (const char *const *)environment.items,
                               .fds = {{STDIN_FILENO, input}, {STDOUT_FILENO, output}, {STDERR_FILENO, errors_fd}},
                               .close_others = true,
                               .blocked = &blocked,
                               .death_signal = SIGKILL};
    (void)cairn_rundir_child(begun, step, RUNDIR_STEP_BEGUN, 0, NULL);
    cairn_status status = errors_fd >= 0 && output >= 0 && !environment.has_failed
                              ? cairn_replace_file(begun, "", 0, error)
                              : cairn_fail(error, CAIRN_E_NOMEM, "no memory to start %s", request->launcher);
    if (status == CAIRN_OK && (status = cairn_child_start(&child, &pid, error)) != CAIRN_OK) {
        (void)unlink(begun);
    }
    if (status == CAIRN_OK) {
        status = await_command(step, request->launcher, pid, watch, output, result);
    }
    if (lseek(errors_fd, 0, SEEK_SET) == 0) {
        (void)cairn_file_read_fd(errors_fd, "its standard error", ERRORS_MAX, errors, NULL, NULL);
    }
    cairn_close(&output);
    cairn_close(&errors_fd);
    cairn_strings_free(&environment);
    return status;
}

static bool has_file(const char *step, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_child(path, step, entry, 0, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

static cairn_status run_with_input(const char *step, const cairn_step_request *request, const cairn_step_watch *watch,
                                   int *result, char **errors, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_input_copy copy;

    cairn_input_copy_init(&copy, step);
    (void)cairn_rundir_child(path, step, RUNDIR_STEP_BEGUN, 0, NULL);
    cairn_status status = unlink(path) == 0 || errno == ENOENT ? cairn_sync_directory(step, error)
                                                               : cairn_fail_errno(error, errno, path, "remove");
    status = status == CAIRN_OK ? cairn_input_copy_report_taken(&copy, 0, error) : status;
    while (status == CAIRN_OK && !has_file(step, RUNDIR_STEP_INPUT_END)) {
        const cairn_status paused = cairn_step_pause(step, POLL_SECONDS, result);

        if (paused != CAIRN_E_AGAIN) {
            return paused;
        }
    }
    status = status == CAIRN_OK ? cairn_input_check_step(step, error) : status;
    (void)cairn_rundir_child(path, step, RUNDIR_STEP_INPUT, 0, NULL);
    int input = open(path, O_RDONLY | O_CLOEXEC);
    if (status == CAIRN_OK && input < 0 && errno != ENOENT) {
        status = cairn_fail_errno(error, errno, path, "open");
    }
    status = status == CAIRN_OK ? run(step, request, watch, input, result, errors, error) : status;
    cairn_close(&input);
    return status;
}

static void record_doubt(const char *step, const cairn_step_request *request)
{
    const char *const name = cairn_path_base(request->launcher);

    cairn_inexact_record(&(cairn_inexact){.dir = step},
                         "%s was interrupted, and may or may not have taken effect. It is not repeated, and "
                         "fails in the script: check the queue. Its arguments are in %s",
                         name, step);
    (void)dprintf(STDERR_FILENO, "%s: error: interrupted\n", name);
}

/* Standard input is left to the script, unless the command needs it. Most say so only when they get
 * none, and have done nothing then. */
static bool needs_input(const cairn_step_request *request, const char *errors)
{
    return cairn_scheduler_needs_input(cairn_path_base(request->launcher),
                                       (const char *const *)request->arguments.items, errors);
}

static void pass_errors(const char *errors, const cairn_step_watch *watch)
{
    while (errors != NULL && *errors != '\0') {
        const size_t length = strcspn(errors, "\n") + (strchr(errors, '\n') != NULL);

        if (watch == NULL || !cairn_starts_with(errors, watch->omitted)) {
            (void)cairn_write_all(STDERR_FILENO, errors, length);
        }
        errors += length;
    }
}

cairn_status cairn_step_execute(const char *step, const cairn_step_request *request, const cairn_step_watch *watch,
                                int *result, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    char *errors = NULL;

    *result = IN_DOUBT;
    if (!has_file(step, RUNDIR_STEP_BEGUN)) {
        status = cairn_step_request_adopt(request, error);
        if (status == CAIRN_OK) {
            status = needs_input(request, NULL) ? run_with_input(step, request, watch, result, &errors, error)
                                                : run(step, request, watch, CAIRN_CHILD_NULL, result, &errors, error);
        }
    }
    if (status == CAIRN_OK && *result > 0 && errors != NULL && needs_input(request, errors)) {
        free(errors);
        errors = NULL;
        status = run_with_input(step, request, watch, result, &errors, error);
    }
    pass_errors(errors, watch);
    free(errors);
    if (status == CAIRN_OK && *result == IN_DOUBT) {
        record_doubt(step, request);
        *result = CAIRN_EXIT_FAILURE;
    }
    return status;
}
