/* Pairs of Unix sockets whose ends are in the tree, or closed. All other sockets are refused, but
 * for those to the name services and the system log: the C library connects again when it finds
 * such a socket closed, so they are restored like that. */
#include "base/fail.h"
#include "image/descriptors/kinds.h"
#include "image/descriptors/peers.h"
#include "image/host/caches.h"
#include "os/file.h"

#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>

#define PEER_UNKNOWN (FD_NONE - 1)

static int get_option(int fd, int name)
{
    int value = -1;
    socklen_t length = sizeof value;

    return getsockopt(fd, SOL_SOCKET, name, &value, &length) == 0 ? value : -1;
}

static bool set_option(int fd, int name, int value)
{
    return setsockopt(fd, SOL_SOCKET, name, &value, sizeof value) == 0;
}

static uint64_t get_timeout(int fd, int name)
{
    struct timeval value = {0};
    socklen_t length = sizeof value;

    (void)getsockopt(fd, SOL_SOCKET, name, &value, &length);
    return ((uint64_t)value.tv_sec * 1000000) + (uint64_t)value.tv_usec;
}

static bool set_timeout(int fd, int name, uint64_t us)
{
    const struct timeval value = {(time_t)(us / 1000000), (suseconds_t)(us % 1000000)};

    return setsockopt(fd, SOL_SOCKET, name, &value, sizeof value) == 0;
}

static int events_of(int fd)
{
    struct pollfd state = {.fd = fd, .events = POLLIN | POLLRDHUP};

    return poll(&state, 1, 0) == 1 ? state.revents : 0;
}

static int queued(int fd, unsigned long direction)
{
    int bytes = -1;

    return ioctl(fd, direction, &bytes) == 0 ? bytes : -1;
}

static cairn_status refuse(const fd_entry *entry, int fd, cairn_error *error)
{
    char own[FD_ADDRESS_BYTES];
    char peer[FD_ADDRESS_BYTES];
    const int domain = get_option(fd, SO_DOMAIN);
    const char *kind = cairn_fd_socket_kind(domain, get_option(fd, SO_TYPE));

    (void)cairn_fd_socket_address(fd, false, own);
    if (get_option(fd, SO_ACCEPTCONN) == 1) {
        return cairn_fd_refuse(entry, error, "a %s socket that listens on %s", kind, own);
    }
    if (cairn_fd_socket_address(fd, true, peer) && (peer[0] != '\0' || domain == AF_UNIX)) {
        return cairn_fd_refuse(entry, error, "a %s socket connected to %s", kind,
                               peer[0] != '\0' ? peer : "a process outside the program");
    }
    return cairn_fd_refuse(entry, error, "a %s socket%s%s", kind, own[0] != '\0' ? " bound to " : "", own);
}

/* Appends the message at the peek offset, which advances. Returns its size, or -1 with errno
 * set. */
static ssize_t peek_message(fd_object *object, size_t capacity, bool *has_control)
{
    cairn_pack *content = &object->content;
    _Alignas(struct cmsghdr) char credentials[CMSG_SPACE(sizeof(struct ucred))];
    const size_t before = content->bytes;

    cairn_pack_u32(content, 0);
    struct iovec buffer = {cairn_pack_extend(content, capacity), capacity};
    struct msghdr message = {.msg_iov = &buffer,
                             .msg_iovlen = 1,
                             .msg_control = credentials,
                             .msg_controllen = object->socket.passes_credentials ? sizeof credentials : 0};
    const ssize_t got = buffer.iov_base == NULL ? -1 : recvmsg(object->fd, &message, MSG_PEEK | MSG_DONTWAIT);

    content->bytes = before;
    if (got >= 0) {
        content->bytes += sizeof(uint32_t) + (size_t)got;
        cairn_pack_close_text(content, before + sizeof(uint32_t));
        *has_control = *has_control || (message.msg_flags & MSG_CTRUNC) != 0;
    }
    return got;
}

static bool peek_all(fd_object *object, bool *has_control)
{
    const bool is_datagram = object->socket.type == SOCK_DGRAM;
    /* For datagrams this counts only the first, and the others must be asked for their size. */
    ssize_t left = queued(object->fd, SIOCINQ);

    for (int offset = 0; is_datagram || left > 0;) {
        const ssize_t size = is_datagram ? recv(object->fd, NULL, 0, MSG_PEEK | MSG_DONTWAIT | MSG_TRUNC) : left;

        if (size < 0) {
            return errno == EAGAIN;
        }
        if (size == 0) { /* the kernel skips an empty datagram once it was peeked at */
            cairn_pack_u32(&object->content, 0);
            continue;
        }
        const ssize_t got =
            set_option(object->fd, SO_PEEK_OFF, offset) ? peek_message(object, (size_t)size, has_control) : -1;
        if (got < 0) {
            return false;
        }
        offset += (int)got;
        left -= got;
    }
    return left == 0;
}

