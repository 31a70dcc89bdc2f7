/* Conditions, row by row: see expr.h. */
#include "extras/scan/query/expr_parts.h"

#include <math.h>

typedef enum truth { FALSE, TRUE, UNKNOWN } truth;

uint32_t cairn_expr_columns(const cairn_expr *expr, const uint32_t **column)
{
    *column = expr->column;
    return expr->column_count;
}

bool cairn_expr_orders_texts(const cairn_expr *expr, uint32_t column)
{
    for (uint32_t i = 0; i < expr->count; i++) {
        const expr_node *test = &expr->node[i];
        bool orders = test->kind >= EXPR_LESS && test->kind <= EXPR_MORE_EQUAL && (test->as_text || test->as_found);

        for (int side = 0; side < 2 && orders; side++) {
            const expr_node *node = &expr->node[side == 0 ? test->left : test->right];

            if (node->kind == EXPR_COLUMN && expr->column[node->left] == column) {
                return true;
            }
        }
    }
    return false;
}

static cairn_field text_of(const expr_node *node, cairn_expr_row *row)
{
    return node->kind == EXPR_TEXT ? node->text : row->field[node->left];
}

static const cairn_number nothing = {.kind = CAIRN_NUMBER_NONE};

static cairn_number fixed_number(int64_t fixed)
{
    return (cairn_number){CAIRN_NUMBER_FIXED, fixed, 0};
}

static cairn_number wide_number(double value)
{
    return !isnan(value) ? (cairn_number){CAIRN_NUMBER_WIDE, 0, value} : nothing;
}

static double to_double(cairn_number number)
{
    if (number.kind == CAIRN_NUMBER_WIDE) {
        return number.wide;
    }
    /* A quotient of two doubles that hold their values exactly is rounded once. */
    bool exact = number.fixed <= (INT64_C(1) << 53) && number.fixed >= -(INT64_C(1) << 53);
    return exact ? (double)number.fixed / (double)CAIRN_FIXED_ONE : cairn_fixed_to_double(number.fixed);
}

static void note_bad(const expr_node *node, cairn_expr_row *row)
{
    cairn_field field = row->field[node->left];

    if ((row->noted >> node->left & 1) == 0) {
        row->noted |= UINT32_C(1) << node->left;
        cairn_note_add(&row->bad[node->left], row->block, row->row, field.text, field.bytes);
    }
}

static cairn_number column_number(const expr_node *node, cairn_expr_row *row)
{
    cairn_field field = row->field[node->left];
    int64_t fixed;

    if (field.bytes == 0) {
        return nothing;
    }
    if (cairn_number_quick(field.text, field.bytes, &fixed)) {
        return fixed_number(fixed);
    }
    cairn_number number = cairn_number_parse(field.text, field.bytes);
    if (number.kind == CAIRN_NUMBER_NONE) {
        note_bad(node, row);
    }
    return number;
}

static bool is_fixed(cairn_i128 value)
{
    return value < CAIRN_FIXED_LIMIT && value > -CAIRN_FIXED_LIMIT;
}

/* Exactly, where the result is a fixed number again. */
static bool fixed_result(expr_kind kind, int64_t a, int64_t b, int64_t *result)
{
    cairn_i128 value;

    if (kind == EXPR_MULTIPLY) {
        value = (cairn_i128)a * b;
        if (value % CAIRN_FIXED_ONE != 0) {
            return false;
        }
        value /= CAIRN_FIXED_ONE;
    } else if (kind == EXPR_REMAINDER) {
        value = a % b;
    } else if (kind == EXPR_DIVIDE) {
        value = (cairn_i128)a * CAIRN_FIXED_ONE;
        if (value % b != 0) {
            return false;
        }
        value /= b;
    } else {
        value = kind == EXPR_ADD ? (cairn_i128)a + b : (cairn_i128)a - b;
    }
    *result = (int64_t)value;
    return is_fixed(value);
}

