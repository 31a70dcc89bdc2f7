#include "mpi/handles/handles.h"

#include <pthread.h>
#include <stdlib.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static handle_slot *slot_at(const handle_table *table, uint32_t index)
{
    return &table->chunks[index >> HANDLE_CHUNK_BITS][index % HANDLE_CHUNK];
}

/* Puts a new slot on the list of free ones, if it can. */
static void grow(handle_table *table)
{
    const uint32_t index = table->count;

    if (index == 1U << HANDLE_INDEX_BITS) {
        return;
    }
    handle_slot **chunk = &table->chunks[index >> HANDLE_CHUNK_BITS];

    if (*chunk == NULL) {
        *chunk = calloc(HANDLE_CHUNK, sizeof **chunk);
    }
    if (*chunk != NULL) {
        table->first_free = index + 1;
        table->count = index + 1;
    }
}

int handle_new(handle_table *table, handle_kind kind, void *object)
{
    uint32_t handle = 0;

    (void)pthread_mutex_lock(&lock);
    if (table->first_free == 0) {
        grow(table);
    }
    if (table->first_free != 0) {
        handle_slot *slot = slot_at(table, table->first_free - 1);

        handle = handle_first(kind) + table->first_free - 1;
        table->first_free = slot->next_free;
        slot->object = object;
    }
    (void)pthread_mutex_unlock(&lock);
    return (int)handle;
}

void handle_drop(handle_table *table, handle_kind kind, intptr_t handle)
{
    const uint32_t index = (uint32_t)handle - handle_first(kind);

    (void)pthread_mutex_lock(&lock);
    *slot_at(table, index) = (handle_slot){.next_free = table->first_free};
    table->first_free = index + 1;
    (void)pthread_mutex_unlock(&lock);
}
