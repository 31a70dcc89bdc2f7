/* The leader's side of writing a part file of format 3.
 *
 * Invariant: under its final name the file is whole and durable, with its links, or it is not there. */
#include "foundation/arch/core.h"
#include "foundation/os/host/filesystem.h"
#include "protocols/snapshot/part/draft.h"
#include "protocols/snapshot/part/view.h"

#include <inttypes.h>
#include <unistd.h>

#define STRIPE_BYTES     ((uint64_t)1 << 20) /* Lustre's default */
#define LONG_RANGE_BYTES (16 * STRIPE_BYTES)

struct cairn_part_file {
    cairn_sealed_writer writer;
    cairn_index index; /* until the end, the bytes of a part are its capacity */
    size_t *positions; /* for each part of the index: where its receipt is among the caller's */
    char directory[CAIRN_PATH_BYTES];
    unsigned directories_made;
    bool is_alone;
    cairn_error warning;
};

static void free_file(cairn_part_file *file)
{
    cairn_index_free(&file->index);
    free(file->positions);
    free(file);
}

void cairn_part_abandon(cairn_part_file *file, cairn_unfreed *unfreed)
{
    if (file != NULL) {
        file->writer.unfreed = unfreed;
        cairn_sealed_abandon(&file->writer);
        cairn_older_unlink(&file->index, file->writer.path);
        free_file(file);
    }
}

static int by_process(const void *left, const void *right)
{
    const uint32_t a = ((const cairn_described *)left)->head.process;
    const uint32_t b = ((const cairn_described *)right)->head.process;

    return (a > b) - (a < b);
}

static bool read_descriptions(cairn_described *parts, const cairn_part_description *descriptions, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!cairn_described_read(&parts[i], descriptions[i])) {
            return false;
        }
        parts[i].position = i;
    }
    qsort(parts, count, sizeof *parts, by_process);
    for (size_t i = 1; i < count; i++) {
        if (parts[i].head.process == parts[i - 1].head.process) {
            return false;
        }
    }
    return count > 0;
}

/* No two processes write to one page, and long ranges begin with a stripe. */
static uint64_t alignment_of(uint64_t capacity, size_t count)
{
    if (count == 1) {
        return CAIRN_STORED_ALIGNMENT;
    }
    if (capacity >= LONG_RANGE_BYTES) {
        return STRIPE_BYTES;
    }
    return CAIRN_PAGE_BYTES;
}

static void place_parts(cairn_part_file *file, const cairn_described *parts, size_t count, cairn_part_place *places)
{
    cairn_index *index = &file->index;
    const uint32_t type = cairn_fs_type(file->writer.fd);
    /* A file system in user space may keep the writes of each open file apart. */
    const uint64_t cache = count > 1 && type != CAIRN_FS_FUSE ? cairn_cache_of(file->writer.fd) : 0;

    index->head.part_count = count;
    uint64_t end = cairn_index_end(index);

    for (size_t i = 0; i < count; i++) {
        cairn_part_place place = {
            .capacity = parts[i].head.capacity, .cache = cache, .is_in_memory = type == CAIRN_FS_TMPFS};

        for (uint32_t j = 0; j < parts[i].head.older_count; j++) {
            place.older[j] = cairn_older_number(index, &parts[i].older[j].file);
            place.capacity += place.older[j] == 0 ? parts[i].older[j].rewrite_bytes : 0;
        }
        place.offset = cairn_aligned(end, alignment_of(place.capacity, count));
        end = place.offset + place.capacity;
        index->parts[i] =
            (cairn_index_part){.process = parts[i].head.process, .offset = place.offset, .bytes = place.capacity};
        file->positions[i] = parts[i].position;
        places[parts[i].position] = place;
    }
}

