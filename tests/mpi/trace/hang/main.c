/* hang [FLAG FIFO]: four ranks deadlock in exchange.c. With arguments they are first held, each in
 * another way, until the file FLAG exists and FIFO has been opened and closed. */
#include <fcntl.h>
#include <mpi.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int exchange(int rank, int size);

static __attribute__((noinline)) void compute(const char *flag)
{
    while (access(flag, F_OK) != 0) {
        for (volatile int i = 0; i < 10000000; i++) { /* line: compute */
        }
    }
}

static void hold(int rank, const char *flag, const char *fifo)
{
    int word = 0;

    if (rank == 0) {
        compute(flag);
        MPI_Send(&word, 1, MPI_INT, 1, 4711, MPI_COMM_WORLD);
    } else if (rank == 1) {
        MPI_Recv(&word, 1, MPI_INT, 0, 4711, MPI_COMM_WORLD, MPI_STATUS_IGNORE); /* line: recv */
    } else if (rank == 2) { /* any signal that is handled would interrupt this call */
        if (poll(&(struct pollfd){.fd = open(fifo, O_RDONLY | O_NONBLOCK), .events = POLLIN}, 1, -1) != 1) {
            MPI_Abort(MPI_COMM_WORLD, 1);
        }
    }
    MPI_Barrier(MPI_COMM_WORLD); /* line: barrier */
}

int main(int argc, char **argv)
{
    int rank;
    int size;
    int provided;

    MPI_Init_thread(&argc, &argv, getenv("HANG_THREADS") != NULL ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE, &provided);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (argc > 2) {
        hold(rank, argv[1], argv[2]);
    }
    printf("%d\n", exchange(rank, size)); /* line: exchange */
    return MPI_Finalize();
}
