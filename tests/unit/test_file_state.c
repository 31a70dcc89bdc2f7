#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/file_state.h"
#include "released/file_state.h"
#include "support/unit.h"

#define SAMPLE_BYTES (sizeof released_file_state - 1)
#define HEAD_BYTES   52

static cairn_status unpack(const void *data, size_t bytes)
{
    cairn_file_state state = {0};
    const cairn_status status = cairn_file_state_unpack(&state, data, bytes, NULL);

    cairn_file_state_free(&state);
    return status;
}

static void reads_and_writes_the_released_state(void)
{
    cairn_file_state state = {0};
    cairn_pack pack = {0};

    CU_ASSERT_EQUAL(cairn_file_state_unpack(&state, released_file_state, SAMPLE_BYTES, NULL), CAIRN_OK);
    CU_ASSERT(state.attempt == (7 * CAIRN_FILE_STATE_STRIDE) + 1 && state.generation == 2);
    CU_ASSERT(state.output.bytes == 40 && state.output.lines == 4 && state.output.column == 3);
    CU_ASSERT(state.file_count == 1 && state.files[0].position == 256 && strcmp(state.files[0].path, "/w/log") == 0);
    cairn_file_state_pack(&state, &pack);
    CU_ASSERT(pack.bytes == SAMPLE_BYTES && memcmp(pack.data, released_file_state, SAMPLE_BYTES) == 0);
    free(pack.data);
    cairn_file_state_free(&state);
}

static void refuses_damage_and_newer_versions(void)
{
    char copy[sizeof released_file_state];

    for (size_t bytes = 0; bytes < SAMPLE_BYTES; bytes++) {
        CU_ASSERT_EQUAL(unpack(released_file_state, bytes), bytes == HEAD_BYTES ? CAIRN_OK : CAIRN_E_CORRUPT);
    }
    memcpy(copy, released_file_state, sizeof copy);
    copy[SAMPLE_BYTES - strlen("/w/log")] = 'w';
    CU_ASSERT_EQUAL(unpack(copy, SAMPLE_BYTES), CAIRN_E_CORRUPT);
    copy[0] = 2;
    CU_ASSERT_EQUAL(unpack(copy, SAMPLE_BYTES), CAIRN_E_VERSION);
}

static void tells_the_files_of_cairn_from_the_programs(void)
{
    CU_ASSERT_TRUE(cairn_rundir_owns("/d", "/d/snapshots/000001/process-000002.h5.tmp"));
    CU_ASSERT_TRUE(cairn_rundir_owns("/d", "/d/transparent/0123456789abcdef/journal/x"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/d/snapshots/000001/x"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/d/snapshots/snap_000.hdf5"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/d/shared"));
    CU_ASSERT_TRUE(cairn_rundir_owns("/d", "/d/run.json.tmp"));
    CU_ASSERT_TRUE(cairn_rundir_owns("/d", "/d/coord-000001.sock"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/d/log.txt"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/d/coord-x"));
    CU_ASSERT_FALSE(cairn_rundir_owns("/d", "/dd/log"));
}

UNIT_MAIN("file_state", {"reads and writes the released state", reads_and_writes_the_released_state},
          {"refuses damage and newer versions", refuses_damage_and_newer_versions},
          {"tells the files of Cairn from the program's", tells_the_files_of_cairn_from_the_programs})
