/* The OpenAPI 3.1 document, made of the routes and of serve/schemas.h. */
#ifndef CAIRN_SERVE_OPENAPI_H
#define CAIRN_SERVE_OPENAPI_H

#include "extras/serve/http/route.h"

json_t *serve_openapi(const serve_route *routes);
/* Sets paths[path][method], and consumes `value`. */
void serve_paths_add(json_t *paths, const char *path, const char *method, json_t *value);

#endif