static cairn_number calculate(expr_kind kind, cairn_number a, cairn_number b)
{
    int64_t fixed;

    if (a.kind == CAIRN_NUMBER_NONE || b.kind == CAIRN_NUMBER_NONE) {
        return nothing;
    }
    double right = to_double(b);
    if ((kind == EXPR_DIVIDE || kind == EXPR_REMAINDER) && right == 0) {
        return nothing;
    }
    if (a.kind == CAIRN_NUMBER_FIXED && b.kind == CAIRN_NUMBER_FIXED && fixed_result(kind, a.fixed, b.fixed, &fixed)) {
        return fixed_number(fixed);
    }
    double left = to_double(a);
    switch (kind) {
    case EXPR_ADD:
        return wide_number(left + right);
    case EXPR_SUBTRACT:
        return wide_number(left - right);
    case EXPR_MULTIPLY:
        return wide_number(left * right);
    case EXPR_DIVIDE:
        return wide_number(left / right);
    default:
        return wide_number(fmod(left, right));
    }
}

static cairn_number number_of(const cairn_expr *expr, uint32_t index, cairn_expr_row *row)
{
    const expr_node *node = &expr->node[index];

    if (node->kind == EXPR_COLUMN) {
        return column_number(node, row);
    }
    if (node->kind == EXPR_NUMBER) {
        return node->number;
    }
    cairn_number left = number_of(expr, node->left, row);
    if (node->kind == EXPR_MINUS) {
        left.fixed = -left.fixed;
        left.wide = -left.wide;
        return left;
    }
    return calculate(node->kind, left, number_of(expr, node->right, row));
}

static truth judge(expr_kind kind, int order)
{
    switch (kind) {
    case EXPR_EQUAL:
        return order == 0 ? TRUE : FALSE;
    case EXPR_UNEQUAL:
        return order != 0 ? TRUE : FALSE;
    case EXPR_LESS:
        return order < 0 ? TRUE : FALSE;
    case EXPR_LESS_EQUAL:
        return order <= 0 ? TRUE : FALSE;
    case EXPR_MORE:
        return order > 0 ? TRUE : FALSE;
    default:
        return order >= 0 ? TRUE : FALSE;
    }
}

static truth compare_texts(expr_kind kind, cairn_field a, cairn_field b)
{
    size_t shorter = a.bytes < b.bytes ? a.bytes : b.bytes;

    if ((kind == EXPR_EQUAL || kind == EXPR_UNEQUAL) && a.bytes != b.bytes) {
        return kind == EXPR_UNEQUAL ? TRUE : FALSE;
    }
    int order = memcmp(a.text, b.text, shorter);
    return judge(kind, order != 0 ? order : (a.bytes > b.bytes) - (a.bytes < b.bytes));
}

/* A field that is missing; a literal never is. */
static bool is_missing(const expr_node *node, cairn_field field)
{
    return node->kind == EXPR_COLUMN && field.bytes == 0;
}

/* Returns false if the value is no time. */
static bool time_of(const cairn_expr *expr, const expr_node *node, cairn_expr_row *row, cairn_time *time)
{
    if (node->kind == EXPR_TEXT) {
        *time = node->time;
        return true;
    }
    const cairn_field field = row->field[node->left];
    const cairn_time_unit *unit = row->units == NULL ? NULL : &row->units[expr->column[node->left]];

    if (unit != NULL && unit->tick != 0) {
        return cairn_time_of_count(unit, cairn_number_parse(field.text, field.bytes), time);
    }
    /* A month is its first instant here, as in a query. It makes no column one of times, since 2010-11
     * may be a season. */
    const bool may_be_month = field.bytes == strlen("2024-03") && (field.text[4] == '-' || field.text[4] == '/');

    return may_be_month ? cairn_time_parse_literal(field.text, field.bytes, CAIRN_ORDER_UNKNOWN, time)
                        : cairn_time_parse(field.text, field.bytes, cairn_holds_order(node->holds), time);
}

/* A date is ordered among texts that are none. That makes sense only if both begin with a year and
 * the same separator, as 2024-01-31 and 2024-01-31_run2 do. */
