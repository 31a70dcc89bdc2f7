/* Which datasets of a group are the columns of a table, and how many rows it has. */
#include "extras/scan/table/hdf5/columns.h"

#include "extras/scan/table/csv.h"
#include "extras/scan/table/shard.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HINTS_MAX = 8 };

typedef enum shape { NO_COLUMN, COLUMN, FLAT, LONG, MATRIX } shape;

/* What may be columns of a group. */
typedef struct listed {
    char *name;
    shape shape;
} listed;

typedef struct walk {
    hdf5_table *table;
    listed *found;
    size_t count, columns;
    cairn_status status;
    cairn_error *error;
} walk;

/* FLAT: one row or one column of a matrix, as MATLAB writes every vector. */
static shape shape_of(hid_t dataset)
{
    hid_t space = H5Dget_space(dataset);
    int rank = H5Sget_simple_extent_ndims(space);
    hsize_t extent[2] = {0, 0};

    if (rank == 2) {
        (void)H5Sget_simple_extent_dims(space, extent, NULL);
    }
    (void)H5Sclose(space);
    if (rank == 1 && hdf5_is_bare_dimension(dataset)) {
        return NO_COLUMN;
    }
    return rank == 1 || (rank == 2 && hdf5_is_chars(dataset)) ? COLUMN
           : rank == 2 && (extent[0] == 1 || extent[1] == 1)  ? FLAT
           : rank == 2                                        ? MATRIX
                                                              : NO_COLUMN;
}

/* Only hard links: others may lead elsewhere. */
static herr_t visit(hid_t group, const char *name, const H5L_info_t *link, void *context)
{
    walk *w = context;
    const hdf5_table *t = w->table;
    hid_t object = link->type == H5L_TYPE_HARD ? H5Oopen(group, name, H5P_DEFAULT) : H5I_INVALID_HID;
    H5I_type_t type = object < 0 ? H5I_BADID : H5Iget_type(object);
    shape is = type == H5I_DATASET                                                         ? shape_of(object)
               : type == H5I_GROUP && t->is_shard && strcmp(name, CAIRN_SHARD_CHECKS) != 0 ? LONG
                                                                                           : NO_COLUMN;

    if (link->type == H5L_TYPE_HARD && object < 0) { /* it is damaged, and may be a column */
        w->status = cairn_h5_fail(w->error, CAIRN_E_INVALID, t->path, name);
        return -1;
    }
    if (object >= 0) {
        (void)H5Oclose(object);
    }
    if (is == NO_COLUMN || is == MATRIX) {
        return 0;
    }
    if (w->columns > CAIRN_COLUMNS_MAX) {
        w->status = hdf5_refuse(t, name, "there are too many columns", w->error);
        return -1;
    }
    if (!CAIRN_RESIZE(w->found, w->count + 1) || (w->found[w->count] = (listed){strdup(name), is}).name == NULL) {
        w->status = CAIRN_E_NOMEM;
        return -1;
    }
    w->count++;
    w->columns += is != FLAT;
    return 0;
}

/* The group knows in which order its links were made. */
static bool is_ordered(hid_t group)
{
    hid_t list = H5Gget_create_plist(group);
    unsigned flags = 0;
    bool ordered = list >= 0 && H5Pget_link_creation_order(list, &flags) >= 0 && (flags & H5P_CRT_ORDER_INDEXED) != 0;

    if (list >= 0) {
        (void)H5Pclose(list);
    }
    return ordered;
}

/* Vectors of MATLAB are columns where there are no others. */
static cairn_status add_listed(walk *w, hid_t group)
{
    bool flat = w->columns == 0;
    size_t datasets = flat ? w->count : w->columns;

    for (size_t i = 0; i < w->count && w->status == CAIRN_OK; i++) {
        const listed *l = &w->found[i];

        if (l->shape == LONG) {
            w->status = hdf5_add_long(w->table, group, l->name, w->error);
        } else if (l->shape == (flat ? FLAT : COLUMN)) {
            hid_t dataset = H5Dopen2(group, l->name, H5P_DEFAULT);

            w->status = dataset < 0 ? cairn_h5_fail(w->error, CAIRN_E_INVALID, w->table->path, l->name)
                                    : hdf5_add_dataset(w->table, dataset, l->name, datasets == 1 && !flat, w->error);
        }
    }
    return w->status;
}

/* What --hdf5 may name where a group has no columns. */
typedef struct hints {
    char one[1024]; /* the first of them */
    char list[400];
    unsigned count;
    char matrix[1024]; /* the first dataset of two dimensions */
    char fixed[1024];  /* the first table of pandas that has no rows */
} hints;

