/* What of an HDF5 file is a table, and how each of its columns becomes text: for text.c.
 *
 * A dataset of a compound type is a table of its own: each member is a column, and reading it asks
 * HDF5 for that member alone. */
#ifndef CAIRN_DATASET_TABLE_HDF5_COLUMNS_H
#define CAIRN_DATASET_TABLE_HDF5_COLUMNS_H

#include "extras/scan/table/hdf5/long.h"
#include "extras/scan/table/hdf5/text.h"
#include "foundation/sealed/sealed.h"

/* NAMED: whole numbers that have names (an enumeration). LONG: see shard.h. */
typedef enum hdf5_kind {
    HDF5_WHOLE,
    HDF5_NATURAL,
    HDF5_REAL,
    HDF5_FIXED,
    HDF5_VARIABLE,
    HDF5_NAMED,
    HDF5_LONG
} hdf5_kind;

#define HDF5_MISSING_MAX 10
#define HDF5_AXES_MAX    8

/* Where a column of a grid has the value of a row. Its index along axis i is
 * row / stride[i] % length[i]. */
typedef struct hdf5_axes {
    int count; /* 0: the table is no grid */
    uint64_t stride[HDF5_AXES_MAX], length[HDF5_AXES_MAX];
} hdf5_axes;

/* The names of an enumeration. */
typedef struct hdf5_names {
    uint32_t count;
    int64_t *value;
    char **name;
} hdf5_names;

typedef struct hdf5_column {
    char *name;            /* NULL: a matrix, whose columns are c0, c1, ... */
    char *why;             /* NULL, or why it cannot be read: "holds references" */
    hid_t dataset, memory; /* memory: one element, as it is asked for */
    hdf5_kind kind;
    size_t size;    /* bytes of a value in memory */
    uint32_t width; /* values of a row: of a matrix, or of an array in each element; 1 */
    bool is_array;  /* so its values have names of their own: */
    char **fields;  /* [width]; else NULL */
    bool is_matrix; /* a row is a row of the dataset; else an element, whatever is in that */
    int rank;       /* dimensions of the dataset, */
    int along;      /* and the one that the rows are */
    bool padded;    /* strings, by blanks */
    bool is_chars;  /* netCDF: a string is the characters along the last dimension */
    int bits;       /* REAL: of the mantissa, if that is shorter than a double's; else 0 */
    hdf5_axes axes; /* of a grid; without a dataset the value is the index along its one axis */
    cairn_time_unit unit;
    hdf5_names names;
    /* Elements that stand for no value, as they are in memory. */
    uint64_t missing[HDF5_MISSING_MAX];
    uint32_t missing_count;
    char *no_text;  /* FIXED: the text that stands for no value; or NULL */
    uint64_t kept;  /* NATURAL: bits of an element that the file has as a signed one; 0: all */
    bool is_scaled; /* numbers are element * scale + offset */
    double scale, offset;
    bool is_decimal; /* and these are exactly so many billionths: */
    int64_t fixed_scale, fixed_offset;
    bool has_range, range_is_scaled; /* elements, or else numbers, outside of it are missing */
    double valid_min, valid_max;
    char *filling; /* one row of what was never written */
    uint64_t length;
    bool *unwanted; /* [width]: left empty */
    char *data;     /* of a batch */
    cairn_hdf5_raw raw;
    cairn_hdf5_long texts; /* LONG: then the elements above are their ends */
    const char *texts_at;  /* LONG: those of the batch, */
    uint64_t from;         /* LONG: which begin there in the column's bytes */
} hdf5_column;

typedef struct hdf5_table {
    const char *path;
    hid_t file;
    hdf5_column *column;
    uint32_t count;
    uint64_t rows;
    bool is_shard;
    uint64_t cached; /* bytes that larger caches of chunks may take */
    char *group;     /* whose datasets of one dimension are the columns; or NULL */
} hdf5_table;

