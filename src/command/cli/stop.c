/* `cairn stop`: asks the run in DIR to take a last snapshot and end, and waits for that.
 *
 * Without --force it ends no run that cannot be saved. It makes no request if that is known already.
 * Otherwise the supervisor declines the request when its snapshot has failed, and records why. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/inside.h"
#include "command/cli/options.h"
#include "command/cli/remote.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/status.h"
#include "command/client/run_status.h"
#include "command/client/run_steps.h"
#include "command/client/stop_loss.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 120 /* the default is at least this */
#define MARGIN_SECONDS  90
#define POLL_SECONDS    0.1
#define START_SECONDS   5.0 /* for a supervisor that has just locked DIR to prepare for requests */

typedef struct stop_settings {
    double timeout; /* < 0: the default */
    bool withdraw, strict, force;
    const char *url;
} stop_settings;

static const cairn_usage_row rows[] = {
    USAGE_TIME("timeout", 't', stop_settings, timeout, 0, DBL_MAX,
               "wait this long for the run to end (default: its grace period and " USAGE_NUMBER(
                   MARGIN_SECONDS) " s); 0: do not wait"),
    USAGE_BOOL("withdraw", 'w', stop_settings, withdraw, "remove a request that no run has acted on yet"),
    USAGE_BOOL("force", 'f', stop_settings, force, "stop the run although it cannot be saved now"),
    USAGE_BOOL("strict", 0, stop_settings, strict, "exit with status 73 if the run ends without a last snapshot"),
    USAGE_STRING("url", 0, stop_settings, url, "URL", USAGE_TEXT,
                 "instead of DIR: stop the job of the `cairn serve` at URL, with the bearer token in `CAIRN_TOKEN`"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the run has ended or was not running; with --timeout 0, the request was made"},
    {CAIRN_EXIT_FAILURE, "DIR is not the directory of a run, or plain mpirun runs the job"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "DIR cannot be written, or is another user's; with --strict, the run has ended without a "
                              "last snapshot; the run cannot be saved now, and goes on"},
    {CAIRN_EXIT_AGAIN, "still running after the timeout; the request remains"},
    {0, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/stop", "the request"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn stop cairn-heat", "Stop the run in ./cairn-heat after a last snapshot:"},
    {"cairn stop --withdraw cairn-heat", "Let a queued Slurm job for that directory run after all:"},
    {NULL, NULL},
};

const cairn_usage cairn_stop_usage = {
    .name = "stop",
    .summary = "stop a run after a last snapshot",
    .synopsis = "cairn stop [OPTIONS] [DIR]",
    .about =
        "Ask the run in DIR to take a last snapshot and exit with status 85, and wait until it has. "
        "Cairn's batch scripts then do not requeue the job. The request is the file DIR/stop, so it works from any "
        "host that shares DIR. Without DIR, it is the only run here, or the only running one. " CLI_INSIDE_HELP
        " The command then returns when the job is resumed.\n"
        "If the run cannot take a last snapshot, it goes on, and this command says what a stop would lose.\n"
        "If nothing is running in DIR, the request remains, and a queued job that uses `cairn sbatch` or --obey-stop "
        "exits as soon as it starts. Starting or submitting the job yourself clears the request; a requeue by Slurm or "
        "Grid Engine does not.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .files = files,
    .see = "cairn-run",
};

static bool is_requested(const char *dir)
{
    char by[128];

    return cairn_stop_read(dir, by, sizeof by) == CAIRN_STOP_FOR_GOOD;
}

static int report_end(const char *dir, double seconds, bool is_strict)
{
    cairn_run_status status;
    cairn_error error;

    if (cairn_run_status_read(dir, RUN_STATUS_WAITS | RUN_STATUS_CHECKS_PARTS, &status, &error) != CAIRN_OK) {
        if (error.status != CAIRN_E_NOT_FOUND) {
            return cairn_cli_fail("stop", &error);
        }
        printf("%s: the run has ended, and its directory was removed\n", dir);
        return CAIRN_EXIT_OK;
    }
    if (status.warning[0] != '\0') {
        fprintf(stderr, "cairn: stop: %s: WARNING: %s\n", dir, status.warning);
    }
    if (status.state == RUN_FAILED && status.reason != NULL) {
        fprintf(stderr, "cairn: stop: %s: WARNING: the run has failed instead of stopping: %s\n", dir, status.reason);
    }
    const uint64_t snapshot = status.shared_snapshot.number;

    if (status.state == RUN_FINISHED) {
        (void)cairn_stop_clear(dir);
        printf("%s: done after %.1f s, before it could be stopped\n", dir, seconds);
    } else if (snapshot > 0) {
        printf("%s: stopped after %.1f s; the newest committed snapshot is %" PRIu64 "\n", dir, seconds, snapshot);
    } else {
        printf("%s: stopped after %.1f s; no snapshot was committed\n", dir, seconds);
    }
    const bool has_lost_work =
        status.state != RUN_FINISHED && (status.state == RUN_FAILED || status.warning[0] != '\0');

    cairn_run_status_free(&status);
    return is_strict && has_lost_work ? CAIRN_EXIT_CANNOT_WRITE : CAIRN_EXIT_OK;
}

/* As the supervisor in `dir` has announced it; 0: it has not. */
static double grace_in(const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        (void)cairn_run_events_read(dir, record->run, &events, NULL);
    }
    const cairn_run_event *const stop = cairn_run_events_last(&events, RUN_EVENT_STOP);
    const double seconds = stop != NULL ? stop->duration : 0;

    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return seconds;
}

