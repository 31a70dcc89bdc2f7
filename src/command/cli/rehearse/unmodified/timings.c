/* A number is judged by its form, its unit, the word before it, and the heading above it. */
#include "command/cli/rehearse/unmodified/timings.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define DIGITS         "0123456789"
#define SEPARATORS     " \t\r,;|"
#define WORD_BYTES     32
#define COLUMNS_MAX    64
#define PRECISE_DIGITS 5

/* In these lists, a star stands for any beginning. */
static const char units[] = "s sec secs second seconds ms msec milliseconds us usec microseconds min minutes hours "
                            "kb mb gb kib mib gib kbytes mbytes";
static const char rates[] = "ns/day tau/day hours/ns it/s s/it *step/s *steps/s s/step ms/step *b/s *flops *flop/s";
static const char possible_labels[] =
    "*time *times timer timers timing timings duration cpu wall eta latency overhead throughput bandwidth bw speedup "
    "performance fom *flop *flops mop mops gops iops gups *teps memory rss clock pid";
/* In a label or a heading, these units make a number a possible timing too. */
static const char label_units[] = "sec secs second seconds ms msec us usec usecs ns nsec nanoseconds microseconds "
                                  "kb mb gb kib mib gib kbytes mbytes gbytes mbps gbps ops";
/* These describe a quantity that an earlier word has named. */
static const char statistics[] = "min max avg mean average minimum maximum median std stddev dev total";
static const char certain_labels[] = "elapsed took runtime walltime wallclock cputime clocktime executiontime";
/* These turn a possible timing beside them into a certain one. */
static const char of_clock[] = "elapsed wall clock cpu execution loop run real user sys";
/* These have other meanings, as in "wall shear" and "took 12 iterations", and do not name a timing
 * alone. */
static const char ambiguous_labels[] = "wall took";
static const char velocities[] = "m/s km/s cm/s mm/s rad/s";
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

static bool names_timing(const word *w)
{
    return is_listed(possible_labels, w) || is_listed(certain_labels, w) || is_listed(label_units, w);
}

