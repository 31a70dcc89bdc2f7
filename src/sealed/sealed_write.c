/* Writing a sealed file: it gets a temporary name, attributes, datasets and their elements.
 * sealed_finish.c does the rest.
 *
 * HDF5 does not get over a file that it could not create, flush or close, and at the program's end
 * it says so in a line of hundreds of letters. So it never meets a full disk: what it writes goes
 * to memory, and from there to the file at the end. The limit on file sizes holds for that memory
 * too, so HDF5 is never asked for anything that would take the file beyond it. */
#include "base/array.h"
#include "base/xxh3.h"
#include "os/durable.h"
#include "os/path.h"
#include "os/time.h"
#include "sealed/sealed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define LASTING_BYTES   ((size_t)1 << 18) /* elements that are not read back for the checksum */
#define IMAGE_BYTES     4096              /* memory for an empty file grows by so many */
#define HUGE_BYTES      ((size_t)2 << 20) /* the kernel keeps whole ones of these in large pages */
#define ALIGNMENT       64                /* so that elements can be used where they are mapped */
#define WRITEBACK_BYTES ((uint64_t)32 << 20)
#define PACED_BYTES     ((uint64_t)4 << 20)
#define SLACK_BYTES     ((uint64_t)8 << 10) /* see cairn_sealed_check_size */
#define SLACK_MAX_BYTES ((uint64_t)256 << 10)
#define PAUSE_SECONDS   0.002

/* Format 1.8 and up: every piece of metadata has a checksum, and an attribute may be long. No
 * locks: some parallel file systems have none, and nobody else writes under this name. */
static hid_t access_list(void)
{
    hid_t list = H5Pcreate(H5P_FILE_ACCESS);

    if (list >= 0 && (H5Pset_libver_bounds(list, H5F_LIBVER_V18, H5F_LIBVER_LATEST) < 0 ||
                      H5Pset_fclose_degree(list, H5F_CLOSE_STRONG) < 0 || H5Pset_file_locking(list, false, true) < 0 ||
                      H5Pset_alignment(list, ALIGNMENT, ALIGNMENT) < 0)) {
        (void)H5Pclose(list);
        return H5I_INVALID_HID;
    }
    return list;
}

/* Write an empty file. Its image is HDF5's, made in memory. */
static cairn_status write_empty(const cairn_sealed_writer *writer, bool ordered, cairn_error *error)
{
    hid_t creation = H5Pcreate(H5P_FILE_CREATE);
    hid_t list = access_list();
    hid_t file = H5I_INVALID_HID;
    void *image = NULL;
    hsize_t bytes = 0;
    cairn_status status = CAIRN_E_NOMEM;

    if (creation >= 0 && list >= 0 && H5Pset_userblock(creation, CAIRN_SEAL_BYTES) >= 0 &&
        H5Pset_fapl_core(list, IMAGE_BYTES, false) >= 0 &&
        (!ordered || (H5Pset_link_creation_order(creation, H5P_CRT_ORDER_TRACKED | H5P_CRT_ORDER_INDEXED) >= 0 &&
                      H5Pset_obj_track_times(creation, false) >= 0))) {
        file = H5Fcreate(writer->temporary, H5F_ACC_TRUNC, creation, list);
    }
    if (file >= 0 && H5Fflush(file, H5F_SCOPE_GLOBAL) >= 0 && H5Fget_filesize(file, &bytes) >= 0 &&
        H5Fget_vfd_handle(file, H5P_DEFAULT, &image) >= 0) { /* H5Fget_file_image lacks the seal */
        status = cairn_write_at(writer->fd, *(void *const *)image, bytes, 0, writer->temporary, error);
        if (status == CAIRN_OK) {
            status = cairn_write_at(writer->metadata, *(void *const *)image, bytes, 0, writer->temporary, error);
        }
    } else {
        status = cairn_h5_fail(error, status, writer->temporary, "begin");
    }
    (void)H5Fclose(file);
    (void)H5Pclose(creation);
    (void)H5Pclose(list);
    return status;
}

