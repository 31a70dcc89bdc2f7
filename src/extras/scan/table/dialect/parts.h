/* What the files that find how a text is written share. dialect.h is what others call.
 *
 *   bytes.c   bytes that are no text, marks, ends of lines
 *   rows.c    what one row tells
 *   blanks.c  tables between spaces
 *   quotes.c  what quotes mean
 *   dialect.c         options, delimiter and header */
#ifndef CAIRN_DATASET_TABLE_DIALECT_PARTS_H
#define CAIRN_DATASET_TABLE_DIALECT_PARTS_H

#include "extras/scan/table/dialect/dialect.h"

typedef struct row_facts {
    uint32_t fields, filled, numbers;
    /* Fields in quotes, and of them those with text behind the closing one, or without that. */
    uint32_t quoted, odd;
    uint32_t feeds; /* of them those with a line feed */
    bool unclosed;  /* the last one has no closing quote */
    bool remark;    /* begins with # */
    bool open;      /* ends with a delimiter */
    bool fits;      /* commas are in its fields only as texts and decimals have them */
} row_facts;

/* Of a row only its fields and their quotes, or more. */
typedef enum row_look { LOOK_AT_QUOTES, LOOK_AT_ALL } row_look;

/* Bytes of the line at `at`, with its end. */
size_t dialect_line_bytes(cairn_sample s, size_t at);

/* The row at *at, which moves behind it; quotes: RFC or NONE. false: no whole one is left. room: as
 * many bytes as the sample. */
bool dialect_look_at_row(cairn_sample s, size_t *at, char delimiter, cairn_quotes quotes, row_look look, char *room,
                         row_facts *row);

/* A table between spaces, with a column of numbers: gnuplot, NumPy and Fortran write such. Lines
 * that begin with # are no rows. MANY: with several spaces in a row, or before the first field.
 * *first gets where its first row begins, below any titles. comma: decimals have one. */
typedef enum dialect_blanks { NO_BLANKS, ONE_BLANK, MANY_BLANKS } dialect_blanks;

dialect_blanks dialect_find_blanks(cairn_sample s, bool comma, size_t *first);

#endif
