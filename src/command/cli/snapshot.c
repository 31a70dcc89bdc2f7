/* `cairn snapshot`: asks the run in DIR for a snapshot, and waits for its commit. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/inside.h"
#include "command/cli/options.h"
#include "command/cli/snapshots/steps.h"
#include "command/client/run_status.h"
#include "foundation/base/duration.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/step.h"

#include <float.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 3600
#define POLL_SECONDS    0.1
#define START_SECONDS   5.0 /* for a supervisor that has just locked DIR to prepare for requests */
#define QUIET_SECONDS   3.0 /* until it is printed what the request waits for */
#define EXIT_NO_RUN     CAIRN_EXIT_GAVE_UP

typedef struct snapshot_settings {
    double timeout;
} snapshot_settings;

static const cairn_usage_row rows[] = {
    USAGE_TIME("timeout", 't', snapshot_settings, timeout, 0, DBL_MAX,
               "wait this long for the commit (default 1h); 0: only make the request"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the snapshot is committed; with --timeout 0, the request was made"},
    {CAIRN_EXIT_FAILURE, "DIR is not the directory of a run, or the job cannot take a snapshot"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {EXIT_NO_RUN, "no job is running in DIR, or it has ended meanwhile"},
    {CAIRN_EXIT_CANNOT_WRITE, "the request or the snapshot cannot be written"},
    {CAIRN_EXIT_AGAIN, "the job was relaunched meanwhile, or the timeout has passed"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn snapshot cairn-heat", "Take a snapshot of the run in ./cairn-heat, and print its number:"},
    {NULL, NULL},
};

const cairn_usage cairn_snapshot_usage = {
    .name = "snapshot",
    .summary = "take a snapshot of a running job now",
    .synopsis = "cairn snapshot [OPTIONS] [DIR]",
    .about = "Ask the run in DIR for a snapshot, wait until one that began after the request is "
             "committed in DIR, and print its number. The job continues. It works from any host that shares DIR, and "
             "also with --interval off. Of a job script, the steps that run are saved too. " CLI_INSIDE_HELP,
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-run cairn-list cairn-stop",
};

static volatile sig_atomic_t caught; /* the reply's file is removed before the signal takes effect */

static bool is_quiet;
static bool is_put_off; /* the request has failed for a hold, or for lack of time */

static void catch_signal(int number)
{
    caught = number;
}

static int fail(const char *dir, int exit_status, const char *text)
{
    is_put_off = exit_status == CAIRN_EXIT_AGAIN || strstr(text, CAIRN_OBSTACLE_HELD) != NULL;
    if (!is_quiet) {
        (void)fprintf(stderr, "cairn: snapshot: %s: %s\n", dir, text);
    }
    return exit_status;
}

/* Returns -1 to continue, or the exit status. */
static int make_request(const char *dir, char *reply_path)
{
    const double started = cairn_monotonic();
    cairn_error error;

    while (cairn_rundir_is_held(dir, true, NULL)) {
        const cairn_status status = cairn_snapshot_request_make(dir, reply_path, &error);

        if (status != CAIRN_E_NOT_FOUND) {
            return status == CAIRN_OK ? -1 : cairn_cli_fail("snapshot", &error);
        }
        if (cairn_monotonic() - started > START_SECONDS) {
            return fail(dir, CAIRN_EXIT_FAILURE, "the job runs under plain mpirun: send that process SIGUSR1 instead");
        }
        cairn_sleep(POLL_SECONDS);
    }
    return fail(dir, EXIT_NO_RUN, "no job is running");
}

/* This process was saved after its request, and has been restored. Nobody will reply any more. */
static cairn_snapshot_reply reply_after_resume(void)
{
    cairn_snapshot_reply reply = {.result = CAIRN_REPLY_COMMITTED};
    cairn_run_status status;

    if (cairn_run_status_read(cairn_inside_dir(), 0, &status, NULL) == CAIRN_OK) {
        reply.snapshot = status.shared_snapshot.number;
        cairn_run_status_free(&status);
    }
    return reply;
}

static cairn_snapshot_reply await_reply(const char *dir, const char *path, double timeout)
{
    const double started = cairn_monotonic();
    cairn_snapshot_reply reply = {0};
    char printed[sizeof reply.text] = "";

    while (reply.result == CAIRN_REPLY_PENDING && caught == 0 && cairn_monotonic() - started < timeout) {
        if (!is_quiet && cairn_monotonic() - started > QUIET_SECONDS && strcmp(reply.text, printed) != 0) {
            (void)fprintf(stderr, "cairn: snapshot: %s: waiting for up to %s: %s\n", dir,
                          cairn_format_duration((char[CAIRN_DURATION_BYTES]){0}, timeout), reply.text);
            memcpy(printed, reply.text, sizeof printed);
        }
        if (!cairn_inside_sleep(POLL_SECONDS)) {
            return reply_after_resume();
        }
        const bool is_running = cairn_rundir_is_held(dir, false, NULL); /* a reply may come just before the end */
        (void)cairn_snapshot_reply_read(path, &reply);
        if (!is_running && reply.result == CAIRN_REPLY_PENDING) {
            reply.result = CAIRN_REPLY_ENDED;
        }
    }
    return reply;
}

static int report(const char *dir, const cairn_snapshot_reply *reply, double timeout)
{
    char text[sizeof reply->text + CAIRN_PATH_BYTES + 100];
    char log[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(log, dir, RUNDIR_LAUNCHER_LOG, NULL);
    switch (reply->result) {
    case CAIRN_REPLY_COMMITTED:
        if (!is_quiet) {
            (void)printf("%" PRIu64 "\n", reply->snapshot);
        }
        return CAIRN_EXIT_OK;
    case CAIRN_REPLY_REFUSED:
        return fail(dir, CAIRN_EXIT_FAILURE, reply->text);
    case CAIRN_REPLY_FAILED:
        (void)snprintf(text, sizeof text, "%s; the cause is in %s", reply->text, log);
        return fail(dir, CAIRN_EXIT_CANNOT_WRITE, text);
    case CAIRN_REPLY_RELAUNCHED:
        (void)snprintf(text, sizeof text, "the job failed before the snapshot was committed: %s", reply->text);
        return fail(dir, CAIRN_EXIT_AGAIN, text);
    case CAIRN_REPLY_ENDED:
        return fail(dir, EXIT_NO_RUN, "the run ended before the snapshot was committed");
    case CAIRN_REPLY_PENDING:
        break;
    }
    (void)snprintf(text, sizeof text, "no snapshot after %g s: %s; the request remains", timeout, reply->text);
    return fail(dir, CAIRN_EXIT_AGAIN, text);
}

/* The run itself, or a step of it. */
typedef struct part {
    char dir[CAIRN_PATH_BYTES], reply[CAIRN_PATH_BYTES];
} part;

/* Returns how many requests it has made. A step that waits for its launch has nothing to save. */
static size_t request_of_steps(const char *dir, const uint64_t *steps, size_t count, bool awaits, part *parts,
                               int *exit_status)
{
    cairn_error error;
    size_t made = 0;

    for (size_t i = 0; i < count; i++) {
        part *const step = &parts[made];

        (void)cairn_rundir_numbered(step->dir, dir, RUNDIR_STEP, steps[i], NULL);
        const cairn_status status = cairn_rundir_is_held(step->dir, false, NULL)
                                        ? cairn_snapshot_request_make(step->dir, awaits ? step->reply : NULL, &error)
                                        : CAIRN_E_NOT_FOUND;

        made += status == CAIRN_OK;
        if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
            *exit_status = cairn_cli_fail("snapshot", &error);
        }
    }
    return made;
}

/* A step that has ended meanwhile needs no snapshot. */
static int await_step(const part *step, double deadline, double timeout)
{
    const cairn_snapshot_reply reply = await_reply(step->dir, step->reply, deadline - cairn_monotonic());

    while (reply.result == CAIRN_REPLY_ENDED && caught == 0 && cairn_monotonic() < deadline &&
           cairn_rundir_is_held(step->dir, false, NULL)) {
        if (!cairn_inside_sleep(POLL_SECONDS)) {
            return CAIRN_EXIT_OK;
        }
    }
    return reply.result == CAIRN_REPLY_COMMITTED || caught != 0 ||
                   cairn_step_result_read(step->dir, &(int){0}, NULL) == CAIRN_OK
               ? CAIRN_EXIT_OK
               : report(step->dir, &reply, timeout);
}

/* `status` tells of a failure so far. */
static int await_all(const part *parts, size_t count, double timeout, int status)
{
    const double deadline = cairn_monotonic() + timeout;

    for (const int *number = (const int[]){SIGINT, SIGTERM, SIGHUP, 0}; *number != 0; number++) {
        if (signal(*number, catch_signal) == SIG_IGN) {
            (void)signal(*number, SIG_IGN);
        }
    }
    cairn_snapshot_reply reply = await_reply(parts[0].dir, parts[0].reply, timeout);

    for (size_t i = 0; i < count; i++) {
        if (i > 0 && status == CAIRN_EXIT_OK && reply.result == CAIRN_REPLY_COMMITTED) {
            status = await_step(&parts[i], deadline, timeout);
        }
        (void)unlink(parts[i].reply);
    }
    if (caught != 0) {
        (void)signal(caught, SIG_DFL);
        (void)raise(caught);
    }
    return status == CAIRN_EXIT_OK ? report(parts[0].dir, &reply, timeout) : status;
}

static int take_snapshot(const char *dir, double timeout)
{
    size_t count = 0;
    uint64_t *const steps = cairn_cli_unfinished_steps(dir, &count);
    part *const parts = calloc(count + 1, sizeof *parts);
    int status = parts != NULL ? make_request(dir, timeout > 0 ? parts[0].reply : NULL)
                               : fail(dir, CAIRN_EXIT_FAILURE, "no memory");

    if (status < 0) {
        (void)cairn_path_format(parts[0].dir, NULL, "%s", dir);
        status = CAIRN_EXIT_OK;
        count = 1 + request_of_steps(dir, steps, count, timeout > 0, parts + 1, &status);
        status = timeout > 0 ? await_all(parts, count, timeout, status) : status;
    }
    free(parts);
    free(steps);
    return status;
}

bool cairn_cli_snapshot_is_put_off(double timeout)
{
    const char *const dir = cairn_inside_begin("");

    is_quiet = true;
    is_put_off = false;
    if (dir != NULL) {
        (void)take_snapshot(dir, timeout);
    }
    cairn_inside_end();
    return is_put_off;
}

bool cairn_cli_snapshot_succeeds(const char *dir, double timeout)
{
    is_quiet = true;
    return take_snapshot(dir, timeout) == CAIRN_EXIT_OK;
}

int cairn_cli_snapshot(int argc, char **argv)
{
    snapshot_settings settings = {.timeout = TIMEOUT_SECONDS};
    char default_dir[CAIRN_PATH_BYTES];
    const int status = cairn_cli_parse(&cairn_snapshot_usage, argc, argv, &settings);

    if (status >= 0) {
        return status;
    }
    if (argc - optind > 1) {
        return cairn_cli_usage_error("snapshot", "give one DIR");
    }
    const char *const dir = cairn_inside_choose("snapshot", argv[optind], cairn_cli_running_dir, default_dir);

    if (dir == NULL || (settings.timeout > 0 && cairn_inside_refuse_wait("snapshot"))) {
        return CAIRN_EXIT_USAGE;
    }
    cairn_error error;

    if (cairn_rundir_check_requester(dir, &error) != CAIRN_OK) {
        return cairn_cli_fail("snapshot", &error);
    }
    if (!cairn_rundir_has(dir, RUNDIR_RECORD) && !cairn_rundir_has(dir, RUNDIR_LOCK)) {
        return fail(dir, CAIRN_EXIT_FAILURE, "not the directory of a run");
    }
    return take_snapshot(dir, settings.timeout);
}
