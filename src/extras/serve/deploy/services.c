/* Listing, creating, deleting and swapping services. */
#include "extras/serve/deploy/handlers.h"
#include "extras/serve/deploy/service.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/job.h"
#include "extras/serve/kv/idempotency.h"

static json_t *service_json(const serve_server *server, const char *name, const json_t *slots)
{
    return json_pack("{s:s, s:o, s:o}", "name", name, SERVE_PRODUCTION,
                     serve_deployment_json(server, slots, SERVE_PRODUCTION), SERVE_STAGING,
                     serve_deployment_json(server, slots, SERVE_STAGING));
}

/* The page holds [name, slots] for each service so far. */
static void describe_services(serve_request *r, void *page)
{
    json_t *services = json_object_get(page, "services");

    for (size_t i = 0; i < json_array_size(services); i++) {
        const json_t *pair = json_array_get(services, i);

        (void)json_array_set_new(
            services, i, service_json(r->server, json_string_value(json_array_get(pair, 0)), json_array_get(pair, 1)));
    }
    serve_respond_tagged_json(r, json_incref(page));
}

static void on_services(serve_request *r, const cairn_response *result, void *state)
{
    const size_t skip = strlen(SERVE_SERVICE_PREFIX);

    (void)state;
    if (!serve_store_ok(r, result)) {
        return;
    }
    json_t *services = json_array();

    for (size_t i = 0; i < result->kv_count; i++) {
        const cairn_kv *kv = &result->kvs[i];

        (void)json_array_append_new(services,
                                    json_pack("[s, o?]", kv->key + skip, json_loadb(kv->value, kv->bytes, 0, NULL)));
    }
    json_t *page = json_pack("{s:o, s:o*}", "services", services, "next", serve_next_page(r, result, "?after=", skip));
    if (serve_own_json(r, page) != NULL) {
        serve_defer(r, SERVE_FILE_POOL, describe_services, NULL, page);
    }
}

void serve_services_get(serve_request *r)
{
    serve_read_page(r, SERVE_SERVICE_PREFIX, on_services, NULL);
}

static void describe_service(serve_request *r, void *state)
{
    const serve_service *service = state;

    serve_respond_tagged_json(r, service_json(r->server, service->name, service->slots));
}

void serve_service_get(serve_request *r)
{
    serve_service *service = serve_service_new(r, sizeof *service);

    if (service != NULL) {
        serve_service_load(r, service, describe_service, NULL);
    }
}

static void on_created(serve_request *r, const cairn_response *result, void *state)
{
    const serve_service *service = state;

    if (serve_store_ok(r, result) &&
        (result->held || serve_fail(r, SERVE_CONFLICT, "the service %s exists already", service->name))) {
        serve_set_header(r, "Location", SERVE_API "/services/%s", service->name);
        serve_respond_json(r, 201, service_json(r->server, service->name, NULL));
    }
}

void serve_services_post(serve_request *r)
{
    const json_t *body = serve_json_body(r);
    serve_service *service = body == NULL ? NULL : serve_alloc(r, sizeof *service);

    if (service != NULL && serve_service_init(r, service, serve_json_get_string(body, "name"))) {
        service->slots = serve_own_json(r, json_pack("{s:n, s:n}", SERVE_PRODUCTION, SERVE_STAGING));
        serve_service_store(r, service, on_created);
    }
}

/* ---------------------------------------------------------------- deleting */

typedef struct deletion {
    serve_service service;
    cairn_compare unchanged;
    cairn_do remove;
} deletion;

static void on_deleted(serve_request *r, const cairn_response *result, void *state)
{
    const deletion *d = state;

    if (serve_service_stored(r, result)) {
        serve_respond_json(r, 200, json_pack("{s:s}", "name", d->service.name));
    }
}

static void delete_service(serve_request *r, void *state)
{
    deletion *d = state;
    const serve_service *service = &d->service;
    const cairn_txn txn = {.compares = &d->unchanged, .compare_count = 1, .then = &d->remove, .then_count = 1};

    if (serve_deployed(service->slots, SERVE_PRODUCTION, "name") != NULL ||
        serve_deployed(service->slots, SERVE_STAGING, "name") != NULL) {
        serve_fail(r, SERVE_CONFLICT, "the service has deployments; delete them first");
        return;
    }
    d->unchanged = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = service->key, .number = service->revision};
    d->remove = (cairn_do){.kind = CAIRN_DO_DELETE, .key = service->key};
    serve_submit(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, on_deleted, d);
}

