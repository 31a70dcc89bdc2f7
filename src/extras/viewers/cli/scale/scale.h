/* `cairn scale`, between its files. A file calls only those above it.
 *
 *   fit.c      the laws, and what of them the measured times show; pure
 *   evaluate.c the speed-ups, efficiencies and serial share of a sweep; pure
 *   run.c      one run of the job, by `cairn run`, and what it has cost
 *   say.c      the table, what limits the job, JSON
 *   draw.c     the speed-ups and both laws as an SVG
 *   scale.c    the command line, and the sweep */
#ifndef CAIRN_CLI_SCALE_H
#define CAIRN_CLI_SCALE_H

#include "extras/viewers/analysis/limits.h"
#include "extras/viewers/cli/scale/fit.h"

#include <cairn/status.h>
#include <stdio.h>

#define SCALE_POINTS_MAX 64
#define SCALE_REPEAT_MAX 1000

typedef struct scale_options {
    uint32_t counts[SCALE_POINTS_MAX]; /* of processes, ascending */
    uint32_t count;
    uint32_t repeat;
    bool weak, json, quiet, no_trace, no_sequential;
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

    /* With --weak: the times of the same problem on one process. The count is 0 if there are none. */
    scale_times sequential;
    double *sequential_seconds; /* the same as sequential.seconds */

    /* Results; NAN if unknown. With --weak: the scaled speed-up and the weak-scaling efficiency. */
    scale_share speedup;
    double efficiency;
} scale_point;

typedef struct scale_sweep {
    const scale_options *options;
    scale_point points[SCALE_POINTS_MAX];

    /* Results. Only points whose processes have a core each are fitted. */
    uint32_t fitted_count;
    uint32_t fitted_most; /* processes of the largest point that the serial share comes from */
    bool has_fit;
    bool from_trace; /* the serial share is `alone` of that point */
    scale_fit fit;
    double one; /* seconds of one process, measured or fitted; with --weak, of the first point */
} scale_sweep;

static inline bool scale_shares_cores(const scale_point *p)
{
    return p->times.processes > p->cores;
}

/* Of a traced point: the share of the time in which only one process worked. */
static inline double scale_alone(const scale_point *p)
{
    return p->limits.alone / p->limits.seconds;
}

/* Sorts the times, and fills in the results of the sweep and its points. The times must be in the
 * order of their rounds. scratch: 3 doubles for each run. */
void scale_evaluate(scale_sweep *sweep, double *scratch);

typedef enum scale_run_kind {
    SCALE_TIMED,
    SCALE_SEQUENTIAL, /* the point's problem on one process */
    SCALE_TRACED,
} scale_run_kind;

/* Whether an argument of the job is a list with a value for each point. */
bool scale_has_list(const scale_options *o);
/* Runs the job for point `at`, and notes its time or its trace. Returns CAIRN_EXIT_OK, or prints why
 * the run failed and returns its status. */
int scale_run(scale_sweep *sweep, uint32_t at, scale_run_kind kind);
/* Whether SIGINT or SIGTERM has arrived during a run. */
bool scale_interrupted(void);

void scale_print(const scale_sweep *sweep);
/* To standard output. The exit status. */
int scale_print_json(const scale_sweep *sweep);

void scale_draw(const scale_sweep *sweep, FILE *out);

#endif
