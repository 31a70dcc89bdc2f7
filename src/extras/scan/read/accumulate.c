/* Values of rows in hand, into the rows' groups: see batch.h. Numbers are read for all rows at
 * once; those that are odd are marked, and then added one by one. */
#include "extras/scan/read/batch.h"

cairn_status reader_add_text(const cairn_reader *reader, cairn_groups *groups, cairn_group *group, uint32_t value,
                             const cairn_field *field, const row_batch *batch, size_t row)
{
    int64_t fixed;

    if (field->bytes == 0) {
        groups->missing[value]++;
    } else if (reader->use[value] == USE_COUNT) {
        group->cell[value].present++;
    } else if (reader->use[value] == USE_NUMBER && cairn_number_quick(field->text, field->bytes, &fixed)) {
        cairn_cell_add(&group->cell[value], fixed);
    } else {
        return cairn_groups_add(groups, group, reader->query, value, field, batch->block, batch->first + row);
    }
    return CAIRN_OK;
}

/* Values one by one. marked: NULL, or which of them. */
static cairn_status add_marked(cairn_reader *reader, cairn_groups *groups, const row_selection *some, uint32_t value,
                               const uint8_t *marked)
{
    const row_source *source = some->batch->source;
    row_work *work = reader->work;
    uint16_t rows[ROWS], place[ROWS];
    row_selection those = {.batch = some->batch, .chosen = rows, .count = 0};
    cairn_status status = CAIRN_OK;

    if (source->add != NULL) {
        return source->add(reader, groups, some, value, marked);
    }
    for (uint32_t i = 0; i < some->count; i++) {
        if (marked == NULL || marked[i]) {
            rows[those.count] = (uint16_t)row_at(some->chosen, i);
            place[those.count++] = (uint16_t)i;
        }
    }
    const uint32_t count = those.count;
    source->texts(reader, &those, reader->value_slot[value], work->field, 1);
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = reader_add_text(reader, groups, work->group[place[i]], value, &work->field[i], some->batch, rows[i]);
    }
    return status;
}

/* Numbers whose variance is asked for. */
static cairn_status add_squares(row_work *work, cairn_groups *groups, uint32_t count, uint32_t value)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        if (work->odd[i]) {
            continue;
        }
        cairn_sketch *sketch = cairn_groups_make_sketch(groups, work->group[i], value);
        if (sketch == NULL) {
            return CAIRN_E_NOMEM;
        }
        cairn_cell_add(&work->group[i]->cell[value], work->value[i]);
        status =
            cairn_squares_add(&sketch->squares, (cairn_number){.kind = CAIRN_NUMBER_FIXED, .fixed = work->value[i]});
    }
    return status;
}

cairn_status reader_add_values(cairn_reader *reader, cairn_groups *groups, const row_selection *some, uint32_t value)
{
    row_work *work = reader->work;
    cairn_status status = CAIRN_OK;

    if (reader->use[value] != USE_NUMBER && reader->use[value] != USE_SQUARES) {
        return add_marked(reader, groups, some, value, NULL);
    }
    bool any = some->batch->source->numbers(reader, some, reader->value_slot[value]);
    if (reader->use[value] == USE_SQUARES) {
        status = add_squares(work, groups, some->count, value);
    } else if (!any) {
        for (uint32_t i = 0; i < some->count; i++) {
            cairn_cell_add(&work->group[i]->cell[value], work->value[i]);
        }
    } else {
        for (uint32_t i = 0; i < some->count; i++) {
            if (!work->odd[i]) {
                cairn_cell_add(&work->group[i]->cell[value], work->value[i]);
            }
        }
    }
    return any && status == CAIRN_OK ? add_marked(reader, groups, some, value, work->odd) : status;
}
