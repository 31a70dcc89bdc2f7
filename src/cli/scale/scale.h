/* `cairn scale`, between its files. A file calls only those above it.
 *
 *   fit.c   the laws, and what of them the measured times show; pure
 *   run.c   one run of the job, by `cairn run`, and what it has cost
 *   say.c   the table, what limits the job, JSON
 *   draw.c  the speed-ups and both laws as an SVG
 *   scale.c the command line, and the sweep */
#ifndef CAIRN_CLI_SCALE_H
#define CAIRN_CLI_SCALE_H

#include "cli/scale/fit.h"
#include "trace/analysis/limits.h"

#include <cairn/status.h>
#include <stdio.h>

#define SCALE_POINTS_MAX 64
#define SCALE_REPEAT_MAX 1000

typedef struct scale_options {
    uint32_t counts[SCALE_POINTS_MAX]; /* of processes, ascending */
    uint32_t count;
    uint32_t repeat;
    bool weak, json, quiet, no_trace;
    const char *output, *dir;
    char **run_args; /* of `cairn run`, NULL terminated; NULL: none */
    char **job;      /* NULL terminated */
    size_t job_count;
} scale_options;

/* One number of processes. */
typedef struct scale_point {
    scale_times times;
    double *seconds;        /* the same as times.seconds */
    double messages, bytes; /* medians would say no more: they hardly differ. -1: not known */
    uint32_t cores;
    bool whole; /* the times are those of the whole launch */
    bool traced;
    cairn_limits limits;
} scale_point;

typedef struct scale_sweep {
    const scale_options *options;
    scale_point points[SCALE_POINTS_MAX];
    scale_times fitted[SCALE_POINTS_MAX]; /* those whose processes have a core each */
    uint32_t fitted_count;
    bool has_fit;
    scale_fit fit;
} scale_sweep;

static inline bool scale_shares_cores(const scale_point *p)
{
    return p->times.processes > p->cores;
}

/* The time of one process: measured, or by the fitted line. */
double scale_one(const scale_sweep *sweep);

/* Run the job on the processes of point `at`, and note its time, or its trace. CAIRN_EXIT_OK, or the
 * status of the run that failed, which was said. */
int scale_run(scale_sweep *sweep, uint32_t at, bool traced);

void scale_print(const scale_sweep *sweep);
/* To standard output. The exit status. */
int scale_print_json(const scale_sweep *sweep);

void scale_draw(const scale_sweep *sweep, FILE *out);

#endif
