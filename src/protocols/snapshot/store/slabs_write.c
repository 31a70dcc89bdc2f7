/* The global arrays in a commit record.
 *
 * A mapping of a virtual dataset costs HDF5 about 15 KB and 40 microseconds. So the slabs of a host
 * file share one, whose source is the virtual dataset that this file has of its own slabs. */
#include "foundation/base/array.h"
#include "protocols/snapshot/store/files.h"
#include "protocols/snapshot/store/slabs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TABLES_COMPARED 32 /* a table is shared with one of so many before it, if they are equal */

typedef struct box {
    hsize_t offset[CAIRN_DIMENSIONS_MAX], shape[CAIRN_DIMENSIONS_MAX];
} box;

typedef struct virtual_writer {
    const cairn_global_array *array;
    uint32_t rank;
    hid_t properties, space;
    char dataset[CAIRN_NAME_MAX + 16]; /* the source in each file */
    bool has_unions;                   /* HDF5 1.10 stores a union of boxes with 32-bit coordinates */
    box *boxes;                        /* of one file */
    size_t box_count, box_capacity;
} virtual_writer;

/* Extends `first` by `next`, if that follows it in one dimension and is the same in all others. */
static bool join(box *first, const box *next, uint32_t rank)
{
    uint32_t differences = 0;
    uint32_t along = 0;

    for (uint32_t d = 0; d < rank; d++) {
        if (first->offset[d] != next->offset[d] || first->shape[d] != next->shape[d]) {
            differences++;
            along = d;
        }
    }
    if (differences != 1 || first->offset[along] + first->shape[along] != next->offset[along]) {
        return false;
    }
    first->shape[along] += next->shape[along];
    return true;
}

/* Blocks that are numbered row by row join to rows, and these to planes. */
static bool add_box(virtual_writer *v, size_t slab)
{
    box *added = CAIRN_APPEND(v->boxes, v->box_count, v->box_capacity);

    if (added == NULL) {
        return false;
    }
    for (uint32_t d = 0; d < v->rank; d++) {
        added->offset[d] = cairn_slab_offset(v->array, slab)[d];
        added->shape[d] = cairn_slab_shape(v->array, slab)[d];
    }
    while (v->box_count > 1 && join(&v->boxes[v->box_count - 2], &v->boxes[v->box_count - 1], v->rank)) {
        v->box_count--;
    }
    return true;
}

static bool select_box(const virtual_writer *v, const box *one, H5S_seloper_t how)
{
    return H5Sselect_hyperslab(v->space, how, one->offset, NULL, one->shape, NULL) >= 0;
}

static bool map_rank_file(const virtual_writer *v, const char *file)
{
    const hid_t source = H5Screate_simple((int)v->rank, v->boxes[0].shape, NULL);
    const bool done = source >= 0 && select_box(v, &v->boxes[0], H5S_SELECT_SET) &&
                      H5Pset_virtual(v->properties, v->space, file, v->dataset, source) >= 0;

    (void)H5Sclose(source);
    return done;
}

static bool map_host_file(const virtual_writer *v, const char *file)
{
    bool done = true;

    for (size_t i = 0; i < v->box_count && done; i++) {
        done = select_box(v, &v->boxes[i], i > 0 && v->has_unions ? H5S_SELECT_OR : H5S_SELECT_SET);
        if (done && (!v->has_unions || i + 1 == v->box_count)) {
            done = H5Pset_virtual(v->properties, v->space, file, v->dataset, v->space) >= 0;
        }
    }
    return done;
}

static bool map_files(virtual_writer *v)
{
    const cairn_global_array *array = v->array;
    bool done = true;

    for (size_t i = 0; i < array->count && done; i++) {
        const cairn_slab *one = &array->slabs[i];
        const bool is_own_file = one->host == CAIRN_NO_HOST;
        char file[CAIRN_RUNDIR_NAME_BYTES];

        done = cairn_slab_elements(array, i) == 0 || add_box(v, i);
        if (done && v->box_count > 0 && (is_own_file || i + 1 == array->count || one[1].host != one->host)) {
            (void)cairn_store_file_name(file, one->process, one->host);
            done = is_own_file ? map_rank_file(v, file) : map_host_file(v, file);
            v->box_count = 0;
        }
    }
    return done;
}

