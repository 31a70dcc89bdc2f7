/* The terms of grants, the syncs that scattered writes cost, and the table after a kill. */
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "support/unit.h"
#include "transparent/journal/store/disk.h"
#include "transparent/journal/store/grants.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCK  UINT64_C(8192)
#define BLOCKS 16384

static const jn_name segment = {"segment", 1, 0, 0};

static struct {
    char top[32], path[CAIRN_PATH_BYTES];
    _Atomic uint64_t clock;
    jn_disk disk;
    jn_writer *writer;
    jn_recorder recorder;
    uint32_t file;
    unsigned syncs;
} the;

static void begin(bool is_only_rank)
{
    memset(&the, 0, sizeof the);
    memcpy(the.top, "/tmp/cairn-grants-XXXXXX", sizeof "/tmp/cairn-grants-XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(the.top));
    (void)close(creat(cairn_path_join(the.path, the.top, "records"), 0600));
    CU_ASSERT_EQUAL_FATAL(truncate(the.path, BLOCKS * BLOCK), 0);
    jn_disk_init(&the.disk, 0);
    the.writer = jn_writer_new(the.top, segment, &the.clock, &the.disk.files);
    the.recorder = (jn_recorder){
        .files = &the.disk.files, .log = &the.writer->log, .limits = jn_default_limits, .is_only_rank = is_only_rank};
}

static void end(void)
{
    char index[CAIRN_PATH_BYTES];

    jn_recorder_reset(&the.recorder);
    jn_disk_forget(&the.disk);
    jn_forget_directories(&the.disk);
    jn_writer_end(the.writer);
    (void)cairn_remove_tree(jn_index_path(index, the.top), NULL);
    (void)cairn_remove_tree(the.top, NULL);
}

/* The sync is only counted. */
static const jn_known *note_write(uint64_t offset)
{
    const jn_entry change = {.flags = JN_WRITE, .offset = offset, .length = BLOCK};
    jn_target target = {.path = the.path, .access = the.path};
    jn_terms terms;

    CU_ASSERT_EQUAL_FATAL(the.disk.files.look(&the.disk, the.path, false, &target.state), 0);
    CU_ASSERT_EQUAL_FATAL(jn_note_change(&the.recorder, &target, change, &the.file), 0);
    jn_find_terms(&the.recorder, the.file, &terms);
    CU_ASSERT_EQUAL(terms.kind == JN_GRANT_NONE, the.recorder.must_sync);
    the.syncs += the.recorder.must_sync;
    the.recorder.must_sync = false;
    return &the.recorder.known[the.file];
}

static void write_scattered(bool is_only_rank)
{
    begin(is_only_rank);
    for (uint64_t i = 0; i < BLOCKS / 8; i++) {
        const jn_known *known = note_write(i * 7919 % BLOCKS * BLOCK);
        const jn_ranges *open = is_only_rank ? &known->saved : &known->changed;
        jn_range admitted = {0};
        bool admits_first = false;
        jn_terms terms;

        jn_find_terms(&the.recorder, the.file, &terms);
        for (uint32_t k = 0; k <= terms.bar_count; k++) {
            admitted.from = k > 0 ? terms.bars[k - 1].to : 0;
            admitted.to = k < terms.bar_count ? terms.bars[k].from : known->old_size;
            CU_ASSERT_FALSE_FATAL(jn_ranges_gap(open, admitted, &(jn_range){0}));
            admits_first |= admitted.from <= known->last.offset && known->last.offset + BLOCK <= admitted.to;
        }
        CU_ASSERT_TRUE_FATAL(admits_first);
        jn_finish(&the.recorder, the.file, JN_SUCCEEDED);
    }
    CU_ASSERT_TRUE(the.syncs <= 140); /* one for each MiB, and one for each large block */
    end();
}

static void scattered(void)
{
    write_scattered(true);
    write_scattered(false);
}

/* The driver ends the grant of the file that jn_knows finds. */
static void lost_name(void)
{
    jn_terms terms;

    begin(true);
    (void)note_write(0);
    the.recorder.known[the.file].needs_name = true;
    jn_find_terms(&the.recorder, the.file, &terms);
    CU_ASSERT_EQUAL(terms.kind, JN_GRANT_NONE);
    end();
}

/* Each change adds its digest as a decimal digit. */
static cairn_status add_digit(void *digits, const jn_entry *entry, const char *payload, uint64_t log_offset,
                              cairn_error *error)
{
    (void)payload, (void)log_offset, (void)error;
    if (entry->kind == JN_CHANGE) {
        *(uint64_t *)digits = (*(uint64_t *)digits * 10) + entry->digest;
    }
    return CAIRN_OK;
}

static uint64_t read_digits(bool may_be_torn)
{
    uint64_t digits = 0;

    CU_ASSERT_EQUAL(jn_read_completed(the.top, segment, &the.writer->header, may_be_torn, add_digit, &digits, NULL),
                    CAIRN_OK);
    return digits;
}

static cairn_grant *begin_with_three_runs(jn_grant_table *table)
{
    begin(true);
    const jn_known *known = note_write(0);
    jn_record first = {.entry = known->last};

    CU_ASSERT_TRUE_FATAL(jn_create_grant_table(table, the.top, segment));
    cairn_grant *grant = &table->shared->items[5];

    first.check = jn_record_check(&first, known->last_log_offset);
    memcpy(grant->record, &first, sizeof first);
    grant->log_offset = known->last_log_offset;
    grant->time = 2;
    grant->earlier[0] = (cairn_grant_run){0, BLOCK, 1};
    grant->earlier[1] = (cairn_grant_run){4 * BLOCK, 5 * BLOCK, 2};
    grant->newest[0] = (cairn_grant_run){2 * BLOCK, 3 * BLOCK, 3};
    grant->state = UINT64_C(2) * CAIRN_GRANT_EARLIER;
    grant->stamp = first.entry.stamp;
    for (unsigned i = 0; i < 3; i++) {
        grant->seals[0] += cairn_grant_seal(grant->stamp, i < 2 ? grant->earlier[i] : grant->newest[0]);
    }
    return grant;
}

/* Only the segment's entry, which has no digest, is left of a torn grant. */
static void torn(void)
{
    jn_grant_table table;
    cairn_grant *grant = begin_with_three_runs(&table);

    CU_ASSERT_EQUAL(read_digits(true), 123);
    grant->state += BLOCK << 32U;
    grant->pending_seal = cairn_grant_seal(grant->stamp, (cairn_grant_run){7 * BLOCK, 8 * BLOCK, 0});
    CU_ASSERT_EQUAL(read_digits(true), 0);
    grant->pending_from = 7 * BLOCK;
    CU_ASSERT_EQUAL(read_digits(true), 1230);
    grant->earlier[1] = (cairn_grant_run){8 * BLOCK, 9 * BLOCK, 9}; /* of the grant that was here before */
    CU_ASSERT_EQUAL(read_digits(true), 0);
    jn_remove_grant_table(&table, the.top, segment);
    end();
}

static void killed_while_closing(void)
{
    jn_grant_table table;
    jn_granted granted;
    cairn_grant *grant = begin_with_three_runs(&table);

    CU_ASSERT_EQUAL(read_digits(false), 123);

    jn_read_grant(grant, grant->state, &granted);
    granted.run_count--;
    jn_note_granted(&the.recorder, the.file, &granted);
    CU_ASSERT_EQUAL(read_digits(false), 123);
    CU_ASSERT_EQUAL(read_digits(true), 12); /* after a power cut the table may be outdated */
    grant->record[40]++;
    CU_ASSERT_EQUAL(read_digits(false), 12);
    jn_remove_grant_table(&table, the.top, segment);
    end();
}

UNIT_MAIN("journal_grants", {"scattered", scattered}, {"lost name", lost_name},
          {"killed while closing", killed_while_closing}, {"torn", torn})