/* Each step of a script has a grace period of its own. */
static double default_timeout(const char *dir)
{
    char step[CAIRN_PATH_BYTES];
    double grace = grace_in(dir);

    for (uint64_t i = cairn_step_count(dir); i > 0; i--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, i, NULL);
        grace = fmax(grace, grace_in(step));
    }
    return fmax(grace + MARGIN_SECONDS, TIMEOUT_SECONDS);
}

static int refuse(const char *dir, const char *loss)
{
    char quoted[CAIRN_PATH_BYTES];

    (void)cairn_shell_quote(quoted, sizeof quoted, dir);
    fprintf(stderr, "cairn: stop: %s. The run goes on; to stop it anyway: %s stop --force %s\n", loss,
            cairn_program_name(), quoted);
    return CAIRN_EXIT_CANNOT_WRITE;
}

/* A request that has been forced stays so. */
static cairn_status request(const char *dir, const stop_settings *settings, cairn_error *error)
{
    if (settings->force || (is_requested(dir) && !cairn_stop_must_save(dir))) {
        return cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, error);
    }
    return cairn_stop_write_saved(dir, error);
}

/* Only a supervisor reads the request. */
static bool lacks_supervisor(const char *dir)
{
    return cairn_rundir_has(dir, RUNDIR_RECORD) && !cairn_rundir_has(dir, RUNDIR_INVOCATION) &&
           !cairn_rundir_has(dir, RUNDIR_SNAPSHOT_REQUESTS);
}

/* The run has `declined` so many stops before this one. */
static int await_end(const char *dir, const stop_settings *settings, size_t declined)
{
    char loss[CAIRN_STOP_LOSS_BYTES];
    double timeout = settings->timeout;
    const double started = cairn_monotonic();
    cairn_rundir_holder holder;
    cairn_error error;

    while (cairn_rundir_is_held(dir, true, &holder)) {
        if (timeout < 0 && cairn_monotonic() - started > TIMEOUT_SECONDS) {
            timeout = default_timeout(dir);
        }
        if (timeout >= 0 && cairn_monotonic() - started > timeout) {
            fprintf(stderr, "cairn: stop: %s: still running after %g s (%s); the request remains\n", dir, timeout,
                    holder.text);
            return CAIRN_EXIT_AGAIN;
        }
        if (cairn_monotonic() - started > START_SECONDS && lacks_supervisor(dir)) {
            (void)cairn_stop_clear(dir);
            fprintf(stderr, "cairn: stop: %s: the job runs under plain mpirun: send that process SIGUSR2 instead\n",
                    dir);
            return CAIRN_EXIT_FAILURE;
        }
        const bool is_cleared = !is_requested(dir);

        if (is_cleared && !settings->force && cairn_stop_count_declined(dir, loss) > declined) {
            return refuse(dir, loss);
        }
        /* A run that was just starting may have cleared the request as an earlier one. */
        if (is_cleared && request(dir, settings, &error) != CAIRN_OK) {
            return cairn_cli_fail("stop", &error);
        }
        if (!cairn_inside_sleep(POLL_SECONDS)) {
            return CAIRN_EXIT_OK; /* the job has been stopped and resumed, with this process in it */
        }
    }
    return report_end(dir, cairn_monotonic() - started, settings->strict);
}

static void report_idle(const char *dir)
{
    cairn_run_record *record = NULL;
    char quoted[CAIRN_PATH_BYTES];

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->finished) {
        (void)cairn_stop_clear(dir);
        printf("%s: nothing to stop: the run is done\n", dir);
    } else {
        (void)cairn_shell_quote(quoted, sizeof quoted, dir);
        printf("%s: not running; a queued job will exit when it starts, if it uses `cairn sbatch` or --obey-stop. To "
               "undo that: %s stop --withdraw %s\n",
               dir, cairn_program_name(), quoted);
    }
    cairn_run_record_free(record);
}

