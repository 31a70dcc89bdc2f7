#include "extras/scan/table/dialect/parts.h"

#include <stdlib.h>
#include <string.h>

typedef struct quote_facts {
    uint64_t quoted, odd, feeds;
    uint64_t first; /* row with an odd one, or else with a line feed in quotes */
    uint32_t fields;
    bool unclosed;
    bool alike; /* all rows have as many fields */
} quote_facts;

static quote_facts count_quotes(cairn_sample s, char delimiter, cairn_quotes quotes, char *room)
{
    quote_facts sum = {.alike = true};
    size_t at = cairn_csv_mark_bytes(s.text, s.bytes);
    uint64_t line = 1, first_feed = 0;
    row_facts row;

    for (size_t from = at; dialect_look_at_row(s, &at, delimiter, quotes, LOOK_AT_QUOTES, room, &row); from = at) {
        sum.quoted += row.quoted;
        sum.odd += row.odd;
        sum.feeds += row.feeds;
        sum.unclosed = row.unclosed;
        sum.first = sum.first == 0 && row.odd > 0 ? line : sum.first;
        first_feed = first_feed == 0 && row.feeds > 0 ? line : first_feed;
        sum.alike = sum.alike && (sum.fields == 0 || row.fields == sum.fields || at - from <= 2);
        sum.fields = sum.fields == 0 ? row.fields : sum.fields;
        for (; from < at; from++) {
            line += s.text[from] == '\n';
        }
    }
    sum.first = sum.first == 0 ? first_feed : sum.first;
    return sum;
}

/* Some field begins with blanks and a quote. *line gets the first one. */
static bool has_spaced_quote(cairn_sample s, char delimiter, uint64_t *line)
{
    size_t first = cairn_csv_mark_bytes(s.text, s.bytes);

    *line = 1;
    for (size_t i = first; i < s.bytes; i++) {
        size_t from = i;

        if (s.text[i] == '"') {
            while (from > first && s.text[from - 1] == ' ') {
                from--;
            }
            if (from < i && (from == first || s.text[from - 1] == delimiter || s.text[from - 1] == '\n')) {
                return true;
            }
        }
        *line += s.text[i] == '\n';
    }
    return false;
}

/* Read with blanks around quotes, are all of these in order? alike: so are the rows without. */
static bool has_spaced(cairn_sample s, char delimiter, bool alike, char *room)
{
    const cairn_form form = {.quotes = CAIRN_QUOTES_SPACED};
    cairn_recoder *recoder;
    cairn_error error;
    cairn_sample made = {.whole = s.whole};
    bool fits = false;

    if (cairn_recoder_open(&recoder, form, NULL, delimiter, &error) == CAIRN_OK) {
        if (cairn_recoder_put(recoder, s.text, s.bytes, s.whole, "", &made.text, &made.bytes, &error) == CAIRN_OK) {
            quote_facts facts = count_quotes(made, delimiter, CAIRN_QUOTES_RFC, room);

            fits = facts.odd == 0 && (facts.alike || !alike);
        }
        cairn_recoder_close(recoder);
    }
    return fits;
}

/* Read with backslashes, are all quotes in order? */
static bool has_backslashes(cairn_sample s, char delimiter, char *room)
{
    const cairn_form form = {.quotes = CAIRN_QUOTES_BACKSLASH};
    cairn_recoder *recoder;
    cairn_error error;
    cairn_sample made = {.whole = s.whole};
    bool fits = false, found = false;

    for (const char *at = s.text; !found && (at = memchr(at, '\\', (size_t)(s.text + s.bytes - at))) != NULL; at++) {
        found = at + 1 < s.text + s.bytes && at[1] == '"';
    }
    if (found && cairn_recoder_open(&recoder, form, NULL, delimiter, &error) == CAIRN_OK) {
        if (cairn_recoder_put(recoder, s.text, s.bytes, s.whole, "", &made.text, &made.bytes, &error) == CAIRN_OK) {
            fits = count_quotes(made, delimiter, CAIRN_QUOTES_RFC, room).odd == 0;
        }
        cairn_recoder_close(recoder);
    }
    return fits;
}

/* Quotes only stand around whole fields, which have none in them: so it is with most files, and
 * quickly seen. */
static bool has_plain_quotes(cairn_sample s, char delimiter, bool with_feeds)
{
    size_t first = cairn_csv_mark_bytes(s.text, s.bytes);
    bool open = false;

    for (size_t base = first; base < s.bytes; base += 64) {
        char last[64] = "";
        size_t some = s.bytes - base < 64 ? s.bytes - base : 64;

        memcpy(last, s.text + base, some);
        for (uint64_t hits = cairn_csv_structure(last, '"'); hits != 0; hits &= hits - 1) {
            size_t at = base + (size_t)__builtin_ctzll(hits);
            char before = at == first ? '\n' : s.text[at - 1], behind = at + 1 < s.bytes ? s.text[at + 1] : '\n';
            bool begins = before == delimiter || before == '\n';
            bool ends = behind == delimiter || behind == '\n' || behind == '\r';

            if (s.text[at] == '\n' ? open && !with_feeds : !(open ? ends : begins)) {
                return false;
            }
            open = s.text[at] == '\n' ? open : !open;
        }
    }
    return !open || !s.whole;
}

cairn_quotes cairn_find_quotes(cairn_sample s, char delimiter, uint64_t *row)
{
    bool unquoted_by_custom = delimiter == '\t' || delimiter == '|';
    cairn_quotes quotes = CAIRN_QUOTES_RFC;
    char *room;

    *row = 0;
    if (has_plain_quotes(s, delimiter, !unquoted_by_custom) || (room = malloc(3 * s.bytes + 1)) == NULL) {
        return quotes;
    }
    quote_facts rfc = count_quotes(s, delimiter, CAIRN_QUOTES_RFC, room);
    uint64_t line;
    if (!unquoted_by_custom && delimiter != ' ' && has_spaced_quote(s, delimiter, &line) &&
        has_spaced(s, delimiter, rfc.alike, room)) {
        *row = line;
        quotes = CAIRN_QUOTES_SPACED;
    } else if (rfc.odd > 0 || (unquoted_by_custom && rfc.feeds > 0)) {
        quote_facts none = count_quotes(s, delimiter, CAIRN_QUOTES_NONE, room);
        bool parts = none.alike && none.fields > 1;

        if (rfc.odd > 0 && has_backslashes(s, delimiter, room)) {
            quotes = CAIRN_QUOTES_BACKSLASH;
        } else if (rfc.odd > 0 ? unquoted_by_custom || (parts && rfc.quoted == rfc.odd && !rfc.unclosed) : parts) {
            quotes = CAIRN_QUOTES_NONE;
        }
        *row = rfc.first;
    }
    free(room);
    return quotes;
}
