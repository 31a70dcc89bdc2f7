/* The lines of all three versions are sorted together by their checksums. Lines that differ only in
 * their numbers form a *family*, and the numbers at one position in those lines form a *column*.
 * Within a family, lines that are equal but for possible timings form a *group*. Each version must
 * have as many lines in a group, and each column of possible timings is then judged by itself. */
#include "command/cli/rehearse/unmodified/contents.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>

#define LINES_MAX    10000000 /* of a version, which bounds the memory */
#define RAGGED_SHARE 8        /* in the last 8th of an unfinished text, some ranks may be ahead */
#define TABLE_LINES  48       /* of a family, in all versions together */

const char *const version_names[VERSIONS] = {"first", "killed", "second"};

typedef struct contents {
    const char *data;
    size_t bytes;
} contents;

typedef struct text_line {
    uint64_t whole, shape; /* checksums of the line, and of the line without its numbers */
    uint64_t loose;        /* without its possible timings; judge_family sets it */
    size_t offset;
    size_t first_field;
    uint32_t field_count;
    uint32_t number;
    uint32_t position; /* among the lines that are not ignored */
    bool is_complete;  /* it ends with a newline */
    version of;
} text_line;

typedef struct line_triple {
    const text_line *of[VERSIONS];
} line_triple;

typedef enum finding { FOUND_TIMING, FOUND_DOUBTFUL, FOUND_WRONG, FOUND_VARYING, FINDINGS } finding;

typedef struct tally {
    uint64_t lines;
    line_triple examples[EXAMPLES_MAX + 1]; /* the earliest ones, each of another family */
    size_t count;
} tally;

typedef struct texts {
    const contents *files;
    const comparison_rules *rules;
    text_line *lines;
    size_t count, capacity;
    field_list fields;
    uint64_t numbers, left_out; /* of the killed run */
    size_t horizon;             /* later lines need no counterpart */
    uint64_t order[VERSIONS];
    uint64_t ignored;
    tally tallies[FINDINGS];
} texts;

/* ---------------------------------------------------------------- bytes */

static bool agree(contents a, contents b, bool is_partial)
{
    return (is_partial || a.bytes == b.bytes) && memcmp(a.data, b.data, MIN(a.bytes, b.bytes)) == 0;
}

static size_t shortest(const contents *files)
{
    return MIN(files[VERSION_KILLED].bytes, MIN(files[VERSION_FIRST].bytes, files[VERSION_SECOND].bytes));
}

/* HDF5 and gzip store the time of writing in four bytes. */
static bool is_in_time_stamp(const contents *files, size_t offset, time_span span)
{
    for (size_t at = offset - MIN(offset, 3); at <= offset && at + 4 <= shortest(files); at++) {
        uint64_t earliest = span.from;
        bool is_time = true;

        for (version v = 0; v < VERSIONS; v++) {
            const uint64_t value =
                cairn_unpack_u32(&(cairn_unpack){.data = (const uint8_t *)files[v].data + at, .bytes = 4});

            is_time = is_time && value >= earliest && value <= span.to;
            earliest = value;
        }
        if (is_time) {
            return true;
        }
    }
    return false;
}

static void compare_bytes(const contents *files, const comparison_rules *rules, comparison *found)
{
    const contents *const first = &files[VERSION_FIRST];
    const size_t bytes = shortest(files);
    size_t differing[VERSIONS] = {0};
    size_t earliest[VERSIONS] = {0};

    for (version v = VERSION_KILLED; v < VERSIONS; v++) {
        const size_t common = rules->is_partial ? bytes : MIN(files[v].bytes, first->bytes);

        earliest[v] = common;
        differing[v] = rules->is_partial ? 0 : MAX(files[v].bytes, first->bytes) - common;
        for (size_t at = 0; at < common; at++) {
            if (files[v].data[at] != first->data[at] && !is_in_time_stamp(files, at, rules->span)) {
                earliest[v] = MIN(earliest[v], at);
                differing[v]++;
            }
        }
    }
    const version v = differing[VERSION_SECOND] > 0 ? VERSION_SECOND : VERSION_KILLED;

    if (differing[v] == 0) {
        found->outcome = OUTCOME_EQUIVALENT;
        (void)snprintf(found->detail, sizeof found->detail, "but for time stamps");
        return;
    }
    found->outcome = v == VERSION_SECOND ? OUTCOME_UNJUDGED : OUTCOME_DIFFERS;
    (void)snprintf(found->detail, sizeof found->detail, "%s%zu byte%s, the first at offset %zu",
                   v == VERSION_SECOND ? "the undisturbed runs differ in " : "", differing[v],
                   cairn_plural(differing[v]), earliest[v]);
}