/* A run that is already stopping is only awaited. What is known may be outdated, as after space was
 * freed on a full disk, and a snapshot then refutes it. */
static bool is_known_to_lose(const char *dir, bool may_wait, char loss[static CAIRN_STOP_LOSS_BYTES])
{
    if (is_requested(dir) || !cairn_stop_would_lose(dir, loss) || cairn_stop_awaits_hold(loss)) {
        return false;
    }
    if (may_wait && cairn_cli_snapshot_succeeds(dir, default_timeout(dir))) {
        return false;
    }
    return cairn_rundir_is_held(dir, true, NULL);
}

static int stop(const char *dir, const stop_settings *settings)
{
    char loss[CAIRN_STOP_LOSS_BYTES];
    const bool waits = islessgreater(settings->timeout, 0.0);
    const size_t declined = cairn_stop_count_declined(dir, loss);
    cairn_rundir_holder holder;
    cairn_error error;

    if (!settings->force && is_known_to_lose(dir, waits, loss)) {
        return refuse(dir, loss);
    }
    if (request(dir, settings, &error) != CAIRN_OK) {
        return cairn_cli_fail("stop", &error);
    }
    if (!cairn_rundir_is_held(dir, true, &holder)) {
        report_idle(dir);
        return CAIRN_EXIT_OK;
    }
    if (holder.is_local && cairn_rundir_has(dir, RUNDIR_PAUSED)) {
        (void)kill(holder.pid, SIGCONT);
    }
    if (waits) {
        return await_end(dir, settings, declined);
    }
    printf("%s: stop requested (%s)\n", dir, holder.text);
    return CAIRN_EXIT_OK;
}

static int withdraw(const char *dir)
{
    if (!is_requested(dir)) {
        printf("%s: there was no request to stop\n", dir);
    } else if (cairn_stop_clear(dir)) {
        printf("%s: the request to stop is withdrawn\n", dir);
    } else {
        fprintf(stderr, "cairn: stop: %s: the request cannot be removed: %s\n", dir, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    return CAIRN_EXIT_OK;
}

int cairn_cli_stop(int argc, char **argv)
{
    stop_settings settings = {.timeout = -1};
    const int status = cairn_cli_parse(&cairn_stop_usage, argc, argv, &settings);

    if (status >= 0) {
        return status;
    }
    if (settings.strict && (settings.url != NULL || settings.withdraw || !islessgreater(settings.timeout, 0.0))) {
        return cairn_cli_usage_error("stop", "--strict waits for a run in DIR: omit --url, --withdraw and --timeout 0");
    }
    if (settings.force && (settings.url != NULL || settings.withdraw)) {
        return cairn_cli_usage_error("stop", "--force stops a run in DIR: omit --url and --withdraw");
    }
    if (settings.url != NULL && argc == optind && !settings.withdraw) {
        return cairn_cli_stop_remote(settings.url, settings.timeout < 0 ? TIMEOUT_SECONDS : settings.timeout);
    }
    if (settings.url != NULL || argc - optind > 1) {
        return cairn_cli_usage_error("stop", "give one DIR, or --url URL without --withdraw");
    }
    char default_dir[CAIRN_PATH_BYTES];
    const bool waits = !settings.withdraw && islessgreater(settings.timeout, 0.0);
    const char *const dir = cairn_inside_choose(
        "stop", argv[optind], settings.withdraw ? cairn_cli_default_dir : cairn_cli_running_dir, default_dir);

    if (dir == NULL || (waits && cairn_inside_refuse_wait("stop"))) {
        return CAIRN_EXIT_USAGE;
    }
    cairn_error error;

    if (cairn_rundir_check_requester(dir, &error) != CAIRN_OK) {
        return cairn_cli_fail("stop", &error);
    }
    if (!cairn_rundir_has(dir, RUNDIR_RECORD) && !cairn_rundir_has(dir, RUNDIR_LOCK) &&
        !cairn_cli_is_queued(dir, NULL)) {
        fprintf(stderr, "cairn: stop: %s: %s\n", dir,
                chain_is_array(dir) ? "this is an array: name one task, as in 123_4" : "not the directory of a run");
        return CAIRN_EXIT_FAILURE;
    }
    if (settings.withdraw) {
        return withdraw(dir);
    }
    return stop(dir, &settings);
}