/* The names of a categorical column of pandas: TABLE/meta/COLUMN/meta/table. */
static bool has_categories(const char *name)
{
    const char *first = strncmp(name, "meta/", 5) == 0 ? name : strstr(name, "/meta/");
    size_t bytes = strlen(name), behind = strlen("/meta/table");

    return first != NULL && bytes > behind && strcmp(name + bytes - behind, "/meta/table") == 0 &&
           first < name + bytes - behind;
}

/* PyTables keeps its indices in groups whose names begin with an underscore. */
static herr_t take_hint(hid_t group, const char *name, const H5L_info_t *link, void *context)
{
    hints *h = context;
    hid_t object = link->type != H5L_TYPE_HARD || name[0] == '_' || strstr(name, "/_") != NULL || has_categories(name)
                       ? H5I_INVALID_HID
                       : H5Oopen(group, name, H5P_DEFAULT);

    if (object < 0) {
        return 0;
    }
    size_t above = strlen(h->fixed);
    bool is_dataset = H5Iget_type(object) == H5I_DATASET;

    if (above > 0 && strncmp(name, h->fixed, above) == 0 && name[above] == '/') {
        /* a piece of it */
    } else if (!is_dataset && h->fixed[0] == '\0' && hdf5_is_fixed_pandas(object)) {
        (void)snprintf(h->fixed, sizeof h->fixed, "%s", name);
    } else if (is_dataset && shape_of(object) == MATRIX) {
        if (h->matrix[0] == '\0') {
            (void)snprintf(h->matrix, sizeof h->matrix, "%s", name);
        }
    } else if (is_dataset && shape_of(object) != NO_COLUMN) {
        size_t used = strlen(h->list);

        if (h->count++ == 0) {
            (void)snprintf(h->one, sizeof h->one, "%s", name);
        }
        (void)snprintf(h->list + used, sizeof h->list - used, "%s%s", used == 0 ? "" : ", ", name);
    }
    (void)H5Oclose(object);
    return h->count < HINTS_MAX ? 0 : 1;
}

static cairn_status refuse_fixed(const hdf5_table *t, const char *name, cairn_error *error)
{
    return hdf5_refuse(t, name,
                       "is a table of pandas in its fixed format, which only pandas reads: write it by to_hdf(..., "
                       "format=\"table\")",
                       error);
}

/* If there is one table somewhere below, it is that which is meant. */
static cairn_status look_below(hdf5_table *t, hid_t group, const char *where, cairn_error *error)
{
    hints h = {.count = 0};
    hid_t dataset;

    (void)H5Lvisit(group, H5_INDEX_NAME, H5_ITER_INC, take_hint, &h);
    if (h.count == 0 && h.fixed[0] != '\0') {
        return refuse_fixed(t, h.fixed, error);
    }
    if (h.count == 0 && h.matrix[0] != '\0') {
        return cairn_fail(
            error, CAIRN_E_INVALID,
            "%s: %s: has no datasets of one dimension; %s has two: --hdf5 '%s%s%s' reads it, with columns "
            "c0, c1, ...",
            t->path, where, h.matrix, where, where[strlen(where) - 1] == '/' ? "" : "/", h.matrix);
    }
    if (h.count == 0) {
        return hdf5_refuse(t, where, "has no datasets of one dimension; what is inside is named by --hdf5", error);
    }
    if (h.count > 1) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: %s: has no datasets of one dimension; what is inside is named by --hdf5: %s%s", t->path,
                          where, h.list, h.count == HINTS_MAX ? ", ..." : "");
    }
    dataset = H5Dopen2(group, h.one, H5P_DEFAULT);
    return dataset < 0 ? cairn_h5_fail(error, CAIRN_E_INVALID, t->path, h.one)
                       : hdf5_add_dataset(t, dataset, h.one, true, error);
}

/* A group without columns stands for its largest grid. The others are left to be named. */
static cairn_status add_only_grid(hdf5_table *t, const char *where, cairn_error *error)
{
    cairn_columns grids = {0};
    cairn_status status = hdf5_list_grids(t->file, where, &grids);

    if (status == CAIRN_OK && grids.count > 0) {
        t->group = grids.count > 1 ? strdup(where) : NULL;
        status = hdf5_add_grid(t, grids.name[grids.count - 1], error);
    }
    cairn_columns_free(&grids);
    return status;
}

