/* Ranks that make no call of MPI for a long time.
 *
 *   mpi_idle first          two ranks: times a round trip for which rank 1 has waited 200 ms
 *   mpi_idle rest [window]  all ranks exchange messages, print a line, and sleep until they get SIGHUP;
 *                           with a window, rank 0 then reads that of each other rank, which may sleep on
 *
 * To Cairn a rank that sleeps is like one that computes, and it needs no core. */
#include "mpi.h"

#include <signal.h>
#include <stdbool.h>

enum { TRIPS = 9, EXCHANGES = 50 };
#define WAIT_SECONDS 0.2

static int rank, size;

static int compare(const void *left, const void *right)
{
    const double a = *(const double *)left;
    const double b = *(const double *)right;

    return (a > b) - (a < b);
}

static double round_trip(int number)
{
    const double began = MPI_Wtime();
    int got = -1;

    if (rank == 0) {
        MPI_Send(&number, 1, MPI_INT, 1, 0, MPI_COMM_WORLD);
    }
    MPI_Recv(&got, 1, MPI_INT, 1 - rank, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    if (rank == 1) {
        MPI_Send(&got, 1, MPI_INT, 0, 0, MPI_COMM_WORLD);
    }
    mpi_must(got == number, "a round trip");
    return MPI_Wtime() - began;
}

/* The waits differ a little, so that they do not all end in the same phase of a sleep. */
static void time_first_message(void)
{
    double took[TRIPS];

    for (int i = 0; i < 20 * EXCHANGES; i++) {
        (void)round_trip(i);
    }
    for (int i = 0; i < TRIPS; i++) {
        const double until = MPI_Wtime() + (WAIT_SECONDS * (1 + (0.003 * i)));

        while (rank == 0 && MPI_Wtime() < until) {
        }
        took[i] = round_trip(i);
    }
    qsort(took, TRIPS, sizeof *took, compare);
    mpi_took("round trip after a wait of 200 ms", took[TRIPS / 2]);
}

static void exchange(void)
{
    for (int i = 0; i < EXCHANGES; i++) {
        const int before = (rank + size - 1) % size;
        int got = -1;

        MPI_Sendrecv(&rank, 1, MPI_INT, (rank + 1) % size, 0, &got, 1, MPI_INT, before, 0, MPI_COMM_WORLD,
                     MPI_STATUS_IGNORE);
        mpi_must(got == before, "an exchange");
    }
}

static void read_others(MPI_Win window)
{
    const double began = MPI_Wtime();

    for (int other = 1; other < size; other++) {
        int got = -1;

        MPI_Win_lock(MPI_LOCK_SHARED, other, 0, window);
        MPI_Get(&got, 1, MPI_INT, other, 0, 1, MPI_INT, window);
        MPI_Win_unlock(other, window);
        mpi_must(got == other, "MPI_Get");
    }
    mpi_took("read", MPI_Wtime() - began);
    (void)fflush(stdout);
}

static void rest(const sigset_t *hangup, bool has_window)
{
    MPI_Win window = MPI_WIN_NULL;
    int received = 0;

    if (has_window) {
        MPI_Win_create(&rank, sizeof rank, sizeof rank, MPI_INFO_NULL, MPI_COMM_WORLD, &window);
    }
    exchange();
    printf("rank %d rests\n", rank);
    (void)fflush(stdout);
    mpi_must(sigwait(hangup, &received) == 0, "sigwait");
    if (has_window && rank == 0) {
        read_others(window);
    }
    exchange();
    if (has_window) {
        MPI_Win_free(&window);
    }
}

int main(int argc, char **argv)
{
    sigset_t hangup;

    (void)sigemptyset(&hangup);
    (void)sigaddset(&hangup, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &hangup, NULL); /* before there are other threads */
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (argc == 2 && strcmp(argv[1], "first") == 0 && size == 2) {
        time_first_message();
    } else {
        mpi_must(argc >= 2 && strcmp(argv[1], "rest") == 0, "the arguments");
        rest(&hangup, argc > 2);
    }
    MPI_Finalize();
    return 0;
}
