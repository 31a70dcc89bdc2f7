/* Goal: texts of any length are in an HDF5 answer as they are in the answer, without padding, and the file is the same whether the groups
 * were in memory or on disk.
 * Method: many short keys and a few long ones, of lengths around those at which texts are written, in a table and in runs; the file
 * is read as a scan does and compared with the answer in CSV. The bytes of a LONG column in all kinds of pieces against all at once. */
#include "extras/scan/answer/answer.h"
#include "extras/scan/table/hdf5/text.h"
#include "extras/scan/table/shard.h"
#include "foundation/base/checksum.h"
#include "support/unit.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { KEYS = 20000, MEMORY = 4000000 };

static char *names[] = {"key", "value"};
static const cairn_columns columns = {2, names};
static cairn_query query;
static char folder[] = "/tmp/cairn-unit-answer-XXXXXX", path[60];

/* Of key k; now and then as long as a run of checksums, as what is written at once, or around that. */
static size_t length_of(uint64_t k, size_t longest)
{
    static const size_t special[] = {8191, 8192, 8193, 262143, 262144, 262145, 300000, 100, 65, 4097};
    size_t length = k % 1999 == 7 ? special[k / 1999 % (sizeof special / sizeof special[0])] : 6 + k * 7919 % 50;

    return length < longest ? length : longest;
}

static void add(cairn_groups *groups, uint64_t k, size_t longest)
{
    static char key[300000 + CAIRN_CSV_SLACK];
    size_t bytes = length_of(k, longest);
    const cairn_field value = {"2.5", 3};

    for (size_t i = 0; i < bytes; i++) {
        key[i] = (char)('a' + (k + i * i) % 26);
    }
    (void)snprintf(key, 7, "%06llu", (unsigned long long)k);
    key[6] = ','; /* so it has to be quoted */
    memset(key + bytes, 0, CAIRN_CSV_SLACK);
    cairn_group *group = cairn_groups_find(groups, key, (uint32_t)bytes);
    CU_ASSERT_FATAL(group != NULL);
    group->rows++;
    groups->rows++;
    CU_ASSERT_FATAL(cairn_groups_add(groups, group, &query, 0, &value, 0, k) == CAIRN_OK);
}

static char *print(cairn_answer_rows *answer)
{
    char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);

    CU_ASSERT_FATAL(out != NULL && cairn_answer_print(answer, out, CAIRN_FORMAT_CSV) == CAIRN_OK);
    (void)fclose(out);
    return text;
}

static cairn_digest digest_file(uint64_t *bytes)
{
    cairn_digest digest = {0, 0};
    cairn_error error;
    int fd = open(path, O_RDONLY);

    CU_ASSERT_FATAL(fd >= 0 && cairn_digest_fd(fd, 0, &digest, bytes, path, &error) == CAIRN_OK);
    (void)close(fd);
    return digest;
}

/* As a scan does; and every byte of the file is as it was written. */
static void expect_file(const char *expected, bool is_long)
{
    size_t room = strlen(expected) + 100, bytes = 0;
    char *text = malloc(room);
    cairn_hdf5_text *t = NULL;
    cairn_error error = {CAIRN_OK, ""};
    uint64_t rows;

    CU_ASSERT(cairn_shard_check(path, NULL, &rows, &error) == CAIRN_OK);
    CU_ASSERT_FATAL(text != NULL && cairn_hdf5_text_open(&t, path, "", ',', 0, KEYS, &error) == CAIRN_OK);
    CU_ASSERT(cairn_hdf5_text_read(t, text, room, &bytes, &error) == CAIRN_OK);
    CU_ASSERT(bytes == strlen(expected) && memcmp(text, expected, bytes) == 0);
    CU_ASSERT((cairn_hdf5_text_raw(t, 0).kind == CAIRN_RAW_NONE) == is_long);
    cairn_hdf5_text_close(t);
    free(text);
}

static void write_answer(cairn_groups *groups, cairn_runs *runs, cairn_spill *spill, char **text)
{
    cairn_answer_rows *answer;
    cairn_error error = {CAIRN_OK, ""};

    CU_ASSERT_FATAL(cairn_answer_make(&answer, groups, runs, spill, &query, &columns, &error) == CAIRN_OK);
    *text = print(answer);
    cairn_status status = cairn_answer_write(answer, path);
    if (status != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
    }
    CU_ASSERT_FATAL(status == CAIRN_OK);
    cairn_answer_free(answer);
}

static void texts_of_an_answer(void)
{
    static const struct {
        size_t longest;
        const char *order;
        uint64_t limit;
        bool is_long;
    } cases[] = {{300000, NULL, 0, true},
                 {100, NULL, 0, true},
                 {300000, "key desc", 9000, true},
                 {64, NULL, 0, false},
                 {300000, "key", 3, false}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const cairn_query_text text = {
            .group_by = "key", .aggregates = "count,sum(value)", .order_by = cases[i].order, .limit = cases[i].limit};
        cairn_spill spill = {.memory = MEMORY, .folder = folder, .stem = "unit"};
        cairn_groups whole, part;
        cairn_runs runs = {0};
        cairn_error error;
        char *expected, *again;
        uint64_t bytes = 0, same = 0;

        CU_ASSERT_FATAL(cairn_query_parse(&query, &text, &columns, NULL, &error) == CAIRN_OK);
        CU_ASSERT_FATAL(cairn_groups_init(&whole, cairn_query_shape(&query)) == CAIRN_OK &&
                        cairn_groups_init(&part, cairn_query_shape(&query)) == CAIRN_OK);
        for (uint64_t row = 0; row < KEYS + KEYS / 4; row++) {
            add(&whole, row % KEYS, cases[i].longest);
            add(&part, row % KEYS, cases[i].longest);
            if (row % 7000 == 6999) {
                CU_ASSERT_FATAL(cairn_spill_groups(&spill, &part, &runs, &error) == CAIRN_OK);
            }
        }
        write_answer(&whole, NULL, NULL, &expected);
        expect_file(expected, cases[i].is_long);
        cairn_digest digest = digest_file(&bytes);
        CU_ASSERT(!cases[i].is_long || bytes < strlen(expected) + KEYS * 3 * sizeof(uint64_t) + 20000);
        write_answer(&part, &runs, &spill, &again);
        CU_ASSERT(spill.runs > 3 && strcmp(again, expected) == 0);
        CU_ASSERT(cairn_digest_equal(digest, digest_file(&same)) && same == bytes);
        free(expected);
        free(again);
        cairn_runs_remove_files(&runs);
        cairn_runs_free(&runs);
        cairn_groups_free(&whole);
        cairn_groups_free(&part);
        cairn_query_free(&query);
    }
}

