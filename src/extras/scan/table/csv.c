/* CSV: states, headers, delimiters. The loop over rows is in reader.c. */
#include "extras/scan/table/csv.h"

#include <stdlib.h>
#include <string.h>

/* The state in front of data[index] when no quote matters between `from` (where the state was
 * `state`) and it. */
static cairn_csv_state state_before(cairn_csv_state state, const char *data, size_t from, size_t index, char delimiter)
{
    if (index == from) {
        return state;
    }
    if (data[index - 1] == '\n') {
        return CAIRN_CSV_ROW;
    }
    return data[index - 1] == delimiter ? CAIRN_CSV_FIELD : CAIRN_CSV_PLAIN;
}

/* Go from quote to quote. Between two of them only the byte before the second one says in which
 * state it is met. */
cairn_csv_state cairn_csv_scan(cairn_csv_state state, const char *data, size_t bytes, char delimiter)
{
    size_t at = 0;

    while (at < bytes) {
        if (state == CAIRN_CSV_CLOSED) {
            char c = data[at++];
            state = c == '"'         ? CAIRN_CSV_QUOTED
                    : c == '\n'      ? CAIRN_CSV_ROW
                    : c == delimiter ? CAIRN_CSV_FIELD
                                     : CAIRN_CSV_PLAIN;
            continue;
        }
        const char *quote = memchr(data + at, '"', bytes - at);
        if (state == CAIRN_CSV_QUOTED) {
            if (quote == NULL) {
                return state;
            }
            state = CAIRN_CSV_CLOSED;
        } else {
            size_t index = quote == NULL ? bytes : (size_t)(quote - data);
            state = state_before(state, data, at, index, delimiter);
            if (quote == NULL) {
                return state;
            }
            state = state == CAIRN_CSV_PLAIN ? CAIRN_CSV_PLAIN : CAIRN_CSV_QUOTED;
        }
        at = (size_t)(quote - data) + 1;
    }
    return state;
}

size_t cairn_csv_next_row(cairn_csv_state state, const char *data, size_t bytes, char delimiter)
{
    size_t at = 0;

    while (state != CAIRN_CSV_ROW && at < bytes) {
        const char *line = memchr(data + at, '\n', bytes - at);
        size_t next = line == NULL ? bytes : (size_t)(line - data) + 1;
        state = cairn_csv_scan(state, data + at, next - at, delimiter);
        at = next;
    }
    return state == CAIRN_CSV_ROW ? at : SIZE_MAX;
}

bool cairn_csv_has_quoted_newline(const char *sample, size_t bytes, char delimiter)
{
    cairn_csv_state state = CAIRN_CSV_ROW;
    size_t at = 0;

    if (memchr(sample, '"', bytes) == NULL) {
        return false;
    }
    while (at < bytes) {
        const char *line = memchr(sample + at, '\n', bytes - at);
        size_t next = line == NULL ? bytes : (size_t)(line - sample);
        state = cairn_csv_scan(state, sample + at, next - at, delimiter);
        if (line != NULL && state == CAIRN_CSV_QUOTED) {
            return true;
        }
        if (line != NULL) {
            state = CAIRN_CSV_ROW;
            next++;
        }
        at = next;
    }
    return false;
}

/* Behind the closing quote `at`: the plain bytes up to the field's end. NULL: it may go on behind
 * `end`. */
static const char *field_end(const char *at, const char *end, bool final, char delimiter)
{
    while (at != end && *at != delimiter && *at != '\n') {
        at++;
    }
    return at == end && !final ? NULL : at;
}

/* Copy quoted content, "" becoming ", then the plain tail. */
static void unescape(const char *from, const char *close, const char *tail, const char *tail_end, char *to,
                     cairn_field *field)
{
    char *out = to;

    while (from != close) {
        *out++ = *from;
        from += *from == '"' ? 2 : 1;
    }
    memcpy(out, tail, (size_t)(tail_end - tail));
    field->text = to;
    field->bytes = (size_t)(out - to) + (size_t)(tail_end - tail);
}

bool cairn_csv_quoted(const char *at, const char *end, bool final, char delimiter, char *unescaped, size_t *used,
                      cairn_field *field, const char **behind, cairn_quote_fault *fault)
{
    const char *content = at + 1, *close = content, *tail = end, *stop = end;
    bool escaped = false;

    for (;; close += 2) {
        close = memchr(close, '"', (size_t)(end - close));
        if (close == NULL || (close + 1 == end && !final)) {
            break;
        }
        if (close + 1 == end || close[1] != '"') {
            tail = close + 1;
            stop = field_end(tail, end, final, delimiter);
            break;
        }
        escaped = true;
    }
    if (stop == NULL || (!final && tail == end)) {
        return false;
    }
    if (close == NULL) {
        close = end;
        *fault = CAIRN_QUOTE_UNCLOSED;
    }
    const char *tail_end = stop;
    if (stop != end && *stop == '\n' && tail_end > tail && tail_end[-1] == '\r') {
        tail_end--;
    }
    if (escaped || tail != tail_end) {
        if (*fault == CAIRN_QUOTE_GOOD && tail != tail_end) {
            *fault = CAIRN_QUOTE_TEXT_BEHIND;
        }
        unescape(content, close, tail, tail_end, unescaped + *used, field);
        *used += field->bytes;
    } else {
        field->text = content;
        field->bytes = (size_t)(close - content);
    }
    *behind = stop;
    return true;
}

