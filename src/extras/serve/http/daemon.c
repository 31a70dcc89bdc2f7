#include "extras/serve/http/daemon.h"

#include "extras/serve/http/admit.h"
#include "extras/serve/http/response.h"
#include "extras/serve/http/send.h"
#include "foundation/os/time.h"

#include <math.h>

#define HEAD_BYTES_MAX (16u << 10) /* the request line and the headers */
#define FIELDS_MAX     256         /* header fields, cookies and query parameters */
/* libmicrohttpd keeps the head of the request, its fields and the head of the response in a pool
 * for each connection. It closes the connection without a response if they do not fit. */
#define POOL_BYTES ((size_t)4 * HEAD_BYTES_MAX)

static void on_connection(void *context, struct MHD_Connection *library, void **connection,
                          enum MHD_ConnectionNotificationCode event)
{
    serve_daemon *daemon = context;

    if (event == MHD_CONNECTION_NOTIFY_STARTED) {
        *connection = serve_connection_open(&daemon->connections, library);
    } else if (*connection != NULL) {
        serve_connection_close(*connection);
    }
    daemon->connections.library_ready = true; /* at its limit, libmicrohttpd accepts again only in its next run */
}

/* This is the only callback that gets the target before libmicrohttpd has decoded it. */
static void *on_request_line(void *context, const char *target, struct MHD_Connection *library)
{
    const serve_daemon *daemon = context;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    serve_connection *connection = info == NULL ? NULL : info->socket_context;

    if (connection == NULL) {
        return NULL;
    }
    connection->unread = true;
    serve_connection_await_request(connection);
    return serve_request_new(daemon->connections.server, connection, target == NULL ? "" : target);
}

static bool head_fits(serve_request *r)
{
    struct MHD_Connection *library = r->connection->library;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const int fields = MHD_get_connection_values(library, MHD_HEADER_KIND, NULL, NULL) +
                       MHD_get_connection_values(library, MHD_COOKIE_KIND, NULL, NULL) +
                       MHD_get_connection_values(library, MHD_GET_ARGUMENT_KIND, NULL, NULL);

    if (strlen(r->target) > HEAD_BYTES_MAX) {
        return serve_fail(r, SERVE_TARGET_TOO_LONG, "the URL is limited to %u bytes", HEAD_BYTES_MAX);
    }
    if ((info != NULL && info->header_size > HEAD_BYTES_MAX) || fields > FIELDS_MAX) {
        return serve_fail(r, SERVE_HEADERS_TOO_LARGE, "the headers are limited to %u bytes and %d fields",
                          HEAD_BYTES_MAX, FIELDS_MAX);
    }
    return true;
}

static enum MHD_Result add_header(void *request, enum MHD_ValueKind kind, const char *name, const char *value)
{
    (void)kind;
    return serve_request_add_header(request, name, value == NULL ? "" : value) ? MHD_YES : MHD_NO;
}

/* These three return false to close the connection. */

static bool on_head(serve_request *r, const char *version)
{
    if (!head_fits(r)) {
        serve_send_directly(r);
        return false;
    }
    (void)MHD_get_connection_values(r->connection->library, MHD_HEADER_KIND, add_header, r);
    if (!r->out_of_memory && serve_admit(r, r->connection->peer, strcmp(version, MHD_HTTP_VERSION_1_0) == 0)) {
        return true;
    }
    return serve_send(r);
}

static bool on_body(serve_request *r, const char *data, size_t bytes)
{
    if (!serve_admit_body(r, r->body.bytes + bytes)) {
        serve_send_directly(r);
        return false;
    }
    cairn_pack_bytes(&r->body, data, bytes);
    return !r->body.failed;
}

/* libmicrohttpd calls this until a response is queued. The first call only returns: a connection
 * that is suspended in it still counts as reading, and would be closed at once on resumption if the
 * client has closed its own side. */
static bool on_complete_request(const serve_daemon *daemon, serve_request *r)
{
    if (r->connection->unread) {
        r->connection->unread = false;
        r->connection->deadline = INFINITY;
        return true;
    }
    if (r->deadline == 0.0) {
        r->deadline = cairn_monotonic() + r->server->options->timeout;
        serve_request_hold(r);
        daemon->dispatch(r);
        serve_request_release(r);
    }
    if (r->holds > 0) {
        serve_connection_suspend(r->connection);
        return true;
    }
    return serve_send(r);
}

