/* Opening a part of any format, and what an open part tells. */
#include "protocols/snapshot/part/read/opened.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Format 3. */
static cairn_status get_from_index(cairn_part *part, uint32_t process, cairn_part_depth depth,
                                   cairn_memory_grant *grant, cairn_error *error)
{
    const cairn_sealed_reader *reader = &part->reader;
    const cairn_manifest *manifest = &part->stored.manifest;
    cairn_status status =
        cairn_index_read(&part->index, reader->fd, part->path, (cairn_part_seal){reader->bytes, reader->digest}, error);

    if (status == CAIRN_OK) {
        status = cairn_stored_load(&part->stored, &part->index, process, error);
    }
    if (status == CAIRN_OK && depth != CAIRN_PART_SEAL) {
        const unsigned checks = CAIRN_CHECK_OLDER | (depth >= CAIRN_PART_USED ? CAIRN_CHECK_IMAGE : 0) |
                                (depth == CAIRN_PART_ALL ? CAIRN_CHECK_REST : 0) |
                                (grant != NULL ? CAIRN_CHECK_NO_IMAGE : 0);

        (void)posix_fadvise(reader->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
        status = cairn_stored_check(&part->stored, checks, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_stored_read_messages(&part->stored, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    part->head = manifest->head;
    part->states = manifest->states;
    part->state_count = manifest->state_count;
    part->messages = manifest->messages;
    part->message_count = manifest->message_count;
    for (size_t i = 0; i < part->state_count; i++) {
        if (part->states[i].kind == CAIRN_STATE_CAPTURED) {
            part->captured = &part->states[i];
            part->compressed.stored_bytes = part->stored.blocks[i].own_bytes + part->stored.blocks[i].older_bytes;
        }
    }
    if (grant == NULL || part->captured == NULL) {
        return CAIRN_OK;
    }
    return cairn_held_image_read(&part->held, &part->stored, part->captured, grant, error);
}

/* Format 2. */
static cairn_status check_chunks(const cairn_part *part, cairn_error *error)
{
    char *scratch = malloc((size_t)part->compressed.chunk_bytes);
    cairn_chunk_reader *reader = NULL;
    cairn_status status = scratch != NULL ? cairn_chunk_reader_open(&reader, &part->reader, &part->compressed, error)
                                          : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to check it", part->path);

    status = status == CAIRN_OK ? cairn_chunk_reader_check(reader, scratch, error) : status;
    cairn_chunk_reader_close(reader);
    free(scratch);
    return status;
}

static cairn_status open_kind(cairn_part **out, const char *path, cairn_sealed_kind kind, uint32_t process,
                              const cairn_part_seal *expected, cairn_part_depth depth, cairn_memory_grant *grant,
                              cairn_error *error)
{
    cairn_part *part = calloc(1, sizeof *part);
    cairn_status status = CAIRN_E_BUG;
    cairn_quiet quiet;

    *out = NULL;
    if (part == NULL || (part->path = strdup(path)) == NULL) {
        free(part);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    quiet = cairn_quiet_begin();
    status = cairn_sealed_open(&part->reader, part->path, kind, expected, depth != CAIRN_PART_SEAL, NULL, error);
    if (status == CAIRN_OK && !cairn_part_is_indexed(part)) {
        status = cairn_part_get_from_hdf5(part, kind, depth, error);
    }
    cairn_sealed_release(&part->reader);
    cairn_quiet_end(quiet);
    if (status == CAIRN_OK && cairn_part_is_indexed(part)) {
        status = get_from_index(part, process, depth, grant, error);
    } else if (status == CAIRN_OK && depth >= CAIRN_PART_USED && part->captured != NULL) {
        status = check_chunks(part, error);
    }
    if (status != CAIRN_OK) {
        cairn_part_close(part);
        return status;
    }
    *out = part;
    return CAIRN_OK;
}

cairn_status cairn_part_open_of(cairn_part **out, const char *path, uint32_t process, const cairn_part_seal *expected,
                                cairn_part_depth depth, cairn_error *error)
{
    return open_kind(out, path, CAIRN_SEALED_PART, process, expected, depth, NULL, error);
}

cairn_status cairn_part_open_to_load(cairn_part **out, const char *path, uint32_t process,
                                     const cairn_part_seal *expected, cairn_memory_grant *grant, cairn_error *error)
{
    return open_kind(out, path, CAIRN_SEALED_PART, process, expected, CAIRN_PART_FILE, grant, error);
}

cairn_status cairn_part_open_depth(cairn_part **out, const char *path, const cairn_part_seal *expected,
                                   cairn_part_depth depth, cairn_error *error)
{
    return cairn_part_open_of(out, path, CAIRN_PART_FIRST, expected, depth, error);
}

cairn_status cairn_part_open_deadlock(cairn_part **out, const char *path, uint64_t *bytes, cairn_error *error)
{
    cairn_status status =
        open_kind(out, path, CAIRN_SEALED_DEADLOCK, CAIRN_PART_FIRST, NULL, CAIRN_PART_ALL, NULL, error);

    *bytes = *out != NULL ? (*out)->reader.bytes : 0;
    return status;
}

void cairn_part_close(cairn_part *part)
{
    if (part == NULL || part->sharers-- > 0) {
        return;
    }
    cairn_held_image_free(&part->held);
    cairn_sealed_close(&part->reader);
    if (cairn_part_is_indexed(part)) {
        cairn_stored_free(&part->stored);
        cairn_index_free(&part->index);
    } else {
        free(part->messages);
        free(part->states);
    }
    for (size_t i = 0; i < part->payload_count; i++) {
        free(part->payloads[i]);
    }
    free(part->payloads);
    free(part->compressed.table);
    free(part->inputs);
    free(part->vector);
    free(part->channels.items);
    free(part->path);
    free(part);
}

static void drop_older(const cairn_part *part, uint32_t number)
{
    const cairn_index_older *older = &part->index.older[number - 1];
    char path[CAIRN_PATH_BYTES];
    uint64_t first = UINT64_MAX;
    uint64_t end = 0;
    int fd = -1;

    for (size_t i = 0; i < part->state_count; i++) {
        const cairn_blocks *blocks = &part->stored.blocks[i];

        for (const cairn_block *b = blocks->items; b < blocks->items + blocks->count; b++) {
            first = b->older == number && b->offset < first ? b->offset : first;
            end = b->older == number && b->offset + b->stored_bytes > end ? b->offset + b->stored_bytes : end;
        }
    }
    if (first < end && cairn_older_open(&fd, cairn_older_path(path, part->path, older), older, NULL) == CAIRN_OK) {
        (void)posix_fadvise(fd, (off_t)first, (off_t)(end - first), POSIX_FADV_DONTNEED);
        (void)close(fd);
    }
}

void cairn_part_drop_cache(const cairn_part *part)
{
    const uint64_t offset = cairn_part_is_indexed(part) ? part->stored.row->offset : 0;

    (void)posix_fadvise(part->reader.fd, (off_t)offset, (off_t)cairn_part_bytes(part, NULL), POSIX_FADV_DONTNEED);
    for (uint32_t number = 1; number <= part->index.head.older_count; number++) {
        drop_older(part, number);
    }
}

uint64_t cairn_part_bytes(const cairn_part *part, uint64_t *older_bytes)
{
    uint64_t older = 0;

    for (size_t i = 0; i < part->stored.manifest.state_count; i++) {
        older += part->stored.blocks[i].older_bytes;
    }
    if (older_bytes != NULL) {
        *older_bytes = older;
    }
    return cairn_part_is_indexed(part) ? part->stored.row->bytes : part->reader.bytes;
}

const cairn_part_head *cairn_part_get_head(const cairn_part *part)
{
    return &part->head;
}

size_t cairn_part_state_count(const cairn_part *part)
{
    return part->state_count;
}

const cairn_state *cairn_part_state(const cairn_part *part, size_t index)
{
    return index < part->state_count ? &part->states[index] : NULL;
}

static int by_name(const void *name, const void *state)
{
    return strcmp(name, ((const cairn_state *)state)->name);
}

const cairn_state *cairn_part_find(const cairn_part *part, const char *name)
{
    return bsearch(name, part->states, part->state_count, sizeof *part->states, by_name);
}

const cairn_state *cairn_part_captured(const cairn_part *part, uint64_t *stored_bytes)
{
    if (stored_bytes != NULL) {
        *stored_bytes = part->compressed.stored_bytes;
    }
    return part->captured;
}

size_t cairn_part_message_count(const cairn_part *part)
{
    return part->message_count;
}

const cairn_in_flight *cairn_part_message(const cairn_part *part, size_t index)
{
    return index < part->message_count ? &part->messages[index] : NULL;
}
