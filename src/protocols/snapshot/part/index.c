#include "protocols/snapshot/part/index.h"

#include "foundation/base/pack.h"
#include "foundation/os/file.h"
#include "foundation/sealed/overlay.h"

#include <unistd.h>

uint64_t cairn_index_end(const cairn_index *index)
{
    return CAIRN_SEALED_ROOT_BYTES + sizeof index->head + (index->head.older_count * sizeof *index->older) +
           (index->head.part_count * sizeof *index->parts);
}

uint64_t cairn_index_written_bytes(const cairn_index *index)
{
    if (index->head.part_count == 0) {
        return index->seal.bytes;
    }
    uint64_t bytes = cairn_index_end(index) + (index->seal.bytes - index->head.view_offset);

    for (size_t i = 0; i < index->head.part_count; i++) {
        bytes += index->parts[i].bytes;
    }
    return bytes;
}

cairn_status cairn_index_write(cairn_index *index, cairn_error *error)
{
    cairn_pack pack = {0};
    cairn_status status;

    cairn_pack_bytes(&pack, &index->head, sizeof index->head);
    cairn_pack_bytes(&pack, index->older, index->head.older_count * sizeof *index->older);
    cairn_pack_bytes(&pack, index->parts, index->head.part_count * sizeof *index->parts);
    if (cairn_pack_ok(&pack)) {
        index->seal.digest = cairn_digest_of(pack.data, pack.bytes);
        status = cairn_write_at(index->fd, pack.data, pack.bytes, CAIRN_SEALED_ROOT_BYTES, index->path, error);
    } else {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its index", index->path);
    }
    free(pack.data);
    return status;
}

static bool is_sound(const cairn_index *index)
{
    const uint64_t limit = index->head.view_offset;
    uint64_t end = cairn_index_end(index);

    for (size_t i = 0; i < index->head.part_count; i++) {
        const cairn_index_part *part = &index->parts[i];

        if (part->process >= CAIRN_PART_FIRST || (i > 0 && part->process <= part[-1].process) || part->offset < end ||
            part->offset > limit || part->bytes > limit - part->offset || part->manifest_bytes > part->bytes) {
            return false;
        }
        end = part->offset + part->bytes;
    }
    for (size_t i = 0; i < index->head.older_count; i++) {
        const cairn_index_older *older = &index->older[i];

        if (older->seal.bytes > INT64_MAX || older->written_bytes > older->seal.bytes || older->age > CAIRN_OLDER_MAX) {
            return false;
        }
    }
    return limit <= index->seal.bytes;
}

static cairn_status damaged(const cairn_index *index, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its index is damaged", index->path);
}

cairn_status cairn_index_read(cairn_index *index, int fd, const char *path, cairn_part_seal seal, cairn_error *error)
{
    const cairn_index_head *head = &index->head;

    *index = (cairn_index){.fd = fd, .path = path, .seal = seal};
    cairn_status status = cairn_read_at(fd, &index->head, sizeof *head, CAIRN_SEALED_ROOT_BYTES, path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    /* Each part has a page of its own, which bounds what a damaged count makes this read. */
    if (head->part_count == 0 || head->part_count > seal.bytes / CAIRN_SEALED_ROOT_BYTES ||
        head->older_count > CAIRN_OLDER_MAX) {
        return damaged(index, error);
    }
    const size_t bytes = (size_t)cairn_index_end(index) - CAIRN_SEALED_ROOT_BYTES;
    const size_t older_bytes = head->older_count * sizeof *index->older;
    char *data = malloc(bytes);

    index->parts = calloc(head->part_count, sizeof *index->parts);
    if (data == NULL || index->parts == NULL) {
        free(data);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its index", path);
    }
    memcpy(data, head, sizeof *head);
    status = cairn_read_at(fd, data + sizeof *head, bytes - sizeof *head, CAIRN_SEALED_ROOT_BYTES + sizeof *head, path,
                           error);
    if (status == CAIRN_OK) {
        memcpy(index->older, data + sizeof *head, older_bytes);
        memcpy(index->parts, data + sizeof *head + older_bytes, head->part_count * sizeof *index->parts);
        if (!cairn_digest_equal(cairn_digest_of(data, bytes), seal.digest) || !is_sound(index)) {
            status = damaged(index, error);
        }
    }
    free(data);
    return status;
}

void cairn_index_free(cairn_index *index)
{
    free(index->parts);
    index->parts = NULL;
}

cairn_status cairn_index_open(cairn_index *index, const char *path, const cairn_part_seal *expected, unsigned *format,
                              cairn_error *error)
{
    unsigned found = 0;

    *index = (cairn_index){.path = path};
    cairn_status status = cairn_seal_open(&index->fd, path, error);

    if (status == CAIRN_OK) {
        status =
            cairn_seal_check_format(index->fd, path, CAIRN_SEALED_PART, expected, false, &index->seal, &found, error);
    }
    if (status == CAIRN_OK && found == CAIRN_FORMAT_INDEXED) {
        status = cairn_index_read(index, index->fd, path, index->seal, error);
    }
    if (status != CAIRN_OK) {
        cairn_index_close(index);
    } else if (format != NULL) {
        *format = found;
    }
    return status;
}

void cairn_index_close(cairn_index *index)
{
    cairn_close(&index->fd);
    cairn_index_free(index);
}

cairn_status cairn_index_check_view(const cairn_index *index, cairn_error *error)
{
    cairn_digest digest;
    const cairn_status status = cairn_overlay_digest(index->fd, index->path, index->head.view_offset, &digest, error);

    if (status == CAIRN_OK && !cairn_digest_equal(digest, index->head.view_digest)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: HDF5 metadata: checksum does not match", index->path);
    }
    return status;
}

const char *cairn_older_name(char name[CAIRN_RUNDIR_NAME_BYTES], const cairn_index_older *older)
{
    return cairn_rundir_name(name, RUNDIR_OLDER, older->seal.digest.low);
}

const char *cairn_older_path(char path[CAIRN_PATH_BYTES], const char *beside, const cairn_index_older *older)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];

    return cairn_path_join(path, cairn_path_parent(path, beside), cairn_older_name(name, older));
}

cairn_status cairn_older_open(int *fd, const char *path, const cairn_index_older *older, cairn_error *error)
{
    cairn_part_seal seal;
    int opened = -1;
    cairn_status status = cairn_seal_open(&opened, path, error);

    if (status == CAIRN_E_NOT_FOUND) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: this file with unchanged blocks is missing", path);
    }
    if (status == CAIRN_OK) {
        status = cairn_seal_check(opened, path, CAIRN_SEALED_PART, &older->seal, false, &seal, error);
    }
    if (status == CAIRN_OK && fd != NULL) {
        *fd = opened;
    } else {
        cairn_close(&opened);
    }
    return status;
}

void cairn_older_unlink(const cairn_index *index, const char *beside)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < index->head.older_count; i++) {
        (void)unlink(cairn_older_path(path, beside, &index->older[i]));
    }
}
