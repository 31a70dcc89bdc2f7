/* HDF5 metadata for bytes that are in a file already.
 *
 * HDF5 has no call that puts a dataset at a given address. So a dataset is created without storage,
 * and its address is entered into its layout message after HDF5 has closed the file (HDF5 File
 * Format Specification: "Version 1 Data Object Header", "The Data Layout Message"). Headers of that
 * version have no checksum of their own. */
#ifndef CAIRN_SEALED_OVERLAY_H
#define CAIRN_SEALED_OVERLAY_H

#include "foundation/sealed/sealed.h"

typedef struct cairn_overlay {
    cairn_sealed_writer *writer;
    uint64_t offset; /* of the metadata */
    struct cairn_overlay_address *addresses;
    size_t address_count, address_capacity;
} cairn_overlay;

/* The writer is from cairn_sealed_create. HDF5 leaves the bytes from CAIRN_SEALED_ROOT_BYTES to
 * `offset` alone, and the file has none after them. cairn_overlay_end follows even after an error. */
cairn_status cairn_overlay_begin(cairn_overlay *overlay, cairn_sealed_writer *writer, uint64_t offset,
                                 cairn_error *error);
/* Makes the bytes at `offset` the elements of a contiguous dataset that has no storage. */
cairn_status cairn_overlay_place(cairn_overlay *overlay, hid_t dataset, uint64_t offset, cairn_error *error);
/* Closes HDF5's file. If `status` is CAIRN_OK it writes the metadata, and sets the file's size. */
cairn_status cairn_overlay_end(cairn_overlay *overlay, cairn_status status, uint64_t *file_bytes, cairn_error *error);

/* The digest of all that HDF5 has in a file: its root, and the bytes from `offset` to the end. */
cairn_status cairn_overlay_digest(int fd, const char *path, uint64_t offset, cairn_digest *digest, cairn_error *error);

#endif
