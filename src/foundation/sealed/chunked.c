#include "foundation/sealed/chunked.h"

#include "foundation/base/xxh3.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#define ZSTD_FILTER     32015
#define LEVEL           1
#define CHUNK_BYTES_MIN ((uint64_t)256 << 10)
#define CHUNK_BYTES_MAX ((uint64_t)1 << 30)
#define CHUNKS_WANTED   1024 /* HDF5 walks its whole index to find a chunk's address */
#define COMPARED_BYTES  64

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

/* ---------------------------------------------------------------- writing */

typedef struct compressor {
    cairn_sealed_writer *writer;
    const char *name;
    hid_t dataset;
    size_t chunk_bytes;
    char *plain, *frame;
    ZSTD_CCtx *zstd;
    XXH3_state_t *hash;
} compressor;

static size_t choose_chunk_bytes(uint64_t bytes)
{
    uint64_t chunk = CHUNK_BYTES_MIN;

    while (chunk < CHUNK_BYTES_MAX && bytes / chunk >= CHUNKS_WANTED) {
        chunk *= 2;
    }
    return (size_t)smaller(chunk, bytes == 0 ? 1 : bytes);
}

static cairn_status create_dataset(compressor *c, hid_t parent, uint64_t bytes, cairn_error *error)
{
    const hsize_t size = bytes;
    const hsize_t chunk = c->chunk_bytes;
    const unsigned level = LEVEL;
    const hid_t space = H5Screate_simple(1, &size, NULL);
    const hid_t list = H5Pcreate(H5P_DATASET_CREATE);

    if (space >= 0 && list >= 0 && H5Pset_chunk(list, 1, &chunk) >= 0 &&
        H5Pset_filter(list, ZSTD_FILTER, H5Z_FLAG_OPTIONAL, 1, &level) >= 0 &&
        H5Pset_fill_time(list, H5D_FILL_TIME_NEVER) >= 0 && H5Pset_obj_track_times(list, false) >= 0) {
        c->dataset = H5Dcreate2(parent, c->name, H5T_STD_U8LE, space, H5P_DEFAULT, list, H5P_DEFAULT);
    }
    const cairn_status status =
        c->dataset >= 0 ? CAIRN_OK : cairn_h5_fail(error, CAIRN_E_IO, c->writer->temporary, c->name);

    (void)H5Pclose(list);
    (void)H5Sclose(space);
    return status;
}

static size_t compress_chunk(const compressor *c, size_t bytes)
{
    const unsigned held = cairn_quiet_pause();

    memset(c->plain + bytes, 0, c->chunk_bytes - bytes);
    (void)XXH3_128bits_update(c->hash, c->plain, bytes);
    const size_t stored =
        ZSTD_compressCCtx(c->zstd, c->frame, ZSTD_compressBound(c->chunk_bytes), c->plain, c->chunk_bytes, LEVEL);

    cairn_quiet_resume(held);
    return stored;
}

static bool frame_lies_at(const compressor *c, uint64_t offset, size_t stored)
{
    char found[COMPARED_BYTES];
    const size_t bytes = (size_t)smaller(stored, sizeof found);

    return cairn_read_at(c->writer->metadata, found, bytes, offset, c->name, NULL) == CAIRN_OK &&
           memcmp(found, c->frame, bytes) == 0;
}

/* HDF5 allocates a chunk only by writing it, which goes to memory like its metadata. That copy is
 * dropped again. Versions of HDF5 differ in whether a chunk's address includes the user block. */
static cairn_status place_chunk(const compressor *c, hsize_t at, size_t stored, uint64_t *offset, cairn_error *error)
{
    const char *path = c->writer->temporary;
    haddr_t address = HADDR_UNDEF;
    hsize_t size = 0;
    unsigned filters = 0;

    if (H5Dwrite_chunk(c->dataset, H5P_DEFAULT, 0, &at, stored, c->frame) < 0 ||
        H5Dget_chunk_info_by_coord(c->dataset, &at, &filters, &address, &size) < 0) {
        return cairn_h5_fail(error, CAIRN_E_IO, path, c->name);
    }
    *offset = frame_lies_at(c, address, stored) ? address : address + CAIRN_SEAL_BYTES;
    if (address == HADDR_UNDEF || size != stored || !frame_lies_at(c, *offset, stored)) {
        return cairn_fail(error, CAIRN_E_IO, "%s: %s: HDF5 reports a wrong address for a chunk", path, c->name);
    }
    if (fallocate(c->writer->metadata, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)*offset, (off_t)stored) !=
        0) {
        return cairn_fail_errno(error, errno, path, "release the memory of a chunk");
    }
    return CAIRN_OK;
}

