/* Reserves the next names of a numbered series, such as dump.100, dump.200 and dump.300. They
 * become durable by one sync, which the call that is being recorded needs anyway. */
#include "foundation/base/array.h"
#include "transparent/journal/core/recorder.h"

#include <errno.h>

#define NAME_BYTES   256
#define DIGITS_MAX   18
#define DECIMALS     9
#define ONE          UINT64_C(1000000000)
#define FIRST_BATCH  4
#define REMOTE_BATCH 64                   /* each unused name has cost a server a request */
#define SLOW_NS      UINT64_C(1000000000) /* for each name; a sync costs a slower series little */

/* A number in the last component of a path. */
typedef struct number {
    const char *path;
    size_t from, to;
    uint64_t value;
    bool is_fraction; /* `value` counts parts of ONE */
} number;

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Appends at least `least` digits at `at`, and returns their end. */
static size_t put_digits(char *text, size_t at, uint64_t value, size_t least)
{
    size_t digits = 1;

    for (uint64_t rest = value; rest >= 10; rest /= 10) {
        digits++;
    }
    const size_t end = at + jn_max(digits, least);

    for (size_t i = end; i-- > at; value /= 10) {
        text[i] = (char)('0' + (value % 10));
    }
    return end;
}

/* Writes the path with another value. An integer keeps its leading zeros, and a fraction gets no
 * trailing ones. `text` has space for that. */
static const char *spell(char *text, const number *found, uint64_t value)
{
    size_t end = found->is_fraction ? put_digits(text, found->from, value / ONE, 1)
                                    : put_digits(text, found->from, value, found->to - found->from);

    if (found->is_fraction && value % ONE != 0) {
        text[end] = '.';
        for (end = put_digits(text, end + 1, value % ONE, DECIMALS); text[end - 1] == '0';) {
            end--;
        }
    }
    memcpy(text, found->path, found->from);
    memcpy(text + end, found->path + found->to, strlen(found->path + found->to) + 1);
    return text;
}

/* Returns NULL if there is no memory. */
static jn_series *find_series(jn_recorder *recorder, jn_id parent, const number *found)
{
    const jn_files *files = recorder->files;
    const char *name = jn_base(found->path);
    const char *rest = found->path + found->to;
    const uint64_t key = files->digest(name, (size_t)(found->path + found->from - name)) ^
                         (files->digest(rest, strlen(rest)) << 1) ^ parent.volume;
    const uint32_t index = jn_table_get(&recorder->series_by_key, key, parent.inode);

    if (index != 0) {
        return &recorder->series[index - 1];
    }
    jn_series *added = CAIRN_APPEND(recorder->series, recorder->series_count, recorder->series_capacity);

    if (added == NULL || !jn_table_set(&recorder->series_by_key, key, parent.inode, recorder->series_count)) {
        return NULL;
    }
    *added = (jn_series){.last = found->value};
    return added;
}

/* Counts the next names that are free. A look finds nothing either while another rank has moved the
 * directory away. */
static uint32_t count_free(const jn_files *files, const jn_spot *spot, const number *found, const jn_series *series,
                           char *text)
{
    uint32_t count = 0;
    jn_state state;

    while (count < series->batch && series->stride <= (JN_END - found->value) / (count + 1) &&
           strlen(jn_base(spell(text, found, found->value + ((count + 1) * series->stride)))) < NAME_BYTES &&
           files->look(files->context, text, true, &state) == 0 && state.mode == 0) {
        count++;
    }
    return jn_look_above(files, spot->path, &state) == 0 && state.device == spot->directory.device &&
                   state.inode == spot->directory.inode && S_ISDIR(state.mode)
               ? count
               : 0;
}

static int reserve(jn_recorder *recorder, const jn_spot *spot, jn_id parent, const number *found, jn_series *series)
{
    char *text = malloc(strlen(found->path) + DIGITS_MAX + 4);
    int failure = text == NULL ? ENOMEM : 0;

    for (uint32_t left = text == NULL ? 0 : count_free(recorder->files, spot, found, series, text);
         failure == 0 && left > 0; left--) {
        series->last += series->stride;
        const char *name = jn_base(spell(text, found, series->last));

        jn_put(recorder, (jn_entry){.kind = JN_RESERVED, .parent = parent}, name, strlen(name));
        failure = jn_table_set(&recorder->slots, jn_slot_key(recorder, parent, name), parent.inode, 1) ? 0 : ENOMEM;
    }
    free(text);
    return failure;
}

/* Three numbers at equal distances begin a series. Each batch is twice the one before, so a rank
 * never reserves many more names than it has used. */
static int follow(jn_recorder *recorder, const jn_spot *spot, jn_id parent, const number *found, uint32_t most)
{
    jn_series *series = find_series(recorder, parent, found);

    if (series == NULL) {
        return ENOMEM;
    }
    const uint64_t now = recorder->log->stamp(recorder->log->context);
    const uint64_t stride = found->value > series->last ? found->value - series->last : 0;
    const bool continues =
        stride != 0 && stride == series->stride && now - series->stamp < (series->batch + 1) * SLOW_NS;
    const uint64_t batch = jn_min(jn_max(2 * (uint64_t)series->batch, FIRST_BATCH), most);

    *series =
        (jn_series){.last = found->value, .stride = stride, .stamp = now, .batch = continues ? (uint32_t)batch : 0};
    return series->batch > 0 ? reserve(recorder, spot, parent, found, series) : 0;
}

static number read_integer(const char *path, size_t at)
{
    number found = {.path = path, .from = at, .to = at};

    for (; is_digit(path[found.to]); found.to++) {
        found.value = (10 * found.value) + (uint64_t)(path[found.to] - '0');
    }
    return found;
}

/* Simulations name their output by its time: 0.015, 0.02, 0.025. */
static bool add_fraction(number *found)
{
    if (found->path[found->to] != '.' || found->to - found->from > DIGITS_MAX - DECIMALS) {
        return false;
    }
    number part = read_integer(found->path, found->to + 1);

    if (part.value % 10 == 0 || part.to - part.from > DECIMALS) {
        return false;
    }
    for (size_t digits = part.to - part.from; digits < DECIMALS; digits++) {
        part.value *= 10;
    }
    *found = (number){found->path, found->from, part.to, (found->value * ONE) + part.value, true};
    return true;
}

int jn_note_series(jn_recorder *recorder, const jn_spot *spot, jn_id parent, bool is_remote)
{
    const uint32_t most = (uint32_t)jn_min(recorder->limits.names_ahead, is_remote ? REMOTE_BATCH : UINT32_MAX);
    int failure = 0;

    for (size_t at = (size_t)(jn_base(spot->path) - spot->path); failure == 0 && spot->path[at] != '\0';) {
        number found = read_integer(spot->path, at);
        const size_t digits = found.to - at;

        if (digits > 0 && digits <= DIGITS_MAX) {
            failure = follow(recorder, spot, parent, &found, most);
            failure = failure == 0 && add_fraction(&found) ? follow(recorder, spot, parent, &found, most) : failure;
        }
        at += jn_max(digits, 1);
    }
    return failure;
}