/* Text that is made of rows. */
typedef struct hdf5_lines {
    char delimiter;
    char *text; /* [room] */
    size_t bytes, room;
    bool failed; /* no memory */
} hdf5_lines;

/* The names of columns, and the first `count` rows of what was read. */
void hdf5_print_header(hdf5_lines *lines, const hdf5_column *column, uint32_t count);
void hdf5_print_rows(hdf5_lines *lines, const hdf5_table *table, uint64_t count);

/* The columns of the group or dataset `inside`. What it has found is to be freed whatever comes.
 * Errors as of cairn_hdf5_text_open. */
CAIRN_MUST_CHECK cairn_status hdf5_find_columns(hdf5_table *table, const char *inside, cairn_error *error);
void hdf5_free_columns(hdf5_table *table);

/* A dataset becomes columns. alone: it is the table; else one of the columns of a group. It is
 * owned by the table whatever comes. */
CAIRN_MUST_CHECK cairn_status hdf5_add_dataset(hdf5_table *table, hid_t dataset, const char *name, bool alone,
                                               cairn_error *error);
/* A dataset becomes a column of a grid of table->rows rows, as hdf5_add_dataset. */
CAIRN_MUST_CHECK cairn_status hdf5_add_to_grid(hdf5_table *table, hid_t dataset, const char *name,
                                               const hdf5_axes *axes, cairn_error *error);
/* A column of a grid that counts along one axis, from 0. */
CAIRN_MUST_CHECK cairn_status hdf5_add_index(hdf5_table *table, const char *name, const hdf5_axes *axes);
/* The dataset holds netCDF's characters, and has more than one dimension. */
bool hdf5_is_chars(hid_t dataset);
/* It stands for a dimension of netCDF that has no variable, and holds nothing. */
bool hdf5_is_bare_dimension(hid_t dataset);

/* --- grid.c --- */

/* The columns of the grid of the dataset at `path`. */
CAIRN_MUST_CHECK cairn_status hdf5_add_grid(hdf5_table *table, const char *path, cairn_error *error);
/* As cairn_hdf5_text_grids, of this group. */
CAIRN_MUST_CHECK cairn_status hdf5_list_grids(hid_t file, const char *group, cairn_columns *grids);
/* Selects in `space` the elements of rows [first, first + count). Returns false on failure. */
bool hdf5_select_cells(const hdf5_column *column, hid_t space, uint64_t first, uint64_t count);

/* Of a shard: a group is a column of texts of different lengths. */
CAIRN_MUST_CHECK cairn_status hdf5_add_long(hdf5_table *table, hid_t group, const char *name, cairn_error *error);
/* CAIRN_E_INVALID, with error: "path: name: why". */
cairn_status hdf5_refuse(const hdf5_table *table, const char *name, const char *why, cairn_error *error);

/* How elements of this type are read: kind, memory, size and all that belongs to it; or why they
 * are not. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status hdf5_take_type(hdf5_column *column, hid_t type);
/* Bits of the mantissa of a floating point type of up to 32 bits; 0 for any other type. */
int hdf5_short_bits(hid_t type);
/* Missing values, scales and other things that attributes say. memory is that of an element.
 * CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status hdf5_take_conventions(hdf5_column *column);
/* The same of a member of a table of pandas, by its own name. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status hdf5_take_pandas(hdf5_column *column, const char *member);
/* This group is a table that pandas wrote in its fixed format, which has no rows. */
bool hdf5_is_fixed_pandas(hid_t group);
/* Names the values of a column whose elements are arrays: NAME.0, NAME.1, ... or as pandas did.
 * CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status hdf5_name_fields(hdf5_column *column);
/* Says why it cannot be read. CAIRN_E_NOMEM. */
__attribute__((format(printf, 2, 3))) CAIRN_MUST_CHECK cairn_status hdf5_leave_out(hdf5_column *column,
                                                                                   const char *format, ...);

#endif
