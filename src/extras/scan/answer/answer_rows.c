/* Rows of the answer: what is in them, and which of two comes first.
 *
 * A row has a rank: a whole number that most rows are told apart by without a look at them. */
#include "extras/scan/answer/answer_parts.h"

#include <stdlib.h>

static void split_key(const cairn_answer_rows *a, row *r)
{
    const char *at = r->groups->keys + r->group->key.at;

    if (a->query->group_count == 1) {
        r->key[0] = (cairn_field){at, r->group->key.bytes};
        return;
    }
    const char *end = at + r->group->key.bytes;
    for (uint32_t i = 0; i < a->query->group_count; i++) {
        size_t bytes = 0;
        for (unsigned k = 0; k < 4 && end - at >= 4; k++) {
            bytes |= (size_t)(unsigned char)at[k] << (8 * k);
        }
        at += end - at >= 4 ? 4 : end - at;
        bytes = bytes > (size_t)(end - at) ? (size_t)(end - at) : bytes;
        r->key[i] = (cairn_field){at, bytes};
        at += bytes;
    }
}

/* A missing value is no number, and comes before them, as it comes before all texts. */
static int compare_numbers(cairn_number a, cairn_number b)
{
    bool has_a = a.kind != CAIRN_NUMBER_NONE, has_b = b.kind != CAIRN_NUMBER_NONE;

    return has_a && has_b ? cairn_number_compare(a, b) : (int)has_a - (int)has_b;
}

static int compare_keys(const cairn_answer_rows *about, const row *a, const row *b, uint32_t i)
{
    int order = about->numeric[i] ? compare_numbers(a->number[i], b->number[i]) : 0;

    return order != 0 ? order : cairn_text_compare(a->key[i], b->key[i]);
}

cairn_values answer_values(const row *r, const cairn_aggregate *aggregate)
{
    cairn_values values = {.share = aggregate->share};

    if (r->group != NULL) {
        values.rows = r->group->rows;
    }
    if (r->group != NULL && aggregate->value != CAIRN_NO_VALUE) {
        values.cell = &r->group->cell[aggregate->value];
        values.sketch = r->groups->shape.needs[aggregate->value] == 0
                            ? NULL
                            : *cairn_groups_sketch(r->groups, r->group, aggregate->value);
    }
    return values;
}

bool answer_value(const row *r, const cairn_aggregate *aggregate, double *value)
{
    const cairn_values values = answer_values(r, aggregate);

    return cairn_function_value(cairn_function_of(aggregate), &values, value);
}

/* What is the same double may still differ. Both have a value. */
static int compare_exactly(const cairn_answer_rows *about, const row *a, const row *b, uint32_t column)
{
    const cairn_aggregate *aggregate = &about->query->aggregate[column - about->query->group_count];
    const cairn_function *function = cairn_function_of(aggregate);

    if (function->compare == NULL) {
        return 0;
    }
    const cairn_values left = answer_values(a, aggregate), right = answer_values(b, aggregate);
    return function->compare(&left, &right);
}

/* The text of an aggregate as it is kept and ordered: a time has its key in front. */
static cairn_field kept_text(const cairn_answer_rows *a, const row *r, uint32_t k)
{
    if (!answer_has_text(a, k)) {
        return (cairn_field){"", 0};
    }
    const cairn_aggregate *aggregate = &a->query->aggregate[k - a->query->group_count];
    const cairn_values values = answer_values(r, aggregate);

    return values.sketch == NULL ? (cairn_field){"", 0} : cairn_function_of(aggregate)->text(values.sketch);
}

/* By the i-th thing that the query orders by. */
static int compare_ordered(const cairn_answer_rows *about, const row *a, const row *b, uint32_t i)
{
    const cairn_order_by *by = &about->query->order[i];
    order_value left = a->order[i], right = b->order[i];
    int order;

    if (left.missing || right.missing) {
        return (int)left.missing - (int)right.missing;
    }
    if (by->column < about->query->group_count) {
        order = compare_keys(about, a, b, by->column);
    } else if (answer_has_text(about, by->column)) {
        order = cairn_text_compare(kept_text(about, a, by->column), kept_text(about, b, by->column));
    } else {
        order = (left.value > right.value) - (left.value < right.value);
        order = order != 0 ? order : compare_exactly(about, a, b, by->column);
    }
    return by->descending ? -order : order;
}

