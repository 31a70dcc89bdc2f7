/* What the files of this room share. A file calls only those above it.
 *
 *   pieces.c          the text of all files, in pieces
 *   rows.c            the rows of a piece
 *   import_value.c    what one text can be in a column of numbers
 *   import_vectors.c  the same for many fields at once
 *   import_threads.c  workers in threads
 *   import_look.c     the first reading: the types of the columns
 *   import_cut.c      where shards end
 *   import_fill.c     the second reading: the rows into shards
 *   import.c          both, one after the other; then the catalogue */
#ifndef CAIRN_DATASET_IMPORT_IMPORT_PARTS_H
#define CAIRN_DATASET_IMPORT_IMPORT_PARTS_H

#include "extras/scan/import/import.h"
#include "extras/scan/import/rows.h"

typedef struct import_piece {
    uint32_t file;
    uint64_t first; /* of its rows, over all files */
} import_piece;

typedef struct import_job {
    cairn_import *import;
    const cairn_plan *plan;
    const char *folder;
    uint32_t jobs;
    uint64_t rows, bytes; /* of a shard, at most */
    import_piece *pieces; /* [piece_count + 1] */
    uint64_t piece_count;
    uint64_t *texts; /* [piece_count + 1][columns]: see import_texts_at */
} import_job;

/* The first row of a shard, and the piece that it is in. */
typedef struct import_cut {
    uint64_t row, piece;
} import_cut;

/* Call main for each of the workers, which lie `bytes` apart. Each has a thread, as long as there
 * are threads. So each must be able to do everything. */
void import_work(uint32_t jobs, void *workers, size_t bytes, void *(*main)(void *));

/* types, widths, missing values and rows of the import, and the pieces. */
CAIRN_MUST_CHECK cairn_status import_look(import_job *job, cairn_error *error);

/* Bytes of an element in memory. */
static inline uint32_t import_width(const cairn_import_column *column)
{
    return column->type == CAIRN_SHARD_LONG ? (uint32_t)sizeof(uint64_t) : column->width;
}

/* Where a column's texts of this piece begin, if all its texts lie one behind the other. */
static inline uint64_t import_texts_at(const import_job *job, uint64_t piece, uint32_t column)
{
    return job->texts[piece * job->plan->columns.count + column];
}

/* (*cuts)[*count + 1], the last one behind all rows; to be freed. It depends on the text alone.
 * CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status import_find_cuts(const import_job *job, import_cut **cuts, uint64_t *count);

/* Write all shards, and name them in the catalogue. */
CAIRN_MUST_CHECK cairn_status import_fill(const import_job *job, cairn_error *error);

#endif
