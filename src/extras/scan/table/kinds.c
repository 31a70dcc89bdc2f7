/* What columns hold: see kinds.h. */
#include "extras/scan/table/kinds.h"

#include "extras/scan/table/amount.h"
#include "extras/scan/table/date.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool is_space(char c)
{
    return c == ' ' || c == '\t';
}

cairn_field cairn_field_trim(cairn_field field)
{
    while (field.bytes > 0 && is_space(field.text[0])) {
        field.text++;
        field.bytes--;
    }
    while (field.bytes > 0 && is_space(field.text[field.bytes - 1])) {
        field.bytes--;
    }
    return field;
}

bool cairn_same_when_trimmed(const char *a, const char *b)
{
    const cairn_field one = cairn_field_trim((cairn_field){a, strlen(a)});
    const cairn_field other = cairn_field_trim((cairn_field){b, strlen(b)});

    return one.bytes == other.bytes && memcmp(one.text, other.text, one.bytes) == 0;
}

static bool is_word(cairn_field field, const char *word)
{
    return field.bytes == strlen(word) && strncasecmp(field.text, word, field.bytes) == 0;
}

static bool is_nan(cairn_field field)
{
    return is_word(field, "nan") || is_word(field, "-nan") || is_word(field, "+nan") || is_word(field, "-nan(ind)");
}

bool cairn_is_absent(cairn_field field)
{
    field = cairn_field_trim(field);
    return field.bytes == 0 || is_word(field, "na") || is_nan(field) || is_word(field, "n/a") ||
           is_word(field, "#n/a") || is_word(field, "<na>") || is_word(field, "nat") || is_word(field, "null") ||
           (field.bytes == 4 && memcmp(field.text, "None", 4) == 0) || is_word(field, "\\n");
}

static uint64_t count_times(const cairn_kinds *kinds)
{
    uint64_t times = 0;

    for (int i = 0; i < CAIRN_TIME_NONE; i++) {
        times += kinds->times[i];
    }
    return times;
}

uint64_t cairn_kinds_dates(const cairn_kinds *kinds)
{
    return count_times(kinds) + kinds->dates;
}

static cairn_holds hold_of_times(const uint64_t *times)
{
    bool day_first = times[CAIRN_TIME_DAY_FIRST] > 0;
    bool month_first = times[CAIRN_TIME_MONTH_FIRST] > 0;

    if (times[CAIRN_TIME_SHORT_YEAR] > 0 || (day_first && month_first)) {
        return CAIRN_HOLDS_AMBIGUOUS;
    }
    if (day_first || month_first) {
        return day_first ? CAIRN_HOLDS_DAY_FIRST : CAIRN_HOLDS_MONTH_FIRST;
    }
    return times[CAIRN_TIME_EITHER] > 0 ? CAIRN_HOLDS_AMBIGUOUS : CAIRN_HOLDS_TIMES;
}

cairn_holds cairn_kinds_hold(const cairn_kinds *kinds)
{
    if (kinds->texts == 0) {
        return kinds->numbers == 0 ? CAIRN_HOLDS_UNKNOWN : CAIRN_HOLDS_NUMBERS;
    }
    if (kinds->texts <= kinds->numbers) {
        return CAIRN_HOLDS_BOTH;
    }
    /* A few dates that cannot be read are mistakes; more are a spelling that is unknown here. */
    uint64_t times = count_times(kinds);

    return times > kinds->texts / 2 && kinds->dates <= times / 10 ? hold_of_times(kinds->times) : CAIRN_HOLDS_TEXTS;
}

/* ---------------------------------------------------------------- samples */

static void count_point(cairn_kinds *kinds, cairn_field field)
{
    const char *first = field.text + (field.text[0] == '-');
    const char *end = field.text + field.bytes;
    const char *point = memchr(first, '.', (size_t)(end - first));

    if (point != NULL) {
        bool is_grouped = end - point == 4 && point > first && point - first <= 3 && *first != '0';

        kinds->grouped += is_grouped;
        kinds->dotted += !is_grouped;
    }
}