/* The same for the word at `at`, which may also be the "s" of "(s)" or of "cells/s". */
static bool names_timing_at(const char *line, const char *at, const word *w)
{
    return names_timing(w) || (strcmp(w->text, "s") == 0 && at > line && strchr("/([", at[-1]) != NULL);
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

/* The seconds that a number with a unit of time stands for, or a time such as 31:30:00; otherwise 0. */
static double seconds_at(const char *at)
{
    static const struct {
        const char *units;
        double seconds;
    } scales[] = {{"us usec microseconds", 1e-6},
                  {"ms msec milliseconds", 1e-3},
                  {"s sec secs second seconds", 1},
                  {"min minutes", 60},
                  {"hours", 3600}};
    const char *const end = at + number_length(at);
    const word unit = word_at(end + strspn(end, " "), "/-");
    const double number = cairn_leading_real(at, 0);

    if (match(at, "#:_9:_9") > 0) {
        return (number * 3600) + (cairn_leading_real(end + 1, 0) * 60);
    }
    if (match(at, "#m#.#s") > 0) {
        return number * 60;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(scales); i++) {
        if (is_listed(scales[i].units, &unit)) {
            return number * scales[i].seconds;
        }
    }
    return 0;
}

/* A duration that is longer than the rehearsal is a result, or a sum over many processors. */
static timing_evidence most_evidence(const timing_reader *reader, const char *at)
{
    return seconds_at(at) > (double)(reader->span.to - reader->span.from) ? POSSIBLE_TIMING : CERTAIN_TIMING;
}

/* ---------------------------------------------------------------- a line */

/* The words since the previous number, but for fillers. */
typedef struct label {
    word last, before;
    bool ends_with_in;
    bool names_timing; /* any of them does */
    bool has_subject;  /* one of them is no statistic; otherwise the previous number's label holds */
} label;

static void extend_label(label *l, const word *w, bool is_timing)
{
    if (!is_listed(fillers, w)) {
        l->before = l->last;
        l->last = *w;
    }
    l->ends_with_in = strcmp(w->text, "in") == 0;
    if (!l->has_subject && !is_listed(statistics, w)) {
        l->has_subject = true;
        l->names_timing = false;
    }
    l->names_timing = l->names_timing || (is_timing && !is_listed(ambiguous_labels, w));
}

/* Whether a unit such as "cells/s" or "updates per second" begins here. */
static bool is_per_second(const char *at)
{
    const word unit = word_at(at, "/");
    const char *const rest = at + unit.bytes;

    if (is_listed(velocities, &unit)) {
        return false;
    }
    return is_listed("*/s */sec */second */ms */us", &unit) || strncmp(rest, " per sec", strlen(" per sec")) == 0;
}

/* Sets *length to that of the number, with its unit if that is a timing's: it may change too. */
static timing_evidence judge_number(const timing_reader *reader, const char *at, const label *l, size_t *length)
{
    *length = clock_length(at);
    if (*length > 0) { /* it may also be a model's time of day, or an angle */
        const bool is_of_clock = is_listed(of_clock, &l->last) || is_listed(of_clock, &l->before);

        return is_of_clock || is_listed(certain_labels, &l->last) ? CERTAIN_TIMING : POSSIBLE_TIMING;
    }
    *length = number_length(at);
    const char *const after = at + *length + strspn(at + *length, " %");
    const word unit = word_at(after, "/-");
    const char *const rest = after + unit.bytes + strspn(after + unit.bytes, " ");
    const word next = word_at(rest, "");
    const bool is_next_label = *rest == '=' || *rest == ':' || (*rest != '\0' && strchr("-" DIGITS, *rest) != NULL);
    const bool has_unit = is_listed(units, &unit) && (!is_next_label || after == at + *length);
    const bool has_other_unit = unit.bytes > 0 && !has_unit && !is_next_label;
    const bool is_load = at[*length] == '%' && strcmp(unit.text, "cpu") == 0;
    const bool is_rate = is_listed(rates, &unit) && !is_next_label;

    *length = has_unit || is_rate ? (size_t)(after - at) + unit.bytes : *length;
    if (is_rate || is_load || is_present_time(reader, at)) {
        return CERTAIN_TIMING;
    }
    if (is_listed(certain_labels, &l->last) && (has_unit || (strcmp(l->last.text, "took") != 0 && !has_other_unit))) {
        return CERTAIN_TIMING;
    }
    if (has_unit && (l->ends_with_in || is_listed(of_clock, &l->last) || is_listed("cpu wall", &next))) {
        return CERTAIN_TIMING;
    }
    if (strcmp(l->last.text, "time") == 0 && is_listed(of_clock, &l->before)) {
        return CERTAIN_TIMING;
    }
    const bool is_named_before = l->names_timing || strcmp(l->last.text, "wall") == 0;
    const bool is_named_after = !is_next_label && (names_timing(&unit) || is_per_second(after));

    return has_unit || is_named_before || is_named_after ? POSSIBLE_TIMING : NO_TIMING;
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

/* The length of the part of a heading that begins here, up to a gap of two spaces, a tab or a
 * bar. */
static size_t cell_length(const char *cell)
{
    const char *at = cell;

    while (*at != '\0' && strchr("\t|", *at) == NULL && strncmp(at, "  ", 2) != 0) {
        at++;
    }
    return (size_t)(at - cell);
}

static bool has_timing_word(const char *line, const char *cell, size_t bytes)
{
    for (const char *at = cell; at < cell + bytes;) {
        const word w = word_at(at, "");

        if (names_timing_at(line, at, &w)) {
            return true;
        }
        at += MAX(w.bytes, 1);
    }
    return false;
}

/* A part of a heading covers the places up to the next part, and a share ("% Loop") belongs to the
 * part before it. A heading of one part may be a sentence. It covers nothing unless it ends with a
 * colon, as "Time summary:" does, and then only the lines that are indented further. */
static void mark_places(timing_reader *reader, const char *line)
{
    const char *const first = line + strspn(line, SEPARATORS "#");
    const char *const first_end = first + cell_length(first);
    const bool has_one_part = first_end[strspn(first_end, SEPARATORS)] == '\0';
    const char *const colon = strrchr(first, ':');
    bool is_timing = false;

    memset(reader->is_under_timing, 0, sizeof reader->is_under_timing);
    reader->is_title = has_one_part && colon != NULL && colon[1 + strspn(colon + 1, SEPARATORS)] == '\0';
    reader->indent = strspn(line, " \t");
    if (has_one_part && !reader->is_title) {
        return;
    }
    for (const char *cell = first; *cell != '\0'; cell += strspn(cell, " \t|")) {
        const size_t bytes = cell_length(cell);
        const size_t place = cell == first ? 0 : MIN((size_t)(cell - line), HEADING_BYTES);

        is_timing = has_timing_word(line, cell, bytes) || (is_timing && *cell == '%');
        memset(reader->is_under_timing + place, is_timing, HEADING_BYTES - place);
        cell += bytes;
    }
}

/* A heading has words and no number. An empty line ends what the headings have said. */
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
        if (columns < COLUMNS_MAX && (names_timing_at(line, at, &w) || is_listed("stddev", &w))) {
            timing_columns |= UINT64_C(1) << columns;
        }
        at += MAX(w.bytes, 1);
    }
    if (has_words) {
        reader->columns = columns;
        reader->timing_columns = timing_columns;
        mark_places(reader, line);
    } else if (columns == 0) {
        *reader = (timing_reader){.span = reader->span};
    }
}

