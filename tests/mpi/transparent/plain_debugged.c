/* A crash that needs two ranks, for `cairn debug`. Rank 0 sends one number before the file `gate`
 * exists, and another afterwards. Rank 1 receives both only then, and their sum leads it astray.
 *
 *   plain_debugged [EARLY [LATE]]
 *
 * Rank 0 also appends to these files, before and after the gate. */
#include <mpi.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static int cells[4];

static void append(const char *path, const char *line)
{
    FILE *const file = fopen(path, "a");

    if (file == NULL || fputs(line, file) < 0 || fclose(file) != 0) {
        MPI_Abort(MPI_COMM_WORLD, 3);
    }
}

static void *stand_by(void *unused)
{
    while (pause() != 0) {
    }
    return unused;
}

static void await_gate(int rank)
{
    printf("rank %d waits\n", rank);
    (void)fflush(stdout);
    while (access("gate", F_OK) != 0) {
        (void)usleep(20000);
    }
}

static void send_both(const char *early, const char *late)
{
    const int numbers[] = {40, 2};

    MPI_Send(&numbers[0], 1, MPI_INT, 1, 0, MPI_COMM_WORLD);
    append(early, "early\n");
    await_gate(0);
    append(early, "after the gate\n");
    append(late, "late\n");
    (void)unlink("doomed");
    MPI_Send(&numbers[1], 1, MPI_INT, 1, 0, MPI_COMM_WORLD);
}

static void count_in(int index)
{
    int *volatile cell = index < 4 ? &cells[index] : NULL;

    *cell += 1; /* NOLINT(clang-analyzer-core.NullDereference): this is the crash */
}

int main(int argc, char **argv)
{
    int rank = 0;
    int first = 0;
    int second = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (rank == 0) {
        send_both(argc > 1 ? argv[1] : "history", argc > 2 ? argv[2] : "result");
    } else {
        pthread_t helper;

        (void)pthread_create(&helper, NULL, stand_by, NULL);
        await_gate(rank);
        MPI_Recv(&first, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Recv(&second, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        count_in(first + second);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_Finalize();
    return 0;
}
