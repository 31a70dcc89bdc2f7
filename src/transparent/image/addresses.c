#include "transparent/image/addresses.h"

#include <stddef.h>

static struct in6_addr mapped(in_addr_t host)
{
    return (struct in6_addr){.s6_addr32 = {0, 0, htonl(UINT16_MAX), host}};
}

static uint32_t first_alias(const cairn_addresses *table)
{
    return (uint32_t)IN_LOOPBACKNET << IN_CLASSA_NSHIFT | table->key * CAIRN_ADDRESSES_MAX;
}

static void set_host(cairn_ip_address *address, const cairn_host_address *entry)
{
    if (address->any.sa_family == AF_INET) {
        address->v4.sin_addr.s_addr = entry->host.s6_addr32[3];
    } else {
        address->v6.sin6_addr = entry->host;
        address->v6.sin6_scope_id = entry->scope;
    }
}

cairn_host_address cairn_host_address_of(const cairn_ip_address *address)
{
    if (address->any.sa_family == AF_INET) {
        return (cairn_host_address){.host = mapped(address->v4.sin_addr.s_addr)};
    }
    return (cairn_host_address){.host = address->v6.sin6_addr,
                                .scope = IN6_IS_ADDR_LINKLOCAL(&address->v6.sin6_addr) ? address->v6.sin6_scope_id : 0};
}

const cairn_host_address *cairn_addresses_find(const cairn_addresses *table, const cairn_ip_address *address)
{
    const cairn_host_address wanted = cairn_host_address_of(address);

    for (const cairn_host_address *entry = table->items; entry < table->items + table->count; entry++) {
        if (IN6_ARE_ADDR_EQUAL(&entry->host, &wanted.host) && (wanted.scope == 0 || wanted.scope == entry->scope)) {
            return entry;
        }
    }
    return NULL;
}

bool cairn_addresses_to_alias(const cairn_addresses *table, cairn_ip_address *address)
{
    const cairn_host_address *entry = cairn_addresses_find(table, address);

    if (entry == NULL || !entry->is_absent) {
        return false;
    }
    const uint32_t alias = first_alias(table) + (uint32_t)(entry - table->items);

    set_host(address, &(cairn_host_address){.host = mapped(htonl(alias))});
    return true;
}

bool cairn_addresses_from_alias(const cairn_addresses *table, cairn_ip_address *address)
{
    const struct in6_addr host = cairn_host_address_of(address).host;
    const uint32_t index = ntohl(host.s6_addr32[3]) - first_alias(table);

    if (table->key == 0 || !IN6_IS_ADDR_V4MAPPED(&host) || index >= table->count ||
        (address->any.sa_family == AF_INET && !IN6_IS_ADDR_V4MAPPED(&table->items[index].host))) {
        return false;
    }
    set_host(address, &table->items[index]);
    return true;
}
