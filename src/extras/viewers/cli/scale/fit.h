/* What a sweep over numbers of processes says of a program. Pure: no files, no clock.
 *
 * Amdahl (1967): a share f of the work is serial. The problem stays the same, and with P processes
 * it takes T(P) = T(1) (1 - (1 - f) x), where x = 1 - 1/P.
 *
 * That is a straight line in x, and f follows from its slope over its value at x = 0. All measured
 * times count, each by its distance relative to the median of its P.
 *
 * Gustafson (1988): the problem grows with P. Of the time on P processes a share s is serial. One
 * process would need s + P (1 - s) times as long for that same, grown problem, so the scaled
 * speed-up is S = P - s (P - 1). The time of the small problem on one process says nothing of s: if
 * only the parallel part grows, it equals T(P) whatever s is. It gives the weak-scaling efficiency.
 *
 * Karp and Flatt (1990): e = (1/S - 1/P) / (1 - 1/P), the serial share that one measurement alone
 * would show. If it grows with P, it is no serial part but a cost of having more processes. */
#ifndef CAIRN_CLI_SCALE_FIT_H
#define CAIRN_CLI_SCALE_FIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* low and high are NAN if there are too few measurements for them. */
typedef struct scale_share {
    double value, low, high;
} scale_share;

typedef struct scale_times {
    uint32_t processes;
    uint32_t count;
    const double *seconds; /* in ascending order */
} scale_times;

/* y = a + b x by least squares, with the variances of both and how many measurements are left over. */
typedef struct scale_line {
    double a, b;
    double var_a, var_b, cov;
    uint32_t free;
} scale_line;

typedef struct scale_fit {
    scale_share serial; /* f, or s if the problem grows; low and high: 95 % */
    double one;         /* seconds of one process, by Amdahl's fitted line */
} scale_fit;

/* The times of one problem on `processes` and on one process. Equal indexes are of the same round. */
typedef struct scale_pairs {
    uint32_t processes;
    uint32_t count;
    const double *parallel, *sequential;
} scale_pairs;

void scale_sort(double *seconds, uint32_t count);
double scale_median(const scale_times *times);

/* weights: of each squared distance. false: fewer than two different x. */
bool scale_line_fit(const double *x, const double *y, const double *weights, size_t count, scale_line *line);
/* false: fewer than two numbers of processes, or the times make no line that begins above 0.
 * scratch: 3 doubles for each measurement. */
bool scale_fit_amdahl(const scale_times *times, size_t count, double *scratch, scale_fit *fit);
/* false: no pair is of more than one process. */
bool scale_fit_gustafson(const scale_pairs *pairs, size_t count, scale_share *serial);

/* The speed-up of `processes` as the laws have it. */
double scale_amdahl(double serial, double processes);
double scale_gustafson(double serial, double processes);
double scale_karp_flatt(double speedup, uint32_t processes);

/* base / times at the medians, and the least and greatest ratio of any two repeats. It is the
 * speed-up if base is the same problem on one process, and the weak-scaling efficiency if base is
 * the smallest problem. */
scale_share scale_ratio(const scale_times *base, const scale_times *times);
/* All NAN for one process. */
scale_share scale_karp_flatt_of(scale_share speedup, uint32_t processes);

#endif
