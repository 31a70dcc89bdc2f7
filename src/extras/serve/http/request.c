#include "extras/serve/http/request.h"

#include "extras/serve/http/connection.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"

#include <strings.h>
#include <unistd.h>

/* A resource with its destructor, or memory from serve_alloc. */
struct serve_cleanup {
    struct serve_cleanup *next;
    void (*run)(void *resource);
    void *resource;
    max_align_t memory[];
};

void *serve_out_of_memory(serve_request *r)
{
    static const char body[] = "{\"type\":\"problems/internal\",\"status\":500,\"detail\":\"out of memory\"}\n";

    r->out_of_memory = true;
    r->response =
        (serve_response){.status = 500, .type = "application/problem+json", .data = body, .bytes = sizeof body - 1};
    return NULL;
}

void *serve_alloc(serve_request *r, size_t bytes)
{
    struct serve_cleanup *cleanup = calloc(1, sizeof *cleanup + bytes);

    if (cleanup == NULL) {
        return serve_out_of_memory(r);
    }
    cleanup->next = r->cleanups;
    r->cleanups = cleanup;
    return cleanup->memory;
}

bool serve_on_free(serve_request *r, void (*cleanup)(void *resource), void *resource)
{
    if (serve_alloc(r, 0) == NULL) {
        cleanup(resource);
        return false;
    }
    r->cleanups->run = cleanup;
    r->cleanups->resource = resource;
    return true;
}

char *serve_own_pack(serve_request *r, cairn_pack *pack)
{
    char *text = cairn_pack_string(pack);

    if (!serve_on_free(r, free, pack->data) || text == NULL) {
        return serve_out_of_memory(r);
    }
    return text;
}

char *serve_printf(serve_request *r, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    return serve_own_pack(r, &text);
}

static void release_json(void *value)
{
    json_decref(value);
}

json_t *serve_own_json(serve_request *r, json_t *value)
{
    return value != NULL && serve_on_free(r, release_json, value) ? value : serve_out_of_memory(r);
}

static void release_fd(void *fd)
{
    (void)close((int)(intptr_t)fd);
}

bool serve_own_fd(serve_request *r, int fd)
{
    return serve_on_free(r, release_fd, (void *)(intptr_t)fd);
}

serve_request *serve_request_new(serve_server *server, serve_connection *connection, const char *target)
{
    serve_request *r = calloc(1, sizeof *r);
    char *copy = strdup(target);

    if (r == NULL || copy == NULL) {
        free(r);
        free(copy);
        return NULL;
    }
    r->server = server;
    r->connection = connection;
    r->number = ++server->request_count;
    r->target = copy;
    r->dir = server->options->dir;
    return r;
}

/* Cleanups run newest first, so each can use the memory that was allocated before it. */
void serve_request_free(serve_request *r)
{
    while (r->cleanups != NULL) {
        struct serve_cleanup *cleanup = r->cleanups;

        r->cleanups = cleanup->next;
        if (cleanup->run != NULL) {
            cleanup->run(cleanup->resource);
        }
        free(cleanup);
    }
    free(r->body.data);
    free(r->headers);
    free(r->target);
    free(r);
}

void serve_request_hold(serve_request *r)
{
    r->holds++;
}

void serve_request_release(serve_request *r)
{
    serve_handler *before_send = r->before_send;

    if (r->holds == 1 && before_send != NULL) {
        r->before_send = NULL;
        before_send(r);
    }
    if (--r->holds == 0 && r->connection != NULL) {
        serve_connection_resume(r->connection);
    }
}

static bool is_list_header(const char *name)
{
    static const char *const lists[] = {"Accept", "Content-Encoding", "If-Match", "If-None-Match"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(lists); i++) {
        if (strcasecmp(name, lists[i]) == 0) {
            return true;
        }
    }
    return false;
}

static serve_pair *find_header(const serve_request *r, const char *name)
{
    for (size_t i = 0; i < r->header_count; i++) {
        if (strcasecmp(r->headers[i].name, name) == 0) {
            return &r->headers[i];
        }
    }
    return NULL;
}

bool serve_request_add_header(serve_request *r, const char *name, const char *value)
{
    serve_pair *header = is_list_header(name) ? find_header(r, name) : NULL;
    size_t length = strlen(value);

    while (length > 0 && (value[length - 1] == ' ' || value[length - 1] == '\t')) {
        length--;
    }
    if (header != NULL) {
        value = serve_printf(r, "%s, %.*s", header->value, (int)length, value);
    } else if (value[length] != '\0') {
        value = serve_printf(r, "%.*s", (int)length, value);
    }
    if (value != NULL && header == NULL) {
        header = CAIRN_APPEND(r->headers, r->header_count, r->header_capacity);
    }
    if (value == NULL || header == NULL) {
        (void)serve_out_of_memory(r);
        return false;
    }
    *header = (serve_pair){name, value};
    return true;
}

const char *serve_header(const serve_request *r, const char *name)
{
    const serve_pair *header = find_header(r, name);

    return header == NULL ? NULL : header->value;
}

const char *serve_pair_find(const serve_pair *pairs, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(pairs[i].name, name) == 0) {
            return pairs[i].value;
        }
    }
    return NULL;
}

const char *serve_query(const serve_request *r, const char *name)
{
    return serve_pair_find(r->query, r->query_count, name);
}

const char *serve_path_parameter(const serve_request *r, const char *name)
{
    return serve_pair_find(r->path, r->path_count, name);
}

bool serve_method_is(const serve_request *r, const char *method)
{
    return strcmp(r->method, method) == 0;
}

bool serve_is_read(const serve_request *r)
{
    return serve_method_is(r, "GET") || serve_method_is(r, "HEAD");
}
