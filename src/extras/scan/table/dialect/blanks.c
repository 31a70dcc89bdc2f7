/* Tables whose fields are parted by spaces: see parts.h. */
#include "extras/scan/table/dialect/parts.h"

#include <string.h>

enum { LINES_MAX = 400 };

typedef struct line_facts {
    size_t at;
    uint32_t words, numbers;
    uint32_t fields;    /* if each space parted two */
    uint64_t numeric;   /* a bit for each of the first words that is a number, or NA */
    bool has_delimiter; /* of CSV */
} line_facts;

static bool is_space(char c)
{
    return c == ' ' || c == '\t';
}

static const char *word_end(const char *at, const char *end)
{
    const char *quote = *at == '"' ? memchr(at + 1, '"', (size_t)(end - at) - 1) : NULL;

    at = quote == NULL ? at : quote;
    while (at != end && !is_space(*at)) {
        at++;
    }
    return at;
}

static void count_word(line_facts *line, cairn_field word, bool comma)
{
    char copy[CAIRN_NUMBER_TEXT];

    if (comma && word.bytes <= sizeof copy) {
        memcpy(copy, word.text, word.bytes);
        word = (cairn_field){copy, cairn_mend_decimal(copy, word.bytes)};
    }
    bool is_number = cairn_number_parse(word.text, word.bytes).kind != CAIRN_NUMBER_NONE;

    for (size_t i = 0; i < word.bytes && !is_number && word.text[0] != '"'; i++) {
        line->has_delimiter = line->has_delimiter || word.text[i] == ',' || word.text[i] == ';' || word.text[i] == '|';
    }
    if (line->words < 64 && (is_number || cairn_is_absent(word))) {
        line->numeric |= UINT64_C(1) << line->words;
    }
    line->numbers += is_number;
    line->words++;
}

/* The next line that is neither empty nor a comment. Returns false if no whole one is left. */
static bool next_line(cairn_sample s, size_t *at, bool comma, line_facts *line)
{
    for (*line = (line_facts){0}; line->words == 0 && *at < s.bytes;) {
        const char *next = s.text + *at;
        const char *end = next + dialect_line_bytes(s, *at);

        if (end[-1] != '\n' && !s.whole) {
            return false;
        }
        *line = (line_facts){.at = *at, .fields = 1};
        *at = (size_t)(end - s.text);
        while (end > next && (end[-1] == '\n' || end[-1] == '\r')) {
            end--;
        }
        while (next != end && (line->words > 0 || *next != '#')) {
            const char *behind = is_space(*next) ? next + 1 : word_end(next, end);

            if (is_space(*next)) {
                line->fields += *next == ' ';
            } else {
                count_word(line, (cairn_field){next, (size_t)(behind - next)}, comma);
            }
            next = behind;
        }
    }
    return line->words > 0;
}

/* The number of words that most lines have, by a majority vote. 0: the text is CSV. */
static uint32_t usual_words(cairn_sample s, size_t at, bool comma)
{
    uint32_t words = 0;
    uint32_t lead = 0;
    uint32_t delimited = 0;
    line_facts line;

    for (uint32_t i = 0; i < LINES_MAX && next_line(s, &at, comma, &line); i++) {
        delimited += line.has_delimiter;
        if (delimited > 2) { /* more than a title and a header */
            return 0;
        }
        words = lead == 0 ? line.words : words;
        lead = line.words == words ? lead + 1 : lead - 1;
    }
    return words;
}

dialect_blanks dialect_find_blanks(cairn_sample s, bool comma, size_t *first)
{
    size_t at = cairn_csv_mark_bytes(s.text, s.bytes);
    const uint32_t words = usual_words(s, at, comma);
    uint32_t titles = 0;
    uint32_t rows = 0;
    uint32_t others = 0;
    uint64_t numeric = UINT64_MAX;
    bool has_numbers = false;
    line_facts head = {0};
    line_facts line;

    while (words >= 2 && next_line(s, &at, comma, &head) && head.words != words) {
        titles++;
    }
    /* Below titles there is a header, if only as a comment: else the first title is that of one column. */
    if (words < 2 || head.words != words || (titles > 0 && head.numbers > 0 && memchr(s.text, '#', head.at) == NULL)) {
        return NO_BLANKS;
    }
    bool many = head.fields != words;

    while (rows < LINES_MAX && next_line(s, &at, comma, &line)) {
        if (line.has_delimiter) {
            return NO_BLANKS;
        }
        if (line.words == words) {
            rows++;
            numeric &= line.numeric;
            has_numbers = has_numbers || line.numbers > 0;
            many = many || line.fields != words;
        } else {
            others += at < s.bytes; /* the last line of a killed simulation is cut off */
        }
    }
    /* Two words with one space between are also "12 Main" and "May 5". */
    bool is_table = has_numbers && numeric != 0 && (many || words > 2 || numeric == 3);

    *first = head.at;
    return !is_table || others > rows / 10 ? NO_BLANKS : many ? MANY_BLANKS : ONE_BLANK;
}

bool cairn_is_aligned(cairn_sample s)
{
    size_t first;

    return dialect_find_blanks(s, true, &first) == MANY_BLANKS;
}
