/* Grids: a dataset of several dimensions, such as netCDF's t(time, lat, lon), as a table with a row
 * for each cell, the last dimension running fastest.
 *
 * The columns are the datasets of its group that have some or all of its dimensions, in any order.
 * So the coordinates are among them, and their values repeat. A dimension without a coordinate
 * variable gives a column of indices. Dimensions are told apart by their dimension scales. Without
 * scales they are named dim0, dim1, ..., and only datasets of the same shape belong together. */
#include "extras/scan/table/hdf5/columns.h"

#include "foundation/base/array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATH_BYTES = 4096 };

/* The dimensions of a dataset, without that along the characters of a string. */
typedef struct dimensions {
    int count; /* 0 also if there are too many */
    hsize_t length[HDF5_AXES_MAX];
    hobj_ref_t scale[HDF5_AXES_MAX]; /* 0: it has none */
    uint64_t cells;
} dimensions;

static void read_scales(hid_t dataset, int rank, dimensions *d)
{
    hid_t attribute = H5Aopen(dataset, "DIMENSION_LIST", H5P_DEFAULT);
    hid_t space = H5Aget_space(attribute);
    hid_t type = H5Tvlen_create(H5T_STD_REF_OBJ);
    hvl_t lists[H5S_MAX_RANK];

    if (H5Sget_simple_extent_npoints(space) == rank && H5Aread(attribute, type, lists) >= 0) {
        for (int i = 0; i < d->count; i++) {
            d->scale[i] = lists[i].len > 0 ? *(const hobj_ref_t *)lists[i].p : 0;
        }
        (void)H5Dvlen_reclaim(type, space, H5P_DEFAULT, lists);
    }
    (void)H5Tclose(type);
    (void)H5Sclose(space);
    (void)H5Aclose(attribute);
}

static dimensions dimensions_of(hid_t dataset)
{
    hid_t space = H5Dget_space(dataset);
    hsize_t shape[H5S_MAX_RANK];
    int rank = H5Sget_simple_extent_dims(space, shape, NULL);
    dimensions d = {.count = rank - hdf5_is_chars(dataset), .cells = 1};

    (void)H5Sclose(space);
    d.count = d.count < 0 || d.count > HDF5_AXES_MAX ? 0 : d.count;
    for (int i = 0; i < d.count; i++) {
        d.length[i] = shape[i];
        d.cells *= shape[i];
    }
    if (H5Aexists(dataset, "DIMENSION_LIST") > 0) {
        read_scales(dataset, rank, &d);
    } else if (rank == 1 && H5Rcreate(&d.scale[0], dataset, ".", H5R_OBJECT, -1) < 0) { /* it may be a scale */
        d.scale[0] = 0;
    }
    return d;
}

static bool are_same(const dimensions *a, const dimensions *b)
{
    return a->count == b->count && memcmp(a->length, b->length, sizeof a->length) == 0 &&
           memcmp(a->scale, b->scale, sizeof a->scale) == 0;
}

static void add_axis(hdf5_axes *axes, const dimensions *grid, int which)
{
    uint64_t stride = 1;

    for (int i = which + 1; i < grid->count; i++) {
        stride *= grid->length[i];
    }
    axes->stride[axes->count] = stride;
    axes->length[axes->count++] = grid->length[which];
}

/* Returns false if the dataset has a dimension that the grid has not. */
static bool find_axes(const dimensions *own, const dimensions *grid, hdf5_axes *axes)
{
    const bool same = are_same(own, grid);

    *axes = (hdf5_axes){0};
    for (int i = 0; i < own->count; i++) {
        int k = same ? i : 0;

        while (!same && k < grid->count && (own->scale[i] == 0 || own->scale[i] != grid->scale[k])) {
            k++;
        }
        if (k == grid->count) {
            return false;
        }
        add_axis(axes, grid, k);
    }
    return own->count > 0;
}

/* ---------------------------------------------------------------- the datasets of a group */

typedef struct variable {
    char *name;
    dimensions dimensions;
    dimensions grid; /* the same at their full lengths */
    bool is_bare;    /* see hdf5_is_bare_dimension */
} variable;

typedef struct variables {
    variable *item;
    size_t count;
    bool no_memory;
} variables;

