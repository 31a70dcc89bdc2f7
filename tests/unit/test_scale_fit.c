/* Goal: the laws are those of the papers, and the fits find the share that times were made with.
 * Method: worked examples: Gustafson's of 1024 processors, two series of speed-ups whose Karp-Flatt
 * values are known, Anscombe's first set for the errors of a line; and samples with noise, of
 * which 95 % of the intervals must hold the true share. */
#include "cli/scale/fit.h"
#include "support/unit.h"

#include <math.h>

#define NEAR(value, expected, margin) CU_ASSERT_TRUE(fabs((value) - (expected)) <= (margin))

enum { POINTS = 4, REPEATS = 3 };

static const uint32_t processes[POINTS] = {1, 2, 4, 8};

static void laws(void)
{
    /* A tenth is serial: ten times as fast at most. */
    NEAR(scale_amdahl(0.1, 1), 1, 1e-12);
    NEAR(scale_amdahl(0.1, 10), 5.2631579, 1e-7);
    NEAR(scale_amdahl(0.1, 1e12), 10, 1e-9);
    /* "Reevaluating Amdahl's Law": 1024 processors, 0.4 % of the time serial. */
    NEAR(scale_gustafson(0.004, 1024), 1019.908, 1e-9);
    NEAR(scale_gustafson(0.3, 1), 1, 1e-12);
}

static void karp_flatt(void)
{
    static const double constant[] = {1.82, 2.50, 3.08, 3.57, 4.00, 4.38, 4.71};
    static const double rising[] = {1.87, 2.61, 3.23, 3.73, 4.14, 4.46, 4.71};

    for (uint32_t i = 0; i < 7; i++) {
        NEAR(scale_karp_flatt(constant[i], i + 2), 0.1, 2e-3);
        NEAR(scale_karp_flatt(rising[i], i + 2), 0.07 + 0.005 * i, 1.5e-3);
    }
}

static void karp_flatt_over_repeats(void)
{
    const double one[] = {9, 10, 12};
    const double two[] = {5, 6, 6.6};
    const scale_times first = {1, 3, one};
    const scale_times second = {2, 3, two};
    scale_share e = scale_karp_flatt_of(&first, 0, &second, false);

    NEAR(e.value, 0.2, 1e-12);              /* 10 / 6 */
    NEAR(e.low, 2 * (5.0 / 12) - 1, 1e-12); /* 12 / 5 */
    NEAR(e.high, 2 * (6.6 / 9) - 1, 1e-12); /* 9 / 6.6 */
    e = scale_karp_flatt_of(NULL, 10, &(scale_times){2, 1, two}, false);
    NEAR(e.value, 0, 1e-12);
    CU_ASSERT_TRUE(isnan(e.low) && isnan(e.high));
}

static void line_of_anscombe(void)
{
    static const double x[] = {10, 8, 13, 9, 11, 14, 6, 4, 12, 7, 5};
    static const double y[] = {8.04, 6.95, 7.58, 8.81, 8.33, 9.96, 7.24, 4.26, 10.84, 4.82, 5.68};
    static const double same[] = {1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1};
    scale_line line;

    CU_ASSERT_TRUE_FATAL(scale_line_fit(x, y, same, 11, &line));
    NEAR(line.a, 3.0001, 1e-4);
    NEAR(line.b, 0.5001, 1e-4);
    NEAR(sqrt(line.var_a), 1.1247, 1e-4);
    NEAR(sqrt(line.var_b), 0.1179, 1e-4);
    CU_ASSERT_EQUAL(line.free, 9);
    CU_ASSERT_FALSE(scale_line_fit(same, y, same, 11, &line));
}

