/* What the server adds to libmicrohttpd's handling of a connection: a deadline for the arrival of a
 * whole request, and a lingering close. */
#ifndef CAIRN_SERVE_HTTP_CONNECTION_H
#define CAIRN_SERVE_HTTP_CONNECTION_H

#include "extras/serve/server.h"

#define SERVE_CONNECTIONS_MAX 512u /* for each listening socket */

typedef enum serve_peer {
    SERVE_PEER_TCP,
    SERVE_PEER_LOCAL, /* another user, on the Unix socket */
    SERVE_PEER_OWNER, /* the server's user or root, on the Unix socket */
} serve_peer;

typedef struct serve_connection {
    struct serve_connection *next, **link; /* `link` is the pointer to this one in the list */
    struct serve_connections *all;
    struct MHD_Connection *library; /* NULL: it has been closed, and lingers */
    int fd;
    serve_peer peer;
    double deadline; /* for the next request, or for lingering; infinite while a request is handled */
    bool unread;     /* a request has begun, and has not been read to its end */
    bool check_eof;  /* see serve_connections_poll */
    bool suspended;
} serve_connection;

/* The connections of one listening socket. */
typedef struct serve_connections {
    serve_server *server;
    bool local; /* it is the Unix socket */
    serve_connection *first;
    unsigned lingering;
    bool lingering_ready; /* one of those has input */
    /* libmicrohttpd must run. In an external loop it does not signal a resumed connection
     * itself. */
    bool library_ready;
    double next_poll;
} serve_connections;

/* For libmicrohttpd's notifications. Opening returns NULL if there is no memory. */
serve_connection *serve_connection_open(serve_connections *all, struct MHD_Connection *library);
void serve_connection_close(serve_connection *c);
/* Starts the time that the client has for its next request. */
void serve_connection_await_request(serve_connection *c);

/* A suspended connection waits for the server, not for its client, and is never closed meanwhile.
 * Suspend it only from a callback of libmicrohttpd. Resuming one that is not suspended does
 * nothing. */
void serve_connection_suspend(serve_connection *c);
void serve_connection_resume(serve_connection *c);
/* Whether the client has closed its side, and all that it sent has been read. */
bool serve_connection_at_eof(const serve_connection *c);

/* Enforces the deadlines, and reads from lingering connections. Call it by `next_poll`. */
void serve_connections_poll(serve_connections *all, double now);

#endif
