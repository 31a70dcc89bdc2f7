#include "extras/scan/table/hdf5/long.h"

#include "extras/scan/table/csv.h"
#include "extras/scan/table/shard.h"
#include "foundation/os/durable.h"

#include <stdio.h>
#include <stdlib.h>

/* ---------------------------------------------------------------- where they lie */

typedef struct part {
    hid_t file, root;
    const char *above, *column, *name; /* above: "", or the group of the checksums */
} part;

/* A dataset that this machine has in memory as it lies there. */
static bool find_part(const part *p, hid_t type, hid_t *dataset, cairn_hdf5_raw *raw, uint64_t *count)
{
    char name[CAIRN_SHARD_NAME + 64];
    hsize_t bytes = 0;

    (void)snprintf(name, sizeof name, "%s%s/%s", p->above, p->column, p->name);
    *dataset = H5Dopen2(p->root, name, H5P_DEFAULT);
    if (*dataset < 0) {
        return false;
    }
    hid_t space = H5Dget_space(*dataset), found = H5Dget_type(*dataset);
    hssize_t length = H5Sget_simple_extent_ndims(space) == 1 ? H5Sget_simple_extent_npoints(space) : -1;
    haddr_t offset = H5Dget_offset(*dataset);
    size_t width = H5Tget_size(type);
    bool fits = length >= 0 && H5Tequal(found, type) > 0 && H5Fget_filesize(p->file, &bytes) >= 0 &&
                (length == 0 || (offset <= bytes && (uint64_t)length <= (bytes - offset) / width));

    *count = fits ? (uint64_t)length : 0;
    *raw = (cairn_hdf5_raw){.kind = width == 1 ? CAIRN_RAW_TEXT : CAIRN_RAW_I64,
                            .width = (uint32_t)width,
                            .offset = *count > 0 ? offset : 0};
    (void)H5Sclose(space);
    (void)H5Tclose(found);
    return fits;
}

/* The same, and its checksums. */
static bool find_checked(part p, hid_t type, hid_t *dataset, cairn_hdf5_raw *raw, uint64_t *count)
{
    cairn_hdf5_raw checks = {.kind = CAIRN_RAW_NONE};
    uint64_t runs = 0;
    hid_t other;
    bool fits = find_part(&p, type, dataset, raw, count);

    p.above = CAIRN_SHARD_CHECKS "/";
    fits = find_part(&p, H5T_STD_U64LE, &other, &checks, &runs) && fits &&
           runs == (*count + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN;
    raw->checks = checks.offset;
    if (other >= 0) {
        (void)H5Dclose(other);
    }
    return fits;
}

cairn_status cairn_hdf5_long_find(cairn_hdf5_long *t, hid_t file, hid_t root, hid_t *ends, cairn_error *error)
{
    part p = {file, root, "", t->name, CAIRN_SHARD_ENDS};
    hid_t bytes = H5I_INVALID_HID;
    bool fits = find_checked(p, H5T_STD_U64LE, ends, &t->ends, &t->rows);

    p.name = CAIRN_SHARD_BYTES;
    fits = fits && find_checked(p, H5T_STD_U8LE, &bytes, &t->bytes, &t->byte_count);
    if (bytes >= 0) {
        (void)H5Dclose(bytes);
    }
    if (!fits && *ends >= 0) {
        (void)H5Dclose(*ends);
    }
    return fits ? CAIRN_OK
                : cairn_fail(error, CAIRN_E_INVALID, "%s: %s: is no column as shards have them", t->path, t->name);
}

/* ---------------------------------------------------------------- reading */

/* Elements [first, first + count) of a dataset of this column, which are whole runs. */
static cairn_status load(const cairn_hdf5_long *t, cairn_hdf5_raw raw, uint64_t first, uint64_t count, void *to,
                         cairn_error *error)
{
    const cairn_hdf5_rows rows = {
        .path = t->path, .name = t->name, .fd = t->fd, .raw = raw, .first = first, .rows = count, .data = to};
    cairn_status status =
        cairn_read_at(t->fd, to, (size_t)(count * raw.width), raw.offset + first * raw.width, t->path, error);

    return status == CAIRN_OK ? cairn_hdf5_check_runs(&rows, NULL, NULL, error) : status;
}

/* The text of a row begins where the one before it ends. That place may be in a run that nobody has
 * checked. */
static cairn_status go_to(cairn_hdf5_long *t, uint64_t row, cairn_error *error)
{
    uint64_t first = row == 0 ? 0 : (row - 1) / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN;
    uint64_t count = t->rows - first < CAIRN_SHARD_RUN ? t->rows - first : CAIRN_SHARD_RUN;
    uint64_t *ends;
    cairn_status status;

    if (row == 0) {
        t->next = t->from = 0;
        return CAIRN_OK;
    }
    ends = malloc((size_t)count * sizeof *ends);
    if (ends == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to read it", t->path);
    }
    status = load(t, t->ends, first, count, ends, error);
    if (status == CAIRN_OK) {
        t->next = row;
        t->from = ends[row - 1 - first];
    }
    free(ends);
    return status;
}

static cairn_status make_room(cairn_hdf5_long *t, uint64_t bytes, cairn_error *error)
{
    if (t->data == NULL || bytes + CAIRN_CSV_SLACK > t->room) {
        free(t->data);
        t->room = (size_t)bytes + CAIRN_CSV_SLACK;
        t->data = calloc(1, t->room);
    }
    return t->data == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for a text of it", t->path) : CAIRN_OK;
}

cairn_status cairn_hdf5_long_take(cairn_hdf5_long *t, uint64_t row, const uint64_t *ends, uint64_t *count,
                                  const char **first, uint64_t *from, cairn_error *error)
{
    cairn_status status = t->next == row ? CAIRN_OK : go_to(t, row, error);
    uint64_t to = t->from, rows = 0, begin, end;

    if (status != CAIRN_OK) {
        return status;
    }
    while (rows < *count && (rows == 0 || ends[rows] - t->from <= CAIRN_LONG_BYTES)) {
        if (ends[rows] < to || ends[rows] > t->byte_count) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: column %s, row %llu: its text does not end where it can",
                              t->path, t->name, (unsigned long long)(row + rows + 1));
        }
        to = ends[rows++];
    }
    begin = t->from / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN;
    end = (to + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN;
    end = end < t->byte_count ? end : t->byte_count;
    status = make_room(t, end - begin, error);
    if (status == CAIRN_OK && to > t->from) {
        status = load(t, t->bytes, begin, end - begin, t->data, error);
        if (status == CAIRN_E_INVALID) { /* what was counted is bytes */
            (void)cairn_fail(error, status,
                             "%s: column %s, rows %llu to %llu: not as they were written (checksum of their texts)",
                             t->path, t->name, (unsigned long long)(row + 1), (unsigned long long)(row + rows));
        }
    }
    *from = t->from;
    *first = status == CAIRN_OK ? t->data + (t->from - begin) : NULL;
    *count = rows;
    t->next = row + rows;
    t->from = to;
    return status;
}

void cairn_hdf5_long_free(cairn_hdf5_long *t)
{
    free(t->data);
    t->data = NULL;
}
