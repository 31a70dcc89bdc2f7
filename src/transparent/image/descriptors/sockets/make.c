/* The order in which sockets are restored, and the filling of their queues. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sockets/parts.h"
#include "transparent/image/descriptors/sockets/peer_mark.h"

#include <errno.h>
#include <limits.h>

cairn_status cairn_socket_fail(const fd_socket *socket, cairn_error *error)
{
    char own[FD_ADDRESS_TEXT_BYTES];
    const int why = errno;

    if (why == ENOBUFS && cairn_fd_is_tcp(socket)) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "the data of the program's TCP socket at %s does not fit into this host's buffers; resume on "
                          "a host with a larger net.ipv4.tcp_rmem",
                          cairn_address_text(&socket->own, own));
    }
    return cairn_fail(error, why == EAFNOSUPPORT || why == ENOPROTOOPT ? CAIRN_E_MISMATCH : cairn_errno_status(why),
                      "cannot restore a socket of the program%s%s: %s",
                      cairn_address_is_named(&socket->own) ? " at " : "",
                      cairn_address_is_named(&socket->own) ? cairn_address_text(&socket->own, own) : "", strerror(why));
}

/* Connections use names and ports for a moment that others keep. Clients come last, in the order of
 * their listeners' queues. */
static uint64_t turn_of(const fd_socket *socket)
{
    static const uint64_t turns[FD_SOCKET_STATES] = {
        [FD_CONNECTED] = 0, [FD_UNCONNECTED] = 2, [FD_LISTENING] = 4, [FD_WAITING] = 6};

    return turns[socket->state] + (socket->state == FD_WAITING ? socket->backlog : (socket->flags & FD_HAS_FILE) != 0);
}

cairn_status cairn_fd_make_sockets(cairn_descriptors *model, cairn_error *error)
{
    cairn_status status = cairn_socket_move_to_host(model, error);

    /* A client's port can be freed only while its listener does not exist. */
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        if (cairn_fd_socket(model, i) != NULL && cairn_fd_socket(model, i)->state == FD_WAITING) {
            (void)cairn_socket_free_ports(model, cairn_fd_socket(model, i));
        }
    }
    for (uint64_t turn = 0, next = 0; turn != UINT64_MAX && status == CAIRN_OK; turn = next) {
        next = UINT64_MAX;
        for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
            const fd_socket *socket = cairn_fd_socket(model, i);

            if (socket == NULL || model->objects[i].fd >= 0) {
                continue;
            }
            if (turn_of(socket) == turn) {
                status = (socket->domain == AF_UNIX ? cairn_socket_make_unix : cairn_socket_make_inet)(model, i, error);
            } else if (turn_of(socket) < next) {
                next = turn_of(socket);
            }
        }
    }
    return status;
}

/* `to` has no bytes for a connected sender. */
static bool send_message(const cairn_descriptors *model, int from, fd_address to, const fd_message *message)
{
    struct msghdr header = CAIRN_PASS_MESSAGE(message->data, message->bytes, CAIRN_PASS_FDS(FD_MAX_RIGHTS));
    int fds[FD_MAX_RIGHTS];

    for (uint32_t i = 0; i < message->slot_count; i++) {
        fds[i] = model->descriptions[model->slots[message->slots[i]].description].fd;
    }
    cairn_pass_attach(&header, fds, message->slot_count);
    header.msg_name = to.bytes > 0 ? &to.any : NULL;
    header.msg_namelen = to.bytes;
    errno = ENOBUFS;
    return cairn_socket_set(from, SO_SNDBUF, INT_MAX / 2) &&
           sendmsg(from, &header, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)message->bytes;
}

/* A loopback address at which `sender` reaches `receiver`. */
static fd_address udp_target(const fd_socket *receiver, const fd_socket *sender)
{
    const fd_address *host = cairn_address_is_loopback(&receiver->own) ? &receiver->own : &sender->own;
    fd_address any = {.terminated = ""};

    if (!cairn_address_is_loopback(host)) {
        any.any.sa_family = receiver->domain == AF_INET6 && sender->domain == AF_INET6 ? AF_INET6 : AF_INET;
        any.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        any.v6.sin6_addr = in6addr_loopback;
        host = &any;
    }
    return cairn_address_convert(host, sender->domain, cairn_address_port(&receiver->own));
}

static int peer_of(const cairn_descriptors *model, uint32_t index)
{
    const fd_socket *socket = cairn_fd_socket(model, index);

    return cairn_fd_is_mutual(model, index) ? model->objects[socket->peer].fd : socket->stand_in;
}

