/* How datasets become columns. */
#include "extras/scan/table/hdf5/columns.h"

#include "extras/scan/table/csv.h"
#include "extras/scan/table/shard.h"
#include "foundation/base/array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NESTED_MAX = 16, CACHE_LEAST = 1 << 20 };
#define CACHE_MOST ((uint64_t)256 << 20) /* of all columns */

cairn_status hdf5_refuse(const hdf5_table *t, const char *name, const char *why, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_INVALID, "%s: %s: %s", t->path, name, why);
}

/* ---------------------------------------------------------------- how a dataset is stored */

/* What all columns of a dataset have in common. */
typedef struct source {
    hid_t dataset; /* owned */
    const char *name;
    int rank, along;
    hsize_t shape[2];
    bool is_contiguous;
    hsize_t chars; /* of each string, if it holds netCDF's characters; else 0 */
    hdf5_axes axes;
    hdf5_column common; /* why: it cannot be read */
} source;

/* The names that users know, where the file has none. */
static const char *filter_name(H5Z_filter_t filter)
{
    static const struct {
        H5Z_filter_t filter;
        const char *name;
    } known[] = {{H5Z_FILTER_DEFLATE, "deflate"},
                 {H5Z_FILTER_SZIP, "szip"},
                 {307, "bzip2"},
                 {32000, "lzf"},
                 {32001, "blosc"},
                 {32004, "lz4"},
                 {32008, "bitshuffle"},
                 {32013, "zfp"},
                 {32015, "zstd"},
                 {32026, "blosc2"}};

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (known[i].filter == filter) {
            return known[i].name;
        }
    }
    return "something unknown";
}

static cairn_status check_filters(source *s, hid_t list)
{
    int count = H5Pget_nfilters(list);
    cairn_status status = CAIRN_OK;

    for (int i = 0; i < count && status == CAIRN_OK; i++) {
        char name[64] = "";
        size_t parameters = 0;
        H5Z_filter_t filter = H5Pget_filter2(list, (unsigned)i, NULL, &parameters, NULL, sizeof name - 1, name, NULL);

        if (filter >= 0 && H5Zfilter_avail(filter) <= 0) {
            bool is_known = strcmp(filter_name(filter), "something unknown") != 0;

            status = hdf5_leave_out(&s->common,
                                    "is compressed by %s (filter %d), which this HDF5 library has not loaded: put its "
                                    "plugin into a directory in HDF5_PLUGIN_PATH, or have the file written without it",
                                    is_known || name[0] == '\0' ? filter_name(filter) : name, (int)filter);
        }
    }
    return status;
}

/* Rows are asked for by thousands, and a chunk that does not fit in the cache would be unpacked for
 * each of them again. */
static cairn_status make_cache(hdf5_table *t, source *s, hid_t list, cairn_error *error)
{
    hsize_t shape[H5S_MAX_RANK];
    int rank = H5Pget_chunk(list, H5S_MAX_RANK, shape);
    hid_t type = H5Dget_type(s->dataset), access = H5I_INVALID_HID;
    uint64_t bytes = H5Tget_size(type);
    char path[4096];
    ssize_t length = H5Iget_name(s->dataset, path, sizeof path);

    (void)H5Tclose(type);
    for (int i = 0; i < rank && bytes <= CACHE_MOST; i++) {
        bytes *= shape[i];
    }
    if (bytes <= CACHE_LEAST || bytes > CACHE_MOST - t->cached || length <= 0 || (size_t)length >= sizeof path) {
        return CAIRN_OK;
    }
    t->cached += bytes;
    (void)H5Dclose(s->dataset); /* an open one keeps the cache that it has */
    access = H5Pcreate(H5P_DATASET_ACCESS);
    (void)H5Pset_chunk_cache(access, H5D_CHUNK_CACHE_NSLOTS_DEFAULT, (size_t)bytes, H5D_CHUNK_CACHE_W0_DEFAULT);
    s->dataset = H5Dopen2(t->file, path, access);
    cairn_status status = s->dataset < 0 ? cairn_h5_fail(error, CAIRN_E_INVALID, t->path, s->name) : CAIRN_OK;
    (void)H5Pclose(access);
    return status;
}

