/* Rows of columns as they lie in HDF5 files: numbers, and texts of one width. Keys of groups are
 * put together of what lies in the columns. They become text when the table of groups gets them,
 * which is once a block. */
#include "extras/scan/read/front.h"
#include "extras/scan/read/native.h"
#include "extras/scan/table/shard.h"

#include <math.h>
#if defined(__SSE2__)
#include <emmintrin.h>
#endif

/* Rows whose numbers have fewer than 10^15 billionths: an int64 has room for 9223 of them. */
enum { CARRY_AFTER = 8192 };

typedef struct column_rows {
    row_batch batch;
    const char *const *values; /* [slots]: of the first row */
} column_rows;

static const char *column_at(const row_selection *some, uint32_t slot)
{
    return ((const column_rows *)(const void *)some->batch)->values[slot];
}

static const cairn_hdf5_raw *raw_of(const cairn_reader *reader, uint32_t slot)
{
    return &reader->columns.slot[slot].raw;
}

/* ---------------------------------------------------------------- texts */

/* room: for a number. */
static cairn_field text_of(const cairn_hdf5_raw *raw, unsigned cleaning, const char *at, char room[CAIRN_NUMBER_TEXT])
{
    int64_t whole;
    double real;

    if (raw->kind == CAIRN_RAW_TEXT) {
        return cairn_field_clean((cairn_field){at, strnlen(at, raw->width)}, cleaning);
    }
    if (raw->kind == CAIRN_RAW_I64) {
        memcpy(&whole, at, sizeof whole);
        return (cairn_field){room, cairn_whole_print(whole, room)};
    }
    memcpy(&real, at, sizeof real);
    room[0] = '\0';
    if (real == real) { /* NaN is missing */
        cairn_double_print(real, room);
    }
    return (cairn_field){room, strlen(room)};
}

static char *room_of(const cairn_reader *reader, uint32_t slot)
{
    return reader->columns.text + (size_t)slot * reader->work->rows_most * CAIRN_NUMBER_TEXT;
}

static void find_texts(cairn_reader *reader, const row_selection *some, uint32_t slot, cairn_field *text, size_t stride)
{
    const cairn_hdf5_raw *raw = raw_of(reader, slot);
    const char *values = column_at(some, slot);
    char *room = room_of(reader, slot);

    for (uint32_t i = 0; i < some->count; i++, room += CAIRN_NUMBER_TEXT) {
        text[i * stride] = text_of(raw, reader->cleaning[slot], values + row_at(some->chosen, i) * raw->width, room);
    }
}

/* ---------------------------------------------------------------- numbers */

static bool read_texts(row_work *work, const char *from, size_t width, const row_selection *some)
{
    bool any = false;

    for (uint32_t i = 0; i < some->count; i++) {
        const char *at = from + row_at(some->chosen, i) * width;

        work->odd[i] = !cairn_number_short(at, strnlen(at, width), &work->value[i]);
        any = any || work->odd[i] != 0;
    }
    return any;
}

/* The chosen ones of 8 bytes each, one behind the other. */
static const void *gather(void *to, const char *from, const row_selection *some)
{
    for (uint32_t i = 0; some->chosen != NULL && i < some->count; i++) {
        memcpy((char *)to + i * sizeof(double), from + some->chosen[i] * sizeof(double), sizeof(double));
    }
    return some->chosen == NULL ? from : to;
}

static bool read_numbers(cairn_reader *reader, const row_selection *some, uint32_t slot)
{
    const cairn_hdf5_raw *raw = raw_of(reader, slot);
    row_work *work = reader->work;

    if (raw->kind == CAIRN_RAW_TEXT) {
        return read_texts(work, column_at(some, slot), raw->width, some);
    }
    const void *from = gather(work->word, column_at(some, slot), some);
    return raw->kind == CAIRN_RAW_I64 ? cairn_native_fixed_i64(from, some->count, work->value, work->odd)
                                      : cairn_native_fixed_f64(from, some->count, INFINITY, work->value, work->odd);
}

static bool is_missing(const cairn_hdf5_raw *raw, const char *at)
{
    double real = 0;

    if (raw->kind == CAIRN_RAW_F64) {
        memcpy(&real, at, sizeof real);
    }
    return raw->kind == CAIRN_RAW_TEXT ? *at == '\0' : real != real;
}

