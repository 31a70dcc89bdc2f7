/* Text as other programs write it, made into the text that csv.h reads: UTF-8, rows that end with a
 * line feed, quotes by RFC 4180.
 *
 * It comes in pieces of any size and leaves in pieces; what is made does not depend on how it was
 * cut. */
#ifndef CAIRN_DATASET_TABLE_RECODE_H
#define CAIRN_DATASET_TABLE_RECODE_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum cairn_charset {
    CAIRN_CHARSET_KEPT, /* bytes stay as they are: UTF-8, as a rule */
    CAIRN_CHARSET_UTF16_LE,
    CAIRN_CHARSET_UTF16_BE,
    CAIRN_CHARSET_UTF32_LE,
    CAIRN_CHARSET_UTF32_BE,
    /* What --encoding says. If it has ASCII in it, only lines that are no UTF-8 are recoded. */
    CAIRN_CHARSET_NAMED
} cairn_charset;

typedef enum cairn_quotes {
    CAIRN_QUOTES_RFC,       /* csv.h */
    CAIRN_QUOTES_NONE,      /* a quote is a byte like any other */
    CAIRN_QUOTES_BACKSLASH, /* in quotes \" is a quote, and \\ a backslash; "" as well */
    CAIRN_QUOTES_SPACED     /* csv.h, but for blanks around them, which belong to nothing */
} cairn_quotes;

typedef enum cairn_line_ends {
    CAIRN_LINES_FEED, /* csv.h */
    /* Outside of quotes several carriage returns before a line feed belong to it, and one alone
     * ends a line. */
    CAIRN_LINES_RETURNS
} cairn_line_ends;

/* How a text is written. All zeros: as csv.h reads it, and nothing is to be done. */
typedef struct cairn_form {
    uint8_t charset, quotes, lines;
    bool comma;   /* decimals are written with a comma, and thousands with dots */
    bool aligned; /* any run of spaces and tabs parts fields; those at the ends of a line part none */
    bool edited;  /* cairn_edits apply */
} cairn_form;

static inline bool cairn_form_is_plain(cairn_form form)
{
    return form.charset == CAIRN_CHARSET_KEPT && form.quotes == CAIRN_QUOTES_RFC && form.lines == CAIRN_LINES_FEED &&
           !form.comma && !form.aligned && !form.edited;
}
/* In one byte, without `aligned` and `edited`. unpack: false: it is no form. */
uint8_t cairn_form_pack(cairn_form form);
bool cairn_form_unpack(uint8_t byte, cairn_form *form);

/* What options take out of rows. */
typedef struct cairn_edits {
    char comment;        /* lines that begin with it are left out; 0: none are */
    char thousands;      /* it is dropped between groups of digits; a space stands for no-break ones too */
    const char *missing; /* fields that become empty, comma between; NULL or "": none */
    /* Readers skip the rows of cairn_csv_is_blank. So that `missing` makes no such row, its fields
     * become a pair of quotes. */
    bool skips_blank_rows;
} cairn_edits;

typedef struct cairn_recoder cairn_recoder;

/* encoding: its name for iconv(3), used if the charset is NAMED. delimiter: outside of quotes.
 * CAIRN_E_INVALID: there is no such encoding; CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_recoder_open(cairn_recoder **out, cairn_form form, const char *encoding,
                                                 char delimiter, cairn_error *error);
void cairn_recoder_close(cairn_recoder *recoder); /* NULL-safe */
/* Before the first bytes. Lines from byte `from` of the recoded text on are edited, so that the
 * header stays as it is. edits.missing is borrowed. */
void cairn_recoder_edit(cairn_recoder *recoder, cairn_edits edits, uint64_t from);

/* The next bytes; last: there are no more. *made gets what is ready, which is valid until the next
 * call. CAIRN_E_INVALID: they are not of that encoding; CAIRN_E_NOMEM. path is for the message. */
CAIRN_MUST_CHECK cairn_status cairn_recoder_put(cairn_recoder *recoder, const char *data, size_t bytes, bool last,
                                                const char *path, const char **made, size_t *made_bytes,
                                                cairn_error *error);

/* -1.234,5 becomes -1234.5, and 1.000 becomes 1000, in quotes, too; returns how many bytes are
 *   left. What is no such number stays. */
size_t cairn_mend_decimal(char *field, size_t bytes);

/* Bytes of UTF-8 at the beginning, whole characters only (RFC 3629: no overlong forms, no
 * surrogates). */
size_t cairn_utf8_bytes(const char *text, size_t bytes);
/* The character at text; 0: it is none. */
size_t cairn_utf8_length(const char *text, size_t bytes);

#endif
