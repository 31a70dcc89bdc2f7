/* What the benchmarks share: the time, medians, and the line of a sample. */
#ifndef CAIRN_TESTS_BENCH_H
#define CAIRN_TESTS_BENCH_H

#include <cairn/cairn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static inline double bench_now(void)
{
    struct timespec time;

    (void)clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec * 1e-9;
}

static inline int bench_compare(const void *left, const void *right)
{
    double a = *(const double *)left;
    double b = *(const double *)right;

    return (a > b) - (a < b);
}

/* The value below which `share` of the values lie; sorts them. */
static inline double bench_quantile(double *values, size_t count, double share)
{
    qsort(values, count, sizeof *values, bench_compare);
    return values[(size_t)((double)(count - 1) * share + 0.5)];
}

/* The process ends the whole benchmark when a call fails. */
static inline void bench_must(cairn_process *process, cairn_status status, const char *what)
{
    if (status != CAIRN_OK) {
        exit(cairn_leave(process, status, what));
    }
}

/* One measurement, for tests/bench/measure.sh. */
static inline void bench_sample(const char *name, double value)
{
    printf("SAMPLE\t%s\t%.9g\n", name, value);
    (void)fflush(stdout);
}

#endif