static bool orders_unlike(const expr_node *node, const expr_node *const side[2], cairn_expr_row *row)
{
    const expr_node *literal = side[0]->kind == EXPR_TEXT ? side[0] : side[1];
    const cairn_field a = text_of(side[0], row), b = text_of(side[1], row);
    bool alike = a.bytes > 4 && b.bytes > 4 && a.text[4] == b.text[4];

    for (int i = 0; i < 4 && alike; i++) {
        alike = a.text[i] >= '0' && a.text[i] <= '9' && b.text[i] >= '0' && b.text[i] <= '9';
    }
    return node->kind >= EXPR_LESS && literal->kind == EXPR_TEXT && literal->time.has_date && !alike;
}

/* Returns false if the test is to be made of texts or numbers. A time of day is no date. */
static __attribute__((noinline)) bool test_times(const cairn_expr *expr, const expr_node *node, cairn_expr_row *row,
                                                 truth *result)
{
    const expr_node *side[2] = {&expr->node[node->left], &expr->node[node->right]};
    cairn_time time[2];
    bool is_time[2];

    for (int i = 0; i < 2; i++) {
        is_time[i] = time_of(expr, side[i], row, &time[i]);
    }
    if (is_time[0] && is_time[1] && time[0].has_date == time[1].has_date) {
        *result = judge(node->kind, cairn_time_compare(time[0], time[1]));
        return true;
    }
    const bool needs_times = node->times == EXPR_TIMES_ALWAYS || orders_unlike(node, side, row);

    *result = UNKNOWN;
    for (int i = 0; i < 2 && needs_times; i++) {
        if (side[i]->kind == EXPR_COLUMN && row->field[side[i]->left].bytes > 0 && (!is_time[i] || is_time[!i])) {
            note_bad(side[i], row);
        }
    }
    return needs_times;
}

static truth test(const cairn_expr *expr, const expr_node *node, cairn_expr_row *row)
{
    const expr_node *a = &expr->node[node->left], *b = &expr->node[node->right];

    truth of_times;

    if (node->times != EXPR_NO_TIMES && test_times(expr, node, row, &of_times)) {
        return of_times;
    }
    if (node->as_text || node->as_found || node->kind == EXPR_STARTS) {
        cairn_field left = text_of(a, row), right = text_of(b, row);
        if (is_missing(a, left) || is_missing(b, right)) {
            return UNKNOWN;
        }
        if (node->as_found) {
            cairn_number x = cairn_number_parse(left.text, left.bytes);
            cairn_number y = cairn_number_parse(right.text, right.bytes);
            if (x.kind != CAIRN_NUMBER_NONE && y.kind != CAIRN_NUMBER_NONE) {
                return judge(node->kind, cairn_number_compare(x, y));
            }
        }
        if (node->kind == EXPR_STARTS) {
            return left.bytes >= right.bytes && memcmp(left.text, right.text, right.bytes) == 0 ? TRUE : FALSE;
        }
        return compare_texts(node->kind, left, right);
    }
    cairn_number left = number_of(expr, node->left, row), right = number_of(expr, node->right, row);
    if (left.kind == CAIRN_NUMBER_NONE || right.kind == CAIRN_NUMBER_NONE) {
        return UNKNOWN;
    }
    return judge(node->kind, cairn_number_compare(left, right));
}

static truth truth_of(const cairn_expr *expr, uint32_t index, cairn_expr_row *row)
{
    const expr_node *node = &expr->node[index];
    truth left, right;

    switch (node->kind) {
    case EXPR_AND:
        left = truth_of(expr, node->left, row);
        right = left == FALSE ? FALSE : truth_of(expr, node->right, row);
        return left == FALSE || right == FALSE ? FALSE : left == TRUE ? right : UNKNOWN;
    case EXPR_OR:
        left = truth_of(expr, node->left, row);
        right = left == TRUE ? TRUE : truth_of(expr, node->right, row);
        return left == TRUE || right == TRUE ? TRUE : left == FALSE ? right : UNKNOWN;
    case EXPR_NOT:
        left = truth_of(expr, node->left, row);
        return left == UNKNOWN ? UNKNOWN : left == TRUE ? FALSE : TRUE;
    case EXPR_IS_NULL:
        if (node->as_text) {
            return is_missing(&expr->node[node->left], text_of(&expr->node[node->left], row)) ? TRUE : FALSE;
        }
        return number_of(expr, node->left, row).kind == CAIRN_NUMBER_NONE ? TRUE : FALSE;
    default:
        return test(expr, node, row);
    }
}

