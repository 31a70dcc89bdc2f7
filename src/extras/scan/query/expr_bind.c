/* How each comparison with a 'text', or of two columns, is made: see cairn_expr_bind. */
#include "extras/scan/query/expr_parts.h"
#include "extras/scan/table/date.h"

#include <math.h>

static bool is_comparison(const expr_node *node)
{
    return node->kind >= EXPR_EQUAL && node->kind <= EXPR_MORE_EQUAL;
}

static cairn_status refuse(const char *name, const char *holds, const expr_node *literal, const char *why,
                           cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_INVALID, "--where: %.100s holds %s, and '%.*s' %s", name, holds,
                      (int)(literal->text.bytes < 60 ? literal->text.bytes : 60), literal->text.text, why);
}

static cairn_status bind_to_numbers(expr_node *test, const expr_node *column, expr_node *literal, const char *name,
                                    cairn_error *error)
{
    const cairn_number number = cairn_number_parse(literal->text.text, literal->text.bytes);
    const bool orders = test->kind >= EXPR_LESS;

    if (cairn_is_absent(literal->text)) {
        return refuse(name, "numbers", literal, "is a missing value there: 'is null' finds those", error);
    }
    if (number.kind == CAIRN_NUMBER_NONE) {
        /* It may be one of the few texts among the numbers. */
        return column->holds == CAIRN_HOLDS_BOTH && !orders
                   ? CAIRN_OK
                   : refuse(name, "numbers", literal, "is not a number (starts_with compares a column as text)", error);
    }
    if (orders || isinf(number.wide)) {
        literal->kind = EXPR_NUMBER;
        literal->number = number;
        test->as_text = false;
    }
    return CAIRN_OK;
}

static cairn_status bind_to_times(expr_node *test, const expr_node *column, expr_node *literal, const char *name,
                                  cairn_error *error)
{
    const cairn_field text = literal->text;

    if (cairn_time_parse_literal(text.text, text.bytes, cairn_holds_order(column->holds), &literal->time)) {
        test->times = EXPR_TIMES_ALWAYS;
        return CAIRN_OK;
    }
    if (column->holds == CAIRN_HOLDS_TICKS && cairn_number_parse(text.text, text.bytes).kind != CAIRN_NUMBER_NONE) {
        return bind_to_numbers(test, column, literal, name, error);
    }
    /* A word may be one of the few other texts among the times. */
    bool is_word = !cairn_is_date(text.text, text.bytes) && !cairn_is_absent(text) &&
                   cairn_number_parse(text.text, text.bytes).kind == CAIRN_NUMBER_NONE;

    return is_word && test->kind < EXPR_LESS && column->holds != CAIRN_HOLDS_TICKS
               ? CAIRN_OK
               : refuse(name, "times", literal, "is not a time, or is ambiguous: write 2024-01-31 or 2024-01-31 09:30",
                        error);
}

static cairn_status bind_literal(expr_node *test, const expr_node *column, expr_node *literal, const char *name,
                                 cairn_error *error)
{
    if (test->kind == EXPR_UNEQUAL && cairn_is_absent(literal->text)) {
        return CAIRN_OK; /* v <> 'NA' and v <> '' leave out the missing values, as they are meant to */
    }
    if (cairn_holds_times(column->holds) || column->holds == CAIRN_HOLDS_TICKS) {
        return bind_to_times(test, column, literal, name, error);
    }
    if (column->holds == CAIRN_HOLDS_NUMBERS || column->holds == CAIRN_HOLDS_BOTH) {
        return bind_to_numbers(test, column, literal, name, error);
    }
    if (cairn_time_spelling_of(literal->text.text, literal->text.bytes) == CAIRN_TIME_NONE ||
        !cairn_time_parse_literal(literal->text.text, literal->text.bytes, CAIRN_ORDER_UNKNOWN, &literal->time)) {
        return CAIRN_OK;
    }
    test->times = EXPR_TIMES_IF_BOTH;
    return column->holds != CAIRN_HOLDS_AMBIGUOUS
               ? CAIRN_OK
               : refuse(name, "dates like 01/02/2024", literal,
                        "cannot be compared with them: --dates day-first or month-first says what they are", error);
}

