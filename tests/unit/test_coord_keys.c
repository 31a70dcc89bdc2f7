/* An image lists each key at its place, with its value, also where they are written in several
 * pieces. */
#include "protocols/coord/replica/image.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <hdf5.h>

enum { KEYS = 9000 };

static char folder[PATH_ROOM];

static void name(int i, char key[32])
{
    (void)snprintf(key, 32, "key/%05d", i);
}

static void write_image(void)
{
    cairn_state_machine *state = cairn_state_new();
    cairn_pack pack = {0};
    cairn_applied applied;

    for (int i = 0; i < KEYS; i++) {
        char key[32];
        const cairn_do put = {CAIRN_DO_PUT, key, key + 4, 5, 0};
        const cairn_question command = {.op = CAIRN_OP_TXN, .txn = {.then = &put, .then_count = 1}};

        name(i, key);
        CU_ASSERT_FATAL(cairn_state_apply(state, &command, &applied) == CAIRN_OK);
    }
    CU_ASSERT_FATAL(cairn_state_save(state, &pack) == CAIRN_OK);
    cairn_state_free(state);
    const cairn_image image = {.slot = 1, .state = pack.data, .bytes = pack.bytes};
    CU_ASSERT_FATAL(cairn_image_write(folder, &image, NULL) == CAIRN_OK);
    free(pack.data);
}

static void check(hid_t file, const char *dataset, size_t from)
{
    static char *texts[KEYS];
    hid_t id = H5Dopen2(file, dataset, H5P_DEFAULT), type = H5Dget_type(id), space = H5Dget_space(id);
    int same = 0;

    CU_ASSERT_FATAL(H5Sget_simple_extent_npoints(space) == KEYS);
    CU_ASSERT_FATAL(H5Dread(id, type, H5S_ALL, H5S_ALL, H5P_DEFAULT, (void *)texts) >= 0);
    for (int i = 0; i < KEYS; i++) {
        char key[32];

        name(i, key);
        same += strcmp(texts[i], key + from) == 0;
    }
    CU_ASSERT_EQUAL(same, KEYS);
    (void)H5Dvlen_reclaim(type, space, H5P_DEFAULT, (void *)texts);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
    (void)H5Dclose(id);
}

static void each_key_at_its_place(void)
{
    char path[PATH_ROOM + 64];

    sample_folder(folder);
    write_image();
    (void)snprintf(path, sizeof path, "%s/image-%016x.h5", folder, 1);
    hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    CU_ASSERT_FATAL(file >= 0);
    check(file, "keys", 0);
    check(file, "values", 4);
    (void)H5Fclose(file);
    sample_remove(folder);
}

UNIT_MAIN("coord keys", {"each key at its place", each_key_at_its_place})
