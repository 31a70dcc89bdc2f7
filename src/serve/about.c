/* The resources that describe the server: its health, its problem types and its API. */
#include "base/text.h"
#include "serve/http/response.h"
#include "serve/routes.h"

#include <cairn/version.h>
#include <ctype.h>
#include <stdio.h>

static void respond_constant(serve_request *r, json_t *value)
{
    serve_set_header(r, "Cache-Control", "max-age=3600");
    serve_respond_json(r, 200, value);
}

void serve_health_get(serve_request *r)
{
    serve_set_header(r, "Cache-Control", "no-store");
    serve_respond_json(r, 200, json_pack("{s:s, s:s}", "status", "serving", "version", cairn_version()));
}

void serve_problem_get(serve_request *r)
{
    for (const serve_problem_type *type = serve_problem_types; type < serve_problem_types + SERVE_PROBLEM_COUNT;
         type++) {
        if (strcmp(type->name, serve_path_parameter(r, "name")) == 0) {
            respond_constant(r, json_pack("{s:s, s:s, s:i, s:s}", "type", type->name, "title", type->title, "status",
                                          (int)type->status, "about", type->about));
            return;
        }
    }
    serve_fail(r, SERVE_NOT_FOUND, "there is no such problem type");
}

/* Sets paths[path][method]. */
static void add_method(json_t *paths, const char *path, const char *method, json_t *value)
{
    if (json_object_get(paths, path) == NULL) {
        (void)json_object_set_new(paths, path, json_object());
    }
    (void)json_object_set_new(json_object_get(paths, path), method, value);
}

void serve_index_get(serve_request *r)
{
    json_t *paths = json_object();

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        if (serve_route_is_api(route)) {
            add_method(paths, route->path, route->method, json_string(route->summary));
        }
    }
    respond_constant(r, json_pack("{s:s, s:o}", "description", "openapi.json", "paths", paths));
}

/* ---------------------------------------------------------------- OpenAPI 3.1 */

static void add_parameter(json_t *parameters, const char *name, size_t length, const char *in, const char *about)
{
    (void)json_array_append_new(parameters, json_pack("{s:s%, s:s, s:s, s:b, s:{s:s}}", "name", name, length, "in", in,
                                                      "description", about, "required", strcmp(in, "path") == 0,
                                                      "schema", "type", "string"));
}

static json_t *parameters_json(const serve_route *route)
{
    json_t *parameters = json_array();

    for (const char *brace = strchr(route->path, '{'); brace != NULL; brace = strchr(brace + 1, '{')) {
        add_parameter(parameters, brace + 1, strcspn(brace + 1, "*}"), "path", "percent-encoded");
    }
    if (strcmp(route->method, "POST") == 0) {
        add_parameter(parameters, "Idempotency-Key", strlen("Idempotency-Key"), "header",
                      "any unique string; a request that is repeated with it takes effect once");
    }
    if (strcmp(route->method, "GET") == 0 || (route->flags & SERVE_CONDITIONAL) != 0) {
        add_parameter(parameters, "If-Match", strlen("If-Match"), "header", "the expected ETag; any other gives 412");
    }
    for (const serve_parameter *p = route->query; p != NULL && p->name != NULL; p++) {
        add_parameter(parameters, p->name, strlen(p->name), "query", p->about);
    }
    return parameters;
}

static json_t *responses_json(const serve_route *route)
{
    json_t *responses = json_object();
    char codes[120];

    (void)snprintf(codes, sizeof codes, "%s 400 401 403 404 405 500 503%s%s%s", route->statuses,
                   strcmp(route->method, "GET") == 0 ? " 412" : "",
                   strcmp(route->method, "POST") == 0 ? " 409 422" : "", route->body != NULL ? " 413 415" : "");
    for (char *rest = codes; rest != NULL;) {
        const char *code = strsep(&rest, " ");
        const bool success = code[0] == '2';
        const char *type = !success ? SERVE_PROBLEM_JSON : route->type != NULL ? route->type : SERVE_JSON;

        (void)json_object_set_new(responses, code,
                                  code[0] == '3' ? json_pack("{s:s}", "description", "not modified")
                                                 : json_pack("{s:s, s:{s:{}}}", "description",
                                                             success ? "success" : "error", "content", type));
    }
    return responses;
}

static json_t *body_json(const serve_body_schema *body)
{
    if (body->members == NULL) {
        return json_object();
    }
    json_t *properties = json_object();
    json_t *required = json_array();

    for (const serve_member *m = body->members; m->name != NULL; m++) {
        (void)json_object_set_new(properties, m->name,
                                  json_pack("{s:s, s:s}", "type", m->type, "description", m->about));
        if (m->required) {
            (void)json_array_append_new(required, json_string(m->name));
        }
    }
    for (const serve_parameter *p = body->strings; p != NULL && p->name != NULL; p++) {
        (void)json_object_set_new(properties, p->name,
                                  json_pack("{s:s, s:s}", "type", "string", "description", p->about));
    }
    return json_pack("{s:{s:s, s:o, s:o, s:b}}", "schema", "type", "object", "properties", properties, "required",
                     required, "additionalProperties", 0);
}

static json_t *operation_json(const serve_route *route, const char *id)
{
    json_t *operation = json_pack("{s:s, s:s, s:o, s:o}", "operationId", id, "summary", route->summary, "parameters",
                                  parameters_json(route), "responses", responses_json(route));

    if (route->body != NULL) {
        (void)json_object_set_new(operation, "requestBody",
                                  json_pack("{s:{s:o}}", "content", route->body->type, body_json(route->body)));
    }
    if (route->role == SERVE_ANONYMOUS) {
        (void)json_object_set_new(operation, "security", json_array());
    }
    return operation;
}

/* "GET /v1/keys/{key*}" has the path "/keys/{key}", the method "get" and the id "get-keys-key". */
static void add_operation(json_t *paths, const serve_route *route)
{
    char method[12] = "";
    char path[120] = "";
    char id[120] = "";

    for (const char *c = route->method; *c != '\0'; c++) {
        (void)cairn_text_append(method, sizeof method, "%c", tolower((unsigned char)*c));
    }
    (void)cairn_text_append(id, sizeof id, "%s", method);
    for (const char *c = route->path + strlen(SERVE_API); *c != '\0'; c++) {
        if (*c != '*') {
            (void)cairn_text_append(path, sizeof path, "%c", *c);
        }
        if (isalnum((unsigned char)*c)) {
            (void)cairn_text_append(id, sizeof id, "%s%c", isalnum((unsigned char)c[-1]) ? "" : "-", *c);
        }
    }
    add_method(paths, path, method, operation_json(route, id));
}

void serve_openapi_get(serve_request *r)
{
    json_t *paths = json_object();

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        if (serve_route_is_api(route)) {
            add_operation(paths, route);
        }
    }
    json_t *info = json_pack("{s:s, s:s, s:s, s:{s:s, s:s}}", "title", "Cairn", "version", cairn_version(),
                             "description", "Jobs with their snapshots, key-value stores and data sets.", "license",
                             "name", "Apache 2.0", "identifier", "Apache-2.0");
    json_t *components =
        json_pack("{s:{s:{s:s, s:s}}}", "securitySchemes", "token", "type", "http", "scheme", "bearer");

    respond_constant(r, json_pack("{s:s, s:o, s:[{s:s}], s:[{s:[]}], s:o, s:o}", "openapi", "3.1.0", "info", info,
                                  "servers", "url", SERVE_API, "security", "token", "components", components, "paths",
                                  paths));
}
