/* Finds the connections that the program has made to servers outside the job, and describes the
 * idle ones as closed. Each becomes a TCP connection on loopback, also one of a Unix socket, since
 * only TCP shows later that its end has been read (closed.c). */
#include "transparent/image/descriptors/sockets/closed.h"
#include "transparent/image/descriptors/sockets/parts.h"
#include "transparent/image/host/caches.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>

#define ALERT_BYTES 31 /* at most, in the record with which a server of TLS closes */

static cairn_outside outside;

void cairn_outside_set(const cairn_outside *given)
{
    outside = *given;
}

/* ---------------------------------------------------------------- where it leads */

/* Whether the tree has the server's end, which may be this very socket. A server cannot connect
 * again, and might wait for its client for ever. */
static bool is_served_by_tree(const cairn_descriptors *model, const fd_socket *socket)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = cairn_fd_socket(model, i);

        if (other == NULL || !cairn_fd_is_tcp(other)) {
            continue;
        }
        if (cairn_address_equal(&other->own, &socket->remote) ||
            (other->state == FD_LISTENING && cairn_address_covers(&other->own, &socket->own))) {
            return true;
        }
    }
    return cairn_addresses_has_port(&model->addresses, CAIRN_PORTS_BOUND, cairn_address_port(&socket->own));
}

/* These two return the inode of the other end, or 0 if that is closed or not yet accepted. */
static uint64_t tcp_peer(const fd_socket *socket)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    uint64_t inode = 0;

    (void)cairn_diag_inet(IPPROTO_TCP, cairn_address_port(&socket->remote), &list, &count);
    for (size_t i = 0; i < count; i++) {
        if (cairn_address_equal(&list[i].own, &socket->remote) && cairn_address_equal(&list[i].remote, &socket->own)) {
            inode = list[i].inode;
        }
    }
    free(list);
    return inode;
}

static uint64_t unix_peer(const fd_socket *socket)
{
    fd_unix_facts facts;

    return cairn_diag_unix(socket->entry->inode, &facts) ? facts.peer : 0;
}

/* A process of the job may end while the owner searches, so the peer must still exist afterwards. */
static bool has_local_peer_outside(const cairn_descriptors *model, const fd_socket *socket,
                                   uint64_t (*peer_of)(const fd_socket *))
{
    const uint64_t inode = peer_of(socket);

    return inode != 0 && cairn_socket_find_inode(model, inode) == FD_NONE &&
           outside.has_peer(outside.context, inode, NULL) && peer_of(socket) == inode;
}

static bool leads_outside(const cairn_descriptors *model, const fd_socket *socket)
{
    char name[FD_ADDRESS_TEXT_BYTES];

    if (socket->type != SOCK_STREAM || !cairn_address_is_named(&socket->remote) ||
        socket->entry->process == FD_IN_TRANSIT) {
        return false;
    }
    if (socket->domain == AF_UNIX) {
        return !cairn_address_is_path(&socket->own) && (socket->events & POLLHUP) == 0 &&
               !cairn_is_name_service(cairn_address_text(&socket->remote, name)) &&
               has_local_peer_outside(model, socket, unix_peer);
    }
    if (is_served_by_tree(model, socket)) {
        return false;
    }
    if (cairn_address_is_local(model, &socket->remote)) {
        return has_local_peer_outside(model, socket, tcp_peer);
    }
    const cairn_host_address peer = cairn_host_address_of(&socket->remote.ip);
    return outside.has_peer(outside.context, 0, &peer.host);
}

/* ---------------------------------------------------------------- whether it is idle */

static bool is_in_epoll_set(const cairn_descriptors *model, const fd_object *object)
{
    for (uint32_t i = 0; i < model->slot_count; i++) {
        for (uint32_t k = 0; k < model->watch_count && cairn_fd_object_of(model, i) == object; k++) {
            const fd_watch *watch = &model->watches[k];

            if (watch->process == model->slots[i].process && watch->target == model->slots[i].number) {
                return true;
            }
        }
    }
    return false;
}

