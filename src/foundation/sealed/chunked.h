/* A compressed dataset of a sealed file: u8[bytes] in chunks of equal size, each one zstd frame.
 * That is HDF5's registered filter 32015, so tools read it if they have that plugin. Cairn needs
 * none: it finds the chunks by a table of its own, u64[chunks][2] with the offset in the file and
 * the stored size of each. Only parts of format 2 have such a dataset, and Cairn only reads them.
 *
 * The dataset's attributes are xxh3, of the uncompressed bytes, and chunk_bytes. The last chunk is
 * padded with zeros. */
#ifndef CAIRN_SEALED_CHUNKED_H
#define CAIRN_SEALED_CHUNKED_H

#include "foundation/sealed/sealed.h"

typedef struct cairn_chunked {
    char name[160]; /* for errors */
    uint64_t bytes, stored_bytes;
    uint64_t chunk_bytes, chunk_count;
    uint64_t *table; /* the caller frees it, also after an error */
    cairn_digest digest;
} cairn_chunked;

/* Checks that all chunks lie inside the file. */
cairn_status cairn_chunked_open(const cairn_sealed_reader *reader, hid_t parent, hid_t tables, const char *name,
                                cairn_chunked *out, cairn_error *error);

/* Reads chunks in any order. HDF5 is not called. The dataset has only one checksum, so what was
 * read counts only after cairn_chunk_reader_check. */
typedef struct cairn_chunk_reader cairn_chunk_reader;

cairn_status cairn_chunk_reader_open(cairn_chunk_reader **out, const cairn_sealed_reader *file,
                                     const cairn_chunked *dataset, cairn_error *error);
/* `to` has chunk_bytes, also for the last chunk. */
cairn_status cairn_chunk_read(cairn_chunk_reader *reader, uint64_t index, char *to, cairn_error *error);
/* Reads the chunks that were not read in their turn into `scratch`, and compares the checksum. */
cairn_status cairn_chunk_reader_check(cairn_chunk_reader *reader, char *scratch, cairn_error *error);
void cairn_chunk_reader_close(cairn_chunk_reader *reader); /* accepts NULL */

#endif
