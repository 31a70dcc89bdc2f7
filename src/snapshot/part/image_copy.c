/* A part from one folder to another, as it is. */
#include "base/xxh3.h"
#include "os/durable.h"
#include "os/file.h"
#include "os/path.h"
#include "rundir/paths.h"
#include "sealed/seal.h"
#include "snapshot/part/image.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_BYTES     ((size_t)1 << 18)
#define WRITEBACK_BYTES ((uint64_t)8 << 20)

typedef struct copying {
    int from, to;
    char path[CAIRN_PATH_BYTES], temporary[CAIRN_PATH_BYTES];
    const char *source;
    const cairn_part_seal *seal;
    const atomic_bool *unwanted;
} copying;

/* The checksum is of the bytes that are written: those that were read. */
static cairn_status copy_bytes(const copying *c, char *piece, XXH3_state_t *state, cairn_error *error)
{
    uint64_t at = 0;
    uint64_t unsent = 0;
    cairn_status status = CAIRN_OK;

    while (at < c->seal->bytes && status == CAIRN_OK) {
        size_t bytes = c->seal->bytes - at < PIECE_BYTES ? (size_t)(c->seal->bytes - at) : PIECE_BYTES;
        size_t head = at < CAIRN_SEAL_BYTES ? CAIRN_SEAL_BYTES - (size_t)at : 0;

        if (c->unwanted != NULL && atomic_load_explicit(c->unwanted, memory_order_relaxed)) {
            return cairn_fail(error, CAIRN_E_STOPPED, "%s: not wanted any more", c->path);
        }
        status = cairn_read_at(c->from, piece, bytes, at, c->source, error);
        if (status == CAIRN_OK) {
            status = cairn_write_at(c->to, piece, bytes, at, c->temporary, error);
        }
        if (status == CAIRN_OK && bytes > head) {
            (void)XXH3_128bits_update(state, piece + head, bytes - head);
        }
        at += bytes;
        unsent += bytes;
        if (unsent >= WRITEBACK_BYTES) {
            (void)sync_file_range(c->to, 0, 0, SYNC_FILE_RANGE_WRITE);
            unsent = 0;
        }
    }
    return status;
}

static cairn_status copy_whole(const copying *c, cairn_error *error)
{
    char *piece = malloc(PIECE_BYTES);
    XXH3_state_t *state = XXH3_createState();
    cairn_status status;

    if (piece == NULL || state == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to copy it", c->source);
    } else {
        (void)XXH3_128bits_reset(state);
        status = copy_bytes(c, piece, state, error);
    }
    if (status == CAIRN_OK) {
        XXH128_hash_t hash = XXH3_128bits_digest(state);

        if (!cairn_digest_equal((cairn_digest){hash.high64, hash.low64}, c->seal->digest)) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: its checksum does not match its header", c->source);
        }
    }
    if (status == CAIRN_OK && fsync(c->to) != 0) {
        status = cairn_fail_errno(error, errno, c->temporary, "sync");
    }
    free(piece);
    (void)XXH3_freeState(state);
    return status;
}

static bool is_private(int fd)
{
    struct stat about;

    return fstat(fd, &about) != 0 || (about.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

cairn_status cairn_part_copy(const char *source, const char *dir, uint32_t process, const cairn_part_seal *expected,
                             const atomic_bool *unwanted, cairn_error *error)
{
    copying c = {.from = -1, .to = -1, .source = source, .seal = expected, .unwanted = unwanted};
    cairn_part_seal seal;
    unsigned made = 0;
    cairn_status status;

    if (cairn_rundir_child(c.path, dir, RUNDIR_PART, process, error) != CAIRN_OK ||
        cairn_path_format(c.temporary, error, "%s.tmp", c.path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    status = cairn_seal_open(&c.from, source, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_seal_check(c.from, source, CAIRN_SEALED_PART, expected, false, &seal, error);
    if (status == CAIRN_OK) {
        status = cairn_make_directories_unsynced(dir, &made, error);
    }
    if (status == CAIRN_OK) {
        c.to = cairn_seal_create(c.temporary, is_private(c.from));
        status = c.to < 0 ? cairn_fail_errno(error, errno, c.temporary, "create") : copy_whole(&c, error);
        if (status == CAIRN_OK && rename(c.temporary, c.path) != 0) {
            status = cairn_fail_errno(error, errno, c.path, "rename into place");
        }
        if (status != CAIRN_OK && c.to >= 0) {
            (void)unlink(c.temporary);
            (void)rmdir(dir); /* if nobody else has a part there */
        }
    }
    if (status == CAIRN_OK && ((status = cairn_sync_directory(dir, error)) != CAIRN_OK ||
                               (status = cairn_sync_above(dir, made, error)) != CAIRN_OK)) {
        (void)unlink(c.path);
    }
    cairn_close(&c.to);
    (void)close(c.from);
    return status;
}
