/* The catalogue of a table in shards: CAIRN_CATALOGUE_NAME in their folder, JSON.
 *
 *   {"format": "cairn catalogue 1", "rows": 3,
 *    "columns": [{"name": "city", "type": "text", "width": 7, "numbers": false}, ...],
 *    "shards": [{"file": "shard-000000.h5", "rows": 3, "bytes": 9000, "xxh3": "32 hex digits"},
 *               ...],
 *    "places": ["n1:/disk/table", ...]}
 *
 * places are folders that hold the same shards, or some of them. A folder is on one host, or,
 * without a host, on all (plan.h).
 *
 * The catalogue is written last. While the shards are made another one says {"format": "cairn
 * catalogue 1, unfinished"}. So what a killed import has left is taken neither for a table nor for
 * a folder of HDF5 files. What a catalogue names has to be there, and as it says. */
#ifndef CAIRN_DATASET_TABLE_CATALOGUE_H
#define CAIRN_DATASET_TABLE_CATALOGUE_H

#include "extras/scan/table/shard.h"
#include "extras/scan/table/timestamp.h"

#define CAIRN_CATALOGUE_NAME "catalogue.json"

typedef struct cairn_catalogue_shard {
    char *file; /* a name in the catalogue's folder */
    uint64_t rows;
    cairn_part_seal seal;
} cairn_catalogue_shard;

typedef struct cairn_catalogue_column {
    char *name;
    cairn_shard_type type;
    uint32_t width;            /* bytes of an element; of a long text: of the longest one */
    bool numbers;              /* samples of what it was made of hold nothing else */
    bool texts;                /* they hold more of them than numbers. Both are true: they hold no value */
    bool has_times;            /* its texts are dates or times, */
    cairn_time_spelling times; /* spelled like this: CLEAR, DAY_FIRST, MONTH_FIRST or EITHER */
} cairn_catalogue_column;

typedef struct cairn_catalogue {
    uint64_t rows;
    uint32_t column_count, shard_count, place_count;
    cairn_catalogue_column *columns;
    cairn_catalogue_shard *shards;
    char **places;
} cairn_catalogue;

const char *cairn_shard_type_name(cairn_shard_type type);

/* CAIRN_E_NOT_FOUND, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM; CAIRN_E_INVALID: it is no
 * catalogue, or of another format; CAIRN_E_MISMATCH: the table is not finished. */
CAIRN_MUST_CHECK cairn_status cairn_catalogue_read(cairn_catalogue *catalogue, const char *path, cairn_error *error);
CAIRN_MUST_CHECK cairn_status cairn_catalogue_write(const cairn_catalogue *catalogue, const char *path,
                                                    cairn_error *error);
/* The one of a table that is not finished. */
CAIRN_MUST_CHECK cairn_status cairn_catalogue_begin(const char *path, cairn_error *error);
void cairn_catalogue_free(cairn_catalogue *catalogue); /* safe on zeros */

#endif