static herr_t take_variable(hid_t group, const char *name, const H5L_info_t *link, void *context)
{
    variables *all = context;
    hid_t dataset = link->type == H5L_TYPE_HARD ? H5Dopen2(group, name, H5P_DEFAULT) : H5I_INVALID_HID;

    if (dataset < 0) {
        return 0;
    }
    const bool grown = CAIRN_RESIZE(all->item, all->count + 1);

    if (grown) {
        all->item[all->count++] = (variable){
            .name = strdup(name), .dimensions = dimensions_of(dataset), .is_bare = hdf5_is_bare_dimension(dataset)};
    }
    all->no_memory = !grown || all->item[all->count - 1].name == NULL;
    (void)H5Dclose(dataset);
    return all->no_memory ? -1 : 0;
}

static void free_variables(variables *all)
{
    for (size_t i = 0; i < all->count; i++) {
        free(all->item[i].name);
    }
    free(all->item);
}

/* Along an unlimited dimension each variable is as long as it was written. The dimension is as long
 * as the longest of them. */
static dimensions at_full_length(dimensions d, const variables *all)
{
    d.cells = 1;
    for (int i = 0; i < d.count; i++) {
        for (size_t v = 0; v < all->count && d.scale[i] != 0; v++) {
            const dimensions *other = &all->item[v].dimensions;

            for (int k = 0; k < other->count; k++) {
                d.length[i] =
                    other->scale[k] == d.scale[i] && other->length[k] > d.length[i] ? other->length[k] : d.length[i];
            }
        }
        d.cells *= d.length[i];
    }
    return d;
}

/* By the cells of their grids, then by their names; those that were written in part come later. */
static int by_size(const void *left, const void *right)
{
    const variable *a = left;
    const variable *b = right;

    if (a->grid.cells != b->grid.cells) {
        return a->grid.cells > b->grid.cells ? 1 : -1;
    }
    if (a->dimensions.cells != b->dimensions.cells) {
        return a->dimensions.cells < b->dimensions.cells ? 1 : -1;
    }
    return a->grid.count != b->grid.count ? a->grid.count - b->grid.count : strcmp(a->name, b->name);
}

/* *all is to be freed in any case. CAIRN_E_NOMEM. */
static cairn_status list_variables(hid_t file, const char *group, variables *all)
{
    (void)H5Literate_by_name(file, group, H5_INDEX_NAME, H5_ITER_INC, NULL, take_variable, all, H5P_DEFAULT);
    for (size_t i = 0; i < all->count; i++) {
        all->item[i].grid = at_full_length(all->item[i].dimensions, all);
    }
    if (!all->no_memory && all->count > 1) {
        qsort(all->item, all->count, sizeof *all->item, by_size);
    }
    return all->no_memory ? CAIRN_E_NOMEM : CAIRN_OK;
}

/* Two dimensions without scales are a matrix, which has columns of its own. */
static bool is_grid(const dimensions *d)
{
    return d->count > 2 || (d->count == 2 && d->scale[0] != 0);
}

cairn_status hdf5_list_grids(hid_t file, const char *group, cairn_columns *grids)
{
    const char *slash = group[strlen(group) - 1] == '/' ? "" : "/";
    variables all = {0};
    cairn_status status = list_variables(file, group, &all);

    *grids = (cairn_columns){.name = calloc(all.count + 1, sizeof *grids->name)};
    status = grids->name == NULL ? CAIRN_E_NOMEM : status;
    for (size_t i = 0; i < all.count && status == CAIRN_OK; i++) {
        bool is_new = is_grid(&all.item[i].grid);

        for (size_t k = 0; k < i && is_new; k++) {
            is_new = !are_same(&all.item[k].grid, &all.item[i].grid);
        }
        if (is_new) {
            status = asprintf(&grids->name[grids->count], "%s%s%s[]", group, slash, all.item[i].name) < 0
                         ? CAIRN_E_NOMEM
                         : CAIRN_OK;
            grids->count += status == CAIRN_OK;
        }
    }
    free_variables(&all);
    return status;
}

/* ---------------------------------------------------------------- the columns of a grid */

