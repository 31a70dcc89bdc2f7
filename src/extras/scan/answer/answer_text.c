/* Printing the answer: see answer.h. */
#include "extras/scan/answer/answer_parts.h"
#include "extras/scan/table/recode.h"

#include <stdio_ext.h>

/* false: missing, or a text. */
static bool print_value(const cairn_answer_rows *a, const row *r, uint32_t index, bool rounded,
                        char text[CAIRN_NUMBER_TEXT])
{
    const cairn_aggregate *aggregate = &a->query->aggregate[index];
    const cairn_values values = answer_values(r, aggregate);

    return !cairn_query_is_text(a->query, aggregate) &&
           cairn_function_print(cairn_function_of(aggregate), &values, rounded, text);
}

/* A spreadsheet would compute it. Finite numbers and a lone sign are no formulas. */
static bool is_formula(const char *text, size_t bytes)
{
    size_t at = 0;
    cairn_decimal number;

    while (at < bytes && (unsigned char)text[at] <= ' ') {
        at++;
    }
    if (at == bytes || (text[at] != '=' && text[at] != '@' && text[at] != '+' && text[at] != '-')) {
        return false;
    }
    const cairn_field value = cairn_field_trim((cairn_field){text + at, bytes - at});

    return value.bytes > 1 && !cairn_decimal_read(value.text, value.bytes, &number);
}

/* guarded: for a spreadsheet, which in some locales also parts cells at semicolons or tabs. */
static void csv_field(cairn_answer_rows *a, FILE *out, const char *text, size_t bytes, bool guarded)
{
    const bool guard = guarded && is_formula(text, bytes);
    bool quote = false;

    if (!guarded && !a->formulas && bytes > 0 && (text[0] < '0' || text[0] == '=' || text[0] == '@')) {
        a->formulas = is_formula(text, bytes) && cairn_number_parse(text, bytes).kind == CAIRN_NUMBER_NONE;
    }
    for (size_t i = 0; i < bytes && !quote; i++) {
        quote = text[i] == ',' || text[i] == '"' || text[i] == '\n' || text[i] == '\r';
    }
    quote = quote || (guarded && (memchr(text, ';', bytes) != NULL || memchr(text, '\t', bytes) != NULL));
    if (guard) {
        (void)fputs(quote ? "\"'" : "'", out);
    }
    if (!quote) {
        (void)fwrite(text, 1, bytes, out);
        return;
    }
    (void)fputs(guard ? "" : "\"", out);
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] == '"') {
            (void)putc('"', out);
        }
        (void)putc(text[i], out);
    }
    (void)putc('"', out);
}

/* *lost: something in it is no UTF-8. */
static void json_string(FILE *out, const char *text, size_t bytes, bool *lost)
{
    (void)putc('"', out);
    for (size_t i = 0; i < bytes;) {
        unsigned char c = (unsigned char)text[i];
        size_t length = cairn_utf8_length(text + i, bytes - i);
        if (length == 0) {
            (void)fputs("\\ufffd", out);
            *lost = true;
            length = 1;
        } else if (c == '"' || c == '\\') {
            (void)fprintf(out, "\\%c", c);
        } else if (c < 0x20 || c == 0x7f) {
            (void)fprintf(out, "\\u%04x", c);
        } else {
            (void)fwrite(text + i, 1, length, out);
        }
        i += length;
    }
    (void)putc('"', out);
}

static void print_csv(cairn_answer_rows *a, FILE *out, bool guarded)
{
    uint32_t width = a->query->group_count + a->query->aggregate_count;
    char text[CAIRN_NUMBER_TEXT], name[ANSWER_NAME_BYTES];
    const row *r;

    for (uint32_t k = a->first; k < width; k++) {
        answer_name(a, k, name, sizeof name);
        (void)fputs(k == a->first ? "" : ",", out);
        csv_field(a, out, name, strlen(name), guarded);
    }
    (void)putc('\n', out);
    answer_rewind(a);
    while ((r = answer_next(a)) != NULL) {
        for (uint32_t k = a->first; k < width; k++) {
            (void)fputs(k == a->first ? "" : ",", out);
            cairn_field field = answer_text(a, r, k);
            if (k < a->query->group_count || field.bytes > 0) {
                csv_field(a, out, field.text, field.bytes, guarded);
            } else if (print_value(a, r, k - a->query->group_count, false, text)) {
                (void)fputs(guarded && is_formula(text, strlen(text)) ? "'" : "", out); /* -inf */
                (void)fputs(text, out);
            }
        }
        (void)putc('\n', out);
    }
}

