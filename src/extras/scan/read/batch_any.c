/* Rows of any text: with quotes inside of fields, or another number of fields than the header.
 * Bytes of structure (delimiter, line feed, quote) are found 64 at a time as bits of a mask. Fields
 * lie between them, and those that the query names are kept until enough rows are in hand. */
#include "extras/scan/read/batch.h"

#include <stdio.h>
#include <stdlib.h>

static const char nothing[CAIRN_CSV_SLACK];

typedef struct any_text {
    char *unescaped; /* fields with quotes inside */
    size_t room, used;
    /* [rows][reader->slots + 1]; the last one is of columns that nobody wants. */
    cairn_field field[];
} any_text;

any_text *reader_open_any(const cairn_reader *reader)
{
    return calloc(1, sizeof(any_text) + reader->work->rows_most * (reader->slots + (size_t)1) * sizeof(cairn_field));
}

void reader_close_any(any_text *any)
{
    if (any != NULL) {
        free(any->unescaped);
        free(any);
    }
}

/* ---------------------------------------------------------------- rows in hand */

static const cairn_field *field_at(const cairn_reader *reader, const row_selection *some, size_t i, uint32_t slot)
{
    return &reader->any->field[row_at(some->chosen, i) * (reader->slots + (size_t)1) + slot];
}

static bool read_numbers(cairn_reader *reader, const row_selection *some, uint32_t slot)
{
    row_work *work = reader->work;
    bool any = false;

    for (uint32_t i = 0; i < some->count; i++) {
        const cairn_field *field = field_at(reader, some, i, slot);

        work->odd[i] = !cairn_number_short(field->text, field->bytes, &work->value[i]) &&
                       !cairn_number_quick(field->text, field->bytes, &work->value[i]);
        any = any || work->odd[i] != 0;
    }
    return any;
}

static void find_texts(cairn_reader *reader, const row_selection *some, uint32_t slot, cairn_field *text, size_t stride)
{
    for (uint32_t i = 0; i < some->count; i++) {
        text[i * stride] = *field_at(reader, some, i, slot);
    }
    reader_clean_texts(reader, slot, text, some->count, stride);
}

static const row_source any_source = {.numbers = read_numbers, .texts = find_texts};

static cairn_status take_rows(cairn_reader *reader, cairn_groups *groups, row_batch *batch)
{
    cairn_status status = batch->count == 0 ? CAIRN_OK : reader_take_rows(reader, groups, batch);

    groups->rows += batch->count;
    batch->first += batch->count;
    batch->count = 0;
    reader->any->used = 0;
    return status;
}

/* ---------------------------------------------------------------- finding them */

/* A walk over the bytes of structure in text[0..bytes). */
typedef struct walk {
    const char *text;
    size_t bytes, base;
    uint64_t mask; /* of the 64 bytes at `base`, those that are still to come */
    char delimiter;
} walk;

static inline void begin_walk(walk *w, size_t at)
{
    w->base = at;
    w->mask = 0;
    if (at < w->bytes) {
        w->mask = cairn_csv_structure(w->text + at, w->delimiter);
        w->mask &= w->bytes - at >= 64 ? ~UINT64_C(0) : (UINT64_C(1) << (w->bytes - at)) - 1;
    }
}

/* The next one, or the end. */
static inline const char *walk_on(walk *w)
{
    while (w->mask == 0 && w->base < w->bytes) {
        begin_walk(w, w->base + 64);
    }
    size_t at = w->mask == 0 ? w->bytes : w->base + (size_t)__builtin_ctzll(w->mask);
    w->mask &= w->mask - (w->mask != 0);
    return w->text + at;
}

/* What is odd about a row. */
typedef struct row_look {
    uint32_t fields;
    bool has_more; /* a field that the header has not is not empty */
    cairn_quote_fault fault;
    cairn_field faulty;
} row_look;