static int compare_rows(const cairn_answer_rows *about, const row *a, const row *b)
{
    int order = 0;

    for (uint32_t i = 0; i < about->query->order_count && order == 0; i++) {
        order = compare_ordered(about, a, b, i);
    }
    for (uint32_t i = 0; i < about->query->group_count && order == 0; i++) {
        order = compare_keys(about, a, b, i);
    }
    return order;
}

bool answer_has_text(const cairn_answer_rows *a, uint32_t k)
{
    return k < a->query->group_count || cairn_query_is_text(a->query, &a->query->aggregate[k - a->query->group_count]);
}

cairn_field answer_text(const cairn_answer_rows *a, const row *r, uint32_t k)
{
    if (k < a->query->group_count) {
        return r->key[k];
    }
    const cairn_aggregate *aggregate = &a->query->aggregate[k - a->query->group_count];
    cairn_field text = kept_text(a, r, k);

    if (text.bytes >= CAIRN_TIME_KEY_BYTES && cairn_function_of(aggregate)->is_end &&
        cairn_query_has_time_keys(a->query, aggregate->value)) {
        return (cairn_field){text.text + CAIRN_TIME_KEY_BYTES, text.bytes - CAIRN_TIME_KEY_BYTES};
    }
    return text;
}

/* ---------------------------------------------------------------- the rank */

/* The first bytes of a text as a number. */
static uint64_t rank_of_text(cairn_field field)
{
    unsigned char bytes[8] = {0};
    uint64_t rank = 0;

    memcpy(bytes, field.text, field.bytes < sizeof bytes ? field.bytes : sizeof bytes);
    for (size_t i = 0; i < sizeof bytes; i++) {
        rank = rank << 8 | bytes[i];
    }
    return rank;
}

/* The bits of a double, so that their order is that of the numbers. */
static uint64_t rank_of_double(double value)
{
    const uint64_t sign = UINT64_C(1) << 63;
    uint64_t bits;

    value += 0.0; /* no -0 */
    memcpy(&bits, &value, sizeof bits);
    return (bits & sign) != 0 ? ~bits : bits | sign;
}

/* A missing number comes first. The nearest double never changes the order of two. */
static uint64_t rank_of_number(cairn_number number)
{
    return number.kind == CAIRN_NUMBER_NONE    ? 0
           : number.kind == CAIRN_NUMBER_FIXED ? rank_of_double(cairn_fixed_to_double(number.fixed))
                                               : rank_of_double(number.wide);
}

static uint64_t rank_of_key(const cairn_answer_rows *a, const row *r, uint32_t k)
{
    return a->numeric[k] ? rank_of_number(r->number[k]) : rank_of_text(r->key[k]);
}

/* Never lower than that of a row that comes before this one. */
static uint64_t rank_of(const cairn_answer_rows *a, const row *r)
{
    if (a->query->order_count == 0) {
        return a->query->group_count > 0 && r->group != NULL ? rank_of_key(a, r, 0) : 0;
    }
    const cairn_order_by *by = &a->query->order[0];
    uint64_t rank;

    if (r->order[0].missing) {
        return UINT64_MAX;
    }
    if (by->column < a->query->group_count) {
        rank = rank_of_key(a, r, by->column);
    } else if (answer_has_text(a, by->column)) {
        rank = rank_of_text(kept_text(a, r, by->column));
    } else {
        rank = rank_of_double(r->order[0].value);
    }
    return by->descending ? ~rank : rank;
}

typedef struct places_of {
    const cairn_answer_rows *about;
    const row *row;
} places_of;

static int compare_places(const void *a, const void *b, void *context)
{
    const places_of *of = context;

    return compare_rows(of->about, &of->row[((const place *)a)->index], &of->row[((const place *)b)->index]);
}

/* Fill in the places of rows that are filled in themselves. */
static bool put_in_order(const cairn_answer_rows *a, rows *some)
{
    places_of of = {a, some->row};

    some->place = malloc((some->count + (size_t)1) * sizeof *some->place);
    for (uint32_t i = 0; i < some->count && some->place != NULL; i++) {
        some->place[i] = (place){rank_of(a, &some->row[i]), i};
    }
    return some->place != NULL && answer_sort_places(&some->place, some->count, compare_places, &of);
}

/* ---------------------------------------------------------------- rows are filled in */

/* Of numbers among texts the first one is not the smallest: that is worth a word. */
static void look_for_numbers(cairn_answer_rows *a, const row *r)
{
    for (uint32_t i = 0; i < a->query->aggregate_count; i++) {
        uint32_t value = a->query->aggregate[i].value;

        if (cairn_function_of(&a->query->aggregate[i])->is_end && !a->has_numbers[value]) {
            cairn_field field = answer_text(a, r, a->query->group_count + i);
            a->has_numbers[value] = cairn_number_parse(field.text, field.bytes).kind != CAIRN_NUMBER_NONE;
        }
    }
}

