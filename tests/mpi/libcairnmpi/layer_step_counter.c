/* Adds 1 in each of 100 steps, for step_counter.sh. With STARTS_AGAIN in the environment the loop
 * begins at step 1 also after a restore. Of the safe point's statuses only a stop is heeded.
 *
 * Half way it waits for a snapshot. Then rank 1 is killed with the argument "kill", and the job
 * stops with "stop". The second half is a loop of its own. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <inttypes.h>
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HALF  50
#define STEPS 100

static cairn_process *process;
static cairn_restored restored;
static uint64_t step = 1;
static uint64_t sum;

static void pass_safe_point(void)
{
    if (cairn_safepoint(process, step) == CAIRN_E_STOPPED) {
        exit(cairn_leave(process, CAIRN_E_STOPPED, "computing"));
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

static void interrupt(const char *how)
{
    cairn_snapshot_stats stats = {0};

    if (strcmp(how, "stop") == 0) {
        cairn_mpi_check(cairn_request_stop(process));
        return;
    }
    cairn_mpi_check(cairn_id(process) == 0 ? cairn_snapshot(process) : CAIRN_OK);
    for (; stats.committed == 0; step++) {
        pass_safe_point();
        cairn_snapshot_get_stats(process, &stats);
        MPI_Allreduce(MPI_IN_PLACE, &stats.committed, 1, MPI_UINT64_T, MPI_MIN, MPI_COMM_WORLD);
    }
    if (cairn_id(process) == 1) {
        (void)raise(SIGKILL);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    process = cairn_mpi_process();
    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "sum", CAIRN_U64, 0, NULL, &sum, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, &restored));
    if (getenv("STARTS_AGAIN") != NULL) {
        step = 1;
    }
    for (; sum < HALF; step++, sum++) {
        pass_safe_point();
    }
    if (!restored.restored && argc > 1) {
        interrupt(argv[1]);
    }
    for (; step <= STEPS || sum < STEPS; step++, sum++) {
        pass_safe_point();
    }
    if (cairn_id(process) == 0) {
        printf("sum %" PRIu64 "\n", sum);
    }
    return MPI_Finalize();
}
