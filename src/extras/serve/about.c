/* The resources that describe the server: its health, its problem types and its API. */
#include "extras/serve/http/response.h"
#include "extras/serve/openapi.h"
#include "extras/serve/routes.h"

#include <cairn/version.h>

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

void serve_index_get(serve_request *r)
{
    json_t *paths = json_object();

    for (const serve_route *route = r->server->routes; route->method != NULL; route++) {
        if (serve_route_is_api(route)) {
            serve_paths_add(paths, route->path, route->method, json_string(route->summary));
        }
    }
    respond_constant(r, json_pack("{s:s, s:o}", "description", "openapi.json", "paths", paths));
}

void serve_openapi_get(serve_request *r)
{
    respond_constant(r, serve_openapi(r->server->routes));
}
