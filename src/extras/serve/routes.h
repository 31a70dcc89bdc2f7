/* The routing table, and the way from a request to its handler. */
#ifndef CAIRN_SERVE_ROUTES_H
#define CAIRN_SERVE_ROUTES_H

#include "extras/serve/http/route.h"

extern const serve_route serve_routes[]; /* ends with a NULL method */

/* Finds the job that the path addresses, applies Idempotency-Key, and calls the route's handler. */
serve_handler serve_dispatch;

serve_handler serve_index_get, serve_health_get, serve_openapi_get, serve_problem_get; /* about.c */
serve_handler serve_page_get;                                                          /* page.c */

#endif
