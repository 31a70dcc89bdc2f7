#include "extras/scan/table/shard.h"

#include "foundation/base/checksum.h"
#include "foundation/sealed/sealed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PART_BYTES    (CAIRN_SHARD_NAME + 16)
#define WAITING_BYTES ((size_t)32 * CAIRN_SHARD_RUN)
#define SLASH         "\xe2\x88\x95"
#define NO_NAME       "\xe2\x88\x85"

bool cairn_shard_is_long(uint64_t longest, uint64_t rows, uint64_t bytes)
{
    return longest > CAIRN_SHARD_WIDTH_MAX ||
           (longest > CAIRN_SHARD_WIDTH && longest * rows / 2 > bytes + rows * sizeof(uint64_t));
}

/* The name of the dataset of a column; false: it is too long. */
static bool name_dataset(const char *column, char dataset[CAIRN_SHARD_NAME])
{
    size_t used = 0;

    for (const char *c = column[0] == '\0' ? NO_NAME : column; *c != '\0'; c++) {
        size_t bytes = *c == '/' ? strlen(SLASH) : 1;

        if (used + bytes >= CAIRN_SHARD_NAME) {
            return false;
        }
        memcpy(dataset + used, *c == '/' ? SLASH : c, bytes);
        used += bytes;
    }
    dataset[used] = '\0';
    return true;
}

/* The second one of that name is numbered, and so on. false: it is too long. */
static bool number_dataset(char dataset[CAIRN_SHARD_NAME], uint32_t number)
{
    size_t bytes = strlen(dataset), room = CAIRN_SHARD_NAME - bytes;

    return number < 2 || (size_t)snprintf(dataset + bytes, room, NO_NAME "%u", number) < room;
}

/* Of what number_dataset has put behind a name; 0: nothing. */
static size_t number_bytes(const char *dataset)
{
    size_t bytes = strlen(dataset), digits = 0, mark = strlen(NO_NAME);

    while (digits < bytes && dataset[bytes - digits - 1] >= '0' && dataset[bytes - digits - 1] <= '9') {
        digits++;
    }
    return digits > 0 && bytes > digits + mark && memcmp(dataset + bytes - digits - mark, NO_NAME, mark) == 0
               ? digits + mark
               : 0;
}

bool cairn_shard_can_name(const char *column)
{
    char dataset[CAIRN_SHARD_NAME];

    return name_dataset(column, dataset) && strstr(column, SLASH) == NULL && strcmp(column, NO_NAME) != 0 &&
           number_bytes(column) == 0 && strcmp(column, ".") != 0 && strcmp(column, CAIRN_SHARD_CHECKS) != 0;
}

void cairn_shard_name_column(char *dataset)
{
    dataset[strlen(dataset) - number_bytes(dataset)] = '\0';
    if (strcmp(dataset, NO_NAME) == 0) {
        dataset[0] = '\0';
    }
    for (char *at = dataset; (at = strstr(at, SLASH)) != NULL; at++) {
        *at = '/';
        memmove(at + 1, at + strlen(SLASH), strlen(at + strlen(SLASH)) + 1);
    }
}

bool cairn_shard_is_for_threads(void)
{
    return cairn_hdf5_is_for_threads();
}

/* A dataset, and the checksums of its runs, which are another one. */
typedef struct checked {
    cairn_output elements, sums;
    uint64_t *checks;    /* [runs] */
    uint64_t runs, made; /* made: of the checksums, so far */
} checked;

/* The bytes of a column of texts of different lengths. They come in any pieces. What is no whole
 * run waits for more. */
typedef struct text_bytes {
    checked written;
    char *waiting; /* [WAITING_BYTES] */
    size_t count;  /* that wait */
} text_bytes;

struct cairn_shard_writer {
    cairn_sealed_writer file;
    cairn_shard_column *columns;     /* [count]; named as their datasets are */
    char (*names)[CAIRN_SHARD_NAME]; /* [count] */
    uint32_t count;
    uint64_t rows, at; /* in all, and so far */
    checked *elements; /* [count]; LONG: its ends */
    text_bytes *texts; /* [count]; LONG only */
    bool lasting;      /* data stays as it is until the end */
};

/* ---------------------------------------------------------------- making room for all */

/* The name of a dataset of a column of texts of different lengths. */
static const char *part_of(const cairn_shard_column *column, const char *part, char name[PART_BYTES])
{
    (void)snprintf(name, PART_BYTES, "%s/%s", column->name, part);
    return name;
}

