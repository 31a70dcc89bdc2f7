/* Answers, and problems as RFC 9457 has them. */
#include "serve/parts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const serve_problem serve_problems[] = {
    {"bad-request", 400, "The request is not understood", "Something in the path, the query, a header or the body."},
    {"not-allowed-here", 400, "The request came by a way that is not served",
     "The name in `Host` is not one of this server's. Start it with --hosts NAME,..."},
    {"no-token", 401, "A token is needed",
     "Send `Authorization: Bearer TOKEN`, with a token of the server's file, or use the Unix socket."},
    {"right-missing", 403, "This token may not do that", "Tokens may read, write, or run; each may do what is before."},
    {"not-found", 404, "There is no such thing", "The path is right, and nothing is there."},
    {"no-such-path", 404, "There is no such path", "GET /v1 lists the paths, and /v1/openapi.json describes them."},
    {"method-not-allowed", 405, "The method is not for this resource", "`Allow` names those that are."},
    {"not-acceptable", 406, "There is no such form of it", "`Accept` names no media type that this resource has."},
    {"conflict", 409, "The state forbids it", "Somebody holds the lock, say; the answer has who."},
    {"changed", 412, "It has changed", "A precondition does not hold: GET it again, and decide anew."},
    {"too-far-behind", 410, "These changes are no longer known",
     "Read what is there now, and go on from its revision."},
    {"too-large", 413, "The body is too large",
     "A value has at most 32768 bytes, the keys and values of one change less than 64 KiB, and JSON 512 KiB."},
    {"target-too-long", 414, "The request target is too long", "The head of a request has at most 16 KiB."},
    {"wrong-type", 415, "The body is of another type", "JSON is needed here: `Content-Type: application/json`."},
    {"wrong-encoding", 415, "The body is encoded", "Send it without `Content-Encoding`."},
    {"other-request", 422, "The Idempotency-Key was used before", "For another request: take a new one."},
    {"no-such-range", 416, "The file is shorter", "`Content-Range` says how long it is."},
    {"upgrade-needed", 426, "This path speaks another protocol", "`cairn kv --url` speaks it."},
    {"too-many", 429, "Too much is under way", "Try again after `Retry-After` seconds."},
    {"head-too-large", 431, "The head is too large", "It has at most 16 KiB, and 256 fields, cookies and parameters."},
    {"internal", 500, "The server failed", "That is a fault of Cairn's. Its standard error says more."},
    {"no-job", 503, "No job is running there", "What is on disk is served all the same. Start the job again."},
    {"no-answer", 503, "The job does not answer",
     "It has no majority, or is busy. A change may have been made: look, or ask again with a precondition."},
    {"takes-long", 504, "The answer takes too long", "POST the question to /v1/queries, and look at its operation."},
    {NULL, 0, NULL, NULL},
};

const char *serve_digits(char text[SERVE_DIGITS_MAX], uint64_t number)
{
    char *at = &text[SERVE_DIGITS_MAX - 1];

    *at = '\0';
    do {
        *--at = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return at;
}

void serve_header_set(serve_request *r, const char *name, const char *value)
{
    if (r->reply.header_count < SERVE_HEADERS_MAX) {
        r->headers[r->reply.header_count++] = (serve_header){.name = name, .value = value};
    }
}

void serve_header_join(serve_request *r, const char *name, const char *first, const char *second, const char *third)
{
    const char *const texts[] = {first, second, third};
    size_t at = 0;

    if (r->reply.header_count == SERVE_HEADERS_MAX) {
        return;
    }
    serve_header *header = &r->headers[r->reply.header_count++];
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        size_t bytes = strlen(texts[i]);

        bytes = bytes < sizeof header->text - 1 - at ? bytes : sizeof header->text - 1 - at;
        memcpy(header->text + at, texts[i], bytes);
        at += bytes;
    }
    header->text[at] = '\0';
    header->name = name;
    header->value = header->text;
}

void serve_header_add(serve_request *r, const char *name, const char *format, ...)
{
    va_list arguments;
    serve_header *header;

    if (r->reply.header_count == SERVE_HEADERS_MAX) {
        return;
    }
    header = &r->headers[r->reply.header_count++];
    header->name = name;
    header->value = format;
    if (strchr(format, '%') != NULL) {
        va_start(arguments, format);
        (void)vsnprintf(header->text, sizeof header->text, format, arguments);
        va_end(arguments);
        header->value = header->text;
    }
}

void serve_bytes(serve_request *r, unsigned status, const char *type, const void *data, size_t bytes)
{
    r->reply.status = status;
    r->reply.type = type;
    r->reply.body.bytes = 0;
    if (bytes > 0) {
        cairn_pack_bytes(&r->reply.body, data, bytes);
    }
}

void serve_empty(serve_request *r, unsigned status)
{
    serve_bytes(r, status, NULL, NULL, 0);
}

void serve_json(serve_request *r, unsigned status, json_t *value)
{
    char *text = value == NULL ? NULL : json_dumps(value, JSON_COMPACT);

    json_decref(value);
    if (text == NULL) {
        static const char failed[] = "{\"type\":\"problems/internal\",\"status\":500,\"detail\":\"no memory\"}";

        serve_bytes(r, 500, "application/problem+json", failed, sizeof failed - 1);
        return;
    }
    serve_bytes(r, status, "application/json", text, strlen(text));
    cairn_pack_bytes(&r->reply.body, "\n", 1);
    free(text);
}