static cairn_status save_contents(const fd_entry *entry, fd_object *object, cairn_error *error)
{
    const int offset = get_option(object->fd, SO_PEEK_OFF);
    bool has_control = false;

    if (offset >= 0) {
        return cairn_fd_refuse(entry, error, "a socket with a peek offset (SO_PEEK_OFF)");
    }
    if ((events_of(object->fd) & POLLIN) == 0) {
        return CAIRN_OK;
    }
    const bool peeked = set_option(object->fd, SO_PEEK_OFF, 0) && peek_all(object, &has_control);
    if (!set_option(object->fd, SO_PEEK_OFF, offset) || !peeked) {
        return cairn_fd_fail(entry, "read its contents", error);
    }
    return has_control ? cairn_fd_refuse(entry, error, "a socket that holds descriptors in transit") : CAIRN_OK;
}

cairn_status cairn_fd_describe_socket(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    char peer[FD_ADDRESS_BYTES];
    fd_object *object = cairn_fd_add_object(scan->model, FD_SOCKET, "", 0);

    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    const int fd = object->fd = cairn_fd_borrow(scan, entry);
    if (fd < 0) {
        return cairn_fd_fail(entry, "examine it", error);
    }
    if (get_option(fd, SO_DOMAIN) != AF_UNIX || !cairn_fd_socket_address(fd, true, peer)) {
        return refuse(entry, fd, error);
    }
    object->socket.type = (uint64_t)get_option(fd, SO_TYPE);
    object->socket.peer = cairn_is_name_service(peer) ? FD_NONE : PEER_UNKNOWN;
    object->socket.input_closed = (events_of(fd) & POLLRDHUP) != 0;
    object->socket.send_buffer = (uint64_t)get_option(fd, SO_SNDBUF);
    object->socket.receive_buffer = (uint64_t)get_option(fd, SO_RCVBUF);
    object->socket.passes_credentials = get_option(fd, SO_PASSCRED) == 1;
    object->socket.send_us = get_timeout(fd, SO_SNDTIMEO);
    object->socket.receive_us = get_timeout(fd, SO_RCVTIMEO);
    return object->socket.peer == FD_NONE ? CAIRN_OK : save_contents(entry, object, error);
}

static bool is_unpaired(const fd_object *object)
{
    return object->kind == FD_SOCKET && object->socket.peer == PEER_UNKNOWN;
}

static void join(cairn_descriptors *model, uint32_t a, uint32_t b)
{
    model->objects[a].socket.peer = b;
    model->objects[b].socket.peer = a;
}

/* False: the kernel does not tell. */
static bool pair_by_inode(cairn_descriptors *model, const fd_entry *const *entries, uint32_t index)
{
    uint64_t inode = 0;
    uint64_t back = 0;

    if (!cairn_fd_peer_inode(entries[index]->inode, &inode)) {
        return false;
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        if (i != index && is_unpaired(&model->objects[i]) && entries[i]->inode == inode &&
            cairn_fd_peer_inode(inode, &back) && back == entries[index]->inode) {
            join(model, index, i);
            break;
        }
    }
    /* A connection that a server has not yet accepted has no inode either, but has an address. */
    char address[FD_ADDRESS_BYTES];
    if (inode == 0 && cairn_fd_socket_address(model->objects[index].fd, true, address) && address[0] == '\0') {
        model->objects[index].socket.peer = FD_NONE;
    }
    return true;
}

/* Sends a byte, and takes it out where it arrives. That needs an empty queue, and is done only
 * between the unnamed ends of socketpair(2), which stay in the tree that made them. */
