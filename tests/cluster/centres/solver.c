/* The application of the job scripts in this directory, built with and without -DWITH_MPI.
 *
 *   solver OUTPUT SEED FIRST LAST [STATUS]     with no arguments, it reads them from standard input
 *
 * Each step from FIRST to LAST appends lines to OUTPUT and prints one. Before step N ends, it waits
 * while the link $SLURM_SUBMIT_DIR.gate-N exists, and meanwhile has the process name "N
 * JOBNAME". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>

#ifdef WITH_MPI
#include <mpi.h>
#endif

typedef struct input {
    char output[256];
    int seed, first, last, status;
} input;

static int rank;

static void require(int holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "solver: cannot %s\n", what);
        exit(9);
    }
}

static int number(const char *text)
{
    return (int)strtol(text, NULL, 10);
}

static input read_input(int argc, char **argv)
{
    input in = {0};
    char words[3][16];

    if (argc >= 5) {
        (void)snprintf(in.output, sizeof in.output, "%s", argv[1]);
        in.seed = number(argv[2]);
        in.first = number(argv[3]);
        in.last = number(argv[4]);
        in.status = argc > 5 ? number(argv[5]) : 0;
        return in;
    }
    require(scanf("%255s %15s %15s %15s", in.output, words[0], words[1], words[2]) == 4, "read the input");
    in.seed = number(words[0]);
    in.first = number(words[1]);
    in.last = number(words[2]);
    return in;
}

static void await_gate(int step)
{
    const char *const directory = getenv("SLURM_SUBMIT_DIR");
    const char *const job = getenv("SLURM_JOB_NAME");
    char gate[4096];
    char name[64];
    struct stat link;

    require(directory != NULL && job != NULL, "see the job's variables");
    (void)snprintf(gate, sizeof gate, "%s.gate-%d", directory, step);
    (void)snprintf(name, sizeof name, "%d %s", step, job);
    while (lstat(gate, &link) == 0) {
        (void)prctl(PR_SET_NAME, name);
        (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
    }
    (void)prctl(PR_SET_NAME, "solver");
}

/* The result depends on the numbers of ranks and of threads. */
static uint64_t advance(uint64_t state)
{
    uint64_t sum = 0;

#pragma omp parallel reduction(+ : sum)
    sum += (state >> 7) * UINT64_C(6364136223846793005) + (uint64_t)rank + 1;
#ifdef WITH_MPI
    MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
#endif
    return sum;
}

int main(int argc, char **argv)
{
    input in = {0};
    FILE *file = NULL;

#ifdef WITH_MPI
    MPI_Init_thread(&argc, &argv, MPI_THREAD_FUNNELED, &(int){0});
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
#endif
    if (rank == 0) {
        in = read_input(argc, argv);
        file = fopen(in.output, "a");
        require(file != NULL, "open the output");
    }
#ifdef WITH_MPI
    MPI_Bcast(&in, sizeof in, MPI_BYTE, 0, MPI_COMM_WORLD);
#endif
    uint64_t state = (uint64_t)in.seed << 20;

    for (int step = in.first; step <= in.last; step++) {
        state = advance(state + (uint64_t)step * 1000);
        if (file != NULL) {
            fprintf(file, "%d begins %016" PRIx64 "\n", step, state);
            printf("step %d: %016" PRIx64 "\n", step, state);
            require(fflush(NULL) == 0, "write");
        }
        await_gate(step);
        state = advance(state);
        if (file != NULL) {
            fprintf(file, "%d ends %016" PRIx64 "\n", step, state);
        }
    }
    require(file == NULL || fclose(file) == 0, "close the output");
#ifdef WITH_MPI
    MPI_Finalize();
#endif
    return in.status;
}
