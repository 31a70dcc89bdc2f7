/* Snapshots that are kept or set aside. */
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <sys/syscall.h>

static char dir[PATH_ROOM];

/* `cairn keep` runs at this moment of a removal. */
static enum { NEVER, BEFORE_RENAME, AFTER_RENAME } keeps_at;
static cairn_status kept;

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
int renameat(int from_directory, const char *from, int to_directory, const char *to)
{
    const int moment = (int)keeps_at;

    keeps_at = NEVER;
    if (moment == BEFORE_RENAME) {
        kept = cairn_store_keep(dir, 1, NULL);
    }
    const int result = (int)syscall(SYS_renameat2, from_directory, from, to_directory, to, 0);
    if (moment == AFTER_RENAME) {
        kept = cairn_store_keep(dir, 1, NULL);
    }
    return result;
}

static void make_snapshots(uint64_t count)
{
    sample_folder(dir);
    for (uint64_t number = 1; number <= count; number++) {
        sample_snapshot(dir, SAMPLE_RUN, number, 1);
    }
}

static bool is_usable(uint64_t number)
{
    return cairn_store_check(dir, number, SAMPLE_RUN, CAIRN_DEPTH_FULL, NULL) == CAIRN_OK;
}

static void prune(uint32_t keep)
{
    CU_ASSERT_EQUAL(cairn_store_prune(dir, SAMPLE_RUN, keep, CAIRN_DEPTH_SEALS, NULL, NULL, NULL), CAIRN_OK);
}

static void keeping_races_with_pruning(void)
{
    char path[PATH_ROOM];

    make_snapshots(2);
    keeps_at = BEFORE_RENAME;
    prune(1);
    CU_ASSERT(keeps_at == NEVER && kept == CAIRN_OK && is_usable(1));

    CU_ASSERT_EQUAL(cairn_store_release(dir, 1, NULL), CAIRN_OK);
    keeps_at = AFTER_RENAME;
    prune(1);
    CU_ASSERT_EQUAL(kept, CAIRN_E_NOT_FOUND);
    CU_ASSERT_FALSE(sample_exists(cairn_store_snapshot_path(path, dir, 1)));
    sample_remove(dir);
}

static void kept_ones_are_not_counted(void)
{
    make_snapshots(4);
    CU_ASSERT_EQUAL(cairn_store_keep(dir, 4, NULL), CAIRN_OK);
    prune(2);
    CU_ASSERT(is_usable(4) && is_usable(3) && is_usable(2) && !is_usable(1));
    sample_remove(dir);
}

static void a_full_disk_spares_them(void)
{
    cairn_space space = {.failed = 5, .needed = 4};

    make_snapshots(4);
    CU_ASSERT_EQUAL(cairn_store_keep(dir, 1, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_store_settle(dir, &(cairn_run_back){.to = 2, .last = 3}, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_store_free_space(dir, &space, NULL), CAIRN_OK);
    CU_ASSERT(space.removed == 2 && space.left == 1);
    CU_ASSERT_EQUAL(cairn_store_free_space(dir, &space, NULL), CAIRN_OK);
    CU_ASSERT(!space.freed && space.pinned == 2);
    CU_ASSERT_EQUAL(cairn_store_bring_back(dir, 3, NULL), CAIRN_OK);
    CU_ASSERT(is_usable(1) && is_usable(3) && is_usable(4));
    sample_remove(dir);
}

UNIT_MAIN("store_keep", {"keeping_races_with_pruning", keeping_races_with_pruning},
          {"kept_ones_are_not_counted", kept_ones_are_not_counted},
          {"a_full_disk_spares_them", a_full_disk_spares_them})
