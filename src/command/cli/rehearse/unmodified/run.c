/* One run of the job, by the commands that a user would type. A kill is a stop without a grace
 * period: the supervisor ends the job on all its hosts, and takes no last snapshot. A job with a
 * hook gets a real stop instead, since the hook may act at no other snapshot. */
#include "command/cli/rehearse/unmodified/unmodified.h"

#include "command/supervisor/translation/typed.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/copy.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define LIMIT_SECONDS 60.0
#define POLL_SECONDS  0.01
#define KILLS         2    /* the second shows that a restored job can be saved again */
#define SAVED_SHARE   0.25 /* of the first run's time passes before each snapshot, */
#define LOST_SHARE    0.05 /* and this between it and the kill, so that there is work to undo */
#define SLOWDOWN_MAX  10.0 /* of a job that has ended in the first run */

typedef struct runner {
    job_rehearsal *r;
    job_run *run;
    char dir[CAIRN_PATH_BYTES];
    int output, errors;
    pid_t pid;        /* of the supervisor; 0: it has ended */
    double computing; /* since when; 0: it has not begun */
} runner;

/* ---------------------------------------------------------------- the supervisor */

static cairn_status start(runner *j, const char *const *argv, cairn_error *error)
{
    const cairn_child child = {.program = "/proc/self/exe",
                               .argv = argv,
                               .fds = {{STDOUT_FILENO, j->output},
                                       {STDERR_FILENO, j->errors},
                                       {STDIN_FILENO, isatty(STDIN_FILENO) ? CAIRN_CHILD_NULL : STDIN_FILENO}},
                               .default_signals = true,
                               .death_signal = SIGTERM};

    (void)lseek(STDIN_FILENO, j->r->input_offset, SEEK_SET);
    j->computing = 0;
    return cairn_child_start(&child, &j->pid, error);
}

static bool names_state(const runner *j)
{
    return j->r->settings->run.may_be_wrapper && cairn_rundir_has(j->dir, RUNDIR_NAMES_STATE);
}

/* Returns whether the job is still to be waited for. */
static bool pause_briefly(const runner *j)
{
    cairn_sleep(POLL_SECONDS);
    return rehearse_caught_signal() == 0 && !rehearse_has_ended(j->pid) && !names_state(j);
}

static bool runs_for(const runner *j, double seconds)
{
    for (const double until = cairn_monotonic() + seconds; pause_briefly(j);) {
        if (cairn_monotonic() >= until) {
            return true;
        }
    }
    return false;
}

/* Returns whether that has interrupted the job. */
static bool end(runner *j)
{
    const bool is_running = !rehearse_has_ended(j->pid);

    j->run->seconds += j->computing > 0 ? cairn_monotonic() - j->computing : 0;
    (void)kill(j->pid, SIGTERM);
    j->run->exit_status = cairn_child_wait(j->pid);
    j->pid = 0;
    rehearse_end_orphans();
    return is_running && j->run->exit_status == CAIRN_EXIT_STOPPED;
}

static unsigned count_events(const runner *j, cairn_run_event_kind kind, bool needs_snapshot)
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};
    unsigned count = 0;

    if (cairn_run_record_read(j->dir, &record, NULL) == CAIRN_OK) {
        (void)cairn_run_events_read(j->dir, record->run, &events, NULL);
    }
    for (size_t i = 0; i < events.count; i++) {
        count += events.of[i].kind == kind && (!needs_snapshot || events.of[i].snapshot > 0);
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return count;
}

/* The time for a launch and a restore does not count. The supervisor has its own limits for them. */
static void await_computing(runner *j, unsigned earlier_starts)
{
    while (count_events(j, RUN_EVENT_COMPUTING, false) <= earlier_starts && runs_for(j, 2 * POLL_SECONDS)) {
    }
    j->computing = cairn_monotonic();
}

/* ---------------------------------------------------------------- snapshots and kills */

