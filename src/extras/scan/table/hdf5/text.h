/* An HDF5 file as a table in text, so that it is read like any other: a header with the names of
 * the columns, then a line for each row, parted and quoted as CSV is.
 *
 * The columns are the 1-D datasets of a group, in the order in which they were made if the group
 * knows it, else by name; or one dataset: a 1-D one is one column, of a 2-D one each row is a row
 * and the columns are c0, c1, ... Of a compound dataset each member is a column: member.inner, and
 * array.0, array.1, ... (or as pandas named them); beside other datasets of its group
 * dataset.member. A group without columns stands for the only dataset below it; MATLAB's vectors (1
 * x n) are columns, too.
 *
 * Integers, floating point numbers (printed so that they read back as the same; NaN is a missing
 * value), enumerations by their names, booleans as TRUE and FALSE, and strings, of fixed and
 * variable length; contiguous, chunked and filtered, as HDF5 reads them. What was never written is
 * the fill value. There are as many rows as most columns have. Other columns are in the header, and
 * cannot be read: those with another number of rows, of references or opaque bytes, with a filter
 * that this HDF5 has not, and virtual and external ones, where HDF5 gives zeros when their source
 * is missing.
 *
 * A grid is a dataset of several dimensions as a table with a row for each cell (grid.c). It is
 * named by "NAME[]"; with three or more dimensions the brackets may be left out.
 *
 * Of a shard (shard.h) the rows are checked before they are given, and its groups are columns of
 * long texts.
 *
 * Memory: a few thousand rows. HDF5 is asked by one thread at a time, and prints nothing. */
#ifndef CAIRN_DATASET_TABLE_HDF5_TEXT_H
#define CAIRN_DATASET_TABLE_HDF5_TEXT_H

#include "extras/scan/table/csv.h"
#include "extras/scan/table/timestamp.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* By the first bytes of a file; a user block may come first. */
bool cairn_is_hdf5(const void *head, size_t bytes);

typedef struct cairn_hdf5_text cairn_hdf5_text;

/* The header and rows [first, first + rows), as far as there are so many. inside: the group or
 * dataset, "" for the root. Errors, naming path: CAIRN_E_INVALID (no HDF5, nothing of that kind in
 * it, no column that can be read), (of a shard also: not as it was written), CAIRN_E_NOT_FOUND,
 * CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_text_open(cairn_hdf5_text **out, const char *path, const char *inside,
                                                   char delimiter, uint64_t first, uint64_t rows, cairn_error *error);
/* The header alone, of a file with these columns. *text is to be freed. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_text_header(char *const *names, uint32_t count, char delimiter, char **text,
                                                     size_t *bytes);
void cairn_hdf5_text_close(cairn_hdf5_text *text); /* NULL-safe */
/* Of these columns alone, [as many as there are]: the others are neither read nor checked, and
 * their fields are empty. Not for the rows of a matrix. */
void cairn_hdf5_text_want(cairn_hdf5_text *text, const bool *wanted);
/* Who wants a column that cannot be read gets an error that says why. After this such a column is
 * empty, and a line on stderr says why: for who wants all there are, and names none. */
void cairn_hdf5_text_leave_out(cairn_hdf5_text *text);
uint64_t cairn_hdf5_text_rows(const cairn_hdf5_text *text);  /* of the whole file */
bool cairn_hdf5_text_is_shard(const cairn_hdf5_text *text);  /* its rows have checksums: shard.h */
uint64_t cairn_hdf5_text_taken(const cairn_hdf5_text *text); /* bytes of elements that were read */
/* What the numbers of each field of the header count; *units is to be freed, and is NULL if none
 * counts time. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_text_units(const cairn_hdf5_text *text, cairn_time_unit **units);
/* The grids that lie beside the columns and are not read, as `inside` names them: one of each set
 * of dimensions, the smallest first. *grids is to be freed. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_text_grids(const cairn_hdf5_text *text, cairn_columns *grids);

/* The next `room` bytes; *got is less at the end only. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_text_read(cairn_hdf5_text *text, void *to, size_t room, size_t *got,
                                                   cairn_error *error);

/* A column whose elements lie in the file one behind the other as a machine with little-endian
 * numbers has them. */
typedef struct cairn_hdf5_raw {
    enum { CAIRN_RAW_NONE, CAIRN_RAW_F64, CAIRN_RAW_I64, CAIRN_RAW_TEXT } kind;
    uint32_t width;  /* bytes of an element */
    uint64_t offset; /* of the elements in the file */
    uint64_t checks; /* of the checksums of a shard's runs in the file; 0: there are none */
} cairn_hdf5_raw;
/* How many datasets are columns, or a matrix. */
uint32_t cairn_hdf5_text_columns(const cairn_hdf5_text *text);
/* Of this column, counted from 0. */
cairn_hdf5_raw cairn_hdf5_text_raw(const cairn_hdf5_text *text, uint32_t which);

/* Rows [first, first + rows) of a column of a shard, at `data`: the first one begins a run, and the
 * last one ends a run or the file. */
typedef struct cairn_hdf5_rows {
    const char *path, *name; /* of the file and the column, for errors */
    int fd;
    const char *mapped; /* all of the file, or NULL */
    cairn_hdf5_raw raw;
    uint64_t first, rows;
    const char *data;
} cairn_hdf5_rows;
/* Takes a few rows at a time, in order, while they are in the nearest cache. */
typedef cairn_status cairn_hdf5_use(void *context, const void *data, uint64_t first, size_t rows);
/* Whether they are as they were written: CAIRN_E_INVALID, CAIRN_E_IO name path. use: NULL, or gets
 * them before that is known; its errors are given back. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_check_runs(const cairn_hdf5_rows *rows, cairn_hdf5_use *use, void *context,
                                                    cairn_error *error);

#endif
