/* First in, first out, of items of one size. Begins as zeros; free() its items. */
#ifndef CAIRN_REPLICATE_QUEUE_H
#define CAIRN_REPLICATE_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

typedef struct tb_queue {
    unsigned char *items;
    size_t first, count, room;
} tb_queue;

static inline void *tb_queue_at(const tb_queue *q, size_t which, size_t bytes)
{
    return q->items + (q->first + which) * bytes;
}

static inline bool tb_queue_add(tb_queue *q, const void *item, size_t bytes)
{
    if (q->first + q->count == q->room) {
        size_t room = q->count * 2 + 16;
        unsigned char *items = malloc(room * bytes);

        if (items == NULL) {
            return false;
        }
        if (q->count > 0) {
            memcpy(items, q->items + q->first * bytes, q->count * bytes);
        }
        free(q->items);
        q->items = items;
        q->room = room;
        q->first = 0;
    }
    memcpy(tb_queue_at(q, q->count++, bytes), item, bytes);
    return true;
}

static inline void tb_queue_drop(tb_queue *q)
{
    q->count--;
    q->first = q->count == 0 ? 0 : q->first + 1;
}

#endif
