/* A piece is what can be decompressed alone: a block of format 3, or a chunk of format 2. */
#include "protocols/snapshot/part/read/captured_source.h"

#include "protocols/snapshot/part/read/opened.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

typedef struct image_source {
    cairn_part *part;
    cairn_chunk_reader *chunks; /* NULL in format 3 */
    cairn_block_reader blocks;
    uint64_t *starts; /* of each piece, and then the end */
    size_t count;
    char *kept; /* the piece of which a part was wanted last */
    size_t kept_index;
    cairn_error failure; /* of a view */
} image_source;

#define NO_PIECE SIZE_MAX

static size_t piece_at(const image_source *image, uint64_t offset)
{
    size_t low = 0;
    size_t high = image->count;

    while (high - low > 1) {
        const size_t middle = low + ((high - low) / 2);

        *(image->starts[middle] <= offset ? &low : &high) = middle;
    }
    return low;
}

static cairn_status read_pieces(image_source *image, size_t first, size_t count, char *to, cairn_error *error)
{
    return image->chunks != NULL
               ? cairn_chunk_read(image->chunks, first, to, error)
               : cairn_block_read_image(&image->blocks, image->part->captured, first, count, to, error);
}

/* How many pieces from `first` on can go straight into the reader's buffer, which ends at `end`.
 * The last chunk of format 2 cannot, because it is padded. */
static size_t count_whole(const image_source *image, size_t first, uint64_t end)
{
    size_t count = 0;

    if (image->chunks != NULL) {
        return image->starts[first] + image->part->compressed.chunk_bytes <= end;
    }
    while (first + count < image->count && image->starts[first + count + 1] <= end) {
        count++;
    }
    return count;
}

static cairn_status keep(image_source *image, size_t index, cairn_error *error)
{
    const cairn_status status =
        image->kept_index == index ? CAIRN_OK : read_pieces(image, index, 1, image->kept, error);

    image->kept_index = status == CAIRN_OK ? index : NO_PIECE;
    return status;
}

static cairn_status read_range(image_source *image, uint64_t offset, uint64_t end, char *to, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t index = piece_at(image, offset); status == CAIRN_OK && offset < end;) {
        const uint64_t start = image->starts[index];
        const size_t whole = offset == start && index != image->kept_index ? count_whole(image, index, end) : 0;
        const size_t next = index + (whole > 0 ? whole : 1);
        const size_t bytes = (size_t)((image->starts[next] < end ? image->starts[next] : end) - offset);

        status = whole > 0 ? read_pieces(image, index, whole, to, error) : keep(image, index, error);
        if (status == CAIRN_OK && whole == 0) {
            memcpy(to, image->kept + (offset - start), bytes);
        }
        index = next;
        offset += bytes;
        to += bytes;
    }
    return status;
}

static const void *find_range(image_source *image, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    const uint64_t size = image->starts[image->count];

    if (offset > size || bytes > size - offset) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s: state %s ends before byte %" PRIu64, image->part->path,
                         image->part->captured->name, offset + bytes);
        return NULL;
    }
    if (bytes == 0) {
        return "";
    }
    const void *const held = cairn_held_image_view(&image->part->held, offset, bytes);

    if (held != NULL) {
        return held;
    }
    return read_range(image, offset, offset + bytes, buffer, error) == CAIRN_OK ? buffer : NULL;
}

static const void *view(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    image_source *image = context;
    const void *data = find_range(image, offset, bytes, buffer, &image->failure);

    if (data == NULL) {
        (void)cairn_fail(error, image->failure.status, "%s", image->failure.text);
    }
    return data;
}

static cairn_status release(void *context, uint64_t end, cairn_error *error)
{
    image_source *image = context;

    if (image->failure.status != CAIRN_OK) {
        return cairn_fail(error, image->failure.status, "%s", image->failure.text);
    }
    if (image->chunks == NULL || end < image->starts[image->count]) {
        return CAIRN_OK;
    }
    image->kept_index = NO_PIECE;
    return cairn_chunk_reader_check(image->chunks, image->kept, error);
}

static cairn_status list_pieces(image_source *image, cairn_error *error)
{
    const cairn_part *part = image->part;
    const cairn_blocks *blocks =
        cairn_part_is_indexed(part) ? &part->stored.blocks[part->captured - part->states] : NULL;
    const size_t piece_bytes = blocks != NULL ? CAIRN_BLOCK_BYTES_MAX : (size_t)part->compressed.chunk_bytes;

    image->count = blocks != NULL ? blocks->count : (size_t)part->compressed.chunk_count;
    image->starts = calloc(image->count + 1, sizeof *image->starts);
    image->kept = malloc(piece_bytes);
    if (image->starts == NULL || image->kept == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to read it", part->path);
    }
    for (size_t i = 1; i < image->count; i++) {
        image->starts[i] = image->starts[i - 1] + (blocks != NULL ? blocks->items[i - 1].bytes : piece_bytes);
    }
    image->starts[image->count] = part->captured->bytes;
    return blocks != NULL ? CAIRN_OK : cairn_chunk_reader_open(&image->chunks, &part->reader, &part->compressed, error);
}

cairn_status cairn_captured_source_open(cairn_byte_source *out, cairn_part *part, cairn_error *error)
{
    image_source *image = malloc(sizeof *image);

    if (image == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to read it", part->path);
    }
    *image = (image_source){.part = part, .blocks = cairn_block_reader_begin(&part->stored), .kept_index = NO_PIECE};
    part->sharers++;
    cairn_byte_source source = {.view = view, .release = release, .context = image};
    const cairn_status status = list_pieces(image, error);

    if (status == CAIRN_OK) {
        *out = source;
    } else {
        cairn_captured_source_close(&source);
    }
    return status;
}

void cairn_captured_source_close(cairn_byte_source *source)
{
    image_source *image = source->context;

    if (image != NULL) {
        cairn_chunk_reader_close(image->chunks);
        cairn_block_reader_end(&image->blocks);
        cairn_part_drop_cache(image->part);
        cairn_part_close(image->part);
        free(image->starts);
        free(image->kept);
        free(image);
    }
    *source = (cairn_byte_source){0};
}

cairn_status cairn_captured_read(cairn_part *part, void *data, cairn_error *error)
{
    cairn_byte_source source = {0};
    cairn_status status = cairn_captured_source_open(&source, part, error);

    if (source.context == NULL) {
        return status;
    }
    status = read_range(source.context, 0, part->captured->bytes, data, error);
    status = status == CAIRN_OK ? release(source.context, part->captured->bytes, error) : status;
    cairn_captured_source_close(&source);
    return status;
}
