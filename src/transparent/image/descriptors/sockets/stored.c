/* The stored form of a socket, which is the content of its object:
 *
 *     u32 domain, type, state, flags, peer, peer's process, backlog, mode
 *     text own address, peer's address, options, messages
 *
 * Version 1 has only the kind FD_PAIR, which is converted when it is read. */
#include "foundation/os/file.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <limits.h>
#include <sys/stat.h>

fd_socket *cairn_socket_new(void)
{
    fd_socket *socket = calloc(1, sizeof *socket);

    if (socket != NULL) {
        socket->peer = socket->peer_process = FD_NONE;
        socket->stand_in = socket->file = -1;
    }
    return socket;
}

void cairn_fd_free_socket(fd_socket *socket)
{
    if (socket != NULL) {
        cairn_close(&socket->stand_in);
        cairn_close(&socket->file);
        free(socket->options.data);
        free(socket->messages.data);
        free(socket);
    }
}

void cairn_socket_pack_message(fd_socket *socket, const fd_message *message)
{
    cairn_pack_u32(&socket->messages, message->sender);
    cairn_pack_u32(&socket->messages, message->slot_count);
    for (uint32_t i = 0; i < message->slot_count; i++) {
        cairn_pack_u32(&socket->messages, message->slots[i]);
    }
    cairn_pack_text(&socket->messages, message->data, message->bytes);
}

bool cairn_socket_take_message(cairn_unpack *in, fd_message *message)
{
    if (cairn_unpack_left(in) == 0) {
        return false;
    }
    message->sender = cairn_unpack_u32(in);
    message->slot_count = cairn_unpack_u32(in);
    in->bad = in->bad || message->slot_count > FD_MAX_RIGHTS;
    for (uint32_t i = 0; i < message->slot_count && !in->bad; i++) {
        message->slots[i] = cairn_unpack_u32(in);
    }
    message->data = cairn_unpack_text(in, &message->bytes);
    return !in->bad;
}

void cairn_socket_pack(fd_object *object)
{
    const fd_socket *socket = object->socket;
    const uint32_t words[] = {socket->domain, socket->type,         socket->state,   socket->flags,
                              socket->peer,   socket->peer_process, socket->backlog, socket->mode};
    cairn_pack *out = &object->content;

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        cairn_pack_u32(out, words[i]);
    }
    cairn_pack_text(out, socket->own.terminated, socket->own.bytes);
    cairn_pack_text(out, socket->remote.terminated, socket->remote.bytes);
    cairn_pack_text(out, socket->options.data, socket->options.bytes);
    cairn_pack_text(out, socket->messages.data, socket->messages.bytes);
    out->failed = out->failed || socket->options.failed || socket->messages.failed;
}

static void take_address(cairn_unpack *in, uint32_t domain, fd_address *address)
{
    size_t bytes = 0;
    const uint8_t *data = cairn_unpack_text(in, &bytes);

    if (bytes > 0 && bytes <= sizeof address->local) {
        memcpy(address->terminated, data, bytes);
        address->bytes = (socklen_t)bytes;
    }
    in->bad = in->bad || (bytes > 0 && address->any.sa_family != domain);
}

static void take_pack(cairn_unpack *in, cairn_pack *pack)
{
    size_t bytes = 0;
    const uint8_t *data = cairn_unpack_text(in, &bytes);

    if (bytes > 0) {
        cairn_pack_bytes(pack, data, bytes);
    }
}

static void decode(cairn_unpack *in, fd_socket *socket)
{
    uint32_t *const words[] = {&socket->domain, &socket->type,         &socket->state,   &socket->flags,
                               &socket->peer,   &socket->peer_process, &socket->backlog, &socket->mode};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        *words[i] = cairn_unpack_u32(in);
    }
    take_address(in, socket->domain, &socket->own);
    take_address(in, socket->domain, &socket->remote);
    take_pack(in, &socket->options);
    take_pack(in, &socket->messages);
}

static void add_number(fd_socket *socket, int name, uint64_t value)
{
    cairn_socket_pack_option(socket, SOL_SOCKET, name, &(int){(int)(value & INT_MAX)}, sizeof(int));
}

static void add_timeout(fd_socket *socket, int name, uint64_t us)
{
    const struct timeval value = {(time_t)(us / 1000000), (suseconds_t)(us % 1000000)};

    cairn_socket_pack_option(socket, SOL_SOCKET, name, &value, sizeof value);
}

