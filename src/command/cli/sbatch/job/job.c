/* The wrapper's process, from the job's start to its exit. It takes the submission from the
 * wrapper, finds DIR (begin.c), and asks course.c whether this start may run. It then starts the
 * supervisor, `cairn run --script`, which runs or restores the user's script, and watches the time
 * meanwhile (watch.c). When the supervisor has exited, course.c decides whether the run ends, is
 * requeued or goes to a successor. All recovery from failures within the job is left to the
 * supervisor. */
#include "command/cli/sbatch/job/job.h"

#include "command/cli/run/remember.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/job/guard.h"
#include "command/cli/sbatch/job/log.h"
#include "command/cli/sbatch/job/start.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/unfit.h"

#include <unistd.h>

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

/* An option like --start-over must not act again in a later start. But one that permits the resume
 * is still needed if all starts so far were on nodes that could not resume the run. */
static bool applies_to_start(const job *j, const char *option)
{
    const cairn_usage_row *const row = run_find_option(option);
    const bool is_first_to_resume = j->state.unfit_starts + 1 == j->state.starts;
    const bool permits_resume = strcmp(option, "force") == 0 || strcmp(option, "other-input") == 0;

    if (j->is_first_start || row == NULL || !run_is_one_time(row)) {
        return true;
    }
    return strcmp(option, "ignore-cpu-features") == 0 || (is_first_to_resume && permits_resume);
}

static cairn_status launch(job *j, cairn_error *error)
{
    char script[CAIRN_PATH_BYTES];
    cairn_strings argv = {0};
    sigset_t held;

    for (const char *const *word = CAIRN_ARGV(j->submission.cairn, "run", "--transparent", "--script", "--dir", j->dir,
                                              "--take-over=120", "--obey-stop");
         *word != NULL; word++) {
        cairn_strings_add(&argv, "%s", *word);
    }
    FIELDS_EACH(option, j->submission.options) {
        if (applies_to_start(j, option)) {
            cairn_strings_add(&argv, "--%s", option);
        }
    }
    if (!j->is_first_start) {
        cairn_strings_add(&argv, "--unless-done=0");
    }
    cairn_strings_add(&argv, "--");
    const char *const line = j->submission.script.items[0];

    if (submitter()->add_shell == NULL ||
        !submitter()->add_shell(&j->submission, request_names_interpreter(line), &argv)) {
        add_interpreter(line, &argv);
    }
    (void)cairn_rundir_path(script, j->dir, RUNDIR_SBATCH_SCRIPT, NULL);
    cairn_strings_add(&argv, "%s", script);
    fields_add_all(&argv, &j->submission.arguments);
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

static void prepare_environment(batch_submission *submission)
{
    if (submission->path != NULL) {
        (void)setenv("PATH", submission->path, 0); /* --export=NAME leaves none */
    }
    cairn_config_set(CONFIG_SUBMISSION, submission->token);
    if (submitter()->enter_job != NULL) {
        submitter()->enter_job(submission);
    }
    cairn_config_set(CONFIG_DIR, NULL); /* a job that the script submits has its own */
    if (submission->log != NULL) {
        cairn_config_set(CONFIG_LOG, submission->log);
    }
    (void)cairn_rundir_debug_start("batch-job", NULL); /* the supervisor reports an unknown topic */
}

static cairn_status run_this_start(job *j, const char *wrapper, cairn_error *error)
{
    cairn_status status = submission_unwrap(wrapper, &j->submission, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (j->submission.script.count == 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: the user's script is missing", wrapper);
    }
    if (!cairn_scheduler_has_job() || cairn_scheduler_current() != submitter_of(j->submission.system)->system) {
        return cairn_fail(error, CAIRN_E_STATE, "%s runs only as a %s job", wrapper,
                          submitter_of(j->submission.system)->system->name);
    }
    prepare_environment(&j->submission);
    job_start_clock(j);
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
    const uint32_t launches = contents_launches(j->dir);

    cairn_unfit_begin(j->dir, j->start.id);
    status = launch(j, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (j->submission.guard_period != NULL && cairn_fork(SIGKILL) == 0) {
        guard_keep(j->log, j->dir, j->submission.guard_period);
        _exit(CAIRN_EXIT_OK);
    }
    j->run_status = job_watch(j);
    j->has_whole_log = contents_launches(j->dir) != launches;
    cairn_unfit_read(j->dir, j->start.id, &j->unfit);
    if (job_again_is_asked(j)) { /* however the script has ended */
        j->run_status = CAIRN_EXIT_STOPPED;
    }
    job_drive(j, JOB_ON_RUN_ENDED);
    if (j->run_status == CAIRN_EXIT_STOPPED) {
        job_leave_comment(j);
    }
    if (j->state.continues) {
        j->course.exit_status = chain_status_of_link();
    }
    return CAIRN_OK;
}

int job_run(const char *wrapper)
{
    job j = {.start = submitter_this_start(), .course.exit_status = JOB_UNDECIDED};
    cairn_error error;

    block_signals(&j);
    cairn_choose_checks();
    const cairn_status status = run_this_start(&j, wrapper, &error);

    if (status != CAIRN_OK) {
        slurm_log(NULL, j.start.id, "%s", error.text);
    }
    if (j.submission.continues && !j.has_whole_log) {
        job_log_keep_earlier();
    }
    FIELDS_FREE(&j.submission);
    FIELDS_FREE(&j.state);
    cairn_strings_free(&j.unfit);
    return status != CAIRN_OK ? cairn_exit_code(status) : cairn_scheduler_exit_status(j.course.exit_status);
}
