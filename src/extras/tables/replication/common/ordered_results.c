/* What came of the newest writes of an ordered table: a ring, and buckets to find one by its client and
 * sequence. */
#include "extras/tables/replication/common/limits.h"
#include "extras/tables/replication/common/ordered.h"

#include <stdlib.h>

enum {
    RESULTS_FIRST = 64,
    RUN = 256 /* sequences whose buckets are side by side */
};

/* A client's next sequence has the next bucket, which is in the processor's cache by then. */
static uint32_t *bucket(const tb_ordered *table, uint64_t client, uint64_t sequence)
{
    uint64_t hash = (client * 0x9e3779b97f4a7c15U ^ sequence / RUN) * 0xbf58476d1ce4e5b9U;

    return &table->buckets[((hash ^ hash >> 32) + sequence % RUN) & (table->result_room - 1)];
}

const tb_result *tb_ordered_result(const tb_ordered *table, uint64_t client, uint64_t sequence)
{
    uint32_t at = client == 0 || table->result_room == 0 ? 0 : *bucket(table, client, sequence);

    while (at != 0 && (table->results[at - 1].client != client || table->results[at - 1].sequence != sequence)) {
        at = table->results[at - 1].next;
    }
    return at == 0 ? NULL : &table->results[at - 1];
}

static void link_result(tb_ordered *table, uint64_t index)
{
    uint32_t at = (uint32_t)(index & (table->result_room - 1));
    tb_result *result = &table->results[at];
    uint32_t *first = bucket(table, result->client, result->sequence);

    result->next = *first;
    *first = at + 1;
}

static void forget_oldest(tb_ordered *table)
{
    uint32_t at = (uint32_t)(table->result_begin++ & (table->result_room - 1));
    const tb_result *result = &table->results[at];
    uint32_t *link = bucket(table, result->client, result->sequence);

    while (*link != at + 1) {
        link = &table->results[*link - 1].next;
    }
    *link = result->next;
}

static bool grow_results(tb_ordered *table)
{
    size_t room = table->result_room == 0 ? RESULTS_FIRST : table->result_room * 2;
    tb_ordered wider = {.results = malloc(room * sizeof(tb_result)), .buckets = calloc(room, sizeof(uint32_t))};

    if (wider.results == NULL || wider.buckets == NULL) {
        free(wider.results);
        free(wider.buckets);
        return false;
    }
    wider.result_room = room;
    for (uint64_t i = table->result_begin; i < table->result_end; i++) {
        wider.results[i & (room - 1)] = table->results[i & (table->result_room - 1)];
        link_result(&wider, i);
    }
    free(table->results);
    free(table->buckets);
    table->results = wider.results;
    table->buckets = wider.buckets;
    table->result_room = room;
    return true;
}

bool tb_ordered_remember(tb_ordered *table, const tb_result *result)
{
    if (table->result_end - table->result_begin == table->result_room) {
        if (table->result_room == TB_REMEMBERED) {
            forget_oldest(table);
        } else if (!grow_results(table)) {
            return false;
        }
    }
    table->results[table->result_end & (table->result_room - 1)] = *result;
    link_result(table, table->result_end++);
    return true;
}
