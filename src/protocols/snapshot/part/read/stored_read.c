/* Reading and checking the bytes of a part of format 3. HDF5 is never called. */
#include "protocols/snapshot/part/stored.h"

#include "foundation/base/meter.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/sealed/writeback.h"

#include <inttypes.h>
#include <unistd.h>
#include <zstd.h>

#define ZEROS_BYTES ((size_t)16 << 10)

static cairn_status mismatch(const cairn_stored_part *part, const char *path, const char *group, const char *name,
                             cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: rank %" PRIu64 ": %s/%s: checksum does not match", path,
                      part->row->process, group, name);
}

static cairn_status no_memory(const cairn_stored_part *part, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to read it", part->index->path);
}

/* ---------------------------------------------------------------- blocks */

cairn_block_reader cairn_block_reader_begin(const cairn_stored_part *part)
{
    cairn_block_reader reader = {.part = part};

    for (size_t i = 0; i < CAIRN_OLDER_MAX; i++) {
        reader.older[i] = -1;
    }
    return reader;
}

void cairn_block_reader_end(cairn_block_reader *reader)
{
    for (size_t i = 0; i < CAIRN_OLDER_MAX; i++) {
        cairn_close(&reader->older[i]);
    }
    (void)ZSTD_freeDCtx(reader->zstd);
    free(reader->stored);
    free(reader->plain);
}

static bool has_buffers(cairn_block_reader *reader, bool decompresses)
{
    if (reader->stored == NULL) {
        reader->stored = malloc(ZSTD_compressBound(CAIRN_BLOCK_BYTES_MAX));
    }
    if (decompresses && reader->plain == NULL) {
        reader->plain = malloc(CAIRN_BLOCK_BYTES_MAX);
    }
    if (decompresses && reader->zstd == NULL) {
        reader->zstd = ZSTD_createDCtx();
    }
    return reader->stored != NULL && (!decompresses || (reader->plain != NULL && reader->zstd != NULL));
}

static const char *path_of(char path[CAIRN_PATH_BYTES], const cairn_index *index, const cairn_block *block)
{
    return block->older == 0 ? index->path : cairn_older_path(path, index->path, &index->older[block->older - 1]);
}

static int fd_of(const cairn_block_reader *reader, const cairn_block *block)
{
    return block->older != 0 ? reader->older[block->older - 1] : reader->part->index->fd;
}

void cairn_block_drop_before(cairn_block_reader *reader, const cairn_block *block, uint64_t kept_bytes)
{
    if (block->offset >= kept_bytes) {
        cairn_drop_behind(fd_of(reader, block), &reader->cached[block->older], block->offset - kept_bytes);
    }
}

/* Reads `count` blocks that follow each other in one file, as they are stored, and checks them. */
static cairn_status read_stored(cairn_block_reader *reader, const cairn_state *state, const cairn_block *first,
                                size_t count, char *to, cairn_error *error)
{
    const cairn_index *index = reader->part->index;
    const cairn_block *last = &first[count - 1];
    char buffer[CAIRN_PATH_BYTES];
    const char *path = path_of(buffer, index, first);
    cairn_status status = CAIRN_OK;

    if (first->older != 0 && reader->older[first->older - 1] < 0) {
        status = cairn_older_open(&reader->older[first->older - 1], path, &index->older[first->older - 1], error);
    }
    if (status == CAIRN_OK) {
        status = cairn_read_at(fd_of(reader, first), to, (size_t)(last->offset - first->offset) + last->stored_bytes,
                               first->offset, path, error);
    }
    for (const cairn_block *block = first; status == CAIRN_OK && block <= last; block++) {
        status = cairn_block_is_intact(state, block, to) ? CAIRN_OK
                                                         : mismatch(reader->part, path, "state", state->name, error);
        to += block->stored_bytes;
    }
    return status;
}

/* How many of `count` blocks one read takes: few enough to be hashed while they are in the cache. */
static size_t count_adjacent(const cairn_block *first, size_t count)
{
    uint64_t bytes = first->stored_bytes;
    size_t taken = 1;

    while (taken < count && first[taken].older == first->older && first[taken].offset == first->offset + bytes &&
           bytes + first[taken].stored_bytes <= CAIRN_BLOCK_BYTES_MAX) {
        bytes += first[taken++].stored_bytes;
    }
    return taken;
}

static cairn_status decompress(const cairn_block_reader *reader, const cairn_state *state, const cairn_block *block,
                               const char *frame, char *to, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (ZSTD_decompressDCtx(reader->zstd, to, block->bytes, frame, block->stored_bytes) != block->bytes ||
        !cairn_digest_equal(cairn_image_block_digest(to, block->bytes), block->digest)) {
        return mismatch(reader->part, path_of(path, reader->part->index, block), "state", state->name, error);
    }
    return CAIRN_OK;
}

