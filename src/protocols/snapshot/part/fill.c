/* A process writes its range of a part file (stored.h). */
#include "foundation/base/meter.h"
#include "foundation/base/xxh3.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/part/compression.h"
#include "protocols/snapshot/part/draft.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#define GATHER_BYTES ((size_t)1 << 20)   /* longer pieces are not gathered */
#define VIEW_BYTES   ((uint64_t)1 << 20) /* for the metadata of HDF5 behind the last part */
#define READ_BYTES   ((size_t)1 << 20)   /* of an image at a time */
#define FRAME_BYTES  ZSTD_COMPRESSBOUND(CAIRN_BLOCK_BYTES_MAX)
#define ZSTD_LEVEL   1
#define DIRECT_BYTES ((uint64_t)64 << 20) /* a smaller part is not worth the threads and buffers of uncached.h */

typedef struct filler {
    cairn_sealed_writer writer;
    const cairn_part_place *place;
    uint64_t at;                               /* of the next byte, behind the gathered ones */
    char gathered[GATHER_BYTES + FRAME_BYTES]; /* a frame is made in its place here */
    size_t gathered_bytes;
    cairn_compression compression;
    cairn_error *error;
} filler;

/* Writes the gathered bytes except for the last `kept`. */
static cairn_status write_gathered(filler *fill, size_t kept)
{
    const cairn_extent extent = {fill->at - fill->gathered_bytes, fill->gathered_bytes - kept, fill->gathered};
    const double began = cairn_monotonic();
    const cairn_status status = cairn_sealed_write(&fill->writer, extent, fill->error);

    cairn_compression_wrote(&fill->compression, extent.bytes, began, cairn_monotonic());
    memmove(fill->gathered, fill->gathered + extent.bytes, kept);
    fill->gathered_bytes = kept;
    return status;
}

static cairn_status flush(filler *fill)
{
    return write_gathered(fill, 0);
}

static cairn_status seek(filler *fill, uint64_t offset)
{
    const cairn_status status = offset != fill->at ? flush(fill) : CAIRN_OK;

    fill->at = offset;
    return status;
}

static cairn_status check_fit(const filler *fill, uint64_t bytes)
{
    if (fill->at + bytes > fill->place->offset + fill->place->capacity) {
        return cairn_fail(fill->error, CAIRN_E_INVALID, "%s: a part does not fit its place", fill->writer.temporary);
    }
    return CAIRN_OK;
}

/* Counts bytes that were placed behind the gathered ones. Writes end at multiples of GATHER_BYTES,
 * so that the kernel can use large pages. */
static cairn_status advance(filler *fill, size_t bytes)
{
    fill->gathered_bytes += bytes;
    fill->at += bytes;
    const size_t beyond = (size_t)(fill->at % GATHER_BYTES);

    return beyond < bytes ? write_gathered(fill, beyond) : CAIRN_OK;
}

static cairn_status put(filler *fill, const void *data, uint64_t bytes)
{
    const char *next = data;
    cairn_status status = check_fit(fill, bytes);

    if (status != CAIRN_OK) {
        return status;
    }
    if (bytes >= GATHER_BYTES) {
        status = flush(fill);
        fill->at += bytes;
        return status == CAIRN_OK
                   ? cairn_sealed_write(&fill->writer, (cairn_extent){fill->at - bytes, bytes, data}, fill->error)
                   : status;
    }
    while (status == CAIRN_OK && bytes > 0) {
        const size_t free_bytes = GATHER_BYTES - (size_t)(fill->at % GATHER_BYTES);
        const size_t taken = bytes < free_bytes ? (size_t)bytes : free_bytes;

        memcpy(fill->gathered + fill->gathered_bytes, next, taken);
        next += taken;
        bytes -= taken;
        status = advance(fill, taken);
    }
    return status;
}

static cairn_status pad(filler *fill)
{
    static const char zeros[CAIRN_STORED_ALIGNMENT];

    return put(fill, zeros, cairn_aligned(fill->at, CAIRN_STORED_ALIGNMENT) - fill->at);
}

static bool is_unwanted(const filler *fill)
{
    return fill->writer.unwanted != NULL && atomic_load(fill->writer.unwanted);
}

static cairn_status stopped(const filler *fill)
{
    return cairn_fail(fill->error, CAIRN_E_STOPPED, "%s: not wanted any more", fill->writer.temporary);
}

/* ---------------------------------------------------------------- arrays */

/* Writes the blocks from `first` to `end`. Those that were hashed before are hashed again, so that
 * each digest is surely that of the bytes in the file. */
