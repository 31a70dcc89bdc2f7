/* The rows of which the condition is true. What it begins with is mostly tests of one column, which
 * are made for all rows in hand at once (cairn_expr_tests). */
#include "extras/scan/read/batch.h"

#include <stdlib.h>

static bool is_text(const cairn_field *field, const cairn_expr_test *test)
{
    return field->bytes == test->text.bytes && memcmp(field->text, test->text.text, field->bytes) == 0;
}

static void test_texts(cairn_reader *reader, row_selection *some, const cairn_expr_test *test)
{
    const row_source *source = some->batch->source;
    row_work *work = reader->work;
    uint32_t passed = 0;

    if (source->filter != NULL && source->filter(reader, some, test)) {
        return;
    }
    source->texts(reader, some, reader->where_slot[test->column], work->field, 1);
    for (uint32_t i = 0; i < some->count; i++) {
        const cairn_field *field = &work->field[i];

        work->chosen[passed] = work->chosen[i];
        passed += field->bytes != 0 && is_text(field, test) != test->inverted;
    }
    some->count = passed;
}

/* Rows whose number is odd go to work->aside, behind the *odd ones that are there. */
static void test_numbers(cairn_reader *reader, row_selection *some, const cairn_expr_test *test, uint32_t *odd)
{
    row_work *work = reader->work;
    const row_selection asked = {
        .batch = some->batch, .chosen = some->count == some->batch->count ? NULL : some->chosen, .count = some->count};
    bool any = some->batch->source->numbers(reader, &asked, reader->where_slot[test->column]);
    uint32_t passed = 0;

    for (uint32_t i = 0; i < some->count; i++) {
        bool within = (uint64_t)work->value[i] - (uint64_t)test->low <= test->span;
        uint16_t row = work->chosen[i];

        if (any) {
            work->aside[*odd] = row;
            *odd += work->odd[i] != 0;
        }
        work->chosen[passed] = row;
        passed += (within != test->inverted) & !work->odd[i];
    }
    some->count = passed;
}

/* The whole condition, row by row. rows: some->chosen, of which those that pass are left. */
static void ask(cairn_reader *reader, cairn_groups *groups, row_selection *some, uint16_t *rows)
{
    const cairn_expr *where = reader->query->where;
    const uint32_t *column;
    const uint32_t columns = cairn_expr_columns(where, &column);
    const cairn_field *field = reader->work->field;
    const cairn_plan *plan = reader->plan;
    const uint32_t block = some->batch->block;
    const cairn_time_unit *units = block < plan->block_count ? plan->files[plan->blocks[block].file].units : NULL;
    uint32_t passed = 0;

    for (uint32_t k = 0; k < columns; k++) {
        some->batch->source->texts(reader, some, reader->where_slot[k], reader->work->field + k, columns);
    }
    cairn_expr_row about = {.bad = groups->bad_where, .units = units, .block = block};
    const uint64_t first = some->batch->first;

    for (uint32_t i = 0; i < some->count; i++, field += columns) {
        about.field = field;
        about.noted = 0;
        about.row = first + rows[i];
        rows[passed] = rows[i];
        passed += cairn_expr_holds(where, &about);
    }
    some->count = passed;
}

/* Two lists in order become one, in `chosen`. */
static uint32_t join_lists(uint16_t *chosen, uint32_t count, const uint16_t *more, uint32_t more_count)
{
    uint32_t at = count + more_count, all = at;

    while (more_count > 0) {
        chosen[--at] = count > 0 && chosen[count - 1] > more[more_count - 1] ? chosen[--count] : more[--more_count];
    }
    return all;
}

static int by_number(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

void reader_filter(cairn_reader *reader, cairn_groups *groups, row_selection *some)
{
    row_work *work = reader->work;
    uint32_t odd = 0;

    for (uint32_t i = 0; i < some->count; i++) {
        work->chosen[i] = (uint16_t)i;
    }
    some->chosen = work->chosen;
    for (uint32_t i = 0; i < work->test_count && some->count > 0; i++) {
        const cairn_expr_test *test = &work->test[i];

        test->of_text ? test_texts(reader, some, test) : test_numbers(reader, some, test, &odd);
    }
    if (!work->tests_are_all && some->count > 0) {
        ask(reader, groups, some, work->chosen);
    }
    if (odd > 0) {
        row_selection rest = {.batch = some->batch, .chosen = work->aside, .count = odd};

        qsort(work->aside, odd, sizeof *work->aside, by_number);
        ask(reader, groups, &rest, work->aside);
        some->count = join_lists(work->chosen, some->count, work->aside, rest.count);
    }
}
