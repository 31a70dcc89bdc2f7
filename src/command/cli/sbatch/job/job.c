#include "command/cli/sbatch/job/job.h"

#include "command/cli/run/remember.h"
#include "command/cli/sbatch/job/again.h"
#include "command/cli/sbatch/job/clock.h"
#include "command/cli/sbatch/job/guard.h"
#include "command/cli/sbatch/job/log.h"
#include "command/cli/sbatch/job/start.h"
#include "command/cli/sbatch/request.h"
#include "command/supervisor/launcher/allocation.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/requests/script_signal.h"
#include "foundation/rundir/steps/requeued.h"

#include <math.h>
#include <sys/wait.h>
#include <unistd.h>

#define REREAD_MIN 10.0 /* seconds between two looks at the time limit, which may change */
#define REREAD_MAX 600.0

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
    cairn_error error;

    NOTE("sending signal %d to %s", number, is_for_script ? "the script" : "the steps");
    if (!is_for_script) {
        (void)sigqueue(j->supervisor, SIGRTMIN, (union sigval){number});
    } else if (cairn_script_signal_request(j->dir, number, &error) != CAIRN_OK) {
        NOTE("the signal is lost: %s", error.text);
    }
}

/* An end that Slurm has named stays while slurmctld is away. */
static void read_end(const job *j, job_clock *clock)
{
    const double left = cairn_allocation_seconds_left();
    cairn_scheduler_job said;

    if (isfinite(left) || !isfinite(clock->end) || cairn_scheduler_read_job(j->start.id, &said)) {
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
    /* Jobs that were submitted since must not take the loss of this one for the run's end. */
    if (fields_get(&j->state, "next") != NULL && now - clock->began > REREAD_MIN) {
        chain_hand_over(j->dir, &j->state);
    }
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
    job_again again = {0};
    double due = 0;
    int status = 0;

    (void)(given != NULL && request_parse_signal(given, &user));
    clock->signal_seconds = user.seconds;
    while (waitpid(j->supervisor, &status, WNOHANG) != j->supervisor) {
        due = cairn_monotonic() >= due ? keep_time(j, clock, &user) : due;
        const double next = fmin(due, job_again_follow(&again, j->dir, j->supervisor));
        const struct timespec timeout = cairn_timespec(fmin(next - cairn_monotonic(), REREAD_MAX));
        const int number = sigtimedwait(&j->signals, NULL, &timeout);

        if (number == SIGTERM) {
            job_drive(j, JOB_ON_SIGTERM);
            stop(j, "asked to stop");
        } else if (number == SUBMISSION_WAKE_SIGNAL) {
            due = 0;
        } else if (number > 0 && number != SIGCHLD) {
            forward(j, number, true);
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* ---------------------------------------------------------------- the launch */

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

static void block_signals(job *j)
{
    static const int handled[] = {SIGCHLD, SIGTERM, SIGUSR1, SIGUSR2, SIGHUP,
                                  SIGINT,  SIGQUIT, SIGALRM, SIGXCPU, SUBMISSION_WAKE_SIGNAL};

    (void)sigemptyset(&j->signals);
    for (size_t i = 0; i < sizeof handled / sizeof *handled; i++) {
        (void)sigaddset(&j->signals, handled[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &j->signals, NULL);
}

static void prepare_environment(const cairn_strings *submission)
{
    const char *const mode = fields_get(submission, "open-mode");

    if (fields_get(submission, "path") != NULL) {
        (void)setenv("PATH", fields_get(submission, "path"), 0); /* --export=NAME leaves none */
    }
    /* sbatch hands its --open-mode down to srun. */
    (void)(mode != NULL ? setenv("SLURM_OPEN_MODE", (char[]){mode[0], '\0'}, 1) : unsetenv("SLURM_OPEN_MODE"));
    /* --export would also hold for each srun with which Cairn launches. */
    (void)setenv("SLURM_EXPORT_ENV", "ALL", 1);
    cairn_config_set(CONFIG_DIR, NULL); /* a job that the script submits has its own */
    if (fields_get(submission, "log") != NULL) {
        cairn_config_set(CONFIG_LOG, fields_get(submission, "log"));
    }
    (void)cairn_rundir_debug_start("batch-job", NULL); /* the supervisor reports an unknown topic */
}

static cairn_status run_this_start(job *j, const char *wrapper, cairn_error *error)
{
    job_clock clock = {.began = cairn_monotonic(), .end = HUGE_VAL};

    if (getenv("SLURM_JOB_ID") == NULL) {
        return cairn_fail(error, CAIRN_E_STATE, "%s runs only as a Slurm job", wrapper);
    }
    cairn_status status = submission_unwrap(wrapper, &j->submission, error);
    if (status != CAIRN_OK) {
        return status;
    }
    prepare_environment(&j->submission);
    status = job_enter_dir(j, error);
    job_log_declare(&j->submission);
    if (status != CAIRN_OK) {
        return status;
    }
    job_drive(j, JOB_ON_BEGIN);
    if (cairn_debug_topics != 0 && access(j->log, F_OK) == 0) { /* DIR is this job's */
        cairn_rundir_debug_open(j->dir, false);
        CAIRN_DEBUG(DEBUG_BATCH, "job %s has begun in %s", j->start.id, j->dir);
    }
    if (j->course.exit_status != JOB_UNDECIDED) {
        return CAIRN_OK;
    }
    status = launch(j, error);
    if (status != CAIRN_OK) {
        return status;
    }
    const char *const period = fields_get(&j->submission, "guard");
    if (period != NULL) {
        (void)guard_start(j->log, j->dir, period);
    }
    clock.lead = submission_lead(&j->submission);
    j->run_status = supervise(j, &clock);
    if (cairn_requeued_is_pending(j->dir)) { /* however the script has ended */
        j->run_status = CAIRN_EXIT_STOPPED;
    }
    job_drive(j, JOB_ON_RUN_ENDED);
    return CAIRN_OK;
}

int job_run(const char *wrapper)
{
    job j = {.start = cairn_scheduler_this_start(), .course.exit_status = JOB_UNDECIDED};
    cairn_error error;

    block_signals(&j);
    cairn_choose_checks();
    const cairn_status status = run_this_start(&j, wrapper, &error);

    if (status != CAIRN_OK) {
        slurm_log(NULL, j.start.id, "%s", error.text);
    }
    cairn_strings_free(&j.submission);
    cairn_strings_free(&j.state);
    return status != CAIRN_OK ? cairn_exit_code(status) : j.course.exit_status;
}
