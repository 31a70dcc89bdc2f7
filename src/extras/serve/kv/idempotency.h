/* `Idempotency-Key`: a POST that is repeated takes effect once, whichever server receives it. */
#ifndef CAIRN_SERVE_KV_IDEMPOTENCY_H
#define CAIRN_SERVE_KV_IDEMPOTENCY_H

#include "extras/serve/kv/store.h"

/* What is the same in every attempt of a request. */
typedef struct serve_idempotency {
    uint64_t session;    /* of the store; it owns the request's record */
    uint64_t sequence;   /* of the handler's last command in that session; 0: handlers do not use it */
    uint64_t claimed_at; /* microseconds since 1970 */
    uint64_t updated_at; /* the revision at which serve_idempotent_update took effect; 0: not yet */
} serve_idempotency;

/* Responds as the first time if the request has been completed. Otherwise sets r->idempotency,
 * calls `handle`, and records the response before it is sent. */
void serve_idempotency_begin(serve_request *r, const char *key, serve_handler *handle);

/* A random number that is the same in every attempt. */
bool serve_idempotent_random(serve_request *r, uint64_t *number);

/* Writes `value` to `key` if that was last modified at `revision` (0: if it does not exist). On a
 * route with SERVE_READS_FIRST, the same transaction notes that the request has done so. */
void serve_idempotent_update(serve_request *r, const char *key, uint64_t revision, const char *value,
                             serve_store_callback *callback, void *state);
/* For the callback of that: returns false for an error of the store, or if another attempt has
 * taken over. Whether the key was written is then in result->held. */
bool serve_idempotent_update_ok(serve_request *r, const cairn_response *result);

#endif
