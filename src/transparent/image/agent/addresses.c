/* Lets a program go on using the addresses of an earlier host for TCP (image/addresses.h). A bind
 * to such an address always goes to its alias. A connection does so if the program has ever bound
 * that port; any other port belongs to a server that has stayed on the earlier host. */
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>

typedef struct address_call {
    int fd;
    bool connects;
    socklen_t bytes; /* 0: the thread is in no such call */
    cairn_ip_address wanted, actual;
} address_call;

/* The kernel reads the address from here, so a restore can correct it until the last moment. */
static _Thread_local address_call current;
static _Thread_local cairn_ip_address last_bound;

static cairn_addresses *table_of_tree(void)
{
    cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? &control->addresses : NULL;
}

static void set_number(int fd, int level, int name, int number)
{
    (void)CAIRN_SYSTEM_CALL(SYS_setsockopt, fd, level, name, &number, sizeof number);
}

static bool is_tcp(int fd)
{
    return cairn_socket_number(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP;
}

/* Returns the size of the copy, or 0 if these bytes are no whole IP address. */
static socklen_t copy_address(cairn_ip_address *copy, const void *address, socklen_t bytes)
{
    const socklen_t copied = bytes < sizeof *copy ? bytes : sizeof *copy;

    *copy = (cairn_ip_address){.v6 = {0}};
    if (bytes < sizeof copy->v4 || !cairn_is_readable(address, copied)) {
        return 0;
    }
    memcpy(copy, address, copied);
    return copy->any.sa_family == AF_INET ||
                   (copy->any.sa_family == AF_INET6 && bytes >= offsetof(struct sockaddr_in6, sin6_scope_id))
               ? copied
               : 0;
}

static cairn_ip_address name_of(int fd)
{
    cairn_ip_address own = {.v6 = {0}};

    (void)CAIRN_SYSTEM_CALL(SYS_getsockname, fd, &own, &(socklen_t){sizeof own});
    return own;
}

static bool is_wildcard(const cairn_ip_address *address)
{
    return address->any.sa_family == AF_INET ? address->v4.sin_addr.s_addr == INADDR_ANY
                                             : IN6_IS_ADDR_UNSPECIFIED(&address->v6.sin6_addr);
}

/* ---------------------------------------------------------------- addresses for the kernel */

/* A connection to the host's own address also comes from that address, and not from 127.0.0.1. */
static void bind_source(const address_call *call)
{
    const cairn_ip_address own = name_of(call->fd);
    cairn_ip_address source = call->actual;

    if (own.v4.sin_port == 0 && is_wildcard(&own)) {
        const int before = cairn_socket_number(call->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT);

        source.v4.sin_port = 0;
        set_number(call->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1);
        (void)CAIRN_SYSTEM_CALL(SYS_bind, call->fd, &source, call->bytes);
        set_number(call->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, before);
    }
}

/* IPV6_V6ONLY forbids an alias, and cannot be switched off in a socket that has a port. */
static bool allow_alias(const cairn_addresses *table, const address_call *call)
{
    if (call->wanted.any.sa_family == AF_INET || IN6_IS_ADDR_V4MAPPED(&call->wanted.v6.sin6_addr)) {
        return true;
    }
    if (call->connects && cairn_addresses_has_port(table, CAIRN_PORTS_IPV6_ONLY, ntohs(call->wanted.v6.sin6_port))) {
        return false;
    }
    set_number(call->fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    return cairn_socket_number(call->fd, IPPROTO_IPV6, IPV6_V6ONLY) == 0;
}

static void translate(const cairn_addresses *table, address_call *call)
{
    cairn_ip_address alias = call->wanted;

    call->actual = call->wanted;
    if ((call->connects && !cairn_addresses_has_port(table, CAIRN_PORTS_BOUND, ntohs(alias.v4.sin_port))) ||
        !cairn_addresses_to_alias(table, &alias) || !is_tcp(call->fd)) {
        return;
    }
    call->actual = alias;
    if (!allow_alias(table, call)) {
        call->actual.v6.sin6_addr = in6addr_loopback;
    } else if (call->connects) {
        bind_source(call);
    }
}

void cairn_addresses_restore_thread(void)
{
    if (current.bytes > 0) {
        translate(table_of_tree(), &current);
    }
}

static int call_with_address(__typeof__(&bind) next, bool connects, int fd, __CONST_SOCKADDR_ARG address,
                             socklen_t bytes)
{
    const cairn_addresses *table = table_of_tree();
    const address_call outer = current; /* this may be a signal handler */
    address_call call = {.fd = fd, .connects = connects};

    if (table != NULL && bytes <= sizeof(struct sockaddr_storage)) {
        call.bytes = copy_address(&call.wanted, address.__sockaddr__, bytes);
    }
    if (call.bytes == 0) {
        return next(fd, address, bytes);
    }
    cairn_agent_defer();
    current = call;
    last_bound = connects ? last_bound : call.wanted;
    translate(table, &current);
    cairn_agent_allow();
    const int result = next(fd, (__CONST_SOCKADDR_ARG){&current.actual.any}, call.bytes);

    cairn_agent_defer();
    current = outer;
    cairn_agent_allow();
    return result;
}

static int note_port(int fd, int result)
{
    cairn_addresses *table = table_of_tree();

    if (result == 0 && table != NULL && is_tcp(fd)) {
        const cairn_ip_address own = name_of(fd);

        if (own.any.sa_family == AF_INET6 && is_wildcard(&own) &&
            cairn_socket_number(fd, IPPROTO_IPV6, IPV6_V6ONLY) == 1) {
            cairn_addresses_add_port(table, CAIRN_PORTS_IPV6_ONLY, ntohs(own.v4.sin_port));
        }
        cairn_addresses_add_port(table, CAIRN_PORTS_BOUND, ntohs(own.v4.sin_port));
    }
    return result;
}

CAIRN_WRAPPER int bind(int fd, __CONST_SOCKADDR_ARG address, socklen_t bytes)
{
    return note_port(fd, call_with_address(CAIRN_NEXT(bind), false, fd, address, bytes));
}

/* It gives a port to a socket that has none. No snapshot may have a listener that is not noted. */
CAIRN_WRAPPER int listen(int fd, int backlog)
{
    cairn_agent_defer();
    const int result = note_port(fd, CAIRN_NEXT(listen)(fd, backlog));

    cairn_agent_allow();
    return result;
}

static int connect_named(int fd, __CONST_SOCKADDR_ARG address, socklen_t bytes)
{
    return CAIRN_NAMED(SYS_connect, fd, address.__sockaddr__, CAIRN_NEXT(connect)(fd, address, bytes));
}

static void count_connect(const struct sockaddr *server, socklen_t bytes)
{
    cairn_tree_control *control = cairn_agent_attach();

    if (control != NULL) {
        control->connects.counts[cairn_connect_counter(getpid(), server, bytes)]++;
    }
}

/* The kernel repeats a call that a snapshot has interrupted, and a restore has finished its work. */
CAIRN_WRAPPER int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t bytes)
{
    const uint32_t restores = cairn_agent_restores();
    const int result = call_with_address(connect_named, true, fd, address, bytes);

    if (result == 0 || errno == EINPROGRESS) {
        count_connect(address.__sockaddr__, bytes);
    }
    return result != 0 && errno == EISCONN && cairn_agent_restores() != restores ? 0 : result;
}

/* ---------------------------------------------------------------- addresses for the program */

static socklen_t capacity_of(__SOCKADDR_ARG address, const socklen_t *bytes)
{
    return address.__sockaddr__ != NULL && cairn_is_readable(bytes, sizeof *bytes) ? *bytes : 0;
}

static int hide_alias(int result, __SOCKADDR_ARG address, socklen_t capacity, const socklen_t *bytes)
{
    const cairn_addresses *table = table_of_tree();
    cairn_ip_address shown;

    if (result >= 0 && capacity > 0 && table != NULL && table->key != 0) {
        const socklen_t copied = copy_address(&shown, address.__sockaddr__, *bytes < capacity ? *bytes : capacity);

        if (copied > 0 && cairn_addresses_from_alias(table, &shown)) {
            memcpy(address.__sockaddr__, &shown, copied);
        }
    }
    return result;
}

CAIRN_WRAPPER int getsockname(int fd, __SOCKADDR_ARG address, socklen_t *bytes)
{
    const socklen_t capacity = capacity_of(address, bytes);

    return hide_alias(CAIRN_NEXT(getsockname)(fd, address, bytes), address, capacity, bytes);
}

CAIRN_WRAPPER int getpeername(int fd, __SOCKADDR_ARG address, socklen_t *bytes)
{
    const socklen_t capacity = capacity_of(address, bytes);

    return hide_alias(CAIRN_NEXT(getpeername)(fd, address, bytes), address, capacity, bytes);
}

/* The journal sees a call only before it is made, when the client may not have come yet. So it is
 * shown the new socket by another accept, which fails on a connection (journal/contacts.c). */
static int show_to_journal(int accepted)
{
    while (accepted >= 0 && cairn_system_call(SYS_accept4, accepted, 0, 0, 0, 0, 0) == -EINTR) {
    }
    return accepted;
}

CAIRN_WRAPPER int accept(int fd, __SOCKADDR_ARG address, socklen_t *bytes)
{
    const socklen_t capacity = capacity_of(address, bytes);
    const int accepted = CAIRN_NAMED(SYS_accept, fd, address.__sockaddr__, CAIRN_NEXT(accept)(fd, address, bytes));

    return hide_alias(show_to_journal(accepted), address, capacity, bytes);
}

CAIRN_WRAPPER int accept4(int fd, __SOCKADDR_ARG address, socklen_t *bytes, int flags)
{
    const socklen_t capacity = capacity_of(address, bytes);
    const int accepted =
        CAIRN_NAMED(SYS_accept4, fd, address.__sockaddr__, CAIRN_NEXT(accept4)(fd, address, bytes, flags));

    return hide_alias(show_to_journal(accepted), address, capacity, bytes);
}

/* Gloo binds to its host's address, and then fails unless it finds the interface of that address.
 * Other absent addresses are not listed, lest a program tell them to other hosts. */
CAIRN_WRAPPER int getifaddrs(struct ifaddrs **list)
{
    static struct {
        struct ifaddrs item; /* freeifaddrs frees only the first item of a list */
        cairn_ip_address address, mask;
    } added[CAIRN_ADDRESSES_MAX];
    const cairn_addresses *table = table_of_tree();
    const int result = CAIRN_NEXT(getifaddrs)(list);
    const cairn_host_address *entry = table != NULL ? cairn_addresses_find(table, &last_bound) : NULL;

    if (result != 0 || *list == NULL || entry == NULL || !entry->is_absent) {
        return result;
    }
    __typeof__(&added[0]) const own = &added[entry - table->items];

    if (IN6_IS_ADDR_V4MAPPED(&entry->host)) {
        own->address.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {entry->host.s6_addr32[3]}};
        own->mask.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {UINT32_MAX}};
    } else {
        own->address.v6 =
            (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_addr = entry->host, .sin6_scope_id = entry->scope};
        own->mask.v6.sin6_family = AF_INET6;
        memset(&own->mask.v6.sin6_addr, UINT8_MAX, sizeof own->mask.v6.sin6_addr);
    }
    own->item = (struct ifaddrs){.ifa_name = (char *)"lo",
                                 .ifa_flags = IFF_UP | IFF_RUNNING | IFF_LOOPBACK,
                                 .ifa_addr = &own->address.any,
                                 .ifa_netmask = &own->mask.any};
    while (*list != NULL) {
        list = &(*list)->ifa_next;
    }
    *list = &own->item;
    return 0;
}
