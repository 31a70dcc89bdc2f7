/* Choosing the IP network over which the hosts of a job reach each other. One rank chooses from
 * the interfaces of all, and each host then finds its own address in that choice. */
#ifndef CAIRN_FABRIC_NETWORK_H
#define CAIRN_FABRIC_NETWORK_H

#include <net/if.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NETWORK_INTERFACES_MAX 12U

typedef struct network_interface {
    char name[IF_NAMESIZE];
    uint8_t address[16]; /* one of IPv4 has the first four bytes */
    uint32_t speed;      /* in Mbit/s; 0: it is unknown */
    uint8_t is_ipv6, prefix_bits;
} network_interface;

typedef struct network_host {
    uint64_t place; /* the same for processes that share a kernel and a network namespace */
    uint32_t count;
    network_interface interfaces[NETWORK_INTERFACES_MAX]; /* the fastest first */
} network_host;

/* How the interfaces that the hosts use resemble each other, in the order of preference. */
typedef enum network_kind {
    NETWORK_LOOPBACK,
    NETWORK_SUBNET,
    NETWORK_NAME,   /* a router joins the subnets */
    NETWORK_FAMILY, /* each host uses its fastest */
    NETWORK_NONE
} network_kind;

typedef struct network_choice {
    network_kind kind;
    network_interface model;
} network_choice;

/* Describes this host. `include` and `exclude` are NULL or lists of names and subnets, such as
 * "ib0,10.1.0.0/16". */
void network_describe(network_host *host, const char *include, const char *exclude);
bool network_is_listed(const network_interface *interface, const char *list);
/* Whether one of the host's subnets has both addresses, which are of 4 or of 16 bytes. */
bool network_shares_subnet(const network_host *host, const void *one, const void *other, bool is_ipv6);

/* Chooses so that all places have different addresses. Reorders `hosts`. */
network_choice network_choose(network_host *hosts, size_t count);
/* Writes the host's address, or "" if it has none. */
void network_address(const network_host *host, const network_choice *choice, char text[static INET6_ADDRSTRLEN]);

#endif
