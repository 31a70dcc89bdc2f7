/* What is deployed in the slots of a service. */
#include "os/durable.h"
#include "serve/deploy/services.h"
#include "serve/jobs/folder.h"
#include "serve/jobs/start.h"

#include <stdio.h>
#include <string.h>

static const char *slot_of(serve_request *r)
{
    for (size_t i = 0; i < 2; i++) {
        if (strcmp(r->name[0].text, serve_slots[i]) == 0) {
            return serve_slots[i];
        }
    }
    serve_refuse(r, "not-found", NULL, "the slots are production and staging");
    return NULL;
}

static void reply_deployment(serve_request *r, const json_t *service, const char *slot)
{
    json_t *one = serve_json_deployment(r, service, slot);

    if (json_is_null(one)) {
        serve_refuse(r, "not-found", NULL, "nothing is deployed there");
        return;
    }
    serve_header_add(r, "Content-Location", SERVE_ROOT "/services/%s/slots/%s", r->service.text, slot);
    serve_json_made(r, one);
}

static void got_slot(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);

    if (service != NULL) {
        reply_deployment(r, service, r->name[0].text);
    }
    json_decref(service);
}

void serve_slot_get(serve_request *r)
{
    if (slot_of(r) != NULL) {
        serve_with_service(r, got_slot);
    }
}

/* The slot of the deployment whose name is in the path; NULL: there is none, which was refused. */
static const char *slot_by_name(serve_request *r, const json_t *service)
{
    for (size_t i = 0; i < 2; i++) {
        const char *name = serve_name_in(service, serve_slots[i]);

        if (name != NULL && strcmp(name, r->name[0].text) == 0) {
            return serve_slots[i];
        }
    }
    serve_refuse(r, "not-found", NULL, "no deployment of this service has that name");
    return NULL;
}

static void got_deployment(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);
    const char *slot = service == NULL ? NULL : slot_by_name(r, service);

    if (slot != NULL) {
        reply_deployment(r, service, slot);
    }
    json_decref(service);
}

void serve_deployment_get(serve_request *r)
{
    serve_with_service(r, got_deployment);
}

/* The job that was started is in no slot, so nobody would find it; unless the request may be sent
 * again. */
static void undo(serve_request *r)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (r->once == NULL || (r->reply.status < 500 && r->reply.status != 429)) {
        serve_folder_of(path, r->server, r->started);
        (void)r->server->options->stop(path, &error);
    }
}

static void filled(serve_request *r, const cairn_response *response)
{
    if (serve_once_changed(r, response) != 0) {
        serve_start_forget(r, json_string_value(json_object_get(r->json, "other")));
        serve_accepted(r, "start", r->started);
    } else {
        undo(r);
    }
}

/* "from": "production" is the job there. false: refused. */
static bool name_origin(serve_request *r, const json_t *service)
{
    const char *from = json_string_value(json_object_get(r->json, "from"));
    json_t *job = json_object_get(json_object_get(service, serve_slots[0]), "job");

    if (from == NULL || strcmp(from, serve_slots[0]) != 0) {
        return true;
    }
    if (job == NULL) {
        serve_refuse(r, "conflict", NULL, "nothing is in production to begin with");
        return false;
    }
    return json_object_set(r->json, "from", job) == 0;
}

