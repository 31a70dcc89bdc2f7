/* Files that are read as streams of their text: gzip (RFC 1952, members one after the other) by
 * zlib, Zstandard (RFC 8878, frames one after the other) by libzstd, HDF5 by hdf5/text.h. What is
 * text already is none of its business.
 *
 * A file that is neither text nor one of these, but known (foreign.h), is a stream as well: reading
 * it is an error that says what it is and what to do. So is what was compressed, if it is such a
 * file.
 *
 * Memory: 256 KiB and the window of the compression: 32 KiB for gzip; for Zstandard what the file
 * asks for, 128 MiB and, as far as half of the memory that is free allows it, up to 2 GiB (zstd
 * --long=31). It never holds more text than was asked for. */
#ifndef CAIRN_DATASET_TABLE_COMPRESSED_H
#define CAIRN_DATASET_TABLE_COMPRESSED_H

#include "extras/scan/table/hdf5/text.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum cairn_compression {
    CAIRN_NOT_COMPRESSED,
    CAIRN_GZIP,
    CAIRN_ZSTD,
    CAIRN_HDF5,
    CAIRN_FOREIGN
} cairn_compression;

/* By the first bytes of a file, 64 KiB of them if there are so many. */
cairn_compression cairn_compression_of(const void *head, size_t bytes);

typedef struct cairn_compressed cairn_compressed;

/* What is read of an HDF5 file; inside and wanted live as long as the stream. */
typedef struct cairn_compressed_part {
    const char *inside; /* group or dataset */
    char delimiter;     /* 0: a comma */
    uint64_t first, rows;
    const bool *wanted; /* NULL: all columns; see cairn_hdf5_text_want */
    bool leaves_out;    /* see cairn_hdf5_text_leave_out */
} cairn_compressed_part;

/* At the first byte of the text. part: for HDF5. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_compressed_open(cairn_compressed **out, cairn_compression compression,
                                                    const cairn_compressed_part *part);
void cairn_compressed_close(cairn_compressed *compressed); /* NULL-safe */

/* The next `room` bytes of the text; *got is less than that at its end only. fd: the file, the same
 * one each time, of which it reads from where it has come to (by pread); HDF5 is opened by its
 * path. Errors, naming path: CAIRN_E_INVALID: damaged, ends too early, or something else follows;
 * CAIRN_E_IO; CAIRN_E_NOMEM. After an error it can only be closed. */
CAIRN_MUST_CHECK cairn_status cairn_compressed_read(cairn_compressed *compressed, int fd, const char *path, void *to,
                                                    size_t room, size_t *got, cairn_error *error);
/* Bytes of text that were given. */
uint64_t cairn_compressed_at(const cairn_compressed *compressed);
/* Of an HDF5 file of which something was read: all its rows, whether it is a shard, and the file.
 * Else 0, false and NULL. */
uint64_t cairn_compressed_rows(const cairn_compressed *compressed);
bool cairn_compressed_is_shard(const cairn_compressed *compressed);
const cairn_hdf5_text *cairn_compressed_hdf5(const cairn_compressed *compressed);
/* Bytes of the file that were read; of an HDF5 file: of its elements. */
uint64_t cairn_compressed_taken(const cairn_compressed *compressed);

#endif