/* A key of column k as what it is ordered by. A time counts as its seconds, and its nanoseconds are
 * what it is more than those. */
static cairn_number number_of(cairn_answer_rows *a, uint32_t k, cairn_field key)
{
    const cairn_holds holds = a->query->group_holds[k];
    cairn_number number = cairn_number_parse(key.text, key.bytes);
    cairn_time time;

    /* Rows that are selected stay in the order of the files unless the query orders them. */
    if (number.kind == CAIRN_NUMBER_NONE && (a->ordered[k] || !a->query->selects) && holds != CAIRN_HOLDS_AMBIGUOUS &&
        cairn_time_parse(key.text, key.bytes, cairn_holds_order(holds), &time)) {
        a->times[k] = true;
        return (cairn_number){CAIRN_NUMBER_WIDE, time.nanoseconds, (double)time.seconds};
    }
    return number;
}

/* Everything about a row that its group says. A group column with a key that is a text, and no
 * number, is not numeric, for all rows. */
static void fill_row(cairn_answer_rows *a, row *r, const cairn_groups *groups, const cairn_group *group)
{
    r->groups = groups;
    r->group = group;
    if (group != NULL) {
        split_key(a, r);
    }
    for (uint32_t k = a->first; k < a->query->group_count && group != NULL; k++) {
        if (a->numeric[k]) {
            r->number[k] = number_of(a, k, r->key[k]);
            a->numeric[k] = r->number[k].kind != CAIRN_NUMBER_NONE || r->key[k].bytes == 0;
            a->some_numbers[k] = a->some_numbers[k] || r->number[k].kind != CAIRN_NUMBER_NONE;
        } else if (a->ordered[k] && !a->some_numbers[k]) {
            a->some_numbers[k] = number_of(a, k, r->key[k]).kind != CAIRN_NUMBER_NONE;
        }
    }
    look_for_numbers(a, r);
    for (uint32_t i = 0; i < a->query->order_count; i++) {
        uint32_t column = a->query->order[i].column;
        if (answer_has_text(a, column)) {
            r->order[i].missing = answer_text(a, r, column).bytes == 0;
        } else {
            const cairn_aggregate *by = &a->query->aggregate[column - a->query->group_count];
            r->order[i].missing = !answer_value(r, by, &r->order[i].value);
        }
    }
}

void answer_free_rows(rows *some)
{
    free(some->row);
    free(some->place);
    free(some->keys);
    free(some->numbers);
    free(some->order);
    *some = (rows){0};
}

static bool make_rows(const cairn_answer_rows *a, rows *some, uint32_t count)
{
    uint32_t keys = a->query->group_count, orders = a->query->order_count;

    *some = (rows){.row = calloc(count + (size_t)1, sizeof *some->row),
                   .keys = calloc((size_t)count * keys + 1, sizeof *some->keys),
                   .numbers = calloc((size_t)count * keys + 1, sizeof *some->numbers),
                   .order = calloc((size_t)count * orders + 1, sizeof *some->order),
                   .count = count};
    if (some->row == NULL || some->keys == NULL || some->numbers == NULL || some->order == NULL) {
        answer_free_rows(some);
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        some->row[i].key = some->keys + (size_t)i * keys;
        some->row[i].number = some->numbers + (size_t)i * keys;
        some->row[i].order = some->order + (size_t)i * orders;
    }
    return true;
}

/* Not every state can tell the answer, whatever comes: see cairn_function. */
static cairn_status check_known(const cairn_answer_rows *a, const cairn_groups *groups, const cairn_group *group)
{
    const row r = {.groups = groups, .group = group};

    for (uint32_t i = 0; i < a->query->aggregate_count; i++) {
        const cairn_aggregate *aggregate = &a->query->aggregate[i];
        const cairn_function *function = cairn_function_of(aggregate);

        if (function->unknown != NULL) {
            const cairn_values values = answer_values(&r, aggregate);
            const char *why = values.sketch == NULL
                                  ? NULL
                                  : function->unknown(values.sketch, cairn_query_is_text(a->query, aggregate));
            if (why != NULL) {
                return cairn_fail(a->error, CAIRN_E_INVALID, "%s: %s", function->name, why);
            }
        }
    }
    return CAIRN_OK;
}

