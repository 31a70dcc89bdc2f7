/* Goal: rows that are taken many at a time give what they give one by one, whatever is in them and
 * whatever is asked. Both ways of the loops under that, for this processor and for any, agree.
 * Method: random text goes through the reader in large pieces, row by row, and through a slow and
 * obvious one. Every group of a table is compared with the other's as the bytes that it packs
 * to. */
#include "extras/scan/read/reader.h"
#include "extras/scan/table/vectors.h"
#include "support/groups.h"
#include "support/reference_rows.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static uint64_t rng_state = 0x9e3779b97f4a7c15u;
static uint32_t rng(uint32_t below)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return (uint32_t)(rng_state >> 20) % below;
}

/* ---------------------------------------------------------------- the loops */

static void test_ends(void)
{
    static const char bytes[] = "aaaaaaaaaaaa;,\n\"";
    enum { LONGEST = 300 };
    char text[LONGEST + CAIRN_CSV_SLACK];
    uint32_t one[LONGEST + CAIRN_CSV_SLACK], other[LONGEST + CAIRN_CSV_SLACK];

    for (int round = 0; round < unit_rounds(20000); round++) {
        uint32_t length = rng(LONGEST + 1), kinds = 13 + rng(4), first = rng(2) * 11;
        for (size_t i = 0; i < sizeof text; i++) {
            text[i] = bytes[first + rng(kinds - first)];
        }
        cairn_ends a = cairn_vectors_plain()->ends(text, length, ';', one);
        cairn_ends b = cairn_vectors_best()->ends(text, length, ';', other);
        uint32_t count = 0, lines = 0;
        for (uint32_t i = 0; i < length; i++) {
            if (text[i] == ';' || text[i] == '\n') {
                CU_ASSERT_FATAL(other[count] == i);
                count++;
                lines += text[i] == '\n';
            }
        }
        bool quoted = memchr(text, '"', length) != NULL;
        CU_ASSERT_FATAL(b.count == count && b.lines == lines && (b.quoted || !quoted));
        CU_ASSERT_FATAL(a.quoted == quoted && (quoted || (a.count == count && a.lines == lines)));
        CU_ASSERT_FATAL(quoted || memcmp(one, other, count * sizeof *one) == 0);
    }
}

/* Quotes, wherever they lie among the blocks of 64 bytes. */
static void test_quotes(void)
{
    static const struct {
        const char *text;
        uint32_t places; /* 0: its quotes are not simple */
    } cases[] = {{"\"ab\"\n", 1},     {"\"a;b\";\"c\nd\"\r\n", 2},
                 {"\"\";\"\"\n", 2},  {"a;\"b\"\r\n\"c\"\n", 3},
                 {"\"ab\"cd\n", 0},   {"ab\"cd\"\n", 0},
                 {"\"a\"\"b\"\n", 0}, {"\"ab\"\rc\n", 0},
                 {"a;\"b\" ;c\n", 0}, {"it\"s;\n", 0}};
    char line[256 + CAIRN_CSV_SLACK];
    uint32_t place[256 + CAIRN_CSV_SLACK];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (size_t before = 0; before < 150; before++) {
            size_t bytes = strlen(cases[i].text);
            memset(line, '"', sizeof line); /* what is behind the end does not matter */
            memset(line, 'x', before);
            line[before] = ';';
            memcpy(line + before + 1, cases[i].text, bytes);
            cairn_ends ends = cairn_vectors_best()->ends_quoted(line, (uint32_t)(before + 1 + bytes), ';', place);
            CU_ASSERT(ends.quoted == (cases[i].places == 0));
            CU_ASSERT(ends.quoted || (ends.count == cases[i].places + 1 && place[0] == before));
            CU_ASSERT(ends.quoted || place[ends.count - 1] == before + bytes);
        }
    }
}

/* Both ways say the same of any text, and find the same places where they are to be used. */
static void test_quotes_by_both(void)
{
    static const char bytes[] = "aaaa\"\"\r\n;";
    enum { LONGEST = 300 };
    char text[LONGEST + CAIRN_CSV_SLACK];
    uint32_t one[LONGEST + CAIRN_CSV_SLACK], other[LONGEST + CAIRN_CSV_SLACK], simple = 0;

    for (int round = 0; round < unit_rounds(50000); round++) {
        uint32_t length = rng(LONGEST + 1), at = 0;
        while (at < sizeof text) { /* mostly whole fields in quotes */
            uint32_t inside = rng((uint32_t)round % 90 + 1), quote = rng(4) != 0;
            for (uint32_t i = 0; i < inside + 2 * quote && at < sizeof text; i++) {
                text[at++] = quote && (i == 0 || i == inside + 1) ? '"' : quote ? ";\n\ra"[rng(4)] : 'a';
            }
            for (uint32_t i = rng(200) != 0; i < 2 && at < sizeof text; i++) {
                text[at++] = i == 0 ? bytes[rng(9)] : rng(5) == 0 ? '\n' : ';';
            }
        }
        cairn_ends a = cairn_vectors_plain()->ends_quoted(text, length, ';', one);
        cairn_ends b = cairn_vectors_best()->ends_quoted(text, length, ';', other);
        CU_ASSERT_FATAL(a.quoted == b.quoted && a.count == b.count && a.lines == b.lines);
        CU_ASSERT_FATAL(memcmp(one, other, a.count * sizeof *one) == 0);
        simple += !a.quoted && a.count > 1;
    }
    CU_ASSERT(simple > (uint32_t)unit_rounds(1000));
}

