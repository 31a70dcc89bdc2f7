/* A row of the routing table (serve/routes.c), and matching a request against the table. */
#ifndef CAIRN_SERVE_HTTP_ROUTE_H
#define CAIRN_SERVE_HTTP_ROUTE_H

#include "extras/serve/http/request.h"
#include "extras/serve/http/tokens.h"

/* Lists of these two end with a NULL name. */
typedef struct serve_parameter {
    const char *name, *about;
} serve_parameter;

typedef struct serve_member {
    const char *name, *type; /* as in serve/schemas.h */
    bool required;
    const char *about;
} serve_member;

typedef struct serve_body_schema {
    const char *type;               /* media type */
    const serve_member *members;    /* NULL: the body is not JSON */
    const serve_parameter *strings; /* more members, all optional strings; may be NULL */
} serve_body_schema;

enum serve_route_flag {
    /* The handler reads or writes files, so it runs on a worker. It must set the response
     * itself. */
    SERVE_BLOCKING = 1,
    /* The handler of a write evaluates If-Match and If-None-Match. Other writes reject them. */
    SERVE_CONDITIONAL = 2,
    /* The handler of a POST reads the store, and then writes with serve_idempotent_update. */
    SERVE_READS_FIRST = 4,
};

typedef struct serve_route {
    const char *method;
    /* "{name}" matches one segment, and "{name*}" the rest. Below "{job}/" and "{service}/live/",
     * the handler finds that job's directory in r->dir. */
    const char *path;
    serve_role role; /* the lowest one that may use the route */
    serve_handler *handler;
    const char *summary;
    /* For OpenAPI: the statuses besides those that every route can return, separated by spaces. One
     * with a body of its own has its type, as in "200=Key|Bytes" (serve/schemas.h). */
    const char *statuses;
    unsigned flags;                /* serve_route_flag */
    const serve_parameter *query;  /* others are rejected */
    const serve_body_schema *body; /* NULL: none is expected */
    const char *viewer;            /* the script of the web UI that displays the response */
} serve_route;

/* Sets r->route and the parameters. Leaves only the path in r->target, without the proxy's prefix.
 * Returns false if that has set the response: an error, or the one to OPTIONS. */
bool serve_route_match(serve_request *r);

bool serve_route_is_api(const serve_route *route); /* and not of the web UI */
/* Whether the route addresses the job that is in production. */
bool serve_route_is_live(const serve_route *route);

/* Appends text that is percent-encoded for a query. */
void serve_percent_encode(cairn_pack *out, const char *text);

#endif
