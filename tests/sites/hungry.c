/* A job of a known size, for tests of memory limits.
 *
 *   hungry GATE LATER_MIB MIB...
 *
 * Rank R fills the R-th MIB (or the last) with numbers that do not compress, and changes them all
 * the time. When GATE.grow exists, every rank takes LATER_MIB more as scratch space. SIGURG
 * does the same, and is forgotten by a rollback. When GATE exists, the job checks every number,
 * prints "whole", and ends. With UNUSED_MIB in the environment, it also protects an array of that
 * size which it never touches. */
#include <mpi.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

#define STRIDE 65521 /* words between those that one step changes */
enum { GROW = 1, END = 2 };

static uint64_t step, words, *field;
static char *volatile scratch;
static volatile sig_atomic_t is_urged;

static void urge(int signal)
{
    is_urged = signal;
}

static void *allocate(size_t bytes)
{
    void *memory = malloc(bytes);

    if (memory == NULL) {
        (void)fprintf(stderr, "hungry: no memory for %zu bytes\n", bytes);
        MPI_Abort(MPI_COMM_WORLD, 9);
        abort();
    }
    return memory;
}

static uint64_t next_number(uint64_t x)
{
    return (x * 6364136223846793005U) + 1442695040888963407U;
}

static bool is_whole(int rank)
{
    uint64_t x = (uint64_t)rank;

    for (uint64_t i = 0; i < words; i++) {
        x = next_number(x);
        if (field[i] != x + (i % STRIDE == 0 ? step : 0)) {
            return false;
        }
    }
    return true;
}

static int read_orders(const char *gate, int rank)
{
    char grow[4096];
    int orders = 0;
    int agreed = 0;

    (void)snprintf(grow, sizeof grow, "%s.grow", gate);
    if (rank == 0) {
        orders = (access(gate, F_OK) == 0 ? END : 0) | (access(grow, F_OK) == 0 ? GROW : 0);
    }
    MPI_Allreduce(&orders, &agreed, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    return agreed;
}

static void compute(const char *gate, int rank, size_t later)
{
    static bool has_begun;

    for (int orders = 0; (orders & END) == 0; step++) {
#ifdef NAMED
        const cairn_status status = cairn_safepoint(cairn_mpi_process(), step);

        if (status != CAIRN_OK) {
            exit(cairn_leave(cairn_mpi_process(), status, "computing"));
        }
#endif
        orders = read_orders(gate, rank);
        if (rank == 0 && !has_begun) {
            (void)fputs("computing\n", stderr);
            has_begun = true;
        }
        if (((orders & GROW) != 0 || is_urged) && later > 0 && scratch == NULL) {
            scratch = memset(allocate(later), 1, later);
            (void)fprintf(stderr, "rank %d has grown\n", rank);
        }
        for (uint64_t i = 0; i < words; i += STRIDE) {
            field[i]++;
        }
        (void)usleep(20000);
    }
}

int main(int argc, char **argv)
{
    int rank = 0;
    int all = 0;

    (void)signal(SIGURG, urge);
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    words = strtoull(argv[3 + rank < argc ? 3 + rank : argc - 1], NULL, 10) << 17;
    field = allocate(words * sizeof *field);
    for (uint64_t i = 0, x = (uint64_t)rank; i < words; i++) {
        field[i] = x = next_number(x);
    }
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_array(process, "field", CAIRN_U64, 1, &words, field, NULL));
    const char *unused_mib = getenv("UNUSED_MIB");
    const uint64_t unused = unused_mib != NULL ? strtoull(unused_mib, NULL, 10) << 20 : 0;

    if (unused > 0) {
        cairn_mpi_check(cairn_protect_array(process, "unused", CAIRN_U8, 1, &unused, allocate(unused), NULL));
    }
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    compute(argv[1], rank, strtoull(argv[2], NULL, 10) << 20);
    const int whole = is_whole(rank);

    MPI_Allreduce(&whole, &all, 1, MPI_INT, MPI_MIN, MPI_COMM_WORLD);
    if (rank == 0) {
        puts(all ? "whole" : "DAMAGED");
    }
    MPI_Finalize();
    return 0;
}
