/* What services.c and slots.c share: a service is one key, whose value says what is in its slots. */
#ifndef CAIRN_SERVE_SERVICES_H
#define CAIRN_SERVE_SERVICES_H

#include "serve/parts.h"

#define SERVE_NAME_BYTES 64

extern const char *const serve_slots[2]; /* production, staging */

/* Letters, digits, and - . _ between them. */
bool serve_is_name(const char *text);
/* `wanted` of a request is this name; null or nothing if that is NULL. */
bool serve_same_name(const json_t *wanted, const char *name);
/* Read the service of the path, and go on with it. */
void serve_with_service(serve_request *r, serve_after *after);
/* The service in the answer; NULL: refused. The caller frees it. */
json_t *serve_service_of(serve_request *r, const cairn_response *response);
/* Store it if nobody has changed it since it was read (revision 0: if there is none). Frees. */
void serve_service_store(serve_request *r, json_t *service, const char *key, serve_after *after);
/* The name of the deployment in a slot; NULL: it is empty. */
const char *serve_name_in(const json_t *service, const char *slot);
/* A deployment, with what its job says of itself; null: there is none. */
json_t *serve_json_deployment(serve_request *r, const json_t *service, const char *slot);

/* Is the job that this request is for still the one in production? So it is if nobody knows. At once, from the copy of
 * the store that the server keeps: it may be old. */
bool serve_live_still(const serve_request *r);

#endif
