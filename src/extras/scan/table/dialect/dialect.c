#include "extras/scan/table/dialect/parts.h"

#include "extras/scan/number/number.h"
#include "foundation/base/parse.h"

#include <stdlib.h>
#include <string.h>

enum { ROWS_MAX = 200, TITLES_MAX = 20 };

char cairn_delimiter_option(cairn_text_options *o, const char *value)
{
    o->aligned = strcmp(value, "spaces") == 0;
    if (o->aligned) {
        return ' ';
    }
    if (strcmp(value, "tab") == 0 || strcmp(value, "\\t") == 0) {
        return '\t';
    }
    return strlen(value) == 1 && strchr("\"\r\n", value[0]) == NULL ? value[0] : '\0';
}

/* Points between thousands go with a comma before decimals. */
static const char *take_thousands(cairn_text_options *o, const char *value)
{
    static const char *const names[] = {"comma", "point", "space", "apostrophe"};
    static const char separators[] = ",. '";

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(value, names[i]) == 0 || (value[0] == separators[i] && value[1] == '\0')) {
            o->edits.thousands = separators[i];
            o->comma = o->decimal_said ? o->comma : separators[i] == '.';
            return o->edits.thousands != (o->comma ? ',' : '.') ? NULL : "must differ from --decimal";
        }
    }
    return "must be comma, point, space or apostrophe";
}

/* The options about values, as cairn_text_option. */
static const char *take_value_option(cairn_text_options *o, const char *name, const char *value)
{
    if (strcmp(name, "thousands") == 0) {
        return take_thousands(o, value);
    }
    if (strcmp(name, "decimal") == 0) {
        o->decimal_said = true;
        o->comma = strcmp(value, "comma") == 0;
        if (!o->comma && strcmp(value, "point") != 0) {
            return "must be point or comma";
        }
        return o->edits.thousands != (o->comma ? ',' : '.') ? NULL : "must differ from --thousands";
    }
    if (strcmp(name, "missing") == 0) {
        o->edits.missing = value;
        return value[0] != '\0' ? NULL : "must be a comma-separated list";
    }
    if (strcmp(name, "spaces") == 0) {
        o->spaces_said = true;
        o->trim = strcmp(value, "trim") == 0;
        return o->trim || strcmp(value, "keep") == 0 ? NULL : "must be trim or keep";
    }
    o->dates = strcmp(value, "day-first") == 0 ? CAIRN_ORDER_DAY_FIRST : CAIRN_ORDER_MONTH_FIRST;
    return o->dates == CAIRN_ORDER_DAY_FIRST || strcmp(value, "month-first") == 0 ? NULL
                                                                                  : "must be day-first or month-first";
}

const char *cairn_text_option(cairn_text_options *o, const char *name, const char *value)
{
    static const char *const quotes[] = {"rfc4180", "none", "backslash", "spaced"};

    if (strcmp(name, "encoding") == 0) {
        o->encoding = value;
        return value[0] != '\0' ? NULL : "must be a name";
    }
    if (strcmp(name, "comment") == 0) {
        bool none = strcmp(value, "none") == 0;

        o->comment_said = true;
        o->edits.comment = none ? '\0' : value[0];
        return none || (strlen(value) == 1 && strchr("\" \t\r\n", value[0]) == NULL)
                   ? NULL
                   : "must be one character (no quote or space), or none";
    }
    if (strcmp(name, "skip") == 0) {
        size_t digits = strspn(value, "0123456789");

        o->skip_said = true;
        o->skip = (uint32_t)cairn_leading_u64(value, 0);
        return digits > 0 && digits < 7 && value[digits] == '\0' ? NULL : "must be a number of lines, below a million";
    }
    if (strcmp(name, "quotes") != 0) {
        return take_value_option(o, name, value);
    }
    o->quotes_said = true;
    for (int i = 0; i < 4; i++) {
        if (strcmp(value, quotes[i]) == 0) {
            o->quotes = (cairn_quotes)i;
            return NULL;
        }
    }
    return "must be rfc4180, none, backslash or spaced";
}

