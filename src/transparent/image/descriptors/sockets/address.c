#include "transparent/image/descriptors/sockets/parts.h"

#include <arpa/inet.h>
#include <stdio.h>

fd_address cairn_address_of(int fd, bool of_peer)
{
    fd_address found = {.bytes = sizeof(struct sockaddr_un), .terminated = ""};

    if ((of_peer ? getpeername(fd, &found.any, &found.bytes) : getsockname(fd, &found.any, &found.bytes)) != 0) {
        return (fd_address){.terminated = ""};
    }
    /* The kernel counts a NUL also after a path that fills the structure. */
    found.bytes = found.bytes < sizeof found.local ? found.bytes : sizeof found.local;
    return found;
}

bool cairn_address_is_inet(const fd_address *address)
{
    return address->any.sa_family == AF_INET || address->any.sa_family == AF_INET6;
}

static struct in6_addr host_of(const fd_address *address)
{
    return cairn_host_address_of(&address->ip).host;
}

uint16_t cairn_address_port(const fd_address *address)
{
    return cairn_address_is_inet(address) ? ntohs(address->v4.sin_port) : 0;
}

bool cairn_address_is_named(const fd_address *address)
{
    return cairn_address_is_inet(address) ? cairn_address_port(address) != 0 : address->bytes > sizeof(sa_family_t);
}

bool cairn_address_is_path(const fd_address *address)
{
    return address->any.sa_family == AF_UNIX && address->local.sun_path[0] != '\0';
}

bool cairn_address_equal(const fd_address *a, const fd_address *b)
{
    if (!cairn_address_is_inet(a) || !cairn_address_is_inet(b)) {
        return a->bytes == b->bytes && memcmp(a->terminated, b->terminated, a->bytes) == 0;
    }
    const struct in6_addr hosts[] = {host_of(a), host_of(b)};

    return cairn_address_port(a) == cairn_address_port(b) && IN6_ARE_ADDR_EQUAL(&hosts[0], &hosts[1]);
}

bool cairn_address_is_loopback(const fd_address *address)
{
    const struct in6_addr host = host_of(address);

    return cairn_address_is_inet(address) &&
           (IN6_IS_ADDR_LOOPBACK(&host) || (IN6_IS_ADDR_V4MAPPED(&host) && host.s6_addr[12] == IN_LOOPBACKNET));
}

bool cairn_address_is_wildcard(const fd_address *address)
{
    const struct in6_addr host = host_of(address);

    return cairn_address_is_inet(address) &&
           (IN6_IS_ADDR_UNSPECIFIED(&host) || (IN6_IS_ADDR_V4MAPPED(&host) && host.s6_addr32[3] == INADDR_ANY));
}

bool cairn_address_covers(const fd_address *bound, const fd_address *address)
{
    const struct in6_addr host = host_of(address);

    if (!cairn_address_is_wildcard(bound)) {
        return cairn_address_equal(bound, address);
    }
    return cairn_address_port(bound) == cairn_address_port(address) &&
           (bound->any.sa_family == AF_INET6 || IN6_IS_ADDR_V4MAPPED(&host));
}

fd_address cairn_address_convert(const fd_address *address, uint32_t domain, uint16_t port)
{
    const struct in6_addr host = host_of(address);
    fd_address result = {.bytes = domain == AF_INET ? sizeof result.v4 : sizeof result.v6, .terminated = ""};

    result.any.sa_family = (sa_family_t)domain;
    result.v4.sin_port = htons(port);
    if (domain == AF_INET) {
        result.v4.sin_addr.s_addr = host.s6_addr32[3];
    } else {
        result.v6.sin6_addr = host;
        result.v6.sin6_scope_id = cairn_host_address_of(&address->ip).scope;
    }
    return result;
}

const char *cairn_address_text(const fd_address *address, char text[static FD_ADDRESS_TEXT_BYTES])
{
    char host[INET6_ADDRSTRLEN] = "";

    text[0] = '\0';
    if (address->any.sa_family == AF_INET) {
        (void)inet_ntop(AF_INET, &address->v4.sin_addr, host, sizeof host);
        (void)snprintf(text, FD_ADDRESS_TEXT_BYTES, "%s:%u", host, cairn_address_port(address));
    } else if (address->any.sa_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &address->v6.sin6_addr, host, sizeof host);
        (void)snprintf(text, FD_ADDRESS_TEXT_BYTES, "[%s]:%u", host, cairn_address_port(address));
    } else if (address->any.sa_family == AF_UNIX && cairn_address_is_named(address)) {
        const char *path = address->terminated + offsetof(struct sockaddr_un, sun_path);

        (void)snprintf(text, FD_ADDRESS_TEXT_BYTES, "%s%.108s", path[0] == '\0' ? "@" : "", path + (path[0] == '\0'));
    }
    return text;
}
