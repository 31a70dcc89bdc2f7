/* Notices a row of totals at the end of a table, as spreadsheets have. It doubles each sum.
 *
 * Such a row has a number, and either says "Total" or the like, or has nothing but numbers and
 * lacks the first value, which all other rows of the sample have. An average or a note may follow
 * it. */
#include "extras/scan/number/number.h"
#include "extras/scan/plan/plan_parts.h"
#include "extras/scan/query/expr.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define ROW_BYTES 4096 /* a longer row is not examined */
#define LAST_ROWS 3

/* A colon or a remark in brackets may follow the word. */
static bool says_total(cairn_field field)
{
    static const char *const labels[] = {"total",  "totals", "grand total", "subtotal",    "sum",
                                         "all",    "summe",  "gesamt",      "gesamtsumme", "gesamtergebnis",
                                         "totale", "totaal", "somme",       "suma"};
    size_t bytes = 0;

    while (bytes < field.bytes && field.text[bytes] != ':' && field.text[bytes] != '(') {
        bytes++;
    }
    bytes = cairn_field_trim((cairn_field){field.text, bytes}).bytes;
    for (size_t i = 0; i < CAIRN_COUNT_OF(labels); i++) {
        if (strlen(labels[i]) == bytes && strncasecmp(field.text, labels[i], bytes) == 0) {
            return true;
        }
    }
    return false;
}

static uint64_t count_values(const cairn_kinds *kinds)
{
    return kinds->numbers + kinds->absent + kinds->texts;
}

/* Whether at most one sampled row lacks its first value. */
static bool is_first_column_full(const cairn_plan *plan, const cairn_kinds *kinds)
{
    uint64_t rows = 0;

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        rows = MAX(rows, count_values(&kinds[i]));
    }
    return rows > 3 && count_values(&kinds[0]) + 1 >= rows;
}

/* Takes the last row that is not blank from the text, without its line feed. The result is empty if
 * the text has no other row, since the text may begin in the middle of one. */
static cairn_field take_last_row(cairn_field *text, char delimiter)
{
    for (const char *feed; (feed = memrchr(text->text, '\n', text->bytes)) != NULL;) {
        const char *const end = text->text + text->bytes;

        text->bytes = (size_t)(feed - text->text);
        if (!cairn_csv_is_blank(feed + 1, end, delimiter)) {
            return (cairn_field){feed + 1, (size_t)(end - feed - 1) - (end[-1] == '\r')};
        }
    }
    return (cairn_field){text->text, 0};
}

/* A comparison also drops the rows without a value, so the condition keeps those. */
static void remark(cairn_plan *plan, const cairn_plan_file *file, uint32_t column, cairn_field label)
{
    const cairn_field name =
        cairn_field_trim((cairn_field){plan->columns.name[column], strlen(plan->columns.name[column])});
    cairn_pack condition = {0};
    cairn_pack option = {0};

    cairn_pack_name(&condition, name);
    cairn_pack_printf(&condition, label.bytes == 0 ? " is not null" : " is null or ");
    if (label.bytes > 0) {
        cairn_pack_name(&condition, name);
        cairn_pack_printf(&condition, " != ");
        cairn_pack_quoted(&condition, label, '\'');
    }
    cairn_pack_where(&option, &condition);
    plan->totals_column = column;
    plan_say(plan, PLAN_TOTALS, "%s: a row at its end %s, and is read as data: %s leaves it out", file->path,
             label.bytes > 0 ? "looks like totals" : "has only numbers, like totals", cairn_shell_text(&option));
    free(condition.data);
    free(option.data);
}

static void look_at_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, cairn_field row)
{
    char unescaped[ROW_BYTES];
    cairn_field label = {"", 0};
    uint32_t label_column = 0;
    bool has_number = false;
    bool has_text = false;
    bool has_first = false;
    bool is_last = row.bytes == 0 || row.bytes >= ROW_BYTES;
    const char *at = row.text;
    size_t used = 0;

    for (uint32_t column = 0; !is_last && column < plan->columns.count; column++) {
        cairn_quote_fault fault;
        cairn_field field;

        if (!cairn_csv_take_field(&at, row.text + row.bytes, true, plan->delimiter, unescaped, &used, &field, &is_last,
                                  &fault)) {
            return;
        }
        const cairn_field trimmed = cairn_field_trim(field);

        if (trimmed.bytes == 0) {
            continue;
        }
        const bool is_number = cairn_number_parse(trimmed.text, trimmed.bytes).kind != CAIRN_NUMBER_NONE;

        has_first = has_first || column == 0;
        has_number = has_number || is_number;
        has_text = has_text || !is_number;
        if (label.bytes == 0 && says_total(trimmed)) {
            label = s->padded ? trimmed : field;
            label_column = column;
        }
    }
    const bool is_unlabelled = !has_text && !has_first && is_first_column_full(plan, s->kinds);

    if (has_number && (label.bytes > 0 || is_unlabelled)) {
        remark(plan, file, label_column, label);
    }
}

void plan_look_at_last_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, cairn_field text)
{
    for (int i = 0; i < LAST_ROWS && plan->remarks[PLAN_TOTALS] == NULL; i++) {
        look_at_row(plan, file, s, take_last_row(&text, plan->delimiter));
    }
}

void plan_read_last_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, int fd)
{
    char tail[ROW_BYTES + CAIRN_CSV_SLACK] = "";

    if (file->bytes > CAIRN_SAMPLE_BYTES && !cairn_plan_is_stream(file) && s->kinds != NULL &&
        plan_read_sample(fd, tail, ROW_BYTES, file->bytes - ROW_BYTES, file->path, NULL) == CAIRN_OK) {
        plan_look_at_last_row(plan, file, s, (cairn_field){tail, ROW_BYTES});
    }
}
