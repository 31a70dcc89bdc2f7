/* The detector needs two samples of the waits, so the ranks are asked twice. */
#include "command/client/stacks.h"

#include "command/client/run_status.h"
#include "command/diagnosis/diagnosis.h"
#include "foundation/base/json.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/run_request.h"

#include <fcntl.h>
#include <stdlib.h>

#define POLL_SECONDS   0.1
#define HEADLINE_BYTES 700

typedef struct survey {
    const char *dir;
    double timeout;
    uint32_t launch, count;
    /* For each rank. */
    cairn_stack_reply *replies;
    cairn_blocked *earlier, *latest;
    bool *is_awaited;
    uint8_t *stuck;
    uint32_t *cycle;
} survey;

/* Sets the launch and the number of ranks, or checks that they are still the same. */
static cairn_status find_launch(survey *s, cairn_error *error)
{
    cairn_run_status run;
    cairn_status status = cairn_run_status_read(s->dir, 0, &run, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (run.state != RUN_RUNNING) {
        status = cairn_fail(error, CAIRN_E_STATE, "no job is running in %s", s->dir);
    } else if (!cairn_rundir_has(s->dir, RUNDIR_SNAPSHOT_REQUESTS)) {
        status = cairn_fail(error, CAIRN_E_STATE, "the job in %s was not started by `cairn run`", s->dir);
    } else if (run.record == NULL || run.record->launches == 0 || run.ranks == 0 || run.ranks > INT32_MAX) {
        status = cairn_fail(error, CAIRN_E_STATE, "the job in %s has not launched its ranks yet", s->dir);
    } else if (s->count > 0 && s->launch != run.record->launches - 1) {
        status = cairn_fail(error, CAIRN_E_STATE, "the job in %s has just been relaunched; try again", s->dir);
    } else if (!cairn_rundir_has(s->dir, RUNDIR_SUMMARY)) {
        status = cairn_fail(error, CAIRN_E_STATE,
                            "no rank in %s can be asked: the job is starting, or its program does not link Cairn and "
                            "was started without `--mpi yes`, --watch or --transparent",
                            s->dir);
    } else if (s->count == 0) {
        s->launch = run.record->launches - 1;
        s->count = (uint32_t)run.ranks;
    }
    cairn_run_status_free(&run);
    return status;
}

static uint32_t requests_so_far(const survey *s)
{
    cairn_run_request request = {0};

    (void)cairn_run_request_read(s->dir, s->launch, &request);
    return request.stacks;
}

/* Reads the new replies, and the waits of their ranks. Returns how many are still awaited. */
static uint32_t read_replies(survey *s, uint32_t previous_request, cairn_blocked *sample)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t awaited = 0;

    (void)cairn_rundir_path(path, s->dir, RUNDIR_STATUS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    for (uint32_t rank = 0; rank < s->count; rank++) {
        cairn_stack_reply reply;

        if (s->is_awaited[rank] && cairn_stack_reply_read(s->dir, rank, &reply) && reply.launch == s->launch &&
            reply.request > previous_request) {
            s->is_awaited[rank] = false;
            s->replies[rank] = reply;
            (void)cairn_rundir_numbered(path, s->dir, RUNDIR_BLOCKED, rank, NULL);
            (void)cairn_blocked_read(path, s->launch, s->count, &sample[rank]);
        }
        awaited += s->is_awaited[rank];
    }
    return awaited;
}

/* The awaited ranks that do not reply become silent. */
static cairn_status ask(survey *s, cairn_blocked *sample, cairn_error *error)
{
    const uint32_t previous_request = requests_so_far(s);
    const double deadline = cairn_monotonic() + s->timeout;
    cairn_status status = cairn_stacks_request_make(s->dir, error);

    for (uint32_t rank = 0; rank < s->count; rank++) {
        s->replies[rank] = s->is_awaited[rank] ? (cairn_stack_reply){0} : s->replies[rank];
    }
    while (status == CAIRN_OK && read_replies(s, previous_request, sample) > 0 && cairn_monotonic() < deadline) {
        cairn_sleep(POLL_SECONDS);
        status = find_launch(s, error);
    }
    if ((status != CAIRN_OK || requests_so_far(s) == previous_request) && cairn_stacks_request_take(s->dir) &&
        status == CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_TIMEOUT,
                            "`cairn run` has not read the request in %g s: it is stopped, busy or of an older release",
                            s->timeout);
    }
    return status;
}

static cairn_status ask_twice(survey *s, cairn_error *error)
{
    bool does_any_wait = false;

    for (uint32_t rank = 0; rank < s->count; rank++) {
        s->is_awaited[rank] = true;
    }
    const cairn_status status = ask(s, s->earlier, error);
    for (uint32_t rank = 0; rank < s->count; rank++) {
        s->is_awaited[rank] = s->earlier[rank].serial != 0;
        does_any_wait = does_any_wait || s->is_awaited[rank];
    }
    return status == CAIRN_OK && does_any_wait ? ask(s, s->latest, error) : status;
}

static json_t *explain(const survey *s)
{
    const cairn_deadlock_look earlier = {.blocked = s->earlier, .outside = true};
    const cairn_deadlock_look latest = {.blocked = s->latest, .outside = true};
    cairn_diagnosis d = {
        .count = s->count, .blocked = s->latest, .stuck = s->stuck, .cycle = s->cycle, .replies = s->replies};
    char headline[HEADLINE_BYTES];

    if (cairn_deadlock_find(&earlier, &latest, s->count, s->stuck) > 0) {
        d.cycle_length = cairn_deadlock_cycle(s->latest, s->stuck, s->count, s->cycle);
        cairn_diagnosis_headline(&d, headline, sizeof headline);
    }
    json_t *picture = json_pack("{s:o, s:o}", "dir", cairn_json_text(s->dir), "deadlock",
                                d.cycle_length > 0 ? cairn_json_text(headline) : json_null());
    json_t *const details = cairn_diagnosis_json(&d);
    if (json_object_update(picture, details) != 0) {
        json_decref(picture);
        picture = NULL;
    }
    json_decref(details);
    return picture;
}

cairn_status cairn_stacks_take(const char *dir, double timeout, json_t **picture, cairn_error *error)
{
    survey s = {.dir = dir, .timeout = timeout};
    cairn_status status = find_launch(&s, error);

    if (status != CAIRN_OK || s.count == 0) {
        return status;
    }
    s.replies = calloc(s.count, sizeof *s.replies);
    s.earlier = calloc(s.count, sizeof *s.earlier);
    s.latest = calloc(s.count, sizeof *s.latest);
    s.is_awaited = calloc(s.count, sizeof *s.is_awaited);
    s.stuck = calloc(s.count, sizeof *s.stuck);
    s.cycle = calloc(s.count, sizeof *s.cycle);
    const bool has_memory = s.replies != NULL && s.earlier != NULL && s.latest != NULL && s.is_awaited != NULL &&
                            s.stuck != NULL && s.cycle != NULL;
    if (has_memory) {
        status = ask_twice(&s, error);
    }
    if (status == CAIRN_OK && (!has_memory || (*picture = explain(&s)) == NULL)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the stacks of %u ranks", s.count);
    }
    for (uint32_t rank = 0; has_memory && rank < s.count; rank++) {
        cairn_blocked_free(&s.earlier[rank]);
        cairn_blocked_free(&s.latest[rank]);
    }
    free(s.replies);
    free(s.earlier);
    free(s.latest);
    free(s.is_awaited);
    free(s.stuck);
    free(s.cycle);
    return status;
}
