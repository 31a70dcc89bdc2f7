/* A number is judged by its form, its unit, the word before it, and the heading above it. */
#include "command/cli/rehearse/unmodified/timings.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define DIGITS      "0123456789"
#define SEPARATORS  " \t\r,;|"
#define WORD_BYTES  32
#define COLUMNS_MAX 64

typedef enum evidence { NO_TIMING, POSSIBLE_TIMING, CERTAIN_TIMING } evidence;

/* In these lists, a star stands for any beginning. */
static const char units[] = "s sec secs second seconds ms msec milliseconds us usec microseconds min minutes hours "
                            "kb mb gb kib mib gib kbytes mbytes";
static const char rates[] = "ns/day tau/day hours/ns it/s s/it *step/s *steps/s s/step ms/step *b/s *flops *flop/s";
static const char possible_labels[] = "time timer timing duration cpu wall throughput memory rss eta";
static const char certain_labels[] = "elapsed took runtime walltime wallclock cputime clocktime executiontime pid";
/* These turn a possible timing beside them into a certain one. */
static const char of_clock[] = "elapsed wall clock cpu execution loop run real user sys";
static const char fillers[] = "of is in was s sec seconds ms used spent taken per";
static const char headings[] = "timing timings timers";

typedef struct word {
    char text[WORD_BYTES]; /* in lower case */
    size_t bytes;          /* that it has in the line */
} word;

static bool is_listed(const char *list, const word *w)
{
    const size_t length = strlen(w->text);

    for (const char *at = list; length > 0 && *at != '\0'; at += strspn(at, " ")) {
        const bool is_ending = cairn_take_text(&at, "*");
        const size_t bytes = strcspn(at, " ");

        if ((is_ending ? bytes <= length : bytes == length) && memcmp(w->text + length - bytes, at, bytes) == 0) {
            return true;
        }
        at += bytes;
    }
    return false;
}

/* `joiners` may stand between its letters. */
static word word_at(const char *at, const char *joiners)
{
    word w = {0};

    while (isalpha((unsigned char)at[w.bytes]) ||
           (w.bytes > 0 && strspn(at + w.bytes, joiners) > 0 && isalpha((unsigned char)at[w.bytes + 1]))) {
        if (w.bytes + 1 < WORD_BYTES) {
            w.text[w.bytes] = (char)tolower((unsigned char)at[w.bytes]);
        }
        w.bytes++;
    }
    return w;
}

/* ---------------------------------------------------------------- the forms of numbers */

/* The length of the match, or 0. In `form`, # is a run of digits, 9 is one, and _ one or a space. */
static size_t match(const char *text, const char *form)
{
    const char *at = text;

    for (; *form != '\0'; form++) {
        const bool is_digit = isdigit((unsigned char)*at) || (*form == '_' && *at == ' ');

        if (strchr("#9_", *form) != NULL ? !is_digit : *at != *form) {
            return 0;
        }
        at += *form == '#' ? strspn(at, DIGITS) : 1;
    }
    return (size_t)(at - text);
}

static size_t clock_length(const char *at)
{
    static const char *const forms[] = {"#:_9:_9.#", "#:99:99,999 ", "#:_9:_9", "#m#.#s", "9999-99-99T", NULL};
    size_t length = 0;

    for (const char *const *form = forms; length == 0 && *form != NULL; form++) {
        length = match(at, *form);
    }
    return length;
}

static size_t number_length(const char *text)
{
    const char *at = text + (*text == '-');

    at += strspn(at, DIGITS);
    at += match(at, ".#");
    if (*at == 'e' || *at == 'E') {
        const size_t exponent = match(at + 1, "-#") + match(at + 1, "+#");

        at += exponent > 0 ? 1 + exponent : 0;
    }
    return (size_t)(at - text);
}

/* Seconds since 1970, or their thousandths and so on. */
static bool is_present_time(const timing_reader *reader, const char *at)
{
    const size_t digits = strspn(at, DIGITS);
    char seconds[11];

    if (digits < 10 || digits % 3 != 1) {
        return false;
    }
    (void)snprintf(seconds, sizeof seconds, "%.10s", at);
    return cairn_parse_u64(seconds, reader->span.from, reader->span.to, &(uint64_t){0});
}

/* ---------------------------------------------------------------- a line */

/* The words since the previous number, but for fillers. */
typedef struct label {
    word last, before;
    bool ends_with_in;
} label;

