/* A part of format 2 is one of format 1 with two more groups: /captured has the process image in
 * chunks that are compressed one by one, and /chunks the table of those
 * (foundation/sealed/chunked.h). HDF5 only allocates the chunks. As in every sealed file, the
 * writer stores their bytes itself. */
#include "support/format_2.h"

#include "foundation/base/array.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/attributes.h"
#include "protocols/snapshot/part/blocks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <zstd.h>

#define ZSTD_FILTER    32015
#define LEVEL          1
#define CHUNK_BYTES    ((uint64_t)256 << 10)
#define COMPARED_BYTES 64

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---------------------------------------------------------------- the image */

typedef struct compressor {
    cairn_sealed_writer *writer;
    const char *name;
    hid_t dataset;
    size_t chunk_bytes;
    char *plain, *frame;
} compressor;

static cairn_status create_dataset(compressor *c, hid_t parent, uint64_t bytes, cairn_error *error)
{
    const hsize_t size = bytes;
    const hsize_t chunk = c->chunk_bytes;
    const unsigned level = LEVEL;
    const hid_t space = H5Screate_simple(1, &size, NULL);
    const hid_t list = H5Pcreate(H5P_DATASET_CREATE);

    if (space >= 0 && list >= 0 && H5Pset_chunk(list, 1, &chunk) >= 0 &&
        H5Pset_filter(list, ZSTD_FILTER, H5Z_FLAG_OPTIONAL, 1, &level) >= 0 &&
        H5Pset_fill_time(list, H5D_FILL_TIME_NEVER) >= 0 && H5Pset_obj_track_times(list, false) >= 0) {
        c->dataset = H5Dcreate2(parent, c->name, H5T_STD_U8LE, space, H5P_DEFAULT, list, H5P_DEFAULT);
    }
    const cairn_status status =
        c->dataset >= 0 ? CAIRN_OK : cairn_h5_fail(error, CAIRN_E_IO, c->writer->temporary, c->name);

    (void)H5Pclose(list);
    (void)H5Sclose(space);
    return status;
}

static bool frame_lies_at(const compressor *c, uint64_t offset, size_t stored)
{
    char found[COMPARED_BYTES];
    const size_t bytes = (size_t)smaller(stored, sizeof found);

    return cairn_read_at(c->writer->metadata, found, bytes, offset, c->name, NULL) == CAIRN_OK &&
           memcmp(found, c->frame, bytes) == 0;
}

/* HDF5 allocates a chunk only by writing it, which goes to memory like its metadata. That copy is
 * dropped again. Versions of HDF5 differ in whether a chunk's address includes the user block. */
static cairn_status place_chunk(const compressor *c, hsize_t at, size_t stored, uint64_t *offset, cairn_error *error)
{
    const char *path = c->writer->temporary;
    haddr_t address = HADDR_UNDEF;
    hsize_t size = 0;
    unsigned filters = 0;

    if (H5Dwrite_chunk(c->dataset, H5P_DEFAULT, 0, &at, stored, c->frame) < 0 ||
        H5Dget_chunk_info_by_coord(c->dataset, &at, &filters, &address, &size) < 0) {
        return cairn_h5_fail(error, CAIRN_E_IO, path, c->name);
    }
    *offset = frame_lies_at(c, address, stored) ? address : address + CAIRN_SEAL_BYTES;
    if (address == HADDR_UNDEF || size != stored || !frame_lies_at(c, *offset, stored)) {
        return cairn_fail(error, CAIRN_E_IO, "%s: %s: HDF5 reports a wrong address for a chunk", path, c->name);
    }
    if (fallocate(c->writer->metadata, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)*offset, (off_t)stored) !=
        0) {
        return cairn_fail_errno(error, errno, path, "release the memory of a chunk");
    }
    return CAIRN_OK;
}

/* The writer is told of the extent, or it would overwrite that with HDF5's metadata. It relies on a
 * capacity of at least the next power of two. */
static cairn_status store_frame(const compressor *c, uint64_t offset, size_t stored, cairn_error *error)
{
    cairn_sealed_writer *const writer = c->writer;

    if (!CAIRN_RESIZE(writer->elements, 2 * (writer->element_count + 1))) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the extents");
    }
    writer->elements[writer->element_count++] = (cairn_extent){offset, stored, NULL};
    return cairn_sealed_write(writer, (cairn_extent){offset, stored, c->frame}, error);
}

/* `row` receives the offset and the stored size of the chunk that begins at byte `at`. */
static cairn_status put_chunk(const compressor *c, const cairn_state *image, uint64_t at, uint64_t row[2],
                              cairn_error *error)
{
    memset(c->plain, 0, c->chunk_bytes);
    memcpy(c->plain, (const char *)image->data + at, (size_t)smaller(c->chunk_bytes, image->bytes - at));
    const size_t stored = ZSTD_compress(c->frame, ZSTD_compressBound(c->chunk_bytes), c->plain, c->chunk_bytes, LEVEL);

    if (ZSTD_isError(stored)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "cannot compress: %s", ZSTD_getErrorName(stored));
    }
    row[1] = stored;
    cairn_status status = cairn_sealed_check_size(c->writer, stored, error);

    if (status == CAIRN_OK) {
        status = place_chunk(c, at, stored, &row[0], error);
    }
    return status == CAIRN_OK ? store_frame(c, row[0], stored, error) : status;
}

