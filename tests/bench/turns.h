/* A trace that is there and away in turn, in one run. */
#ifndef CAIRN_TESTS_BENCH_TURNS_H
#define CAIRN_TESTS_BENCH_TURNS_H

#include "rank/runtime/runtime.h"

/* The runtime owns this field, and nothing of it runs between two calls but the driver thread. */
static inline void bench_set_trace(cairn_process *p, struct cairn_trace *trace)
{
    struct cairn_trace **field = (struct cairn_trace **)(uintptr_t)&p->trace;

    cairn_enter(p);
    *field = trace;
    cairn_exit_call(p);
}

#endif
