/* Reads the compressed process image in a part of format 2 (chunked.h has the layout). The file may
 * be damaged, so its table of chunks is checked before any size in it is used. A restore reads the
 * chunks in any order and some of them twice, while the image's one checksum needs them in order.
 * So a chunk is hashed when its turn has come, and a chunk that is read again must be unchanged. */
#include "foundation/sealed/chunked.h"

#include "foundation/base/xxh3.h"

#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#define CHUNK_BYTES_MAX ((uint64_t)1 << 30)

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t count_chunks(uint64_t bytes, uint64_t chunk_bytes)
{
    return (bytes / chunk_bytes) + (bytes % chunk_bytes != 0);
}

static cairn_digest digest_of(const XXH3_state_t *hash)
{
    const XXH128_hash_t value = XXH3_128bits_digest(hash);

    return (cairn_digest){value.high64, value.low64};
}

static cairn_status damaged(const cairn_sealed_reader *reader, const cairn_chunked *dataset, const char *what,
                            cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: %s", reader->path, dataset->name, what);
}

static bool get_size(hid_t dataset, uint64_t *bytes)
{
    const hid_t type = H5Dget_type(dataset);
    const hid_t space = H5Dget_space(dataset);
    hsize_t size = 0;
    const bool is_bytes = type >= 0 && space >= 0 && H5Tequal(type, H5T_STD_U8LE) > 0 &&
                          H5Sget_simple_extent_ndims(space) == 1 && H5Sget_simple_extent_dims(space, &size, NULL) == 1;

    (void)H5Sclose(space);
    (void)H5Tclose(type);
    *bytes = size;
    return is_bytes && size <= PTRDIFF_MAX;
}

static cairn_status check_table(const cairn_sealed_reader *reader, cairn_chunked *out, cairn_error *error)
{
    for (uint64_t i = 0; i < out->chunk_count; i++) {
        const uint64_t offset = out->table[2 * i];
        const uint64_t stored = out->table[(2 * i) + 1];

        if (offset < CAIRN_SEAL_BYTES || offset > reader->bytes || stored > reader->bytes - offset ||
            stored > reader->bytes - out->stored_bytes) {
            return damaged(reader, out, "a chunk lies outside the file", error);
        }
        /* A block of zstd takes at least 4 bytes. So the file also bounds the uncompressed size. */
        if (stored > ZSTD_compressBound((size_t)out->chunk_bytes) ||
            stored < out->chunk_bytes / ZSTD_BLOCKSIZE_MAX * 4 || stored == 0) {
            return damaged(reader, out, "a chunk has an impossible size", error);
        }
        out->stored_bytes += stored;
    }
    return CAIRN_OK;
}

static cairn_status inspect(const cairn_sealed_reader *reader, hid_t dataset, hid_t tables, const char *name,
                            cairn_chunked *out, cairn_error *error)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    cairn_status status = cairn_get_text(reader, dataset, "xxh3", digest, sizeof digest, error);

    if (status == CAIRN_OK) {
        status = cairn_get_u64(reader, dataset, "chunk_bytes", &out->chunk_bytes, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (!cairn_digest_parse(digest, &out->digest)) {
        return damaged(reader, out, "no checksum", error);
    }
    if (!get_size(dataset, &out->bytes) || out->chunk_bytes == 0 ||
        out->chunk_bytes > smaller(CHUNK_BYTES_MAX, out->bytes + 1)) {
        return damaged(reader, out, "a type, shape or chunk size that Cairn does not write", error);
    }
    out->chunk_count = count_chunks(out->bytes, out->chunk_bytes);
    status = cairn_get_table(reader, tables, "chunks", name, out->chunk_count, 2, &out->table, error);
    return status == CAIRN_OK ? check_table(reader, out, error) : status;
}

cairn_status cairn_chunked_open(const cairn_sealed_reader *reader, hid_t parent, hid_t tables, const char *name,
                                cairn_chunked *out, cairn_error *error)
{
    const hid_t opened = cairn_dataset_open(parent, name);

    *out = (cairn_chunked){0};
    (void)snprintf(out->name, sizeof out->name, "compressed dataset %s", name);
    if (opened < 0) {
        return damaged(reader, out, "it is missing", error);
    }
    const cairn_status status = inspect(reader, opened, tables, name, out, error);

    (void)H5Dclose(opened);
    return status;
}

struct cairn_chunk_reader {
    const cairn_sealed_reader *file;
    const cairn_chunked *dataset;
    char *frame;
    ZSTD_DCtx *zstd;
    XXH3_state_t *hash;
    uint64_t hashed;  /* chunks that are in `hash` */
    uint64_t *checks; /* of each frame when it was first read; 0: it was not */
};

cairn_status cairn_chunk_reader_open(cairn_chunk_reader **out, const cairn_sealed_reader *file,
                                     const cairn_chunked *dataset, cairn_error *error)
{
    cairn_chunk_reader *reader = malloc(sizeof *reader);

    if (reader != NULL) {
        *reader = (cairn_chunk_reader){.file = file,
                                       .dataset = dataset,
                                       .frame = malloc(ZSTD_compressBound((size_t)dataset->chunk_bytes)),
                                       .zstd = ZSTD_createDCtx(),
                                       .hash = XXH3_createState(),
                                       .checks = calloc((size_t)dataset->chunk_count + 1, sizeof *reader->checks)};
    }
    if (reader == NULL || reader->frame == NULL || reader->zstd == NULL || reader->hash == NULL ||
        reader->checks == NULL) {
        cairn_chunk_reader_close(reader);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: %s: no memory to decompress it", file->path, dataset->name);
    }
    (void)XXH3_128bits_reset(reader->hash);
    *out = reader;
    return CAIRN_OK;
}

cairn_status cairn_chunk_read(cairn_chunk_reader *reader, uint64_t index, char *to, cairn_error *error)
{
    const cairn_chunked *dataset = reader->dataset;
    const size_t chunk_bytes = (size_t)dataset->chunk_bytes;
    const size_t stored = (size_t)dataset->table[(2 * index) + 1];
    const cairn_status status =
        cairn_read_at(reader->file->fd, reader->frame, stored, dataset->table[2 * index], reader->file->path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const uint64_t check = XXH3_64bits(reader->frame, stored) | 1;

    if (reader->checks[index] != 0 && reader->checks[index] != check) {
        return damaged(reader->file, dataset, "changed while it was read", error);
    }
    reader->checks[index] = check;
    if (ZSTD_decompressDCtx(reader->zstd, to, chunk_bytes, reader->frame, stored) != chunk_bytes) {
        return damaged(reader->file, dataset, "a chunk cannot be decompressed", error);
    }
    if (index == reader->hashed) {
        (void)XXH3_128bits_update(reader->hash, to,
                                  (size_t)smaller(chunk_bytes, dataset->bytes - (index * chunk_bytes)));
        reader->hashed++;
    }
    return CAIRN_OK;
}

cairn_status cairn_chunk_reader_check(cairn_chunk_reader *reader, char *scratch, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && reader->hashed < reader->dataset->chunk_count) {
        status = cairn_chunk_read(reader, reader->hashed, scratch, error);
    }
    return status != CAIRN_OK || cairn_digest_equal(digest_of(reader->hash), reader->dataset->digest)
               ? status
               : damaged(reader->file, reader->dataset, "checksum does not match", error);
}

void cairn_chunk_reader_close(cairn_chunk_reader *reader)
{
    if (reader != NULL) {
        (void)XXH3_freeState(reader->hash);
        (void)ZSTD_freeDCtx(reader->zstd);
        free(reader->checks);
        free(reader->frame);
        free(reader);
    }
}
