#include "extras/scan/table/dialect/parts.h"

#include <string.h>
#include <strings.h>

enum { LOOKED_AT = 4096 };

/* Text that is no table. */
static const char *which_markup(const char *head, size_t bytes)
{
    static const struct {
        const char *begin, *what;
    } known[] = {
        {"<!doctype html", "is HTML, perhaps a page that says why there is no file: save its table as CSV"},
        {"<html", "is HTML, as some programs save under the name of a spreadsheet: save its table as CSV"},
        {"<table", "is HTML, as some programs save under the name of a spreadsheet: save its table as CSV"},
        {"<?xml", "is XML: save its table as CSV"},
    };
    size_t at = cairn_csv_mark_bytes(head, bytes);

    while (at < bytes && strchr(" \t\r\n", head[at]) != NULL && head[at] != '\0') {
        at++;
    }
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        size_t length = strlen(known[i].begin);

        if (bytes - at >= length && strncasecmp(head + at, known[i].begin, length) == 0) {
            return known[i].what;
        }
    }
    if (at < bytes && (head[at] == '{' || head[at] == '[')) {
        char open = head[at++];

        while (at < bytes && strchr(" \t\r\n", head[at]) != NULL && head[at] != '\0') {
            at++;
        }
        if (at < bytes && (head[at] == '"' || (open == '[' && (head[at] == '{' || head[at] == '[')))) {
            return "is JSON: write it as CSV first, by DuckDB or pandas for example";
        }
    }
    return NULL;
}

const char *cairn_why_no_text(const char *head, size_t bytes)
{
    size_t zeros[2] = {0, 0}, controls = 0;

    bytes = bytes < LOOKED_AT ? bytes : LOOKED_AT;
    for (size_t i = 0; i < bytes; i++) {
        unsigned char c = (unsigned char)head[i];

        zeros[i % 2] += c == 0;
        controls += c < 0x20 && !(c >= '\t' && c <= '\r') && c != 0x1a && c != 0x1b;
    }
    if (zeros[0] + zeros[1] > bytes / 4 && (zeros[0] <= bytes / 40 || zeros[1] <= bytes / 40)) {
        return zeros[1] > zeros[0] ? "looks like UTF-16 without a byte order mark: --encoding UTF-16LE reads it"
                                   : "looks like UTF-16 without a byte order mark: --encoding UTF-16BE reads it";
    }
    return controls > 2 && controls > bytes / 20 ? "is not text: at least one byte in twenty is a control character"
                                                 : which_markup(head, bytes);
}

cairn_charset cairn_find_charset(const char *head, size_t bytes)
{
    if (bytes >= 4 && memcmp(head, "\xff\xfe\0\0", 4) == 0) {
        return CAIRN_CHARSET_UTF32_LE;
    }
    if (bytes >= 4 && memcmp(head, "\0\0\xfe\xff", 4) == 0) {
        return CAIRN_CHARSET_UTF32_BE;
    }
    return bytes < 2                          ? CAIRN_CHARSET_KEPT
           : memcmp(head, "\xff\xfe", 2) == 0 ? CAIRN_CHARSET_UTF16_LE
           : memcmp(head, "\xfe\xff", 2) == 0 ? CAIRN_CHARSET_UTF16_BE
                                              : CAIRN_CHARSET_KEPT;
}

uint64_t cairn_find_other_text(cairn_sample s, char text[48])
{
    size_t good = cairn_utf8_bytes(s.text, s.bytes), from = good, to = good, used = 0;
    uint64_t row = 1;

    if (good == s.bytes || (!s.whole && s.bytes - good < 4)) { /* the last character may be cut */
        return 0;
    }
    for (const char *at = s.text; (at = memchr(at, '\n', (size_t)(s.text + good - at))) != NULL; at++) {
        row++;
    }
    while (from > 0 && good - from < 20 && (unsigned char)s.text[from - 1] > ' ' &&
           strchr(",;|\"", s.text[from - 1]) == NULL) {
        from--;
    }
    while (to < s.bytes && to - from < 40 && (unsigned char)s.text[to] > ' ' && strchr(",;|\"", s.text[to]) == NULL) {
        to++;
    }
    for (size_t i = from; i < to && used < 47; i++) {
        text[used++] = (unsigned char)s.text[i] < 0x7f ? s.text[i] : '?';
    }
    text[used] = '\0';
    return row;
}

/* ---------------------------------------------------------------- lines */

cairn_line_ends cairn_find_line_ends(cairn_sample s)
{
    size_t bytes = s.bytes < LOOKED_AT || memchr(s.text, '\n', LOOKED_AT) == NULL ? s.bytes : LOOKED_AT;
    uint64_t feeds = 0, doubled = 0, alone = 0;

    for (size_t i = 0; i < bytes; i++) {
        if (s.text[i] == '\n') {
            feeds++;
            doubled += i > 1 && s.text[i - 1] == '\r' && s.text[i - 2] == '\r';
        } else if (s.text[i] == '\r') {
            alone += i + 1 < s.bytes && s.text[i + 1] != '\n' && s.text[i + 1] != '\r';
        }
    }
    return doubled > feeds / 2 || (feeds == 0 && alone > 0) ? CAIRN_LINES_RETURNS : CAIRN_LINES_FEED;
}

char cairn_find_separator_line(cairn_sample s, size_t *behind)
{
    size_t start = cairn_csv_mark_bytes(s.text, s.bytes), bytes = dialect_line_bytes(s, start), end = bytes;
    const char *line = s.text + start;

    while (end > 0 && (line[end - 1] == '\n' || line[end - 1] == '\r')) {
        end--;
    }
    if (end == bytes && !s.whole) {
        return 0;
    }
    if (end >= 2 && line[0] == '"' && line[end - 1] == '"') {
        line++;
        end -= 2;
    }
    if (end != 5 || strncasecmp(line, "sep=", 4) != 0) {
        return 0;
    }
    *behind = start + bytes;
    return line[4];
}
