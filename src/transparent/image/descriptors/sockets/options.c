/* The options of a socket. Only those that differ from a new socket's are stored, so an image can
 * be restored on a kernel that lacks the others. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <netinet/tcp.h>

#define VALUE_BYTES 16

/* Older headers lack these. */
enum { PASS_PIDFD = 76, PASS_RIGHTS = 83, UDP_SEGMENT_SIZE = 103, UDP_COALESCE = 104 };

enum { UNIX = 1, TCP = 2, UDP = 4, INET = TCP | UDP, ALL = UNIX | INET, EARLY = 8 };

typedef struct option {
    int level, name, use;
} option;

/* They are set in this order: IP_TOS changes SO_PRIORITY. */
static const option options[] = {
    {IPPROTO_IPV6, IPV6_V6ONLY, INET | EARLY},
    {IPPROTO_IPV6, IPV6_UNICAST_HOPS, INET},
    {IPPROTO_IPV6, IPV6_TCLASS, INET},
    {IPPROTO_IPV6, IPV6_MTU_DISCOVER, INET},
    {IPPROTO_IPV6, IPV6_RECVERR, INET},
    {IPPROTO_IPV6, IPV6_RECVPKTINFO, INET},
    {IPPROTO_IPV6, IPV6_RECVHOPLIMIT, INET},
    {IPPROTO_IPV6, IPV6_RECVTCLASS, INET},
    {IPPROTO_IPV6, IPV6_RECVORIGDSTADDR, UDP},
    {IPPROTO_IPV6, IPV6_DONTFRAG, UDP},
    {IPPROTO_IPV6, IPV6_MULTICAST_IF, UDP},
    {IPPROTO_IPV6, IPV6_MULTICAST_HOPS, UDP},
    {IPPROTO_IPV6, IPV6_MULTICAST_LOOP, UDP},
    {IPPROTO_IP, IP_FREEBIND, INET | EARLY},
    {IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, INET | EARLY},
    {IPPROTO_IP, IP_TOS, INET},
    {IPPROTO_IP, IP_TTL, INET},
    {IPPROTO_IP, IP_MTU_DISCOVER, INET},
    {IPPROTO_IP, IP_RECVERR, INET},
    {IPPROTO_IP, IP_PKTINFO, INET},
    {IPPROTO_IP, IP_RECVTTL, INET},
    {IPPROTO_IP, IP_RECVTOS, INET},
    {IPPROTO_IP, IP_RECVORIGDSTADDR, UDP},
    {IPPROTO_IP, IP_MULTICAST_IF, UDP},
    {IPPROTO_IP, IP_MULTICAST_TTL, UDP},
    {IPPROTO_IP, IP_MULTICAST_LOOP, UDP},
    {IPPROTO_UDP, 1 /* UDP_CORK */, UDP},
    {IPPROTO_UDP, UDP_SEGMENT_SIZE, UDP},
    {IPPROTO_UDP, UDP_COALESCE, UDP},
    {IPPROTO_TCP, TCP_NODELAY, TCP},
    {IPPROTO_TCP, TCP_CORK, TCP},
    {IPPROTO_TCP, TCP_KEEPIDLE, TCP},
    {IPPROTO_TCP, TCP_KEEPINTVL, TCP},
    {IPPROTO_TCP, TCP_KEEPCNT, TCP},
    {IPPROTO_TCP, TCP_SYNCNT, TCP},
    {IPPROTO_TCP, TCP_LINGER2, TCP},
    {IPPROTO_TCP, TCP_DEFER_ACCEPT, TCP},
    {IPPROTO_TCP, TCP_USER_TIMEOUT, TCP},
    {IPPROTO_TCP, TCP_NOTSENT_LOWAT, TCP},
    {IPPROTO_TCP, TCP_CONGESTION, TCP},
    {IPPROTO_TCP, TCP_FASTOPEN, TCP},
    {IPPROTO_TCP, 36 /* TCP_INQ */, TCP},
    {SOL_SOCKET, SO_REUSEADDR, ALL},
    {SOL_SOCKET, SO_REUSEPORT, INET | EARLY},
    {SOL_SOCKET, SO_BINDTODEVICE, INET | EARLY},
    {SOL_SOCKET, SO_ZEROCOPY, INET | EARLY},
    {SOL_SOCKET, SO_MAX_PACING_RATE, INET},
    {SOL_SOCKET, SO_SNDBUF, ALL},
    {SOL_SOCKET, SO_RCVBUF, ALL},
    {SOL_SOCKET, SO_RCVLOWAT, ALL},
    {SOL_SOCKET, SO_SNDTIMEO, ALL},
    {SOL_SOCKET, SO_RCVTIMEO, ALL},
    {SOL_SOCKET, SO_KEEPALIVE, ALL},
    {SOL_SOCKET, SO_LINGER, ALL},
    {SOL_SOCKET, SO_BROADCAST, ALL},
    {SOL_SOCKET, SO_DONTROUTE, ALL},
    {SOL_SOCKET, SO_OOBINLINE, ALL},
    {SOL_SOCKET, SO_NO_CHECK, ALL},
    {SOL_SOCKET, SO_PRIORITY, ALL},
    {SOL_SOCKET, SO_TIMESTAMP, ALL},
    {SOL_SOCKET, SO_TIMESTAMPNS, ALL},
    {SOL_SOCKET, SO_RXQ_OVFL, ALL},
    {SOL_SOCKET, SO_PEEK_OFF, ALL},
    {SOL_SOCKET, SO_PASSCRED, UNIX},
    {SOL_SOCKET, SO_PASSSEC, UNIX},
    {SOL_SOCKET, PASS_PIDFD, UNIX},
    {SOL_SOCKET, PASS_RIGHTS, UNIX},
};