static cairn_status make_group(cairn_shard_writer *w, hid_t parent, const char *name, hid_t *group, cairn_error *error)
{
    hid_t creation = H5Pcreate(H5P_GROUP_CREATE);

    (void)H5Pset_obj_track_times(creation, false);
    *group = H5Gcreate2(parent, name, H5P_DEFAULT, creation, H5P_DEFAULT);
    cairn_status status = *group < 0 ? cairn_h5_fail(error, CAIRN_E_IO, w->file.path, name) : CAIRN_OK;
    (void)H5Pclose(creation);
    return status;
}

/* The group of a LONG column, there or among the checksums. */
static cairn_status make_inner_group(cairn_shard_writer *w, hid_t parent, uint32_t index, cairn_error *error)
{
    hid_t group;
    cairn_status status = make_group(w, parent, w->columns[index].name, &group, error);

    if (status == CAIRN_OK) {
        (void)H5Gclose(group);
    }
    return status;
}

static cairn_status begin_elements(cairn_shard_writer *w, uint32_t index, cairn_error *error)
{
    const cairn_shard_column *column = &w->columns[index];
    cairn_output *output = &w->elements[index].elements;
    hid_t text = H5I_INVALID_HID;
    hid_t type = column->type == CAIRN_SHARD_F64 ? H5T_IEEE_F64LE : H5T_STD_I64LE;
    char name[PART_BYTES];
    cairn_status status;

    if (column->type == CAIRN_SHARD_LONG) {
        status = make_inner_group(w, w->file.file, index, error);
        return status == CAIRN_OK
                   ? cairn_output_begin(&w->file, output, w->file.file, part_of(column, CAIRN_SHARD_ENDS, name),
                                        H5T_STD_U64LE, 1, &w->rows, error)
                   : status;
    }
    if (column->type == CAIRN_SHARD_TEXT) {
        text = H5Tcopy(H5T_C_S1);
        if (text < 0 || H5Tset_size(text, column->width) < 0 || H5Tset_strpad(text, H5T_STR_NULLPAD) < 0 ||
            H5Tset_cset(text, H5T_CSET_UTF8) < 0) {
            (void)H5Tclose(text);
            return cairn_h5_fail(error, CAIRN_E_NOMEM, w->file.path, column->name);
        }
        type = text;
    }
    status = cairn_output_begin(&w->file, output, w->file.file, column->name, type, 1, &w->rows, error);
    if (text >= 0) {
        (void)H5Tclose(text);
    }
    return status;
}

static cairn_status begin_sums(cairn_shard_writer *w, checked *c, hid_t group, const char *name, cairn_error *error)
{
    return cairn_output_begin(&w->file, &c->sums, group, name, H5T_STD_U64LE, 1, &c->runs, error);
}

static cairn_status begin_bytes(cairn_shard_writer *w, uint32_t index, hid_t group, cairn_error *error)
{
    checked *c = &w->texts[index].written;
    uint64_t bytes = ((const cairn_shard_texts *)w->columns[index].data)->byte_count;
    char name[PART_BYTES];

    (void)part_of(&w->columns[index], CAIRN_SHARD_BYTES, name);
    cairn_status status =
        cairn_output_begin(&w->file, &c->elements, w->file.file, name, H5T_STD_U8LE, 1, &bytes, error);
    return status == CAIRN_OK ? begin_sums(w, c, group, name, error) : status;
}

/* Everything gets its place now. The bytes of texts come last, so that all else lies where it does
 * in other shards. */
static cairn_status begin_datasets(cairn_shard_writer *w, cairn_error *error)
{
    char part[PART_BYTES];
    hid_t group;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < w->count && status == CAIRN_OK; i++) {
        status = begin_elements(w, i, error);
    }
    status = status == CAIRN_OK ? make_group(w, w->file.file, CAIRN_SHARD_CHECKS, &group, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    for (uint32_t i = 0; i < w->count && status == CAIRN_OK; i++) {
        const char *name = w->columns[i].name;

        if (w->columns[i].type == CAIRN_SHARD_LONG) {
            status = make_inner_group(w, group, i, error);
            name = part_of(&w->columns[i], CAIRN_SHARD_ENDS, part);
        }
        status = status == CAIRN_OK ? begin_sums(w, &w->elements[i], group, name, error) : status;
    }
    for (uint32_t i = 0; i < w->count && status == CAIRN_OK; i++) {
        status = w->columns[i].type == CAIRN_SHARD_LONG ? begin_bytes(w, i, group, error) : CAIRN_OK;
    }
    (void)H5Gclose(group);
    return status;
}