bool cairn_csv_take_field(const char **at, const char *end, bool whole, char delimiter, char *room, size_t *used,
                          cairn_field *field, bool *last, cairn_quote_fault *fault)
{
    const char *stop = *at;

    *fault = CAIRN_QUOTE_GOOD;
    if (stop != end && *stop == '"') {
        if (!cairn_csv_quoted(stop, end, whole, delimiter, room, used, field, &stop, fault)) {
            return false;
        }
    } else {
        field->text = stop;
        stop = field_end(stop, end, whole, delimiter);
        if (stop == NULL) {
            return false;
        }
        field->bytes = (size_t)(stop - field->text);
        if (stop != end && *stop == '\n' && field->bytes > 0 && stop[-1] == '\r') {
            field->bytes--;
        }
    }
    *last = stop == end || *stop == '\n';
    *at = stop == end ? end : stop + 1;
    return true;
}

static bool slow_field(const char **at, const char *end, bool whole, char delimiter, char *room, size_t *used,
                       cairn_field *field, bool *last)
{
    cairn_quote_fault fault;

    return cairn_csv_take_field(at, end, whole, delimiter, room, used, field, last, &fault);
}

/* Fields of the row at *at, which moves behind it; 0: no whole row is left. */
static uint32_t count_fields(const char **at, const char *end, bool whole, char delimiter, char *room)
{
    const char *next = *at;
    uint32_t count = 0;
    size_t used = 0;
    cairn_field field;
    bool last = false;

    if (next == end) {
        return 0;
    }
    while (!last) {
        if (!slow_field(&next, end, whole, delimiter, room, &used, &field, &last)) {
            return 0;
        }
        count++;
    }
    *at = next;
    return count;
}

size_t cairn_csv_mark_bytes(const char *sample, size_t bytes)
{
    return bytes >= 3 && memcmp(sample, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

void cairn_columns_free(cairn_columns *columns)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        free(columns->name[i]);
    }
    free(columns->name);
    columns->name = NULL;
    columns->count = 0;
}

static char *copy_name(const cairn_field *field)
{
    char *name = malloc(field->bytes + 1);
    for (size_t i = 0; name != NULL && i < field->bytes; i++) {
        name[i] = field->text[i] == '\0' ? '?' : field->text[i];
    }
    if (name != NULL) {
        name[field->bytes] = '\0';
    }
    return name;
}

/* Text that other programs write, and that would be read as something else. NULL: it is none. */
static const char *why_other(const char *sample, size_t bytes)
{
    const char *end = memchr(sample, '\r', bytes);

    if (bytes >= 2 && (memcmp(sample, "\xff\xfe", 2) == 0 || memcmp(sample, "\xfe\xff", 2) == 0)) {
        return "is UTF-16; 'iconv -f UTF-16 -t UTF-8' converts it";
    }
    return end != NULL && end + 1 < sample + bytes && memchr(sample, '\n', bytes) == NULL
               ? "its lines end with carriage returns alone; 'tr \"\\r\" \"\\n\"' converts them"
               : NULL;
}

cairn_status cairn_csv_header(const char *sample, size_t bytes, bool whole, char delimiter, cairn_columns *columns,
                              size_t *data_start, cairn_error *error)
{
    size_t start = cairn_csv_mark_bytes(sample, bytes), used = 0;
    const char *at = sample + start, *end = sample + bytes;
    cairn_columns found = {0, NULL};
    cairn_status status = CAIRN_E_BUG;
    char *room = malloc(bytes + 1);
    const char *count_at = at;
    cairn_field field;
    bool last = false;

    if (room == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "header");
    }
    uint32_t count = count_fields(&count_at, end, whole, delimiter, room);
    const char *other = why_other(sample, bytes);
    if (other != NULL || count == 0 || count > CAIRN_COLUMNS_MAX) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s",
                            other != NULL ? other
                            : at == end   ? "the file is empty: a header row is needed"
                            : count == 0  ? "no end of the header row was found in the first bytes"
                                          : "the header row has more than 4096 columns");
        goto out;
    }
    found.name = calloc(count, sizeof *found.name);
    while (found.name != NULL && !last && slow_field(&at, end, whole, delimiter, room, &used, &field, &last)) {
        found.name[found.count] = copy_name(&field);
        if (found.name[found.count++] == NULL) {
            break;
        }
    }
    if (found.name == NULL || found.count != count || found.name[count - 1] == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "header");
        goto out;
    }
    *columns = found;
    found = (cairn_columns){0, NULL};
    *data_start = (size_t)(at - sample);
    status = CAIRN_OK;
out:
    cairn_columns_free(&found);
    free(room);
    return status;
}

bool cairn_csv_is_plain(const char *text, size_t bytes, char delimiter)
{
    size_t i = 0;

    for (; i + 64 <= bytes; i += 64) {
        if (cairn_csv_structure(text + i, delimiter) != 0) {
            return false;
        }
    }
    for (; i < bytes; i++) {
        if (text[i] == delimiter || text[i] == '"' || text[i] == '\n') {
            return false;
        }
    }
    return memchr(text, '\r', bytes) == NULL;
}
