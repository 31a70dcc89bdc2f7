// A plain C++ program: threads that call MPI at once, OpenMP, exceptions, streams and commands.
// The argument is the number of steps.
#include <mpi.h>

#include <cmath>
#include <cstdlib>
#include <fstream>
#include <future>
#include <iostream>
#include <numeric>
#include <stdexcept>
#include <string>
#include <vector>

namespace
{

// Throws its result, so that the unwinder runs in restored threads.
void exchange(MPI_Comm comm, double value)
{
    MPI_Allreduce(MPI_IN_PLACE, &value, 1, MPI_DOUBLE, MPI_MAX, comm);
    throw std::range_error(std::to_string(value));
}

double caught(std::future<void> &task)
{
    try {
        task.get();
    } catch (const std::range_error &result) {
        return std::stod(result.what());
    }
    std::abort();
}

} // namespace

int main(int argc, char **argv)
{
    int level = 0;
    int rank = 0;
    MPI_Comm second = MPI_COMM_NULL;

    MPI_Init_thread(&argc, &argv, MPI_THREAD_MULTIPLE, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_dup(MPI_COMM_WORLD, &second);
    std::ofstream log("log." + std::to_string(rank));
    std::vector<double> cells(30000, rank + 1.0);

    for (int step = 0; step < std::stoi(argv[1]); step++) {
        auto sum =
            std::async(std::launch::async, exchange, MPI_COMM_WORLD, std::accumulate(cells.begin(), cells.end(), 0.0));
        auto last = std::async(std::launch::async, exchange, second, cells.back());
        const double shift = caught(sum) + caught(last);

#pragma omp parallel for
        for (size_t i = 0; i < cells.size(); i++) {
            cells[i] = std::sin(cells[i] + shift + static_cast<double>(i));
        }
        log << step << ' ' << shift << std::endl;
        if (rank == 0 && step % 50 == 0) {
            std::cout << step << ' ' << shift << std::endl;
            if (std::system("tail -n 1 log.0 | tee -a commands; sleep 0.02") != 0) {
                MPI_Abort(MPI_COMM_WORLD, 1);
            }
        }
    }
    MPI_Finalize();
}
