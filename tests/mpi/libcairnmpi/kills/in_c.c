/* Killed at random moments, in C: after a death cairn_mpi_restore returns once more. */
#include "step.h"

#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static int64_t value;
static uint64_t step;

int main(int argc, char **argv)
{
    const uint64_t steps = strtoull(argv[1], NULL, 10);
    cairn_process *process;
    cairn_status status;
    int64_t sum;

    value = begin(&argc, &argv);
    process = cairn_mpi_process();
    status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "value", CAIRN_I64, 0, NULL, &value, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_mpi_restore(process, NULL);
    }
    while (status == CAIRN_OK && step < steps) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK) {
            value = advance(value, step);
            step++;
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    sum = sum_of_all(value);
    if (rank == 0) {
        printf("%d processes: %" PRId64 "\n", size, sum);
    }
    MPI_Finalize();
    return 0;
}
