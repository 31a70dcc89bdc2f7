/* Floods of short messages, in the ways in which programs make them. Each sample is the time of the
 * whole job for one message.
 *
 *   mpi_flood [NAME...]     only these floods */
#include "mpi.h"

/* These count the messages from each sender to each of its receivers. */
enum { MESSAGES = 10000, BURST = 100, REQUESTS = 250 };

static int rank, size;

static void send_number(long number, int to)
{
    MPI_Send(&number, 1, MPI_LONG, to, 0, MPI_COMM_WORLD);
}

/* `next` has the number that is due from each rank. */
static void receive_number(long *next, int from)
{
    MPI_Status status;
    long number;

    MPI_Recv(&number, 1, MPI_LONG, from, 0, MPI_COMM_WORLD, &status);
    mpi_must(number == next[status.MPI_SOURCE]++, "a flood");
}

static void send_to_first(void)
{
    for (long i = 0; rank != 0 && i < MESSAGES; i++) {
        send_number(i, 0);
    }
}

/* These return the number of messages in the whole job. */

static long to_one_from_any(long *next)
{
    send_to_first();
    for (long i = 0; rank == 0 && i < (size - 1L) * MESSAGES; i++) {
        receive_number(next, MPI_ANY_SOURCE);
    }
    return (size - 1L) * MESSAGES;
}

static long to_one_in_turn(long *next)
{
    send_to_first();
    for (long i = 0; rank == 0 && i < (size - 1L) * MESSAGES; i++) {
        receive_number(next, 1 + (int)(i % (size - 1)));
    }
    return (size - 1L) * MESSAGES;
}

static long to_all(long *next, int burst)
{
    for (long first = 0; first < MESSAGES; first += burst) {
        for (long i = 0; i < (long)burst * size; i++) {
            send_number(first + (i / size), (int)((rank + i) % size));
        }
        for (long i = 0; i < (long)burst * size; i++) {
            receive_number(next, (int)(i % size));
        }
    }
    return (long)size * size * MESSAGES;
}

static long to_all_one_by_one(long *next)
{
    return to_all(next, 1);
}

static long to_all_in_bursts(long *next)
{
    return to_all(next, BURST);
}

/* Every rank sends everything before it receives, which relies on buffering. */
static long to_all_before_receiving(long *next)
{
    for (long i = 0; i < (long)MESSAGES * size; i++) {
        send_number(i / size, (int)((rank + i) % size));
    }
    for (long i = 0; i < (long)MESSAGES * size; i++) {
        receive_number(next, MPI_ANY_SOURCE);
    }
    return (long)size * size * MESSAGES;
}

static long to_all_with_requests(long *next)
{
    const int count = REQUESTS * size;
    long *numbers = mpi_memory((size_t)count * sizeof *numbers);
    MPI_Request *requests = mpi_memory((size_t)count * sizeof(MPI_Request));

    for (long first = 0; first < MESSAGES; first += REQUESTS) {
        for (int i = 0; i < count; i++) {
            numbers[i] = first + (i / size);
            MPI_Isend(&numbers[i], 1, MPI_LONG, (rank + i) % size, 0, MPI_COMM_WORLD, &requests[i]);
        }
        for (int i = 0; i < count; i++) {
            receive_number(next, i % size);
        }
        MPI_Waitall(count, requests, MPI_STATUSES_IGNORE);
    }
    free((void *)requests);
    free(numbers);
    return (long)size * size * MESSAGES;
}

static long to_all_with_probes(long *next)
{
    const long count = (long)MESSAGES * size;

    for (long sent = 0, received = 0; sent < count || received < count;) {
        MPI_Status status;
        int has_message;

        if (sent < count) {
            send_number(sent / size, (int)((rank + sent) % size));
            sent++;
        }
        MPI_Iprobe(MPI_ANY_SOURCE, 0, MPI_COMM_WORLD, &has_message, &status);
        if (has_message) {
            receive_number(next, status.MPI_SOURCE);
            received++;
        }
    }
    return size * count;
}

static const struct {
    const char *name;
    long (*run)(long *next);
} floods[] = {{"to one rank, from any source", to_one_from_any},
              {"to one rank, from each in turn", to_one_in_turn},
              {"to all, one by one", to_all_one_by_one},
              {"to all, in bursts", to_all_in_bursts},
              {"to all, before any receive", to_all_before_receiving},
              {"to all, with requests", to_all_with_requests},
              {"to all, with probes", to_all_with_probes}};

static int is_chosen(const char *name, int argc, char **argv)
{
    int at = 1;

    while (at < argc && strcmp(argv[at], name) != 0) {
        at++;
    }
    return argc == 1 || at < argc;
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    mpi_must(size > 1, "the number of ranks");
    for (size_t i = 0; i < sizeof floods / sizeof *floods; i++) {
        if (is_chosen(floods[i].name, argc, argv)) {
            long *next = mpi_memory((size_t)size * sizeof *next);

            MPI_Barrier(MPI_COMM_WORLD);
            const double began = MPI_Wtime();
            const long messages = floods[i].run(next);

            MPI_Barrier(MPI_COMM_WORLD);
            mpi_took(floods[i].name, (MPI_Wtime() - began) / (double)messages);
            free(next);
        }
    }
    MPI_Finalize();
    return 0;
}