static void count_text(cairn_kinds *kinds, cairn_field field)
{
    cairn_time_spelling spelling = cairn_time_spelling_of(field.text, field.bytes);

    kinds->texts++;
    if (spelling != CAIRN_TIME_NONE) {
        kinds->times[spelling]++;
    } else if (cairn_is_date(field.text, field.bytes)) {
        kinds->dates++;
        kinds->mixed += !cairn_date_is_in_order(field.text, field.bytes);
    } else if (cairn_is_amount(field.text, field.bytes)) {
        const char *comma = memrchr(field.text, ',', field.bytes);

        kinds->amounts++;
        kinds->commas += comma != NULL && field.text + field.bytes - comma != 4;
    }
}

/* Words begin with a letter other than that of inf, so most texts need no parsing. */
static bool is_number(cairn_field field)
{
    int64_t fixed;

    return ((unsigned char)field.text[0] <= '9' || (field.text[0] | 0x20) == 'i') &&
           (cairn_number_quick(field.text, field.bytes, &fixed) ||
            cairn_number_parse(field.text, field.bytes).kind != CAIRN_NUMBER_NONE);
}

static bool may_be_absent(cairn_field field)
{
    return (field.text[0] | 0x20) == 'n' || field.text[0] < '0' || field.text[0] == '<' || field.text[0] == '\\';
}

/* Values of a column in one sample, and those of them that are padded. */
typedef struct padding {
    uint64_t values, padded;
} padding;

/* has_commas: a value may have a decimal comma, so that points may part thousands. */
static void count_value(cairn_kinds *kinds, padding *spaces, cairn_field field, bool is_quoted, bool has_commas)
{
    bool is_padded = false;

    if ((field.text[0] <= ' ' || field.text[field.bytes - 1] <= ' ') && cairn_field_trim(field).bytes < field.bytes) {
        field = cairn_field_trim(field);
        is_padded = !is_quoted;
        if (field.bytes == 0) {
            return;
        }
        spaces->padded += is_padded;
    }
    spaces->values++;
    if (is_number(field)) {
        kinds->numbers++;
        if (has_commas && kinds->dotted == 0) { /* one settles it */
            count_point(kinds, field);
        }
    } else if (may_be_absent(field) && cairn_is_absent(field)) {
        kinds->numbers += is_nan(field);
        kinds->absent++;
    } else {
        kinds->padded += is_padded;
        count_text(kinds, field);
    }
}

cairn_status cairn_kinds_sample(const char *sample, size_t bytes, size_t data_start, bool whole, char delimiter,
                                uint32_t count, cairn_kinds *kinds, bool *padded)
{
    const char *at = sample + data_start;
    const char *end = sample + bytes;
    const bool has_commas = delimiter != ',' || memchr(sample, '"', bytes) != NULL;
    char *unescaped = malloc(bytes + 1);
    padding *spaces = calloc(count, sizeof *spaces);
    cairn_status status = unescaped == NULL || spaces == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    /* The last row may be cut off. What was counted of its first columns is true. */
    for (uint32_t column = 0; status == CAIRN_OK && at < end;) {
        bool is_quoted = *at == '"';
        cairn_quote_fault fault;
        cairn_field field;
        size_t used = 0;
        bool last;

        if (!cairn_csv_take_field(&at, end, whole, delimiter, unescaped, &used, &field, &last, &fault)) {
            break;
        }
        if (column < count && field.bytes > 0) {
            count_value(&kinds[column], &spaces[column], field, is_quoted, has_commas);
        }
        column = last ? 0 : column + 1;
    }
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        *padded = *padded || (count > 1 && spaces[i].padded * 10 > spaces[i].values * 9);
    }
    free(spaces);
    free(unescaped);
    return status;
}
