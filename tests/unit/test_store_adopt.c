/* A run that begins with the newest snapshot of another one. */
#include "support/own_file.h"
#include "support/snapshots.h"
#include "support/unit.h"

static char old[PATH_ROOM];
static char fresh[PATH_ROOM];

static void write_run(const char *dir, const char *id)
{
    cairn_run_record record = {.launches = 1};

    (void)snprintf(record.run, sizeof record.run, "%s", id);
    CU_ASSERT_EQUAL(cairn_run_record_write(dir, &record, NULL), CAIRN_OK);
}

/* How the newest snapshot of `fresh` looks to this run; its number in *number, 0: there is none. */
static cairn_use use_of(const char *run, uint64_t *number)
{
    cairn_entry *entries = NULL;
    size_t count = 0;

    CU_ASSERT_EQUAL(cairn_store_list(fresh, run, CAIRN_DEPTH_FULL, &entries, &count, NULL), CAIRN_OK);
    cairn_use use = count == 0 ? CAIRN_USE_UNCOMMITTED : entries[0].use;
    *number = count == 0 ? 0 : entries[0].number;
    cairn_store_list_free(entries, count);
    return use;
}

static void newest_is_taken_and_stays(void)
{
    const char *third = "00000000000000cc";
    cairn_error error = {CAIRN_OK, ""};
    uint64_t number = 0;

    sample_folder(old);
    sample_folder(fresh);
    write_run(old, SAMPLE_RUN);
    CU_ASSERT_EQUAL(cairn_store_adopt(fresh, OTHER_RUN, old, &error), CAIRN_E_NOT_FOUND);
    CU_ASSERT_EQUAL(use_of(OTHER_RUN, &number), CAIRN_USE_UNCOMMITTED);
    sample_snapshot(old, SAMPLE_RUN, 6, 2);
    sample_snapshot(old, SAMPLE_RUN, 7, 2);
    sample_snapshot(old, third, 8, 2); /* of a run before this one */
    CU_ASSERT_EQUAL(cairn_store_adopt(fresh, OTHER_RUN, old, &error), CAIRN_OK);
    sample_remove(old);
    CU_ASSERT_EQUAL(use_of(OTHER_RUN, &number), CAIRN_USE_YES);
    CU_ASSERT_EQUAL(number, 7);
    CU_ASSERT_EQUAL(use_of(third, &number), CAIRN_USE_OTHER_RUN);
    CU_ASSERT_EQUAL(number, 7);
    sample_remove(fresh);
}

/* The newest one is damaged: the one before is taken, and nothing is left of the other. */
static void damaged_one_is_passed_over(void)
{
    char path[PATH_ROOM];
    uint64_t number = 0;

    sample_folder(old);
    sample_folder(fresh);
    write_run(old, SAMPLE_RUN);
    sample_snapshot(old, SAMPLE_RUN, 6, 2);
    sample_snapshot(old, SAMPLE_RUN, 7, 2);
    cairn_store_part_path(path, old, 7, 1);
    CU_ASSERT_EQUAL(truncate(path, 100), 0);
    CU_ASSERT_EQUAL(cairn_store_adopt(fresh, OTHER_RUN, old, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(use_of(OTHER_RUN, &number), CAIRN_USE_YES);
    CU_ASSERT_EQUAL(number, 6);
    sample_remove(old);
    sample_remove(fresh);
}

UNIT_MAIN("store_adopt", {"newest_is_taken_and_stays", newest_is_taken_and_stays},
          {"damaged_one_is_passed_over", damaged_one_is_passed_over})
