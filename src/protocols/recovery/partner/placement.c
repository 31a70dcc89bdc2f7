#include "protocols/recovery/partner/placement.h"

#include <string.h>

typedef struct host_order {
    const uint32_t *processes; /* host by host, and the hosts in the order of their first process */
    uint32_t largest;          /* the size of the largest host */
    uint32_t largest_at;       /* the index of its first process */
} host_order;

/* A counting sort. */
static host_order order_by_host(const pl_hosts *hosts)
{
    uint32_t *processes = hosts->scratch;
    uint32_t *unplaced = processes + hosts->count; /* a host's size, until it has its range */
    uint32_t *next = unplaced + hosts->limit;
    host_order order = {.processes = processes};
    uint32_t end = 0;

    memset(unplaced, 0, hosts->limit * sizeof *unplaced);
    for (uint32_t i = 0; i < hosts->count; i++) {
        unplaced[hosts->host[i]]++;
    }
    for (uint32_t i = 0; i < hosts->count; i++) {
        const uint32_t host = hosts->host[i];

        if (unplaced[host] > order.largest) {
            order.largest = unplaced[host];
            order.largest_at = end;
        }
        if (unplaced[host] > 0) {
            next[host] = end;
            end += unplaced[host];
            unplaced[host] = 0;
        }
        processes[next[host]++] = i;
    }
    return order;
}

void pl_partners(const pl_hosts *hosts, uint32_t *holder)
{
    const uint32_t count = hosts->count;
    const host_order order = order_by_host(hosts);
    const uint32_t *ring = order.processes;
    const uint32_t others = count - order.largest;

    if (others == 0 || order.largest <= others) {
        /* A step as long as the largest host leads out of every host. */
        const uint32_t step = others == 0 ? 1 : order.largest;

        for (uint32_t i = 0; i < count; i++) {
            holder[ring[i]] = count == 1 ? PL_NONE : ring[(i + step) % count];
        }
        return;
    }
    const uint32_t others_at = order.largest_at + order.largest;

    for (uint32_t i = 0; i < order.largest; i++) {
        holder[ring[order.largest_at + i]] = ring[(others_at + (i % others)) % count];
    }
    for (uint32_t i = 0; i < others; i++) {
        holder[ring[(others_at + i) % count]] = ring[order.largest_at + i];
    }
}

void pl_groups(const pl_hosts *hosts, uint32_t size, uint32_t *group)
{
    const uint32_t count = hosts->count;
    const host_order order = order_by_host(hosts);
    uint32_t groups = (count + size - 1) / size;

    if (order.largest < count && order.largest > groups) {
        groups = order.largest;
    }
    if (groups > count / 2) {
        groups = count / 2;
    }
    for (uint32_t i = 0; i < count && groups > 0; i++) { /* a host's processes are dealt out in turn */
        group[order.processes[i]] = i % groups;
    }
}
