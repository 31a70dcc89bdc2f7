/* The index of a part file of format 3. It lies at CAIRN_SEALED_ROOT_BYTES: its head, the older
 * files and the parts, each stored as its structure is. The seal has the digest of these bytes. */
#ifndef CAIRN_SNAPSHOT_INDEX_H
#define CAIRN_SNAPSHOT_INDEX_H

#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/part_file.h"

typedef struct cairn_index_head {
    uint64_t part_count, older_count;
    uint64_t view_offset;     /* HDF5's metadata lies from here to the end of the file */
    cairn_digest view_digest; /* sealed/overlay.h */
} cairn_index_head;

typedef struct cairn_index_older {
    cairn_part_seal seal;
    uint64_t written_bytes;
    uint64_t age; /* in generations; that of a base is 1 */
} cairn_index_older;

/* The range of a part ends with its manifest. Zeros lie between the ranges. */
typedef struct cairn_index_part {
    uint64_t process;
    uint64_t offset, bytes;
    uint64_t manifest_bytes;
    cairn_digest manifest_digest;
} cairn_index_part;

typedef struct cairn_index {
    int fd;           /* borrowed */
    const char *path; /* the same */
    cairn_part_seal seal;
    cairn_index_head head;
    cairn_index_older older[CAIRN_OLDER_MAX];
    cairn_index_part *parts; /* by ascending process and offset */
} cairn_index;

/* Where the index ends in its file. */
uint64_t cairn_index_end(const cairn_index *index);
/* The size of the file without the gaps between its ranges. */
uint64_t cairn_index_written_bytes(const cairn_index *index);
/* Writes it, and sets the digest of its seal. */
cairn_status cairn_index_write(cairn_index *index, cairn_error *error);
/* Reads and checks the index of a file that has this seal. It is freed even after an error. */
cairn_status cairn_index_read(cairn_index *index, int fd, const char *path, cairn_part_seal seal, cairn_error *error);
void cairn_index_free(cairn_index *index);

/* Opens a part file, checks its seal, and reads its index; before format 3 that has no parts. After
 * success it ends with cairn_index_close. `expected` and `format` may be NULL. */
cairn_status cairn_index_open(cairn_index *index, const char *path, const cairn_part_seal *expected, unsigned *format,
                              cairn_error *error);
void cairn_index_close(cairn_index *index);
/* Compares HDF5's metadata with its digest. */
cairn_status cairn_index_check_view(const cairn_index *index, cairn_error *error);

/* An older file is named by its seal, so that it has the same name in every snapshot. */
const char *cairn_older_name(char name[CAIRN_RUNDIR_NAME_BYTES], const cairn_index_older *older);
/* Its path in the directory of the file `beside`. Returns `path`. */
const char *cairn_older_path(char path[CAIRN_PATH_BYTES], const char *beside, const cairn_index_older *older);
/* Opens it and checks its seal; a missing one is CAIRN_E_CORRUPT. With `fd` NULL it is closed again. */
cairn_status cairn_older_open(int *fd, const char *path, const cairn_index_older *older, cairn_error *error);
/* Removes the links to the older files of this index from the directory of the file `beside`. */
void cairn_older_unlink(const cairn_index *index, const char *beside);

#endif
