/* Finished part files of any format as a whole: checking their seals, copying and removing them. */
#include "foundation/base/xxh3.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/reserve.h"
#include "foundation/sealed/writeback.h"
#include "protocols/snapshot/part/stored.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)1 << 20)

static cairn_status get_info(const cairn_index *index, unsigned format, cairn_part_file_info *info, cairn_error *error)
{
    const size_t count = (size_t)index->head.part_count;
    uint32_t *processes = count > 0 ? calloc(count, sizeof *processes) : NULL;

    if (count > 0 && processes == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", index->path);
    }
    *info = (cairn_part_file_info){.format = format,
                                   .seal = index->seal,
                                   .written_bytes = cairn_index_written_bytes(index),
                                   .older_count = (uint32_t)index->head.older_count,
                                   .processes = processes,
                                   .process_count = (uint32_t)count};
    for (size_t i = 0; i < count; i++) {
        processes[i] = (uint32_t)index->parts[i].process;
    }
    for (size_t i = 0; i < index->head.older_count; i++) {
        info->older_bytes += index->older[i].written_bytes;
    }
    return CAIRN_OK;
}

cairn_status cairn_part_file_check(const char *path, const cairn_part_seal *expected, cairn_part_file_info *info,
                                   cairn_error *error)
{
    char older[CAIRN_PATH_BYTES];
    cairn_index index;
    unsigned format = 0;
    cairn_status status = cairn_index_open(&index, path, expected, &format, error);

    for (size_t i = 0; status == CAIRN_OK && i < index.head.older_count; i++) {
        status = cairn_older_open(NULL, cairn_older_path(older, path, &index.older[i]), &index.older[i], error);
    }
    if (status == CAIRN_OK && info != NULL) {
        status = get_info(&index, format, info, error);
    }
    cairn_index_close(&index);
    return status;
}

void cairn_part_file_remove(const char *path, cairn_unfreed *unfreed)
{
    cairn_index index;
    const bool is_open = cairn_index_open(&index, path, NULL, NULL, NULL) == CAIRN_OK;

    (void)unlink(path);
    if (is_open) {
        cairn_older_unlink(&index, path);
        cairn_unfreed_take(unfreed, index.fd);
        cairn_index_free(&index);
    }
}

/* ---------------------------------------------------------------- copying */

typedef struct copier {
    const cairn_index *source;
    int fd;
    char temporary[CAIRN_PATH_BYTES];
    char *piece;
    cairn_writeback writeback;
    uint64_t kept;               /* of the source, in the page cache */
    const atomic_bool *unwanted; /* it is read relaxed, since a late answer only wastes work */
    cairn_error *error;
} copier;

/* Leaves the bytes in copy->piece. Neither file stays in the page cache. */
static cairn_status copy_piece(copier *copy, uint64_t at, size_t bytes)
{
    if (copy->unwanted != NULL && atomic_load_explicit(copy->unwanted, memory_order_relaxed)) {
        return cairn_fail(copy->error, CAIRN_E_STOPPED, "%s: not wanted any more", copy->temporary);
    }
    cairn_status status = cairn_read_at(copy->source->fd, copy->piece, bytes, at, copy->source->path, copy->error);

    cairn_drop_behind(copy->source->fd, &copy->kept, at);
    status = status == CAIRN_OK ? cairn_reserve_take(copy->fd, copy->temporary, bytes, copy->error) : status;
    status =
        status == CAIRN_OK ? cairn_write_at(copy->fd, copy->piece, bytes, at, copy->temporary, copy->error) : status;
    const int failure = status == CAIRN_OK ? cairn_writeback_note(&copy->writeback, copy->fd, at, bytes) : 0;

    return failure != 0 ? cairn_fail_errno(copy->error, failure, copy->temporary, "sync") : status;
}

