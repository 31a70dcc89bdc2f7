#include "extras/serve/openapi.h"

#include "extras/serve/http/response.h"
#include "extras/serve/schemas.h"
#include "foundation/base/text.h"

#include <cairn/version.h>
#include <ctype.h>
#include <stdio.h>

#define TYPES_BYTES 200

void serve_paths_add(json_t *paths, const char *path, const char *method, json_t *value)
{
    if (json_object_get(paths, path) == NULL) {
        (void)json_object_set_new(paths, path, json_object());
    }
    (void)json_object_set_new(json_object_get(paths, path), method, value);
}

/* ---------------------------------------------------------------- types */

static json_t *named_json(const char *name, size_t length)
{
    if (isupper((unsigned char)name[0])) {
        return json_pack("{s:s+%}", "$ref", "#/components/schemas/", name, length);
    }
    return cairn_starts_with(name, "any") ? json_object() : json_pack("{s:s%}", "type", name, length);
}

static json_t *alternative_json(const char *text)
{
    const size_t length = strcspn(text, "[{");
    json_t *named = named_json(text, length);

    if (text[length] == '[') {
        return json_pack("{s:s, s:o}", "type", "array", "items", named);
    }
    return text[length] == '{' ? json_pack("{s:s, s:o}", "type", "object", "additionalProperties", named) : named;
}

/* Consumes the array of alternatives. */
static json_t *any_of(json_t *alternatives)
{
    if (json_array_size(alternatives) != 1) {
        return json_pack("{s:o}", "anyOf", alternatives);
    }
    json_t *only = json_incref(json_array_get(alternatives, 0));

    json_decref(alternatives);
    return only;
}

static json_t *type_json(const char *type, const char *about)
{
    char copy[TYPES_BYTES];
    json_t *alternatives = json_array();
    json_t *strings = json_array();

    (void)snprintf(copy, sizeof copy, "%s", type);
    for (char *rest = copy; rest != NULL;) {
        const char *one = strsep(&rest, "|");

        (void)json_array_append_new(one[0] == '\'' ? strings : alternatives,
                                    one[0] == '\'' ? json_string(one + 1) : alternative_json(one));
    }
    if (json_array_size(strings) > 0) {
        (void)json_array_append_new(alternatives, json_pack("{s:s, s:O}", "type", "string", "enum", strings));
    }
    json_decref(strings);
    json_t *schema = any_of(alternatives);

    (void)json_object_set_new(schema, "description", json_string(about));
    return schema;
}

static json_t *object_json(const serve_member *members)
{
    json_t *properties = json_object();
    json_t *required = json_array();

    for (const serve_member *m = members; m->name != NULL; m++) {
        (void)json_object_set_new(properties, m->name, type_json(m->type, m->about));
        if (m->required) {
            (void)json_array_append_new(required, json_string(m->name));
        }
    }
    return json_pack("{s:s, s:o, s:o}", "type", "object", "properties", properties, "required", required);
}

static json_t *schemas_json(void)
{
    json_t *all = json_object();

    for (const serve_schema *s = serve_schemas; s->name != NULL; s++) {
        json_t *schema = s->members != NULL ? object_json(s->members) : type_json(s->type, s->about);

        (void)json_object_set_new(schema, "description", json_string(s->about));
        if (s->media_type != NULL) {
            (void)json_object_set_new(schema, "contentMediaType", json_string(s->media_type));
        }
        (void)json_object_set_new(all, s->name, schema);
    }
    return all;
}

/* ---------------------------------------------------------------- bodies */

static const char *media_type_of(const char *name)
{
    for (const serve_schema *s = serve_schemas; s->name != NULL; s++) {
        if (s->media_type != NULL && strcmp(s->name, name) == 0) {
            return s->media_type;
        }
    }
    return strcmp(name, "Problem") == 0 ? SERVE_PROBLEM_JSON : SERVE_JSON;
}

