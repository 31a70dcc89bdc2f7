/* Goal: a snapshot that is no consistent cut gets no commit record, and the ones before it stay.
 * Method: the parts of a good snapshot, of which one is written again with a wrong count. */
#include "support/broken.h"
#include "support/snapshots.h"
#include "support/unit.h"

#define COUNT 3

typedef enum fault { NONE, UNSENT, LOST, SWAPPED } fault;

static char dir[PATH_ROOM];
static fault planted;

/* Each process has sent 5 messages to each, of which 4 were received and one is in flight. */
static cairn_status write_part(uint32_t process, cairn_part_seal *seal, cairn_error *error)
{
    uint64_t sent[2 * COUNT] = {5, 0, 5, 0, 5, 0};
    uint64_t received[2 * COUNT] = {4, 0, 4, 0, 4, 0};
    cairn_in_flight messages[COUNT] = {
        {.from = 0, .sequence = 5}, {.from = 1, .sequence = 5}, {.from = 2, .sequence = 5}};
    cairn_part_head head = {.job = "sample",
                            .run = SAMPLE_RUN,
                            .number = 8,
                            .process = process,
                            .count = COUNT,
                            .sent = sent,
                            .received = received};
    char path[PATH_ROOM];

    if (process == 1) {
        received[4] += planted == UNSENT; /* of process 2 */
        received[0] += planted == SWAPPED;
        received[2] -= planted == SWAPPED;
    }
    cairn_store_snapshot_path(path, dir, 8);
    return cairn_part_write(path, &head, NULL, 0, messages, process == 1 && planted == LOST ? 2 : 3, seal, error);
}

static void commit(void)
{
    cairn_part_seal parts[COUNT];
    uint64_t lamport[COUNT] = {0};
    cairn_commit record = {
        .job = "sample", .run = SAMPLE_RUN, .number = 8, .count = COUNT, .parts = parts, .lamport = lamport};
    cairn_error error = {CAIRN_OK, ""};

    for (uint32_t i = 0; i < COUNT; i++) {
        if (write_part(i, &parts[i], &error) != CAIRN_OK) {
            _exit(1);
        }
    }
    if (cairn_store_commit(dir, &record, &error) != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
        _exit(1);
    }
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
    planted = UNSENT;
    CU_ASSERT_TRUE(is_broken(commit, "snapshot 8 is no consistent cut: what process 2 had sent"));
    CU_ASSERT_EQUAL(newest(), 7);
    planted = LOST;
    CU_ASSERT_TRUE(is_broken(commit, "snapshot 8 is no consistent cut: what process 2 had sent"));
    planted = SWAPPED;
    CU_ASSERT_TRUE(is_broken(commit, "snapshot 8 is no consistent cut: what process 0 had sent"));
    CU_ASSERT_EQUAL(newest(), 7);
    planted = NONE;
    commit();
    CU_ASSERT_EQUAL(newest(), 8);
    sample_remove(dir);
}

UNIT_MAIN("store_cut", {"only_a_consistent_cut_is_committed", only_a_consistent_cut_is_committed})
