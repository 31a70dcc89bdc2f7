/* The ranks' states in a deadlock: which ones the supervisor waits for, and how it reports missing
 * ones. */
#include "command/supervisor/modules.h"
#include "command/supervisor/monitor/deadlock.h"
#include "support/snapshots.h"
#include "support/unit.h"

const cairn_command_module *const cairn_command_modules[] = {NULL};

enum { COUNT = 4, LONG = 3600 };

static char printed[4096];

static void report(const cairn_blocked *states, const char *dir)
{
    cairn_console console = {.err = -1, .log = fmemopen(printed, sizeof printed, "w")};

    printed[0] = '\0';
    CU_ASSERT_PTR_NOT_NULL_FATAL(console.log);
    cairn_deadlock_report_states(&(cairn_deadlock){.count = COUNT, .states = states}, dir, &console);
    cairn_console_close_log(&console);
}

static void every_wait_is_bounded(void)
{
    static const struct {
        cairn_blocked now;
        bool stuck, at_first, after_a_minute;
    } cases[] = {
        {{.serial = 1, .state = BLOCKED_STATE_UNASKED}, true, true, false},
        {{.serial = 1, .state = BLOCKED_STATE_UNASKED}, false, true, false}, /* waits, and not for ever */
        {{.serial = 0}, true, true, false},                                  /* is writing that it waits */
        {{.serial = 0}, false, false, false},                                /* computes */
        {{.serial = 1, .state = BLOCKED_STATE_BEGUN}, true, true, false},
        {{.serial = 1, .state = BLOCKED_STATE_WRITTEN}, true, false, false},
        {{.serial = 1, .state = BLOCKED_STATE_NONE}, true, false, false},
        {{.serial = 1, .state = BLOCKED_STATE_FAILED}, true, false, false},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CU_ASSERT_EQUAL(cairn_deadlock_state_is_pending(&cases[i].now, cases[i].stuck, 0.0), cases[i].at_first);
        CU_ASSERT_EQUAL(cairn_deadlock_state_is_pending(&cases[i].now, cases[i].stuck, LONG), cases[i].after_a_minute);
    }
}

static void missing_states_are_named(void)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_blocked last[COUNT] = {{.serial = 1, .state = BLOCKED_STATE_WRITTEN},
                                 {.serial = 1, .state = BLOCKED_STATE_UNASKED},
                                 {.serial = 1, .state = BLOCKED_STATE_FAILED, .why = CAIRN_E_FULL},
                                 {.serial = 1, .state = BLOCKED_STATE_NONE}};

    sample_folder(dir);
    report(last, dir);
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "unit_run_states show /"));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, "no state was saved for ranks 1 (no response), 2 ("));
    CU_ASSERT_PTR_NOT_NULL(strstr(printed, cairn_status_text(CAIRN_E_FULL)));
    CU_ASSERT_PTR_NULL(strstr(printed, "3 ("));

    for (int i = 0; i < COUNT; i++) { /* a program that names no state */
        last[i].state = BLOCKED_STATE_NONE;
    }
    report(last, dir);
    CU_ASSERT_STRING_EQUAL(printed, "");
    sample_remove(dir);
}

UNIT_MAIN("run_states", {"every wait is bounded", every_wait_is_bounded},
          {"missing states are named", missing_states_are_named})
