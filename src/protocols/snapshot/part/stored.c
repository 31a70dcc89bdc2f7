/* The stored manifest of a part. Its reader trusts nothing. */
#include "protocols/snapshot/part/stored.h"

#include "foundation/os/durable.h"

#include <inttypes.h>
#include <stdio.h>
#include <zstd.h>

void cairn_stored_pack(cairn_pack *pack, const cairn_stored_part *part)
{
    const cairn_manifest *manifest = &part->manifest;

    cairn_pack_text(pack, manifest->head.job, strlen(manifest->head.job));
    cairn_pack_text(pack, manifest->head.run, strlen(manifest->head.run));
    cairn_pack_u8(pack, part->is_incremental);
    cairn_manifest_pack(pack, &manifest->head, manifest->states, manifest->state_count, manifest->messages,
                        manifest->message_count);
    for (size_t i = 0; i < manifest->state_count; i++) {
        cairn_pack_u64(pack, part->blocks[i].count);
        cairn_pack_bytes(pack, part->blocks[i].items, part->blocks[i].count * sizeof(cairn_block));
    }
    cairn_pack_bytes(pack, &part->payloads.digest, sizeof(cairn_digest));
    cairn_pack_bytes(pack, &part->vectors.digest, sizeof(cairn_digest));
}

typedef struct loader {
    cairn_stored_part *part;
    cairn_unpack unpack;
    uint64_t at, end; /* the bytes of the range before the manifest that nothing has claimed yet */
    char where[CAIRN_PATH_BYTES + 32];
    cairn_error *error;
} loader;

static cairn_status corrupt(const loader *load, const char *what)
{
    return cairn_fail(load->error, CAIRN_E_CORRUPT, "%s: %s", load->where, what);
}

static bool claim(loader *load, uint64_t bytes)
{
    if (load->at > load->end || bytes > load->end - load->at) {
        return false;
    }
    load->at += bytes;
    return true;
}

static uint64_t align(loader *load)
{
    load->at = cairn_aligned(load->at, CAIRN_STORED_ALIGNMENT);
    return load->at;
}

static bool get_text(cairn_unpack *unpack, char *text, size_t capacity)
{
    size_t length;
    const uint8_t *bytes = cairn_unpack_text(unpack, &length);

    if (bytes == NULL || length >= capacity) {
        return false;
    }
    memcpy(text, bytes, length);
    return true;
}

static bool has_sound_states(const cairn_manifest *manifest)
{
    size_t images = 0;

    for (size_t i = 0; i < manifest->state_count; i++) {
        const cairn_state *state = &manifest->states[i];
        const bool is_bytes = state->kind == CAIRN_STATE_BYTES || state->kind == CAIRN_STATE_CAPTURED;

        if (!cairn_state_name_is_valid(state->name) || (i > 0 && strcmp(state[-1].name, state->name) >= 0) ||
            (is_bytes && (state->type != CAIRN_U8 || state->rank != 1)) ||
            (state->kind == CAIRN_STATE_SLAB && (state->rank == 0 || !cairn_slab_fits(state)))) {
            return false;
        }
        images += state->kind == CAIRN_STATE_CAPTURED;
    }
    return images <= 1;
}

/* `left` bytes of the state lie in this block and behind it. */
static bool has_sound_size(const cairn_block *block, const cairn_state *state, uint64_t left)
{
    const uint64_t full = cairn_array_block_bytes(state->bytes);

    if (block->bytes == 0 || block->bytes > left) {
        return false;
    }
    if (state->kind == CAIRN_STATE_CAPTURED) {
        return block->bytes <= CAIRN_BLOCK_BYTES_MAX && block->stored_bytes > 0 &&
               block->stored_bytes <= ZSTD_compressBound(block->bytes);
    }
    return block->bytes == (left < full ? left : full) && block->stored_bytes == block->bytes;
}

static bool lies_in_older(const cairn_index *index, const cairn_block *block)
{
    if (block->older > index->head.older_count) {
        return false;
    }
    const uint64_t file_bytes = index->older[block->older - 1].seal.bytes;

    return block->offset <= file_bytes && block->stored_bytes <= file_bytes - block->offset;
}

static bool has_sound_blocks(loader *load, const cairn_state *state, cairn_blocks *blocks)
{
    uint64_t left = state->bytes;
    uint32_t slot = 0;

    blocks->offset = align(load);
    for (size_t i = 0; i < blocks->count; i++) {
        const cairn_block *block = &blocks->items[i];
        const bool is_placed =
            block->older != 0 ? lies_in_older(load->part->index, block)
                              : block->offset == load->at && block->slot == slot++ && claim(load, block->stored_bytes);

        if (!is_placed || !has_sound_size(block, state, left)) {
            return false;
        }
        left -= block->bytes;
        blocks->older_bytes += block->older != 0 ? block->stored_bytes : 0;
    }
    blocks->own_bytes = load->at - blocks->offset;
    return left == 0;
}

