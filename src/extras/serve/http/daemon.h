/* libmicrohttpd on one listening socket, driven by the server's event loop. */
#ifndef CAIRN_SERVE_HTTP_DAEMON_H
#define CAIRN_SERVE_HTTP_DAEMON_H

#include "extras/serve/http/connection.h"
#include "extras/serve/http/request.h"

typedef struct serve_daemon {
    struct MHD_Daemon *library; /* NULL: not started; such a daemon can be progressed and stopped */
    serve_handler *dispatch;
    serve_connections connections;
    double timeout; /* when libmicrohttpd must run even without events */
} serve_daemon;

/* Takes over `listener`. `dispatch` gets each request that has been admitted and read in full. */
cairn_status serve_daemon_start(serve_daemon *daemon, serve_server *server, int listener, bool local,
                                serve_handler *dispatch, cairn_error *error);
void serve_daemon_progress(serve_daemon *daemon, double now);
/* The time by which it must be progressed again; may be infinite. */
double serve_daemon_due(const serve_daemon *daemon);
/* Closes all connections. None may be suspended. */
void serve_daemon_stop(serve_daemon *daemon);

#endif