void serve_accepted(serve_request *r, const char *what, const char *job)
{
    serve_header_add(r, "Location", SERVE_ROOT "/operations/%s-%s", what, job);
    serve_header_add(r, "Retry-After", "1");
    serve_json(r, 202, json_pack("{s:s, s:s}", "operation", what, "job", job));
}

const char *serve_id(const serve_request *r, char text[SERVE_ID_BYTES])
{
    (void)snprintf(text, SERVE_ID_BYTES, "%d-%" PRIu64, (int)getpid(), r->number);
    return text;
}

void serve_refuse(serve_request *r, const char *kind, json_t *more, const char *format, ...)
{
    const serve_problem *problem = serve_problems;
    char type[64];
    char detail[800];
    char id[SERVE_ID_BYTES];
    va_list arguments;
    json_t *value;

    while (problem->kind != NULL && strcmp(problem->kind, kind) != 0) {
        problem++;
    }
    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    (void)snprintf(type, sizeof type, SERVE_PROBLEM_BASE "%s", kind);
    value = json_pack("{s:s, s:s, s:i, s:s, s:s}", "type", type, "title", problem->title, "status",
                      (int)problem->status, "detail", "", "instance", serve_id(r, id));
    if (value != NULL) {
        json_t *text = json_string(detail);

        /* What is no UTF-8 came with the request, and need not be repeated. */
        (void)json_object_set_new(value, "detail", text != NULL ? text : json_string(problem->about));
        (void)json_object_update(value, more);
    }
    json_decref(more);
    r->reply.header_count = 0;
    serve_json(r, problem->status, value);
    r->reply.type = "application/problem+json";
    serve_header_add(r, "Cache-Control", "no-store");
    if (problem->status == 503 || problem->status == 429) {
        serve_header_add(r, "Retry-After", "1");
    }
}

void serve_refused(serve_request *r, const cairn_response *response)
{
    const char *text = response->text[0] != '\0' ? response->text : cairn_status_text(response->status);

    switch (response->status) {
    case CAIRN_E_INVALID:
        serve_refuse(r, strcmp(text, CAIRN_TOO_LONG) == 0 ? "too-large" : "bad-request", NULL, "%s", text);
        break;
    case CAIRN_E_TRUNCATED:
    case CAIRN_E_RANGE:
        serve_refuse(r, "bad-request", NULL, "%s", text);
        break;
    case CAIRN_E_NOT_FOUND:
        serve_refuse(r, "not-found", NULL, "%s", text);
        break;
    case CAIRN_E_BUSY:
        serve_refuse(r, "too-many", NULL, "%s", text);
        break;
    case CAIRN_E_ACCESS:
    case CAIRN_E_STATE:
    case CAIRN_E_MISMATCH:
        serve_refuse(r, "conflict", NULL, "%s", text);
        break;
    default:
        serve_refuse(r, "no-answer", NULL, "%s", text);
        break;
    }
}

json_t *serve_json_number(uint64_t number)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    return json_string(text);
}

static char *base64(const uint8_t *data, size_t bytes)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    char *text = malloc((bytes + 2) / 3 * 4 + 1);
    char *at = text;

    for (size_t i = 0; i < bytes && text != NULL; i += 3) {
        size_t left = bytes - i;
        uint32_t word =
            (uint32_t)data[i] << 16 | (left > 1 ? (uint32_t)data[i + 1] << 8 : 0) | (left > 2 ? data[i + 2] : 0);

        *at++ = digits[word >> 18];
        *at++ = digits[word >> 12 & 63];
        *at++ = left > 1 ? digits[word >> 6 & 63] : '=';
        *at++ = left > 2 ? digits[word & 63] : '=';
    }
    if (text != NULL) {
        *at = '\0';
    }
    return text;
}

void serve_json_bytes(json_t *object, const char *name, const void *data, size_t bytes)
{
    json_t *value = json_stringn(bytes == 0 ? "" : data, bytes);

    if (value == NULL) {
        char *text = base64(data, bytes);
        char encoding[40];

        (void)snprintf(encoding, sizeof encoding, "%s_encoding", name);
        value = text == NULL ? NULL : json_string(text);
        free(text);
        (void)json_object_set_new(object, encoding, json_string("base64"));
    }
    (void)json_object_set_new(object, name, value);
}

json_t *serve_json_kv(const cairn_kv *kv)
{
    json_t *object = json_object();

    if (object != NULL) {
        serve_json_bytes(object, "key", kv->key, strlen(kv->key));
        serve_json_bytes(object, "value", kv->value, kv->bytes);
        (void)json_object_set_new(object, "created", serve_json_number(kv->created));
        (void)json_object_set_new(object, "modified", serve_json_number(kv->modified));
        (void)json_object_set_new(object, "version", serve_json_number(kv->version));
        if (kv->lease != 0) {
            (void)json_object_set_new(object, "lease", serve_json_number(kv->lease));
        }
    }
    return object;
}
