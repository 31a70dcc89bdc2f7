/* Rows of plain text: each has as many fields as the header, and no quotes but those around whole
 * fields. A piece of text is searched for the ends of all fields first. Then its rows are taken
 * many at a time. */
#include "extras/scan/read/front.h"

#include <stdlib.h>

enum {
    PIECE = 16 << 10, /* of text; it and its ends stay in the first cache */
    BEFORE = 8,       /* readable bytes before the first row: numbers are loaded by their ends */
    PAUSE_MAX = 64
};

typedef struct plain_text {
    const cairn_vectors *vectors;
    /* Pieces that are not tried after one that was not plain, twice as many each time; and those of
     * them that are left. */
    uint32_t pause, paused;
    uint8_t is_blank[UINT8_MAX + 1]; /* cairn_csv_is_blank_byte of each byte */
    /* Ends of fields. The first one is that of the row before the piece. */
    uint32_t end[1 + PIECE + CAIRN_CSV_SLACK];
} plain_text;

/* Field c of row r ends at end[r * columns + c], and begins behind the end before. */
typedef struct plain_rows {
    row_batch batch;
    const char *text;
    const uint32_t *end;
    uint32_t columns;
    bool quoted;             /* fields may be in quotes */
    bool has_comments;       /* a row but the first may begin with # */
    bool may_have_blanks;    /* a row but the first begins as a blank one would */
    const uint8_t *is_blank; /* of plain_text */
} plain_rows;

static const plain_rows *plain_of(const row_batch *batch)
{
    return (const plain_rows *)(const void *)batch;
}

plain_text *reader_open_plain(char delimiter)
{
    plain_text *plain = malloc(sizeof *plain);

    if (plain != NULL) {
        plain->vectors = cairn_vectors_best();
        plain->pause = plain->paused = 0;
        plain->end[0] = UINT32_MAX;
        for (size_t c = 0; c < sizeof plain->is_blank; c++) {
            plain->is_blank[c] = cairn_csv_is_blank_byte((char)c, delimiter);
        }
    }
    return plain;
}

static inline cairn_field field_at(const plain_rows *r, size_t row, uint32_t column)
{
    const uint32_t *end = r->end + row * r->columns + column;
    uint32_t from = end[-1] + 1, behind = *end;

    behind -= column + 1 == r->columns && behind > from && r->text[behind - 1] == '\r';
    if (r->quoted && behind > from && r->text[from] == '"') {
        from++;
        behind--;
    }
    return (cairn_field){r->text + from, behind - from};
}

/* ---------------------------------------------------------------- columns */

INSTANCE void load_words(row_work *work, const plain_rows *r, uint32_t column, const uint16_t *chosen, uint32_t count,
                         bool last)
{
    const char *const text = r->text - 8;
    const uint32_t *const ends = r->end + column;
    const size_t columns = r->columns;

    for (uint32_t i = 0; i < count; i++) {
        const uint32_t *end = ends + row_at(chosen, i) * columns;
        uint32_t behind = *end;

        /* Behind an empty field, text[behind + 7] is the delimiter before it. */
        behind -= last && text[behind + 7] == '\r';
        memcpy(&work->word[i], text + behind, 8);
        work->length[i] = behind - end[-1] - 1;
    }
}

static void load_quoted_words(row_work *work, const plain_rows *r, uint32_t column, const row_selection *some)
{
    for (uint32_t i = 0; i < some->count; i++) {
        cairn_field field = field_at(r, row_at(some->chosen, i), column);

        memcpy(&work->word[i], field.text + field.bytes - 8, 8);
        work->length[i] = (uint32_t)field.bytes;
    }
}

static bool read_numbers(cairn_reader *reader, const row_selection *some, uint32_t slot)
{
    const plain_rows *r = plain_of(some->batch);
    const uint32_t column = reader->column_of[slot], count = some->count;
    const uint16_t *chosen = some->chosen;
    row_work *work = reader->work;

    if (r->quoted) {
        load_quoted_words(work, r, column, some);
    } else if (column + 1 == r->columns && r->text[r->end[column] - (size_t)1] == '\r') {
        /* Without one at the end of the first row there is hardly one elsewhere: that number is odd
         * then. */
        chosen == NULL ? load_words(work, r, column, NULL, count, true)
                       : load_words(work, r, column, chosen, count, true);
    } else {
        chosen == NULL ? load_words(work, r, column, NULL, count, false)
                       : load_words(work, r, column, chosen, count, false);
    }
    return reader->plain->vectors->numbers(work->word, work->length, count, work->value, work->odd);
}

/* all_between: all that lies between two ends is the field. Copies of what the loop needs stay in
 * registers, which they would not behind pointers. */
