/* plain_engine fifo|socket|port|stdio ADDRESS: an engine that a driver feeds with numbers. The ranks add
 * each to a total, by messages and through a shared window. Rank 0 logs the total, and answers with it
 * unless it reads a FIFO. A negative number makes the last rank fail in one of three ways. */
#include <arpa/inet.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

enum { ABORTS = -1, EXITS = -2, CRASHES = -3 };

static int call(const char *way, const char *address)
{
    const int is_local = strcmp(way, "socket") == 0;
    const struct sockaddr_in remote = {.sin_family = AF_INET,
                                       .sin_port = htons((uint16_t)strtol(address, NULL, 10)),
                                       .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    const int fd = socket(is_local ? AF_UNIX : AF_INET, SOCK_STREAM, 0);

    (void)snprintf(local.sun_path, sizeof local.sun_path, "%s", address);
    if (fd < 0 || (is_local ? connect(fd, (const struct sockaddr *)&local, sizeof local)
                            : connect(fd, (const struct sockaddr *)&remote, sizeof remote)) != 0) {
        perror(address);
        exit(1);
    }
    return fd;
}

static void append(const char *word, long number)
{
    FILE *log = fopen("log", "a");

    if (log == NULL || fprintf(log, "%s %ld\n", word, number) < 0 || fclose(log) != 0) {
        exit(1);
    }
}

static FILE *open_channel(const char *way, const char *address, int *replies)
{
    if (strcmp(way, "fifo") == 0) {
        return fopen(address, "r");
    }
    if (strcmp(way, "stdio") == 0) {
        *replies = 1;
        return stdin;
    }
    *replies = call(way, address);
    return fdopen(*replies, "r");
}

static long next_number(FILE *channel)
{
    char line[32];
    long number = channel != NULL && fgets(line, sizeof line, channel) != NULL ? strtol(line, NULL, 10) : 0;

    MPI_Bcast(&number, 1, MPI_LONG, 0, MPI_COMM_WORLD);
    return number;
}

static void fail_on(long number)
{
    if (number == ABORTS) {
        MPI_Abort(MPI_COMM_WORLD, 7);
    } else if (number == EXITS) {
        exit(3);
    } else if (number == CRASHES) {
        abort();
    }
}

int main(int argc, char **argv)
{
    static FILE *channel;
    int replies = -1;
    int rank = 0;
    int size = 0;
    long *total = NULL;
    MPI_Win window;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Win_allocate_shared(sizeof *total, 1, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&total, &window);
    *total = 0;
    total -= rank;
    if (rank == 0) {
        append("ranks", size);
        channel = open_channel(argv[1], argv[2], &replies);
    }
    for (long number; (number = next_number(channel)) != 0;) {
        fail_on(rank == size - 1 ? number : 0);
        MPI_Allreduce(MPI_IN_PLACE, &number, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
        if (rank == size - 1) {
            *total += number;
        }
        MPI_Win_fence(0, window);
        if (rank == 0) {
            append("total", *total);
            (void)dprintf(replies, "%ld\n", *total);
        }
    }
    if (rank == 0) {
        printf("the total is %ld\n", *total);
    }
    MPI_Win_free(&window);
    MPI_Finalize();
    return 0;
}
