/* Rows in hand: some hundred of one block. A source gives the numbers and the texts of their
 * columns. That is all that the condition, groups and values need, which are done once for all
 * sources. A source may have quicker ways for some of it, with the same result. */
#ifndef CAIRN_DATASET_READ_BATCH_H
#define CAIRN_DATASET_READ_BATCH_H

#include "extras/scan/read/reader_parts.h"
#include "extras/scan/table/vectors.h"

enum {
    ROWS = CAIRN_NUMBERS_MAX, /* in hand, at most */
    FIELDS = 2048             /* whose texts are needed at once, at most */
};

/* Loops that are compiled once for each kind of arguments. */
#define INSTANCE static inline __attribute__((always_inline))

typedef struct row_source row_source;

typedef struct row_batch {
    const row_source *source;
    uint32_t count, block;
    uint64_t first; /* the index of the first one in the block */
} row_batch;

/* Some of the rows in hand. */
typedef struct row_selection {
    const row_batch *batch;
    const uint16_t *chosen; /* [count]: which; NULL: the first `count` */
    uint32_t count;
} row_selection;

static inline size_t row_at(const uint16_t *chosen, size_t i)
{
    return chosen == NULL ? i : chosen[i];
}

struct row_source {
    /* The numbers of a column, to work->value. Returns whether some are odd. work->odd says which:
     * those that are missing, no fixed numbers, or not quickly read. */
    bool (*numbers)(cairn_reader *reader, const row_selection *some, uint32_t slot);
    /* The texts of a column: that of the i-th chosen row to text[i * stride]. They last until the
     * next ones of the column. CAIRN_CSV_SLACK bytes are readable behind each. They are
 * cleaned (reader->cleaning), and so are the keys of the quicker ways. */
    void (*texts)(cairn_reader *reader, const row_selection *some, uint32_t slot, cairn_field *text, size_t stride);

    /* Quicker ways. Each may be NULL. */

    /* Leaves those of work->chosen that pass a test of a text. false: this test goes another
     * way. */
    bool (*filter)(cairn_reader *reader, row_selection *some, const cairn_expr_test *test);
    /* Adds rows up by group, where at most the numbers of one column are asked for. *some gets the
     * rows that are left. */
    void (*sum)(cairn_reader *reader, row_selection *some);
    /* As reader_find_groups. CAIRN_E_AGAIN: these groups are found another way. */
    cairn_status (*find_groups)(cairn_reader *reader, cairn_groups *groups, const row_selection *some);
    /* Adds values one by one to work->group. marked: which of them; NULL: all. */
    cairn_status (*add)(cairn_reader *reader, cairn_groups *groups, const row_selection *some, uint32_t value,
                        const uint8_t *marked);
};

/* What rows in hand are worked on with. Arrays are of the chosen rows, in their order. They begin
 * with a line of the cache, which loops by vectors gain from. */
typedef struct row_work {
    _Alignas(64) int64_t value[ROWS];
    _Alignas(64) double real[ROWS];   /* the same numbers, of columns */
    _Alignas(64) uint64_t word[ROWS]; /* for sources; and so are the next two */
    _Alignas(64) uint64_t second[ROWS];
    _Alignas(64) uint32_t length[ROWS];
    _Alignas(64) uint8_t odd[ROWS];
    _Alignas(64) uint16_t chosen[ROWS];
    _Alignas(64) uint16_t aside[ROWS];
    _Alignas(64) cairn_group *group[ROWS];
    cairn_field field[FIELDS];
    char position[ROWS][16];
    char *key; /* of several columns */
    size_t key_room;
    cairn_expr_test test[CAIRN_EXPR_TESTS_MAX]; /* what the condition begins with */
    uint32_t test_count;
    bool tests_are_all;
    bool sums_one;      /* at most the numbers of one column are asked for, by group */
    uint32_t rows_most; /* in hand */
} row_work;

static inline bool reader_skips_blank_rows(const cairn_reader *reader, uint32_t block)
{
    const cairn_plan *plan = reader->plan;

    return plan->edits.skips_blank_rows && cairn_plan_skips_blank_rows(plan, plan->blocks[block].file);
}

/* --- batch.c --- */
/* For what this reader is asked. NULL: no memory. */
row_work *reader_open_work(const cairn_reader *reader);
void reader_close_work(row_work *work); /* NULL-safe */
/* Takes all rows in hand into the groups. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status reader_take_rows(cairn_reader *reader, cairn_groups *groups, const row_batch *batch);

/* Cleans the texts of a column, which lie `stride` apart. */
void reader_clean_texts(const cairn_reader *reader, uint32_t slot, cairn_field *text, uint32_t count, size_t stride);

/* --- filter.c --- */
/* Leaves the rows of which the condition is true. */
void reader_filter(cairn_reader *reader, cairn_groups *groups, row_selection *some);

/* --- group.c --- */
/* The group of each row, to work->group, which counts the row. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status reader_find_groups(cairn_reader *reader, cairn_groups *groups, const row_selection *some);
/* The group of one row. field: of each group column. NULL: no memory. */
cairn_group *reader_find_group(const cairn_reader *reader, cairn_groups *groups, const cairn_field *field);
/* work->key gets room for so many bytes, and slack behind them. false: no memory. */
bool reader_make_key_room(row_work *work, size_t bytes);

/* --- accumulate.c --- */
/* A value column of each row into the row's group. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status reader_add_values(cairn_reader *reader, cairn_groups *groups, const row_selection *some,
                                                uint32_t value);
/* One value, as the text that it is. row: of those in hand. */
CAIRN_MUST_CHECK cairn_status reader_add_text(const cairn_reader *reader, cairn_groups *groups, cairn_group *group,
                                              uint32_t value, const cairn_field *field, const row_batch *batch,
                                              size_t row);

/* --- batch_plain.c --- */
struct plain_text *reader_open_plain(char delimiter); /* NULL: no memory; to be freed */
/* Takes rows from text + *at on as long as they are plain; *at and *rows go on. What follows, up to
 * *until, is for reader_take_any. */
CAIRN_MUST_CHECK cairn_status reader_take_plain(cairn_reader *reader, const char *text, size_t bytes, size_t limit,
                                                size_t *at, size_t *until, uint32_t block, uint64_t *rows,
                                                cairn_groups *groups);

/* --- batch_any.c --- */
struct any_text *reader_open_any(const cairn_reader *reader); /* NULL: no memory */
void reader_close_any(struct any_text *any);                  /* NULL-safe */
/* As cairn_reader_rows. */
CAIRN_MUST_CHECK cairn_status reader_take_any(cairn_reader *reader, const char *text, size_t bytes, size_t limit,
                                              bool final, uint32_t block, uint64_t *rows, cairn_groups *groups,
                                              size_t *next);

/* --- batch_columns.c --- */
/* What the keys of groups are made of, once the columns of a file were found. */
void reader_look_at_keys(cairn_reader *reader);
/* values: of the first row, in each slot. */
CAIRN_MUST_CHECK cairn_status reader_take_columns(cairn_reader *reader, cairn_groups *groups, const char **values,
                                                  uint64_t count, uint32_t block, uint64_t first);

#endif
