#include "command/supervisor/lock.h"

#include "command/supervisor/input_files/review.h"
#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/output/emptied.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/leases.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

#define PROBE_SECONDS  0.3 /* for a process that only tests the lock */
#define ORPHAN_SECONDS 5.0 /* for the launcher of a killed supervisor, or a script's helpers */
#define POLL_SECONDS   0.05
#define STEP_SECONDS   5.0 /* between two renewals of a step's lease, since there may be many */
#define JOB_BYTES      200

typedef struct holder {
    cairn_rundir_holder process;
    char job[JOB_BYTES];                              /* "slurm job 7 of cairns", or "" */
    char text[CAIRN_LOCK_TEXT_BYTES + JOB_BYTES + 2]; /* both, for messages */
} holder;

static holder read_holder(const char *path)
{
    char contents[CAIRN_LOCK_TEXT_BYTES + JOB_BYTES + 2];

    (void)cairn_file_read_start(path, contents, sizeof contents);
    holder found = {.process = cairn_rundir_holder_of(contents)};
    const char *const newline = strchr(contents, '\n');
    if (newline != NULL) {
        (void)snprintf(found.job, sizeof found.job, "%.*s", (int)strcspn(newline + 1, "\n"), newline + 1);
    }
    (void)cairn_text_append(found.text, sizeof found.text, "%s%s%s", found.process.text,
                            found.job[0] != '\0' ? ", " : "", found.job);
    return found;
}

/* Writes "" outside a batch job. */
static const char *describe_own_job(char job[JOB_BYTES])
{
    const char *const id = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    const char *const cluster = cairn_scheduler_getenv(SCHEDULER_CLUSTER);

    job[0] = '\0';
    if (id != NULL) {
        (void)snprintf(job, JOB_BYTES, "%.20s job %.60s%s%.100s", cairn_scheduler_current()->key, id,
                       cluster != NULL ? " of " : "", cluster != NULL ? cluster : "");
    }
    return job;
}

/* A run is not stopped for the sake of a command that could not resume it. */
static cairn_status check_resumable(const cairn_run_options *options, const cairn_identity *identity,
                                    cairn_console *console, cairn_error *error)
{
    cairn_run_record *record = NULL;
    cairn_status status = CAIRN_OK;

    if (!options->start_over && cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK && !record->finished) {
        status = cairn_identity_check_mode(record, options, error);
        if (!cairn_identity_same_arguments(identity, record)) {
            cairn_identity_print_other(record, options->dir, "is in use by a run", console);
            status = cairn_fail(error, CAIRN_E_STATE, "use another --dir");
        } else if (cairn_identity_refuses_input(identity, record, options)) {
            status = cairn_fail(error, CAIRN_E_STATE,
                                "%s is in use by a run with different standard input: use another --dir", options->dir);
        } else if (status == CAIRN_OK) {
            status = cairn_inputs_review(identity, record, options, true, console, error);
        }
    }
    cairn_run_record_free(record);
    return status;
}

static void ask_to_yield(const holder *other, const cairn_run_options *options, cairn_console *console)
{
    char job[JOB_BYTES];
    char by[128];
    cairn_error error;

    if (other->job[0] != '\0' && describe_own_job(job)[0] != '\0' && strcmp(other->job, job) != 0) {
        cairn_console_print(console, CAIRN_NOTE, "%s is in use by %s (%s): waiting up to %.0f s for it to end",
                            options->dir, other->job, other->process.text, options->take_over);
        return;
    }
    cairn_console_print(console, CAIRN_NOTE,
                        "%s is in use by another `cairn run` (%s): asking it to stop, and waiting up to %.0f s",
                        options->dir, other->process.text, options->take_over);
    /* A request of `cairn stop` must stay in place. */
    if (cairn_stop_read(options->dir, by, sizeof by) == CAIRN_STOP_NONE &&
        cairn_stop_write(options->dir, CAIRN_STOP_YIELD, &error) != CAIRN_OK) {
        cairn_console_print(console, CAIRN_NOTE, "%s", error.text);
    }
}

/* `error` has the lock's own account, which ends with the cure. */
static cairn_status refuse(const holder *other, const cairn_run_options *options, cairn_error *error)
{
    const cairn_error why = *error;
    const char *const cure = strrchr(why.text, ';');
    char command[CAIRN_SHELL_COMMAND_BYTES];

    return cairn_fail(error, CAIRN_E_STATE,
                      "%s is in use by another `cairn run` (%s): stop that with `%.200s`, use another --dir, or%s",
                      options->dir, other->text[0] != '\0' ? other->text : "unknown process",
                      cairn_shell_command(command, "stop", options->dir), cure != NULL ? cure + 1 : " end that");
}

static bool has_recorded_end(const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};
    bool has = true;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
        cairn_run_events_read(dir, record->run, &events, NULL) == CAIRN_OK && events.count > 0) {
        has = events.of[events.count - 1].kind == RUN_EVENT_END;
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return has;
}

/* CAIRN_E_BUSY: it is held. CAIRN_E_AGAIN: it was held on another host, and may still be. */
static cairn_status try_lock(cairn_dir_lock *lock, const cairn_run_options *options, cairn_error *error)
{
    char job[JOB_BYTES];
    const cairn_lock_options request = {.timeout = CAIRN_LOCK_DIR_TIMEOUT,
                                        .period = options->kind.is_step ? STEP_SECONDS : 0,
                                        .note = describe_own_job(job)};

    return cairn_lock_take_with(&lock->lease, lock->path, &request, error);
}