/* Returns the exit status of `cairn snapshot`, or -1, and its last message. */
static int request_snapshot(const runner *j, double deadline, char *message, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];
    int log = open(cairn_path_join(path, j->r->dir, "request"), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const cairn_child child = {.program = "/proc/self/exe",
                               .argv = CAIRN_ARGV("cairn", "snapshot", j->dir),
                               .fds = {{STDOUT_FILENO, CAIRN_CHILD_NULL}, {STDERR_FILENO, log}},
                               .death_signal = SIGKILL};
    pid_t pid = 0;
    int status = -1;

    if (log >= 0 && cairn_child_start(&child, &pid, NULL) == CAIRN_OK) {
        while (!rehearse_has_ended(pid) && pause_briefly(j) && cairn_monotonic() < deadline) {
        }
        (void)kill(pid, SIGKILL);
        status = cairn_child_wait(pid);
        rehearse_read_last_lines(log, message, capacity);
    }
    cairn_close(&log);
    (void)unlink(path);
    return status;
}

/* An obstacle may pass, so this tries until the job ends. */
static bool take_snapshot(const runner *j, double limit, cairn_error *error)
{
    char *const obstacle = j->r->obstacle;
    const double began = cairn_monotonic();

    do {
        char message[2 * CAIRN_PATH_BYTES] = "";
        const int status =
            request_snapshot(j, began + (SLOWDOWN_MAX * fmax(limit, LIMIT_SECONDS)), message, sizeof message);
        const char *cause = message;

        for (const char *at; (at = strstr(cause, j->dir)) != NULL && (at = strstr(at, ": ")) != NULL;) {
            cause = at + strlen(": ");
        }
        if (status == CAIRN_EXIT_OK) {
            obstacle[0] = '\0';
            return true;
        }
        if (status == CAIRN_EXIT_CANNOT_WRITE || status < 0) {
            (void)cairn_fail(error, CAIRN_E_IO, "a snapshot could not be written in %s", j->r->dir);
            return false;
        }
        if (status == CAIRN_EXIT_FAILURE && strstr(cause, "cannot be saved") != NULL) {
            (void)snprintf(obstacle, sizeof j->r->obstacle, "%.*s", (int)strcspn(cause, "\n"), cause);
        }
    } while (runs_for(j, LOST_SHARE * j->r->runs[VERSION_FIRST].seconds) && cairn_monotonic() < began + limit);
    return false;
}

/* Returns whether the job was stopped, and has a new snapshot. */
static bool save_and_end(runner *j, double limit, cairn_error *error)
{
    if (j->r->settings->run.run.hook == NULL) {
        return take_snapshot(j, limit, error) && runs_for(j, LOST_SHARE * j->r->runs[VERSION_FIRST].seconds) && end(j);
    }
    const unsigned before = count_events(j, RUN_EVENT_SNAPSHOT, false);

    if (!end(j)) {
        return false;
    }
    if (count_events(j, RUN_EVENT_SNAPSHOT, false) > before) {
        return true;
    }
    j->run->is_cut = true;
    (void)snprintf(j->r->obstacle, sizeof j->r->obstacle, "the stop has taken no last snapshot");
    return false;
}

/* A restored program runs while its hook gives back what it took, and a stop would then find nothing
 * to save. A request for a snapshot is answered only afterwards, whatever the answer is. */
static void await_hook(const runner *j)
{
    char message[CAIRN_PATH_BYTES];

    (void)request_snapshot(j, HUGE_VAL, message, sizeof message);
}

/* Returns whether the job runs again. A failure of the rehearsal's own sets `error`. */
static bool kill_and_resume(runner *j, const char *const *argv, unsigned earlier, double limit, cairn_error *error)
{
    job_rehearsal *const r = j->r;
    const double seconds = r->runs[VERSION_FIRST].seconds;
    const bool notes_files = earlier == 0 && r->runs[VERSION_FIRST].is_cut;

    if (!runs_for(j, SAVED_SHARE * seconds) ||
        (notes_files && job_files_take(r->dir, NULL, &r->before_snapshot, error) != CAIRN_OK) ||
        !save_and_end(j, limit, error)) {
        return false;
    }
    if (notes_files) {
        r->output_at_kill = (uint64_t)lseek(j->output, 0, SEEK_END);
    }
    if ((notes_files && job_files_take(r->dir, NULL, &r->at_kill, error) != CAIRN_OK) ||
        start(j, argv, error) != CAIRN_OK) {
        return false;
    }
    await_computing(j, earlier + 1);
    if (r->settings->run.run.hook != NULL && earlier + 1 < KILLS) {
        await_hook(j);
    }
    return true;
}

/* ---------------------------------------------------------------- the run */

