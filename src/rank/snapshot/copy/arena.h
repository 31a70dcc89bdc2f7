/* Memory for the copy of a rank's state. Its pages are brought in before they are needed, in huge
 * pages where those have 2 MiB, so that a copy takes no page faults. It never grows beyond the
 * rank's allowance (rank/runtime/allowance.h). */
#ifndef CAIRN_PROCESS_SNAPSHOT_COPY_ARENA_H
#define CAIRN_PROCESS_SNAPSHOT_COPY_ARENA_H

#include "foundation/arch/core.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

/* All zeros is an empty one. */
typedef struct cairn_arena {
    char *data;
    size_t bytes;
    bool is_discardable; /* the kernel may have taken some of its pages (discardable.h) */
} cairn_arena;

/* Resizes the arena for a copy of `wanted` bytes, and returns how many of them it can hold. Its
 * contents are lost. It stops growing when *is_wanted (may be NULL) becomes false. */
size_t cairn_arena_fit(cairn_arena *arena, size_t wanted, const atomic_bool *is_wanted);
/* Keeps the first `bytes` where they are. 0 frees it. */
void cairn_arena_shrink(cairn_arena *arena, size_t bytes);
/* Lets the kernel take the pages of an arena whose contents do not matter. */
void cairn_arena_offer(cairn_arena *arena);

#endif
