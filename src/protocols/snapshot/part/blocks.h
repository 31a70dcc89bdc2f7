/* The blocks into which format 3 divides a state, and how unchanged ones are found.
 *
 * An array has blocks of one size, which are compared by position. A process image has blocks of
 * whole pages, which are looked for by digest at every page, as rsync does: a mapping that grows
 * moves all pages behind it, but their blocks are still found. */
#ifndef CAIRN_SNAPSHOT_BLOCKS_H
#define CAIRN_SNAPSHOT_BLOCKS_H

#include "foundation/sealed/pieces.h"
#include "protocols/snapshot/part/part.h"

#define CAIRN_BLOCK_BYTES_MAX ((size_t)256 << 10)

/* A manifest stores this structure as it is. */
typedef struct cairn_block {
    cairn_digest digest;   /* of its bytes in memory */
    uint64_t frame_check;  /* images: XXH3-64 of its zstd frame */
    uint64_t offset;       /* in the file that stores it */
    uint32_t bytes;        /* in memory */
    uint32_t stored_bytes; /* in the file */
    uint32_t older;        /* 0: this file stores it; else the number of an older file, from 1 */
    uint32_t slot;         /* how many blocks of this state that file stores before it */
} cairn_block;

typedef struct cairn_blocks {
    cairn_block *items;
    size_t count;
    uint64_t offset, own_bytes; /* of those in this file, which follow each other */
    uint64_t older_bytes;       /* of the others, as they are stored */
} cairn_blocks;

static inline cairn_pieces cairn_pieces_of(const cairn_state *state)
{
    return (cairn_pieces){.data = state->data, .source = state->source, .bytes = state->bytes};
}

/* The size of the blocks of an array of so many bytes. The last one may be shorter. */
uint32_t cairn_array_block_bytes(uint64_t state_bytes);
/* Whether an array has enough blocks to share some with another snapshot. */
bool cairn_array_is_divided(uint64_t state_bytes);
cairn_digest cairn_image_block_digest(const char *data, size_t bytes);
/* Checks a block as it is stored. */
bool cairn_block_is_intact(const cairn_state *state, const cairn_block *block, const char *stored);
/* The end of the run that begins at `first`: blocks that follow each other in one file too. */
size_t cairn_blocks_run_end(const cairn_blocks *blocks, size_t first);

/* The same state in the previous part. */
typedef struct cairn_block_base {
    const cairn_state *state;
    const cairn_blocks *blocks;
    uint32_t number; /* that its own file gets as an older one */
    bool needs_half; /* as in cairn_part_contents */
} cairn_block_base;

/* Divides a state, and takes from `base` (or NULL) where its unchanged blocks are. Without a base,
 * or if too much has changed, it is left unhashed. The caller frees blocks->items, also after
 * an error. Only a failure to read the state sets `error`. `unwanted` may be NULL. */
cairn_status cairn_blocks_make(cairn_blocks *blocks, const cairn_state *state, bool is_incremental,
                               const cairn_block_base *base, const atomic_bool *unwanted, cairn_error *error);

#endif