/* ---------------------------------------------------------------- reading lines */

/* With its newline, if it has one. */
static size_t line_length(contents file, size_t offset)
{
    const char *const end = memchr(file.data + offset, '\n', file.bytes - offset);

    return end != NULL ? (size_t)(end - file.data) + 1 - offset : file.bytes - offset;
}

static size_t count_lines(contents file)
{
    size_t count = 0;

    for (size_t at = 0; at < file.bytes; at += line_length(file, at)) {
        count++;
    }
    return count;
}

static bool read_lines(texts *t, version v, comparison *found)
{
    const contents file = t->files[v];
    timing_reader reader = {.span = t->rules->span};
    cairn_pack copy = {0};
    const size_t first_line = t->count;
    uint32_t number = 1;
    size_t at = 0;

    for (size_t length; at < file.bytes; at += length, number++) {
        length = line_length(file, at);
        const bool is_complete = file.data[at + length - 1] == '\n';

        copy.bytes = 0;
        cairn_pack_printf(&copy, "%.*s", (int)(length - is_complete), file.data + at);
        const char *const text = cairn_pack_string(&copy);

        if (text == NULL || length > INT_MAX || !CAIRN_RESERVE(t->lines, t->capacity, t->count + 1)) {
            break;
        }
        text_line line = {.whole = cairn_digest_of(file.data + at, length).low,
                          .offset = at,
                          .first_field = t->fields.count,
                          .number = number,
                          .position = (uint32_t)(t->count - first_line),
                          .is_complete = is_complete,
                          .of = v};

        if (!timings_read_line(&reader, text, &line.shape, &t->fields)) {
            break;
        }
        if (t->rules->ignored_lines != NULL && regexec(t->rules->ignored_lines, text, 0, NULL, 0) == 0) {
            t->ignored += v == VERSION_KILLED;
            continue;
        }
        line.field_count = (uint32_t)(t->fields.count - line.first_field);
        t->lines[t->count++] = line;
        if (number <= t->horizon && v == VERSION_KILLED) {
            found->bytes = at + length;
        }
    }
    free(copy.data);
    return at == file.bytes;
}

static int by_sums(const void *left, const void *right)
{
    const text_line *const a = left;
    const text_line *const b = right;

    if (a->shape != b->shape) {
        return a->shape < b->shape ? -1 : 1;
    }
    if (a->loose != b->loose) {
        return a->loose < b->loose ? -1 : 1;
    }
    return a->of != b->of ? (int)a->of - (int)b->of : (a->number > b->number) - (a->number < b->number);
}

/* ---------------------------------------------------------------- groups and families */

typedef struct group {
    const text_line *of[VERSIONS];
    size_t count[VERSIONS];
    size_t early[VERSIONS]; /* before the horizon */
} group;

typedef struct column {
    uint64_t sums[VERSIONS]; /* of the possible timings of one group, whatever their order is */
    bool is_clock;           /* the undisturbed runs differ in them, so they are timings */
    uint64_t doubtful;       /* lines of the groups in which the killed run differs in them */
    line_triple first_doubtful;
} column;

typedef struct family {
    uint64_t unmatched[VERSIONS], timings;
    line_triple first_unmatched, first_timing;
    bool varies;   /* the undisturbed runs differ in more than timings */
    bool is_table; /* its lines are many, so they mean the same, and some timings agree by chance */
    column steady; /* counts the lines of changes_steady_value */
    column *columns;
    size_t column_count;
} family;

