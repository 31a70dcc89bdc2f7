/* A part of a job script may connect to another part at the address of a host that the job had
 * before it was resumed. contacts.c then wants the connection to reach the present host
 * (sockets.h).
 *
 * The journal cannot change the address in a stopped call. Instead it copies the caller's
 * descriptor with pidfd_getfd, and connects that copy, which is the same socket. */
#include "transparent/journal/intercept/sockets.h"

#include "foundation/os/file.h"
#include "transparent/journal/intercept/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

int jn_copy_socket(const jn_call *call, int fd)
{
    int process = (int)syscall(CAIRN_SYS_PIDFD_OPEN, jn_process_of(call->thread), 0);
    const int copy = (int)syscall(CAIRN_SYS_PIDFD_GETFD, process, fd, 0);

    cairn_close(&process);
    return copy;
}

static bool is_ipv4(const struct sockaddr *address)
{
    return address->sa_family == AF_INET ||
           IN6_IS_ADDR_V4MAPPED(&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr);
}

/* Finds an address of the host with the port and the IP version of `wanted`. An IPv4 address fits
 * into `found` too, and has its port at the same offset. Returns the size, or 0. */
static socklen_t resolve(const char *host, const struct sockaddr *wanted, struct sockaddr_in6 *found)
{
    const struct addrinfo hints = {
        .ai_flags = AI_V4MAPPED | AI_ALL, .ai_family = wanted->sa_family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    socklen_t bytes = 0;

    if (getaddrinfo(host, NULL, &hints, &list) != 0) {
        return 0;
    }
    for (const struct addrinfo *item = list; item != NULL && bytes == 0; item = item->ai_next) {
        if (item->ai_addrlen <= sizeof *found && is_ipv4(item->ai_addr) == is_ipv4(wanted)) {
            bytes = item->ai_addrlen;
            memcpy(found, item->ai_addr, bytes);
            found->sin6_port = ((const struct sockaddr_in *)(const void *)wanted)->sin_port;
        }
    }
    freeaddrinfo(list);
    return bytes;
}

/* A call that is repeated, as after a signal, finds its connection begun. */
static bool is_unconnected_tcp(int fd)
{
    struct tcp_info info;

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) == 0 && info.tcpi_state == TCP_CLOSE;
}

/* The journal must not wait, so it only begins the connection. A blocking call then goes on to the
 * kernel, which ignores its address and waits for the connection that is under way. */
bool jn_redirect_connect(const jn_channel *channel, const jn_call *call, int fd, const struct sockaddr *wanted,
                         const char *host, bool *is_answered)
{
    struct sockaddr_in6 address;
    const socklen_t bytes = resolve(host, wanted, &address);
    int copy = bytes > 0 ? jn_copy_socket(call, fd) : -1;

    if (!jn_channel_is_waiting(channel, call)) { /* The descriptor may be another socket by now. */
        cairn_close(&copy);
        *is_answered = true;
        return true;
    }
    if (copy < 0) {
        return false;
    }
    if (is_unconnected_tcp(copy)) {
        const int flags = fcntl(copy, F_GETFL);

        (void)fcntl(copy, F_SETFL, flags | O_NONBLOCK);
        const int failure = connect(copy, (const struct sockaddr *)&address, bytes) == 0 ? 0 : errno;

        (void)fcntl(copy, F_SETFL, flags);
        *is_answered = failure != EINPROGRESS || (flags & O_NONBLOCK) != 0;
        if (*is_answered) {
            (void)jn_channel_complete(channel, call, -failure);
        }
    }
    cairn_close(&copy);
    return true;
}
