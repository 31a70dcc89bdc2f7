#include "extras/serve/http/response.h"

#include "foundation/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define DETAIL_BYTES 800

const serve_problem_type serve_problem_types[SERVE_PROBLEM_COUNT] = {
    [SERVE_BAD_REQUEST] = {"bad-request", 400, "Invalid request",
                           "The path, the query, a header or the body is invalid. `detail` says which."},
    [SERVE_UNKNOWN_HOST] = {"not-allowed-here", 400, "Unknown host name",
                            "The server does not accept the name in `Host`. Start it with --hosts NAME,..."},
    [SERVE_UNAUTHORIZED] = {"no-token", 401, "A bearer token is required",
                            "Send `Authorization: Bearer TOKEN` with a token from the server's token file, or use the "
                            "Unix socket."},
    [SERVE_FORBIDDEN] = {"right-missing", 403, "The token's role does not allow this",
                         "The roles are read, write and run. Each includes those before it."},
    [SERVE_NOT_FOUND] = {"not-found", 404, "Not found", "The path is valid, but the resource does not exist."},
    [SERVE_NO_SUCH_PATH] = {"no-such-path", 404, "Unknown path",
                            "GET /v1 lists the paths, and /v1/openapi.json describes them."},
    [SERVE_METHOD_NOT_ALLOWED] = {"method-not-allowed", 405, "Method not allowed",
                                  "`Allow` lists the methods of this resource."},
    [SERVE_NOT_ACCEPTABLE] = {"not-acceptable", 406, "No acceptable media type",
                              "The resource is not available in any media type that `Accept` lists."},
    [SERVE_CONFLICT] = {"conflict", 409, "Conflict with the current state",
                        "For example, another session holds the lock, or the job is not running."},
    [SERVE_HISTORY_GONE] = {"too-far-behind", 410, "These changes are no longer available",
                            "Read the current keys, and resume the stream from their revision."},
    [SERVE_PRECONDITION_FAILED] = {"changed", 412, "Precondition failed",
                                   "The resource has changed. GET it again, and retry with its new ETag."},
    [SERVE_BODY_TOO_LARGE] = {"too-large", 413, "The body is too large",
                              "The limits are 32 KiB for a value, 512 KiB for JSON, and less than 64 KiB for the keys "
                              "and values of one transaction."},
    [SERVE_TARGET_TOO_LONG] = {"target-too-long", 414, "The URL is too long",
                               "The request line and the headers together are limited to 16 KiB."},
    [SERVE_UNSUPPORTED_TYPE] = {"wrong-type", 415, "Unsupported media type",
                                "Send JSON, with `Content-Type: application/json`."},
    [SERVE_UNSUPPORTED_ENCODING] = {"wrong-encoding", 415, "Unsupported content encoding",
                                    "Send the body uncompressed, without `Content-Encoding`."},
    [SERVE_BAD_RANGE] = {"no-such-range", 416, "The range starts after the end of the file",
                         "`Content-Range` has the size of the file."},
    [SERVE_KEY_REUSED] = {"other-request", 422, "The Idempotency-Key belongs to a different request",
                          "Use a new key for each new request."},
    [SERVE_UPGRADE_REQUIRED] = {"upgrade-needed", 426, "This path requires a protocol upgrade",
                                "It carries the binary protocol of `cairn kv --url`."},
    [SERVE_TOO_MANY] = {"too-many", 429, "A limit of the server is reached", "Retry after `Retry-After` seconds."},
    [SERVE_HEADERS_TOO_LARGE] = {"head-too-large", 431, "The headers are too large",
                                 "The limits are 16 KiB, and 256 header fields, cookies and query parameters."},
    [SERVE_INTERNAL] = {"internal", 500, "Internal server error", "See the server's standard error."},
    [SERVE_NO_JOB] = {"no-job", 503, "The job is not running",
                      "Its store is unavailable until it is started again. Its files are still served."},
    [SERVE_UNAVAILABLE] = {"no-answer", 503, "The job does not respond",
                           "Its store has no majority, or is busy. A write may still have been applied: read the key, "
                           "or retry with a precondition."},
    [SERVE_QUERY_TIMEOUT] = {"takes-long", 504, "The query timed out",
                             "POST it to /v1/queries, which runs it as a job, and poll the operation."},
};

