/* First the characters, then lines and quotes: each stage has its own buffer, and keeps what is not
 * whole. */
#include "extras/scan/table/recode.h"

#include "extras/scan/table/kinds.h"
#include "foundation/base/array.h"

#include <errno.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>

/* The prefixes of conda and of modules often hold GNU libiconv, whose header hides the C library's
 * and renames its functions. Cairn links only the C library's. */
#ifdef _LIBICONV_VERSION
#undef iconv_open
#undef iconv
#undef iconv_close
iconv_t iconv_open(const char *to, const char *from);
size_t iconv(iconv_t converter, char **from, size_t *left, char **to, size_t *room);
int iconv_close(iconv_t converter);
#endif

#define NUMBER_BYTES 64 /* a longer field is no number */

typedef struct buffer {
    char *data;
    size_t bytes, room;
} buffer;

typedef enum quoting { AT_FIELD, PLAIN, QUOTED, CLOSED, WRAPPED } quoting;

struct cairn_recoder {
    cairn_form form;
    char delimiter;
    iconv_t converter; /* (iconv_t)-1: none */
    bool by_lines;     /* only lines that are no UTF-8 are converted */
    uint64_t at;       /* bytes that came before those in `raw` */
    buffer raw;        /* what is not converted yet */
    buffer text;       /* UTF-8 */
    buffer made;
    size_t given; /* of `made`, which the caller had */
    /* in the text */
    quoting state;
    size_t returns;  /* that came last, outside of quotes */
    size_t blanks;   /* SPACED: likewise, where a field begins or behind its closing quote */
    bool escaped;    /* a backslash came last, in quotes */
    size_t field;    /* where the field begins in `made`, */
    bool is_cut;     /* unless its beginning was given away */
    uint64_t passed; /* bytes that came before those in `made` */
    uint64_t line;   /* where the line begins in the recoded text */
    uint8_t mark;    /* bytes of a byte order mark that came */
    bool gap;        /* aligned: spaces came last, behind a field */
    enum { NO_COMMENT, IN_COMMENT, COMMENT_ENDED } comment; /* ENDED: by a carriage return */
    cairn_edits edits;
    uint64_t edits_from;
};

/* ---------------------------------------------------------------- forms */

uint8_t cairn_form_pack(cairn_form form)
{
    return (uint8_t)(form.charset | form.quotes << 3 | form.lines << 5 | form.comma << 6);
}

bool cairn_form_unpack(uint8_t byte, cairn_form *form)
{
    *form = (cairn_form){.charset = byte & 7, .quotes = byte >> 3 & 3, .lines = byte >> 5 & 1, .comma = byte >> 6 & 1};
    return form->charset <= CAIRN_CHARSET_NAMED && form->quotes <= CAIRN_QUOTES_SPACED && byte < 128;
}

/* ---------------------------------------------------------------- UTF-8 */