/* HDF5 opens the file, and writes to memory from then on. */
static cairn_status open_file(cairn_sealed_writer *writer, cairn_error *error)
{
    hid_t list = access_list();
    void *handle = NULL;
    cairn_status status = CAIRN_OK;

    writer->file = H5Fopen(writer->temporary, H5F_ACC_RDWR, list);
    if (writer->file < 0 || H5Fget_vfd_handle(writer->file, H5P_DEFAULT, &handle) < 0) {
        /* Now, because HDF5 forgets the cause at the next call. */
        status = cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "create");
    } else if (dup3(writer->metadata, *(const int *)handle, O_CLOEXEC) < 0) {
        status = cairn_fail_errno(error, errno, writer->temporary, "keep its metadata in memory");
    }
    (void)H5Pclose(list);
    return status;
}

/* The file may grow by so many bytes, and by the metadata that comes with one more object. HDF5's
 * heaps grow in blocks that double up to 64 KiB, so small files need less slack for that. */
cairn_status cairn_sealed_check_size(const cairn_sealed_writer *writer, uint64_t bytes, cairn_error *error)
{
    hsize_t size = 0;
    uint64_t slack;

    if (writer->size_limit == UINT64_MAX) {
        return CAIRN_OK;
    }
    (void)H5Fget_filesize(writer->file, &size);
    slack = SLACK_BYTES + (size / 4 < SLACK_MAX_BYTES ? size / 4 : SLACK_MAX_BYTES);
    if (bytes > writer->size_limit || size + slack > writer->size_limit - bytes) {
        return cairn_fail_errno(error, EFBIG, writer->temporary, "write");
    }
    return CAIRN_OK;
}

static cairn_status create_file(cairn_sealed_writer *writer, bool ordered, bool is_private, cairn_error *error)
{
    struct rlimit limit;
    cairn_status status;

    writer->size_limit =
        getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : UINT64_MAX;
    if (writer->size_limit < SLACK_BYTES) {
        return cairn_fail_errno(error, EFBIG, writer->temporary, "write");
    }
    writer->metadata = memfd_create("cairn-metadata", MFD_CLOEXEC);
    writer->fd = writer->metadata < 0 ? -1 : cairn_seal_create(writer->temporary, is_private);
    if (writer->fd < 0) {
        return cairn_fail_errno(error, errno, writer->temporary, "create");
    }
    status = write_empty(writer, ordered, error);
    return status == CAIRN_OK ? open_file(writer, error) : status;
}

