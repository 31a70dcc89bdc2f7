/* Leases: which part of a block comes next, and where its rows begin and end. */
#include "extras/scan/read/front.h"

#include <stdlib.h>

/* ---------------------------------------------------------------- opening */

static uint32_t slot_for(cairn_reader *reader, uint32_t column)
{
    if (reader->slot_of[column] == UINT32_MAX) {
        reader->column_of[reader->slots] = column;
        reader->cleaning[reader->slots] = (uint8_t)cairn_plan_cleaning(reader->plan, column);
        reader->slot_of[column] = reader->slots++;
    }
    return reader->slot_of[column];
}

static value_use use_of(const cairn_query *query, uint32_t value)
{
    return query->needs[value] == CAIRN_NEEDS_SQUARES ? USE_SQUARES
           : query->needs[value] != 0                 ? USE_ANY
           : query->numeric[value]                    ? USE_NUMBER
                                                      : USE_COUNT;
}

/* Gives each column that the query names a slot. */
static void find_slots(cairn_reader *reader)
{
    const uint32_t columns = reader->plan->columns.count;
    const cairn_query *query = reader->query;
    const uint32_t *where = NULL;
    uint32_t where_count = query->where == NULL ? 0 : cairn_expr_columns(query->where, &where);

    memset(reader->slot_of, 0xff, (columns + (size_t)1) * sizeof *reader->slot_of);
    for (uint32_t i = 0; i < query->group_count; i++) {
        if (query->group_column[i] != CAIRN_POSITION) {
            reader->group_slot[i] = slot_for(reader, query->group_column[i]);
        }
    }
    for (uint32_t i = 0; i < query->value_count; i++) {
        reader->value_slot[i] = slot_for(reader, query->value_column[i]);
        reader->use[i] = use_of(query, i);
    }
    for (uint32_t i = 0; i < where_count; i++) {
        reader->where_slot[i] = slot_for(reader, where[i]);
    }
    for (uint32_t i = 0; i <= columns; i++) {
        reader->wanted[i] = reader->slot_of[i] != UINT32_MAX;
        reader->slot_of[i] = reader->wanted[i] ? reader->slot_of[i] : reader->slots;
    }
}

static bool make_parts(cairn_reader *reader)
{
    const size_t columns = reader->plan->columns.count, files = reader->plan->file_count;

    reader->slot_of = malloc((columns + 1) * sizeof *reader->slot_of);
    reader->wanted = calloc(columns + 1, sizeof *reader->wanted);
    reader->place = calloc(files + 1, sizeof *reader->place);
    reader->tried = calloc(files + 1, sizeof *reader->tried);
    if (reader->slot_of == NULL || reader->wanted == NULL || reader->place == NULL || reader->tried == NULL) {
        return false;
    }
    reader_find_near(reader);
    find_slots(reader);
    reader->work = reader_open_work(reader);
    reader->front = reader_open_front();
    reader->plain = reader_open_plain(reader->plan->delimiter);
    reader->any = reader->work == NULL ? NULL : reader_open_any(reader);
    return reader->any != NULL && reader->front != NULL && reader->plain != NULL && reader_open_columns(reader);
}

cairn_status cairn_reader_open(cairn_reader **out, const cairn_plan *plan, const cairn_query *query)
{
    cairn_reader *reader = calloc(1, sizeof *reader);

    if (reader == NULL) {
        return CAIRN_E_NOMEM;
    }
    reader->plan = plan;
    reader->query = query;
    reader->window.file = UINT32_MAX;
    for (int i = 0; i < OPEN_MAX; i++) {
        reader->open[i].fd = -1;
    }
    if (!make_parts(reader)) {
        cairn_reader_close(reader);
        return CAIRN_E_NOMEM;
    }
    *out = reader;
    return CAIRN_OK;
}

void cairn_reader_close(cairn_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    reader_close_files(reader);
    cairn_ahead_close(reader->ahead);
    reader_free_window(reader);
    reader_free_columns(reader);
    reader_close_any(reader->any);
    free(reader->plain);
    reader_close_front(reader->front);
    reader_close_work(reader->work);
    free(reader->slot_of);
    free(reader->wanted);
    free(reader->place);
    free(reader->tried);
    free(reader);
}