static cairn_status put_run(filler *fill, cairn_pieces *pieces, const cairn_blocks *blocks, size_t first, size_t end)
{
    const uint64_t block_bytes = cairn_array_block_bytes(pieces->bytes);
    cairn_status status = CAIRN_OK;

    for (size_t i = first; status == CAIRN_OK && i < end; i++) {
        cairn_block *block = &blocks->items[i];
        const char *piece = NULL;

        block->offset = fill->at;
        status = cairn_pieces_view(pieces, i * block_bytes, block->bytes, &piece, fill->error);
        if (status == CAIRN_OK) {
            block->digest = cairn_digest_of(piece, block->bytes);
            status = put(fill, piece, block->bytes);
            cairn_meter_add(CAIRN_METER_SAVED, block->bytes);
        }
        status =
            status == CAIRN_OK ? cairn_pieces_release(pieces, (i * block_bytes) + block->bytes, fill->error) : status;
    }
    return status;
}

static cairn_status put_array(filler *fill, cairn_pieces *pieces, const cairn_blocks *blocks)
{
    cairn_status status = CAIRN_OK;

    for (size_t first = 0, end = 0; status == CAIRN_OK && first < blocks->count; first = end) {
        end = cairn_blocks_run_end(blocks, first);
        if (blocks->items[first].older == 0) {
            status = put_run(fill, pieces, blocks, first, end);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- images */

typedef struct framer {
    _Alignas(CAIRN_PIECE_ALIGNMENT) char input[CAIRN_BLOCK_BYTES_MAX]; /* of zstd */
    const char *viewed;
    uint64_t first, end; /* the bytes of the image that are at `viewed` */
    bool is_in_place;    /* they are not in the writer's own buffer */
    ZSTD_CCtx *zstd;
    char measured[FRAME_BYTES]; /* a frame that is not written */
} framer;

/* NULL: no memory. */
static framer *new_framer(cairn_error *error)
{
    framer *made = aligned_alloc(_Alignof(framer), sizeof *made);
    ZSTD_CCtx *zstd = made != NULL ? ZSTD_createCCtx() : NULL;

    if (zstd == NULL) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "no memory to compress an image");
        free(made);
        return NULL;
    }
    made->zstd = zstd;
    made->first = made->end = 0;
    return made;
}

static void free_framer(framer *frames)
{
    (void)ZSTD_freeCCtx(frames->zstd);
    free(frames);
}

/* Finds block i, which begins at `at`. Each read of a stopped program takes several system calls,
 * so the next blocks that will be written are viewed with it. */
static cairn_status view_block(framer *frames, cairn_pieces *pieces, const cairn_blocks *blocks, size_t i, uint64_t at,
                               const char **plain, cairn_error *error)
{
    if (at >= frames->end) {
        size_t bytes = 0;

        while (i < blocks->count && blocks->items[i].older == 0 && bytes + blocks->items[i].bytes <= READ_BYTES) {
            bytes += blocks->items[i++].bytes;
        }
        const cairn_status status = cairn_pieces_view(pieces, at, bytes, &frames->viewed, error);

        if (status != CAIRN_OK) {
            return status;
        }
        frames->first = at;
        frames->end = at + bytes;
        frames->is_in_place = frames->viewed != pieces->buffer;
    }
    *plain = frames->viewed + (at - frames->first);
    return CAIRN_OK;
}

/* A block that lies in place turns to zeros if the kernel takes its pages, and zstd does not survive
 * an input that changes. It fails only for lack of memory, and then the block is stored plain. */
static size_t make_frame(framer *frames, char *frame, const char *plain, uint32_t bytes, cairn_compression *compression)
{
    if (cairn_compression_tries(compression, bytes)) {
        const char *input = frames->is_in_place ? memcpy(frames->input, plain, bytes) : plain;
        const double began = cairn_monotonic();
        const size_t stored = ZSTD_compressCCtx(frames->zstd, frame, FRAME_BYTES, input, bytes, ZSTD_LEVEL);

        if (!ZSTD_isError(stored)) {
            cairn_compression_tried(compression, bytes, stored, cairn_monotonic() - began);
            return stored;
        }
    }
    return cairn_plain_frame(frame, plain, bytes);
}

/* A block that was hashed before is hashed again, so its digest is surely that of its frame. */
static cairn_status put_frame(filler *fill, framer *frames, const char *plain, cairn_block *block)
{
    char *frame = fill->gathered + fill->gathered_bytes;

    block->stored_bytes = (uint32_t)make_frame(frames, frame, plain, block->bytes, &fill->compression);
    block->digest = cairn_image_block_digest(plain, block->bytes);
    block->offset = fill->at;
    block->frame_check = XXH3_64bits(frame, block->stored_bytes);
    cairn_meter_add(CAIRN_METER_SAVED, block->bytes);
    const cairn_status status = check_fit(fill, block->stored_bytes);

    return status == CAIRN_OK ? advance(fill, block->stored_bytes) : status;
}

static cairn_status probe_disk(filler *fill)
{
    const double began = cairn_monotonic();

    if (fdatasync(fill->writer.fd) != 0) {
        return cairn_fail_errno(fill->error, errno, fill->writer.temporary, "sync");
    }
    cairn_compression_synced(&fill->compression, cairn_monotonic() - began);
    return CAIRN_OK;
}

static cairn_status put_image(filler *fill, cairn_pieces *pieces, const cairn_blocks *blocks)
{
    framer *frames = new_framer(fill->error);
    cairn_status status = CAIRN_OK;
    uint64_t at = 0;

    if (frames == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (size_t i = 0; status == CAIRN_OK && i < blocks->count; i++) {
        if (blocks->items[i].older == 0) {
            const char *plain = NULL;

            status = is_unwanted(fill) ? stopped(fill) : view_block(frames, pieces, blocks, i, at, &plain, fill->error);
            status = status == CAIRN_OK ? put_frame(fill, frames, plain, &blocks->items[i]) : status;
        }
        at += blocks->items[i].bytes;
        status = status == CAIRN_OK ? cairn_pieces_release(pieces, at, fill->error) : status;
        if (status == CAIRN_OK && cairn_compression_wants_sync(&fill->compression)) {
            status = probe_disk(fill);
        }
    }
    free_framer(frames);
    return status;
}

cairn_status cairn_image_measure(const cairn_state *state, const cairn_blocks *blocks, const atomic_bool *unwanted,
                                 uint64_t *bytes, cairn_error *error)
{
    cairn_pieces pieces = cairn_pieces_of(state);
    cairn_compression compression = {.goal = CAIRN_WRITE_SMALLEST};
    framer *frames = new_framer(error);
    cairn_status status = CAIRN_OK;
    uint64_t at = 0;

    if (frames == NULL) {
        return CAIRN_E_NOMEM;
    }
    *bytes = 0;
    for (size_t i = 0; status == CAIRN_OK && i < blocks->count; i++) {
        const cairn_block *block = &blocks->items[i];

        if (unwanted != NULL && atomic_load(unwanted)) {
            status = cairn_fail(error, CAIRN_E_STOPPED, "an image is not wanted any more");
        } else if (block->older == 0) {
            const char *plain = NULL;

            status = view_block(frames, &pieces, blocks, i, at, &plain, error);
            *bytes += status == CAIRN_OK ? make_frame(frames, frames->measured, plain, block->bytes, &compression) : 0;
        }
        at += block->bytes;
    }
    cairn_pieces_end(&pieces);
    free_framer(frames);
    return status;
}

/* ---------------------------------------------------------------- the part */

/* Gives the blocks the numbers that their older files have here, and returns the bytes of the
 * rest. */
static uint64_t renumber(const cairn_blocks *blocks, const cairn_part_place *place)
{
    uint64_t own_bytes = 0;
    uint32_t slot = 0;

    for (size_t i = 0; i < blocks->count; i++) {
        cairn_block *block = &blocks->items[i];

        block->older = block->older != 0 ? place->older[block->older - 1] : 0;
        block->slot = block->older != 0 ? block->slot : slot++;
        own_bytes += block->older != 0 ? 0 : block->bytes;
    }
    return own_bytes;
}

static cairn_status put_state(filler *fill, const cairn_state *state, const cairn_blocks *blocks)
{
    cairn_pieces pieces = cairn_pieces_of(state);
    cairn_status status =
        state->kind == CAIRN_STATE_CAPTURED ? put_image(fill, &pieces, blocks) : put_array(fill, &pieces, blocks);

    status = status == CAIRN_OK ? cairn_pieces_release(&pieces, state->bytes, fill->error) : status;
    cairn_pieces_end(&pieces);
    return status == CAIRN_OK ? pad(fill) : status;
}

/* The states lie in the order of their names. They are written in the caller's order, because its
 * rank waits for the first ones; but the places behind an image are known only after it. */
static cairn_status put_states(filler *fill, const cairn_part_draft *draft)
{
    const cairn_state *states = draft->part.manifest.states;
    const size_t count = draft->part.manifest.state_count;
    cairn_blocks *blocks = draft->part.blocks;
    uint64_t end = fill->at;
    size_t placed = 0;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < count; i++) {
        const uint64_t own_bytes = renumber(&blocks[i], fill->place);

        if (placed == i && (i == 0 || states[i - 1].kind != CAIRN_STATE_CAPTURED)) {
            blocks[placed++].offset = end;
            end = cairn_aligned(end + own_bytes, CAIRN_STORED_ALIGNMENT);
        }
    }
    for (size_t turn = 0; status == CAIRN_OK && turn < count; turn++) {
        const size_t i = draft->order[turn];

        if (i < placed) {
            status = seek(fill, blocks[i].offset);
            status = status == CAIRN_OK ? put_state(fill, &states[i], &blocks[i]) : status;
            end = i + 1 == placed ? fill->at : end;
        }
    }
    status = status == CAIRN_OK ? seek(fill, end) : status;
    for (size_t i = placed; status == CAIRN_OK && i < count; i++) {
        status = put_state(fill, &states[i], &blocks[i]);
    }
    return status;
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

static cairn_status put_part(filler *fill, cairn_part_draft *draft, cairn_part_receipt *receipt)
{
    cairn_stored_part *part = &draft->part;
    const cairn_manifest *manifest = &part->manifest;
    cairn_status status = put_states(fill, draft);

    status = status == CAIRN_OK ? put_messages(fill, manifest, false, &part->payloads.digest) : status;
    status = status == CAIRN_OK ? put_messages(fill, manifest, true, &part->vectors.digest) : status;
    status = status == CAIRN_OK ? put_manifest(fill, part, receipt) : status;
    /* The caller's memory may have changed since it was hashed. */
    return status == CAIRN_OK && is_unwanted(fill) ? stopped(fill) : status;
}

/* The limit on file sizes is near, or the file takes memory. */
static bool is_space_dear(const cairn_sealed_writer *writer, const cairn_part_place *place)
{
    return place->offset + place->capacity + VIEW_BYTES > writer->size_limit || place->is_in_memory != 0;
}

uint64_t cairn_cache_of(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 ? cairn_place_host() ^ about.st_dev : 0;
}

/* A process keeps its mounts, and on a parallel file system fstat asks each server of the file. */
static bool shares_cache(int fd, const cairn_part_place *place)
{
    static _Atomic uint64_t own; /* of the last file that this process has examined */

    if (place->cache != 0 && place->cache != own) {
        own = cairn_cache_of(fd);
    }
    return place->cache != 0 && place->cache == own;
}

/* A client may report a failed write only to the process that closes the file next. */
static cairn_status hand_over(cairn_sealed_writer *writer, const cairn_part_place *place, cairn_error *error)
{
    const int fd = writer->fd;

    if (!shares_cache(fd, place)) {
        return fdatasync(fd) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, writer->temporary, "sync");
    }
    writer->fd = -1;
    return close(fd) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, writer->temporary, "close");
}