static cairn_status put_image_attributes(const compressor *c, const cairn_state *image, cairn_error *error)
{
    char text[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(cairn_digest_of(image->data, (size_t)image->bytes), text);
    const cairn_status status = cairn_put_text(c->writer, c->dataset, "xxh3", text, error);

    return status == CAIRN_OK ? cairn_put_u64(c->writer, c->dataset, "chunk_bytes", c->chunk_bytes, error) : status;
}

static hid_t create_group(hid_t parent, const char *name)
{
    return H5Gcreate2(parent, name, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
}

static cairn_status put_image(cairn_sealed_writer *writer, const cairn_state *image, cairn_error *error)
{
    const size_t chunk_bytes = image->bytes == 0 ? 1 : (size_t)smaller(CHUNK_BYTES, image->bytes);
    const uint64_t shape[2] = {(image->bytes + chunk_bytes - 1) / chunk_bytes, 2};
    const hid_t captured = create_group(writer->file, "captured");
    const hid_t tables = create_group(writer->file, "chunks");
    uint64_t(*table)[2] = calloc((size_t)shape[0] + 1, sizeof *table);
    compressor c = {.writer = writer,
                    .name = image->name,
                    .dataset = H5I_INVALID_HID,
                    .chunk_bytes = chunk_bytes,
                    .plain = malloc(chunk_bytes),
                    .frame = malloc(ZSTD_compressBound(chunk_bytes))};

    if (table == NULL || c.plain == NULL || c.frame == NULL) {
        abort();
    }
    cairn_status status = create_dataset(&c, captured, image->bytes, error);

    for (uint64_t i = 0; i < shape[0] && status == CAIRN_OK; i++) {
        status = put_chunk(&c, image, i * chunk_bytes, table[i], error);
    }
    if (status == CAIRN_OK) {
        status = put_image_attributes(&c, image, error);
    }
    (void)H5Dclose(c.dataset);
    if (status == CAIRN_OK) {
        status = cairn_put_transient(writer, tables, image->name, H5T_STD_U64LE, 2, shape, table,
                                     shape[0] * sizeof *table, error);
    }
    (void)H5Gclose(tables);
    (void)H5Gclose(captured);
    free(c.frame);
    free(c.plain);
    free(table);
    return status;
}

/* ---------------------------------------------------------------- what format 1 has too */

static cairn_status put_array(cairn_sealed_writer *writer, hid_t group, const cairn_state *state, cairn_error *error)
{
    cairn_output output;
    cairn_status status = cairn_output_begin(writer, &output, group, state->name, cairn_h5_type(state->type),
                                             state->rank, state->shape, error);

    if (status == CAIRN_OK) {
        status = cairn_put_state_attributes(writer, output.dataset, state, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_output_defer(writer, &output, state->name, cairn_pieces_of(state), error);
    }
    return cairn_output_end(writer, &output, status, error);
}

static cairn_status put_states(cairn_sealed_writer *writer, const cairn_state *states, size_t count, cairn_error *error)
{
    const hid_t group = create_group(writer->file, "state");
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = states[i].kind == CAIRN_STATE_CAPTURED ? put_image(writer, &states[i], error)
                                                        : put_array(writer, group, &states[i], error);
    }
    (void)H5Gclose(group);
    return status;
}

static cairn_status put_unused_channels(cairn_sealed_writer *writer, cairn_error *error)
{
    static const uint64_t shape[2] = {1, CAIRN_STREAMS};
    static const uint64_t zeros[CAIRN_STREAMS];
    const hid_t channels = create_group(writer->file, "channels");
    cairn_status status =
        cairn_put_transient(writer, channels, "sent", H5T_STD_U64LE, 2, shape, zeros, sizeof zeros, error);

    if (status == CAIRN_OK) {
        status = cairn_put_transient(writer, channels, "received", H5T_STD_U64LE, 2, shape, zeros, sizeof zeros, error);
    }
    (void)H5Gclose(create_group(channels, "in"));
    (void)H5Gclose(channels);
    return status;
}

static cairn_status put_part(cairn_sealed_writer *writer, const cairn_part_head *head, const cairn_state *states,
                             size_t count, cairn_error *error)
{
    if (fchmod(writer->fd, 0600) != 0) {
        return cairn_fail_errno(error, errno, writer->temporary, "set the mode");
    }
    cairn_status status = cairn_put_snapshot_attributes(writer, writer->file, head, CAIRN_FORMAT_CAPTURED, error);

    if (status == CAIRN_OK) {
        status = cairn_put_process_attributes(writer, writer->file, head, error);
    }
    if (status == CAIRN_OK) {
        status = put_states(writer, states, count, error);
    }
    return status == CAIRN_OK ? put_unused_channels(writer, error) : status;
}

static cairn_status write_file(const char *path, const cairn_part_head *head, const cairn_state *states, size_t count,
                               cairn_part_seal *seal, cairn_error *error)
{
    cairn_sealed_writer writer;
    cairn_status status = cairn_sealed_begin(&writer, path, error);

    if (status != CAIRN_OK) {
        return status;
    }
    writer.unwanted = head->unwanted;
    status = put_part(&writer, head, states, count, error);
    if (status != CAIRN_OK) {
        cairn_sealed_abandon(&writer);
        return status;
    }
    return cairn_sealed_finish(&writer, CAIRN_SEALED_CAPTURED_PART, seal, error);
}

cairn_status format_2_write(const char *dir, const cairn_part_head *head, const cairn_state *states, size_t count,
                            cairn_part_seal *seal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status = cairn_rundir_child(path, dir, RUNDIR_PART, head->process, error);

    if (status == CAIRN_OK) {
        status = write_file(path, head, states, count, seal, error);
    }
    cairn_quiet_end(quiet);
    return status;
}
