/* The bytes of a cut's arrays and captured state. Their end is copied, as far as the memory
 * reaches. Their beginning is *lent*: the writer reads it from where it lies, and its owner must
 * leave it unchanged until it is *returned*. A copy may be discardable (discardable.h).
 *
 * The writer gets both through the states' sources, whose `release` fails if a page was lost. All
 * other functions are for one thread at a time. */
#ifndef CAIRN_PROCESS_SNAPSHOT_COPY_COPY_H
#define CAIRN_PROCESS_SNAPSHOT_COPY_COPY_H

#include "protocols/snapshot/part/part.h"
#include "rank/snapshot/copy/arena.h"

typedef struct cairn_copy cairn_copy;

typedef struct cairn_copy_order {
    /* An array is at its `data`. A captured state comes last, and is read from its `source`; the
     * arrays before it are never lent. States of bytes are left alone. */
    cairn_state *states;
    size_t state_count;
    uint64_t late_bytes; /* the end of the captured state, which only cairn_copy_finish may read */
    /* It holds cairn_copy_least_bytes at least, and stays where it is until the copy is freed. */
    cairn_arena *arena;
    /* Asked during the copy: whether to make it discardable. NULL: never. */
    bool (*is_memory_scarce)(void);
    /* Nothing is lent any more. Called once if the copy was taken, in any thread. May be NULL. */
    void (*returned)(void *context);
    void *context;
} cairn_copy_order;

/* The memory that a whole copy of these states takes, and that the smallest one does. */
size_t cairn_copy_whole_bytes(const cairn_state *states, size_t count);
size_t cairn_copy_least_bytes(const cairn_state *states, size_t count);

/* Afterwards a state has `data` if it is wholly copied, and a `source` unless the copy is small and
 * whole. CAIRN_E_NOMEM, and the errors of the captured state's source. */
cairn_status cairn_copy_take(cairn_copy **out, const cairn_copy_order *order, cairn_error *error);
/* Copies the late bytes, unless they are lent. */
cairn_status cairn_copy_finish(cairn_copy *copy, cairn_error *error);
/* Returns what is lent at once. The writer fails if it still needs it. */
void cairn_copy_revoke(cairn_copy *copy);
void cairn_copy_free(cairn_copy *copy); /* NULL-safe */

typedef struct cairn_copy_status {
    uint64_t copied_bytes, lent_bytes;
    uint64_t reads;     /* by the writer, so far */
    double returned_at; /* cairn_monotonic(); 0: not yet */
    bool is_lost;       /* the writer has found a page missing */
} cairn_copy_status;

cairn_copy_status cairn_copy_get_status(const cairn_copy *copy);

/* Makes up to so many more bytes discardable. */
void cairn_copy_offer(cairn_copy *copy, size_t bytes);
/* Reads from the next so many bytes of a whole, discardable copy, in turn. The kernel then takes
 * page cache that is not in use before it takes the copy. */
void cairn_copy_refresh(cairn_copy *copy, size_t bytes);
/* Keeps a whole copy until it is offered again, so that its `data` can be read. False: it is
 * lost. */
bool cairn_copy_pin(cairn_copy *copy);

#endif