/* The fields of the row at `row`. Returns where the next one begins; NULL: it is not whole. */
static const char *find_fields(cairn_reader *reader, walk *w, const char *row, bool final, cairn_field *fields,
                               row_look *look)
{
    const uint32_t columns = reader->plan->columns.count, *const slot_of = reader->slot_of;
    any_text *any = reader->any;
    const char *const end = w->text + w->bytes;
    const char *field = row, *behind = NULL;

    *look = (row_look){.fault = CAIRN_QUOTE_GOOD};
    while (behind == NULL) {
        const char *at = walk_on(w);
        cairn_field *slot = &fields[slot_of[look->fields < columns ? look->fields : columns]];

        if (at == end) {
            if (!final) {
                return NULL;
            }
            *slot = (cairn_field){field, (size_t)(at - field)};
            behind = at;
        } else if (*at == w->delimiter) {
            *slot = (cairn_field){field, (size_t)(at - field)};
            field = at + 1;
        } else if (*at == '\n') {
            *slot = (cairn_field){field, (size_t)(at - field) - (at > field && at[-1] == '\r')};
            behind = at + 1;
        } else if (at == field) {
            cairn_quote_fault before = look->fault;

            if (!cairn_csv_quoted(at, end, final, w->delimiter, any->unescaped, &any->used, slot, &at, &look->fault)) {
                return NULL;
            }
            if (look->fault != before) {
                look->faulty = (cairn_field){field, (size_t)(at - field)};
            }
            field = at + 1;
            begin_walk(w, (size_t)(field - w->text));
            behind = at == end ? at : *at == '\n' ? at + 1 : NULL;
        } else {
            continue; /* a quote inside a plain field */
        }
        look->has_more = look->has_more || (look->fields >= columns && slot->bytes > 0);
        look->fields++;
    }
    return behind;
}

/* A row with another number of fields than the header: what is not there is missing. */
static void note_length(const cairn_reader *reader, cairn_groups *groups, const row_batch *batch, cairn_field *fields,
                        uint32_t count)
{
    uint32_t expected = reader->plan->columns.count;
    char text[CAIRN_NOTE_TEXT];
    int length = snprintf(text, sizeof text, "%u instead of %u", count, expected);

    cairn_note_add(count < expected ? &groups->few : &groups->many, batch->block, batch->first + batch->count, text,
                   (size_t)length);
    for (uint32_t i = 0; i < reader->slots; i++) {
        if (reader->column_of[i] >= count) {
            fields[i] = (cairn_field){nothing, 0};
        }
    }
}

/* An empty line is no row, but in a file of one column. */
static bool is_empty_line(const char *row, const char *behind)
{
    return *row == '\n' || (*row == '\r' && behind == row + 2 && row[1] == '\n');
}

static bool make_room(any_text *any, size_t bytes)
{
    if (any->room < bytes + CAIRN_CSV_SLACK) {
        free(any->unescaped);
        any->room = bytes + CAIRN_CSV_SLACK;
        any->unescaped = calloc(1, any->room);
        any->room = any->unescaped == NULL ? 0 : any->room;
    }
    return any->unescaped != NULL;
}

cairn_status reader_take_any(cairn_reader *reader, const char *text, size_t bytes, size_t limit, bool final,
                             uint32_t block, uint64_t *first, cairn_groups *groups, size_t *next)
{
    const uint32_t columns = reader->plan->columns.count;
    const bool skips_blank_rows = reader_skips_blank_rows(reader, block);
    const char *const stop = text + limit;
    const char *row = text, *behind = text;
    row_batch batch = {.source = &any_source, .block = block, .first = *first};
    walk w = {.text = text, .bytes = bytes, .delimiter = reader->plan->delimiter};
    cairn_status status = make_room(reader->any, bytes) ? CAIRN_OK : CAIRN_E_NOMEM;

    begin_walk(&w, 0);
    for (; row < stop && status == CAIRN_OK; row = behind) {
        cairn_field *fields = reader->any->field + batch.count * (reader->slots + (size_t)1);
        row_look look;

        behind = find_fields(reader, &w, row, final, fields, &look);
        if (behind == NULL) {
            break;
        }
        if ((look.fields == 1 && columns > 1 && is_empty_line(row, behind)) ||
            (skips_blank_rows && cairn_csv_is_blank(row, behind, w.delimiter))) {
            continue;
        }
        if (look.fields < columns || look.has_more) { /* a delimiter at the end is no field */
            note_length(reader, groups, &batch, fields, look.fields);
        }
        if (*row == '#') {
            cairn_note_add(&groups->comments, block, batch.first + batch.count, "", 0);
        }
        if (look.fault != CAIRN_QUOTE_GOOD) {
            cairn_note_add(&groups->unclosed, block, batch.first + batch.count, look.faulty.text, look.faulty.bytes);
        }
        if (++batch.count == reader->work->rows_most) {
            status = take_rows(reader, groups, &batch);
        }
    }
    if (status == CAIRN_OK) {
        status = take_rows(reader, groups, &batch);
    }
    *first = batch.first;
    *next = (size_t)(row - text);
    return status;
}
