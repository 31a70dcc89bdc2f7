/* What sock_diag(7) tells about sockets. It needs no privilege. */
#include "foundation/base/array.h"
#include "foundation/os/host/socket_diag.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <sys/sysmacros.h>

#define SEND_SHUTDOWN 2
#define MINOR_BITS    20 /* of a device, as the kernel reports it */
#define ANY_PORT      (-1)

static bool take_unix(void *context, cairn_unpack in)
{
    fd_unix_facts *facts = context;

    (void)cairn_unpack_bytes(&in, sizeof(struct unix_diag_msg));
    while (cairn_unpack_left(&in) > 0) {
        uint16_t type = 0;
        cairn_unpack value = cairn_socket_diag_attribute(&in, &type);

        if (type == UNIX_DIAG_PEER) {
            facts->peer = cairn_unpack_u32(&value);
        } else if (type == UNIX_DIAG_VFS) {
            facts->file = cairn_unpack_u32(&value);
        } else if (type == UNIX_DIAG_RQLEN) {
            (void)cairn_unpack_u32(&value);
            facts->backlog = cairn_unpack_u32(&value);
        } else if (type == UNIX_DIAG_SHUTDOWN) {
            facts->is_output_closed = (cairn_unpack_u8(&value) & SEND_SHUTDOWN) != 0;
        }
        while (type == UNIX_DIAG_ICONS && cairn_unpack_left(&value) > 0) {
            if (facts->waiting_count == CAIRN_COUNT_OF(facts->waiting)) {
                return false;
            }
            facts->waiting[facts->waiting_count++] = cairn_unpack_u32(&value);
        }
    }
    return !in.bad;
}

bool cairn_diag_unix(uint64_t inode, fd_unix_facts *facts)
{
    const struct unix_diag_req request = {.sdiag_family = AF_UNIX,
                                          .udiag_states = UINT32_MAX,
                                          .udiag_ino = (uint32_t)inode,
                                          .udiag_show =
                                              UDIAG_SHOW_PEER | UDIAG_SHOW_VFS | UDIAG_SHOW_ICONS | UDIAG_SHOW_RQLEN,
                                          .udiag_cookie = {UINT32_MAX, UINT32_MAX}};

    memset(facts, 0, offsetof(fd_unix_facts, waiting));
    return cairn_socket_diag_query(&request, sizeof request, false, take_unix, facts);
}

typedef struct listener_search {
    uint32_t file, device;
    uint64_t inode;
} listener_search;

/* On overlayfs and Btrfs, stat shows another device. So that only decides between equal numbers. */
static bool take_listener(void *context, cairn_unpack in)
{
    listener_search *const search = context;
    struct unix_diag_msg found;
    const uint8_t *const bytes = cairn_unpack_bytes(&in, sizeof found);

    if (bytes == NULL) {
        return false;
    }
    memcpy(&found, bytes, sizeof found);
    while (cairn_unpack_left(&in) > 0) {
        uint16_t type = 0;
        cairn_unpack value = cairn_socket_diag_attribute(&in, &type);

        if (type == UNIX_DIAG_VFS && cairn_unpack_u32(&value) == search->file &&
            (cairn_unpack_u32(&value) == search->device || search->inode == 0)) {
            search->inode = found.udiag_ino;
        }
    }
    return !in.bad;
}

bool cairn_diag_unix_listener(const struct stat *file, uint64_t *inode)
{
    const struct unix_diag_req request = {
        .sdiag_family = AF_UNIX, .udiag_states = 1U << TCP_LISTEN, .udiag_show = UDIAG_SHOW_VFS};
    listener_search search = {.file = (uint32_t)file->st_ino,
                              .device = (major(file->st_dev) << MINOR_BITS) | minor(file->st_dev)};
    const bool is_known = cairn_socket_diag_query(&request, sizeof request, true, take_listener, &search);

    *inode = search.inode;
    return is_known;
}

typedef struct inet_list {
    fd_inet_facts *items;
    size_t count, capacity;
    int port; /* or ANY_PORT */
} inet_list;

static fd_address address_from(uint8_t family, const uint32_t host[4], uint16_t port, uint32_t interface)
{
    fd_address address = {.terminated = ""};

    address.any.sa_family = family;
    address.v4.sin_addr.s_addr = host[0];
    memcpy(&address.v6.sin6_addr, host, sizeof address.v6.sin6_addr);
    address.v6.sin6_scope_id = interface;
    return cairn_address_convert(&address, family, ntohs(port));
}

static bool take_inet(void *context, cairn_unpack in)
{
    inet_list *list = context;
    struct inet_diag_msg found;
    const uint8_t *bytes = cairn_unpack_bytes(&in, sizeof found);

    if (bytes == NULL || !CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
        return false;
    }
    memcpy(&found, bytes, sizeof found);
    bool is_output_closed = false;
    while (cairn_unpack_left(&in) > 0) {
        uint16_t type = 0;
        cairn_unpack value = cairn_socket_diag_attribute(&in, &type);

        is_output_closed |= type == INET_DIAG_SHUTDOWN && (cairn_unpack_u8(&value) & SEND_SHUTDOWN) != 0;
    }
    if (list->port == ANY_PORT || ntohs(found.id.idiag_sport) == list->port) {
        list->items[list->count++] = (fd_inet_facts){
            .own = address_from(found.idiag_family, found.id.idiag_src, found.id.idiag_sport, found.id.idiag_if),
            .remote = address_from(found.idiag_family, found.id.idiag_dst, found.id.idiag_dport, found.id.idiag_if),
            .inode = found.idiag_inode,
            .unsent = found.idiag_wqueue,
            .is_output_closed = is_output_closed,
            .is_connecting = found.idiag_state == TCP_SYN_RECV,
            .is_in_time_wait = found.idiag_state == TCP_TIME_WAIT};
    }
    return true;
}

static bool list_inet(int protocol, uint32_t states, int port, fd_inet_facts **list, size_t *count)
{
    struct inet_diag_req_v2 request = {.sdiag_family = AF_INET,
                                       .sdiag_protocol = (uint8_t)protocol,
                                       .idiag_states = states,
                                       .id = {.idiag_sport = port == ANY_PORT ? 0 : htons((uint16_t)port)}};
    inet_list found = {.port = port};

    if (!cairn_socket_diag_query(&request, sizeof request, true, take_inet, &found)) {
        free(found.items);
        return false;
    }
    request.sdiag_family = AF_INET6;
    (void)cairn_socket_diag_query(&request, sizeof request, true, take_inet, &found); /* a host may have no IPv6 */
    *list = found.items;
    *count = found.count;
    return true;
}

bool cairn_diag_inet(int protocol, uint16_t port, fd_inet_facts **list, size_t *count)
{
    return list_inet(protocol, UINT32_MAX, port, list, count);
}

bool cairn_diag_listeners(uint16_t port, fd_inet_facts **list, size_t *count)
{
    return list_inet(IPPROTO_TCP, 1U << TCP_LISTEN, port, list, count);
}

bool cairn_diag_all_tcp(fd_inet_facts **list, size_t *count)
{
    return list_inet(IPPROTO_TCP, UINT32_MAX & ~(1U << TCP_TIME_WAIT), ANY_PORT, list, count);
}
