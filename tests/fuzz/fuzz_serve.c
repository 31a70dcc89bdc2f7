/* Requests of `cairn serve`: paths, queries, headers and bodies, as a client would write them. What a
 * handler asks of the job must be a request of the protocol, and it must get over each answer: nothing,
 * a key, a refusal. Every reply has a status that the table of routes has. What counts as a plain
 * request must be the same when it is read by the loosest rules: no second one can hide in it.
 *
 * Nothing is listened to and nothing is started: there is no job, no folder and no program. */
#include "serve/http/plain.h"
#include "serve/http/stream.h"
#include "serve/parts.h"

#include <microhttpd.h>
#include <stdio.h>
#include <strings.h>

#define HEADERS_MAX 12

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static struct {
    char *name, *value;
} headers[HEADERS_MAX];
static size_t header_count;

/* In the place of libmicrohttpd's. */
const char *MHD_lookup_connection_value(struct MHD_Connection *connection, enum MHD_ValueKind kind, const char *key)
{
    (void)connection;
    (void)kind;
    for (size_t i = 0; i < header_count; i++) {
        if (strcasecmp(headers[i].name, key) == 0) {
            return headers[i].value;
        }
    }
    return NULL;
}

static void must(bool good, const char *what, const serve_request *r)
{
    if (!good) {
        fprintf(stderr, "%s: %s %s: status %u, %.*s\n", what, r->method, r->route == NULL ? "" : r->route->path,
                r->reply.status, (int)r->reply.body.bytes, (const char *)r->reply.body.data);
        abort();
    }
}

static cairn_status stop(const char *dir, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s", dir);
}

/* The status is one of the route's, or one that every route may have. Answers are made up, so 200 may stand for 201. */
static void check(const serve_request *r)
{
    char status[12];

    (void)snprintf(status, sizeof status, "%u", r->reply.status);
    must(r->reply.status != 500, "a fault of the server's", r);
    must(r->route == NULL || strstr(r->route->statuses, status) != NULL ||
             strstr("200 400 401 403 404 405 409 412 422 503", status) != NULL,
         "a status that is in no table", r);
    if (r->reply.status >= 400) {
        json_t *problem = json_loadb((const char *)r->reply.body.data, r->reply.body.bytes, 0, NULL);

        must(json_is_string(json_object_get(problem, "detail")), "a problem without a word", r);
        json_decref(problem);
    }
}

/* Answer what the handler asks, and what it asks then. */
static void answer(serve_request *r, size_t kind)
{
    static const char value[] = "{\"staging\":{\"name\":\"v\",\"job\":\"../x\"},\"production\":null}";
    static const cairn_kv key = {.key = "serve/services/a",
                                 .value = value,
                                 .bytes = sizeof value - 1,
                                 .modified = 7,
                                 .created = 7,
                                 .version = 1};
    const cairn_response answers[] = {
        {.status = CAIRN_OK, .text = "", .held = true, .revision = 8, .number = 3, .kvs = &key, .kv_count = 1},
        {.status = CAIRN_OK, .text = "", .held = false, .revision = 8, .kvs = &key, .kv_count = 1},
        {.status = CAIRN_E_NOT_FOUND, .text = ""},
        {.status = CAIRN_E_STATE, .text = "refused"},
    };

    for (int i = 0; i < 8 && r->after != NULL && r->reply.status == 0; i++) {
        serve_after *after = r->after;
        cairn_pack pack = {0};
        cairn_question question;
        cairn_storage storage = {0};
        cairn_error error = {CAIRN_OK, ""};

        cairn_request_encode(&pack, &r->question);
        must(cairn_request_decode(pack.data, pack.bytes, &question, &storage, &error) == CAIRN_OK, error.text, r);
        cairn_storage_free(&storage);
        free(pack.data);
        r->after = NULL;
        after(r, &answers[(kind + (size_t)i / 2) % 4]);
    }
}

