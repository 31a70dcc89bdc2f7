/* Goal: rows of columns give what the text of the same rows gives, to the last bit: whatever is in the
 * columns, however wide they are, wherever blocks end, and whatever is asked.
 * Method: random tables are written as a shard and as CSV. Random questions are asked of the shard, with
 * and without a mapping, and of the CSV, by the reader and by a slow and obvious one. The tables of
 * groups are compared group by group. */
#include "extras/scan/read/reader_parts.h"
#include "extras/scan/table/shard.h"
#include "support/groups.h"
#include "support/reference_rows.h"
#include "support/unit.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static uint64_t rng_state = 0x9e3779b97f4a7c15u;
static uint32_t rng(uint32_t below)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return (uint32_t)(rng_state >> 20) % below;
}

/* ---------------------------------------------------------------- tables */

enum { ROWS_MOST = 30000, WIDEST = 200, CODE = 4, NAMES_MOST = 9000 };

typedef struct table {
    uint32_t rows, width; /* of names */
    char *name;           /* [rows][width] */
    char code[ROWS_MOST][CODE];
    double real[ROWS_MOST];
    int64_t whole[ROWS_MOST];
    char *text; /* the same as CSV, without a header */
    size_t bytes;
} table;

static table t;
static char names[NAMES_MOST][WIDEST + 1];
static char path[] = "column-rows-XXXXXX";
static cairn_error error;

static double real_of_kind(uint32_t kind)
{
    switch (kind) {
    case 0: /* measurements */
        return (double)((int)rng(2000) - 1000) / 10;
    case 1:
        return NAN;
    case 2:
        return rng(2) == 0 ? 0.0 : -0.0;
    case 3: /* wide */
        return (double)(rng(1 << 30)) / 3e4;
    case 4: /* more than sums in front take */
        return (double)rng(1 << 30) * 8 - 4e9;
    case 5:
        return (double)((int)rng(20000) - 10000) * 99.999999;
    case 6:
        return rng(20) == 0 ? INFINITY : 1e300;
    default: /* the largest that they take, and the next one */
        return rng(50) == 0 ? 1e6 : 999999 - (double)rng(3);
    }
}

static int64_t whole_of_kind(uint32_t kind)
{
    return kind == 0   ? (int64_t)rng(40) - 10
           : kind == 1 ? (int64_t)rng(1000000) - 500000
           : kind == 2 ? INT64_C(9200000000) - 2 + rng(4)
           : kind == 3 ? (rng(2) == 0 ? INT64_MIN : INT64_MAX) / (1 + rng(3))
                       : -INT64_C(9199999999);
}

/* Some are missing, some as wide as the column, some begin alike; behind the end of one there may be anything. */
static void make_names(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t kind = rng(4), length = kind == 0 ? t.width : rng((t.width < 20 || kind == 1 ? t.width : 20) + 1);

        memset(names[i], 0, sizeof names[i]);
        for (uint32_t k = 0; k < length; k++) {
            names[i][k] = (char)(rng(3) == 0 || k + 4 >= length ? 'a' + (char)rng(26) : 'x');
        }
    }
}

static void put_row(FILE *out, uint32_t i)
{
    char real[CAIRN_NUMBER_TEXT] = "";

    if (!isnan(t.real[i])) {
        cairn_double_print(t.real[i], real);
    }
    (void)fprintf(out, "%.*s,%.*s,%s,%lld\n", (int)t.width, t.name + (size_t)i * t.width, CODE, t.code[i], real,
                  (long long)t.whole[i]);
}

/* The rows as CSV, and as a shard. */
static void write_table(void)
{
    const cairn_shard_column columns[] = {{"name", CAIRN_SHARD_TEXT, t.width, t.name},
                                          {"code", CAIRN_SHARD_TEXT, CODE, t.code},
                                          {"real", CAIRN_SHARD_F64, 8, t.real},
                                          {"whole", CAIRN_SHARD_I64, 8, t.whole}};
    FILE *out = open_memstream(&t.text, &t.bytes);
    cairn_part_seal seal;

    CU_ASSERT_FATAL(out != NULL);
    for (uint32_t i = 0; i < t.rows; i++) {
        put_row(out, i);
    }
    for (int i = 0; i < CAIRN_CSV_SLACK; i++) {
        (void)fputc('\n', out);
    }
    (void)fclose(out);
    t.bytes -= CAIRN_CSV_SLACK;
    CU_ASSERT_FATAL(cairn_shard_write(path, columns, 4, t.rows, &seal, &error) == CAIRN_OK);
}

