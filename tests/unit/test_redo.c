/* Goal: what a process has recorded of its tables comes back in order, out of the image and the log
 * after it, however long a record is; a table that was dropped does not; and a disk that is damaged, or
 * is another one, does not speak for the one that was there.
 * Method: logs in a folder, closed as a killed process leaves them and opened again. */
#include "extras/tables/replication/redo/lost.h"
#include "extras/tables/replication/redo/redo.h"
#include "foundation/base/json.h"
#include "support/unit.h"

#include <cairn/coord.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static char folder[200];

static redo *open_log(bool reads, cairn_status expected, const char *said_what)
{
    char said[500];
    cairn_error error = {CAIRN_OK, ""};
    redo *log = NULL;
    cairn_status status = redo_open(&log, folder, 3, reads, said, &error);

    if (status != expected || strstr(said, said_what) == NULL) {
        fprintf(stderr, "%s: %s (%s)\n", cairn_status_text(status), error.text, said);
        CU_FAIL("opening");
    }
    return log;
}

static void write_all(redo *log)
{
    cairn_error error;

    while (redo_seal(log)) {
        CU_ASSERT_FATAL(redo_write(log, &error) == CAIRN_OK);
        redo_written(log);
    }
}

/* A record of `bytes` bytes that tells its number. */
static void append(redo *log, uint64_t table, uint32_t number, size_t bytes)
{
    uint8_t *data = malloc(bytes);

    memset(data, (int)(number % 251), bytes);
    memcpy(data, &number, sizeof number);
    CU_ASSERT_FATAL(redo_append(log, REDO_RECORD, table, data, bytes));
    free(data);
}

static const redo_table *table_of(const redo *log, uint64_t created)
{
    size_t count;
    const redo_table *tables = redo_tables(log, &count);

    for (size_t i = 0; i < count; i++) {
        if (tables[i].created == created) {
            return &tables[i];
        }
    }
    return NULL;
}

/* Records first .. last, each of `bytes` bytes. */
static void expect_records(const redo_table *table, uint32_t first, uint32_t last, size_t bytes)
{
    CU_ASSERT_FATAL(table != NULL);
    cairn_unpack from = {.data = table->records.data, .bytes = table->records.bytes};

    CU_ASSERT(table->record_count == last - first + 1);
    for (uint32_t i = first; i <= last; i++) {
        size_t length;
        uint32_t number = 0;
        const uint8_t *data = cairn_unpack_text(&from, &length);

        CU_ASSERT_FATAL(data != NULL && length == bytes);
        memcpy(&number, data, sizeof number);
        CU_ASSERT(number == i && data[length - 1] == i % 251);
    }
}

static redo_table begin(redo *log, uint64_t created, const char *name)
{
    redo_table table = {.created = created, .generation = 7, .mode = TB_ANY_LAZY, .merge = TB_LAST};

    (void)snprintf(table.name, sizeof table.name, "%s", name);
    CU_ASSERT_FATAL(redo_append_table(log, &table));
    return table;
}

static void add_to_image(redo_image *image, const redo_table *table, const void *data, size_t bytes)
{
    cairn_pack_bytes(redo_image_open_table(image, table), data, bytes);
    redo_image_close_table(image);
}

static void begin_folder(const char *name)
{
    (void)snprintf(folder, sizeof folder, "%s/%s", getenv("TMPDIR") == NULL ? "/tmp" : getenv("TMPDIR"), name);
    (void)snprintf(folder + strlen(folder), 8, "XXXXXX");
    CU_ASSERT_FATAL(mkdtemp(folder) != NULL);
}

static void end_folder(void)
{
    char command[256];

    (void)snprintf(command, sizeof command, "rm -r '%s'", folder);
    CU_ASSERT(system(command) == 0);
}

static void records_come_back(void)
{
    begin_folder("redo");
    redo *log = open_log(false, CAIRN_OK, "");

    CU_ASSERT(!redo_is_born(log));
    (void)begin(log, 11, "one");
    (void)begin(log, 12, "two");
    CU_ASSERT_FATAL(redo_append(log, REDO_BORN, 0, NULL, 0));
    for (uint32_t i = 1; i <= 20; i++) {
        append(log, 11, i, 70000 * 3); /* several pieces each */
        append(log, 12, i, 40);
        write_all(log);
    }
    CU_ASSERT_FATAL(redo_append(log, REDO_DROPPED, 12, NULL, 0));
    write_all(log);
    append(log, 11, 21, 100); /* nobody was told that it is there, and it is not */
    redo_close(log);

    log = open_log(true, CAIRN_OK, "");
    CU_ASSERT(redo_is_born(log));
    expect_records(table_of(log, 11), 1, 20, 210000);
    CU_ASSERT(strcmp(table_of(log, 11)->name, "one") == 0 && table_of(log, 11)->generation == 7);
    CU_ASSERT(table_of(log, 12) != NULL && table_of(log, 12)->dropped);
    redo_close(log);
    end_folder();
}