cairn_status cairn_draft_fill(cairn_part_draft *draft, const char *path, const cairn_part_place *place, bool is_alone,
                              cairn_part_receipt *receipt, cairn_error *error)
{
    const cairn_part_head *head = &draft->part.manifest.head;
    cairn_part_receipt made = {0};
    filler *fill = malloc(sizeof *fill);

    if (fill == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    cairn_status status = cairn_sealed_join(&fill->writer, path, error);

    fill->compression =
        (cairn_compression){.goal = is_space_dear(&fill->writer, place) ? CAIRN_WRITE_SMALLEST : draft->goal};
    fill->writer.spares_cache = true;
    fill->writer.unwanted = head->unwanted;
    fill->writer.rests_until = head->rests_until;
    fill->place = place;
    fill->at = place->offset;
    fill->gathered_bytes = 0;
    fill->error = error;
    if (status == CAIRN_OK && is_alone && place->capacity >= DIRECT_BYTES) {
        fill->writer.uncached = cairn_uncached_open(fill->writer.fd, fill->writer.temporary);
    }
    if (status == CAIRN_OK) {
        status = put_part(fill, draft, &made);
    }
    if (status == CAIRN_OK) {
        status = cairn_uncached_flush(fill->writer.uncached, error);
    }
    if (status == CAIRN_OK && is_alone) {
        (void)sync_file_range(fill->writer.fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    } else if (status == CAIRN_OK) {
        status = hand_over(&fill->writer, place, error);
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
    return cairn_draft_fill(draft, path, place, false, receipt, error);
}
