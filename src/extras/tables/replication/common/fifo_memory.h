/* Memory for records that are freed in the order in which they came. They lie side by side, so the
 * processor fetches them ahead, and blocks are used again without the kernel. Begins as zeros. */
#ifndef CAIRN_REPLICATE_FIFO_MEMORY_H
#define CAIRN_REPLICATE_FIFO_MEMORY_H

#include "extras/tables/replication/common/limits.h"

#include <stddef.h>
#include <stdlib.h>

typedef struct tb_block {
    struct tb_block *next;
    size_t room, used; /* bytes */
    size_t records;    /* that are not freed yet */
    unsigned char data[];
} tb_block;

typedef struct tb_fifo_memory {
    tb_block *oldest, *newest;
    tb_block *spare; /* empty ones of TB_BLOCK_BYTES */
    size_t spare_count;
} tb_fifo_memory;

static inline tb_block *tb_fifo_new_block(tb_fifo_memory *m, size_t bytes)
{
    size_t room = bytes > TB_BLOCK_BYTES ? bytes : TB_BLOCK_BYTES;
    tb_block *block = m->spare;

    if (block != NULL && room == TB_BLOCK_BYTES) {
        m->spare = block->next;
        m->spare_count--;
    } else {
        block = malloc(sizeof *block + room);
    }
    if (block != NULL) {
        *block = (tb_block){.room = room};
    }
    return block;
}

/* Not aligned. NULL: no memory. */
static inline void *tb_fifo_take(tb_fifo_memory *m, size_t bytes)
{
    tb_block *block = m->newest;

    if (block == NULL || bytes > block->room - block->used) {
        block = tb_fifo_new_block(m, bytes);
        if (block == NULL) {
            return NULL;
        }
        *(m->newest == NULL ? &m->oldest : &m->newest->next) = block;
        m->newest = block;
    }
    block->records++;
    block->used += bytes;
    return block->data + block->used - bytes;
}

static inline void tb_fifo_free_oldest(tb_fifo_memory *m)
{
    tb_block *block = m->oldest;

    if (--block->records > 0) {
        return;
    }
    m->oldest = block->next;
    m->newest = m->oldest == NULL ? NULL : m->newest;
    if (block->room == TB_BLOCK_BYTES && m->spare_count < TB_KEEP_BYTES / TB_BLOCK_BYTES) {
        block->next = m->spare;
        m->spare = block;
        m->spare_count++;
    } else {
        free(block);
    }
}

/* All records are freed already. */
static inline void tb_fifo_end(tb_fifo_memory *m)
{
    while (m->spare != NULL) {
        tb_block *next = m->spare->next;

        free(m->spare);
        m->spare = next;
    }
    m->spare_count = 0;
}

#endif
