/* The beginning of writing a sealed file: it gets a temporary name, and HDF5 opens it.
 *
 * HDF5 does not recover from a file that it could not create, flush or close, and prints a long
 * complaint when the program ends. So it never meets a full disk: what it writes goes to memory, and
 * from there to the file at the end. The limit on file sizes holds for that memory too, so HDF5 is
 * never asked for anything that would take the file beyond it. */
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/sealed/sealed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define ALIGNMENT       64                  /* so that elements can be used where they are mapped */
#define SLACK_BYTES     ((uint64_t)8 << 10) /* see cairn_sealed_check_size */
#define SLACK_MAX_BYTES ((uint64_t)256 << 10)

typedef enum file_style { STYLE_PLAIN, STYLE_ORDERED, STYLE_EARLIEST } file_style;

/* Format 1.8 and up: every piece of metadata has a checksum, and an attribute may be long. No
 * locks: some parallel file systems have none, and nobody else writes under this name. */
static hid_t access_list(file_style style)
{
    const H5F_libver_t oldest = style == STYLE_EARLIEST ? H5F_LIBVER_EARLIEST : H5F_LIBVER_V18;
    hid_t list = H5Pcreate(H5P_FILE_ACCESS);

    if (list >= 0 && (H5Pset_libver_bounds(list, oldest, H5F_LIBVER_LATEST) < 0 ||
                      H5Pset_fclose_degree(list, H5F_CLOSE_STRONG) < 0 || H5Pset_file_locking(list, false, true) < 0 ||
                      (style != STYLE_EARLIEST && H5Pset_alignment(list, ALIGNMENT, ALIGNMENT) < 0))) {
        (void)H5Pclose(list);
        return H5I_INVALID_HID;
    }
    return list;
}

/* Write an empty file. Its image is HDF5's, made in memory under a name that no file can have:
 * HDF5 would first read an existing one whole. */
static cairn_status write_empty(const cairn_sealed_writer *writer, file_style style, cairn_error *error)
{
    char name[CAIRN_PATH_BYTES];
    hid_t creation = H5Pcreate(H5P_FILE_CREATE);
    hid_t list = access_list(style);
    hid_t file = H5I_INVALID_HID;
    void *image = NULL;
    hsize_t bytes = 0;
    cairn_status status = CAIRN_E_NOMEM;

    if (creation >= 0 && list >= 0 && H5Pset_userblock(creation, CAIRN_SEAL_BYTES) >= 0 &&
        H5Pset_fapl_core(list, CAIRN_SEALED_ROOT_BYTES, false) >= 0 &&
        (style != STYLE_ORDERED ||
         (H5Pset_link_creation_order(creation, H5P_CRT_ORDER_TRACKED | H5P_CRT_ORDER_INDEXED) >= 0 &&
          H5Pset_obj_track_times(creation, false) >= 0))) {
        file = H5Fcreate(cairn_path_join(name, writer->temporary, "empty"), H5F_ACC_TRUNC, creation, list);
    }
    if (file >= 0 && H5Fflush(file, H5F_SCOPE_GLOBAL) >= 0 && H5Fget_filesize(file, &bytes) >= 0 &&
        H5Fget_vfd_handle(file, H5P_DEFAULT, &image) >= 0) { /* H5Fget_file_image lacks the seal */
        bytes = bytes < CAIRN_SEALED_ROOT_BYTES ? bytes : CAIRN_SEALED_ROOT_BYTES; /* it uses a third of that */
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
static cairn_status open_file(cairn_sealed_writer *writer, file_style style, cairn_error *error)
{
    hid_t list = access_list(style);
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

static cairn_status prepare(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    struct rlimit limit;

    memset(writer, 0, sizeof *writer);
    writer->file = H5I_INVALID_HID;
    writer->fd = -1;
    writer->metadata = -1;
    if (cairn_path_format(writer->path, error, "%s", path) != CAIRN_OK ||
        cairn_path_format(writer->temporary, error, "%s.tmp", path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    writer->size_limit =
        getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : UINT64_MAX;
    return writer->size_limit < SLACK_BYTES ? cairn_fail_errno(error, EFBIG, writer->temporary, "write") : CAIRN_OK;
}

cairn_status cairn_sealed_create(cairn_sealed_writer *writer, const char *path, bool is_private, cairn_error *error)
{
    const cairn_status status = prepare(writer, path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    writer->fd = cairn_seal_create(writer->temporary, is_private);
    return writer->fd < 0 ? cairn_fail_errno(error, errno, writer->temporary, "create") : CAIRN_OK;
}

cairn_status cairn_sealed_join(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    const cairn_status status = prepare(writer, path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    writer->fd = open(writer->temporary, O_RDWR | O_CLOEXEC);
    return writer->fd < 0 ? cairn_fail_errno(error, errno, writer->temporary, "open") : CAIRN_OK;
}

static cairn_status begin_hdf5(cairn_sealed_writer *writer, file_style style, cairn_error *error)
{
    writer->metadata = memfd_create("cairn-metadata", MFD_CLOEXEC);
    if (writer->metadata < 0) {
        return cairn_fail_errno(error, errno, writer->temporary, "create");
    }
    const cairn_status status = write_empty(writer, style, error);

    return status == CAIRN_OK ? open_file(writer, style, error) : status;
}

static cairn_status create_for_user(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    const cairn_status status = prepare(writer, path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    writer->fd = open(writer->temporary, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_USER_FILE_MODE);
    return writer->fd < 0 ? cairn_fail_errno(error, errno, writer->temporary, "create") : CAIRN_OK;
}

static cairn_status begin(cairn_sealed_writer *writer, const char *path, file_style style, cairn_error *error)
{
    cairn_status status =
        style == STYLE_ORDERED ? create_for_user(writer, path, error) : cairn_sealed_create(writer, path, false, error);

    if (status == CAIRN_OK) {
        status = begin_hdf5(writer, style, error);
    }
    if (status != CAIRN_OK) {
        cairn_sealed_abandon(writer);
    }
    return status;
}

cairn_status cairn_sealed_begin(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    return begin(writer, path, STYLE_PLAIN, error);
}

cairn_status cairn_sealed_begin_ordered(cairn_sealed_writer *writer, const char *path, cairn_error *error)
{
    return begin(writer, path, STYLE_ORDERED, error);
}

cairn_status cairn_sealed_begin_late(cairn_sealed_writer *writer, cairn_error *error)
{
    return begin_hdf5(writer, STYLE_EARLIEST, error);
}

void cairn_sealed_leave(cairn_sealed_writer *writer)
{
    cairn_uncached_close(writer->uncached);
    writer->uncached = nullptr;
    cairn_close(&writer->fd);
    cairn_close(&writer->metadata);
    free(writer->lasting);
    free(writer->elements);
    writer->lasting = NULL;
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
    cairn_sealed_leave(writer);
}
