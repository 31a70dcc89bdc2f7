/* Services: each has a deployment in production and one in staging, which are jobs. What is where is
 * one key of the store, so a swap is one transaction, and any server sees it. */
#include "serve/deploy/services.h"
#include "os/durable.h"
#include "serve/jobs/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROOM CAIRN_SERVE_KEYS "services/"

const char *const serve_slots[2] = {"production", "staging"};

/* ---------------------------------------------------------------- names, and the key */

/* Letters, digits, and - . _ between them. */
bool serve_is_name(const char *text)
{
    static const char good[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._";

    return text != NULL && text[0] != '\0' && text[0] != '.' && strlen(text) <= SERVE_NAME_BYTES &&
           strspn(text, good) == strlen(text);
}

static const char *key_of(serve_request *r, const char *name)
{
    char *key = serve_room(r, sizeof ROOM + SERVE_NAME_BYTES);

    if (key != NULL && !serve_is_name(name)) {
        serve_refuse(r, "bad-request", NULL, "a name has 1 to %d letters, digits, -, . and _", SERVE_NAME_BYTES);
        return NULL;
    }
    if (key != NULL) {
        (void)snprintf(key, sizeof ROOM + SERVE_NAME_BYTES, ROOM "%s", name);
    }
    return key;
}

/* The service in the answer; NULL: refused. The caller frees it. */
json_t *serve_service_of(serve_request *r, const cairn_response *response)
{
    json_t *service;

    if (response->status == CAIRN_E_NOT_FOUND) {
        serve_refuse(r, "not-found", NULL, "there is no service %.100s", r->service.text);
        return NULL;
    }
    if (response->status != CAIRN_OK || response->kv_count != 1) {
        serve_refused(r, response);
        return NULL;
    }
    service = json_loadb(response->kvs[0].value, response->kvs[0].bytes, 0, NULL);
    if (service == NULL) {
        serve_refuse(r, "internal", NULL, "what is stored of this service is no JSON");
    }
    r->revision = response->kvs[0].modified;
    return service;
}

/* Store it if nobody has changed it since it was read (revision 0: if there is none). Frees. */
void serve_service_store(serve_request *r, json_t *service, const char *key, serve_after *after)
{
    typedef struct change {
        cairn_compare compare;
        cairn_do put;
    } change;
    change *c = serve_room(r, sizeof *c);
    char *text = json_dumps(service, JSON_COMPACT);
    char *kept = text == NULL || c == NULL ? NULL : serve_room(r, strlen(text) + 1);

    json_decref(service);
    if (kept != NULL) {
        (void)snprintf(kept, strlen(text) + 1, "%s", text);
        c->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key, .number = r->revision};
        c->put = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = kept, .bytes = strlen(kept)};
        serve_once_change(r, &c->compare, &c->put, after);
    } else if (r->reply.status == 0) {
        serve_refuse(r, "internal", NULL, "no memory");
    }
    free(text);
}

const char *serve_name_in(const json_t *service, const char *slot)
{
    return json_string_value(json_object_get(json_object_get(service, slot), "name"));
}

/* A deployment, with what its job says of itself. */
json_t *serve_json_deployment(serve_request *r, const json_t *service, const char *slot)
{
    json_t *one = json_deep_copy(json_object_get(service, slot));
    const char *job = json_string_value(json_object_get(one, "job"));
    char path[CAIRN_PATH_BYTES];
    serve_folder folder;

    if (!json_is_object(one) || job == NULL) {
        json_decref(one);
        return json_null();
    }
    serve_folder_of(path, r->server, job);
    if (serve_folder_look(r, path, &folder)) {
        (void)json_object_set_new(one, "state", json_string(serve_state_names[folder.state]));
        serve_folder_end(&folder);
    }
    (void)json_object_set_new(one, "slot", json_string(slot));
    return one;
}

static json_t *json_service(serve_request *r, const char *name, const json_t *service)
{
    json_t *out = json_pack("{s:s}", "name", name);

    for (size_t i = 0; i < 2; i++) {
        (void)json_object_set_new(out, serve_slots[i], serve_json_deployment(r, service, serve_slots[i]));
    }
    return out;
}

