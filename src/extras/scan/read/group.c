/* The groups of rows in hand: see batch.h. */
#include "extras/scan/read/batch.h"

#include "foundation/base/array.h"

/* Of a query that selects: rows are in the order of these. */
static void make_positions(row_work *work, const row_selection *some, size_t stride)
{
    for (uint32_t i = 0; i < some->count; i++) {
        uint64_t row = some->batch->first + row_at(some->chosen, i);

        for (unsigned k = 0; k < 4; k++) {
            work->position[i][k] = (char)(some->batch->block >> (24 - 8 * k));
        }
        for (unsigned k = 0; k < 8; k++) {
            work->position[i][4 + k] = (char)(row >> (56 - 8 * k));
        }
        work->field[i * stride] = (cairn_field){work->position[i], CAIRN_POSITION_BYTES};
    }
}

bool reader_make_key_room(row_work *work, size_t bytes)
{
    size_t need = bytes + CAIRN_CSV_SLACK;

    if (need > work->key_room) {
        if (need > UINT32_MAX || !CAIRN_RESIZE(work->key, need * 2)) {
            return false;
        }
        memset(work->key, 0, need * 2);
        work->key_room = need * 2;
    }
    return true;
}

/* The key of several columns is length and bytes of each (groups.h). */
static cairn_group *find_joined(row_work *work, cairn_groups *groups, const cairn_field *field, uint32_t columns)
{
    size_t need = 0, at = 0;

    for (uint32_t k = 0; k < columns; k++) {
        need += 4 + field[k].bytes;
    }
    if (!reader_make_key_room(work, need)) {
        return NULL;
    }
    char *const key = work->key;
    for (uint32_t k = 0; k < columns; k++) {
        uint32_t bytes = (uint32_t)field[k].bytes;

        for (unsigned i = 0; i < 4; i++) {
            key[at++] = (char)(bytes >> (8 * i));
        }
        if (bytes <= 16) {
            memcpy(key + at, field[k].text, 16); /* there is slack behind both */
        } else {
            memcpy(key + at, field[k].text, bytes);
        }
        at += bytes;
    }
    return cairn_groups_find(groups, key, (uint32_t)at);
}

cairn_group *reader_find_group(const cairn_reader *reader, cairn_groups *groups, const cairn_field *field)
{
    const uint32_t columns = reader->query->group_count;

    return columns == 1 ? cairn_groups_find(groups, field->text, (uint32_t)field->bytes)
                        : find_joined(reader->work, groups, field, columns);
}

static cairn_status find_all(cairn_reader *reader, cairn_groups *groups, const row_selection *some)
{
    static const char nothing[CAIRN_CSV_SLACK];
    cairn_group *all = cairn_groups_find(groups, nothing, 0);

    if (all == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < some->count; i++) {
        reader->work->group[i] = all;
    }
    all->rows += some->count;
    return CAIRN_OK;
}

cairn_status reader_find_groups(cairn_reader *reader, cairn_groups *groups, const row_selection *some)
{
    const cairn_query *query = reader->query;
    const row_source *source = some->batch->source;
    const uint32_t columns = query->group_count;
    row_work *work = reader->work;
    /* With room for all rows, no group moves in memory while they are looked up. */
    cairn_status status = cairn_groups_reserve(groups, some->count);

    if (status != CAIRN_OK || columns == 0) {
        return status != CAIRN_OK ? status : find_all(reader, groups, some);
    }
    status = source->find_groups == NULL ? CAIRN_E_AGAIN : source->find_groups(reader, groups, some);
    if (status != CAIRN_E_AGAIN) {
        return status;
    }
    for (uint32_t k = 0; k < columns; k++) {
        if (query->group_column[k] == CAIRN_POSITION) {
            make_positions(work, some, columns);
        } else {
            source->texts(reader, some, reader->group_slot[k], work->field + k, columns);
        }
    }
    for (uint32_t i = 0; i < some->count; i++) {
        cairn_group *group = reader_find_group(reader, groups, work->field + (size_t)i * columns);

        if (group == NULL) {
            return CAIRN_E_NOMEM;
        }
        group->rows++;
        work->group[i] = group;
    }
    return CAIRN_OK;
}