static void print_json(cairn_answer_rows *a, FILE *out)
{
    uint32_t width = a->query->group_count + a->query->aggregate_count;
    char text[CAIRN_NUMBER_TEXT], name[ANSWER_NAME_BYTES];
    const char *before = "\n  {";
    const row *r;

    (void)fputs("[", out);
    answer_rewind(a);
    while ((r = answer_next(a)) != NULL) {
        (void)fputs(before, out);
        before = ",\n  {";
        for (uint32_t k = a->first; k < width; k++) {
            answer_name(a, k, name, sizeof name);
            (void)fputs(k == a->first ? "" : ", ", out);
            json_string(out, name, strlen(name), &a->lost);
            (void)fputs(": ", out);
            cairn_field field = answer_text(a, r, k);
            if (k < a->query->group_count || field.bytes > 0) {
                json_string(out, field.text, field.bytes, &a->lost);
            } else if (print_value(a, r, k - a->query->group_count, false, text)) {
                const char *quote = strstr(text, "inf") != NULL ? "\"" : ""; /* JSON has no such number */

                (void)fputs(quote, out);
                (void)fputs(text, out);
                (void)fputs(quote, out);
            } else {
                (void)fputs("null", out);
            }
        }
        (void)fputs("}", out);
    }
    (void)fputs("\n]\n", out);
}

/* Characters, for alignment: UTF-8 continuation bytes count nothing. */
static size_t width_of(const char *text, size_t bytes)
{
    size_t width = 0;
    for (size_t i = 0; i < bytes; i++) {
        width += ((unsigned char)text[i] & 0xc0) != 0x80;
    }
    return width;
}

static void table_cell(FILE *out, const char *text, size_t bytes, size_t width, bool right, bool last)
{
    size_t blanks = width - width_of(text, bytes);

    for (size_t i = 0; right && i < blanks; i++) {
        (void)putc(' ', out);
    }
    for (size_t i = 0; i < bytes; i++) {
        (void)putc((unsigned char)text[i] < 0x20 || text[i] == 0x7f ? '?' : text[i], out);
    }
    for (size_t i = 0; !right && !last && i < blanks; i++) {
        (void)putc(' ', out);
    }
    (void)fputs(last ? "\n" : "  ", out);
}

static cairn_field table_text(const cairn_answer_rows *a, const row *r, uint32_t k, char text[CAIRN_NUMBER_TEXT])
{
    cairn_field field = answer_text(a, r, k);

    if (k < a->query->group_count || field.bytes > 0) {
        return field;
    }
    if (!print_value(a, r, k - a->query->group_count, true, text)) {
        memcpy(text, "-", 2);
    }
    return (cairn_field){text, strlen(text)};
}

static bool is_right(const cairn_answer_rows *a, uint32_t k)
{
    return k < a->query->group_count ? a->numeric[k] && !a->times[k] : !answer_has_text(a, k);
}

static void print_table(cairn_answer_rows *a, FILE *out)
{
    uint32_t columns = a->query->group_count + a->query->aggregate_count;
    size_t width[CAIRN_GROUP_COLUMNS_MAX + CAIRN_AGGREGATES_MAX];
    char text[CAIRN_NUMBER_TEXT], name[ANSWER_NAME_BYTES];
    const row *r;

    for (uint32_t k = a->first; k < columns; k++) {
        answer_name(a, k, name, sizeof name);
        width[k] = width_of(name, strlen(name));
    }
    answer_rewind(a);
    while ((r = answer_next(a)) != NULL) {
        for (uint32_t k = a->first; k < columns; k++) {
            cairn_field field = table_text(a, r, k, text);
            size_t need = width_of(field.text, field.bytes);
            width[k] = need > width[k] ? need : width[k];
        }
    }
    for (uint32_t k = a->first; k < columns; k++) {
        answer_name(a, k, name, sizeof name);
        table_cell(out, name, strlen(name), width[k], is_right(a, k), k + 1 == columns);
    }
    answer_rewind(a);
    while ((r = answer_next(a)) != NULL) {
        for (uint32_t k = a->first; k < columns; k++) {
            cairn_field field = table_text(a, r, k, text);
            table_cell(out, field.text, field.bytes, width[k], is_right(a, k), k + 1 == columns);
        }
    }
}

cairn_status cairn_answer_print(cairn_answer_rows *a, FILE *out, cairn_format format)
{
    /* A lock for each word takes time. */
    const int locking = __fsetlocking(out, FSETLOCKING_BYCALLER);

    if (format == CAIRN_FORMAT_CSV || format == CAIRN_FORMAT_SPREADSHEET) {
        print_csv(a, out, format == CAIRN_FORMAT_SPREADSHEET);
    } else if (format == CAIRN_FORMAT_JSON) {
        print_json(a, out);
    } else {
        print_table(a, out);
    }
    (void)__fsetlocking(out, locking);
    if (a->status != CAIRN_OK) {
        return a->status;
    }
    return fflush(out) != 0 || ferror(out) != 0 ? CAIRN_E_IO : CAIRN_OK;
}
