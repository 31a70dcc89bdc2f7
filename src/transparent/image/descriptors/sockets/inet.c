/* Finds the states and the peers of TCP and UDP sockets. TCP may use any address of this host
 * (hosts.c), and UDP only loopback and wildcard addresses. */
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <poll.h>

#define SETTLE_ROUNDS  250 /* longer than any delay of an ACK */
#define SETTLE_SECONDS 0.001

/* <netinet/tcp.h> has these, but a shorter struct tcp_info. */
enum { ESTABLISHED = 1, FIN_WAIT2 = 5, CLOSED = 7, CLOSE_WAIT = 8, LISTEN = 10 };

static fd_socket *inet_socket(const cairn_descriptors *model, uint32_t index)
{
    fd_socket *socket = cairn_fd_socket(model, index);

    return socket != NULL && socket->domain != AF_UNIX && !socket->is_placed ? socket : NULL;
}

static bool is_connection(const fd_socket *socket)
{
    return socket != NULL && cairn_fd_is_tcp(socket) && socket->state == FD_CONNECTED;
}

static struct tcp_info info_of(int fd)
{
    struct tcp_info info = {0};

    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    return info;
}

void cairn_socket_send_delayed_ack(int fd)
{
    int was_quick = 1;

    (void)getsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &was_quick, &(socklen_t){sizeof was_quick});
    (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &was_quick, sizeof was_quick);
}

/* The other end may have been shut down or closed before it could send all. */
static void receive_rest(const fd_socket *socket, int fd)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;

    if ((socket->events & (POLLIN | POLLRDHUP)) != POLLIN && cairn_socket_get(fd, SO_RCVLOWAT) == 1) {
        return;
    }
    (void)cairn_diag_inet(IPPROTO_TCP, cairn_address_port(&socket->remote), &list, &count);
    for (size_t i = 0; i < count; i++) {
        if (list[i].is_output_closed && list[i].unsent > 0 && cairn_address_equal(&list[i].own, &socket->remote) &&
            cairn_address_equal(&list[i].remote, &socket->own)) {
            cairn_socket_receive_rest(fd, list[i].unsent);
        }
    }
    free(list);
}

/* Data counts as unsent until it is acknowledged, and small writes wait for that too. */
static void settle(const cairn_descriptors *model)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        if (is_connection(inet_socket(model, i))) {
            receive_rest(inet_socket(model, i), model->objects[i].fd);
        }
    }
    for (int round = 0; round < SETTLE_ROUNDS; round++) {
        bool is_settled = true;

        for (uint32_t i = 0; i < model->object_count && is_settled; i++) {
            is_settled = !is_connection(inet_socket(model, i)) || info_of(model->objects[i].fd).tcpi_unacked == 0;
        }
        if (is_settled) {
            return;
        }
        for (uint32_t i = 0; i < model->object_count; i++) {
            if (is_connection(inet_socket(model, i))) {
                cairn_socket_send_delayed_ack(model->objects[i].fd);
            }
        }
        cairn_sleep(round < 2 ? 0 : SETTLE_SECONDS);
    }
}

static bool may_use(const cairn_descriptors *model, const fd_socket *socket, const fd_address *address)
{
    return cairn_fd_is_tcp(socket) ? cairn_address_is_local(model, address) : cairn_address_is_loopback(address);
}

static cairn_status check_addresses(const cairn_descriptors *model, const fd_socket *socket, cairn_error *error)
{
    const bool is_connected = socket->state == FD_CONNECTED;

    if (is_connected ? may_use(model, socket, &socket->remote) && may_use(model, socket, &socket->own)
                     : may_use(model, socket, &socket->own) || cairn_address_is_wildcard(&socket->own) ||
                           (socket->events & POLLRDHUP) != 0) {
        return CAIRN_OK;
    }
    return is_connected && !cairn_address_is_local(model, &socket->remote)
               ? cairn_socket_refuse(socket, NULL, error)
               : cairn_socket_refuse(socket, "if it is used only within the rank, use the address 127.0.0.1", error);
}

/* getpeername fails once a connection has ended. */
static fd_address last_peer(const cairn_descriptors *model, const fd_socket *socket, int fd)
{
    fd_address peer = {.bytes = socket->own.bytes, .terminated = ""};

    return socket->has_ended && getsockopt(fd, SOL_SOCKET, SO_PEERNAME, peer.terminated, &peer.bytes) == 0 &&
                   cairn_address_is_local(model, &peer) && cairn_address_is_local(model, &socket->own)
               ? peer
               : (fd_address){.terminated = ""};
}