void serve_service_delete(serve_request *r)
{
    deletion *d = serve_service_new(r, sizeof *d);

    if (d != NULL) {
        serve_service_load(r, &d->service, NULL, delete_service);
    }
}

/* ---------------------------------------------------------------- swapping */

typedef struct swap {
    serve_service service;
    const json_t *body;
} swap;

static void respond_swapped(serve_request *r, uint64_t revision)
{
    serve_respond_json(
        r, 200,
        json_pack("{s:s, s:o}", "name", serve_path_parameter(r, "service"), "revision", serve_json_number(revision)));
}

static void on_swapped(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (serve_service_stored(r, result)) {
        respond_swapped(r, result->revision);
    }
}

static void store_swapped(serve_request *r, serve_service *service)
{
    service->slots =
        serve_own_json(r, json_pack("{s:O?, s:O?}", SERVE_PRODUCTION, json_object_get(service->slots, SERVE_STAGING),
                                    SERVE_STAGING, json_object_get(service->slots, SERVE_PRODUCTION)));
    serve_service_store(r, service, on_swapped);
}

static void on_ready_key(serve_request *r, const cairn_response *result, void *state)
{
    serve_service *service = state;

    if (result->status == CAIRN_E_NOT_FOUND) {
        serve_fail(r, SERVE_CONFLICT, "the job in staging is not ready: it has not set the key %.200s",
                   serve_deployed(service->slots, SERVE_STAGING, "ready"));
    } else if (serve_store_ok(r, result)) {
        store_swapped(r, service);
    }
}

static void swap_if_ready(serve_request *r, void *state)
{
    serve_service *service = state;
    const char *ready = serve_deployed(service->slots, SERVE_STAGING, "ready");
    char dir[CAIRN_PATH_BYTES];

    if (ready == NULL) {
        store_swapped(r, service);
    } else {
        serve_submit_to(r, serve_job_dir(dir, r->server, serve_deployed(service->slots, SERVE_STAGING, "job")),
                        &(cairn_question){.op = CAIRN_OP_READ, .key = ready}, on_ready_key, NULL, service);
    }
}

/* A member that is missing or null names an empty slot. */
static bool names_slot(const swap *s, const char *member, const char *slot)
{
    const json_t *expected = json_object_get(s->body, member);
    const char *name = serve_deployed(s->service.slots, slot, "name");

    return name == NULL ? expected == NULL || json_is_null(expected)
                        : json_is_string(expected) && strcmp(json_string_value(expected), name) == 0;
}

/* The body names the deployments in both slots, so a swap that is repeated by mistake is
 * rejected. */
static void check_swap(serve_request *r, void *state)
{
    const swap *s = state;
    json_t *staged = serve_deployment_json(r->server, s->service.slots, SERVE_STAGING);
    const char *job_state = serve_json_get_string(staged, "state");

    if (job_state == NULL || !names_slot(s, "source", SERVE_STAGING) ||
        !names_slot(s, "production", SERVE_PRODUCTION)) {
        serve_fail_with(r, SERVE_CONFLICT, "service", service_json(r->server, s->service.name, s->service.slots),
                        "`source` and `production` must name the deployments that are now in staging and production");
    } else if (strcmp(job_state, serve_job_state_names[SERVE_RUNNING]) != 0) {
        serve_fail(r, SERVE_CONFLICT,
                   "the state of the job in staging is `%s`; only a running job can go into production", job_state);
    }
    json_decref(staged);
}

void serve_service_post(serve_request *r)
{
    if (r->idempotency != NULL && r->idempotency->updated_at != 0) { /* only the response was lost */
        respond_swapped(r, r->idempotency->updated_at);
        return;
    }
    const json_t *body = serve_json_body(r);
    swap *s = body == NULL ? NULL : serve_service_new(r, sizeof *s);

    if (s != NULL) {
        s->body = body;
        serve_service_load(r, &s->service, check_swap, swap_if_ready);
    }
}
