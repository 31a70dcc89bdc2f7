/* Goal: the hosts of a job choose a network that joins them all (transparent/fabric/network).
 * Method: lists of interfaces as clusters have them. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "support/unit.h"
#include "transparent/fabric/network/network.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

/* From "PLACE NAME ADDRESS BITS NAME ADDRESS BITS...". */
static network_host parse_host(const char *description)
{
    char text[256];
    char *rest = NULL;

    (void)snprintf(text, sizeof text, "%s", description);
    network_host host = {.place = cairn_leading_u64(strtok_r(text, " ", &rest), 0)};

    for (const char *name; (name = strtok_r(NULL, " ", &rest)) != NULL;) {
        network_interface *interface = &host.interfaces[host.count++];
        const char *address = strtok_r(NULL, " ", &rest);

        (void)snprintf(interface->name, sizeof interface->name, "%s", name);
        interface->is_ipv6 = strchr(address, ':') != NULL;
        CU_ASSERT(inet_pton(interface->is_ipv6 ? AF_INET6 : AF_INET, address, interface->address) == 1);
        interface->prefix_bits = (uint8_t)cairn_leading_u64(strtok_r(NULL, " ", &rest), 0);
    }
    return host;
}

static void expect(const char *expected, const char *first, const char *second, const char *third)
{
    const network_host hosts[] = {parse_host(first), parse_host(second), parse_host(third)};
    network_host reordered[] = {hosts[0], hosts[1], hosts[2]};
    const network_choice choice = network_choose(reordered, 3);
    char addresses[256] = "";

    for (size_t i = 0; i < 3; i++) {
        char address[INET6_ADDRSTRLEN];

        network_address(&hosts[i], &choice, address);
        (void)cairn_text_append(addresses, sizeof addresses, "%s%s", i > 0 ? "," : "", address);
    }
    CU_ASSERT_STRING_EQUAL(addresses, expected);
}

static void choices(void)
{
    expect("127.0.0.1,127.0.0.1,127.0.0.1", "1 eth0 10.0.0.1 8", "1 eth0 10.0.0.1 8", "1");
    /* A bridge for containers, and two ranks on one host. */
    expect("10.0.0.1,10.0.0.2,10.0.0.1", "2 docker0 172.17.0.1 16 eth0 10.0.0.1 24",
           "1 docker0 172.17.0.1 16 eno1 10.0.0.2 24", "2 docker0 172.17.0.1 16 eth0 10.0.0.1 24");
    /* The fastest, unless a host lacks it. */
    expect("10.1.0.1,10.1.3.2,10.1.0.3", "1 ib0 10.1.0.1 22 eth0 10.0.0.1 24", "2 ib0 10.1.3.2 22 eth0 10.0.0.2 24",
           "3 eth0 10.0.0.3 24 ib1 10.1.0.3 22");
    expect("10.0.0.1,10.0.0.2,10.0.0.3", "1 ib0 10.1.0.1 22 eth0 10.0.0.1 24", "2 ib0 10.1.4.2 22 eth0 10.0.0.2 24",
           "3 ib0 10.1.0.3 22 eth0 10.0.0.3 24");
    /* Routed networks. */
    expect("10.0.1.1,10.0.2.1,10.0.3.1", "1 virbr0 192.168.122.1 24 ens4 10.0.1.1 32",
           "2 virbr0 192.168.122.1 24 ens4 10.0.2.1 32", "3 virbr0 192.168.122.1 24 ens4 10.0.3.1 32");
    expect("10.0.1.1,10.0.2.1,10.0.3.1", "1 eth0 10.0.1.1 24", "2 eno1 10.0.2.1 24", "3 ens4 10.0.3.1 24");
    expect("fd00::1,fd00::2,fd00::3", "1 eth0 10.0.0.1 8 eth0 fd00::1 64", "2 eth0 fd00::2 64", "3 eth0 fd00::3 64");
    expect(",,", "1 eth0 172.17.0.2 16", "2 eth0 172.17.0.2 16", "3 eth0 172.17.0.3 16");
    expect(",,", "1 eth0 10.0.0.1 8", "2 eth0 10.0.0.2 8", "3");
}

static void lists(void)
{
    const network_interface interface = parse_host("1 eth1 10.2.3.4 24").interfaces[0];
    network_host host;

    CU_ASSERT(network_is_listed(&interface, "lo,eth1"));
    CU_ASSERT(network_is_listed(&interface, "ib0, 10.2.0.0/22"));
    CU_ASSERT(!network_is_listed(&interface, "eth,eth10,,10.2.0.0/23,10.2.3.4/33,fd00::/0,/"));
    CU_ASSERT(!network_is_listed(&interface, NULL));
    network_describe(&host, "absent0", NULL);
    CU_ASSERT(host.count == 0);
    network_describe(&host, NULL, "0.0.0.0/0,::/0");
    CU_ASSERT(host.count == 0);
}

UNIT_MAIN("network", {"choices", choices}, {"lists", lists})
