/* Requests to a job's key-value store on behalf of an HTTP request, and what handlers share to turn
 * the results into responses. Only for the loop's thread. */
#ifndef CAIRN_SERVE_KV_STORE_H
#define CAIRN_SERVE_KV_STORE_H

#include "extras/serve/http/conditional.h"
#include "extras/serve/http/content.h"
#include "extras/serve/http/response.h"
#include "protocols/coord/command.h"

#define SERVE_PAGE_KEYS 1000u /* in one page of a list, by default */
#define SERVE_NOT_EQUAL 2     /* the `sign` of a cairn_compare */

/* `result` is valid only during the call. */
typedef void serve_store_callback(serve_request *r, const cairn_response *result, void *state);

/* Sends a request to the job of r->dir. What it points to must live as long as `r`. If the job does
 * not respond by r->deadline, the response is an error, and `callback` is not called. */
void serve_submit(serve_request *r, const cairn_question *request, serve_store_callback *callback, void *state);
/* The same for the job of `dir`. If `on_timeout` is not NULL, it is called in place of that
 * error. */
void serve_submit_to(serve_request *r, const char *dir, const cairn_question *request, serve_store_callback *callback,
                     serve_step *on_timeout, void *state);
void serve_read_key(serve_request *r, const char *key, serve_store_callback *callback, void *state);

/* Whether the result is a success. Otherwise the store's error becomes the response. */
bool serve_store_ok(serve_request *r, const cairn_response *result);
/* The key that a read or a transaction has returned; NULL if there is none. */
const cairn_kv *serve_found_key(const cairn_response *result);
/* A callback that responds with {"revision": ...}. */
void serve_respond_revision(serve_request *r, const cairn_response *result, void *state);

/* Fails if the key, or the prefix, is reserved for Cairn. */
bool serve_key_is_writable(serve_request *r, const char *key);
json_t *serve_key_json(const cairn_kv *kv);

/* For collections whose items are the keys with a prefix. This reads the page that `?after=`
 * selects. */
void serve_read_page(serve_request *r, const char *prefix, serve_store_callback *callback, void *state);
/* The relative link to the next page: `start` and the encoded end of the last key, without its
 * first `skip` bytes. Returns NULL on the last page. */
json_t *serve_next_page(serve_request *r, const cairn_response *page, const char *start, size_t skip);
void serve_set_page_etag(serve_request *r, const cairn_response *page);

#endif
