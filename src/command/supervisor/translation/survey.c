#include "command/supervisor/translation/survey.h"

#include "command/supervisor/launcher/hydra/hosts.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/end.h"
#include "command/supervisor/steps/signals.h"
#include "command/supervisor/translation/dialect.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK_SECONDS    0.2
#define EXIT_SECONDS    0.002 /* between two looks at a launcher that has closed its streams */
#define RELEASE_SECONDS 5.0   /* for srun to end its step */
#define LINGER_SECONDS  30.0  /* for a launcher to exit after all its tasks have reported */
#define LOOK_SECONDS    2.0   /* between two looks for reports whose notices have not come */
#define SIGNAL_STATUS   128
#define HYDRA_FAILURE   255

/* What launchers print when the cluster has failed, and not the request. */
static const char *const disturbances[] = {
    "Unable to contact slurm controller",
    "Unable to confirm allocation",
    "Socket timed out",
    "Connection refused",
    "Communication connection failure",
    "Zero Bytes were transmitted",
    "Task launch for",
    "Node failure",
    "already completing",
    "has expired",
    "Duplicate job id",
    "CANCELLED AT",
    "Job step aborted",
    "daemon has unexpectedly failed",
    "has lost communication",
    "unable to reliably start",
    "Launch proxy failed",
    "Unable to run bstrap_proxy",
};

static bool is_pending(int signal)
{
    sigset_t pending;

    return sigpending(&pending) == 0 && sigismember(&pending, signal) == 1;
}

/* Returns whether the script's supervisor has told this step to ask anew, and forgets that. */
static bool take_order_to_ask_anew(const cairn_caller *caller)
{
    sigset_t order;

    (void)sigemptyset(&order);
    (void)sigaddset(&order, CAIRN_STEP_ASK_ANEW);
    return caller->step != 0 && sigtimedwait(&order, NULL, &(struct timespec){0}) > 0;
}

int cairn_survey_stop_status(const cairn_caller *caller)
{
    char by[128];

    if (is_pending(SIGUSR2) || is_pending(SIGTERM) || is_pending(CAIRN_STEP_FORCE)) {
        return CAIRN_EXIT_STOPPED;
    }
    if (caller->step == 0) {
        const bool is_stopped =
            is_pending(SIGINT) || is_pending(SIGHUP) || cairn_stop_read(caller->dir, by, sizeof by) != CAIRN_STOP_NONE;

        return is_stopped ? CAIRN_EXIT_STOPPED : 0;
    }
    const int signal = cairn_step_poll_signals(caller->dir, 0);

    return signal != 0 ? cairn_step_verdict_on_signal(caller->dir, signal).exit_status : 0;
}

bool cairn_survey_pause(const cairn_caller *caller, double seconds)
{
    const double until = cairn_monotonic() + seconds;

    while (cairn_survey_stop_status(caller) == 0 && cairn_monotonic() < until) {
        (void)poll(NULL, 0, cairn_ms_until(cairn_monotonic() + TICK_SECONDS));
    }
    return cairn_survey_stop_status(caller) == 0;
}

/* ---------------------------------------------------------------- the launcher */

static int before_exec(void *context)
{
    const cairn_step_request *const request = context;

    (void)umask((mode_t)request->umask);
    for (size_t i = 0; i < request->limits.count; i++) {
        cairn_task_set_limit(request->limits.items[i]);
    }
    return 0;
}

static cairn_status start(cairn_launcher_survey *survey, const cairn_step_request *request,
                          const cairn_command *command, bool holds, cairn_error *error)
{
    int ends[3][2] = {{-1, -1}, {-1, -1}, {-1, -1}};
    bool is_ready = !command->arguments.has_failed && !command->environment.has_failed;

    for (size_t i = holds ? 0 : 1; i < CAIRN_COUNT_OF(ends); i++) {
        is_ready = is_ready && pipe2(ends[i], O_CLOEXEC) == 0;
    }
    const cairn_child launcher = {
        .argv = (const char *const *)command->arguments.items,
        .program = request->launcher,
        .env = (const char *const *)command->environment.items,
        .fds = {{STDIN_FILENO, holds ? ends[0][0] : CAIRN_CHILD_NULL},
                {STDOUT_FILENO, ends[1][1]},
                {STDERR_FILENO, ends[2][1]}},
        .close_others = true,
        .new_group = true,
        .default_signals = true,
        .death_signal = SIGTERM,
        .before_exec = before_exec,
        .context = (void *)(uintptr_t)request,
    };
    const cairn_status status = is_ready ? cairn_child_start(&launcher, &survey->pid, error)
                                         : cairn_fail(error, CAIRN_E_NOMEM, "no memory or descriptors for a launcher");

    survey->input = ends[0][1];
    cairn_close(&ends[0][0]);
    for (size_t i = 0; i < CAIRN_COUNT_OF(survey->pipes); i++) {
        survey->pipes[i] = ends[i + 1][0];
        cairn_close(&ends[i + 1][1]);
    }
    return status;
}

