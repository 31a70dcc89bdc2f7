/* The table of a run: what each phase has cost, and the bounds on that. */
#ifndef CAIRN_TESTS_SIM_SCALE_MEASURE_H
#define CAIRN_TESTS_SIM_SCALE_MEASURE_H

#include "world.h"

/* constant + a_level * the tree's height + a_failure * the ranks of a host. */
typedef struct bound {
    uint32_t constant, a_level, a_failure;
} bound;

typedef struct bounds {
    bound mean, busiest; /* control messages that a rank sends and receives */
    bound steps;
} bounds;

void measure_begin(world *w);
void measure_print_head(void);
/* Prints the row of the phase since measure_begin, and checks its bounds and the cores' invariants. */
void measure_phase(world *w, const char *name, uint64_t duration, const bounds *limits);
void measure_idle(world *w, uint64_t duration);
void measure_print_memory(const world *w);

#endif
