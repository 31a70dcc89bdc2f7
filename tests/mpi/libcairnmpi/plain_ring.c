/* An MPI program that knows nothing of Cairn: numbers go round a ring until FILE is there, and at
 * least ROUNDS times.
 *
 *   plain_ring ROUNDS [FILE [crash | exit | abort | again | plugin]]
 *
 * Process 0 prints the arguments and the sum of the first ROUNDS. In the end process 1 may crash,
 * end with status 7, call MPI_Abort with 0, or return 75 after MPI_Finalize. Or all call what their
 * symbols do not show, as a plugin does. */
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int go_on(int round, int rounds, const char *file, int rank)
{
    int more = round < rounds || (file != NULL && access(file, F_OK) != 0);

    if (round >= rounds && rank == 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    MPI_Bcast(&more, 1, MPI_INT, 0, MPI_COMM_WORLD);
    return more;
}

_Noreturn static void end_badly(const char *how)
{
    if (strcmp(how, "crash") == 0) {
        abort();
    }
    if (strcmp(how, "abort") == 0) {
        MPI_Abort(MPI_COMM_WORLD, 0);
    }
    exit(7);
}

static void open_port(char *port)
{
    int (*open)(MPI_Info, char *);

    *(void **)&open = dlsym(RTLD_DEFAULT, "MPI_Open_port");
    if (open == NULL || open(MPI_INFO_NULL, port) != MPI_SUCCESS) {
        exit(8);
    }
}

int main(int argc, char **argv)
{
    const int rounds = argc > 1 ? (int)strtol(argv[1], NULL, 10) : 0;
    const int again = argc == 4 && strcmp(argv[3], "again") == 0;
    int rank, size;
    long sum = 0, all = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    for (int round = 0; go_on(round, rounds, argc > 2 ? argv[2] : NULL, rank); round++) {
        long mine = rank + round, theirs = 0;

        MPI_Sendrecv(&mine, 1, MPI_LONG, (rank + 1) % size, 0, &theirs, 1, MPI_LONG, (rank + size - 1) % size, 0,
                     MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        sum += round < rounds ? theirs : 0;
    }
    if (argc == 4 && strcmp(argv[3], "plugin") == 0) {
        static char port[MPI_MAX_PORT_NAME];

        open_port(port);
    } else if (argc == 4 && rank == 1 && !again) {
        end_badly(argv[3]);
    }
    MPI_Reduce(&sum, &all, 1, MPI_LONG, MPI_SUM, 0, MPI_COMM_WORLD);
    if (rank == 0) {
        for (int i = 1; i < argc; i++) {
            printf("[%s] ", argv[i]);
        }
        printf("%d processes: %ld\n", size, all);
    }
    MPI_Finalize();
    return again && rank == 1 ? 75 : 0;
}