static void take_notices(cairn_launcher_survey *survey)
{
    cairn_pack *const out = &survey->printed[0];

    while (cairn_pack_string(out) != NULL) {
        char *const line = (char *)out->data + survey->scanned;
        const char *const end = memchr(line, '\n', out->bytes - survey->scanned);

        if (end == NULL) {
            return;
        }
        const size_t length = (size_t)(end + 1 - line);
        const char *at = memmem(line, length, CAIRN_TASK_NOTICE, strlen(CAIRN_TASK_NOTICE));

        if (cairn_take_text(&at, CAIRN_TASK_NOTICE) && cairn_take_u32(&at, &survey->count)) {
            survey->notices++;
            out->bytes -= length;
            memmove(line, line + length, out->bytes - survey->scanned);
        } else {
            survey->scanned += length;
        }
    }
}

/* Returns whether anything was readable. */
static bool read_output(cairn_launcher_survey *survey, double seconds)
{
    struct pollfd fds[] = {{.fd = survey->pipes[0], .events = POLLIN}, {.fd = survey->pipes[1], .events = POLLIN}};
    const bool is_readable = poll(fds, CAIRN_COUNT_OF(fds), cairn_ms_until(cairn_monotonic() + seconds)) > 0;
    char data[16384];

    for (size_t i = 0; is_readable && i < CAIRN_COUNT_OF(fds); i++) {
        const ssize_t bytes = fds[i].revents != 0 ? read(fds[i].fd, data, sizeof data) : -1;

        if (bytes == 0) {
            cairn_close(&survey->pipes[i]);
        }
        cairn_pack_bytes(&survey->printed[i], data, bytes > 0 ? (size_t)bytes : 0);
    }
    take_notices(survey);
    return is_readable;
}

/* Waits a moment, and returns whether the launcher has ended. The supervisor may have reaped it. */
static bool has_ended(cairn_launcher_survey *survey)
{
    int status = 0;

    (void)read_output(survey, survey->pipes[0] >= 0 || survey->pipes[1] >= 0 ? TICK_SECONDS : EXIT_SECONDS);
    if (survey->pid > 0 && waitpid(survey->pid, &status, WNOHANG) != 0) {
        survey->pid = 0;
        survey->status = WIFSIGNALED(status) ? SIGNAL_STATUS + WTERMSIG(status) : WEXITSTATUS(status);
        while (read_output(survey, 0)) {
        }
    }
    return survey->pid == 0;
}

/* Tasks that hold resources end with their input. An srun that still waits for them needs a
 * signal. */
static void release(cairn_launcher_survey *survey)
{
    const double until = cairn_monotonic() + RELEASE_SECONDS;

    cairn_close(&survey->input);
    if (survey->pid > 0 && survey->tasks == NULL) {
        (void)kill(survey->pid, SIGTERM);
    }
    while (survey->pid > 0 && !has_ended(survey)) {
        if (cairn_monotonic() > until) {
            (void)kill(survey->pid, SIGKILL);
        }
    }
}

/* ---------------------------------------------------------------- its result */

static cairn_survey_outcome disturbed(cairn_launcher_survey *survey, const cairn_error *error)
{
    cairn_pack_printf(&survey->printed[1], "cairn: %s\n", error->text);
    return SURVEY_DISTURBED;
}

static cairn_survey_outcome read_reports(cairn_launcher_survey *survey)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (survey->count > 0 && (survey->tasks = calloc(survey->count, sizeof *survey->tasks)) == NULL) {
        (void)cairn_fail(&error, CAIRN_E_NOMEM, "no memory for %u tasks", survey->count);
        return disturbed(survey, &error);
    }
    for (uint32_t i = 0; i < survey->count; i++) {
        (void)cairn_rundir_child(path, survey->directory, RUNDIR_TASK_REPORT, i, NULL);
        if (cairn_task_read(path, 0, &survey->tasks[i], NULL, &error) != CAIRN_OK) {
            return disturbed(survey, &error);
        }
    }
    return SURVEY_DONE;
}

