/* The way of rows in hand: condition, groups, values. See batch.h. */
#include "extras/scan/read/batch.h"

#include <stdlib.h>

row_work *reader_open_work(const cairn_reader *reader)
{
    const cairn_query *query = reader->query;
    const uint32_t *column;
    uint32_t tested = query->where == NULL ? 0 : cairn_expr_columns(query->where, &column);
    uint32_t fields = query->group_count > tested ? query->group_count : tested;
    row_work *work = aligned_alloc(_Alignof(row_work), sizeof *work);

    if (work == NULL) {
        return NULL;
    }
    memset(work, 0, sizeof *work); /* sums read `value` also where nothing was asked for */
    work->tests_are_all = true;
    if (query->where != NULL) {
        work->test_count = cairn_expr_tests(query->where, work->test, &work->tests_are_all);
    }
    work->sums_one = !query->selects && query->group_count > 0 &&
                     (query->value_count == 0 || (query->value_count == 1 && reader->use[0] == USE_NUMBER));
    work->rows_most = fields * ROWS <= FIELDS ? ROWS : FIELDS / fields;
    return work;
}

void reader_close_work(row_work *work)
{
    if (work != NULL) {
        free(work->key);
        free(work);
    }
}

void reader_clean_texts(const cairn_reader *reader, uint32_t slot, cairn_field *text, uint32_t count, size_t stride)
{
    const unsigned how = reader->cleaning[slot];

    if (how == CAIRN_CLEAN_ABSENT) { /* every column of numbers: a loop of its own */
        for (; count > 0; count--, text += stride) {
            if (cairn_field_is_absent(*text)) {
                text->bytes = 0;
            }
        }
    }
    for (; count > 0 && how != 0; count--, text += stride) {
        *text = cairn_field_clean(*text, how);
    }
}

/* Of a query that selects. Each row is a group of its own, and those that come first are wanted. */
static void keep_first(const cairn_groups *groups, row_selection *some)
{
    uint64_t left = groups->most > groups->count ? groups->most - groups->count : 0;

    if (groups->most > 0 && some->count > left) {
        some->count = (uint32_t)left;
    }
}

cairn_status reader_take_rows(cairn_reader *reader, cairn_groups *groups, const row_batch *batch)
{
    const cairn_query *query = reader->query;
    row_selection some = {.batch = batch, .count = batch->count};

    if (query->where != NULL) {
        reader_filter(reader, groups, &some);
    }
    groups->selected += some.count;
    if (query->selects) {
        keep_first(groups, &some);
    } else if (reader->work->sums_one && batch->source->sum != NULL) {
        batch->source->sum(reader, &some);
    }
    if (some.count == 0) {
        return CAIRN_OK;
    }
    cairn_status status = reader_find_groups(reader, groups, &some);
    for (uint32_t i = 0; i < query->value_count && status == CAIRN_OK; i++) {
        status = reader_add_values(reader, groups, &some, i);
    }
    return status;
}
