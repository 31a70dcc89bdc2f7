/* The main of a CUnit program: UNIT_MAIN("suite", {"name", function}, ...) runs all cases, or
 * the one that its argument names, and exits 1 when one failed. */
#ifndef CAIRN_TESTS_SUPPORT_UNIT_H
#define CAIRN_TESTS_SUPPORT_UNIT_H

#include <CUnit/Basic.h>
#include <stdio.h>
#include <string.h>

typedef struct unit_test {
    const char *name;
    void (*run)(void);
} unit_test;

/* How many random cases a test tries: all of them, but one in four under ASan. That is slow, and the
 * same test tries all of them without it. */
static inline int unit_rounds(int all)
{
#ifdef __SANITIZE_ADDRESS__
    return all / 4;
#else
    return all;
#endif
}

static inline int unit_main(const char *suite_name, const unit_test *tests, size_t count)
{
    unsigned failures;

    if (CU_initialize_registry() != CUE_SUCCESS) {
        return 2;
    }
    CU_pSuite suite = CU_add_suite(suite_name, NULL, NULL);
    for (size_t i = 0; suite != NULL && i < count; i++) {
        if (CU_add_test(suite, tests[i].name, tests[i].run) == NULL) {
            fprintf(stderr, "cannot add test %s\n", tests[i].name);
            return 2;
        }
    }
    CU_basic_set_mode(CU_BRM_VERBOSE);
    CU_basic_run_tests();
    failures = CU_get_number_of_failures() + CU_get_number_of_tests_failed();
    if (suite == NULL || CU_get_number_of_tests_run() != count) {
        failures++;
    }
    CU_cleanup_registry();
    return failures == 0 ? 0 : 1;
}

static inline int unit_choose(const char *suite_name, const unit_test *tests, size_t count, int argc, char **argv)
{
    if (argc < 2) {
        return unit_main(suite_name, tests, count);
    }
    for (size_t i = 0; argc == 2 && i < count; i++) {
        if (strcmp(tests[i].name, argv[1]) == 0) {
            return unit_main(suite_name, &tests[i], 1);
        }
    }
    fprintf(stderr, "usage: %s [CASE], where CASE is one of:\n", argv[0]);
    for (size_t i = 0; i < count; i++) {
        fprintf(stderr, "  %s\n", tests[i].name);
    }
    return 2;
}

#define UNIT_MAIN(suite, ...)                                                                                          \
    int main(int argc, char **argv)                                                                                    \
    {                                                                                                                  \
        static const unit_test tests[] = {__VA_ARGS__};                                                                \
        return unit_choose(suite, tests, sizeof tests / sizeof tests[0], argc, argv);                                  \
    }

#endif
