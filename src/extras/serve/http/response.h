/* Setting the response to a request. Errors are problem details (RFC 9457). */
#ifndef CAIRN_SERVE_HTTP_RESPONSE_H
#define CAIRN_SERVE_HTTP_RESPONSE_H

#include "extras/serve/http/request.h"

#define SERVE_API          "/v1"
#define SERVE_JSON         "application/json"
#define SERVE_PROBLEM_JSON "application/problem+json"
#define SERVE_OCTETS       "application/octet-stream"

/* `data` is copied. */
void serve_respond(serve_request *r, unsigned status, const char *type, const void *data, size_t bytes);
/* Consumes `value`. NULL counts as a failed allocation. */
void serve_respond_json(serve_request *r, unsigned status, json_t *value);
/* 202, with the Location of the operation "KIND-ID". Consumes `value`. */
void serve_respond_accepted(serve_request *r, const char *kind, const char *id, json_t *value);

/* Sets or replaces a header. A Location that begins with a slash is made relative when it is sent,
 * so that it is right behind any proxy. */
void serve_set_header(serve_request *r, const char *name, const char *format, ...) CAIRN_PRINTF(3, 4);
const char *serve_response_header(const serve_request *r, const char *name); /* NULL: not set */

typedef enum serve_problem {
    SERVE_BAD_REQUEST,
    SERVE_UNKNOWN_HOST,
    SERVE_UNAUTHORIZED,
    SERVE_FORBIDDEN,
    SERVE_NOT_FOUND,
    SERVE_NO_SUCH_PATH,
    SERVE_METHOD_NOT_ALLOWED,
    SERVE_NOT_ACCEPTABLE,
    SERVE_CONFLICT,
    SERVE_HISTORY_GONE,
    SERVE_PRECONDITION_FAILED,
    SERVE_BODY_TOO_LARGE,
    SERVE_TARGET_TOO_LONG,
    SERVE_UNSUPPORTED_TYPE,
    SERVE_UNSUPPORTED_ENCODING,
    SERVE_BAD_RANGE,
    SERVE_KEY_REUSED,
    SERVE_UPGRADE_REQUIRED,
    SERVE_TOO_MANY,
    SERVE_HEADERS_TOO_LARGE,
    SERVE_INTERNAL,
    SERVE_NO_JOB,
    SERVE_UNAVAILABLE,
    SERVE_QUERY_TIMEOUT,
    SERVE_PROBLEM_COUNT
} serve_problem;

typedef struct serve_problem_type {
    const char *name; /* clients depend on it */
    unsigned status;
    const char *title;
    const char *about; /* for GET /v1/problems/NAME */
} serve_problem_type;

extern const serve_problem_type serve_problem_types[SERVE_PROBLEM_COUNT];

/* Replaces the response, with its headers, by a problem. Returns false. */
bool serve_fail(serve_request *r, serve_problem problem, const char *format, ...) CAIRN_PRINTF(3, 4);
/* The same with one more member, whose value is consumed. */
bool serve_fail_with(serve_request *r, serve_problem problem, const char *member, json_t *value, const char *format,
                     ...) CAIRN_PRINTF(5, 6);
/* The short form of a problem, for the `error` of a failed operation. */
json_t *serve_problem_json(serve_problem problem, const char *detail);

/* Writes a line to standard error that starts with the `instance` of the request's problems. */
void serve_log(const serve_request *r, const char *text);

#endif