/* A site's wrapper or plugin may divert or hold back the launcher's output, and with it the
 * notices. Only files that are listed are opened, since a file system may remember that one was
 * missing. */
static bool has_all_reports(cairn_launcher_survey *survey, const cairn_dialect *dialect)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *ranks = NULL;
    size_t count = 0;
    bool is_complete = cairn_rundir_list(survey->directory, RUNDIR_TASK_REPORT, &ranks, &count, NULL) == CAIRN_OK;

    for (size_t i = 0; is_complete && i < count; i++) {
        cairn_step_task task = {0};

        (void)cairn_rundir_child(path, survey->directory, RUNDIR_TASK_REPORT, ranks[i], NULL);
        is_complete = cairn_task_read(path, 0, &task, NULL, NULL) == CAIRN_OK &&
                      cairn_leading_u64(cairn_task_getenv(&task, dialect->size_variable), 0) == count;
        cairn_strings_free(&task);
    }
    free(ranks);
    if (!is_complete || count == 0) {
        return false;
    }
    survey->count = (uint32_t)count;
    return true;
}

bool cairn_survey_was_cut(const cairn_launcher_survey *survey)
{
    const int signal = survey->status - SIGNAL_STATUS; /* mpirun has other statuses in that range */

    /* Hydra dies of SIGPIPE if the tasks are gone before it has sent them the end of its input. */
    return signal == SIGKILL || signal == SIGTERM || signal == SIGPIPE || signal == SIGUSR1 || signal == SIGUSR2 ||
           survey->status == CAIRN_EXIT_CANNOT_WRITE;
}

static bool has_printed(const cairn_launcher_survey *survey, const char *text)
{
    const cairn_pack *const errors = &survey->printed[1];

    return errors->bytes > 0 && memmem(errors->data, errors->bytes, text, strlen(text)) != NULL;
}

bool cairn_survey_has_collided(const cairn_launcher_survey *survey)
{
    return has_printed(survey, "session_dir");
}

static cairn_survey_outcome judge_failure(const cairn_launcher_survey *survey)
{
    bool is_disturbed = cairn_survey_was_cut(survey);

    for (size_t i = 0; i < CAIRN_COUNT_OF(disturbances); i++) {
        is_disturbed |= has_printed(survey, disturbances[i]);
    }
    return is_disturbed ? SURVEY_DISTURBED : SURVEY_REFUSED;
}

cairn_survey_outcome cairn_survey_run(cairn_launcher_survey *survey, const cairn_step_request *request,
                                      const cairn_command *command, bool holds)
{
    double next_look = cairn_monotonic() + LOOK_SECONDS;
    cairn_long_wait wait = {.is_quiet = holds}; /* srun may queue behind other steps for hours */
    const cairn_dialect *const dialect = cairn_dialect_of(request);
    unsigned stuck_looks = 0; /* in a row, at which Hydra has waited for a host that it cannot reach */
    bool is_complete = false;
    bool is_overdue = false;
    cairn_error error;

    (void)take_order_to_ask_anew(survey->caller); /* it was meant for an earlier survey */
    if (start(survey, request, command, holds, &error) != CAIRN_OK) {
        return disturbed(survey, &error);
    }
    while (!is_complete && !is_overdue && stuck_looks < 2 && cairn_survey_stop_status(survey->caller) == 0 &&
           !has_ended(survey)) {
        cairn_long_wait_tick(&wait, command->arguments.items[0], survey->pid,
                             holds ? CAIRN_STEP_QUEUED : "to place the ranks");
        is_complete = survey->notices > 0 && survey->notices >= survey->count;
        if (!is_complete && cairn_monotonic() > next_look) {
            is_complete = holds && has_all_reports(survey, dialect);
            stuck_looks = dialect->is_hydra && cairn_hydra_has_lost_starter(survey->pid) ? stuck_looks + 1 : 0;
            next_look = cairn_monotonic() + LOOK_SECONDS;
        }
        is_overdue = take_order_to_ask_anew(survey->caller);
    }
    cairn_long_wait_end(&wait);
    if (is_complete) {
        return read_reports(survey);
    }
    if (cairn_survey_stop_status(survey->caller) != 0) {
        return SURVEY_STOPPED;
    }
    if (is_overdue) {
        return SURVEY_OVERDUE;
    }
    if (survey->pid > 0) { /* Hydra is stuck */
        (void)kill(-survey->pid, SIGKILL);
        release(survey);
        survey->status = HYDRA_FAILURE;
        return SURVEY_DISTURBED;
    }
    if (survey->status == 0 && survey->notices == 0) {
        (void)has_all_reports(survey, dialect);
    }
    return survey->status != 0 ? judge_failure(survey) : read_reports(survey);
}

