/* Killed at random moments, in C++: a death is an exception. */
#include "step.h"

#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <cstdio>
#include <cstdlib>

static int64_t value;
static uint64_t step;

static cairn_status run(cairn_process *process, uint64_t steps)
{
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && step < steps) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK) {
            value = advance(value, step);
            step++;
        }
    }
    if (status == CAIRN_OK) {
        const int64_t sum = sum_of_all(value);

        if (rank == 0) {
            std::printf("%d processes: %lld\n", size, static_cast<long long>(sum));
        }
    }
    return status;
}

int main(int argc, char **argv)
{
    const uint64_t steps = std::strtoull(argv[1], nullptr, 10);
    bool done = false;

    value = begin(&argc, &argv);
    cairn_process *process = cairn_mpi_process();
    cairn_status status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, nullptr, &step, nullptr);
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "value", CAIRN_I64, 0, nullptr, &value, nullptr);
    }
    if (status == CAIRN_OK) {
        status = cairn_restore(process, nullptr);
    }
    cairn::throw_rollbacks();
    while (status == CAIRN_OK && !done) {
        try {
            status = run(process, steps);
            done = true;
        } catch (const cairn::rollback &) {
            status = cairn_recover(process, nullptr);
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    MPI_Finalize();
    return 0;
}
