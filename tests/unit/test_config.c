/* The table of environment variables and its getters. */
#include "foundation/base/array.h"
#include "foundation/rundir/config.h"
#include "support/unit.h"

static void names_are_distinct(void)
{
    for (cairn_config a = 0; a < CONFIG_COUNT; a++) {
        CU_ASSERT_NSTRING_EQUAL(cairn_config_name(a), "CAIRN_", 6);
        for (cairn_config b = 0; b < a; b++) {
            CU_ASSERT_STRING_NOT_EQUAL(cairn_config_name(a), cairn_config_name(b));
        }
        const bool is_of_command = a == CONFIG_TOKEN || a == CONFIG_LOCK_TOKEN || a == CONFIG_RUN_OPTIONS ||
                                   a == CONFIG_GRACE || a == CONFIG_GUARD || a == CONFIG_REQUEUES ||
                                   a == CONFIG_IGNORE_VARIABLES || a == CONFIG_UNREDIRECTED || a == CONFIG_JOIN ||
                                   a == CONFIG_JOINED_PORT || a == CONFIG_NATIVE;

        CU_ASSERT_EQUAL(cairn_config_is_forwarded(a), !is_of_command);
    }
}

static void every_accepted_spelling_has_its_value(void)
{
    static const struct {
        cairn_config variable;
        const char *text;
        double value;
    } cases[] = {{CONFIG_IMAGE_AFTER, "1e9", 1e9}, {CONFIG_LOG_SEGMENT, "0x400000", 4194304.0},
                 {CONFIG_LEASES, "1.0", 1.0},      {CONFIG_ACCEPTORS, "0.3e1", 3.0},
                 {CONFIG_SPARES, "1e2", 100.0},    {CONFIG_SPARES, "0", 0.0},
                 {CONFIG_KEEP, " +3", 3.0},        {CONFIG_LAUNCH, "4294967295", 4294967295.0}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        cairn_config_set(cases[i].variable, cases[i].text);
        CU_ASSERT_EQUAL(cairn_config_check(NULL), CAIRN_OK);
        CU_ASSERT_DOUBLE_EQUAL(cairn_config_number(cases[i].variable, -1.0), cases[i].value, 0.0);
        cairn_config_set(cases[i].variable, NULL);
        CU_ASSERT_DOUBLE_EQUAL(cairn_config_number(cases[i].variable, -1.0), -1.0, 0.0);
    }
}

static void invalid_numbers_are_refused(void)
{
    static const struct {
        cairn_config variable;
        const char *text;
    } cases[] = {{CONFIG_IMAGE_AFTER, "64M"}, {CONFIG_LEASES, "0.5"},     {CONFIG_ACCEPTORS, "4"},
                 {CONFIG_SPARES, "-1"},       {CONFIG_SPARES, "2.5"},     {CONFIG_ELECTION, "nan"},
                 {CONFIG_KEEP, "0"},          {CONFIG_WAIT_TIMEOUT, "0"}, {CONFIG_MTBF, ""}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        cairn_error error = {.text = ""};

        cairn_config_set(cases[i].variable, cases[i].text);
        CU_ASSERT_EQUAL(cairn_config_check(&error), CAIRN_E_INVALID);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, cairn_config_name(cases[i].variable)));
        CU_ASSERT_DOUBLE_EQUAL(cairn_config_number(cases[i].variable, -2.0), -2.0, 0.0);
        cairn_config_set(cases[i].variable, NULL);
    }
}

static void trace_size_matters_only_with_a_trace(void)
{
    cairn_config_set(CONFIG_TRACE_SIZE, "large");
    cairn_config_set(CONFIG_TRACE, "0");
    CU_ASSERT_EQUAL(cairn_config_check(NULL), CAIRN_OK);
    cairn_config_set(CONFIG_TRACE, "1");
    CU_ASSERT_EQUAL(cairn_config_check(NULL), CAIRN_E_INVALID);
    cairn_config_set(CONFIG_TRACE_SIZE, NULL);
}

static void strings_and_flags(void)
{
    cairn_config_set(CONFIG_SURVIVE, NULL);
    CU_ASSERT_FALSE(cairn_config_is_set(CONFIG_SURVIVE) || cairn_config_flag(CONFIG_SURVIVE));
    cairn_config_set_default(CONFIG_SURVIVE, "");
    cairn_config_set_default(CONFIG_SURVIVE, "1");
    CU_ASSERT_TRUE(cairn_config_equals(CONFIG_SURVIVE, "") && !cairn_config_flag(CONFIG_SURVIVE));
    cairn_config_set_number(CONFIG_SURVIVE, 0);
    CU_ASSERT_FALSE(cairn_config_flag(CONFIG_SURVIVE));
    cairn_config_set_number(CONFIG_SURVIVE, 12);
    CU_ASSERT_TRUE(cairn_config_flag(CONFIG_SURVIVE));
    CU_ASSERT_PTR_EQUAL(cairn_config_text(CONFIG_SURVIVE), getenv("CAIRN_SURVIVE"));
}

static void kinds_of_copies(void)
{
    static const char *const invalid[] = {"", "none", "xor=", "xor=1", "xor=17", "xor=+4", "xor=4x", "xor=4294967300"};
    uint32_t size;

    CU_ASSERT_TRUE(cairn_copies_kind("partner", &size) && size == 0);
    CU_ASSERT_TRUE(cairn_copies_kind("xor", &size) && size == CAIRN_COPIES_GROUP);
    CU_ASSERT_TRUE(cairn_copies_kind("xor=16", &size) && size == 16);
    for (size_t i = 0; i < CAIRN_COUNT_OF(invalid); i++) {
        CU_ASSERT_FALSE(cairn_copies_kind(invalid[i], &size));
    }
}

UNIT_MAIN("config", {"names", names_are_distinct}, {"accepted", every_accepted_spelling_has_its_value},
          {"refused", invalid_numbers_are_refused}, {"trace size", trace_size_matters_only_with_a_trace},
          {"strings and flags", strings_and_flags}, {"copies", kinds_of_copies})