/* A newer connection may have the ports of one that has ended, which then gets others. */
static void yield_ports(const cairn_descriptors *model, fd_socket *socket)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = inet_socket(model, i);

        if (is_connection(other) && other != socket && cairn_address_equal(&other->own, &socket->own) &&
            cairn_address_equal(&other->remote, &socket->remote)) {
            socket->remote = (fd_address){.terminated = ""};
        }
    }
}

static cairn_status read_tcp_state(const cairn_descriptors *model, fd_socket *socket, int fd, cairn_error *error)
{
    const struct tcp_info info = info_of(fd);
    char text[FD_ADDRESS_TEXT_BYTES];

    socket->events = cairn_socket_events(fd);
    if (info.tcpi_state == LISTEN) {
        socket->backlog = info.tcpi_sacked;
    } else if (info.tcpi_state == CLOSED) {
        /* A connection that has ended may still hold data. */
        socket->state = (socket->events & POLLRDHUP) != 0 ? FD_CONNECTED : FD_UNCONNECTED;
        socket->has_ended = socket->state == FD_CONNECTED;
        socket->flags |= socket->has_ended ? FD_OUTPUT_CLOSED : 0;
        socket->remote = last_peer(model, socket, fd);
    } else if (socket->state != FD_CONNECTED) {
        return cairn_fd_defer(socket->entry, error,
                              "a TCP socket that is connecting; connect only to a server that answers");
    } else if (info.tcpi_state != ESTABLISHED && info.tcpi_state != FIN_WAIT2 && info.tcpi_state != CLOSE_WAIT) {
        return cairn_fd_defer(socket->entry, error,
                              "a TCP socket that is closing, and has more data for %s than that end can take; close it "
                              "only when the data has been read",
                              cairn_address_text(&socket->remote, text));
    } else if (info.tcpi_unacked > 0) {
        return cairn_fd_defer(
            socket->entry, error,
            "a TCP socket whose data for %s is not yet acknowledged; give its reader a larger SO_RCVBUF",
            cairn_address_text(&socket->remote, text));
    } else {
        socket->flags |= info.tcpi_state == FIN_WAIT2 ? FD_OUTPUT_CLOSED : 0;
    }
    return CAIRN_OK;
}

/* The socket of the tree that gets what this one sends, or else its listener, or FD_NONE. */
static uint32_t find_peer(const cairn_descriptors *model, const fd_socket *socket)
{
    uint32_t found = FD_NONE;

    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = inet_socket(model, i);

        if (other == NULL || other->type != socket->type || !cairn_address_covers(&other->own, &socket->remote)) {
            continue;
        }
        if (cairn_fd_is_udp(socket) || (other != socket && other->has_ended == socket->has_ended &&
                                        cairn_address_equal(&other->remote, &socket->own))) {
            return i;
        }
        found = other->state == FD_LISTENING ? i : found;
    }
    return found;
}

/* Whether a process has the other end open, or may yet accept it. True if that is unknown. */
static bool is_peer_open(const fd_socket *socket, bool counts_listeners)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    bool is_open = !cairn_diag_inet(cairn_fd_is_tcp(socket) ? IPPROTO_TCP : IPPROTO_UDP,
                                    cairn_address_port(&socket->remote), &list, &count);

    for (size_t i = 0; i < count; i++) {
        is_open |= list[i].inode != 0 && cairn_address_covers(&list[i].own, &socket->remote) &&
                   (cairn_address_is_named(&list[i].remote) ? cairn_address_equal(&list[i].remote, &socket->own)
                                                            : counts_listeners);
    }
    free(list);
    return is_open;
}

/* A listener whose queue is full leaves its end of a connection half open, outside that queue. */
static bool is_peer_complete(const fd_socket *socket)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    bool is_complete = false;

    (void)cairn_diag_inet(IPPROTO_TCP, cairn_address_port(&socket->remote), &list, &count);
    for (size_t i = 0; i < count; i++) {
        is_complete |= !list[i].is_connecting && cairn_address_equal(&list[i].own, &socket->remote) &&
                       cairn_address_equal(&list[i].remote, &socket->own);
    }
    free(list);
    return is_complete;
}

