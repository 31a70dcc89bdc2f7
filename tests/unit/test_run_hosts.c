/* Which host of a hostfile a daemon of mpirun runs on. No name here needs a name server. */
#include "command/supervisor/launcher/hosts.h"
#include "support/unit.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

/* Addresses that are reserved for documentation. */
#define FIRST  "203.0.113.201"
#define SECOND "203.0.113.202"

/* Whether the daemon is on `expected` (NULL: unknown), in a hostfile with this line between two hosts. */
static bool runs_on(const char *line, uint32_t daemon, const char *expected)
{
    cairn_placement placement = {0};

    CU_ASSERT(cairn_nodelist_add(&placement.hosts, FIRST) && cairn_nodelist_add(&placement.hosts, line) &&
              cairn_nodelist_add(&placement.hosts, SECOND));
    const char *const host = cairn_placement_daemon_host(&placement, daemon);
    const bool is_expected = host == NULL || expected == NULL ? host == expected : strcmp(host, expected) == 0;

    cairn_nodelist_free(&placement.hosts);
    return is_expected;
}

static void other_hosts(void)
{
    CU_ASSERT(runs_on("203.0.113.203", 1, FIRST));
    CU_ASSERT(runs_on("203.0.113.203", 2, "203.0.113.203"));
    CU_ASSERT(runs_on("203.0.113.203", 3, SECOND));
    CU_ASSERT(runs_on("203.0.113.203", 4, NULL));
    CU_ASSERT(runs_on(FIRST, 2, SECOND));
    CU_ASSERT(runs_on("user@" FIRST, 2, SECOND));
    CU_ASSERT(runs_on("^" FIRST, 1, NULL));
}

static void this_host(void)
{
    char name[CAIRN_HOST_NAME_BYTES];
    struct ifaddrs *interfaces = NULL;

    CU_ASSERT(runs_on(cairn_host_name(name), 2, SECOND));
    CU_ASSERT(runs_on("user@localhost", 2, SECOND));
    CU_ASSERT_EQUAL(getifaddrs(&interfaces), 0);
    for (const struct ifaddrs *one = interfaces; one != NULL; one = one->ifa_next) {
        if (one->ifa_addr != NULL && one->ifa_addr->sa_family == AF_INET) {
            const struct sockaddr_in *const address = (const void *)one->ifa_addr;

            CU_ASSERT(runs_on(inet_ntop(AF_INET, &address->sin_addr, name, sizeof name), 2, SECOND));
        }
    }
    freeifaddrs(interfaces);
}

UNIT_MAIN("run_hosts", {"other hosts", other_hosts}, {"this host", this_host})