static bool is_time(cairn_holds holds)
{
    return cairn_holds_times(holds) || holds == CAIRN_HOLDS_TICKS;
}

static cairn_status bind_columns(expr_node *test, const expr_node *a, const expr_node *b, const char *const name[2],
                                 cairn_error *error)
{
    for (int side = 0; side < 2; side++) {
        cairn_holds other = side == 0 ? b->holds : a->holds;

        if (cairn_holds_times(side == 0 ? a->holds : b->holds) &&
            (other == CAIRN_HOLDS_NUMBERS || other == CAIRN_HOLDS_AMBIGUOUS)) {
            return cairn_fail(error, CAIRN_E_INVALID, "--where: %.100s holds times, and %.100s holds %s", name[side],
                              name[!side],
                              other == CAIRN_HOLDS_NUMBERS ? "numbers" : "ambiguous dates: --dates says their order");
        }
    }
    if (is_time(a->holds) && is_time(b->holds)) {
        test->times = EXPR_TIMES_ALWAYS;
    } else if (test->as_text || test->as_found) {
        test->times = EXPR_TIMES_IF_BOTH;
    }
    return CAIRN_OK;
}

static const char *name_of(const cairn_expr *expr, const cairn_columns *columns, const expr_node *column)
{
    return columns->name[expr->column[column->left]];
}

static cairn_status bind_test(cairn_expr *expr, expr_node *test, const cairn_columns *columns, cairn_error *error)
{
    expr_node *a = &expr->node[test->left];
    expr_node *b = &expr->node[test->right];

    if (a->kind == EXPR_COLUMN && b->kind == EXPR_COLUMN) {
        const char *const names[2] = {name_of(expr, columns, a), name_of(expr, columns, b)};

        return bind_columns(test, a, b, names, error);
    }
    if (a->kind == EXPR_COLUMN && b->kind == EXPR_TEXT) {
        return bind_literal(test, a, b, name_of(expr, columns, a), error);
    }
    return a->kind == EXPR_TEXT && b->kind == EXPR_COLUMN ? bind_literal(test, b, a, name_of(expr, columns, b), error)
                                                          : CAIRN_OK;
}

cairn_status cairn_expr_bind(cairn_expr *expr, const cairn_columns *columns, const cairn_holds *holds,
                             cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    /* A node comes behind its operands. */
    for (uint32_t i = 0; i < expr->count && status == CAIRN_OK; i++) {
        expr_node *node = &expr->node[i];
        const bool was_text = node->as_text;

        if (node->kind == EXPR_COLUMN && holds != NULL) {
            node->holds = holds[expr->column[node->left]];
        } else if (is_comparison(node)) {
            status = bind_test(expr, node, columns, error);
            expr->converts = expr->converts || node->times != EXPR_NO_TIMES || node->as_text != was_text;
        }
    }
    return status;
}

bool cairn_expr_converts(const cairn_expr *expr)
{
    return expr->converts;
}

bool cairn_expr_takes_times(const cairn_expr *expr, uint32_t column)
{
    bool takes = false;

    for (uint32_t i = 0; i < expr->count; i++) {
        const expr_node *node = &expr->node[i];

        for (int side = 0; side < 2 && node->kind >= EXPR_MINUS && node->kind != EXPR_IS_NULL; side++) {
            const expr_node *operand = &expr->node[side == 0 ? node->left : node->right];

            if (operand->kind == EXPR_COLUMN && expr->column[operand->left] == column) {
                if (node->times == EXPR_NO_TIMES || (node->as_found && node->times != EXPR_TIMES_ALWAYS)) {
                    return false;
                }
                takes = true;
            }
        }
    }
    return takes;
}
