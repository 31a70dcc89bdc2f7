/* mover GATES [other|abort] writes files in ./out, and gives them other names in every way.
 *
 * Step 0 creates files, and steps 1 and 2 change and move them. While GATES/N exists, the job waits
 * before step N and reports "gate N", as churn does. Results follow after MPI_Finalize. With `other`
 * the last rank renames a file that rank 0 has written. With `abort` the end is MPI_Abort with 0. */
#include <fcntl.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

enum { STEPS = 3, BYTES = 6000, STATUS_FAILED = 9 };

#define REQUIRE(condition) require(condition, #condition)

static uint64_t step, turn;
static int rank, ranks;

static void require(bool ok, const char *what)
{
    if (!ok) {
        perror(what);
        _exit(STATUS_FAILED);
    }
}

static void write_letters(int fd)
{
    char letters[BYTES];
    struct stat about;

    REQUIRE(fstat(fd, &about) == 0);
    memset(letters, 'a' + (int)(about.st_size / BYTES), sizeof letters);
    REQUIRE(write(fd, letters, sizeof letters) == sizeof letters);
}

static void append(const char *name)
{
    const int fd = open(name, O_WRONLY | O_CREAT | O_APPEND, 0666);

    write_letters(fd);
    REQUIRE(close(fd) == 0);
}

static void create_files(const char *directory)
{
    static const char *const names[] = {"linked",   "renamed", "left",  "right",
                                        "replaced", "mapped",  "twice", "old/file"};

    REQUIRE(mkdir(directory, 0777) == 0 && chdir(directory) == 0 && mkdir("old", 0777) == 0);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        append(names[i]);
    }
    REQUIRE(link("twice", "twice.other") == 0 && chdir("../..") == 0);
}

static void move_files(void)
{
    append("linked");
    REQUIRE(link("linked", "linked.done") == 0 && unlink("linked") == 0);
    append("twice");
    REQUIRE(unlink("twice") == 0);
    append("new");
    REQUIRE(link("new", "new.done") == 0 && unlink("new") == 0);
    append("renamed");
    REQUIRE(rename("renamed", "renamed.done") == 0);
    append("replaced");
    REQUIRE(link("replaced", "replaced.old") == 0);
    append("draft");
    REQUIRE(rename("draft", "replaced") == 0);
    append("left");
    append("right");
    append("right");
    REQUIRE(renameat2(AT_FDCWD, "left", AT_FDCWD, "right", RENAME_EXCHANGE) == 0);

    append("old/file");
    REQUIRE(mkdir("old/inner", 0777) == 0);
    append("old/inner/file");
    REQUIRE(rename("old", "between") == 0 && rename("between", "old.done") == 0);
}

static void write_indirectly(void)
{
    char link[64];
    int status = 1;
    int fd = open(".", O_WRONLY | O_TMPFILE, 0666);

    write_letters(fd);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    REQUIRE(linkat(AT_FDCWD, link, AT_FDCWD, "nameless", AT_SYMLINK_FOLLOW) == 0 && close(fd) == 0);

    fd = open("mapped", O_RDWR);
    char *bytes = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    REQUIRE(bytes != MAP_FAILED);
    memset(bytes, 'm', BYTES);
    REQUIRE(munmap(bytes, BYTES) == 0 && close(fd) == 0);

    const pid_t child = fork();
    if (child == 0) {
        append("of-child");
        _exit(0);
    }
    REQUIRE(waitpid(child, &status, 0) == child && status == 0);
}

static void do_step(bool is_moved_by_other)
{
    if (rank == 0 && step == 0) {
        REQUIRE(mkdir("out", 0777) == 0);
        create_files("out/1");
        create_files("out/2");
    } else if (rank == 0) {
        REQUIRE(chdir(step == 1 ? "out/1" : "out/2") == 0);
        move_files();
        write_indirectly();
        REQUIRE(chdir("../..") == 0);
    }
    if (rank == 0) {
        append("out/passed");
        printf("step %d\n", (int)step);
        (void)fflush(stdout);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (is_moved_by_other && rank == ranks - 1) {
        char name[32];

        (void)snprintf(name, sizeof name, "out/passed.%d", (int)step);
        REQUIRE(rename("out/passed", name) == 0);
    }
}

static bool is_gate_closed(const char *gates)
{
    static uint64_t reported = UINT64_MAX;
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/%d", gates, (int)step);
    int closed = rank == 0 && access(path, F_OK) == 0;

    if (closed && reported != step) {
        reported = step;
        (void)fprintf(stderr, "gate %d\n", (int)step);
    }
    MPI_Allreduce(MPI_IN_PLACE, &closed, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    return closed;
}

/* It is registered before MPI_Init, so it runs after Cairn's handlers. Only exit flushes the stream. */
static void write_last_result(void)
{
    FILE *file = rank == 0 && step == STEPS ? fopen("out/at-exit", "w") : NULL;

    if (file != NULL) {
        (void)fputs("at exit\n", file);
    }
}

int main(int argc, char **argv)
{
    REQUIRE(argc >= 2 && atexit(write_last_result) == 0);
    const char *variant = argc > 2 ? argv[2] : "";

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "turn", CAIRN_U64, 0, NULL, &turn, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    for (; step < STEPS; turn++) {
#ifdef NAMED
        const cairn_status status = cairn_safepoint(process, turn);

        if (status != CAIRN_OK) {
            return cairn_leave(process, status, "computing");
        }
#endif
        if (is_gate_closed(argv[1])) {
            (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
        } else {
            do_step(strcmp(variant, "other") == 0);
            step++;
        }
    }
    if (strcmp(variant, "abort") == 0 && rank == ranks - 1) {
        MPI_Abort(MPI_COMM_WORLD, 0);
    }
    MPI_Finalize();
    if (rank == 0) {
        append("out/result");
        puts("done");
    }
    return 0;
}