static cairn_status add_group(hdf5_table *t, hid_t group, const char *where, cairn_error *error)
{
    walk w = {.table = t, .status = CAIRN_OK, .error = error};
    cairn_status status;

    if (hdf5_is_fixed_pandas(group)) {
        return refuse_fixed(t, where, error);
    }
    t->is_shard = H5Lexists(group, CAIRN_SHARD_CHECKS, H5P_DEFAULT) > 0;
    if (H5Literate(group, is_ordered(group) ? H5_INDEX_CRT_ORDER : H5_INDEX_NAME, H5_ITER_INC, NULL, visit, &w) < 0 &&
        w.status == CAIRN_OK) {
        w.status = cairn_h5_fail(error, CAIRN_E_INVALID, t->path, "look for columns");
    }
    status = w.status == CAIRN_OK ? add_listed(&w, group) : w.status;
    if (status == CAIRN_OK && t->count == 0) {
        status = add_only_grid(t, where, error);
    } else if (status == CAIRN_OK && !t->is_shard) {
        t->group = strdup(where);
        status = t->group == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
    }
    if (status == CAIRN_OK && t->count == 0) {
        status = look_below(t, group, where, error);
    }
    for (size_t i = 0; i < w.count; i++) {
        free(w.found[i].name);
    }
    free(w.found);
    return status;
}

/* ---------------------------------------------------------------- the table */

static int by_length(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

/* As many as most columns have; the longer ones if that is not one number. */
static cairn_status count_rows(hdf5_table *t)
{
    uint64_t *length = malloc((t->count + (size_t)1) * sizeof *length);
    uint32_t readable = 0, most = 0;

    if (length == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->column[i].why == NULL) {
            length[readable++] = t->column[i].length;
        }
    }
    qsort(length, readable, sizeof *length, by_length);
    for (uint32_t i = 0, same = 0; i < readable; i++) {
        same = i > 0 && length[i] == length[i - 1] ? same + 1 : 1;
        if (same >= most) {
            most = same;
            t->rows = length[i];
        }
    }
    free(length);
    return CAIRN_OK;
}

/* A column that cannot be read is one all the same, so that who names it is told why. matrix: its
 * name, if there is one. */
static cairn_status check_lengths(hdf5_table *t, const char *matrix, cairn_error *error)
{
    cairn_status status = count_rows(t);
    bool any = false;

    for (uint32_t i = 0; i < t->count && status == CAIRN_OK; i++) {
        hdf5_column *c = &t->column[i];

        if (c->length != t->rows && t->is_shard) {
            return hdf5_refuse(t, c->name, "has a different number of rows than the other columns", error);
        }
        if (c->length != t->rows && c->why == NULL) {
            status =
                hdf5_leave_out(c, "has %llu row%s, but the table has %llu: read it alone, by naming it to --hdf5",
                               (unsigned long long)c->length, cairn_plural(c->length), (unsigned long long)t->rows);
            memset(c->unwanted, true, c->width);
            c->raw.kind = CAIRN_RAW_NONE;
        }
        any = any || c->why == NULL;
    }
    return status == CAIRN_OK && !any
               ? cairn_fail(error, CAIRN_E_INVALID, "%s: %s %s", t->path,
                            t->column[0].name == NULL ? matrix : t->column[0].name, t->column[0].why)
               : status;
}

static bool names_grid(const hdf5_table *t, const char *where)
{
    size_t bytes = strlen(where);

    if (bytes > 2 && strcmp(where + bytes - 2, "[]") == 0) {
        return true;
    }
    hid_t dataset = H5Dopen2(t->file, where, H5P_DEFAULT);
    hid_t space = dataset < 0 ? H5I_INVALID_HID : H5Dget_space(dataset);
    bool is_grid = space >= 0 && H5Sget_simple_extent_ndims(space) > 2;

    if (dataset >= 0) {
        (void)H5Sclose(space);
        (void)H5Dclose(dataset);
    }
    return is_grid;
}

cairn_status hdf5_find_columns(hdf5_table *t, const char *inside, cairn_error *error)
{
    const char *where = inside[0] == '\0' ? "/" : inside;
    const char *slash = strrchr(where, '/');
    if (inside[0] != '\0' && names_grid(t, where)) {
        cairn_status added = hdf5_add_grid(t, where, error);

        return added == CAIRN_OK ? check_lengths(t, where, error) : added;
    }
    hid_t object = H5Oopen(t->file, where, H5P_DEFAULT);
    H5I_type_t type = object < 0 ? H5I_BADID : H5Iget_type(object);
    cairn_status status;

    if (object < 0) {
        return hdf5_refuse(t, where, "there is no such group or dataset", error);
    }
    if (type == H5I_DATASET) {
        status = hdf5_add_dataset(t, object, slash == NULL ? where : slash + 1, true, error);
    } else {
        status = type == H5I_GROUP ? add_group(t, object, where, error)
                                   : hdf5_refuse(t, where, "is neither a group nor a dataset", error);
        (void)H5Oclose(object);
    }
    return status == CAIRN_OK ? check_lengths(t, slash == NULL ? where : slash + 1, error) : status;
}