/* Reads whole blocks into `to`, or only checks them if that is NULL. */
static cairn_status read_blocks(cairn_block_reader *reader, const cairn_state *state, const cairn_block *block,
                                size_t count, char *to, unsigned checks, cairn_error *error)
{
    const bool decompresses = state->kind == CAIRN_STATE_CAPTURED && (checks & CAIRN_CHECK_IMAGE) != 0;
    const bool is_direct = to != NULL && !decompresses;
    cairn_status status = is_direct || has_buffers(reader, decompresses) ? CAIRN_OK : no_memory(reader->part, error);

    while (status == CAIRN_OK && count > 0) {
        const size_t taken = count_adjacent(block, count);
        const bool is_read = block->older == 0 || (checks & CAIRN_CHECK_OLDER) != 0;
        const char *frame = reader->stored;

        if (is_read) {
            status = read_stored(reader, state, block, taken, is_direct ? to : reader->stored, error);
        }
        for (size_t i = 0; status == CAIRN_OK && i < taken; i++, block++) {
            if (is_read && decompresses) {
                status = decompress(reader, state, block, frame, to != NULL ? to : reader->plain, error);
                frame += block->stored_bytes;
            }
            to = to != NULL ? to + block->bytes : NULL;
            cairn_meter_add(CAIRN_METER_READ, block->bytes);
        }
        count -= taken;
    }
    return status;
}

cairn_status cairn_block_read_image(cairn_block_reader *reader, const cairn_state *state, size_t first, size_t count,
                                    void *data, cairn_error *error)
{
    const cairn_blocks *blocks = &reader->part->blocks[state - reader->part->manifest.states];
    const unsigned checks = CAIRN_CHECK_OLDER | (data != NULL ? CAIRN_CHECK_IMAGE : 0);

    return read_blocks(reader, state, &blocks->items[first], count, data, checks, error);
}

cairn_status cairn_block_read(cairn_block_reader *reader, const cairn_state *state, uint64_t at, uint64_t bytes,
                              void *data, cairn_error *error)
{
    const cairn_blocks *blocks = &reader->part->blocks[state - reader->part->manifest.states];
    const unsigned checks = CAIRN_CHECK_OLDER;
    const uint64_t block_bytes = cairn_array_block_bytes(state->bytes);
    char *to = data;
    cairn_status status = CAIRN_OK;

    if (bytes == state->bytes) {
        return read_blocks(reader, state, blocks->items, blocks->count, to, checks, error);
    }
    while (status == CAIRN_OK && bytes > 0) {
        const cairn_block *block = &blocks->items[at / block_bytes];
        const uint64_t skipped = at % block_bytes;
        uint64_t taken = bytes / block_bytes * block_bytes;

        if (skipped == 0 && taken > 0) {
            status = read_blocks(reader, state, block, (size_t)(taken / block_bytes), to, checks, error);
        } else {
            taken = bytes < block->bytes - skipped ? bytes : block->bytes - skipped;
            status = read_blocks(reader, state, block, 1, NULL, checks, error);
            if (status == CAIRN_OK) {
                memcpy(to, reader->stored + skipped, (size_t)taken);
            }
        }
        at += taken;
        to += taken;
        bytes -= taken;
    }
    return status;
}

cairn_status cairn_stored_check_inherited(const cairn_stored_part *base, const cairn_state *state,
                                          const cairn_block *blocks, size_t count, cairn_error *error)
{
    cairn_block_reader reader = cairn_block_reader_begin(base);
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) && i < count; i++) {
        cairn_block block = blocks[i];

        if (block.older != 0) {
            block.older = block.older > base->index->head.older_count ? 0 : block.older;
            status = read_blocks(&reader, state, &block, 1, NULL, CAIRN_CHECK_OLDER, error);
            cairn_block_drop_before(&reader, &block, 0);
        }
    }
    cairn_block_reader_end(&reader);
    return status;
}

/* ---------------------------------------------------------------- messages */

/* The caller frees *data even after an error. */
static cairn_status load_bytes(const cairn_stored_part *part, const cairn_stored_bytes *stored, void **data,
                               cairn_error *error)
{
    const cairn_index *index = part->index;
    const size_t bytes = (size_t)stored->bytes;

    *data = malloc(bytes + 1);
    if (*data == NULL) {
        return no_memory(part, error);
    }
    const cairn_status status = cairn_read_at(index->fd, *data, bytes, stored->offset, index->path, error);

    if (status == CAIRN_OK && !cairn_digest_equal(cairn_digest_of(*data, bytes), stored->digest)) {
        return mismatch(part, index->path, "channels", stored == &part->payloads ? "payload" : "vector", error);
    }
    return status;
}

