/* An MPI program over libcairnmpi that notes when it computes again after a death, as bench_first
 * does: neighbours exchange borders, and all sum up, as in molecular dynamics.
 *
 *   bench_mpi FILE SECONDS MIB   process I appends "I PID TIME INCARNATION" to FILE when its first
 *                                step begins, and the first one after each recovery; a step takes a
 *                                millisecond; MIB: state of each process */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define BORDER 1000

static uint64_t step;
static bool noted;

static void note(const cairn_process *process, const char *path)
{
    struct timespec t;
    FILE *file = fopen(path, "ae");

    (void)clock_gettime(CLOCK_REALTIME, &t);
    if (file == NULL ||
        fprintf(file, "%u %ld %lld.%09ld %u\n", cairn_id(process), (long)getpid(), (long long)t.tv_sec, t.tv_nsec,
                cairn_incarnation(process)) < 0 ||
        fclose(file) != 0) {
        perror(path);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static void compute(double *state, uint64_t count)
{
    static double border[BORDER];
    const struct timespec millisecond = {.tv_nsec = 1000000};
    double energy = state[step % count];
    int rank;
    int size;

    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Sendrecv(state, BORDER, MPI_DOUBLE, (rank + 1) % size, 1, border, BORDER, MPI_DOUBLE, (rank + size - 1) % size,
                 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    MPI_Allreduce(MPI_IN_PLACE, &energy, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    state[step % count] = energy / size + border[step % BORDER] * 1e-9;
    (void)nanosleep(&millisecond, NULL);
}

int main(int argc, char **argv)
{
    const volatile uint64_t steps = argc == 4 ? (uint64_t)(strtod(argv[2], NULL) * 1000) : 0;
    const uint64_t count = argc == 4 ? strtoull(argv[3], NULL, 10) << 17 : 0;
    static double *state;
    cairn_process *process;
    cairn_status status;

    if (steps == 0 || count == 0) {
        fprintf(stderr, "usage: mpirun -n N bench_mpi FILE SECONDS MIB\n");
        return CAIRN_EXIT_JOB_USAGE;
    }
    MPI_Init(&argc, &argv);
    state = calloc(count, sizeof *state);
    for (uint64_t i = 0; state != NULL && i < count; i++) {
        state[i] = (double)i; /* a program's memory is there */
    }
    process = cairn_mpi_process();
    status = cairn_protect_array(process, "state", CAIRN_F64, 1, &count, state, NULL);
    if (status == CAIRN_OK) {
        status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_mpi_restore(process, NULL);
    }
    noted = false;
    for (; status == CAIRN_OK && step < steps; step++) {
        status = cairn_safepoint(process, step);
        if (status == CAIRN_OK && !noted) {
            note(process, argv[1]);
            noted = true;
        }
        if (status == CAIRN_OK) {
            compute(state, count);
        }
    }
    return cairn_leave(process, status, "computing");
}
