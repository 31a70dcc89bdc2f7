/* What the server says of itself: whether it is well, what problems mean, and which paths there are. */
#include "serve/parts.h"

#include <cairn/version.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

void serve_health(serve_request *r)
{
    serve_header_add(r, "Cache-Control", "no-store");
    serve_json(r, 200, json_pack("{s:s, s:s}", "status", "serving", "version", cairn_version()));
}

void serve_problem_get(serve_request *r)
{
    const serve_problem *problem = serve_problems;

    while (problem->kind != NULL && strcmp(problem->kind, r->name[0].text) != 0) {
        problem++;
    }
    if (problem->kind == NULL) {
        serve_refuse(r, "not-found", NULL, "no problem has this name");
        return;
    }
    serve_header_add(r, "Cache-Control", "max-age=3600");
    serve_json(r, 200,
               json_pack("{s:s, s:s, s:i, s:s}", "type", problem->kind, "title", problem->title, "status",
                         (int)problem->status, "about", problem->about));
}

void serve_index(serve_request *r)
{
    json_t *paths = json_object();

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        json_t *methods = json_object_get(paths, route->path);

        if (strncmp(route->path, SERVE_ROOT, strlen(SERVE_ROOT)) != 0) {
            continue;
        }

        if (methods == NULL) {
            methods = json_object();
            (void)json_object_set_new(paths, route->path, methods);
        }
        (void)json_object_set_new(methods, route->method, json_string(route->about));
    }
    serve_header_add(r, "Cache-Control", "max-age=3600");
    serve_json(r, 200, json_pack("{s:s, s:o}", "description", "openapi.json", "paths", paths));
}

/* ---------------------------------------------------------------- OpenAPI 3.1 */

static json_t *parameter(const char *name, const char *in, const char *about, bool needed)
{
    return json_pack("{s:s, s:s, s:s, s:b, s:{s:s}}", "name", name, "in", in, "description", about, "required",
                     (int)needed, "schema", "type", "string");
}

static void lower(char *out, size_t bytes, const char *text)
{
    size_t length = 0;

    while (text[length] != '\0' && length + 1 < bytes) {
        out[length] = (char)tolower((unsigned char)text[length]);
        length++;
    }
    out[length] = '\0';
}

/* "/v1/keys/{key*}" is "/keys/{key}" there, whose server is /v1. Adds the names in braces. */
static void take_path(const char *path, char *out, size_t bytes, json_t *parameters)
{
    const char *at = strncmp(path, SERVE_ROOT "/", strlen(SERVE_ROOT) + 1) == 0 ? path + strlen(SERVE_ROOT) : path;
    size_t length = 0;

    for (; *at != '\0' && length + 1 < bytes; at++) {
        if (*at == '{') {
            char name[40] = "";

            (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(at + 1, "*}"), at + 1);
            (void)json_array_append_new(parameters, parameter(name, "path", "percent-encoded", true));
        }
        if (*at != '*') {
            out[length++] = *at;
        }
    }
    out[length] = '\0';
}

static json_t *responses(const serve_route *route)
{
    static const char *const always = "400 401 403 404 405 500 503";
    json_t *all = json_object();
    char codes[120];
    char *rest = NULL;

    (void)snprintf(codes, sizeof codes, "%s %s%s%s%s", route->statuses, always,
                   strcmp(route->method, "GET") == 0 ? " 412" : "",
                   strcmp(route->method, "POST") == 0 ? " 409 422" : "", route->takes != NULL ? " 413 415" : "");
    for (char *code = strtok_r(codes, " ", &rest); code != NULL; code = strtok_r(NULL, " ", &rest)) {
        bool good = code[0] == '2';
        const char *about = good ? "done" : code[0] == '3' ? "you have it already" : "a problem";
        json_t *one = json_pack("{s:s}", "description", about);

        if (code[0] != '3') {
            (void)json_object_set_new(one, "content",
                                      json_pack("{s:{}}", good ? route->gives : "application/problem+json"));
        }
        (void)json_object_set_new(all, code, one);
    }
    return all;
}

static json_t *member(const char *type, const char *about)
{
    return json_pack("{s:s, s:s}", "type", type, "description", about);
}