static void bytes_in_pieces(void)
{
    enum { ROWS = 10000, BYTES = 3000001 };
    static const uint64_t pieces[] = {1, 8191, 8192, 8193, 100000, 262144, 262145, BYTES};
    static uint64_t ends[ROWS];
    static char bytes[BYTES];
    const cairn_shard_texts texts = {ends, bytes, BYTES};
    const cairn_shard_column column = {"text", CAIRN_SHARD_LONG, 0, &texts};
    cairn_part_seal whole, made;
    cairn_error error;

    for (size_t i = 0; i < BYTES; i++) {
        bytes[i] = (char)(i * i >> 7);
    }
    for (uint64_t i = 0; i < ROWS; i++) {
        ends[i] = (i + 1) * BYTES / ROWS;
    }
    CU_ASSERT_FATAL(cairn_shard_write(path, &column, 1, ROWS, &whole, &error) == CAIRN_OK);
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        const void *first = ends, *second = ends + CAIRN_SHARD_RUN;
        cairn_shard_writer *writer;
        cairn_status status = cairn_shard_begin(&writer, path, &column, 1, ROWS, &error);

        CU_ASSERT_FATAL(status == CAIRN_OK);
        status = cairn_shard_put(writer, &first, CAIRN_SHARD_RUN, &error);
        for (uint64_t at = 0, some; at < BYTES && status == CAIRN_OK; at += some) {
            some = BYTES - at < pieces[i] ? BYTES - at : pieces[i];
            status = cairn_shard_put_text(writer, 0, bytes + at, some, &error);
        }
        status = status == CAIRN_OK ? cairn_shard_put(writer, &second, ROWS - CAIRN_SHARD_RUN, &error) : status;
        CU_ASSERT(cairn_shard_end(writer, status, &made, &error) == CAIRN_OK);
        CU_ASSERT(made.bytes == whole.bytes && cairn_digest_equal(made.digest, whole.digest));
    }
    /* More of them, or fewer, than was said. */
    for (uint64_t wrong = BYTES - 1; wrong <= BYTES + 1; wrong += 2) {
        const void *all = ends;
        cairn_shard_writer *writer;

        CU_ASSERT_FATAL(cairn_shard_begin(&writer, path, &column, 1, ROWS, &error) == CAIRN_OK);
        cairn_status status = cairn_shard_put(writer, &all, ROWS, &error);
        for (uint64_t at = 0; at < wrong && status == CAIRN_OK; at++) {
            status = cairn_shard_put_text(writer, 0, "x", 1, &error);
        }
        CU_ASSERT(cairn_shard_end(writer, status, &made, &error) == CAIRN_E_BUG);
    }
}

static void begin(void)
{
    CU_ASSERT_FATAL(mkdtemp(folder) != NULL);
    (void)snprintf(path, sizeof path, "%s/answer.h5", folder);
}

static void end(void)
{
    CU_ASSERT(unlink(path) == 0 && rmdir(folder) == 0);
}

/* A file of doubles has 9007199254740992 and not the next number. */
static void modes_are_not_rounded(void)
{
    static const char *const values[] = {"9007199254740992", "0.1", "9007199254740993"};

    for (size_t i = 0; i < 3; i++) {
        const cairn_query_text text = {.group_by = "key", .aggregates = "mode(value)"};
        const cairn_field value = {values[i], strlen(values[i])};
        const char key[1 + CAIRN_CSV_SLACK] = "k";
        cairn_error error = {CAIRN_OK, ""};
        cairn_answer_rows *answer;
        cairn_groups groups;

        CU_ASSERT_FATAL(cairn_query_parse(&query, &text, &columns, NULL, &error) == CAIRN_OK &&
                        cairn_groups_init(&groups, cairn_query_shape(&query)) == CAIRN_OK);
        cairn_group *group = cairn_groups_find(&groups, key, 1);
        CU_ASSERT_FATAL(group != NULL && cairn_groups_add(&groups, group, &query, 0, &value, 0, 0) == CAIRN_OK);
        CU_ASSERT_FATAL(cairn_answer_make(&answer, &groups, NULL, NULL, &query, &columns, &error) == CAIRN_OK);
        CU_ASSERT(cairn_answer_write(answer, path) == (i < 2 ? CAIRN_OK : CAIRN_E_INVALID));
        CU_ASSERT(i < 2 || strstr(error.text, "a mode is 9007199254740993, ") != NULL);
        cairn_answer_free(answer);
        cairn_groups_free(&groups);
        cairn_query_free(&query);
    }
}

UNIT_MAIN("answer columns", {"a folder", begin}, {"texts of an answer", texts_of_an_answer},
          {"bytes in pieces", bytes_in_pieces}, {"modes are not rounded", modes_are_not_rounded},
          {"nothing is left", end})
