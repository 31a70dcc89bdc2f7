/* The answer as columns of numbers and texts: see answer.h. It is gone through twice: what is in a
 * column is seen first, and how long its texts are; then they are written side by side, so many
 * rows at once as have a checksum. */
#include "extras/scan/answer/answer_parts.h"
#include "extras/scan/table/shard.h"

#include <math.h>
#include <stdlib.h>

typedef struct column {
    char *name, *data; /* data: elements of a piece */
    bool text;         /* it holds texts: a group column, or an aggregate */
    bool whole;        /* all its texts are whole numbers, each written as it is printed */
    size_t width;      /* of an element; first: of the longest text */
    cairn_shard_type type;
    cairn_shard_texts texts; /* how many bytes they are */
    uint64_t end;            /* LONG: of the texts so far */
} column;

static bool is_whole(cairn_field field, cairn_number number)
{
    char text[CAIRN_NUMBER_TEXT];

    return number.kind == CAIRN_NUMBER_FIXED && number.fixed % CAIRN_FIXED_ONE == 0 &&
           cairn_whole_print(number.fixed / CAIRN_FIXED_ONE, text) == field.bytes &&
           memcmp(text, field.text, field.bytes) == 0;
}

/* Of a group column only what loses nothing becomes numbers. */
static cairn_shard_type type_of(const cairn_answer_rows *a, uint32_t k, const column *c)
{
    if (c->text) {
        return c->whole                                                       ? CAIRN_SHARD_I64
               : cairn_shard_is_long(c->width, a->count, c->texts.byte_count) ? CAIRN_SHARD_LONG
                                                                              : CAIRN_SHARD_TEXT;
    }
    return cairn_function_of(&a->query->aggregate[k - a->query->group_count])->is_whole ? CAIRN_SHARD_I64
                                                                                        : CAIRN_SHARD_F64;
}

/* A value of the files, such as an id, is not rounded. */
static cairn_status check_exact(const cairn_answer_rows *a, const row *r, uint32_t k)
{
    const cairn_aggregate *aggregate =
        k < a->query->group_count ? NULL : &a->query->aggregate[k - a->query->group_count];
    char text[CAIRN_NUMBER_TEXT], rounded[CAIRN_NUMBER_TEXT];
    double value;

    if (aggregate == NULL || !cairn_function_of(aggregate)->is_exact || answer_has_text(a, k) ||
        !answer_value(r, aggregate, &value)) {
        return CAIRN_OK;
    }
    const cairn_function *function = cairn_function_of(aggregate);
    const cairn_values values = answer_values(r, aggregate);
    (void)cairn_function_print(function, &values, false, text);
    cairn_double_print(value, rounded);
    return cairn_number_compare(cairn_number_parse(rounded, strlen(rounded)), cairn_number_parse(text, strlen(text))) ==
                   0
               ? CAIRN_OK
               : cairn_fail(a->error, CAIRN_E_INVALID,
                            "a %s is %s, which a double of an HDF5 file does not hold; write csv instead",
                            function->name, text);
}

static cairn_status choose_types(cairn_answer_rows *a, column *columns, uint32_t count)
{
    cairn_status status = CAIRN_OK;
    const row *r;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t k = i + a->first;
        columns[i] = (column){.text = answer_has_text(a, k), .width = 1};
        columns[i].whole = k < a->query->group_count && a->numeric[k];
    }
    answer_rewind(a);
    while (status == CAIRN_OK && (r = answer_next(a)) != NULL) {
        for (uint32_t i = 0; i < count; i++) {
            status = status == CAIRN_OK ? check_exact(a, r, i + a->first) : status;
            cairn_field field = answer_text(a, r, i + a->first); /* of a number: empty */
            columns[i].whole = columns[i].whole && is_whole(field, r->number[i + a->first]);
            columns[i].width = field.bytes > columns[i].width ? field.bytes : columns[i].width;
            columns[i].texts.byte_count += field.bytes;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        columns[i].type = type_of(a, i + a->first, &columns[i]);
        columns[i].width = columns[i].type == CAIRN_SHARD_TEXT ? columns[i].width : 8;
    }
    return status == CAIRN_OK ? a->status : status;
}

static void put_number(const cairn_answer_rows *a, const row *r, uint32_t k, const column *c, char *at)
{
    double value = NAN;
    int64_t whole = 0;

    if (c->text) {
        whole = r->number[k].fixed / CAIRN_FIXED_ONE;
    } else if (!answer_value(r, &a->query->aggregate[k - a->query->group_count], &value)) {
        value = NAN;
    } else if (c->type == CAIRN_SHARD_I64) {
        whole = (int64_t)value;
    }
    memcpy(at, c->type == CAIRN_SHARD_I64 ? (const void *)&whole : (const void *)&value, 8);
}

