/* Creates TCP and UDP sockets with their old ports. Each connection is made through a listener of
 * its own, before the program's listeners exist. All TCP sockets have SO_REUSEADDR meanwhile, so
 * that they can share ports. */
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>

#define HANDSHAKE_MS      5000
#define TIME_WAIT_SECONDS 70.0

static const fd_address loopback = {
    .bytes = sizeof(struct sockaddr_in6),
    .v6 = {.sin6_family = AF_INET6, .sin6_addr.s6_addr = {[10] = 0xff, 0xff, 127, 0, 0, 1}}};

/* The kernel has set IPV6_V6ONLY in a socket with an IPv6 address, and that forbids an alias. */
static bool allow_mapped(int fd, const fd_address *address)
{
    return address->any.sa_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr) ||
           setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)) == 0;
}

/* Returns -1 with errno set. `like` has the options, and may be NULL. */
static int bound_socket(const fd_socket *like, const fd_address *address, bool shares_port)
{
    const int type = like != NULL ? (int)like->type : SOCK_STREAM;
    int fd = socket(address->any.sa_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    const bool is_bound = cairn_address_is_named(address) || !cairn_address_is_wildcard(address);

    if (fd >= 0 && ((like != NULL && !cairn_socket_set_options(like, fd, true)) || !allow_mapped(fd, address) ||
                    (type == SOCK_STREAM && !cairn_socket_set(fd, SO_REUSEADDR, 1)) ||
                    (shares_port && !cairn_socket_set(fd, SO_REUSEPORT, 1)) ||
                    (is_bound && bind(fd, &address->any, address->bytes) != 0))) {
        cairn_close(&fd);
    }
    return fd;
}

static bool await(int fd, short event, int ms)
{
    errno = ETIMEDOUT;
    return TEMP_FAILURE_RETRY(poll(&(struct pollfd){.fd = fd, .events = event}, 1, ms)) == 1;
}

bool cairn_socket_connect(int fd, const fd_address *address)
{
    if ((connect(fd, &address->any, address->bytes) != 0 && errno != EINPROGRESS) ||
        !await(fd, POLLOUT, HANDSHAKE_MS)) {
        return false;
    }
    /* After a second call the socket also counts as connected for the program's calls. */
    return connect(fd, &address->any, address->bytes) == 0 || errno == EISCONN;
}

/* The connections of a killed program keep their ports for a minute, in TIME_WAIT. A SYN from the
 * other end ends that state: it is answered by an old ACK, and that by a reset (RFC 1337). Returns
 * whether the port is held only by sockets that no process has open, which go away in time. */
static bool end_time_wait(const cairn_descriptors *model, uint16_t port)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    bool has_remains = false;
    bool has_listener = false;

    if (port == 0 || !cairn_diag_inet(IPPROTO_TCP, port, &list, &count)) {
        return port != 0;
    }
    for (size_t i = 0; i < count; i++) {
        has_remains |= list[i].inode == 0;
        has_listener |= !cairn_address_is_named(&list[i].remote);
    }
    for (size_t i = 0; i < count && !has_listener; i++) {
        int fd = list[i].is_in_time_wait && cairn_address_is_local(model, &list[i].remote) &&
                         cairn_address_is_local(model, &list[i].own)
                     ? bound_socket(NULL, &list[i].remote, false)
                     : -1;

        if (fd >= 0) {
            (void)connect(fd, &list[i].own.any, list[i].own.bytes);
            (void)await(fd, POLLOUT, 1);
        }
        cairn_close(&fd);
    }
    free(list);
    return has_remains && !has_listener;
}

bool cairn_socket_free_ports(const cairn_descriptors *model, const fd_socket *socket)
{
    if (!cairn_fd_is_tcp(socket)) {
        return false;
    }
    const bool remote = end_time_wait(model, cairn_address_port(&socket->remote));

    return end_time_wait(model, cairn_address_port(&socket->own)) || remote;
}

