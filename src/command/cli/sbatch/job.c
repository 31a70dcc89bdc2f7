#include "command/cli/sbatch/job.h"

#include "command/cli/run/remember.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/clock.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/guard.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/job_log.h"
#include "command/cli/sbatch/request.h"
#include "command/supervisor/launcher/slurm.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#include <inttypes.h>
#include <math.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONTINUE        (-1) /* instead of an exit status */
#define IDLE_STARTS_MAX 5
#define REREAD_MIN      10.0 /* seconds between two looks at the time limit, which may change */
#define REREAD_MAX      600.0
#define NOTE(...)       slurm_log(j->log, j->start.id, __VA_ARGS__)

typedef struct job {
    cairn_strings submission, state;
    slurm_start start;
    char dir[CAIRN_PATH_BYTES], log[CAIRN_PATH_BYTES];
    bool is_first_start; /* of this submission */
    sigset_t signals;
    pid_t supervisor;
    bool is_stopping;
    int exit_status; /* CONTINUE until it is decided what becomes of the run */
} job;

static cairn_status save(job *j, cairn_error *error)
{
    return fields_write(j->dir, RUNDIR_SBATCH_STATE, &j->state, error);
}

/* ---------------------------------------------------------------- the end of a start */

static int end_run(job *j, int status)
{
    fields_set(&j->state, "status", "%d", status);
    cairn_strings_remove(&j->state, "continues");
    (void)save(j, NULL);
    chain_end(j->dir, &j->state);
    NOTE("the run ends with status %d", status);
    return status;
}

/* The user's log gets the reason why the run does not continue. */
static int abandon(job *j, int status, const char *why)
{
    NOTE("%s", why);
    slurm_log(NULL, j->start.id, "%s. To resume the run: cairn sbatch --resume %s", why, j->start.id);
    return end_run(j, status);
}

static int continue_run(job *j, const char *why)
{
    const char *const most = fields_get(&j->submission, "requeues");
    slurm_job next;

    if (most != NULL && fields_number(&j->state, "starts") > cairn_leading_u64(most, 0)) {
        return abandon(j, CAIRN_EXIT_GAVE_UP, "not requeued, since the limit of CAIRN_REQUEUES is reached");
    }
    if (fields_get(&j->state, "next") == NULL) {
        NOTE("%s; requeueing", why);
        const slurm_fate fate = slurm_requeue(&j->start, false);

        if (fate == SLURM_REQUEUED) {
            return CAIRN_EXIT_STOPPED;
        }
        if (fate == SLURM_CANCELLED) {
            return abandon(j, CAIRN_EXIT_STOPPED, "cancelled");
        }
        if (!chain_extend(j->dir, &j->submission, &j->state)) {
            return abandon(j, CAIRN_EXIT_AGAIN, "the job could neither be requeued nor followed by another");
        }
    } else if (slurm_read_job(fields_get(&j->state, "next"), &next) && !slurm_job_is_active(&next)) {
        return abandon(j, CAIRN_EXIT_STOPPED, "stopped, and the job that was to follow has been cancelled");
    }
    NOTE("%s; job %s continues", why, fields_get(&j->state, "next"));
    fields_set(&j->state, "continues", "1");
    (void)save(j, NULL);
    chain_hand_over(j->dir, &j->state);
    return CAIRN_EXIT_STOPPED;
}

/* On a node that was cut off, this start may outlive the beginning of the next one. */
static bool is_superseded(const job *j)
{
    cairn_strings stored = {0};
    const bool is = fields_read(j->dir, RUNDIR_SBATCH_STATE, &stored, NULL) == CAIRN_OK &&
                    (!fields_equal(&stored, "job", j->start.id) || fields_get(&stored, "continues") != NULL ||
                     fields_number(&stored, "restarts") != j->start.restarts);

    cairn_strings_free(&stored);
    return is;
}

/* If Slurm is ending the job, this does not wait for the last snapshot: SIGKILL may come first. */
static void follow_slurm(job *j)
{
    slurm_job said;
    const slurm_fate fate = j->exit_status == CONTINUE ? slurm_fate_of(&j->start, &said) : SLURM_SILENT;

    if (j->exit_status == CONTINUE && (fate == SLURM_REQUEUED || is_superseded(j))) {
        NOTE("another start continues the run");
        j->exit_status = CAIRN_EXIT_STOPPED;
    } else if (fate == SLURM_INTERRUPTED) {
        j->exit_status = continue_run(j, "Slurm is ending the job");
    } else if (fate == SLURM_CANCELLED) {
        j->exit_status = abandon(j, CAIRN_EXIT_STOPPED, "cancelled");
    }
}

