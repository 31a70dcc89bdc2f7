#include "extras/viewers/cli/scale/fit.h"

#include <math.h>

void scale_sort(double *seconds, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++) {
        double moved = seconds[i];
        uint32_t at = i;

        for (; at > 0 && seconds[at - 1] > moved; at--) {
            seconds[at] = seconds[at - 1];
        }
        seconds[at] = moved;
    }
}

double scale_median(const scale_times *times)
{
    uint32_t middle = times->count / 2;

    return times->count % 2 == 1 ? times->seconds[middle] : (times->seconds[middle - 1] + times->seconds[middle]) / 2.0;
}

/* ---------------------------------------------------------------- lines */

bool scale_line_fit(const double *x, const double *y, const double *weights, size_t count, scale_line *line)
{
    double sum = 0;
    double mean_x = 0;
    double mean_y = 0;
    double squares = 0;
    double products = 0;
    double rest = 0;

    for (size_t i = 0; i < count; i++) {
        sum += weights[i];
        mean_x += weights[i] * x[i];
        mean_y += weights[i] * y[i];
    }
    mean_x /= sum;
    mean_y /= sum;
    for (size_t i = 0; i < count; i++) {
        squares += weights[i] * (x[i] - mean_x) * (x[i] - mean_x);
        products += weights[i] * (x[i] - mean_x) * (y[i] - mean_y);
    }
    if (!(squares > 0)) {
        return false;
    }
    line->b = products / squares;
    line->a = mean_y - line->b * mean_x;
    line->free = (uint32_t)(count - 2);
    for (size_t i = 0; i < count; i++) {
        double off = y[i] - line->a - line->b * x[i];

        rest += weights[i] * off * off;
    }
    rest = line->free > 0 ? rest / line->free : NAN;
    line->var_b = rest / squares;
    line->var_a = rest / sum + mean_x * mean_x * line->var_b;
    line->cov = -mean_x * line->var_b;
    return true;
}

/* So many standard deviations hold 95 % of Student's distribution. */
static double student(uint32_t free)
{
    static const double table[] = {12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228,
                                   2.201,  2.179, 2.160, 2.145, 2.131, 2.120, 2.110, 2.101, 2.093, 2.086};

    return free <= sizeof table / sizeof table[0] ? table[free - 1] : 1.960 + 2.52 / free;
}

/* b / a, whose variance follows from how it changes with each of them. */
static scale_share slope_over_start(const scale_line *line)
{
    double ratio = line->b / line->a;
    double variance = (line->var_b - 2 * ratio * line->cov + ratio * ratio * line->var_a) / (line->a * line->a);
    double reach = line->free > 0 ? student(line->free) * sqrt(fmax(variance, 0)) : NAN;

    return (scale_share){ratio, ratio - reach, ratio + reach};
}

/* ---------------------------------------------------------------- laws */

bool scale_fit_amdahl(const scale_times *times, size_t count, double *scratch, scale_fit *fit)
{
    size_t all = 0;
    size_t at = 0;
    scale_line line;

    for (size_t i = 0; i < count; i++) {
        all += times[i].count;
    }
    double *x = scratch;
    double *y = scratch + all;
    double *weights = scratch + 2 * all;
    for (size_t i = 0; i < count; i++) {
        double middle = scale_median(&times[i]);

        for (uint32_t k = 0; k < times[i].count; k++, at++) {
            x[at] = 1.0 - 1.0 / times[i].processes;
            y[at] = times[i].seconds[k];
            weights[at] = 1.0 / (middle * middle);
        }
    }
    if (all < 2 || !scale_line_fit(x, y, weights, all, &line) || !(line.a > 0)) {
        return false;
    }
    scale_share slope = slope_over_start(&line);
    fit->serial = (scale_share){1 + slope.value, 1 + slope.low, 1 + slope.high};
    fit->one = line.a;
    return true;
}

/* The serial share that round k alone shows: S = P - s (P - 1), solved for s. */
static double share_of_pair(const scale_pairs *p, uint32_t k)
{
    return (p->processes - p->sequential[k] / p->parallel[k]) / (p->processes - 1.0);
}

/* A relative error e of the speed-up S is an error of e S / (P - 1) of the share. */
static double weight_of_pairs(const scale_pairs *p)
{
    double speedup = 0;

    for (uint32_t k = 0; k < p->count; k++) {
        speedup += p->sequential[k] / p->parallel[k] / p->count;
    }
    return pow((p->processes - 1.0) / speedup, 2);
}

bool scale_fit_gustafson(const scale_pairs *pairs, size_t count, scale_share *serial)
{
    uint32_t all = 0;
    double weights = 0;
    double mean = 0;
    double squares = 0;

    for (size_t i = 0; i < count; i++) { /* a weighted mean and variance in one pass */
        double weight = weight_of_pairs(&pairs[i]);

        for (uint32_t k = 0; pairs[i].processes > 1 && k < pairs[i].count; k++, all++) {
            double share = share_of_pair(&pairs[i], k);
            double distance = share - mean;

            weights += weight;
            mean += distance * (weight / weights);
            squares += weight * distance * (share - mean);
        }
    }
    if (all == 0) {
        return false;
    }
    double reach = all > 1 ? student(all - 1) * sqrt(fmax(squares, 0) / (all - 1) / weights) : NAN;

    *serial = (scale_share){mean, mean - reach, mean + reach};
    return true;
}

double scale_amdahl(double serial, double processes)
{
    return 1.0 / (serial + (1.0 - serial) / processes);
}

double scale_gustafson(double serial, double processes)
{
    return processes - serial * (processes - 1.0);
}

double scale_karp_flatt(double speedup, uint32_t processes)
{
    return (1.0 / speedup - 1.0 / processes) / (1.0 - 1.0 / processes);
}

scale_share scale_ratio(const scale_times *base, const scale_times *times)
{
    bool repeated = times->count > 1;

    return (scale_share){
        scale_median(base) / scale_median(times),
        repeated ? base->seconds[0] / times->seconds[times->count - 1] : NAN,
        repeated ? base->seconds[base->count - 1] / times->seconds[0] : NAN,
    };
}

scale_share scale_karp_flatt_of(scale_share speedup, uint32_t processes)
{
    if (processes == 1) {
        return (scale_share){NAN, NAN, NAN};
    }
    return (scale_share){scale_karp_flatt(speedup.value, processes), scale_karp_flatt(speedup.high, processes),
                         scale_karp_flatt(speedup.low, processes)};
}