/* "GET /v1/keys HTTP/1.1", lines of headers, an empty line, the body. */
static bool read_request(serve_request *r, char *text, size_t bytes)
{
    char *end = memchr(text, '\n', bytes);
    char *blank = end == NULL ? NULL : memchr(text, ' ', (size_t)(end - text));

    if (blank == NULL || blank[1] != '/') {
        return false;
    }
    *blank = *end = '\0';
    r->method = text;
    blank[1 + strcspn(blank + 1, " \r")] = '\0';
    r->target = strdup(blank + 1);
    bytes -= (size_t)(end + 1 - text);
    text = end + 1;
    while ((end = memchr(text, '\n', bytes)) != NULL) {
        *end = '\0';
        char *colon = strchr(text, ':');
        text[strcspn(text, "\r")] = '\0';
        if (colon != NULL && header_count < HEADERS_MAX) {
            *colon = '\0';
            headers[header_count].name = text;
            headers[header_count++].value = colon + 1 + strspn(colon + 1, " ");
        }
        bool last = colon == NULL && *text == '\0';
        bytes -= (size_t)(end + 1 - text);
        text = end + 1;
        if (last) {
            break;
        }
    }
    if (bytes > 0) {
        cairn_pack_bytes(&r->body, text, bytes);
    }
    return true;
}

/* Lines may end in "\n" alone there, and a body has all that follows. */
static void compare(const serve_request *r, const serve_plain *plain, size_t bytes)
{
    must(strcmp(r->method, plain->method) == 0 && strcmp(r->target, plain->target) == 0, "another first line", r);
    must(plain->count == header_count || header_count == HEADERS_MAX, "other headers", r);
    for (size_t i = 0; i < header_count; i++) {
        const char *value = serve_plain_field(plain, headers[i].name);

        must(value != NULL && strcmp(value, headers[i].value) == 0, "another header", r);
    }
    must(plain->head + r->body.bytes == bytes && plain->body <= r->body.bytes, "another body", r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static const serve_options options = {.dir = "/nonexistent", .prefix = "/cairn", .timeout = 1.0, .stop = stop};
    static serve_server server = {.options = &options, .dir = "/nonexistent", .routes = serve_routes};
    serve_request *r = calloc(1, sizeof *r);
    char *text = malloc(bytes + 1);
    char *again = malloc(bytes + 1);
    serve_plain plain;

    if (server.links == NULL) { /* no job is reached by them */
        server.links = serve_links_new();
        serve_links_stop(server.links);
    }
    if (r == NULL || text == NULL || again == NULL) {
        abort();
    }
    memcpy(text, data, bytes);
    memcpy(again, data, bytes);
    text[bytes] = again[bytes] = '\0';
    header_count = 0;
    r->server = &server;
    r->folder = server.dir;
    bool read = read_request(r, text, bytes);
    if (serve_plain_read(&plain, again, bytes, SERVE_HEAD_MAX) == SERVE_PLAIN) {
        must(read, "only plain", r);
        compare(r, &plain, bytes);
        r->plain = &plain;
    }
    if (read && serve_target_read(r) && strcmp(r->method, "HEAD") != 0) {
        const char *once = strcmp(r->method, "POST") == 0 ? serve_asked(r, "Idempotency-Key") : NULL;
        const char *level = serve_asked(r, "Cairn-Read");

        if (once != NULL && !serve_route_reads(r->route)) {
            serve_once_or_more(r);
        } else if (level == NULL || strcmp(level, "strong") == 0) { /* others would need a job */
            r->route->handle(r);
        }
        answer(r, bytes);
    }
    if (r->reply.status != 0) {
        check(r);
    }
    json_decref(r->json);
    serve_once_end(r);
    serve_stream_free(r->stream);
    serve_room_free(r);
    free(r->body.data);
    free(r->reply.body.data);
    free(r->target);
    free(r);
    free(text);
    free(again);
    return 0;
}
