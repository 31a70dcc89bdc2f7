/* With MOCK_CARDS_LOG, each line "pin KIND BYTES" on standard error is memory that a card pins. */
#include "mock.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#undef ibv_query_port
#undef ibv_reg_mr

#define KEYS_MAX 4096U

mock_card mock_cards[MOCK_CARDS_MAX];
int mock_card_count;

static struct ibv_mr *regions[KEYS_MAX];

void *mock_zeroed(size_t bytes)
{
    void *const memory = calloc(1, bytes);

    if (memory == NULL) {
        abort();
    }
    return memory;
}

static void pin(const char *kind, size_t bytes)
{
    if (getenv("MOCK_CARDS_LOG") != NULL) {
        (void)fprintf(stderr, "pin %s %zu\n", kind, bytes);
    }
}

void mock_pin_queue(const char *kind, size_t entries, size_t entry_bytes)
{
    size_t rounded = 1;

    while (rounded < entries) {
        rounded *= 2;
    }
    pin(kind, rounded * entry_bytes);
}

/* ---------------------------------------------------------------- cards */

/* The file `mock` of a card has "efa", or else its IP address. */
static void add_card(const char *directory, const char *name)
{
    mock_card *const card = &mock_cards[mock_card_count];
    char path[512];
    char text[32] = "";

    (void)snprintf(card->device.ibdev_path, sizeof card->device.ibdev_path, "%.200s/%.50s", directory, name);
    (void)snprintf(path, sizeof path, "%s/mock", card->device.ibdev_path);
    FILE *const file = fopen(path, "re");

    if (file != NULL) {
        card->is_efa = fscanf(file, "%31s", text) == 1 && strcmp(text, "efa") == 0;
        (void)inet_pton(AF_INET, text, &card->address);
        (void)snprintf(card->device.name, sizeof card->device.name, "%.50s", name);
        card->device.node_type = IBV_NODE_CA;
        card->device.transport_type = IBV_TRANSPORT_IB;
        mock_card_count++;
        (void)fclose(file);
    }
}

__attribute__((constructor)) static void find_cards(void)
{
    const char *const sysfs = getenv("SYSFS_PATH");
    struct dirent **entries = NULL;
    char directory[256];

    (void)snprintf(directory, sizeof directory, "%s/class/infiniband", sysfs != NULL ? sysfs : "/nonexistent");
    const int count = scandir(directory, &entries, NULL, alphasort);

    for (int i = 0; i < count; i++) {
        if (mock_card_count < MOCK_CARDS_MAX) {
            add_card(directory, entries[i]->d_name);
        }
        free(entries[i]);
    }
    free((void *)entries);
}

struct ibv_device **ibv_get_device_list(int *num_devices)
{
    static struct ibv_device *list[MOCK_CARDS_MAX + 1];

    for (int i = 0; i < mock_card_count; i++) {
        list[i] = &mock_cards[i].device;
    }
    if (num_devices != NULL) {
        *num_devices = mock_card_count;
    }
    return list;
}

void ibv_free_device_list(struct ibv_device **list)
{
    (void)list;
}

static int poll_nothing(struct ibv_cq *queue, int count, struct ibv_wc *completions)
{
    (void)queue, (void)count, (void)completions;
    return 0;
}

static int post_shared(struct ibv_srq *queue, struct ibv_recv_wr *request, struct ibv_recv_wr **bad)
{
    (void)queue, (void)bad;
    mock_check_buffer(request->sg_list);
    return 0;
}

struct ibv_context *ibv_open_device(struct ibv_device *device)
{
    struct verbs_context *const all = mock_zeroed(sizeof *all);

    all->sz = sizeof *all;
    all->context.abi_compat = __VERBS_ABI_IS_EXTENDED;
    all->context.device = device;
    all->context.async_fd = eventfd(0, EFD_CLOEXEC);
    all->context.ops.poll_cq = poll_nothing;
    all->context.ops.post_srq_recv = post_shared;
    mock_set_efa_operations(all);
    return &all->context;
}

int ibv_close_device(struct ibv_context *context)
{
    (void)close(context->async_fd);
    free(verbs_get_ctx(context));
    return 0;
}

int ibv_query_device(struct ibv_context *context, struct ibv_device_attr *device_attr)
{
    const bool is_efa = ((const mock_card *)context->device)->is_efa;

    *device_attr = (struct ibv_device_attr){.vendor_id = is_efa ? 0x1d0f : 0x02c9,
                                            .vendor_part_id = is_efa ? 0xefa0 : 4123,
                                            .phys_port_cnt = 1,
                                            .max_mr_size = UINT64_C(1) << 36U,
                                            .max_mr = 1 << 18,
                                            .max_pd = 256,
                                            .max_ah = 1024,
                                            .max_qp = 1 << 17,
                                            .max_qp_wr = 1 << 15,
                                            .max_sge = 30,
                                            .max_cq = 1024,
                                            .max_cqe = (1 << 22) - 1,
                                            .max_srq = 1024,
                                            .max_srq_wr = (1 << 15) - 1,
                                            .max_srq_sge = 30};
    return 0;
}