static void convert_pair(cairn_unpack *in, const fd_object *object, fd_socket *socket)
{
    in->bad = object->pair.type > UINT32_MAX || object->pair.peer > UINT32_MAX;
    socket->domain = AF_UNIX;
    socket->type = (uint32_t)object->pair.type;
    socket->state = FD_CONNECTED;
    socket->flags = object->pair.input_closed ? FD_INPUT_CLOSED : 0;
    socket->peer = (uint32_t)object->pair.peer;
    add_number(socket, SO_SNDBUF, object->pair.send_buffer);
    add_number(socket, SO_RCVBUF, object->pair.receive_buffer);
    add_number(socket, SO_PASSCRED, object->pair.passes_credentials);
    add_timeout(socket, SO_SNDTIMEO, object->pair.send_us);
    add_timeout(socket, SO_RCVTIMEO, object->pair.receive_us);
    for (fd_message message = {.sender = FD_NONE}; cairn_unpack_left(in) > 0;) {
        message.data = cairn_unpack_text(in, &message.bytes);
        cairn_socket_pack_message(socket, &message);
    }
}

cairn_status cairn_fd_read_socket(fd_object *object)
{
    cairn_unpack in = {.data = object->content.data, .bytes = object->content.bytes};
    fd_socket *socket = object->socket = cairn_socket_new();

    if (socket == NULL) {
        return CAIRN_E_NOMEM;
    }
    if (object->kind == FD_PAIR) {
        convert_pair(&in, object, socket);
    } else {
        decode(&in, socket);
    }
    object->kind = FD_SOCKET;
    if (socket->options.failed || socket->messages.failed) {
        return CAIRN_E_NOMEM;
    }
    return in.bad || cairn_unpack_left(&in) > 0 ? CAIRN_E_CORRUPT : CAIRN_OK;
}

static bool is_of_same_kind(const cairn_descriptors *model, const fd_socket *socket, uint32_t index)
{
    const fd_socket *other = index < model->object_count ? cairn_fd_socket(model, index) : NULL;

    return other != NULL && other->type == socket->type && (other->domain == AF_UNIX) == (socket->domain == AF_UNIX);
}

static bool has_valid_messages(const cairn_descriptors *model, const fd_socket *socket)
{
    cairn_unpack in = {.data = socket->messages.data, .bytes = socket->messages.bytes};
    bool ok = in.bytes == 0 || socket->type == SOCK_DGRAM || socket->state == FD_CONNECTED ||
              (socket->state == FD_WAITING && cairn_fd_is_tcp(socket));

    for (fd_message message; ok && cairn_socket_take_message(&in, &message);) {
        ok = message.sender == FD_NONE ? !cairn_fd_is_udp(socket)
                                       : socket->type == SOCK_DGRAM && is_of_same_kind(model, socket, message.sender);
        for (uint32_t i = 0; i < message.slot_count && ok; i++) {
            ok = socket->domain == AF_UNIX && message.slots[i] < model->slot_count;
        }
    }
    return ok && !in.bad;
}

static bool has_valid_peer(const cairn_descriptors *model, uint32_t index)
{
    const fd_socket *socket = cairn_fd_socket(model, index);

    if (socket->peer == FD_NONE) {
        return socket->state != FD_WAITING;
    }
    if (!is_of_same_kind(model, socket, socket->peer)) {
        return false;
    }
    if (socket->state == FD_WAITING) {
        return cairn_fd_socket(model, socket->peer)->state == FD_LISTENING;
    }
    return socket->state == FD_CONNECTED && (socket->type == SOCK_DGRAM || cairn_fd_is_mutual(model, index));
}

/* A restore must never reach another host. An address of the table is local, or gets an alias. */
static bool has_valid_addresses(const cairn_descriptors *model, const fd_socket *socket)
{
    return socket->domain == AF_UNIX ||
           (socket->own.bytes > 0 &&
            (socket->remote.bytes == 0 || cairn_address_is_loopback(&socket->remote) ||
             (cairn_fd_is_tcp(socket) && cairn_addresses_find(&model->addresses, &socket->remote.ip) != NULL)));
}

bool cairn_fd_is_valid_socket(const cairn_descriptors *model, uint32_t index)
{
    const fd_socket *socket = cairn_fd_socket(model, index);

    return (socket->domain == AF_UNIX || socket->domain == AF_INET || socket->domain == AF_INET6) &&
           (socket->type == SOCK_STREAM || socket->type == SOCK_DGRAM ||
            (socket->type == SOCK_SEQPACKET && socket->domain == AF_UNIX)) &&
           socket->state < FD_SOCKET_STATES && (socket->flags & ~(uint32_t)FD_SOCKET_FLAGS) == 0 &&
           (socket->peer_process == FD_NONE || socket->peer_process < model->process_count) &&
           socket->backlog <= INT_MAX && socket->mode <= ACCESSPERMS && has_valid_addresses(model, socket) &&
           has_valid_peer(model, index) && cairn_socket_has_valid_options(socket) && has_valid_messages(model, socket);
}