static uint64_t mix(uint64_t first, uint64_t second)
{
    return cairn_digest_of((uint64_t[]){first, second}, 2 * sizeof(uint64_t)).low;
}

static text_field *fields_of(const texts *t, const text_line *line)
{
    return &t->fields.items[line->first_field];
}

static uint32_t position_of(const line_triple *lines)
{
    uint32_t position = UINT32_MAX;

    for (version v = 0; v < VERSIONS; v++) {
        position = lines->of[v] != NULL ? MIN(position, lines->of[v]->number) : position;
    }
    return position;
}

static void keep_earlier(line_triple *kept, line_triple lines)
{
    if (position_of(&lines) < position_of(kept)) {
        *kept = lines;
    }
}

/* `differing` lines of the group are not the same in the killed run, and `earliest` is the
 * first. */
static void judge_columns(family *f, uint64_t differing, line_triple earliest)
{
    for (column *c = f->columns; c < f->columns + f->column_count; c++) {
        c->is_clock = c->is_clock || c->sums[VERSION_FIRST] != c->sums[VERSION_SECOND];
        if (c->sums[VERSION_FIRST] != c->sums[VERSION_KILLED]) {
            c->doubtful += differing;
            keep_earlier(&c->first_doubtful, earliest);
        }
        memset(c->sums, 0, sizeof c->sums);
    }
}

static void add_to_columns(const texts *t, const text_line *line, family *f)
{
    const text_field *const fields = fields_of(t, line);

    for (size_t i = 0; i < f->column_count; i++) {
        f->columns[i].sums[line->of] += fields[i].evidence == POSSIBLE_TIMING ? fields[i].sum : 0;
    }
}

/* A column of timings may also have a result, if lines of different meanings have the same words.
 * Two undisturbed runs show it by agreeing in many digits. */
static bool changes_steady_value(const texts *t, const line_triple *lines, size_t count)
{
    const text_field *const first = fields_of(t, lines->of[VERSION_FIRST]);
    const text_field *const killed = fields_of(t, lines->of[VERSION_KILLED]);
    const text_field *const second = fields_of(t, lines->of[VERSION_SECOND]);

    for (size_t i = 0; i < count; i++) {
        if (first[i].evidence == POSSIBLE_TIMING && first[i].is_precise && first[i].sum == second[i].sum &&
            first[i].sum != killed[i].sum) {
            return true;
        }
    }
    return false;
}

static void judge_group(const texts *t, const group *g, family *f)
{
    const size_t common = MIN(g->count[VERSION_KILLED], MIN(g->count[VERSION_FIRST], g->count[VERSION_SECOND]));

    f->varies = f->varies || g->early[VERSION_FIRST] > g->count[VERSION_SECOND] ||
                g->early[VERSION_SECOND] > g->count[VERSION_FIRST];
    for (version v = 0; v < VERSIONS; v++) {
        const text_line **const first = &f->first_unmatched.of[v];

        if (g->early[v] > common) {
            f->unmatched[v] += g->early[v] - common;
            *first = *first == NULL || g->of[v][common].number < (*first)->number ? &g->of[v][common] : *first;
        }
    }
    line_triple earliest = {0};
    uint64_t differing = 0;

    for (size_t i = 0; i < common; i++) {
        const line_triple lines = {{&g->of[VERSION_FIRST][i], &g->of[VERSION_KILLED][i], &g->of[VERSION_SECOND][i]}};

        for (version v = 0; v < VERSIONS; v++) {
            add_to_columns(t, lines.of[v], f);
        }
        if (lines.of[VERSION_KILLED]->whole != lines.of[VERSION_FIRST]->whole) {
            keep_earlier(&earliest, lines);
            differing++;
        }
        if (!f->is_table && changes_steady_value(t, &lines, f->column_count)) {
            keep_earlier(&f->steady.first_doubtful, lines);
            f->steady.doubtful++;
        }
    }
    f->timings += differing;
    keep_earlier(&f->first_timing, earliest);
    judge_columns(f, differing, earliest);
}