/* ---------------------------------------------------------------- services */

static void got_services(serve_request *r, const cairn_response *response)
{
    json_t *all = json_array();

    if (response->status != CAIRN_OK) {
        json_decref(all);
        serve_refused(r, response);
        return;
    }
    for (size_t i = 0; i < response->kv_count; i++) {
        const cairn_kv *kv = &response->kvs[i];
        json_t *service = json_loadb(kv->value, kv->bytes, 0, NULL);

        (void)json_array_append_new(all, json_service(r, kv->key + strlen(ROOM), service));
        json_decref(service);
    }
    serve_json_made(r, json_pack("{s:o, s:o*}", "services", all, "next", serve_list_next(r, response)));
}

void serve_services_list(serve_request *r)
{
    serve_list_ask(r, ROOM, got_services);
}

static void added(serve_request *r, const cairn_response *response)
{
    const char *name = r->question.txn.then[0].key + strlen(ROOM);

    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (!response->held) {
        serve_refuse(r, "conflict", NULL, "there is a service %s already", name);
    } else {
        serve_header_add(r, "Location", SERVE_ROOT "/services/%s", name);
        serve_json(r, 201, json_pack("{s:s, s:n, s:n}", "name", name, serve_slots[0], serve_slots[1]));
    }
}

void serve_service_add(serve_request *r)
{
    json_t *body = serve_body(r);
    const char *key = body == NULL ? NULL : key_of(r, json_string_value(json_object_get(body, "name")));

    if (key != NULL) {
        serve_service_store(r, json_pack("{s:n, s:n}", serve_slots[0], serve_slots[1]), key, added);
    }
    json_decref(body);
}

/* Read the service of the path, and go on with it. */
void serve_with_service(serve_request *r, serve_after *after)
{
    const char *key = key_of(r, r->service.text);

    if (key != NULL) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, after);
    }
}

static void got_service(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);

    if (service != NULL) {
        serve_json_made(r, json_service(r, r->service.text, service));
    }
    json_decref(service);
}

void serve_service_get(serve_request *r)
{
    serve_with_service(r, got_service);
}

static void deleted(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (!response->held) {
        serve_refuse(r, "conflict", NULL, "somebody has changed the service meanwhile");
    } else {
        serve_json(r, 200, json_pack("{s:s}", "name", r->service.text));
    }
}

static void to_delete(serve_request *r, const cairn_response *response)
{
    typedef struct change {
        cairn_compare compare;
        cairn_do remove;
    } change;
    json_t *service = serve_service_of(r, response);
    bool empty = serve_name_in(service, serve_slots[0]) == NULL && serve_name_in(service, serve_slots[1]) == NULL;
    change *c = service == NULL ? NULL : serve_room(r, sizeof *c);

    json_decref(service);
    if (c != NULL && !empty) {
        serve_refuse(r, "conflict", NULL, "the service has deployments: delete them first");
    } else if (c != NULL) {
        const char *key = r->question.key;

        c->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key, .number = r->revision};
        c->remove = (cairn_do){.kind = CAIRN_DO_DELETE, .key = key};
        cairn_txn txn = {.compares = &c->compare, .compare_count = 1, .then = &c->remove, .then_count = 1};
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, deleted);
    }
}

void serve_service_delete(serve_request *r)
{
    serve_with_service(r, to_delete);
}

/* ---------------------------------------------------------------- the swap */

static void reply_swapped(serve_request *r, uint64_t revision)
{
    serve_json(r, 200, json_pack("{s:s, s:o}", "name", r->service.text, "revision", serve_json_number(revision)));
}

static void swapped(serve_request *r, const cairn_response *response)
{
    uint64_t revision = serve_once_changed(r, response);

    if (revision != 0) {
        reply_swapped(r, revision);
    }
}

bool serve_same_name(const json_t *wanted, const char *name)
{
    return name == NULL ? wanted == NULL || json_is_null(wanted)
                        : json_is_string(wanted) && strcmp(json_string_value(wanted), name) == 0;
}

