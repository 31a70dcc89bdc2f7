#include "extras/serve/http/connection.h"

#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define POLL_SECONDS   0.25
#define LINGER_SECONDS 5.0
#define DISCARD_BYTES  65536

static serve_peer local_peer(int fd)
{
    struct ucred peer = {.uid = (uid_t)-1};
    socklen_t bytes = sizeof peer;
    const bool known = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0;

    return known && (peer.uid == geteuid() || peer.uid == 0) ? SERVE_PEER_OWNER : SERVE_PEER_LOCAL;
}

serve_connection *serve_connection_open(serve_connections *all, struct MHD_Connection *library)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(library, MHD_CONNECTION_INFO_CONNECTION_FD);
    serve_connection *c = info == NULL ? NULL : malloc(sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    *c = (serve_connection){
        .all = all, .next = all->first, .link = &all->first, .library = library, .fd = info->connect_fd};
    c->peer = all->local ? local_peer(c->fd) : SERVE_PEER_TCP;
    if (c->next != NULL) {
        c->next->link = &c->next;
    }
    all->first = c;
    serve_connection_await_request(c);
    return c;
}

static void forget(serve_connections *all, serve_connection *c)
{
    if (c->library == NULL) {
        serve_unwatch(all->server, c->fd);
        (void)close(c->fd);
        all->lingering--;
    }
    *c->link = c->next;
    if (c->next != NULL) {
        c->next->link = c->link;
    }
    free(c);
}

/* The client of a rejected request may still be sending its body. Closing now would reset the
 * connection: the client could lose the response, and a proxy would mark this server as failed. So
 * a duplicate of the socket stays open, and discards input until the client closes (RFC 9112,
 * 9.6). */
void serve_connection_close(serve_connection *c)
{
    serve_connections *all = c->all;
    const bool linger = c->unread && all->lingering < SERVE_CONNECTIONS_MAX && !serve_connection_at_eof(c);
    const int fd = linger ? fcntl(c->fd, F_DUPFD_CLOEXEC, 0) : -1;

    if (fd >= 0) {
        c->library = NULL;
        c->fd = fd;
        c->deadline = cairn_monotonic() + LINGER_SECONDS;
        all->lingering++;
        (void)shutdown(fd, SHUT_WR);
    }
    if (fd < 0 || !serve_watch(all->server, fd, EPOLLIN, &all->lingering_ready)) {
        forget(all, c);
    }
}

void serve_connection_await_request(serve_connection *c)
{
    c->deadline = cairn_monotonic() + c->all->server->options->idle;
    c->check_eof = true;
}

void serve_connection_suspend(serve_connection *c)
{
    c->suspended = true;
    MHD_suspend_connection(c->library);
}

void serve_connection_resume(serve_connection *c)
{
    if (c->suspended) {
        c->suspended = false;
        MHD_resume_connection(c->library);
        c->all->library_ready = true;
    }
}

/* Returns false at the end of the input. */
static bool receive(int fd, void *data, size_t bytes, int flags)
{
    const ssize_t received = recv(fd, data, bytes, flags | MSG_DONTWAIT);

    return received > 0 || (received < 0 && (errno == EAGAIN || errno == EINTR));
}

bool serve_connection_at_eof(const serve_connection *c)
{
    char byte = 0;

    return !receive(c->fd, &byte, 1, MSG_PEEK);
}

/* libmicrohttpd's own timeout restarts with every byte, so it never ends a request that trickles
 * in. And with edge-triggered epoll it overlooks an end of input that arrives with the last
 * request. In both cases, shutting the socket down makes it close the connection. */
static void poll_open(serve_connection *c, double now)
{
    if (now >= c->deadline) {
        (void)shutdown(c->fd, SHUT_RDWR);
    } else if (c->check_eof && serve_connection_at_eof(c)) {
        (void)shutdown(c->fd, SHUT_RD);
    }
    c->check_eof = false;
}

void serve_connections_poll(serve_connections *all, double now)
{
    const bool due = now >= all->next_poll;
    char discarded[DISCARD_BYTES];

    if (!due && !all->lingering_ready) {
        return;
    }
    all->lingering_ready = false;
    all->next_poll = due ? now + POLL_SECONDS : all->next_poll;
    for (serve_connection *c = all->first, *next = NULL; c != NULL; c = next) {
        next = c->next;
        if (c->library != NULL && due) {
            poll_open(c, now);
        } else if (c->library == NULL && (now >= c->deadline || !receive(c->fd, discarded, sizeof discarded, 0))) {
            forget(all, c);
        }
    }
}
