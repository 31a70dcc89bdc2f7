#include "protocols/snapshot/part/view.h"

#include "foundation/base/array.h"
#include "foundation/sealed/overlay.h"
#include "protocols/snapshot/part/attributes.h"
#include "protocols/snapshot/part/stored.h"

#include <inttypes.h>
#include <stdio.h>

#define NAME_BYTES       (CAIRN_NAME_MAX + 40)
#define MAPPING_BYTES    512 /* at most, in the file */
#define COUNTS_COLUMNS   (1 + (2 * CAIRN_STREAMS))
#define ENVELOPE_COLUMNS 7

typedef struct slab {
    cairn_state state;
    uint32_t process;
} slab;

/* After the first error, `status` stays and the functions below do nothing. */
typedef struct view {
    cairn_overlay overlay;
    cairn_sealed_writer *writer;
    const cairn_index *index;
    hid_t make_groups; /* a link creation list */
    slab *slabs;
    size_t slab_count, slab_capacity;
    cairn_status status;
    cairn_error *error;
} view;

typedef struct shape {
    cairn_type type;
    uint32_t rank;
    const uint64_t *extents;
} shape;

static void check_hdf5(view *v, bool succeeded, const char *what)
{
    if (!succeeded && v->status == CAIRN_OK) {
        v->status = cairn_h5_fail(v->error, CAIRN_E_IO, v->writer->temporary, what);
    }
}

/* Returns whether all is well, and the file may grow by one object and so many bytes. */
static bool may_add(view *v, uint64_t bytes)
{
    if (v->status == CAIRN_OK) {
        v->status = cairn_sealed_check_size(v->writer, bytes, v->error);
    }
    return v->status == CAIRN_OK;
}

static void lack_memory(view *v)
{
    v->status = cairn_fail(v->error, CAIRN_E_NOMEM, "%s: no memory for its metadata", v->writer->temporary);
}

static const char *name_of(char name[NAME_BYTES], uint32_t process, const char *group, const char *item)
{
    (void)snprintf(name, NAME_BYTES, "/process-%06" PRIu32 "%s%s", process, group, item);
    return name;
}

/* The whole space, or the box `count` at `start` in it. */
static hid_t make_space(uint32_t rank, const uint64_t *extents, const uint64_t *start, const uint64_t *count)
{
    hsize_t values[3][CAIRN_DIMENSIONS_MAX];

    for (uint32_t i = 0; i < rank; i++) {
        values[0][i] = extents[i];
        values[1][i] = start != NULL ? start[i] : 0;
        values[2][i] = start != NULL ? count[i] : 0;
    }
    const hid_t space = rank > 0 ? H5Screate_simple((int)rank, values[0], NULL) : H5Screate(H5S_SCALAR);

    if (start != NULL && H5Sselect_hyperslab(space, H5S_SELECT_SET, values[1], NULL, values[2], NULL) < 0) {
        (void)H5Sclose(space);
        return H5I_INVALID_HID;
    }
    return space;
}

/* Closes both spaces. */
static void map(view *v, hid_t list, hid_t space, const char *file, const char *source, hid_t source_space)
{
    check_hdf5(v, H5Pset_virtual(list, space, file, source, source_space) >= 0, source);
    (void)H5Sclose(source_space);
    (void)H5Sclose(space);
}

/* Closes `list`, and returns the open dataset. */
static hid_t create(view *v, const char *name, shape of, hid_t list, uint64_t bytes)
{
    const hid_t space = make_space(of.rank, of.extents, NULL, NULL);
    hid_t dataset = H5I_INVALID_HID;

    if (may_add(v, bytes)) {
        (void)H5Pset_obj_track_times(list, false);
        dataset = H5Dcreate2(v->writer->file, name, cairn_h5_type(of.type), space, v->make_groups, list, H5P_DEFAULT);
        check_hdf5(v, dataset >= 0, name);
    }
    (void)H5Sclose(space);
    (void)H5Pclose(list);
    return dataset;
}

/* A dataset whose elements are in the file already. */
static hid_t create_over(view *v, const char *name, shape of, uint64_t offset, uint64_t bytes)
{
    const hid_t dataset = create(v, name, of, H5Pcreate(H5P_DATASET_CREATE), 0);

    if (v->status == CAIRN_OK && bytes > 0) {
        v->status = cairn_overlay_place(&v->overlay, dataset, offset, v->error);
    }
    return dataset;
}