static cairn_status create(cairn_part_file *file, const char *path, const cairn_described *parts, size_t count,
                           cairn_error *error)
{
    bool is_private = false;
    cairn_status status =
        cairn_make_directories_unsynced(cairn_path_parent(file->directory, path), &file->directories_made, error);

    for (size_t i = 0; i < count; i++) {
        is_private = is_private || parts[i].head.is_private != 0;
    }
    if (status == CAIRN_OK) {
        status = cairn_sealed_create(&file->writer, path, is_private, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    file->index.fd = file->writer.fd;
    file->index.path = file->writer.temporary;
    if (cairn_older_link(&file->index, parts, count, &file->warning) != CAIRN_OK) {
        cairn_sealed_abandon(&file->writer);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    return CAIRN_OK;
}

cairn_status cairn_part_lay_out(cairn_part_file **file, const char *path, const cairn_part_description *descriptions,
                                size_t count, cairn_part_place *places, cairn_error *error)
{
    cairn_part_file *made = calloc(1, sizeof *made);

    *file = NULL;
    if (made == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    cairn_described *parts = calloc(count + 1, sizeof *parts);
    cairn_status status;

    made->index.parts = calloc(count + 1, sizeof *made->index.parts);
    made->positions = calloc(count + 1, sizeof *made->positions);
    if (parts == NULL || made->index.parts == NULL || made->positions == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    } else if (!read_descriptions(parts, descriptions, count)) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s: the descriptions of its parts are invalid", path);
    } else {
        status = create(made, path, parts, count, error);
        if (status == CAIRN_OK) {
            place_parts(made, parts, count, places);
            *file = made;
        }
    }
    if (*file == NULL) {
        free_file(made);
    }
    free(parts);
    return status;
}

static cairn_status take_receipts(cairn_part_file *file, const cairn_part_receipt *receipts, cairn_error *error)
{
    cairn_index *index = &file->index;

    for (size_t i = 0; i < index->head.part_count; i++) {
        const cairn_part_receipt *receipt = &receipts[file->positions[i]];
        cairn_index_part *part = &index->parts[i];

        if (receipt->bytes > part->bytes || receipt->manifest_bytes > receipt->bytes || receipt->manifest_bytes == 0) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: rank %" PRIu64 " has not written its part", index->path,
                              part->process);
        }
        part->bytes = receipt->bytes;
        part->manifest_bytes = receipt->manifest_bytes;
        part->manifest_digest = receipt->manifest_digest;
        index->head.view_offset = cairn_aligned(part->offset + part->bytes, CAIRN_STORED_ALIGNMENT);
    }
    return CAIRN_OK;
}

static cairn_status finish(cairn_part_file *file, const cairn_part_receipt *receipts, cairn_part_outcome *outcome,
                           cairn_unfreed *unfreed, cairn_error *error)
{
    cairn_index *index = &file->index;
    cairn_status status = take_receipts(file, receipts, error);

    status = status == CAIRN_OK ? cairn_view_write(&file->writer, index, file->is_alone, error) : status;
    status = status == CAIRN_OK ? cairn_index_write(index, error) : status;
    status = status == CAIRN_OK ? cairn_sealed_publish(&file->writer, CAIRN_SEALED_INDEXED_PART, index->seal, error)
                                : status;
    if (status == CAIRN_OK) {
        status = cairn_sync_above(file->directory, file->directories_made, error);
        if (status != CAIRN_OK) {
            (void)unlink(file->writer.path);
        }
    }
    if (status != CAIRN_OK) {
        cairn_part_abandon(file, unfreed);
        return status;
    }
    *outcome = (cairn_part_outcome){index->seal, cairn_index_written_bytes(index), file->warning};
    free_file(file);
    return CAIRN_OK;
}

cairn_status cairn_part_finish(cairn_part_file *file, const cairn_part_receipt *receipts, cairn_part_outcome *outcome,
                               cairn_error *error)
{
    return finish(file, receipts, outcome, NULL, error);
}

cairn_status cairn_part_write_alone(const char *path, const cairn_part_contents *contents, cairn_part_outcome *outcome,
                                    cairn_error *error)
{
    cairn_part_draft *draft = NULL;
    cairn_part_file *file = NULL;
    cairn_part_description description;
    cairn_part_place place;
    cairn_part_receipt receipt;
    cairn_status status = cairn_part_describe(&draft, contents, &description, error);

    if (status == CAIRN_OK) {
        status = cairn_part_lay_out(&file, path, &description, 1, &place, error);
    }
    if (file != NULL) {
        status = cairn_draft_fill(draft, path, &place, true, &receipt, error);
    }
    cairn_part_draft_free(draft);
    if (file == NULL || status != CAIRN_OK) {
        cairn_part_abandon(file, contents->head->unfreed);
        return status;
    }
    file->is_alone = true;
    file->writer.unwanted = contents->head->unwanted;
    return finish(file, &receipt, outcome, contents->head->unfreed, error);
}
