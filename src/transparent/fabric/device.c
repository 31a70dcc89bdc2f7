/* All ranks of a host find the same best device. They take turns among the devices that are known
 * to be on its network, and of those among the ones near their processors, if there are any. */
#include "transparent/fabric/device.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "transparent/fabric/network/network.h"

#include <arpa/inet.h>
#include <string.h>

/* Not even by name: these need threads, reach only one host, or lose to the companions. */
static const char *const unsuitable[] = {"sockets", "shm", "sm2", "udp", "ofi_rxd", "ofi_mrail"};

static bool is_suitable(const struct fi_info *info)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(unsuitable); i++) {
        if (strstr(info->fabric_attr->prov_name, unsuitable[i]) != NULL) {
            return false;
        }
    }
    return info->nic == NULL || info->nic->link_attr == NULL || info->nic->link_attr->state != FI_LINK_DOWN;
}

static const void *ip_address(const struct fi_info *info)
{
    if (info->src_addr != NULL && info->addr_format == FI_SOCKADDR_IN) {
        return &((const struct sockaddr_in *)info->src_addr)->sin_addr;
    }
    if (info->src_addr != NULL && info->addr_format == FI_SOCKADDR_IN6) {
        return &((const struct sockaddr_in6 *)info->src_addr)->sin6_addr;
    }
    return NULL;
}

static bool has_chosen_address(const struct fi_info *info)
{
    const int family = info->addr_format == FI_SOCKADDR_IN ? AF_INET : AF_INET6;
    char text[INET6_ADDRSTRLEN];

    return ip_address(info) != NULL && inet_ntop(family, ip_address(info), text, sizeof text) != NULL &&
           cairn_config_equals(CONFIG_FABRIC_ADDRESS, text);
}

/* How well a device serves; 0 if it does not. libfabric ignores the name of an interface that it
 * does not find. */
static int score(const struct fi_info *info, const char *interface)
{
    const bool is_layered = strchr(info->fabric_attr->prov_name, ';') != NULL;

    if (!is_suitable(info) || (interface != NULL && strcmp(info->domain_attr->name, interface) != 0)) {
        return 0;
    }
    return 1 + (4 * has_chosen_address(info)) + (2 * !is_layered) + (info->addr_format != FI_SOCKADDR_IN6);
}

/* All cards of EFA or of Slingshot reach each other. Those of verbs may be separate rails, unless
 * they share an IP subnet. opx ignores the choice, and takes a near card by itself. */
static bool is_on_network_of(const struct fi_info *info, const struct fi_info *best, const network_host *host)
{
    const char *const provider = best->fabric_attr->prov_name;

    if (!is_suitable(info) || strcmp(info->fabric_attr->prov_name, provider) != 0 ||
        strcmp(info->fabric_attr->name, best->fabric_attr->name) != 0 || info->addr_format != best->addr_format) {
        return false;
    }
    if (cairn_starts_with(provider, "verbs")) {
        return ip_address(info) != NULL && ip_address(best) != NULL &&
               network_shares_subnet(host, ip_address(info), ip_address(best), info->addr_format == FI_SOCKADDR_IN6);
    }
    return strcmp(provider, "efa") == 0 || strcmp(provider, "cxi") == 0;
}

/* The name of a domain is that of its card, and may have a suffix such as "-rdm". */
static bool is_near(const struct fi_info *info)
{
    const char *const name = info->domain_attr->name;

    for (const char *at = cairn_config_text(CONFIG_FABRIC_NEAR); at != NULL && *at != '\0';) {
        const size_t length = strcspn(at, ",");

        if (strncmp(name, at, length) == 0 && (name[length] == '\0' || name[length] == '-')) {
            return true;
        }
        at += length + (at[length] != '\0');
    }
    return false;
}

/* A provider may list a card several times. */
static size_t add(struct fi_info *found[static DEVICES_MAX], size_t count, struct fi_info *info)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(found[i]->domain_attr->name, info->domain_attr->name) == 0) {
            return count;
        }
    }
    if (count < DEVICES_MAX) {
        found[count++] = info;
    }
    return count;
}

size_t device_order(struct fi_info *list, const char *interface, struct fi_info *order[static DEVICES_MAX])
{
    struct fi_info *found[DEVICES_MAX] = {0};
    size_t count = 1;
    size_t near = 0;
    network_host host;

    for (struct fi_info *info = list; info != NULL; info = info->next) {
        if (score(info, interface) > (found[0] != NULL ? score(found[0], interface) : 0)) {
            found[0] = info;
        }
    }
    if (found[0] == NULL) {
        return 0;
    }
    network_describe(&host, NULL, NULL);
    for (struct fi_info *info = list; info != NULL; info = info->next) {
        count = is_on_network_of(info, found[0], &host) ? add(found, count, info) : count;
    }
    for (size_t i = 0; i < count; i++) {
        if (is_near(found[i])) {
            struct fi_info *const other = found[near];

            found[near++] = found[i];
            found[i] = other;
        }
    }
    const size_t turn = (size_t)cairn_config_number(CONFIG_FABRIC_TURN, 0);
    const size_t shared = near > 0 ? near : count;

    for (size_t i = 0; i < count; i++) {
        order[i] = found[i < shared ? (i + turn) % shared : i];
    }
    return count;
}
