/* What the files of the answer share. A file calls only those above it.
 *
 *   answer_order.c    places are sorted by rank
 *   answer_rows.c     rows: what is in them, and their order
 *   answer_sort.c     the order of groups that are on disk
 *   answer.c          the answer is made, of either
 *   answer_text.c     it is printed
 *   answer_columns.c  it is written as a shard
 *   answer_spellings.c  two of its keys differ only in their spelling */
#ifndef CAIRN_DATASET_ANSWER_ANSWER_PARTS_H
#define CAIRN_DATASET_ANSWER_ANSWER_PARTS_H

#include "extras/scan/answer/answer.h"

/* A value that is ordered by. */
typedef struct order_value {
    double value;
    bool missing;
} order_value;

typedef struct row {
    const cairn_groups *groups;
    const cairn_group *group; /* NULL: the one row of nothing */
    cairn_field *key;         /* [group_count] */
    /* [group_count]: kind NONE when it is missing, or the column is not numeric */
    cairn_number *number;
    order_value *order; /* [order_count] */
} row;

/* Where a row is in the order. */
typedef struct place {
    uint64_t rank;
    uint32_t index;
} place;

/* Rows of a table in memory. */
typedef struct rows {
    row *row;     /* [count], as their groups lie */
    place *place; /* [count], in order */
    cairn_field *keys;
    cairn_number *numbers;
    order_value *order;
    uint32_t count;
} rows;

struct cairn_answer_rows {
    const cairn_query *query;
    const cairn_columns *columns;
    cairn_shape shape;
    uint32_t first; /* column that is printed */
    uint64_t count; /* rows that are printed */
    bool numeric[CAIRN_GROUP_COLUMNS_MAX];
    bool ordered[CAIRN_GROUP_COLUMNS_MAX];      /* the query orders by it: then */
    bool some_numbers[CAIRN_GROUP_COLUMNS_MAX]; /* a key of it was a number */
    /* the first or last text that a row has of this column is a number */
    bool has_numbers[CAIRN_VALUE_COLUMNS_MAX];
    bool lost;                           /* JSON: a text was no UTF-8 */
    bool formulas;                       /* CSV: a text looks like one */
    bool times[CAIRN_GROUP_COLUMNS_MAX]; /* a key of it was a time */
    rows rows;                           /* all of them, unless: */
    /* where `sorted` is; not NULL: the rows are there */
    cairn_spill *spill;
    cairn_runs sorted;
    cairn_merge *merge; /* over `sorted`, in this order */
    cairn_merge_order order;
    uint64_t at; /* of the next row */
    /* why there was no next row though there should have been one */
    cairn_status status;
    cairn_error *error;
};

void answer_begin(cairn_answer_rows *answer, cairn_shape shape, const cairn_query *query, cairn_error *error);
/* The rows of a table, in order. A column of which a key is no number is not numeric afterwards. */
CAIRN_MUST_CHECK cairn_status answer_sort_rows(cairn_answer_rows *answer, const cairn_groups *groups, rows *some);
void answer_free_rows(rows *some);
static inline const row *answer_row(const rows *some, uint64_t index)
{
    return &some->row[some->place[index].index];
}
/* By rank; those of one rank by `compare`, as qsort_r calls it. *places may be other memory then.
 * false: there is no memory, and they are as they were. */
bool answer_sort_places(place **places, uint32_t count, int (*compare)(const void *, const void *, void *),
                        void *context);
uint64_t answer_limited(const cairn_answer_rows *answer, uint64_t count);
/* For runs of groups in the order of their rows; a reader's context is its row. */
cairn_merge_order answer_order(cairn_answer_rows *answer);
/* All of them, by this process. Runs outside of a folder are removed, being nobody else's. */
CAIRN_MUST_CHECK cairn_status answer_sort_alone(cairn_runs *runs, cairn_shape shape, cairn_spill *spill,
                                                const cairn_query *query, cairn_sorted *sorted, cairn_error *error);

/* From the first row on. */
void answer_rewind(cairn_answer_rows *answer);
/* Valid until the next call; NULL: there is none, or status says why. */
const row *answer_next(cairn_answer_rows *answer);
/* What is known of an aggregate's values in the row's group. */
cairn_values answer_values(const row *r, const cairn_aggregate *aggregate);
/* The number nearest to an aggregate that is no text; false: it is missing. */
bool answer_value(const row *r, const cairn_aggregate *aggregate, double *value);
/* Column k holds texts: a group column, or an aggregate of a column of texts that is one. */
bool answer_has_text(const cairn_answer_rows *answer, uint32_t k);
/* What is in it. Of no bytes: missing, or column k has no texts. */
cairn_field answer_text(const cairn_answer_rows *answer, const row *r, uint32_t k);
/* The header of a column, within 600 bytes. */
#define ANSWER_NAME_BYTES 600
void answer_name(const cairn_answer_rows *answer, uint32_t column, char *text, size_t bytes);

#endif
