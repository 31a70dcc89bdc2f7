/* Parsing --group-by, --agg and --order-by; --where is in expr_parse.c. */
#include "extras/scan/query/query.h"

#include <stdio.h>
#include <string.h>

#include <strings.h>

static cairn_status add_value(cairn_query *query, uint32_t column, bool numeric, uint32_t *value, cairn_error *error)
{
    uint32_t i = 0;

    while (i < query->value_count && query->value_column[i] != column) {
        i++;
    }
    if (i == CAIRN_VALUE_COLUMNS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "more than %d columns to aggregate", CAIRN_VALUE_COLUMNS_MAX);
    }
    if (i == query->value_count) {
        query->value_column[query->value_count++] = column;
    }
    query->numeric[i] = query->numeric[i] || numeric;
    *value = i;
    return CAIRN_OK;
}

static cairn_status parse_groups(cairn_query *query, const char *at, const cairn_columns *columns, cairn_error *error)
{
    char name[CAIRN_NAME_BYTES];

    for (;; at++) {
        at = cairn_read_name(at, ",", name);
        if (query->group_count == CAIRN_GROUP_COLUMNS_MAX) {
            return cairn_fail(error, CAIRN_E_INVALID, "more than %d columns", CAIRN_GROUP_COLUMNS_MAX - query->selects);
        }
        cairn_status status = cairn_find_column(columns, name, &query->group_column[query->group_count], error);
        if (status != CAIRN_OK) {
            return status;
        }
        query->group_count++;
        if (*at == '\0') {
            return CAIRN_OK;
        }
    }
}

static cairn_status parse_select(cairn_query *query, const cairn_query_text *text, const cairn_columns *columns,
                                 cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (text->group_by != NULL || text->aggregates != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--select prints rows: it cannot be combined with --group-by or --agg");
    }
    query->selects = true;
    query->group_column[query->group_count++] = CAIRN_POSITION;
    if (strcmp(text->select, "*") != 0) {
        return parse_groups(query, text->select, columns, error);
    }
    query->selects_all = true;
    for (uint32_t i = 0; i < columns->count && status == CAIRN_OK; i++) {
        if (query->group_count == CAIRN_GROUP_COLUMNS_MAX) {
            status = cairn_fail(error, CAIRN_E_INVALID, "--select '*': more than %d columns: name some of them",
                                CAIRN_GROUP_COLUMNS_MAX - 1);
        } else {
            query->group_column[query->group_count++] = i;
        }
    }
    return status;
}

uint64_t cairn_query_first(const cairn_query *query)
{
    return query->selects && query->order_count == 0 ? query->limit : 0;
}

/* "0.9" behind the column of a quantile. */
static cairn_status parse_share(const char **at, double *share, cairn_error *error)
{
    char text[CAIRN_NAME_BYTES];

    *at = cairn_read_name(*at + 1, ",)", text);
    cairn_number number = cairn_number_parse(text, strlen(text));
    bool fits = number.kind == CAIRN_NUMBER_FIXED && number.fixed >= 0 && number.fixed <= CAIRN_FIXED_ONE;
    if (!fits) {
        return cairn_fail(error, CAIRN_E_INVALID, "a quantile is between 0 and 1, such as approx_quantile(delay, 0.9)");
    }
    *share = (double)number.fixed / (double)CAIRN_FIXED_ONE;
    return CAIRN_OK;
}

