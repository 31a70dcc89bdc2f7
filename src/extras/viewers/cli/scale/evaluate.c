/* From the measured times of a sweep to its speed-ups, efficiencies and serial share. */
#include "extras/viewers/cli/scale/scale.h"

#include <math.h>

static const scale_share unknown = {NAN, NAN, NAN};

static void sort_times(scale_sweep *sweep)
{
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        scale_point *p = &sweep->points[i];

        scale_sort(p->seconds, p->times.count);
        scale_sort(p->sequential_seconds, p->sequential.count);
    }
}

static void evaluate_strong(scale_sweep *sweep, double *scratch)
{
    scale_times fitted[SCALE_POINTS_MAX];
    uint32_t count = 0;

    sort_times(sweep);
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        if (!scale_shares_cores(&sweep->points[i])) {
            fitted[count++] = sweep->points[i].times;
            sweep->fitted_most = sweep->points[i].times.processes;
        }
    }
    sweep->has_fit = count > 0 && scale_fit_amdahl(fitted, count, scratch, &sweep->fit);

    const double fitted_one = sweep->has_fit ? sweep->fit.one : NAN;
    const scale_times *first = &sweep->points[0].times;
    const scale_times one = first->processes == 1 ? *first : (scale_times){1, 1, &fitted_one};

    sweep->one = scale_median(&one);
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        scale_point *p = &sweep->points[i];

        p->speedup = scale_ratio(&one, &p->times);
        p->efficiency = p->speedup.value / p->times.processes;
    }
}

/* From the runs on one process, or else from the trace of the largest point. */
static void find_gustafson_share(scale_sweep *sweep)
{
    scale_pairs pairs[SCALE_POINTS_MAX];
    uint32_t count = 0;
    const scale_point *traced = NULL;

    for (uint32_t i = 0; i < sweep->options->count; i++) {
        const scale_point *p = &sweep->points[i];

        if (p->times.processes == 1 || scale_shares_cores(p)) {
            continue;
        }
        if (p->sequential.count > 0) {
            pairs[count++] = (scale_pairs){p->times.processes, p->sequential.count, p->seconds, p->sequential_seconds};
            sweep->fitted_most = p->times.processes;
        }
        traced = p->traced ? p : traced;
    }
    sweep->has_fit = count > 0 && scale_fit_gustafson(pairs, count, &sweep->fit.serial);
    if (!sweep->has_fit && traced != NULL) {
        sweep->has_fit = sweep->from_trace = true;
        sweep->fit.serial = (scale_share){scale_alone(traced), NAN, NAN};
        sweep->fitted_most = traced->times.processes;
    }
}

static scale_share scaled_speedup(const scale_point *p)
{
    if (p->times.processes == 1) {
        return scale_ratio(&p->times, &p->times);
    }
    if (p->sequential.count > 0) {
        return scale_ratio(&p->sequential, &p->times);
    }
    if (p->traced && !scale_shares_cores(p)) { /* a trace does not show the wait for a core */
        return (scale_share){scale_gustafson(scale_alone(p), p->times.processes), NAN, NAN};
    }
    return unknown;
}

static void evaluate_weak(scale_sweep *sweep)
{
    find_gustafson_share(sweep); /* before the sort, which separates the pairs */
    sort_times(sweep);
    sweep->one = scale_median(&sweep->points[0].times);
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        scale_point *p = &sweep->points[i];

        p->speedup = scaled_speedup(p);
        p->efficiency = scale_ratio(&sweep->points[0].times, &p->times).value;
    }
}

void scale_evaluate(scale_sweep *sweep, double *scratch)
{
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        sweep->fitted_count += !scale_shares_cores(&sweep->points[i]);
    }
    if (sweep->options->weak) {
        evaluate_weak(sweep);
    } else {
        evaluate_strong(sweep, scratch);
    }
}
