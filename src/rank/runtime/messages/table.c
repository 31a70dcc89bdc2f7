#include "rank/runtime/messages/table.h"

#include <stdlib.h>

/* Pages of both arrays become resident only when a channel in them is used. */
bool channel_table_open(channel_table *table, uint32_t processes)
{
    *table = (channel_table){0};
    table->of_peer = (channel * _Atomic *)calloc(processes, sizeof(channel * _Atomic));
    table->used = calloc(processes, sizeof *table->used);
    TAILQ_INIT(&table->ready);
    return table->of_peer != NULL && table->used != NULL;
}

void channel_table_free(channel_table *table)
{
    free((void *)table->of_peer);
    free(table->used);
}

channel *channel_table_add(channel_table *table, uint32_t peer)
{
    channel *c = &table->used[table->count++];

    c->peer = peer;
    c->held.end = &c->held.first;
    for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
        c->box[s].end = &c->box[s].first;
    }
    fc_peer_open(&table->flow, &c->flow);
    atomic_store_explicit(&table->of_peer[peer], c, memory_order_release);
    return c;
}