/* Sets *length to that of the number, with its unit if that is a timing's: it may change too. */
static evidence judge_number(const timing_reader *reader, const char *at, const label *l, size_t *length)
{
    *length = clock_length(at);
    if (*length > 0) {
        return CERTAIN_TIMING;
    }
    *length = number_length(at);
    const char *const after = at + *length + strspn(at + *length, " %");
    const word unit = word_at(after, "/-");
    const char *const rest = after + unit.bytes + strspn(after + unit.bytes, " ");
    const word next = word_at(rest, "");
    const bool is_next_label = *rest == '=' || *rest == ':' || (*rest != '\0' && strchr("-" DIGITS, *rest) != NULL);
    const bool has_unit = is_listed(units, &unit) && (!is_next_label || after == at + *length);
    const bool is_load = at[*length] == '%' && strcmp(unit.text, "cpu") == 0;
    const bool is_rate = is_listed(rates, &unit) && !is_next_label;

    *length = has_unit || is_rate ? (size_t)(after - at) + unit.bytes : *length;
    if (is_rate || is_load || is_present_time(reader, at)) {
        return CERTAIN_TIMING;
    }
    if (is_listed(certain_labels, &l->last) && (has_unit || strcmp(l->last.text, "took") != 0)) {
        return CERTAIN_TIMING;
    }
    if (has_unit && (l->ends_with_in || is_listed(of_clock, &l->last) || is_listed("cpu wall", &next))) {
        return CERTAIN_TIMING;
    }
    if (strcmp(l->last.text, "time") == 0 && is_listed(of_clock, &l->before)) {
        return CERTAIN_TIMING;
    }
    return has_unit || is_listed(possible_labels, &l->last) ? POSSIBLE_TIMING : NO_TIMING;
}

static bool begins_column(const char *line, const char *at)
{
    return strchr(SEPARATORS "#", *at) == NULL && (at == line || strchr(SEPARATORS "#", at[-1]) != NULL);
}

static size_t count_columns(const char *line)
{
    size_t count = 0;

    for (const char *at = line; *at != '\0'; at++) {
        count += begins_column(line, at);
    }
    return count;
}

/* A heading has words and no number. */
static void read_heading(timing_reader *reader, const char *line)
{
    uint64_t timing_columns = 0;
    size_t columns = 0;
    bool has_words = false;

    for (const char *at = line; *at != '\0';) {
        const word w = word_at(at, "");

        columns += begins_column(line, at);
        has_words = has_words || w.bytes > 0;
        reader->is_in_timings = reader->is_in_timings || is_listed(headings, &w);
        if (columns < COLUMNS_MAX &&
            (is_listed(possible_labels, &w) || is_listed(certain_labels, &w) || is_listed("seconds", &w))) {
            timing_columns |= UINT64_C(1) << columns;
        }
        at += w.bytes > 0 ? w.bytes : 1;
    }
    if (has_words) {
        reader->columns = columns;
        reader->timing_columns = timing_columns;
    } else if (columns == 0) {
        *reader = (timing_reader){.span = reader->span};
    }
}

static void add(uint64_t *sum, const char *text, size_t bytes)
{
    const uint64_t both[] = {*sum, cairn_digest_of(text, bytes).low};

    *sum = cairn_digest_of(both, sizeof both).low;
}

line_sums timings_read_line(timing_reader *reader, const char *line)
{
    const size_t columns = count_columns(line);
    line_sums sums = {.whole = cairn_digest_of(line, strlen(line)).low};
    label l = {0};
    size_t column = 0;
    size_t numbers = 0;
    bool has_timing = false;

    /* Spaces are left out, since the width of a timing moves what follows it. */
    for (const char *at = line; *(at += strspn(at, " \t")) != '\0';) {
        const bool is_number = isdigit((unsigned char)at[*at == '-']);
        const word w = word_at(at, "");
        size_t length = w.bytes > 0 ? w.bytes : 1;
        evidence found = NO_TIMING;

        column += begins_column(line, at);
        if (is_number) {
            const bool is_in_column =
                columns == reader->columns && column < COLUMNS_MAX && (reader->timing_columns >> column & 1) != 0;
            const bool is_in_table = reader->is_in_timings && strchr(line, '|') != NULL;

            found = judge_number(reader, at, &l, &length);
            found = found == NO_TIMING && is_in_column ? POSSIBLE_TIMING : found;
            found = is_in_table ? CERTAIN_TIMING : found;
            numbers += at == line || !isalpha((unsigned char)at[-1]);
            l = (label){0};
        } else if (w.bytes > 0) {
            l = is_listed(fillers, &w) ? l : (label){.last = w, .before = l.last};
            l.ends_with_in = strcmp(w.text, "in") == 0;
        }
        has_timing = has_timing || found != NO_TIMING;
        add(&sums.firm, at, found == CERTAIN_TIMING ? 0 : length);
        add(&sums.loose, at, found != NO_TIMING ? 0 : length);
        add(&sums.shape, at, is_number ? 0 : length);
        at += length;
    }
    if (numbers == 0) {
        read_heading(reader, line);
    }
    if (!has_timing) {
        sums.firm = sums.loose = sums.whole;
    }
    return sums;
}
