/* Does a snapshot make the job's own computing slower? Heat on a small grid, which never leaves the
 * cache, before the first snapshot and after it was committed.
 *
 *   CAIRN_DIR=DIR CAIRN_INTERVAL=off mpirun -n N bench_after
 *
 * Prints the samples "after" and "before", of the process for which the ratio is the worst. */
#include "bench.h"

#define SIDE   200
#define SWEEPS 2000

static double grid[2][SIDE][SIDE];

/* Of the processor: others may be at work on this machine. */
static double spent(void)
{
    struct timespec time;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (double)time.tv_sec + (double)time.tv_nsec * 1e-9;
}

static double compute(void)
{
    double begun = spent();

    for (int sweep = 0; sweep < SWEEPS; sweep++) {
        double(*from)[SIDE] = grid[sweep % 2];
        double(*to)[SIDE] = grid[1 - sweep % 2];

        for (int i = 1; i < SIDE - 1; i++) {
            for (int j = 1; j < SIDE - 1; j++) {
                to[i][j] = from[i][j] +
                           0.1 * (from[i - 1][j] + from[i + 1][j] + from[i][j - 1] + from[i][j + 1] - 4.0 * from[i][j]);
            }
        }
    }
    return spent() - begun;
}

int main(int argc, char **argv)
{
    cairn_process *process;
    cairn_snapshot_stats stats = {0};
    uint64_t shape[3] = {2, SIDE, SIDE};
    uint64_t sizes[64];
    double times[2];
    double *all = NULL;
    uint64_t step = 0;
    uint8_t committed = 0;

    if (cairn_init(&process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    if (cairn_count(process) > 64) {
        return cairn_leave(process, CAIRN_E_INVALID, "at most 64 processes");
    }
    for (int i = 0; i < SIDE; i++) {
        grid[0][i][0] = grid[1][i][0] = 1.0;
    }
    bench_must(process, cairn_protect_array(process, "grid", CAIRN_F64, 3, shape, grid, NULL), "protect");
    bench_must(process, cairn_restore(process, NULL), "restore");
    (void)compute(); /* the processor wakes up */
    times[1] = compute();
    bench_must(process, cairn_barrier(process), "barrier");
    if (cairn_id(process) == 0) {
        bench_must(process, cairn_snapshot(process), "snapshot");
    }
    while (!committed) {
        bench_must(process, cairn_safepoint(process, step++), "safepoint");
        cairn_snapshot_get_stats(process, &stats);
        committed = stats.committed > 0;
        bench_must(process, cairn_broadcast(process, 0, &committed, 1), "broadcast");
    }
    times[0] = compute();
    bench_must(process, cairn_gather(process, 0, times, sizeof times, (void **)&all, sizes), "gather");
    if (cairn_id(process) == 0) {
        uint32_t worst = 0;

        for (uint32_t i = 1; i < cairn_count(process); i++) {
            worst = all[2 * i] / all[2 * i + 1] > all[2 * worst] / all[2 * worst + 1] ? i : worst;
        }
        bench_sample("after", all[2 * worst]);
        bench_sample("before", all[2 * worst + 1]);
        free(all);
    }
    return cairn_leave(process, CAIRN_OK, NULL);
}
