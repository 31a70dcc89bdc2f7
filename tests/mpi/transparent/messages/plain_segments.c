/* A plain MPI program whose ranks access each other's windows of MPI_Win_allocate without a pause.
 * It fails a check if a restore loses an access, repeats one, or continues one on the wrong host.
 *
 *     plain_segments
 *
 * It runs until the file `finish` exists, and only reads while the file `read` does. Rank 0 prints
 * a line for each round. After the first, each rank prints how many ranks' memories it has
 * mapped. */
#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { WORDS = 1 << 16, STEPS = 40 };

/* What one origin has in the window of each rank. */
typedef struct area {
    uint64_t count;
    uint64_t words[WORDS];
} area;

static int rank;
static int size;

static void require(bool is_right, const char *what)
{
    if (!is_right) {
        (void)fprintf(stderr, "segments: wrong %s\n", what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static MPI_Win allocate(size_t bytes, void *memory)
{
    MPI_Win window;
    void *base;

    MPI_Win_allocate((MPI_Aint)bytes, 1, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&base, &window);
    memset(base, 0, bytes);
    memcpy(memory, (const void *)&base, sizeof base);
    MPI_Barrier(MPI_COMM_WORLD);
    return window;
}

/* The target must have exactly what this rank's earlier steps have left there. */
static void step(MPI_Win window, int target, uint64_t number)
{
    static uint64_t words[WORDS];
    const MPI_Aint at = (MPI_Aint)((size_t)rank * sizeof(area));
    const MPI_Aint words_at = at + (MPI_Aint)sizeof(uint64_t);
    const uint64_t one = 1;
    uint64_t count = 0;

    MPI_Fetch_and_op(&one, &count, MPI_UINT64_T, target, at, MPI_SUM, window);
    MPI_Get(words, WORDS, MPI_UINT64_T, target, words_at, WORDS, MPI_UINT64_T, window);
    MPI_Win_flush(target, window);
    require(count == number, "count");
    for (size_t i = 0; i < WORDS; i += 64) {
        require(words[i] == number, "word");
        words[i] = number + 1;
    }
    MPI_Put(words, WORDS, MPI_UINT64_T, target, words_at, WORDS, MPI_UINT64_T, window);
    MPI_Win_flush(target, window);
}

/* Nearly any moment of this lies in an access. */
static void read_on_request(MPI_Win window, uint64_t number)
{
    static uint64_t words[WORDS];
    const MPI_Aint at = (MPI_Aint)(((size_t)rank * sizeof(area)) + sizeof(uint64_t));
    const int target = (rank + 1) % size;

    for (bool is_first = true; access("read", F_OK) == 0; is_first = false) {
        MPI_Get(words, WORDS, MPI_UINT64_T, target, at, WORDS, MPI_UINT64_T, window);
        MPI_Win_flush(target, window);
        require(words[0] == number && words[WORDS - 64] == number, "word that is read again");
        if (is_first) {
            (void)puts("reading");
            (void)fflush(stdout);
        }
    }
}

/* A short-lived window, in the range that the last one had. All ranks contend for one lock. */
static void churn(void)
{
    const uint64_t one = 1;
    uint64_t *sum;
    MPI_Win window = allocate(sizeof *sum, (void *)&sum);

    MPI_Win_fence(0, window);
    for (int i = 0; i < STEPS * size; i++) {
        MPI_Accumulate(&one, 1, MPI_UINT64_T, i / STEPS, 0, 1, MPI_UINT64_T, MPI_SUM, window);
    }
    MPI_Win_fence(0, window);
    require(*sum == (uint64_t)STEPS * (uint64_t)size, "sum");
    MPI_Win_free(&window);
}

/* The mappings of Cairn's memory for windows that have the size of the long-lived window. */
static int count_segments(void)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[512];
    int count = 0;

    require(maps != NULL, "maps");
    while (fgets(line, sizeof line, maps) != NULL) {
        char *end;
        const uint64_t start = strtoull(line, &end, 16);
        const uint64_t bytes = strtoull(end + 1, NULL, 16) - start;

        count += strstr(line, "cairn-windows") != NULL && bytes / sizeof(area) == (uint64_t)size;
    }
    (void)fclose(maps);
    return count;
}

int main(int argc, char **argv)
{
    area *areas;
    uint64_t number = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Win window = allocate((size_t)size * sizeof *areas, (void *)&areas);

    for (int ends = 0; !ends; MPI_Bcast(&ends, 1, MPI_INT, 0, MPI_COMM_WORLD)) {
        MPI_Win_lock_all(MPI_MODE_NOCHECK, window);
        for (int i = 0; i < STEPS; i++, number++) {
            for (int target = 0; target < size; target++) {
                step(window, target, number);
            }
        }
        read_on_request(window, number);
        MPI_Win_unlock_all(window);
        if (number == STEPS) {
            printf("mapped %d\n", count_segments());
        }
        churn();
        if (rank == 0) {
            printf("round %d\n", (int)(number / STEPS));
            ends = access("finish", F_OK) == 0;
        }
        (void)fflush(stdout);
    }
    for (int origin = 0; origin < size; origin++) {
        require(areas[origin].count == number && areas[origin].words[0] == number, "memory at the end");
    }
    MPI_Win_free(&window);
    return MPI_Finalize();
}
