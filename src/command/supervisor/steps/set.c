#include "command/supervisor/steps/parts.h"

#include "command/supervisor/check/check.h"
#include "command/supervisor/steps/files.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define RETRY_SECONDS 2.0 /* after a snapshot of the script has failed */

static void withdraw_request(cairn_steps *steps)
{
    if (steps->reply[0] != '\0') {
        (void)unlink(steps->reply);
        steps->reply[0] = '\0';
    }
}

static void request_snapshot(cairn_steps *steps)
{
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_SNAPSHOT_DUE);
    if (!steps->set.needs_snapshot) {
        return;
    }
    CAIRN_DEBUG(DEBUG_STEPS, "requesting a snapshot of the script, %s",
                steps->set.is_restored ? "since a stand-in is gone" : "whose reply shows that it is restored");
    if (cairn_snapshot_request_make(steps->options->dir, steps->reply, NULL) != CAIRN_OK) {
        steps->reply[0] = '\0';
        steps->retry_at = cairn_monotonic() + RETRY_SECONDS;
    }
}

static void take_reply(cairn_steps *steps)
{
    cairn_snapshot_reply reply = {0};

    if (!cairn_snapshot_reply_read(steps->reply, &reply) || reply.result == CAIRN_REPLY_PENDING) {
        return;
    }
    withdraw_request(steps);
    steps->set.is_restored = true;
    steps->retry_at = reply.result == CAIRN_REPLY_COMMITTED ? 0 : cairn_monotonic() + RETRY_SECONDS;
    for (size_t i = 0; reply.result == CAIRN_REPLY_COMMITTED && i < steps->count; i++) {
        cairn_steps_tell(steps, i,
                         (cairn_step_event){.kind = CAIRN_STEP_ON_SNAPSHOT_COMMITTED, .snapshot = reply.snapshot});
    }
}

static void drop_forgotten(cairn_steps *steps)
{
    size_t kept = 0;

    for (size_t i = 0; i < steps->count; i++) {
        if (steps->of[i].life.state != CAIRN_STEP_FORGOTTEN) {
            steps->of[kept++] = steps->of[i];
        }
    }
    steps->count = kept;
}

void cairn_steps_serve(cairn_steps *steps, bool has_news)
{
    if (steps == NULL) {
        return;
    }
    cairn_steps_pass_notices(steps);
    if (steps->launcher == 0 || !cairn_step_set_tick(&steps->set)) {
        cairn_steps_cancel_hold(steps);
        return;
    }
    cairn_steps_review_hold(steps);
    if (has_news) {
        cairn_steps_find_requests(steps);
        cairn_steps_confirm(steps, 0);
    }
    if (steps->reply[0] != '\0') {
        take_reply(steps);
    }
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_RESUME);
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_START);
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_TIDY);
    drop_forgotten(steps);
    if (steps->reply[0] == '\0' && cairn_monotonic() >= steps->retry_at) {
        request_snapshot(steps);
    }
}

void cairn_steps_set_script(cairn_steps *steps, pid_t launcher)
{
    if (steps == NULL) {
        return;
    }
    cairn_steps_find_requests(steps); /* those of an earlier launch say nothing about this one */
    withdraw_request(steps);
    steps->launcher = launcher;
    steps->retry_at = 0;
    cairn_step_set_relaunch(&steps->set);
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_SCRIPT_LAUNCHED);
    for (size_t i = 0; i < steps->count; i++) {
        steps->of[i].standin = (cairn_pid_handle){0};
    }
}

void cairn_steps_end(cairn_steps *steps)
{
    if (steps != NULL) {
        cairn_steps_tell_each(steps, CAIRN_STEP_ON_SCRIPT_FINISHED);
    }
}

struct pollfd cairn_steps_poll(const cairn_steps *steps)
{
    return (struct pollfd){.fd = steps != NULL ? steps->notices[0] : -1, .events = POLLIN};
}

cairn_steps_outcome cairn_steps_get_outcome(const cairn_steps *steps)
{
    if (steps == NULL) {
        return (cairn_steps_outcome){0};
    }
    cairn_steps_outcome outcome = {.stopper = steps->set.stopper,
                                   .failed = steps->set.failed,
                                   .torn = steps->set.torn,
                                   .exit_status = steps->set.exit_status};

    memcpy(outcome.loss, steps->loss, sizeof outcome.loss);
    return outcome;
}

static cairn_status prepare(cairn_steps *steps, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (pipe2(steps->notices, O_CLOEXEC) != 0 || fcntl(steps->notices[0], F_SETFL, O_NONBLOCK) != 0) {
        return cairn_fail(error, CAIRN_E_IO, "cannot create a pipe for the steps: %s", strerror(errno));
    }
    (void)cairn_rundir_path(path, steps->options->dir, RUNDIR_STEPS, NULL);
    return cairn_make_directories(path, error);
}

cairn_status cairn_steps_open(cairn_steps **out, const cairn_run_options *options, double started,
                              cairn_console *console, cairn_error *error)
{
    cairn_steps *const steps = calloc(1, sizeof *steps);

    if (steps == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the list of steps");
    }
    *steps = (cairn_steps){.options = options, .console = console, .started = started, .notices = {-1, -1}, .next = 1};
    steps->set.restarts = options->restarts;
    const cairn_status status = prepare(steps, error);

    if (status != CAIRN_OK) {
        cairn_steps_close(steps);
        return status;
    }
    cairn_steps_set_script(steps, 0);
    *out = steps;
    return CAIRN_OK;
}

/* A finished run may go back only to a snapshot that the user keeps, or if it is inexact. */
static void discard_streams_if_finished(cairn_steps *steps)
{
    const char *const dir = steps->options->dir;
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->finished &&
        !cairn_store_has_kept(dir, record->run) && !cairn_inexact_exists(dir)) {
        cairn_steps_confirm(steps, UINT64_MAX);
        cairn_steps_discard_shared(dir);
        for (size_t i = 0; i < steps->count; i++) {
            cairn_step_discard_streams(cairn_steps_path(path, steps, steps->of[i].life.number));
        }
    }
    cairn_run_record_free(record);
}

void cairn_steps_close(cairn_steps *steps)
{
    if (steps != NULL) {
        discard_streams_if_finished(steps);
        cairn_inventory_write(steps->options->dir);
        cairn_close(&steps->notices[0]);
        cairn_close(&steps->notices[1]);
        free(steps->of);
        free(steps);
    }
}
