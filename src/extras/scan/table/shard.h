/* Partitions of a table in columns: what `cairn data import` makes of text once, to be scanned many
 * times.
 *
 * A shard is a sealed HDF5 file (sealed/seal.h, kind "shard"). Its columns are the 1-D datasets of
 * the root, in the order in which they were made, contiguous, little-endian and (since columns are
 * mapped) aligned to 64 bytes: f64 (NaN is a missing value), i64, or texts of one width, padded
 * with zeros. The group CAIRN_SHARD_CHECKS holds under each column's name one u64 for every
 * CAIRN_SHARD_RUN rows: the low word of the XXH3-128 of their bytes. So a reader of some rows can
 * tell whether they are as they were written, without reading the others. Any HDF5 reader can read
 * it.
 *
 * A column of texts whose lengths differ much is a group instead, with two datasets: "bytes" (u8)
 * are all its texts, one behind the other, and "ends" (u64, [rows]) says where in them each one
 * ends; it begins where the one before it ends, the first one at 0. The checksums are a group
 * likewise, with those of every CAIRN_SHARD_RUN elements of either. Bytes come last in the file, so
 * all else lies at the same place in shards of as many rows. */
#ifndef CAIRN_DATASET_TABLE_SHARD_H
#define CAIRN_DATASET_TABLE_SHARD_H

#include "protocols/snapshot/part/part.h"

#define CAIRN_SHARD_RUN    UINT64_C(8192)
#define CAIRN_SHARD_NAME   1024 /* bytes of the name of a dataset, with the zero that ends it */
#define CAIRN_SHARD_CHECKS "cairn checks"
#define CAIRN_SHARD_ENDS   "ends"
#define CAIRN_SHARD_BYTES  "bytes"

/* Texts are padded to one width while the longest one has up to CAIRN_SHARD_WIDTH bytes; longer
 * ones only if that takes less than twice the room of a LONG column, which a scan reads more
 * slowly; and never beyond CAIRN_SHARD_WIDTH_MAX. */
#define CAIRN_SHARD_WIDTH     UINT32_C(64)
#define CAIRN_SHARD_WIDTH_MAX UINT32_C(4096)
/* Whether so many texts, of so many bytes in all, are to be a LONG column: the rule for everybody
 * who writes shards. */
bool cairn_shard_is_long(uint64_t longest, uint64_t rows, uint64_t bytes);

/* LONG: texts of different lengths. */
typedef enum cairn_shard_type { CAIRN_SHARD_I64, CAIRN_SHARD_F64, CAIRN_SHARD_TEXT, CAIRN_SHARD_LONG } cairn_shard_type;

/* All texts of a LONG column. They live until the shard is written. */
typedef struct cairn_shard_texts {
    const uint64_t *ends; /* [rows] */
    const char *bytes;    /* [byte_count] */
    uint64_t byte_count;
} cairn_shard_texts;

typedef struct cairn_shard_column {
    const char *name;
    cairn_shard_type type;
    uint32_t width;   /* bytes of an element; not of LONG */
    const void *data; /* [rows]; LONG: one cairn_shard_texts */
} cairn_shard_column;

/* Whether a column of a shard can have this name. HDF5 parts names by slashes, has none that is
 * empty, and each once: there the dataset of km/h is named km∕h, by U+2215, one without a name ∅,
 * U+2205, and the second km is km∅2. */
bool cairn_shard_can_name(const char *column);
/* The name of the column whose dataset has this name, in its place. */
void cairn_shard_name_column(char *dataset);

/* Several threads may write shards at once: HDF5 was built for that. */
bool cairn_shard_is_for_threads(void);

/* Whole and durable under `path`, or not there. CAIRN_E_INVALID (a name), CAIRN_E_FULL,
 * CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_shard_write(const char *path, const cairn_shard_column *columns, uint32_t count,
                                                uint64_t rows, cairn_part_seal *seal, cairn_error *error);

/* The same in pieces, for columns that need not be in memory as a whole. begin: of data only the
 * byte_count of LONG columns is looked at. put: so many rows more, from data[i] of column i; each
 * but the last time a multiple of CAIRN_SHARD_RUN. data[i] of a LONG column are the ends of its
 * texts, counted from the first row of all; put_text adds to its bytes, in any pieces, before or
 * after their rows. end is called once after begin has given CAIRN_OK, also after errors, and gives
 * `status` back then. */
typedef struct cairn_shard_writer cairn_shard_writer;
CAIRN_MUST_CHECK cairn_status cairn_shard_begin(cairn_shard_writer **writer, const char *path,
                                                const cairn_shard_column *columns, uint32_t count, uint64_t rows,
                                                cairn_error *error);
CAIRN_MUST_CHECK cairn_status cairn_shard_put(cairn_shard_writer *writer, const void *const *data, uint64_t rows,
                                              cairn_error *error);
CAIRN_MUST_CHECK cairn_status cairn_shard_put_text(cairn_shard_writer *writer, uint32_t column, const char *bytes,
                                                   uint64_t count, cairn_error *error);
CAIRN_MUST_CHECK cairn_status cairn_shard_end(cairn_shard_writer *writer, cairn_status status, cairn_part_seal *seal,
                                              cairn_error *error);

/* Read every byte of it. expected: what the catalogue says of it, or NULL. CAIRN_E_CORRUPT,
 * CAIRN_E_VERSION, CAIRN_E_NOT_FOUND, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_shard_check(const char *path, const cairn_part_seal *expected, uint64_t *rows,
                                                cairn_error *error);

/* CAIRN_E_VERSION if the open file is a shard of a newer format; CAIRN_OK for any other file. */
CAIRN_MUST_CHECK cairn_status cairn_shard_check_version(int fd, const char *path, cairn_error *error);

#endif
