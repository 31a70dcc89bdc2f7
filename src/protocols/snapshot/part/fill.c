/* A process writes its range of a part file (stored.h). */
#include "foundation/base/xxh3.h"
#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/part/draft.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include <zstd.h>

#define GATHER_BYTES ((size_t)1 << 20)
#define DIRECT_BYTES ((size_t)256 << 10) /* longer pieces are not gathered */
#define ZSTD_LEVEL   1

typedef struct filler {
    cairn_sealed_writer writer;
    const cairn_part_place *place;
    uint64_t at; /* of the next byte, behind the gathered ones */
    char gathered[GATHER_BYTES];
    size_t gathered_bytes;
    char plain[CAIRN_BLOCK_BYTES_MAX], frame[ZSTD_COMPRESSBOUND(CAIRN_BLOCK_BYTES_MAX)];
    cairn_error *error;
} filler;

static cairn_status flush(filler *fill)
{
    const cairn_extent extent = {fill->at - fill->gathered_bytes, fill->gathered_bytes, fill->gathered};

    fill->gathered_bytes = 0;
    return cairn_sealed_write(&fill->writer, extent, fill->error);
}

static cairn_status put(filler *fill, const void *data, uint64_t bytes)
{
    cairn_status status = CAIRN_OK;

    if (bytes > fill->place->offset + fill->place->capacity - fill->at) {
        return cairn_fail(fill->error, CAIRN_E_INVALID, "%s: a part does not fit its place", fill->writer.temporary);
    }
    if (bytes >= DIRECT_BYTES || bytes > GATHER_BYTES - fill->gathered_bytes) {
        status = flush(fill);
    }
    if (status == CAIRN_OK && bytes >= DIRECT_BYTES) {
        status = cairn_sealed_write(&fill->writer, (cairn_extent){fill->at, bytes, data}, fill->error);
    } else if (status == CAIRN_OK && bytes > 0) {
        memcpy(fill->gathered + fill->gathered_bytes, data, (size_t)bytes);
        fill->gathered_bytes += (size_t)bytes;
    }
    fill->at += bytes;
    return status;
}

static cairn_status pad(filler *fill)
{
    static const char zeros[CAIRN_STORED_ALIGNMENT];

    return put(fill, zeros, cairn_aligned(fill->at, CAIRN_STORED_ALIGNMENT) - fill->at);
}

/* Writes blocks of an array that follow each other, and hashes each while it is in the cache. */
static cairn_status put_run(filler *fill, cairn_block *blocks, size_t count, const char *data, bool hashes)
{
    const uint64_t start = fill->at;
    uint64_t end = start;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < count; i++) {
        blocks[i].offset = end;
        end += blocks[i].bytes;
    }
    for (size_t next = 0; status == CAIRN_OK && fill->at < end;) {
        const uint64_t boundary = cairn_aligned(fill->at + 1, CAIRN_WRITE_BYTES);

        status = put(fill, data + (fill->at - start), (boundary < end ? boundary : end) - fill->at);
        for (; hashes && next < count && blocks[next].offset + blocks[next].bytes <= fill->at; next++) {
            blocks[next].digest = cairn_digest_of(data + (blocks[next].offset - start), blocks[next].bytes);
        }
    }
    return status;
}

static cairn_status put_array(filler *fill, const cairn_state *state, const cairn_blocks *blocks)
{
    const uint64_t block_bytes = cairn_array_block_bytes(state->bytes);
    cairn_status status = CAIRN_OK;

    for (size_t first = 0, end = 0; status == CAIRN_OK && first < blocks->count; first = end) {
        end = cairn_blocks_run_end(blocks, first);
        if (blocks->items[first].older == 0) {
            status = put_run(fill, &blocks->items[first], end - first,
                             (const char *)state->data + (first * block_bytes), !blocks->is_hashed);
        }
    }
    return status;
}

static bool is_unwanted(const filler *fill)
{
    return fill->writer.unwanted != NULL && atomic_load(fill->writer.unwanted);
}

static cairn_status stopped(const filler *fill)
{
    return cairn_fail(fill->error, CAIRN_E_STOPPED, "%s: not wanted any more", fill->writer.temporary);
}

/* The block is copied first, because the pages of an unwanted part may be released meanwhile. */
static cairn_status put_frame(filler *fill, ZSTD_CCtx *zstd, cairn_block *block, const char *data)
{
    if (is_unwanted(fill)) {
        return stopped(fill);
    }
    memcpy(fill->plain, data, block->bytes);
    const size_t stored =
        ZSTD_compressCCtx(zstd, fill->frame, sizeof fill->frame, fill->plain, block->bytes, ZSTD_LEVEL);

    if (ZSTD_isError(stored)) {
        return cairn_fail(fill->error, CAIRN_E_NOMEM, "%s: cannot compress: %s", fill->writer.temporary,
                          ZSTD_getErrorName(stored));
    }
    block->offset = fill->at;
    block->stored_bytes = (uint32_t)stored;
    block->frame_check = XXH3_64bits(fill->frame, stored);
    return put(fill, fill->frame, stored);
}

