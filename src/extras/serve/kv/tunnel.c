#include "extras/serve/kv/tunnel.h"

#include "extras/serve/http/connection.h"
#include "extras/serve/http/response.h"
#include "extras/serve/kv/handlers.h"
#include "extras/tables/client/local.h"

#include <errno.h>
#include <sys/socket.h>

#define TUNNELS_MAX  128
#define BUFFER_BYTES 65536 /* at least libmicrohttpd's memory for a connection */
#define ROUNDS_MAX   16    /* buffers that are relayed before other clients get their turn */

typedef struct direction {
    size_t sent, bytes;
    char data[BUFFER_BYTES];
} direction;

/* It is part of its request, which libmicrohttpd ends after the tunnel has been closed. */
typedef struct serve_tunnel {
    struct serve_tunnel *next;
    serve_server *server;
    serve_connection *connection;
    struct MHD_UpgradeResponseHandle *upgrade; /* NULL: not upgraded yet, or closed */
    int client, rank;
    bool ready;
    direction to_rank, to_client;
} serve_tunnel;

/* Returns false if one side has closed. Sets t->ready if there may be more to relay. */
static bool relay(serve_tunnel *t, direction *d, int from, int to)
{
    for (unsigned round = 0; round < ROUNDS_MAX; round++) {
        if (d->sent == d->bytes) {
            const ssize_t received = recv(from, d->data, sizeof d->data, MSG_DONTWAIT);

            if (received <= 0) {
                return received < 0 && errno == EAGAIN;
            }
            d->sent = 0;
            d->bytes = (size_t)received;
        }
        const ssize_t sent = send(to, d->data + d->sent, d->bytes - d->sent, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (sent < 0) {
            return errno == EAGAIN;
        }
        d->sent += (size_t)sent;
    }
    t->ready = true;
    return true;
}

static void close_tunnel(serve_tunnel *t)
{
    serve_unwatch(t->server, t->client);
    serve_unwatch(t->server, t->rank);
    (void)MHD_upgrade_action(t->upgrade, MHD_UPGRADE_ACTION_CLOSE);
    t->upgrade = NULL;
    t->connection->all->library_ready = true;
}

bool serve_tunnels_progress(serve_server *server)
{
    bool more = false;

    for (serve_tunnel *t = server->tunnels; t != NULL; t = t->next) {
        if (t->upgrade == NULL || !(t->ready || server->stopping)) {
            continue;
        }
        t->ready = false;
        if (server->stopping || !relay(t, &t->to_rank, t->client, t->rank) ||
            !relay(t, &t->to_client, t->rank, t->client)) {
            close_tunnel(t);
        }
        more = more || t->ready;
    }
    return more;
}

/* `early` has the bytes that the client sent after its request. */
static void on_upgrade(void *context, struct MHD_Connection *connection, void *request, const char *early, size_t bytes,
                       MHD_socket client, struct MHD_UpgradeResponseHandle *upgrade)
{
    const uint32_t events = EPOLLIN | EPOLLOUT | EPOLLET;
    serve_tunnel *t = context;

    (void)connection;
    (void)request;
    t->client = client;
    t->upgrade = upgrade;
    if (bytes > BUFFER_BYTES || !serve_watch(t->server, client, events, &t->ready) ||
        !serve_watch(t->server, t->rank, events, &t->ready)) {
        close_tunnel(t);
    } else if (bytes > 0) {
        memcpy(t->to_rank.data, early, bytes);
        t->to_rank.bytes = bytes;
    }
}

static void unlist(void *resource)
{
    serve_tunnel *t = resource;
    serve_tunnel **link = &t->server->tunnels;

    while (*link != t) {
        link = &(*link)->next;
    }
    *link = t->next;
}

static void open_tunnel(serve_request *r)
{
    static size_t turn; /* a client that reconnects gets another rank */
    uint32_t rank = CAIRN_NO_RANK;
    const int fd = cairn_local_connect(r->dir, &rank, turn++, NULL);

    if (fd < 0) {
        serve_fail(r, SERVE_NO_JOB, "no rank of the job accepts connections on this host");
        return;
    }
    serve_tunnel *t = serve_own_fd(r, fd) ? serve_alloc(r, sizeof *t) : NULL;
    if (t == NULL) {
        return;
    }
    t->server = r->server;
    t->connection = r->connection;
    t->rank = fd;
    t->next = r->server->tunnels;
    r->server->tunnels = t;
    if (serve_on_free(r, unlist, t)) {
        r->response.status = 101;
        r->response.kind = SERVE_BODY_UPGRADE;
        r->response.on_upgrade = on_upgrade;
        r->response.upgrade_context = t;
        serve_set_header(r, "Upgrade", "cairn");
    }
}

void serve_tunnel_get(serve_request *r)
{
    const char *protocol = serve_header(r, "Upgrade");
    unsigned count = 0;

    for (const serve_tunnel *t = r->server->tunnels; t != NULL; t = t->next) {
        count++;
    }
    if (protocol == NULL || strcmp(protocol, "cairn") != 0) {
        serve_fail(r, SERVE_UPGRADE_REQUIRED, "this path is for `cairn kv --url`");
        serve_set_header(r, "Upgrade", "cairn");
    } else if (r->server->stopping) {
        serve_fail(r, SERVE_UNAVAILABLE, "the server is shutting down");
    } else if (count >= TUNNELS_MAX) {
        serve_fail(r, SERVE_TOO_MANY, "%d tunnels are open already", TUNNELS_MAX);
    } else {
        open_tunnel(r);
    }
}
