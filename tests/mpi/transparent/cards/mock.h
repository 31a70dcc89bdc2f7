/* A stand-in for rdma-core's libraries, under the real providers efa and verbs of libfabric. Its
 * cards are those in $SYSFS_PATH/class/infiniband (cards.bash).
 *
 *   device.c   the cards, their memory and their queues
 *   efa.c      EFA's datagrams, which travel through Unix sockets
 *   connect.c  the addresses of verbs. No connection is ever established. */
#ifndef CAIRN_TESTS_CARDS_MOCK_H
#define CAIRN_TESTS_CARDS_MOCK_H

#pragma GCC visibility push(default)
#include <ifaddrs.h>
#include <infiniband/efadv.h>
#include <rdma/rdma_cma.h>
#pragma GCC visibility pop

#include <stdbool.h>

#define MOCK_CARDS_MAX 8

typedef struct mock_card {
    struct ibv_device device; /* first */
    struct in_addr address;   /* in a subnet of 24 bits */
    bool is_efa;
} mock_card;

extern mock_card mock_cards[MOCK_CARDS_MAX];
extern int mock_card_count;

void *mock_zeroed(size_t bytes);
/* Counts a queue as the driver mlx5 does, which rounds its length up to a power of two. */
void mock_pin_queue(const char *kind, size_t entries, size_t entry_bytes);
/* Aborts unless the key is that of a registration which covers the buffer. */
void mock_check_buffer(const struct ibv_sge *buffer);
void mock_set_efa_operations(struct verbs_context *context);

#endif
