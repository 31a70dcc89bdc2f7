/* A plain MPI program that uses its standard streams as its arguments say, one after the other.
 *
 *   lines=N    each rank prints N lines in pieces, with a time of varying length
 *   drip=N     the same, with a pause of 5 ms after each line
 *   text=TEXT  rank 0 prints TEXT, without a newline
 *   binary=N   rank 0 prints N bytes, the same in each run
 *   copy=N     each rank copies up to N lines of standard input
 *   kinds      each rank prints what kinds of files its streams are
 *   gate=PATH  rank 0 prints "at PATH" on standard error, and all wait until that file exists
 *   abort=N    the last rank calls MPI_Abort, and the others wait */
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int rank, count;

static void print_lines(long lines)
{
    static long number;

    for (long i = 0; i < lines; i++) {
        struct timespec now;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        printf("rank %d line %ld", rank, ++number);
        (void)fflush(stdout);
        printf(" took %*ld ns\n", (int)(now.tv_nsec / 1000 % 20), now.tv_nsec);
    }
}

static void print_binary(long bytes)
{
    static unsigned long state;

    for (long i = 0; i < bytes; i++) {
        state = (state * 6364136223846793005U) + 1442695040888963407U;
        (void)putchar_unlocked((int)(state >> 56));
    }
}

static void copy_lines(long lines)
{
    char line[256];

    for (long i = 0; i < lines && fgets(line, sizeof line, stdin) != NULL; i++) {
        (void)fputs(line, stdout);
    }
}

static const char *kind_of(int fd)
{
    struct stat file = {0};

    (void)fstat(fd, &file);
    if (isatty(fd)) {
        return "terminal";
    }
    return S_ISFIFO(file.st_mode) ? "pipe" : "other";
}

static void await_gate(const char *path)
{
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        (void)fprintf(stderr, "at %s\n", path);
    }
    while (access(path, F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

static bool is(const char *action, const char *start)
{
    return strncmp(action, start, strlen(start)) == 0;
}

static void act(const char *action)
{
    const char *const value = strchr(action, '=') != NULL ? strchr(action, '=') + 1 : "";
    const long number = strtol(value, NULL, 10);

    if (is(action, "lines=")) {
        print_lines(number);
    } else if (is(action, "drip=")) {
        for (long i = 0; i < number; i++) {
            print_lines(1);
            (void)nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
        }
    } else if (is(action, "text=") && rank == 0) {
        (void)fputs(value, stdout);
    } else if (is(action, "binary=") && rank == 0) {
        print_binary(number);
    } else if (is(action, "copy=")) {
        copy_lines(number);
    } else if (is(action, "kinds")) {
        printf("rank %d: %s %s %s\n", rank, kind_of(STDIN_FILENO), kind_of(STDOUT_FILENO), kind_of(STDERR_FILENO));
    } else if (is(action, "gate=")) {
        await_gate(value);
    } else if (is(action, "abort=")) {
        MPI_Barrier(MPI_COMM_WORLD);
        if (rank == count - 1) {
            MPI_Abort(MPI_COMM_WORLD, (int)number);
        }
        MPI_Barrier(MPI_COMM_WORLD);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &count);
    for (int i = 1; i < argc; i++) {
        act(argv[i]);
        if (fflush(stdout) != 0) {
            perror("standard output");
            return 1;
        }
    }
    MPI_Finalize();
    return 0;
}
