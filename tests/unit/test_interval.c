/* Goal: the snapshot interval is the one of the papers, is close to the true optimum, and keeps its bounds.
 * Method: values worked out by hand from the formulas, and a golden-section search over Daly's expected run time. */
#include "protocols/snapshot/interval.h"
#include "support/unit.h"

#include <math.h>

#define NEAR(value, expected, margin) CU_ASSERT_TRUE(fabs((value) - (expected)) <= (margin))

/* Daly's expected wall time for one second of computing (equation 20), with restarts that are free. */
static double expected_time(double interval, double cost, double mtbf)
{
    return mtbf * expm1((interval + cost) / mtbf) / interval;
}

/* The interval with the least expected run time, found without the formulas under test. */
static double search_optimum(double cost, double mtbf)
{
    const double golden = (sqrt(5.0) - 1.0) / 2.0;
    double low = cost * 1e-6;
    double high = mtbf * 2.0 + cost;

    for (int i = 0; i < 300; i++) {
        double a = high - golden * (high - low);
        double b = low + golden * (high - low);

        if (expected_time(a, cost, mtbf) < expected_time(b, cost, mtbf)) {
            high = b;
        } else {
            low = a;
        }
    }
    return (low + high) / 2.0;
}

static void daly_values(void)
{
    /* cost 2, mtbf 100: 20 (1 + 0.1/3 + 0.01/9) - 2 = 20 + 0.666667 + 0.022222 - 2 */
    NEAR(cairn_interval_daly(2.0, 100.0), 18.6888889, 1e-7);
    /* cost 50, mtbf 100: 100 (1 + 0.5/3 + 0.25/9) - 50 = 100 + 16.666667 + 2.777778 - 50 */
    NEAR(cairn_interval_daly(50.0, 100.0), 69.4444444, 1e-7);
    /* Just under 2 mtbf: 200 (1 + 1/3 + 1/9) - 200 = 88.888889; from 2 mtbf on the mtbf itself. */
    NEAR(cairn_interval_daly(200.0 - 1e-9, 100.0), 88.8888889, 1e-6);
    CU_ASSERT_EQUAL(cairn_interval_daly(200.0, 100.0), 100.0);
    CU_ASSERT_EQUAL(cairn_interval_daly(1e9, 100.0), 100.0);
}

/* The exact optimum solves e^((tau+cost)/mtbf) (1 - tau/mtbf) = 1: the search must find it, or it proves nothing. */
static void search_finds_the_root(void)
{
    for (double cost = 0.5; cost < 150.0; cost *= 2.0) {
        double tau = search_optimum(cost, 100.0);

        NEAR(exp((tau + cost) / 100.0) * (1.0 - tau / 100.0), 1.0, 1e-5);
    }
}

static void daly_is_near_the_optimum(void)
{
    const double mtbf = 1000.0;

    for (double cost = 0.01; cost < 1900.0; cost *= 1.3) {
        double best = expected_time(search_optimum(cost, mtbf), cost, mtbf);
        double daly = expected_time(cairn_interval_daly(cost, mtbf), cost, mtbf);
        double young = expected_time(sqrt(2.0 * cost * mtbf), cost, mtbf);

        CU_ASSERT_TRUE(daly >= best * (1.0 - 1e-9));
        CU_ASSERT_TRUE(daly <= young * (1.0 + 1e-9));
        /* Daly: the relative error stays under 0.2 % up to cost = mtbf / 2, a few per cent up to 2 mtbf. */
        CU_ASSERT_TRUE(daly <= best * (cost < mtbf / 2.0 ? 1.002 : 1.03));
    }
}

static void floor_keeps_the_share(void)
{
    NEAR(cairn_interval_floor(1.0, 0.05), 19.0, 1e-12);
    NEAR(cairn_interval_floor(2.0, 0.5), 2.0, 1e-12);
    CU_ASSERT_EQUAL(cairn_interval_floor(2.0, 1.0), 0.0);
    CU_ASSERT_TRUE(isinf(cairn_interval_floor(2.0, 0.0)));
    CU_ASSERT_EQUAL(cairn_interval_floor(0.0, 0.0), 0.0);
}