/* What is not in this file reads as zeros when it is missing. */
static cairn_status check_storage(hdf5_table *t, source *s, cairn_error *error)
{
    hid_t list = H5Dget_create_plist(s->dataset);
    H5D_layout_t layout = H5Pget_layout(list);
    cairn_status status = CAIRN_OK;

    s->is_contiguous = layout == H5D_CONTIGUOUS;
    if (layout == H5D_VIRTUAL || H5Pget_external_count(list) > 0) {
        status = hdf5_leave_out(&s->common, "has its elements in other files: name those");
    } else if (layout == H5D_CHUNKED) {
        status = check_filters(s, list);
        status = status == CAIRN_OK ? make_cache(t, s, list, error) : status;
    }
    (void)H5Pclose(list);
    return status;
}

/* ---------------------------------------------------------------- columns */

/* Contiguous, and with nothing to be converted. */
static cairn_hdf5_raw find_raw(const source *s, const hdf5_column *c, hid_t type)
{
    haddr_t offset = s->is_contiguous && c->why == NULL ? H5Dget_offset(s->dataset) : HADDR_UNDEF;
    cairn_hdf5_raw raw = {.kind = CAIRN_RAW_NONE};

    if (offset != HADDR_UNDEF && s->rank == 1 && c->width == 1 && c->missing_count == 0 && !c->is_scaled &&
        c->kept == 0 && !c->has_range && s->axes.count == 0) {
        raw.offset = offset;
        raw.width = (uint32_t)c->size;
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
        raw.kind = H5Tequal(type, H5T_IEEE_F64LE) > 0    ? CAIRN_RAW_F64
                   : H5Tequal(type, H5T_STD_I64LE) > 0   ? CAIRN_RAW_I64
                   : c->kind == HDF5_FIXED && !c->padded ? CAIRN_RAW_TEXT
                                                         : CAIRN_RAW_NONE;
#endif
    }
    return raw;
}

/* HDF5 leaves alone what it would read into, where nothing was written and its writer wanted no
 * filling. */
