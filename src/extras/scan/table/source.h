/* The text of a file that cannot be read from the middle: compressed (compressed.h), written in
 * another form (recode.h), or both.
 *
 * The files of this directory:
 *
 *   csv.c              rows and fields of text, by RFC 4180
 *   vectors.c          the same for many fields at once; vectors_four.h: numbers, four at a time
 *   dialect*.c         how a text is written, by its first bytes (dialect/parts.h has their list)
 *   recode.c           text that is written in another way, made into what csv.c reads
 *   compressed.c       gzip, zstd and HDF5 files as streams of text
 *   source.c           both, one after the other
 *   hdf5/groups.c      what is a table in an HDF5 file
 *   hdf5/grid.c        datasets of several dimensions as tables
 *   hdf5/columns.c      what its columns are
 *   hdf5/type.c        its types; hdf5/conventions.c: attributes of netCDF, MATLAB and pandas
 *   hdf5/text.c        its rows as text; hdf5/print.c: one value; hdf5/long.c: long texts
 *   hdf5/check.c       whether rows of a shard are as they were written
 *   shard.c            a table's rows as HDF5 columns, written
 *   catalogue.c        which shards a table has
 *   kinds.c            what a column holds; timestamp.c: dates and times
 *   foreign.c          files that are no text; date.c, amount.c: texts whose order is not by value
 *   note.c             something odd in the input: how often, and where first
 *   text_rows.h        the options that say how text is written */
#ifndef CAIRN_DATASET_TABLE_SOURCE_H
#define CAIRN_DATASET_TABLE_SOURCE_H

#include "extras/scan/table/compressed.h"
#include "extras/scan/table/recode.h"

typedef struct cairn_source cairn_source;

/* What is to be read. */
typedef struct cairn_source_what {
    cairn_compression compression;
    cairn_form form;
    const char *encoding;       /* of a form that names it */
    char delimiter;             /* for the form */
    cairn_edits edits;          /* if the form is edited: */
    uint64_t data_start;        /* from this byte of the text on */
    cairn_compressed_part part; /* for HDF5 */
} cairn_source_what;

/* At the first byte of the text. CAIRN_E_INVALID: there is no such encoding; CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_source_open(cairn_source **out, const cairn_source_what *what, cairn_error *error);
void cairn_source_close(cairn_source *source); /* NULL-safe */
/* As cairn_compressed_read; CAIRN_E_INVALID also if it is not in its encoding. */
CAIRN_MUST_CHECK cairn_status cairn_source_read(cairn_source *source, int fd, const char *path, void *to, size_t room,
                                                size_t *got, cairn_error *error);
/* Bytes of text that were given. */
uint64_t cairn_source_at(const cairn_source *source);
/* Bytes of the file that were read. */
uint64_t cairn_source_taken(const cairn_source *source);

#endif
