/* An MPI program with its own signal handlers, for own_signals.sh. With -DPLAIN it does not use Cairn.
 *
 *   layer_signals WHEN END DIRECTORY
 *
 * WHEN: it installs its handlers `before` or `after` MPI_Init, or `never`. It passes safe points
 * until DIRECTORY/hold exists. Then it waits for SIGTERM or DIRECTORY/go, and ends as END says:
 * `finalize`, `exit` (without MPI_Finalize), or `complete` (reports all work done, and finalizes).
 * With `early`, rank 0 finalizes without waiting.
 * Its exit status is 0 even after CAIRN_E_STOPPED, which it sees if DIRECTORY/alone exists. */
#ifndef PLAIN
#include <cairn/mpi.h>
#endif
#include <mpi.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static volatile sig_atomic_t terminated;
static const struct timespec moment = {.tv_nsec = 20000000};

static void on_signal(int number)
{
    const char *line = number == SIGUSR1 ? "got USR1\n" : number == SIGUSR2 ? "got USR2\n" : "got TERM\n";

    (void)!write(STDERR_FILENO, line, sizeof "got USR1\n" - 1);
    terminated |= number == SIGTERM;
}

/* Like many libraries, it leaves a signal alone that somebody else handles. */
static void install(bool politely)
{
    static const int numbers[] = {SIGUSR1, SIGUSR2, SIGTERM};
    const struct sigaction own = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    struct sigaction old;

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (sigaction(numbers[i], NULL, &old) == 0 && (!politely || old.sa_handler == SIG_DFL)) {
            (void)sigaction(numbers[i], &own, NULL);
        }
    }
}

#ifndef PLAIN
/* Returns false after a request to stop. */
static bool compute(void)
{
    static uint64_t step;
    cairn_process *process = cairn_mpi_process();
    int hold = 0;

    if (cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL) != CAIRN_OK ||
        cairn_restore(process, NULL) != CAIRN_OK) {
        MPI_Abort(MPI_COMM_WORLD, 3);
    }
    (void)fputs("computing\n", stderr);
    for (; hold == 0; step++) {
        if (cairn_safepoint(process, step) != CAIRN_OK) {
            return false;
        }
        hold = access("hold", F_OK) == 0;
        if (access("alone", F_OK) == 0) { /* no MPI call, which would end the program after a stop */
            hold = 0;
        } else {
            MPI_Allreduce(MPI_IN_PLACE, &hold, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
        }
        (void)nanosleep(&moment, NULL);
    }
    return true;
}

static void report_complete(void)
{
    cairn_progress(cairn_mpi_process(), 1, 1);
}
#else
static bool compute(void)
{
    return true;
}

static void report_complete(void)
{
}
#endif

int main(int argc, char **argv)
{
    if (argc != 4 || chdir(argv[3]) != 0) {
        return 3;
    }
    if (strcmp(argv[1], "before") == 0) {
        install(true);
    }
    MPI_Init(&argc, &argv);
    if (strcmp(argv[1], "after") == 0) {
        install(false);
    }
    int rank = 0;

    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    const bool is_early = rank == 0 && strcmp(argv[2], "early") == 0;

    if (compute()) {
        (void)nanosleep(&moment, NULL); /* stands for work between MPI_Init and MPI_Finalize */
        (void)fputs("waiting\n", stderr);
        while (!is_early && terminated == 0 && access("go", F_OK) != 0) {
            (void)nanosleep(&moment, NULL);
        }
    }
    if (strcmp(argv[2], "complete") == 0) {
        report_complete();
    }
    if (strcmp(argv[2], "exit") != 0) {
        MPI_Finalize();
        (void)fputs("finalized\n", stderr);
    }
    return 0;
}