typedef struct value {
    socklen_t bytes;
    union {
        int number;
        char data[VALUE_BYTES];
    };
} value;

int cairn_socket_get(int fd, int name)
{
    int number = -1;

    return getsockopt(fd, SOL_SOCKET, name, &number, &(socklen_t){sizeof number}) == 0 ? number : -1;
}

bool cairn_socket_set(int fd, int name, int number)
{
    return setsockopt(fd, SOL_SOCKET, name, &number, sizeof number) == 0;
}

bool cairn_socket_passes_credentials(int fd)
{
    return cairn_socket_get(fd, SO_PASSCRED) == 1 || cairn_socket_get(fd, PASS_PIDFD) == 1;
}

static bool is_buffer(const option *which)
{
    return which->level == SOL_SOCKET && (which->name == SO_SNDBUF || which->name == SO_RCVBUF);
}

static value value_of(int fd, const option *which)
{
    value found = {.bytes = VALUE_BYTES, .data = ""};

    found.bytes = getsockopt(fd, which->level, which->name, found.data, &found.bytes) == 0 ? found.bytes : 0;
    return found;
}

void cairn_socket_pack_option(fd_socket *socket, int level, int name, const void *data, size_t bytes)
{
    cairn_pack_u32(&socket->options, (uint32_t)level);
    cairn_pack_u32(&socket->options, (uint32_t)name);
    cairn_pack_text(&socket->options, data, bytes);
}

/* TCP tunes a buffer until the program sets it. Before Linux 5.14 only a size below the default
 * shows that it has. The buffers of other sockets are always stored, because a restore enlarges
 * them for a moment. */
static bool must_store_buffer(const fd_socket *socket, int fd, int name, bool is_smaller)
{
    const int locks = cairn_socket_get(fd, FD_BUFFER_LOCKS);

    return !cairn_fd_is_tcp(socket) ||
           (locks < 0 ? is_smaller
                      : (locks & (name == SO_SNDBUF ? FD_SEND_BUFFER_IS_SET : FD_RECEIVE_BUFFER_IS_SET)) != 0);
}

bool cairn_socket_save_options(fd_socket *saved, int fd)
{
    const int use = saved->domain == AF_UNIX ? UNIX : (cairn_fd_is_tcp(saved) ? TCP : UDP);
    int fresh = socket((int)saved->domain, (int)saved->type | SOCK_CLOEXEC, 0);

    if (fresh < 0) {
        return false;
    }
    for (const option *which = options; which < options + CAIRN_COUNT_OF(options); which++) {
        if ((which->use & use) == 0) {
            continue;
        }
        const value own = value_of(fd, which);
        const value usual = value_of(fresh, which);

        if (is_buffer(which) ? must_store_buffer(saved, fd, which->name, own.number < usual.number)
                             : own.bytes > 0 && memcmp(own.data, usual.data, VALUE_BYTES) != 0) {
            cairn_socket_pack_option(saved, which->level, which->name, own.data, own.bytes);
        }
    }
    cairn_close(&fresh);
    return true;
}

/* Returns NULL at the end, and if `in` has become bad. */
static const option *take_option(cairn_unpack *in, value *found)
{
    size_t bytes = 0;

    if (cairn_unpack_left(in) == 0) {
        return NULL;
    }
    const int level = (int)cairn_unpack_u32(in);
    const int name = (int)cairn_unpack_u32(in);
    const uint8_t *data = cairn_unpack_text(in, &bytes);

    for (size_t i = 0; i < CAIRN_COUNT_OF(options) && data != NULL && bytes <= VALUE_BYTES; i++) {
        if (options[i].level == level && options[i].name == name) {
            *found = (value){.bytes = (socklen_t)bytes, .data = ""};
            memcpy(found->data, data, bytes);
            return &options[i];
        }
    }
    in->bad = true;
    return NULL;
}

bool cairn_socket_has_valid_options(const fd_socket *socket)
{
    cairn_unpack in = {.data = socket->options.data, .bytes = socket->options.bytes};
    value found;

    while (take_option(&in, &found) != NULL) {
    }
    return !in.bad;
}

bool cairn_socket_set_options(const fd_socket *socket, int fd, bool early)
{
    cairn_unpack in = {.data = socket->options.data, .bytes = socket->options.bytes};
    value found;

    for (const option *which = NULL; (which = take_option(&in, &found)) != NULL;) {
        const bool is_early = (which->use & EARLY) != 0;
        /* A restore needs these for itself, and so sets them at both times. */
        const bool is_reuse =
            which->level == SOL_SOCKET && (which->name == SO_REUSEADDR || which->name == SO_REUSEPORT);

        /* An alias is on the loopback device, and a link-local address names its device itself. */
        if (which->level == SOL_SOCKET && which->name == SO_BINDTODEVICE &&
            (socket->is_moved || cairn_host_address_of(&socket->own.ip).scope != 0)) {
            continue;
        }
        if (is_buffer(which)) {
            found.number /= 2; /* the kernel doubles it */
        }
        if ((is_early == early || is_reuse) &&
            setsockopt(fd, which->level, which->name, found.data, found.bytes) != 0) {
            return false;
        }
    }
    return true;
}