/* Whatever is simple for the short way of number.h is simple here, and has the same value. */
static void check_numbers(const cairn_vectors *vectors)
{
    static const char bytes[] = "0123456789012345678901234567890.-+e ";
    uint64_t word[CAIRN_NUMBERS_MAX];
    uint32_t length[CAIRN_NUMBERS_MAX];
    int64_t value[CAIRN_NUMBERS_MAX], fixed = 0;
    uint8_t odd[CAIRN_NUMBERS_MAX];

    for (int round = 0; round < unit_rounds(20000); round++) {
        uint32_t count = 1 + rng(CAIRN_NUMBERS_MAX), kinds = 31 + rng(6);
        char text[CAIRN_NUMBERS_MAX][32];
        bool some_odd = false;
        for (uint32_t i = 0; i < count; i++) {
            for (size_t k = 0; k < sizeof text[i]; k++) {
                text[i][k] = bytes[rng(kinds)];
            }
            text[i][8] = rng(4) == 0 ? '-' : text[i][8];
            length[i] = rng(10);
            memcpy(&word[i], text[i] + 8 + length[i] - 8, 8);
        }
        bool said = vectors->numbers(word, length, count, value, odd);
        for (uint32_t i = 0; i < count; i++) {
            bool simple = length[i] <= 8 && cairn_number_short(text[i] + 8, length[i], &fixed);
            CU_ASSERT_FATAL(simple == !odd[i] && (!simple || value[i] == fixed));
            some_odd = some_odd || !simple;
        }
        CU_ASSERT_FATAL(said == some_odd);
    }
    for (uint32_t i = 0; i < CAIRN_NUMBERS_MAX; i++) { /* one among simple ones */
        for (uint32_t k = 0; k < CAIRN_NUMBERS_MAX; k++) {
            memcpy(&word[k], k == i ? "......1x" : "......17", 8);
            length[k] = 2;
        }
        CU_ASSERT_FATAL(vectors->numbers(word, length, CAIRN_NUMBERS_MAX, value, odd) && odd[i] != 0);
    }
}

static void test_numbers(void)
{
    check_numbers(cairn_vectors_plain());
    check_numbers(cairn_vectors_best());
}

/* ---------------------------------------------------------------- rows */

enum { TEXT = 60000 };
static char text[TEXT + CAIRN_CSV_SLACK];

static const char *const asked[][3] = {
    /* where, group by, aggregates */
    {NULL, "a", "count,sum(b),min(b),max(b)"},
    {NULL, "a", "count"},
    {NULL, "d", "count,mean(c)"},
    {NULL, "c", "sum(d)"},
    {NULL, NULL, "count,sum(b),max(c),count(a)"},
    {NULL, "a,d", "sum(b),min(c)"},
    {NULL, "a", "median(b),approx_distinct(c)"},
    {"b > 3", "a", "count,sum(b)"},
    {"b > 3 and a <> 'ab'", "a,d", "count,sum(c)"},
    {"-2.5 <= b and c = 7", "d", "sum(b)"},
    {"b <> 12 and d = 'x'", "a", "count"},
    {"b < 3 or c > 5", "a", "count,sum(b)"},
    {"b < 30 and (a = 'ab' or c is null) and d <> ''", "a", "sum(c)"},
    {"b > 99999999999 or d > 3 and b <= -1", "d", "sum(c)"},
};

static void put(size_t *at, const char *what)
{
    size_t length = strlen(what);
    if (*at + length < TEXT) {
        memcpy(text + *at, what, length);
        *at += length;
    }
}

/* A field, `quotes` of a hundred in quotes: of group columns mostly one of a few words, of others mostly a number. */
static void put_field(size_t *at, int column, uint32_t odd, uint32_t quotes)
{
    static const char *const words[] = {"ab",    "a", "x", "", "München", "a text of 16 b..", "a text of 17 by..",
                                        "zz top"};
    static const char *const strange[] = {"1e3",         " 12",
                                          "-",           ".",
                                          "1.",          ".5",
                                          "--1",         "NA",
                                          "12345678.25", "123456789012",
                                          "\"q\"",       "\"a,b\"",
                                          "\"a\nb\"",    "\"say \"\"x\"\"\"",
                                          "it\"s",       "+4",
                                          "1.2.3"};
    char number[32];
    bool quoted = rng(100) < quotes;

    put(at, quoted ? "\"" : "");
    if (quoted) {
        put(at, rng(3) == 0 ? "a,b" : rng(3) == 0 ? "two\nlines" : rng(10000) < odd ? "say \"\"x\"\"" : "");
    }
    if (!quoted && rng(10000) < odd) {
        put(at, strange[rng(sizeof strange / sizeof strange[0])]);
    } else if (column == 0 || column == 3) {
        put(at, words[rng(8)]);
    } else {
        (void)snprintf(number, sizeof number, "%.*f", (int)rng(4), (double)rng(40000) / 1000 - 10);
        if (rng(2) == 0) {
            (void)snprintf(number, sizeof number, "%d", (int)rng(50) - 10);
        }
        put(at, rng(40) == 0 ? "" : number);
    }
    put(at, quoted ? "\"" : "");
}