/* `hash` may be NULL. */
static cairn_status copy_range(copier *copy, uint64_t at, uint64_t end, XXH3_state_t *hash)
{
    cairn_status status = CAIRN_OK;

    while (at < end && status == CAIRN_OK) {
        const size_t whole = PIECE_BYTES - (size_t)(at % PIECE_BYTES);
        const size_t bytes = end - at < whole ? (size_t)(end - at) : whole;

        status = copy_piece(copy, at, bytes);
        if (status == CAIRN_OK && hash != NULL) {
            (void)XXH3_128bits_update(hash, copy->piece, bytes);
        }
        at += bytes;
    }
    return status;
}

/* Formats 1 and 2. The checksum is of the bytes that are written. */
static cairn_status copy_whole(copier *copy)
{
    const cairn_index *source = copy->source;
    XXH3_state_t *hash = XXH3_createState();

    if (hash == NULL) {
        return cairn_fail(copy->error, CAIRN_E_NOMEM, "%s: no memory to copy it", source->path);
    }
    (void)XXH3_128bits_reset(hash);
    cairn_status status = copy_range(copy, 0, CAIRN_SEAL_BYTES, NULL);

    if (status == CAIRN_OK) {
        status = copy_range(copy, CAIRN_SEAL_BYTES, source->seal.bytes, hash);
    }
    const XXH128_hash_t value = XXH3_128bits_digest(hash);

    if (status == CAIRN_OK && !cairn_digest_equal((cairn_digest){value.high64, value.low64}, source->seal.digest)) {
        status = cairn_fail(copy->error, CAIRN_E_CORRUPT, "%s: its checksum does not match its header", source->path);
    }
    (void)XXH3_freeState(hash);
    return status;
}

/* Copies and checks the blocks that the file itself stores, which follow each other. */
static cairn_status copy_blocks(copier *copy, const cairn_stored_part *part, size_t which)
{
    const cairn_state *state = &part->manifest.states[which];
    const cairn_blocks *blocks = &part->blocks[which];
    const uint64_t end = blocks->offset + blocks->own_bytes;
    cairn_status status = CAIRN_OK;
    size_t next = 0;

    for (uint64_t at = blocks->offset; status == CAIRN_OK && at < end;) {
        const size_t first = next;
        size_t bytes = 0;

        for (; next < blocks->count && bytes + blocks->items[next].stored_bytes <= PIECE_BYTES; next++) {
            bytes += blocks->items[next].older == 0 ? blocks->items[next].stored_bytes : 0;
        }
        status = copy_piece(copy, at, bytes);
        for (const cairn_block *block = &blocks->items[first]; status == CAIRN_OK && block < &blocks->items[next];
             block++) {
            if (block->older == 0 && !cairn_block_is_intact(state, block, copy->piece + (block->offset - at))) {
                status =
                    cairn_fail(copy->error, CAIRN_E_CORRUPT, "%s: rank %" PRIu64 ": state/%s: checksum does not match",
                               copy->source->path, part->row->process, state->name);
            }
        }
        at += bytes;
    }
    return status;
}

static cairn_status copy_part(copier *copy, const cairn_index_part *row)
{
    cairn_stored_part part = {0};
    cairn_status status = cairn_stored_load(&part, copy->source, (uint32_t)row->process, copy->error);
    uint64_t at = row->offset;

    for (size_t i = 0; status == CAIRN_OK && i < part.manifest.state_count; i++) {
        status = copy_range(copy, at, part.blocks[i].offset, NULL);
        status = status == CAIRN_OK ? copy_blocks(copy, &part, i) : status;
        at = part.blocks[i].offset + part.blocks[i].own_bytes;
    }
    cairn_stored_free(&part);
    return status == CAIRN_OK ? copy_range(copy, at, row->offset + row->bytes, NULL) : status;
}

/* Reads back all of a part but its blocks. */
static cairn_status check_rest(const copier *copy, const cairn_index *index, uint32_t process)
{
    cairn_stored_part part = {0};
    cairn_status status = cairn_stored_load(&part, index, process, copy->error);

    for (size_t i = 0; status == CAIRN_OK && i < part.manifest.state_count; i++) {
        part.blocks[i].count = 0;
    }
    status = status == CAIRN_OK ? cairn_stored_check(&part, CAIRN_CHECK_REST, copy->error) : status;
    cairn_stored_free(&part);
    return status;
}

