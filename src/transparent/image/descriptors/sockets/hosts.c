/* Keeps the addresses of the tree's hosts (image/addresses.h) in an image, and moves the TCP sockets
 * of absent addresses to their aliases. An image has the addresses that the program sees.
 *
 * The table is the content of an FD_EXTERNAL object without a description, which earlier releases
 * ignore:
 *
 *     u32 key, count; that many of: 16 bytes host, u32 scope; to the end: u32 set, port */
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <ifaddrs.h>

/* Finds out which addresses are absent, and with `appends` adds the others of this host. If the
 * host does not list its addresses, all count as absent. */
static void look_at_host(cairn_addresses *table, bool appends)
{
    struct ifaddrs *list = NULL;

    for (uint32_t i = 0; i < table->count; i++) {
        table->items[i].is_absent = true;
    }
    if (getifaddrs(&list) != 0) {
        return;
    }
    for (const struct ifaddrs *item = list; item != NULL; item = item->ifa_next) {
        fd_address address = {.terminated = ""};

        if (item->ifa_addr == NULL || (item->ifa_addr->sa_family != AF_INET && item->ifa_addr->sa_family != AF_INET6)) {
            continue;
        }
        memcpy(&address.ip, item->ifa_addr,
               item->ifa_addr->sa_family == AF_INET ? sizeof address.v4 : sizeof address.v6);
        const cairn_host_address *entry = cairn_addresses_find(table, &address.ip);

        if (entry != NULL) {
            table->items[entry - table->items].is_absent = false;
        } else if (appends && !cairn_address_is_loopback(&address) && table->count < CAIRN_ADDRESSES_MAX) {
            table->items[table->count++] = cairn_host_address_of(&address.ip);
        }
    }
    freeifaddrs(list);
}

bool cairn_address_is_local(const cairn_descriptors *model, const fd_address *address)
{
    const cairn_host_address *entry =
        cairn_address_is_inet(address) ? cairn_addresses_find(&model->addresses, &address->ip) : NULL;

    return cairn_address_is_loopback(address) || (entry != NULL && !entry->is_absent);
}

fd_address cairn_address_shown(const cairn_descriptors *model, const fd_address *address)
{
    fd_address shown = *address;

    if (cairn_address_is_inet(address)) {
        (void)cairn_addresses_from_alias(&model->addresses, &shown.ip);
    }
    return shown;
}

/* A program can overwrite the count in the control block. */
static void copy_table(cairn_addresses *to, const cairn_addresses *from)
{
    const uint32_t count = from->count;

    to->key = from->key;
    to->count = count < CAIRN_ADDRESSES_MAX ? count : CAIRN_ADDRESSES_MAX;
    memcpy(to->items, from->items, to->count * sizeof *to->items);
    memcpy((void *)to->ports, (const void *)from->ports, sizeof to->ports);
}

void cairn_descriptors_addresses(const cairn_descriptors *descriptors, cairn_addresses *table)
{
    copy_table(table, &descriptors->addresses);
}

/* ---------------------------------------------------------------- the stored form */

cairn_status cairn_socket_describe_hosts(fd_scan *scan, cairn_error *error)
{
    cairn_addresses *table = &scan->model->addresses;
    fd_object *object = cairn_fd_add_object(scan->model, FD_EXTERNAL, "", 0);

    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    if (scan->tree->addresses != NULL) {
        copy_table(table, scan->tree->addresses);
    }
    look_at_host(table, true);
    cairn_pack_u32(&object->content, table->key);
    cairn_pack_u32(&object->content, table->count);
    for (uint32_t i = 0; i < table->count; i++) {
        cairn_pack_bytes(&object->content, &table->items[i].host, sizeof table->items[i].host);
        cairn_pack_u32(&object->content, table->items[i].scope);
    }
    for (cairn_port_set set = 0; set < CAIRN_PORT_SETS; set++) {
        for (uint32_t port = 1; port <= UINT16_MAX; port++) {
            if (cairn_addresses_has_port(table, set, (uint16_t)port)) {
                cairn_pack_u32(&object->content, set);
                cairn_pack_u32(&object->content, port);
            }
        }
    }
    return CAIRN_OK;
}