static cairn_interval_choice choose(double cost, double mtbf, double seconds, double failures)
{
    return cairn_interval_choose(&(cairn_interval_facts){cost, mtbf, seconds, failures});
}

static void auto_keeps_its_bounds(void)
{
    CU_ASSERT(choose(0.1, 0, 0, 0).seconds == 30.0 && choose(0.1, 0, 0, 0).bound == CAIRN_INTERVAL_BY_SHORTEST);
    CU_ASSERT_EQUAL(choose(9, 0, 0, 0).bound, CAIRN_INTERVAL_BY_SHARE);
    NEAR(choose(9, 0, 0, 0).seconds, 1791.0, 1e-9);
    CU_ASSERT(choose(30, 0, 0, 0).seconds == 3540.0 && choose(30, 0, 0, 0).bound == CAIRN_INTERVAL_BY_RISK);
    NEAR(choose(300, 0, 0, 0).seconds, 5700.0, 1e-9);
    CU_ASSERT_EQUAL(choose(100, 0, 160000, 2).seconds, 3400.0); /* the optimum for these failures is longer */
    /* A run that does not fail is trusted more as it ages, up to a day. */
    NEAR(choose(0.1, 0, 36000, 0).seconds, cairn_interval_daly(0.1, 36000), 1e-12);
    NEAR(choose(2, 0, 1e7, 0).seconds, cairn_interval_daly(2, 86400), 1e-12);
    CU_ASSERT_EQUAL(choose(2, 0, 1e7, 0).bound, CAIRN_INTERVAL_BY_OPTIMUM);
    for (double cost = 1e-4; cost < 1e5; cost *= 1.7) {
        for (double age = 1e-2; age < 1e9; age *= 3.1) {
            const double interval = choose(cost, 0, age, 1).seconds;
            const double share = cost / (interval + cost);
            const double at_risk = interval + (2.0 * cost);

            CU_ASSERT_TRUE(interval >= 30.0 && share <= 0.05 + 1e-12);
            CU_ASSERT_TRUE(at_risk <= 3600.0 + 1e-9 || share >= 0.05 - 1e-12);
            CU_ASSERT_TRUE(share <= 0.005 + 1e-12 || at_risk >= 3600.0 - 1e-9);
        }
    }
}

static void known_failures_give_the_optimum(void)
{
    NEAR(choose(300, 3600, 0, 0).seconds, cairn_interval_daly(300, 3600), 1e-12);
    NEAR(choose(300, 0, 7200, 2).seconds, cairn_interval_daly(300, 3600), 1e-12);
    NEAR(choose(300, 1e6, 7200, 2).seconds, cairn_interval_daly(300, 3600), 1e-12);
    NEAR(choose(300, 0, 1e6, 2).seconds, 5700.0, 1e-9); /* they are rarer than a day */
    CU_ASSERT_EQUAL(choose(10, 1e12, 0, 0).seconds, 86400.0);
    CU_ASSERT_EQUAL(choose(1e-3, 2, 0, 0).seconds, 2.0);
    /* A job that fails regularly gets a snapshot in between, if one fits. */
    for (double lifetime = 40; lifetime < 86400; lifetime *= 1.5) {
        for (double cost = 1e-3; cost < lifetime / 5; cost *= 2) {
            CU_ASSERT_TRUE(choose(cost, 0, 2 * lifetime, 2).seconds + cost < lifetime);
        }
    }
}