static cairn_status parse_argument(cairn_query *query, const char **at, const cairn_columns *columns,
                                   cairn_aggregate *aggregate, cairn_error *error)
{
    const cairn_function *function = cairn_function_of(aggregate);
    char name[CAIRN_NAME_BYTES];
    cairn_status status = CAIRN_OK;
    uint32_t column;

    *at = cairn_read_name(*at + 1, ",)", name);
    if (function->takes_share) {
        status = **at == ',' ? parse_share(at, &aggregate->share, error)
                             : cairn_fail(error, CAIRN_E_INVALID, "expected %s(COLUMN, FRACTION)", function->name);
    }
    if (status == CAIRN_OK && **at != ')') {
        status = cairn_fail(error, CAIRN_E_INVALID, "a ) is missing after %s(%s", function->name, name);
    }
    if (status == CAIRN_OK && (aggregate->kind != CAIRN_COUNT || strcmp(name, "*") != 0)) {
        status = cairn_find_column(columns, name, &column, error);
        if (status == CAIRN_OK) {
            status = add_value(query, column, !function->takes_texts, &aggregate->value, error);
        }
        if (status == CAIRN_OK) {
            query->needs[aggregate->value] |= function->needs;
        }
    }
    if (status == CAIRN_OK) {
        ++*at;
        *at += strspn(*at, " ");
    }
    return status;
}

static cairn_status fail_unknown(const char *name, cairn_error *error)
{
    char list[CAIRN_FUNCTIONS * 24] = "";

    for (uint32_t k = 0; k < CAIRN_FUNCTIONS; k++) {
        size_t length = strlen(list);
        (void)snprintf(list + length, sizeof list - length, "%s%s", k == 0 ? "" : ", ", cairn_functions[k].name);
    }
    return cairn_fail(error, CAIRN_E_INVALID, "no aggregate named %s; there are: %s", name, list);
}

static cairn_status parse_aggregate(cairn_query *query, const char **at, const cairn_columns *columns,
                                    cairn_error *error)
{
    char kind[CAIRN_NAME_BYTES];
    cairn_aggregate aggregate = {CAIRN_COUNT, CAIRN_NO_VALUE, 0.5};
    cairn_status status = CAIRN_OK;
    uint32_t k = 0;

    *at = cairn_read_name(*at, ",()", kind);
    while (k < CAIRN_FUNCTIONS && strcmp(kind, cairn_functions[k].name) != 0) {
        k++;
    }
    if (k == CAIRN_FUNCTIONS) {
        return fail_unknown(kind, error);
    }
    aggregate.kind = (cairn_aggregate_kind)k;
    if (**at != '(' && aggregate.kind != CAIRN_COUNT) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s needs a column, such as %s(delay)", kind, kind);
    }
    if (**at == '(') {
        status = parse_argument(query, at, columns, &aggregate, error);
    }
    if (status == CAIRN_OK && **at != '\0' && **at != ',') {
        status = cairn_fail(error, CAIRN_E_INVALID, "unexpected \"%s\" in the aggregates", *at);
    }
    if (status == CAIRN_OK && query->aggregate_count == CAIRN_AGGREGATES_MAX) {
        status = cairn_fail(error, CAIRN_E_INVALID, "more than %d aggregates", CAIRN_AGGREGATES_MAX);
    }
    if (status == CAIRN_OK) {
        query->aggregate[query->aggregate_count++] = aggregate;
    }
    return status;
}

/* Up to a comma that is in no quotes and no parentheses. */
static size_t item_bytes(const char *at)
{
    bool quoted = false;
    size_t i = 0, depth = 0;

    for (; at[i] != '\0' && (quoted || depth > 0 || at[i] != ','); i++) {
        quoted = at[i] == '"' ? !quoted : quoted;
        depth += !quoted && at[i] == '(' ? 1 : 0;
        depth -= !quoted && at[i] == ')' && depth > 0 ? 1 : 0;
    }
    return i;
}

/* Cut " desc" or " asc" off the end. */
static bool cut_direction(char *item)
{
    static const char *const words[] = {"asc", "desc"};
    size_t length = strlen(item);
    bool descending = false;

    while (length > 0 && item[length - 1] == ' ') {
        item[--length] = '\0';
    }
    for (int i = 0; i < 2; i++) {
        size_t word = strlen(words[i]);
        if (length > word && item[length - word - 1] == ' ' && strcasecmp(item + length - word, words[i]) == 0) {
            item[length - word - 1] = '\0';
            descending = i == 1;
            break;
        }
    }
    return descending;
}

