#include "foundation/rundir/requests/run_request.h"
#include "support/snapshots.h"
#include "support/unit.h"

static char folder[PATH_ROOM];

static void begin(void)
{
    char status[PATH_ROOM + 8];

    sample_folder(folder);
    (void)snprintf(status, sizeof status, "%s/status", folder);
    (void)mkdir(status, 0777);
}

static void round_trip(void)
{
    const cairn_run_request requests[] = {
        {.launch = 0}, {UINT32_MAX, UINT32_MAX, UINT32_MAX, true, true, true}, {.launch = 7, .snapshots = 3}};
    cairn_run_request back;

    begin();
    CU_ASSERT_EQUAL(cairn_run_request_read(folder, 0, &back), CAIRN_E_NOT_FOUND);
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        CU_ASSERT_EQUAL(cairn_run_request_write(folder, &requests[i], NULL), CAIRN_OK);
        CU_ASSERT_EQUAL_FATAL(cairn_run_request_read(folder, requests[i].launch, &back), CAIRN_OK);
        CU_ASSERT_EQUAL(back.snapshots, requests[i].snapshots);
        CU_ASSERT_EQUAL(back.stacks, requests[i].stacks);
        CU_ASSERT_EQUAL(back.stop, requests[i].stop);
        CU_ASSERT_EQUAL(back.stop_must_save, requests[i].stop_must_save);
        CU_ASSERT_EQUAL(back.states, requests[i].states);
        CU_ASSERT_EQUAL(cairn_run_request_read(folder, requests[i].launch + 1, &back), CAIRN_E_NOT_FOUND);
    }
    sample_remove(folder);
}

static void other_lines_are_no_request(void)
{
    static const struct {
        const char *text;
        int width; /* of the whole line */
        cairn_status expected;
    } lines[] = {
        {"cairn-wish 1 launch 0 snapshots 1 stop 1 from a", CAIRN_RUN_REQUEST_BYTES, CAIRN_OK},
        {"cairn-wish 1 launch 0 snapshots 1 stop 1 from a", 48, CAIRN_E_NOT_FOUND},
        {"cairn-wish 1 launch 0 snapshots 1 stop 1 from a 2", CAIRN_RUN_REQUEST_BYTES, CAIRN_E_NOT_FOUND},
        {"cairn-wish 1 launch 0 snapshots 1 stop 1 from a states 2", CAIRN_RUN_REQUEST_BYTES, CAIRN_E_NOT_FOUND},
        {"cairn-wish 1 launch 0 snapshots 1 stop 3 from a", CAIRN_RUN_REQUEST_BYTES, CAIRN_E_NOT_FOUND},
        {"cairn-wish 2 launch 0 snapshots 1 stop 1 from a", CAIRN_RUN_REQUEST_BYTES, CAIRN_E_NOT_FOUND},
        {"cairn-wish 1 launch 0 snapshots", CAIRN_RUN_REQUEST_BYTES, CAIRN_E_NOT_FOUND},
        {"", 1, CAIRN_E_NOT_FOUND}};
    char path[PATH_ROOM + 16];
    cairn_run_request back;

    begin();
    (void)snprintf(path, sizeof path, "%s/status/wish", folder);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        FILE *file = fopen(path, "we");
        CU_ASSERT_PTR_NOT_NULL_FATAL(file);
        (void)fprintf(file, "%-*s\n", lines[i].width - 1, lines[i].text);
        (void)fclose(file);
        CU_ASSERT_EQUAL(cairn_run_request_read(folder, 0, &back), lines[i].expected);
    }
    sample_remove(folder);
}

UNIT_MAIN("run_request", {"round trip", round_trip}, {"other lines are no request", other_lines_are_no_request})
