#include "transparent/fabric/network/network.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HAS_CARRIER 0x10000U /* the kernel's IFF_LOWER_UP; IFF_RUNNING follows it up to a second later */

static bool is_in_subnet(const network_interface *interface, const network_interface *subnet)
{
    const size_t bytes = subnet->prefix_bits / 8U;
    const unsigned bits = subnet->prefix_bits % 8U;

    return interface->is_ipv6 == subnet->is_ipv6 && memcmp(interface->address, subnet->address, bytes) == 0 &&
           (bits == 0 || (unsigned)(interface->address[bytes] ^ subnet->address[bytes]) >> (8 - bits) == 0);
}

/* ---------------------------------------------------------------- this host */

static bool is_named_by(const network_interface *interface, char *entry)
{
    char *slash = strchr(entry, '/');
    network_interface subnet = {.is_ipv6 = interface->is_ipv6};
    uint32_t bits = 0;

    if (slash == NULL) {
        return strcmp(entry, interface->name) == 0;
    }
    *slash = '\0';
    if (!cairn_parse_u32(slash + 1, 0, subnet.is_ipv6 ? 128 : 32, &bits) ||
        inet_pton(subnet.is_ipv6 ? AF_INET6 : AF_INET, entry, subnet.address) != 1) {
        return false;
    }
    subnet.prefix_bits = (uint8_t)bits;
    return is_in_subnet(interface, &subnet);
}

bool network_is_listed(const network_interface *interface, const char *list)
{
    while (list != NULL && *list != '\0') {
        const size_t length = strcspn(list, ", ");
        char entry[64];

        (void)snprintf(entry, sizeof entry, "%.*s", (int)length, list);
        if (is_named_by(interface, entry)) {
            return true;
        }
        list += length + (list[length] != '\0');
    }
    return false;
}

static void copy_address(uint8_t address[static 16], const void *socket_address, bool is_ipv6)
{
    if (is_ipv6) {
        memcpy(address, &((const struct sockaddr_in6 *)socket_address)->sin6_addr, 16);
    } else {
        memcpy(address, &((const struct sockaddr_in *)socket_address)->sin_addr, 4);
    }
}

/* false: other hosts cannot use this address. */
static bool read_interface(const struct ifaddrs *from, network_interface *to)
{
    static const network_interface link_local[] = {{.address = {169, 254}, .prefix_bits = 16},
                                                   {.address = {0xfe, 0x80}, .is_ipv6 = true, .prefix_bits = 10}};
    const int family = from->ifa_addr != NULL && from->ifa_netmask != NULL ? from->ifa_addr->sa_family : AF_UNSPEC;
    uint8_t mask[16] = {0};

    if ((family != AF_INET && family != AF_INET6) || (from->ifa_flags & IFF_LOOPBACK) != 0 ||
        (from->ifa_flags & (IFF_RUNNING | HAS_CARRIER)) == 0) {
        return false;
    }
    *to = (network_interface){.is_ipv6 = family == AF_INET6};
    (void)snprintf(to->name, sizeof to->name, "%s", from->ifa_name);
    copy_address(to->address, from->ifa_addr, to->is_ipv6);
    copy_address(mask, from->ifa_netmask, to->is_ipv6);
    for (size_t i = 0; i < sizeof mask; i++) {
        to->prefix_bits = (uint8_t)(to->prefix_bits + __builtin_popcount(mask[i]));
    }
    return !is_in_subnet(to, &link_local[to->is_ipv6]);
}

static uint32_t read_speed(const char *name)
{
    char path[64];
    char line[32];
    uint32_t speed = 0;

    (void)snprintf(path, sizeof path, "/sys/class/net/%.*s/speed", (int)strcspn(name, ":"), name);
    return cairn_file_read_line(path, line, sizeof line) && cairn_parse_u32(line, 0, INT32_MAX, &speed) ? speed : 0;
}

static bool is_better(const network_interface *one, const network_interface *other)
{
    return one->speed != other->speed ? one->speed > other->speed : one->is_ipv6 < other->is_ipv6;
}

/* Keeps the order, and drops the worst if the list is full. */
static void insert(network_host *host, const network_interface *interface)
{
    uint32_t at = host->count;

    host->count += host->count < NETWORK_INTERFACES_MAX;
    for (; at > 0 && is_better(interface, &host->interfaces[at - 1]); at--) {
        if (at < host->count) {
            host->interfaces[at] = host->interfaces[at - 1];
        }
    }
    if (at < host->count) {
        host->interfaces[at] = *interface;
    }
}

