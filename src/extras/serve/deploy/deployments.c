/* The deployments in the slots of a service. */
#include "extras/serve/deploy/handlers.h"
#include "extras/serve/deploy/service.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/launch.h"
#include "extras/serve/jobs/start.h"
#include "extras/serve/kv/idempotency.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/requests/stop_request.h"

#include <stdio.h>

typedef struct deployment {
    serve_service service;
    const char *slot; /* NULL: the path has the deployment's name instead */
    json_t *body;
    const char *note; /* "SERVICE SLOT\n", for RUNDIR_JOB_SLOT */
    char job[SERVE_JOB_ID_BYTES];
} deployment;

static deployment *new_deployment(serve_request *r)
{
    const char *slot = serve_path_parameter(r, "slot");

    if (slot != NULL && strcmp(slot, SERVE_PRODUCTION) != 0 && strcmp(slot, SERVE_STAGING) != 0) {
        serve_fail(r, SERVE_NOT_FOUND, "the slots are production and staging");
        return NULL;
    }
    deployment *d = serve_service_new(r, sizeof *d);
    if (d != NULL) {
        d->slot = slot;
    }
    return d;
}

static bool slot_has_name(const deployment *d, const char *slot, const char *name)
{
    const char *deployed = serve_deployed(d->service.slots, slot, "name");

    return deployed != NULL && strcmp(deployed, name) == 0;
}

/* Sets the slot and the job of the deployment that the path addresses. */
static bool find_deployment(serve_request *r, deployment *d)
{
    const char *name = serve_path_parameter(r, "name");

    if (d->slot == NULL) {
        d->slot = slot_has_name(d, SERVE_PRODUCTION, name) ? SERVE_PRODUCTION : SERVE_STAGING;
        if (!slot_has_name(d, d->slot, name)) {
            return serve_fail(r, SERVE_NOT_FOUND, "the service has no deployment with this name");
        }
    }
    const char *job = serve_deployed(d->service.slots, d->slot, "job");
    if (job == NULL) {
        return serve_fail(r, SERVE_NOT_FOUND, "the slot is empty");
    }
    (void)snprintf(d->job, sizeof d->job, "%s", job);
    return true;
}

static void describe(serve_request *r, void *state)
{
    deployment *d = state;

    if (find_deployment(r, d)) {
        serve_set_header(r, "Content-Location", SERVE_API "/services/%s/slots/%s", d->service.name, d->slot);
        serve_respond_tagged_json(r, serve_deployment_json(r->server, d->service.slots, d->slot));
    }
}

void serve_deployment_get(serve_request *r)
{
    deployment *d = new_deployment(r);

    if (d != NULL) {
        serve_service_load(r, &d->service, describe, NULL);
    }
}

/* ---------------------------------------------------------------- deploying */

static const char *other_slot(const deployment *d)
{
    return strcmp(d->slot, SERVE_PRODUCTION) == 0 ? SERVE_STAGING : SERVE_PRODUCTION;
}

/* The job that was started is in no slot. It is stopped, unless a retry may still deploy it. */
static void undo_start(serve_request *r, void *state)
{
    const deployment *d = state;
    char dir[CAIRN_PATH_BYTES];

    if (r->idempotency == NULL || (r->response.status < 500 && r->response.status != 429)) {
        (void)cairn_stop_write(serve_job_dir(dir, r->server, d->job), CAIRN_STOP_FOR_GOOD, NULL);
    }
}

/* An orphan was started for this slot by a server that was killed before it could update the
 * service. Now that another job has the slot, a retry of its request could only fail. */
static void stop_orphans(serve_request *r, void *state)
{
    const deployment *d = state;
    const char *other = serve_deployed(d->service.slots, other_slot(d), "job");
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char note[200];

    CAIRN_DIR_EACH(entry, serve_job_dir(dir, r->server, "")) {
        if (entry.name[0] == '.' || strcmp(entry.name, d->job) == 0 ||
            (other != NULL && strcmp(entry.name, other) == 0)) {
            continue;
        }
        (void)cairn_file_read_start(serve_job_file(path, serve_job_dir(dir, r->server, entry.name), RUNDIR_JOB_SLOT),
                                    note, sizeof note);
        if (strcmp(note, d->note) == 0 && cairn_format_check_directory(dir, SERVE_JOB_FORMAT, NULL) == CAIRN_OK &&
            serve_job_is_active(dir)) {
            (void)cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, NULL);
        }
    }
    serve_respond_job_operation(r, "start", d->job);
}