size_t cairn_utf8_length(const char *text, size_t bytes)
{
    const unsigned char *at = (const unsigned char *)text;
    unsigned char c = at[0];
    size_t length = c < 0x80                ? 1
                    : c >= 0xc2 && c < 0xe0 ? 2
                    : c >= 0xe0 && c < 0xf0 ? 3
                    : c >= 0xf0 && c < 0xf5 ? 4
                                            : 0;

    if (length == 0 || length > bytes) {
        return 0;
    }
    for (size_t i = 1; i < length; i++) {
        if ((at[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    if ((c == 0xe0 && at[1] < 0xa0) || (c == 0xed && at[1] > 0x9f) || (c == 0xf0 && at[1] < 0x90) ||
        (c == 0xf4 && at[1] > 0x8f)) {
        return 0;
    }
    return length;
}

size_t cairn_utf8_bytes(const char *text, size_t bytes)
{
    size_t at = 0, length = 1;

    while (at < bytes && length > 0) {
        uint64_t word = 0;

        if (bytes - at >= sizeof word) {
            memcpy(&word, text + at, sizeof word);
            if ((word & UINT64_C(0x8080808080808080)) == 0) {
                at += sizeof word;
                continue;
            }
        }
        length = cairn_utf8_length(text + at, bytes - at);
        at += length;
    }
    return at;
}

/* ---------------------------------------------------------------- buffers */

static bool has_room(buffer *b, size_t more)
{
    return CAIRN_RESERVE(b->data, b->room, b->bytes + more);
}

static bool append(buffer *b, const char *data, size_t bytes)
{
    if (!has_room(b, bytes)) {
        return false;
    }
    if (bytes > 0) {
        memcpy(b->data + b->bytes, data, bytes);
    }
    b->bytes += bytes;
    return true;
}

/* Its first bytes are not needed any more. */
static void drop(buffer *b, size_t bytes)
{
    if (bytes > 0) {
        memmove(b->data, b->data + bytes, b->bytes - bytes);
        b->bytes -= bytes;
    }
}

/* ---------------------------------------------------------------- characters */

static const char *const names[] = {
    [CAIRN_CHARSET_UTF16_LE] = "UTF-16LE",
    [CAIRN_CHARSET_UTF16_BE] = "UTF-16BE",
    [CAIRN_CHARSET_UTF32_LE] = "UTF-32LE",
    [CAIRN_CHARSET_UTF32_BE] = "UTF-32BE",
};

static const char *name_of(const cairn_recoder *r, const char *encoding)
{
    return r->form.charset == CAIRN_CHARSET_NAMED ? encoding : names[r->form.charset];
}

/* Text without letters of its own is the same in the encoding and in UTF-8. */
static bool has_ascii(iconv_t converter)
{
    char ascii[] = "a,b;c\t1.5\"|\r\n", made[64];
    char *from = ascii, *to = made;
    size_t left = sizeof ascii - 1, room = sizeof made;
    bool same = iconv(converter, &from, &left, &to, &room) == 0 && left == 0 &&
                (size_t)(to - made) == sizeof ascii - 1 && memcmp(ascii, made, sizeof ascii - 1) == 0;

    (void)iconv(converter, NULL, NULL, NULL, NULL);
    return same;
}

/* Convert `bytes` of raw from `at` on. last: there is nothing behind them. *done: so many were. */
static cairn_status convert(cairn_recoder *r, size_t at, size_t bytes, bool last, size_t *done, const char *path,
                            cairn_error *error)
{
    char *from = bytes == 0 ? NULL : r->raw.data + at;
    size_t left = bytes;

    while (left > 0) {
        if (!has_room(&r->text, 2 * left + 16)) {
            return CAIRN_E_NOMEM;
        }
        char *to = r->text.data + r->text.bytes;
        size_t room = r->text.room - r->text.bytes;
        size_t code = iconv(r->converter, &from, &left, &to, &room);

        r->text.bytes = (size_t)(to - r->text.data);
        if (code == (size_t)-1 && errno == EINVAL && !last) {
            break; /* the rest of a character is to come */
        }
        if (code == (size_t)-1 && errno != E2BIG) {
            uint64_t byte = r->at + (uint64_t)(from - r->raw.data);

            return cairn_fail(error, CAIRN_E_INVALID, "%s: byte %llu is not valid in its encoding", path,
                              (unsigned long long)byte);
        }
    }
    *done = bytes - left;
    return CAIRN_OK;
}

/* Line by line, so that a file may hold both. */
static cairn_status convert_lines(cairn_recoder *r, bool last, size_t *done, const char *path, cairn_error *error)
{
    size_t end = r->raw.bytes;
    cairn_status status = CAIRN_OK;

    while (!last && end > 0 && r->raw.data[end - 1] != '\n') {
        end--;
    }
    *done = 0;
    while (*done < end && status == CAIRN_OK) {
        size_t good = cairn_utf8_bytes(r->raw.data + *done, end - *done), some;

        if (*done + good < end) { /* up to the line that has what is none */
            while (good > 0 && r->raw.data[*done + good - 1] != '\n') {
                good--;
            }
        }
        if (!append(&r->text, r->raw.data + *done, good)) {
            return CAIRN_E_NOMEM;
        }
        *done += good;
        if (*done < end) {
            const char *feed = memchr(r->raw.data + *done, '\n', end - *done);
            size_t line = feed == NULL ? end - *done : (size_t)(feed - (r->raw.data + *done)) + 1;

            status = convert(r, *done, line, true, &some, path, error);
            *done += line;
        }
    }
    return status;
}

/* raw to text. */
static cairn_status take_characters(cairn_recoder *r, const char *data, size_t bytes, bool last, const char *path,
                                    cairn_error *error)
{
    size_t done = 0;
    cairn_status status;

    if (r->form.charset == CAIRN_CHARSET_KEPT) {
        return append(&r->text, data, bytes) ? CAIRN_OK : CAIRN_E_NOMEM;
    }
    if (!append(&r->raw, data, bytes)) {
        return CAIRN_E_NOMEM;
    }
    status = r->by_lines ? convert_lines(r, last, &done, path, error)
                         : convert(r, 0, r->raw.bytes, last, &done, path, error);
    drop(&r->raw, done);
    r->at += done;
    return status;
}

/* ---------------------------------------------------------------- lines and quotes */

static void put(cairn_recoder *r, char c)
{
    r->made.data[r->made.bytes++] = c;
}

/* Four groups of up to 255 each are an address, and not 192 thousand millions. */
static bool is_address(const char *text, const char *end)
{
    unsigned groups = 1;
    unsigned value = 0;

    for (; text != end; text++) {
        value = *text == '.' ? 0 : 10 * value + (unsigned)(*text - '0');
        groups += *text == '.';
        if (value > 255) {
            return false;
        }
    }
    return groups == 4;
}

size_t cairn_mend_decimal(char *field, size_t bytes)
{
    char *const begin = field, *const rest = field + bytes;
    char *end = rest, *at;
    size_t commas = 0, digits = 0, group = 0;
    bool dotted = false;

    if (bytes > NUMBER_BYTES) {
        return bytes;
    }
    if (end - field >= 2 && field[0] == '"' && end[-1] == '"') {
        field++;
        end--;
    }
    while (field != end && *field == ' ') {
        field++;
    }
    while (field != end && end[-1] == ' ') {
        end--;
    }
    at = field + (field != end && (*field == '-' || *field == '+'));
    for (char *c = at; c != end; c++) {
        if (*c >= '0' && *c <= '9') {
            digits++;
            group++;
        } else if (*c == '.' && commas == 0 && (dotted ? group == 3 : group > 0 && group < 4)) {
            dotted = true;
            group = 0;
        } else if (*c == ',' && commas == 0 && digits > 0 && (!dotted || group == 3)) {
            commas = 1;
            group = 0;
        } else {
            return bytes;
        }
    }
    if (commas == 0 ? !dotted || group != 3 || *at == '0' || is_address(at, end) : group == 0) {
        return bytes;
    }
    char *to = at;
    for (; at != rest; at++) {
        if (*at != '.') {
            *to++ = *at == ',' ? '.' : *at;
        }
    }
    return (size_t)(to - begin);
}

/* Bytes of the separator of thousands at `at`; 0: there is none. */
static size_t separator_bytes(const char *at, const char *end, char separator)
{
    static const char *const spaces[] = {"\u00a0", "\u202f", "\u2009"};
    size_t left = (size_t)(end - at);

    for (size_t i = 0; separator == ' ' && i < sizeof spaces / sizeof spaces[0]; i++) {
        if (left >= strlen(spaces[i]) && memcmp(at, spaces[i], strlen(spaces[i])) == 0) {
            return strlen(spaces[i]);
        }
    }
    if (separator == '\'' && left >= 3 && memcmp(at, "\u2019", 3) == 0) {
        return 3;
    }
    return left > 0 && *at == separator;
}

static size_t count_digits(const char *at, const char *end)
{
    size_t count = 0;

    while (at + count != end && at[count] >= '0' && at[count] <= '9') {
        count++;
    }
    return count;
}

/* The value of a field: without spaces around it, and without its quotes. */
static cairn_field value_of(const char *field, size_t bytes)
{
    bool quoted = bytes >= 2 && field[0] == '"' && field[bytes - 1] == '"';

    return cairn_field_trim((cairn_field){field + quoted, bytes - 2 * (size_t)quoted});
}

/* 1,234,567.5 becomes 1234567.5, and so does 12,34,567.5. Returns how many bytes are left. */
static size_t drop_thousands(char *field, size_t bytes, char separator, char decimal)
{
    const cairn_field value = value_of(field, bytes);
    const char *end = value.text + value.bytes;
    const char *at = value.text + (value.bytes > 0 && (*value.text == '-' || *value.text == '+'));
    size_t digits = count_digits(at, end);
    size_t used = (size_t)(at - field) + digits;
    char plain[NUMBER_BYTES];

    if (digits == 0 || digits > 3 || *at == '0') {
        return bytes;
    }
    memcpy(plain, field, used);
    at += digits;
    for (size_t gap; (gap = separator_bytes(at, end, separator)) > 0; at += gap + digits) {
        digits = count_digits(at + gap, end);
        if (digits != 2 && digits != 3) {
            return bytes;
        }
        memcpy(plain + used, at + gap, digits);
        used += digits;
    }
    if (digits != 3 || (at != end && (*at != decimal || at + 1 + count_digits(at + 1, end) != end))) {
        return bytes;
    }
    memmove(field + used, at, (size_t)(field + bytes - at));
    memcpy(field, plain, used);
    return used + (size_t)(field + bytes - at);
}

/* -999 stands for -999.0 as well. */
static bool is_listed(const char *list, cairn_field value)
{
    const cairn_number number = cairn_number_parse(value.text, value.bytes);

    for (size_t bytes; *list != '\0'; list += bytes + (list[bytes] == ',')) {
        bytes = strcspn(list, ",");
        cairn_field word = cairn_field_trim((cairn_field){list, bytes});
        cairn_number listed = number.kind == CAIRN_NUMBER_NONE ? number : cairn_number_parse(word.text, word.bytes);

        if (listed.kind != CAIRN_NUMBER_NONE
                ? cairn_number_compare(listed, number) == 0
                : word.bytes == value.bytes && memcmp(word.text, value.text, word.bytes) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_edited(const cairn_recoder *r)
{
    return r->line >= r->edits_from;
}

static bool is_at_line(const cairn_recoder *r)
{
    return r->passed + r->made.bytes == r->line;
}

/* Fields may change when their end is known. */
static bool changes_fields(const cairn_recoder *r)
{
    return r->form.comma || r->edits.thousands != 0 || r->edits.missing != NULL;
}

static void change_field(cairn_recoder *r)
{
    char *field = r->made.data + r->field;
    size_t bytes = r->made.bytes - r->field;

    if (!changes_fields(r) || r->is_cut || bytes > NUMBER_BYTES) {
        return;
    }
    if (r->edits.thousands != 0 && is_edited(r)) {
        bytes = drop_thousands(field, bytes, r->edits.thousands, r->form.comma ? ',' : '.');
    }
    if (r->form.comma) {
        bytes = cairn_mend_decimal(field, bytes);
    }
    if (r->edits.missing != NULL && is_edited(r) && is_listed(r->edits.missing, value_of(field, bytes))) {
        bytes = r->edits.skips_blank_rows && bytes > 0 ? 2 : 0;
        memset(field, '"', bytes);
    }
    r->made.bytes = r->field + bytes;
}

/* What ends a field, and perhaps the row. */
static void end_field(cairn_recoder *r, char c)
{
    if (r->state == WRAPPED) {
        put(r, '"');
    }
    change_field(r);
    put(r, c);
    r->line = c == '\n' ? r->passed + r->made.bytes : r->line;
    r->field = r->made.bytes;
    r->is_cut = false;
    r->state = AT_FIELD;
}

static void take_quoted(cairn_recoder *r, char c)
{
    if (r->escaped) {
        r->escaped = false;
        if (c == '"') {
            put(r, '"');
        } else if (c != '\\') {
            put(r, '\\');
        }
        put(r, c);
    } else if (c == '\\' && r->form.quotes == CAIRN_QUOTES_BACKSLASH) {
        r->escaped = true;
    } else {
        put(r, c);
        r->state = c == '"' ? CLOSED : QUOTED;
    }
}

/* A byte that is in no quotes and ends nothing. */
static void take_plain(cairn_recoder *r, char c)
{
    if (c == '"' && r->form.quotes == CAIRN_QUOTES_NONE) {
        if (r->state == AT_FIELD) { /* only there it would be more than a byte */
            put(r, '"');
            r->state = WRAPPED;
        }
        if (r->state == WRAPPED) {
            put(r, '"');
        }
    } else if (c == '"' && (r->state == AT_FIELD || r->state == CLOSED)) {
        r->state = QUOTED;
    }
    put(r, c);
    r->state = r->state == AT_FIELD || r->state == CLOSED ? PLAIN : r->state;
}

static void take_returns(cairn_recoder *r, char next)
{
    size_t count = r->returns;

    r->returns = 0;
    if (r->form.lines == CAIRN_LINES_RETURNS) {
        for (; next != '\n' && count > 0; count--) {
            end_field(r, '\n');
        }
        return;
    }
    for (count -= next == '\n'; count > 0; count--) {
        take_plain(r, '\r');
    }
}

static bool may_be_around_quotes(const cairn_recoder *r)
{
    return r->form.quotes == CAIRN_QUOTES_SPACED && !r->form.aligned && (r->state == AT_FIELD || r->state == CLOSED);
}

/* They are text, unless a quote comes next, or the field ends behind one. */
static void take_blanks(cairn_recoder *r, char next)
{
    bool around = r->state == AT_FIELD ? next == '"' : next == r->delimiter || next == '\n' || next == '\r';
    size_t count = r->blanks;

    r->blanks = 0;
    for (; count > 0 && !around; count--) {
        take_plain(r, ' ');
    }
}

/* Returns true if the byte belongs to a comment line, or to its end. */
static bool skip_comment(cairn_recoder *r, char c)
{
    bool belongs = r->comment == IN_COMMENT || c == '\r' || c == '\n';

    if (c == '\n' || !belongs) {
        r->comment = NO_COMMENT;
    } else if (c == '\r' && r->form.lines == CAIRN_LINES_RETURNS) {
        r->comment = COMMENT_ENDED;
    }
    return belongs;
}

/* A byte outside of quotes, but no carriage return. */
static void take_unquoted(cairn_recoder *r, char c)
{
    if (r->form.aligned && (c == ' ' || c == '\t')) {
        r->gap = !is_at_line(r);
        return;
    }
    if (r->gap && c != '\n') {
        end_field(r, r->delimiter);
    }
    r->gap = false;
    if (c == r->edits.comment && c != '\0' && is_at_line(r) && is_edited(r)) {
        r->comment = IN_COMMENT;
    } else if (c == '\n' || c == r->delimiter) {
        end_field(r, c);
    } else if (r->mark < 3 && r->passed + r->made.bytes == r->mark && c == "\xef\xbb\xbf"[r->mark]) {
        take_plain(r, c);
        r->line = ++r->mark == 3 ? 3 : 0; /* the first line begins behind a byte order mark */
    } else {
        take_plain(r, c);
    }
}

/* text to made. For each byte there is room for three. */
static void take_text(cairn_recoder *r, bool last)
{
    for (size_t i = 0; i < r->text.bytes; i++) {
        char c = r->text.data[i];

        if (r->comment != NO_COMMENT && skip_comment(r, c)) {
            continue;
        }
        if (c == ' ' && r->returns == 0 && may_be_around_quotes(r)) {
            r->blanks++;
            continue;
        }
        if (r->blanks > 0) {
            take_blanks(r, c);
        }
        if (r->state == QUOTED) {
            take_quoted(r, c);
        } else if (c == '\r') {
            r->returns++;
            r->gap = false;
        } else {
            if (r->returns > 0) {
                take_returns(r, c);
            }
            take_unquoted(r, c);
        }
    }
    r->text.bytes = 0;
    if (last) {
        if (r->escaped) {
            put(r, '\\');
        }
        if (r->blanks > 0) {
            take_blanks(r, '\n');
        }
        if (r->returns > 0) {
            take_returns(r, '\0');
        }
        if (r->state == WRAPPED) {
            put(r, '"');
        }
        change_field(r);
    }
}

/* ---------------------------------------------------------------- */

cairn_status cairn_recoder_open(cairn_recoder **out, cairn_form form, const char *encoding, char delimiter,
                                cairn_error *error)
{
    cairn_recoder *r = calloc(1, sizeof *r);

    *out = NULL;
    if (r == NULL) {
        return CAIRN_E_NOMEM;
    }
    r->form = form;
    r->delimiter = delimiter;
    r->converter = (iconv_t)-1;
    if (form.charset != CAIRN_CHARSET_KEPT) {
        r->converter = iconv_open("UTF-8", name_of(r, encoding));
        if (r->converter == (iconv_t)-1) {
            cairn_status status = errno == EINVAL ? CAIRN_E_INVALID : CAIRN_E_NOMEM;

            status = cairn_fail(error, status, "%s: iconv knows no such encoding; 'iconv -l' lists them",
                                name_of(r, encoding));
            free(r);
            return status;
        }
        r->by_lines = form.charset == CAIRN_CHARSET_NAMED && has_ascii(r->converter);
    }
    *out = r;
    return CAIRN_OK;
}

void cairn_recoder_close(cairn_recoder *r)
{
    if (r == NULL) {
        return;
    }
    if (r->converter != (iconv_t)-1) {
        (void)iconv_close(r->converter);
    }
    free(r->raw.data);
    free(r->text.data);
    free(r->made.data);
    free(r);
}

void cairn_recoder_edit(cairn_recoder *r, cairn_edits edits, uint64_t from)
{
    r->edits = edits;
    r->edits.missing = edits.missing == NULL || edits.missing[0] == '\0' ? NULL : edits.missing;
    r->edits_from = from;
}

cairn_status cairn_recoder_put(cairn_recoder *r, const char *data, size_t bytes, bool last, const char *path,
                               const char **made, size_t *made_bytes, cairn_error *error)
{
    cairn_status status;

    drop(&r->made, r->given);
    r->passed += r->given;
    r->field -= r->given < r->field ? r->given : r->field;
    r->given = 0;
    status = take_characters(r, data, bytes, last, path, error);
    if (status == CAIRN_OK && !has_room(&r->made, 3 * (r->text.bytes + r->returns + r->blanks) + 8)) {
        status = CAIRN_E_NOMEM;
    }
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOMEM ? cairn_fail(error, status, "%s: no memory to recode it", path) : status;
    }
    take_text(r, last);
    /* A field that may become a number stays until its end is known. */
    bool waits = changes_fields(r) && !last && r->made.bytes - r->field <= NUMBER_BYTES;
    *made = r->made.data;
    *made_bytes = r->given = waits ? r->field : r->made.bytes;
    r->is_cut = r->is_cut || r->given > r->field;
    return CAIRN_OK;
}
