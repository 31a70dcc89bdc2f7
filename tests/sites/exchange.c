/* Two ranks exchange messages that are long enough for a zero-copy rendezvous, from memory that a
 * network card has to register. They fork, and call system().
 *
 *   exchange GATE [MEGABYTES]
 *
 * After half of the steps, the exchange continues without progress until the file GATE exists.
 * While GATE.grow exists, rank 1 removes it and fills so many megabytes. Each step prints a line,
 * and appends it to GATE.log. */
#ifdef NAMED
#include <cairn/mpi.h>
#endif
#include <inttypes.h>
#include <limits.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define STEPS  6
#define CELLS  32768
#define FACTOR UINT64_C(6364136223846793005)
#define PAUSE  100000 /* microseconds; an emulated host needs its processor for the snapshots */

static uint64_t cells[CELLS];
static uint64_t step, round_number;
static int rank;

static void require(int condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "exchange: rank %d, step %" PRIu64 ": %s\n", rank, step, what);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

static uint64_t sum_of(const uint64_t *data)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < CELLS; i++) {
        sum = (sum * FACTOR) + data[i];
    }
    return sum;
}

static uint64_t *map(size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);

    require(memory != MAP_FAILED, "no memory");
    return memory;
}

/* The buffer is new each time, mostly at the same address. A stale registration would put the
 * message into its former pages. */
static uint64_t *swap_cells(void)
{
    uint64_t *theirs = map(sizeof cells);
    uint64_t sum = sum_of(cells);

    MPI_Sendrecv(cells, CELLS, MPI_UINT64_T, 1 - rank, 0, theirs, CELLS, MPI_UINT64_T, 1 - rank, 0, MPI_COMM_WORLD,
                 MPI_STATUS_IGNORE);
    MPI_Sendrecv_replace(&sum, 1, MPI_UINT64_T, 1 - rank, 1, 1 - rank, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    require(sum == sum_of(theirs), "the message is not what was sent");
    return theirs;
}

/* The parent writes to its registered pages while the child shares them. */
static void advance_beside_child(const uint64_t *theirs)
{
    const uint64_t before = sum_of(cells);
    int ends[2];
    int status = -1;
    char byte;

    require(pipe(ends) == 0, "pipe");
    const pid_t child = fork();

    if (child == 0) {
        (void)close(ends[1]);
        _exit(read(ends[0], &byte, 1) == 0 && sum_of(cells) == before ? 0 : 1);
    }
    for (size_t i = 0; i < CELLS; i++) {
        cells[i] = (cells[i] * FACTOR) + theirs[CELLS - 1 - i] + i + (uint64_t)rank;
    }
    (void)close(ends[0]);
    (void)close(ends[1]);
    require(child > 0 && waitpid(child, &status, 0) == child && status == 0, "the child saw other memory");
    status = system("exit 7"); /* NOLINT(cert-env33-c): it is what is tested */
    require(WIFEXITED(status) && WEXITSTATUS(status) == 7, "system");
}

static void record_step(const char *gate)
{
    const uint64_t sum = sum_of(cells);
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s.log", gate);
    FILE *log = fopen(path, "a");

    require(log != NULL && fprintf(log, "%" PRIu64 " %016" PRIx64 "\n", step, sum) > 0 && fclose(log) == 0, path);
    printf("%" PRIu64 " %016" PRIx64 "\n", step, sum);
    (void)fflush(stdout);
}

/* Its rollback of files brings the request back. */
static int is_relaunch(void)
{
    const char *launch = getenv("CAIRN_LAUNCH");

    return launch != NULL && launch[0] != '0';
}

static void grow_if_asked(const char *gate, size_t bytes)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s.grow", gate);
    if (rank == 1 && bytes > 0 && !is_relaunch() && access(path, F_OK) == 0 && unlink(path) == 0) {
        (void)map(bytes);
    }
}

static void run_round(const char *gate)
{
    uint64_t *theirs = swap_cells();
    int advances = step != STEPS / 2 || access(gate, F_OK) == 0;

    MPI_Bcast(&advances, 1, MPI_INT, 0, MPI_COMM_WORLD);
    if (advances) {
        advance_beside_child(theirs);
        step++;
    } else {
        (void)usleep(PAUSE);
    }
    if (advances && rank == 0) {
        record_step(gate);
    }
    (void)munmap(theirs, sizeof cells);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    require(argc > 1, "usage: exchange GATE [MEGABYTES]");
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();
    const uint64_t shape = CELLS;

    cairn_mpi_check(cairn_protect_array(process, "cells", CAIRN_U64, 1, &shape, cells, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "round", CAIRN_U64, 0, NULL, &round_number, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    for (; step < STEPS; round_number++) {
#ifdef NAMED
        cairn_mpi_check(cairn_safepoint(process, round_number));
#endif
        grow_if_asked(argv[1], argc > 2 ? strtoul(argv[2], NULL, 10) << 20 : 0);
        run_round(argv[1]);
    }
    MPI_Finalize();
    return 0;
}
