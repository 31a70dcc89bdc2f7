/* What a sweep over numbers of processes says of a program. Pure: no files, no clock.
 *
 * Amdahl (1967): a share f of the work is serial. The problem stays the same, and with P processes
 * it takes T(P) = T(1) (1 - (1 - f) x), where x = 1 - 1/P.
 *
 * Gustafson (1988): the problem grows with P. Of the time on P processes a share s is serial, so P
 * processes do S = P - s (P - 1) times the work of one in the same time. As a rate of work of one
 * process that is 1/T(P) = 1/T(1) (1 - s x).
 *
 * Both are straight lines in x, and the share is their slope over their value at x = 0. All
 * measured times count, each by its distance relative to the median of its P.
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
    double one;         /* seconds of one process, by the fitted line */
} scale_fit;

void scale_sort(double *seconds, uint32_t count);
double scale_median(const scale_times *times);

/* weights: of each squared distance. false: fewer than two different x. */
bool scale_line_fit(const double *x, const double *y, const double *weights, size_t count, scale_line *line);
/* weak: the problem grows with the processes. false: fewer than two numbers of processes, or the
 * times make no line that begins above 0. room: for 3 doubles a measurement. */
bool scale_fit_laws(const scale_times *times, size_t count, bool weak, double *room, scale_fit *fit);

/* The speed-up of `processes` as the laws have it. */
double scale_amdahl(double serial, double processes);
double scale_gustafson(double serial, double processes);
/* weak: scaled speed-up, that is, so many times the work in the same time. */
double scale_speedup(double one, double seconds, uint32_t processes, bool weak);
double scale_karp_flatt(double speedup, uint32_t processes);
/* Its value at the medians, and the least and greatest that any two repeats give. `one` is NULL if
 * one process was not measured, and then its time is `fitted`. */
scale_share scale_karp_flatt_of(const scale_times *one, double fitted, const scale_times *times, bool weak);

#endif
