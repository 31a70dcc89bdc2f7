/* plain_watched CASE: programs for transparent_watch.sh and transparent_trace.sh. The file `go` in the
 * working directory lets them continue.
 *
 *   slow      rank 0 waits for the file while the others wait for any rank; then all deadlock
 *   traffic   messages of all sizes go round until the file exists; after some rounds rank 0
 *             waits for the file `more`, with a message in flight
 *   burst     rank 0 sends BURST messages of 8 bytes to rank 1 */
#include <mpi.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BURST       40000 /* more than the ring of events holds */
#define PAUSE_ROUND 50

static int rank, size;

static void say(const char *text)
{
    (void)puts(text);
    (void)fflush(stdout);
}

static void await_file(const char *name)
{
    while (access(name, F_OK) != 0) {
        (void)usleep(20000);
    }
}

static void slow(void)
{
    if (rank == 0) {
        await_file("go");
    }
    for (int to = 1; rank == 0 && to < size; to++) {
        MPI_Send(NULL, 0, MPI_INT, to, 1, MPI_COMM_WORLD);
    }
    if (rank > 0) {
        MPI_Recv(NULL, 0, MPI_INT, MPI_ANY_SOURCE, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    say("released");
    MPI_Recv(NULL, 0, MPI_INT, (rank + 1) % size, 2, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
}

static void burst(void)
{
    double value = 0;

    for (int i = 0; i < BURST; i++) {
        if (rank == 0) {
            MPI_Send(&value, 1, MPI_DOUBLE, 1, 0, MPI_COMM_WORLD);
        } else if (rank == 1) {
            MPI_Recv(&value, 1, MPI_DOUBLE, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        }
    }
}

static void traffic(void)
{
    static const int sizes[] = {0, 8, 5000, 100000, 2 << 20};
    static char out[2 << 20];
    static char in[2 << 20];
    const int next = (rank + 1) % size;

    for (int round = 0, is_over = 0; !is_over; round++) {
        MPI_Sendrecv(out, sizes[round % 5], MPI_CHAR, next, 1, in, sizeof in, MPI_CHAR, MPI_ANY_SOURCE, 1,
                     MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Send(out, 1, MPI_CHAR, next, 2, MPI_COMM_WORLD);
        (void)usleep(2000);
        if (round == PAUSE_ROUND && rank == 0) {
            await_file("more");
            MPI_Recv(in, 1, MPI_CHAR, 1, 3, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        }
        MPI_Recv(in, 1, MPI_CHAR, MPI_ANY_SOURCE, 2, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        if (round == PAUSE_ROUND && rank == 1) {
            MPI_Send(out, 1, MPI_CHAR, 0, 3, MPI_COMM_WORLD);
            say("paused");
        }
        is_over = access("go", F_OK) == 0;
        MPI_Allreduce(MPI_IN_PLACE, &is_over, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    }
}

int main(int argc, char **argv)
{
    const char *const name = argc > 1 ? argv[1] : "";

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (strcmp(name, "slow") == 0) {
        slow();
    } else if (strcmp(name, "burst") == 0) {
        burst();
    } else {
        traffic();
    }
    return MPI_Finalize();
}