/* Its coordinate variable, which may be in another group, or its indices. */
static cairn_status add_dimension(hdf5_table *t, const dimensions *grid, int which, cairn_error *error)
{
    hid_t scale = grid->scale[which] == 0 ? H5I_INVALID_HID
                                          : H5Rdereference2(t->file, H5P_DEFAULT, H5R_OBJECT, &grid->scale[which]);
    char path[PATH_BYTES];
    hdf5_axes axes = {0};

    add_axis(&axes, grid, which);
    if (scale < 0 || H5Iget_name(scale, path, sizeof path) <= 0) {
        (void)snprintf(path, sizeof path, "dim%d", which);
    }
    const char *name = strrchr(path, '/') == NULL ? path : strrchr(path, '/') + 1;

    if (scale >= 0 && H5Iget_type(scale) == H5I_DATASET && !hdf5_is_bare_dimension(scale)) {
        const dimensions own = dimensions_of(scale);

        if (own.count == 1 && own.length[0] >= grid->length[which]) {
            return hdf5_add_to_grid(t, scale, name, &axes, error);
        }
    }
    if (scale >= 0) {
        (void)H5Oclose(scale);
    }
    return hdf5_add_index(t, name, &axes);
}

static bool has_column(const hdf5_table *t, const char *name)
{
    uint32_t i = 0;

    while (i < t->count && strcmp(t->column[i].name, name) != 0) {
        i++;
    }
    return i < t->count;
}

static cairn_status add_variable(hdf5_table *t, const char *group, const variable *v, const dimensions *grid,
                                 cairn_error *error)
{
    char path[2 * PATH_BYTES];
    hdf5_axes axes;

    if (v->is_bare || has_column(t, v->name) || !find_axes(&v->dimensions, grid, &axes)) {
        return CAIRN_OK;
    }
    (void)snprintf(path, sizeof path, "%s/%s", group, v->name);
    hid_t dataset = H5Dopen2(t->file, path, H5P_DEFAULT);

    if (dataset < 0) {
        return cairn_h5_fail(error, CAIRN_E_INVALID, t->path, v->name);
    }
    const uint32_t first = t->count;
    cairn_status status = hdf5_add_to_grid(t, dataset, v->name, &axes, error);

    for (int i = 0; i < axes.count; i++) {
        for (uint32_t k = first; k < t->count && status == CAIRN_OK && v->dimensions.length[i] < axes.length[i]; k++) {
            status = hdf5_leave_out(&t->column[k], "was not written along all of its unlimited dimension");
            memset(t->column[k].unwanted, true, t->column[k].width);
        }
    }
    return status;
}

cairn_status hdf5_add_grid(hdf5_table *t, const char *path, cairn_error *error)
{
    size_t bytes = strlen(path);
    char group[PATH_BYTES];
    variables all = {0};

    bytes -= bytes > 2 && strcmp(path + bytes - 2, "[]") == 0 ? 2 : 0;
    (void)snprintf(group, sizeof group, "%s%.*s", path[0] == '/' ? "" : "/", (int)bytes, path);
    hid_t dataset = H5Dopen2(t->file, group, H5P_DEFAULT);

    if (dataset < 0) {
        return hdf5_refuse(t, path, "there is no such dataset", error);
    }
    dimensions grid = dimensions_of(dataset);
    char *slash = strrchr(group, '/');

    (void)H5Dclose(dataset);
    if (grid.count == 0) {
        return hdf5_refuse(t, path, "has no dimensions, or more than 8", error);
    }
    slash[slash == group] = '\0';
    cairn_status status = list_variables(t->file, group, &all);

    grid = at_full_length(grid, &all);
    t->rows = grid.cells;

    for (int i = 0; i < grid.count && status == CAIRN_OK; i++) {
        status = add_dimension(t, &grid, i, error);
    }
    for (size_t i = 0; i < all.count && status == CAIRN_OK; i++) {
        status = add_variable(t, group, &all.item[i], &grid, error);
    }
    free_variables(&all);
    return status;
}

bool hdf5_select_cells(const hdf5_column *c, hid_t space, uint64_t first, uint64_t count)
{
    const size_t chars = c->is_chars ? c->size : 1;
    hsize_t *points = malloc(count * chars * (size_t)c->rank * sizeof *points);
    hsize_t *at = points;

    for (uint64_t row = first; row < first + count && points != NULL; row++) {
        for (size_t k = 0; k < chars; k++) {
            for (int i = 0; i < c->axes.count; i++) {
                *at++ = row / c->axes.stride[i] % c->axes.length[i];
            }
            if (c->is_chars) {
                *at++ = k;
            }
        }
    }
    bool selected = points != NULL && H5Sselect_elements(space, H5S_SELECT_SET, count * chars, points) >= 0;

    free(points);
    return selected;
}
