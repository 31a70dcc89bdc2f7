#include "command/supervisor/output/pieces.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* It is part of each checksum, so the pieces of another version count as damaged. */
#define FORMAT 1

static uint64_t checksum_of(const cairn_output_piece *piece)
{
    return cairn_digest_of(piece, offsetof(cairn_output_piece, checksum)).low + FORMAT;
}

void cairn_piece_list_open(cairn_piece_list *pieces, const char *directory, uint32_t ranks)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, RUNDIR_PIECES, 0, NULL);
    *pieces = (cairn_piece_list){.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600), .ranks = ranks};
    pieces->count = cairn_output_fd_size(pieces->fd) / sizeof(cairn_output_piece);
}

void cairn_piece_list_close(cairn_piece_list *pieces)
{
    cairn_close(&pieces->fd);
}

static const char *path_aside(char path[static CAIRN_PATH_BYTES], const char *directory, const char *file)
{
    (void)cairn_rundir_child(path, directory, RUNDIR_LEFT_PIECES, cairn_digest_of(file, strlen(file)).low, NULL);
    return path;
}

bool cairn_piece_list_is_aside(const char *directory, const char *file)
{
    char path[CAIRN_PATH_BYTES];

    return access(path_aside(path, directory, file), F_OK) == 0;
}

void cairn_piece_list_exchange(cairn_piece_list *pieces, const char *directory, const char *left, const char *taken)
{
    char path[CAIRN_PATH_BYTES];
    char aside[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, RUNDIR_PIECES, 0, NULL);
    (void)cairn_sync_descriptor(pieces->fd);
    cairn_piece_list_close(pieces);
    (void)rename(path, path_aside(aside, directory, left));
    (void)rename(path_aside(aside, directory, taken), path);
    cairn_piece_list_open(pieces, directory, pieces->ranks);
}

bool cairn_piece_list_get(cairn_piece_list *pieces, uint64_t index, cairn_output_piece *piece)
{
    if (index < pieces->cache_start || index >= pieces->cache_start + pieces->cache_count) {
        pieces->cache_start = index - (index % CAIRN_PIECES_CACHED);
        const ssize_t got =
            cairn_pread_all(pieces->fd, pieces->cache, sizeof pieces->cache, pieces->cache_start * sizeof *piece);

        pieces->cache_count = got > 0 ? (uint64_t)got / sizeof *piece : 0;
    }
    if (index >= pieces->count || index >= pieces->cache_start + pieces->cache_count) {
        return false;
    }
    *piece = pieces->cache[index - pieces->cache_start];
    return piece->checksum == checksum_of(piece) && piece->rank < pieces->ranks;
}

bool cairn_piece_list_fits(cairn_piece_list *pieces, int file)
{
    uint64_t bytes = 0;
    cairn_output_piece piece;

    for (uint64_t i = 0; i < pieces->count; i++) {
        if (cairn_piece_list_get(pieces, i, &piece) && piece.text.offset != CAIRN_PIECE_IN_PIPE) {
            bytes += piece.text.bytes;
        }
    }
    return bytes <= cairn_output_fd_size(file);
}

void cairn_piece_list_put(cairn_piece_list *pieces, uint64_t index, cairn_output_piece *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        items[i].checksum = checksum_of(&items[i]);
    }
    (void)cairn_write_at(pieces->fd, items, count * sizeof *items, index * sizeof *items, "", NULL);
    pieces->count = index + count;
    pieces->cache_count = 0;
}

void cairn_piece_list_move(cairn_piece_list *pieces, uint64_t expected, uint64_t bytes, uint64_t offset)
{
    const uint64_t count = pieces->count;
    uint64_t first = count;
    uint64_t sum = 0;
    cairn_output_piece piece;

    while (sum < bytes && first > 0 && cairn_piece_list_get(pieces, --first, &piece) &&
           piece.text.offset != CAIRN_PIECE_IN_PIPE && piece.text.offset >= expected) {
        sum += piece.text.bytes;
    }
    for (uint64_t i = first; sum == bytes && i < count && cairn_piece_list_get(pieces, i, &piece); i++) {
        if (piece.text.offset != offset) {
            piece.text.offset = offset;
            cairn_piece_list_put(pieces, i, &piece, 1);
            pieces->count = count;
        }
        offset += piece.text.bytes;
    }
}

void cairn_piece_list_cut(cairn_piece_list *pieces, uint64_t count)
{
    if (count < pieces->count && ftruncate(pieces->fd, (off_t)(count * sizeof(cairn_output_piece))) == 0) {
        (void)cairn_sync_descriptor(pieces->fd);
    }
    pieces->count = count < pieces->count ? count : pieces->count;
    pieces->cache_count = 0;
}