INSTANCE void load_texts(const row_selection *some, uint32_t column, cairn_field *text, size_t stride, bool all_between)
{
    const plain_rows r = *plain_of(some->batch);
    const uint16_t *const chosen = some->chosen;
    const size_t count = some->count;

    for (size_t i = 0; i < count; i++, text += stride) {
        const uint32_t *end = r.end + row_at(chosen, i) * r.columns + column;
        const uint32_t from = end[-1] + 1;

        *text = all_between ? (cairn_field){r.text + from, *end - from} : field_at(&r, row_at(chosen, i), column);
    }
}

static void find_texts(cairn_reader *reader, const row_selection *some, uint32_t slot, cairn_field *text, size_t stride)
{
    const plain_rows *r = plain_of(some->batch);
    const uint32_t column = reader->column_of[slot];

    if (!r->quoted && column + 1 != r->columns) {
        load_texts(some, column, text, stride, true);
    } else {
        load_texts(some, column, text, stride, false);
    }
    reader_clean_texts(reader, slot, text, some->count, stride);
}

/* ---------------------------------------------------------------- groups of one column */

/* What loops over keys need, for registers. */
typedef struct key_source {
    const plain_rows *rows;
    const char *text;
    const uint32_t *ends;
    size_t columns;
    uint32_t column;
} key_source;

typedef struct text_key {
    const char *text;
    uint64_t first, second;
    uint32_t bytes;
} text_key;

static key_source keys_of(const cairn_reader *reader, const plain_rows *r)
{
    const uint32_t column = reader->query->group_column[0];

    return (key_source){r, r->text, r->end + column, r->columns, column};
}

/* Whether all that lies between two ends is the field. */
static bool is_all_between(const cairn_reader *reader, const plain_rows *r)
{
    return !r->quoted && reader->query->group_column[0] + 1 != r->columns;
}

/* false: it is not in two words. */
INSTANCE bool load_key(const key_source *from, size_t row, bool all_between, text_key *key)
{
    const uint32_t *end = from->ends + row * from->columns;
    uint32_t start = end[-1] + 1;

    key->text = from->text + start;
    key->bytes = *end - start;
    if (!all_between) {
        cairn_field field = field_at(from->rows, row, from->column);
        key->text = field.text;
        key->bytes = (uint32_t)field.bytes;
    }
    if (__builtin_expect(key->bytes > KEY_BYTES, 0)) {
        return false;
    }
    cairn_groups_words(key->text, key->bytes, &key->first, &key->second);
    return true;
}

/* Not at the first look: a long key, one whose place another one has, a new one, or one that
 * changes when it is cleaned. */
static __attribute__((noinline)) cairn_group *find_in_table(cairn_reader *reader, cairn_groups *groups, const char *key,
                                                            uint32_t bytes)
{
    const cairn_field clean = cairn_field_clean((cairn_field){key, bytes}, reader->cleaning[reader->group_slot[0]]);

    return cairn_groups_find(groups, clean.text, (uint32_t)clean.bytes);
}

/* Most rows find their group at the first look. What that needs is in registers, and everything
 * else out of the way. */
INSTANCE cairn_status find_by_text(cairn_reader *reader, cairn_groups *groups, const row_selection *some,
                                   const uint16_t *chosen, bool all_between)
{
    const key_source from = keys_of(reader, plain_of(some->batch));
    const uint32_t count = some->count;
    const size_t stride = groups->stride;
    const char *const entries = groups->entries - stride; /* slots hold index + 1 */
    const uint32_t *slots = groups->slots;
    unsigned shift = groups->slot_shift;
    cairn_group **const group = reader->work->group;

    for (uint32_t i = 0; i < count; i++) {
        cairn_group *found = NULL;
        text_key key;

        if (__builtin_expect(load_key(&from, row_at(chosen, i), all_between, &key), 1)) {
            uint32_t index = slots[cairn_groups_slot(key.first, key.second, shift)];
            found = (cairn_group *)(uintptr_t)(entries + index * stride);
            if (__builtin_expect(index == 0 || found->key.first != key.first || found->key.last != key.second ||
                                     found->key.bytes != key.bytes,
                                 0)) {
                found = NULL;
            }
        }
        if (__builtin_expect(found == NULL, 0)) {
            found = find_in_table(reader, groups, key.text, key.bytes);
            if (found == NULL) {
                return CAIRN_E_NOMEM;
            }
            slots = groups->slots;
            shift = groups->slot_shift;
        }
        found->rows++;
        group[i] = found;
    }
    return CAIRN_OK;
}