bool cairn_fd_read_hosts(cairn_descriptors *model, const fd_object *object)
{
    cairn_unpack in = {.data = object->content.data, .bytes = object->content.bytes};
    cairn_addresses *table = &model->addresses;
    const uint32_t key = cairn_unpack_u32(&in);
    const uint32_t count = cairn_unpack_u32(&in);

    if ((key != 0 && key < CAIRN_ALIAS_KEY_MIN) || key >= CAIRN_ALIAS_KEY_END || count > CAIRN_ADDRESSES_MAX) {
        return false;
    }
    table->key = key;
    for (table->count = 0; table->count < count; table->count++) {
        cairn_host_address *entry = &table->items[table->count];
        const uint8_t *host = cairn_unpack_bytes(&in, sizeof entry->host);

        if (host == NULL) {
            return false;
        }
        memcpy(&entry->host, host, sizeof entry->host);
        entry->scope = cairn_unpack_u32(&in);
    }
    while (!in.bad && cairn_unpack_left(&in) > 0) {
        const uint32_t set = cairn_unpack_u32(&in);
        const uint32_t port = cairn_unpack_u32(&in);

        if (set >= CAIRN_PORT_SETS || port > UINT16_MAX) {
            return false;
        }
        cairn_addresses_add_port(table, (cairn_port_set)set, (uint16_t)port);
    }
    return !in.bad;
}

/* ---------------------------------------------------------------- on another host */

static fd_socket *tcp_socket(const cairn_descriptors *model, uint32_t index)
{
    fd_socket *socket = cairn_fd_socket(model, index);

    return socket != NULL && cairn_fd_is_tcp(socket) ? socket : NULL;
}

static bool is_ipv6(const fd_address *address)
{
    return address->any.sa_family == AF_INET6 && !IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr);
}

static void take_host(fd_address *address, const fd_address *from)
{
    *address = cairn_address_convert(from, address->any.sa_family, cairn_address_port(address));
}

static void move_socket(const cairn_addresses *table, fd_socket *socket)
{
    const bool waits_for_ipv6 =
        socket->state == FD_WAITING && is_ipv6(&socket->remote) &&
        cairn_addresses_has_port(table, CAIRN_PORTS_IPV6_ONLY, cairn_address_port(&socket->remote));
    const bool has_remote = socket->remote.bytes > 0;
    const bool moves_own = cairn_addresses_to_alias(table, &socket->own.ip);
    const bool moves_remote = has_remote && cairn_addresses_to_alias(table, &socket->remote.ip);

    socket->is_moved = moves_own || moves_remote;
    if (moves_remote && waits_for_ipv6) {
        socket->remote.v6.sin6_addr = in6addr_loopback;
    }
    /* The two ends must agree on the version of IP, and a client must still reach its listener. */
    if (socket->is_moved && has_remote && is_ipv6(&socket->own) != is_ipv6(&socket->remote)) {
        const bool keeps_remote = moves_remote || socket->state == FD_WAITING;

        take_host(keeps_remote ? &socket->own : &socket->remote, keeps_remote ? &socket->remote : &socket->own);
    }
}

/* If no agent has seen a listener being made, none would redirect the next connection to it. */
static bool has_unseen_listener(const cairn_descriptors *model, const fd_address *address)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = tcp_socket(model, i);

        if (other != NULL && other->state == FD_LISTENING && cairn_address_covers(&other->own, address)) {
            return !cairn_addresses_has_port(&model->addresses, CAIRN_PORTS_BOUND, cairn_address_port(address));
        }
    }
    return false;
}

static cairn_status check_listener(const cairn_descriptors *model, const fd_socket *socket, cairn_error *error)
{
    const fd_address *served = socket->state == FD_WAITING ? &socket->remote : &socket->own;
    char text[FD_ADDRESS_TEXT_BYTES];

    if (cairn_address_is_wildcard(served) || cairn_address_is_local(model, served) ||
        !has_unseen_listener(model, served)) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program listens on %s, and this host lacks that address. Cairn cannot redirect a program "
                      "that bypasses the C library, as Go does, or that an earlier release started; resume on %s",
                      cairn_address_text(served, text), model->host);
}

cairn_status cairn_socket_move_to_host(cairn_descriptors *model, cairn_error *error)
{
    cairn_addresses *table = &model->addresses;
    cairn_status status = CAIRN_OK;

    look_at_host(table, false);
    for (uint32_t i = 0; i < table->count && table->key == 0; i++) {
        if (table->items[i].is_absent) {
            const uint64_t noise = (uint64_t)(cairn_monotonic() * 1e6) + (uint64_t)getpid();

            table->key = CAIRN_ALIAS_KEY_MIN + (uint32_t)(noise % (CAIRN_ALIAS_KEY_END - CAIRN_ALIAS_KEY_MIN));
        }
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        status = tcp_socket(model, i) != NULL ? check_listener(model, tcp_socket(model, i), error) : CAIRN_OK;
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        fd_socket *socket = tcp_socket(model, i);
        char texts[2][FD_ADDRESS_TEXT_BYTES];

        if (socket != NULL) {
            (void)cairn_address_text(&socket->own, texts[0]);
            move_socket(table, socket);
        }
        if (socket != NULL && socket->is_moved) {
            CAIRN_DEBUG(DEBUG_RESTORE, "the TCP socket at %s is at %s on this host", texts[0],
                        cairn_address_text(&socket->own, texts[1]));
        }
    }
    return status;
}
