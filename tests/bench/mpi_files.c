/* mpi_files [-n COUNT] OPERATION...: the time of small operations on files, in the working
 * directory. It must have the directory `old`, and for "rename-kept", "read-kept" and "read-again"
 * the files old/kept-0 and so on. */
#include "bench.h"

#include <fcntl.h>
#include <mpi.h>
#include <stdbool.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES     80
#define NAME_BYTES     64
#define OPENS_IN_BATCH 32
#define BATCHES_MAX    256

static char data[4096];

static void require(bool is_done, const char *what)
{
    if (!is_done) {
        perror(what);
        exit(1);
    }
}

static const char *name_of(char name[static NAME_BYTES], const char *prefix, int number)
{
    (void)snprintf(name, NAME_BYTES, "%s-%d", prefix, number);
    return name;
}

/* Each of these returns the seconds for `count` operations. */

static double write_to(int fd, size_t bytes, int count)
{
    const double begun = bench_now();

    for (int i = 0; i < count; i++) {
        require(write(fd, data, bytes) == (ssize_t)bytes, "write");
    }
    const double seconds = bench_now() - begun;

    require(close(fd) == 0, "close");
    return seconds;
}

static double append(int count)
{
    return write_to(open("old/log", O_WRONLY | O_CREAT | O_APPEND, 0644), LINE_BYTES, count);
}

static double write_blocks(int count)
{
    return write_to(open("old/blocks", O_WRONLY | O_CREAT | O_TRUNC, 0644), sizeof data, count);
}

static double write_null(int count)
{
    return write_to(open("/dev/null", O_WRONLY), LINE_BYTES, count);
}

static double write_pipe(int count)
{
    int ends[2];

    require(pipe(ends) == 0, "pipe");
    const double begun = bench_now();

    for (int i = 0; i < count; i++) {
        require(write(ends[1], data, LINE_BYTES) == LINE_BYTES && read(ends[0], data, LINE_BYTES) == LINE_BYTES,
                "pipe");
    }
    return bench_now() - begun;
}

static double create_files(const char *prefix, int count)
{
    const double begun = bench_now();
    char name[NAME_BYTES];

    for (int i = 0; i < count; i++) {
        FILE *file = fopen(name_of(name, prefix, i), "w");

        require(file != NULL && fwrite(data, LINE_BYTES, 1, file) == 1 && fclose(file) == 0, name);
    }
    return bench_now() - begun;
}

static double rename_files(const char *from, const char *to, int count)
{
    const double begun = bench_now();
    char names[2][NAME_BYTES];

    for (int i = 0; i < count; i++) {
        require(rename(name_of(names[0], from, i), name_of(names[1], to, i)) == 0, names[0]);
    }
    return bench_now() - begun;
}

static double create_in_old(int count)
{
    return create_files("old/file", count);
}

static double create_in_new(int count)
{
    require(mkdir("new", 0755) == 0, "new");
    return create_files("new/file", count);
}

static double rename_in_old(int count)
{
    return rename_files("old/file", "old/renamed", count);
}

static double rename_in_new(int count)
{
    return rename_files("new/file", "new/renamed", count);
}

static double rename_old_files(int count)
{
    return rename_files("old/kept", "old/moved", count);
}

/* A file is closed again at once. The median of short batches counts, since another process that
 * gets the core for a moment would outweigh all opens. */
static double open_files(const char *prefix, int count)
{
    char names[OPENS_IN_BATCH][NAME_BYTES];
    double seconds[BATCHES_MAX];
    size_t batches = 0;

    for (int first = 0; first + OPENS_IN_BATCH <= count && batches < BATCHES_MAX; first += OPENS_IN_BATCH) {
        for (int i = 0; prefix != NULL && i < OPENS_IN_BATCH; i++) {
            (void)name_of(names[i], prefix, first + i);
        }
        const double begun = bench_now();

        for (int i = 0; i < OPENS_IN_BATCH; i++) {
            require(close(open(prefix != NULL ? names[i] : "/etc/passwd", O_RDONLY)) == 0, "open");
        }
        seconds[batches++] = bench_now() - begun;
    }
    return batches > 0 ? bench_quantile(seconds, batches, 0.5) / OPENS_IN_BATCH * count : 0;
}

static double read_old_files(int count)
{
    return open_files("old/kept", count);
}

static double read_system_file(int count)
{
    return open_files(NULL, count);
}

static double run_shell(int count)
{
    const double begun = bench_now();

    for (int i = 0; i < count; i++) {
        require(system("true") == 0, "system"); /* NOLINT(cert-env33-c): it is what is measured */
    }
    return bench_now() - begun;
}

/* The journal is asked about this call, and has nothing to do. */
static double fail_at_once(int count)
{
    const double begun = bench_now();

    for (int i = 0; i < count; i++) {
        require(ftruncate(-1, 0) != 0, "ftruncate");
    }
    return bench_now() - begun;
}

static const struct {
    const char *name;
    double (*run)(int count);
    int count;
} operations[] = {
    {"append", append, 50000},           {"blocks", write_blocks, 10000},        {"pipe", write_pipe, 50000},
    {"null", write_null, 100000},        {"create-old", create_in_old, 2000},    {"create-new", create_in_new, 2000},
    {"rename-old", rename_in_old, 2000}, {"rename-new", rename_in_new, 2000},    {"rename-kept", rename_old_files, 500},
    {"system", run_shell, 50},           {"nothing", fail_at_once, 5000},        {"read-kept", read_old_files, 500},
    {"read-again", read_old_files, 500}, {"read-system", read_system_file, 5000}};

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    const bool has_count = argc > 2 && strcmp(argv[1], "-n") == 0;

    memset(data, 'x', sizeof data);
    for (int i = has_count ? 3 : 1; i < argc; i++) {
        size_t k = 0;

        while (strcmp(operations[k].name, argv[i]) != 0) {
            require(++k < sizeof operations / sizeof *operations, "unknown operation");
        }
        const int count = has_count ? (int)strtol(argv[2], NULL, 10) : operations[k].count;

        bench_sample(argv[i], operations[k].run(count) / (count > 0 ? count : 1));
    }
    MPI_Finalize();
    return 0;
}