/* A table of u64 that lies among the metadata. */
static void put_table(view *v, const char *name, uint32_t rank, const uint64_t *extents, const void *values)
{
    const uint64_t bytes = extents[0] * (rank > 1 ? extents[1] : 1) * sizeof(uint64_t);
    const hid_t dataset = create(v, name, (shape){CAIRN_U64, rank, extents}, H5Pcreate(H5P_DATASET_CREATE), bytes);

    if (v->status == CAIRN_OK && bytes > 0) {
        check_hdf5(v, H5Dwrite(dataset, H5T_STD_U64LE, H5S_ALL, H5S_ALL, H5P_DEFAULT, values) >= 0, name);
    }
    (void)H5Dclose(dataset);
}

static hid_t create_group(view *v, const char *name)
{
    const hid_t group =
        may_add(v, 0) ? H5Gcreate2(v->writer->file, name, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT) : H5I_INVALID_HID;

    check_hdf5(v, group >= 0, name);
    return group;
}

/* ---------------------------------------------------------------- states */

/* All elements of an array in one dimension, with a mapping for each run of its blocks. */
static hid_t create_joined(view *v, const char *name, uint32_t process, const cairn_state *state,
                           const cairn_blocks *blocks)
{
    const uint64_t elements = state->bytes / cairn_type_bytes(state->type);
    const uint64_t per_block = cairn_array_block_bytes(state->bytes) / cairn_type_bytes(state->type);
    const hid_t list = H5Pcreate(H5P_DATASET_CREATE);
    char source[NAME_BYTES];
    char file[CAIRN_RUNDIR_NAME_BYTES];
    uint64_t runs = 0;

    (void)name_of(source, process, "/blocks/", state->name);
    for (size_t first = 0, end = 0; v->status == CAIRN_OK && first < blocks->count; first = end, runs++) {
        end = cairn_blocks_run_end(blocks, first);
        const cairn_block *block = &blocks->items[first];
        const uint64_t start = first * per_block;
        const uint64_t count = (end < blocks->count ? end * per_block : elements) - start;
        const uint64_t source_start = block->slot * per_block;
        const uint64_t source_end = source_start + count; /* HDF5 takes the true extent from the source */

        map(v, list, make_space(1, &elements, &start, &count),
            block->older == 0 ? "." : cairn_older_name(file, &v->index->older[block->older - 1]), source,
            make_space(1, &source_end, &source_start, &count));
    }
    return create(v, name, (shape){state->type, 1, &elements}, list, runs * MAPPING_BYTES);
}

/* A run is no box of an array of several dimensions, so that is a view of the joined one. */
static hid_t create_virtual(view *v, const char *name, uint32_t process, const cairn_state *state,
                            const cairn_blocks *blocks)
{
    const uint64_t elements = state->bytes / cairn_type_bytes(state->type);
    char joined[NAME_BYTES];

    if (state->rank == 1) {
        return create_joined(v, name, process, state, blocks);
    }
    (void)H5Dclose(create_joined(v, name_of(joined, process, "/joined/", state->name), process, state, blocks));
    const hid_t list = H5Pcreate(H5P_DATASET_CREATE);
    const uint64_t origin[CAIRN_DIMENSIONS_MAX] = {0};

    map(v, list, make_space(state->rank, state->shape, origin, state->shape), ".", joined,
        make_space(1, &elements, origin, &elements));
    return create(v, name, (shape){state->type, state->rank, state->shape}, list, MAPPING_BYTES);
}

static void put_array(view *v, const cairn_stored_part *part, const cairn_state *state, const cairn_blocks *blocks)
{
    const uint32_t process = part->manifest.head.process;
    char name[NAME_BYTES];

    if (part->is_incremental && cairn_array_is_divided(state->bytes) && blocks->own_bytes > 0) {
        const uint64_t elements = blocks->own_bytes / cairn_type_bytes(state->type);

        (void)H5Dclose(create_over(v, name_of(name, process, "/blocks/", state->name),
                                   (shape){state->type, 1, &elements}, blocks->offset, blocks->own_bytes));
    }
    (void)name_of(name, process, "/state/", state->name);
    const hid_t dataset =
        blocks->older_bytes > 0
            ? create_virtual(v, name, process, state, blocks)
            : create_over(v, name, (shape){state->type, state->rank, state->shape}, blocks->offset, blocks->own_bytes);

    if (v->status == CAIRN_OK) {
        v->status = cairn_put_state_attributes(v->writer, dataset, state, v->error);
    }
    (void)H5Dclose(dataset);
}