static void to_fill(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);
    const char *name = json_string_value(json_object_get(r->json, "name"));
    const json_t *ready = json_object_get(r->json, "ready");
    const char *slot = r->name[0].text;

    if (service == NULL) {
        return;
    }
    if (ready != NULL &&
        (!json_is_string(ready) || json_string_length(ready) == 0 || json_string_length(ready) > CAIRN_KEY_MAX)) {
        serve_refuse(r, "bad-request", NULL, "`ready` is a key that the job sets when it is ready");
    } else if (!serve_is_name(name)) {
        serve_refuse(r, "bad-request", NULL, "`name` of the deployment has 1 to %d letters, digits, -, . and _",
                     SERVE_NAME_BYTES);
    } else if (serve_name_in(service, slot) != NULL) {
        serve_refuse(r, "conflict", NULL, "%s has a deployment already: %s", slot, serve_name_in(service, slot));
    } else if (serve_same_name(json_object_get(r->json, "name"), serve_name_in(service, serve_slots[0])) ||
               serve_same_name(json_object_get(r->json, "name"), serve_name_in(service, serve_slots[1]))) {
        serve_refuse(r, "conflict", NULL, "the other slot has a deployment of this name");
    } else if (name_origin(r, service) && serve_start(r, r->json, r->started)) {
        const char *second = serve_slots[strcmp(slot, serve_slots[0]) == 0];

        (void)json_object_set(r->json, "other", json_object_get(json_object_get(service, second), "job"));
        (void)json_object_set_new(service, slot,
                                  json_pack("{s:s, s:s, s:O, s:O*}", "name", name, "job", r->started, "program",
                                            json_object_get(r->json, "program"), "ready", ready));
        serve_service_store(r, json_incref(service), r->question.key, filled);
    }
    if (r->reply.status != 0 && serve_start_known(r, r->started)) { /* by a server that was killed */
        undo(r);
    }
    json_decref(service);
}

/* {"name": NAME, "ready": KEY, "program": ..., as for a job} */
void serve_slot_fill(serve_request *r)
{
    if (serve_once_done(r) != 0) {
        (void)serve_start_known(r, r->started);
        serve_accepted(r, "start", r->started);
    } else if (slot_of(r) != NULL) {
        r->json = serve_body(r);
        if (r->json != NULL) {
            serve_with_service(r, to_fill);
        }
    }
}

static void emptied(serve_request *r, const cairn_response *response)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (serve_once_changed(r, response) != 0) {
        serve_folder_of(path, r->server, r->started);
        if (serve_folder_runs(path) && r->server->options->stop(path, &error) != CAIRN_OK) {
            serve_folder_failed(r, &error);
        } else {
            serve_accepted(r, "stop", r->started);
        }
    }
}

static void empty(serve_request *r, json_t *service, const char *slot)
{
    const char *job = json_string_value(json_object_get(json_object_get(service, slot), "job"));

    if (job == NULL) {
        serve_refuse(r, "not-found", NULL, "nothing is deployed there");
        return;
    }
    (void)snprintf(r->started, sizeof r->started, "%s", job);
    (void)json_object_set_new(service, slot, json_null());
    serve_service_store(r, json_incref(service), r->question.key, emptied);
}

static void to_empty(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);

    if (service != NULL) {
        empty(r, service, r->name[0].text);
    }
    json_decref(service);
}

static void to_end(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);
    const char *slot = service == NULL ? NULL : slot_by_name(r, service);

    if (slot != NULL) {
        empty(r, service, slot);
    }
    json_decref(service);
}

void serve_deployment_end(serve_request *r)
{
    serve_with_service(r, to_end);
}

void serve_slot_empty(serve_request *r)
{
    if (slot_of(r) != NULL) {
        serve_with_service(r, to_empty);
    }
}

/* ---------------------------------------------------------------- the job in production, whoever that is */

static void found_live(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);
    const char *job = json_string_value(json_object_get(json_object_get(service, serve_slots[0]), "job"));
    char *path = service == NULL ? NULL : serve_room(r, CAIRN_PATH_BYTES);

    if (path != NULL && job == NULL) {
        serve_refuse(r, "not-found", NULL, "nothing is in production");
    } else if (path != NULL) {
        serve_folder_of(path, r->server, job);
        r->folder = path;
        r->moves = true;
        r->seen = 0; /* that was another store */
        serve_once_or_more(r);
    }
    json_decref(service);
}

void serve_live(serve_request *r)
{
    serve_with_service(r, found_live);
}