static cairn_status name_columns(cairn_shard_writer *w, const char *path, const cairn_shard_column *columns,
                                 cairn_error *error)
{
    for (uint32_t i = 0; i < w->count; i++) {
        uint32_t number = 1;

        for (uint32_t k = 0; k < i; k++) {
            number += strcmp(columns[k].name, columns[i].name) == 0;
        }
        if (!cairn_shard_can_name(columns[i].name) || !name_dataset(columns[i].name, w->names[i]) ||
            !number_dataset(w->names[i], number)) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: a column cannot be named '%s' there", path, columns[i].name);
        }
        w->columns[i] = columns[i];
        w->columns[i].name = w->names[i];
        w->columns[i].width = columns[i].type == CAIRN_SHARD_LONG ? (uint32_t)sizeof(uint64_t) : columns[i].width;
    }
    return CAIRN_OK;
}

static void free_writer(cairn_shard_writer *w)
{
    for (uint32_t i = 0; i < w->count && w->elements != NULL && w->texts != NULL; i++) {
        free(w->elements[i].checks);
        free(w->texts[i].written.checks);
        free(w->texts[i].waiting);
    }
    free(w->columns);
    free(w->names);
    free(w->elements);
    free(w->texts);
    free(w);
}

/* Nothing of it is open yet. */
static bool make_checked(checked *c, uint64_t count)
{
    c->elements.dataset = c->sums.dataset = H5I_INVALID_HID;
    c->runs = (count + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN;
    c->checks = calloc(c->runs + 1, sizeof *c->checks);
    return c->checks != NULL;
}

/* NULL: no memory. */
static cairn_shard_writer *make_writer(const cairn_shard_column *columns, uint32_t count, uint64_t rows)
{
    cairn_shard_writer *w = calloc(1, sizeof *w);

    if (w == NULL) {
        return NULL;
    }
    *w = (cairn_shard_writer){.columns = calloc(count + (size_t)1, sizeof *w->columns),
                              .names = calloc(count + (size_t)1, sizeof *w->names),
                              .elements = calloc(count + (size_t)1, sizeof *w->elements),
                              .texts = calloc(count + (size_t)1, sizeof *w->texts),
                              .count = count,
                              .rows = rows};
    bool made = w->columns != NULL && w->names != NULL && w->elements != NULL && w->texts != NULL;
    for (uint32_t i = 0; i < count && made; i++) {
        made = make_checked(&w->elements[i], rows);
        if (made && columns[i].type == CAIRN_SHARD_LONG) {
            w->texts[i].waiting = malloc(WAITING_BYTES);
            made = make_checked(&w->texts[i].written, ((const cairn_shard_texts *)columns[i].data)->byte_count) &&
                   w->texts[i].waiting != NULL;
        }
    }
    if (!made) {
        free_writer(w);
    }
    return made ? w : NULL;
}

cairn_status cairn_shard_begin(cairn_shard_writer **out, const char *path, const cairn_shard_column *columns,
                               uint32_t count, uint64_t rows, cairn_error *error)
{
    cairn_shard_writer *w = make_writer(columns, count, rows);

    *out = NULL;
    if (w == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its columns", path);
    }
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status = name_columns(w, path, columns, error);
    status = status == CAIRN_OK ? cairn_sealed_begin_ordered(&w->file, path, error) : status;
    if (status != CAIRN_OK) {
        free_writer(w);
    } else {
        status = begin_datasets(w, error);
        if (status != CAIRN_OK) {
            status = cairn_shard_end(w, status, NULL, error);
        }
    }
    cairn_quiet_end(quiet);
    *out = status == CAIRN_OK ? w : NULL;
    return status;
}

/* ---------------------------------------------------------------- filling it */

/* Whole runs, but for the last one of all. */
static cairn_status put_runs(cairn_shard_writer *w, checked *c, const char *data, uint64_t count, size_t width,
                             bool lasting, cairn_error *error)
{
    if ((count + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN > c->runs - c->made) {
        return cairn_fail(error, CAIRN_E_BUG, "%s: %s: more than was said", w->file.path, c->elements.name);
    }
    for (uint64_t at = 0; at < count; at += CAIRN_SHARD_RUN) {
        uint64_t some = count - at < CAIRN_SHARD_RUN ? count - at : CAIRN_SHARD_RUN;

        c->checks[c->made++] = cairn_digest_of(data + at * width, (size_t)some * width).low;
    }
    return cairn_output_append(&w->file, &c->elements, data, (size_t)count * width, lasting, error);
}

cairn_status cairn_shard_put(cairn_shard_writer *w, const void *const *data, uint64_t rows, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (w->at % CAIRN_SHARD_RUN != 0 || rows > w->rows - w->at) {
        return cairn_fail(error, CAIRN_E_BUG, "%s: rows that do not fit its checksums", w->file.path);
    }
    for (uint32_t i = 0; i < w->count && status == CAIRN_OK; i++) {
        status = put_runs(w, &w->elements[i], data[i], rows, w->columns[i].width, w->lasting, error);
    }
    w->at += rows;
    return status;
}

static cairn_status put_waiting(cairn_shard_writer *w, text_bytes *t, cairn_error *error)
{
    size_t count = t->count;

    t->count = 0;
    return put_runs(w, &t->written, t->waiting, count, 1, false, error);
}

cairn_status cairn_shard_put_text(cairn_shard_writer *w, uint32_t column, const char *bytes, uint64_t count,
                                  cairn_error *error)
{
    text_bytes *t = &w->texts[column];
    cairn_status status = CAIRN_OK;

    while (count > 0 && status == CAIRN_OK) {
        uint64_t some = count - count % CAIRN_SHARD_RUN;

        if (t->count == 0 && some > 0) {
            status = put_runs(w, &t->written, bytes, some, 1, w->lasting, error);
        } else {
            some = count < WAITING_BYTES - t->count ? count : WAITING_BYTES - t->count;
            memcpy(t->waiting + t->count, bytes, (size_t)some);
            t->count += (size_t)some;
            status = t->count == WAITING_BYTES ? put_waiting(w, t, error) : CAIRN_OK;
        }
        bytes += some;
        count -= some;
    }
    return status;
}

/* ---------------------------------------------------------------- closing it */

static cairn_status end_checked(cairn_shard_writer *w, checked *c, cairn_status status, cairn_error *error)
{
    status = cairn_output_end(&w->file, &c->elements, status, error);
    if (status == CAIRN_OK) {
        status = cairn_output_append(&w->file, &c->sums, c->checks, c->runs * sizeof *c->checks, true, error);
    }
    return cairn_output_end(&w->file, &c->sums, status, error);
}

cairn_status cairn_shard_end(cairn_shard_writer *w, cairn_status status, cairn_part_seal *seal, cairn_error *error)
{
    cairn_quiet quiet = cairn_quiet_begin();

    for (uint32_t i = 0; i < w->count; i++) {
        status = end_checked(w, &w->elements[i], status, error);
        if (w->columns[i].type == CAIRN_SHARD_LONG) {
            status = status == CAIRN_OK ? put_waiting(w, &w->texts[i], error) : status;
            status = end_checked(w, &w->texts[i].written, status, error);
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_put_u64(&w->file, w->file.file, "rows", w->rows, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_sealed_finish(&w->file, CAIRN_SEALED_SHARD, seal, error);
    } else {
        cairn_sealed_abandon(&w->file);
    }
    cairn_quiet_end(quiet);
    free_writer(w);
    return status;
}

static cairn_status put_all(cairn_shard_writer *w, const cairn_shard_column *columns, const void **data,
                            cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    w->lasting = true;
    for (uint32_t i = 0; i < w->count && status == CAIRN_OK; i++) {
        data[i] = columns[i].data;
        if (columns[i].type == CAIRN_SHARD_LONG) {
            const cairn_shard_texts *texts = columns[i].data;

            data[i] = texts->ends;
            status = cairn_shard_put_text(w, i, texts->bytes, texts->byte_count, error);
        }
    }
    return status == CAIRN_OK ? cairn_shard_put(w, data, w->rows, error) : status;
}

cairn_status cairn_shard_write(const char *path, const cairn_shard_column *columns, uint32_t count, uint64_t rows,
                               cairn_part_seal *seal, cairn_error *error)
{
    const void **data = calloc(count + (size_t)1, sizeof *data);
    cairn_shard_writer *writer;
    cairn_status status = data == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its columns", path)
                                       : cairn_shard_begin(&writer, path, columns, count, rows, error);

    if (status == CAIRN_OK) {
        status = cairn_shard_end(writer, put_all(writer, columns, data, error), seal, error);
    }
    free(data);
    return status;
}

cairn_status cairn_shard_check(const char *path, const cairn_part_seal *expected, uint64_t *rows, cairn_error *error)
{
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_sealed_reader reader;
    cairn_status status = cairn_sealed_open(&reader, path, CAIRN_SEALED_SHARD, expected, true, NULL, error);

    if (status == CAIRN_OK) {
        status = cairn_get_u64(&reader, reader.file, "rows", rows, error);
        cairn_sealed_close(&reader);
    }
    cairn_quiet_end(quiet);
    return status;
}

cairn_status cairn_shard_check_version(int fd, const char *path, cairn_error *error)
{
    cairn_error why = {CAIRN_OK, ""};
    cairn_part_seal seal;

    return cairn_seal_read(fd, path, CAIRN_SEALED_SHARD, &seal, &why) == CAIRN_E_VERSION
               ? cairn_fail(error, CAIRN_E_VERSION, "%s", why.text)
               : CAIRN_OK;
}
