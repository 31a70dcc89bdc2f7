/* How processes stood in a deadlock: for whom `cairn run` waits, and what it says of those whose state is missing. */
#include "supervisor/run.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <stdarg.h>

enum { COUNT = 4, LONG = 3600 };

static char folder[PATH_ROOM];
static char said[4096];

void cairn_run_say(cairn_run *run, const char *format, ...)
{
    size_t used = strlen(said);
    va_list arguments;

    (void)run;
    va_start(arguments, format);
    (void)vsnprintf(said + used, sizeof said - used, format, arguments);
    va_end(arguments);
    (void)strcat(said, "\n");
}

bool cairn_run_path(const cairn_run *run, char *path, size_t bytes, const char *name)
{
    (void)run;
    return snprintf(path, bytes, "%s/%s", folder, name) < (int)bytes;
}

static void nobody_is_waited_for_without_end(void)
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
        CU_ASSERT_EQUAL(cairn_run_states_are_due(&cases[i].now, &cases[i].stuck, 1, 0.0), cases[i].at_first);
        CU_ASSERT_EQUAL(cairn_run_states_are_due(&cases[i].now, &cases[i].stuck, 1, LONG), cases[i].after_a_minute);
    }
}

static void who_is_missing_is_named(void)
{
    static cairn_run run; /* large */
    cairn_blocked last[COUNT] = {{.serial = 1, .state = BLOCKED_STATE_WRITTEN},
                                 {.serial = 1, .state = BLOCKED_STATE_UNASKED},
                                 {.serial = 1, .state = BLOCKED_STATE_FAILED, .why = CAIRN_E_FULL},
                                 {.serial = 1, .state = BLOCKED_STATE_NONE}};

    sample_folder(folder);
    run.launch.count = COUNT;
    said[0] = '\0';
    cairn_run_states_tell(&run, last);
    CU_ASSERT_PTR_NOT_NULL(strstr(said, "/deadlock has their states"));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, "the states of 1 (no answer), 2 ("));
    CU_ASSERT_PTR_NOT_NULL(strstr(said, cairn_status_text(CAIRN_E_FULL)));
    CU_ASSERT_PTR_NULL(strstr(said, "3 ("));

    for (int i = 0; i < COUNT; i++) { /* a program that names no state */
        last[i].state = BLOCKED_STATE_NONE;
    }
    said[0] = '\0';
    cairn_run_states_tell(&run, last);
    CU_ASSERT_STRING_EQUAL(said, "");
    sample_remove(folder);
}

UNIT_MAIN("run_states", {"nobody is waited for without end", nobody_is_waited_for_without_end},
          {"who is missing is named", who_is_missing_is_named})
