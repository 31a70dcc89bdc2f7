/* Goal: the laws are those of the papers, and the fits find the share that times were made with.
 * Method: worked examples: Gustafson's of 1024 processors, two series of speed-ups whose Karp-Flatt
 * values are known, Anscombe's first set for the errors of a line; and samples with noise, of
 * which 95 % of the intervals must hold the true share. */
#include "extras/viewers/cli/scale/scale.h"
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
    scale_share e = scale_karp_flatt_of(scale_ratio(&first, &second), 2);

    NEAR(e.value, 0.2, 1e-12);              /* 10 / 6 */
    NEAR(e.low, 2 * (5.0 / 12) - 1, 1e-12); /* 12 / 5 */
    NEAR(e.high, 2 * (6.6 / 9) - 1, 1e-12); /* 9 / 6.6 */
    e = scale_karp_flatt_of(scale_ratio(&(scale_times){1, 1, &one[1]}, &(scale_times){2, 1, two}), 2);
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
    CU_ASSERT_TRUE_FATAL(scale_fit_amdahl(times, POINTS, room, &fit));
    NEAR(fit.serial.value, 0.1, 1e-12);
    NEAR(fit.serial.low, 0.1, 1e-6);
    NEAR(fit.serial.high, 0.1, 1e-6);
    NEAR(fit.one, 100, 1e-9);
    /* The time of one process follows from the others. */
    CU_ASSERT_TRUE_FATAL(scale_fit_amdahl(times + 1, 2, room, &fit));
    NEAR(fit.serial.value, 0.1, 1e-12);
    NEAR(fit.one, 100, 1e-9);
    CU_ASSERT_TRUE(isnan(fit.serial.low));
    CU_ASSERT_FALSE(scale_fit_amdahl(times, 1, room, &fit));
}

/* A weak sweep over `processes`, on 8 cores. On P processes the problem of P takes serial + parallel
 * + overhead (P - 1) seconds, and on one serial + P parallel. */
static scale_sweep *weak_sweep(double serial, double parallel, double overhead)
{
    static const scale_options options = {.count = POINTS, .repeat = 1, .weak = true};
    static scale_sweep sweep;
    static double seconds[POINTS];
    static double sequential[POINTS];

    sweep = (scale_sweep){.options = &options};
    for (int i = 0; i < POINTS; i++) {
        seconds[i] = serial + parallel + overhead * (processes[i] - 1);
        sequential[i] = serial + parallel * processes[i];
        sweep.points[i] = (scale_point){.times = {processes[i], 1, &seconds[i]},
                                        .seconds = &seconds[i],
                                        .cores = 8,
                                        .sequential = {1, i > 0, &sequential[i]},
                                        .sequential_seconds = &sequential[i]};
    }
    return &sweep;
}

/* The time is the same on any number of processes, whatever the serial share is. */
static void exact_growing_times(void)
{
    for (int tenths = 0; tenths <= 10; tenths++) {
        double share = tenths / 10.0;
        scale_sweep *sweep = weak_sweep(2 * share, 2 * (1 - share), 0);

        scale_evaluate(sweep, NULL);
        CU_ASSERT_TRUE(sweep->has_fit && !sweep->from_trace);
        NEAR(sweep->fit.serial.value, share, 1e-12);
        for (int i = 0; i < POINTS; i++) {
            NEAR(sweep->points[i].speedup.value, share + (1 - share) * processes[i], 1e-12);
            NEAR(sweep->points[i].efficiency, 1, 1e-12);
        }
    }
}

static void weak_efficiency(void)
{
    scale_sweep *sweep = weak_sweep(1.6, 0.4, 0.5);

    for (int i = 0; i < POINTS; i++) {
        sweep->points[i].cores = 2;
    }
    scale_evaluate(sweep, NULL);
    NEAR(sweep->points[1].efficiency, 2 / 2.5, 1e-12);
    NEAR(sweep->points[3].efficiency, 2 / 5.5, 1e-12);
    NEAR(sweep->points[1].speedup.value, 2.4 / 2.5, 1e-12);
    NEAR(sweep->fit.serial.value, 2 - 2.4 / 2.5, 1e-12); /* the points that share cores do not count */
    CU_ASSERT_EQUAL(sweep->fitted_most, 2);
}

static void without_sequential_runs(void)
{
    for (int traced = 0; traced < 2; traced++) {
        scale_sweep *sweep = weak_sweep(1.6, 0.4, 0);

        for (int i = 1; i < POINTS; i++) {
            sweep->points[i].sequential.count = 0;
            sweep->points[i].traced = traced;
            sweep->points[i].limits = (cairn_limits){.processes = processes[i], .seconds = 2, .alone = 1.6};
        }
        scale_evaluate(sweep, NULL);
        NEAR(sweep->points[1].efficiency, 1, 1e-12);
        if (traced) {
            CU_ASSERT_TRUE(sweep->has_fit && sweep->from_trace);
            NEAR(sweep->fit.serial.value, 0.8, 1e-12);
            NEAR(sweep->points[1].speedup.value, 1.2, 1e-12);
        } else {
            CU_ASSERT_TRUE(!sweep->has_fit && isnan(sweep->points[1].speedup.value));
        }
    }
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
        double sequential[POINTS][REPEATS];
        double room[3 * POINTS * REPEATS];
        scale_times times[POINTS];
        scale_pairs pairs[POINTS];
        scale_fit fit;

        for (int i = 0; i < POINTS; i++) {
            uint32_t p = processes[i];

            for (int k = 0; k < REPEATS; k++) {
                seconds[i][k] = (1 + 0.02 * noise()) / (weak ? 1 : scale_amdahl(serial, p));
                sequential[i][k] = (1 + 0.02 * noise()) * scale_gustafson(serial, p);
            }
            scale_sort(seconds[i], REPEATS);
            times[i] = (scale_times){p, REPEATS, seconds[i]};
            pairs[i] = (scale_pairs){p, REPEATS, seconds[i], sequential[i]};
        }
        CU_ASSERT_TRUE_FATAL(weak ? scale_fit_gustafson(pairs, POINTS, &fit.serial)
                                  : scale_fit_amdahl(times, POINTS, room, &fit));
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
          {"exact times of a growing problem", exact_growing_times}, {"weak-scaling efficiency", weak_efficiency},
          {"without sequential runs", without_sequential_runs}, {"intervals hold the truth", intervals_hold_the_truth},
          {"medians", medians})
