#include "extras/serve/deploy/service.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/job.h"
#include "extras/serve/kv/idempotency.h"
#include "extras/serve/routes.h"
#include "foundation/rundir/claim/owner.h"

static void call_handler(serve_request *r, void *state)
{
    (void)state;
    r->route->handler(r);
}

static void handle(serve_request *r)
{
    cairn_error error;

    if (r->route->role == SERVE_RUN && cairn_rundir_check_owner(r->server->options->dir, &error) != CAIRN_OK) {
        serve_fail(r, SERVE_FORBIDDEN, "%s", error.text);
    } else if ((r->route->flags & SERVE_BLOCKING) != 0) {
        serve_defer(r, SERVE_FILE_POOL, call_handler, NULL, NULL);
    } else {
        r->route->handler(r);
    }
}

static void handle_once(serve_request *r, void *state)
{
    const char *key = serve_method_is(r, "POST") ? serve_header(r, "Idempotency-Key") : NULL;

    (void)state;
    if (key != NULL) {
        serve_idempotency_begin(r, key, handle);
    } else {
        handle(r);
    }
}

static void select_job(serve_request *r, void *state)
{
    const serve_job *job = serve_requested_brief_job(r);

    (void)state;
    if (job != NULL) {
        r->dir = job->dir;
    }
}

/* Ignoring these headers would make a write do more than its client wants. */
static bool check_write(serve_request *r)
{
    if (serve_header(r, "Content-Range") != NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "partial writes are not supported; send no `Content-Range`");
    }
    return (r->route->flags & SERVE_CONDITIONAL) != 0 ||
           (serve_header(r, "If-Match") == NULL && serve_header(r, "If-None-Match") == NULL) ||
           serve_fail(r, SERVE_BAD_REQUEST, "a write can have preconditions only for a key, or to release a lock");
}

void serve_dispatch(serve_request *r)
{
    if (!serve_is_read(r) && !check_write(r)) {
        return;
    }
    if (serve_route_is_live(r->route)) {
        serve_service_select_live(r, handle_once);
    } else if (strstr(r->route->path, "{job}/") != NULL) {
        serve_defer(r, SERVE_FILE_POOL, select_job, handle_once, NULL);
    } else {
        handle_once(r, NULL);
    }
}
