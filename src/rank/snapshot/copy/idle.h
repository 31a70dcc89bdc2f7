/* The arena that no cut has at the moment, and that the next one will use. The writer's thread
 * prepares it when a snapshot is near. */
#ifndef CAIRN_PROCESS_SNAPSHOT_COPY_IDLE_H
#define CAIRN_PROCESS_SNAPSHOT_COPY_IDLE_H

#include "rank/snapshot/copy/arena.h"

#include <pthread.h>

typedef struct idle_arena {
    pthread_mutex_t mutex;
    cairn_arena arena;
    bool is_offered; /* all of it is discardable */
    atomic_bool is_preparing;
    atomic_size_t bytes; /* of the arena, for a look without the mutex */
} idle_arena;

void cairn_idle_arena_init(idle_arena *idle);
void cairn_idle_arena_free(idle_arena *idle);
/* Both end `is_preparing`, and wait for one step of it at most. Of two arenas the larger one
 * stays. */
cairn_arena cairn_idle_arena_take(idle_arena *idle);
void cairn_idle_arena_put(idle_arena *idle, cairn_arena arena);
/* For the writer: fits the arena to a copy of this size, as long as `is_preparing`. */
void cairn_idle_arena_prepare(idle_arena *idle, size_t bytes);
/* Neither waits for the writer. The first makes the arena discardable, the second frees its end. */
void cairn_idle_arena_offer(idle_arena *idle);
void cairn_idle_arena_reduce(idle_arena *idle, size_t bytes);

#endif