static void put_image(view *v, uint32_t process, const cairn_state *state, const cairn_blocks *blocks)
{
    char name[NAME_BYTES];

    (void)H5Dclose(create_over(v,
                               name_of(name, process, blocks->older_bytes > 0 ? "/blocks/" : "/captured/", state->name),
                               (shape){CAIRN_U8, 1, &blocks->own_bytes}, blocks->offset, blocks->own_bytes));
}

static void note_slab(view *v, uint32_t process, const cairn_state *state)
{
    if (!CAIRN_RESERVE(v->slabs, v->slab_capacity, v->slab_count + 1)) {
        lack_memory(v);
        return;
    }
    v->slabs[v->slab_count++] = (slab){*state, process};
}

/* ---------------------------------------------------------------- channels */

static void put_counts(view *v, const cairn_part_head *head)
{
    const uint64_t extents[2] = {head->channel_count, COUNTS_COLUMNS};
    uint64_t(*rows)[COUNTS_COLUMNS] = calloc(head->channel_count + 1, sizeof *rows);
    char name[NAME_BYTES];

    if (rows == NULL) {
        lack_memory(v);
        return;
    }
    for (size_t i = 0; i < head->channel_count; i++) {
        rows[i][0] = head->channels[i].peer;
        memcpy(&rows[i][1], head->channels[i].sent, sizeof head->channels[i].sent);
        memcpy(&rows[i][1 + CAIRN_STREAMS], head->channels[i].received, sizeof head->channels[i].received);
    }
    put_table(v, name_of(name, head->process, "/channels/", "counts"), 2, extents, rows);
    free(rows);
}

static void put_messages(view *v, const cairn_stored_part *part)
{
    const cairn_manifest *manifest = &part->manifest;
    const uint32_t process = manifest->head.process;
    const uint64_t extents[2] = {manifest->message_count, ENVELOPE_COLUMNS};
    const uint64_t clocks[2] = {part->vectors.bytes / sizeof(uint64_t) / manifest->head.count, manifest->head.count};
    uint64_t(*rows)[ENVELOPE_COLUMNS] = calloc(manifest->message_count, sizeof *rows);
    char name[NAME_BYTES];

    if (rows == NULL) {
        lack_memory(v);
        return;
    }
    for (size_t i = 0; i < manifest->message_count; i++) {
        const cairn_in_flight *m = &manifest->messages[i];
        const uint64_t row[ENVELOPE_COLUMNS] = {m->sequence, m->lamport, m->tag,           m->bytes,
                                                m->stream,   m->from,    m->vector != NULL};

        memcpy(rows[i], row, sizeof row);
    }
    put_table(v, name_of(name, process, "/channels/", "envelope"), 2, extents, rows);
    free(rows);
    (void)H5Dclose(create_over(v, name_of(name, process, "/channels/", "payload"),
                               (shape){CAIRN_U8, 1, &part->payloads.bytes}, part->payloads.offset,
                               part->payloads.bytes));
    if (clocks[0] > 0) {
        (void)H5Dclose(create_over(v, name_of(name, process, "/channels/", "vector"), (shape){CAIRN_U64, 2, clocks},
                                   part->vectors.offset, part->vectors.bytes));
    }
}

/* ---------------------------------------------------------------- parts and the root */

static void put_part(view *v, const cairn_stored_part *part)
{
    const cairn_manifest *manifest = &part->manifest;
    const cairn_part_head *head = &manifest->head;
    char name[NAME_BYTES];
    const hid_t group = create_group(v, name_of(name, head->process, "", ""));

    if (v->status == CAIRN_OK) {
        v->status = cairn_put_process_attributes(v->writer, group, head, v->error);
    }
    (void)H5Gclose(group);
    (void)H5Gclose(create_group(v, name_of(name, head->process, "/state", "")));
    for (size_t i = 0; v->status == CAIRN_OK && i < manifest->state_count; i++) {
        const cairn_state *state = &manifest->states[i];

        if (state->kind == CAIRN_STATE_CAPTURED) {
            put_image(v, head->process, state, &part->blocks[i]);
        } else {
            put_array(v, part, state, &part->blocks[i]);
        }
        if (state->kind == CAIRN_STATE_SLAB) {
            note_slab(v, head->process, state);
        }
    }
    if (head->vector != NULL) {
        put_table(v, name_of(name, head->process, "/", "vector"), 1, &(uint64_t){head->count}, head->vector);
    }
    put_counts(v, head);
    if (manifest->message_count > 0) {
        put_messages(v, part);
    }
}