static cairn_status find_groups(cairn_reader *reader, cairn_groups *groups, const row_selection *some)
{
    if (reader->query->group_count != 1 || reader->query->selects) {
        return CAIRN_E_AGAIN;
    }
    return !is_all_between(reader, plain_of(some->batch)) ? find_by_text(reader, groups, some, some->chosen, false)
           : some->chosen == NULL                         ? find_by_text(reader, groups, some, NULL, true)
                                                          : find_by_text(reader, groups, some, some->chosen, true);
}

/* ---------------------------------------------------------------- groups in front */

static void clear_sums(front_group *group)
{
    group->sum = 0;
    group->rows = 0;
    group->low = INT64_MAX;
    group->high = INT64_MIN;
}

static uint64_t rows_of(const front_group *group)
{
    return group->rows;
}

static void add_to_table(const cairn_reader *reader, cairn_group *to, const front_group *from)
{
    to->rows += from->rows;
    if (reader->query->value_count > 0) {
        cairn_cell_add_many(&to->cell[0], from->rows, from->sum, from->low, from->high);
    }
}

static const front_form text_form = {.clear = clear_sums, .rows = rows_of, .find = find_in_table, .add = add_to_table};

/* Returns how many rows are aside. */
INSTANCE uint32_t sum_by_text(cairn_reader *reader, const row_selection *some, const uint16_t *chosen, uint32_t aside,
                              bool all_between)
{
    const key_source from = keys_of(reader, plain_of(some->batch));
    const uint32_t count = some->count;
    const int64_t *const values = reader->work->value;
    row_front *const front = reader->front;
    front_group *const table = front->group;

    for (size_t i = 0; i < count; i++) {
        const size_t row = row_at(chosen, i);
        text_key key;
        front_group *group = __builtin_expect(load_key(&from, row, all_between, &key), 1)
                                 ? front_find(front, table, key.first, key.second, key.bytes)
                                 : front_find_long(front, key.text, key.bytes);

        if (__builtin_expect(group == NULL, 0)) {
            reader->work->aside[aside++] = (uint16_t)row;
            continue;
        }
        int64_t value = values[i];
        group->rows++;
        group->sum += value;
        /* A new one is not rare, as they begin anew with every chunk. */
        group->low = value < group->low ? value : group->low;
        group->high = value > group->high ? value : group->high;
    }
    return aside;
}

/* Each has the registers for itself. */
#define SUM_BY_TEXT(name, rows_chosen, all_between)                                                                    \
    static __attribute__((noinline)) uint32_t name(cairn_reader *reader, const row_selection *some, uint32_t aside)    \
    {                                                                                                                  \
        return sum_by_text(reader, some, rows_chosen, aside, all_between);                                             \
    }
SUM_BY_TEXT(sum_all, NULL, true)
SUM_BY_TEXT(sum_chosen, reader->work->chosen, true)
SUM_BY_TEXT(sum_fields, some->chosen, false)

static void sum(cairn_reader *reader, row_selection *some)
{
    const plain_rows *r = plain_of(some->batch);
    uint32_t aside = 0;

    if (reader->query->group_count != 1 || !front_is_ready(reader->front, &text_form)) {
        return;
    }
    if (reader->query->value_count > 0 && read_numbers(reader, some, reader->value_slot[0])) {
        aside = front_put_odd_aside(reader->work, some);
        if (aside == UINT32_MAX) {
            return;
        }
    }
    aside = (!is_all_between(reader, r) ? sum_fields
             : some->chosen == NULL     ? sum_all
                                        : sum_chosen)(reader, some, aside);
    *some = (row_selection){some->batch, reader->work->aside, aside};
}

static const row_source plain_source = {
    .numbers = read_numbers, .texts = find_texts, .sum = sum, .find_groups = find_groups};

/* ---------------------------------------------------------------- pieces */

/* The last byte of each row and the first of the next one are loaded at once. The low byte of the
 * result is 0 if all rows end with a line feed. The subtraction borrows if a # follows, and unless
 * `exact` also for a quote or a space, which saves an instruction a row. Also sets
 * r->may_have_blanks. */
INSTANCE uint32_t look_at_ends(plain_rows *r, uint32_t lines, bool exact)
{
    const uint8_t *const is_blank = r->is_blank;
    uint8_t blanks = 0;
    const unsigned char *const text = (const unsigned char *)r->text;
    const size_t columns = r->columns;
    const uint32_t *end = r->end + columns - 1;
    uint32_t seen = 0;

#pragma GCC unroll 8
    for (uint32_t i = 0; i < lines; i++) {
        const unsigned char *at = text + *end;
        const uint32_t two = (uint32_t)(at[0] | at[1] << 8);

        seen |= exact ? (two ^ ('\n' | '#' << 8)) - 0x100 : two - ('\n' | ('#' + 1) << 8);
        blanks |= is_blank[at[1]];
        end += columns;
    }
    r->may_have_blanks = blanks != 0;
    return seen;
}

