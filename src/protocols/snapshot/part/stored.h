/* A part as a file of format 3 stores it. Its range holds, each at a multiple of 64 bytes: the
 * blocks of each state that are not in an older file, in the order of names; the payloads of the
 * messages in flight, by sender; their vector clocks; and its stored manifest, which is
 *
 *   job, run, 1 if it is incremental; the manifest (manifest.h)
 *   for each state the number of its blocks, and the blocks (blocks.h)
 *   the digest of the payloads, and that of their vector clocks */
#ifndef CAIRN_SNAPSHOT_STORED_H
#define CAIRN_SNAPSHOT_STORED_H

#include "protocols/snapshot/part/blocks.h"
#include "protocols/snapshot/part/index.h"
#include "protocols/snapshot/part/manifest.h"

#define CAIRN_STORED_ALIGNMENT 64 /* so that elements can be used where they are mapped */

static inline uint64_t cairn_aligned(uint64_t offset, uint64_t alignment)
{
    return (offset + alignment - 1) / alignment * alignment;
}

typedef struct cairn_stored_bytes {
    uint64_t offset, bytes;
    cairn_digest digest;
    void *data; /* after cairn_stored_read_messages */
} cairn_stored_bytes;

typedef struct cairn_stored_part {
    const cairn_index *index;
    const cairn_index_part *row;
    cairn_manifest manifest; /* with job and run */
    bool is_incremental;
    cairn_blocks *blocks; /* for each state */
    cairn_stored_bytes payloads, vectors;
} cairn_stored_part;

/* stored.c */

void cairn_stored_pack(cairn_pack *pack, const cairn_stored_part *part);
/* Reads the manifest of a process or of CAIRN_PART_FIRST, and checks that all which it names lies
 * where it may. The caller frees the part even after an error. */
cairn_status cairn_stored_load(cairn_stored_part *part, const cairn_index *index, uint32_t process, cairn_error *error);
void cairn_stored_free(cairn_stored_part *part);

/* stored_read.c */

/* Sets the payloads and vector clocks of the messages. */
cairn_status cairn_stored_read_messages(cairn_stored_part *part, cairn_error *error);

/* What cairn_stored_check reads beside the blocks in the part's own range. */
enum {
    CAIRN_CHECK_OLDER = 1,   /* its blocks in older files */
    CAIRN_CHECK_REST = 2,    /* the rest of its range and the gap behind it; for the first part, all metadata */
    CAIRN_CHECK_IMAGE = 4,   /* its image, decompressed */
    CAIRN_CHECK_NO_IMAGE = 8 /* not its image at all, which the caller checks */
};
cairn_status cairn_stored_check(const cairn_stored_part *part, unsigned checks, cairn_error *error);
/* Reads those of `count` blocks that a new part would take from `base`. They have its numbers of
 * older files, in which the base itself comes last. A missing file does not end the check. */
cairn_status cairn_stored_check_inherited(const cairn_stored_part *base, const cairn_state *state,
                                          const cairn_block *blocks, size_t count, cairn_error *error);

/* It opens older files when it needs them. */
typedef struct cairn_block_reader {
    const cairn_stored_part *part;
    int older[CAIRN_OLDER_MAX];
    uint64_t cached[CAIRN_OLDER_MAX + 1]; /* for each file, where its pages in the cache begin */
    char *stored, *plain;
    void *zstd;
} cairn_block_reader;

cairn_block_reader cairn_block_reader_begin(const cairn_stored_part *part);
/* Reads `count` whole blocks of an image, and checks them. Without `data` they are not
 * decompressed. */
cairn_status cairn_block_read_image(cairn_block_reader *reader, const cairn_state *state, size_t first, size_t count,
                                    void *data, cairn_error *error);
/* Reads a range of any other state, and checks each block that it touches. */
cairn_status cairn_block_read(cairn_block_reader *reader, const cairn_state *state, uint64_t at, uint64_t bytes,
                              void *data, cairn_error *error);
/* Drops from the page cache what lies more than `kept_bytes` before a block that has been read. */
void cairn_block_drop_before(cairn_block_reader *reader, const cairn_block *block, uint64_t kept_bytes);
void cairn_block_reader_end(cairn_block_reader *reader);

#endif
