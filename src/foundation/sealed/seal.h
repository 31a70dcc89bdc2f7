/* The seal: the first 512 bytes of every file of a snapshot. They are the user block of an HDF5
 * file.
 *
 *   cairn part 1\n              the kind of file, and its format
 *   bytes 123456\n              of the whole file
 *   xxh3 32 hex digits\n        XXH3-128 of everything behind these 512 bytes
 *   blanks
 *   xxh64 16 hex digits\n       XXH64 of the block up to here; it ends the block
 *
 * The other kinds are "cairn snapshot 1", "cairn image 1", "cairn shard 1" and "cairn deadlock 1".
 * A part with captured state is "cairn part 2", so that earlier releases leave it alone. In
 * "cairn part 3" the digest is that of the file's index, which has those of everything else
 * (snapshot/part/index.h). The commit record of host files is "cairn snapshot 2".
 *
 * A file has exactly one valid seal. A reader makes the block anew from what it read, and compares
 * all 512 bytes. */
#ifndef CAIRN_SEALED_SEAL_H
#define CAIRN_SEALED_SEAL_H

#include "foundation/base/checksum.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_FORMAT          1 /* of all sealed files */
#define CAIRN_FORMAT_CAPTURED 2 /* but for parts with captured state */
#define CAIRN_FORMAT_INDEXED  3 /* and for part files with an index */
#define CAIRN_FORMAT_RECORD_2 2 /* and for their commit records */
#define CAIRN_SEAL_BYTES      512

/* What the commit record says of a part: it binds exactly these bytes. */
typedef struct cairn_part_seal {
    uint64_t bytes;      /* of the whole file                 */
    cairn_digest digest; /* of everything behind the user block */
} cairn_part_seal;

/* IMAGE: of the coordination service (coord/replica/image.h). SHARD: of a table
 * (extras/scan/table/shard.h). DEADLOCK: how a process stood in one (snapshot/part/part.h). The
 * last three are for writing only: readers ask for a PART or a SNAPSHOT, and get any format. */
typedef enum cairn_sealed_kind {
    CAIRN_SEALED_PART,
    CAIRN_SEALED_SNAPSHOT,
    CAIRN_SEALED_IMAGE,
    CAIRN_SEALED_SHARD,
    CAIRN_SEALED_DEADLOCK,
    CAIRN_SEALED_CAPTURED_PART,
    CAIRN_SEALED_INDEXED_PART,
    CAIRN_SEALED_SNAPSHOT_2
} cairn_sealed_kind;

void cairn_seal_make(char block[CAIRN_SEAL_BYTES], cairn_sealed_kind kind, cairn_part_seal seal);

/* Set the last line of a block anew, after its text was changed. For tests. */
void cairn_seal_end(char block[CAIRN_SEAL_BYTES]);

/* Read the seal of an open file and compare it with the file's size; the bytes behind it are not
 * read. CAIRN_E_CORRUPT, CAIRN_E_VERSION, CAIRN_E_IO. */
cairn_status cairn_seal_read(int fd, const char *path, cairn_sealed_kind kind, cairn_part_seal *seal,
                             cairn_error *error);

/* The same and, when expected is given, compare it; then, with `whole`, read and check all bytes
 * behind it. */
cairn_status cairn_seal_check(int fd, const char *path, cairn_sealed_kind kind, const cairn_part_seal *expected,
                              bool whole, cairn_part_seal *seal, cairn_error *error);

/* The same, and *format gets the format. Of format 3 only the seal is checked, even with `whole`. */
cairn_status cairn_seal_check_format(int fd, const char *path, cairn_sealed_kind kind, const cairn_part_seal *expected,
                                     bool whole, cairn_part_seal *seal, unsigned *format, cairn_error *error);

/* The file is sealed in a newer format, and must be left as it is. error may be NULL. */
bool cairn_seal_is_newer(const char *path, cairn_sealed_kind kind, cairn_error *error);

/* Creates or empties a temporary file. A private one is always a new file, of mode 0600. Returns
 * the descriptor, or -1 with errno. */
int cairn_seal_create(const char *path, bool is_private);

/* Open for reading, without following what is no file (a pipe would block). */
cairn_status cairn_seal_open(int *fd, const char *path, cairn_error *error);

#endif