static cairn_status put_virtual(cairn_sealed_writer *writer, hid_t group, const cairn_global_array *array,
                                cairn_error *error)
{
    const cairn_slab *first = &array->slabs[0];
    virtual_writer v = {
        .array = array, .rank = first->rank, .properties = H5Pcreate(H5P_DATASET_CREATE), .has_unions = true};
    hsize_t dimensions[CAIRN_DIMENSIONS_MAX];
    hid_t dataset = H5I_INVALID_HID;

    for (uint32_t d = 0; d < v.rank; d++) {
        dimensions[d] = cairn_global_shape(array, 0)[d];
        v.has_unions = v.has_unions && dimensions[d] <= UINT32_MAX;
    }
    (void)snprintf(v.dataset, sizeof v.dataset, "/state/%s", first->name);
    v.space = H5Screate_simple((int)v.rank, dimensions, NULL);
    if (v.properties >= 0 && v.space >= 0 && map_files(&v) && H5Sselect_all(v.space) >= 0) {
        dataset =
            H5Dcreate2(group, first->name, cairn_h5_type(first->type), v.space, H5P_DEFAULT, v.properties, H5P_DEFAULT);
    }
    const cairn_status status =
        dataset < 0 ? cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, first->name) : CAIRN_OK;

    (void)H5Dclose(dataset);
    (void)H5Sclose(v.space);
    (void)H5Pclose(v.properties);
    free(v.boxes);
    return status;
}

cairn_status cairn_slabs_put_virtual(cairn_sealed_writer *writer, const cairn_slab_list *list, cairn_error *error)
{
    const hid_t group = H5Gcreate2(writer->file, "state", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    cairn_status status = group < 0 ? cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "state") : CAIRN_OK;

    for (size_t begin = 0; begin < list->count && status == CAIRN_OK;) {
        const cairn_global_array array = cairn_slabs_array(list, begin);

        status = put_virtual(writer, group, &array, error);
        begin += array.count;
    }
    (void)H5Gclose(group);
    return status;
}

/* ---------------------------------------------------------------- the tables */

typedef struct written_table {
    const char *name;
    uint32_t rank;
    cairn_digest digest;
} written_table;

typedef struct table_writer {
    cairn_sealed_writer *writer;
    hid_t group;
    written_table recent[TABLES_COMPARED];
    size_t written;
} table_writer;

static cairn_status put_rows(table_writer *t, const cairn_slab *first, const uint64_t *rows, const uint64_t shape[2],
                             cairn_error *error)
{
    const size_t bytes = (size_t)(shape[0] * shape[1]) * sizeof *rows;
    const written_table table = {first->name, first->rank, cairn_digest_of(rows, bytes)};

    for (size_t i = 0; i < t->written && i < TABLES_COMPARED; i++) {
        if (t->recent[i].rank == table.rank && cairn_digest_equal(t->recent[i].digest, table.digest)) {
            return H5Lcreate_hard(t->group, t->recent[i].name, t->group, table.name, H5P_DEFAULT, H5P_DEFAULT) < 0
                       ? cairn_h5_fail(error, CAIRN_E_IO, t->writer->temporary, table.name)
                       : CAIRN_OK;
        }
    }
    t->recent[t->written++ % TABLES_COMPARED] = table;
    return cairn_put_transient(t->writer, t->group, table.name, H5T_STD_U64LE, 2, shape, rows, bytes, error);
}

static cairn_status put_table(table_writer *t, const cairn_global_array *array, cairn_error *error)
{
    const size_t columns = 1 + (2 * (size_t)array->slabs[0].rank);
    const uint64_t shape[2] = {array->count, columns};
    uint64_t *rows = calloc(array->count, columns * sizeof *rows);

    if (rows == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %zu slabs", t->writer->temporary, array->count);
    }
    for (size_t i = 0; i < array->count; i++) {
        rows[i * columns] = array->slabs[i].process;
        memcpy(&rows[(i * columns) + 1], cairn_slab_offset(array, i), (columns - 1) * sizeof *rows);
    }
    const cairn_status status = put_rows(t, &array->slabs[0], rows, shape, error);

    free(rows);
    return status;
}

cairn_status cairn_slabs_put_tables(cairn_sealed_writer *writer, const cairn_slab_list *list, cairn_error *error)
{
    table_writer t = {.writer = writer,
                      .group = H5Gcreate2(writer->file, "slabs", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT)};
    cairn_status status = t.group < 0 ? cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "slabs") : CAIRN_OK;

    for (size_t begin = 0; begin < list->count && status == CAIRN_OK;) {
        const cairn_global_array array = cairn_slabs_array(list, begin);

        status = put_table(&t, &array, error);
        begin += array.count;
    }
    (void)H5Gclose(t.group);
    return status;
}