static void make_table(void)
{
    static const uint32_t widths[] = {1, 3, 8, 12, 15, 16, 17, 26, 40, 127, 128, WIDEST};
    static const char *const codes[] = {"", "12", "7.5", "x", "-3", "1234", "12ab", "0"};
    uint32_t odd = rng(3) == 0 ? 0 : 1 + rng(400), usual = rng(8), count = rng(3) == 0 ? NAMES_MOST : 1 + rng(300);
    bool garbage = rng(4) == 0;

    t.rows = 1 + rng(rng(12) == 0 ? ROWS_MOST : 1000);
    t.width = widths[rng(sizeof widths / sizeof widths[0])];
    t.name = calloc(t.rows, t.width);
    CU_ASSERT_FATAL(t.name != NULL);
    make_names(count);
    for (uint32_t i = 0; i < t.rows; i++) {
        const char *name = names[rng(count)], *code = codes[rng(8)];
        char *to = t.name + (size_t)i * t.width;

        memcpy(to, name, t.width);
        for (size_t k = strlen(name) + 1; garbage && k < t.width; k++) {
            to[k] = (char)rng(3);
        }
        memset(t.code[i], 0, CODE);
        memcpy(t.code[i], code, strlen(code));
        t.real[i] = real_of_kind(rng(1000) < odd ? rng(8) : usual);
        t.whole[i] = whole_of_kind(rng(1000) < odd ? rng(5) : usual % 2);
    }
    write_table();
}

static void free_table(void)
{
    free(t.name);
    free(t.text);
}

/* ---------------------------------------------------------------- questions */

static const char *const wheres[] = {
    NULL,
    NULL,
    "real > 2.5",
    "whole <= 7",
    "whole = 3 and real < 10",
    "name = '%s'",
    "name <> '%s' and whole <> 2",
    "code <> ''",
    "code = '12' and whole > -5",
    "real > 1 or whole < 2",
    "code > 5",
    "real is null",
    "real >= 1000000 and starts_with(name, 'x')",
    "whole > 9199999999 or whole <= -9199999999",
};
static const char *const groups_by[] = {NULL,
                                        "name",
                                        "name",
                                        "code",
                                        "whole",
                                        "real",
                                        "code,whole",
                                        "name,code",
                                        "real,name",
                                        "name,whole,real",
                                        "code,code,code"};
static const char *const aggregates[] = {"count",
                                         "count,sum(real),min(real),max(real)",
                                         "mean(whole),min(whole)",
                                         "count,sum(real)",
                                         "sum(code)",
                                         "count(real),count(name),count(whole)",
                                         "variance(real),stddev(whole)",
                                         "max(real),sum(whole),min(code)",
                                         "median(real),approx_distinct(name)",
                                         "min(name),max(code)",
                                         "max(name),sum(real),min(whole),min(name)"};

#define PICK(list) list[rng(sizeof list / sizeof list[0])]

typedef enum way { MAPPED, COPIED, BY_HAND, TEXT } way;

static void read_blocks(cairn_reader *reader, const cairn_plan *plan, cairn_groups *groups)
{
    for (uint32_t i = 0; i < plan->block_count; i++) {
        cairn_lease lease = cairn_lease_begin(plan, i, CAIRN_START_GUESS);
        cairn_outcome outcome = CAIRN_READ_MORE;

        CU_ASSERT_FATAL(cairn_reader_step(reader, &lease, groups, 1 << 20, &outcome, &error) == CAIRN_OK &&
                        outcome == CAIRN_READ_DONE);
    }
}

static void read_by_hand(const cairn_plan *plan, const cairn_query *query, cairn_groups *groups)
{
    const char *at = t.text, *end = t.text + t.bytes;

    for (uint32_t i = 0; i < plan->block_count; i++) {
        reference r = {.query = query, .columns = 4, .delimiter = ',', .block = i};

        at = reference_take(&r, groups, at, end, plan->blocks[i].rows);
    }
    CU_ASSERT_FATAL(at == end);
}

static void ask(const cairn_plan *plan, const cairn_query *query, way by, cairn_groups *groups)
{
    cairn_reader *reader;
    uint64_t rows = 0;
    size_t next;

    CU_ASSERT_FATAL(cairn_groups_init(groups, cairn_query_shape(query)) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_reader_open(&reader, plan, query) == CAIRN_OK);
    if (by == BY_HAND) {
        read_by_hand(plan, query, groups);
    } else if (by == TEXT) {
        CU_ASSERT(cairn_reader_rows(reader, t.text, t.bytes, t.bytes, true, 0, &rows, groups, &next) == CAIRN_OK);
    } else {
        if (by == COPIED) { /* as if pages had been small */
            reader->columns.mapped_bytes = UINT32_MAX;
            reader->columns.mapped_faults = UINT32_MAX;
        }
        read_blocks(reader, plan, groups);
    }
    cairn_reader_close(reader);
}