/* The object's socket is the accepted one. */
static bool try_connection(fd_object *object, const fd_address *own, const fd_socket *peer, const fd_address *remote,
                           int *peer_fd)
{
    int listener = bound_socket(object->socket, own, false);

    if (listener < 0) {
        return false;
    }
    const fd_address bound = cairn_address_of(listener, false);
    const fd_address target = cairn_address_convert(&bound, remote->any.sa_family, cairn_address_port(&bound));
    bool ok = listen(listener, SOMAXCONN) == 0 && (*peer_fd = bound_socket(peer, remote, false)) >= 0 &&
              cairn_socket_connect(*peer_fd, &target);

    /* Some other process may connect just now. */
    while (ok && object->fd < 0) {
        ok = await(listener, POLLIN, HANDSHAKE_MS) &&
             (object->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0;
        if (ok) {
            const fd_address ends[] = {cairn_address_of(object->fd, true), cairn_address_of(*peer_fd, false)};

            if (!cairn_address_equal(&ends[0], &ends[1])) {
                cairn_close(&object->fd);
            }
        }
    }
    cairn_close(&listener);
    if (!ok) {
        cairn_close(peer_fd);
    }
    return ok;
}

/* The port of a closed peer may be that of a server outside, and a connection that has ended has
 * given up its own. Any port serves in those cases. */
static bool try_with_stand_in(const cairn_descriptors *model, fd_object *object, bool may_differ)
{
    fd_socket *socket = object->socket;
    const bool has_ended = (socket->flags & FD_OUTPUT_CLOSED) != 0;
    const fd_address *host = cairn_address_is_local(model, &socket->own) ? &socket->own : &loopback;
    const fd_address any = cairn_address_convert(host, socket->domain, 0);
    const fd_address own = cairn_address_convert(host, socket->domain, cairn_address_port(&socket->own));

    return try_connection(object, has_ended && may_differ ? &any : &own, NULL,
                          socket->remote.bytes == 0 || may_differ ? &any : &socket->remote, &socket->stand_in);
}

/* The program may have switched off the option that allowed this. */
static bool shares_port(const cairn_descriptors *model, const fd_socket *socket)
{
    for (uint32_t i = 0; i < model->object_count && cairn_address_is_named(&socket->own); i++) {
        const fd_socket *other = cairn_fd_socket(model, i);

        if (other != NULL && other != socket && other->type == socket->type &&
            (cairn_fd_is_udp(other) || other->state != FD_CONNECTED) &&
            cairn_address_port(&other->own) == cairn_address_port(&socket->own)) {
            return true;
        }
    }
    return false;
}

static bool try_make(cairn_descriptors *model, fd_object *object, bool may_differ)
{
    const fd_socket *socket = object->socket;

    if (cairn_fd_is_tcp(socket) && socket->state == FD_CONNECTED) {
        fd_object *peer = socket->peer == FD_NONE ? NULL : &model->objects[socket->peer];

        return peer == NULL ? try_with_stand_in(model, object, may_differ)
                            : try_connection(object, &socket->own, peer->socket, &peer->socket->own, &peer->fd);
    }
    object->fd = bound_socket(socket, &socket->own, shares_port(model, socket));
    bool ok = object->fd >= 0;
    if (ok && socket->state == FD_LISTENING) {
        ok = listen(object->fd, (int)socket->backlog) == 0 && cairn_socket_set(object->fd, SO_REUSEADDR, 0) &&
             cairn_socket_set_options(socket, object->fd, false);
    } else if (ok && socket->state == FD_WAITING) {
        ok = cairn_socket_connect(object->fd, &socket->remote);
    }
    if (!ok) {
        cairn_close(&object->fd);
    }
    return ok;
}

/* Nobody looks for a connection at its ports, so it can do with others. As few as possible change. */
static bool try_other_ports(cairn_descriptors *model, fd_object *object)
{
    fd_socket *socket = object->socket;
    const bool has_peer = cairn_fd_is_mutual(model, (uint32_t)(object - model->objects));
    fd_address *const ends[] = {&socket->own, has_peer ? &cairn_fd_socket(model, socket->peer)->own : NULL};
    const in_port_t ports[] = {socket->own.v4.sin_port, has_peer ? ends[1]->v4.sin_port : 0};
    bool ok = false;

    for (unsigned changed = 1; changed <= (has_peer ? 3U : 1U) && !ok; changed++) {
        for (unsigned end = 0; end <= has_peer; end++) {
            ends[end]->v4.sin_port = (changed >> end & 1) != 0 ? 0 : ports[end];
        }
        ok = try_make(model, object, true);
    }
    return ok;
}

static cairn_status handle_taken(cairn_descriptors *model, fd_object *object, cairn_error *error)
{
    const fd_socket *socket = object->socket;
    const fd_address shown[] = {cairn_address_shown(model, &socket->own), cairn_address_shown(model, &socket->remote)};
    char own[FD_ADDRESS_TEXT_BYTES];
    char remote[FD_ADDRESS_TEXT_BYTES];

    (void)cairn_address_text(&shown[0], own);
    (void)cairn_address_text(&shown[1], remote);
    if (cairn_fd_is_tcp(socket) && (socket->state == FD_CONNECTED || socket->state == FD_WAITING) &&
        try_other_ports(model, object)) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_OTHER_PORT], CAIRN_E_MISMATCH,
                         "the program's connection between %s and %s has another port, because its own is taken", own,
                         remote);
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program has a %s socket at %s%s%s, and something else has taken %s; resume when it is free, "
                      "or on another host",
                      cairn_fd_is_tcp(socket) ? "TCP" : "UDP", own,
                      socket->remote.bytes > 0 ? " that is connected to " : "", remote,
                      socket->remote.bytes > 0 ? "one of these ports" : "that port");
}