static cairn_status get_blocks(loader *load, const cairn_state *state, cairn_blocks *blocks)
{
    const uint64_t count = cairn_unpack_u64(&load->unpack);

    if (load->unpack.bad || count > cairn_unpack_left(&load->unpack) / sizeof *blocks->items) {
        return corrupt(load, "its blocks are cut off");
    }
    const size_t bytes = (size_t)count * sizeof *blocks->items;
    const uint8_t *items = cairn_unpack_bytes(&load->unpack, bytes);

    blocks->items = malloc(bytes + 1);
    if (blocks->items == NULL || items == NULL) {
        return cairn_fail(load->error, CAIRN_E_NOMEM, "%s: no memory", load->where);
    }
    memcpy(blocks->items, items, bytes);
    blocks->count = (size_t)count;
    return has_sound_blocks(load, state, blocks) ? CAIRN_OK
                                                 : corrupt(load, "its blocks do not fit a state or their file");
}

static bool get_message_bytes(loader *load, cairn_stored_bytes *stored, bool of_vectors)
{
    const cairn_manifest *manifest = &load->part->manifest;
    const uint64_t vector_bytes = (uint64_t)manifest->head.count * sizeof(uint64_t);

    stored->offset = align(load);
    for (size_t i = 0; i < manifest->message_count; i++) {
        const cairn_in_flight *message = &manifest->messages[i];

        if (!claim(load, !of_vectors ? message->bytes : message->vector != NULL ? vector_bytes : 0)) {
            return false;
        }
    }
    stored->bytes = load->at - stored->offset;
    stored->digest.high = cairn_unpack_u64(&load->unpack);
    stored->digest.low = cairn_unpack_u64(&load->unpack);
    return !load->unpack.bad;
}

static cairn_status parse(loader *load)
{
    cairn_stored_part *part = load->part;
    cairn_manifest *manifest = &part->manifest;
    cairn_part_head names = {0};

    if (!get_text(&load->unpack, names.job, sizeof names.job) ||
        !get_text(&load->unpack, names.run, sizeof names.run)) {
        return corrupt(load, "its head is cut off");
    }
    part->is_incremental = cairn_unpack_u8(&load->unpack) != 0;
    cairn_status status = cairn_manifest_unpack(manifest, &load->unpack, load->where, load->error);

    if (status != CAIRN_OK) {
        return status;
    }
    memcpy(manifest->head.job, names.job, sizeof names.job);
    memcpy(manifest->head.run, names.run, sizeof names.run);
    if (manifest->head.process != part->row->process) {
        return corrupt(load, "its manifest is of another rank");
    }
    if (!has_sound_states(manifest)) {
        return corrupt(load, "a state has an invalid name, type or slab");
    }
    part->blocks = calloc(manifest->state_count + 1, sizeof *part->blocks);
    if (part->blocks == NULL) {
        return cairn_fail(load->error, CAIRN_E_NOMEM, "%s: no memory", load->where);
    }
    for (size_t i = 0; status == CAIRN_OK && i < manifest->state_count; i++) {
        status = get_blocks(load, &manifest->states[i], &part->blocks[i]);
    }
    if (status == CAIRN_OK &&
        (!get_message_bytes(load, &part->payloads, false) || !get_message_bytes(load, &part->vectors, true) ||
         align(load) != load->end || cairn_unpack_left(&load->unpack) != 0)) {
        status = corrupt(load, "its messages do not fit its range");
    }
    return status;
}

static int by_process(const void *process, const void *row)
{
    const uint64_t a = *(const uint32_t *)process;
    const uint64_t b = ((const cairn_index_part *)row)->process;

    return (a > b) - (a < b);
}

cairn_status cairn_stored_load(cairn_stored_part *part, const cairn_index *index, uint32_t process, cairn_error *error)
{
    const cairn_index_part *row =
        process == CAIRN_PART_FIRST ? index->parts
                                    : bsearch(&process, index->parts, index->head.part_count, sizeof *row, by_process);

    *part = (cairn_stored_part){.index = index, .row = row};
    if (row == NULL) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: has no part of rank %" PRIu32, index->path, process);
    }
    const size_t bytes = (size_t)row->manifest_bytes;
    uint8_t *data = malloc(bytes + 1);
    loader load = {.part = part,
                   .unpack = {.data = data, .bytes = bytes},
                   .at = row->offset,
                   .end = row->offset + row->bytes - bytes,
                   .error = error};

    (void)snprintf(load.where, sizeof load.where, "%s: rank %" PRIu64, index->path, row->process);
    if (data == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", load.where);
    }
    cairn_status status = cairn_read_at(index->fd, data, bytes, load.end, index->path, error);

    if (status == CAIRN_OK) {
        status = cairn_digest_equal(cairn_digest_of(data, bytes), row->manifest_digest)
                     ? parse(&load)
                     : corrupt(&load, "manifest: checksum does not match");
    }
    free(data);
    return status;
}

void cairn_stored_free(cairn_stored_part *part)
{
    for (size_t i = 0; part->blocks != NULL && i < part->manifest.state_count; i++) {
        free(part->blocks[i].items);
    }
    free(part->blocks);
    free(part->payloads.data);
    free(part->vectors.data);
    cairn_manifest_free(&part->manifest);
    *part = (cairn_stored_part){0};
}
