/* Goal: a geometric mean is the true one, rounded once, in any order and division; damaged bytes
 * are refused.
 * Method: means that are known: of one number, and of two squares. */
#include "extras/scan/function/log_sum.h"
#include "support/unit.h"

#include <math.h>

static uint64_t rng_state = 0x853c49e6748fea9bu;
static uint64_t rng(void)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return rng_state;
}

static cairn_log_sum of(const char *const texts[], uint64_t count)
{
    cairn_log_sum logs = {0};

    for (uint64_t i = 0; i < count; i++) {
        cairn_log_sum_add(&logs, cairn_number_parse(texts[i], strlen(texts[i])));
    }
    return logs;
}

static void known_means(void)
{
    static const struct {
        const char *values[3];
        uint64_t count;
        double mean;
    } cases[] = {
        {{"1", "10", "100"}, 3, 10}, {{"0.5", "8"}, 2, 2},
        {{"1e300", "1e-300"}, 2, 1}, {{"1.7976931348623157e308"}, 1, 1.7976931348623157e308},
        {{"5e-324"}, 1, 5e-324},     {{"3", "0", "7"}, 3, 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cairn_log_sum logs = of(cases[i].values, cases[i].count);

        CU_ASSERT_DOUBLE_EQUAL(cairn_log_sum_mean(&logs, cases[i].count), cases[i].mean, 0);
    }
    cairn_log_sum logs = of((const char *const[]){"3", "0", "-7"}, 3);
    CU_ASSERT(isnan(cairn_log_sum_mean(&logs, 3)));
}

static void random_numbers(void)
{
    for (int i = 0; i < 100000; i++) {
        const double value = ldexp((double)(1 + (rng() >> 12)), (int)(rng() % 1900) - 1000);
        const double a = (double)(1 + rng() % 60000), b = (double)(1 + rng() % 60000);
        cairn_log_sum one = {0}, two = {0}, other = {0};

        cairn_log_sum_add(&one, (cairn_number){CAIRN_NUMBER_WIDE, 0, value});
        cairn_log_sum_add(&two, (cairn_number){CAIRN_NUMBER_WIDE, 0, a * a});
        cairn_log_sum_add(&other, (cairn_number){CAIRN_NUMBER_WIDE, 0, b * b});
        cairn_log_sum_merge(&two, &other);
        if (cairn_log_sum_mean(&one, 1) != value || cairn_log_sum_mean(&two, 2) != a * b) {
            CU_FAIL("another mean");
            printf("%a: %a; %g and %g: %.17g\n", value, cairn_log_sum_mean(&one, 1), a * a, b * b,
                   cairn_log_sum_mean(&two, 2));
            return;
        }
    }
}

static void bytes(void)
{
    const cairn_log_sum logs = of((const char *const[]){"0.001", "0"}, 2);
    cairn_log_sum copy;
    cairn_pack pack = {0};

    cairn_log_sum_pack(&logs, &pack);
    CU_ASSERT_FATAL(cairn_pack_ok(&pack));
    cairn_unpack unpack = {.data = pack.data, .bytes = pack.bytes};
    CU_ASSERT(cairn_log_sum_unpack(&copy, &unpack) == CAIRN_OK && cairn_unpack_left(&unpack) == 0);
    CU_ASSERT(copy.sum == logs.sum && copy.has_zero && !copy.has_negative);
    unpack = (cairn_unpack){.data = pack.data, .bytes = pack.bytes - 1};
    CU_ASSERT(cairn_log_sum_unpack(&copy, &unpack) == CAIRN_E_CORRUPT && copy.sum == 0);
    pack.data[16] = 2;
    unpack = (cairn_unpack){.data = pack.data, .bytes = pack.bytes};
    CU_ASSERT(cairn_log_sum_unpack(&copy, &unpack) == CAIRN_E_CORRUPT);
    free(pack.data);
}

UNIT_MAIN("log_sum", {"known means", known_means}, {"random numbers", random_numbers}, {"packed and damaged", bytes})