/* 10 s of 100 are serial: 100, 55, 32.5 and 21.25 s. */
static void exact_times(void)
{
    static const double strong[POINTS] = {100, 55, 32.5, 21.25};
    double room[3 * POINTS];
    scale_times times[POINTS];
    scale_fit fit;

    for (int i = 0; i < POINTS; i++) {
        times[i] = (scale_times){processes[i], 1, &strong[i]};
    }
    CU_ASSERT_TRUE_FATAL(scale_fit_laws(times, POINTS, false, room, &fit));
    NEAR(fit.serial.value, 0.1, 1e-12);
    NEAR(fit.serial.low, 0.1, 1e-6);
    NEAR(fit.serial.high, 0.1, 1e-6);
    NEAR(fit.one, 100, 1e-9);
    /* The time of one process follows from the others. */
    CU_ASSERT_TRUE_FATAL(scale_fit_laws(times + 1, 2, false, room, &fit));
    NEAR(fit.serial.value, 0.1, 1e-12);
    NEAR(fit.one, 100, 1e-9);
    CU_ASSERT_TRUE(isnan(fit.serial.low));
    CU_ASSERT_FALSE(scale_fit_laws(times, 1, false, room, &fit));
}

/* A quarter of the time is serial: P processes do P - (P - 1) / 4 times the work of one. */
static void exact_growing_times(void)
{
    double seconds[POINTS];
    double room[3 * POINTS];
    scale_times times[POINTS];
    scale_fit fit;

    for (int i = 0; i < POINTS; i++) {
        seconds[i] = 8 * processes[i] / scale_gustafson(0.25, processes[i]);
        times[i] = (scale_times){processes[i], 1, &seconds[i]};
        NEAR(scale_speedup(8, seconds[i], processes[i], true), scale_gustafson(0.25, processes[i]), 1e-12);
    }
    CU_ASSERT_TRUE_FATAL(scale_fit_laws(times, POINTS, true, room, &fit));
    NEAR(fit.serial.value, 0.25, 1e-12);
    NEAR(fit.one, 8, 1e-9);
}

static double noise(void)
{
    static uint64_t state = 1;
    double sum = 0;

    for (int i = 0; i < 12; i++) { /* nearly normal, of variance 1 */
        state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        sum += (double)(state >> 11) * 0x1p-53;
    }
    return sum - 6;
}

/* How many of 4000 intervals hold the share that the times were made with. */
static double covered(double serial, bool weak)
{
    enum { SAMPLES = 4000 };
    int held = 0;

    for (int sample = 0; sample < SAMPLES; sample++) {
        double seconds[POINTS][REPEATS];
        double room[3 * POINTS * REPEATS];
        scale_times times[POINTS];
        scale_fit fit;

        for (int i = 0; i < POINTS; i++) {
            uint32_t p = processes[i];
            double right = weak ? p / scale_gustafson(serial, p) : 1 / scale_amdahl(serial, p);

            for (int k = 0; k < REPEATS; k++) {
                seconds[i][k] = right * (1 + 0.02 * noise());
            }
            scale_sort(seconds[i], REPEATS);
            times[i] = (scale_times){p, REPEATS, seconds[i]};
        }
        CU_ASSERT_TRUE_FATAL(scale_fit_laws(times, POINTS, weak, room, &fit));
        held += fit.serial.low <= serial && serial <= fit.serial.high;
    }
    return (double)held / SAMPLES;
}

static void intervals_hold_the_truth(void)
{
    NEAR(covered(0.1, false), 0.95, 0.02);
    NEAR(covered(0.4, false), 0.95, 0.02);
    NEAR(covered(0.2, true), 0.95, 0.02);
}

static void medians(void)
{
    double seconds[] = {3, 1, 2, 10};

    scale_sort(seconds, 4);
    CU_ASSERT_EQUAL(scale_median(&(scale_times){1, 4, seconds}), 2.5);
    CU_ASSERT_EQUAL(scale_median(&(scale_times){1, 3, seconds}), 2);
}

UNIT_MAIN("scale_fit", {"laws", laws}, {"Karp-Flatt", karp_flatt}, {"Karp-Flatt over repeats", karp_flatt_over_repeats},
          {"Anscombe's line", line_of_anscombe}, {"exact times", exact_times},
          {"exact times of a growing problem", exact_growing_times},
          {"intervals hold the truth", intervals_hold_the_truth}, {"medians", medians})
