/* Memory without a name, which other processes of the same user can map as long as its owner keeps
 * the descriptor. Nothing is left behind, however a process ends, and /dev/shm sets no limit. */
#ifndef CAIRN_OS_MEMORY_SHARED_H
#define CAIRN_OS_MEMORY_SHARED_H

#include <stddef.h>
#include <stdint.h>

/* What the owner tells a process with the same cairn_place (os/host.h). */
typedef struct cairn_shared_id {
    uint64_t key; /* random, and also the first bytes of the memory; 0: there is none */
    int32_t pid, fd;
} cairn_shared_id;

/* Returns zeroed memory but for the key, or NULL, and then id->key is 0. The caller unmaps it, and
 * closes id->fd. */
void *cairn_shared_create(const char *name, size_t bytes, cairn_shared_id *id);
/* NULL: that memory is gone, has another size, or may not be opened. The caller unmaps it. */
void *cairn_shared_map(const cairn_shared_id *id, size_t bytes);

#endif
