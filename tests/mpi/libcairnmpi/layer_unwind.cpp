/* A program in C++ that leaves a step by an exception when a process dies. The step has memory and
 * a request that destructors end. Process 1 kills itself as soon as there is a snapshot; all go on
 * in place, for some more steps. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <mpi.h>
#include <vector>

static int rank, size, freed;
static uint64_t step;
static double highest;

struct receive {
    MPI_Request request = MPI_REQUEST_NULL;
    ~receive()
    {
        MPI_Wait(&request, MPI_STATUS_IGNORE);
        freed++;
    }
};

static void compute(cairn_process *process)
{
    std::vector<double> out(100000, highest + rank), in(out.size());
    const timespec pause = {0, 1000000};
    cairn_snapshot_stats stats;
    receive left;

    MPI_Irecv(in.data(), static_cast<int>(in.size()), MPI_DOUBLE, (rank + size - 1) % size, 0, MPI_COMM_WORLD,
              &left.request);
    cairn_snapshot_get_stats(process, &stats);
    if (rank == 1 && cairn_incarnation(process) == 0 && stats.last > 0) {
        raise(SIGKILL);
    }
    MPI_Send(out.data(), static_cast<int>(out.size()), MPI_DOUBLE, (rank + 1) % size, 0, MPI_COMM_WORLD);
    MPI_Wait(&left.request, MPI_STATUS_IGNORE);
    MPI_Allreduce(&in[0], &highest, 1, MPI_DOUBLE, MPI_MAX, MPI_COMM_WORLD);
    nanosleep(&pause, nullptr);
    step++;
}

static cairn_status run(cairn_process *process)
{
    cairn_status status = CAIRN_OK;

    for (int more = 20; status == CAIRN_OK && more > 0; more -= cairn_incarnation(process) > 0) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK) {
            compute(process);
        }
    }
    return status;
}

int main(int argc, char **argv)
{
    bool done = false;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    cairn_process *process = cairn_mpi_process();
    cairn_status status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, nullptr, &step, nullptr);
    if (status == CAIRN_OK) {
        status = cairn_protect_replicated(process, "highest", CAIRN_F64, 0, nullptr, &highest, nullptr);
    }
    if (status == CAIRN_OK) {
        status = cairn_restore(process, nullptr);
    }
    cairn::throw_rollbacks();
    while (status == CAIRN_OK && !done) {
        try {
            status = run(process);
            done = true;
        } catch (const cairn::rollback &) {
            status = cairn_recover(process, nullptr);
        }
    }
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "computing");
    }
    if (rank == 0) {
        std::printf("%s, %s\n", highest == static_cast<double>(step * (size - 1)) ? "right" : "WRONG",
                    freed > 20 ? "all ended" : "NOT ALL ENDED");
    }
    MPI_Finalize();
}
