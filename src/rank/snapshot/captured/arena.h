/* The arena that the next cut with captured state will use. Its size follows the state's.
 *
 * Pages are brought in before they are needed, so that a capture takes no page faults. An arena
 * grows by mremap, which copies nothing, and never beyond the memory that is available. */
#ifndef CAIRN_PROCESS_SNAPSHOT_CAPTURED_ARENA_H
#define CAIRN_PROCESS_SNAPSHOT_CAPTURED_ARENA_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* As from cairn_arena_new. All zeros is an empty one. */
typedef struct sized_arena {
    char *data;
    size_t bytes;
} sized_arena;

/* Both keep the contents, but may move them. If they fail, the arena keeps its size.
 * cairn_arena_extend only maps; cairn_arena_grow brings the pages in, if memory is available. */
bool cairn_arena_extend(sized_arena *arena, size_t bytes);
bool cairn_arena_grow(sized_arena *arena, size_t bytes);
bool cairn_arena_fits(size_t bytes);
/* Shrinks an arena that is much larger than `used`. It does not move. */
void cairn_arena_trim(sized_arena *arena, size_t used);

typedef struct next_arena {
    pthread_mutex_t mutex;
    sized_arena arena;
    atomic_bool preparing; /* a snapshot is near */
    uint64_t plenty;       /* an idle arena is freed when less memory is available */
} next_arena;

void cairn_next_arena_init(next_arena *next);
void cairn_next_arena_free(next_arena *next);
/* Both end `preparing`, and wait for one step of it at most. Of two arenas the larger one stays. */
sized_arena cairn_next_arena_take(next_arena *next);
void cairn_next_arena_put(next_arena *next, sized_arena arena);
/* For the writer: while `preparing`, grows the arena to `bytes`. Otherwise frees it if memory is
 * scarce, since the program may need that memory before the next snapshot does. */
void cairn_next_arena_maintain(next_arena *next, size_t bytes);

#endif
