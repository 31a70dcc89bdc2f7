/* What is asked of the rows: a condition, group columns, aggregates, an order; looked up in a
 * header. */
#ifndef CAIRN_DATASET_QUERY_QUERY_H
#define CAIRN_DATASET_QUERY_QUERY_H

#include "extras/scan/function/function.h"
#include "extras/scan/query/expr.h"

#define CAIRN_GROUP_COLUMNS_MAX 1025
#define CAIRN_VALUE_COLUMNS_MAX 32
#define CAIRN_AGGREGATES_MAX    64

#define CAIRN_NO_VALUE UINT32_MAX

typedef struct cairn_aggregate {
    cairn_aggregate_kind kind;
    uint32_t value; /* index into value_column, or CAIRN_NO_VALUE for count */
    double share;   /* its second argument: 0..1 */
} cairn_aggregate;

typedef struct cairn_order_by {
    uint32_t column; /* of the answer: the group columns, then the aggregates */
    bool descending;
} cairn_order_by;

/* A group column that no file has: where the row is, block and row in it, big-endian. So every row
 * is a group of its own, and these are in the order of the files. */
#define CAIRN_POSITION       UINT32_MAX
#define CAIRN_POSITION_BYTES 12

/* What --select, --where, --group-by, --agg, --order-by and --limit say; NULL: it was not given. */
typedef struct cairn_query_text {
    const char *select, *where, *group_by, *aggregates, *order_by;
    uint64_t limit; /* rows of the answer; 0: all */
    bool comma;     /* the files have decimal commas: see cairn_expr_mend_decimals */
} cairn_query_text;

typedef struct cairn_query {
    uint32_t group_count, value_count, aggregate_count;
    /* rows instead of aggregates: group_column[0] is CAIRN_POSITION, which is not printed */
    bool selects;
    bool selects_all; /* --select '*': no column is named */
    uint32_t group_column[CAIRN_GROUP_COLUMNS_MAX];
    uint32_t value_column[CAIRN_VALUE_COLUMNS_MAX]; /* each column once */
    bool numeric[CAIRN_VALUE_COLUMNS_MAX];          /* an aggregate takes its numbers */
    uint8_t needs[CAIRN_VALUE_COLUMNS_MAX];         /* CAIRN_NEEDS_... */
    bool of_numbers[CAIRN_VALUE_COLUMNS_MAX];       /* samples of it hold numbers only */
    /* samples have no value of it: all rows tell what its min and max are, */
    bool unsettled[CAIRN_VALUE_COLUMNS_MAX];
    bool proved_numbers[CAIRN_VALUE_COLUMNS_MAX]; /* and that was it */
    cairn_holds group_holds[CAIRN_GROUP_COLUMNS_MAX], value_holds[CAIRN_VALUE_COLUMNS_MAX];
    cairn_aggregate aggregate[CAIRN_AGGREGATES_MAX];
    cairn_expr *where; /* NULL: all rows */
    uint32_t order_count;
    cairn_order_by order[CAIRN_AGGREGATES_MAX];
    uint64_t limit; /* 0: none */
} cairn_query;

/* The most rows of each table of groups that matter: with a limit and no order these are the first
 * ones. 0: all. */
uint64_t cairn_query_first(const cairn_query *query);

/* select: "a,b" or "*", alone; group_by: "a,b"; aggregates: "count,mean(delay)", by default count;
 * order_by: "mean(delay) desc,a"; where: see expr.h. A name with a comma or parenthesis in it is
 * put in double quotes. holds: as for cairn_expr_parse. CAIRN_E_INVALID with error: unknown column
 * (lists the columns), name that is twice in the header, unknown aggregate, an order by what is not
 * in the answer; *query is to be freed all the same. */
CAIRN_MUST_CHECK cairn_status cairn_query_parse(cairn_query *query, const cairn_query_text *text,
                                                const cairn_columns *columns, const cairn_holds *holds,
                                                cairn_error *error);
void cairn_query_free(cairn_query *query); /* safe on zeros */

/* What columns hold ([columns->count]; without this call all hold numbers): min, max and mode of
 * texts are then texts, too. Of a column of which that is unknown both are kept, until
 * cairn_groups_settle. Before anything is made for the query. */
void cairn_query_of_texts(cairn_query *query, const cairn_holds *holds);
static inline const cairn_function *cairn_function_of(const cairn_aggregate *aggregate)
{
    return &cairn_functions[aggregate->kind];
}
/* This aggregate is a text. */
static inline bool cairn_query_is_text(const cairn_query *query, const cairn_aggregate *aggregate)
{
    uint8_t need = cairn_function_of(aggregate)->text_needs;
    return need != 0 && (query->needs[aggregate->value] & need) != 0 && !query->proved_numbers[aggregate->value];
}
/* Min and max of this value column are times: each is kept as its cairn_time_key, then its text. */
static inline bool cairn_query_has_time_keys(const cairn_query *query, uint32_t value)
{
    return cairn_holds_times(query->value_holds[value]);
}

/* The query names this column of the header. */
bool cairn_query_names(const cairn_query *query, uint32_t column);

/* The answer depends on which texts of this column are smaller, or larger. */
bool cairn_query_orders_texts(const cairn_query *query, uint32_t column);
/* Some aggregate takes the numbers of this value column. */
bool cairn_query_wants_numbers(const cairn_query *query, uint32_t value);

/* "mean(delay)" into text of `bytes` bytes. */
void cairn_query_name(const cairn_query *query, uint32_t aggregate, const cairn_columns *columns, char *text,
                      size_t bytes);

#endif