static size_t make_text(uint32_t odd, uint32_t quotes)
{
    bool returns = rng(3) == 0;
    size_t at = 0, most = 200 + rng(TEXT - 1000);

    while (at < most) {
        uint32_t fields = rng(50000) < odd ? 1 + rng(6) : 4;
        for (uint32_t i = 0; i < fields; i++) {
            put(&at, i == 0 ? "" : ",");
            put_field(&at, (int)i, odd, quotes);
        }
        put(&at, returns && rng(10000) >= odd ? "\r\n" : "\n");
    }
    return at;
}

/* The first `limit` bytes, the next ones, and so on, as from a file. Returns the rows. */
static uint64_t read_text(const cairn_plan *plan, const cairn_query *query, size_t bytes, size_t limit,
                          cairn_groups *groups)
{
    cairn_reader *reader;
    uint64_t rows = 0;
    size_t next = 0;

    CU_ASSERT_FATAL(cairn_reader_open(&reader, plan, query) == CAIRN_OK);
    for (size_t at = 0; at < bytes; at += next) {
        size_t some = limit < bytes - at ? limit : bytes - at;

        CU_ASSERT_FATAL(cairn_reader_rows(reader, text + at, bytes - at, some, true, 5, &rows, groups, &next) ==
                            CAIRN_OK &&
                        next > 0);
    }
    cairn_reader_close(reader);
    return rows;
}

static void check_query(const char *const *query_text, size_t bytes)
{
    static char name[4][2] = {"a", "b", "c", "d"};
    char *names[] = {name[0], name[1], name[2], name[3]};
    cairn_plan plan = {.columns = {.count = 4, .name = names}, .delimiter = ','};
    const cairn_holds holds[] = {CAIRN_HOLDS_TEXTS, CAIRN_HOLDS_NUMBERS, CAIRN_HOLDS_NUMBERS, CAIRN_HOLDS_TEXTS};
    const cairn_query_text said = {.where = query_text[0], .group_by = query_text[1], .aggregates = query_text[2]};
    cairn_query query = {0};
    cairn_groups whole, single, slow;
    reference by_hand = {.query = &query, .columns = 4, .delimiter = ',', .block = 5};
    cairn_error error = {CAIRN_OK, ""};

    CU_ASSERT_FATAL(cairn_query_parse(&query, &said, &plan.columns, holds, &error) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_groups_init(&whole, cairn_query_shape(&query)) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_groups_init(&single, cairn_query_shape(&query)) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_groups_init(&slow, cairn_query_shape(&query)) == CAIRN_OK);
    uint64_t rows = read_text(&plan, &query, bytes, 1 + rng((uint32_t)bytes), &whole);
    CU_ASSERT(read_text(&plan, &query, bytes, 1, &single) == rows);
    CU_ASSERT(reference_take(&by_hand, &slow, text, text + bytes, UINT64_MAX) == text + bytes && by_hand.row == rows);
    CU_ASSERT(same_counts(&whole, &slow) && same_groups(&whole, &slow));
    CU_ASSERT(same_counts(&single, &slow) && same_groups(&single, &slow));
    cairn_groups_free(&whole);
    cairn_groups_free(&single);
    cairn_groups_free(&slow);
    cairn_query_free(&query);
}

static void test_rows(void)
{
    static const uint32_t odd[] = {0, 1, 2, 100, 3000}; /* of 10000 */

    for (int round = 0; round < unit_rounds(100); round++) {
        size_t bytes = make_text(odd[round % 5], round % 3 == 0 ? 0 : rng(101));
        for (size_t i = 0; i < sizeof asked / sizeof asked[0]; i++) {
            check_query(asked[i], bytes);
        }
    }
}

/* Every fourth line feed is where a row of four fields would end. */
static void test_short_rows(void)
{
    size_t at = 0;

    while (at < TEXT - 4) {
        put(&at, "ab\n");
    }
    for (size_t i = 0; i < 3; i++) {
        check_query(asked[i], at);
    }
}

/* More groups than there is room for in front, and then few again. */
static void test_many_groups(void)
{
    size_t at = 0;
    char row[64];

    for (int i = 0; i < 6000; i++) {
        (void)snprintf(row, sizeof row, "%d,%d,,\n", i < 5500 ? i * 37 : i % 7, i);
        put(&at, row);
    }
    for (size_t i = 0; i < 3; i++) {
        check_query(asked[i], at);
    }
}

UNIT_MAIN("batch", {"ends", test_ends}, {"quotes", test_quotes}, {"quotes by both", test_quotes_by_both},
          {"numbers", test_numbers}, {"rows", test_rows}, {"short rows", test_short_rows},
          {"many groups", test_many_groups})