static void append_late(redo *log, uint64_t table, uint32_t number)
{
    uint8_t data[300];

    memset(data, (int)(number % 251), sizeof data);
    memcpy(data, &number, sizeof number);
    CU_ASSERT_FATAL(redo_record(log, table, data, sizeof data));
}

/* Records that nobody waits for keep their place among the others, and take less room. */
static void late_records_keep_their_order(void)
{
    redo_image image;
    cairn_error error;

    begin_folder("redo");
    redo *log = open_log(false, CAIRN_OK, "");
    redo_table table = begin(log, 11, "one");

    (void)begin(log, 12, "two");
    CU_ASSERT_FATAL(redo_append(log, REDO_BORN, 0, NULL, 0));
    for (uint32_t i = 1; i <= 3000; i++) {
        append_late(log, 11, i);
        if (i % 7 == 0) {
            append(log, 12, i / 7, 40);
        }
        if (i % 500 == 0) {
            write_all(log);
        }
    }
    CU_ASSERT(redo_bytes(log) < 3000 * 150);
    redo_close(log);
    log = open_log(false, CAIRN_OK, "");
    expect_records(table_of(log, 11), 1, 3000, 300);
    expect_records(table_of(log, 12), 1, 3000 / 7, 40);

    append_late(log, 11, 3001); /* an image has it, though it was in no group yet */
    redo_image_begin(log, &image);
    add_to_image(&image, &table, "all of it", 9);
    append_late(log, 11, 3002);
    write_all(log);
    CU_ASSERT_FATAL(redo_image_write(log, &image, &error) == CAIRN_OK);
    free(image.pack.data);
    append_late(log, 11, 3003); /* it is not written, and not there */
    redo_close(log);
    log = open_log(true, CAIRN_OK, "");
    expect_records(table_of(log, 11), 3002, 3002, 300);
    redo_close(log);
    end_folder();
}

/* The next group is gathered, and in part compressed, while one is being written. */
static void records_compressed_ahead_keep_their_order(void)
{
    cairn_error error;
    uint32_t number = 0;

    begin_folder("redo");
    redo *log = open_log(false, CAIRN_OK, "");

    (void)begin(log, 11, "one");
    CU_ASSERT_FATAL(redo_append(log, REDO_BORN, 0, NULL, 0));
    for (uint32_t group = 1; group <= 20; group++) {
        CU_ASSERT_FATAL(redo_seal(log));
        CU_ASSERT(group < 20 || redo_sealed_bytes(log) < 19 * 30 * 300 / 2);
        for (uint32_t i = 1; i <= group * 30; i++) {
            append_late(log, 11, ++number);
            if (i % 70 == 0) {
                redo_compress_ahead(log);
            }
        }
        CU_ASSERT_FATAL(redo_write(log, &error) == CAIRN_OK);
        redo_written(log);
    }
    write_all(log);
    redo_close(log);
    log = open_log(true, CAIRN_OK, "");
    expect_records(table_of(log, 11), 1, number, 300);
    redo_close(log);
    end_folder();
}

static void image_comes_first(void)
{
    redo_image image;
    cairn_error error;
    uint64_t long_before;

    begin_folder("redo");
    redo *log = open_log(false, CAIRN_OK, "");
    redo_table table = begin(log, 11, "one");

    CU_ASSERT_FATAL(redo_append(log, REDO_BORN, 0, NULL, 0));
    for (uint32_t i = 1; i <= 3000; i++) {
        append(log, 11, i, 1000);
        if (i % 100 == 0) {
            write_all(log);
        }
    }
    long_before = redo_bytes(log);
    redo_image_begin(log, &image);
    add_to_image(&image, &table, "all of it", 9);
    append(log, 11, 3001, 50); /* while the image is written */
    write_all(log);
    CU_ASSERT_FATAL(redo_image_write(log, &image, &error) == CAIRN_OK);
    free(image.pack.data);
    redo_trim(log, &image);
    append(log, 11, 3002, 50);
    write_all(log);
    CU_ASSERT(long_before > 3000 * 1000 && redo_bytes(log) < 200);
    redo_close(log);

    log = open_log(false, CAIRN_OK, "");
    CU_ASSERT_FATAL(table_of(log, 11) != NULL && table_of(log, 11)->image_bytes == 9);
    CU_ASSERT(memcmp(table_of(log, 11)->image, "all of it", 9) == 0);
    expect_records(table_of(log, 11), 3001, 3002, 50);
    append(log, 11, 3003, 50); /* it goes on */
    write_all(log);
    redo_close(log);
    log = open_log(true, CAIRN_OK, "");
    expect_records(table_of(log, 11), 3001, 3003, 50);
    redo_close(log);
    end_folder();
}

