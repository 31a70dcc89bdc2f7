#include "foundation/usage/usage.h"

#include "foundation/base/duration.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <inttypes.h>
#include <string.h>

static bool is_option(const cairn_usage_row *row)
{
    return row->kind == USAGE_IS_OPTION || row->kind == USAGE_IS_HELP;
}

const cairn_usage_row *cairn_usage_option(const cairn_usage *usage, int id)
{
    const cairn_usage_row *row = usage->rows;

    while (row->kind != USAGE_IS_END && (!is_option(row) || row->id != id)) {
        row++;
    }
    return row;
}

bool cairn_usage_is_internal(const cairn_usage_row *row)
{
    return row->kind == USAGE_IS_OPTION && row->help == NULL && row->type != USAGE_UNTYPED &&
           row->offset != row[-1].offset;
}

const char *cairn_usage_name(const cairn_usage *usage, int id)
{
    return cairn_usage_option(usage, id)->name;
}

static bool parse_real(const cairn_usage_row *row, const char *value, double min, double max, double *number)
{
    return row->is_time ? cairn_parse_duration(value, min, max, number) : cairn_parse_real(value, min, max, number);
}

static const char *hint_for(const cairn_usage_row *row)
{
    return row->is_time ? CAIRN_DURATION_HINT : "";
}

/* Integers may be written as reals too, such as 1e3. */
static cairn_status store_unsigned(const cairn_usage_row *row, const char *value, void *field, cairn_error *error)
{
    uint64_t number = 0;
    double real = 0;
    bool valid = cairn_parse_u64(value, 0, UINT64_MAX, &number);

    if (!valid && parse_real(row, value, 0, 0x1p53, &real)) {
        number = (uint64_t)real;
        valid = (double)number == real;
    }
    if (!valid || (double)number < row->min || (double)number > row->max) {
        return cairn_fail(error, CAIRN_E_INVALID, "--%s %s: must be an integer from %.0f to %" PRIu64 "%s", row->name,
                          value, row->min, row->max < 0x1p64 ? (uint64_t)row->max : UINT64_MAX, hint_for(row));
    }
    if (row->size == sizeof number) {
        *(uint64_t *)field = number;
    } else {
        *(uint32_t *)field = (uint32_t)number;
    }
    return CAIRN_OK;
}

static cairn_status check_word(const cairn_usage_row *row, const char *value, cairn_error *error)
{
    char choices[200] = "";

    for (const char *word = row->words; *word != '\0'; word += strspn(word, " ")) {
        size_t length = strcspn(word, " ");
        const char *separator = word[length] == '\0' ? " or " : ", ";

        if (length == strlen(value) && strncmp(word, value, length) == 0) {
            return CAIRN_OK;
        }
        (void)cairn_text_append(choices, sizeof choices, "%s%.*s", word == row->words ? "" : separator, (int)length,
                                word);
        word += length;
    }
    return cairn_fail(error, CAIRN_E_INVALID, "--%s %s: must be %s", row->name, value, choices);
}

cairn_status cairn_usage_store(const cairn_usage_row *row, const char *value, void *settings, cairn_error *error)
{
    void *field = (char *)settings + row->offset;

    switch (row->type) {
    case USAGE_TYPE_UNSIGNED:
        return store_unsigned(row, value, field, error);
    case USAGE_TYPE_DOUBLE:
        if (!parse_real(row, value, row->min, row->max, field)) {
            return cairn_fail(error, CAIRN_E_INVALID, "--%s %s: must be a number from %.15g to %.15g%s", row->name,
                              value, row->min, row->max, hint_for(row));
        }
        break;
    case USAGE_TYPE_BOOL:
        *(bool *)field = true;
        break;
    case USAGE_TYPE_STRING:
        *(const char **)field = value;
        return row->words != NULL && !row->is_open ? check_word(row, value, error) : CAIRN_OK;
    case USAGE_UNTYPED:
        break;
    }
    return CAIRN_OK;
}

const char *cairn_usage_words(const cairn_usage *usage, const char *name)
{
    for (const cairn_usage_row *row = usage->rows; row->kind != USAGE_IS_END; row++) {
        if (is_option(row) && strcmp(row->name, name) == 0 && row->words != NULL) {
            return row->words;
        }
    }
    return NULL;
}

const char *cairn_usage_part(const cairn_usage *usage, const char *name)
{
    const char *part = NULL;

    for (const cairn_usage_row *row = usage->rows; row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_PART) {
            part = row->name;
        } else if (is_option(row) && strcmp(row->name, name) == 0) {
            return part;
        }
    }
    return NULL;
}

/* An option may have a row for each form of its value. */
static bool is_there(const cairn_getopt *arrays, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(arrays->options[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

void cairn_usage_getopt(cairn_getopt *arrays, const cairn_usage *usage, const char *prefix)
{
    size_t count = 0, length = strlen(prefix);

    memset(arrays, 0, sizeof *arrays);
    memcpy(arrays->letters, prefix, length);
    for (const cairn_usage_row *row = usage->rows; row->kind != USAGE_IS_END; row++) {
        if (!is_option(row) || is_there(arrays, count, row->name)) {
            continue;
        }
        CAIRN_ASSERT(count < CAIRN_USAGE_OPTIONS_MAX);
        arrays->options[count++] = (struct option){row->name,
                                                   row->kind == USAGE_IS_HELP ? optional_argument
                                                   : row->value != NULL       ? required_argument
                                                                              : no_argument,
                                                   NULL, row->id};
        if (row->letter != 0) {
            arrays->letters[length++] = row->letter;
            if (row->value != NULL) {
                arrays->letters[length++] = ':';
            }
        }
    }
}
