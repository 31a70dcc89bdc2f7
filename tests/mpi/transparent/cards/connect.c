/* The interfaces of this host are those of the cards. Nothing is sent to their addresses. */
#include "mock.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define PORT 4791

static struct ibv_context *contexts[MOCK_CARDS_MAX + 1];
static struct rdma_cm_id *resolved; /* its event has not been taken */

int getifaddrs(struct ifaddrs **ifap)
{
    static struct ifaddrs list[MOCK_CARDS_MAX];
    static struct sockaddr_in addresses[MOCK_CARDS_MAX];
    static struct sockaddr_in mask = {.sin_family = AF_INET};

    mask.sin_addr.s_addr = htonl(0xffffff00);
    *ifap = NULL;
    for (int i = mock_card_count - 1; i >= 0; i--) {
        if (mock_cards[i].address.s_addr != 0) {
            addresses[i] = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = mock_cards[i].address};
            list[i] = (struct ifaddrs){.ifa_next = *ifap,
                                       .ifa_name = mock_cards[i].device.name,
                                       .ifa_flags = IFF_UP | IFF_RUNNING,
                                       .ifa_addr = (struct sockaddr *)&addresses[i],
                                       .ifa_netmask = (struct sockaddr *)&mask};
            *ifap = &list[i];
        }
    }
    return 0;
}

void freeifaddrs(struct ifaddrs *ifa)
{
    (void)ifa;
}

struct ibv_context **rdma_get_devices(int *num_devices)
{
    for (int i = 0; i < mock_card_count; i++) {
        contexts[i] = contexts[i] != NULL ? contexts[i] : ibv_open_device(&mock_cards[i].device);
    }
    if (num_devices != NULL) {
        *num_devices = mock_card_count;
    }
    return contexts;
}

void rdma_free_devices(struct ibv_context **list)
{
    (void)list;
}

static struct sockaddr *copy_address(const struct sockaddr *address)
{
    return address != NULL ? memcpy(mock_zeroed(sizeof(struct sockaddr_in)), address, sizeof(struct sockaddr_in))
                           : NULL;
}

int rdma_getaddrinfo(const char *node, const char *service, const struct rdma_addrinfo *hints,
                     struct rdma_addrinfo **res)
{
    struct sockaddr_in named = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct rdma_addrinfo *const found = mock_zeroed(sizeof *found);

    (void)service;
    (void)(node != NULL && inet_pton(AF_INET, node, &named.sin_addr)); /* or else it is "localhost" */
    *found = *hints;
    found->ai_family = AF_INET;
    found->ai_src_addr = copy_address(node != NULL ? (struct sockaddr *)&named : hints->ai_src_addr);
    found->ai_dst_addr = copy_address(hints->ai_dst_addr);
    found->ai_src_len = found->ai_src_addr != NULL ? sizeof named : 0;
    *res = found;
    return 0;
}

void rdma_freeaddrinfo(struct rdma_addrinfo *res)
{
    if (res != NULL) {
        free(res->ai_src_addr);
        free(res->ai_dst_addr);
    }
    free(res);
}

struct rdma_event_channel *rdma_create_event_channel(void)
{
    struct rdma_event_channel *const channel = mock_zeroed(sizeof *channel);

    channel->fd = eventfd(0, EFD_CLOEXEC);
    return channel;
}

void rdma_destroy_event_channel(struct rdma_event_channel *channel)
{
    (void)close(channel->fd);
    free(channel);
}

int rdma_create_id(struct rdma_event_channel *channel, struct rdma_cm_id **id, void *context, enum rdma_port_space ps)
{
    *id = mock_zeroed(sizeof **id);
    **id = (struct rdma_cm_id){.channel = channel, .context = context, .ps = ps};
    return 0;
}

int rdma_destroy_id(struct rdma_cm_id *id)
{
    resolved = resolved == id ? NULL : resolved;
    free(id);
    return 0;
}

void rdma_destroy_ep(struct rdma_cm_id *id)
{
    free(id->qp);
    (void)rdma_destroy_id(id);
}

int rdma_migrate_id(struct rdma_cm_id *id, struct rdma_event_channel *channel)
{
    id->channel = channel;
    return 0;
}

int rdma_bind_addr(struct rdma_cm_id *id, struct sockaddr *addr)
{
    memcpy(&id->route.addr.src_sin, addr, sizeof(struct sockaddr_in));
    id->route.addr.src_sin.sin_port = htons(PORT);
    for (int i = 0; i < mock_card_count; i++) {
        if (mock_cards[i].address.s_addr == id->route.addr.src_sin.sin_addr.s_addr) {
            id->verbs = rdma_get_devices(NULL)[i];
            return 0;
        }
    }
    return 0; /* the loopback has no card */
}

__be16 rdma_get_src_port(struct rdma_cm_id *id)
{
    return id->route.addr.src_sin.sin_port;
}

int rdma_listen(struct rdma_cm_id *id, int backlog)
{
    (void)id, (void)backlog;
    return 0;
}

/* libfabric 1.17 has no channel at this point, and does not wait for the event. */
int rdma_resolve_addr(struct rdma_cm_id *id, struct sockaddr *src_addr, struct sockaddr *dst_addr, int timeout_ms)
{
    (void)timeout_ms;
    memcpy(&id->route.addr.dst_sin, dst_addr, sizeof(struct sockaddr_in));
    resolved = id->channel != NULL ? id : NULL;
    return rdma_bind_addr(id, src_addr != NULL ? src_addr : dst_addr);
}

int rdma_resolve_route(struct rdma_cm_id *id, int timeout_ms)
{
    (void)id, (void)timeout_ms;
    return 0;
}

int rdma_get_cm_event(struct rdma_event_channel *channel, struct rdma_cm_event **event)
{
    static struct rdma_cm_event only;

    if (resolved == NULL || resolved->channel != channel) {
        errno = EAGAIN;
        return -1;
    }
    only = (struct rdma_cm_event){.id = resolved, .event = RDMA_CM_EVENT_ADDR_RESOLVED};
    resolved = NULL;
    *event = &only;
    return 0;
}

int rdma_ack_cm_event(struct rdma_cm_event *event)
{
    (void)event;
    return 0;
}

/* An entry of mlx5's send queue has 512 bytes if it can hold 256 of a message. */
int rdma_create_qp(struct rdma_cm_id *id, struct ibv_pd *pd, struct ibv_qp_init_attr *qp_init_attr)
{
    id->qp = ibv_create_qp(pd, qp_init_attr);
    mock_pin_queue("connection", qp_init_attr->cap.max_send_wr, 512);
    return id->qp != NULL ? 0 : -1;
}

int rdma_disconnect(struct rdma_cm_id *id)
{
    (void)id;
    return 0;
}
