/* Two ranks take a snapshot. Then rank 1 dies, while rank 0 is far ahead and passes safe points
 * without a pause, so that it learns of the recovery inside one. A snapshot that is requested right
 * after the rollback must not wait for that step. Rank 0 prints the step at which it is committed. */
#include "foundation/os/time.h"

#include <cairn/cairn.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#define FAR_STEP UINT64_C(1000000000)

static cairn_status take_snapshot(cairn_process *p, uint64_t *step)
{
    cairn_snapshot_stats before;
    cairn_snapshot_stats now;
    uint64_t committed = 0;

    cairn_snapshot_get_stats(p, &before);
    cairn_status status = cairn_barrier(p);

    status = status == CAIRN_OK && cairn_id(p) == 0 ? cairn_snapshot(p) : status;
    for (; status == CAIRN_OK && committed < cairn_count(p); ++*step) {
        status = cairn_safepoint(p, *step);
        cairn_sleep(0.002);
        cairn_snapshot_get_stats(p, &now);
        committed = now.last > before.last;
        status = status == CAIRN_OK ? cairn_allreduce(p, &committed, &committed, 1, CAIRN_U64, CAIRN_SUM) : status;
    }
    return status;
}

static cairn_status run_until_rollback(cairn_process *p, uint64_t *step)
{
    cairn_status status = take_snapshot(p, step);

    if (status == CAIRN_OK && cairn_id(p) == 1) {
        (void)raise(SIGKILL);
    }
    for (*step = FAR_STEP; status == CAIRN_OK; ++*step) {
        status = cairn_safepoint(p, *step);
    }
    return status == CAIRN_E_ROLLBACK ? cairn_recover(p, NULL) : status;
}

int main(int argc, char **argv)
{
    cairn_process *p = NULL;
    cairn_restored restored = {0};
    uint64_t step = 0;
    cairn_status status = cairn_init(&p, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    status = cairn_protect_replicated(p, "step", CAIRN_U64, 0, NULL, &step, NULL);
    status = status == CAIRN_OK ? cairn_restore(p, &restored) : status;
    status = status == CAIRN_OK && !restored.restored ? run_until_rollback(p, &step) : status;
    status = status == CAIRN_OK ? take_snapshot(p, &step) : status;
    if (status == CAIRN_OK && cairn_id(p) == 0) {
        printf("committed at step %" PRIu64 "\n", step);
    }
    return cairn_leave(p, status, "rewound");
}
