/* Goal: the commit record of 65,536 ranks on 1,024 hosts is made from their reports alone, has one
 * mapping for each host, and gives back every location and slab.
 * Method: reports of made-up parts, and empty files in place of the host files. */
#include "foundation/os/path.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <hdf5.h>

enum { SIDE = 256, COUNT = SIDE * SIDE, HOSTS = 1024, BLOCK = 16 };

typedef enum placement { BY_BLOCKS, ROUND_ROBIN } placement;

static char dir[PATH_ROOM];
static const cairn_commit head = {.job = "large", .run = SAMPLE_RUN, .number = 1, .count = COUNT};

static uint32_t host_of(placement how, uint32_t process)
{
    return how == BY_BLOCKS ? process / (COUNT / HOSTS) * (COUNT / HOSTS) : process % HOSTS;
}

/* Two arrays that are divided alike. The slab of process `moved` lies on its left neighbour's. */
static void add_report(cairn_pack *reports, placement how, uint32_t process, uint32_t moved)
{
    const uint32_t host = host_of(how, process);
    const cairn_part_head part = {.process = process, .count = COUNT, .lamport = process * UINT64_C(3)};
    cairn_state states[2] = {
        {.name = "u",
         .kind = CAIRN_STATE_SLAB,
         .type = CAIRN_F64,
         .rank = 2,
         .shape = {BLOCK, BLOCK},
         .global_shape = {(uint64_t)SIDE * BLOCK, (uint64_t)SIDE * BLOCK},
         .offset = {(uint64_t)(process / SIDE) * BLOCK, (uint64_t)((process % SIDE) - (process == moved)) * BLOCK}}};

    states[1] = states[0];
    states[1].name[0] = 'v';
    cairn_pack_u32(reports, 0);
    const size_t begin = reports->bytes;

    cairn_report_pack(reports, &(cairn_part_report){{host, {host + 1, {host, 7}}}, &part, states, 2, process % 2});
    cairn_pack_close_text(reports, begin);
}

static cairn_status commit(placement how, uint32_t moved, cairn_error *error)
{
    cairn_pack reports = {0};
    cairn_proposal proposal;

    for (uint32_t i = 0; i < COUNT; i++) {
        add_report(&reports, how, i, moved);
    }
    CU_ASSERT_TRUE(reports.bytes < (size_t)COUNT * 48);
    const cairn_status status =
        cairn_store_propose(dir, &head, (cairn_unpack){.data = reports.data, .bytes = reports.bytes}, &proposal, error);

    free(reports.data);
    return status == CAIRN_OK ? cairn_store_confirm(dir, 1, &proposal.seal, error) : status;
}

static void make_files(placement how)
{
    char path[PATH_ROOM];

    sample_folder(dir);
    CU_ASSERT_EQUAL_FATAL(cairn_make_directories(cairn_store_snapshot_path(path, dir, 1), NULL), CAIRN_OK);
    for (uint32_t i = 0; i < COUNT; i++) {
        if (host_of(how, i) == i) {
            sample_save(cairn_store_located_path(path, cairn_store_snapshot_path(path, dir, 1), i, i), "", 0);
        }
    }
}

static void check_for_tools(void)
{
    char path[PATH_ROOM];
    H5G_info_t root = {0};
    size_t mappings = 0;

    cairn_path_join(path, cairn_store_snapshot_path(path, dir, 1), "snapshot.h5");
    const hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(file, "/state/v", H5P_DEFAULT);
    const hid_t properties = H5Dget_create_plist(dataset);

    CU_ASSERT_TRUE(H5Pget_virtual_count(properties, &mappings) >= 0 && mappings == HOSTS);
    CU_ASSERT_TRUE(H5Gget_info(file, &root) >= 0 && root.nlinks == HOSTS + 5);
    (void)H5Pclose(properties);
    (void)H5Dclose(dataset);
    (void)H5Fclose(file);
}

static void round_trip(placement how)
{
    cairn_commit *back = NULL;
    cairn_part_seal seal = {0};
    uint32_t wrong = 0;

    make_files(how);
    CU_ASSERT_EQUAL_FATAL(commit(how, COUNT, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_store_seal(dir, 1, &seal, NULL), CAIRN_OK);
    printf("%" PRIu64 " bytes ", seal.bytes);
    CU_ASSERT_TRUE(seal.bytes < (uint64_t)COUNT * (how == BY_BLOCKS ? 110 : 200));
    CU_ASSERT_EQUAL_FATAL(cairn_store_read_with_slabs(dir, 1, &back, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(back->messages, COUNT / 2);
    CU_ASSERT_TRUE_FATAL(back->table_count == 1 && back->tables[0].name_count == 2 &&
                         back->tables[0].row_count == COUNT);
    for (uint32_t i = 0; i < COUNT; i++) {
        const cairn_location location = cairn_store_location(back, i);
        const uint64_t *row = &back->tables[0].rows[(size_t)i * 5];

        wrong += location.host != host_of(how, i) || location.seal.digest.high != location.host ||
                 back->lamport[i] != i * UINT64_C(3) || row[1] != row[0] / SIDE * BLOCK ||
                 row[2] != row[0] % SIDE * BLOCK;
    }
    CU_ASSERT_EQUAL(wrong, 0);
    cairn_store_free(back);
    check_for_tools();
    sample_remove(dir);
}

static void ranks_in_blocks(void)
{
    round_trip(BY_BLOCKS);
}

static void ranks_round_robin(void)
{
    round_trip(ROUND_ROBIN);
}

static void refusals(void)
{
    cairn_error error = {CAIRN_OK, ""};
    char path[PATH_ROOM];

    make_files(BY_BLOCKS);
    CU_ASSERT_EQUAL(commit(BY_BLOCKS, 40001, &error), CAIRN_E_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "ranks 40000 and 40001 overlap"));
    CU_ASSERT_EQUAL(unlink(cairn_store_located_path(path, cairn_store_snapshot_path(path, dir, 1), 640, 640)), 0);
    CU_ASSERT_EQUAL(commit(BY_BLOCKS, COUNT, &error), CAIRN_E_NOT_FOUND);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "host-000640.h5"));
    CU_ASSERT_FALSE(cairn_store_is_proposed(dir, 1));
    sample_remove(dir);
}

UNIT_MAIN("store_large", {"ranks in blocks", ranks_in_blocks}, {"ranks round robin", ranks_round_robin},
          {"refusals", refusals})