/* Whether the program has had the last word. For a Unix socket only a shutdown shows that. */
static bool expects_reply(const fd_object *object)
{
    struct tcp_info info = {0};
    fd_unix_facts facts;

    if (object->socket->domain == AF_UNIX) {
        return !cairn_diag_unix(object->socket->entry->inode, &facts) || facts.is_output_closed;
    }
    (void)getsockopt(object->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    return (info.tcpi_state != TCP_ESTABLISHED && info.tcpi_state != TCP_CLOSE_WAIT) ||
           info.tcpi_last_data_sent < info.tcpi_last_data_recv;
}

/* Returns NULL if it is idle. A reply may arrive at any moment, so unread data is looked for last. */
static const char *why_busy(const cairn_descriptors *model, const fd_object *object)
{
    const int harmless_bytes = (object->socket->events & POLLRDHUP) != 0 ? ALERT_BYTES : 0;

    if (outside.is_awaited(outside.context, object->socket->entry->inode) || is_in_epoll_set(model, object)) {
        return "the program waits for data from it";
    }
    if (cairn_socket_queued(object->fd, SIOCOUTQ) != 0 || expects_reply(object)) {
        return "what the program has sent is not answered";
    }
    return cairn_socket_queued(object->fd, SIOCINQ) > harmless_bytes ? "it has unread data" : NULL;
}

/* ---------------------------------------------------------------- its description */

static cairn_status describe_as_closed(fd_object *object, const fd_server *server, cairn_error *error)
{
    fd_socket *const socket = object->socket;
    char *const name = strdup(server->name);

    if (name == NULL) {
        return cairn_fd_no_memory(error);
    }
    free(object->path);
    object->path = name;
    socket->domain = AF_INET;
    socket->state = FD_CONNECTED;
    socket->flags = FD_LED_OUTSIDE;
    socket->backlog = server->counter;
    socket->peer_process = FD_NONE;
    socket->own = socket->remote = (fd_address){.terminated = ""};
    socket->own.bytes = sizeof socket->own.v4;
    socket->own.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socket->options.bytes = 0;
    socket->is_queue_dropped = true;
    return CAIRN_OK;
}

static cairn_status describe(const fd_scan *scan, fd_object *object, cairn_error *error)
{
    const fd_socket *const socket = object->socket;
    const char *const kind = socket->domain == AF_UNIX ? "Unix" : "TCP";
    fd_server server;
    cairn_error named;

    if (cairn_socket_find_closed(socket->entry->inode, &server)) {
        (void)cairn_fd_defer(socket->entry, &named, "a socket that was connected to %s", server.name);
        outside.found(outside.context, CAIRN_CONNECTION_CLOSED, named.text);
        return describe_as_closed(object, &server, error);
    }
    if (!leads_outside(scan->model, socket)) {
        return CAIRN_OK;
    }
    const char *const why = why_busy(scan->model, object);

    (void)cairn_fd_defer(socket->entry, &named, "a %s socket connected to %s", kind,
                         cairn_address_text(&socket->remote, server.name));
    outside.found(outside.context, why != NULL ? CAIRN_CONNECTION_BUSY : CAIRN_CONNECTION_IDLE, named.text);
    if (why != NULL) {
        return cairn_fail(error, CAIRN_E_AGAIN, "%.300s, and %s", named.text, why);
    }
    server.counter = cairn_connect_counter(scan->tree->known_id(scan->tree->context, socket->entry->process),
                                           &socket->remote.any, socket->remote.bytes);
    return describe_as_closed(object, &server, error);
}

cairn_status cairn_socket_place_outside(fd_scan *scan, cairn_error *error)
{
    for (uint32_t i = 0; i < scan->model->object_count && outside.found != NULL; i++) {
        fd_object *const object = &scan->model->objects[i];
        const cairn_status status = object->socket != NULL ? describe(scan, object, error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    return CAIRN_OK;
}