static enum MHD_Result on_request(void *daemon, struct MHD_Connection *library, const char *path, const char *method,
                                  const char *version, const char *data, size_t *bytes, void **request)
{
    serve_request *r = *request;
    bool keep = false;

    (void)library;
    (void)path;
    if (r == NULL) {
        return MHD_NO;
    }
    if (r->method == NULL) {
        r->method = method;
        keep = on_head(r, version);
    } else if (*bytes > 0) {
        keep = on_body(r, data, *bytes);
        *bytes = 0;
    } else {
        keep = on_complete_request(daemon, r);
    }
    return keep ? MHD_YES : MHD_NO;
}

static void on_request_end(void *context, struct MHD_Connection *library, void **request,
                           enum MHD_RequestTerminationCode reason)
{
    serve_request *r = *request;

    (void)context;
    (void)library;
    (void)reason;
    if (r != NULL) {
        serve_connection_await_request(r->connection);
        serve_request_free(r);
        *request = NULL;
    }
}

cairn_status serve_daemon_start(serve_daemon *daemon, serve_server *server, int listener, bool local,
                                serve_handler *dispatch, cairn_error *error)
{
    struct MHD_OptionItem options[] = {
        {MHD_OPTION_LISTEN_SOCKET, listener, NULL},
        {MHD_OPTION_CONNECTION_LIMIT, SERVE_CONNECTIONS_MAX, NULL},
        {MHD_OPTION_CONNECTION_TIMEOUT, server->options->idle, NULL},
        {MHD_OPTION_CONNECTION_MEMORY_LIMIT, POOL_BYTES, NULL},
        {MHD_OPTION_STRICT_FOR_CLIENT, 1, NULL},
#if MHD_VERSION >= 0x00097300
        {MHD_OPTION_SIGPIPE_HANDLED_BY_APP, 1, NULL}, /* lets it use sendfile; serve.c blocks the signal */
#endif
        {MHD_OPTION_END, 0, NULL},
    };

    *daemon =
        (serve_daemon){.dispatch = dispatch, .connections = {.server = server, .local = local, .library_ready = true}};
    daemon->library = MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE, 0, NULL, NULL,
                                       on_request, daemon, MHD_OPTION_ARRAY, options, MHD_OPTION_NOTIFY_CONNECTION,
                                       on_connection, daemon, MHD_OPTION_URI_LOG_CALLBACK, on_request_line, daemon,
                                       MHD_OPTION_NOTIFY_COMPLETED, on_request_end, NULL, MHD_OPTION_END);
    const union MHD_DaemonInfo *info =
        daemon->library == NULL ? NULL : MHD_get_daemon_info(daemon->library, MHD_DAEMON_INFO_EPOLL_FD);

    if (info == NULL || !serve_watch(server, info->epoll_fd, EPOLLIN, &daemon->connections.library_ready)) {
        return cairn_fail(error, CAIRN_E_IO, "libmicrohttpd failed to start");
    }
    return CAIRN_OK;
}

void serve_daemon_progress(serve_daemon *daemon, double now)
{
    MHD_UNSIGNED_LONG_LONG milliseconds = 0;

    if (daemon->library == NULL) {
        return;
    }
    if (daemon->connections.library_ready || now >= daemon->timeout) {
        daemon->connections.library_ready = false;
        (void)MHD_run(daemon->library);
        daemon->timeout =
            MHD_get_timeout(daemon->library, &milliseconds) == MHD_YES ? now + (double)milliseconds / 1000 : INFINITY;
    }
    serve_connections_poll(&daemon->connections, now);
}

double serve_daemon_due(const serve_daemon *daemon)
{
    if (daemon->library == NULL) {
        return INFINITY;
    }
    if (daemon->connections.library_ready) {
        return 0.0;
    }
    return daemon->connections.first == NULL ? daemon->timeout : fmin(daemon->timeout, daemon->connections.next_poll);
}

void serve_daemon_stop(serve_daemon *daemon)
{
    if (daemon->library != NULL) {
        MHD_stop_daemon(daemon->library);
        serve_connections_poll(&daemon->connections, INFINITY); /* ends the lingering ones */
    }
}
