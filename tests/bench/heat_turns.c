/* What tracing costs `heat`. The linker puts this before its safe points (--wrap). Each BLOCK steps
 * the trace is put away, or is there again, so both times are of one run. On 2 processes, with
 * CAIRN_TRACE=1. */
#include "bench.h"
#include "turns.h"

#define PAIRS 61
#define BLOCK 20 /* heat needs (2 * PAIRS + 1) * BLOCK + 1 steps */

/* NOLINTBEGIN(readability-identifier-naming,bugprone-reserved-identifier): the linker's names */
cairn_status __real_cairn_safepoint(cairn_process *p, uint64_t step);
cairn_status __wrap_cairn_safepoint(cairn_process *p, uint64_t step);
/* NOLINTEND(readability-identifier-naming,bugprone-reserved-identifier) */

static void print_samples(double seconds[2][PAIRS])
{
    for (int i = 0; i < PAIRS; i++) {
        bench_sample("traced", seconds[1][i] / BLOCK);
        bench_sample("untraced", seconds[0][i] / BLOCK);
    }
}

/* Blocks 1 and 2 are a pair, 3 and 4, ...; every second pair begins with the trace. */
static int is_traced(uint64_t block)
{
    return (int)((block + (block + 1) / 2) % 2);
}

cairn_status __wrap_cairn_safepoint(cairn_process *p, uint64_t step)
{
    static struct cairn_trace *trace;
    static double seconds[2][PAIRS];
    static double since;
    const uint64_t block = step / BLOCK; /* the first one, 0, is not counted */

    if (step == 0) {
        trace = p->trace;
    }
    if (step % BLOCK == 0 && block <= 2 * PAIRS + 1) {
        const double now = bench_now();

        if (block > 1) {
            seconds[is_traced(block - 1)][(block - 2) / 2] = now - since;
        }
        if (block == 2 * PAIRS + 1 && cairn_id(p) == 0) {
            print_samples(seconds);
        }
        bench_set_trace(p, is_traced(block) != 0 || block > 2 * PAIRS ? trace : NULL);
        since = now;
    }
    return __real_cairn_safepoint(p, step);
}
