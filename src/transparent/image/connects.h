/* The agents count the calls of connect(2) in the control block, so that the owner sees whether a
 * process has replaced a closed connection (descriptors/sockets/closed.h). */
#ifndef CAIRN_IMAGE_CONNECTS_H
#define CAIRN_IMAGE_CONNECTS_H

#include <netinet/in.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/un.h>

#define CAIRN_CONNECT_COUNTERS 4093U

typedef struct cairn_connects {
    _Atomic uint32_t counts[CAIRN_CONNECT_COUNTERS];
} cairn_connects;

/* The counter for a process, by the id that it knows, and a server. A server is known by its port or
 * by the last part of its path, since it may have several addresses. Images store the result. */
static inline uint32_t cairn_connect_counter(int32_t process, const struct sockaddr *server, socklen_t bytes)
{
    const unsigned char *const data = (const unsigned char *)server;
    const size_t port = offsetof(struct sockaddr_in, sin_port);
    const size_t path = offsetof(struct sockaddr_un, sun_path);
    uint32_t name = 0;

    if (bytes > path && server->sa_family == AF_UNIX) {
        for (size_t i = path; i < bytes && (i == path || data[i] != '\0'); i++) {
            name = data[i] == '/' ? 0 : (name * 31) + data[i];
        }
    } else if (bytes >= sizeof(struct sockaddr_in)) {
        name = (data[port] * 256U) + data[port + 1];
    }
    return ((name * 1021) + (uint32_t)process) % CAIRN_CONNECT_COUNTERS;
}

#endif
