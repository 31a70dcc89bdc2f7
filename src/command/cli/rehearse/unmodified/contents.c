/* The lines of all three versions are sorted together by their checksums. Lines that are equal but
 * for possible timings form a group, and groups that differ only in their numbers form a family. A
 * group is balanced if each version has as many lines in it. */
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

const char *const version_names[VERSIONS] = {"first", "killed", "second"};

typedef struct contents {
    const char *data;
    size_t bytes;
} contents;

typedef struct text_line {
    line_sums sums;
    size_t offset;
    uint32_t number;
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
    size_t horizon; /* later lines need no counterpart */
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
        line_sums sums = timings_read_line(&reader, text);

        if (t->rules->ignored_lines != NULL && regexec(t->rules->ignored_lines, text, 0, NULL, 0) == 0) {
            t->ignored += v == VERSION_KILLED;
            continue;
        }
        sums.loose += is_complete;
        t->lines[t->count++] = (text_line){sums, at, number, v};
        if (number <= t->horizon) {
            t->order[v] = cairn_digest_of((uint64_t[]){t->order[v], sums.loose}, 2 * sizeof(uint64_t)).low;
            found->bytes = v == VERSION_KILLED ? at + length : found->bytes;
        }
    }
    free(copy.data);
    return at == file.bytes;
}

static int by_sums(const void *left, const void *right)
{
    const text_line *const a = left;
    const text_line *const b = right;

    if (a->sums.shape != b->sums.shape) {
        return a->sums.shape < b->sums.shape ? -1 : 1;
    }
    if (a->sums.loose != b->sums.loose) {
        return a->sums.loose < b->sums.loose ? -1 : 1;
    }
    return a->of != b->of ? (int)a->of - (int)b->of : (a->number > b->number) - (a->number < b->number);
}

/* ---------------------------------------------------------------- groups and families */

typedef struct group {
    const text_line *of[VERSIONS];
    size_t count[VERSIONS];
    size_t early[VERSIONS]; /* before the horizon */
} group;

typedef struct family {
    uint64_t unmatched[VERSIONS], timings, doubtful;
    line_triple first_unmatched, first_timing, first_doubtful;
    bool varies;        /* the undisturbed runs differ in more than timings */
    bool has_own_clock; /* they differ in a possible timing, which therefore is one */
} family;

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

static void judge_group(const group *g, family *f)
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
    uint64_t firm[VERSIONS] = {0}; /* sums, which do not depend on the order */
    line_triple earliest = {0};
    uint64_t differing = 0;

    for (size_t i = 0; i < common; i++) {
        const line_triple lines = {{&g->of[VERSION_FIRST][i], &g->of[VERSION_KILLED][i], &g->of[VERSION_SECOND][i]}};

        for (version v = 0; v < VERSIONS; v++) {
            firm[v] += lines.of[v]->sums.firm;
        }
        if (lines.of[VERSION_KILLED]->sums.whole != lines.of[VERSION_FIRST]->sums.whole) {
            keep_earlier(&earliest, lines);
            differing++;
        }
    }
    f->timings += differing;
    keep_earlier(&f->first_timing, earliest);
    f->has_own_clock = f->has_own_clock || firm[VERSION_FIRST] != firm[VERSION_SECOND];
    if (firm[VERSION_FIRST] != firm[VERSION_KILLED]) {
        f->doubtful += differing;
        keep_earlier(&f->first_doubtful, earliest);
    }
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

/* Returns the index after the family that begins at `at`. */
static size_t judge_family(texts *t, size_t at)
{
    const uint64_t shape = t->lines[at].sums.shape;
    family f = {0};

    while (at < t->count && t->lines[at].sums.shape == shape) {
        const uint64_t loose = t->lines[at].sums.loose;
        group g = {0};

        for (version v = 0; v < VERSIONS; v++) {
            for (g.of[v] = t->lines + at; at < t->count && t->lines[at].sums.shape == shape &&
                                          t->lines[at].sums.loose == loose && t->lines[at].of == v;
                 at++) {
                g.count[v]++;
                g.early[v] += t->lines[at].number <= t->horizon;
            }
        }
        judge_group(&g, &f);
    }
    count_finding(&t->tallies[f.varies ? FOUND_VARYING : FOUND_WRONG],
                  MAX(f.unmatched[VERSION_KILLED], MAX(f.unmatched[VERSION_FIRST], f.unmatched[VERSION_SECOND])),
                  f.first_unmatched);
    count_finding(&t->tallies[FOUND_DOUBTFUL], f.has_own_clock ? 0 : f.doubtful, f.first_doubtful);
    count_finding(&t->tallies[FOUND_TIMING], f.timings, f.first_timing);
    return at;
}

/* ---------------------------------------------------------------- the outcome of a text */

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
        }
    }
}

static void describe_equivalence(const texts *t, bool is_reordered, comparison *found)
{
    const uint64_t timings = t->tallies[FOUND_TIMING].lines;
    char list[sizeof found->detail - 10] = "";

    if (timings > 0) {
        (void)cairn_text_append(list, sizeof list, ", timings in %" PRIu64 " line%s", timings, cairn_plural(timings));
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
    if (is_read && t.count > 0) {
        qsort(t.lines, t.count, sizeof *t.lines, by_sums);
        for (size_t at = 0; at < t.count;) {
            at = judge_family(&t, at);
        }
    }
    conclude(&t, found);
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
