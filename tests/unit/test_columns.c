/* Goal: columns of shards are read as they were written, or not at all: a shard that is cut off or damaged while it is read is an error
 * that names it, or is read from the next replica.
 * Method: a shard of several blocks; the first one is read, then the file is changed under the reader. */
#include "extras/scan/answer/answer.h"
#include "extras/scan/read/reader.h"
#include "extras/scan/table/shard.h"
#include "support/unit.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ROWS = 40 * 8192 + 77 };

static char folder[] = "columns-XXXXXX", file[80], copy[100], copies[80];
static double reals[ROWS];
static int64_t wholes[ROWS], groups_of[ROWS];
static cairn_error error;

static void write_one(void)
{
    cairn_part_seal seal;
    char *texts = calloc(ROWS, 5);
    const cairn_shard_column columns[] = {{"text", CAIRN_SHARD_TEXT, 5, texts},
                                          {"real", CAIRN_SHARD_F64, 8, reals},
                                          {"whole", CAIRN_SHARD_I64, 8, wholes},
                                          {"group", CAIRN_SHARD_I64, 8, groups_of}};

    CU_ASSERT_FATAL(texts != NULL && cairn_shard_write(file, columns, 4, ROWS, &seal, &error) == CAIRN_OK);
    free(texts);
}

