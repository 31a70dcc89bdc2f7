/* A plain MPI program whose ranks work in shared windows, without calls of MPI in between. A
 * restore that combines memory and ranks of different moments makes it fail a check, or hang.
 *
 *     plain_windows ROUNDS GROUP
 *
 * Each GROUP consecutive ranks share windows. While the file wait.start exists, the ranks
 * wait before the first window; while wait.middle does, after half of the rounds. */
#include "held.h"

#include <mpi.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { WORDS = 300007, TURNS = 8 };

typedef struct board {
    _Atomic uint64_t turn;
    _Atomic uint64_t added;
    uint64_t words[WORDS]; /* each has its index plus the turn */
} board;

static MPI_Comm group;
static int rank;
static int size;

static void require(bool is_right, const char *what)
{
    if (!is_right) {
        (void)fprintf(stderr, "windows: wrong %s\n", what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static void wait_while(const char *file)
{
    while (access(file, F_OK) == 0) {
        (void)usleep(10000);
    }
}

/* The memory of all ranks, of which one has `bytes` and the others none. */
static void *allocate(size_t bytes, int holder, MPI_Comm comm, MPI_Win *window)
{
    MPI_Aint found;
    int own;
    int unit;
    void *memory;

    MPI_Comm_rank(comm, &own);
    MPI_Win_allocate_shared(own == holder ? (MPI_Aint)bytes : 0, 1, MPI_INFO_NULL, comm, (void *)&memory, window);
    MPI_Win_shared_query(*window, holder, &found, &unit, (void *)&memory);
    return memory;
}

/* The ranks update all words in turn, and count their waiting both privately and in the window. */
static void take_turns(board *shared, uint64_t round, uint64_t *added)
{
    for (uint64_t i = 0; i < TURNS; i++) {
        const uint64_t turn = (((round * TURNS) + i) * (uint64_t)size) + (uint64_t)rank;

        while (shared->turn != turn) {
            require(shared->turn <= turn, "turn");
            shared->added++;
            ++*added;
            (void)sched_yield();
        }
        for (uint64_t at = 0; at < WORDS; at++) {
            require(shared->words[at] == (turn == 0 ? 0 : at + turn), "word");
            shared->words[at] = at + turn + 1;
        }
        shared->turn++;
    }
}

/* Windows come and go, in ranges that earlier ones had, and with another first sharer each time. */
static void churn(int round)
{
    for (int i = 0; i < 4; i++) {
        const size_t count = 1 + ((size_t)(round + i) * 977 % 5000);
        const uint64_t one = 1;
        MPI_Comm rotated;
        MPI_Win window;

        MPI_Comm_split(group, 0, (rank + round + i) % size, &rotated);
        _Atomic uint64_t *sums = allocate((count + 1) * sizeof *sums, i % size, rotated, &window);

        for (size_t at = 0; at < count; at++) {
            sums[at] += (uint64_t)rank + 1;
        }
        MPI_Win_lock(MPI_LOCK_SHARED, i % size, 0, window);
        MPI_Accumulate(&one, 1, MPI_UINT64_T, i % size, (MPI_Aint)(count * sizeof one), 1, MPI_UINT64_T, MPI_SUM,
                       window);
        MPI_Win_unlock(i % size, window);
        MPI_Barrier(rotated);
        for (size_t at = 0; at < count; at++) {
            require(sums[at] == (uint64_t)size * ((uint64_t)size + 1) / 2, "sum in a new window");
        }
        require(sums[count] == (uint64_t)size, "result of MPI_Accumulate");
        MPI_Win_free(&window);
        MPI_Comm_free(&rotated);
    }
}

int main(int argc, char **argv)
{
    MPI_Win window;
    uint64_t added = 0;
    int world_rank;

    MPI_Init(&argc, &argv);
    require(argc == 3, "arguments");
    const int rounds = (int)strtol(argv[1], NULL, 10);

    MPI_Comm_rank(MPI_COMM_WORLD, &world_rank);
    MPI_Comm_split(MPI_COMM_WORLD, world_rank / (int)strtol(argv[2], NULL, 10), 0, &group);
    MPI_Comm_rank(group, &rank);
    MPI_Comm_size(group, &size);
    wait_while("wait.start");
    board *shared = allocate(sizeof *shared, 0, group, &window);

    for (int round = 0; round < rounds || is_held(); round++) {
        take_turns(shared, (uint64_t)round, &added);
        churn(round);
        if (world_rank == 0 && round < rounds && (round % 10 == 0 || round == rounds / 2)) {
            printf("round %d\n", round);
            (void)fflush(stdout);
        }
        if (round == rounds / 2) {
            wait_while("wait.middle");
        }
    }
    MPI_Allreduce(MPI_IN_PLACE, &added, 1, MPI_UINT64_T, MPI_SUM, group);
    require(shared->added == added, "count");
    MPI_Win_free(&window);
    MPI_Finalize();
    return 0;
}
