#include "foundation/sealed/overlay.h"

#include "foundation/base/array.h"
#include "foundation/base/pack.h"

#include <errno.h>
#include <unistd.h>

enum { MESSAGE_LAYOUT = 8, MESSAGE_CONTINUATION = 16, LAYOUT_VERSION = 3, LAYOUT_CONTIGUOUS = 1 };

#define HEADER_PREFIX_BYTES 16

/* HDF5 counts addresses from the end of the user block, and so do these. */
typedef struct cairn_overlay_address {
    uint64_t header, elements;
} address;

/* The metadata behind the elements, in memory. */
typedef struct metadata {
    uint8_t *data;
    uint64_t address, bytes;
} metadata;

cairn_status cairn_overlay_begin(cairn_overlay *overlay, cairn_sealed_writer *writer, uint64_t offset,
                                 cairn_error *error)
{
    hsize_t size = 0;

    *overlay = (cairn_overlay){.writer = writer, .offset = offset};
    if (offset > writer->size_limit) {
        return cairn_fail_errno(error, EFBIG, writer->temporary, "write");
    }
    if (ftruncate(writer->fd, (off_t)offset) != 0) {
        return cairn_fail_errno(error, errno, writer->temporary, "give it its size");
    }
    const cairn_status status = cairn_sealed_begin_late(writer, error);

    if (status != CAIRN_OK) {
        return status;
    }
    /* An increment of 0 moves the end of the allocated space to the end of the file. */
    if (H5Fincrement_filesize(writer->file, 0) < 0 || H5Fget_filesize(writer->file, &size) < 0 || size < offset) {
        return cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "reserve the space of its parts");
    }
    return CAIRN_OK;
}

cairn_status cairn_overlay_place(cairn_overlay *overlay, hid_t dataset, uint64_t offset, cairn_error *error)
{
    hobj_ref_t header = 0; /* an object reference is the address of the object's header */

    if (H5Rcreate(&header, dataset, ".", H5R_OBJECT, H5I_INVALID_HID) < 0) {
        return cairn_h5_fail(error, CAIRN_E_IO, overlay->writer->temporary, "find a dataset");
    }
    if (!CAIRN_RESERVE(overlay->addresses, overlay->address_capacity, overlay->address_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", overlay->writer->temporary);
    }
    overlay->addresses[overlay->address_count++] = (address){header, offset - CAIRN_SEAL_BYTES};
    return CAIRN_OK;
}

static cairn_unpack bytes_at(const metadata *all, uint64_t at, uint64_t bytes)
{
    const uint64_t offset = at - all->address;

    return at >= all->address && offset <= all->bytes && bytes <= all->bytes - offset
               ? (cairn_unpack){.data = all->data + offset, .bytes = (size_t)bytes}
               : (cairn_unpack){.bad = true};
}

/* Returns the undefined address in the layout message among these messages or their continuations. */
static const uint8_t *find_address(const metadata *all, cairn_unpack messages)
{
    const uint8_t *found = NULL;

    while (found == NULL && cairn_unpack_left(&messages) > 0) {
        const uint64_t type = cairn_unpack_uint(&messages, sizeof(uint16_t));
        const uint64_t bytes = cairn_unpack_uint(&messages, sizeof(uint16_t));

        (void)cairn_unpack_u32(&messages); /* flags */
        cairn_unpack body = {.data = cairn_unpack_bytes(&messages, bytes), .bytes = (size_t)bytes};

        body.bad = messages.bad;
        if (type == MESSAGE_CONTINUATION) {
            const uint64_t next = cairn_unpack_u64(&body);

            found = find_address(all, bytes_at(all, next, cairn_unpack_u64(&body)));
        } else if (type == MESSAGE_LAYOUT && cairn_unpack_u8(&body) == LAYOUT_VERSION &&
                   cairn_unpack_u8(&body) == LAYOUT_CONTIGUOUS && cairn_unpack_u64(&body) == UINT64_MAX) {
            found = body.data + body.at - sizeof(uint64_t);
        }
    }
    return found;
}

static bool enter_address(const metadata *all, address dataset)
{
    cairn_unpack prefix = bytes_at(all, dataset.header, HEADER_PREFIX_BYTES);
    const uint8_t version = cairn_unpack_u8(&prefix);

    (void)cairn_unpack_bytes(&prefix, 7); /* the numbers of its messages and of its links */
    const cairn_unpack messages = bytes_at(all, dataset.header + HEADER_PREFIX_BYTES, cairn_unpack_u32(&prefix));
    const uint8_t *field = version == 1 ? find_address(all, messages) : NULL;

    if (field != NULL) {
        memcpy(all->data + (field - all->data), &dataset.elements, sizeof dataset.elements);
    }
    return field != NULL;
}

static cairn_status write_metadata(const cairn_overlay *overlay, uint64_t *file_bytes, cairn_error *error)
{
    const cairn_sealed_writer *writer = overlay->writer;
    const char *path = writer->temporary;
    const off_t end = lseek(writer->metadata, 0, SEEK_END);
    char root[CAIRN_SEALED_ROOT_BYTES];

    if (end <= (off_t)overlay->offset) {
        return cairn_fail(error, CAIRN_E_IO, "%s: HDF5 has not put its metadata behind the parts", path);
    }
    metadata all = {.address = overlay->offset - CAIRN_SEAL_BYTES, .bytes = (uint64_t)end - overlay->offset};

    all.data = malloc((size_t)all.bytes);
    if (all.data == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its metadata", path);
    }
    cairn_status status = cairn_read_at(writer->metadata, all.data, (size_t)all.bytes, overlay->offset, path, error);

    for (size_t i = 0; status == CAIRN_OK && i < overlay->address_count; i++) {
        if (!enter_address(&all, overlay->addresses[i])) {
            status = cairn_fail(error, CAIRN_E_IO, "%s: HDF5 has written a dataset in an unknown layout", path);
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_write_at(writer->fd, all.data, (size_t)all.bytes, overlay->offset, path, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_read_at(writer->metadata, root, sizeof root, 0, path, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_write_at(writer->fd, root, sizeof root, 0, path, error);
    }
    free(all.data);
    *file_bytes = (uint64_t)end;
    return status;
}

cairn_status cairn_overlay_end(cairn_overlay *overlay, cairn_status status, uint64_t *file_bytes, cairn_error *error)
{
    cairn_sealed_writer *writer = overlay->writer;

    if (writer->file >= 0 && H5Fclose(writer->file) < 0 && status == CAIRN_OK) {
        status = cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "close");
    }
    writer->file = H5I_INVALID_HID;
    if (status == CAIRN_OK) {
        const unsigned held = cairn_quiet_pause();

        status = write_metadata(overlay, file_bytes, error);
        cairn_quiet_resume(held);
    }
    free(overlay->addresses);
    overlay->addresses = NULL;
    return status;
}

cairn_status cairn_overlay_digest(int fd, const char *path, uint64_t offset, cairn_digest *digest, cairn_error *error)
{
    char root[CAIRN_SEALED_ROOT_BYTES - CAIRN_SEAL_BYTES];
    cairn_digest both[2];
    cairn_status status = cairn_read_at(fd, root, sizeof root, CAIRN_SEAL_BYTES, path, error);

    if (status == CAIRN_OK) {
        status = cairn_digest_fd(fd, offset, &both[1], NULL, path, error);
    }
    if (status == CAIRN_OK) {
        both[0] = cairn_digest_of(root, sizeof root);
        *digest = cairn_digest_of(both, sizeof both);
    }
    return status;
}