static bool deliver(const cairn_descriptors *model, uint32_t index, const fd_message *message)
{
    const fd_object *object = &model->objects[index];
    const fd_socket *receiver = object->socket;
    const int peer = peer_of(model, index);

    if (cairn_fd_is_udp(receiver)) {
        const fd_object *sender = &model->objects[message->sender];

        return cairn_socket_set(object->fd, SO_RCVBUF, INT_MAX / 2) &&
               send_message(model, sender->fd, udp_target(receiver, sender->socket), message);
    }
    if (peer >= 0) {
        return send_message(model, peer, (fd_address){0}, message);
    }
    if (message->sender != FD_NONE) {
        return send_message(model, model->objects[message->sender].fd, cairn_socket_reach(object), message);
    }
    int nameless = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool ok = send_message(model, nameless, cairn_socket_reach(object), message);

    cairn_close(&nameless);
    return ok;
}

static bool fill(const cairn_descriptors *model, uint32_t index)
{
    const fd_socket *socket = cairn_fd_socket(model, index);
    cairn_unpack in = {.data = socket->messages.data, .bytes = socket->messages.bytes};
    bool ok = true;

    if (cairn_fd_is_tcp(socket) && socket->state == FD_WAITING) {
        return cairn_socket_send_stream(model->objects[index].fd, -1, socket);
    }
    if (cairn_fd_is_tcp(socket)) {
        return in.bytes == 0 || cairn_socket_send_stream(peer_of(model, index), model->objects[index].fd, socket);
    }
    for (fd_message message; ok && cairn_socket_take_message(&in, &message);) {
        ok = deliver(model, index, &message);
    }
    return ok;
}

/* A datagram socket is connected only now, because it then accepts nothing from others. */
static bool configure(const cairn_descriptors *model, uint32_t index)
{
    const fd_object *object = &model->objects[index];
    fd_socket *socket = object->socket;
    bool ok = true;

    if (cairn_fd_led_outside(socket) && (socket->flags & FD_WAS_RESET) == 0) {
        return cairn_socket_close_and_watch(object);
    }
    if (cairn_fd_led_outside(socket)) {
        ok = cairn_socket_note_cut(object);
    } else if (socket->state == FD_CONNECTED && cairn_fd_is_udp(socket)) {
        ok = connect(object->fd, &socket->remote.any, socket->remote.bytes) == 0;
    } else if (socket->state == FD_CONNECTED && socket->peer != FD_NONE && !cairn_fd_is_mutual(model, index)) {
        const fd_address address = cairn_socket_reach(&model->objects[socket->peer]);

        ok = connect(object->fd, &address.any, address.bytes) == 0;
    }
    if ((socket->flags & FD_WAS_RESET) != 0 && socket->stand_in >= 0) {
        ok = ok && send(object->fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
    }
    cairn_close(&socket->stand_in);
    return ok && cairn_socket_set(object->fd, SO_REUSEADDR, 0) &&
           (socket->domain == AF_UNIX || cairn_socket_set(object->fd, SO_REUSEPORT, 0)) &&
           cairn_socket_set_options(socket, object->fd, false);
}

/* An unconnected socket reports ENOTCONN, and is shut down all the same. */
static bool shut_down(const cairn_descriptors *model, uint32_t index)
{
    const fd_object *object = &model->objects[index];
    const fd_socket *socket = object->socket;
    const bool has_peer = cairn_fd_is_tcp(socket) && cairn_fd_is_mutual(model, index);
    /* A FIN closes the input when it arrives, which is after the data. */
    const bool gets_fin =
        cairn_fd_is_tcp(socket) && (!has_peer || (cairn_fd_socket(model, socket->peer)->flags & FD_OUTPUT_CLOSED) != 0);

    return ((socket->flags & FD_OUTPUT_CLOSED) == 0 || shutdown(object->fd, SHUT_WR) == 0 || errno == ENOTCONN) &&
           ((socket->flags & FD_INPUT_CLOSED) == 0 || gets_fin || shutdown(object->fd, SHUT_RD) == 0 ||
            errno == ENOTCONN);
}

cairn_status cairn_fd_fill_sockets(cairn_descriptors *model, cairn_error *error)
{
    static bool (*const steps[])(const cairn_descriptors *, uint32_t) = {fill, configure, shut_down};

    for (size_t step = 0; step < sizeof steps / sizeof *steps; step++) {
        for (uint32_t i = 0; i < model->object_count; i++) {
            if (cairn_fd_socket(model, i) != NULL && !steps[step](model, i)) {
                return cairn_socket_fail(cairn_fd_socket(model, i), error);
            }
        }
    }
    cairn_socket_warn_of_closed(model);
    return CAIRN_OK;
}

void cairn_fd_mark_peers(const cairn_descriptors *model, const pid_t *pids)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *socket = cairn_fd_socket(model, i);

        if (socket != NULL && socket->domain == AF_UNIX && socket->peer_process != FD_NONE) {
            (void)cairn_socket_set(model->objects[i].fd, CAIRN_PEER_MARK,
                                   cairn_proc_inner_id(pids[socket->peer_process]));
        }
    }
}

bool cairn_fd_is_listener_of(const fd_object *object, uint32_t process, int *backlog)
{
    const fd_socket *socket = object->socket;

    if (socket == NULL || socket->state != FD_LISTENING || socket->peer_process != process) {
        return false;
    }
    *backlog = (int)socket->backlog;
    return true;
}
