/* How a text is written, by its first bytes: what no file says of itself. Pure functions; what they
 * cannot tell for sure they say, and options decide. */
#ifndef CAIRN_DATASET_TABLE_DIALECT_H
#define CAIRN_DATASET_TABLE_DIALECT_H

#include "extras/scan/table/kinds.h"
#include "extras/scan/table/recode.h"

/* What is asked for, where files do not say it or say it wrongly. All zeros: nothing is. */
typedef struct cairn_text_options {
    /* For iconv(3): what a text without a mark is in, if it is no UTF-8. NULL: it stays as it
     * is. */
    const char *encoding;
    bool quotes_said; /* else what quotes are is found in the samples */
    cairn_quotes quotes;
    bool comma;                      /* decimals have a comma */
    bool skip_said;                  /* else titles above the header are found */
    uint32_t skip;                   /* lines at the beginning of each file */
    bool decimal_said, comment_said; /* no warning suggests these options then */
    bool aligned;                    /* runs of spaces part the fields; else that is found in the samples */
    bool spaces_said, trim;          /* spaces around values are dropped; else that is found in the samples */
    cairn_edits edits;
    cairn_date_order dates;
} cairn_text_options;

/* Take one of the options of text_rows.h. NULL: it is taken; else what its value must be. */
const char *cairn_text_option(cairn_text_options *options, const char *name, const char *value);

/* The value of --delimiter: one character, tab, or spaces. 0: it is none of these. */
char cairn_delimiter_option(cairn_text_options *options, const char *value);

/* Why this is no text that can be read as a table; NULL: it is one. head: what a file begins with,
 * unpacked. Formats that have a name are told before (foreign.h). */
const char *cairn_why_no_text(const char *head, size_t bytes);

/* By the mark that a file begins with. KEPT: there is none, or that of UTF-8. */
cairn_charset cairn_find_charset(const char *head, size_t bytes);

/* What follows is about the first bytes of a text in UTF-8; whole: they are all of it. */
typedef struct cairn_sample {
    const char *text;
    size_t bytes;
    bool whole;
} cairn_sample;

/* RETURNS if most lines end with several carriage returns and a line feed, or all with a carriage
 * return alone. */
cairn_line_ends cairn_find_line_ends(cairn_sample sample);

/* The delimiter that a line of Excel names, "sep=;"; 0: there is none. *behind gets where the next
 * line begins. */
char cairn_find_separator_line(cairn_sample sample, size_t *behind);

/* The delimiter among , ; tab and |: the one that gives every row as many fields as the header,
 * more than one. When rows differ, the one that most agree on. Of several, the one that `favour`
 * says (or 0); or that has commas in its fields only as texts and decimals have them; or the one
 * with most fields. When none parts anything a blank, if names are in quotes, as R writes them, or
 * if it parts numbers; or a comma, or what is in no field. Rows may end with a delimiter that the
 * header has not, and have a name in front of their fields, as of cairn_rows_with_names. comma: it
 * is in decimals, so that it parts no column of them. *other gets one that would do as well, or 0. */
char cairn_find_delimiter(cairn_sample sample, char favour, bool comma, char *other);

/* The text is a table whose columns are aligned by runs of spaces or tabs. */
bool cairn_is_aligned(cairn_sample sample);

/* What quotes mean. Text behind a closing quote is against RFC 4180: where there is some, files
 * with tabs or | have no quoting at all, as is their custom, unless all is well with backslashes.
 * *row gets the first row, from 1 at the first line, that tells; 0: none does. */
cairn_quotes cairn_find_quotes(cairn_sample sample, char delimiter, uint64_t *row);

typedef struct cairn_header_place {
    size_t at;       /* where the header row begins */
    uint32_t titles; /* rows with a title or a remark before it */
    bool doubtful;   /* several columns have no name */
} cairn_header_place;
/* Titles are rows of one text over a table whose header is followed by rows of as many fields.
 * comment: what lines that are no rows begin with, or 0. If the first row below such lines has
 * numbers, the last of them that has as many names is the header, as NumPy writes it. */
cairn_header_place cairn_find_header(cairn_sample sample, char delimiter, char comment);

/* R's write.table gives no name to the first column, which names the rows. Of the rows from `at`
 * on, under a header of so many names: do all have one field more, of which the first is another
 * one in each? Then it is how many; else 0. */
uint32_t cairn_rows_with_names(cairn_sample sample, size_t at, char delimiter, uint32_t names);

/* The row, from 1 at the first line, with the first byte that is no UTF-8; 0: there is none. text
 * gets what stands there, for a message. */
uint64_t cairn_find_other_text(cairn_sample sample, char text[48]);

#endif
