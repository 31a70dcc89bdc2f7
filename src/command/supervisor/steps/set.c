#include "command/supervisor/steps/parts.h"

#include "command/supervisor/check/check.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define RETRY_SECONDS 2.0 /* after a snapshot of the script has failed */
#define SIGNAL_STATUS 128

/* ---------------------------------------------------------------- stand-ins that are gone */

static bool has_standin(const cairn_steps *steps, step *s)
{
    return cairn_standin_exists(s->number, steps->launcher, &s->standin);
}

static bool is_unfinished(const step *s)
{
    return (s->state == STEP_WAITING || s->state == STEP_RUNNING) && !s->is_told_to_end;
}

/* A stand-in exits on the result, which is before the step's supervisor does. */
static bool is_abandoned(const cairn_steps *steps, step *s)
{
    return is_unfinished(s) && !has_standin(steps, s) && !cairn_steps_has_file(steps, s->number, RUNDIR_STEP_RESULT);
}

static void tell_to_end(const cairn_steps *steps, step *s)
{
    char path[CAIRN_PATH_BYTES];

    s->is_told_to_end = cairn_part_signals_append(cairn_steps_path(path, steps, s->number),
                                                  (cairn_part_signal){CAIRN_SIGNAL_ENDS, SIGKILL}, NULL) == CAIRN_OK;
}

static void withdraw_request(cairn_steps *steps)
{
    if (steps->reply[0] != '\0') {
        (void)unlink(steps->reply);
        steps->reply[0] = '\0';
    }
}

/* A snapshot of the script serves two purposes. Any reply shows that the script has been restored.
 * And a stand-in that was gone before a committed one began never returns, once that is the
 * floor. */
static void request_snapshot(cairn_steps *steps)
{
    bool is_needed = false;

    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        s->is_abandoned = steps->is_restored && is_abandoned(steps, s);
        is_needed = is_needed || s->is_abandoned || (is_unfinished(s) && !steps->is_restored);
    }
    if (is_needed && cairn_snapshot_request_make(steps->options->dir, steps->reply, NULL) != CAIRN_OK) {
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
    steps->is_restored = true;
    steps->retry_at = reply.result == CAIRN_REPLY_COMMITTED ? 0 : cairn_monotonic() + RETRY_SECONDS;
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (reply.result == CAIRN_REPLY_COMMITTED && s->is_abandoned && is_abandoned(steps, s) &&
            cairn_floor_raise(steps->options->dir, reply.snapshot, NULL) == CAIRN_OK) {
            cairn_console_print(steps->console, CAIRN_NOTE,
                                "the launcher of step %" PRIu64 " was killed, which ends it", s->number);
            tell_to_end(steps, s);
        }
    }
}

/* A step is requested only when the floor is a snapshot from after its creation. So the request of
 * a step that was created after another's stand-in had ended shows that the latter never
 * returns. */
static void forget_ended(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];
    size_t kept = 0;

    for (size_t i = 0; i < steps->count; i++) {
        if (steps->of[i].state != STEP_ENDED) {
            continue;
        }
        if (steps->of[i].outlived == 0 && !has_standin(steps, &steps->of[i])) {
            cairn_steps_find_directories(steps);
            steps->of[i].outlived = steps->next;
        }
        step *const s = &steps->of[i];
        if (s->outlived > 0 && steps->newest_request >= s->outlived && !has_standin(steps, s)) {
            cairn_step_discard_streams(cairn_steps_path(path, steps, s->number));
            s->state = STEP_FORGOTTEN;
        }
    }
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state != STEP_FORGOTTEN) {
            steps->of[kept++] = *s;
        }
    }
    steps->count = kept;
}

/* ---------------------------------------------------------------- the set */

void cairn_steps_serve(cairn_steps *steps, bool has_news)
{
    if (steps == NULL) {
        return;
    }
    cairn_steps_pass_notices(steps);
    if (steps->launcher == 0 || steps->stop_signal != 0) {
        return;
    }
    if (has_news) {
        cairn_steps_find_requests(steps);
    }
    if (steps->reply[0] != '\0') {
        take_reply(steps);
    }
    if (steps->is_restored) {
        cairn_steps_start_children(steps);
        forget_ended(steps);
    }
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
    steps->is_restored = false;
    steps->newest_request = 0;
    steps->retry_at = 0;
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        s->standin = (cairn_pid_handle){0};
        s->is_abandoned = false;
        s->outlived = 0;
    }
}

void cairn_steps_end(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state == STEP_UNREQUESTED || cairn_steps_has_file(steps, s->number, RUNDIR_STEP_RESULT)) {
            continue;
        }
        if (is_unfinished(s)) {
            cairn_console_print(steps->console, CAIRN_WARNING,
                                "the script has ended without waiting for step %" PRIu64 ", which is killed",
                                s->number);
            tell_to_end(steps, s);
        }
        if (s->state == STEP_RUNNING && !s->is_told_to_end) {
            (void)kill(s->child, CAIRN_STEP_FORCE);
        } else if (s->state == STEP_WAITING && cairn_step_result_write(cairn_steps_path(path, steps, s->number),
                                                                       SIGNAL_STATUS + SIGKILL, NULL) == CAIRN_OK) {
            cairn_step_discard_state(path);
            s->state = STEP_ENDED;
        }
    }
}

struct pollfd cairn_steps_poll(const cairn_steps *steps)
{
    return (struct pollfd){.fd = steps != NULL ? steps->notices[0] : -1, .events = POLLIN};
}

cairn_steps_outcome cairn_steps_get_outcome(const cairn_steps *steps)
{
    return steps != NULL ? steps->outcome : (cairn_steps_outcome){0};
}

static cairn_status open_descriptors(cairn_steps *steps, cairn_error *error)
{
    if (pipe2(steps->notices, O_CLOEXEC) != 0 || fcntl(steps->notices[0], F_SETFL, O_NONBLOCK) != 0) {
        return cairn_fail(error, CAIRN_E_IO, "cannot create a pipe for the steps: %s", strerror(errno));
    }
    return CAIRN_OK;
}

cairn_status cairn_steps_open(cairn_steps **out, const cairn_run_options *options, double started,
                              cairn_console *console, cairn_error *error)
{
    cairn_steps *const steps = calloc(1, sizeof *steps);
    char path[CAIRN_PATH_BYTES];

    if (steps == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the list of steps");
    }
    *steps = (cairn_steps){.options = options, .console = console, .started = started, .notices = {-1, -1}, .next = 1};
    (void)cairn_rundir_path(path, options->dir, RUNDIR_STEPS, NULL);
    cairn_status status = open_descriptors(steps, error);

    status = status == CAIRN_OK ? cairn_make_directories(path, error) : status;
    if (status != CAIRN_OK) {
        cairn_steps_close(steps);
        return status;
    }
    cairn_steps_set_script(steps, 0);
    *out = steps;
    return CAIRN_OK;
}

/* A finished run may go back only to a snapshot that the user keeps. */
static void discard_streams_if_finished(const cairn_steps *steps)
{
    const char *const dir = steps->options->dir;
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->finished &&
        !cairn_store_has_kept(dir, record->run)) {
        cairn_steps_discard_shared(dir);
        for (size_t i = 0; i < steps->count; i++) {
            step *const s = &steps->of[i];

            cairn_step_discard_streams(cairn_steps_path(path, steps, s->number));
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
