#include "extras/serve/deploy/service.h"

#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/job.h"
#include "extras/serve/kv/idempotency.h"
#include "extras/serve/kv/links.h"

#include <stdio.h>

#define NAME_LENGTH_MAX 64
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._"

bool serve_check_name(serve_request *r, const char *name, const char *of)
{
    return (name != NULL && name[0] != '\0' && name[0] != '.' && strlen(name) <= NAME_LENGTH_MAX &&
            name[strspn(name, NAME_CHARACTERS)] == '\0') ||
           serve_fail(r, SERVE_BAD_REQUEST,
                      "the name of a %s must have 1 to %d letters, digits, `-`, `_` or `.`, and not start with `.`", of,
                      NAME_LENGTH_MAX);
}

bool serve_service_init(serve_request *r, serve_service *service, const char *name)
{
    service->name = name;
    service->key = serve_check_name(r, name, "service") ? serve_printf(r, SERVE_SERVICE_PREFIX "%s", name) : NULL;
    return service->key != NULL;
}

void *serve_service_new(serve_request *r, size_t bytes)
{
    serve_service *service = serve_alloc(r, bytes);

    return service != NULL && serve_service_init(r, service, serve_path_parameter(r, "service")) ? service : NULL;
}

static void on_service(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv *kv = serve_found_key(result);
    serve_service *service = state;

    if (kv == NULL) {
        if (result->status == CAIRN_E_NOT_FOUND || serve_store_ok(r, result)) {
            serve_fail(r, SERVE_NOT_FOUND, "there is no service %s", service->name);
        }
        return;
    }
    service->revision = kv->modified;
    service->slots = json_loadb(kv->value, kv->bytes, 0, NULL);
    if (service->slots == NULL) {
        serve_fail(r, SERVE_INTERNAL, "the key %s does not hold valid JSON", service->key);
    } else if (serve_own_json(r, service->slots) == NULL) {
        return;
    } else if (service->task != NULL) {
        serve_defer(r, SERVE_FILE_POOL, service->task, service->then, service);
    } else {
        service->then(r, service);
    }
}

void serve_service_load(serve_request *r, serve_service *service, serve_step *task, serve_step *then)
{
    service->task = task;
    service->then = then;
    serve_read_key(r, service->key, on_service, service);
}

void serve_service_store(serve_request *r, serve_service *service, serve_store_callback *callback)
{
    char *value = json_dumps(service->slots, JSON_COMPACT);

    if (value == NULL) {
        (void)serve_out_of_memory(r);
    } else if (serve_on_free(r, free, value)) {
        serve_idempotent_update(r, service->key, service->revision, value, callback, service);
    }
}

bool serve_service_stored(serve_request *r, const cairn_response *result)
{
    return serve_idempotent_update_ok(r, result) &&
           (result->held || serve_fail(r, SERVE_CONFLICT, "another request has changed the service meanwhile"));
}

const char *serve_deployed(const json_t *slots, const char *slot, const char *member)
{
    return serve_json_get_string(json_object_get(slots, slot), member);
}

json_t *serve_deployment_json(const serve_server *server, const json_t *slots, const char *slot)
{
    const char *id = serve_deployed(slots, slot, "job");
    char dir[CAIRN_PATH_BYTES];
    cairn_error error;
    serve_job job;

    if (id == NULL) {
        return json_null();
    }
    json_t *deployment = json_deep_copy(json_object_get(slots, slot));

    if (serve_job_read(&job, serve_job_dir(dir, server, id), &error) == CAIRN_OK) {
        (void)json_object_set_new(deployment, "state", json_string(serve_job_state_names[job.state]));
    }
    serve_job_free(&job);
    (void)json_object_set_new(deployment, "slot", json_string(slot));
    return deployment;
}

typedef struct live_selection {
    serve_service service;
    serve_step *then;
    char dir[CAIRN_PATH_BYTES];
} live_selection;

static void select_live(serve_request *r, void *state)
{
    live_selection *live = state;
    const char *job = serve_deployed(live->service.slots, SERVE_PRODUCTION, "job");

    if (job == NULL) {
        serve_fail(r, SERVE_NOT_FOUND, "nothing is in production");
        return;
    }
    r->dir = serve_job_dir(live->dir, r->server, job);
    r->response.revision = 0; /* that was another store */
    live->then(r, NULL);
}

void serve_service_select_live(serve_request *r, serve_step *then)
{
    live_selection *live = serve_service_new(r, sizeof *live);

    if (live != NULL) {
        live->then = then;
        serve_service_load(r, &live->service, NULL, select_live);
    }
}

bool serve_service_was_swapped(const serve_request *r)
{
    char key[sizeof SERVE_SERVICE_PREFIX + NAME_LENGTH_MAX];
    serve_mirrored mirrored;

    (void)snprintf(key, sizeof key, SERVE_SERVICE_PREFIX "%s", serve_path_parameter(r, "service"));
    if (!serve_links_read_mirror(r->server, r->server->options->dir, key, 0, &mirrored)) {
        return false;
    }
    json_t *slots = mirrored.kv == NULL ? NULL : json_loadb(mirrored.kv->value, mirrored.kv->bytes, 0, NULL);
    const char *job = serve_deployed(slots, SERVE_PRODUCTION, "job");
    const bool swapped = job == NULL || strcmp(job, cairn_path_base(r->dir)) != 0;

    json_decref(slots);
    return swapped;
}
