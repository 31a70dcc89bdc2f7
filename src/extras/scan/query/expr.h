/* Conditions on rows, as --where takes them.
 *
 *   condition  = all {"or" all}                     all   = not {"and" not}
 *   not        = "not" not | test
 *   test       = value (= | == | <> | != | < | <= | > | >=) value
 *              | value "is" ["not"] "null"
 *              | value ["not"] "in" "(" literal {"," literal} ")"
 *              | "starts_with" "(" value "," 'text' ")"
 *              | "(" condition ")"
 *   value      = term {(+ | -) term}                term  = factor {(* | / | %) factor}
 *   factor     = ["-"] (number | 'text' | column | "column" | "(" value ")")
 *
 * Words are the same in capitals. In 'text' two quotes are one, in "column" as well. A column is
 * read as what it is compared with: with 'text' byte by byte as it stands, with a number or in
 * arithmetic as a number (number.h). Two columns of numbers are compared as numbers, and two of
 * texts as text, by their samples (plan.h). When one holds numbers and the other texts, or nothing
 * is known of both, each row decides: two numbers are compared as such, anything else as text.
 *
 * A 'text' that is a date or a time (timestamp.h) is compared as a time with values that are times.
 * Against a column of numbers a 'text' must be a number: it is ordered by its value, and equal to
 * the values that are spelled like it, so that '1.10' and '007' find a version and a code.
 *
 * A missing value, text where a number is needed (counted, as it may be a mistake in the data) and
 * division by zero are null: whatever is computed from them is null, a test of them is unknown, and
 * a row counts only when its condition is true. "unknown and false" is false, "unknown or true" is
 * true, as in SQL.
 *
 * Sums, differences, products, quotients and remainders of fixed numbers are exact as long as they
 * are fixed numbers again (37 / 370 is 0.1); everything else is computed in doubles. Comparisons
 * are exact. */
#ifndef CAIRN_DATASET_QUERY_EXPR_H
#define CAIRN_DATASET_QUERY_EXPR_H

#include "extras/scan/number/number.h"
#include "extras/scan/table/kinds.h"
#include "extras/scan/table/note.h"

#define CAIRN_EXPR_COLUMNS_MAX 32

typedef struct cairn_expr cairn_expr;

/* holds: [columns->count]; NULL: nothing is known. CAIRN_E_INVALID
 * with error, saying at which character; CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_expr_parse(cairn_expr **out, const char *text, const cairn_columns *columns,
                                               const cairn_holds *holds, cairn_error *error);
void cairn_expr_free(cairn_expr *expr); /* NULL-safe */
/* Numbers with a decimal comma come with a point from the text that is read (recode.h): so do the
 * texts that columns are compared with. */
void cairn_expr_mend_decimals(cairn_expr *expr);

/* Decides how 'texts' are compared, by what the columns hold. After the two functions above.
 * CAIRN_E_INVALID: a comparison makes no sense, such as of numbers with a date. */
CAIRN_MUST_CHECK cairn_status cairn_expr_bind(cairn_expr *expr, const cairn_columns *columns, const cairn_holds *holds,
                                              cairn_error *error);
/* It compares times or numbers where version 0.1 compared texts. */
bool cairn_expr_converts(const cairn_expr *expr);
/* This column of the header is compared as times, and in no other way. */
bool cairn_expr_takes_times(const cairn_expr *expr, uint32_t column);

/* The columns that it reads, each once: indices into the header. */
uint32_t cairn_expr_columns(const cairn_expr *expr, const uint32_t **column);

/* Of this column of the header it is asked which texts are smaller, or larger. */
bool cairn_expr_orders_texts(const cairn_expr *expr, uint32_t column);

/* A row: the value of the i-th of these columns is field[i]; text that is no number is noted in
 * bad[i]. */
typedef struct cairn_expr_row {
    const cairn_field *field;
    cairn_note *bad;
    const cairn_time_unit *units; /* of its file, for each column of the header; or NULL */
    uint32_t block;
    uint32_t noted; /* 0 at first: of this row, which are noted already */
    uint64_t row;
} cairn_expr_row;

/* The condition is true of this row. */
bool cairn_expr_holds(const cairn_expr *expr, cairn_expr_row *row);

/* A test of one column against a literal that needs no more than this: of a text that is not
 * missing, whether it is `text`; of a fixed number, whether it is from `low` to `low + span`
 * billionths. `inverted`: whether it is not. */
typedef struct cairn_expr_test {
    uint32_t column; /* index into what cairn_expr_columns gives */
    bool of_text, inverted;
    int64_t low;
    uint64_t span;
    cairn_field text; /* borrowed */
} cairn_expr_test;

/* The condition is such tests, joined by "and", and then perhaps more: the first ones of them.
 * *all: there is nothing more. */
#define CAIRN_EXPR_TESTS_MAX 8
uint32_t cairn_expr_tests(const cairn_expr *expr, cairn_expr_test test[CAIRN_EXPR_TESTS_MAX], bool *all);

/* The name of a column in a list of such: up to one of `stops` or the end; "..." keeps stops, "" in
 * it is a quote. Blanks around are dropped. Returns where it stopped. */
#define CAIRN_NAME_BYTES 512
const char *cairn_read_name(const char *at, const char *stops, char name[CAIRN_NAME_BYTES]);
/* In any case of letters, and whatever blanks are around them, as many write one behind each comma,
 * or a # before the first name. */
bool cairn_same_name(const char *a, const char *b);
/* These write a condition for the user to type. A name gets double quotes if it needs them. */
void cairn_pack_name(cairn_pack *condition, cairn_field name);
void cairn_pack_quoted(cairn_pack *condition, cairn_field text, char quote);
/* The option --where with that condition, for a shell. */
void cairn_pack_where(cairn_pack *option, cairn_pack *condition);
/* Loosely: in that sense; else by every byte. */
bool cairn_is_named(const char *column, const char *name, bool loosely);
bool cairn_has_name(const cairn_columns *columns, const char *name); /* by every byte */
/* CAIRN_E_INVALID with error: no such column (lists the columns), or two of that name. */
CAIRN_MUST_CHECK cairn_status cairn_find_column(const cairn_columns *columns, const char *name, uint32_t *column,
                                                cairn_error *error);

#endif