static cairn_status put_image(filler *fill, const cairn_state *state, const cairn_blocks *blocks)
{
    ZSTD_CCtx *zstd = ZSTD_createCCtx();
    const char *data = state->data;
    cairn_status status = CAIRN_OK;

    if (zstd == NULL) {
        return cairn_fail(fill->error, CAIRN_E_NOMEM, "%s: no memory to compress an image", fill->writer.temporary);
    }
    for (size_t i = 0; status == CAIRN_OK && i < blocks->count; i++) {
        if (blocks->items[i].older == 0) {
            status = put_frame(fill, zstd, &blocks->items[i], data);
        }
        data += blocks->items[i].bytes;
    }
    (void)ZSTD_freeCCtx(zstd);
    return status;
}

static cairn_status put_state(filler *fill, const cairn_state *state, const cairn_blocks *blocks)
{
    uint32_t slot = 0;

    for (size_t i = 0; i < blocks->count; i++) {
        cairn_block *block = &blocks->items[i];

        block->older = block->older != 0 ? fill->place->older[block->older - 1] : 0;
        block->slot = block->older != 0 ? block->slot : slot++;
    }
    const cairn_status status =
        state->kind == CAIRN_STATE_CAPTURED ? put_image(fill, state, blocks) : put_array(fill, state, blocks);

    return status == CAIRN_OK ? pad(fill) : status;
}

static cairn_status put_messages(filler *fill, const cairn_manifest *manifest, bool of_vectors, cairn_digest *digest)
{
    const size_t vector_bytes = manifest->head.count * sizeof(uint64_t);
    XXH3_state_t *hash = XXH3_createState();
    cairn_status status = CAIRN_OK;

    if (hash == NULL) {
        return cairn_fail(fill->error, CAIRN_E_NOMEM, "%s: no memory for a checksum", fill->writer.temporary);
    }
    (void)XXH3_128bits_reset(hash);
    for (size_t i = 0; status == CAIRN_OK && i < manifest->message_count; i++) {
        const cairn_in_flight *message = &manifest->messages[i];
        const void *data = of_vectors ? message->vector : message->payload;
        const size_t bytes = of_vectors ? vector_bytes : (size_t)message->bytes;

        if (data != NULL) {
            status = put(fill, data, bytes);
            (void)XXH3_128bits_update(hash, data, bytes);
        }
    }
    const XXH128_hash_t value = XXH3_128bits_digest(hash);

    *digest = (cairn_digest){value.high64, value.low64};
    (void)XXH3_freeState(hash);
    return status == CAIRN_OK ? pad(fill) : status;
}

static cairn_status put_manifest(filler *fill, const cairn_stored_part *part, cairn_part_receipt *receipt)
{
    cairn_pack pack = {0};
    cairn_status status;

    cairn_stored_pack(&pack, part);
    if (cairn_pack_ok(&pack)) {
        status = put(fill, pack.data, pack.bytes);
        *receipt =
            (cairn_part_receipt){fill->at - fill->place->offset, pack.bytes, cairn_digest_of(pack.data, pack.bytes)};
    } else {
        status = cairn_fail(fill->error, CAIRN_E_NOMEM, "%s: no memory for a manifest", fill->writer.temporary);
    }
    free(pack.data);
    return status == CAIRN_OK ? flush(fill) : status;
}

static cairn_status put_part(filler *fill, cairn_stored_part *part, cairn_part_receipt *receipt)
{
    const cairn_manifest *manifest = &part->manifest;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < manifest->state_count; i++) {
        status = put_state(fill, &manifest->states[i], &part->blocks[i]);
    }
    status = status == CAIRN_OK ? put_messages(fill, manifest, false, &part->payloads.digest) : status;
    status = status == CAIRN_OK ? put_messages(fill, manifest, true, &part->vectors.digest) : status;
    status = status == CAIRN_OK ? put_manifest(fill, part, receipt) : status;
    /* The caller's memory may have changed since it was hashed. */
    return status == CAIRN_OK && is_unwanted(fill) ? stopped(fill) : status;
}

cairn_status cairn_draft_fill(cairn_part_draft *draft, const char *path, const cairn_part_place *place, bool syncs,
                              cairn_part_receipt *receipt, cairn_error *error)
{
    const cairn_part_head *head = &draft->part.manifest.head;
    cairn_part_receipt made = {0};
    filler *fill = malloc(sizeof *fill);

    if (fill == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    cairn_status status = cairn_sealed_join(&fill->writer, path, place->offset, error);

    fill->writer.unwanted = head->unwanted;
    fill->writer.rests_until = head->rests_until;
    fill->place = place;
    fill->at = place->offset;
    fill->gathered_bytes = 0;
    fill->error = error;
    if (status == CAIRN_OK) {
        status = put_part(fill, &draft->part, &made);
    }
    if (status == CAIRN_OK && !syncs) {
        (void)sync_file_range(fill->writer.fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    } else if (status == CAIRN_OK && fdatasync(fill->writer.fd) != 0) {
        status = cairn_fail_errno(error, errno, fill->writer.temporary, "sync");
    }
    if (status == CAIRN_OK) {
        *receipt = made;
    }
    cairn_sealed_leave(&fill->writer);
    free(fill);
    return status;
}

cairn_status cairn_part_fill(cairn_part_draft *draft, const char *path, const cairn_part_place *place,
                             cairn_part_receipt *receipt, cairn_error *error)
{
    return cairn_draft_fill(draft, path, place, true, receipt, error);
}