static bool find_group(const cairn_query *query, const char *item, const cairn_columns *columns, uint32_t *column)
{
    char name[CAIRN_NAME_BYTES];

    if (*cairn_read_name(item, "", name) != '\0') {
        return false;
    }
    bool loosely = !cairn_has_name(columns, name);
    for (uint32_t i = query->selects; i < query->group_count; i++) {
        if (cairn_is_named(columns->name[query->group_column[i]], name, loosely)) {
            *column = i;
            return true;
        }
    }
    return false;
}

static cairn_status find_aggregate(const cairn_query *query, const char *item, const cairn_columns *columns,
                                   uint32_t *column, cairn_error *error)
{
    cairn_query probe = *query;
    const char *at = item;

    probe.aggregate_count = 0;
    cairn_status status = parse_aggregate(&probe, &at, columns, error);
    const cairn_aggregate *wanted = &probe.aggregate[0];
    for (uint32_t i = 0; status == CAIRN_OK && i < query->aggregate_count; i++) {
        const cairn_aggregate *a = &query->aggregate[i];
        if (a->kind == wanted->kind && a->value == wanted->value && memcmp(&a->share, &wanted->share, 8) == 0) {
            *column = query->group_count + i;
            return CAIRN_OK;
        }
    }
    return cairn_fail(error, CAIRN_E_INVALID, "--order-by %s: is neither grouped by nor among the aggregates", item);
}

static cairn_status parse_order(cairn_query *query, const char *at, const cairn_columns *columns, cairn_error *error)
{
    char item[2 * CAIRN_NAME_BYTES];

    for (;; at++) {
        size_t bytes = item_bytes(at);
        if (bytes >= sizeof item || query->order_count == CAIRN_AGGREGATES_MAX) {
            return cairn_fail(error, CAIRN_E_INVALID, "--order-by: too long");
        }
        memcpy(item, at, bytes);
        item[bytes] = '\0';
        cairn_order_by *order = &query->order[query->order_count++];
        order->descending = cut_direction(item);
        cairn_status status = find_group(query, item, columns, &order->column)
                                  ? CAIRN_OK
                                  : find_aggregate(query, item, columns, &order->column, error);
        at += bytes;
        if (status != CAIRN_OK || *at == '\0') {
            return status;
        }
    }
}

cairn_status cairn_query_parse(cairn_query *query, const cairn_query_text *text, const cairn_columns *columns,
                               const cairn_holds *holds, cairn_error *error)
{
    const char *at = text->aggregates == NULL ? "count" : text->aggregates;
    cairn_status status = CAIRN_OK;

    memset(query, 0, sizeof *query);
    query->limit = text->limit;
    if (text->select != NULL) {
        status = parse_select(query, text, columns, error);
    } else if (text->group_by != NULL) {
        status = parse_groups(query, text->group_by, columns, error);
    }
    while (status == CAIRN_OK && !query->selects) {
        status = parse_aggregate(query, &at, columns, error);
        if (*at == '\0') {
            break;
        }
        at++;
    }
    for (uint32_t i = 0; i < query->value_count; i++) {
        query->value_holds[i] = holds == NULL ? CAIRN_HOLDS_UNKNOWN : holds[query->value_column[i]];
        query->of_numbers[i] = cairn_holds_basic(query->value_holds[i]) == CAIRN_HOLDS_NUMBERS;
    }
    for (uint32_t i = query->selects; i < query->group_count && holds != NULL; i++) {
        query->group_holds[i] = holds[query->group_column[i]];
    }
    if (status == CAIRN_OK && text->order_by != NULL) {
        status = parse_order(query, text->order_by, columns, error);
    }
    if (status == CAIRN_OK && text->where != NULL) {
        status = cairn_expr_parse(&query->where, text->where, columns, holds, error);
    }
    if (status == CAIRN_OK && text->where != NULL) {
        if (text->comma) {
            cairn_expr_mend_decimals(query->where);
        }
        status = cairn_expr_bind(query->where, columns, holds, error);
    }
    return status;
}

