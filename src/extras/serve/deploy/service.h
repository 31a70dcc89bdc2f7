/* A service has two slots, production and staging, and each may hold a deployment, which is a job.
 * Both slots are in one key of the store of DIR, so a swap is atomic and every server sees it:
 *
 *   {"production": {"name": NAME, "job": ID, "program": NAME, "ready": KEY}, "staging": null} */
#ifndef CAIRN_SERVE_DEPLOY_SERVICE_H
#define CAIRN_SERVE_DEPLOY_SERVICE_H

#include "extras/serve/kv/store.h"

#define SERVE_SERVICE_PREFIX CAIRN_SERVE_KEYS "services/"
#define SERVE_PRODUCTION     "production"
#define SERVE_STAGING        "staging"

typedef struct serve_service {
    const char *name, *key;
    json_t *slots;     /* the request owns it */
    uint64_t revision; /* at which `slots` was stored; 0: the service is new */
    serve_step *task, *then;
} serve_service;

/* Returns `bytes` zeroed bytes that begin with the service of the path, or NULL. A handler puts its
 * own state after the service, and the steps and callbacks below get all of it. */
void *serve_service_new(serve_request *r, size_t bytes);
/* Checks and sets the name. */
bool serve_service_init(serve_request *r, serve_service *service, const char *name);
/* Reads the service, runs `task` on the worker for files, and `then` on the loop. Either may be
 * NULL. */
void serve_service_load(serve_request *r, serve_service *service, serve_step *task, serve_step *then);
/* Writes the slots, unless the service has changed since it was read. */
void serve_service_store(serve_request *r, serve_service *service, serve_store_callback *callback);
/* For that callback: whether they were written. */
bool serve_service_stored(serve_request *r, const cairn_response *result);

/* Whether it is valid as the name of a service or a deployment. */
bool serve_check_name(serve_request *r, const char *name, const char *of);
/* A member of the deployment in a slot; NULL if the slot is empty. */
const char *serve_deployed(const json_t *slots, const char *slot, const char *member);
/* The deployment with the state of its job, or JSON's null. It reads files. */
json_t *serve_deployment_json(const serve_server *server, const json_t *slots, const char *slot);

/* Sets r->dir to the job that is in production, and calls `then`. */
void serve_service_select_live(serve_request *r, serve_step *then);
/* Whether another job has gone into production since that. It reads the mirror, so it may be
 * late. */
bool serve_service_was_swapped(const serve_request *r);

#endif
