/* Rows are read some at a time, column by column, and put together as text. See text.h; what
 * the columns are: columns.h. */
#include "extras/scan/table/hdf5/text.h"

#include "extras/scan/number/number.h"
#include "extras/scan/table/csv.h"
#include "extras/scan/table/hdf5/columns.h"
#include "extras/scan/table/shard.h"
#include "foundation/os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BATCH_VALUES = 1 << 16, BATCH_ROWS = 4096, BATCH_BYTES = 64 << 20 };

struct cairn_hdf5_text {
    char *path;
    hdf5_table table;
    uint64_t at, end; /* at: the next row */
    uint64_t taken;
    uint64_t checked; /* the runs before this row have been */
    int fd;           /* for that; < 0: not open */
    uint64_t batch;   /* rows at once */
    hdf5_lines lines;
    size_t used;     /* bytes of them */
    bool leaves_out; /* what cannot be read */
};

bool cairn_is_hdf5(const void *head, size_t bytes)
{
    static const unsigned char signature[] = {0x89, 'H', 'D', 'F', '\r', '\n', 0x1a, '\n'};

    for (size_t at = 0; at + sizeof signature <= bytes; at = at == 0 ? 512 : at * 2) {
        if (memcmp((const char *)head + at, signature, sizeof signature) == 0) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_hdf5_text_header(char *const *names, uint32_t count, char delimiter, char **text, size_t *bytes)
{
    hdf5_lines l = {.delimiter = delimiter == '\0' ? ',' : delimiter};
    hdf5_column *column = calloc(count + (size_t)1, sizeof *column);

    if (column == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < count; i++) {
        column[i] = (hdf5_column){.name = names[i], .width = 1};
    }
    hdf5_print_header(&l, column, count);
    free(column);
    *text = l.text;
    *bytes = l.bytes;
    return l.failed ? CAIRN_E_NOMEM : CAIRN_OK; /* what there is of it is freed all the same */
}

/* ---------------------------------------------------------------- opening */

/* Of a shard: where the checksums of this column lie. */
static cairn_status find_checks(const hdf5_table *t, hid_t group, hdf5_column *c, cairn_error *error)
{
    hid_t dataset = H5Dopen2(group, c->name, H5P_DEFAULT);
    hid_t space = dataset < 0 ? H5I_INVALID_HID : H5Dget_space(dataset);
    hid_t type = dataset < 0 ? H5I_INVALID_HID : H5Dget_type(dataset);
    haddr_t offset = dataset < 0 ? HADDR_UNDEF : H5Dget_offset(dataset);
    uint64_t runs = (t->rows + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN;
    bool fits = space >= 0 && H5Sget_simple_extent_npoints(space) == (hssize_t)runs &&
                H5Tequal(type, H5T_STD_U64LE) > 0 &&
                (runs == 0 || (offset != HADDR_UNDEF && c->raw.kind != CAIRN_RAW_NONE));

    c->raw.checks = fits && runs > 0 ? offset : 0;
    if (dataset >= 0) {
        (void)H5Sclose(space);
        (void)H5Tclose(type);
        (void)H5Dclose(dataset);
    }
    return fits ? CAIRN_OK
                : cairn_fail(error, CAIRN_E_INVALID, "%s: %s: its checksums are not as they were written", t->path,
                             c->name);
}

static cairn_status find_all_checks(hdf5_table *t, const char *inside, cairn_error *error)
{
    char path[64 + CAIRN_SHARD_NAME];
    cairn_status status = CAIRN_OK;
    hid_t group;

    if (!t->is_shard) {
        return CAIRN_OK;
    }
    (void)snprintf(path, sizeof path, "%.*s/%s", CAIRN_SHARD_NAME, inside, CAIRN_SHARD_CHECKS);
    group = H5Gopen2(t->file, path, H5P_DEFAULT);
    if (group < 0) {
        return cairn_h5_fail(error, CAIRN_E_INVALID, t->path, CAIRN_SHARD_CHECKS);
    }
    for (uint32_t i = 0; i < t->count && status == CAIRN_OK; i++) {
        status = t->column[i].kind == HDF5_LONG ? CAIRN_OK : find_checks(t, group, &t->column[i], error);
        cairn_shard_name_column(t->column[i].name);
    }
    (void)H5Gclose(group);
    return status;
}

/* The column that has this field of the header, counted from 0. */
static const hdf5_column *column_of(const cairn_hdf5_text *t, uint32_t field)
{
    for (uint32_t i = 0; i < t->table.count; i++) {
        if (field < t->table.column[i].width) {
            return &t->table.column[i];
        }
        field -= t->table.column[i].width;
    }
    return NULL;
}

cairn_hdf5_raw cairn_hdf5_text_raw(const cairn_hdf5_text *t, uint32_t which)
{
    const hdf5_column *c = column_of(t, which);

    return c != NULL && c->kind != HDF5_LONG ? c->raw : (cairn_hdf5_raw){.kind = CAIRN_RAW_NONE};
}

uint32_t cairn_hdf5_text_columns(const cairn_hdf5_text *t)
{
    return t->table.count;
}

cairn_status cairn_hdf5_text_units(const cairn_hdf5_text *t, cairn_time_unit **units)
{
    size_t fields = 0;
    bool any = false;

    for (uint32_t i = 0; i < t->table.count; i++) {
        fields += t->table.column[i].width;
        any = any || t->table.column[i].unit.tick != 0;
    }
    *units = any ? calloc(fields + 1, sizeof **units) : NULL;
    for (uint32_t k = 0; *units != NULL && k < fields; k++) {
        (*units)[k] = column_of(t, k)->unit;
    }
    return any && *units == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

cairn_status cairn_hdf5_text_grids(const cairn_hdf5_text *t, cairn_columns *grids)
{
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status = t->table.group == NULL ? CAIRN_OK : hdf5_list_grids(t->table.file, t->table.group, grids);

    cairn_quiet_end(quiet);
    return status;
}

static bool is_wanted(const hdf5_column *c)
{
    return memchr(c->unwanted, false, c->width) != NULL;
}

/* The run that begins at row t->checked, of all columns. */
static cairn_status check_all(cairn_hdf5_text *t, cairn_error *error)
{
    uint64_t left = t->table.rows - t->checked, rows = left < CAIRN_SHARD_RUN ? left : CAIRN_SHARD_RUN;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < t->table.count && status == CAIRN_OK; i++) {
        const hdf5_column *c = &t->table.column[i];
        size_t bytes = !is_wanted(c) ? 0 : (size_t)rows * c->raw.width;
        char *data = malloc(bytes + 1);

        if (bytes == 0) {
            free(data);
            continue;
        }
        if (data == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to check it", t->path);
        }
        status = cairn_read_at(t->fd, data, bytes, c->raw.offset + t->checked * c->raw.width, t->path, error);
        if (status == CAIRN_OK) {
            status = cairn_hdf5_check_runs(&(cairn_hdf5_rows){.path = t->path,
                                                              .name = c->name,
                                                              .fd = t->fd,
                                                              .raw = c->raw,
                                                              .first = t->checked,
                                                              .rows = rows,
                                                              .data = data},
                                           NULL, NULL, error);
        }
        free(data);
    }
    t->checked += rows;
    return status;
}

static cairn_status check_rows(cairn_hdf5_text *t, uint64_t end, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (!t->table.is_shard || t->table.rows == 0) {
        return CAIRN_OK;
    }
    if (t->fd < 0 && (t->fd = open(t->path, O_RDONLY | O_CLOEXEC)) < 0) {
        return cairn_fail_errno(error, errno, t->path, "open");
    }
    while (t->checked < end && status == CAIRN_OK) {
        status = check_all(t, error);
    }
    return status;
}

static cairn_status make_room(cairn_hdf5_text *t)
{
    size_t width = 0, bytes = 0;

    for (uint32_t i = 0; i < t->table.count; i++) {
        width += t->table.column[i].width;
        bytes += t->table.column[i].width * t->table.column[i].size;
    }
    t->batch = width == 0 || BATCH_VALUES / width > BATCH_ROWS ? BATCH_ROWS : BATCH_VALUES / width;
    t->batch = bytes > 0 && t->batch > BATCH_BYTES / bytes ? BATCH_BYTES / bytes : t->batch;
    t->batch = t->batch == 0 ? 1 : t->batch;
    for (uint32_t i = 0; i < t->table.count; i++) {
        hdf5_column *c = &t->table.column[i];

        c->data = c->why != NULL ? NULL : calloc((size_t)t->batch * c->width, c->size);
        if (c->data == NULL && c->why == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    return CAIRN_OK;
}

static cairn_status open_file(cairn_hdf5_text *t, const char *inside, cairn_error *error)
{
    hid_t list = H5Pcreate(H5P_FILE_ACCESS);
    cairn_status status;

    (void)H5Pset_file_locking(list, false, true);
    t->table.file = H5Fopen(t->path, H5F_ACC_RDONLY, list);
    status = t->table.file >= 0 ? CAIRN_OK : cairn_h5_fail(error, CAIRN_E_INVALID, t->path, "open");
    (void)H5Pclose(list);
    if (status == CAIRN_OK) {
        status = hdf5_find_columns(&t->table, inside, error);
    }
    if (status == CAIRN_OK) {
        status = find_all_checks(&t->table, inside, error);
    }
    return status == CAIRN_OK ? make_room(t) : status;
}

cairn_status cairn_hdf5_text_open(cairn_hdf5_text **out, const char *path, const char *inside, char delimiter,
                                  uint64_t first, uint64_t rows, cairn_error *error)
{
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_hdf5_text *t = calloc(1, sizeof *t);
    cairn_status status = CAIRN_E_NOMEM;

    /* HDF5 cannot close what is damaged, and would say so when the program ends. */
    (void)H5dont_atexit();
    if (t != NULL) {
        t->table.file = H5I_INVALID_HID;
        t->fd = -1;
        t->lines.delimiter = delimiter == '\0' ? ',' : delimiter;
        t->path = strdup(path);
        t->table.path = t->path;
        status = t->path == NULL ? CAIRN_E_NOMEM : open_file(t, inside, error);
    }
    if (status == CAIRN_OK) {
        t->at = first < t->table.rows ? first : t->table.rows;
        t->end = rows < t->table.rows - t->at ? t->at + rows : t->table.rows;
        t->checked = t->at / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN;
        hdf5_print_header(&t->lines, t->table.column, t->table.count);
        status = t->lines.failed ? CAIRN_E_NOMEM : CAIRN_OK;
    }
    if (status == CAIRN_E_NOMEM) {
        (void)cairn_fail(error, status, "%s: no memory to read it", path);
    }
    if (status != CAIRN_OK) {
        cairn_hdf5_text_close(t);
        t = NULL;
    }
    cairn_quiet_end(quiet);
    *out = t;
    return status;
}

void cairn_hdf5_text_close(cairn_hdf5_text *t)
{
    cairn_quiet quiet;

    if (t == NULL) {
        return;
    }
    quiet = cairn_quiet_begin();
    hdf5_free_columns(&t->table);
    if (t->table.file >= 0) {
        (void)H5Fclose(t->table.file);
    }
    if (t->fd >= 0) {
        (void)close(t->fd);
    }
    cairn_quiet_end(quiet);
    free(t->lines.text);
    free(t->path);
    free(t);
}

void cairn_hdf5_text_want(cairn_hdf5_text *t, const bool *wanted)
{
    for (uint32_t i = 0; i < t->table.count; i++) {
        for (uint32_t k = 0; k < t->table.column[i].width; k++) {
            t->table.column[i].unwanted[k] = !*wanted++;
        }
    }
}

void cairn_hdf5_text_leave_out(cairn_hdf5_text *t)
{
    t->leaves_out = true;
}

uint64_t cairn_hdf5_text_rows(const cairn_hdf5_text *t)
{
    return t->table.rows;
}

bool cairn_hdf5_text_is_shard(const cairn_hdf5_text *t)
{
    return t->table.is_shard;
}

uint64_t cairn_hdf5_text_taken(const cairn_hdf5_text *t)
{
    return t->taken;
}

/* ---------------------------------------------------------------- reading */

/* HDF5 leaves alone what was never written. */
static void fill(hdf5_column *c, uint64_t elements, size_t bytes)
{
    for (uint64_t i = 0; i < elements; i++) {
        memcpy(c->data + i * bytes, c->filling, bytes);
    }
}

static bool select_rows(const hdf5_column *c, hid_t space, uint64_t first, uint64_t count)
{
    hsize_t start[2] = {0, 0}, shape[2] = {1, 1};

    if (c->axes.count > 0) {
        return hdf5_select_cells(c, space, first, count);
    }
    start[c->along] = first;
    shape[c->along] = count;
    if (c->is_matrix || c->is_chars) {
        shape[1] = c->is_chars ? c->size : c->width;
    }
    return c->rank == 0 || H5Sselect_hyperslab(space, H5S_SELECT_SET, start, NULL, shape, NULL) >= 0;
}

static void count_along_axis(hdf5_column *c, uint64_t first, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        uint64_t index = (first + i) / c->axes.stride[0] % c->axes.length[0];

        memcpy(c->data + i * sizeof index, &index, sizeof index);
    }
}

static cairn_status read_column(cairn_hdf5_text *t, hdf5_column *c, uint64_t count, cairn_error *error)
{
    if (c->dataset < 0) {
        count_along_axis(c, t->at, count);
        return CAIRN_OK;
    }
    hsize_t values = c->is_matrix ? count * c->width : count, elements = c->is_chars ? count * c->size : values;
    hid_t space = H5Dget_space(c->dataset);
    hid_t memory = H5Screate_simple(1, &elements, NULL);
    cairn_status status = CAIRN_OK;

    fill(c, values, (size_t)(count * c->width / values) * c->size);
    if (space < 0 || memory < 0 || !select_rows(c, space, t->at, count) ||
        H5Dread(c->dataset, c->memory, memory, space, H5P_DEFAULT, c->data) < 0) {
        status = cairn_h5_fail(error, CAIRN_E_INVALID, t->path, c->name == NULL ? "read its rows" : c->name);
    }
    (void)H5Sclose(space);
    (void)H5Sclose(memory);
    t->taken += count * c->width * c->size;
    return status;
}

/* The strings that HDF5 has made. */
static void give_back(hdf5_column *c, uint64_t count)
{
    hsize_t elements = c->is_matrix ? count * c->width : count;
    hid_t space = H5Screate_simple(1, &elements, NULL);

    (void)H5Dvlen_reclaim(c->memory, space, H5P_DEFAULT, c->data);
    (void)H5Sclose(space);
}

/* Columns of long texts come first: they say for how many rows there is room. */
static cairn_status read_texts(cairn_hdf5_text *t, uint64_t *count, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < t->table.count && status == CAIRN_OK; i++) {
        hdf5_column *c = &t->table.column[i];

        if (c->kind != HDF5_LONG || !is_wanted(c)) {
            continue;
        }
        status = read_column(t, c, *count, error);
        c->texts.fd = t->fd;
        if (status == CAIRN_OK) {
            unsigned held = cairn_quiet_pause();

            status = cairn_hdf5_long_take(&c->texts, t->at, (const uint64_t *)(const void *)c->data, count,
                                          &c->texts_at, &c->from, error);
            cairn_quiet_resume(held);
            t->taken += c->texts.from - c->from;
        }
    }
    return status;
}

/* Who reads the first rows says what is left out: one process. */
static cairn_status check_wanted(const cairn_hdf5_text *t, cairn_error *error)
{
    for (uint32_t i = 0; i < t->table.count; i++) {
        const hdf5_column *c = &t->table.column[i];

        if (c->why == NULL || !is_wanted(c)) {
            continue;
        }
        if (!t->leaves_out) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: %s %s", t->path, c->name, c->why);
        }
        if (t->at == 0) {
            (void)fprintf(stderr, "cairn: %s: %s is left empty: it %s\n", t->path, c->name, c->why);
        }
        memset(c->unwanted, true, c->width);
    }
    return CAIRN_OK;
}

/* Others can use HDF5 while rows are checked, and while text is made of them. */
static cairn_status next_rows(cairn_hdf5_text *t, cairn_error *error)
{
    uint64_t count = t->end - t->at < t->batch ? t->end - t->at : t->batch;
    cairn_status status = check_wanted(t, error);
    uint32_t done = 0;
    cairn_quiet quiet;

    t->lines.bytes = t->used = 0;
    status = status == CAIRN_OK ? check_rows(t, t->at + count, error) : status;
    if (status != CAIRN_OK || count == 0) {
        return status;
    }
    quiet = cairn_quiet_begin();
    status = read_texts(t, &count, error);
    for (; done < t->table.count && status == CAIRN_OK; done++) {
        hdf5_column *c = &t->table.column[done];

        status = c->kind == HDF5_LONG || !is_wanted(c) ? CAIRN_OK : read_column(t, c, count, error);
    }
    if (status == CAIRN_OK) {
        unsigned held = cairn_quiet_pause();

        hdf5_print_rows(&t->lines, &t->table, count);
        cairn_quiet_resume(held);
    }
    for (uint32_t i = 0; i < done; i++) {
        if (t->table.column[i].kind == HDF5_VARIABLE && is_wanted(&t->table.column[i]) &&
            (status == CAIRN_OK || i + 1 < done)) {
            give_back(&t->table.column[i], count);
        }
    }
    cairn_quiet_end(quiet);
    t->at += count;
    if (status == CAIRN_OK && t->lines.failed) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to read it", t->path);
    }
    return status;
}

cairn_status cairn_hdf5_text_read(cairn_hdf5_text *t, void *to, size_t room, size_t *got, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    *got = 0;
    while (*got < room && status == CAIRN_OK) {
        size_t some = t->lines.bytes - t->used;

        if (some == 0 && t->at == t->end) {
            break;
        }
        if (some == 0) {
            status = next_rows(t, error);
            continue;
        }
        some = some < room - *got ? some : room - *got;
        memcpy((char *)to + *got, t->lines.text + t->used, some);
        t->used += some;
        *got += some;
    }
    return status;
}
