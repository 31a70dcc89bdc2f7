/* A plain MPI program that works as a filter, for the steps of generated job scripts.
 *
 *   plain_digest STREAM FILE GATE STATUS
 *
 * Rank 0 reads standard input in a few rounds. After each, the ranks combine a checksum of all that
 * was read, rank 0 prints it to STREAM (1 or 2), and the last rank appends it to FILE. Half way
 * through, rank 0 creates GATE.reached, and all ranks sleep until GATE.open exists. FILE and GATE
 * may be `-` for none. Rank 0 exits with STATUS. */
#include <inttypes.h>
#include <limits.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ROUNDS          6
#define BYTES_PER_ROUND 16 /* the last round reads the rest */

static void require(bool holds, const char *what)
{
    if (!holds) {
        perror(what);
        exit(9);
    }
}

static uint64_t add_input(uint64_t sum, long limit)
{
    for (int byte; limit > 0 && (byte = getchar()) != EOF; limit--) {
        sum = (sum ^ (uint64_t)byte) * UINT64_C(1099511628211);
    }
    require(!ferror(stdin), "standard input");
    return sum;
}

static void print_round(FILE *file, int round, uint64_t sum)
{
    require(fprintf(file, "round %d: %" PRIu64 "\n", round, sum) > 0 && fflush(file) == 0, "output");
}

static void wait_at_gate(const char *gate, int rank)
{
    char path[PATH_MAX];

    if (rank == 0) {
        (void)snprintf(path, sizeof path, "%s.reached", gate);
        FILE *mark = fopen(path, "w");
        require(mark != NULL && fclose(mark) == 0, path);
    }
    (void)snprintf(path, sizeof path, "%s.open", gate);
    while (access(path, F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
}

int main(int argc, char **argv)
{
    int rank;
    int count;
    uint64_t sum = 1;
    FILE *file = NULL;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &count);
    require(argc == 5, "usage");
    if (rank == count - 1 && strcmp(argv[2], "-") != 0) {
        file = fopen(argv[2], "a");
        require(file != NULL, argv[2]);
    }
    for (int round = 1; round <= ROUNDS; round++) {
        sum = rank == 0 ? add_input(sum, round < ROUNDS ? BYTES_PER_ROUND : LONG_MAX) : sum * 3;
        MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
        if (rank == 0) {
            print_round(strcmp(argv[1], "2") == 0 ? stderr : stdout, round, sum);
        }
        if (file != NULL) {
            print_round(file, round, sum);
        }
        if (round == ROUNDS / 2 && strcmp(argv[3], "-") != 0) {
            wait_at_gate(argv[3], rank);
        }
    }
    require(file == NULL || fclose(file) == 0, argv[2]);
    MPI_Finalize();
    return rank == 0 ? (int)strtol(argv[4], NULL, 10) : 0;
}
