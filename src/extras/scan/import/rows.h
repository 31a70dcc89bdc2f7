/* All rows of the text files of a plan, also of compressed ones. This is for who has to see every
 * field; reader.h sees only what a query asks for.
 *
 * The text comes in pieces of whole rows, about 1 MiB each, which threads take in turn. Who takes a
 * piece reads it, and looks where its last row ends. The next piece begins there. So quoted line
 * breaks are no matter, and how the text is cut depends on the files alone. */
#ifndef CAIRN_DATASET_IMPORT_ROWS_H
#define CAIRN_DATASET_IMPORT_ROWS_H

#include "extras/scan/plan/plan.h"
#include "extras/scan/table/vectors.h"

typedef struct cairn_pieces cairn_pieces;

/* A thread's own; zeroed at first, and used for one piece after the other. */
typedef struct cairn_piece {
    uint64_t number; /* from 0, over all files */
    uint32_t file;
    size_t bytes; /* 0: there was none left */
    bool endless; /* after CAIRN_E_INVALID: its last row is too long, and only begins here */
    size_t room;
    /* [2 * room]: the bytes, a line feed and CAIRN_CSV_SLACK. Behind them is room for fields that
     * cannot be given in place. */
    char *text;
} cairn_piece;

/* plan is borrowed. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_pieces_open(cairn_pieces **out, const cairn_plan *plan);
void cairn_pieces_close(cairn_pieces *pieces); /* NULL-safe */
/* By any thread. After an error, which one of them gets, there are none left. CAIRN_E_MISMATCH
 * (changed since the plan was made), CAIRN_E_INVALID (a row that is too long, damaged compression),
 * CAIRN_E_NOT_FOUND, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_pieces_next(cairn_pieces *pieces, cairn_piece *piece, cairn_error *error);
void cairn_pieces_stop(cairn_pieces *pieces); /* nobody gets another one */
void cairn_piece_free(cairn_piece *piece);    /* safe on zeros */

typedef enum cairn_row_fault { CAIRN_ROW_GOOD, CAIRN_ROW_TOO_MANY, CAIRN_ROW_UNCLOSED } cairn_row_fault;

/* Some rows of one piece, column by column: so loops over a column are short ones. */
typedef struct cairn_rows {
    const cairn_plan *plan;
    bool skips_blank_rows; /* in this piece */
    uint32_t columns;
    char delimiter;
    bool trims;            /* spaces around fields are dropped */
    size_t room;           /* rows at once */
    const char *text;      /* from which `begin` counts */
    uint32_t *begin;       /* [columns][room]; 64 bytes from there on can be read */
    uint32_t *bytes;       /* likewise; 0: missing */
    uint64_t few;          /* counts rows with fewer fields than columns */
    uint64_t behind;       /* counts fields with text behind their closing quote; */
    size_t first_behind;   /* the first one is in this row of those that it holds */
    cairn_row_fault fault; /* why the next row cannot be taken */
    /* So many fields that row has. CAIRN_ROW_UNCLOSED: with the one that does not end. */
    uint32_t found;
    const cairn_piece *piece;
    const char *at;
    size_t used; /* of the room for unescaped fields */
    /* Rows that are plain are taken many at a time. */
    const cairn_vectors *vectors;
    uint32_t *place;     /* where the row before them ends, then their fields, from `at` on */
    uint32_t plain;      /* rows whose places are known */
    const uint32_t *end; /* the first of these places */
    bool quoted;         /* some of their fields are in quotes */
    bool returns;        /* there are carriage returns */
    const char *odd_end; /* up to there they are taken one by one */
    size_t odd_bytes;    /* so many the next time, if it is no better there */
} cairn_rows;

CAIRN_MUST_CHECK cairn_status cairn_rows_open(cairn_rows *rows, const cairn_plan *plan);
void cairn_rows_close(cairn_rows *rows); /* safe on zeros */
void cairn_rows_begin(cairn_rows *rows, const cairn_piece *piece);
/* How many rows it holds now; 0: the piece is through, or it has a fault. */
size_t cairn_rows_next(cairn_rows *rows);

#endif
