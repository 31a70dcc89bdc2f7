/* Ranks that sleep until they are killed. At each SIGHUP a rank adds a line to the file lines.RANK,
 * which it creates at the first one, and keeps open. Rank 0 prints a line when all are ready. */
#include "mpi.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    sigset_t hangup;
    char name[32];
    int received = 0;
    int rank = 0;
    int fd = -1;

    (void)sigemptyset(&hangup);
    (void)sigaddset(&hangup, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &hangup, NULL); /* before there are other threads */
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        (void)puts("all ranks are ready");
        (void)fflush(stdout);
    }
    (void)snprintf(name, sizeof name, "lines.%d", rank);
    while (sigwait(&hangup, &received) == 0) {
        if (fd < 0) {
            fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
        }
        mpi_must(write(fd, "line\n", 5) == 5, "a write");
    }
    return 1;
}