static cairn_status begin(cairn_sealed_writer *writer, const char *path, bool ordered, bool is_private,
                          cairn_error *error)
{
    cairn_status status = CAIRN_E_BUG;

    memset(writer, 0, sizeof *writer);
    writer->file = H5I_INVALID_HID;
    writer->fd = -1;
    writer->metadata = -1;
    if (cairn_path_format(writer->path, error, "%s", path) != CAIRN_OK ||
        cairn_path_format(writer->temporary, error, "%s.tmp", path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    status = create_file(writer, ordered, is_private, error);
    if (status != CAIRN_OK) {
        cairn_sealed_abandon(writer);
    }
    return status;
}

cairn_status cairn_sealed_begin(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    return begin(writer, path, false, false, error);
}

cairn_status cairn_sealed_begin_ordered(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    return begin(writer, path, true, false, error);
}

cairn_status cairn_sealed_begin_private(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    return begin(writer, path, false, true, error);
}

static void let_go(cairn_sealed_writer *writer)
{
    if (writer->fd >= 0) {
        (void)close(writer->fd);
    }
    if (writer->metadata >= 0) {
        (void)close(writer->metadata);
    }
    free(writer->extents);
    free(writer->elements);
    writer->fd = -1;
    writer->metadata = -1;
    writer->extents = NULL;
    writer->elements = NULL;
}

void cairn_sealed_abandon(cairn_sealed_writer *writer)
{
    if (writer->temporary[0] != '\0') {
        (void)unlink(writer->temporary);
        cairn_unfreed_take(writer->unfreed, writer->fd);
        writer->fd = -1;
    }
    if (writer->file >= 0) {
        (void)H5Fclose(writer->file);
    }
    writer->file = H5I_INVALID_HID;
    writer->temporary[0] = '\0';
    let_go(writer);
}

static cairn_status put_attribute(cairn_sealed_writer *writer, hid_t object, const char *name, hid_t type,
                                  const uint64_t *count, const void *value, cairn_error *error)
{
    hsize_t length = count != NULL ? *count : 1;
    hid_t space;
    hid_t attribute;
    cairn_status status = cairn_sealed_check_size(writer, length * H5Tget_size(type), error);

    if (status != CAIRN_OK) {
        return status;
    }
    space = count != NULL ? H5Screate_simple(1, &length, NULL) : H5Screate(H5S_SCALAR);
    attribute = H5Acreate2(object, name, type, space, H5P_DEFAULT, H5P_DEFAULT);
    if (attribute < 0 || H5Awrite(attribute, type, value) < 0) {
        status = cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, name);
    }
    (void)H5Aclose(attribute);
    (void)H5Sclose(space);
    return status;
}

cairn_status cairn_put_u64(cairn_sealed_writer *writer, hid_t object, const char *name, uint64_t value,
                           cairn_error *error)
{
    return put_attribute(writer, object, name, H5T_STD_U64LE, NULL, &value, error);
}

cairn_status cairn_put_u32(cairn_sealed_writer *writer, hid_t object, const char *name, uint32_t value,
                           cairn_error *error)
{
    return put_attribute(writer, object, name, H5T_STD_U32LE, NULL, &value, error);
}

cairn_status cairn_put_u64s(cairn_sealed_writer *writer, hid_t object, const char *name, const uint64_t *values,
                            size_t count, cairn_error *error)
{
    uint64_t length = count;

    return put_attribute(writer, object, name, H5T_STD_U64LE, &length, values, error);
}

cairn_status cairn_put_text(cairn_sealed_writer *writer, hid_t object, const char *name, const char *text,
                            cairn_error *error)
{
    hid_t type = H5Tcopy(H5T_C_S1);
    cairn_status status = CAIRN_E_BUG;

    if (type < 0 || H5Tset_size(type, strlen(text) + 1) < 0 || H5Tset_cset(type, H5T_CSET_UTF8) < 0) {
        status = cairn_h5_fail(error, CAIRN_E_NOMEM, writer->temporary, name);
    } else {
        status = put_attribute(writer, object, name, type, NULL, text, error);
    }
    (void)H5Tclose(type);
    return status;
}

static hid_t create_dataset(const cairn_sealed_writer *writer, hid_t parent, const char *name, hid_t type,
                            uint32_t rank, const uint64_t *shape, cairn_status *status, cairn_error *error)
{
    hsize_t dimensions[CAIRN_DIMENSIONS_MAX];
    hid_t space = H5I_INVALID_HID;
    hid_t list = H5Pcreate(H5P_DATASET_CREATE);
    hid_t dataset = H5I_INVALID_HID;

    for (uint32_t i = 0; i < rank; i++) {
        dimensions[i] = shape[i];
    }
    space = rank > 0 ? H5Screate_simple((int)rank, dimensions, NULL) : H5Screate(H5S_SCALAR);
    if (space >= 0 && list >= 0 && H5Pset_layout(list, H5D_CONTIGUOUS) >= 0 &&
        H5Pset_alloc_time(list, H5D_ALLOC_TIME_EARLY) >= 0 && H5Pset_fill_time(list, H5D_FILL_TIME_NEVER) >= 0 &&
        H5Pset_obj_track_times(list, false) >= 0) {
        dataset = H5Dcreate2(parent, name, type, space, H5P_DEFAULT, list, H5P_DEFAULT);
    }
    *status = dataset >= 0 ? CAIRN_OK : cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, name);
    (void)H5Pclose(list);
    (void)H5Sclose(space);
    return dataset;
}