cairn_status cairn_stored_read_messages(cairn_stored_part *part, cairn_error *error)
{
    const cairn_manifest *manifest = &part->manifest;
    cairn_status status = load_bytes(part, &part->payloads, &part->payloads.data, error);

    if (status == CAIRN_OK) {
        status = load_bytes(part, &part->vectors, &part->vectors.data, error);
    }
    const char *payload = part->payloads.data;
    const uint64_t *vector = part->vectors.data;

    for (size_t i = 0; status == CAIRN_OK && i < manifest->message_count; i++) {
        cairn_in_flight *message = &manifest->messages[i];

        message->payload = payload;
        payload += message->bytes;
        if (message->vector != NULL) {
            message->vector = vector;
            vector += manifest->head.count;
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the rest */

/* The gap behind an image can be as long as the image, so holes are skipped. */
static cairn_status check_zeros(const cairn_index *index, uint64_t at, uint64_t end, cairn_error *error)
{
    char piece[ZEROS_BYTES];
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && at < end) {
        const off_t data = end - at > sizeof piece ? lseek(index->fd, (off_t)at, SEEK_DATA) : -1;

        if (data > (off_t)at) {
            at = (uint64_t)data;
            continue;
        }
        const size_t bytes = end - at < sizeof piece ? (size_t)(end - at) : sizeof piece;

        status = cairn_read_at(index->fd, piece, bytes, at, index->path, error);
        if (status == CAIRN_OK && (piece[0] != 0 || memcmp(piece, piece + 1, bytes - 1) != 0)) {
            status =
                cairn_fail(error, CAIRN_E_CORRUPT, "%s: the padding at byte %" PRIu64 " is damaged", index->path, at);
        }
        at += bytes;
    }
    return status;
}

static cairn_status check_padding(const cairn_index *index, uint64_t offset, uint64_t bytes, cairn_error *error)
{
    return check_zeros(index, offset + bytes, cairn_aligned(offset + bytes, CAIRN_STORED_ALIGNMENT), error);
}

static cairn_status check_rest_of_range(const cairn_stored_part *part, cairn_error *error)
{
    const cairn_index *index = part->index;
    const cairn_index_part *row = part->row;
    const bool is_last = row == &index->parts[index->head.part_count - 1];
    cairn_status status =
        check_zeros(index, row->offset + row->bytes, is_last ? index->head.view_offset : row[1].offset, error);

    for (size_t i = 0; status == CAIRN_OK && i < part->manifest.state_count; i++) {
        status = check_padding(index, part->blocks[i].offset, part->blocks[i].own_bytes, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < 2; i++) {
        const cairn_stored_bytes *stored = i == 0 ? &part->payloads : &part->vectors;
        void *data = NULL;

        status = load_bytes(part, stored, &data, error);
        free(data);
        if (status == CAIRN_OK) {
            status = check_padding(index, stored->offset, stored->bytes, error);
        }
    }
    return status;
}

/* HDF5 tools reach the unchanged blocks through the metadata of the older files. */
static cairn_status check_older_view(const cairn_index *index, const cairn_index_older *older, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_index of_older = {.fd = -1};
    cairn_status status = cairn_older_open(&of_older.fd, cairn_older_path(path, index->path, older), older, error);

    if (status == CAIRN_OK) {
        status = cairn_index_read(&of_older, of_older.fd, path, older->seal, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_index_check_view(&of_older, error);
    }
    cairn_index_close(&of_older);
    return status;
}

static cairn_status check_metadata(const cairn_index *index, unsigned checks, cairn_error *error)
{
    cairn_status status = check_zeros(index, cairn_index_end(index), index->parts[0].offset, error);

    if (status == CAIRN_OK) {
        status = cairn_index_check_view(index, error);
    }
    for (size_t i = 0; status == CAIRN_OK && (checks & CAIRN_CHECK_OLDER) != 0 && i < index->head.older_count; i++) {
        status = check_older_view(index, &index->older[i], error);
    }
    return status;
}

cairn_status cairn_stored_check(const cairn_stored_part *part, unsigned checks, cairn_error *error)
{
    cairn_block_reader reader = cairn_block_reader_begin(part);
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < part->manifest.state_count; i++) {
        cairn_meter_add(CAIRN_METER_TO_CHECK, part->manifest.states[i].bytes);
    }
    for (size_t i = 0; status == CAIRN_OK && i < part->manifest.state_count; i++) {
        const cairn_state *state = &part->manifest.states[i];

        if (state->kind != CAIRN_STATE_CAPTURED || (checks & CAIRN_CHECK_NO_IMAGE) == 0) {
            status = read_blocks(&reader, state, part->blocks[i].items, part->blocks[i].count, NULL, checks, error);
        }
    }
    cairn_block_reader_end(&reader);
    if (status != CAIRN_OK || (checks & CAIRN_CHECK_REST) == 0) {
        return status;
    }
    status = check_rest_of_range(part, error);
    return status == CAIRN_OK && part->row == part->index->parts ? check_metadata(part->index, checks, error) : status;
}
