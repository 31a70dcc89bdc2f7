#!/usr/bin/env bash
# MPI_Finalize need not wait for the other ranks, and under `srun --mpi=pmix` it may not. A rank that
# is slow at its end must then send nothing to one that has gone, or Open MPI prints a warning.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
[[ $(mpirun --version 2>&1) == *'Open MPI'* ]] || skip "the options are those of Open MPI"
cd "$room" || exit

# The ranks are paused in turn. So both announce their end unaware of the other, and the slow one
# answers when the other could have left.
mpicc -x c - -o late -L "$build/src" -lcairnmpi "-Wl,-rpath,$build/src" <<'C' || give_up "compiling"
#include <mpi.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    const int slow = atoi(argv[1]);
    int pid = getpid(), rank;
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Bcast(&pid, 1, MPI_INT, slow, MPI_COMM_WORLD);
    if (rank == slow) {
        usleep(100000);
    } else if (fork() == 0) {
        const int other = getppid();
        closefrom(0);
        kill(other, SIGSTOP);
        usleep(300000);
        kill(pid, SIGSTOP);
        kill(other, SIGCONT);
        usleep(500000);
        _exit(kill(pid, SIGCONT));
    } else {
        usleep(200000);
    }
    return MPI_Finalize();
}
C

for slow in 0 1; do
    CAIRN_SHARED_MEMORY=0 run mpirun --allow-run-as-root --oversubscribe -n 2 --mca async_mpi_finalize 1 \
        --mca pml ob1 --mca btl tcp,self --mca btl_tcp_if_include lo ./late "$slow"
    expect_code 0 "rank $slow is slow"
    expect_no_text "$err" . "rank $slow is slow"
done
report