/* Where the line has a column for each word of its heading, they belong together. Otherwise the
 * place of a number's end counts. */
static bool is_under_timing(const timing_reader *reader, const char *line, size_t columns, size_t column,
                            size_t last_place)
{
    if (reader->is_title) {
        return reader->is_under_timing[0] && strspn(line, " \t") > reader->indent;
    }
    if (columns == reader->columns) {
        return column < COLUMNS_MAX && (reader->timing_columns >> column & 1) != 0;
    }
    return reader->is_under_timing[MIN(last_place, HEADING_BYTES - 1)];
}

/* A column of timings is certain in a paragraph that has announced them. So is any table with bars
 * there. */
static timing_evidence judge_by_heading(const timing_reader *reader, const char *line, bool is_in_column)
{
    if (reader->is_in_timings && ((is_in_column && !reader->is_title) || strchr(line, '|') != NULL)) {
        return CERTAIN_TIMING;
    }
    return is_in_column ? POSSIBLE_TIMING : NO_TIMING;
}

static void add(uint64_t *sum, const char *text, size_t bytes)
{
    const uint64_t both[] = {*sum, cairn_digest_of(text, bytes).low};

    *sum = cairn_digest_of(both, sizeof both).low;
}

/* The digits from the first to the last that is not zero, without an exponent. */
static size_t count_significant(const char *number)
{
    const char *const first = number + strspn(number, "-0.");
    size_t digits = 0;
    size_t significant = 0;

    for (const char *at = first; isdigit((unsigned char)*at) || *at == '.'; at++) {
        digits += *at != '.';
        significant = *at != '.' && *at != '0' ? digits : significant;
    }
    return significant;
}

static bool add_field(field_list *fields, const char *line, const char *at, size_t length, timing_evidence evidence)
{
    text_field *const field = CAIRN_APPEND(fields->items, fields->count, fields->capacity);

    if (field != NULL) {
        *field = (text_field){.sum = cairn_digest_of(at, length).low,
                              .at = (uint16_t)MIN((size_t)(at - line), UINT16_MAX),
                              .bytes = (uint16_t)MIN(length, UINT16_MAX),
                              .evidence = evidence,
                              .is_precise = count_significant(at) >= PRECISE_DIGITS};
    }
    return field != NULL;
}

bool timings_read_line(timing_reader *reader, const char *line, uint64_t *shape, field_list *fields)
{
    const size_t columns = count_columns(line);
    label l = {0};
    label outside = {0}; /* of the present brackets */
    size_t column = 0;
    size_t numbers = 0;

    *shape = 0;
    /* Spaces are left out, since the width of a timing moves what follows it. */
    for (const char *at = line; *(at += strspn(at, " \t")) != '\0';) {
        const bool is_number = isdigit((unsigned char)at[*at == '-']);
        const word w = word_at(at, "");
        size_t length = MAX(w.bytes, 1);

        column += begins_column(line, at);
        if (is_number) {
            const timing_evidence own = judge_number(reader, at, &l, &length);
            const size_t last_place = (size_t)(at - line) + length - 1;
            const timing_evidence above =
                judge_by_heading(reader, line, is_under_timing(reader, line, columns, column, last_place));
            const timing_evidence most = most_evidence(reader, at);

            if (!add_field(fields, line, at, length, MIN(MAX(own, above), most))) {
                return false;
            }
            numbers += at == line || !isalpha((unsigned char)at[-1]);
            l = (label){.names_timing = l.names_timing};
        } else if (w.bytes > 0) {
            extend_label(&l, &w, names_timing_at(line, at, &w));
        } else if (*at == '(') {
            outside = l;
        } else if (*at == ')') { /* a remark such as "(per rank)" does not begin another label */
            l.names_timing = l.names_timing || outside.names_timing;
            l.has_subject = outside.has_subject;
        }
        add(shape, at, is_number ? 0 : length);
        at += length;
    }
    if (numbers == 0) {
        read_heading(reader, line);
    } else if (strncmp(line, "Timings ", strlen("Timings ")) == 0) { /* "Timings for rank 0" */
        reader->is_in_timings = true;
    }
    return true;
}
