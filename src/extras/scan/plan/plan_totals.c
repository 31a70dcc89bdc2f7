/* Notices a last row of totals, which a spreadsheet's table often has and which doubles each sum.
 *
 * Such a row has a number, and either says "Total" or the like, or has no text at all although a
 * column of texts has one in each other row of the sample. */
#include "extras/scan/number/number.h"
#include "extras/scan/plan/plan_parts.h"
#include "foundation/base/array.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define ROW_BYTES 4096 /* a longer last row is not examined */

static bool says_total(cairn_field field)
{
    static const char *const labels[] = {"total",  "totals", "grand total", "subtotal",    "sum",   "summe",
                                         "gesamt", "totale", "totaal",      "gesamtsumme", "somme", "suma"};
    const size_t bytes = field.bytes - (field.text[field.bytes - 1] == ':');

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

/* The first column that has a text in all sampled rows but perhaps the last, or UINT32_MAX. */
static uint32_t find_label_column(const cairn_plan *plan, const cairn_kinds *kinds)
{
    uint64_t rows = 0;

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        rows = MAX(rows, count_values(&kinds[i]));
    }
    for (uint32_t i = 0; i < plan->columns.count; i++) {
        if (kinds[i].texts > 2 && kinds[i].texts + 1 >= rows) {
            return i;
        }
    }
    return UINT32_MAX;
}

/* The last row that is not blank, without its line feed. It is empty if the text has no other row,
 * since the text may begin in the middle of one. */
static cairn_field find_last_row(cairn_field text, char delimiter)
{
    const char *end = text.text + text.bytes;

    for (const char *feed; (feed = memrchr(text.text, '\n', (size_t)(end - text.text))) != NULL; end = feed) {
        if (!cairn_csv_is_blank(feed + 1, end, delimiter)) {
            return (cairn_field){feed + 1, (size_t)(end - feed - 1) - (end[-1] == '\r')};
        }
    }
    return (cairn_field){text.text, 0};
}

void plan_look_at_last_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, cairn_field text)
{
    const cairn_field row = find_last_row(text, plan->delimiter);
    char unescaped[ROW_BYTES];
    cairn_field label = {"", 0};
    uint32_t label_column = UINT32_MAX;
    bool has_number = false;
    bool has_text = false;
    bool is_last = row.bytes == 0 || row.bytes >= ROW_BYTES || plan->remarks[PLAN_TOTALS] != NULL;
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

        has_number = has_number || is_number;
        has_text = has_text || !is_number;
        if (label.bytes == 0 && says_total(trimmed)) {
            label = s->padded ? trimmed : field;
            label_column = column;
        }
    }
    label_column = has_text ? label_column : find_label_column(plan, s->kinds);
    if (!has_number || label_column == UINT32_MAX) {
        return;
    }
    const char *const name = plan->columns.name[label_column];

    plan->totals_column = label_column;
    if (has_text) {
        plan_say(plan, PLAN_TOTALS,
                 "%s: its last row looks like totals, and is read as data: --where \"%s != '%.*s'\" leaves it out",
                 file->path, name, (int)label.bytes, label.text);
    } else {
        plan_say(plan, PLAN_TOTALS,
                 "%s: its last row has only numbers, like totals, and is read as data: --where \"%s is not null\" "
                 "leaves it out",
                 file->path, name);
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
