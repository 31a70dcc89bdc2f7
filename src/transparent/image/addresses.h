/* The IP addresses of all hosts on which a tree was saved. Its program may remember one as its own.
 * On a host that lacks such an address, an *alias* in 127.0.0.0/8 takes its place in TCP sockets:
 * a restore binds to the alias, and the agent translates in both directions (agent/addresses.c).
 * An IPv6 address gets the mapped form of an alias, since IPv6 has only one loopback address.
 *
 * The table is a part of the control block, and its functions are async-signal-safe. */
#ifndef CAIRN_IMAGE_ADDRESSES_H
#define CAIRN_IMAGE_ADDRESSES_H

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* After 127, an alias has twelve bits of the tree's key and twelve of the address's index. */
#define CAIRN_ADDRESSES_MAX 4096U
#define CAIRN_ALIAS_KEY_MIN 16U /* hosts use 127.0.0.0/16 themselves */
#define CAIRN_ALIAS_KEY_END 4095U

typedef union cairn_ip_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} cairn_ip_address;

typedef struct cairn_host_address {
    struct in6_addr host; /* one of IPv4 is mapped */
    uint32_t scope;       /* the interface of a link-local address, or 0 */
    uint32_t is_absent;   /* this host lacks it */
} cairn_host_address;

typedef enum cairn_port_set {
    CAIRN_PORTS_BOUND,     /* the agent has seen the program bind a TCP socket to it */
    CAIRN_PORTS_IPV6_ONLY, /* one was bound to [::] with IPV6_V6ONLY, which no alias reaches */
    CAIRN_PORT_SETS
} cairn_port_set;

/* Entries are only appended, so an address keeps its alias for the whole run. */
typedef struct cairn_addresses {
    uint32_t key; /* keeps the aliases of trees apart; 0 until the first one is needed */
    uint32_t count;
    _Atomic uint32_t ports[CAIRN_PORT_SETS][(UINT16_MAX + 1) / 32];
    cairn_host_address items[CAIRN_ADDRESSES_MAX];
} cairn_addresses;

/* The host of an IPv4 or IPv6 address, as an entry. */
cairn_host_address cairn_host_address_of(const cairn_ip_address *address);
/* Returns the entry for the host of this address, or NULL. */
const cairn_host_address *cairn_addresses_find(const cairn_addresses *table, const cairn_ip_address *address);
/* Replace an absent address by its alias, and an alias by its address. False: it is none. */
bool cairn_addresses_to_alias(const cairn_addresses *table, cairn_ip_address *address);
bool cairn_addresses_from_alias(const cairn_addresses *table, cairn_ip_address *address);

static inline bool cairn_addresses_has_port(const cairn_addresses *table, cairn_port_set set, uint16_t port)
{
    return (table->ports[set][port / 32] >> (port % 32) & 1) != 0;
}

static inline void cairn_addresses_add_port(cairn_addresses *table, cairn_port_set set, uint16_t port)
{
    table->ports[set][port / 32] |= UINT32_C(1) << (port % 32);
}

#endif
