/* The host of each rank. A host is named by the lowest rank that the launch put on it. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/os/host.h"

#include <stdlib.h>

/* Orders ranks by the ids of their hosts, and those of one host by their numbers. */
static int by_host(const void *left, const void *right, void *context)
{
    const uint64_t *ids = context;
    const uint32_t a = *(const uint32_t *)left;
    const uint32_t b = *(const uint32_t *)right;

    if (ids[a] != ids[b]) {
        return ids[a] < ids[b] ? -1 : 1;
    }
    return (a > b) - (a < b);
}

/* `order` is memory for p->peers ranks. */
static void name_hosts(cairn_process *p, uint64_t *ids, uint32_t *order)
{
    for (uint32_t rank = 0; rank < p->peers; rank++) {
        order[rank] = rank;
    }
    qsort_r(order, p->peers, sizeof *order, by_host, ids);
    uint32_t lowest = order[0];

    for (uint32_t i = 0; i < p->peers; i++) {
        if (ids[order[i]] != ids[lowest]) {
            lowest = order[i];
        }
        p->hosts[order[i]] = lowest;
    }
}

cairn_status cairn_hosts_gather(cairn_process *p)
{
    uint64_t *ids = calloc(p->peers, sizeof *ids);
    uint32_t *order = calloc(p->peers, sizeof *order);
    cairn_status status;

    p->hosts = calloc(p->peers, sizeof *p->hosts);
    if (ids == NULL || order == NULL || p->hosts == NULL) {
        status = cairn_fail(&p->error, CAIRN_E_NOMEM, "the hosts of %u ranks", p->peers);
    } else {
        status = cairn_link_gather(p->link, cairn_place_host(), ids, p->deadline, "finding the hosts", &p->error);
        name_hosts(p, ids, order);
    }
    free(order);
    free(ids);
    return status;
}