/* HDF5 notes the time: a shard that is written again is another one. */
static void copy_it(void)
{
    int from = open(file, O_RDONLY), to = open(copy, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    ssize_t got = 1;

    CU_ASSERT_FATAL(from >= 0 && to >= 0);
    while (got > 0) {
        char some[1 << 16];

        got = read(from, some, sizeof some);
        CU_ASSERT_FATAL(got >= 0 && write(to, some, (size_t)got) == got);
    }
    (void)close(from);
    (void)close(to);
}

static void make_files(void)
{
    if (file[0] == '\0') {
        CU_ASSERT_FATAL(mkdtemp(folder) != NULL);
        (void)snprintf(file, sizeof file, "%s/shard.h5", folder);
        (void)snprintf(copies, sizeof copies, "%s/copies", folder);
        (void)snprintf(copy, sizeof copy, "%s/shard.h5", copies);
        CU_ASSERT_FATAL(mkdir(copies, 0700) == 0);
    }
    for (int i = 0; i < ROWS; i++) {
        reals[i] = (double)(i % 1999 - 700) / 10.0;
        wholes[i] = i - 5;
        groups_of[i] = i / 3000 % 50 - 9;
    }
    write_one();
    copy_it();
}

static void remove_files(void)
{
    CU_ASSERT(unlink(file) == 0 && unlink(copy) == 0 && rmdir(copies) == 0 && rmdir(folder) == 0);
}

/* The file is cut off there after the first block; 0: it is not. Negative: one byte before it is changed. */
static cairn_status read_it(cairn_query_text asked, off_t cut, bool replicas, char **answer)
{
    char *paths[] = {file}, *places[] = {copies};
    const cairn_plan_options options = {.block_bytes = 1 << 20, .replica = places, .replica_count = replicas ? 1 : 0};
    cairn_plan plan;
    cairn_query query;
    cairn_groups groups, apart;
    cairn_reader *reader;
    cairn_status status = CAIRN_OK;
    cairn_answer_rows *rows = NULL;
    size_t bytes;

    CU_ASSERT_FATAL(cairn_plan_make(&plan, paths, 1, &options, &error) == CAIRN_OK && plan.block_count > 3);
    CU_ASSERT_FATAL(cairn_query_parse(&query, &asked, &plan.columns, plan.holds, &error) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_reader_open(&reader, &plan, &query) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_groups_init(&groups, cairn_query_shape(&query)) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_groups_init(&apart, cairn_query_shape(&query)) == CAIRN_OK);
    for (uint32_t i = 0; i < plan.block_count && status == CAIRN_OK; i++) {
        cairn_outcome outcome = CAIRN_READ_AGAIN;

        while (outcome == CAIRN_READ_AGAIN && status == CAIRN_OK) {
            cairn_lease lease = cairn_lease_begin(&plan, i, CAIRN_START_GUESS);

            CU_ASSERT_FATAL(cairn_groups_clear(&apart) == CAIRN_OK);
            status = cairn_reader_step(reader, &lease, &apart, 1 << 20, &outcome, &error);
        }
        if (status == CAIRN_OK) {
            CU_ASSERT_FATAL(cairn_groups_merge(&groups, &apart) == CAIRN_OK);
        }
        if (i == 0 && cut > 0) {
            CU_ASSERT_FATAL(truncate(file, cut) == 0);
        } else if (i == 0 && cut < 0) {
            int fd = open(file, O_WRONLY);

            CU_ASSERT_FATAL(fd >= 0 && pwrite(fd, "?", 1, -cut) == 1 && close(fd) == 0);
        }
    }
    if (status == CAIRN_OK && answer != NULL) {
        FILE *out = open_memstream(answer, &bytes);

        CU_ASSERT_FATAL(out != NULL);
        CU_ASSERT(cairn_answer_make(&rows, &groups, NULL, NULL, &query, &plan.columns, &error) == CAIRN_OK);
        CU_ASSERT(cairn_answer_print(rows, out, CAIRN_FORMAT_CSV) == CAIRN_OK);
        cairn_answer_free(rows);
        (void)fclose(out);
    }
    cairn_reader_close(reader);
    cairn_groups_free(&groups);
    cairn_groups_free(&apart);
    cairn_query_free(&query);
    cairn_plan_free(&plan);
    return status;
}

static void change_while_it_is_read(cairn_query_text asked)
{
    struct stat about;
    char *expected = NULL, *answer = NULL;

    make_files();
    CU_ASSERT_FATAL(read_it(asked, 0, false, &expected) == CAIRN_OK && expected != NULL);
    CU_ASSERT_FATAL(stat(file, &about) == 0);
    for (int i = 1; i < 12; i++) {
        /* Also within a page, and of the last byte; of the columns nothing is missing then, but who knows. */
        off_t cut = i == 11 ? about.st_size - 1 : about.st_size / 12 * i + i;

        make_files();
        CU_ASSERT(read_it(asked, cut, false, NULL) == CAIRN_E_MISMATCH);
        CU_ASSERT(strstr(error.text, file) != NULL && strstr(error.text, "became shorter while it was read") != NULL);
        make_files();
        CU_ASSERT(read_it(asked, cut, true, &answer) == CAIRN_OK);
        CU_ASSERT(answer != NULL && strcmp(answer, expected) == 0);
        free(answer);
        answer = NULL;
    }
    make_files();
    CU_ASSERT(read_it(asked, -(about.st_size / 2), false, NULL) == CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, file) != NULL && strstr(error.text, "not as they were written") != NULL);
    make_files();
    CU_ASSERT(read_it(asked, -(about.st_size / 2), true, &answer) == CAIRN_OK);
    CU_ASSERT(answer != NULL && strcmp(answer, expected) == 0);
    free(answer);
    free(expected);
}

/* Whole columns; and groups, of which some rows are in hand already when the damage is found: in front, or known to be in a table that
 * is emptied then. */
static void changed_while_it_is_read(void)
{
    change_while_it_is_read((cairn_query_text){.aggregates = "sum(real),min(real),max(real),sum(whole),max(whole)"});
    change_while_it_is_read((cairn_query_text){
        .aggregates = "count,sum(real),max(real)", .group_by = "group", .where = "whole <> 7", .order_by = "group"});
    change_while_it_is_read(
        (cairn_query_text){.aggregates = "sum(real),sum(whole)", .group_by = "group,text", .order_by = "group"});
    remove_files();
}

UNIT_MAIN("columns", {"changed while it is read", changed_while_it_is_read})
