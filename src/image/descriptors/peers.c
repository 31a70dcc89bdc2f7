#include "image/descriptors/peers.h"

#include "os/file.h"

#include <arpa/inet.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

typedef union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_un local;
    char terminated[sizeof(struct sockaddr_storage) + 1];
} address;

bool cairn_fd_socket_address(int fd, bool of_peer, char text[static FD_ADDRESS_BYTES])
{
    address found = {.terminated = ""};
    socklen_t length = sizeof(struct sockaddr_storage);
    char host[INET6_ADDRSTRLEN] = "";

    text[0] = '\0';
    if ((of_peer ? getpeername(fd, &found.any, &length) : getsockname(fd, &found.any, &length)) != 0) {
        return false;
    }
    if (found.any.sa_family == AF_INET) {
        (void)inet_ntop(AF_INET, &found.v4.sin_addr, host, sizeof host);
        (void)snprintf(text, FD_ADDRESS_BYTES, "%s:%u", host, ntohs(found.v4.sin_port));
    } else if (found.any.sa_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &found.v6.sin6_addr, host, sizeof host);
        (void)snprintf(text, FD_ADDRESS_BYTES, "[%s]:%u", host, ntohs(found.v6.sin6_port));
    } else if (found.any.sa_family == AF_UNIX && length > offsetof(struct sockaddr_un, sun_path)) {
        const char *path = found.terminated + offsetof(struct sockaddr_un, sun_path);

        (void)snprintf(text, FD_ADDRESS_BYTES, "%s%.108s", path[0] == '\0' ? "@" : "", path + (path[0] == '\0'));
    }
    return true;
}

const char *cairn_fd_socket_kind(int domain, int type)
{
    if (domain == AF_INET || domain == AF_INET6) {
        return type == SOCK_STREAM ? "TCP" : (type == SOCK_DGRAM ? "UDP" : "IP");
    }
    return domain == AF_UNIX ? "Unix" : (domain == AF_NETLINK ? "netlink" : "network");
}

bool cairn_fd_peer_inode(uint64_t inode, uint64_t *peer)
{
    const struct {
        struct nlmsghdr header;
        struct unix_diag_req body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 {.sdiag_family = AF_UNIX,
                  .udiag_states = UINT32_MAX,
                  .udiag_ino = (uint32_t)inode,
                  .udiag_show = UDIAG_SHOW_PEER,
                  .udiag_cookie = {UINT32_MAX, UINT32_MAX}}};
    struct {
        struct nlmsghdr header;
        struct unix_diag_msg body;
        struct nlattr attribute; /* the first one, and the only one that was requested */
        uint32_t peer;
        char others[256];
    } reply = {0};
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    const bool answered = fd >= 0 && send(fd, &request, sizeof request, 0) == (ssize_t)sizeof request &&
                          recv(fd, &reply, sizeof reply, MSG_DONTWAIT) > 0 &&
                          reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY && reply.body.udiag_ino == inode &&
                          reply.attribute.nla_type == UNIX_DIAG_PEER;

    cairn_close(&fd);
    *peer = reply.peer;
    return answered;
}