static int conclude(job *j, int status)
{
    char by[128];

    if (status == CAIRN_EXIT_OK && j->exit_status == CONTINUE && !is_superseded(j)) {
        (void)end_run(j, status);
        contents_remove_bulk(j->dir);
        return status;
    }
    follow_slurm(j);
    if (j->exit_status != CONTINUE) {
        return j->exit_status;
    }
    if (contents_is_own_status(j->dir, status)) {
        return end_run(j, status);
    }
    const cairn_stop_kind request = cairn_stop_read(j->dir, by, sizeof by);
    if (status == CAIRN_EXIT_STOPPED && request == CAIRN_STOP_FOR_GOOD) {
        return abandon(j, status, "stopped by `cairn stop`");
    }
    if (status == CAIRN_EXIT_STOPPED && (request == CAIRN_STOP_YIELD || cairn_rundir_is_held(j->dir, false, NULL))) {
        return abandon(j, status, "another `cairn run` has taken over");
    }
    if (status == CAIRN_EXIT_STOPPED || status == 128 + SIGKILL || status == 128 + SIGTERM) {
        return continue_run(j, status == CAIRN_EXIT_STOPPED ? "stopped after a last snapshot" : "cairn run was killed");
    }
    return end_run(j, status);
}

/* ---------------------------------------------------------------- while the script runs */

static void stop(job *j, const char *why)
{
    if (!j->is_stopping) {
        NOTE("%s: taking a last snapshot", why);
        (void)kill(j->supervisor, SIGUSR2); /* a second SIGTERM would kill at once */
    }
    j->is_stopping = true;
}

static void forward(job *j, int number, bool is_for_script)
{
    NOTE("sending signal %d to %s", number, is_for_script ? "the script" : "the steps");
    if (is_for_script) {
        char path[CAIRN_PATH_BYTES];

        (void)cairn_rundir_path(path, j->dir, RUNDIR_STATUS, NULL);
        (void)cairn_path_format(path, NULL, "%s/signal-%d", path, number);
        (void)cairn_replace_file(path, "", 0, &(cairn_error){0});
    } else {
        (void)sigqueue(j->supervisor, SIGRTMIN, (union sigval){.sival_int = number});
    }
}

/* An end that Slurm has named stays while slurmctld is away. */
static void read_end(const job *j, job_clock *clock)
{
    const double left = cairn_allocation_seconds_left();
    slurm_job said;

    if (isfinite(left) || !isfinite(clock->end) || slurm_read_job(j->start.id, &said)) {
        clock->end = cairn_monotonic() + left;
    }
}

/* Acts on the time, and returns when to do so again. */
static double keep_time(job *j, job_clock *clock, batch_signal *user)
{
    if (j->is_stopping) {
        return HUGE_VAL;
    }
    read_end(j, clock);
    const double now = cairn_monotonic();
    if (user->number != 0 && now >= job_clock_signal(clock) && isfinite(clock->end)) {
        forward(j, user->number, user->is_for_script);
        user->number = 0;
    }
    if (now >= job_clock_stop(clock)) {
        stop(j, "the time limit is near");
    }
    const double due = user->number != 0 && isfinite(clock->end) ? job_clock_signal(clock) : job_clock_stop(clock);
    return fmin(fmax(due, now + 1), now + fmax(REREAD_MIN, fmin((clock->end - now) / 4, REREAD_MAX)));
}