int ibv_query_port(struct ibv_context *context, uint8_t port_num, struct _compat_ibv_port_attr *port_attr)
{
    struct ibv_port_attr *const port = (struct ibv_port_attr *)port_attr;

    (void)port_num;
    port->state = IBV_PORT_ACTIVE;
    port->max_mtu = IBV_MTU_4096;
    port->active_mtu = IBV_MTU_4096;
    port->max_msg_sz = ((const mock_card *)context->device)->is_efa ? 8928 : 1U << 30U;
    port->active_width = 2;
    port->active_speed = 32;
    port->link_layer = IBV_LINK_LAYER_INFINIBAND;
    return 0;
}

int ibv_query_gid(struct ibv_context *context, uint8_t port_num, int index, union ibv_gid *gid)
{
    (void)port_num, (void)index;
    *gid = (union ibv_gid){.raw = {0xfe, 0x80, [15] = (uint8_t)((mock_card *)context->device - mock_cards + 1)}};
    return 0;
}

/* As on Linux 5.13 and newer. */
enum ibv_fork_status ibv_is_fork_initialized(void)
{
    return IBV_FORK_UNNEEDED;
}

/* ---------------------------------------------------------------- memory */

struct ibv_pd *ibv_alloc_pd(struct ibv_context *context)
{
    struct ibv_pd *const domain = mock_zeroed(sizeof *domain);

    domain->context = context;
    return domain;
}

int ibv_dealloc_pd(struct ibv_pd *pd)
{
    free(pd);
    return 0;
}

struct ibv_mr *ibv_reg_mr(struct ibv_pd *pd, void *addr, size_t length, int access)
{
    (void)access;
    for (uint32_t key = 1; key < KEYS_MAX; key++) {
        if (regions[key] == NULL) {
            regions[key] = mock_zeroed(sizeof(struct ibv_mr));
            *regions[key] = (struct ibv_mr){
                .context = pd->context, .pd = pd, .addr = addr, .length = length, .lkey = key, .rkey = key};
            pin("memory", length);
            return regions[key];
        }
    }
    errno = ENOMEM;
    return NULL;
}

struct ibv_mr *ibv_reg_mr_iova2(struct ibv_pd *pd, void *addr, size_t length, uint64_t iova, unsigned access)
{
    (void)iova;
    return ibv_reg_mr(pd, addr, length, (int)access);
}

int ibv_dereg_mr(struct ibv_mr *mr)
{
    regions[mr->lkey] = NULL;
    free(mr);
    return 0;
}

void mock_check_buffer(const struct ibv_sge *buffer)
{
    const struct ibv_mr *const region = buffer->lkey < KEYS_MAX ? regions[buffer->lkey] : NULL;

    if (buffer->length > 0 && (region == NULL || buffer->addr < (uintptr_t)region->addr ||
                               buffer->addr + buffer->length > (uintptr_t)region->addr + region->length)) {
        (void)fputs("the card has got a buffer that is not registered\n", stderr);
        abort();
    }
}

/* ---------------------------------------------------------------- the queues of verbs */

struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *context)
{
    struct ibv_comp_channel *const channel = mock_zeroed(sizeof *channel);

    *channel = (struct ibv_comp_channel){.context = context, .fd = eventfd(0, EFD_CLOEXEC)};
    return channel;
}

int ibv_destroy_comp_channel(struct ibv_comp_channel *channel)
{
    (void)close(channel->fd);
    free(channel);
    return 0;
}

struct ibv_cq *ibv_create_cq(struct ibv_context *context, int cqe, void *cq_context, struct ibv_comp_channel *channel,
                             int comp_vector)
{
    struct ibv_cq *const queue = mock_zeroed(sizeof *queue);

    (void)comp_vector;
    queue->context = context;
    queue->channel = channel;
    queue->cq_context = cq_context;
    queue->cqe = cqe;
    mock_pin_queue("completions", (size_t)cqe + 1, 64);
    return queue;
}

int ibv_destroy_cq(struct ibv_cq *cq)
{
    free(cq);
    return 0;
}

struct ibv_srq *ibv_create_srq(struct ibv_pd *pd, struct ibv_srq_init_attr *srq_init_attr)
{
    struct ibv_srq *const queue = mock_zeroed(sizeof *queue);

    queue->context = pd->context;
    mock_pin_queue("receives", srq_init_attr->attr.max_wr + 1, 64);
    return queue;
}

int ibv_destroy_srq(struct ibv_srq *srq)
{
    free(srq);
    return 0;
}

/* The provider verbs tries a device with this. EFA has no connected queues. */
struct ibv_qp *ibv_create_qp(struct ibv_pd *pd, struct ibv_qp_init_attr *qp_init_attr)
{
    if (((const mock_card *)pd->context->device)->is_efa || qp_init_attr->cap.max_inline_data > 512) {
        errno = EINVAL;
        return NULL;
    }
    struct ibv_qp *const pair = mock_zeroed(sizeof *pair);

    pair->context = pd->context;
    pair->qp_type = qp_init_attr->qp_type;
    return pair;
}

int ibv_modify_qp(struct ibv_qp *qp, struct ibv_qp_attr *attr, int attr_mask)
{
    (void)qp, (void)attr, (void)attr_mask;
    return 0;
}