/* The row's place in the piece is `at`. */
static cairn_status put_row(const cairn_answer_rows *a, const row *r, cairn_shard_writer *writer, column *columns,
                            uint32_t count, uint64_t at)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        column *c = &columns[i];
        char *to = c->data + at * c->width;
        cairn_field text = answer_text(a, r, i + a->first);

        if (c->type == CAIRN_SHARD_LONG) {
            c->end += text.bytes;
            memcpy(to, &c->end, sizeof c->end);
            status = cairn_shard_put_text(writer, i, text.text, text.bytes, a->error);
        } else if (c->type == CAIRN_SHARD_TEXT) {
            memcpy(to, text.text, text.bytes); /* the rest is zeros */
        } else {
            put_number(a, r, i + a->first, c, to);
        }
    }
    return status;
}

/* So many rows as are written at once. */
static uint64_t piece_rows(const cairn_answer_rows *a)
{
    return a->count < CAIRN_SHARD_RUN ? a->count : CAIRN_SHARD_RUN;
}

static cairn_status write_piece(const cairn_answer_rows *a, cairn_shard_writer *writer, column *columns, uint32_t count,
                                uint64_t some)
{
    const void *data[CAIRN_GROUP_COLUMNS_MAX + CAIRN_AGGREGATES_MAX] = {NULL};

    for (uint32_t i = 0; i < count; i++) {
        data[i] = columns[i].data;
    }
    cairn_status status = cairn_shard_put(writer, data, some, a->error);
    for (uint32_t i = 0; i < count; i++) {
        memset(columns[i].data, 0, some * columns[i].width);
    }
    return status;
}

static cairn_status write_rows(cairn_answer_rows *a, cairn_shard_writer *writer, column *columns, uint32_t count)
{
    cairn_status status = CAIRN_OK;
    uint64_t some = 0;
    const row *r;

    answer_rewind(a);
    while (status == CAIRN_OK && (r = answer_next(a)) != NULL) {
        status = put_row(a, r, writer, columns, count, some++);
        if (status == CAIRN_OK && some == CAIRN_SHARD_RUN) {
            status = write_piece(a, writer, columns, count, some);
            some = 0;
        }
    }
    status = status == CAIRN_OK ? a->status : status;
    return status == CAIRN_OK ? write_piece(a, writer, columns, count, some) : status;
}

/* Who reads them needs as much, to compare the checksums. */
static cairn_status make_room(const cairn_answer_rows *a, column *columns, cairn_shard_column *made, uint32_t count)
{
    char text[ANSWER_NAME_BYTES];
    uint64_t some = piece_rows(a), bytes = 0;

    for (uint32_t i = 0; i < count; i++) {
        bytes += some * columns[i].width;
    }
    if (a->spill != NULL && a->spill->memory > 0 && bytes > a->spill->memory / 2) {
        return cairn_fail(a->error, CAIRN_E_INVALID,
                          "%llu rows of the result take %llu MB as columns, which --memory does not allow: their "
                          "strings are too long; write csv instead",
                          (unsigned long long)some, (unsigned long long)(bytes / 1000000));
    }
    for (uint32_t i = 0; i < count; i++) {
        answer_name(a, i + a->first, text, sizeof text);
        columns[i].name = strdup(text);
        columns[i].data = calloc((size_t)some + 1, columns[i].width);
        if (columns[i].name == NULL || columns[i].data == NULL) {
            return CAIRN_E_NOMEM;
        }
        made[i] = (cairn_shard_column){columns[i].name, columns[i].type, (uint32_t)columns[i].width, &columns[i].texts};
    }
    return CAIRN_OK;
}

cairn_status cairn_answer_write(cairn_answer_rows *a, const char *path)
{
    uint32_t count = a->query->group_count + a->query->aggregate_count - a->first;
    column *columns = calloc(count + (size_t)1, sizeof *columns);
    cairn_shard_column *made = calloc(count + (size_t)1, sizeof *made);
    cairn_shard_writer *writer;
    cairn_status status = columns == NULL || made == NULL ? CAIRN_E_NOMEM : choose_types(a, columns, count);

    if (status == CAIRN_OK) {
        status = make_room(a, columns, made, count);
    }
    if (status == CAIRN_E_NOMEM) {
        (void)cairn_fail(a->error, status, "%s: no memory for the result", path);
    } else if (status == CAIRN_OK) {
        status = cairn_shard_begin(&writer, path, made, count, a->count, a->error);
        if (status == CAIRN_OK) {
            status = cairn_shard_end(writer, write_rows(a, writer, columns, count), NULL, a->error);
        }
    }
    for (uint32_t k = 0; k < count && columns != NULL; k++) {
        free(columns[k].data);
        free(columns[k].name);
    }
    free(columns);
    free(made);
    return status;
}
