// Writes C++ streams and never flushes them, for undo_languages.sh.
#include <cairn/mpi.h>
#include <fstream>
#include <iostream>
#include <memory>
#include <mpi.h>

extern "C" int protect_step(cairn_process *process, uint64_t *step);
extern "C" int pass_step(cairn_process *process, uint64_t step, uint64_t steps);

int main(int argc, char **argv)
{
    constexpr uint64_t steps = 100;
    static uint64_t step;
    static std::ofstream appended;
    int rank = 0;

    std::ios::sync_with_stdio(false);
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    const std::string suffix = "." + std::to_string(rank);
    std::ofstream series("series" + suffix);
    const auto on_heap = std::make_unique<std::fstream>("heap" + suffix, std::ios::out | std::ios::binary);

    appended.open("appended" + suffix, std::ios::app);
    series << "# header\n";
    appended << "# header\n";
    if (rank == 0) {
        std::cout << "banner\n";
    }
    if (protect_step(cairn_mpi_process(), &step) != 0) {
        return 9;
    }
    for (; step < steps; step++) {
        if (pass_step(cairn_mpi_process(), step, steps) != 0) {
            return 9;
        }
        series << step << " at " << series.tellp() << '\n';
        appended << step << '\n';
        *on_heap << step << '\n';
        if (rank == 0) {
            std::cout << "step " << step << '\n';
        }
        MPI_Barrier(MPI_COMM_WORLD);
    }
    MPI_Finalize();
    return 0;
}