/* ---------------------------------------------------------------- rows of text */

cairn_status cairn_reader_rows(cairn_reader *reader, const char *text, size_t bytes, size_t limit, bool final,
                               uint32_t block, uint64_t *rows, cairn_groups *groups, size_t *next)
{
    cairn_status status = CAIRN_OK;
    size_t at = 0, taken = 1;

    while (at < limit && taken > 0 && status == CAIRN_OK) {
        size_t until = limit;

        status = reader_take_plain(reader, text, bytes, limit, &at, &until, block, rows, groups);
        if (at < limit && status == CAIRN_OK) {
            status = reader_take_any(reader, text + at, bytes - at, until - at, final, block, rows, groups, &taken);
            at += taken;
        }
    }
    *next = at;
    status = status == CAIRN_OK ? front_empty(reader, groups) : status;
    if (status != CAIRN_OK) {
        front_forget(reader->front);
    }
    return status;
}

/* ---------------------------------------------------------------- leases */

cairn_lease cairn_lease_begin(const cairn_plan *plan, uint32_t block, uint32_t start)
{
    const cairn_block *range = &plan->blocks[block];
    bool whole_file = range->end == CAIRN_BLOCK_OPEN_END;
    cairn_lease lease = {.block = block, .guessing = start == CAIRN_START_GUESS && !whole_file, .cursor = range->start};

    if (range->start == plan->files[range->file].data_start || start == CAIRN_CSV_ROW) {
        lease.at = CAIRN_LEASE_ROW;
    } else if (lease.guessing) {
        lease.at = CAIRN_LEASE_GUESS;
        lease.cursor--;
    } else {
        lease.at = CAIRN_LEASE_IN_STATE;
        lease.state = (cairn_csv_state)start;
    }
    return lease;
}

enum { SEEK_BYTES = 4096 };

/* Looks for the first row that starts in the block: mostly it is near. */
static cairn_status seek_row(cairn_reader *reader, cairn_lease *lease, size_t bytes, cairn_outcome *outcome,
                             cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[lease->block];
    bool guess = lease->at == CAIRN_LEASE_GUESS;
    uint64_t last = range->end - 1; /* a line feed from here on starts no row of this block */
    uint64_t to = last - lease->cursor > bytes ? lease->cursor + bytes : last;
    const char *text;

    cairn_status status = reader_look_at(reader, lease->block, lease->cursor, to, &text, error);
    if (status != CAIRN_OK) {
        return status;
    }
    size_t length = (size_t)(to - lease->cursor);
    size_t found = cairn_csv_next_row(guess ? CAIRN_CSV_PLAIN : lease->state, text, length, reader->plan->delimiter);
    if (guess) {
        const char *line = memchr(text, '\n', length);
        found = line == NULL ? SIZE_MAX : (size_t)(line - text) + 1;
    }
    if (found != SIZE_MAX) {
        lease->at = CAIRN_LEASE_ROW;
        lease->cursor += found;
    } else {
        lease->state = guess ? lease->state : cairn_csv_scan(lease->state, text, length, reader->plan->delimiter);
        lease->cursor = to;
    }
    *outcome = found == SIZE_MAX && to == last ? CAIRN_READ_DONE : CAIRN_READ_MORE;
    return CAIRN_OK;
}

/* The cursor is at the true row border behind the block's end. Would a guess have found it? */
static cairn_status check_guess(cairn_reader *reader, const cairn_lease *lease, cairn_outcome *outcome,
                                cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[lease->block];
    const char *text;

    *outcome = CAIRN_READ_DONE;
    if (!lease->guessing || lease->cursor == range->end) {
        return CAIRN_OK;
    }
    cairn_status status = reader_look_at(reader, lease->block, range->end - 1, lease->cursor, &text, error);
    if (status == CAIRN_OK && memchr(text, '\n', (size_t)(lease->cursor - range->end)) != NULL) {
        *outcome = CAIRN_READ_WRONG;
    }
    return status;
}

