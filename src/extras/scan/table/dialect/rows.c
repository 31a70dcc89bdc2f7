#include "extras/scan/table/dialect/parts.h"

#include "extras/scan/number/number.h"

#include <string.h>

size_t dialect_line_bytes(cairn_sample s, size_t at)
{
    const char *feed = at < s.bytes ? memchr(s.text + at, '\n', s.bytes - at) : NULL;

    return feed == NULL ? s.bytes - at : (size_t)(feed - (s.text + at)) + 1;
}

/* "Austin, TX" and 3,5. */
static bool comma_fits(const char *text, size_t bytes)
{
    bool number = true;

    for (size_t i = 0; i < bytes; i++) {
        bool digit = text[i] >= '0' && text[i] <= '9';

        number =
            number && (digit || text[i] == ',' || text[i] == '.' || (i == 0 && (text[i] == '-' || text[i] == '+')));
    }
    for (size_t i = 0; i < bytes && !number; i++) {
        if (text[i] == ',' && i + 1 < bytes && text[i + 1] != ' ') {
            return false;
        }
    }
    const char *comma = memchr(text, ',', bytes);
    return !number || comma == NULL || memchr(comma + 1, ',', (size_t)(text + bytes - comma) - 1) == NULL;
}

static void judge_field(row_facts *row, const cairn_field *field, bool quoted)
{
    size_t blanks = 0;

    while (blanks < field->bytes && (field->text[blanks] == ' ' || field->text[blanks] == '\t')) {
        blanks++;
    }
    row->filled += blanks < field->bytes;
    row->numbers += cairn_number_parse(field->text, field->bytes).kind != CAIRN_NUMBER_NONE;
    row->fits = row->fits && (quoted || comma_fits(field->text, field->bytes));
}

bool dialect_look_at_row(cairn_sample s, size_t *at, char delimiter, cairn_quotes quotes, row_look look, char *room,
                         row_facts *row)
{
    const char *next = s.text + *at, *end = s.text + s.bytes;
    size_t used = 0;
    bool last = next == end;

    *row = (row_facts){.fits = true, .remark = next != end && *next == '#'};
    if (last) {
        return false;
    }
    if (quotes == CAIRN_QUOTES_NONE) {
        size_t bytes = dialect_line_bytes(s, *at);

        if (next[bytes - 1] != '\n' && !s.whole) {
            return false;
        }
        row->fields = 1;
        for (size_t i = 0; i < bytes; i++) {
            row->fields += next[i] == delimiter;
            row->open = next[i] == delimiter || (row->open && (next[i] == '\r' || next[i] == '\n'));
        }
        *at += bytes;
        return true;
    }
    while (!last) {
        const char *raw = next;
        cairn_field field;
        cairn_quote_fault fault;

        if (!cairn_csv_take_field(&next, end, s.whole, delimiter, room, &used, &field, &last, &fault)) {
            return false;
        }
        row->odd += fault != CAIRN_QUOTE_GOOD;
        row->unclosed = fault == CAIRN_QUOTE_UNCLOSED;
        row->fields++;
        row->open = field.bytes == 0 && row->fields > 1;
        if (raw != end && *raw == '"') {
            row->quoted++;
            row->feeds += memchr(field.text, '\n', field.bytes) != NULL;
        }
        if (look == LOOK_AT_ALL) {
            judge_field(row, &field, raw != end && *raw == '"');
        }
    }
    *at = (size_t)(next - s.text);
    return true;
}