/* Whether all rows of the piece that are whole are plain. */
static bool is_plain(plain_rows *r, const cairn_ends *ends)
{
    if (ends->quoted || ends->count / r->columns != ends->lines) {
        return false;
    }
    /* With as many line feeds as rows, and one at the end of each, there is none inside of any. */
    uint32_t seen = r->quoted ? look_at_ends(r, ends->lines, true) : look_at_ends(r, ends->lines, false);

    r->has_comments = seen > UINT16_MAX;
    return (seen & 0xff) == 0;
}

/* Of the first `count` rows, which are plain. */
static bool has_blank_row(const plain_rows *r, uint32_t count, char delimiter)
{
    for (uint32_t i = 0; i < count && (i == 0 || r->may_have_blanks); i++) {
        const uint32_t *const end = r->end + (size_t)i * r->columns;

        if (cairn_csv_is_blank(r->text + (uint32_t)(end[-1] + 1), r->text + end[r->columns - 1], delimiter)) {
            return true;
        }
    }
    return false;
}

/* Of the first `count` rows. */
static void note_comments(cairn_groups *groups, const plain_rows *r, uint32_t count)
{
    for (uint32_t i = 0; i < (r->has_comments ? count : 1); i++) {
        if (r->text[(uint32_t)((r->end + (size_t)i * r->columns)[-1] + 1)] == '#') {
            cairn_note_add(&groups->comments, r->batch.block, r->batch.first + i, "", 0);
        }
    }
}

/* So many of `rows` begin before `stop`. */
static uint32_t rows_before(const plain_rows *r, uint32_t rows, size_t stop)
{
    while (rows > 1 && r->end[(size_t)(rows - 1) * r->columns - 1] + (size_t)1 >= stop) {
        rows--;
    }
    return rows;
}

/* `count` whole rows. Returns their bytes. */
static size_t take_piece(cairn_reader *reader, cairn_groups *groups, plain_rows *r, uint32_t count,
                         cairn_status *status)
{
    const uint32_t most = reader->work->rows_most;

    note_comments(groups, r, count);
    while (count > 0 && *status == CAIRN_OK) {
        r->batch.count = count < most ? count : most;
        *status = reader_take_rows(reader, groups, &r->batch);
        groups->rows += r->batch.count;
        r->batch.first += r->batch.count;
        r->end += (size_t)r->batch.count * r->columns;
        count -= r->batch.count;
    }
    return r->end[-1] + (size_t)1;
}

cairn_status reader_take_plain(cairn_reader *reader, const char *text, size_t bytes, size_t limit, size_t *at,
                               size_t *until, uint32_t block, uint64_t *rows, cairn_groups *groups)
{
    plain_text *plain = reader->plain;
    const char delimiter = reader->plan->delimiter;
    const bool skips_blank_rows = reader_skips_blank_rows(reader, block);
    cairn_status status = CAIRN_OK;
    bool quoted = false;

    while (*at >= BEFORE && *at < limit && plain->paused == 0 && status == CAIRN_OK) {
        uint32_t piece = bytes - *at < PIECE ? (uint32_t)(bytes - *at) : PIECE;
        cairn_ends ends = {.quoted = true};

        if (!quoted) {
            ends = plain->vectors->ends(text + *at, piece, delimiter, plain->end + 1);
            quoted = ends.quoted;
        }
        if (quoted) { /* and so are the next pieces, probably */
            ends = plain->vectors->ends_quoted(text + *at, piece, delimiter, plain->end + 1);
        }
        plain_rows r = {.batch = {.source = &plain_source, .block = block, .first = *rows},
                        .text = text + *at,
                        .end = plain->end + 1,
                        .columns = reader->plan->columns.count,
                        .quoted = quoted,
                        .is_blank = plain->is_blank};
        if (!is_plain(&r, &ends) || (skips_blank_rows && has_blank_row(&r, ends.lines, delimiter))) {
            plain->pause = plain->pause < PAUSE_MAX ? plain->pause * 2 + 1 : PAUSE_MAX;
            plain->paused = plain->pause;
        } else if (ends.lines == 0) { /* the piece ends before the row does */
            plain->paused = 1;
        } else {
            plain->pause = 0;
            *at += take_piece(reader, groups, &r, rows_before(&r, ends.lines, limit - *at), &status);
            *rows = r.batch.first;
        }
    }
    *until = *at < BEFORE ? BEFORE : *at + PIECE;
    *until = *until < limit ? *until : limit;
    plain->paused -= plain->paused > 0;
    return status;
}
