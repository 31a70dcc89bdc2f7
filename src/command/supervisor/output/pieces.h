/* RUNDIR_PIECES lists what has been shown of the ranks' files, in its order, and where each piece
 * lies in the file that it went to. That proves which bytes of the file are the run's, and lets
 * the output be written again with the ranks' lines in the same order.
 *
 * It is an array of records, each with a checksum. A piece that is lost or damaged proves nothing,
 * and so costs a correction but no output. That is why failures to write it are ignored. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_PIECES_H
#define CAIRN_SUPERVISOR_OUTPUT_PIECES_H

#include "command/supervisor/output/file.h"
#include "foundation/rundir/output.h"

#define CAIRN_PIECE_IN_PIPE UINT64_MAX /* as its offset: it has not gone to a regular file */

typedef struct cairn_output_piece {
    uint64_t rank;
    cairn_output_position from, to; /* in the rank's file, as that was then */
    cairn_output_extent text;       /* with the labels */
    uint64_t checksum;
} cairn_output_piece;

#define CAIRN_PIECES_CACHED 64

typedef struct cairn_piece_list {
    int fd;
    uint32_t ranks;
    uint64_t count;
    uint64_t cache_start, cache_count;
    cairn_output_piece cache[CAIRN_PIECES_CACHED];
} cairn_piece_list;

void cairn_piece_list_open(cairn_piece_list *pieces, const char *directory, uint32_t ranks);
void cairn_piece_list_close(cairn_piece_list *pieces);

/* The output leaves one file for another. Sets the list aside, and takes up the one that the other
 * file has had before, if any. */
void cairn_piece_list_exchange(cairn_piece_list *pieces, const char *directory, const char *left, const char *taken);
bool cairn_piece_list_is_aside(const char *directory, const char *file);

/* False: that piece is damaged. */
bool cairn_piece_list_get(cairn_piece_list *pieces, uint64_t index, cairn_output_piece *piece);
/* Whether the file is large enough for all pieces that have gone to it. Looking for their text does
 * not show that: if the file was emptied, equal lines of later pieces may lie in their place. */
bool cairn_piece_list_fits(cairn_piece_list *pieces, int file);
/* Replaces the pieces from `index` on, which are at most `count`. It sets their checksums. */
void cairn_piece_list_put(cairn_piece_list *pieces, uint64_t index, cairn_output_piece *items, size_t count);
/* The last pieces, which were to lie at `expected` or later and have so many bytes in all, begin at
 * `offset` instead. It does nothing if there are no such pieces. */
void cairn_piece_list_move(cairn_piece_list *pieces, uint64_t expected, uint64_t bytes, uint64_t offset);
/* Keeps only the first pieces, durably. */
void cairn_piece_list_cut(cairn_piece_list *pieces, uint64_t count);

#endif