static void count_finding(tally *to, uint64_t lines, line_triple first)
{
    size_t at = to->count;

    if (lines == 0) {
        return;
    }
    for (; at > 0 && position_of(&first) < position_of(&to->examples[at - 1]); at--) {
        to->examples[at] = to->examples[at - 1];
    }
    to->examples[at] = first;
    to->count = MIN(to->count + 1, EXAMPLES_MAX);
    to->lines += lines;
}

/* What a heading means for a line depends on the order of the lines, which ranks may change. So in
 * a family whose lines are the same in all versions, nothing is taken for a timing. */
static void forget_timings_if_equal(const texts *t, const text_line *lines, size_t count)
{
    uint64_t sums[VERSIONS] = {0};

    for (size_t i = 0; i < count; i++) {
        sums[lines[i].of] += lines[i].whole;
    }
    if (sums[VERSION_FIRST] != sums[VERSION_KILLED] || sums[VERSION_FIRST] != sums[VERSION_SECOND]) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < lines[i].field_count; k++) {
            fields_of(t, &lines[i])[k].evidence = NO_TIMING;
        }
    }
}

/* Spaces count only in a line without a possible timing. */
static uint64_t loose_sum(const texts *t, const text_line *line)
{
    const text_field *const fields = fields_of(t, line);
    uint64_t sum = mix(line->shape, line->is_complete);
    bool has_timing = false;

    for (size_t i = 0; i < line->field_count; i++) {
        has_timing = has_timing || fields[i].evidence != NO_TIMING;
        sum = mix(sum, fields[i].evidence == NO_TIMING ? fields[i].sum : 0);
    }
    return has_timing ? sum : line->whole;
}

static void judge_groups(const texts *t, const text_line *lines, size_t count, family *f)
{
    for (size_t at = 0; at < count;) {
        const uint64_t loose = lines[at].loose;
        group g = {0};

        for (version v = 0; v < VERSIONS; v++) {
            for (g.of[v] = lines + at; at < count && lines[at].loose == loose && lines[at].of == v; at++) {
                g.count[v]++;
                g.early[v] += lines[at].number <= t->horizon;
            }
        }
        judge_group(t, &g, f);
    }
}

/* Afterwards the numbers of this line that were left out are its certain timings. */
static void count_left_out(texts *t, const text_line *line, const family *f)
{
    text_field *const fields = fields_of(t, line);

    for (size_t i = 0; i < f->column_count; i++) {
        if (fields[i].evidence == POSSIBLE_TIMING && f->columns[i].is_clock) {
            fields[i].evidence = CERTAIN_TIMING;
        }
        t->left_out += fields[i].evidence == CERTAIN_TIMING;
    }
    t->numbers += f->column_count;
}

static void count_findings(texts *t, const family *f)
{
    const uint64_t *const unmatched = f->unmatched;
    const column *worst = &f->steady;

    for (const column *c = f->columns; c < f->columns + f->column_count; c++) {
        worst = !c->is_clock && c->doubtful > worst->doubtful ? c : worst;
    }
    count_finding(&t->tallies[f->varies ? FOUND_VARYING : FOUND_WRONG],
                  MAX(unmatched[VERSION_KILLED], MAX(unmatched[VERSION_FIRST], unmatched[VERSION_SECOND])),
                  f->first_unmatched);
    count_finding(&t->tallies[FOUND_DOUBTFUL], worst->doubtful, worst->first_doubtful);
    count_finding(&t->tallies[FOUND_TIMING], f->timings, f->first_timing);
}

