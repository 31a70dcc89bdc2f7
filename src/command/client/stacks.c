#include "command/client/stacks.h"

#include "command/client/run_status.h"
#include "command/diagnosis/inquiry.h"
#include "foundation/base/json.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/run_request.h"

#define POLL_SECONDS   0.1
#define HEADLINE_BYTES 700

typedef struct survey {
    const char *dir;
    double timeout;
    uint32_t launch, count;
    cairn_inquiry inquiry;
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
                            "no rank in %s can be asked: the job is starting, or its MPI calls bypass Cairn", s->dir);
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

/* The awaited ranks that do not reply become silent. */
static cairn_status ask(survey *s, cairn_error *error)
{
    const uint32_t previous_request = requests_so_far(s);
    const double deadline = cairn_monotonic() + s->timeout;
    cairn_status status = cairn_stacks_request_make(s->dir, error);

    while (status == CAIRN_OK && cairn_inquiry_collect(&s->inquiry, previous_request) > 0 &&
           cairn_monotonic() < deadline) {
        cairn_sleep(POLL_SECONDS);
        status = find_launch(s, error);
    }
    if ((status != CAIRN_OK || requests_so_far(s) == previous_request) && cairn_stacks_request_take(s->dir) &&
        status == CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_TIMEOUT,
                            "`cairn run` has not read the request in %g s: it is stopped or busy", s->timeout);
    }
    return status;
}

static cairn_status ask_twice(survey *s, cairn_error *error)
{
    cairn_inquiry_begin(&s->inquiry);
    const cairn_status status = ask(s, error);

    return status == CAIRN_OK && cairn_inquiry_confirm(&s->inquiry) ? ask(s, error) : status;
}

static json_t *explain(survey *s)
{
    const cairn_diagnosis d = cairn_inquiry_conclude(&s->inquiry);
    char headline[HEADLINE_BYTES];

    if (d.cycle_length > 0) {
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
    const bool has_memory = cairn_inquiry_open(&s.inquiry, dir, s.launch, s.count);

    if (has_memory) {
        status = ask_twice(&s, error);
    }
    if (status == CAIRN_OK && (!has_memory || (*picture = explain(&s)) == NULL)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the stacks of %u ranks", s.count);
    }
    cairn_inquiry_close(&s.inquiry);
    return status;
}
