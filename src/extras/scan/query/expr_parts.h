/* What a condition is made of, for expr_parse.c, expr_bind.c and expr.c. */
#ifndef CAIRN_DATASET_QUERY_EXPR_PARTS_H
#define CAIRN_DATASET_QUERY_EXPR_PARTS_H

#include "extras/scan/query/expr.h"

typedef enum expr_kind {
    EXPR_COLUMN, /* left: index into expr.column */
    EXPR_NUMBER,
    EXPR_TEXT,
    EXPR_MINUS, /* of left */
    EXPR_ADD,
    EXPR_SUBTRACT,
    EXPR_MULTIPLY,
    EXPR_DIVIDE,
    EXPR_REMAINDER,
    /* tests and conditions */
    EXPR_EQUAL,
    EXPR_UNEQUAL,
    EXPR_LESS,
    EXPR_LESS_EQUAL,
    EXPR_MORE,
    EXPR_MORE_EQUAL,
    EXPR_IS_NULL,
    EXPR_STARTS,
    EXPR_AND,
    EXPR_OR,
    EXPR_NOT
} expr_kind;

/* Whether a test compares times. */
typedef enum expr_times {
    EXPR_NO_TIMES,
    EXPR_TIMES_IF_BOTH, /* in a row that has two; else as the flags of the node say */
    EXPR_TIMES_ALWAYS   /* a value that is none is null, and is counted */
} expr_times;

typedef struct expr_node {
    expr_kind kind;
    bool as_text;  /* a test: of texts. A column: read as text */
    bool as_found; /* a test: of numbers in a row that has two, else of texts */
    expr_times times;
    cairn_holds holds; /* a column: what it holds */
    cairn_time time;   /* a text that is compared as a time */
    uint32_t left, right;
    cairn_number number;
    cairn_field text; /* in expr.texts */
} expr_node;

#define EXPR_NODES_MAX 2048

struct cairn_expr {
    expr_node node[EXPR_NODES_MAX]; /* the root is the last one */
    uint32_t count;
    uint32_t column[CAIRN_EXPR_COLUMNS_MAX], column_count;
    char *texts;
    bool converts; /* see cairn_expr_converts */
};

#endif
