/* Requests to `cairn serve`, from admission to the response: targets, headers and bodies as a
 * client would write them. What a handler sends to the store must be well formed, and the handler
 * must cope with each kind of result. Only the store checks its limits, such as the length of a
 * prefix, and its refusal must reach the client as the client's mistake. Every request ends with a
 * status that its route documents.
 *
 * The job's store and the workers are replaced. There is no socket, no directory and no program. */
#include "extras/serve/http/admit.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/kv/links.h"
#include "extras/serve/routes.h"

#include <stdio.h>

#define CALLS_MAX 8 /* of one request; later ones time out */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static serve_call *pending;

void serve_links_submit(serve_server *server, const char *dir, serve_call *call)
{
    (void)server;
    (void)dir;
    if (pending != NULL) {
        abort(); /* a handler has one call at a time */
    }
    pending = call->subscribes ? NULL : call;
}

bool serve_links_read_mirror(serve_server *server, const char *dir, const char *key, uint64_t min_revision,
                             serve_mirrored *result)
{
    (void)server;
    (void)dir;
    (void)key;
    *result = (serve_mirrored){.revision = 8};
    return min_revision <= result->revision;
}

void serve_defer(serve_request *r, serve_pool pool, serve_step *task, serve_step *then, void *state)
{
    (void)pool;
    task(r, state);
    if (r->response.status == 0 && then != NULL) {
        then(r, state);
    }
}

static void require(bool condition, const char *fault, const serve_request *r)
{
    if (!condition) {
        (void)fprintf(stderr, "%s: %s %s: status %u\n", fault, r->method, r->target, r->response.status);
        abort();
    }
}

/* The results are made up, so a 200 may stand for a 201. `If-None-Match: *` gives a 304 even
 * where there is no tag. */
static void check_response(const serve_request *r)
{
    const serve_response *response = &r->response;
    char status[12];

    (void)snprintf(status, sizeof status, "%u", response->status);
    require(response->status != 0 && r->holds == 0, "the request has not ended", r);
    require(response->status != 500, "an internal error", r);
    require(r->route == NULL || strstr(r->route->statuses, status) != NULL ||
                strstr(r->route->body != NULL ? "413 415" : "413", status) != NULL ||
                strstr("200 304 400 401 403 404 405 409 412 422 503", status) != NULL,
            "an undocumented status", r);
    if (response->status >= 400) {
        json_t *problem = json_loadb(response->data, response->bytes, 0, NULL);

        require(json_is_string(json_object_get(problem, "detail")), "a problem without a detail", r);
        json_decref(problem);
    }
}

/* Decodes a request as the store does. Returns false if the store would refuse it. */
static bool is_accepted(const cairn_question *request, const serve_request *r, cairn_error *error)
{
    cairn_pack pack = {0};
    cairn_question decoded;
    cairn_storage storage = {0};

    cairn_request_encode(&pack, request);
    const cairn_status status = cairn_request_decode(pack.data, pack.bytes, &decoded, &storage, error);

    require(status == CAIRN_OK || status == CAIRN_E_INVALID, error->text, r);
    cairn_storage_free(&storage);
    free(pack.data);
    return status == CAIRN_OK;
}

/* Responds to the request's calls. `seed` selects the results. */
static void play_store(const serve_request *r, size_t seed)
{
    static const char service[] = "{\"staging\":{\"name\":\"v\",\"job\":\"../x\"},\"production\":{\"job\":\"y\"}}";
    static const cairn_kv key = {.key = "serve/services/a",
                                 .value = service,
                                 .bytes = sizeof service - 1,
                                 .modified = 7,
                                 .created = 7,
                                 .version = 1,
                                 .lease = 3};
    static const cairn_response results[] = {
        {.status = CAIRN_OK, .text = "", .held = true, .revision = 8, .number = 3, .kvs = &key, .kv_count = 1},
        {.status = CAIRN_OK, .text = "", .held = false, .revision = 8, .number = 3, .kvs = &key, .kv_count = 1},
        {.status = CAIRN_E_NOT_FOUND, .text = ""},
        {.status = CAIRN_E_STATE, .text = "refused"},
    };

    for (size_t i = 0; pending != NULL; i++) {
        serve_call *call = pending;
        cairn_error error = {CAIRN_OK, ""};

        pending = NULL;
        if (!is_accepted(&call->request, r, &error)) {
            call->on_response(call, &(cairn_response){.status = CAIRN_E_INVALID, .text = error.text});
            require(r->response.status == 400, "the store's refusal is no bad request", r);
        } else if (i < CALLS_MAX) {
            call->on_response(call, &results[(seed + i * (seed / 4 % 4)) % 4]);
        } else {
            call->on_failure(call, SERVE_CALL_TIMEOUT);
        }
    }
}

/* Cuts off a line. Returns NULL if no complete one is left. */
static char *take_line(char **text, const char *end)
{
    char *line = *text;
    char *newline = memchr(line, '\n', (size_t)(end - line));

    if (newline == NULL) {
        return NULL;
    }
    *newline = '\0';
    line[strcspn(line, "\r")] = '\0';
    *text = newline + 1;
    return line;
}

/* Reads "GET /v1/keys HTTP/1.1", lines of headers, an empty line and the body. */
static serve_request *parse_request(serve_server *server, serve_connection *connection, char *text, const char *end)
{
    char *line = take_line(&text, end);
    const char *method = strsep(&line, " ");
    const char *target = strsep(&line, " ");
    serve_request *r = target == NULL ? NULL : serve_request_new(server, connection, target);

    if (r == NULL) {
        return NULL;
    }
    r->method = method;
    while ((line = take_line(&text, end)) != NULL && *line != '\0') {
        const char *name = strsep(&line, ":");

        if (line != NULL) {
            (void)serve_request_add_header(r, name, line + strspn(line, " "));
        }
    }
    cairn_pack_bytes(&r->body, text, (size_t)(end - text));
    return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static const serve_options options = {.dir = "/nonexistent", .prefix = "/cairn", .timeout = 1.0};
    serve_server server = {.options = &options, .routes = serve_routes};
    serve_connection connection = {.fd = -1};
    char *text = calloc(1, bytes + 1);

    if (text == NULL) {
        abort();
    }
    memcpy(text, data, bytes);
    serve_request *r = parse_request(&server, &connection, text, text + bytes);
    if (r != NULL) {
        if (serve_admit(r, SERVE_PEER_OWNER, false) && serve_admit_body(r, r->body.bytes)) {
            serve_request_hold(r);
            serve_dispatch(r);
            serve_request_release(r);
            play_store(r, bytes);
        }
        check_response(r);
        serve_request_free(r);
    }
    free(text);
    return 0;
}