/* A run leaves its input in a pipe, unless there is more than the pipe holds. */
static cairn_status check_input(const runner *j, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_input_copy copy;
    int waiting = 0;

    if (j->r->input_offset >= 0 || ioctl(STDIN_FILENO, FIONREAD, &waiting) != 0 ||
        cairn_run_record_read(j->dir, &record, NULL) != CAIRN_OK) {
        return CAIRN_OK;
    }
    cairn_input_copy_init(&copy, cairn_input_copy_dir(path, j->dir, record->run));
    const bool is_consumed = cairn_input_copy_refresh(&copy, NULL) == CAIRN_OK && copy.bytes > (uint64_t)waiting;

    cairn_input_copy_close(&copy);
    cairn_run_record_free(record);
    return is_consumed ? cairn_fail(error, CAIRN_E_INVALID, "standard input cannot be read again: put it into a file")
                       : CAIRN_OK;
}

static cairn_status perform(runner *j, version which, const char *const *argv, cairn_error *error)
{
    const job_run *const first = &j->r->runs[VERSION_FIRST];
    double limit = j->r->settings->seconds > 0 ? j->r->settings->seconds : LIMIT_SECONDS;
    unsigned kills = 0;

    if (which != VERSION_FIRST && !first->is_cut) {
        limit = fmax(limit, LIMIT_SECONDS) + (SLOWDOWN_MAX * first->seconds);
    }
    if (start(j, argv, error) != CAIRN_OK) {
        return error->status;
    }
    await_computing(j, 0);
    error->status = CAIRN_OK;
    while (which == VERSION_KILLED && kills < KILLS && kill_and_resume(j, argv, kills, limit, error)) {
        kills++;
    }
    if (j->pid != 0) {
        if (error->status == CAIRN_OK && j->r->obstacle[0] == '\0') {
            (void)runs_for(j, limit - (kills * SAVED_SHARE * first->seconds));
        }
        j->run->is_cut = end(j);
    }
    if (rehearse_caught_signal() != 0) {
        return cairn_fail(error, CAIRN_E_STOPPED, "interrupted");
    }
    if (error->status != CAIRN_OK) {
        return error->status;
    }
    j->run->names_state = names_state(j);
    j->run->is_serial = j->r->settings->run.run.ranks == 0 &&
                        cairn_typed_launcher(j->r->settings->run.run.job) == NULL && cairn_step_count(j->dir) == 0;
    j->r->resumes += kills;
    if ((j->run->exit_status == CAIRN_EXIT_OK || j->run->is_cut) && count_events(j, RUN_EVENT_LAUNCH, true) < kills) {
        return cairn_fail(error, CAIRN_E_STATE, "the killed job has begun again, and not at its snapshot");
    }
    return check_input(j, error);
}

cairn_status job_run_perform(job_rehearsal *r, version which, cairn_error *error)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    job_run *const run = &r->runs[which];
    runner j = {.r = r, .run = run};
    cairn_strings words = {0};

    if (cairn_make_directories(cairn_path_join(run->dir, r->dir, version_names[which]), error) != CAIRN_OK) {
        return error->status;
    }
    for (const char *const *word = CAIRN_ARGV("cairn", "--quiet", "--interval=off", "--restarts=0"); *word != NULL;
         word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    if (r->settings->run.run.hook == NULL) {
        cairn_strings_add(&words, "--grace=0");
    }
    cairn_strings_add(&words, "--dir=%s", cairn_path_join(j.dir, r->dir, REHEARSAL_RUN_DIR));
    for (size_t i = 0; i < r->settings->passed.count; i++) {
        cairn_strings_add(&words, "--%s", r->settings->passed.items[i]);
    }
    cairn_strings_add(&words, "--");
    for (const char *const *word = r->settings->run.run.job; *word != NULL; word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    j.output = open(cairn_path_join(run->output, run->dir, "stdout"), flags, 0600);
    j.errors = open(cairn_path_join(run->errors, run->dir, "stderr"), flags | O_APPEND, 0600);
    const cairn_status status = j.output < 0 || j.errors < 0 || words.has_failed
                                    ? cairn_fail_errno(error, errno, run->dir, "create a file in it")
                                    : perform(&j, which, (const char *const *)words.items, error);

    cairn_close(&j.output);
    cairn_close(&j.errors);
    cairn_strings_free(&words);
    return status;
}