static cairn_status place_connected(const cairn_descriptors *model, uint32_t index, cairn_error *error)
{
    fd_socket *socket = cairn_fd_socket(model, index);
    const uint32_t found = find_peer(model, socket);
    const bool has_listener = found != FD_NONE && cairn_fd_socket(model, found)->state == FD_LISTENING;
    char text[FD_ADDRESS_TEXT_BYTES];

    if (found != FD_NONE && !has_listener) {
        socket->peer = found;
        return CAIRN_OK;
    }
    if (socket->has_ended) {
        return CAIRN_OK;
    }
    const struct tcp_info info = info_of(model->objects[index].fd);
    if (is_peer_open(socket, !has_listener && info.tcpi_state != CLOSE_WAIT)) {
        return cairn_socket_refuse(socket, NULL, error);
    }
    const bool has_sent_all = cairn_socket_queued(model->objects[index].fd, SIOCOUTQ) == 0;

    if (cairn_fd_is_udp(socket) || (has_sent_all && info.tcpi_state == CLOSE_WAIT)) {
        return CAIRN_OK; /* its peer is closed, and all has arrived */
    }
    /* An end that was accepted and closed would have sent something, if only its FIN. */
    if (has_listener && has_sent_all && info.tcpi_bytes_received == 0 && is_peer_complete(socket)) {
        socket->state = FD_WAITING;
        socket->peer = found;
        return CAIRN_OK;
    }
    return cairn_fd_defer(
        socket->entry, error,
        "a TCP socket whose other end %s is closing or not yet accepted; accept or close the connection",
        cairn_address_text(&socket->remote, text));
}

/* Only the tree's own clients can connect again, so the queue must have no others. */
static cairn_status save_listener(const fd_scan *scan, uint32_t index, cairn_error *error)
{
    const cairn_descriptors *model = scan->model;
    const fd_socket *listener = cairn_fd_socket(model, index);
    char text[FD_ADDRESS_TEXT_BYTES];
    uint32_t clients = 0;

    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = inet_socket(model, i);

        clients += other != NULL && other->state == FD_WAITING && other->peer == index;
    }
    return clients == info_of(model->objects[index].fd).tcpi_unacked
               ? cairn_socket_save_clients(scan, index, clients, error)
               : cairn_fd_defer(listener->entry, error,
                                "a TCP socket that listens on %s and has connections to accept; accept them",
                                cairn_address_text(&listener->own, text));
}

static bool is_output_closed(const fd_socket *socket)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    bool is_closed = (socket->events & POLLHUP) != 0;

    if (cairn_address_is_named(&socket->own) &&
        cairn_diag_inet(IPPROTO_UDP, cairn_address_port(&socket->own), &list, &count)) {
        for (size_t i = 0; i < count; i++) {
            is_closed |= list[i].inode == socket->entry->inode && list[i].is_output_closed;
        }
        free(list);
    }
    return is_closed;
}

static cairn_status check_udp(fd_socket *saved, int fd, cairn_error *error)
{
    int fresh = socket((int)saved->domain, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    /* Memberships cannot be read, but their memory is charged to the socket. */
    const bool is_member = cairn_socket_memory(fd, SK_MEMINFO_OPTMEM) > cairn_socket_memory(fresh, SK_MEMINFO_OPTMEM);

    cairn_close(&fresh);
    saved->flags |= is_output_closed(saved) ? FD_OUTPUT_CLOSED : 0;
    if (is_member) {
        return cairn_fd_refuse(saved->entry, error, "a UDP socket in a multicast group; leave the group between uses");
    }
    return cairn_socket_queued(fd, SIOCOUTQ) == 0
               ? CAIRN_OK
               : cairn_fd_defer(
                     saved->entry, error,
                     "a UDP socket with a datagram that is not yet sent; send it without UDP_CORK or MSG_MORE");
}

static cairn_status place_all(const fd_scan *scan, cairn_error *error)
{
    const cairn_descriptors *model = scan->model;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        fd_socket *socket = inet_socket(model, i);

        if (socket != NULL) {
            status = cairn_fd_is_tcp(socket) ? read_tcp_state(model, socket, model->objects[i].fd, error)
                                             : check_udp(socket, model->objects[i].fd, error);
        }
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        if (inet_socket(model, i) != NULL && inet_socket(model, i)->has_ended) {
            yield_ports(model, inet_socket(model, i));
        }
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        const fd_socket *socket = inet_socket(model, i);

        if (socket != NULL && socket->state == FD_CONNECTED && socket->remote.bytes > 0) {
            status = place_connected(model, i, error);
        }
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        if (inet_socket(model, i) != NULL && inet_socket(model, i)->state == FD_LISTENING) {
            status = save_listener(scan, i, error);
        }
    }
    return status;
}

cairn_status cairn_socket_place_inet(fd_scan *scan, cairn_error *error)
{
    const cairn_descriptors *model = scan->model;

    for (uint32_t i = 0; i < model->object_count; i++) {
        const cairn_status status =
            inet_socket(model, i) != NULL ? check_addresses(model, inet_socket(model, i), error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    settle(model);
    return place_all(scan, error);
}
