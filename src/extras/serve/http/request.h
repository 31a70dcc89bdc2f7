/* An HTTP request, from its first line until its response has been sent.
 *
 * A handler either sets the response (response.h), or starts an asynchronous operation whose
 * callback does: a request to a store (kv/store.h) or a task on a worker (workers.h). It passes its
 * own state along, in memory from serve_alloc. The response is sent when no operation is left.
 *
 * Throughout the server, a function that takes a request and fails has set an error response. Its
 * caller just returns. */
#ifndef CAIRN_SERVE_HTTP_REQUEST_H
#define CAIRN_SERVE_HTTP_REQUEST_H

#include "extras/serve/server.h"
#include "foundation/base/pack.h"

#include <jansson.h>
#include <microhttpd.h>

#define SERVE_PATH_PARAMETERS_MAX  4
#define SERVE_QUERY_PARAMETERS_MAX 24
#define SERVE_RESPONSE_HEADERS_MAX 16

typedef struct serve_request serve_request;
typedef void serve_handler(serve_request *r);
typedef void serve_step(serve_request *r, void *state);

typedef struct serve_pair {
    const char *name, *value;
} serve_pair;

typedef enum serve_body_kind {
    SERVE_BODY_MEMORY,  /* `bytes` bytes at `data` */
    SERVE_BODY_FILE,    /* `bytes` bytes of `fd`, from `offset` on */
    SERVE_BODY_STREAM,  /* stream.h */
    SERVE_BODY_UPGRADE, /* the connection switches to another protocol */
    SERVE_BODY_UNSIZED, /* none (HEAD, 304), and the length of the GET's body is not known */
} serve_body_kind;

typedef struct serve_response {
    unsigned status; /* 0: not set yet */
    const char *type;
    serve_pair headers[SERVE_RESPONSE_HEADERS_MAX];
    size_t header_count;
    uint64_t revision; /* of the store, for the header Cairn-Token; 0: none */
    serve_body_kind kind;
    const void *data;
    int fd;
    uint64_t offset, bytes;
    struct serve_stream *stream;
    MHD_UpgradeHandler on_upgrade;
    void *upgrade_context;
} serve_response;

struct serve_request {
    serve_server *server;
    struct serve_connection *connection;
    uint64_t number; /* identifies the request in the log and in problem details */

    /* What the client sent. */
    const char *method;
    char *target;
    serve_pair *headers;
    size_t header_count, header_capacity;
    cairn_pack body;

    /* What the target means. Parameters are percent-decoded, and contain no NUL. */
    const struct serve_route *route;
    serve_pair path[SERVE_PATH_PARAMETERS_MAX], query[SERVE_QUERY_PARAMETERS_MAX];
    size_t path_count, query_count;
    const char *dir; /* of the job that the path addresses */

    /* Progress. */
    struct serve_idempotency *idempotency; /* NULL: there is no Idempotency-Key */
    double deadline;                       /* for requests to a store, by cairn_monotonic */
    unsigned holds;                        /* asynchronous operations in progress */
    serve_handler *before_send;            /* runs once, when the response is complete */
    struct serve_cleanup *cleanups;
    bool out_of_memory;
    bool close; /* the connection ends after the response */
    serve_response response;
};

/* Returns NULL if there is no memory. `connection` may be NULL. */
serve_request *serve_request_new(serve_server *server, struct serve_connection *connection, const char *target);
void serve_request_free(serve_request *r);
/* Drops trailing white space, and joins the lines of a list (RFC 9110, sections 5.3 and 5.5). The
 * strings must outlive the request. */
bool serve_request_add_header(serve_request *r, const char *name, const char *value);

/* These bracket an asynchronous operation, on the loop's thread. */
void serve_request_hold(serve_request *r);
void serve_request_release(serve_request *r);

/* Look-ups return NULL if the request has no such item. */
const char *serve_header(const serve_request *r, const char *name);
const char *serve_query(const serve_request *r, const char *name);
const char *serve_path_parameter(const serve_request *r, const char *name);
const char *serve_pair_find(const serve_pair *pairs, size_t count, const char *name);
bool serve_method_is(const serve_request *r, const char *method);
bool serve_is_read(const serve_request *r); /* GET or HEAD */

/* Resources that are released with the request. On failure these return NULL or false, after
 * releasing their argument. */
void *serve_alloc(serve_request *r, size_t bytes); /* zeroed */
char *serve_printf(serve_request *r, const char *format, ...) CAIRN_PRINTF(2, 3);
char *serve_own_pack(serve_request *r, cairn_pack *pack); /* returns its bytes as a string */
json_t *serve_own_json(serve_request *r, json_t *value);  /* NULL counts as a failed allocation */
bool serve_own_fd(serve_request *r, int fd);
bool serve_on_free(serve_request *r, void (*cleanup)(void *resource), void *resource);
/* Makes the response a 500, whatever is set later. Returns NULL. */
void *serve_out_of_memory(serve_request *r);

#endif