static void on_deployed(serve_request *r, const cairn_response *result, void *state)
{
    serve_defer(r, SERVE_FILE_POOL, serve_service_stored(r, result) ? stop_orphans : undo_start, NULL, state);
}

static void store_deployment(serve_request *r, void *state)
{
    deployment *d = state;

    (void)json_object_set_new(d->service.slots, d->slot,
                              json_pack("{s:O, s:s, s:O, s:O*}", "name", json_object_get(d->body, "name"), "job",
                                        d->job, "program", json_object_get(d->body, "program"), "ready",
                                        json_object_get(d->body, "ready")));
    serve_service_store(r, &d->service, on_deployed);
}

/* Also replaces "from": "production" by the id of that job. */
static bool check_deployment(serve_request *r, deployment *d)
{
    const char *name = serve_json_get_string(d->body, "name");
    const char *from = serve_json_get_string(d->body, "from");
    const json_t *ready = json_object_get(d->body, "ready");
    const char *present = serve_deployed(d->service.slots, d->slot, "name");
    const char *production = serve_deployed(d->service.slots, SERVE_PRODUCTION, "job");

    if (ready != NULL && (json_string_length(ready) == 0 || json_string_length(ready) > CAIRN_KEY_MAX)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`ready` must be the key that the job sets when it is ready");
    }
    if (!serve_check_name(r, name, "deployment")) {
        return false;
    }
    if (present != NULL) {
        return serve_fail(r, SERVE_CONFLICT, "%s already has the deployment %s", d->slot, present);
    }
    if (slot_has_name(d, other_slot(d), name)) {
        return serve_fail(r, SERVE_CONFLICT, "the other slot has a deployment with this name");
    }
    if (from != NULL && strcmp(from, SERVE_PRODUCTION) == 0) {
        if (production == NULL) {
            return serve_fail(r, SERVE_CONFLICT, "there is no job in production to start from");
        }
        (void)json_object_set_new(d->body, "from", json_string(production));
    }
    return true;
}

static void start_deployment(serve_request *r, void *state)
{
    deployment *d = state;

    if (!(check_deployment(r, d) && serve_start_job(r, d->body, d->note, d->job)) && serve_launch_was_done(r, d->job)) {
        undo_start(r, d); /* of a server that was killed */
    }
}

static void respond_again(serve_request *r, void *state)
{
    deployment *d = state;

    (void)serve_launch_was_done(r, d->job);
    serve_respond_job_operation(r, "start", d->job);
}

void serve_deployment_post(serve_request *r)
{
    deployment *d = new_deployment(r);

    if (d == NULL) {
        return;
    }
    if (r->idempotency != NULL && r->idempotency->updated_at != 0) { /* only the response was lost */
        serve_defer(r, SERVE_FILE_POOL, respond_again, NULL, d);
    } else if ((d->body = serve_json_body(r)) != NULL &&
               (d->note = serve_printf(r, "%s %s\n", d->service.name, d->slot)) != NULL) {
        serve_service_load(r, &d->service, start_deployment, store_deployment);
    }
}

/* ---------------------------------------------------------------- deleting */

static void stop_job(serve_request *r, void *state)
{
    const deployment *d = state;
    char dir[CAIRN_PATH_BYTES];
    cairn_error error;

    if (serve_job_is_active(serve_job_dir(dir, r->server, d->job)) &&
        cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, &error) != CAIRN_OK) {
        serve_fail_on_files(r, &error);
    } else {
        serve_respond_job_operation(r, "stop", d->job);
    }
}

static void on_emptied(serve_request *r, const cairn_response *result, void *state)
{
    if (serve_service_stored(r, result)) {
        serve_defer(r, SERVE_FILE_POOL, stop_job, NULL, state);
    }
}

static void empty_slot(serve_request *r, void *state)
{
    deployment *d = state;

    if (find_deployment(r, d)) {
        (void)json_object_set_new(d->service.slots, d->slot, json_null());
        serve_service_store(r, &d->service, on_emptied);
    }
}

void serve_deployment_delete(serve_request *r)
{
    deployment *d = new_deployment(r);

    if (d != NULL) {
        serve_service_load(r, &d->service, NULL, empty_slot);
    }
}
