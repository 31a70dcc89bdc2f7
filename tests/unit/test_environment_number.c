/* Numeric environment variables: every spelling that is accepted has its value. */
#include "rundir/environment.h"
#include "rundir/environment_number.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static void accepted(void)
{
    static const struct {
        const char *name, *text;
        double value;
    } cases[] = {{CAIRN_ENV_IMAGE_AFTER, "1e9", 1e9}, {CAIRN_ENV_LOG_SEGMENT, "0x400000", 4194304.0},
                 {CAIRN_ENV_LEASES, "1.0", 1.0},      {CAIRN_ENV_ACCEPTORS, "0.3e1", 3.0},
                 {CAIRN_ENV_SPAWNS, "1e2", 100.0},    {CAIRN_ENV_SPAWNS, "0", 0.0}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)setenv(cases[i].name, cases[i].text, 1);
        CU_ASSERT_EQUAL(cairn_environment_check_numbers(NULL), CAIRN_OK);
        CU_ASSERT_DOUBLE_EQUAL(cairn_environment_number(cases[i].name, -1.0), cases[i].value, 0.0);
        (void)unsetenv(cases[i].name);
        CU_ASSERT_DOUBLE_EQUAL(cairn_environment_number(cases[i].name, -1.0), -1.0, 0.0);
    }
}

static void refused(void)
{
    static const char *const cases[][2] = {
        {CAIRN_ENV_IMAGE_AFTER, "64M"}, {CAIRN_ENV_LEASES, "0.5"}, {CAIRN_ENV_ACCEPTORS, "4"},
        {CAIRN_ENV_SPAWNS, "-1"},       {CAIRN_ENV_SPAWNS, "2.5"}, {CAIRN_ENV_ELECTION, "nan"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cairn_error error = {.text = ""};

        (void)setenv(cases[i][0], cases[i][1], 1);
        CU_ASSERT_EQUAL(cairn_environment_check_numbers(&error), CAIRN_E_INVALID);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, cases[i][0]));
        CU_ASSERT_DOUBLE_EQUAL(cairn_environment_number(cases[i][0], -2.0), -2.0, 0.0);
        (void)unsetenv(cases[i][0]);
    }
}

UNIT_MAIN("environment numbers", {"accepted", accepted}, {"refused", refused})