bool cairn_expr_holds(const cairn_expr *expr, cairn_expr_row *row)
{
    return truth_of(expr, expr->count - 1, row) == TRUE;
}

/* The same with its sides exchanged. */
static expr_kind mirrored(expr_kind kind)
{
    switch (kind) {
    case EXPR_LESS:
        return EXPR_MORE;
    case EXPR_LESS_EQUAL:
        return EXPR_MORE_EQUAL;
    case EXPR_MORE:
        return EXPR_LESS;
    case EXPR_MORE_EQUAL:
        return EXPR_LESS_EQUAL;
    default:
        return kind;
    }
}

/* A fixed number, or one behind a minus. */
static bool is_fixed_literal(const cairn_expr *expr, const expr_node *node, int64_t *fixed)
{
    bool minus = node->kind == EXPR_MINUS;
    const expr_node *number = minus ? &expr->node[node->left] : node;

    *fixed = minus ? -number->number.fixed : number->number.fixed;
    return number->kind == EXPR_NUMBER && number->number.kind == CAIRN_NUMBER_FIXED;
}

static bool is_simple(const cairn_expr *expr, const expr_node *node, cairn_expr_test *out)
{
    if (node->kind < EXPR_EQUAL || node->kind > EXPR_MORE_EQUAL || node->times != EXPR_NO_TIMES) {
        return false;
    }
    const expr_node *column = &expr->node[node->left], *literal = &expr->node[node->right];
    expr_kind kind = node->kind;
    if (column->kind != EXPR_COLUMN) {
        const expr_node *other = column;
        column = literal;
        literal = other;
        kind = mirrored(kind);
    }
    *out = (cairn_expr_test){.column = column->left, .of_text = node->as_text, .inverted = kind == EXPR_UNEQUAL};
    if (column->kind != EXPR_COLUMN) {
        return false;
    }
    if (node->as_text) {
        out->text = literal->text;
        return literal->kind == EXPR_TEXT && (kind == EXPR_EQUAL || kind == EXPR_UNEQUAL);
    }
    int64_t fixed, high = INT64_MAX;
    if (!is_fixed_literal(expr, literal, &fixed)) {
        return false;
    }
    out->low = INT64_MIN;
    if (kind == EXPR_MORE || kind == EXPR_MORE_EQUAL) {
        out->low = fixed + (kind == EXPR_MORE);
    } else if (kind == EXPR_LESS || kind == EXPR_LESS_EQUAL) {
        high = fixed - (kind == EXPR_LESS);
    } else {
        out->low = high = fixed;
    }
    out->span = (uint64_t)high - (uint64_t)out->low;
    return true;
}

uint32_t cairn_expr_tests(const cairn_expr *expr, cairn_expr_test test[CAIRN_EXPR_TESTS_MAX], bool *all)
{
    const expr_node *node = &expr->node[expr->count - 1];
    uint32_t depth = 0, count = 0;

    /* "a and b and c" is ((a and b) and c): the first one is the deepest. */
    for (; node->kind == EXPR_AND; node = &expr->node[node->left]) {
        depth++;
    }
    *all = true;
    for (uint32_t up = depth + 1; up-- > 0 && *all;) {
        node = &expr->node[expr->count - 1];
        for (uint32_t i = 0; i < up; i++) {
            node = &expr->node[node->left];
        }
        node = up == depth ? node : &expr->node[node->right];
        *all = count < CAIRN_EXPR_TESTS_MAX && is_simple(expr, node, &test[count]);
        count += *all;
    }
    return count;
}