/* ---------------------------------------------------------------- the header */

static bool take_row(cairn_sample s, size_t *at, char delimiter, cairn_quotes quotes, char *room, row_facts *row)
{
    return dialect_look_at_row(s, at, delimiter, quotes, LOOK_AT_ALL, room, row);
}

static bool is_title(const row_facts *row, const row_facts *next)
{
    return row->filled <= 1 || (row->remark && row->fields != next->fields);
}

/* Rows from `at` on that have as many fields, or one more that is empty; *some: of so many.
 * *longer: rows that have one more. */
static uint32_t count_alike(cairn_sample s, size_t at, char delimiter, cairn_quotes quotes, uint32_t fields, char *room,
                            uint32_t *some, uint32_t *longer)
{
    uint32_t alike = 0;
    row_facts row;

    *longer = 0;

    for (*some = 0; *some < ROWS_MAX && take_row(s, &at, delimiter, quotes, room, &row);) {
        if (row.fields > 1 || fields == 1) { /* an empty line is none */
            ++*some;
            alike += row.fields == fields || (row.fields == fields + 1 && row.open);
            *longer += row.fields == fields + 1 && !row.open;
        }
    }
    return alike;
}

/* The first row with several texts, if those before are titles: its place, how it is, and how many
 * titles there are. */
static bool find_below_titles(cairn_sample s, size_t at, char delimiter, char *room, size_t *place, row_facts *found,
                              uint32_t *titles)
{
    row_facts row, next;

    *titles = 0;
    for (uint32_t i = 0; i < TITLES_MAX && take_row(s, &at, delimiter, CAIRN_QUOTES_RFC, room, &row); i++) {
        size_t behind = at;

        if (!take_row(s, &behind, delimiter, CAIRN_QUOTES_RFC, room, &next)) {
            next = row;
        }
        if (!is_title(&row, &next)) {
            *found = row;
            return true;
        }
        *titles += row.filled > 0;
        *place = at;
    }
    return false;
}

/* Behind the comment lines and empty lines from `at` on. */
static size_t skip_comments(cairn_sample s, size_t at, char comment)
{
    while (at < s.bytes && (s.text[at] == comment || s.text[at] == '\n' || s.text[at] == '\r')) {
        at += dialect_line_bytes(s, at);
    }
    return at;
}

/* The header is the row at `first`, or a comment line between header->at and it. */
static void find_among_comments(cairn_sample s, size_t first, char delimiter, char comment, char *room,
                                cairn_header_place *header)
{
    size_t at = header->at, next = first;
    row_facts row, names;
    bool is_data = take_row(s, &next, delimiter, CAIRN_QUOTES_RFC, room, &row) && row.numbers > 0;

    header->at = first;
    for (; at < first; at += dialect_line_bytes(s, at)) {
        size_t start = at + 1;

        while (start < first && s.text[start] == ' ') {
            start++;
        }
        next = start;
        if (s.text[at] != comment) {
            header->titles += dialect_line_bytes(s, at) > 2;
        } else if (is_data && take_row(s, &next, delimiter, CAIRN_QUOTES_RFC, room, &names) &&
                   names.fields == row.fields && names.numbers == 0 && names.filled == names.fields) {
            header->at = start;
        }
    }
}

