/* plain_pool: all-to-alls of short and long pieces, which must start no thread. Then all ranks but
 * the first leave a message in its pool, and it takes them once the file `go` exists. The last rank
 * sends more than the pool holds, while the first waits for the second. */
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_MAX  (1 << 20)
#define LEFT_BYTES 40000

static int rank, size;

static void require(int holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "rank %d: %s\n", rank, what);
        exit(9);
    }
}

static void check(const char *data, int from, int bytes)
{
    require(data[0] == from + 1 && memcmp(data, data + 1, (size_t)bytes - 1) == 0, "a message is wrong");
}

static long count_threads(void)
{
    struct stat about;

    require(stat("/proc/self/task", &about) == 0, "there is no /proc");
    return (long)about.st_nlink - 2;
}

static void receive(char *data, int from, int bytes)
{
    MPI_Recv(data, bytes, MPI_BYTE, from, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    check(data, from, bytes);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    const long threads = count_threads();
    char *own = malloc((size_t)size * PIECE_MAX);
    char *got = malloc((size_t)size * PIECE_MAX);

    require(own != NULL && got != NULL, "no memory");
    memset(own, rank + 1, (size_t)size * PIECE_MAX);
    for (int piece = 1024; piece <= PIECE_MAX; piece *= 2) {
        MPI_Alltoall(own, piece, MPI_BYTE, got, piece, MPI_BYTE, MPI_COMM_WORLD);
        for (int from = 0; from < size; from++) {
            check(got + ((size_t)from * (size_t)piece), from, piece);
        }
    }
    require(count_threads() <= threads, "an all-to-all has started a thread");
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank > 0) {
        MPI_Send(own, LEFT_BYTES, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
    }
    (void)fputs("at the gate\n", stderr);
    while (access("go", F_OK) != 0) {
        (void)usleep(10000);
    }
    if (rank == size - 1) {
        MPI_Send(own, PIECE_MAX - 1, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
        MPI_Send(own, 1, MPI_BYTE, 1, 0, MPI_COMM_WORLD);
    } else if (rank == 1) {
        receive(got, size - 1, 1);
        MPI_Send(own, 1, MPI_BYTE, 0, 0, MPI_COMM_WORLD);
    } else if (rank == 0) {
        receive(got, size - 1, LEFT_BYTES);
        receive(got, 1, LEFT_BYTES);
        receive(got, 1, 1);
        for (int from = 2; from < size - 1; from++) {
            receive(got, from, LEFT_BYTES);
        }
        receive(got, size - 1, PIECE_MAX - 1);
        puts("all messages are right");
    }
    free(own);
    free(got);
    return MPI_Finalize();
}