/* The staged job has been asked for the key by which it says that it is ready. */
static void heard_ready(serve_request *r, const cairn_response *response)
{
    const char *asked = r->question.key;
    const char *key = key_of(r, r->service.text);

    if (response->status == CAIRN_E_NOT_FOUND) {
        serve_refuse(r, "conflict", NULL, "the job in staging is not ready: it has not set its key %.200s", asked);
    } else if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (key != NULL) {
        r->folder = r->server->dir;
        r->moves = true;
        serve_service_store(r, json_incref(json_object_get(r->json, "next")), key, swapped);
    }
}

/* Swap, once the staged job has said that it is ready. Frees. */
static void swap_when_ready(serve_request *r, json_t *next)
{
    const json_t *staged = json_object_get(next, serve_slots[0]);
    const char *ready = json_string_value(json_object_get(staged, "ready"));
    char *path = ready == NULL ? NULL : serve_room(r, CAIRN_PATH_BYTES);

    if (ready == NULL) {
        serve_service_store(r, next, r->question.key, swapped);
        return;
    }
    if (path != NULL && json_object_set_new(r->json, "next", next) == 0) {
        serve_folder_of(path, r->server, json_string_value(json_object_get(staged, "job")));
        r->folder = path;
        r->moves = true;
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = ready}, heard_ready);
    }
}

/* {"production": NAME or null, "source": NAME}: who is in production, and who is to be. So a swap that is repeated is
 * refused, since the names are no longer so. */
static void to_swap(serve_request *r, const cairn_response *response)
{
    json_t *service = serve_service_of(r, response);
    json_t *deployment = serve_json_deployment(r, service, serve_slots[1]);
    const char *state = json_string_value(json_object_get(deployment, "state"));

    if (service == NULL) {
        json_decref(deployment);
        return;
    }
    if (state == NULL || !serve_same_name(json_object_get(r->json, "source"), serve_name_in(service, serve_slots[1])) ||
        !serve_same_name(json_object_get(r->json, "production"), serve_name_in(service, serve_slots[0]))) {
        serve_refuse(r, "conflict", json_pack("{s:o}", "service", json_service(r, r->service.text, service)),
                     "the names in production and staging are others");
    } else if (strcmp(state, serve_state_names[SERVE_RUNNING]) != 0) {
        serve_refuse(r, "conflict", NULL, "the job in staging is %s: only one that runs goes into production", state);
    } else {
        json_t *next = json_pack("{s:O, s:O}", serve_slots[0], json_object_get(service, serve_slots[1]), serve_slots[1],
                                 json_object_get(service, serve_slots[0]));

        swap_when_ready(r, next);
    }
    json_decref(deployment);
    json_decref(service);
}

void serve_service_swap(serve_request *r)
{
    if (serve_once_done(r) != 0) {
        reply_swapped(r, serve_once_done(r));
        return;
    }
    r->json = serve_body(r);
    if (r->json != NULL) {
        serve_with_service(r, to_swap);
    }
}

/* ---------------------------------------------------------------- who is in production */

static void note_live(serve_request *r, const cairn_response *response)
{
    const cairn_kv *kv = response->kv_count == 1 ? &response->kvs[0] : NULL;
    json_t *service = kv == NULL ? NULL : json_loadb(kv->value, kv->bytes, 0, NULL);
    const char *job = json_string_value(json_object_get(json_object_get(service, serve_slots[0]), "job"));

    (void)snprintf(r->started, sizeof r->started, "%s", job == NULL ? "" : job);
    json_decref(service);
}

bool serve_live_still(const serve_request *r)
{
    serve_request *asks = calloc(1, sizeof *asks);
    bool still = true;

    if (asks != NULL) {
        asks->server = r->server;
        asks->folder = r->server->dir;
        const char *key = key_of(asks, r->service.text);
        still = key == NULL || !serve_links_known(asks, key, note_live) ||
                strcmp(asks->started, serve_folder_name(r->folder)) == 0;
        serve_room_free(asks);
        free(asks->reply.body.data);
        free(asks);
    }
    return still;
}