cairn_status answer_sort_rows(cairn_answer_rows *a, const cairn_groups *groups, rows *some)
{
    bool nothing = groups->count == 0 && a->query->group_count == 0;

    if (!make_rows(a, some, nothing ? 1 : groups->count)) {
        return cairn_fail(a->error, CAIRN_E_NOMEM, "the rows of the answer");
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        cairn_status status = check_known(a, groups, cairn_groups_at(groups, i));
        if (status != CAIRN_OK) {
            return status;
        }
    }
    for (uint32_t i = 0; i < some->count; i++) {
        fill_row(a, &some->row[i], groups, nothing ? NULL : cairn_groups_at(groups, i));
    }
    return put_in_order(a, some) ? CAIRN_OK : cairn_fail(a->error, CAIRN_E_NOMEM, "the order of the rows");
}

uint64_t answer_limited(const cairn_answer_rows *a, uint64_t count)
{
    return a->query->limit > 0 && a->query->limit < count ? a->query->limit : count;
}

/* ---------------------------------------------------------------- rows that are not in memory */

/* A reader's row, which is freed with it. */
static row *lone_row(const cairn_answer_rows *a)
{
    uint32_t keys = a->query->group_count, orders = a->query->order_count;
    row *r = calloc(1, sizeof *r + keys * (sizeof *r->key + sizeof *r->number) + orders * sizeof *r->order);

    if (r != NULL) {
        r->key = (cairn_field *)(void *)(r + 1);
        r->number = (cairn_number *)(void *)(r->key + keys);
        r->order = (order_value *)(void *)(r->number + keys);
    }
    return r;
}

static cairn_status load_row(void *context, cairn_run_reader *reader, uint64_t *rank)
{
    cairn_answer_rows *a = context;

    if (reader->context == NULL) {
        reader->context = lone_row(a);
    }
    if (reader->context == NULL) {
        return CAIRN_E_NOMEM;
    }
    fill_row(a, reader->context, &reader->one, cairn_groups_one(&reader->one));
    *rank = rank_of(a, reader->context);
    return CAIRN_OK;
}

static int compare_loaded(void *context, const cairn_run_reader *a, const cairn_run_reader *b)
{
    return compare_rows(context, a->context, b->context);
}

cairn_merge_order answer_order(cairn_answer_rows *a)
{
    return (cairn_merge_order){.compare = compare_loaded, .loaded = load_row, .context = a};
}

/* ---------------------------------------------------------------- */

void answer_begin(cairn_answer_rows *a, cairn_shape shape, const cairn_query *query, cairn_error *error)
{
    *a = (cairn_answer_rows){.query = query, .shape = shape, .first = query->selects, .error = error};
    for (uint32_t i = a->first; i < query->group_count; i++) {
        a->numeric[i] = true;
    }
    for (uint32_t i = 0; i < query->order_count; i++) {
        if (query->order[i].column < query->group_count) {
            a->ordered[query->order[i].column] = true;
        }
    }
}

void cairn_answer_free(cairn_answer_rows *a)
{
    if (a == NULL) {
        return;
    }
    if (a->merge != NULL) {
        cairn_merge_close(a->merge);
        free(a->merge);
    }
    cairn_runs_remove_files(&a->sorted);
    cairn_runs_free(&a->sorted);
    answer_free_rows(&a->rows);
    free(a);
}

void answer_rewind(cairn_answer_rows *a)
{
    a->at = 0;
    if (a->spill == NULL || a->status != CAIRN_OK) {
        return;
    }
    cairn_merge_close(a->merge);
    a->order = answer_order(a);
    a->status =
        cairn_merge_open(a->merge, a->sorted.run, a->sorted.count, cairn_all_slices, a->shape, &a->order, a->error);
}

const row *answer_next(cairn_answer_rows *a)
{
    const cairn_run_reader *reader = NULL;

    if (a->status != CAIRN_OK || a->at == a->count) {
        return NULL;
    }
    a->at++;
    if (a->spill == NULL) {
        return answer_row(&a->rows, a->at - 1);
    }
    a->status = cairn_merge_next(a->merge, &reader, a->error);
    return a->status == CAIRN_OK && reader != NULL ? reader->context : NULL;
}

void answer_name(const cairn_answer_rows *a, uint32_t column, char *text, size_t bytes)
{
    if (column < a->query->group_count) {
        (void)snprintf(text, bytes, "%s", a->columns->name[a->query->group_column[column]]);
    } else {
        cairn_query_name(a->query, column - a->query->group_count, a->columns, text, bytes);
    }
}