cairn_header_place cairn_find_header(cairn_sample s, char delimiter, char comment)
{
    cairn_header_place header = {.at = cairn_csv_mark_bytes(s.text, s.bytes)};
    char *room = malloc(s.bytes + 1);
    size_t at, behind, place;
    row_facts first = {0}, row;
    uint32_t titles = 0, rows = 0, longer;

    if (cairn_find_separator_line(s, &behind) != 0) {
        header.at = behind;
    }
    bool has_blanks = delimiter == ' ' && dialect_find_blanks(s, false, &place) != NO_BLANKS && place >= header.at;

    if (room != NULL && (has_blanks || comment != '\0')) {
        place = has_blanks ? place : skip_comments(s, header.at, comment);
        find_among_comments(s, place, delimiter, comment != '\0' ? comment : '#', room, &header);
        if (has_blanks || header.at < place) {
            free(room);
            return header;
        }
    }
    for (at = header.at; room != NULL && take_row(s, &at, delimiter, CAIRN_QUOTES_RFC, room, &first);) {
        if (first.filled > 0) {
            break;
        }
        header.at = at; /* a row of nothing */
    }
    place = header.at;
    if (room != NULL && first.filled > 0 && find_below_titles(s, header.at, delimiter, room, &place, &row, &titles) &&
        titles > 0) {
        uint32_t alike = count_alike(s, place, delimiter, CAIRN_QUOTES_RFC, row.fields, room, &rows, &longer);
        /* A table stands below, and its first row is no row of data. */
        bool is_table = rows > 1 && alike >= rows - rows / 10 && row.filled == row.fields && row.numbers == 0;

        if (is_table) {
            header.at = place;
            header.titles = titles;
        }
    }
    header.doubtful = header.titles == 0 && first.filled > 0 && first.fields - first.filled > 1;
    free(room);
    return header;
}

/* ---------------------------------------------------------------- the delimiter */

typedef struct candidate {
    char delimiter;
    uint32_t fields, share; /* share: of the rows, in 1/1000, that have as many as the header */
    bool fits;
} candidate;

static candidate judge(cairn_sample s, size_t start, char delimiter, cairn_quotes quotes, char *room)
{
    candidate c = {.delimiter = delimiter, .fits = true};
    size_t at = start, place = start;
    uint32_t titles = 0, rows, longer;
    row_facts row;

    while (take_row(s, &at, delimiter, quotes, room, &row) && row.fields == 1 && dialect_line_bytes(s, place) <= 2) {
        place = at; /* an empty line */
    }
    if (row.fields < 2) {
        if (quotes == CAIRN_QUOTES_NONE || !find_below_titles(s, place, delimiter, room, &place, &row, &titles) ||
            row.fields < 2) {
            return c;
        }
    }
    c.fields = row.fields;
    c.share = count_alike(s, place, delimiter, quotes, row.fields, room, &rows, &longer) * 1000;
    c.share = rows == 0 ? 0 : c.share / rows;
    if (rows > 1 && longer + 1 == rows) { /* all but the header: rather one that parts them alike */
        c.share = 990;
    }
    if (titles > 0) { /* rather one that parts the first row, too */
        c.share = c.share > 500 + 10 * titles ? c.share - 500 - 10 * titles : 1;
    }
    for (uint32_t i = 0;
         i < ROWS_MAX && quotes == CAIRN_QUOTES_RFC && c.fits && take_row(s, &place, delimiter, quotes, room, &row);
         i++) {
        c.fits = row.fits;
    }
    return c;
}

/* Of two that part the rows equally well. */
static bool is_better(const candidate *a, const candidate *b, char favour)
{
    if (a->delimiter == favour || b->delimiter == favour) {
        return a->delimiter == favour;
    }
    if (b->delimiter == ',' && a->fits) {
        return true;
    }
    return a->fields > b->fields && !(a->delimiter == ',' && b->fits);
}

/* Below its name a column has decimals with commas, and nothing else. */
static bool is_column_of_decimals(cairn_sample s, size_t at)
{
    bool any = false;
    size_t first = at;

    for (uint32_t i = 0; i < ROWS_MAX && at < s.bytes; i++) {
        size_t bytes = dialect_line_bytes(s, at), end = bytes, commas = 0;
        const char *line = s.text + at;

        while (end > 0 && (line[end - 1] == '\n' || line[end - 1] == '\r')) {
            end--;
        }
        if (end == bytes && !s.whole) {
            break;
        }
        at += bytes;
        if (i == 0 && at < s.bytes) { /* its name */
            continue;
        }
        for (size_t k = line[0] == '-' || line[0] == '+'; k < end; k++) {
            commas += line[k] == ',';
            if (line[k] != ',' && line[k] != '.' && (line[k] < '0' || line[k] > '9')) {
                return false;
            }
        }
        if (commas > 1) {
            return false;
        }
        any = any || commas == 1;
    }
    return any && first < s.bytes;
}