static void strange_input(void)
{
    CU_ASSERT_EQUAL(cairn_interval_daly(0.0, 100.0), 0.0);
    CU_ASSERT_EQUAL(cairn_interval_daly(-1.0, 100.0), 0.0);
    CU_ASSERT_EQUAL(cairn_interval_daly(NAN, 100.0), 0.0);
    CU_ASSERT_EQUAL(cairn_interval_daly(1.0, NAN), 0.0);
    CU_ASSERT_TRUE(isinf(cairn_interval_daly(1.0, INFINITY)));
    CU_ASSERT_EQUAL(choose(NAN, NAN, NAN, NAN).seconds, 30.0);
    CU_ASSERT_EQUAL(choose(1.0, INFINITY, 0, 0).seconds, 86400.0);
}

static void test_levels(void)
{
    cairn_intervals i;
    static const char *const wrong[] = {"",
                                        "x",
                                        "-1",
                                        "1 ",
                                        "1,2",
                                        "shared=",
                                        "memory=",
                                        "memory=off",
                                        "memory=auto",
                                        "disk=1",
                                        "shared=1,",
                                        ",shared=1",
                                        "memory=-1",
                                        "nan",
                                        "inf",
                                        "shared=1;memory=2",
                                        "shared=1,shared=2",
                                        "memory=1,memory=2",
                                        "shared=1,memory=2x"};

    CU_ASSERT(cairn_intervals_parse("12.5", &i) && i.shared == 12.5 && !i.shared_auto && i.memory < 0.0);
    CU_ASSERT(cairn_intervals_parse("0", &i) && i.shared == 0.0 && i.memory < 0.0);
    CU_ASSERT(cairn_intervals_parse("off", &i) && i.shared < 0.0 && i.memory < 0.0);
    CU_ASSERT(cairn_intervals_parse("auto", &i) && i.shared_auto && i.memory < 0.0);
    CU_ASSERT(cairn_intervals_parse("memory=2", &i) && i.shared_auto && i.memory == 2.0);
    CU_ASSERT(cairn_intervals_parse("shared=60,memory=0.5", &i) && i.shared == 60.0 && i.memory == 0.5);
    CU_ASSERT(cairn_intervals_parse("memory=0,shared=off", &i) && i.shared < 0.0 && i.memory == 0.0);
    CU_ASSERT(cairn_intervals_parse("shared=auto,memory=3", &i) && i.shared_auto && i.memory == 3.0);
    CU_ASSERT(cairn_intervals_parse("shared=9,local=3,memory=1", &i) && i.shared == 9.0 && i.local == 3.0 &&
              i.memory == 1.0);
    CU_ASSERT(cairn_intervals_parse("local=4", &i) && i.shared_auto && i.local == 4.0 && i.memory < 0.0);
    CU_ASSERT(cairn_intervals_parse("flush=9,local=3", &i) && i.shared < 0.0 && i.local == 3.0 && i.flush == 9.0);
    CU_ASSERT(cairn_intervals_parse("local=3,flush=9,shared=60", &i) && i.shared == 60.0 && i.flush == 9.0);
    CU_ASSERT(cairn_intervals_parse("local=3", &i) && i.flush < 0.0);
    CU_ASSERT(!cairn_intervals_parse("flush=9", &i) && !cairn_intervals_parse("memory=3,flush=9", &i) &&
              !cairn_intervals_parse("local=3,flush=1,flush=2", &i) && !cairn_intervals_parse("local=3,flush=x", &i));
    CU_ASSERT(!cairn_intervals_parse("local=4,local=5", &i) && !cairn_intervals_parse("local=off", &i));
    for (size_t k = 0; k < sizeof wrong / sizeof wrong[0]; k++) {
        if (cairn_intervals_parse(wrong[k], &i)) {
            printf("\n\"%s\"\n", wrong[k]);
            CU_FAIL("was taken");
        }
    }
}

UNIT_MAIN("interval", {"levels", test_levels}, {"daly_values", daly_values},
          {"search_finds_the_root", search_finds_the_root}, {"daly_is_near_the_optimum", daly_is_near_the_optimum},
          {"floor_keeps_the_share", floor_keeps_the_share}, {"auto_keeps_its_bounds", auto_keeps_its_bounds},
          {"known_failures_give_the_optimum", known_failures_give_the_optimum}, {"strange_input", strange_input})