static cairn_status put_chunks(const compressor *c, cairn_pieces *pieces, uint64_t *table, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    (void)XXH3_128bits_reset(c->hash);
    for (uint64_t at = 0; at < pieces->bytes && status == CAIRN_OK; at += c->chunk_bytes, table += 2) {
        const size_t bytes = (size_t)smaller(c->chunk_bytes, pieces->bytes - at);

        status = cairn_pieces_copy(pieces, at, bytes, c->plain, error);
        status = status == CAIRN_OK ? cairn_pieces_release(pieces, at + bytes, error) : status;
        if (status != CAIRN_OK) {
            return status;
        }
        const size_t stored = compress_chunk(c, bytes);

        if (ZSTD_isError(stored)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: %s: cannot compress: %s", c->writer->temporary, c->name,
                              ZSTD_getErrorName(stored));
        }
        table[1] = stored;
        status = cairn_sealed_check_size(c->writer, stored, error);
        if (status == CAIRN_OK) {
            status = place_chunk(c, at, stored, &table[0], error);
        }
        if (status == CAIRN_OK) {
            status = cairn_sealed_put_bytes(c->writer, (cairn_extent){table[0], stored, c->frame}, error);
        }
    }
    return status;
}

static cairn_status put_attributes(const compressor *c, cairn_error *error)
{
    char text[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(digest_of(c->hash), text);
    const cairn_status status = cairn_put_text(c->writer, c->dataset, "xxh3", text, error);

    return status == CAIRN_OK ? cairn_put_u64(c->writer, c->dataset, "chunk_bytes", c->chunk_bytes, error) : status;
}

cairn_status cairn_put_chunked(cairn_sealed_writer *writer, hid_t parent, hid_t tables, const char *name,
                               cairn_pieces pieces, cairn_error *error)
{
    const uint64_t bytes = pieces.bytes;
    const size_t chunk_bytes = choose_chunk_bytes(bytes);
    const uint64_t shape[2] = {count_chunks(bytes, chunk_bytes), 2};
    uint64_t *table = calloc((size_t)shape[0] + 1, 2 * sizeof *table);
    compressor c = {.writer = writer,
                    .name = name,
                    .dataset = H5I_INVALID_HID,
                    .chunk_bytes = chunk_bytes,
                    .plain = malloc(chunk_bytes),
                    .frame = malloc(ZSTD_compressBound(chunk_bytes)),
                    .zstd = ZSTD_createCCtx(),
                    .hash = XXH3_createState()};
    cairn_status status = cairn_sealed_check_size(writer, 0, error);

    if (table == NULL || c.plain == NULL || c.frame == NULL || c.zstd == NULL || c.hash == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: %s: no memory to compress it", writer->temporary, name);
    } else if (status == CAIRN_OK) {
        status = create_dataset(&c, parent, bytes, error);
        status = status == CAIRN_OK ? put_chunks(&c, &pieces, table, error) : status;
        status = status == CAIRN_OK ? put_attributes(&c, error) : status;
    }
    if (c.dataset >= 0 && H5Dclose(c.dataset) < 0 && status == CAIRN_OK) {
        status = cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, name);
    }
    if (status == CAIRN_OK) {
        status = cairn_put_transient(writer, tables, name, H5T_STD_U64LE, 2, shape, table, shape[0] * 2 * sizeof *table,
                                     error);
    }
    (void)XXH3_freeState(c.hash);
    (void)ZSTD_freeCCtx(c.zstd);
    free(c.frame);
    free(c.plain);
    free(table);
    return status;
}

/* ---------------------------------------------------------------- reading */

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