/* Takes rows from the cursor on, of about `want` bytes. *next: the bytes that were taken; 0: no row
 * is whole. *final: there is no more text. */
static cairn_status take_some(cairn_reader *reader, const cairn_lease *at, uint64_t to, uint64_t *rows,
                              cairn_groups *groups, size_t *next, bool *final, cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[at->block];
    const cairn_plan_file *file = &reader->plan->files[range->file];
    const char *text;
    cairn_status status;

    to = !cairn_plan_is_stream(file) && to > file->bytes ? file->bytes : to;
    status = reader_look_at(reader, at->block, at->cursor, to, &text, error);
    if (status != CAIRN_OK) {
        return status;
    }
    *final = to == file->bytes;
    if (cairn_plan_is_stream(file)) {
        const uint64_t end = reader->window.start + reader->window.bytes;

        *final = end < to;
        to = *final ? end : to;
    }
    uint64_t limit = to < range->end ? to : range->end;
    status = cairn_reader_rows(reader, text, (size_t)(to - at->cursor), (size_t)(limit - at->cursor), *final, at->block,
                               rows, groups, next);
    return status == CAIRN_OK ? status : cairn_fail(error, status, "%s: the table of groups", file->path);
}

cairn_status cairn_reader_step(cairn_reader *reader, cairn_lease *lease, cairn_groups *groups, size_t bytes,
                               cairn_outcome *outcome, cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[lease->block];
    const cairn_plan_file *file = &reader->plan->files[range->file];
    const bool is_stream = cairn_plan_is_stream(file);
    bool final = false;
    size_t next = 0, want = bytes < 1 ? 1 : bytes;

    if (file->compression == CAIRN_HDF5 && lease->rows == 0) {
        cairn_status status = reader_step_columns(reader, lease, groups, outcome, error);
        if (status != CAIRN_E_AGAIN) {
            return status;
        }
    }
    if (lease->at != CAIRN_LEASE_ROW) {
        return seek_row(reader, lease, want < SEEK_BYTES ? want : SEEK_BYTES, outcome, error);
    }
    while (next == 0 && !(is_stream && final)) { /* until at least one row is whole */
        uint64_t to = lease->cursor + want;
        if (to > range->end + BORDER_BYTES && want == bytes) {
            to = range->end + BORDER_BYTES;
        }
        cairn_status status = take_some(reader, lease, to, &lease->rows, groups, &next, &final, error);
        if (status == CAIRN_E_AGAIN) {
            *lease = cairn_lease_begin(reader->plan, lease->block, CAIRN_START_GUESS);
            *outcome = CAIRN_READ_AGAIN;
            return CAIRN_OK;
        }
        if (status != CAIRN_OK) {
            return status;
        }
        if (next == 0 && want > CAIRN_ROW_BYTES_MAX) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: the row at byte %llu is longer than %zu MiB", file->path,
                              (unsigned long long)lease->cursor, CAIRN_ROW_BYTES_MAX >> 20);
        }
        want = want < 4096 ? 4096 : want * 2;
    }
    lease->cursor += next;
    if (is_stream && final) { /* all that was left */
        *outcome = CAIRN_READ_DONE;
        return CAIRN_OK;
    }
    if (lease->cursor >= range->end) {
        return check_guess(reader, lease, outcome, error);
    }
    *outcome = CAIRN_READ_MORE;
    return CAIRN_OK;
}

cairn_status cairn_reader_scan(cairn_reader *reader, uint32_t block, cairn_csv_state *state, cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[block];
    const char *text;

    for (uint64_t at = range->start; at < range->end;) {
        uint64_t to = range->end - at > ((uint64_t)1 << 20) ? at + ((uint64_t)1 << 20) : range->end;
        cairn_status status = reader_look_at(reader, block, at, to, &text, error);
        if (status != CAIRN_OK) {
            return status;
        }
        *state = cairn_csv_scan(*state, text, (size_t)(to - at), reader->plan->delimiter);
        at = to;
    }
    return CAIRN_OK;
}
