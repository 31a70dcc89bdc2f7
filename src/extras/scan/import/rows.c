/* The rows of a piece: see rows.h. */
#include "extras/scan/import/rows.h"

#include <stdlib.h>
#include <string.h>

#define FIELDS      2048  /* at once: they and their text stay in the cache */
#define PLAIN_BYTES 16384 /* of text in which places are looked for at once */
#define ODD_MAX     ((size_t)1 << 20)

cairn_status cairn_rows_open(cairn_rows *r, const cairn_plan *plan)
{
    *r = (cairn_rows){.plan = plan, .columns = plan->columns.count, .delimiter = plan->delimiter, .trims = plan->trims};
    r->room = r->columns < FIELDS ? FIELDS / r->columns : 1;
    r->begin = calloc(r->room * (r->columns + (size_t)1), sizeof *r->begin); /* one too many */
    r->bytes = calloc(r->room * (r->columns + (size_t)1), sizeof *r->bytes);
    r->vectors = cairn_vectors_best();
    r->place = calloc(1 + PLAIN_BYTES + CAIRN_CSV_SLACK, sizeof *r->place);
    return r->begin == NULL || r->bytes == NULL || r->place == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

void cairn_rows_close(cairn_rows *r)
{
    free(r->begin);
    free(r->bytes);
    free(r->place);
    *r = (cairn_rows){0};
}

void cairn_rows_begin(cairn_rows *r, const cairn_piece *piece)
{
    r->piece = piece;
    r->skips_blank_rows = cairn_plan_skips_blank_rows(r->plan, piece->file);
    r->at = r->text = piece->text;
    r->used = 0;
    r->fault = CAIRN_ROW_GOOD;
    r->plain = 0;
    r->odd_end = piece->text;
    r->odd_bytes = PLAIN_BYTES;
}

/* The bytes of structure that come next. The first ones are those of the 64 at `block` that are
 * left in `mask`. The last one is a line feed at `end`. */
typedef struct structure {
    const char *block, *end;
    uint64_t mask;
    char delimiter;
} structure;

static inline void look_from(structure *s, const char *at)
{
    s->block = at;
    s->mask = at <= s->end ? cairn_csv_structure(at, s->delimiter) : 0;
}

static inline const char *next_of(structure *s)
{
    while (s->mask == 0) {
        s->block += 64;
        s->mask = cairn_csv_structure(s->block, s->delimiter);
    }
    const char *at = s->block + __builtin_ctzll(s->mask);
    s->mask &= s->mask - 1;
    return at;
}

/* A field that begins with a quote: what ends it. */
static const char *take_quoted(cairn_rows *r, structure *s, const char *at, size_t to)
{
    cairn_field field;
    cairn_quote_fault fault = CAIRN_QUOTE_GOOD;

    (void)cairn_csv_quoted(at, s->end, true, s->delimiter, r->piece->text + r->piece->room, &r->used, &field, &at,
                           &fault);
    r->begin[to] = (uint32_t)(field.text - r->text);
    r->bytes[to] = (uint32_t)field.bytes;
    r->fault = fault == CAIRN_QUOTE_UNCLOSED ? CAIRN_ROW_UNCLOSED : r->fault;
    if (fault == CAIRN_QUOTE_TEXT_BEHIND && r->behind++ == 0) {
        r->first_behind = to % r->room;
    }
    look_from(s, at + 1);
    return at;
}

/* Take one row, into place `to` of the columns. Returns the line feed that ends it. *count: how
 * many fields it has. Those that are too many go behind the others. *more: one of them is not
 * empty. */
static inline const char *take_row(cairn_rows *r, structure *s, const char *row, size_t to, uint32_t *count, bool *more)
{
    const size_t room = r->room, last = r->columns * room;
    const char *begin = row;
    uint32_t found = 0;

    *more = false;
    for (;;) {
        const char *at = next_of(s);

        found++;
        if (*at == s->delimiter) {
            r->begin[to] = (uint32_t)(begin - r->text);
            r->bytes[to] = (uint32_t)(at - begin);
        } else {
            while (*at == '"' && at != begin) { /* inside a plain field */
                at = next_of(s);
            }
            if (*at == '"') {
                at = take_quoted(r, s, at, to);
            } else {
                bool is_return = *at == '\n' && at > begin && at < s->end && at[-1] == '\r';

                r->begin[to] = (uint32_t)(begin - r->text);
                r->bytes[to] = (uint32_t)(at - begin) - is_return;
            }
        }
        *more = *more || (to >= last && r->bytes[to] > 0);
        if (*at == '\n') {
            *count = found;
            return at;
        }
        to += to < last ? room : 0;
        begin = at + 1;
    }
}

static bool is_empty(const char *row, const char *end)
{
    return row == end || (*row == '\r' && end == row + 1);
}

/* Rows up to r->odd_end, one after the other. */
static size_t take_odd(cairn_rows *r)
{
    structure s = {.end = r->text + r->piece->bytes, .delimiter = r->delimiter};
    const char *row = r->at;
    size_t rows = 0;

    look_from(&s, row);
    while (rows < r->room && row < r->odd_end && r->fault == CAIRN_ROW_GOOD) {
        uint32_t found;
        bool more;
        const char *end = take_row(r, &s, row, rows, &found, &more);

        if (r->skips_blank_rows && cairn_csv_is_blank(row, end, r->delimiter)) {
            row = end + 1;
            continue;
        }
        r->found = found;
        if (found != r->columns) {
            if (found == 1 && end < s.end && is_empty(row, end)) {
                row = end + 1;
                continue;
            }
            if (more && r->fault == CAIRN_ROW_GOOD) {
                r->fault = CAIRN_ROW_TOO_MANY;
            }
            r->few += found < r->columns;
            for (; found < r->columns; found++) {
                r->begin[found * r->room + rows] = r->bytes[found * r->room + rows] = 0;
            }
        }
        rows += r->fault == CAIRN_ROW_GOOD;
        row = end + 1;
    }
    r->at = row;
    return rows;
}

/* ---------------------------------------------------------------- plain rows */

/* Each of these rows has as many fields as there are columns, and none is to be skipped. */
static bool is_plain(const cairn_rows *r, const cairn_ends *ends)
{
    const uint32_t *end = r->place + r->columns;
    bool plain = !ends->quoted && ends->count / r->columns == ends->lines;

    /* With as many line feeds as rows, and one at the end of each, there is none inside of any. */
    for (uint32_t i = 0; i < ends->lines && plain; i++, end += r->columns) {
        const char *row = i == 0 ? r->at : r->at + *(end - r->columns) + 1;

        plain = r->at[*end] == '\n' && !(r->skips_blank_rows && cairn_csv_is_blank(row, r->at + *end, r->delimiter));
    }
    return plain;
}

/* Of the text that comes next, those that are whole. */
static void look_ahead(cairn_rows *r)
{
    size_t left = (size_t)(r->text + r->piece->bytes - r->at);
    uint32_t bytes = left < PLAIN_BYTES ? (uint32_t)left : PLAIN_BYTES;
    cairn_ends ends = {.quoted = true};

    if (!r->quoted) {
        ends = r->vectors->ends(r->at, bytes, r->delimiter, r->place + 1);
        r->quoted = ends.quoted;
    }
    if (r->quoted) { /* and so is the text behind it, probably */
        ends = r->vectors->ends_quoted(r->at, bytes, r->delimiter, r->place + 1);
    }
    if (ends.lines > 0 && is_plain(r, &ends)) {
        r->place[0] = UINT32_MAX;
        r->end = r->place + 1;
        r->plain = ends.lines;
        r->returns = memchr(r->at, '\r', bytes) != NULL;
        r->odd_bytes = PLAIN_BYTES;
        return;
    }
    r->odd_end = r->at + (left < r->odd_bytes ? left : r->odd_bytes);
    r->odd_bytes = r->odd_bytes < ODD_MAX ? 2 * r->odd_bytes : ODD_MAX;
}

static void place_column(const cairn_rows *r, uint32_t column, size_t rows)
{
    uint32_t *begin = r->begin + column * r->room, *bytes = r->bytes + column * r->room;
    const uint32_t *end = r->end + column, base = (uint32_t)(r->at - r->text);
    const size_t columns = r->columns;

    for (size_t i = 0; i < rows; i++, end += columns) {
        uint32_t from = end[-1] + 1;

        begin[i] = base + from;
        bytes[i] = *end - from;
    }
}

static void cut_returns(const cairn_rows *r, size_t rows)
{
    const uint32_t *begin = r->begin + (r->columns - 1) * r->room;
    uint32_t *bytes = r->bytes + (r->columns - 1) * r->room;

    for (size_t i = 0; i < rows && r->returns; i++) {
        bytes[i] -= bytes[i] > 0 && r->text[begin[i] + bytes[i] - 1] == '\r';
    }
}

static void cut_quotes(const cairn_rows *r, uint32_t column, size_t rows)
{
    uint32_t *begin = r->begin + column * r->room, *bytes = r->bytes + column * r->room;

    for (size_t i = 0; i < rows; i++) {
        uint32_t quoted = bytes[i] > 0 && r->text[begin[i]] == '"';

        begin[i] += quoted;
        bytes[i] -= 2 * quoted;
    }
}

static size_t take_plain(cairn_rows *r)
{
    size_t times = (r->plain + r->room - 1) / r->room, rows = (r->plain + times - 1) / times;

    for (uint32_t i = 0; i < r->columns; i++) {
        place_column(r, i, rows);
    }
    cut_returns(r, rows);
    for (uint32_t i = 0; i < r->columns && r->quoted; i++) {
        cut_quotes(r, i, rows);
    }
    r->end += rows * r->columns;
    r->plain -= (uint32_t)rows;
    if (r->plain == 0) {
        r->at += r->end[-1] + (size_t)1;
    }
    return rows;
}

static void trim(const cairn_rows *r, size_t rows)
{
    for (uint32_t column = 0; column < r->columns; column++) {
        for (size_t at = column * r->room; at < column * r->room + rows; at++) {
            cairn_field field = cairn_field_trim((cairn_field){r->text + r->begin[at], r->bytes[at]});

            r->begin[at] = (uint32_t)(field.text - r->text);
            r->bytes[at] = (uint32_t)field.bytes;
        }
    }
}

size_t cairn_rows_next(cairn_rows *r)
{
    const char *end = r->text + r->piece->bytes;
    size_t rows = 0;

    while (rows == 0 && r->fault == CAIRN_ROW_GOOD && (r->plain > 0 || r->at < end)) {
        if (r->plain == 0 && r->at >= r->odd_end) {
            look_ahead(r);
        }
        rows = r->plain > 0 ? take_plain(r) : take_odd(r);
    }
    if (r->trims) {
        trim(r, rows);
    }
    return rows;
}