/* Format 3. The gaps stay holes. A message names the source, since a fault is most likely there. */
static cairn_status copy_ranges(copier *copy)
{
    const cairn_index *source = copy->source;
    cairn_index index = {0};
    cairn_status status = copy_range(copy, 0, cairn_index_end(source), NULL);

    if (status == CAIRN_OK) {
        status = copy_range(copy, source->head.view_offset, source->seal.bytes, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_index_read(&index, copy->fd, source->path, source->seal, copy->error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < index.head.part_count; i++) {
        status = copy_part(copy, &index.parts[i]);
        status = status == CAIRN_OK ? check_rest(copy, &index, (uint32_t)index.parts[i].process) : status;
    }
    cairn_index_free(&index);
    return status;
}

static bool is_private(int fd)
{
    struct stat about;

    return fstat(fd, &about) != 0 || (about.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

/* The directory is not synced. */
static cairn_status copy_file(const cairn_index *source, const char *path, const atomic_bool *unwanted,
                              cairn_error *error)
{
    copier copy = {.source = source, .unwanted = unwanted, .error = error};
    cairn_status status = cairn_path_format(copy.temporary, error, "%s.tmp", path);

    if (status != CAIRN_OK) {
        return status;
    }
    copy.fd = cairn_seal_create(copy.temporary, is_private(source->fd));
    if (copy.fd < 0) {
        return cairn_fail_errno(error, errno, copy.temporary, "create");
    }
    copy.piece = malloc(PIECE_BYTES);
    if (copy.piece == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to copy it", source->path);
    } else {
        status = source->head.part_count > 0 ? copy_ranges(&copy) : copy_whole(&copy);
    }
    free(copy.piece);
    return cairn_publish_file(copy.fd, copy.temporary, path, status, error);
}

/* The directory `previous` has an older file as a link, or under the name that it was written with. */
static bool link_older(const cairn_index_older *older, const char *previous, const char *beside, const char *path)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];
    char there[CAIRN_PATH_BYTES];
    const char *const names[] = {cairn_older_name(name, older), cairn_path_base(beside)};

    for (size_t i = 0; previous != NULL && i < 2; i++) {
        if (cairn_older_open(NULL, cairn_path_join(there, previous, names[i]), older, NULL) == CAIRN_OK &&
            link(there, path) == 0) {
            return true;
        }
    }
    return false;
}

static cairn_status copy_older(const cairn_index *of, const cairn_index_older *older, const char *beside,
                               const char *previous, const atomic_bool *unwanted, cairn_error *error)
{
    char source[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_index index;

    if (cairn_older_open(NULL, cairn_older_path(path, beside, older), older, NULL) == CAIRN_OK ||
        link_older(older, previous, beside, path)) {
        return CAIRN_OK;
    }
    cairn_status status =
        cairn_index_open(&index, cairn_older_path(source, of->path, older), &older->seal, NULL, error);

    if (status == CAIRN_OK) {
        status = copy_file(&index, path, unwanted, error);
    }
    cairn_index_close(&index);
    return status;
}

cairn_status cairn_part_file_copy(const char *source, const char *path, const char *previous,
                                  const cairn_part_seal *expected, const atomic_bool *unwanted, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    cairn_index index;
    unsigned made = 0;
    cairn_status status = cairn_index_open(&index, source, expected, NULL, error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_make_directories_unsynced(cairn_path_parent(directory, path), &made, error);
    for (size_t i = 0; status == CAIRN_OK && i < index.head.older_count; i++) {
        status = copy_older(&index, &index.older[i], path, previous, unwanted, error);
    }
    if (status == CAIRN_OK) {
        status = copy_file(&index, path, unwanted, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_sync_directory(directory, error);
        status = status == CAIRN_OK ? cairn_sync_above(directory, made, error) : status;
        if (status != CAIRN_OK) {
            (void)unlink(path);
        }
    }
    if (status != CAIRN_OK) {
        cairn_older_unlink(&index, path);
        (void)rmdir(directory); /* unless it has other files */
    }
    cairn_index_close(&index);
    return status;
}
