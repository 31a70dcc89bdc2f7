/* A program for hosts that confine their processes. In each step it appends to files, then waits
 * until GATES/STEP exists. The wait passes safe points.
 *
 *     site_confined GATES STEPS WRITER...
 *
 * Each WRITER has a file for each rank, and writes its lines while a timer interrupts it:
 *
 *     rank      the rank itself
 *     child     a child of fork
 *     spawned   a new program, by posix_spawn
 *     orphan    a new program whose parent has ended
 *
 * With CONFINED_RAW set, the timer's handler is installed by a raw system call. */
#include "../support/raw_call.h"

#ifdef NAMED
#include <cairn/mpi.h>
#endif
#include <errno.h>
#include <fcntl.h>
#include <mpi.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define LINES     200
#define PERIOD_US 500
#define POLL_US   20000

static void must(int holds, const char *what)
{
    if (!holds) {
        perror(what);
        _exit(9);
    }
}

static void on_signal(int signal)
{
    (void)signal;
}

RAW_RESTORER();

static void install_handler(void)
{
    if (getenv("CONFINED_RAW") != NULL) {
        const uint64_t action[] = RAW_ACTION(on_signal);

        must(raw_call(SYS_rt_sigaction, SIGALRM, (long)action, 0, sizeof *action) == 0, "rt_sigaction");
        return;
    }
    must(sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_signal}, NULL) == 0, "sigaction");
}

/* As most programs, it does not repeat a write after EINTR. */
static void append(const char *path, const char *line)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);

    must(fd >= 0, path);
    install_handler();
    must(setitimer(ITIMER_REAL, &(struct itimerval){{0, PERIOD_US}, {0, PERIOD_US}}, NULL) == 0, "setitimer");
    for (int i = 0; i < LINES; i++) {
        (void)!write(fd, line, strlen(line));
    }
    must(setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL) == 0 && close(fd) == 0, path);
}

static void orphan(char *const *command)
{
    const pid_t parent = getpid();

    if (fork() == 0) {
        while (getppid() == parent) {
            (void)usleep(1000);
        }
        must(execv(command[0], command) == 0, command[0]);
    }
}

/* The pipe ends when the last descendant does. No other child may be left then. */
static void run_writer(char *program, const char *writer, char *path, char *line)
{
    char *const command[] = {program, (char[]){"append"}, path, line, NULL};
    int ends[2];
    int status = 0;
    pid_t pid = 0;

    must(pipe(ends) == 0, "pipe");
    if (strcmp(writer, "spawned") == 0) {
        must((errno = posix_spawn(&pid, program, NULL, NULL, command, environ)) == 0, program);
    } else if ((pid = fork()) == 0) {
        if (strcmp(writer, "orphan") == 0) {
            orphan(command);
        } else {
            append(path, line);
        }
        _exit(0);
    }
    must(close(ends[1]) == 0 && TEMP_FAILURE_RETRY(read(ends[0], &status, 1)) == 0 && close(ends[0]) == 0, "pipe");
    must(TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid && status == 0, writer);
    must(waitpid(-1, NULL, WNOHANG) < 0, "an unknown child");
}

static void make_step(char *program, char **writers, int rank, uint64_t step)
{
    char path[64];
    char line[32];

    for (; *writers != NULL; writers++) {
        (void)snprintf(path, sizeof path, "%s.%d", *writers, rank);
        (void)snprintf(line, sizeof line, "%d\n", (int)step);
        if (strcmp(*writers, "rank") == 0) {
            append(path, line);
        } else {
            run_writer(program, *writers, path, line);
        }
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        (void)printf("phase %d:\n", (int)step);
        (void)fflush(stdout);
    }
}

int main(int argc, char **argv)
{
    uint64_t state[] = {0, 1, 0}; /* rounds of the loop, the step, and the last step that is made */
    char gate[4096];
    int rank = 0;

    if (argc == 4 && strcmp(argv[1], "append") == 0) {
        append(argv[2], argv[3]);
        return 0;
    }
    must(argc >= 3, "usage");
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "state", CAIRN_U64, 1, (const uint64_t[]){3}, state, NULL));
    cairn_mpi_check(cairn_restore(process, NULL));
#endif
    while (state[1] <= strtoul(argv[2], NULL, 10)) {
        if (state[2] < state[1]) {
            make_step(argv[0], argv + 3, rank, state[2] = state[1]);
        }
        (void)snprintf(gate, sizeof gate, "%s/%d", argv[1], (int)state[1]);
        int is_open = access(gate, F_OK) == 0;

        MPI_Bcast(&is_open, 1, MPI_INT, 0, MPI_COMM_WORLD);
        state[1] += (uint64_t)is_open;
        (void)usleep(is_open ? 0 : POLL_US);
#ifdef NAMED
        cairn_mpi_check(cairn_safepoint(process, ++state[0]));
#endif
    }
    return MPI_Finalize();
}