static void put_root(view *v, const cairn_part_head *head, bool is_alone)
{
    static const char *const linked[] = {"state", "channels"};
    const hid_t root = v->writer->file;
    char name[NAME_BYTES];

    v->status = cairn_put_snapshot_attributes(v->writer, root, head, CAIRN_FORMAT_INDEXED, v->error);
    if (v->status == CAIRN_OK && is_alone) {
        v->status = cairn_put_process_attributes(v->writer, root, head, v->error);
    }
    for (size_t i = 0; is_alone && i < CAIRN_COUNT_OF(linked) && may_add(v, 0); i++) {
        (void)name_of(name, head->process, "/", linked[i]);
        check_hdf5(v, H5Lcreate_soft(name, root, linked[i], H5P_DEFAULT, H5P_DEFAULT) >= 0, linked[i]);
    }
}

static int by_name(const void *left, const void *right)
{
    const slab *a = left;
    const slab *b = right;
    const int order = strcmp(a->state.name, b->state.name);

    return order != 0 ? order : (a->process > b->process) - (a->process < b->process);
}

/* A slab that disagrees with the first is left out; the commit refuses such a snapshot. */
static void put_global(view *v, const slab *slabs, size_t count)
{
    const cairn_state *first = &slabs[0].state;
    const hid_t list = H5Pcreate(H5P_DATASET_CREATE);
    char name[NAME_BYTES];

    for (size_t i = 0; v->status == CAIRN_OK && i < count; i++) {
        const cairn_state *state = &slabs[i].state;

        if (state->bytes > 0 && state->type == first->type && state->rank == first->rank &&
            memcmp(state->global_shape, first->global_shape, first->rank * sizeof(uint64_t)) == 0) {
            map(v, list, make_space(state->rank, state->global_shape, state->offset, state->shape), ".",
                name_of(name, slabs[i].process, "/state/", state->name),
                make_space(state->rank, state->shape, NULL, NULL));
        }
    }
    (void)snprintf(name, sizeof name, "/state/%s", first->name);
    (void)H5Dclose(
        create(v, name, (shape){first->type, first->rank, first->global_shape}, list, count * MAPPING_BYTES));
}

static void put_globals(view *v)
{
    if (v->slab_count > 1) {
        qsort(v->slabs, v->slab_count, sizeof *v->slabs, by_name);
    }
    for (size_t first = 0, end = 0; v->status == CAIRN_OK && first < v->slab_count; first = end) {
        while (end < v->slab_count && strcmp(v->slabs[end].state.name, v->slabs[first].state.name) == 0) {
            end++;
        }
        put_global(v, &v->slabs[first], end - first);
    }
}

/* One manifest is in memory at a time. */
static void put_parts(view *v, bool is_alone)
{
    for (size_t i = 0; v->status == CAIRN_OK && i < v->index->head.part_count; i++) {
        cairn_stored_part part;
        const unsigned held = cairn_quiet_pause();

        v->status = cairn_stored_load(&part, v->index, (uint32_t)v->index->parts[i].process, v->error);
        cairn_quiet_resume(held);
        if (v->status == CAIRN_OK && i == 0) {
            put_root(v, &part.manifest.head, is_alone);
        }
        if (v->status == CAIRN_OK) {
            put_part(v, &part);
        }
        cairn_stored_free(&part);
    }
    if (!is_alone) {
        put_globals(v);
    }
}

cairn_status cairn_view_write(cairn_sealed_writer *writer, cairn_index *index, bool is_alone, cairn_error *error)
{
    const cairn_quiet quiet = cairn_quiet_begin();
    view v = {.writer = writer, .index = index, .make_groups = H5Pcreate(H5P_LINK_CREATE), .error = error};

    v.status = cairn_overlay_begin(&v.overlay, writer, index->head.view_offset, error);
    check_hdf5(&v, H5Pset_create_intermediate_group(v.make_groups, 1) >= 0, "begin");
    put_parts(&v, is_alone);
    (void)H5Pclose(v.make_groups);
    free(v.slabs);
    const cairn_status status = cairn_overlay_end(&v.overlay, v.status, &index->seal.bytes, error);

    cairn_quiet_end(quiet);
    return status == CAIRN_OK
               ? cairn_overlay_digest(index->fd, index->path, index->head.view_offset, &index->head.view_digest, error)
               : status;
}