void cairn_query_of_texts(cairn_query *query, const cairn_holds *holds)
{
    memset(query->numeric, 0, sizeof query->numeric);
    memset(query->needs, 0, sizeof query->needs);
    for (uint32_t i = 0; i < query->aggregate_count; i++) {
        const cairn_aggregate *a = &query->aggregate[i];
        const cairn_function *function = cairn_function_of(a);

        if (a->value == CAIRN_NO_VALUE) {
            continue;
        }
        cairn_holds held =
            function->text_needs == 0 ? CAIRN_HOLDS_NUMBERS : cairn_holds_basic(holds[query->value_column[a->value]]);
        if (held == CAIRN_HOLDS_TEXTS || held == CAIRN_HOLDS_UNKNOWN) {
            query->needs[a->value] |= function->text_needs;
            query->unsettled[a->value] = held == CAIRN_HOLDS_UNKNOWN;
        }
        if (held != CAIRN_HOLDS_TEXTS) {
            query->needs[a->value] |= function->needs;
            query->numeric[a->value] = query->numeric[a->value] || !function->takes_texts;
        }
    }
}

bool cairn_query_wants_numbers(const cairn_query *query, uint32_t value)
{
    bool wants = false;

    for (uint32_t i = 0; i < query->aggregate_count && !wants; i++) {
        const cairn_aggregate *a = &query->aggregate[i];

        wants = a->value == value && !cairn_function_of(a)->takes_texts && !cairn_query_is_text(query, a);
    }
    return wants;
}

static bool is_among(const uint32_t *columns, uint32_t count, uint32_t column)
{
    uint32_t i = 0;

    while (i < count && columns[i] != column) {
        i++;
    }
    return i < count;
}

bool cairn_query_names(const cairn_query *query, uint32_t column)
{
    const uint32_t *tested = NULL;
    uint32_t count = query->where == NULL ? 0 : cairn_expr_columns(query->where, &tested);

    return is_among(tested, count, column) || is_among(query->value_column, query->value_count, column) ||
           is_among(query->group_column, query->group_count, column);
}

bool cairn_query_orders_texts(const cairn_query *query, uint32_t column)
{
    bool orders = query->where != NULL && cairn_expr_orders_texts(query->where, column);

    for (uint32_t i = 0; i < query->order_count && !orders; i++) {
        uint32_t k = query->order[i].column;

        orders = k < query->group_count && query->group_column[k] == column;
    }
    for (uint32_t i = 0; i < query->aggregate_count && !orders; i++) {
        const cairn_aggregate *a = &query->aggregate[i];

        orders = a->value != CAIRN_NO_VALUE && query->value_column[a->value] == column &&
                 cairn_function_of(a)->is_end && cairn_query_is_text(query, a);
    }
    return orders;
}

void cairn_query_free(cairn_query *query)
{
    cairn_expr_free(query->where);
    memset(query, 0, sizeof *query);
}

void cairn_query_name(const cairn_query *query, uint32_t aggregate, const cairn_columns *columns, char *text,
                      size_t bytes)
{
    const cairn_aggregate *a = &query->aggregate[aggregate];
    const cairn_function *function = cairn_function_of(a);
    const char *kind = function->name;

    if (a->value == CAIRN_NO_VALUE) {
        (void)snprintf(text, bytes, "%s", kind);
    } else if (function->takes_share) {
        (void)snprintf(text, bytes, "%s(%s,%.9g)", kind, columns->name[query->value_column[a->value]], a->share);
    } else {
        (void)snprintf(text, bytes, "%s(%s)", kind, columns->name[query->value_column[a->value]]);
    }
}
