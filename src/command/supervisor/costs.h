/* --costs: the response time of a run, its throughput, and the number and size of its messages. The
 * counts come from the heartbeats, so they include what a rank had sent before it was killed. */
#ifndef CAIRN_SUPERVISOR_COSTS_H
#define CAIRN_SUPERVISOR_COSTS_H

#include "command/supervisor/monitor/ranks.h"
#include "command/supervisor/options.h"

/* Starts as all zeros. */
typedef struct cairn_costs {
    /* Of all launches. */
    bool has_counts; /* false if the program ran without Cairn */
    uint64_t messages, bytes;

    /* Of the last launch. */
    uint32_t cores;
    uint64_t work;  /* in the units of its reported progress; 0: unknown */
    double seconds; /* from cairn_init to cairn_finalize; 0: unknown */
} cairn_costs;

void cairn_costs_add_launch(cairn_costs *costs, const cairn_ranks *ranks, uint32_t cores);
/* Prints the costs and writes DIR/costs.json. `response` is the run's duration in seconds. */
void cairn_costs_report(const cairn_costs *costs, double response, uint32_t restarts, const cairn_run_options *options,
                        cairn_console *console);

#endif