void cairn_survey_await(cairn_launcher_survey *survey)
{
    const double until = cairn_monotonic() + LINGER_SECONDS;
    cairn_long_wait wait = {.is_quiet = true};

    while (survey->input < 0 && survey->pid > 0 && cairn_survey_stop_status(survey->caller) == 0 &&
           !has_ended(survey)) {
        cairn_long_wait_tick(&wait, "the launcher", survey->pid, "to exit after placing the ranks");
        if (cairn_monotonic() > until) {
            cairn_notify_to(survey->caller->notices, CAIRN_NOTE,
                            "the launcher has not exited %g s after placing the ranks, so Cairn ends it and continues",
                            LINGER_SECONDS);
            (void)kill(-survey->pid, SIGTERM); /* it may be a wrapper with children */
            release(survey);
        }
    }
    cairn_long_wait_end(&wait);
}

/* srun tells of its tasks' end at once, but may take seconds to exit. */
bool cairn_survey_has_ended(cairn_launcher_survey *survey)
{
    const size_t known = survey->printed[1].bytes;
    const double until = cairn_monotonic() + RELEASE_SECONDS;

    while (!has_ended(survey) && survey->printed[1].bytes > known && cairn_monotonic() < until) {
    }
    return survey->pid == 0;
}

void cairn_survey_rename(cairn_launcher_survey *survey, const char *tool, const char *name)
{
    const char *rest = cairn_pack_string(&survey->printed[1]);
    cairn_pack text = {0};

    if (rest == NULL) {
        return;
    }
    for (const char *found; (found = strstr(rest, tool)) != NULL; rest = found + strlen(tool)) {
        cairn_pack_printf(&text, "%.*s%s", (int)(found - rest), rest, name);
    }
    cairn_pack_printf(&text, "%s", rest);
    free(survey->printed[1].data);
    survey->printed[1] = text;
}

void cairn_survey_print(const cairn_launcher_survey *survey)
{
    (void)cairn_write_all(STDOUT_FILENO, survey->printed[0].data, survey->printed[0].bytes);
    (void)cairn_write_all(STDERR_FILENO, survey->printed[1].data, survey->printed[1].bytes);
}

/* ---------------------------------------------------------------- beginning and end */

/* A new name, since other hosts may have cached what was under an earlier one. */
cairn_status cairn_survey_begin(cairn_launcher_survey *survey, const cairn_caller *caller, cairn_error *error)
{
    cairn_survey_end(survey);
    *survey = (cairn_launcher_survey){.caller = caller, .input = -1, .pipes = {-1, -1}};
    (void)cairn_rundir_numbered(survey->directory, caller->home, RUNDIR_SURVEY, (uint64_t)cairn_wall_ms(), NULL);
    return cairn_make_directories_unsynced(survey->directory, &(unsigned){0}, error);
}

/* srun copies its input to all tasks, unless it has ended. */
void cairn_survey_set_status(const cairn_launcher_survey *survey, int exit_status)
{
    if (exit_status != 0 && survey->pid > 0 && survey->input >= 0) {
        (void)signal(SIGPIPE, SIG_IGN);
        (void)cairn_write_all(survey->input, &(uint8_t){(uint8_t)exit_status}, 1);
    }
}

void cairn_survey_end(cairn_launcher_survey *survey)
{
    if (survey->directory[0] == '\0') {
        return;
    }
    release(survey);
    (void)cairn_remove_tree(survey->directory, NULL);
    for (size_t i = 0; i < CAIRN_COUNT_OF(survey->pipes); i++) {
        cairn_close(&survey->pipes[i]);
        free(survey->printed[i].data);
    }
    for (uint32_t i = 0; survey->tasks != NULL && i < survey->count; i++) {
        cairn_strings_free(&survey->tasks[i]);
    }
    free(survey->tasks);
    *survey = (cairn_launcher_survey){0};
}