/* A number is added without a text of it, unless its text is needed. */
static cairn_status add(cairn_reader *reader, cairn_groups *groups, const row_selection *some, uint32_t value,
                        const uint8_t *marked)
{
    const uint32_t slot = reader->value_slot[value];
    const cairn_hdf5_raw *raw = raw_of(reader, slot);
    const value_use use = reader->use[value];
    const bool is_number = use == USE_NUMBER && raw->kind != CAIRN_RAW_TEXT;
    char *room = room_of(reader, slot);
    cairn_native to = {.groups = groups, .query = reader->query, .value = value, .block = some->batch->block};
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < some->count && status == CAIRN_OK; i++) {
        const size_t row = row_at(some->chosen, i);
        const char *at = column_at(some, slot) + row * raw->width;

        if (marked != NULL && !marked[i]) {
            continue;
        }
        to.group = reader->work->group[i];
        if (is_number) {
            status = raw->kind == CAIRN_RAW_I64 ? cairn_native_one_i64(&to, at)
                                                : cairn_native_one_f64(&to, at, some->batch->first + row);
        } else if (use == USE_COUNT && (raw->kind != CAIRN_RAW_TEXT || reader->cleaning[slot] == 0)) {
            is_missing(raw, at) ? groups->missing[value]++ : to.group->cell[value].present++;
        } else {
            cairn_field field = text_of(raw, reader->cleaning[slot], at, room);

            status = reader_add_text(reader, groups, to.group, value, &field, some->batch, row);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the condition */

/* The lowest bytes of two words. */
static cairn_u128 lowest(size_t bytes)
{
    return bytes >= KEY_BYTES ? ~(cairn_u128)0 : ((cairn_u128)1 << 8 * bytes) - 1;
}

static inline cairn_u128 load_two(const char *at)
{
    cairn_u128 two;

    memcpy(&two, at, sizeof two);
    return two;
}

/* Short texts are compared as numbers. */
static bool filter(cairn_reader *reader, row_selection *some, const cairn_expr_test *test)
{
    const uint32_t slot = reader->where_slot[test->column];
    const cairn_hdf5_raw *raw = raw_of(reader, slot);
    const char *values = column_at(some, slot);
    const size_t width = raw->width, bytes = test->text.bytes;
    uint16_t *chosen = reader->work->chosen;
    char text[KEY_BYTES] = "";
    uint32_t passed = 0;

    if (raw->kind != CAIRN_RAW_TEXT || bytes >= KEY_BYTES || reader->cleaning[slot] != 0) {
        return false;
    }
    /* The text, and the zero behind it where there is room for one. */
    const cairn_u128 kept = lowest(bytes < width ? bytes + 1 : width);
    memcpy(text, test->text.text, bytes);
    const cairn_u128 wanted = load_two(text);
    for (uint32_t i = 0; i < some->count; i++) {
        const char *at = values + chosen[i] * width;
        bool same = (load_two(at) & kept) == wanted;

        chosen[passed] = chosen[i];
        passed += (*at != '\0') & (same != test->inverted);
    }
    some->count = passed;
    return true;
}

/* ---------------------------------------------------------------- keys */

typedef enum key_kind {
    KEY_ONE,   /* a column of numbers, or of texts of up to KEY_BYTES */
    KEY_WIDE,  /* a column of longer ones, of which some may be short */
    KEY_WORDS, /* several columns: their keys are in work->word and second */
    KEY_LONG   /* several columns, of more than KEY_BYTES */
} key_kind;

void reader_look_at_keys(cairn_reader *reader)
{
    const uint32_t columns = reader->query->selects ? 0 : reader->query->group_count;
    columns_state *c = &reader->columns;

    c->key_bytes = 0;
    for (uint32_t i = 0; i < columns; i++) {
        uint32_t width = raw_of(reader, reader->group_slot[i])->width;

        c->key_at[i] = c->key_bytes;
        /* The sum of so many columns does not overflow. */
        c->key_bytes += width < KEY_MOST ? width : KEY_MOST;
    }
    c->has_keys = c->key_bytes > 0 && (c->key_bytes < KEY_MOST || columns == 1);
    front_forget(reader->front); /* its keys may be of other columns */
}

static key_kind kind_of_keys(const cairn_reader *reader)
{
    bool is_short = reader->columns.key_bytes <= KEY_BYTES;

    return reader->query->group_count > 1 ? (is_short ? KEY_WORDS : KEY_LONG) : is_short ? KEY_ONE : KEY_WIDE;
}

/* KEY_WORDS: the keys to work->word and second. */
static void join_keys(cairn_reader *reader, const row_selection *some)
{
    row_work *work = reader->work;

    memset(work->word, 0, some->count * sizeof *work->word);
    memset(work->second, 0, some->count * sizeof *work->second);
    for (uint32_t k = 0; k < reader->query->group_count; k++) {
        const char *from = column_at(some, reader->group_slot[k]);
        const size_t width = raw_of(reader, reader->group_slot[k])->width;
        const cairn_u128 kept = lowest(width);
        const unsigned shift = 8 * reader->columns.key_at[k];

        for (uint32_t i = 0; i < some->count; i++) {
            cairn_u128 part = (load_two(from + row_at(some->chosen, i) * width) & kept) << shift;

            work->word[i] |= (uint64_t)part;
            work->second[i] |= (uint64_t)(part >> 64);
        }
    }
}

/* What loops over keys need, for registers. */
typedef struct key_source {
    const char *from; /* the column */
    size_t width;
    size_t ahead; /* so far behind an element is what is to be fetched meanwhile */
    uint64_t first_kept, second_kept;
    const uint64_t *first, *second; /* KEY_WORDS */
} key_source;

static key_source keys_of(const cairn_reader *reader, const row_selection *some)
{
    const uint32_t slot = reader->group_slot[0];
    const size_t width = raw_of(reader, slot)->width;
    const cairn_u128 kept = lowest(width);

    return (key_source){.from = column_at(some, slot),
                        .width = width,
                        .ahead = reader->columns.mapped == NULL ? 0 : CAIRN_SHARD_RUN * width,
                        .first_kept = (uint64_t)kept,
                        .second_kept = (uint64_t)(kept >> 64),
                        .first = reader->work->word,
                        .second = reader->work->second};
}

/* A key that is not in two words. */
static __attribute__((noinline)) front_group *find_long(cairn_reader *reader, const row_selection *some, size_t row)
{
    const columns_state *c = &reader->columns;
    row_work *work = reader->work;

    if (reader->query->group_count == 1) {
        const size_t width = raw_of(reader, reader->group_slot[0])->width;
        const char *at = column_at(some, reader->group_slot[0]) + row * width;

        return front_find_long(reader->front, at, (uint32_t)strnlen(at, width));
    }
    if (!reader_make_key_room(work, c->key_bytes)) {
        return NULL;
    }
    for (uint32_t i = 0; i < reader->query->group_count; i++) {
        const size_t width = raw_of(reader, reader->group_slot[i])->width;

        memcpy(work->key + c->key_at[i], column_at(some, reader->group_slot[i]) + row * width, width);
    }
    return front_find_long(reader->front, work->key, c->key_bytes);
}

/* The group in front of the i-th chosen row. NULL: there is no room for it. */
INSTANCE front_group *find_in_front(cairn_reader *reader, const row_selection *some, const key_source *from, size_t i,
                                    size_t row, front_group *table, key_kind kind)
{
    uint64_t first, second;

    if (kind == KEY_LONG) {
        return find_long(reader, some, row);
    }
    if (kind == KEY_WORDS) {
        return front_find(reader->front, table, from->first[i], from->second[i], KEY_BYTES);
    }
    const char *at = from->from + row * from->width;
    memcpy(&first, at, 8);
    memcpy(&second, at + 8, 8);
    __builtin_prefetch(at + from->ahead, 0, 2);
    if (kind == KEY_WIDE) {
        return __builtin_expect(at[KEY_BYTES] == '\0', 1) ? front_find(reader->front, table, first, second, KEY_BYTES)
                                                          : find_long(reader, some, row);
    }
    return front_find(reader->front, table, first & from->first_kept, second & from->second_kept, KEY_BYTES);
}

/* ---------------------------------------------------------------- sums in front */

static void clear_sums(front_group *group)
{
    group->sum = 0;
    group->carried = 0;
    group->real_low = group->minus_high = INFINITY;
}

static uint64_t rows_of(const front_group *group)
{
    return group->part_rows;
}

static cairn_group *find_in_table(cairn_reader *reader, cairn_groups *groups, const char *key, uint32_t bytes)
{
    cairn_field *field = reader->work->field;

    (void)bytes;
    for (uint32_t i = 0; i < reader->query->group_count; i++) {
        const uint32_t slot = reader->group_slot[i];

        field[i] = text_of(raw_of(reader, slot), reader->cleaning[slot], key + reader->columns.key_at[i],
                           room_of(reader, slot));
    }
    return reader_find_group(reader, groups, field);
}

static void add_to_table(const cairn_reader *reader, cairn_group *to, const front_group *from)
{
    const double ends[] = {from->real_low, -from->minus_high};
    cairn_i128 sum = from->carried * ((cairn_i128)1 << 32) + from->part;
    int64_t fixed[2];
    uint8_t odd[2];

    to->rows += from->part_rows;
    if (reader->query->value_count > 0) {
        sum *= raw_of(reader, reader->value_slot[0])->kind == CAIRN_RAW_I64 ? CAIRN_FIXED_ONE : 1;
        (void)cairn_native_fixed_f64(ends, 2, INFINITY, fixed, odd); /* they are */
        cairn_cell_add_many(&to->cell[0], from->part_rows, sum, fixed[0], fixed[1]);
    }
}

static const front_form column_form = {
    .clear = clear_sums, .rows = rows_of, .find = find_in_table, .add = add_to_table, .stays = true};

/* All but the lowest 32 bits of each sum go to `carried`. */
static void carry_sums(columns_state *c, row_front *front)
{
    for (uint32_t i = 0; i < front->count; i++) {
        front_group *group = &front->group[front->at[i]];

        group->carried += group->part >> 32;
        group->part &= UINT32_MAX;
    }
    c->added = 0;
}

/* Numbers for sums: to work->value, as what is added, and to work->real. Odd are also those that
 * are too large for that. */
static bool read_for_sums(cairn_reader *reader, const row_selection *some, uint32_t slot)
{
    const uint32_t count = some->count;
    row_work *work = reader->work;
    const void *from = gather(work->real, column_at(some, slot), some);
    bool any;

    if (raw_of(reader, slot)->kind == CAIRN_RAW_F64) {
        any = cairn_native_fixed_f64(from, count, CAIRN_NATIVE_SMALL, work->value, work->odd);
        memmove(work->real, from, count * sizeof *work->real);
        return any;
    }
    any = cairn_native_fixed_i64(from, count, work->value, work->odd);
    memcpy(work->value, from, count * sizeof *work->value);
    for (uint32_t i = 0; i < count; i++) {
        work->real[i] = (double)work->value[i];
    }
    return any;
}

static inline void add_number(front_group *to, int64_t value, double real)
{
#if defined(__SSE2__)
    __m128i *counts = (__m128i *)(void *)&to->sum;
    double *ends = &to->real_low;
    __m128d both = _mm_xor_pd(_mm_set1_pd(real), _mm_set_pd(-0.0, 0.0));

    _mm_store_si128(counts, _mm_add_epi64(_mm_load_si128(counts), _mm_set_epi64x(1, value)));
    _mm_store_pd(ends, _mm_min_pd(both, _mm_load_pd(ends)));
#else
    to->part += value;
    to->part_rows++;
    to->real_low = real < to->real_low ? real : to->real_low;
    to->minus_high = -real < to->minus_high ? -real : to->minus_high;
#endif
}

/* Returns how many rows are aside. */
INSTANCE uint32_t sum_by_key(cairn_reader *reader, const row_selection *some, const uint16_t *chosen, uint32_t aside,
                             key_kind kind)
{
    const key_source from = keys_of(reader, some);
    const uint32_t count = some->count;
    const int64_t *const values = reader->work->value;
    const double *const reals = reader->work->real;
    front_group *const table = reader->front->group;

    for (size_t i = 0; i < count; i++) {
        const size_t row = row_at(chosen, i);
        front_group *group = find_in_front(reader, some, &from, i, row, table, kind);

        if (__builtin_expect(group == NULL, 0)) {
            reader->work->aside[aside++] = (uint16_t)row;
        } else {
            add_number(group, values[i], reals[i]);
        }
    }
    return aside;
}

/* Each has the registers for itself. */
#define SUM_BY_KEY(name, rows_chosen, kind)                                                                            \
    static __attribute__((noinline)) uint32_t name(cairn_reader *reader, const row_selection *some, uint32_t aside)    \
    {                                                                                                                  \
        return sum_by_key(reader, some, rows_chosen, aside, kind);                                                     \
    }
SUM_BY_KEY(sum_all_by_one, NULL, KEY_ONE)
SUM_BY_KEY(sum_by_one, reader->work->chosen, KEY_ONE)
SUM_BY_KEY(sum_all_by_wide, NULL, KEY_WIDE)
SUM_BY_KEY(sum_by_wide, reader->work->chosen, KEY_WIDE)
SUM_BY_KEY(sum_by_words, some->chosen, KEY_WORDS)
SUM_BY_KEY(sum_by_long, some->chosen, KEY_LONG)

static uint32_t sum_all_kinds(cairn_reader *reader, const row_selection *some, uint32_t aside)
{
    switch (kind_of_keys(reader)) {
    case KEY_ONE:
        return (some->chosen == NULL ? sum_all_by_one : sum_by_one)(reader, some, aside);
    case KEY_WIDE:
        return (some->chosen == NULL ? sum_all_by_wide : sum_by_wide)(reader, some, aside);
    case KEY_WORDS:
        join_keys(reader, some);
        return sum_by_words(reader, some, aside);
    default:
        return sum_by_long(reader, some, aside);
    }
}

static void sum(cairn_reader *reader, row_selection *some)
{
    const bool has_value = reader->query->value_count > 0;
    row_front *front = reader->front;
    uint32_t aside = 0;

    if (!reader->columns.has_keys || !front_is_ready(front, &column_form) ||
        (has_value && raw_of(reader, reader->value_slot[0])->kind == CAIRN_RAW_TEXT)) {
        return;
    }
    if (has_value && read_for_sums(reader, some, reader->value_slot[0])) {
        aside = front_put_odd_aside(reader->work, some);
        if (aside == UINT32_MAX) {
            return;
        }
    }
    if (reader->columns.added + some->count > CARRY_AFTER) {
        carry_sums(&reader->columns, front);
    }
    reader->columns.added += some->count;
    aside = sum_all_kinds(reader, some, aside);
    *some = (row_selection){some->batch, reader->work->aside, aside};
}

/* ---------------------------------------------------------------- groups by way of the front */

/* Of a row whose group has no room in front. */
static __attribute__((noinline)) cairn_group *find_by_texts(cairn_reader *reader, cairn_groups *groups,
                                                            const row_selection *some, size_t row)
{
    cairn_field *field = reader->work->field;

    for (uint32_t i = 0; i < reader->query->group_count; i++) {
        const uint32_t slot = reader->group_slot[i];
        const cairn_hdf5_raw *raw = raw_of(reader, slot);

        field[i] =
            text_of(raw, reader->cleaning[slot], column_at(some, slot) + row * raw->width, room_of(reader, slot));
    }
    return reader_find_group(reader, groups, field);
}

/* Where a group is in the table is known in front. */
INSTANCE cairn_status find_by_key(cairn_reader *reader, cairn_groups *groups, const row_selection *some, key_kind kind)
{
    const key_source from = keys_of(reader, some);
    const size_t stride = groups->stride;
    const uint32_t count = some->count;
    const uint16_t *const chosen = some->chosen;
    char *const entries = groups->entries - stride; /* index + 1 */
    front_group *const table = reader->front->group;
    cairn_group **const group = reader->work->group;

    for (size_t i = 0; i < count; i++) {
        const size_t row = row_at(chosen, i);
        front_group *front = find_in_front(reader, some, &from, i, row, table, kind);
        cairn_group *found = front == NULL ? NULL : (cairn_group *)(void *)(entries + front->index * stride);

        if (__builtin_expect(front == NULL || front->index == 0, 0)) {
            found = front == NULL ? find_by_texts(reader, groups, some, row) : front_in_table(reader, groups, front);
            if (found == NULL) {
                return CAIRN_E_NOMEM;
            }
            if (front != NULL) {
                front->index = (uint32_t)((size_t)((char *)found - entries) / stride);
            }
        }
        found->rows++;
        group[i] = found;
    }
    return CAIRN_OK;
}

static cairn_status find_groups(cairn_reader *reader, cairn_groups *groups, const row_selection *some)
{
    if (!reader->columns.has_keys || !front_is_ready(reader->front, &column_form)) {
        return CAIRN_E_AGAIN;
    }
    switch (kind_of_keys(reader)) {
    case KEY_ONE:
        return find_by_key(reader, groups, some, KEY_ONE);
    case KEY_WIDE:
        return find_by_key(reader, groups, some, KEY_WIDE);
    case KEY_WORDS:
        join_keys(reader, some);
        return find_by_key(reader, groups, some, KEY_WORDS);
    default:
        return find_by_key(reader, groups, some, KEY_LONG);
    }
}

/* ---------------------------------------------------------------- rows */

static const row_source column_source = {
    .numbers = read_numbers, .texts = find_texts, .filter = filter, .sum = sum, .find_groups = find_groups, .add = add};

cairn_status reader_take_columns(cairn_reader *reader, cairn_groups *groups, const char **values, uint64_t count,
                                 uint32_t block, uint64_t first)
{
    const uint32_t most = reader->work->rows_most;
    column_rows rows = {.batch = {.source = &column_source, .block = block, .first = first}, .values = values};
    cairn_status status = CAIRN_OK;

    for (uint64_t left = count; left > 0 && status == CAIRN_OK; left -= rows.batch.count) {
        rows.batch.count = left < most ? (uint32_t)left : most;
        status = reader_take_rows(reader, groups, &rows.batch);
        rows.batch.first += rows.batch.count;
        for (uint32_t i = 0; i < reader->slots; i++) {
            values[i] += rows.batch.count * (size_t)raw_of(reader, i)->width;
        }
    }
    return status;
}
