/* The order in which sockets are described: first what each shows by itself, then what it is
 * connected to, and last its queue. */
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sockets/parts.h"
#include "transparent/image/descriptors/sockets/peer_mark.h"

#include <errno.h>
#include <linux/netlink.h>
#include <poll.h>

static const char *kind_of(const fd_socket *socket)
{
    if (socket->domain == AF_INET || socket->domain == AF_INET6) {
        return socket->type == SOCK_STREAM ? "TCP" : (socket->type == SOCK_DGRAM ? "UDP" : "IP");
    }
    return socket->domain == AF_UNIX ? "Unix" : (socket->domain == AF_NETLINK ? "netlink" : "network");
}

static cairn_status name_socket(cairn_status status, const fd_socket *socket, cairn_error *error)
{
    char text[FD_ADDRESS_TEXT_BYTES];

    if (cairn_address_text(&socket->remote, text)[0] != '\0' ||
        (socket->domain == AF_UNIX && socket->remote.bytes > 0)) {
        return cairn_fd_reject(status, socket->entry, error, "a %s socket connected to %s", kind_of(socket),
                               text[0] != '\0' ? text : "a process outside the program");
    }
    if (cairn_address_text(&socket->own, text)[0] == '\0') {
        return cairn_fd_reject(status, socket->entry, error, "a %s socket", kind_of(socket));
    }
    return cairn_fd_reject(status, socket->entry, error, "a %s socket %s %s", kind_of(socket),
                           socket->state == FD_LISTENING ? "that listens on" : "bound to", text);
}

static cairn_status reject(cairn_status status, const fd_socket *socket, const char *cure, cairn_error *error)
{
    return cairn_fd_advise(error, name_socket(status, socket, error), cure != NULL ? cure : "close it between uses");
}

/* To look up a host, the C library opens a connected UDP socket, and a netlink socket for routes.
 * Any program may have these for a moment, and that must not cost a stop its snapshot. So both only
 * defer it. */
cairn_status cairn_socket_refuse(const fd_socket *socket, const char *cure, cairn_error *error)
{
    const bool may_be_lookup = cairn_fd_is_udp(socket) && socket->state == FD_CONNECTED;

    return reject(may_be_lookup ? CAIRN_E_AGAIN : CAIRN_E_STATE, socket, cure, error);
}

static bool is_supported(const fd_socket *socket, int protocol)
{
    return socket->domain == AF_UNIX || ((socket->domain == AF_INET || socket->domain == AF_INET6) &&
                                         ((cairn_fd_is_tcp(socket) && protocol == IPPROTO_TCP) ||
                                          (cairn_fd_is_udp(socket) && protocol == IPPROTO_UDP)));
}

static uint32_t find_peer_process(const fd_scan *scan, int fd)
{
    const int mark = cairn_socket_get(fd, CAIRN_PEER_MARK);
    struct ucred peer = {0};

    (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
    for (uint32_t i = 0; i < scan->tree->count; i++) {
        if (mark > 0 ? cairn_proc_inner_id(scan->tree->processes[i].pid) == mark
                     : scan->tree->processes[i].pid == peer.pid) {
            return i;
        }
    }
    return FD_NONE;
}

cairn_status cairn_fd_add_socket(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    fd_object *object = cairn_fd_add_object(scan->model, FD_SOCKET, "", 0);
    socklen_t filter_length = 0;

    if (object == NULL || (object->socket = cairn_socket_new()) == NULL) {
        return cairn_fd_no_memory(error);
    }
    fd_socket *socket = object->socket;
    const int fd = object->fd = cairn_fd_borrow(scan, entry);
    if (fd < 0) {
        return cairn_fd_fail(entry, "examine it", error);
    }
    socket->entry = entry;
    socket->domain = (uint32_t)cairn_socket_get(fd, SO_DOMAIN);
    socket->type = (uint32_t)cairn_socket_get(fd, SO_TYPE);
    socket->own = cairn_address_of(fd, false);
    socket->remote = cairn_address_of(fd, true);
    socket->events = cairn_socket_events(fd);
    socket->state = socket->remote.bytes > 0 ? FD_CONNECTED : FD_UNCONNECTED;
    socket->state = cairn_socket_get(fd, SO_ACCEPTCONN) == 1 ? FD_LISTENING : socket->state;
    const int protocol = cairn_socket_get(fd, SO_PROTOCOL);

    if (!is_supported(socket, protocol)) {
        const bool may_be_lookup = socket->domain == AF_NETLINK && protocol == NETLINK_ROUTE;

        return reject(may_be_lookup ? CAIRN_E_AGAIN : CAIRN_E_STATE, socket, NULL, error);
    }
    if (getsockopt(fd, SOL_SOCKET, SO_GET_FILTER, NULL, &filter_length) != 0 ? errno == EACCES : filter_length > 0) {
        return cairn_fd_refuse(entry, error, "a socket with a filter (SO_ATTACH_FILTER); detach the filter");
    }
    if (!cairn_socket_save_options(socket, fd)) {
        return cairn_fd_fail(entry, "read its options", error);
    }
    socket->peer_process = socket->domain == AF_UNIX ? find_peer_process(scan, fd) : FD_NONE;
    return cairn_fd_check_no_owner(entry, fd, error);
}

static cairn_status place_all(fd_scan *scan, cairn_error *error)
{
    static cairn_status (*const steps[])(fd_scan *, cairn_error *) = {
        cairn_socket_describe_hosts, cairn_socket_place_outside, cairn_socket_place_unix, cairn_socket_place_inet};
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < sizeof steps / sizeof *steps && status == CAIRN_OK; i++) {
        status = steps[i](scan, error);
    }
    return status;
}

cairn_status cairn_fd_describe_sockets(fd_scan *scan, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    cairn_status status = place_all(scan, error);

    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        fd_socket *socket = cairn_fd_socket(model, i);

        if (socket == NULL) {
            continue;
        }
        if ((socket->state == FD_CONNECTED || socket->type == SOCK_DGRAM) && !socket->is_queue_dropped) {
            status = cairn_socket_save_queue(scan, i, error);
        }
        socket->flags |= (socket->events & POLLRDHUP) != 0 ? FD_INPUT_CLOSED : 0;
        if (cairn_fd_is_tcp(socket)) {
            socket->own = cairn_address_shown(model, &socket->own);
            socket->remote = cairn_address_shown(model, &socket->remote);
        }
        cairn_socket_pack(&model->objects[i]);
    }
    return status;
}