/* A byte of the image is another one: nothing here counts any more, and it is kept for people. */
static void damage_is_set_aside(void)
{
    char path[256];
    redo_image image;
    cairn_error error;

    begin_folder("redo");
    redo *log = open_log(false, CAIRN_OK, "");
    redo_table table = begin(log, 11, "one");

    CU_ASSERT_FATAL(redo_append(log, REDO_BORN, 0, NULL, 0));
    write_all(log);
    redo_image_begin(log, &image);
    add_to_image(&image, &table, "all of it", 9);
    CU_ASSERT_FATAL(redo_image_write(log, &image, &error) == CAIRN_OK);
    free(image.pack.data);
    redo_close(log);
    (void)snprintf(path, sizeof path, "%s/image", folder);
    int fd = open(path, O_WRONLY);
    CU_ASSERT_FATAL(fd >= 0 && pwrite(fd, "X", 1, 60) == 1);
    (void)close(fd);

    CU_ASSERT(open_log(true, CAIRN_E_CORRUPT, "") == NULL);
    log = open_log(false, CAIRN_OK, "set aside");
    CU_ASSERT(!redo_is_born(log) && table_of(log, 11) == NULL);
    redo_close(log);
    (void)snprintf(path, sizeof path, "%s/image.damaged", folder);
    CU_ASSERT(access(path, F_OK) == 0);
    end_folder();
}

/* Two processes may both find out: a write is counted once. */
static void losses_are_counted_once(void)
{
    tb_loss loss = {.why = "failover", .epoch = 4, .write = {.kind = TB_PUT, .key = "k", .key_bytes = 1}};
    cairn_error error;
    json_t *list = NULL;
    size_t bytes;

    begin_folder("redo");
    loss.write.value = "\xff\x00z";
    loss.write.bytes = 3;
    for (uint32_t i = 0; i < 6; i++) {
        loss.version.number = i / 2;
        CU_ASSERT_FATAL(redo_note_lost(&(redo_whose){folder, "one", 7, i % 2}, &loss, &error) == CAIRN_OK);
    }
    CU_ASSERT_FATAL(redo_read_lost(folder, "one", TB_NOBODY, &list, &error) == CAIRN_OK);
    CU_ASSERT(json_array_size(list) == 3);
    char *value = cairn_json_bytes_of(json_array_get(list, 0), "value", &bytes);
    CU_ASSERT(value != NULL && bytes == 3 && memcmp(value, "\xff\x00z", 3) == 0);
    free(value);
    json_decref(list);

    /* A line that was being written when its process died is written again. */
    char path[4200];
    (void)snprintf(path, sizeof path, "%s/tables/lost/one/process-000001", folder);
    int fd = open(path, O_WRONLY | O_APPEND);
    CU_ASSERT_FATAL(fd >= 0 && write(fd, "{\"why\":\"fail", 13) == 13);
    (void)close(fd);
    loss.version.number = 9;
    CU_ASSERT(redo_note_lost(&(redo_whose){folder, "one", 7, 1}, &loss, &error) == CAIRN_OK);
    CU_ASSERT_FATAL(redo_read_lost(folder, "one", TB_NOBODY, &list, &error) == CAIRN_OK);
    CU_ASSERT(json_array_size(list) == 4);
    json_decref(list);
    CU_ASSERT(redo_read_lost(folder, "other", TB_NOBODY, &list, &error) == CAIRN_OK && json_array_size(list) == 0);
    json_decref(list);
    end_folder();
}

UNIT_MAIN("redo", {"records come back in order, whatever their length", records_come_back},
          {"late records keep their order", late_records_keep_their_order},
          {"records that are compressed ahead keep their order", records_compressed_ahead_keep_their_order},
          {"an image comes first, and the log before it goes", image_comes_first},
          {"what is damaged is set aside", damage_is_set_aside},
          {"lost writes are counted once", losses_are_counted_once})
