/* Writing the attributes, datasets and elements of a sealed file, between sealed_begin.c and
 * sealed_finish.c. */
#include "foundation/base/array.h"
#include "foundation/base/xxh3.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/time.h"
#include "foundation/sealed/sealed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LASTING_BYTES   ((size_t)1 << 18) /* elements that are not read back for the checksum */
#define WRITEBACK_BYTES ((uint64_t)32 << 20)
#define PAUSE_SECONDS   0.002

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

/* Let the kernel begin with what is written so far, while we go on. Returns 0 or an errno. */
static int begin_writeback(cairn_sealed_writer *writer, uint64_t offset, size_t bytes)
{
    if (writer->spares_cache) {
        return cairn_writeback_note(&writer->writeback, writer->fd, offset, bytes);
    }
    writer->unsent += bytes;
    if (writer->unsent >= WRITEBACK_BYTES) {
        (void)sync_file_range(writer->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        writer->unsent = 0;
    }
    return 0;
}

/* The load is relaxed, since a late answer only wastes work: sealed_finish.c looks again. */
static bool is_unwanted(const cairn_sealed_writer *writer)
{
    return writer->unwanted != NULL && atomic_load_explicit(writer->unwanted, memory_order_relaxed);
}

/* The load is relaxed, since the time announces no data. */
static bool rests(const cairn_sealed_writer *writer)
{
    return writer->rests_until != NULL && !is_unwanted(writer) &&
           cairn_monotonic_ns() / 1000 < atomic_load_explicit(writer->rests_until, memory_order_relaxed);
}

static_assert(CAIRN_WRITE_BYTES == CAIRN_UNCACHED_STEP_BYTES, "a piece ends within its step");

static cairn_status write_piece(cairn_sealed_writer *writer, const char *data, size_t bytes, uint64_t offset,
                                cairn_error *error)
{
    cairn_status status = cairn_reserve_looks_for(bytes) ? cairn_uncached_await(writer->uncached, error) : CAIRN_OK;

    if (status == CAIRN_OK) {
        status = cairn_reserve_take(writer->fd, writer->temporary, bytes, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_uncached_takes(writer->uncached, offset)) {
        return cairn_uncached_write(writer->uncached, data, bytes, offset, error);
    }
    status = cairn_write_at(writer->fd, data, bytes, offset, writer->temporary, error);
    const int failure = begin_writeback(writer, offset, bytes);

    return status == CAIRN_OK && failure != 0 ? cairn_fail_errno(error, failure, writer->temporary, "sync") : status;
}

static cairn_status write_elements(cairn_sealed_writer *writer, cairn_output *output, const char *at, size_t bytes,
                                   cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    while (bytes > 0 && status == CAIRN_OK) {
        size_t piece = CAIRN_WRITE_BYTES - (size_t)((output->offset + output->at) % CAIRN_WRITE_BYTES);

        piece = bytes < piece ? bytes : piece;
        while (rests(writer)) {
            cairn_sleep(PAUSE_SECONDS);
        }
        if (is_unwanted(writer)) {
            return cairn_fail(error, CAIRN_E_STOPPED, "%s: not wanted any more", writer->temporary);
        }
        status = write_piece(writer, at, piece, output->offset + output->at, error);
        if (output->state != NULL) {
            (void)XXH3_128bits_update(output->state, at, piece);
        }
        output->at += piece;
        at += piece;
        bytes -= piece;
    }
    return status;
}

cairn_status cairn_sealed_write(cairn_sealed_writer *writer, cairn_extent extent, cairn_error *error)
{
    cairn_output output = {.offset = extent.offset};

    if (extent.offset + extent.bytes > writer->size_limit) { /* the kernel would send SIGXFSZ */
        return cairn_fail_errno(error, EFBIG, writer->temporary, "write");
    }
    return write_elements(writer, &output, extent.data, (size_t)extent.bytes, error);
}

static cairn_status keep(cairn_sealed_writer *writer, cairn_lasting lasting, cairn_error *error)
{
    if (!CAIRN_RESERVE(writer->lasting, writer->lasting_capacity, writer->lasting_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", writer->temporary);
    }
    writer->lasting[writer->lasting_count++] = lasting;
    return CAIRN_OK;
}

cairn_status cairn_output_defer(cairn_sealed_writer *writer, cairn_output *output, const char *name,
                                cairn_pieces pieces, cairn_error *error)
{
    const unsigned held = cairn_quiet_pause();
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && output->at < pieces.bytes) {
        const uint64_t left = pieces.bytes - output->at;
        const size_t bytes = left < LASTING_BYTES ? (size_t)left : LASTING_BYTES;
        const char *piece = NULL;

        status = is_unwanted(writer) ? cairn_fail(error, CAIRN_E_STOPPED, "%s: not wanted any more", writer->temporary)
                                     : cairn_pieces_view(&pieces, output->at, bytes, &piece, error);
        if (status == CAIRN_OK) {
            (void)XXH3_128bits_update(output->state, piece, bytes);
        }
        output->at += bytes;
    }
    const XXH128_hash_t hash = XXH3_128bits_digest(output->state);

    cairn_pieces_end(&pieces);
    cairn_quiet_resume(held);
    return status == CAIRN_OK
               ? keep(writer, (cairn_lasting){output->offset, pieces, name, {hash.high64, hash.low64}}, error)
               : status;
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
        status = keep(writer,
                      (cairn_lasting){.offset = output->offset + output->at, .pieces = {.data = data, .bytes = bytes}},
                      error);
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