static int supervise(job *j, job_clock *clock)
{
    const char *const given = fields_get(&j->submission, "signal");
    batch_signal user = {0};
    double due = 0;
    int status = 0;

    (void)(given != NULL && request_parse_signal(given, &user));
    clock->signal_seconds = user.seconds;
    while (waitpid(j->supervisor, &status, WNOHANG) != j->supervisor) {
        due = cairn_monotonic() >= due ? keep_time(j, clock, &user) : due;
        const struct timespec timeout = cairn_timespec(fmin(due - cairn_monotonic(), REREAD_MAX));
        const int number = sigtimedwait(&j->signals, NULL, &timeout);

        if (number == SIGTERM) {
            follow_slurm(j);
            stop(j, "asked to stop");
        } else if (number == SUBMISSION_WAKE_SIGNAL) {
            due = 0;
        } else if (number > 0 && number != SIGCHLD) {
            forward(j, number, true);
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* ---------------------------------------------------------------- the beginning of a start */

/* As the kernel does it: the interpreter, and all the rest of the line as one argument. */
static void add_interpreter(const char *line, cairn_strings *argv)
{
    const char *const name = line + 2 + strspn(line + 2, " \t");
    const size_t length = strcspn(name, " \t");
    const char *const rest = name + length + strspn(name + length, " \t");
    size_t rest_length = strlen(rest);

    while (rest_length > 0 && strchr(" \t", rest[rest_length - 1]) != NULL) {
        rest_length--;
    }
    cairn_strings_add(argv, "%.*s", (int)length, name);
    if (rest_length > 0) {
        cairn_strings_add(argv, "%.*s", (int)rest_length, rest);
    }
}

static cairn_status launch(job *j, cairn_error *error)
{
    char script[CAIRN_PATH_BYTES];
    cairn_strings argv = {0};
    sigset_t held;

    for (const char *const *word = CAIRN_ARGV(fields_get(&j->submission, "cairn"), "run", "--transparent", "--script",
                                              "--dir", j->dir, "--take-over=120", "--obey-stop");
         *word != NULL; word++) {
        cairn_strings_add(&argv, "%s", *word);
    }
    FIELDS_EACH(option, &j->submission, "option") {
        const cairn_usage_row *const row = run_find_option(option);

        if (j->is_first_start || row == NULL || !run_is_one_time(row) || strcmp(option, "ignore-cpu-features") == 0) {
            cairn_strings_add(&argv, "--%s", option);
        }
    }
    if (!j->is_first_start) {
        cairn_strings_add(&argv, "--unless-done=0");
    }
    cairn_strings_add(&argv, "--");
    add_interpreter(fields_get(&j->submission, "script"), &argv);
    (void)cairn_rundir_path(script, j->dir, RUNDIR_SBATCH_SCRIPT, NULL);
    cairn_strings_add(&argv, "%s", script);
    FIELDS_EACH(argument, &j->submission, "argument") {
        cairn_strings_add(&argv, "%s", argument);
    }
    (void)sigemptyset(&held);
    (void)sigaddset(&held, SIGUSR2);
    (void)sigaddset(&held, SIGRTMIN);
    /* In a group of its own it does not get the signals that are meant for the script. */
    const cairn_child supervisor = {.argv = (const char *const *)argv.items, .blocked = &held, .new_group = true};
    const cairn_status status = argv.has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "no memory for the arguments")
                                                : cairn_child_start(&supervisor, &j->supervisor, error);
    cairn_strings_free(&argv);
    return status;
}

static void choose_dir(job *j)
{
    const char *const given = fields_get(&j->submission, "dir");
    const char *const task = strchr(j->start.id, '_');
    char path[CAIRN_PATH_BYTES];

    if (given != NULL) {
        (void)cairn_path_format(j->dir, NULL, "%s", given);
    } else {
        (void)cairn_path_format(j->dir, NULL, "%s/%.*s", fields_get(&j->submission, "parent"),
                                (int)strcspn(j->start.id, "_"), j->start.id);
    }
    if (task != NULL && fields_get(&j->submission, "continues") == NULL) {
        (void)cairn_path_format(j->dir, NULL, "%s/%s", j->dir, task + 1);
    }
    (void)cairn_rundir_path(j->log, j->dir, RUNDIR_SBATCH_LOG, NULL);
    (void)cairn_make_directories(cairn_path_parent(path, j->log), &(cairn_error){0});
}

static cairn_status store_submission(job *j, cairn_error *error)
{
    const bool is_new_run = fields_get(&j->submission, "continues") == NULL;
    cairn_status status = is_new_run ? contents_check_free(j->dir, &j->submission, error) : CAIRN_OK;
    cairn_pack script = {0};
    char path[CAIRN_PATH_BYTES];

    if (status == CAIRN_OK && is_new_run) {
        /* A later start must not take the end of an earlier run for that of this one. */
        if (contents_is_finished(j->dir) && cairn_rundir_path(path, j->dir, RUNDIR_RECORD, NULL) == CAIRN_OK) {
            contents_remove_bulk(j->dir);
            (void)(cairn_rundir_has(j->dir, RUNDIR_SNAPSHOTS) || unlink(path));
        }
        cairn_strings_free(&j->state);
        job_log_truncate(&j->submission);
        FIELDS_EACH(line, &j->submission, "script") {
            cairn_pack_printf(&script, "%s\n", line);
        }
        status = fields_write_text(j->dir, RUNDIR_SBATCH_SCRIPT, &script, error);
    }
    free(script.data);
    for (const char *const *name = CAIRN_ARGV("starts", "idle", "progress", "array", "task"); *name != NULL; name++) {
        cairn_strings_remove(&j->state, *name);
    }
    if (getenv("SLURM_ARRAY_TASK_ID") != NULL) {
        fields_set(&j->state, "task", "%s", getenv("SLURM_ARRAY_TASK_ID"));
        fields_set(&j->state, "tasks", "%" PRIu64, cairn_leading_u64(getenv("SLURM_ARRAY_TASK_COUNT"), 1));
        fields_set(&j->state, "array", "%.*s", (int)strcspn(j->start.id, "_"), j->start.id);
    }
    fields_set(&j->state, "token", "%s", fields_get(&j->submission, "token"));
    return status == CAIRN_OK ? fields_write(j->dir, RUNDIR_SBATCH_SUBMISSION, &j->submission, error) : status;
}

/* A successor starts however the job before it has ended. Returns the exit status if the run is over. */
static int check_predecessor(job *j)
{
    const char *const before = fields_get(&j->submission, "follows");
    const char *const status = fields_get(&j->state, "status");
    const bool is_new_link = before != NULL && !fields_equal(&j->state, "job", j->start.id);
    slurm_job said;

    if (is_new_link && (j->is_first_start || !fields_equal(&j->state, "job", before))) {
        slurm_log(NULL, j->start.id, "not started: %s was removed, or another job has resumed its run", j->dir);
        return CAIRN_EXIT_FAILURE;
    }
    if (!j->is_first_start && status != NULL && (is_new_link || strcmp(status, "0") == 0)) {
        NOTE("not started: the run has ended with status %s", status);
        return (int)cairn_leading_u64(status, CAIRN_EXIT_FAILURE);
    }
    if (is_new_link && fields_get(&j->state, "continues") == NULL && slurm_read_job(before, &said) &&
        slurm_job_is(&said, "CANCELLED") && !said.is_interrupted) {
        cairn_strings_remove(&j->state, "next");
        return abandon(j, CAIRN_EXIT_STOPPED, "the job before this one was cancelled");
    }
    /* A supervisor waits for that of another job, and this one is on a node that was cut off. */
    if (is_new_link && cairn_rundir_is_held(j->dir, false, NULL) &&
        cairn_stop_read(j->dir, (char[128]){0}, 128) == CAIRN_STOP_NONE) {
        (void)cairn_stop_write(j->dir, CAIRN_STOP_YIELD, &(cairn_error){0});
    }
    return CONTINUE;
}

/* A task of an array also has an id of its own, unless it has taken that of the array. */
static void add_ids(job *j)
{
    const char *const own = getenv("SLURM_JOB_ID");
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const bool has_two = array != NULL && (strcmp(own, array) != 0 || fields_get(&j->submission, "continues") != NULL);

    for (const char *const *id = CAIRN_ARGV(j->start.id, has_two ? own : NULL); *id != NULL; id++) {
        cairn_strings_add(&j->state, "link=%s", *id);
        index_add(fields_get(&j->submission, "index"), *id, j->dir);
    }
}

static void note_start(job *j)
{
    const char *const nodes = getenv("SLURM_JOB_NODELIST");
    const uint64_t starts = fields_number(&j->state, "starts");
    cairn_pack progress = {0};

    if (!fields_equal(&j->state, "job", j->start.id)) {
        add_ids(j);
    }
    job_log_remove_notice(&j->submission, fields_get(&j->state, "own-id"));
    job_log_note_paths(&j->state);
    contents_progress(j->dir, &progress);
    const bool is_idle = fields_equal(&j->state, "progress", cairn_pack_string(&progress));
    fields_set(&j->state, "idle", "%" PRIu64, is_idle ? fields_number(&j->state, "idle") + 1 : 0);
    fields_set(&j->state, "progress", "%s", cairn_shell_text(&progress));
    fields_set(&j->state, "job", "%s", j->start.id);
    fields_set(&j->state, "own-id", "%s", getenv("SLURM_JOB_ID"));
    fields_set(&j->state, "restarts", "%" PRIu64, j->start.restarts);
    fields_set(&j->state, "starts", "%" PRIu64, starts + 1);
    for (const char *const *name = CAIRN_ARGV("next", "continues", "status"); *name != NULL; name++) {
        cairn_strings_remove(&j->state, *name);
    }
    NOTE("start %" PRIu64 " on %s", starts, nodes != NULL ? nodes : "this host");
    free(progress.data);
}

static cairn_status begin(job *j, cairn_error *error)
{
    slurm_job said;

    choose_dir(j);
    cairn_status status = fields_read(j->dir, RUNDIR_SBATCH_STATE, &j->state, error);
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    j->is_first_start = !fields_equal(&j->state, "token", fields_get(&j->submission, "token"));
    j->exit_status = check_predecessor(j);
    status = j->exit_status == CONTINUE && j->is_first_start ? store_submission(j, error) : CAIRN_OK;
    if (status != CAIRN_OK || j->exit_status != CONTINUE) {
        return status;
    }
    note_start(j);
    status = save(j, error);
    if (status == CAIRN_OK && fields_number(&j->state, "idle") >= IDLE_STARTS_MAX) {
        j->exit_status =
            abandon(j, CAIRN_EXIT_GAVE_UP,
                    "the last " USAGE_NUMBER(IDLE_STARTS_MAX) " starts have saved no work: the job needs a "
                                                              "longer --time, or see `cairn status`");
    } else if (status == CAIRN_OK && slurm_read_job(j->start.id, &said) && said.forbids_requeue &&
               chain_extend(j->dir, &j->submission, &j->state)) {
        status = save(j, error);
        chain_hand_over(j->dir, &j->state);
    }
    return status;
}

static void prepare_process(job *j)
{
    static const int handled[] = {SIGCHLD, SIGTERM, SIGUSR1, SIGUSR2, SIGHUP,
                                  SIGINT,  SIGQUIT, SIGALRM, SIGXCPU, SUBMISSION_WAKE_SIGNAL};

    (void)sigemptyset(&j->signals);
    for (size_t i = 0; i < sizeof handled / sizeof *handled; i++) {
        (void)sigaddset(&j->signals, handled[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &j->signals, NULL);
    /* --export would also hold for each srun with which Cairn launches. */
    (void)setenv("SLURM_EXPORT_ENV", "ALL", 1);
    cairn_config_set(CONFIG_DIR, NULL); /* a job that the script submits has its own */
}

int job_run(const char *wrapper)
{
    job the_job = {.start = slurm_this_start(), .exit_status = CONTINUE};
    job *const j = &the_job;
    job_clock clock = {.began = cairn_monotonic(), .end = HUGE_VAL};
    cairn_error error;

    prepare_process(j);
    cairn_status status = getenv("SLURM_JOB_ID") != NULL
                              ? submission_unwrap(wrapper, &j->submission, &error)
                              : cairn_fail(&error, CAIRN_E_STATE, "%s runs only as a Slurm job", wrapper);
    if (status == CAIRN_OK && fields_get(&j->submission, "path") != NULL) {
        (void)setenv("PATH", fields_get(&j->submission, "path"), 0);
    }
    status = status == CAIRN_OK ? begin(j, &error) : status;
    if (status == CAIRN_OK && j->exit_status == CONTINUE && (status = launch(j, &error)) == CAIRN_OK) {
        const char *const period = fields_get(&j->submission, "guard");

        if (period != NULL) {
            (void)guard_start(j->log, j->dir, period);
        }
        clock.lead = submission_lead(&j->submission);
        j->exit_status = conclude(j, supervise(j, &clock));
    }
    if (status != CAIRN_OK) {
        slurm_log(NULL, j->start.id, "%s", error.text);
        j->exit_status = cairn_exit_code(status);
    }
    cairn_strings_free(&j->submission);
    cairn_strings_free(&j->state);
    return j->exit_status;
}
