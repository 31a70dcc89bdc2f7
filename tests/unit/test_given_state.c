/* Goal: the stored state of a command's descriptors stays readable, and damage is noticed.
 * Method: the sample is read, packed again, and cut short at every byte. */
#include "foundation/rundir/stdin/given_state.h"
#include "released/given_state.h"
#include "support/unit.h"

#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <sys/mman.h>
#include <unistd.h>

static const uint8_t sample[] = RELEASED_GIVEN_START;

static cairn_status read_sample(size_t bytes, char **data, cairn_unpack *states)
{
    char path[CAIRN_PATH_BYTES];
    int fd = memfd_create("start", 0);

    CU_ASSERT(cairn_write_all(fd, sample, bytes));
    const cairn_status status =
        cairn_given_start_read(cairn_proc_path(path, getpid(), "fd/%d", fd), data, states, NULL);

    cairn_close(&fd);
    return status;
}

static void the_sample_returns(void)
{
    cairn_given_state state = {0};
    cairn_unpack states = {0};
    cairn_pack again = {0};
    char *data = NULL;

    CU_ASSERT_EQUAL(read_sample(sizeof sample - 1, &data, &states), CAIRN_OK);
    cairn_pack_u32(&again, cairn_unpack_u32(&states));
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(cairn_given_state_unpack(&states, &state));
        cairn_given_state_pack(&again, &state);
        free(state.kept.data);
    }
    CU_ASSERT(state.number == 3 && state.kind == CAIRN_GIVEN_FILE);
    CU_ASSERT(state.position == 2 && state.size == 4 && state.kept.bytes == 4);
    CU_ASSERT_STRING_EQUAL(state.path, "/tmp/list");
    CU_ASSERT(again.data != NULL && again.bytes == states.bytes && memcmp(again.data, states.data, again.bytes) == 0);
    free(again.data);
    free(data);
}

static void a_torn_file_is_refused(void)
{
    for (size_t bytes = 0; bytes < sizeof sample - 1; bytes++) {
        char *data = NULL;

        CU_ASSERT_EQUAL(read_sample(bytes, &data, &(cairn_unpack){0}), CAIRN_E_CORRUPT);
        free(data);
    }
}

UNIT_MAIN("given_state", {"the sample", the_sample_returns}, {"a torn file", a_torn_file_is_refused})