void serve_set_header(serve_request *r, const char *name, const char *format, ...)
{
    serve_response *response = &r->response;
    const char *value = format;
    size_t i = 0;

    if (strchr(format, '%') != NULL) {
        cairn_pack text = {0};
        va_list arguments;

        va_start(arguments, format);
        cairn_pack_vprintf(&text, format, arguments);
        va_end(arguments);
        value = serve_own_pack(r, &text);
    }
    while (i < response->header_count && strcmp(response->headers[i].name, name) != 0) {
        i++;
    }
    if (value == NULL || i == SERVE_RESPONSE_HEADERS_MAX) {
        (void)serve_out_of_memory(r);
        return;
    }
    response->headers[i] = (serve_pair){name, value};
    response->header_count += i == response->header_count;
}

const char *serve_response_header(const serve_request *r, const char *name)
{
    return serve_pair_find(r->response.headers, r->response.header_count, name);
}

static void set_body(serve_request *r, unsigned status, const char *type, cairn_pack *body)
{
    const char *data = serve_own_pack(r, body);

    if (data != NULL) {
        r->response.status = status;
        r->response.type = type;
        r->response.kind = SERVE_BODY_MEMORY;
        r->response.data = data;
        r->response.bytes = body->bytes;
    }
}

void serve_respond(serve_request *r, unsigned status, const char *type, const void *data, size_t bytes)
{
    cairn_pack body = {0};

    cairn_pack_bytes(&body, data, bytes);
    set_body(r, status, type, &body);
}

static int append_json(const char *text, size_t bytes, void *pack)
{
    cairn_pack_bytes(pack, text, bytes);
    return 0;
}

static void respond_json(serve_request *r, unsigned status, const char *type, json_t *value)
{
    cairn_pack body = {0};

    if (json_dump_callback(value, append_json, &body, JSON_COMPACT | JSON_REAL_PRECISION(15)) != 0) {
        body.failed = true;
    }
    json_decref(value);
    cairn_pack_u8(&body, '\n');
    set_body(r, status, type, &body);
}

void serve_respond_json(serve_request *r, unsigned status, json_t *value)
{
    respond_json(r, status, SERVE_JSON, value);
}

void serve_respond_accepted(serve_request *r, const char *kind, const char *id, json_t *value)
{
    serve_set_header(r, "Location", SERVE_API "/operations/%s-%s", kind, id);
    serve_set_header(r, "Retry-After", "1");
    serve_respond_json(r, 202, value);
}

/* A detail that is not UTF-8 quotes the request. The general explanation replaces it. */
static json_t *detail_json(serve_problem problem, const char *detail)
{
    json_t *text = json_string(detail);

    return text != NULL ? text : json_string(serve_problem_types[problem].about);
}

json_t *serve_problem_json(serve_problem problem, const char *detail)
{
    const serve_problem_type *type = &serve_problem_types[problem];

    return json_pack("{s:s+, s:i, s:o}", "type", "problems/", type->name, "status", (int)type->status, "detail",
                     detail_json(problem, detail));
}

CAIRN_PRINTF(5, 0)
static void fail(serve_request *r, serve_problem problem, const char *member, json_t *value, const char *format,
                 va_list arguments)
{
    const serve_problem_type *type = &serve_problem_types[problem];
    char detail[DETAIL_BYTES];

    (void)vsnprintf(detail, sizeof detail, format, arguments);
    json_t *body = json_pack("{s:s+, s:s, s:i, s:o, s:o}", "type", "problems/", type->name, "title", type->title,
                             "status", (int)type->status, "detail", detail_json(problem, detail), "instance",
                             json_sprintf("%d-%" PRIu64, (int)getpid(), r->number));
    if (member != NULL) {
        (void)json_object_set_new(body, member, value);
    }
    r->response.header_count = 0;
    respond_json(r, type->status, SERVE_PROBLEM_JSON, body);
    serve_set_header(r, "Cache-Control", "no-store");
    if (type->status == 503 || type->status == 429) {
        serve_set_header(r, "Retry-After", "1");
    }
}

bool serve_fail(serve_request *r, serve_problem problem, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    fail(r, problem, NULL, NULL, format, arguments);
    va_end(arguments);
    return false;
}

bool serve_fail_with(serve_request *r, serve_problem problem, const char *member, json_t *value, const char *format,
                     ...)
{
    va_list arguments;

    va_start(arguments, format);
    fail(r, problem, member, value, format, arguments);
    va_end(arguments);
    return false;
}

void serve_log(const serve_request *r, const char *text)
{
    (void)fprintf(stderr, "cairn: serve: request %d-%" PRIu64 ": %s\n", (int)getpid(), r->number, text);
}