char cairn_find_delimiter(cairn_sample s, char favour, bool comma, char *other)
{
    static const char delimiters[] = {',', ';', '\t', '|'};
    size_t start = cairn_csv_mark_bytes(s.text, s.bytes);
    bool decimals = comma && is_column_of_decimals(s, start);
    candidate best = {.delimiter = decimals ? ';' : ','};
    char *room = malloc(s.bytes + 1);
    bool quoted = memchr(s.text, '"', s.bytes) != NULL;

    *other = 0;
    for (size_t i = 0; room != NULL && i < sizeof delimiters; i++) {
        candidate c = {.delimiter = delimiters[i]};

        if (decimals && delimiters[i] == ',') {
            continue;
        }
        if (memchr(s.text, delimiters[i], s.bytes) != NULL) {
            c = judge(s, start, delimiters[i], CAIRN_QUOTES_RFC, room);
        }
        if (quoted && c.share < 1000) { /* quotes that mean nothing join fields and rows */
            candidate plain = judge(s, start, delimiters[i], CAIRN_QUOTES_NONE, room);

            c = plain.share > c.share ? plain : c;
        }
        if (c.share > 0 && c.share == best.share) {
            bool better = is_better(&c, &best, favour);

            *other = better ? best.delimiter : c.delimiter;
            best = better ? c : best;
        } else if (c.share > best.share) {
            best = c;
            *other = 0;
        }
    }
    if (room != NULL && best.share == 0 && start < s.bytes && s.text[start] == '"') {
        candidate blank = judge(s, start, ' ', CAIRN_QUOTES_RFC, room);

        best = blank.share >= 990 ? blank : best;
    } else if ((best.delimiter != '\t' || best.share < 900) && dialect_find_blanks(s, comma, &start) != NO_BLANKS) {
        best.delimiter = ' '; /* any other one is in comments, or a tab among spaces */
        *other = 0;
    }
    free(room);
    return best.delimiter;
}

/* ---------------------------------------------------------------- names of rows */

uint32_t cairn_rows_with_names(cairn_sample s, size_t at, char delimiter, uint32_t names)
{
    const char *next = s.text + at, *end = s.text + s.bytes;
    char *room = malloc(s.bytes + 1);
    cairn_field first[ROWS_MAX];
    uint32_t rows = 0;
    size_t used = 0;
    bool fits = room != NULL;

    while (fits && next != end && rows < ROWS_MAX) {
        const char *row = next;
        const bool is_blank = cairn_csv_is_blank(row, end, delimiter);
        uint32_t fields = 0;
        bool last = false;

        for (cairn_field field; !last; fields++) {
            cairn_quote_fault fault;

            if (!cairn_csv_take_field(&next, end, s.whole, delimiter, room, &used, &field, &last, &fault)) {
                free(room); /* the last row is not whole */
                return rows;
            }
            first[rows] = fields == 0 ? field : first[rows];
            /* A trailing delimiter is none, and neither is a decimal with a comma. */
            fits = fits && (is_blank || !(last && fields == names && field.bytes == 0));
        }
        if (is_blank || (fields == 1 && first[rows].bytes == 0)) {
            continue;
        }
        fits = fits && fields == names + 1 && first[rows].bytes > 0 &&
               (names > 1 || delimiter != ',' || *row == '"' ||
                cairn_number_parse(first[rows].text, first[rows].bytes).kind == CAIRN_NUMBER_NONE);
        for (uint32_t i = 0; i < rows && fits; i++) {
            fits = first[i].bytes != first[rows].bytes || memcmp(first[i].text, first[rows].text, first[i].bytes) != 0;
        }
        rows++;
    }
    free(room);
    return fits ? rows : 0;
}