static json_t *body(const serve_taking *takes)
{
    json_t *members = json_object();
    json_t *needed = json_array();

    if (takes->members == NULL) {
        json_decref(members);
        json_decref(needed);
        return json_object();
    }
    for (const serve_member *m = takes->members; m->name != NULL; m++) {
        (void)json_object_set_new(members, m->name, member(m->type, m->about));
        if (m->needed) {
            (void)json_array_append_new(needed, json_string(m->name));
        }
    }
    for (const serve_parameter *p = takes->texts; p != NULL && p->name != NULL; p++) {
        (void)json_object_set_new(members, p->name, member("string", p->about));
    }
    return json_pack("{s:{s:s, s:o, s:o, s:b}}", "schema", "type", "object", "properties", members, "required", needed,
                     "additionalProperties", 0);
}

/* What goes with a change beside its query and body. */
static void add_headers(const serve_route *route, json_t *parameters)
{
    if (strcmp(route->method, "POST") == 0) {
        (void)json_array_append_new(parameters, parameter("Idempotency-Key", "header",
                                                          "your own: what is sent again with it is done once", false));
    }
    if (strstr(route->statuses, "412") != NULL || strcmp(route->method, "GET") == 0) {
        (void)json_array_append_new(
            parameters, parameter("If-Match", "header", "the ETag that you know: 412 if it is another one", false));
    }
}

static json_t *operation(const serve_route *route, json_t *parameters)
{
    char id[80];
    json_t *one;

    lower(id, sizeof id, route->method);
    size_t length = strlen(id);
    for (const char *c = route->path + strlen(SERVE_ROOT); *c != '\0' && length + 1 < sizeof id; c++) {
        if (isalnum((unsigned char)*c)) {
            id[length++] = *c;
        } else if (id[length - 1] != '-' && c[1] != '\0') {
            id[length++] = '-';
        }
    }
    length -= id[length - 1] == '-';
    id[length] = '\0';
    add_headers(route, parameters);
    for (const serve_parameter *p = route->parameters; p != NULL && p->name != NULL; p++) {
        (void)json_array_append_new(parameters, parameter(p->name, "query", p->about, false));
    }
    one = json_pack("{s:s, s:s, s:o, s:o}", "operationId", id, "summary", route->about, "parameters", parameters,
                    "responses", responses(route));
    if (route->takes != NULL) {
        (void)json_object_set_new(one, "requestBody",
                                  json_pack("{s:{s:o}}", "content", route->takes->type, body(route->takes)));
    }
    if (route->right == SERVE_ANYBODY) {
        (void)json_object_set_new(one, "security", json_array());
    }
    return one;
}

json_t *serve_openapi_make(const serve_route *routes)
{
    json_t *paths = json_object();

    for (const serve_route *route = routes; route->method != NULL; route++) {
        json_t *parameters = json_array();
        char path[120];
        char method[12];
        json_t *methods;

        if (strncmp(route->path, SERVE_ROOT, strlen(SERVE_ROOT)) != 0) {
            json_decref(parameters);
            continue;
        }
        take_path(route->path, path, sizeof path, parameters);
        methods = json_object_get(paths, path);
        if (methods == NULL) {
            methods = json_object();
            (void)json_object_set_new(paths, path, methods);
        }
        lower(method, sizeof method, route->method);
        (void)json_object_set_new(methods, method, operation(route, parameters));
    }
    return json_pack("{s:s, s:{s:s, s:s, s:s, s:{s:s, s:s}}, s:[{s:s}], s:[{s:[]}], s:{s:{s:{s:s, s:s}}}, s:o}",
                     "openapi", "3.1.0", "info", "title", "Cairn", "version", cairn_version(), "description",
                     "A job's keys, locks, events and snapshots.", "license", "name", "Apache 2.0", "identifier",
                     "Apache-2.0", "servers", "url", SERVE_ROOT, "security", "token", "components", "securitySchemes",
                     "token", "type", "http", "scheme", "bearer", "paths", paths);
}

void serve_openapi(serve_request *r)
{
    serve_header_add(r, "Cache-Control", "max-age=3600");
    serve_json(r, 200, serve_openapi_make(r->server->routes));
}