/* Groups the alternatives by media type. It cuts up `types`. */
static json_t *content_json(char *types)
{
    json_t *content = json_object();

    while (types != NULL) {
        const char *one = strsep(&types, "|");

        if (json_object_get(content, media_type_of(one)) == NULL) {
            (void)json_object_set_new(content, media_type_of(one), json_array());
        }
        (void)json_array_append_new(json_object_get(content, media_type_of(one)), alternative_json(one));
    }
    for (void *at = json_object_iter(content); at != NULL; at = json_object_iter_next(content, at)) {
        (void)json_object_iter_set_new(content, at,
                                       json_pack("{s:o}", "schema", any_of(json_incref(json_object_iter_value(at)))));
    }
    return content;
}

static json_t *response_json(const char *status, char *types)
{
    char problem[] = "Problem";

    if (status[0] == '1' || status[0] == '3') {
        return json_pack("{s:s}", "description", status[0] == '1' ? "the tunnel is open" : "not modified");
    }
    return json_pack("{s:s, s:o}", "description", status[0] == '2' ? "success" : "error", "content",
                     content_json(status[0] == '2' ? types : problem));
}

static json_t *responses_json(const serve_route *route)
{
    json_t *responses = json_object();
    char statuses[TYPES_BYTES];

    (void)snprintf(statuses, sizeof statuses, "%s 400 401 403 404 405 500 503%s%s%s default", route->statuses,
                   strcmp(route->method, "GET") == 0 ? " 412" : "",
                   strcmp(route->method, "POST") == 0 ? " 409 422" : "", route->body != NULL ? " 413 415" : "");
    for (char *rest = statuses; rest != NULL;) {
        char *types = strsep(&rest, " ");
        const char *status = strsep(&types, "=");

        (void)json_object_set_new(responses, status, response_json(status, types));
    }
    return responses;
}

static json_t *body_json(const serve_body_schema *body)
{
    json_t *schema = body->members != NULL ? object_json(body->members) : alternative_json("Bytes");

    for (const serve_parameter *p = body->strings; p != NULL && p->name != NULL; p++) {
        (void)json_object_set_new(json_object_get(schema, "properties"), p->name, type_json("string", p->about));
    }
    if (body->members != NULL) {
        (void)json_object_set_new(schema, "additionalProperties", json_false());
    }
    const bool is_required = json_array_size(json_object_get(schema, "required")) > 0;

    return json_pack("{s:b, s:{s:{s:o}}}", "required", is_required, "content", body->type, "schema", schema);
}

/* ---------------------------------------------------------------- operations */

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

static json_t *operation_json(const serve_route *route, const char *id)
{
    json_t *operation = json_pack("{s:s, s:s, s:o, s:o}", "operationId", id, "summary", route->summary, "parameters",
                                  parameters_json(route), "responses", responses_json(route));

    if (route->body != NULL) {
        (void)json_object_set_new(operation, "requestBody", body_json(route->body));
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
    serve_paths_add(paths, path, method, operation_json(route, id));
}

json_t *serve_openapi(const serve_route *routes)
{
    json_t *paths = json_object();

    for (const serve_route *route = routes; route->method != NULL; route++) {
        if (serve_route_is_api(route)) {
            add_operation(paths, route);
        }
    }
    json_t *info = json_pack("{s:s, s:s, s:s, s:{s:s, s:s}}", "title", "Cairn", "version", cairn_version(),
                             "description", "Jobs with their snapshots, key-value stores and data sets.", "license",
                             "name", "Apache 2.0", "identifier", "Apache-2.0");
    json_t *components = json_pack("{s:o, s:{s:{s:s, s:s}}}", "schemas", schemas_json(), "securitySchemes", "token",
                                   "type", "http", "scheme", "bearer");

    return json_pack("{s:s, s:o, s:[{s:s}], s:[{s:[]}], s:o, s:o}", "openapi", "3.1.0", "info", info, "servers", "url",
                     SERVE_API, "security", "token", "components", components, "paths", paths);
}
