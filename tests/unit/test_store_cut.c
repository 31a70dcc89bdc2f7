/* Goal: a snapshot that is no consistent cut has a checksum other than 0, which ends a commit
 * (mpi.guard), and gets no rebuilt commit record.
 * Method: the parts of a good snapshot, of which one is written again with a wrong count. */
#include "protocols/snapshot/store/cut.h"
#include "support/own_file.h"
#include "support/snapshots.h"
#include "support/unit.h"

#define COUNT 3

typedef enum fault { NONE, UNSENT, LOST, SWAPPED } fault;

static char dir[PATH_ROOM];
static fault planted;

/* Each process has sent 5 messages to each, of which 4 were received and one is in flight. */
static cairn_status write_part(uint32_t process, cairn_part_seal *seal, cairn_error *error)
{
    cairn_channel_counts channels[COUNT] = {{0, {5, 0}, {4, 0}}, {1, {5, 0}, {4, 0}}, {2, {5, 0}, {4, 0}}};
    cairn_in_flight messages[COUNT] = {
        {.from = 0, .sequence = 5}, {.from = 1, .sequence = 5}, {.from = 2, .sequence = 5}};
    cairn_part_head head = {.job = "sample",
                            .run = SAMPLE_RUN,
                            .number = 8,
                            .process = process,
                            .count = COUNT,
                            .channels = channels,
                            .channel_count = COUNT};
    char path[PATH_ROOM];

    if (process == 1) {
        channels[2].received[0] += planted == UNSENT;
        channels[0].received[0] += planted == SWAPPED;
        channels[1].received[0] -= planted == SWAPPED;
    }
    cairn_store_snapshot_path(path, dir, 8);
    return cairn_part_write(path, &head, NULL, 0, messages, process == 1 && planted == LOST ? 2 : 3, seal, error);
}

/* Writes the parts with a fault, and returns the sum of their checksums. */
static uint64_t checksum_with(fault kind)
{
    uint64_t sum = 0;

    planted = kind;
    for (uint32_t i = 0; i < COUNT; i++) {
        char path[PATH_ROOM];
        cairn_part_seal seal;
        cairn_part *part = NULL;

        CU_ASSERT_EQUAL_FATAL(write_part(i, &seal, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL_FATAL(cairn_part_open(&part, cairn_store_part_path(path, dir, 8, i), &seal, NULL), CAIRN_OK);
        sum += cairn_checksum_of_part(part);
        cairn_part_close(part);
    }
    return sum;
}

/* The newest snapshot that a restart would use. */
static uint64_t newest(void)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t found = 0;
    cairn_error error = {CAIRN_OK, ""};

    CU_ASSERT_EQUAL(cairn_store_list(dir, SAMPLE_RUN, CAIRN_DEPTH_FULL, &entries, &count, &error), CAIRN_OK);
    for (size_t i = 0; i < count; i++) {
        found = entries[i].use == CAIRN_USE_YES && entries[i].number > found ? entries[i].number : found;
    }
    cairn_store_list_free(entries, count);
    return found;
}

static void only_a_consistent_cut_is_committed(void)
{
    cairn_part_seal seals[2];
    cairn_error error = {CAIRN_OK, ""};

    sample_folder(dir);
    for (uint32_t i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(sample_part(dir, SAMPLE_RUN, 7, i, 2, &seals[i], &error), CAIRN_OK);
    }
    CU_ASSERT_EQUAL(sample_commit(dir, SAMPLE_RUN, 7, 2, seals, &error), CAIRN_OK);
    cairn_rebuild request = {.number = 8, .run = SAMPLE_RUN};

    for (int kind = UNSENT; kind <= SWAPPED; kind++) {
        CU_ASSERT_NOT_EQUAL(checksum_with((fault)kind), 0);
        CU_ASSERT_EQUAL(cairn_store_rebuild(dir, &request, &error), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "no consistent cut"));
        CU_ASSERT_FALSE(cairn_store_is_proposed(dir, 8));
        CU_ASSERT_EQUAL(newest(), 7);
    }
    CU_ASSERT_EQUAL(checksum_with(NONE), 0);
    CU_ASSERT_EQUAL(cairn_store_rebuild(dir, &request, &error), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_store_confirm(dir, 8, &request.seal, &error), CAIRN_OK);
    CU_ASSERT_EQUAL(newest(), 8);
    sample_remove(dir);
}

UNIT_MAIN("store_cut", {"only_a_consistent_cut_is_committed", only_a_consistent_cut_is_committed})