/* Returns false without memory. */
static bool judge_family(texts *t, text_line *lines, size_t count)
{
    family f = {.is_table = count > TABLE_LINES,
                .column_count = lines->field_count,
                .columns = calloc(lines->field_count + 1, sizeof *f.columns)};

    if (f.columns == NULL) {
        return false;
    }
    forget_timings_if_equal(t, lines, count);
    for (text_line *line = lines; line < lines + count; line++) {
        line->loose = loose_sum(t, line);
        t->order[line->of] += line->number <= t->horizon ? mix(line->position, line->loose) : 0;
    }
    qsort(lines, count, sizeof *lines, by_sums);
    judge_groups(t, lines, count, &f);
    for (const text_line *line = lines; line < lines + count; line++) {
        if (line->of == VERSION_KILLED && line->number <= t->horizon) {
            count_left_out(t, line, &f);
        }
    }
    count_findings(t, &f);
    free(f.columns);
    return true;
}

static bool judge_families(texts *t)
{
    if (t->count > 0) {
        qsort(t->lines, t->count, sizeof *t->lines, by_sums);
    }
    for (size_t first = 0, end = 0; first < t->count; first = end) {
        while (end < t->count && t->lines[end].shape == t->lines[first].shape) {
            end++;
        }
        if (!judge_family(t, t->lines + first, end - first)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the outcome of a text */

static void mark_left_out(const texts *t, const text_line *line, char marks[EXAMPLE_BYTES])
{
    const text_field *const fields = fields_of(t, line);

    for (const text_field *field = fields; field < fields + line->field_count; field++) {
        const size_t end = MIN((size_t)field->at + field->bytes, EXAMPLE_BYTES - 1);

        for (size_t at = strlen(marks); field->evidence == CERTAIN_TIMING && at < end; at++) {
            marks[at] = at < field->at ? ' ' : '^';
        }
    }
}

static void quote_examples(const texts *t, const tally *from, comparison *found)
{
    found->examples = from->count > 0 ? calloc(from->count, sizeof *found->examples) : NULL;
    found->example_count = found->examples != NULL ? from->count : 0;
    for (size_t i = 0; i < found->example_count; i++) {
        for (version v = 0; v < VERSIONS; v++) {
            const text_line *const line = from->examples[i].of[v];

            if (line == NULL) {
                continue;
            }
            const char *const text = t->files[v].data + line->offset;
            const size_t length = MIN(line_length(t->files[v], line->offset), EXAMPLE_BYTES - 1);

            found->examples[i].line[v] = line->number;
            for (size_t k = 0; k < length && text[k] != '\n'; k++) {
                found->examples[i].text[v][k] = isprint((unsigned char)text[k]) ? text[k] : ' ';
            }
            if (v == VERSION_KILLED) {
                mark_left_out(t, line, found->examples[i].marks);
            }
        }
    }
}

static void describe_equivalence(const texts *t, bool is_reordered, comparison *found)
{
    const uint64_t timings = t->tallies[FOUND_TIMING].lines;
    char list[sizeof found->detail - 10] = "";

    if (timings > 0) {
        (void)cairn_text_append(list, sizeof list,
                                ", timings in %" PRIu64 " line%s: %" PRIu64 " of its %" PRIu64 " numbers", timings,
                                cairn_plural(timings), t->left_out, t->numbers);
    }
    if (t->ignored > 0) {
        (void)cairn_text_append(list, sizeof list, ", %" PRIu64 " ignored line%s", t->ignored,
                                cairn_plural(t->ignored));
    }
    if (is_reordered) {
        (void)cairn_text_append(list, sizeof list, ", the order of lines");
    }
    found->outcome = OUTCOME_EQUIVALENT;
    (void)snprintf(found->detail, sizeof found->detail, "but for%s",
                   list[0] != '\0' ? list + 1 : " lines that were not compared");
    quote_examples(t, &t->tallies[FOUND_TIMING], found);
}

/* Where a program varies by itself, two runs may agree on another line by chance. So that comes
 * before the blame. */
static void conclude(const texts *t, comparison *found)
{
    static const char *const beginnings[FINDINGS] = {[FOUND_VARYING] = "the undisturbed runs differ in ",
                                                     [FOUND_WRONG] = "",
                                                     [FOUND_DOUBTFUL] = "a timing or a result differs in "};
    const bool is_reordered = t->order[VERSION_KILLED] != t->order[VERSION_FIRST];

    for (finding f = FOUND_VARYING; f > FOUND_TIMING; f--) {
        const uint64_t lines = t->tallies[f].lines;

        if (lines > 0) {
            found->outcome = f == FOUND_WRONG ? OUTCOME_DIFFERS : OUTCOME_UNJUDGED;
            (void)snprintf(found->detail, sizeof found->detail, "%s%" PRIu64 " line%s", beginnings[f], lines,
                           cairn_plural(lines));
            quote_examples(t, &t->tallies[f], found);
            return;
        }
    }
    if (is_reordered && !t->rules->has_free_order && t->order[VERSION_FIRST] == t->order[VERSION_SECOND]) {
        found->outcome = OUTCOME_UNJUDGED;
        (void)snprintf(found->detail, sizeof found->detail, "the killed run has the same lines in another order");
        return;
    }
    describe_equivalence(t, is_reordered, found);
}

/* Returns false without memory. */
static bool compare_lines(const contents *files, size_t fewest, const comparison_rules *rules, comparison *found)
{
    texts t = {.files = files, .rules = rules, .horizon = SIZE_MAX};
    bool is_read = true;

    if (rules->is_partial) {
        t.horizon = fewest - MIN(fewest, (fewest / RAGGED_SHARE) + 1);
    }
    found->bytes = 0;
    for (version v = 0; is_read && v < VERSIONS; v++) {
        is_read = read_lines(&t, v, found);
    }
    is_read = is_read && judge_families(&t);
    conclude(&t, found);
    found->left_out = t.left_out;
    free(t.fields.items);
    free(t.lines);
    return is_read;
}

/* ---------------------------------------------------------------- the whole */

static bool compare(const contents *files, const comparison_rules *rules, comparison *found)
{
    const bool is_like_first = agree(files[VERSION_KILLED], files[VERSION_FIRST], rules->is_partial);
    const bool is_like_second = agree(files[VERSION_KILLED], files[VERSION_SECOND], rules->is_partial);
    size_t fewest = SIZE_MAX;

    found->bytes = shortest(files);
    if (rules->is_partial && found->bytes == 0) {
        found->outcome = OUTCOME_SKIPPED;
        (void)snprintf(found->detail, sizeof found->detail, "it is still empty");
        return true;
    }
    if (rules->is_partial ? is_like_first && is_like_second : is_like_first || is_like_second) {
        return true;
    }
    for (version v = 0; v < VERSIONS; v++) {
        const size_t lines = count_lines(files[v]);

        if (lines > LINES_MAX || memchr(files[v].data, '\0', files[v].bytes) != NULL) {
            compare_bytes(files, rules, found);
            return true;
        }
        fewest = MIN(fewest, lines);
    }
    return compare_lines(files, fewest, rules, found);
}

static cairn_status map(const char *path, contents *file, cairn_error *error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const void *data = MAP_FAILED;
    struct stat about = {0};

    if (fd >= 0 && fstat(fd, &about) == 0) {
        data = about.st_size > 0 ? mmap(NULL, (size_t)about.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : "";
    }
    cairn_close(&fd);
    if (data == MAP_FAILED) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    *file = (contents){data, (size_t)about.st_size};
    return CAIRN_OK;
}

cairn_status versions_compare(const char *const paths[VERSIONS], const comparison_rules *rules, comparison *found,
                              cairn_error *error)
{
    contents files[VERSIONS] = {{"", 0}, {"", 0}, {"", 0}};
    cairn_status status = CAIRN_OK;

    *found = (comparison){.outcome = OUTCOME_EQUAL};
    for (version v = 0; status == CAIRN_OK && v < VERSIONS; v++) {
        status = map(paths[v], &files[v], error);
    }
    if (status == CAIRN_OK && !compare(files, rules, found)) {
        status = cairn_fail_errno(error, ENOMEM, paths[VERSION_KILLED], "compare");
    }
    for (version v = 0; v < VERSIONS; v++) {
        if (files[v].bytes > 0) {
            (void)munmap((void *)files[v].data, files[v].bytes);
        }
    }
    return status;
}