static void pair_by_probe(cairn_descriptors *model, uint32_t index)
{
    const int fd = model->objects[index].fd;
    char own[FD_ADDRESS_BYTES];
    char peer[FD_ADDRESS_BYTES];
    char byte = 0;
    bool has_candidate = false;

    for (uint32_t i = 0; i < model->object_count && !has_candidate; i++) {
        has_candidate = i != index && is_unpaired(&model->objects[i]);
    }
    if (!has_candidate || !cairn_fd_socket_address(fd, false, own) || !cairn_fd_socket_address(fd, true, peer) ||
        own[0] != '\0' || peer[0] != '\0' || queued(fd, SIOCOUTQ) != 0 ||
        send(fd, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
        return;
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_object *other = &model->objects[i];

        if (i != index && is_unpaired(other) && other->content.bytes == 0 && queued(other->fd, SIOCINQ) == 1 &&
            recv(other->fd, &byte, 1, MSG_DONTWAIT) == 1) {
            join(model, index, i);
            return;
        }
    }
}

/* Sends the contents of `object` from its peer. */
static bool fill(const fd_object *object, int from)
{
    cairn_unpack messages = {.data = object->content.data, .bytes = object->content.bytes};
    bool ok = messages.bytes == 0 || set_option(from, SO_SNDBUF, INT_MAX / 2);

    for (size_t bytes = 0; ok && cairn_unpack_left(&messages) > 0;) {
        const uint8_t *message = cairn_unpack_text(&messages, &bytes);

        errno = ENOBUFS;
        ok = send(from, message, bytes, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)bytes;
    }
    return ok;
}

/* The kernel shows an empty message only to the first peek. But it charges the sender for the
 * memory of all messages, so those that were found must cost as much in a new pair. */
static bool has_all_messages(const cairn_descriptors *model, const fd_object *object)
{
    int ends[2] = {-1, -1};

    if (object->socket.type == SOCK_STREAM || object->socket.peer == FD_NONE) {
        return true;
    }
    const int charged = queued(model->objects[object->socket.peer].fd, SIOCOUTQ);
    const bool complete = charged == 0 || (socketpair(AF_UNIX, (int)object->socket.type | SOCK_CLOEXEC, 0, ends) == 0 &&
                                           fill(object, ends[1]) && queued(ends[1], SIOCOUTQ) >= charged);

    cairn_close(&ends[0]);
    cairn_close(&ends[1]);
    return complete;
}

cairn_status cairn_fd_pair_sockets(fd_scan *scan, const fd_entry *const *entries, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    bool probed = false;

    for (uint32_t i = 0; i < model->object_count; i++) {
        if (is_unpaired(&model->objects[i]) && !pair_by_inode(model, entries, i)) {
            pair_by_probe(model, i);
            probed = true;
        }
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        fd_object *object = &model->objects[i];

        /* Nothing more can pass in either direction, wherever the peer is. */
        if (is_unpaired(object) && (events_of(object->fd) & POLLHUP) != 0) {
            object->socket.peer = FD_NONE;
        }
        if (is_unpaired(object)) {
            char peer[FD_ADDRESS_BYTES];

            return probed && cairn_fd_socket_address(object->fd, true, peer) && peer[0] == '\0'
                       ? cairn_fd_refuse(entries[i], error, "a Unix socket whose other end was not found")
                       : refuse(entries[i], object->fd, error);
        }
        if (object->kind == FD_SOCKET && !has_all_messages(model, object)) {
            return cairn_fd_refuse(entries[i], error, "a socket that holds an empty message");
        }
    }
    return CAIRN_OK;
}

/* The kernel doubles the size of a buffer that is set. */
static bool configure(const fd_object *object)
{
    return set_option(object->fd, SO_SNDBUF, (int)(object->socket.send_buffer / 2)) &&
           set_option(object->fd, SO_RCVBUF, (int)(object->socket.receive_buffer / 2)) &&
           set_option(object->fd, SO_PASSCRED, object->socket.passes_credentials != 0) &&
           set_timeout(object->fd, SO_SNDTIMEO, object->socket.send_us) &&
           set_timeout(object->fd, SO_RCVTIMEO, object->socket.receive_us) &&
           (!object->socket.input_closed || shutdown(object->fd, SHUT_RD) == 0);
}

cairn_status cairn_fd_make_socket(cairn_descriptors *model, fd_object *object, cairn_error *error)
{
    fd_object *peer = object->socket.peer == FD_NONE ? NULL : &model->objects[object->socket.peer];
    int ends[2] = {-1, -1};
    bool ok = socketpair(AF_UNIX, (int)object->socket.type | SOCK_CLOEXEC, 0, ends) == 0;

    object->fd = ends[0];
    ok = ok && fill(object, ends[1]);
    if (peer != NULL) {
        peer->fd = ends[1];
        ok = ok && fill(peer, ends[0]) && configure(peer);
    } else {
        cairn_close(&ends[1]);
    }
    return ok && configure(object) ? CAIRN_OK
                                   : cairn_fail_errno(error, errno, "a socket pair of the program", "restore");
}
