#include "foundation/os/host/socket_diag.h"

#include "foundation/os/file.h"

#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>

#define REPLY_BYTES 32768

/* Takes a netlink message or attribute, whose header of this size begins with its length. */
static cairn_unpack take_record(cairn_unpack *in, void *header, size_t header_bytes, size_t length_bytes)
{
    cairn_unpack ahead = *in;
    const size_t bytes = cairn_unpack_uint(&ahead, length_bytes);
    const uint8_t *record = cairn_unpack_bytes(in, NLMSG_ALIGN(bytes));

    if (record == NULL || bytes < header_bytes) {
        in->bad = true;
        return (cairn_unpack){.bad = true};
    }
    memcpy(header, record, header_bytes);
    return (cairn_unpack){.data = record + header_bytes, .bytes = bytes - header_bytes};
}

bool cairn_socket_diag_query(const void *body, size_t bytes, bool is_dump, bool (*take)(void *, cairn_unpack),
                             void *context)
{
    struct nlmsghdr header = {.nlmsg_len = (uint32_t)(sizeof header + bytes),
                              .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                              .nlmsg_flags = NLM_F_REQUEST | (is_dump ? NLM_F_DUMP : 0)};
    struct iovec parts[] = {{&header, sizeof header}, {(void *)body, bytes}};
    uint8_t reply[REPLY_BYTES];
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    bool ok = fd >= 0 && sendmsg(fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, 0) > 0;

    for (bool is_done = false; ok && !is_done;) {
        const ssize_t got = recv(fd, reply, sizeof reply, MSG_DONTWAIT);
        cairn_unpack in = {.data = reply, .bytes = got > 0 ? (size_t)got : 0};

        for (ok = got > 0; ok && !is_done && cairn_unpack_left(&in) > 0;) {
            cairn_unpack message = take_record(&in, &header, sizeof header, sizeof header.nlmsg_len);

            is_done = !is_dump || header.nlmsg_type == NLMSG_DONE;
            ok = !in.bad &&
                 (header.nlmsg_type == NLMSG_DONE ? cairn_unpack_u32(&message) == 0
                                                  : header.nlmsg_type == SOCK_DIAG_BY_FAMILY && take(context, message));
        }
    }
    cairn_close(&fd);
    return ok;
}

cairn_unpack cairn_socket_diag_attribute(cairn_unpack *in, uint16_t *type)
{
    struct nlattr header = {0};
    const cairn_unpack value = take_record(in, &header, sizeof header, sizeof header.nla_len);

    *type = header.nla_type;
    return value;
}
