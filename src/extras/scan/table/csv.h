/* CSV as RFC 4180 has it, and what real files add to it.
 *
 * A byte is read in one of five states; they alone decide what it means, so a file can be cut
 * anywhere as long as the state there is known:
 *   ROW     at the start of a row          FIELD   at the start of a field
 *   PLAIN   inside a field without quotes  QUOTED  inside quotes
 *   CLOSED  behind a quote that may have ended them
 * A quote opens a quoted field only as the first byte of it; elsewhere in a plain field it is an
 * ordinary byte. In QUOTED, "" is one quote. What follows a closing quote before the next delimiter
 * is taken as it stands ("ab"cd is abcd), and is counted, being against the rule. A row ends at a
 * line feed outside quotes; a carriage return right before it, outside quotes, belongs to the row's
 * end. The last row needs no line feed; a quoted field that never ends takes the rest of the file
 * and is reported. Empty lines are skipped, except in files of one column, where they are rows with
 * a missing value. A UTF-8 byte order mark at the start of a file is skipped. Text that is written
 * otherwise is recoded (recode.h). A plan may also skip the rows of cairn_csv_is_blank. */
#ifndef CAIRN_DATASET_TABLE_CSV_H
#define CAIRN_DATASET_TABLE_CSV_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Every buffer has so many readable bytes behind its end. What they are does not matter. */
#define CAIRN_CSV_SLACK   64
#define CAIRN_COLUMNS_MAX 4096

typedef enum cairn_csv_state {
    CAIRN_CSV_ROW,
    CAIRN_CSV_FIELD,
    CAIRN_CSV_PLAIN,
    CAIRN_CSV_QUOTED,
    CAIRN_CSV_CLOSED
} cairn_csv_state;

/* The state behind these bytes. */
cairn_csv_state cairn_csv_scan(cairn_csv_state state, const char *data, size_t bytes, char delimiter);

/* Index just behind the line feed that ends the row in which `state` is, or SIZE_MAX when it is not
 * in these bytes. State ROW is at a row's start already: 0. */
size_t cairn_csv_next_row(cairn_csv_state state, const char *data, size_t bytes, char delimiter);

/* The names in a header row. */
typedef struct cairn_columns {
    uint32_t count;
    char **name; /* zero-terminated; bytes 0 inside become '?' */
} cairn_columns;
void cairn_columns_free(cairn_columns *columns); /* safe on zeros */

/* Of the byte order mark that a file begins with: 3 or 0. */
size_t cairn_csv_mark_bytes(const char *sample, size_t bytes);

/* Read the header row of a sample. *data_start gets the offset of the first row behind it.
 * CAIRN_E_INVALID, with error: empty file, no end of the header in the sample, too many columns,
 * UTF-16, lines that end with carriage returns alone. */
CAIRN_MUST_CHECK cairn_status cairn_csv_header(const char *sample, size_t bytes, bool whole, char delimiter,
                                               cairn_columns *columns, size_t *data_start, cairn_error *error);

/* A quoted line break is in the sample. */
bool cairn_csv_has_quoted_newline(const char *sample, size_t bytes, char delimiter);

typedef struct cairn_field {
    const char *text;
    size_t bytes;
} cairn_field;

/* What is against RFC 4180. */
typedef enum cairn_quote_fault {
    CAIRN_QUOTE_GOOD,
    CAIRN_QUOTE_TEXT_BEHIND, /* something stands between the closing quote and the field's end */
    CAIRN_QUOTE_UNCLOSED     /* there is no closing quote */
} cairn_quote_fault;

/* One field that starts with a quote at `at`. *behind gets the byte that ends it (delimiter or line
 * feed) or `end`. unescaped: room for the field when it cannot be given in place; *used counts up.
 * false: the end was reached and more bytes may come (!final). *fault is set when there is one. */
bool cairn_csv_quoted(const char *at, const char *end, bool final, char delimiter, char *unescaped, size_t *used,
                      cairn_field *field, const char **behind, cairn_quote_fault *fault);

/* Any field, the plain and slow way. *at moves behind it and what ends it. *last: it ends the row.
 * whole: the text ends at `end`; else false: the field may go on there. room, *used: as above. */
bool cairn_csv_take_field(const char **at, const char *end, bool whole, char delimiter, char *room, size_t *used,
                          cairn_field *field, bool *last, cairn_quote_fault *fault);

static inline bool cairn_csv_is_blank_byte(char c, char delimiter)
{
    return c == delimiter || c == ' ' || c == '\t' || c == '\r';
}

/* The row at `row` has only delimiters and spaces, as spreadsheets leave their unused rows. It ends
 * at a line feed, or at `end`. */
static inline bool cairn_csv_is_blank(const char *row, const char *end, char delimiter)
{
    while (row != end && cairn_csv_is_blank_byte(*row, delimiter)) {
        row++;
    }
    return row == end || *row == '\n';
}

/* A field that can be written without quotes. */
bool cairn_csv_is_plain(const char *text, size_t bytes, char delimiter);

/* Where bytes of structure are among the 64 at `at`: delimiter, line feed, quote. */
static inline uint64_t cairn_csv_structure(const char *at, char delimiter);

#if defined(__SSE2__)
#include <emmintrin.h>
static inline uint64_t cairn_csv_hits(const char *at, __m128i d, __m128i n, __m128i q)
{
    __m128i x = _mm_loadu_si128((const __m128i *)(const void *)at);
    __m128i hit = _mm_or_si128(_mm_or_si128(_mm_cmpeq_epi8(x, d), _mm_cmpeq_epi8(x, n)), _mm_cmpeq_epi8(x, q));

    return (uint64_t)(uint32_t)_mm_movemask_epi8(hit);
}

static inline uint64_t cairn_csv_structure(const char *at, char delimiter)
{
    const __m128i d = _mm_set1_epi8(delimiter), n = _mm_set1_epi8('\n'), q = _mm_set1_epi8('"');

    return cairn_csv_hits(at, d, n, q) | cairn_csv_hits(at + 16, d, n, q) << 16 |
           cairn_csv_hits(at + 32, d, n, q) << 32 | cairn_csv_hits(at + 48, d, n, q) << 48;
}
#else
static inline uint64_t cairn_csv_structure(const char *at, char delimiter)
{
    uint64_t mask = 0;
    for (unsigned i = 0; i < 64; i++) {
        mask |= (uint64_t)(at[i] == delimiter || at[i] == '\n' || at[i] == '"') << i;
    }
    return mask;
}
#endif

#endif