/* Notes count the rows of a block. */
static bool same_numbers(const cairn_groups *a, const cairn_groups *b)
{
    bool same =
        a->rows == b->rows && a->selected == b->selected && memcmp(a->missing, b->missing, sizeof a->missing) == 0;

    for (int i = 0; i < CAIRN_VALUE_COLUMNS_MAX; i++) {
        same = same && a->bad[i].count == b->bad[i].count;
    }
    return same;
}

static void check_question(const cairn_plan *plan, cairn_query_text said)
{
    cairn_groups mapped, copied, slow, text;
    cairn_query query = {0};

    CU_ASSERT_FATAL(cairn_query_parse(&query, &said, &plan->columns, plan->holds, &error) == CAIRN_OK);
    cairn_query_of_texts(&query, plan->holds);
    ask(plan, &query, MAPPED, &mapped);
    ask(plan, &query, COPIED, &copied);
    ask(plan, &query, BY_HAND, &slow);
    ask(plan, &query, TEXT, &text);
    bool same = same_counts(&mapped, &slow) && same_groups(&mapped, &slow) && same_counts(&mapped, &copied) &&
                same_groups(&mapped, &copied) && same_numbers(&mapped, &text) && same_groups(&mapped, &text);
    if (!same) {
        printf("%u rows, names of %u: where %s group by %s: %s\n", t.rows, t.width,
               said.where == NULL ? "" : said.where, said.group_by == NULL ? "" : said.group_by, said.aggregates);
        CU_FAIL("another answer");
    }
    cairn_groups_free(&mapped);
    cairn_groups_free(&copied);
    cairn_groups_free(&slow);
    cairn_groups_free(&text);
    cairn_query_free(&query);
}

static void check_any(const cairn_plan *plan)
{
    char where[WIDEST + 80] = "";
    const char *form = PICK(wheres), *behind = form == NULL ? NULL : strstr(form, "%s");

    if (behind != NULL) {
        (void)snprintf(where, sizeof where, "%.*s%s%s", (int)(behind - form), form, names[rng(3)], behind + 2);
    }
    check_question(plan, (cairn_query_text){.where = behind == NULL ? form : where,
                                            .group_by = PICK(groups_by),
                                            .aggregates = PICK(aggregates)});
}

/* Blocks that begin and end within runs. */
static void move_borders(cairn_plan *plan)
{
    for (uint32_t i = 0; i + 1 < plan->block_count; i++) {
        uint64_t more = rng((uint32_t)plan->blocks[i + 1].rows);

        plan->blocks[i].rows += more;
        plan->blocks[i + 1].row += more;
        plan->blocks[i + 1].rows -= more;
    }
}

static void make_plan(cairn_plan *plan, uint64_t block_bytes)
{
    const cairn_plan_options options = {.block_bytes = block_bytes, .delimiter = ','};
    char *paths[] = {path};

    CU_ASSERT_FATAL(cairn_plan_make(plan, paths, 1, &options, &error) == CAIRN_OK);
}

static void any_table(void)
{
    for (int round = 0; round < 60; round++) {
        cairn_plan plan;

        make_table();
        make_plan(&plan, round % 2 == 0 ? 4 << 20 : 1 << 17);
        if (round % 4 == 3) {
            move_borders(&plan);
        }
        for (int i = 0; i < 12; i++) {
            check_any(&plan);
        }
        cairn_plan_free(&plan);
        free_table();
    }
}

/* More of the largest numbers in one group and block than an int64 has room for. */
static void largest_sums(void)
{
    cairn_plan plan;

    t.rows = ROWS_MOST;
    t.width = 1;
    t.name = calloc(t.rows, t.width);
    CU_ASSERT_FATAL(t.name != NULL);
    for (uint32_t i = 0; i < t.rows; i++) {
        t.real[i] = i < 20000 ? -999999.875 : 999999.5;
        t.whole[i] = INT64_C(9199999999);
    }
    write_table();
    make_plan(&plan, 4 << 20);
    CU_ASSERT(plan.block_count == 1);
    check_question(&plan, (cairn_query_text){.group_by = "name", .aggregates = "sum(real),min(real),max(real)"});
    check_question(&plan, (cairn_query_text){.group_by = "name", .aggregates = "sum(whole)"});
    cairn_plan_free(&plan);
    free_table();
}

int main(void)
{
    static const unit_test tests[] = {{"any table", any_table}, {"largest sums", largest_sums}};
    int fd = mkstemp(path), failed = fd < 0 || close(fd) != 0 || unit_main("column_rows", tests, 2) != 0;

    return unlink(path) != 0 || failed;
}