static cairn_status find_filling(const source *s, hdf5_column *c)
{
    hid_t list = H5Dget_create_plist(s->dataset);
    H5D_fill_value_t defined = H5D_FILL_VALUE_UNDEFINED;
    size_t bytes = c->is_chars ? c->size : H5Tget_size(c->memory);

    c->filling = calloc(1, bytes);
    if (c->filling != NULL && c->kind != HDF5_VARIABLE && !c->is_chars && H5Pfill_value_defined(list, &defined) >= 0 &&
        defined == H5D_FILL_VALUE_USER_DEFINED && H5Pget_fill_value(list, c->memory, c->filling) < 0) {
        memset(c->filling, 0, bytes);
    }
    (void)H5Pclose(list);
    return c->filling == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

static void free_column(hdf5_column *c)
{
    for (uint32_t i = 0; i < c->names.count; i++) {
        free(c->names.name[i]);
    }
    for (uint32_t i = 0; c->fields != NULL && i < c->width; i++) {
        free(c->fields[i]);
    }
    free(c->names.name);
    free(c->names.value);
    free(c->fields);
    free(c->name);
    free(c->why);
    free(c->filling);
    free(c->no_text);
    free(c->unwanted);
    free(c->data);
    cairn_hdf5_long_free(&c->texts);
    if (c->memory >= 0) {
        (void)H5Tclose(c->memory);
    }
    if (c->dataset >= 0) {
        (void)H5Dclose(c->dataset);
    }
}

void hdf5_free_columns(hdf5_table *t)
{
    for (uint32_t i = 0; i < t->count; i++) {
        free_column(&t->column[i]);
    }
    free(t->column);
    free(t->group);
    t->group = NULL;
    t->column = NULL;
    t->count = 0;
}

/* The members that lead to a column of a compound type, the innermost first. */
typedef struct member {
    const struct member *above;
    const char *name;
    unsigned depth;
} member;

/* As HDF5 is asked for one member alone: the same members, and no others. */
static hid_t wrap(hid_t type, const member *m)
{
    for (; m != NULL; m = m->above) {
        hid_t outer = H5Tcreate(H5T_COMPOUND, H5Tget_size(type));

        (void)H5Tinsert(outer, m->name, 0, type);
        (void)H5Tclose(type);
        type = outer;
    }
    return type;
}

/* One more column, which is owned by the table whatever comes. name: NULL for a matrix. */
static cairn_status add_column(hdf5_table *t, const source *s, hid_t type, const char *name, const member *m,
                               cairn_error *error)
{

    hdf5_column *c;
    cairn_status status = CAIRN_OK;

    if (!CAIRN_RESIZE(t->column, t->count + (size_t)1)) {
        return CAIRN_E_NOMEM;
    }
    c = &t->column[t->count++];
    *c = (hdf5_column){.dataset = s->dataset,
                       .memory = H5I_INVALID_HID,
                       .width = 1,
                       .is_matrix = name == NULL,
                       .rank = s->rank,
                       .along = s->along,
                       .axes = s->axes,
                       .length = s->axes.count > 0 ? t->rows
                                 : s->rank == 0    ? 1
                                                   : s->shape[s->along]};
    (void)H5Iinc_ref(s->dataset);
    if (t->count > CAIRN_COLUMNS_MAX) {
        return hdf5_refuse(t, s->name, "there are too many columns", error);
    }
    if ((name != NULL && (c->name = strdup(name)) == NULL) ||
        (s->common.why != NULL && (c->why = strdup(s->common.why)) == NULL)) {
        return CAIRN_E_NOMEM;
    }
    status = hdf5_take_type(c, type);
    if (s->chars > 0) {
        c->is_chars = c->padded = true;
        c->size = (size_t)s->chars;
    }
    if (status == CAIRN_OK && m == NULL) {
        status = hdf5_take_conventions(c);
    } else if (status == CAIRN_OK && m->above == NULL) {
        status = hdf5_take_pandas(c, m->name);
    }
    if (status == CAIRN_OK && c->is_array && !c->is_matrix) {
        status = hdf5_name_fields(c);
    } else if (status == CAIRN_OK && c->is_matrix) {
        status = c->is_array ? hdf5_leave_out(c, "has two dimensions, and arrays in them") : CAIRN_OK;
        c->width = (uint32_t)s->shape[1];
    }
    if (status == CAIRN_OK && c->memory >= 0) {
        c->memory = wrap(c->memory, m);
        status = find_filling(s, c);
    }
    if (status == CAIRN_OK && m == NULL && !c->is_matrix) {
        c->raw = find_raw(s, c, type);
    }
    c->unwanted = calloc(c->width + (size_t)1, sizeof *c->unwanted);
    for (uint32_t i = 0; i < c->width && c->unwanted != NULL; i++) {
        c->unwanted[i] = c->why != NULL;
    }
    return c->unwanted == NULL ? CAIRN_E_NOMEM : status;
}

/* A member of a compound type that is one itself has members with dotted names. */
static cairn_status add_members(hdf5_table *t, const source *s, hid_t type, const char *prefix, const member *above,
                                cairn_error *error)
{
    int count = H5Tget_nmembers(type);
    unsigned depth = above == NULL ? 1 : above->depth + 1;
    cairn_status status = CAIRN_OK;

    if (depth > NESTED_MAX) {
        return hdf5_refuse(t, s->name, "its members have members of their own, too many levels of them", error);
    }
    for (int i = 0; i < count && status == CAIRN_OK; i++) {
        char *name = H5Tget_member_name(type, (unsigned)i);
        hid_t inner = H5Tget_member_type(type, (unsigned)i);
        member m = {.above = above, .name = name, .depth = depth};
        size_t bytes = strlen(prefix) + (name == NULL ? 0 : strlen(name)) + 2;
        char *dotted = name == NULL ? NULL : malloc(bytes);

        if (dotted == NULL || inner < 0) {
            status = CAIRN_E_NOMEM;
        } else {
            (void)snprintf(dotted, bytes, "%s%s%s", prefix, prefix[0] == '\0' ? "" : ".", name);
            status = H5Tget_class(inner) == H5T_COMPOUND ? add_members(t, s, inner, dotted, &m, error)
                                                         : add_column(t, s, inner, dotted, &m, error);
        }
        free(dotted);
        (void)H5Tclose(inner);
        (void)H5free_memory(name);
    }
    return status;
}

/* status: of what was found out about it so far. */
static cairn_status add_source(hdf5_table *t, source *s, cairn_status status, bool alone, cairn_error *error)
{
    hid_t type = H5Dget_type(s->dataset);

    status = status == CAIRN_OK ? check_storage(t, s, error) : status;
    if (status == CAIRN_OK) {
        status = H5Tget_class(type) == H5T_COMPOUND
                     ? add_members(t, s, type, alone ? "" : s->name, NULL, error)
                     : add_column(t, s, type, s->rank == 2 && alone ? NULL : s->name, NULL, error);
    }
    free(s->common.why);
    (void)H5Tclose(type);
    if (s->dataset >= 0) {
        (void)H5Dclose(s->dataset);
    }
    return status;
}

static source source_of(hid_t dataset, const char *name)
{
    source s = {.dataset = dataset, .name = name};
    hid_t space = H5Dget_space(dataset);
    hsize_t shape[H5S_MAX_RANK] = {0};

    s.rank = H5Sget_simple_extent_type(space) == H5S_NULL ? -1 : H5Sget_simple_extent_dims(space, shape, NULL);
    memcpy(s.shape, shape, sizeof s.shape);
    s.chars = s.rank > 1 && hdf5_is_chars(dataset) ? shape[s.rank - 1] : 0;
    (void)H5Sclose(space);
    return s;
}

cairn_status hdf5_add_dataset(hdf5_table *t, hid_t dataset, const char *name, bool alone, cairn_error *error)
{
    source s = source_of(dataset, name);
    hid_t type = H5Dget_type(dataset);
    bool is_compound = H5Tget_class(type) == H5T_COMPOUND;
    cairn_status status = CAIRN_OK;

    (void)H5Tclose(type);
    alone = alone && s.chars == 0;
    if (s.rank < 0 || s.rank > 2 || (s.rank == 2 && is_compound)) {
        status = hdf5_refuse(t, name, s.rank < 0 ? "is empty" : "has neither one nor two dimensions", error);
    } else if (s.rank == 2 && alone && (s.shape[1] == 0 || s.shape[1] > CAIRN_COLUMNS_MAX)) {
        status = hdf5_refuse(t, name, "has no columns, or too many", error);
    }
    s.along = s.rank == 2 && !alone && s.chars == 0 && s.shape[0] == 1 ? 1 : 0;
    return add_source(t, &s, status, alone, error);
}

cairn_status hdf5_add_to_grid(hdf5_table *t, hid_t dataset, const char *name, const hdf5_axes *axes, cairn_error *error)
{
    source s = source_of(dataset, name);

    s.axes = *axes;
    return add_source(t, &s, CAIRN_OK, false, error);
}

cairn_status hdf5_add_index(hdf5_table *t, const char *name, const hdf5_axes *axes)
{

    if (!CAIRN_RESIZE(t->column, t->count + (size_t)1)) {
        return CAIRN_E_NOMEM;
    }
    hdf5_column *c = &t->column[t->count++];

    *c = (hdf5_column){.name = strdup(name),
                       .dataset = H5I_INVALID_HID,
                       .memory = H5I_INVALID_HID,
                       .kind = HDF5_WHOLE,
                       .size = sizeof(int64_t),
                       .width = 1,
                       .axes = *axes,
                       .length = t->rows,
                       .unwanted = calloc(1, sizeof *c->unwanted)};
    return c->name == NULL || c->unwanted == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

cairn_status hdf5_add_long(hdf5_table *t, hid_t group, const char *name, cairn_error *error)
{
    cairn_hdf5_long texts = {.path = t->path, .name = name, .fd = -1};
    hid_t ends;
    cairn_status status = cairn_hdf5_long_find(&texts, t->file, group, &ends, error);

    if (status == CAIRN_OK) {
        status = hdf5_add_dataset(t, ends, name, false, error);
    }
    if (status == CAIRN_OK) {
        hdf5_column *c = &t->column[t->count - 1];

        c->kind = HDF5_LONG;
        c->raw = texts.ends;
        c->texts = texts;
        c->texts.name = c->name;
    }
    return status;
}