/* The launcher of a killed supervisor has the lock until it ends. It was told to end, but Open MPI
 * 4's mpirun can deadlock when a signal reaches it on its way out. */
static void kill_orphans(const char *dir)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        cairn_processes_kill((cairn_run_key){record->run, dir});
    }
    cairn_run_record_free(record);
}

/* In a container without an init, a zombie stays for ever. /proc may hide other users. */
bool cairn_dir_lock_is_orphaned(const cairn_rundir_holder *process)
{
    if (!process->is_local) {
        return false;
    }
    return kill(process->pid, 0) == 0 ? cairn_proc_has_ended(process->pid) : errno == ESRCH;
}

/* The console knows where the notes of a batch job and of a step go. */
static void watch_leases(const cairn_run_options *options, const holder *other, double waited, bool *has_explained,
                         cairn_console *console)
{
    cairn_leases_watch(options->dir);
    if (!cairn_in_batch_job() && !options->kind.is_step) {
        cairn_leases_explain(options->dir, other->process.text, waited);
    } else if (waited > PROBE_SECONDS && !*has_explained) {
        *has_explained = true;
        cairn_console_print(console, CAIRN_NOTE, CAIRN_LEASE_WAIT_FORMAT, options->dir, other->process.text,
                            CAIRN_LOCK_DIR_TIMEOUT);
    }
}

static cairn_status await_lock(cairn_dir_lock *lock, const char *path, const cairn_run_options *options,
                               const cairn_identity *identity, cairn_console *console, cairn_error *error)
{
    const double started = cairn_monotonic();
    holder other = read_holder(path);
    bool has_asked = false;
    bool has_explained = false;
    bool has_killed = false;
    double busy_since = started;
    cairn_status status;

    while ((status = try_lock(lock, options, error)) == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) {
        lock->was_held = true;
        other = read_holder(path);
        const bool is_orphaned = cairn_dir_lock_is_orphaned(&other.process);
        const double now = cairn_monotonic();
        const double waited = now - started;

        busy_since = status == CAIRN_E_BUSY ? busy_since : now;
        if (status == CAIRN_E_AGAIN) {
            watch_leases(options, &other, waited, &has_explained, console);
        }
        if (is_orphaned && now - busy_since > PROBE_SECONDS && !has_explained) {
            has_explained = true;
            cairn_console_print(console, CAIRN_NOTE, "waiting for the processes of the killed run in %s to end",
                                options->dir);
        }
        if (options->take_over > 0 && waited > PROBE_SECONDS && !has_asked) {
            if (check_resumable(options, identity, console, error) != CAIRN_OK) {
                return CAIRN_E_STATE;
            }
            has_asked = true;
            ask_to_yield(&other, options, console);
        }
        /* What a run has left behind when it ended in good order may be meant to go on. */
        if (is_orphaned && !has_killed && now - busy_since > ORPHAN_SECONDS &&
            (options->kind.is_step || !has_recorded_end(options->dir))) {
            kill_orphans(options->dir);
            has_killed = true;
            busy_since = cairn_monotonic();
        }
        const bool may_end_soon = is_orphaned || cairn_leftovers_read(options->dir).exist;

        if (now - busy_since > (may_end_soon ? ORPHAN_SECONDS : PROBE_SECONDS) && waited > options->take_over) {
            return refuse(&other, options, error);
        }
        cairn_sleep(POLL_SECONDS);
    }
    (void)snprintf(lock->previous_holder, sizeof lock->previous_holder, "%s", other.text);
    return status;
}

/* DIR belongs to another run now, so nothing is recorded there and nothing is cleaned up. The main
 * thread is held meanwhile, at any point of its work. */
static void end_at_once(void *context)
{
    const cairn_dir_lock *const lock = context;
    const holder other = read_holder(lock->path);
    size_t count = 0;
    const pid_t *const job = cairn_descendants(getpid(), &count);

    for (size_t i = 0; i < count; i++) {
        (void)kill(job[i], SIGKILL);
    }
    if (other.process.pid == 0 || (other.process.is_local && other.process.pid == getpid())) {
        (void)dprintf(lock->messages, "cairn: the lease of %s was removed or taken over: the job is killed\n",
                      lock->path);
    } else {
        (void)dprintf(lock->messages,
                      "cairn: another `cairn run` (%s) has taken over %s while this one seemed dead: "
                      "the job is killed here, and continues there\n",
                      other.text, lock->path);
    }
    _exit(CAIRN_EXIT_STOPPED);
}

cairn_status cairn_dir_lock_take(cairn_dir_lock *lock, const cairn_run_options *options, const cairn_identity *identity,
                                 cairn_console *console, cairn_error *error)
{
    if (cairn_rundir_path(lock->path, options->dir, RUNDIR_LOCK, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_status status = await_lock(lock, lock->path, options, identity, console, error);

    if (lock->was_held && !options->kind.is_step) {
        cairn_emptied_mark(options->dir, status != CAIRN_OK);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    lock->messages = options->kind.is_step ? console->diversion.user : STDERR_FILENO;
    lock->file = cairn_lock_file(lock->lease);
    cairn_run_record_fence(lock->lease);
    status = cairn_lock_guard(lock->lease, end_at_once, lock, error);
    if (status == CAIRN_OK) {
        cairn_leases_free_expired(options->dir);
    }
    return status;
}

void cairn_dir_lock_release(cairn_dir_lock *lock)
{
    cairn_run_record_fence(NULL);
    cairn_lock_release(lock->lease);
}