static void report_wait(cairn_long_wait *wait, const fd_socket *socket)
{
    char other[16] = "";

    if (cairn_address_is_named(&socket->remote)) {
        (void)snprintf(other, sizeof other, " or %u", (unsigned)cairn_address_port(&socket->remote));
    }
    cairn_long_wait_in_resume(wait, "port %u%s, where the kernel keeps a closed connection for about a minute",
                              (unsigned)cairn_address_port(&socket->own), other);
}

static cairn_status make_when_free(cairn_descriptors *model, fd_object *object, cairn_long_wait *wait,
                                   cairn_error *error)
{
    const fd_socket *socket = object->socket;
    const double began = cairn_monotonic();
    /* Many connections may share a taken port, and only the first one waits for it. */
    const double release_seconds =
        model->warnings[CAIRN_DESCRIPTORS_OTHER_PORT].text[0] != '\0' ? 0 : FD_RELEASE_SECONDS;

    for (unsigned attempt = 0; !try_make(model, object, attempt > 2); attempt++) {
        if (errno != EADDRINUSE && errno != EADDRNOTAVAIL) {
            return cairn_socket_fail(socket, error);
        }
        const bool will_be_free = cairn_socket_free_ports(model, socket);

        if (cairn_monotonic() - began > (will_be_free ? TIME_WAIT_SECONDS : release_seconds) && attempt > 3) {
            /* The last remains may have gone just after the attempt. */
            return try_make(model, object, true) ? CAIRN_OK : handle_taken(model, object, error);
        }
        if (will_be_free) {
            report_wait(wait, socket);
        }
        cairn_sleep(attempt < 3 ? 0 : 0.05);
    }
    return CAIRN_OK;
}

cairn_status cairn_socket_make_inet(cairn_descriptors *model, uint32_t index, cairn_error *error)
{
    cairn_long_wait wait = {0};
    const cairn_status status = make_when_free(model, &model->objects[index], &wait, error);

    cairn_long_wait_end(&wait);
    return status;
}