void network_describe(network_host *host, const char *include, const char *exclude)
{
    struct ifaddrs *list = NULL;

    memset(host, 0, sizeof *host);
    host->place = cairn_place_network();
    if (getifaddrs(&list) != 0) {
        return;
    }
    for (const struct ifaddrs *at = list; at != NULL; at = at->ifa_next) {
        network_interface interface;

        if (read_interface(at, &interface) &&
            (include != NULL && include[0] != '\0' ? network_is_listed(&interface, include)
                                                   : !network_is_listed(&interface, exclude))) {
            interface.speed = read_speed(interface.name);
            insert(host, &interface);
        }
    }
    freeifaddrs(list);
}

bool network_shares_subnet(const network_host *host, const void *one, const void *other, bool is_ipv6)
{
    network_interface both[2] = {{.is_ipv6 = is_ipv6}, {.is_ipv6 = is_ipv6}};

    memcpy(both[0].address, one, is_ipv6 ? 16 : 4);
    memcpy(both[1].address, other, is_ipv6 ? 16 : 4);
    for (uint32_t i = 0; i < host->count; i++) {
        if (is_in_subnet(&both[0], &host->interfaces[i]) && is_in_subnet(&both[1], &host->interfaces[i])) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- all hosts */

static const network_interface *find(const network_host *host, const network_choice *choice)
{
    for (uint32_t i = 0; i < host->count && i < NETWORK_INTERFACES_MAX && choice->kind != NETWORK_NONE; i++) {
        const network_interface *own = &host->interfaces[i];

        if (own->is_ipv6 == choice->model.is_ipv6 &&
            (choice->kind != NETWORK_SUBNET || is_in_subnet(own, &choice->model)) &&
            (choice->kind != NETWORK_NAME || strncmp(own->name, choice->model.name, sizeof own->name) == 0)) {
            return own;
        }
    }
    return NULL;
}

static int by_place(const void *one, const void *other)
{
    const uint64_t a = ((const network_host *)one)->place;
    const uint64_t b = ((const network_host *)other)->place;

    return (a > b) - (a < b);
}

static int by_address(const void *one, const void *other)
{
    return memcmp(one, other, sizeof(struct in6_addr));
}

/* A bridge for containers has the same address on every host, and reaches no other. */
static bool joins_all(const network_host *hosts, size_t count, const network_choice *choice, struct in6_addr *addresses)
{
    size_t places = 0;

    for (size_t i = 0; i < count; i++) {
        const network_interface *own = find(&hosts[i], choice);

        if (own == NULL) {
            return false;
        }
        if (i == 0 || hosts[i].place != hosts[i - 1].place) {
            memcpy(&addresses[places++], own->address, sizeof *addresses);
        }
    }
    qsort(addresses, places, sizeof *addresses, by_address);
    for (size_t i = 1; i < places; i++) {
        if (by_address(&addresses[i - 1], &addresses[i]) == 0) {
            return false;
        }
    }
    return true;
}

network_choice network_choose(network_host *hosts, size_t count)
{
    const network_host first = hosts[0];

    qsort(hosts, count, sizeof *hosts, by_place);
    if (hosts[0].place == hosts[count - 1].place) {
        return (network_choice){.kind = NETWORK_LOOPBACK};
    }
    struct in6_addr *addresses = calloc(count, sizeof *addresses);

    for (network_kind kind = NETWORK_SUBNET; addresses != NULL && kind < NETWORK_NONE; kind++) {
        for (uint32_t i = 0; i < first.count; i++) {
            const network_choice choice = {kind, first.interfaces[i]};

            if (joins_all(hosts, count, &choice, addresses)) {
                free(addresses);
                return choice;
            }
        }
    }
    free(addresses);
    return (network_choice){.kind = NETWORK_NONE};
}

void network_address(const network_host *host, const network_choice *choice, char text[static INET6_ADDRSTRLEN])
{
    static const network_interface loopback = {.address = {127, 0, 0, 1}};
    const network_interface *own = choice->kind == NETWORK_LOOPBACK ? &loopback : find(host, choice);

    if (own == NULL || inet_ntop(own->is_ipv6 ? AF_INET6 : AF_INET, own->address, text, INET6_ADDRSTRLEN) == NULL) {
        text[0] = '\0';
    }
}
