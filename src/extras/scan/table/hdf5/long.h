/* Texts of different lengths in a shard (shard.h): where they lie, and those of some rows, checked
 * before they are used. */
#ifndef CAIRN_DATASET_TABLE_HDF5_LONG_H
#define CAIRN_DATASET_TABLE_HDF5_LONG_H

#include "extras/scan/table/hdf5/text.h"
#include "foundation/sealed/sealed.h"

#define CAIRN_LONG_BYTES ((uint64_t)1 << 20) /* at once, if one text is not longer */

typedef struct cairn_hdf5_long {
    const char *path, *name; /* of the file and the column; borrowed */
    int fd;                  /* of the file */
    uint64_t rows;
    cairn_hdf5_raw ends, bytes;
    uint64_t byte_count;
    uint64_t next; /* the row behind those that are here, */
    uint64_t from; /* and where in the bytes its text begins */
    char *data;    /* theirs, in whole runs */
    size_t room;
} cairn_hdf5_long;

/* Find where the texts of a column lie. Its path and name are set. root: the group that the column
 * is in. *ends: the open dataset that says where texts end. CAIRN_E_INVALID: there is none, or it
 * is not as shard.c makes it. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_long_find(cairn_hdf5_long *texts, hid_t file, hid_t root, hid_t *ends,
                                                   cairn_error *error);
/* Take the texts of rows [row, row + *count), or of fewer, but one at least. *count says of how
 * many. ends: of these rows, checked already. *first: the text of the first one, which begins at
 * *from of the column's bytes. The others follow it. CAIRN_E_INVALID: they are not as they were
 * written; CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_hdf5_long_take(cairn_hdf5_long *texts, uint64_t row, const uint64_t *ends,
                                                   uint64_t *count, const char **first, uint64_t *from,
                                                   cairn_error *error);
void cairn_hdf5_long_free(cairn_hdf5_long *texts);

#endif