static cairn_status remember(const cairn_sealed_writer *writer, cairn_extent **list, size_t *count, cairn_extent one,
                             cairn_error *error)
{
    const bool is_full = (*count & (*count - 1)) == 0; /* its capacity is a power of two */

    if (is_full && !CAIRN_RESIZE(*list, *count == 0 ? 1 : *count * 2)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", writer->temporary);
    }
    (*list)[(*count)++] = one;
    return CAIRN_OK;
}

cairn_status cairn_output_begin(cairn_sealed_writer *writer, cairn_output *output, hid_t parent, const char *name,
                                hid_t type, uint32_t rank, const uint64_t *shape, cairn_error *error)
{
    cairn_status status = CAIRN_E_BUG;
    haddr_t offset;

    memset(output, 0, sizeof *output);
    (void)snprintf(output->name, sizeof output->name, "%s", name);
    output->bytes = H5Tget_size(type);
    for (uint32_t i = 0; i < rank; i++) {
        output->bytes *= shape[i];
    }
    status = cairn_sealed_check_size(writer, output->bytes, error);
    output->dataset =
        status == CAIRN_OK ? create_dataset(writer, parent, name, type, rank, shape, &status, error) : H5I_INVALID_HID;
    if (status != CAIRN_OK) {
        return status;
    }
    offset = H5Dget_offset(output->dataset);
    if (output->bytes > 0 && offset == HADDR_UNDEF) {
        return cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, name);
    }
    output->offset = output->bytes > 0 ? offset : 0;
    if (output->bytes > 0) {
        status = remember(writer, &writer->elements, &writer->element_count,
                          (cairn_extent){output->offset, output->bytes, NULL}, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    output->state = XXH3_createState();
    if (output->state == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: %s: no memory for its checksum", writer->temporary, name);
    }
    (void)XXH3_128bits_reset(output->state);
    return CAIRN_OK;
}

/* Let the kernel begin with what is written so far, while we go on. A writer that may have to rest
 * gives it two pieces at a time. The consensus log waits on the same disk, and a killed process
 * ends when the disk has all that was given to it. */
static void begin_writeback(cairn_sealed_writer *writer, size_t bytes, uint64_t end)
{
    const bool may_rest = writer->rests_until != NULL;

    writer->unsent += bytes;
    if (writer->unsent >= (may_rest ? PACED_BYTES : WRITEBACK_BYTES)) {
        (void)sync_file_range(writer->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        if (may_rest && writer->begun > 0) {
            (void)sync_file_range(writer->fd, 0, (off_t)writer->begun, SYNC_FILE_RANGE_WAIT_BEFORE);
        }
        writer->begun = end;
        writer->unsent = 0;
    }
}

static bool is_unwanted(const cairn_sealed_writer *writer)
{
    return writer->unwanted != NULL && atomic_load_explicit(writer->unwanted, memory_order_relaxed);
}

static bool rests(const cairn_sealed_writer *writer)
{
    return writer->rests_until != NULL && !is_unwanted(writer) &&
           cairn_monotonic_ns() / 1000 < atomic_load_explicit(writer->rests_until, memory_order_relaxed);
}

static cairn_status write_elements(cairn_sealed_writer *writer, cairn_output *output, const char *at, size_t bytes,
                                   cairn_error *error)
{

    cairn_status status = CAIRN_OK;

    while (bytes > 0 && status == CAIRN_OK) {
        size_t piece = HUGE_BYTES - (size_t)((output->offset + output->at) % HUGE_BYTES);

        piece = bytes < piece ? bytes : piece;
        while (rests(writer)) {
            cairn_sleep(PAUSE_SECONDS);
        }
        if (is_unwanted(writer)) {
            return cairn_fail(error, CAIRN_E_STOPPED, "%s: not wanted any more", writer->temporary);
        }
        status = cairn_write_at(writer->fd, at, piece, output->offset + output->at, writer->temporary, error);
        if (output->state != NULL) {
            (void)XXH3_128bits_update(output->state, at, piece);
        }
        begin_writeback(writer, piece, output->offset + output->at + piece);
        output->at += piece;
        at += piece;
        bytes -= piece;
    }
    return status;
}

cairn_status cairn_sealed_put_bytes(cairn_sealed_writer *writer, cairn_extent extent, cairn_error *error)
{
    cairn_output output = {.offset = extent.offset};
    const unsigned held = cairn_quiet_pause();
    const cairn_status status = write_elements(writer, &output, extent.data, (size_t)extent.bytes, error);

    cairn_quiet_resume(held);
    extent.data = NULL;
    return status == CAIRN_OK ? remember(writer, &writer->elements, &writer->element_count, extent, error) : status;
}

cairn_status cairn_output_append(cairn_sealed_writer *writer, cairn_output *output, const void *data, size_t bytes,
                                 bool lasting, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    unsigned held;

    if (bytes > output->bytes - output->at) {
        return cairn_fail(error, CAIRN_E_BUG, "%s: %s: more bytes than its shape", writer->temporary, output->name);
    }
    if (lasting && bytes >= LASTING_BYTES) {
        status = remember(writer, &writer->extents, &writer->extent_count,
                          (cairn_extent){output->offset + output->at, bytes, data}, error);
    }
    held = cairn_quiet_pause();
    status = status == CAIRN_OK ? write_elements(writer, output, data, bytes, error) : status;
    cairn_quiet_resume(held);
    return status;
}

cairn_status cairn_output_end(cairn_sealed_writer *writer, cairn_output *output, cairn_status status,
                              cairn_error *error)
{
    if (status == CAIRN_OK && output->at != output->bytes) {
        status = cairn_fail(error, CAIRN_E_BUG, "%s: %s: fewer bytes than its shape", writer->temporary, output->name);
    }
    if (status == CAIRN_OK) {
        char text[CAIRN_DIGEST_TEXT_BYTES];
        XXH128_hash_t hash = XXH3_128bits_digest(output->state);

        cairn_digest_print((cairn_digest){hash.high64, hash.low64}, text);
        status = cairn_put_text(writer, output->dataset, "xxh3", text, error);
    }
    if (output->dataset >= 0 && H5Dclose(output->dataset) < 0 && status == CAIRN_OK) {
        status = cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, output->name);
    }
    (void)XXH3_freeState(output->state);
    output->dataset = H5I_INVALID_HID;
    output->state = NULL;
    return status;
}

cairn_status cairn_put_dataset(cairn_sealed_writer *writer, hid_t parent, const char *name, hid_t type, uint32_t rank,
                               const uint64_t *shape, const void *data, uint64_t bytes, cairn_error *error)
{
    cairn_output output;
    cairn_status status = cairn_output_begin(writer, &output, parent, name, type, rank, shape, error);

    if (status == CAIRN_OK) {
        status = cairn_output_append(writer, &output, data, bytes, true, error);
    }
    return cairn_output_end(writer, &output, status, error);
}

cairn_status cairn_put_transient(cairn_sealed_writer *writer, hid_t parent, const char *name, hid_t type, uint32_t rank,
                                 const uint64_t *shape, const void *data, uint64_t bytes, cairn_error *error)
{
    cairn_output output;
    cairn_status status = cairn_output_begin(writer, &output, parent, name, type, rank, shape, error);

    if (status == CAIRN_OK) {
        status = cairn_output_append(writer, &output, data, bytes, false, error);
    }
    return cairn_output_end(writer, &output, status, error);
}
