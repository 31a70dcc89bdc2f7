#include "extras/serve/http/peer.h"

#include "foundation/os/file.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

typedef union inet_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} inet_address;

static bool is_loopback(const inet_address *address)
{
    if (address->any.sa_family == AF_INET6) {
        return IN6_IS_ADDR_LOOPBACK(&address->v6.sin6_addr);
    }
    return address->any.sa_family == AF_INET && ntohl(address->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static void set_end(const inet_address *address, __be32 *host, __be16 *port)
{
    if (address->any.sa_family == AF_INET6) {
        memcpy(host, &address->v6.sin6_addr, sizeof address->v6.sin6_addr);
        *port = address->v6.sin6_port;
    } else {
        *host = address->v4.sin_addr.s_addr;
        *port = address->v4.sin_port;
    }
}

/* The state matters: a socket that its process has closed may be reported as root's, and where
 * there is no such connection, the kernel reports a socket that listens on `source`. */
static bool is_own_socket(const inet_address *source, const inet_address *destination, unsigned state)
{
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 {.sdiag_family = (uint8_t)source->any.sa_family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = 1U << state,
                  .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } response;

    if (!is_loopback(source)) {
        return false;
    }
    set_end(source, request.body.id.idiag_src, &request.body.id.idiag_sport);
    set_end(destination, request.body.id.idiag_dst, &request.body.id.idiag_dport);
    /* The kernel responds during the call of send. */
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    const bool responded = fd >= 0 && send(fd, &request, sizeof request, 0) == (ssize_t)sizeof request &&
                           recv(fd, &response, sizeof response, 0) == (ssize_t)sizeof response;

    cairn_close(&fd);
    return responded && response.header.nlmsg_type == SOCK_DIAG_BY_FAMILY && response.body.idiag_state == state &&
           response.body.idiag_uid == geteuid();
}

bool serve_peers_are_known(int listener)
{
    const inet_address none = {.v6.sin6_family = AF_UNSPEC};
    inet_address own = none;
    socklen_t bytes = sizeof own;

    return getsockname(listener, &own.any, &bytes) == 0 && is_own_socket(&own, &none, TCP_LISTEN);
}

bool serve_peer_is_own(int connection)
{
    inet_address own = {.v6.sin6_family = AF_UNSPEC};
    inet_address peer = own;
    socklen_t own_bytes = sizeof own;
    socklen_t peer_bytes = sizeof peer;

    return getsockname(connection, &own.any, &own_bytes) == 0 && getpeername(connection, &peer.any, &peer_bytes) == 0 &&
           is_own_socket(&peer, &own, TCP_ESTABLISHED);
}
